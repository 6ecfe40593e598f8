//! The public API against the server at TICKETING_ADDRS, and on the stand-in. `client/test rust` starts that server,
//! names its program in TEST_BINARY, and runs these tests.

mod behaviour;
mod settings;
mod tasks;
mod tls;

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};
use ticketing_locks::{Locks, MemoryLocks};

const NOW: Duration = Duration::ZERO;
const SECOND: Duration = Duration::from_secs(1);
const WAIT: Duration = Duration::from_secs(20);
const LEASE: Duration = Duration::from_secs(30);

fn new_key() -> String {
    static LAST: AtomicU32 = AtomicU32::new(0);
    format!("rust-{}-{}", std::process::id(), LAST.fetch_add(1, Relaxed))
}

/// Runs a test against the server and on the stand-in, side by side, with a key that nobody else uses.
fn everywhere(test: impl Fn(&Locks, &str) + Sync) {
    thread::scope(|scope| {
        for (name, locks) in [("Locks", Locks::new()), ("MemoryLocks", MemoryLocks::new().locks())] {
            let test = &test;
            thread::Builder::new().name(name.into()).spawn_scoped(scope, move || test(&locks, &new_key())).unwrap();
        }
    });
}

#[track_caller]
fn eventually(mut condition: impl FnMut() -> bool) {
    let limit = Instant::now() + WAIT;
    while !condition() {
        assert!(Instant::now() < limit, "the condition has not come true");
        thread::sleep(Duration::from_millis(10));
    }
}
