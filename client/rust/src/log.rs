//! The client's log.

use crate::text::escape;
use crate::waiting::spawn;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::mpsc::{sync_channel, SyncSender};
use std::sync::Arc;
use std::time::Duration;

/// If the logger falls behind by more messages than this, further ones are dropped.
const MAX_QUEUED: usize = 1024;

/// How important a message for [`Builder::logger`](crate::Builder::logger) is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// A failure to connect that was reported before, or a connection that only searches for the cluster leader.
    Debug,
    /// A new connection, or a new cluster leader.
    Info,
    /// A lost connection or lead, a refused secret or certificate, an overlap of a job, or a variable that is ignored.
    Warn,
}

pub type Logger = Arc<dyn Fn(Level, &str) + Send + Sync>;

/// Gives the logger a second to write a warning, because a program that cron has started may end right afterwards.
pub fn warn_and_wait(logger: Logger, message: String) {
    let (written, is_written) = sync_channel(1);
    let _ = spawn("ticketing-log", move || {
        let _ = written.send(catch_unwind(AssertUnwindSafe(|| logger(Level::Warn, &escape(&message)))));
    });
    let _ = is_written.recv_timeout(Duration::from_secs(1));
}

/// Hands messages to a thread that calls the logger, so that a logger that blocks or panics costs no lock.
#[derive(Clone, Default)]
pub struct Log(Option<SyncSender<(Level, String)>>);

impl Log {
    pub fn new(logger: Option<Logger>) -> Log {
        let Some(logger) = logger else { return Log(None) };
        let (sender, messages) = sync_channel::<(Level, String)>(MAX_QUEUED);
        let started = spawn("ticketing-log", move || {
            for (level, message) in messages {
                let _ = catch_unwind(AssertUnwindSafe(|| logger(level, &escape(&message))));
            }
        });
        Log(started.is_ok().then_some(sender))
    }

    /// Returns whether a logger has got the message. The message must not contain a secret.
    pub fn write(&self, level: Level, message: String) -> bool {
        self.0.as_ref().is_some_and(|sender| sender.try_send((level, message)).is_ok())
    }
}
