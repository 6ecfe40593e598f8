//! A program that forks. It has one test, because a fork is safe only while no other test runs.
#![cfg(target_os = "linux")]

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};
use std::{fs, panic, thread};
use ticketing_locks::{Error, Lock, Locks};

const FAKE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../testdata/pipe");

extern "C" {
    fn fork() -> i32;
    fn waitpid(pid: i32, status: *mut i32, options: i32) -> i32;
    fn alarm(seconds: u32) -> u32;
    fn _exit(code: i32) -> !;
}

fn acquire(locks: &Locks, key: &str) -> Lock {
    locks.acquire(key, Duration::from_secs(5), Duration::from_secs(30)).unwrap()
}

/// Runs `work` in a forked process, and returns its pid.
fn forked(work: impl FnOnce()) -> i32 {
    // SAFETY: the new process ends with _exit, and never returns into the test.
    unsafe {
        let pid = fork();
        if pid == 0 {
            alarm(60);
            _exit(panic::catch_unwind(panic::AssertUnwindSafe(work)).is_err().into());
        }
        pid
    }
}

fn expect_success(pid: i32) {
    let mut status = -1;
    // SAFETY: status outlives the call.
    assert_eq!(unsafe { waitpid(pid, &mut status, 0) }, pid);
    assert_eq!(status, 0);
}

fn takes_its_own_locks() {
    let locks = Locks::with_settings(&[("TICKETING_BINARY", FAKE)]);
    let mut held = vec![acquire(&locks, "pid"), acquire(&locks, "token-1")];
    expect_success(forked(|| {
        assert_ne!(acquire(&locks, "pid").token(), held[0].token());
        assert!(!held[0].left().is_zero());
        assert_eq!(held.pop().unwrap().release(), Err(Error::Unconfirmed));
        held.clear();
    }));
    assert_eq!(acquire(&locks, "releases").token(), 1, "the locks of the parent were released");
}

fn outlives_its_parent() {
    let (ours, mut theirs) = UnixStream::pair().unwrap();
    expect_success(forked(|| {
        let locks = Locks::with_settings(&[("TICKETING_BINARY", FAKE)]);
        let lock = acquire(&locks, "pid");
        writeln!(theirs, "{}", lock.token()).unwrap();
        forked(|| drop(theirs.read(&mut [0])));
        std::mem::forget((lock, locks)); // as if it were killed
    }));
    let pid = BufReader::new(&ours).lines().next().unwrap().unwrap();
    let limit = Instant::now() + Duration::from_secs(30);
    while fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| !stat.contains(") Z")) {
        assert!(Instant::now() < limit, "the binary lives on, and keeps the locks");
        thread::sleep(Duration::from_millis(10));
    }
    (&ours).write_all(b"x").unwrap();
}

#[test]
fn a_forked_process() {
    outlives_its_parent();
    takes_its_own_locks();
}
