//! What a lead does beyond a lock: it asks until its wait ends, and extends its grant. protocol-lead.md has the rule.

use super::call::{CallTerms, Grant, Kind, LATE_GRANT, LEAD_ASK_EVERY};
use super::release::Releaser;
use super::{Broker, NEVER};
use crate::claim::{Event, Outcome};
use crate::clock::{millis, Millis};
use crate::log::Level;
use crate::terms::Terms;
use crate::text::escape;
use crate::Error;

/// The longest wait of one request. The margin of a deadline grows with the wait, and could use up a short lease.
const MAX_LEAD_WAIT: Millis = 600_000.0;
/// How long the client asks for a mark.
const MARK_TIMEOUT: Millis = 5000.0;

const TAKEN_AWAY: &str = "the server no longer had its key, as after a forced release";

/// How a call of a lead has ended.
pub struct LeadResult {
    pub kind: Kind,
    /// When the call was last sent, or else when it began.
    pub asked_at: Millis,
    pub result: Result<Grant, Error>,
}

/// The phase only moves forward.
#[derive(Clone, Copy, PartialEq)]
enum Phase {
    /// It waits for the key, or extends the short lease that a standby is granted.
    Asking,
    Leading,
    /// The work has been told to stop. The key is kept until the work has stopped, or until the limit.
    Lost,
    /// It asks for a mark until `limit_at`, and then ends without a release.
    Marking,
    Ended,
}

/// One lead, from its request until its release begins. At most one of its calls is under way.
pub struct Lead {
    id: u64,
    terms: CallTerms,
    began: Millis,
    wait_until: Millis,
    limit: Millis,
    is_for_round: bool,
    phase: Phase,
    /// The grant of the key. Each extension moves its deadline.
    pub held: Option<Grant>,
    pub is_left: bool,
    /// When the next call is due, which is an extension if the key is held. It is NEVER while a call is under way.
    ask_at: Millis,
    limit_at: Millis,
    /// The last refusal. The caller gets it if the wait ends before the next call.
    refusal: Option<Error>,
}

impl Broker {
    pub(super) fn start_lead(&mut self, id: u64, terms: &Terms, now: Millis) {
        let mut lead = Lead {
            id,
            terms: CallTerms::new(terms),
            began: now,
            wait_until: if terms.waits_forever() { NEVER } else { now + millis(terms.wait) },
            limit: terms.limit.map_or(NEVER, millis),
            is_for_round: terms.is_for_round,
            phase: Phase::Asking,
            held: None,
            is_left: false,
            ask_at: NEVER,
            limit_at: NEVER,
            refusal: None,
        };
        lead.ask(self, now);
        self.leads.insert(id, lead);
    }

    /// Lets a lead take a step, and forgets the lead if that was its last.
    pub(super) fn with_lead<T>(&mut self, id: u64, step: impl FnOnce(&mut Lead, &mut Broker) -> T) -> Option<T> {
        let mut lead = self.leads.remove(&id)?;
        let result = step(&mut lead, self);
        if lead.phase != Phase::Ended {
            self.leads.insert(id, lead);
        }
        Some(result)
    }

    pub(super) fn deliver_to_lead(&mut self, id: u64, answer: LeadResult, now: Millis) {
        if self.leads.contains_key(&id) {
            self.with_lead(id, |lead, broker| lead.take_answer(broker, answer, now));
        } else if let (Kind::Lead, Ok(grant)) = (answer.kind, answer.result) {
            self.start_release(grant, Releaser::Unattended(None), now);
        }
    }
}

impl Lead {
    /// Does what is due.
    pub fn tick(&mut self, broker: &mut Broker, now: Millis) {
        self.check_deadline(broker, now);
        if self.phase == Phase::Lost && broker.schedule.is_due(self.limit_at, now) {
            return self.end(broker, now);
        }
        if self.phase == Phase::Marking && broker.schedule.is_due(self.limit_at, now) {
            let reason = self.obstacle(broker);
            return self.end_marking(broker, Event::Unmarked(reason), now);
        }
        if !broker.schedule.is_due(self.ask_at, now) {
            return;
        }
        match self.refusal.take() {
            Some(refusal) if now >= self.wait_until => self.give_up(broker, refusal, now),
            _ => self.ask(broker, now),
        }
    }

    /// Gives the key back. The work has ended, or will never begin.
    pub fn end(&mut self, broker: &mut Broker, now: Millis) {
        self.check_deadline(broker, now);
        self.stop_asking(broker, now);
        self.release(broker, now);
        self.phase = Phase::Ended;
    }

    /// Leaves the key to its lease. Returns false if the lead has ended.
    pub fn leave(&mut self, broker: &mut Broker, now: Millis) -> bool {
        self.check_deadline(broker, now);
        if self.phase != Phase::Leading {
            return false;
        }
        self.is_left = true;
        self.stop_asking(broker, now);
        true
    }

    /// Stops extending, and asks for a mark. A lead that was lost is only forgotten.
    pub fn mark(&mut self, broker: &mut Broker, lease: Millis, now: Millis) {
        let is_leading = self.leave(broker, now);
        let Some(held) = self.held.as_ref().filter(|_| is_leading) else {
            self.phase = Phase::Ended;
            return;
        };
        let kind = Kind::Extension { lead_owner: held.owner };
        let terms = CallTerms { kind, wait: MARK_TIMEOUT, lease, shortest_lease: lease, ..self.terms.clone() };
        self.phase = Phase::Marking;
        self.limit_at = now + MARK_TIMEOUT;
        broker.start_call(self.id, terms, now);
    }

    fn take_mark(&mut self, broker: &mut Broker, result: Result<Grant, Error>, now: Millis) {
        let event = match result {
            Ok(_) => Event::Ended(Outcome::Released),
            Err(Error::Timeout(_)) => Event::Unmarked(TAKEN_AWAY.into()),
            Err(error) => Event::Unmarked(error.to_string()),
        };
        self.end_marking(broker, event, now);
    }

    fn end_marking(&mut self, broker: &mut Broker, event: Event, now: Millis) {
        self.stop_asking(broker, now);
        self.phase = Phase::Ended;
        broker.output.events.push((self.id, event));
    }

    /// Asks for the key, or for an extension if the key is held.
    fn ask(&mut self, broker: &mut Broker, now: Millis) {
        let mut terms = self.terms.clone();
        if let Some(held) = &self.held {
            terms.kind = Kind::Extension { lead_owner: held.owner };
            terms.wait = (held.deadline - now).ceil().max(1.0);
        } else {
            terms.wait = terms.wait.min((self.wait_until - now).ceil()).min(MAX_LEAD_WAIT);
            terms.waited = now - self.began;
        }
        self.ask_at = NEVER;
        broker.start_call(self.id, terms, now);
    }

    fn take_answer(&mut self, broker: &mut Broker, answer: LeadResult, now: Millis) {
        if self.phase == Phase::Marking {
            return self.take_mark(broker, answer.result, now);
        }
        self.check_deadline(broker, now);
        if self.is_left || matches!(self.phase, Phase::Lost | Phase::Ended) {
            return;
        }
        match (answer.kind, answer.result) {
            (Kind::Extension { .. }, result) => self.take_extension(broker, result, answer.asked_at, now),
            (_, Err(refusal)) => self.retry(broker, refusal, answer.asked_at, now),
            (_, Ok(grant)) if grant.is_short => {
                self.held = Some(grant);
                self.ask(broker, now);
            }
            (_, Ok(grant)) => self.lead_on(broker, grant, now),
        }
    }

    fn take_extension(&mut self, broker: &mut Broker, result: Result<Grant, Error>, asked_at: Millis, now: Millis) {
        let is_same_lead =
            |new: &Grant| self.held.as_ref().is_some_and(|held| held.token == new.token && held.domain == new.domain);
        match (self.phase, result) {
            (_, Ok(grant)) if is_same_lead(&grant) && now < grant.deadline => self.lead_on(broker, grant, now),
            (Phase::Asking, Err(refusal @ Error::Invalid(_))) => self.give_up(broker, refusal, now),
            (Phase::Asking, _) => {
                let refusal = Error::Busy(format!("{}: {LATE_GRANT}", escape(&self.terms.key)));
                self.retry(broker, refusal, asked_at, now);
            }
            (_, Err(Error::Invalid(reason) | Error::Busy(reason))) => {
                self.lose(broker, &format!("was lost: {reason}"), now);
            }
            _ => self.lose(broker, &format!("was lost: {TAKEN_AWAY}"), now),
        }
    }

    /// Begins or continues to lead, with the grant of a full lease.
    fn lead_on(&mut self, broker: &mut Broker, grant: Grant, now: Millis) {
        let new_deadline = grant.deadline;
        self.ask_at = new_deadline - grant.lease * 2.0 / 3.0;
        let held = self.held.get_or_insert(grant);
        held.deadline = held.deadline.max(new_deadline);

        let begins = self.phase == Phase::Asking;
        if begins {
            self.phase = Phase::Leading;
            self.limit_at = now + self.limit;
        }
        let deadline = held.deadline.min(self.limit_at);
        let event = if begins { Event::Granted { token: held.token, deadline } } else { Event::Extended { deadline } };
        broker.output.events.push((self.id, event));
        broker.schedule.sweep_by(self.ask_at.min(deadline));
    }

    /// Plans the next call of a standby, or gives up.
    fn retry(&mut self, broker: &mut Broker, refusal: Error, asked_at: Millis, now: Millis) {
        // If only some nodes refuse this client, another may yet come back and serve it.
        let is_locked_out = refusal.is_misconfigured() && broker.routing.is_refused_everywhere();
        if now >= self.wait_until || matches!(refusal, Error::Invalid(_)) || is_locked_out {
            return self.give_up(broker, refusal, now);
        }
        self.release(broker, now);
        self.refusal = Some(refusal);
        self.ask_at = self.wait_until.min(asked_at + LEAD_ASK_EVERY);
        self.tick(broker, now);
    }

    fn give_up(&mut self, broker: &mut Broker, refusal: Error, now: Millis) {
        self.end(broker, now);
        broker.output.events.push((self.id, Event::Refused(refusal)));
    }

    /// Releases the key if it is held. Only a leader hears the outcome.
    fn release(&mut self, broker: &mut Broker, now: Millis) {
        let Some(grant) = self.held.take() else { return };
        let releaser = match self.phase {
            Phase::Leading => Releaser::Holder(self.id),
            _ => Releaser::Unattended(None),
        };
        broker.start_release(grant, releaser, now);
    }

    fn check_deadline(&mut self, broker: &mut Broker, now: Millis) {
        let Some(held) = self.held.as_ref().filter(|_| self.phase == Phase::Leading) else { return };
        if !broker.schedule.is_due(held.deadline.min(self.limit_at), now) {
            return;
        }
        if self.limit_at <= held.deadline {
            return self.lose(broker, "has reached its limit", now);
        }
        let obstacle = self.obstacle(broker);
        self.lose(broker, &format!("was lost: its lease ended before it could be extended: {obstacle}"), now);
    }

    /// Returns why the call that is under way has not been granted.
    fn obstacle(&self, broker: &Broker) -> String {
        let obstacle = broker.routing.obstacles().or_else(|| broker.acquires.last_refusal(self.id));
        obstacle.unwrap_or_else(|| "this process was paused, or the server was silent".into())
    }

    /// Ends the lead for good, and tells the work to stop.
    fn lose(&mut self, broker: &mut Broker, what_happened: &str, now: Millis) {
        if self.is_left {
            self.held = None;
            self.phase = Phase::Ended;
        } else {
            self.phase = Phase::Lost;
            broker.schedule.sweep_by(self.limit_at);
        }
        self.stop_asking(broker, now);
        if self.is_for_round {
            broker.output.events.push((self.id, Event::Unmarked(format!("its lead {what_happened}"))));
            return;
        }
        broker.output.events.push((self.id, Event::Ended(Outcome::NotHeld)));
        if !self.is_left {
            broker.note(Level::Warn, format!("the lead {} {what_happened}", self.terms.key));
        }
    }

    fn stop_asking(&mut self, broker: &mut Broker, now: Millis) {
        self.ask_at = NEVER;
        broker.cancel_call(self.id, now);
    }
}
