//! The client that a program uses.

use crate::backend::Caller;
use crate::client::Client;
use crate::settings::Settings;
use crate::terms::Terms;
use crate::unsettled::UnsettledRounds;
use crate::{Builder, Error, Lock, Request};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// Takes locks. Make one for the process, and give a clone or a reference to each thread and task.
///
/// Clones share their connections. The client closes when the last clone, [`Request`] and [`Lock`] has been dropped.
#[derive(Clone)]
pub struct Locks {
    client: Arc<Client>,
}

impl Locks {
    /// Takes all settings from the environment. The first request reads them, and reports any mistake in them.
    pub fn new() -> Locks {
        Locks::with_settings(&[])
    }

    /// Returns a builder for typed settings and a logger.
    pub fn builder() -> Builder {
        Builder::default()
    }

    /// These settings go before environment variables of the same names, such as TICKETING_ADDRS and TICKETING_TOKEN.
    /// A wrong name, such as "addrs", makes each request fail with an error that names the right one.
    pub fn with_settings(settings: &[(&str, &str)]) -> Locks {
        let variables = settings.iter().map(|(name, value)| (name.to_string(), value.into())).collect();
        Locks::from_client(Client::new(Settings { variables, logger: None }))
    }

    pub(crate) fn from_client(client: Client) -> Locks {
        Locks { client: Arc::new(client) }
    }

    /// Waits for the lock, at most for `wait` (zero to an hour). It ends by itself after `lease` (1 s to 250 s).
    ///
    /// A key has 1 to 128 bytes, and no space or control character. This call blocks the thread, so async code uses
    /// [`Locks::request`] instead.
    pub fn acquire(&self, key: &str, wait: Duration, lease: Duration) -> Result<Lock, Error> {
        self.ask(Terms::lock(key, wait, lease), Caller::Blocks).wait()
    }

    /// Asks for the lock, as [`Locks::acquire`] does, and returns at once. Await what it returns, or call
    /// [`Request::wait`]. Drop it to end the wait.
    pub fn request(&self, key: &str, wait: Duration, lease: Duration) -> Request {
        self.ask(Terms::lock(key, wait, lease), Caller::Awaits)
    }

    /// Becomes the one leader of `name` (1 to 128 bytes), for work of any length. It waits at most for `wait` (zero to
    /// an hour, or [`FOREVER`](crate::FOREVER)). If this program dies, another leads within `lease` (3 s to 250 s).
    ///
    /// A lead is the lock on `name`, which the client extends until it is released or dropped. The work must stop when
    /// [`Lock::left`] is zero, or when [`Lock::on_end`] or [`Lock::ended`] tells that the lead is lost.
    pub fn lead(&self, name: &str, wait: Duration, lease: Duration) -> Result<Lock, Error> {
        self.ask(Terms::lead(name, wait, lease), Caller::Blocks).wait()
    }

    /// Asks for the lead, as [`Locks::lead`] does, and returns at once, as [`Locks::request`] does.
    pub fn request_lead(&self, name: &str, wait: Duration, lease: Duration) -> Request {
        self.ask(Terms::lead(name, wait, lease), Caller::Awaits)
    }

    /// Does what [`Locks::lead`] does, but gives the lead up at the latest `limit` (1 ms to 366 days) after its grant.
    ///
    /// So a job that hangs does not lead for ever. The lead is released at the limit even if the work still runs, so
    /// such work should fence its writes.
    pub fn lead_with_limit(&self, name: &str, wait: Duration, lease: Duration, limit: Duration) -> Result<Lock, Error> {
        self.request_lead_with_limit(name, wait, lease, limit).wait()
    }

    /// Asks for the lead, as [`Locks::lead_with_limit`] does, and returns at once, as [`Locks::request`] does.
    pub fn request_lead_with_limit(&self, name: &str, wait: Duration, lease: Duration, limit: Duration) -> Request {
        self.ask(Terms { limit: Some(limit), ..Terms::lead(name, wait, lease) }, Caller::Awaits)
    }

    pub(crate) fn warn(&self, message: String) {
        self.client.warn(message);
    }

    pub(crate) fn unsettled_rounds(&self) -> &UnsettledRounds {
        &self.client.own().unsettled_rounds
    }

    pub(crate) fn ask(&self, terms: Terms, caller: Caller) -> Request {
        Request::start(self.client.own().clone(), terms, caller)
    }
}

impl Default for Locks {
    fn default() -> Locks {
        Locks::new()
    }
}

impl fmt::Debug for Locks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Locks").finish_non_exhaustive() // The settings have a secret.
    }
}
