//! The versions that speak a line protocol. Their interfaces are the same.

macro_rules! line_client {
    ($module:ident, $package:ident) => {
        pub mod $module {
            use crate::{Client, kind};
            use std::time::Duration;
            use $package::{Ticket, TicketBroker, TicketError, TlsMode};

            pub fn connect(addrs: &str, secret: &str, ca: &str) -> Result<TicketBroker, TicketError> {
                let tls = if ca.is_empty() { TlsMode::Off } else { TlsMode::Ca(ca.into()) };
                TicketBroker::builder().addrs(addrs.split(',').map(String::from)).token(secret).tls(tls).connect()
            }

            impl Client for TicketBroker {
                type Ticket = Ticket;

                async fn ready(&self, limit: Duration) -> bool {
                    self.wait_ready(limit).await
                }

                async fn acquire(
                    &self,
                    keys: &[&str],
                    wait: Duration,
                    lease: Duration,
                ) -> Result<(u64, Ticket), String> {
                    let ticket = TicketBroker::acquire(self, keys[0], wait, lease).await.map_err(kind)?;
                    Ok((ticket.token(), ticket))
                }

                async fn release(ticket: Ticket) -> Result<bool, String> {
                    ticket.release().await.map_err(kind)
                }
            }
        }
    };
}

line_client!(v0_1, ticketing_0_1);
line_client!(v0_3, ticketing_0_3);
