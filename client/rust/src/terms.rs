//! What a caller asks for, and the limits of that.

use crate::text::quote;
use crate::{Error, FOREVER};
use std::sync::Arc;
use std::time::Duration;

pub const MAX_WAIT: Duration = Duration::from_secs(3600);
pub const MIN_LEAD_LEASE: Duration = Duration::from_secs(3);
pub const MAX_LEASE: Duration = Duration::from_secs(250);
pub const MAX_LIMIT: Duration = Duration::from_secs(366 * 24 * 3600);

const MAX_KEY_BYTES: usize = 128;

#[derive(Clone)]
pub struct Terms {
    /// The key of a lock, or the name of a lead.
    pub key: Arc<str>,
    pub wait: Duration,
    pub lease: Duration,
    pub is_lead: bool,
    /// A lead ends at the latest so long after its grant.
    pub limit: Option<Duration>,
    /// The lease is cut to the longest one that the cluster grants.
    pub is_default_lease: bool,
    /// This is the lead of a round of `once`. Its loss gets no warning of its own.
    pub is_for_round: bool,
}

impl Terms {
    pub fn lock(key: &str, wait: Duration, lease: Duration) -> Terms {
        let key = key.into();
        Terms { key, wait, lease, is_lead: false, limit: None, is_default_lease: false, is_for_round: false }
    }

    pub fn lead(name: &str, wait: Duration, lease: Duration) -> Terms {
        Terms { is_lead: true, ..Terms::lock(name, wait, lease) }
    }

    pub fn waits_forever(&self) -> bool {
        self.is_lead && self.wait == FOREVER
    }

    pub fn shortest_lease(&self) -> Duration {
        if self.is_lead {
            MIN_LEAD_LEASE
        } else {
            Duration::from_secs(1)
        }
    }

    pub fn check(&self) -> Result<(), Error> {
        check_key(&self.key, MAX_KEY_BYTES)?;
        match self.limit {
            Some(limit) if limit < Duration::from_millis(1) || limit > MAX_LIMIT => {
                Err(Error::Invalid(format!("a limit of {limit:?}: want 1 ms to 366 days")))
            }
            _ => self.check_times(),
        }
    }

    /// Checks the wait and the lease.
    fn check_times(&self) -> Result<(), Error> {
        let Terms { wait, lease, .. } = *self;
        if wait > MAX_WAIT && !self.waits_forever() {
            return Err(Error::Invalid(format!("a wait of {wait:?}: want 0 to 3600 s, or FOREVER for a lead")));
        }
        let shortest = self.shortest_lease();
        if (shortest..=MAX_LEASE).contains(&lease) {
            return Ok(());
        }
        Err(Error::Invalid(format!("a lease of {lease:?}: want {} to 250 s", shortest.as_secs())))
    }

    /// Returns the refusal. If it says that the lease of a lock is too long, it also says what to do.
    pub fn advise(&self, refusal: Error) -> Error {
        let Error::Invalid(reason) = &refusal else { return refusal };
        let is_too_long = self.lease > MAX_LEASE || reason.contains("invalid_lease: ");
        if !is_too_long || self.is_lead {
            return refusal;
        }
        Error::Invalid(format!("{reason}. For longer work use `lead`"))
    }
}

pub fn check_key(key: &str, max_bytes: usize) -> Result<(), Error> {
    if (1..=max_bytes).contains(&key.len()) && key.bytes().all(|byte| byte > b' ' && byte != 0x7f) {
        return Ok(());
    }
    let rule = format!("a key has 1 to {max_bytes} bytes, and no space, line break or control character");
    Err(Error::Invalid(format!("{}: {rule}", quote(key))))
}
