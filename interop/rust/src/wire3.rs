//! Version 0.4.0, which speaks wire 3.

use crate::{Client, kind};
use std::error::Error;
use std::time::Duration;
use ticketing_0_4::{BrokerMode, ReleaseOutcome, TicketBroker, TicketSet, TlsMode};

/// Several addresses are a cluster, whose fingerprint is in the variable FINGERPRINT.
pub fn connect(addrs: &str, secret: &str, ca: &str) -> Result<TicketBroker, Box<dyn Error>> {
    let tls = if ca.is_empty() { TlsMode::Off } else { TlsMode::Ca(ca.into()) };
    let mut mode = BrokerMode::Single;
    if addrs.contains(',') {
        let hex = std::env::var("FINGERPRINT")?;
        let mut identity_fingerprint = [0; 32];
        for (i, byte) in identity_fingerprint.iter_mut().enumerate() {
            *byte = u8::from_str_radix(&hex[2 * i..2 * i + 2], 16)?;
        }
        mode = BrokerMode::Cluster { identity_fingerprint };
    }
    let builder = TicketBroker::builder().addrs(addrs.split(',').map(String::from));
    Ok(builder.token(secret).tls(tls).mode(mode).connect()?)
}

impl Client for TicketBroker {
    type Ticket = TicketSet;

    async fn ready(&self, limit: Duration) -> bool {
        self.wait_ready(limit).await
    }

    /// The crate sends a set of one key as a plain acquire.
    async fn acquire(&self, keys: &[&str], wait: Duration, lease: Duration) -> Result<(u64, TicketSet), String> {
        let ticket = self.acquire_set(keys, wait, lease, Duration::ZERO).await.map_err(kind)?;
        Ok((ticket.token(), ticket))
    }

    async fn release(ticket: TicketSet) -> Result<bool, String> {
        Ok(ticket.release().await.map_err(kind)? == ReleaseOutcome::Released)
    }
}
