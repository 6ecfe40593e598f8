//! What is known of one connection to a node that has proved itself.

use super::handshake::Welcome;
use super::wire::{append_ping, FEATURES_OWNER};
use crate::clock::{millis, Millis};
use crate::terms::MAX_LEASE;

const PING_AFTER: Millis = 5000.0;
const DEAD_AFTER: Millis = 15_000.0;

/// No two sessions of a broker have the same ID.
pub type SessionId = u64;

pub struct Session {
    pub id: SessionId,
    pub address: String,
    pub serves: bool,
    /// The leader that the node has named last. It is empty for none.
    pub names: String,
    /// The client was still searching for the leader after the welcome.
    pub searches: bool,
    /// The name that was dialled has other IP addresses too.
    pub has_alternatives: bool,
    /// The requests that wait for the next write.
    pub out: Vec<u8>,
    /// The beginning of a reply whose end has not come.
    pub partial: Vec<u8>,
    /// The acquires without an answer, and how many the server allows. Extensions do not count.
    pub in_flight: u32,
    pub max_in_flight: u32,
    /// The pings for features without an answer. A default lease waits while there are any.
    pub feature_pings: u32,
    pub offers_nodes: bool,
    /// The term that the node has told with the addresses of the nodes.
    pub term: u64,
    pub longest_lease: Millis,
    pub opened_at: Millis,
    pub wrote_at: Millis,
    pub read_at: Millis,
    pinged_at: Millis,
}

impl Session {
    pub fn new(id: SessionId, address: &str, welcome: &Welcome, has_alternatives: bool, now: Millis) -> Session {
        let mut session = Session {
            id,
            address: address.into(),
            serves: welcome.serves,
            names: String::new(),
            searches: false,
            has_alternatives,
            out: Vec::new(),
            partial: Vec::new(),
            in_flight: 0,
            max_in_flight: welcome.max_in_flight,
            feature_pings: 0,
            offers_nodes: false,
            term: 0,
            longest_lease: millis(MAX_LEASE),
            opened_at: now,
            wrote_at: now,
            read_at: now,
            pinged_at: now,
        };
        session.ask_features();
        session
    }

    pub fn dead_at(&self) -> Millis {
        self.read_at + DEAD_AFTER
    }

    pub fn ask_features(&mut self) {
        self.feature_pings += 1;
        append_ping(&mut self.out, FEATURES_OWNER);
    }

    pub fn take_features(&mut self, features: u64) {
        self.feature_pings = self.feature_pings.saturating_sub(1);
        self.offers_nodes = features & 4 == 4;
        self.longest_lease = match features >> 32 {
            0 => millis(MAX_LEASE),
            longest => longest as Millis,
        };
    }

    /// Pings after a silence in either direction, and returns when to look again.
    pub fn maybe_ping(&mut self, now: Millis) -> Millis {
        let due = self.wrote_at.min(self.read_at.max(self.pinged_at)) + PING_AFTER;
        if now < due {
            return due;
        }
        append_ping(&mut self.out, 0);
        self.pinged_at = now;
        now + PING_AFTER
    }
}
