//! A caller's wish for a lock, a lead or an extension, and the requests that are sent for it.

use super::session::{Session, SessionId};
use super::wire::{append_acquire, append_extend, append_lead, RECALL_TOKEN};
use super::{LONG_AGO, NEVER};
use crate::claim::Outcome;
use crate::clock::{millis, Millis};
use crate::terms::{Terms, MAX_WAIT};
use std::sync::Arc;

/// How long a call with a wait of 0 looks for a node that serves.
const TRY_FOR: Millis = 1000.0;
const MIN_PAUSE: Millis = 50.0;
const MAX_PAUSE: Millis = 1000.0;
/// How long after the end of its wait an acquire may stay unanswered.
const REPLY_PATIENCE: Millis = 10_000.0;
/// How long a server may take to notice that a connection is silent.
const ORPHAN_WAIT: Millis = 20_000.0;
const DEADLINE_MARGIN: Millis = 50.0;
/// A lead that has waited so long is granted only a short lease, because its client may be gone.
const STANDBY_AFTER: Millis = 1000.0;
const STANDBY_LEASE: Millis = 3000.0;
/// The shortest time between two requests of one standby.
pub const LEAD_ASK_EVERY: Millis = 100.0;

pub const LATE_GRANT: &str = "the grant came too late to be used, and was given back";

/// What a call asks for.
#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    Lock,
    Lead,
    /// It takes no key, so it is never withdrawn or recalled, and no acquire delays it.
    Extension {
        lead_owner: u64,
    },
}

impl Kind {
    pub fn is_extension(self) -> bool {
        matches!(self, Kind::Extension { .. })
    }
}

/// The place of a call among all calls. Extensions stand before acquires.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub is_acquire: bool,
    pub number: u64,
}

/// The times are whole milliseconds.
#[derive(Clone)]
pub struct CallTerms {
    pub key: Arc<str>,
    pub kind: Kind,
    /// For an extension, this is how long the client keeps asking.
    pub wait: Millis,
    /// How long the caller had waited before this call.
    pub waited: Millis,
    pub lease: Millis,
    /// The lease may be cut down to this, if the domain grants no longer one.
    pub shortest_lease: Millis,
}

impl CallTerms {
    pub fn new(terms: &Terms) -> CallTerms {
        let lease = millis(terms.lease).floor();
        CallTerms {
            key: terms.key.clone(),
            kind: if terms.is_lead { Kind::Lead } else { Kind::Lock },
            wait: millis(terms.wait).ceil(),
            waited: 0.0,
            lease,
            shortest_lease: if terms.is_default_lease { millis(terms.shortest_lease()) } else { lease },
        }
    }
}

/// A lock that was granted. With RECALL_TOKEN it stands for whatever its owner may have been granted.
#[derive(Clone)]
pub struct Grant {
    pub key: Arc<str>,
    pub owner: u64,
    pub token: u64,
    pub domain: Option<u128>,
    pub lease: Millis,
    /// The client's own, early end of the lease.
    pub deadline: Millis,
    /// The lead was granted only STANDBY_LEASE. `lease` is still what was asked for.
    pub is_short: bool,
}

/// The release that takes back what the last attempt of a call may have been granted.
pub struct Recall {
    pub owner: u64,
    pub give_up_at: Millis,
    pub outcome: Option<Outcome>,
}

/// A call is unsent, or has one attempt in flight.
pub struct Call {
    pub terms: CallTerms,
    pub place: Place,
    pub began: Millis,
    /// When its last attempt was sent.
    pub sent_at: Millis,
    pub wait_until: Millis,
    /// The owner of the attempt in flight.
    pub attempt: Option<u64>,
    pub recall: Option<Recall>,
    /// Why the last attempt brought no grant, and the address of the node that refused it.
    pub refusal: Option<String>,
    refuser: String,
    /// When that node may be asked again, and when another. Two that refuse must not be asked in turn without a pause.
    retry_at: Millis,
    hop_at: Millis,
    next_pause: Millis,
}

impl Call {
    pub fn new(terms: CallTerms, number: u64, now: Millis) -> Call {
        Call {
            wait_until: now + if terms.wait == 0.0 { TRY_FOR } else { terms.wait },
            place: Place { is_acquire: !terms.kind.is_extension(), number },
            terms,
            began: now,
            sent_at: LONG_AGO,
            attempt: None,
            recall: None,
            refusal: None,
            refuser: String::new(),
            retry_at: LONG_AGO,
            hop_at: LONG_AGO,
            next_pause: MIN_PAUSE,
        }
    }

    pub fn keeps_place(&self) -> bool {
        self.terms.wait > 0.0 && self.place.is_acquire
    }

    /// Returns when an unsent call fails. While connections are being opened, a short wait fares no worse than 0.
    pub fn expires_at(&self, is_starting: bool) -> Millis {
        if is_starting && self.refusal.is_none() {
            return self.wait_until.max(self.began + TRY_FOR);
        }
        self.wait_until
    }

    /// Returns when the next attempt may go to an address.
    pub fn sendable_at(&self, address: &str, now: Millis) -> Millis {
        if self.refusal.is_none() {
            LONG_AGO
        } else if now >= self.wait_until || self.recall.as_ref().is_some_and(|recall| recall.outcome.is_none()) {
            NEVER
        } else if address == self.refuser {
            self.retry_at
        } else {
            self.hop_at
        }
    }

    /// Plans the pause after an attempt that brought no grant. `hint` is the server's advice, or 0.
    pub fn pause(&mut self, refusal: String, refuser: &str, hint: Millis, jitter: f64, now: Millis) {
        let delay = if hint > 0.0 { hint.max(MIN_PAUSE) } else { self.next_pause };
        if hint == 0.0 {
            self.next_pause = MAX_PAUSE.min(2.0 * self.next_pause);
        }
        let spread = delay.min(MAX_PAUSE).min(self.wait_until - now - delay).max(0.0) / 2.0;
        self.retry_at = now + delay + jitter * spread;
        self.hop_at = if self.refusal.is_some() { now + MIN_PAUSE } else { now };
        if self.terms.kind == Kind::Lead {
            self.retry_at = self.retry_at.max(self.sent_at + LEAD_ASK_EVERY);
            self.hop_at = self.hop_at.max(self.sent_at + LEAD_ASK_EVERY);
        }
        self.refusal = Some(refusal);
        self.refuser = refuser.into();
    }
}

/// One acquire or extension. It is sent once, under an owner of its own.
pub struct Attempt {
    /// The ID of its call. It has none once its caller has gone.
    pub call: Option<u64>,
    pub kind: Kind,
    pub session: SessionId,
    pub key: Arc<str>,
    pub owner: u64,
    lease: Millis,
    sent_at: Millis,
    wait_ends: Millis,
    /// When to recall it on another connection, once it has been withdrawn.
    pub recall_at: Millis,
}

impl Attempt {
    /// Encodes the acquire. `now` must have been read before the write.
    pub fn send(id: u64, call: &mut Call, session: &mut Session, owner: u64, now: Millis) -> Attempt {
        let terms = &call.terms;
        let (kind, key) = (terms.kind, terms.key.clone());
        let lease = terms.lease.min(session.longest_lease).max(terms.shortest_lease);
        let (mut wait, mut age) = (0.0, 0.0);
        if call.keeps_place() {
            // An acquire that may wait is never sent as one that may not.
            wait = terms.wait.min((call.wait_until - now).ceil().max(1.0));
            age = terms.waited + (now - call.began);
        }
        let out = &mut session.out;
        match kind {
            Kind::Lock => {
                let age = age.min(millis(MAX_WAIT));
                append_acquire(out, owner, &key, wait as u32, lease as u32, age as u32);
            }
            Kind::Lead => append_lead(out, owner, &key, wait as u32, lease as u32, age as u32), // The cast saturates.
            Kind::Extension { lead_owner } => append_extend(out, owner, &key, lease as u32, lead_owner),
        }
        if !kind.is_extension() {
            session.in_flight += 1;
        }
        call.attempt = Some(owner);
        call.recall = None;
        call.sent_at = now;
        let (session, wait_ends) = (session.id, now + wait);
        Attempt { call: Some(id), kind, session, key, owner, lease, sent_at: now, wait_ends, recall_at: NEVER }
    }

    pub fn reply_by(&self) -> Millis {
        self.wait_ends + REPLY_PATIENCE
    }

    /// Returns the grant of an A. Its lease cannot end before the deadline: the node read the request after `sent_at`,
    /// and granted it no earlier than `waited` after that. The margin is for clocks that run at different rates.
    pub fn grant(&self, token: u64, waited: Millis, domain: Option<u128>, now: Millis) -> Grant {
        let is_short = self.kind == Kind::Lead && waited >= STANDBY_AFTER;
        let lease = if is_short { STANDBY_LEASE } else { self.lease };
        let waited = if self.kind.is_extension() { 0.0 } else { waited.min(now - self.sent_at) };
        let margin = DEADLINE_MARGIN + lease / 100.0 + waited / 1000.0;
        Grant { token, domain, deadline: self.sent_at + waited + lease - margin, is_short, ..self.possible_grant() }
    }

    pub fn possible_grant(&self) -> Grant {
        let (key, owner, lease) = (self.key.clone(), self.owner, self.lease);
        Grant { key, owner, token: RECALL_TOKEN, domain: None, lease, deadline: LONG_AGO, is_short: false }
    }

    /// Returns until when a grant may stand if no answer comes.
    pub fn may_stand_until(&self, now: Millis) -> Millis {
        let granted_by = self.wait_ends.clamp(now, now + ORPHAN_WAIT);
        granted_by + self.lease * 1.01 + DEADLINE_MARGIN
    }
}
