//! The one error type of the crate.

use std::fmt;
use std::time::Duration;

/// Why a lock was not taken, or was not held until its release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// Somebody held the lock for all of the wait, and may for so long; zero: unknown. The message says if that is
    /// this client itself.
    Timeout(Duration),
    /// Not granted, for this reason: no server, no leader, or a limit.
    Busy(String),
    /// Perhaps granted, and the answer was lost or came too late. Stay out, and ask again after so long.
    Unknown(Duration),
    /// The key, the wait or the lease is not allowed, for this reason.
    Invalid(String),
    /// The lease ended before the release. Somebody else may have been at work at the same time.
    NotHeld,
    /// No server has confirmed the release. The lock ends with its lease at the latest.
    Unconfirmed,
}

/// Ends the reason of a `Busy` that is misconfigured. A variant of its own would break exhaustive matches.
const MISCONFIGURED: &str = "; trying again will not help";

/// Returns the error for a mistake in the settings.
pub(crate) fn misconfigured(reason: impl fmt::Display) -> Error {
    Error::Busy(format!("{reason}{MISCONFIGURED}"))
}

/// Marks the time of a `Timeout` whose key this client holds itself. The variant has no room for another field, and
/// the time of every other `Timeout` is whole milliseconds.
const HELD_BY_ITSELF: Duration = Duration::from_nanos(1);

fn whole_millis(time: Duration) -> Duration {
    Duration::new(time.as_secs(), time.subsec_millis() * 1_000_000)
}

/// Returns the error for a wait that has ended while the key was held.
pub(crate) fn timeout(left: Duration, is_held_by_itself: bool) -> Error {
    Error::Timeout(whole_millis(left) + if is_held_by_itself { HELD_BY_ITSELF } else { Duration::ZERO })
}

impl Error {
    /// Returns whether this is a [`Error::Busy`] that trying again will not mend: the binary is missing, or a setting,
    /// the secret or a certificate is wrong.
    pub fn is_misconfigured(&self) -> bool {
        matches!(self, Error::Busy(reason) if reason.ends_with(MISCONFIGURED))
    }
}

impl std::error::Error for Error {}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Timeout(left) if *left == whole_millis(*left) + HELD_BY_ITSELF => {
                write!(f, "this client holds the key itself, and locks are not reentrant")
            }
            Error::Timeout(_) => write!(f, "somebody else holds the lock"),
            Error::Busy(reason) | Error::Invalid(reason) => write!(f, "{reason}"),
            Error::Unknown(left) => {
                write!(f, "perhaps granted, and the answer was lost or came too late; ask again after {left:?}")
            }
            Error::NotHeld => write!(f, "the lease ended before the release"),
            Error::Unconfirmed => write!(f, "the release is not confirmed; the lease ends the lock"),
        }
    }
}
