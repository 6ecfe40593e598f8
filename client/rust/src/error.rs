//! The one error type of the crate.

use std::fmt;
use std::time::Duration;

/// Why a lock was not taken, or was not held until its release.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// Somebody held the key for all of the wait, and their lease runs for so long; zero: unknown. The holder of a lead
    /// may extend that lease. The message says if the holder is this client itself.
    Timeout(Duration),
    /// Not granted, for this reason: no server, no leader, or a limit.
    Busy(String),
    /// Perhaps granted, and the answer was lost or came too late. Stay out, and ask again after so long.
    Unknown(Duration),
    /// The key, the wait or the lease is not allowed. The text says which.
    Invalid(String),
    /// The lease ended, or the lock was released by force. Somebody else may have been at work at the same time.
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

/// The time of a `Timeout` is whole milliseconds, or this much less if this client holds the key itself. A new field or
/// variant would break the matches of programs, and a longer time could exceed the holder's lease.
const HELD_BY_ITSELF: Duration = Duration::from_nanos(1);

/// Returns the error for a wait that has ended while the key was held.
pub(crate) fn timeout(left: Duration, is_held_by_itself: bool) -> Error {
    let whole_millis = Duration::new(left.as_secs(), left.subsec_millis() * 1_000_000);
    Error::Timeout(if is_held_by_itself { whole_millis.saturating_sub(HELD_BY_ITSELF) } else { whole_millis })
}

impl Error {
    /// Returns whether this is a [`Error::Busy`] that trying again will not mend: a setting, the secret or a
    /// certificate is wrong.
    pub fn is_misconfigured(&self) -> bool {
        matches!(self, Error::Busy(reason) if reason.ends_with(MISCONFIGURED))
    }
}

impl std::error::Error for Error {}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Timeout(left) if left.saturating_add(HELD_BY_ITSELF).subsec_nanos() % 1_000_000 == 0 => f.write_str(
                "the key is held in this process, probably by another thread or task \
                     (if this call is nested in the holder's work: \
                     this client holds the key itself, and locks are not reentrant)",
            ),
            Error::Timeout(_) => write!(f, "somebody else holds the lock"),
            Error::Busy(reason) | Error::Invalid(reason) => write!(f, "{reason}"),
            Error::Unknown(left) => {
                write!(f, "perhaps granted, and the answer was lost or came too late; ask again after {left:?}")
            }
            Error::NotHeld => write!(f, "the lease ended, or the lock was released before, perhaps by force"),
            Error::Unconfirmed => write!(f, "the release is not confirmed; the lease ends the lock"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_of_the_holder_itself_does_not_exceed_the_lease() {
        let lease = Duration::from_secs(30);
        let error = timeout(lease, true);
        assert!(matches!(error, Error::Timeout(left) if left <= lease) && error.to_string().contains("reentrant"));
        assert_eq!(timeout(lease, false), Error::Timeout(lease));
        assert_eq!(timeout(Duration::ZERO, true), Error::Timeout(Duration::ZERO));
    }
}
