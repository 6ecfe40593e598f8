//! The keys of the rounds in which a call of `once` may have left a grant behind.

use crate::clock::{self, millis, Millis};
use crate::waiting::locked;
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

#[derive(Default)]
pub struct UnsettledRounds {
    ends: Mutex<HashMap<String, Millis>>,
}

impl UnsettledRounds {
    /// Remembers a round for the length of a lease, and forgets the rounds whose leases have ended.
    pub fn add(&self, key: &str, lease: Duration) {
        let mut ends = locked(&self.ends);
        let now = clock::now();
        ends.retain(|_, end| now < *end);
        let end = ends.entry(key.into()).or_insert(now);
        *end = end.max(now + millis(lease));
    }

    pub fn contains(&self, key: &str) -> bool {
        locked(&self.ends).get(key).is_some_and(|end| clock::now() < *end)
    }
}
