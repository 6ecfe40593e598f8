//! Locks that one program at a time can hold, on any machine, from Ticketing servers.
//!
//! ```no_run
//! use std::time::Duration;
//! use ticketing_locks::Locks;
//!
//! let locks = Locks::new(); // one for the process, for all of its threads
//!
//! let lock = locks.acquire("order-1234", Duration::from_secs(5), Duration::from_secs(30))?;
//! println!("holding {} with token {}", lock.key(), lock.token());
//! lock.release()?; // or drop it
//! # Ok::<(), ticketing_locks::Error>(())
//! ```
//!
//! This waits at most 5 s for the *key* `order-1234`, and holds it for at most 30 s. That time is the *lease* (TTL).
//! The *fencing token* grows with every lock, so a database can reject a holder whose lease has expired.
//!
//! | to do this | blocking | async, on any runtime |
//! |---|---|---|
//! | take a lock for short work | [`Locks::acquire`] | [`Locks::request`] |
//! | keep one worker active (leader election) | [`Locks::lead`] | [`Locks::request_lead`] |
//! | run a scheduled job on one instance | [`Locks::once`] | [`Locks::once_async`] |
//! | release, and hear the answer | [`Lock::release`] | [`Lock::release_async`] |
//! | notice the end of a lease | [`Lock::left`], [`Lock::on_end`] | [`Lock::ended`] |
//!
//! Settings come from the environment or from a [`Builder`]. Unit tests can use [`MemoryLocks`], which needs no server.

#[cfg(not(unix))]
compile_error!("ticketing-locks needs Linux or macOS");

mod backend;
mod builder;
mod claim;
mod client;
mod clock;
mod error;
mod forks;
mod lock;
mod locks;
mod log;
mod memory;
mod native;
mod once;
mod round;
mod settings;
mod terms;
mod text;
mod unsettled;
#[cfg(test)]
mod vectors;
mod waiting;

pub use builder::Builder;
pub use error::Error;
pub use lock::{Ended, Lock, Request};
pub use locks::Locks;
pub use log::Level;
pub use memory::MemoryLocks;
pub use once::Run;
pub use round::OnceOptions;

/// A wait without a limit, for [`Locks::lead`].
pub const FOREVER: std::time::Duration = std::time::Duration::MAX;
