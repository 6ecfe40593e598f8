//! What a `Locks` shares with its clones and its locks. It opens the backend, and starts anew after a fork.

use crate::backend::Backend;
use crate::error::misconfigured;
use crate::log::{warn_and_wait, Log};
use crate::native::Native;
use crate::settings::Settings;
use crate::unsettled::UnsettledRounds;
use crate::waiting::locked;
use crate::{forks, Error};
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::{Arc, Mutex, OnceLock};

pub struct Client {
    pub unsettled_rounds: UnsettledRounds,
    settings: Settings,
    backend: OnceLock<Arc<dyn Backend>>,
    /// Is held while the backend is being opened.
    opening: Mutex<()>,
    generation: u32,
    /// What a forked process uses instead of this client.
    successor: OnceLock<Arc<Client>>,
    /// Opens the backend, in this process and in a forked one.
    open: fn(&Settings) -> Result<Arc<dyn Backend>, Error>,
}

// No code of the program runs while the state of a backend is half changed, so its panics leave that state whole.
impl UnwindSafe for Client {}
impl RefUnwindSafe for Client {}

impl Client {
    pub fn new(settings: Settings) -> Client {
        Client::opened_by(settings, open_engine)
    }

    /// Returns a client for a backend that exists already. A forked process calls `open` instead.
    pub fn with_backend(backend: Arc<dyn Backend>, open: fn(&Settings) -> Result<Arc<dyn Backend>, Error>) -> Client {
        // The stand-in has no builder, so a test could not silence it.
        let silent = Settings { logger: Some(Arc::new(|_, _| {})), ..Settings::default() };
        let mut client = Client::opened_by(silent, open);
        client.backend = OnceLock::from(backend);
        client
    }

    fn opened_by(settings: Settings, open: fn(&Settings) -> Result<Arc<dyn Backend>, Error>) -> Client {
        let generation = forks::generation();
        Client {
            unsettled_rounds: UnsettledRounds::default(),
            settings,
            backend: OnceLock::new(),
            opening: Mutex::new(()),
            generation,
            successor: OnceLock::new(),
            open,
        }
    }

    /// Returns the client that belongs to this process.
    pub fn own(self: &Arc<Self>) -> &Arc<Self> {
        if self.generation == forks::generation() {
            return self;
        }
        self.successor.get_or_init(|| Arc::new(Client::opened_by(self.settings.clone(), self.open))).own()
    }

    /// Returns the backend, which it opens if necessary. A failure is not remembered, because a missing file may come.
    pub fn open(&self) -> Result<&dyn Backend, Error> {
        if let Some(backend) = self.backend() {
            return Ok(backend);
        }
        let _opening = locked(&self.opening);
        if let Some(backend) = self.backend() {
            return Ok(backend);
        }
        let backend = (self.open)(&self.settings)?;
        Ok(self.backend.get_or_init(|| backend).as_ref())
    }

    /// Logs a warning that does not come from the backend.
    pub fn warn(&self, message: String) {
        warn_and_wait(self.settings.logger.clone(), message);
    }

    /// Returns the backend if it is open.
    pub fn backend(&self) -> Option<&dyn Backend> {
        self.backend.get().map(Arc::as_ref)
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        if self.generation != forks::generation() {
            // Its files were closed at the fork, its threads are gone, and its mutexes may be locked for ever.
            std::mem::forget(self.backend.take());
            std::mem::forget(std::mem::take(&mut self.unsettled_rounds));
        }
    }
}

fn open_engine(settings: &Settings) -> Result<Arc<dyn Backend>, Error> {
    settings.check().map_err(misconfigured)?;
    let log = Log::new(settings.logger.clone());
    Ok(Arc::new(Native::open(settings, log)?))
}
