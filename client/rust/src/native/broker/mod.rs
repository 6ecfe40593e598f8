//! The client's protocol as a state machine. It has no socket, thread or clock: each input comes with the time. What
//! follows from an input leaves through `Broker::output` and through each session's `out`.
//!
//! | module | decides |
//! |---|---|
//! | `wire`, `handshake` | what the bytes mean |
//! | `session` | when to ping one connection |
//! | `route` | which addresses to dial, which domain to stay in, and which node gets the requests |
//! | `seats` | when to ask for the addresses of the nodes, and which of them to keep |
//! | `call`, `acquire` | when to send, repeat, withdraw and recall an acquire |
//! | `release`, `release_attempts` | when to repeat a release, and what its answers mean |
//! | `lead` | when a standby asks again, when a lead is extended, and how it becomes a mark |

mod acquire;
mod call;
pub mod handshake;
mod lead;
mod release;
mod release_attempts;
mod route;
mod seats;
mod session;
#[cfg(test)]
mod tests;
mod wire;

use crate::claim::{Event, Outcome};
use crate::clock::Millis;
use crate::log::Level;
use crate::terms::Terms;
use acquire::Acquires;
use call::{Call, CallTerms, Grant, Kind};
use lead::{Lead, LeadResult};
use release::{Releaser, Releases};
use route::Routing;
pub use session::SessionId;
use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasherDefault, Hasher};
use wire::{Op, Reply, FEATURES_OWNER};

const NEVER: Millis = Millis::INFINITY;
const LONG_AGO: Millis = Millis::NEG_INFINITY;
const MAX_SWEEP_INTERVAL: Millis = 5000.0;
/// The ends of many leases share one sweep if they lie this close together.
const EXPIRY_GRAIN: Millis = 5.0;
/// A sweep that is so late shows that the process stood still. Replies may then be waiting unread.
const STALL: Millis = 250.0;
/// How long no time limit is enforced after a stall, and how many times in a row.
const REPRIEVE: Millis = 1000.0;
const MAX_REPRIEVES: u32 = 5;

/// Why a dial or a session has ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Failure {
    /// The server did not accept this client's proof of the secret.
    SecretRefused(String),
    /// The server's proof was wrong, or one side refused the other's certificate.
    Distrusted(String),
    /// A single server is listed beside other addresses. Another client with the same list could take the same lock
    /// from another server.
    SingleAmongOthers,
    Other(String),
}

impl Failure {
    /// Returns whether only other settings can cure it.
    pub fn is_refusal(&self) -> bool {
        !matches!(self, Failure::Other(_))
    }
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Failure::SecretRefused(reason) | Failure::Distrusted(reason) => {
                write!(f, "authentication failed: {reason}")
            }
            Failure::SingleAmongOthers => f.write_str(
                "it is a single server, which shares no locks with any other: \
                 give this client only one address, or the addresses of one cluster",
            ),
            Failure::Other(reason) => write!(f, "{reason}"),
        }
    }
}

#[derive(Default)]
pub struct Output {
    /// The addresses to dial. Each is answered by `connected` or `dial_failed`.
    pub dials: Vec<String>,
    /// The sessions to close, each with whether the kernel must discard what it has not sent.
    pub closes: Vec<(SessionId, bool)>,
    /// What has happened to claims, by their IDs.
    pub events: Vec<(u64, Event)>,
    pub notes: Vec<(Level, String)>,
}

/// When the broker next has something to do.
struct Schedule {
    sweep_at: Millis,
    /// Until then no request and no session fails for lack of an answer.
    reprieve_until: Millis,
    reprieves: u32,
}

impl Schedule {
    fn sweep_by(&mut self, time: Millis) {
        self.sweep_at = self.sweep_at.min(time);
    }

    /// Plans a sweep for the first moment at which a time limit can be enforced.
    fn judge_by(&mut self, limit: Millis) {
        self.sweep_by(limit.max(self.reprieve_until));
    }

    /// Returns whether a time has come. If not, there will be a sweep by then.
    fn is_due(&mut self, time: Millis, now: Millis) -> bool {
        if now < time {
            self.sweep_by(time);
        }
        now >= time
    }
}

pub struct Broker {
    pub output: Output,
    schedule: Schedule,
    /// The source of owners, which must not be guessed, and of jitter.
    random: Box<dyn FnMut() -> u64 + Send>,
    routing: Routing,
    acquires: Acquires,
    releases: Releases,
    /// The granted locks and the leads, by the IDs of their claims.
    locks: Table<HeldLock>,
    leads: Table<Lead>,
    /// A lead hears the results of its requests between two steps of the broker, and never in the middle of one.
    lead_results: VecDeque<(u64, LeadResult)>,
}

struct HeldLock {
    grant: Grant,
    is_left: bool,
}

impl Broker {
    pub fn new(addresses: &[String], random: Box<dyn FnMut() -> u64 + Send>) -> Broker {
        Broker {
            output: Output::default(),
            schedule: Schedule { sweep_at: LONG_AGO, reprieve_until: LONG_AGO, reprieves: 0 },
            random,
            routing: Routing::new(addresses),
            acquires: Acquires::default(),
            releases: Releases::default(),
            locks: Table::default(),
            leads: Table::default(),
            lead_results: VecDeque::new(),
        }
    }

    /// Returns when `sweep` must be called next.
    pub fn sweep_at(&self) -> Millis {
        self.schedule.sweep_at
    }

    /// Returns whether no request waits to be sent or answered.
    pub fn is_idle(&self) -> bool {
        self.acquires.is_idle() && self.releases.is_idle()
    }

    /// Returns the session that takes new requests.
    pub fn route(&self) -> Option<SessionId> {
        self.routing.route
    }

    pub fn start(&mut self, id: u64, terms: &Terms, now: Millis) {
        if terms.is_lead {
            self.start_lead(id, terms, now);
        } else {
            self.start_call(id, CallTerms::new(terms), now);
        }
    }

    /// Withdraws or releases a claim. Only one that is held gets another event.
    pub fn give_back(&mut self, id: u64, now: Millis) {
        if let Some(lock) = self.locks.remove(&id) {
            self.start_release(lock.grant, Releaser::Holder(id), now);
        } else if let Some(grant) = self.releases.overruns.remove(&id) {
            self.send_late(&grant);
        } else if self.leads.contains_key(&id) {
            self.with_lead(id, |lead, broker| lead.end(broker, now));
        } else {
            self.cancel_call(id, now);
        }
    }

    /// Turns a lead into a mark. A lead that has not yet ended gets one more event.
    pub fn mark(&mut self, id: u64, lease: Millis, now: Millis) {
        self.with_lead(id, |lead, broker| lead.mark(broker, lease, now));
    }

    /// Leaves a claim to its lease. Returns false if it is not held.
    pub fn leave(&mut self, id: u64, now: Millis) -> bool {
        if let Some(lock) = self.locks.get_mut(&id) {
            lock.is_left = true;
            return true;
        }
        self.with_lead(id, |lead, broker| lead.leave(broker, now)).unwrap_or(false)
    }

    /// Takes bytes that a session has read.
    pub fn receive(&mut self, id: SessionId, bytes: &[u8], now: Millis) {
        let Some(session) = self.routing.session_mut(id) else { return };
        session.read_at = now;
        let mut buffer = std::mem::take(&mut session.partial);
        buffer.extend_from_slice(bytes);
        match self.handle_replies(id, &buffer, now) {
            Ok(used) => {
                buffer.drain(..used);
                if let Some(session) = self.routing.session_mut(id) {
                    session.partial = buffer;
                }
            }
            Err(reason) => self.end_session(id, Failure::Other(reason), now),
        }
    }

    pub fn end_session(&mut self, id: SessionId, failure: Failure, now: Millis) {
        let Some(session) = self.routing.remove_session(id) else { return };
        self.output.closes.push((id, session.in_flight > 0));
        let reason = format!("the connection to {} ended: {failure}", session.address);
        self.peer_failed(&session.address, Some(&session), failure, now);
        self.requeue_releases(|other| other == id);
        self.lose_attempts(id, &reason, &session.address, now);
    }

    /// Lets the leads act on their results. It must follow every input.
    pub fn settle(&mut self, now: Millis) {
        while let Some((id, result)) = self.lead_results.pop_front() {
            self.deliver_to_lead(id, result, now);
        }
    }

    /// Encodes what can be sent. Leases count from `now`, so the bytes must be written afterwards.
    pub fn dispatch(&mut self, now: Millis) {
        if let Some(route) = self.routing.route {
            self.dispatch_releases(route, now);
            self.dispatch_calls(route, now);
        }
    }

    /// Hands the encoded requests of each session to `write`.
    pub fn drain(&mut self, now: Millis, mut write: impl FnMut(SessionId, &[u8])) {
        for session in self.routing.sessions.iter_mut().filter(|session| !session.out.is_empty()) {
            session.wrote_at = now;
            write(session.id, &session.out);
            session.out.clear();
        }
    }

    /// Does what is due because time has passed. `late` says by how much the timer is overdue.
    pub fn sweep(&mut self, now: Millis, late: Millis) {
        let schedule = &mut self.schedule;
        if late > STALL && schedule.reprieves < MAX_REPRIEVES {
            schedule.reprieves += 1;
            schedule.reprieve_until = now + REPRIEVE;
        }
        let may_judge = now >= schedule.reprieve_until;
        if may_judge {
            schedule.reprieves = 0;
        }
        schedule.sweep_at = if may_judge { now + MAX_SWEEP_INTERVAL } else { schedule.reprieve_until };

        self.sweep_routes(now, may_judge);
        self.sweep_locks(now);
        for id in ids(&self.leads) {
            self.with_lead(id, |lead, broker| lead.tick(broker, now));
        }
        self.dispatch(now); // A call is sent at least once if it can be, however short its wait.
        self.maybe_warn_of_outage(now); // It comes before calls end, because a standby asks again at once.
        if may_judge {
            self.sweep_releases(now);
            self.sweep_calls(now);
        }
    }

    /// Tells the caller of a lock, or the lead, how its call has ended.
    fn report_call(&mut self, id: u64, call: &Call, result: Result<Grant, crate::Error>) {
        match result {
            _ if call.terms.kind != Kind::Lock => {
                let answer = LeadResult { kind: call.terms.kind, asked_at: call.began.max(call.sent_at), result };
                self.lead_results.push_back((id, answer));
            }
            Ok(grant) => {
                self.output.events.push((id, Event::Granted { token: grant.token, deadline: grant.deadline }));
                self.schedule.sweep_by(grant.deadline);
                self.locks.insert(id, HeldLock { grant, is_left: false });
            }
            Err(error) => self.output.events.push((id, Event::Refused(error))),
        }
    }

    fn sweep_locks(&mut self, now: Millis) {
        self.locks.retain(|id, lock| {
            let is_held = now < lock.grant.deadline;
            if is_held {
                self.schedule.sweep_by(lock.grant.deadline.max(now + EXPIRY_GRAIN));
            } else {
                self.output.events.push((*id, Event::Ended(Outcome::NotHeld)));
                if !lock.is_left {
                    self.releases.overruns.insert(*id, lock.grant.clone());
                }
            }
            is_held
        });
    }

    /// Gives back everything that is not left to its lease, because the client closes.
    pub fn close(&mut self, now: Millis) {
        let locks = self.locks.iter().filter(|(_, lock)| !lock.is_left).map(|(id, _)| *id);
        let leads = self.leads.iter().filter(|(_, lead)| !lead.is_left).map(|(id, _)| *id);
        for id in locks.chain(leads).collect::<Vec<_>>() {
            self.give_back(id, now);
        }
    }

    fn holds_any(&self, now: Millis) -> bool {
        let locks = self.locks.values().map(|lock| &lock.grant);
        locks.chain(self.leads.values().filter_map(|lead| lead.held.as_ref())).any(|grant| now < grant.deadline)
    }

    /// Returns how many bytes were whole replies, or why the stream cannot be trusted any more.
    fn handle_replies(&mut self, id: SessionId, bytes: &[u8], now: Millis) -> Result<usize, String> {
        let mut used = 0;
        while let Some((reply, length)) = Reply::decode(&bytes[used..])? {
            used += length;
            match reply.op {
                Op::Granted if reply.token == 0 => return Err("the server sent a grant without a token".into()),
                Op::Granted | Op::Timeout => drop(self.answer_attempt(id, &reply, now)),
                Op::Released | Op::NotHeld => self.answer_release(id, &reply, now),
                Op::Moved => self.moved(id, &String::from_utf8_lossy(reply.text), reply.token, now),
                Op::Node => self.learn(id, reply.code.into(), &String::from_utf8_lossy(reply.text), reply.token, now),
                Op::Pong if reply.owner == FEATURES_OWNER => {
                    self.routing.session_mut(id).into_iter().for_each(|session| session.take_features(reply.token));
                    self.schedule.sweep_by(now);
                }
                Op::Pong => {}
                Op::Busy | Op::Error if reply.owner == 0 => return Err(format!("the server says {}", reply.reason())),
                Op::Busy | Op::Error => {
                    if !self.answer_attempt(id, &reply, now) {
                        self.answer_release(id, &reply, now);
                    }
                }
            }
        }
        Ok(used)
    }

    /// Returns a number from 0 to 1.
    fn jitter(&mut self) -> f64 {
        (self.random)() as f64 / u64::MAX as f64
    }

    fn note(&mut self, level: Level, message: String) {
        self.output.notes.push((level, message));
    }
}

/// A map whose keys are counters or random numbers of this client. No stranger chooses them, so a cheap hash will do.
pub type Table<T> = HashMap<u64, T, BuildHasherDefault<SpreadBits>>;

fn ids<T>(table: &Table<T>) -> Vec<u64> {
    table.keys().copied().collect()
}

#[derive(Default)]
pub struct SpreadBits(u64);

impl Hasher for SpreadBits {
    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u64(self.0 ^ u64::from(*byte)));
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = number.wrapping_mul(0x9e37_79b9_7f4a_7c15); // 2^64 divided by the golden ratio
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
