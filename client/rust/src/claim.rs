//! What is known of one lock or lead, from its request to its end. A backend writes it, and the caller reads it.

use crate::clock::{self, Millis};
use crate::terms::Terms;
use crate::waiting::locked;
use crate::{forks, Error};
use std::mem::take;
use std::panic::{catch_unwind, AssertUnwindSafe};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

/// How a granted claim has ended.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Outcome {
    /// The server has confirmed the release, or the mark.
    Released,
    NotHeld,
    Unconfirmed,
}

/// What a backend has learned about a claim.
#[derive(Debug, PartialEq)]
pub enum Event {
    Granted {
        token: u64,
        deadline: Millis,
    },
    Refused(Error),
    Extended {
        deadline: Millis,
    },
    Ended(Outcome),
    /// The lead of a round has ended without a mark, for this reason.
    Unmarked(String),
}

/// What a caller waits for.
#[derive(Clone, Copy)]
pub enum Awaited {
    Answer,
    Outcome,
}

type Callback = Box<dyn FnOnce() + Send>;

pub struct Claim {
    pub id: u64,
    pub terms: Terms,
    generation: u32,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The fencing token, or why there is none.
    answer: Option<Result<u64, Error>>,
    deadline: Millis,
    outcome: Option<Outcome>,
    /// The reason of `Event::Unmarked`.
    why_unmarked: Option<String>,
    /// The caller has dropped or released the claim.
    is_unwanted: bool,
    is_left: bool,
    /// The thread or the task that waits for the answer or the outcome.
    parked: Option<Thread>,
    waker: Option<Waker>,
    /// The tasks that wait for the end, each with the ID of its future.
    watchers: Vec<(u64, Waker)>,
    on_end: Vec<Callback>,
}

/// Those who must hear of a change. Wakers and callbacks are the program's code, which may use the client, so a wakeup
/// must be run, and dropped, without any of the client's mutexes.
#[derive(Default)]
#[must_use]
pub struct Wakeup {
    pub thread: Option<Thread>,
    pub waker: Option<Waker>,
    watchers: Vec<(u64, Waker)>,
    callbacks: Vec<Callback>,
    /// The caller has given the claim up, so the callbacks are only dropped.
    is_unwanted: bool,
}

impl Wakeup {
    pub fn is_empty(&self) -> bool {
        self.thread.is_none() && self.waker.is_none() && self.watchers.is_empty() && self.callbacks.is_empty()
    }

    pub fn run(self) {
        self.thread.iter().for_each(Thread::unpark);
        self.waker.into_iter().for_each(wake);
        self.watchers.into_iter().for_each(|(_, waker)| wake(waker));
        self.callbacks.into_iter().for_each(if self.is_unwanted { discard } else { call_back });
    }
}

/// What a callback has captured may panic when it is dropped. That must not prevent the release that follows.
fn discard(callback: Callback) {
    let _ = catch_unwind(AssertUnwindSafe(|| drop(callback)));
}

/// A waker may panic, as when its executor has stopped. That must not end the thread that serves all other claims.
fn wake(waker: Waker) {
    let _ = catch_unwind(|| waker.wake());
}

/// A callback may panic or take long, so it gets a thread of its own.
fn call_back(callback: Callback) {
    call_back_in(thread::Builder::new(), callback);
}

/// If the thread cannot be started, the callback runs here. A panic would end the thread that times all other leases.
fn call_back_in(new_thread: thread::Builder, callback: Callback) {
    let callback = Arc::new(Mutex::new(Some(callback)));
    let call = move || locked(&callback).take().into_iter().for_each(|callback| callback());
    if new_thread.spawn(call.clone()).is_err() {
        let _ = catch_unwind(call);
    }
}

pub fn new_id() -> u64 {
    static LAST: AtomicU64 = AtomicU64::new(0);
    LAST.fetch_add(1, Relaxed) + 1
}

impl State {
    fn has(&self, awaited: Awaited) -> bool {
        match awaited {
            Awaited::Answer => self.answer.is_some(),
            Awaited::Outcome => self.outcome.is_some(),
        }
    }

    fn left(&self) -> Duration {
        if self.outcome.is_some() || self.is_unwanted {
            return Duration::ZERO;
        }
        clock::duration(self.deadline - clock::now())
    }

    /// Takes everybody who waits for the end.
    fn take_watchers(&mut self) -> Wakeup {
        Wakeup { watchers: take(&mut self.watchers), callbacks: take(&mut self.on_end), ..Wakeup::default() }
    }
}

impl Claim {
    pub fn new(terms: Terms) -> Claim {
        Claim { id: new_id(), terms, generation: forks::generation(), state: Mutex::default() }
    }

    /// Returns whether this is a forked process. The claim has ended there, and its mutex may be locked for ever.
    pub fn is_inherited(&self) -> bool {
        self.generation != forks::generation()
    }

    pub fn hear(&self, event: Event) -> Wakeup {
        let mut state = locked(&self.state);
        let mut wakeup = Wakeup::default();
        match event {
            Event::Granted { token, deadline } => {
                state.answer = Some(Ok(token));
                state.deadline = deadline;
            }
            Event::Refused(error) => state.answer = Some(Err(self.terms.advise(error))),
            Event::Extended { deadline } => {
                // A lead stays lost once the program may have seen its end.
                if clock::now() < state.deadline {
                    state.deadline = deadline;
                }
                return wakeup;
            }
            Event::Ended(outcome) => {
                state.outcome.get_or_insert(outcome);
                wakeup = state.take_watchers();
            }
            Event::Unmarked(reason) => {
                state.outcome = Some(Outcome::NotHeld);
                state.why_unmarked = Some(reason);
                wakeup = state.take_watchers();
            }
        }
        Wakeup { thread: state.parked.take(), waker: state.waker.take(), is_unwanted: state.is_unwanted, ..wakeup }
    }

    pub fn has(&self, awaited: Awaited) -> bool {
        locked(&self.state).has(awaited)
    }

    /// Returns false if the awaited thing has come. Otherwise it parks until a wakeup has named this thread.
    pub fn park(&self, awaited: Awaited) -> bool {
        let mut state = locked(&self.state);
        if state.has(awaited) {
            return false;
        }
        state.parked = Some(thread::current());
        while state.parked.is_some() {
            drop(state);
            thread::park();
            state = locked(&self.state);
        }
        true
    }

    pub fn poll(&self, awaited: Awaited, waker: &Waker) -> Poll<()> {
        let mut state = locked(&self.state);
        if state.has(awaited) {
            return Poll::Ready(());
        }
        let _replaced = state.waker.replace(waker.clone());
        drop(state);
        Poll::Pending
    }

    /// Returns the fencing token or the refusal. Without an answer the result is unknown.
    pub fn answer(&self) -> Result<u64, Error> {
        let answer = if self.is_inherited() { None } else { locked(&self.state).answer.clone() };
        answer.unwrap_or(Err(Error::Unknown(self.terms.lease)))
    }

    /// Returns the result of a release that began before the deadline.
    pub fn outcome(&self) -> Result<(), Error> {
        match locked(&self.state).outcome {
            Some(Outcome::Released) => Ok(()),
            Some(Outcome::NotHeld) => Err(Error::NotHeld),
            Some(Outcome::Unconfirmed) | None => Err(Error::Unconfirmed),
        }
    }

    /// Returns the result of a request for a mark. The error is the reason why there is no mark.
    pub fn mark_outcome(&self) -> Result<(), String> {
        if self.is_inherited() {
            return Err("its lead belongs to the parent of this forked process".into());
        }
        let state = locked(&self.state);
        if state.outcome == Some(Outcome::Released) {
            return Ok(());
        }
        Err(state.why_unmarked.clone().unwrap_or_else(|| "its lead has ended".into()))
    }

    pub fn left(&self) -> Duration {
        if self.is_inherited() {
            self.tell_fork();
            return Duration::ZERO;
        }
        locked(&self.state).left()
    }

    /// Returns whether this claim holds the key that `terms` ask for.
    pub fn holds(&self, terms: &Terms) -> bool {
        self.terms.key == terms.key && !self.left().is_zero()
    }

    pub fn is_past_deadline(&self) -> bool {
        self.is_inherited() || clock::now() >= locked(&self.state).deadline
    }

    pub fn is_left(&self) -> bool {
        !self.is_inherited() && locked(&self.state).is_left
    }

    pub fn set_left(&self) {
        locked(&self.state).is_left = true;
    }

    /// Records that the caller has given the claim up. Returns whether it was granted, or None if the backend has
    /// nothing to do.
    pub fn abandon(&self) -> Option<bool> {
        if self.is_inherited() {
            return None;
        }
        let mut state = locked(&self.state);
        if state.is_unwanted || matches!(state.answer, Some(Err(_))) {
            return None;
        }
        state.is_unwanted = true;
        let was_granted = state.answer.is_some();
        let wakeup = Wakeup { is_unwanted: true, ..state.take_watchers() };
        drop(state);
        wakeup.run();
        Some(was_granted)
    }

    pub fn on_end(&self, callback: Callback) {
        if self.is_inherited() {
            self.tell_fork();
            return call_back(callback);
        }
        let mut state = locked(&self.state);
        if state.left().is_zero() {
            drop(state);
            return call_back(callback);
        }
        state.on_end.push(callback);
    }

    /// Is ready when the claim has ended. Until then the waker is kept under the ID `watcher`.
    pub fn poll_end(&self, watcher: u64, waker: &Waker) -> Poll<()> {
        if self.is_inherited() {
            self.tell_fork();
            return Poll::Ready(());
        }
        self.forget_watcher(watcher);
        let mut state = locked(&self.state);
        if state.left().is_zero() {
            return Poll::Ready(());
        }
        state.watchers.push((watcher, waker.clone()));
        Poll::Pending
    }

    pub fn forget_watcher(&self, watcher: u64) {
        if self.is_inherited() {
            return;
        }
        let mut state = locked(&self.state);
        let place = state.watchers.iter().position(|(id, _)| *id == watcher);
        let _removed = place.map(|place| state.watchers.swap_remove(place));
        drop(state);
    }

    /// Tells of the end in a forked process, unless a thread that is gone has left the state locked.
    fn tell_fork(&self) {
        let wakeup = self.state.try_lock().map(|mut state| state.take_watchers());
        wakeup.into_iter().for_each(Wakeup::run);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_callback_is_called_even_if_no_thread_can_be_started() {
        let (sender, calls) = std::sync::mpsc::channel();
        let too_large = thread::Builder::new().stack_size(usize::MAX / 2);
        call_back_in(too_large, Box::new(move || sender.send(thread::current().id()).unwrap()));
        assert_eq!(calls.recv(), Ok(thread::current().id()));
    }
}
