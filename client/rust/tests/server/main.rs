//! The public API on the pipe, on the native transport and on the stand-in. The first two use the server at
//! TICKETING_ADDRS and the program TICKETING_BINARY, so `client/test rust` runs these tests.
#![cfg(unix)]

mod behaviour;
mod settings;
mod tasks;
#[cfg(feature = "native")]
mod tls;

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};
use ticketing_locks::{Locks, MemoryLocks, Transport};

const NOW: Duration = Duration::ZERO;
const SECOND: Duration = Duration::from_secs(1);
const WAIT: Duration = Duration::from_secs(20);
const LEASE: Duration = Duration::from_secs(30);

fn transports() -> Vec<Transport> {
    [Transport::Pipe].into_iter().chain(cfg!(feature = "native").then_some(Transport::Native)).collect()
}

fn connect(transport: Transport) -> Locks {
    Locks::builder().transport(transport).build().unwrap()
}

fn new_key() -> String {
    static LAST: AtomicU32 = AtomicU32::new(0);
    format!("rust-{}-{}", std::process::id(), LAST.fetch_add(1, Relaxed))
}

/// Runs a test on each transport and on the stand-in, side by side, with a key that nobody else uses.
fn everywhere(test: impl Fn(&Locks, &str) + Sync) {
    let real = transports().into_iter().map(|transport| (format!("{transport:?}"), connect(transport)));
    thread::scope(|scope| {
        for (name, locks) in real.chain([("MemoryLocks".into(), MemoryLocks::new().locks())]) {
            let test = &test;
            thread::Builder::new().name(name).spawn_scoped(scope, move || test(&locks, &new_key())).unwrap();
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
