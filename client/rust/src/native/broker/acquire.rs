//! Sees calls through: sends their acquires, asks again within the wait, and leaves no acquire behind.

use super::call::{Attempt, Call, CallTerms, Grant, Place, Recall, LATE_GRANT};
use super::session::SessionId;
use super::wire::{append_release, Op, Reply, FEATURES_OWNER, WITHDRAWAL_TOKEN};
use super::{ids, Broker, Table, NEVER};
use crate::claim::Outcome;
use crate::clock::{duration, Millis};
use crate::error::misconfigured;
use crate::text::escape;
use crate::Error;
use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

/// The most calls that wait at a time.
const MAX_CALLS: usize = 1 << 16;
/// How long a withdrawn acquire may stay unanswered before it is recalled on another connection.
const WITHDRAWAL_PATIENCE: Millis = 1000.0;

#[derive(Default)]
pub struct Acquires {
    /// The open calls, by the ID of their claim. A lead has at most one at a time.
    calls: Table<Call>,
    /// The IDs of the calls that have no attempt in flight, by their places.
    unsent: BTreeMap<Place, u64>,
    /// The attempts in flight, by their owners.
    attempts: Table<Attempt>,
    last_number: u64,
}

impl Acquires {
    pub fn is_idle(&self) -> bool {
        self.calls.is_empty() && self.attempts.is_empty()
    }

    /// Returns whether the program waits for a lock or a lead. Extensions do not count.
    pub fn has_waiting_caller(&self) -> bool {
        self.calls.values().any(|call| call.place.is_acquire)
    }

    pub fn is_in_flight(&self, owner: u64, session: SessionId) -> bool {
        self.attempts.get(&owner).is_some_and(|attempt| attempt.session == session)
    }

    pub fn last_refusal(&self, id: u64) -> Option<String> {
        self.calls.get(&id)?.refusal.clone()
    }

    /// Takes the outcome of the release that recalls an attempt of a call.
    pub fn recalled(&mut self, id: u64, owner: u64, outcome: Outcome) {
        let recall = self.calls.get_mut(&id).and_then(|call| call.recall.as_mut());
        if let Some(recall) = recall.filter(|recall| recall.owner == owner) {
            recall.outcome = Some(outcome);
        }
    }

    fn remove_call(&mut self, id: u64) -> Option<Call> {
        let call = self.calls.remove(&id)?;
        self.unsent.remove(&call.place);
        Some(call)
    }
}

impl Broker {
    pub(super) fn start_call(&mut self, id: u64, terms: CallTerms, now: Millis) {
        let acquires = &mut self.acquires;
        acquires.last_number += 1;
        let call = Call::new(terms, acquires.last_number, now);
        if call.place.is_acquire && acquires.calls.len() >= MAX_CALLS {
            let reason = format!("{}: this program waits for {MAX_CALLS} locks already", escape(&call.terms.key));
            return self.report_call(id, &call, Err(Error::Busy(reason)));
        }
        self.schedule.judge_by(if self.routing.is_hopeless() { now } else { call.wait_until });
        acquires.unsent.insert(call.place, id);
        acquires.calls.insert(id, call);
    }

    /// Ends a call without a result.
    pub(super) fn cancel_call(&mut self, id: u64, now: Millis) {
        if let Some(owner) = self.acquires.remove_call(id).and_then(|call| call.attempt) {
            self.withdraw(owner, now);
        }
    }

    /// Encodes the acquires that are due. The waiters for one key leave in the order of their calls.
    pub(super) fn dispatch_calls(&mut self, route: SessionId, now: Millis) {
        let Acquires { calls, unsent, attempts, .. } = &mut self.acquires;
        if unsent.is_empty() || self.routing.has_two_domains() {
            return;
        }
        let Some(session) = self.routing.session_mut(route) else { return };
        // The keys of the waiters that stay behind.
        let mut stalled = HashSet::new();
        let mut from = Place::default();
        while let Some((&place, &id)) = unsent.range(from..).next() {
            from = Place { number: place.number + 1, ..place };
            if place.is_acquire && session.in_flight >= session.max_in_flight {
                break;
            }
            let Some(call) = calls.get_mut(&id) else { continue };
            let is_behind = call.keeps_place() && stalled.contains(&call.terms.key);
            let awaits_pong = call.terms.shortest_lease < call.terms.lease && session.feature_pings > 0;
            if !is_behind && !awaits_pong && self.schedule.is_due(call.sendable_at(&session.address, now), now) {
                // Clones of one memory snapshot have the same random numbers, so the clock is mixed in.
                let owner = ((self.random)() ^ (now * 1e6) as u64).clamp(1, FEATURES_OWNER - 1);
                attempts.insert(owner, Attempt::send(id, call, session, owner, now));
                unsent.remove(&place);
            } else if call.keeps_place() {
                stalled.insert(call.terms.key.clone());
            }
        }
    }

    /// Takes an A, T, B or E. Returns whether it answers an acquire.
    pub(super) fn answer_attempt(&mut self, session: SessionId, reply: &Reply<'_>, now: Millis) -> bool {
        if !self.acquires.is_in_flight(reply.owner, session) {
            return false;
        }
        let Some(attempt) = self.acquires.attempts.remove(&reply.owner) else { return false };
        if let Some(session) = self.routing.session_mut(session).filter(|_| !attempt.kind.is_extension()) {
            session.in_flight -= 1;
        }
        let ms = Millis::from(reply.ms);
        let address = || self.routing.session(session).map(|session| session.address.clone()).unwrap_or_default();
        let grant = || attempt.grant(reply.token, ms, self.routing.domain, now);
        let is_undecided = || match reply.code_name() {
            name if attempt.kind.is_extension() => name == "indeterminate",
            name => !name.starts_with("invalid_"),
        };
        match (reply.op, attempt.call) {
            (Op::Granted, Some(id)) if attempt.kind.is_extension() => self.finish(id, Ok(grant())),
            (Op::Granted, call) => self.granted(call, grant(), now),
            (Op::Error, _) if is_undecided() => {
                self.lose(&attempt, reply.reason(), &address(), now);
            }
            (_, None) => {}
            (Op::Busy, Some(id)) => self.retry(id, reply.reason(), &address(), ms, now),
            (Op::Timeout, Some(id)) => self.finish(id, Err(Error::Timeout(Duration::from_millis(reply.ms.into())))),
            (_, Some(id)) => {
                self.finish(id, Err(Error::Invalid(format!("{}: {}", escape(&attempt.key), reply.reason()))));
            }
        }
        true
    }

    /// Recalls the acquires of a session that has ended.
    pub(super) fn lose_attempts(&mut self, session: SessionId, reason: &str, address: &str, now: Millis) {
        for owner in ids(&self.acquires.attempts) {
            if !self.acquires.is_in_flight(owner, session) {
                continue;
            }
            if let Some(attempt) = self.acquires.attempts.remove(&owner) {
                self.lose(&attempt, reason.into(), address, now);
            }
        }
    }

    /// Ends the calls whose time is over, and recalls the withdrawn acquires that have no answer.
    pub(super) fn sweep_calls(&mut self, now: Millis) {
        let (is_starting, is_hopeless) = (self.routing.is_starting(), self.routing.is_hopeless());
        for id in self.acquires.unsent.values().copied().collect::<Vec<_>>() {
            let Some(call) = self.acquires.calls.get(&id) else { continue };
            if is_hopeless || self.schedule.is_due(call.expires_at(is_starting), now) {
                self.finish(id, Err(self.failure_of(call, now)));
            }
        }
        for owner in ids(&self.acquires.attempts) {
            let Some(attempt) = self.acquires.attempts.get_mut(&owner) else { continue };
            let may_stand_until = attempt.may_stand_until(now);
            let has_other_route = self.routing.route.is_some_and(|route| route != attempt.session);
            if let Some(id) = attempt.call.filter(|_| self.schedule.is_due(attempt.reply_by(), now)) {
                let is_extension = attempt.kind.is_extension();
                self.withdraw(owner, now);
                if is_extension {
                    self.retry(id, "the server did not answer".into(), "", 0.0, now);
                } else {
                    self.finish(id, Err(Error::Unknown(duration(may_stand_until - now))));
                }
            } else if has_other_route && self.schedule.is_due(attempt.recall_at, now) {
                attempt.recall_at = NEVER;
                let grant = attempt.possible_grant();
                self.start_unattended_release(grant, None, may_stand_until);
            }
        }
    }

    fn granted(&mut self, call: Option<u64>, grant: Grant, now: Millis) {
        if let Some(id) = call.filter(|_| now < grant.deadline) {
            return self.finish(id, Ok(grant));
        }
        let give_up_at = now + grant.lease;
        self.take_back(call, grant, give_up_at);
        if let Some(id) = call {
            self.retry(id, LATE_GRANT.into(), "", 0.0, now);
        }
    }

    /// Asks again after an attempt that will never be answered. An acquire is recalled first.
    fn lose(&mut self, attempt: &Attempt, reason: String, address: &str, now: Millis) {
        if !attempt.kind.is_extension() {
            self.take_back(attempt.call, attempt.possible_grant(), attempt.may_stand_until(now));
        }
        if let Some(id) = attempt.call {
            self.retry(id, reason, address, 0.0, now);
        }
    }

    /// Releases a grant that has reached no caller. Its call asks again only after that.
    fn take_back(&mut self, id: Option<u64>, grant: Grant, give_up_at: Millis) {
        if let Some(call) = id.and_then(|id| self.acquires.calls.get_mut(&id)) {
            call.recall = Some(Recall { owner: grant.owner, give_up_at, outcome: None });
        }
        self.start_unattended_release(grant, id, give_up_at);
    }

    fn retry(&mut self, id: u64, refusal: String, refuser: &str, hint: Millis, now: Millis) {
        let jitter = self.jitter();
        let Some(call) = self.acquires.calls.get_mut(&id) else { return };
        call.attempt = None;
        call.pause(refusal, refuser, hint, jitter, now);
        self.acquires.unsent.insert(call.place, id);
        self.schedule.judge_by(call.wait_until);
    }

    /// Withdraws an acquire. An extension is only forgotten.
    fn withdraw(&mut self, owner: u64, now: Millis) {
        let Some(attempt) = self.acquires.attempts.get_mut(&owner) else { return };
        if attempt.kind.is_extension() {
            self.acquires.attempts.remove(&owner);
            return;
        }
        attempt.call = None;
        attempt.recall_at = now + WITHDRAWAL_PATIENCE;
        self.schedule.sweep_by(attempt.recall_at);
        if let Some(session) = self.routing.session_mut(attempt.session) {
            append_release(&mut session.out, owner, &attempt.key, WITHDRAWAL_TOKEN);
        }
    }

    /// Returns the error of a call whose wait has ended while it was unsent.
    fn failure_of(&self, call: &Call, now: Millis) -> Error {
        if let Some(Recall { give_up_at, outcome: None | Some(Outcome::Unconfirmed), .. }) = call.recall {
            return Error::Unknown(duration(give_up_at - now));
        }
        let reason = self.routing.obstacles().or_else(|| call.refusal.clone());
        let reason = reason.as_deref().unwrap_or("earlier acquires of this program wait for the server");
        let message = format!("{}: {reason}", escape(&call.terms.key));
        if self.routing.is_refused_where_answered() {
            return misconfigured(message);
        }
        Error::Busy(message)
    }

    fn finish(&mut self, id: u64, result: Result<Grant, Error>) {
        if let Some(call) = self.acquires.remove_call(id) {
            self.report_call(id, &call, result);
        }
    }
}
