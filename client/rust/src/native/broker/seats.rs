//! The addresses of the cluster's nodes. A client with few addresses learns them, to hear of the next cluster leader.

use super::session::Session;
use super::wire::append_nodes;
use super::NEVER;
use crate::clock::Millis;

/// With so many, at least one node hears of each new cluster leader.
const ENOUGH_ADDRESSES: usize = 3;
const MAX_SEATS: usize = 5;
/// The time from the first offer to the first question, so that a short program never asks.
const LEARN_AFTER: Millis = 2000.0;
const LEARN_EVERY: Millis = 5000.0;

pub struct Seats {
    addresses: [Option<String>; MAX_SEATS],
    pub learns: bool,
    /// It is None until a node has offered the addresses.
    learn_at: Option<Millis>,
}

impl Seats {
    pub fn new(configured: usize) -> Seats {
        Seats { addresses: Default::default(), learns: configured < ENOUGH_ADDRESSES, learn_at: None }
    }

    pub fn has(&self, address: &str) -> bool {
        self.addresses.iter().flatten().any(|known| known == address)
    }

    /// Replaces the address of a seat. Returns false if there is no such seat.
    pub fn learn(&mut self, seat: usize, address: &str) -> bool {
        if !(1..=MAX_SEATS).contains(&seat) {
            return false;
        }
        self.addresses[seat - 1] = Some(address.into());
        true
    }

    pub fn clear(&mut self) {
        self.addresses.fill(None);
    }

    /// Asks on each connection to a serving node if that is due, and returns when to call it again.
    pub fn ask_nodes(&mut self, sessions: &mut [Session], now: Millis) -> Millis {
        let mut offering = sessions.iter_mut().filter(|session| session.serves && session.offers_nodes).peekable();
        if !self.learns || offering.peek().is_none() {
            return NEVER;
        }
        let learn_at = self.learn_at.get_or_insert(now + LEARN_AFTER);
        if now >= *learn_at {
            offering.for_each(|session| append_nodes(&mut session.out));
            *learn_at = now + LEARN_EVERY;
        }
        *learn_at
    }
}
