//! The parts of the public API that need no server.

use std::sync::mpsc;
use std::time::Duration;
use ticketing_locks::{Error, Lock, Locks, MemoryLocks};

#[test]
fn a_callback_that_panics_stops_no_other() {
    let locks = MemoryLocks::new();
    let held = locks.acquire("key", Duration::ZERO, Duration::from_secs(30)).unwrap();
    let (tell, ended) = mpsc::channel();
    let again = tell.clone();
    held.on_end(move || tell.send(()).unwrap());
    held.on_end(|| panic!("it harms nobody"));
    held.on_end(move || again.send(()).unwrap());
    assert!(locks.expire("key"));
    for _ in 0..2 {
        ended.recv_timeout(Duration::from_secs(10)).unwrap();
    }
}

#[test]
fn auto_traits() {
    fn shareable<T: Send + Sync + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe>() {}
    shareable::<(Locks, Lock, ticketing_locks::Request, ticketing_locks::Ended, Error)>();
}
