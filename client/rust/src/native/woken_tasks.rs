//! The tasks that have an answer and have not run yet. The engine uses them to fill its writes.

use crate::claim::Wakeup;
use crate::waiting::locked;
use std::mem::take;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::Mutex;
use std::task::Waker;

#[derive(Default)]
pub struct WokenTasks {
    /// How many have not resumed. It is an estimate, because a task may be dropped, and only decides when to write.
    count: AtomicUsize,
    /// The tasks that are woken by the next task to resume, or else by the timer thread.
    deferred: Mutex<Vec<Waker>>,
}

impl WokenTasks {
    pub fn add(&self) {
        self.count.fetch_add(1, SeqCst);
    }

    pub fn any(&self) -> bool {
        self.count.load(SeqCst) > 0
    }

    /// Notes that a task has resumed, and returns whether it was the last.
    pub fn resume(&self) -> bool {
        self.wake_deferred();
        self.count.fetch_update(SeqCst, SeqCst, |count| count.checked_sub(1)) == Ok(1)
    }

    /// Begins to count anew. Otherwise one dropped task would leave all later writes to the timer thread.
    pub fn forget(&self) {
        self.count.store(0, SeqCst);
    }

    /// Takes the wakers of all tasks but the first out of `wakeups`, and returns whether there were any.
    pub fn defer_all_but_first(&self, wakeups: &mut [Wakeup]) -> bool {
        let mut others = wakeups.iter_mut().filter(|wakeup| wakeup.waker.is_some()).skip(1).peekable();
        if others.peek().is_none() {
            return false;
        }
        locked(&self.deferred).extend(others.filter_map(|wakeup| wakeup.waker.take()));
        true
    }

    /// A waker may run any code, so the caller must not hold the mutex of the engine.
    pub fn wake_deferred(&self) {
        let wakers = take(&mut *locked(&self.deferred));
        wakers.into_iter().for_each(Waker::wake);
    }
}
