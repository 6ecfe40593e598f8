//! The blocking calls, which read their answers in another way than futures do, and the dropping of a lock.

use super::*;
use std::sync::mpsc;
use ticketing_locks::Error;

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn waiters_are_served_in_order() {
    everywhere(|locks, key| {
        let mut holder = locks.acquire(key, WAIT, LEASE).unwrap();
        assert!(matches!(locks.acquire(key, NOW, LEASE), Err(Error::Timeout(left)) if left > NOW && left <= LEASE));
        assert!(matches!(locks.acquire(key, SECOND / 10, LEASE), Err(Error::Timeout(_))));
        let requests: Vec<_> = (0..20).map(|_| locks.clone().request(key, WAIT, LEASE)).collect();
        for request in requests {
            let token = holder.token();
            holder.release().unwrap();
            holder = request.wait().unwrap();
            assert!(holder.token() > token);
        }
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn a_timeout_says_if_this_client_holds_the_key() {
    everywhere(|locks, key| {
        let _held = locks.acquire(key, WAIT, LEASE).unwrap();
        let error = locks.acquire(key, SECOND / 20, LEASE).unwrap_err();
        assert!(matches!(error, Error::Timeout(_)) && error.to_string().contains("not reentrant"), "{error}");
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn a_request_that_is_awaited_after_its_lease_gives_no_lock() {
    everywhere(|locks, key| {
        let request = locks.request(key, WAIT, SECOND);
        let _rival = locks.acquire(key, WAIT, LEASE).unwrap();
        assert!(matches!(request.wait(), Err(Error::Unknown(_))));
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn a_callback_that_panics_when_it_is_dropped_does_not_prevent_the_release() {
    struct PanicsAtDrop;
    impl Drop for PanicsAtDrop {
        fn drop(&mut self) {
            panic!("as a runtime of Tokio does in a task");
        }
    }
    everywhere(|locks, key| {
        let lead = locks.lead(key, WAIT, LEASE).unwrap();
        let captured = PanicsAtDrop;
        lead.on_end(move || drop(captured));
        let _ = std::panic::catch_unwind(|| drop(lead));
        locks.acquire(key, WAIT, LEASE).unwrap().release().unwrap();
    });
}

/// The number of callers changes all the time, so the client goes back and forth between its ways to read.
#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn threads_exclude_each_other() {
    everywhere(|locks, key| {
        let inside = AtomicU32::new(0);
        thread::scope(|scope| {
            for caller in 0..8 {
                let inside = &inside;
                scope.spawn(move || {
                    for turn in 0..20 * caller {
                        let own = locks.acquire(&format!("{key}-{caller}"), WAIT, LEASE).unwrap();
                        let shared = locks.acquire(key, WAIT, LEASE).unwrap();
                        assert_eq!(inside.fetch_add(1, Relaxed), 0);
                        own.release().unwrap();
                        inside.fetch_sub(1, Relaxed);
                        drop(shared);
                        if turn % 40 == 39 {
                            thread::sleep(Duration::from_millis(30));
                        }
                    }
                });
            }
        });
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn a_lease_ends() {
    everywhere(|locks, key| {
        let (lock, (tell, ended)) = (locks.acquire(key, WAIT, 3 * SECOND).unwrap(), mpsc::channel());
        lock.on_end(move || tell.send(()).unwrap());
        let _next = locks.acquire(key, WAIT, LEASE).unwrap();
        assert_eq!(lock.left(), NOW);
        ended.recv_timeout(WAIT).unwrap();
        assert_eq!((lock.leave_to_lease(), lock.release()), (Err(Error::NotHeld), Err(Error::NotHeld)));
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn what_is_left_to_its_lease_is_released_only_on_request() {
    everywhere(|locks, key| {
        let released = locks.acquire(key, WAIT, LEASE).unwrap();
        released.leave_to_lease().unwrap();
        released.release().unwrap();
        locks.acquire(key, NOW, LEASE).unwrap().leave_to_lease().unwrap();
        assert!(matches!(locks.acquire(key, SECOND / 5, LEASE), Err(Error::Timeout(_))));

        let name = format!("{key}-lead");
        locks.lead(&name, WAIT, 3 * SECOND).unwrap().leave_to_lease().unwrap();
        assert!(matches!(locks.lead(&name, NOW, LEASE), Err(Error::Timeout(_))));
        let _after_its_lease = locks.lead(&name, WAIT, LEASE).unwrap();
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn locks_and_leads_share_one_queue() {
    everywhere(|locks, key| {
        let first = locks.acquire(key, WAIT, LEASE).unwrap();
        let (second, third) = (locks.request_lead(key, WAIT, LEASE), locks.request(key, WAIT, LEASE));
        assert!(matches!(locks.lead(key, NOW, LEASE), Err(Error::Timeout(_))));
        first.release().unwrap();
        let second = second.wait().unwrap();
        assert!(locks.acquire(key, NOW, LEASE).unwrap_err().to_string().contains("not reentrant"));
        second.release().unwrap();
        third.wait().unwrap().release().unwrap();
    });
}
