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
    /// A connection begins, ends or fails, or the cluster leader changes.
    Info,
    /// A lost lead, calls that have waited 15 s for a server, a refused secret or certificate, a single server beside
    /// other addresses, an overlap of a job, a round that was not marked as done, or a variable that is ignored.
    Warn,
}

pub type Logger = Arc<dyn Fn(Level, &str) + Send + Sync>;

/// Gives the logger a second to write a warning, because a program that cron has started may end right afterwards.
pub fn warn_and_wait(logger: Option<Logger>, message: String) {
    let Some(logger) = logger else { return print_warning(&message) };
    let (written, is_written) = sync_channel(1);
    let _ = spawn("ticketing-log", move || {
        let _ = written.send(catch_unwind(AssertUnwindSafe(|| logger(Level::Warn, &escape(&message)))));
    });
    let _ = is_written.recv_timeout(Duration::from_secs(1));
}

/// Writes to standard error at once, because the program may end as soon as it hears of the trouble.
///
/// The caller may hold the mutex that every lock and lead needs. So this drops the warning if the write would block, as
/// on a pipe that nobody reads, and it does not take the lock of `std::io::stderr`.
fn print_warning(message: &str) {
    let line = format!("ticketing: {}\n", escape(message));
    let mut entry = libc::pollfd { fd: libc::STDERR_FILENO, events: libc::POLLOUT, revents: 0 };
    // SAFETY: the entry and the line outlive the calls, and their sizes are right.
    unsafe {
        if libc::poll(&mut entry, 1, 0) == 1 && entry.revents == libc::POLLOUT {
            libc::write(entry.fd, line.as_ptr().cast(), line.len());
        }
    }
}

/// Hands messages to a thread that calls the logger, so that a logger that blocks or panics costs no lock. Without a
/// logger, it prints the warnings.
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

    /// The message must not contain a secret.
    pub fn write(&self, level: Level, message: String) {
        match &self.0 {
            Some(sender) => drop(sender.try_send((level, message))),
            None if level == Level::Warn => print_warning(&message),
            None => {}
        }
    }
}
