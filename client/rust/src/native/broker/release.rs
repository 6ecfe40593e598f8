//! Sees releases and recalls through, on whichever connection leads to the cluster leader.

use super::call::Grant;
use super::release_attempts::ReleaseAttempts;
use super::session::SessionId;
use super::wire::{append_release, Op, Reply, RECALL_TOKEN};
use super::{ids, Broker, Table, LONG_AGO};
use crate::claim::{Event, Outcome};
use crate::clock::Millis;

/// How long a holder waits for the answer to its release.
const RELEASE_PATIENCE: Millis = 5000.0;
/// How long N waits for an R on another connection, where a later attempt may have overtaken the first.
const OVERTAKE_PATIENCE: Millis = 250.0;
/// The shortest pause after a refusal.
const RETRY_PAUSE: Millis = 100.0;
/// Beyond this many releases, one that no holder waits for is left to its lease.
const MAX_RELEASES: usize = 1 << 16;

/// Who hears the outcome of a release. Each number is the ID of a claim.
pub enum Releaser {
    Holder(u64),
    /// No holder waits for the outcome. The call of the grant, if it still has one, waits to ask again.
    Unattended(Option<u64>),
}

struct Release {
    grant: Grant,
    releaser: Releaser,
    /// The earlier attempts, if any was left without an answer.
    attempts: Option<Box<ReleaseAttempts>>,
    /// The session on which it waits for an answer.
    session: Option<SessionId>,
    retry_at: Millis,
    give_up_at: Millis,
}

impl Release {
    /// Stops expecting the answer on its session, and remembers that this answer may still come.
    fn leave_attempt(&mut self) {
        if let Some(session) = self.session.take() {
            self.attempts.get_or_insert_with(Box::default).add(session);
        }
    }

    fn is_gone(&self) -> bool {
        self.attempts.as_ref().is_some_and(|attempts| attempts.is_gone)
    }
}

#[derive(Default)]
pub struct Releases {
    /// By their owners.
    running: Table<Release>,
    /// The owners of the releases that have no session. Some of those may have ended.
    unsent: Vec<u64>,
    /// The locks that have expired and that the program has not yet dropped, by the IDs of their claims.
    pub overruns: Table<Grant>,
}

impl Releases {
    pub fn is_idle(&self) -> bool {
        self.running.is_empty()
    }
}

impl Broker {
    /// Gives back a grant that was held.
    pub(super) fn start_release(&mut self, grant: Grant, releaser: Releaser, now: Millis) {
        self.enlist(grant, releaser, now + RELEASE_PATIENCE);
    }

    /// Sends the release of an expired grant once, so that the server can report it. Nobody waits for the answer.
    pub(super) fn send_late(&mut self, grant: &Grant) {
        if let Some(session) = self.routing.route.and_then(|route| self.routing.session_mut(route)) {
            append_release(&mut session.out, grant.owner, &grant.key, grant.token);
        }
    }

    /// Gives back a grant that has reached no caller, or recalls an acquire, until the lease would have ended.
    pub(super) fn start_unattended_release(&mut self, grant: Grant, call: Option<u64>, give_up_at: Millis) {
        if self.releases.running.contains_key(&grant.owner) {
            if grant.token == RECALL_TOKEN {
                return;
            }
            // A recall may have overtaken the acquire. The token is exact.
            self.conclude(grant.owner, Outcome::Unconfirmed);
        }
        if self.releases.running.len() < MAX_RELEASES {
            self.enlist(grant, Releaser::Unattended(call), give_up_at);
        }
    }

    /// Encodes the releases that are due.
    pub(super) fn dispatch_releases(&mut self, route: SessionId, now: Millis) {
        let Releases { running, unsent, .. } = &mut self.releases;
        let Some(session) = self.routing.session_mut(route) else { return };
        unsent.retain(|owner| {
            let release = running.get_mut(owner).filter(|release| release.session.is_none() && !release.is_gone());
            let Some(release) = release else { return false };
            // While an acquire is in flight on a connection, its owner names nothing else there.
            if !self.schedule.is_due(release.retry_at, now) || self.acquires.is_in_flight(*owner, route) {
                return true;
            }
            release.session = Some(route);
            append_release(&mut session.out, *owner, &release.grant.key, release.grant.token);
            false
        });
    }

    /// Has the releases sent again whose session has ended or does not lead.
    pub(super) fn requeue_releases(&mut self, is_useless: impl Fn(SessionId) -> bool) {
        for (owner, release) in &mut self.releases.running {
            if release.session.is_some_and(&is_useless) {
                release.leave_attempt();
                self.releases.unsent.push(*owner);
            }
        }
    }

    /// Takes an R, N, B or E.
    pub(super) fn answer_release(&mut self, session: SessionId, reply: &Reply<'_>, now: Millis) {
        let Some(release) = self.releases.running.get_mut(&reply.owner) else { return };
        let is_busy = reply.op == Op::Busy;
        match reply.op {
            Op::Released | Op::NotHeld if reply.token != release.grant.token => {}
            Op::Released => self.conclude(reply.owner, Outcome::Released),
            Op::NotHeld => self.not_held(reply.owner, session, now),
            _ => {
                if release.attempts.as_mut().is_some_and(|attempts| attempts.refused(session, is_busy)) {
                    return self.maybe_conclude(reply.owner, now);
                }
                if release.session != Some(session) {
                    return;
                }
                if !is_busy {
                    // B promises that this attempt had no effect, and E does not.
                    let attempts = release.attempts.get_or_insert_with(Box::default);
                    attempts.add(session);
                    attempts.refused(session, false);
                }
                release.session = None;
                release.retry_at = now + RETRY_PAUSE.max(reply.ms.into());
                self.releases.unsent.push(reply.owner);
            }
        }
    }

    /// Ends the releases whose time is over.
    pub(super) fn sweep_releases(&mut self, now: Millis) {
        for owner in ids(&self.releases.running) {
            let Some(release) = self.releases.running.get(&owner) else { continue };
            if release.is_gone() {
                self.maybe_conclude(owner, now);
            } else if self.schedule.is_due(release.give_up_at, now) {
                self.conclude(owner, Outcome::Unconfirmed);
            }
        }
        self.releases.unsent.retain(|owner| self.releases.running.contains_key(owner));
    }

    fn not_held(&mut self, owner: u64, session: SessionId, now: Millis) {
        let Some(release) = self.releases.running.get_mut(&owner) else { return };
        if release.attempts.is_none() || matches!(release.releaser, Releaser::Unattended(_)) {
            return self.conclude(owner, Outcome::NotHeld);
        }
        release.leave_attempt();
        let is_running = now < release.grant.deadline && release.grant.domain == self.routing.domain;
        let attempts = release.attempts.get_or_insert_with(Box::default);
        attempts.not_held(session, is_running);
        if !attempts.is_excusable {
            release.give_up_at = release.give_up_at.min(now + OVERTAKE_PATIENCE);
        }
        self.maybe_conclude(owner, now);
    }

    /// Ends a release that was answered N, unless the answers to its other attempts are worth waiting for.
    fn maybe_conclude(&mut self, owner: u64, now: Millis) {
        let Some(release) = self.releases.running.get_mut(&owner) else { return };
        let Some(attempts) = release.attempts.as_mut().filter(|attempts| attempts.is_gone) else { return };
        let is_overdue = self.schedule.is_due(release.give_up_at, now);
        if let Some(outcome) = attempts.conclude(|session| !is_overdue && self.routing.session(session).is_some()) {
            self.conclude(owner, outcome);
        }
    }

    fn enlist(&mut self, grant: Grant, releaser: Releaser, give_up_at: Millis) {
        self.schedule.sweep_by(give_up_at);
        self.releases.unsent.push(grant.owner);
        let release = Release { grant, releaser, attempts: None, session: None, retry_at: LONG_AGO, give_up_at };
        self.releases.running.insert(release.grant.owner, release);
    }

    fn conclude(&mut self, owner: u64, outcome: Outcome) {
        let Some(release) = self.releases.running.remove(&owner) else { return };
        match release.releaser {
            Releaser::Holder(id) => self.output.events.push((id, Event::Ended(outcome))),
            Releaser::Unattended(Some(id)) => self.acquires.recalled(id, owner, outcome),
            Releaser::Unattended(None) => {}
        }
    }
}
