//! The rule of protocol-lead.md: a leader holds two keys hand over hand.

use super::call::{CallTerms, Grant};
use super::release::Releaser;
use super::{Broker, LONG_AGO, NEVER};
use crate::claim::{Event, Outcome};
use crate::clock::{millis, Millis};
use crate::log::Level;
use crate::terms::{Terms, CANDIDATE_LEASE};
use crate::text::escape;
use crate::Error;

const CANDIDATE_PAUSE: Millis = 10.0;
/// A deadline is early by a thousandth of the wait, so a much longer one would use up the candidate's lease.
const MAX_CANDIDATE_WAIT: Millis = 120_000.0;
/// Before a longer wait, a candidate compares its full lease with the servers' limit.
const MAX_UNCHECKED_WAIT: Millis = 1000.0;
/// A lost lead keeps its key for so long, so that its work can stop before another leader begins.
const LOST_LEAD_GRACE: Millis = 1000.0;

/// The result of one of a lead's requests.
pub enum LeadResult {
    Acquired(Result<Grant, Error>),
    Released(Grant, KeyRelease, Outcome),
}

/// What the release of one key means to its lead.
#[derive(Clone, Copy)]
pub struct KeyRelease {
    /// The answer "not held" before this time shows that the tenure had a gap.
    shows_gap_until: Millis,
    /// It ends the tenure, so its outcome is that of the lead.
    is_last: bool,
}

/// The release of a key that has carried no tenure.
const SPARE_KEY: KeyRelease = KeyRelease { shows_gap_until: LONG_AGO, is_last: false };

/// The phase only moves forward.
#[derive(Clone, Copy, PartialEq)]
enum Phase {
    Campaigning,
    Leading,
    /// The work has been told to stop, and the key is still held.
    Lost,
    /// Everything is being given back.
    Ending,
}

/// One candidate and its tenure. At most one of its acquires is under way.
pub struct Lead {
    id: u64,
    /// The key in these terms is the name of the lead.
    terms: CallTerms,
    wait_until: Millis,
    limit: Millis,
    is_for_round: bool,
    phase: Phase,
    /// 0 or 1: the key that is held, or else the key to wait for.
    index: u8,
    pub held: Option<Grant>,
    pub is_left: bool,
    /// When the next acquire is due. It is NEVER while one is under way.
    ask_at: Millis,
    limit_at: Millis,
    /// When a lost lead gives its key back.
    end_at: Millis,
    /// The releases without an answer.
    releasing: u32,
    /// What the holder hears when everything is given back. It is None if nobody waits for that.
    outcome: Option<Outcome>,
}

impl Broker {
    pub(super) fn start_lead(&mut self, id: u64, terms: &Terms, now: Millis) {
        let lead = Lead {
            id,
            terms: CallTerms::new(terms),
            wait_until: if terms.waits_forever() { NEVER } else { now + millis(terms.wait) },
            limit: terms.limit.map_or(NEVER, millis),
            is_for_round: terms.is_for_round,
            phase: Phase::Campaigning,
            index: 0,
            held: None,
            is_left: false,
            ask_at: now,
            limit_at: NEVER,
            end_at: NEVER,
            releasing: 0,
            outcome: None,
        };
        self.leads.insert(id, lead);
        self.with_lead(id, |lead, broker| lead.tick(broker, now));
    }

    /// Lets a lead take a step, and forgets the lead if that was its last.
    pub(super) fn with_lead<T>(&mut self, id: u64, step: impl FnOnce(&mut Lead, &mut Broker) -> T) -> Option<T> {
        let mut lead = self.leads.remove(&id)?;
        let result = step(&mut lead, self);
        if lead.phase != Phase::Ending || lead.releasing > 0 {
            self.leads.insert(id, lead);
        } else if let Some(outcome) = lead.outcome {
            self.output.events.push((id, Event::Ended(outcome)));
        }
        Some(result)
    }

    pub(super) fn deliver_to_lead(&mut self, id: u64, result: LeadResult, now: Millis) {
        if !self.leads.contains_key(&id) {
            if let LeadResult::Acquired(Ok(grant)) = result {
                let give_up_at = now + grant.lease;
                self.start_unattended_release(grant, None, give_up_at);
            }
            return;
        }
        self.with_lead(id, |lead, broker| {
            lead.check_deadline(broker, now);
            match result {
                LeadResult::Acquired(Ok(grant)) => lead.granted(broker, grant, now),
                LeadResult::Acquired(Err(error)) => lead.refused(broker, error, now),
                LeadResult::Released(grant, purpose, outcome) => lead.released(broker, grant, purpose, outcome, now),
            }
        });
    }
}

impl Lead {
    /// Does what is due.
    pub fn tick(&mut self, broker: &mut Broker, now: Millis) {
        self.check_deadline(broker, now);
        if broker.schedule.is_due(self.end_at, now) {
            if self.is_left {
                self.held = None;
            }
            return self.end(broker, now);
        }
        if !broker.schedule.is_due(self.ask_at, now) {
            return;
        }
        if let Some(held) = &self.held {
            return self.ask_for_other_key(broker, (held.deadline - now).ceil(), now);
        }
        let wait = (self.wait_until - now).ceil().clamp(1.0, MAX_CANDIDATE_WAIT).min(self.terms.wait);
        let lease = millis(CANDIDATE_LEASE);
        let lead_lease = if wait > MAX_UNCHECKED_WAIT { self.terms.shortest_lease } else { 0.0 };
        let terms =
            CallTerms { wait, lease, shortest_lease: lease, lead_lease, tells_age: false, ..self.terms_of(self.index) };
        self.ask(broker, terms, now);
    }

    /// Gives everything back. The work has ended, or will never begin.
    pub fn end(&mut self, broker: &mut Broker, now: Millis) {
        self.check_deadline(broker, now);
        if let Some(held) = self.held.take() {
            let last_key = KeyRelease { shows_gap_until: NEVER, is_last: true };
            self.release(broker, held, if self.phase == Phase::Leading { last_key } else { SPARE_KEY }, now);
        }
        self.phase = Phase::Ending;
        self.end_at = NEVER;
        self.stop_asking(broker, now);
    }

    /// Leaves the held key to its lease. Returns false if the lead has ended.
    pub fn leave(&mut self, broker: &mut Broker, now: Millis) -> bool {
        self.check_deadline(broker, now);
        if self.phase != Phase::Leading {
            return false;
        }
        self.is_left = true;
        self.stop_asking(broker, now);
        true
    }

    fn terms_of(&self, index: u8) -> CallTerms {
        CallTerms { key: format!("{}#lead.{index}", self.terms.key).into(), ..self.terms.clone() }
    }

    fn ask_for_other_key(&mut self, broker: &mut Broker, wait: Millis, now: Millis) {
        let terms = CallTerms { wait, tells_age: self.phase == Phase::Leading, ..self.terms_of(1 - self.index) };
        self.ask(broker, terms, now);
    }

    fn ask(&mut self, broker: &mut Broker, terms: CallTerms, now: Millis) {
        self.ask_at = NEVER;
        broker.start_call(self.id, terms, now);
    }

    fn granted(&mut self, broker: &mut Broker, next: Grant, now: Millis) {
        if self.is_left || matches!(self.phase, Phase::Lost | Phase::Ending) {
            return self.release(broker, next, SPARE_KEY, now);
        }
        let Some(last) = &self.held else {
            self.held = Some(next);
            return self.ask_for_other_key(broker, 0.0, now);
        };
        let was_leading = self.phase == Phase::Leading;
        if now >= last.deadline || next.domain != last.domain {
            self.release(broker, next, SPARE_KEY, now);
            if was_leading {
                return self.lose(broker, "was lost: the server was restarted or replaced", now);
            }
            let reason = format!("{}: the grant came too late to be used, and was given back", escape(&self.terms.key));
            return self.retry(broker, Error::Busy(reason), now);
        }

        if !was_leading {
            self.phase = Phase::Leading;
            self.limit_at = now + self.limit;
            self.outcome = Some(Outcome::Released);
        }
        let (token, deadline) = (next.token, next.deadline.min(self.limit_at));
        let event = if was_leading { Event::Extended { deadline } } else { Event::Granted { token, deadline } };
        broker.output.events.push((self.id, event));
        self.index = 1 - self.index;
        self.ask_at = next.deadline - next.lease * 2.0 / 3.0;
        broker.schedule.sweep_by(self.ask_at.min(deadline));
        if let Some(last) = self.held.replace(next) {
            let shows_gap_until = if was_leading { NEVER } else { LONG_AGO };
            self.release(broker, last, KeyRelease { shows_gap_until, is_last: false }, now);
        }
    }

    fn refused(&mut self, broker: &mut Broker, error: Error, now: Millis) {
        match (self.phase, error) {
            _ if self.is_left => {}
            (Phase::Campaigning, error) => self.retry(broker, error, now),
            (Phase::Leading, Error::Invalid(reason)) => self.lose(broker, &format!("was lost: {reason}"), now),
            (Phase::Leading, _) => self.pause(broker, now),
            (Phase::Lost | Phase::Ending, _) => {}
        }
    }

    /// Chooses where a candidate waits next, or gives up.
    fn retry(&mut self, broker: &mut Broker, error: Error, now: Millis) {
        let mut refused_index = self.index;
        if let Some(held) = self.held.take() {
            refused_index = 1 - self.index;
            self.release(broker, held, SPARE_KEY, now);
        }
        // If only some nodes refuse this client, another may yet come back and serve it.
        let is_locked_out = error.is_misconfigured() && broker.routing.is_refused_everywhere();
        if now >= self.wait_until || matches!(error, Error::Invalid(_)) || is_locked_out {
            self.end(broker, now);
            broker.output.events.push((self.id, Event::Refused(error)));
        } else if matches!(error, Error::Timeout(left) if left > CANDIDATE_LEASE) {
            // Only a leader has so long a lease.
            self.index = refused_index;
            self.ask_at = now;
            self.tick(broker, now);
        } else {
            // Candidates in both queues would keep both keys held for ever.
            self.index = 0;
            self.pause(broker, now);
        }
    }

    fn pause(&mut self, broker: &mut Broker, now: Millis) {
        self.ask_at = now + CANDIDATE_PAUSE;
        broker.schedule.sweep_by(self.ask_at);
    }

    fn release(&mut self, broker: &mut Broker, grant: Grant, purpose: KeyRelease, now: Millis) {
        self.releasing += 1;
        broker.start_release(grant, Releaser::Lead(self.id, purpose), now);
    }

    fn released(&mut self, broker: &mut Broker, grant: Grant, purpose: KeyRelease, outcome: Outcome, now: Millis) {
        self.releasing -= 1;
        match outcome {
            Outcome::NotHeld if now < purpose.shows_gap_until => {
                self.lose(broker, "was lost: the server no longer had its key, as after a forced release", now);
            }
            Outcome::Unconfirmed if self.phase == Phase::Leading && now < grant.deadline => {
                // The next change of keys needs this key.
                let again = KeyRelease { shows_gap_until: grant.deadline, is_last: false };
                self.release(broker, grant, again, now);
            }
            Outcome::Unconfirmed if purpose.is_last && self.outcome == Some(Outcome::Released) => {
                self.outcome = Some(outcome);
            }
            _ => {}
        }
    }

    fn check_deadline(&mut self, broker: &mut Broker, now: Millis) {
        let Some(held) = self.held.as_ref().filter(|_| self.phase == Phase::Leading) else { return };
        if !broker.schedule.is_due(held.deadline.min(self.limit_at), now) {
            return;
        }
        if self.limit_at <= held.deadline {
            return self.lose(broker, "has reached its limit", now);
        }
        let obstacle = broker.routing.obstacles().or_else(|| broker.acquires.last_refusal(self.id));
        let obstacle = obstacle.as_deref().unwrap_or("this process was paused, or the server was silent");
        self.lose(broker, &format!("was lost: its lease ended before it could be extended: {obstacle}"), now);
    }

    /// Ends the tenure, and tells the work to stop.
    fn lose(&mut self, broker: &mut Broker, what_happened: &str, now: Millis) {
        self.outcome = self.outcome.map(|_| Outcome::NotHeld);
        if self.phase != Phase::Leading {
            return;
        }
        self.phase = Phase::Lost;
        self.end_at = self.limit_at.min(now + LOST_LEAD_GRACE);
        broker.schedule.sweep_by(self.end_at);
        self.stop_asking(broker, now);
        broker.output.events.push((self.id, Event::Ended(Outcome::NotHeld)));
        let is_expected = self.is_left || (self.is_for_round && now >= self.limit_at);
        if !is_expected {
            broker.note(Level::Warn, format!("the lead {} {what_happened}", self.terms.key));
        }
    }

    fn stop_asking(&mut self, broker: &mut Broker, now: Millis) {
        self.ask_at = NEVER;
        broker.cancel_call(self.id, now);
    }
}
