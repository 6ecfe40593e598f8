//! The stand-in for unit tests: queues and leases inside this process.

use crate::backend::{Backend, Caller};
use crate::claim::{Claim, Event, Outcome, Wakeup};
use crate::client::Client;
use crate::clock::{self, millis, Millis};
use crate::terms::Terms;
use crate::waiting::{locked, spawn};
use crate::{Error, Locks};
use std::collections::{HashMap, VecDeque};
use std::ops::Deref;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use std::{fmt, thread};

/// How often waits and leases are checked.
const TICK: Duration = Duration::from_millis(5);

/// A [`Locks`] for unit tests, which needs no server. Its locks exclude only those of the same `MemoryLocks`.
///
/// It checks arguments, keeps waiters in order, and ends waits and leases in real time. It dereferences to a `Locks`.
///
/// ```
/// use std::time::Duration;
/// use ticketing_locks::{Error, MemoryLocks};
///
/// let locks = MemoryLocks::new();
/// let lock = locks.acquire("order-1234", Duration::ZERO, Duration::from_secs(30))?;
/// assert!(locks.expire("order-1234"));
/// assert_eq!(lock.release(), Err(Error::NotHeld));
/// # Ok::<(), Error>(())
/// ```
pub struct MemoryLocks {
    locks: Locks,
    memory: Memory,
}

impl MemoryLocks {
    /// Returns a stand-in in which every key is free.
    pub fn new() -> MemoryLocks {
        let memory = Memory::default();
        let client = Client::with_backend(Arc::new(memory.clone()), |_| Ok(Arc::new(Memory::default())));
        MemoryLocks { locks: Locks::from_client(client), memory }
    }

    /// Returns a client for code that needs to own one.
    pub fn locks(&self) -> Locks {
        self.locks.clone()
    }

    /// Ends the lock, the lead or the mark on `key` as if its lease had expired. Returns whether the key was held.
    pub fn expire(&self, key: &str) -> bool {
        self.memory.change(|table| table.end_holder(key, Outcome::NotHeld))
    }
}

impl Default for MemoryLocks {
    fn default() -> MemoryLocks {
        MemoryLocks::new()
    }
}

impl Deref for MemoryLocks {
    type Target = Locks;

    fn deref(&self) -> &Locks {
        &self.locks
    }
}

impl fmt::Debug for MemoryLocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MemoryLocks").finish_non_exhaustive()
    }
}

#[derive(Clone, Default)]
struct Memory(Arc<Mutex<Table>>);

#[derive(Default)]
struct Table {
    /// The holder of each key, and behind it the waiters.
    queues: HashMap<Arc<str>, VecDeque<Entry>>,
    last_token: u64,
    is_ticking: bool,
    wakeups: Vec<Wakeup>,
}

struct Entry {
    claim: Arc<Claim>,
    /// The end of a waiter's wait, or of a holder's lease.
    until: Millis,
    /// When a lead reaches its limit.
    limit_at: Millis,
    is_extended: bool,
}

impl Memory {
    /// Makes a change, with everything that is due before and after it.
    fn change<T>(&self, change: impl FnOnce(&mut Table) -> T) -> T {
        let mut table = locked(&self.0);
        table.sweep();
        let result = change(&mut table);
        table.sweep();
        let wakeups = std::mem::take(&mut table.wakeups);
        drop(table);
        wakeups.into_iter().for_each(Wakeup::run);
        result
    }

    fn tick(table: &Weak<Mutex<Table>>) {
        while let Some(table) = table.upgrade() {
            Memory(table).change(|_| ());
            thread::sleep(TICK);
        }
    }
}

impl Backend for Memory {
    fn start(&self, claim: &Arc<Claim>, _: Caller) -> Result<(), Error> {
        self.change(|table| {
            if !table.is_ticking {
                let weak = Arc::downgrade(&self.0);
                spawn("ticketing-memory", move || Memory::tick(&weak))?;
                table.is_ticking = true;
            }
            let until = clock::now() + millis(claim.terms.wait);
            let queue = table.queues.entry(claim.terms.key.clone()).or_default();
            queue.push_back(Entry { claim: claim.clone(), until, limit_at: Millis::INFINITY, is_extended: false });
            if queue.len() == 1 {
                table.grant(&claim.terms.key);
            }
            Ok(())
        })
    }

    fn give_back(&self, claim: &Claim, _: bool, _: Caller) {
        self.change(|table| {
            let Some(queue) = table.queues.get_mut(&claim.terms.key) else { return };
            if queue[0].claim.id == claim.id {
                table.end_holder(&claim.terms.key, Outcome::Released);
            } else {
                queue.retain(|entry| entry.claim.id != claim.id);
            }
        });
    }

    fn mark(&self, claim: &Claim, lease: Duration) {
        self.change(|table| {
            let Some(holder) = table.entry_of_holder(claim) else { return };
            holder.is_extended = false;
            holder.until = clock::now() + millis(lease);
            table.wakeups.push(claim.hear(Event::Ended(Outcome::Released)));
        });
    }

    fn leave(&self, claim: &Claim) -> Result<(), Error> {
        self.change(|table| {
            table.entry_of_holder(claim).ok_or(Error::NotHeld)?.is_extended = false;
            Ok(())
        })
    }

    fn holds(&self, terms: &Terms) -> bool {
        locked(&self.0).queues.get(&terms.key).is_some_and(|queue| queue[0].claim.holds(terms))
    }
}

impl Table {
    /// Returns None unless the claim holds its key.
    fn entry_of_holder(&mut self, claim: &Claim) -> Option<&mut Entry> {
        let holder = self.queues.get_mut(&claim.terms.key)?.front_mut()?;
        (holder.claim.id == claim.id).then_some(holder)
    }

    /// Grants a key to the first in its queue.
    fn grant(&mut self, key: &str) {
        let Some(holder) = self.queues.get_mut(key).and_then(VecDeque::front_mut) else {
            self.queues.remove(key);
            return;
        };
        let (terms, now) = (&holder.claim.terms, clock::now());
        holder.until = now + millis(terms.lease);
        holder.limit_at = terms.limit.map_or(Millis::INFINITY, |limit| now + millis(limit));
        holder.is_extended = terms.is_lead;
        self.last_token += 1;
        let deadline = holder.until.min(holder.limit_at);
        self.wakeups.push(holder.claim.hear(Event::Granted { token: self.last_token, deadline }));
    }

    /// Returns whether the key had a holder.
    fn end_holder(&mut self, key: &str, outcome: Outcome) -> bool {
        let Some(holder) = self.queues.get_mut(key).and_then(VecDeque::pop_front) else { return false };
        self.wakeups.push(holder.claim.hear(Event::Ended(outcome)));
        self.grant(key);
        true
    }

    /// Extends leads, and ends the waits and leases whose time is over.
    fn sweep(&mut self) {
        let now = clock::now();
        let mut expired = Vec::new();
        for (key, queue) in &mut self.queues {
            let holder = &mut queue[0];
            if now >= holder.until || (holder.is_extended && now >= holder.limit_at) {
                expired.push(key.clone());
                continue;
            }
            if holder.is_extended {
                holder.until = now + millis(holder.claim.terms.lease);
                holder.claim.hear(Event::Extended { deadline: holder.until.min(holder.limit_at) }).run();
            } else if now >= holder.limit_at {
                self.wakeups.push(holder.claim.hear(Event::Ended(Outcome::NotHeld)));
                // Its key stays until its lease.
            }
            let (holder_id, left) = (holder.claim.id, clock::duration(holder.until - now));
            queue.retain(|entry| {
                let is_overdue = entry.claim.id != holder_id && now >= entry.until;
                if is_overdue {
                    self.wakeups.push(entry.claim.hear(Event::Refused(Error::Timeout(left))));
                }
                !is_overdue
            });
        }
        for key in expired {
            self.end_holder(&key, Outcome::NotHeld);
        }
    }
}

impl Drop for Table {
    /// Only marks, and what was left to its lease, are still here.
    fn drop(&mut self) {
        self.queues.values().flatten().for_each(|entry| entry.claim.hear(Event::Ended(Outcome::NotHeld)).run());
    }
}
