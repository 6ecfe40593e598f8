//! The table "Inside a process" of docs/internals/writing-a-client.md, against the server at TICKETING_ADDRS.
//! Each test is named after its row, and runs in a process of its own.
#![cfg(all(target_os = "linux", target_env = "gnu", target_pointer_width = "64"))]

use std::ffi::{c_char, c_void};
use std::future::{pending, Future};
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::pin::pin;
use std::process::{self, Command};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{mpsc, Arc, Mutex, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant, UNIX_EPOCH};
use std::{fs, mem, panic};
use ticketing_locks::{Error, Lock, Locks, OnceOptions, FOREVER};

const SECOND: Duration = Duration::from_secs(1);
const WAIT: Duration = Duration::from_secs(5);
const LEASE: Duration = Duration::from_secs(30);

const SIGINT: i32 = 2;
const SIGPIPE: i32 = 13;
const SIGTERM: i32 = 15;

unsafe extern "C" {
    fn fork() -> i32;
    fn waitpid(pid: i32, status: *mut i32, options: i32) -> i32;
    fn alarm(seconds: u32) -> u32;
    fn _exit(code: i32) -> !;
    fn atexit(handler: extern "C" fn()) -> i32;
    fn signal(number: i32, handler: Option<extern "C" fn(i32)>) -> usize;
    fn raise(number: i32) -> i32;
    fn dlsym(handle: isize, name: *const c_char) -> *const c_void;
}

/// Runs `work` in a forked process, and expects it to succeed. The process is killed if it takes 30 s.
fn forked(work: impl FnOnce()) {
    let mut status = -1;
    // SAFETY: the new process ends with _exit, and never returns into the test. `status` outlives the call.
    unsafe {
        let pid = fork();
        if pid == 0 {
            alarm(30);
            // The test harness would capture the message, and lose it with this process.
            panic::set_hook(Box::new(|panic| drop(writeln!(std::io::stderr(), "{panic}"))));
            _exit(panic::catch_unwind(panic::AssertUnwindSafe(work)).is_err().into());
        }
        assert_eq!(waitpid(pid, &mut status, 0), pid);
    }
    assert_eq!(status, 0);
}

fn eventually(condition: impl Fn() -> bool) {
    while !condition() {
        thread::sleep(Duration::from_millis(5));
    }
}

fn acquire(locks: &Locks, key: &str) -> Result<Lock, Error> {
    locks.acquire(key, WAIT, LEASE)
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Runs a future until it is done, or until the time is over.
fn run<T>(future: impl Future<Output = T>, time: Duration) -> Option<T> {
    let mut future = pin!(future);
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let limit = Instant::now() + time;
    while Instant::now() < limit {
        if let Poll::Ready(answer) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return Some(answer);
        }
        thread::park_timeout(limit.saturating_duration_since(Instant::now()));
    }
    None
}

fn expect_loss(lock: Lock) {
    let (tell, ended) = mpsc::channel();
    lock.on_end(move || tell.send(()).unwrap());
    ended.recv_timeout(Duration::from_secs(30)).unwrap();
    assert_eq!(lock.left(), Duration::ZERO);
    assert_eq!(lock.release(), Err(Error::NotHeld));
}

/// Runs a test in a process of its own, with a client and a key that nobody else uses.
fn in_own_process(test: impl Fn(Locks, &str)) {
    forked(|| test(connect(), &format!("rust-process-{}", process::id())));
}

fn connect() -> Locks {
    Locks::builder().build().unwrap()
}

fn is_held(locks: &Locks, key: &str) -> bool {
    matches!(locks.acquire(key, Duration::ZERO, SECOND), Err(Error::Timeout(_)))
}

fn count(folder: &str) -> usize {
    fs::read_dir(folder).unwrap().count()
}

/// Returns the sockets and pipes that this process has open.
fn channels() -> Vec<String> {
    let targets = fs::read_dir("/proc/self/fd").unwrap().filter_map(|entry| fs::read_link(entry.unwrap().path()).ok());
    targets.map(|target| target.display().to_string()).filter(|target| target.contains(":[")).collect()
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn fork_ends_the_locks_of_the_parent() {
    in_own_process(|locks, key| {
        let mut held = vec![acquire(&locks, key).unwrap(), locks.lead(&format!("{key}-lead"), WAIT, LEASE).unwrap()];
        let mut ended = Some(held[1].ended());
        let (tell, told) = mpsc::channel();
        held[1].on_end(move || tell.send(()).unwrap());
        thread::sleep(SECOND / 10); // until the client's threads have unlocked the state of the lead
        forked(|| {
            assert!(held.iter().all(|lock| lock.left().is_zero()));
            assert_eq!(run(ended.take().unwrap(), WAIT), Some(()));
            told.recv().unwrap();
            assert_eq!(held[0].leave_to_lease(), Err(Error::NotHeld));
            held.drain(..).for_each(expect_loss);
            assert!(is_held(&locks, key));
            acquire(&locks, &format!("{key}-child")).unwrap().release().unwrap();
        });
        assert!(told.try_recv().is_err());
        held.drain(..).for_each(|lock| lock.release().unwrap());
    });
}

/// A connection that lived on in the forked process would keep the requests of a killed parent in their queues.
#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn fork_keeps_no_connection() {
    in_own_process(|locks, key| {
        let _lock = acquire(&locks, key).unwrap();
        let before = channels().len();
        let closed = 3; // the connection, and both ends of the bell
        forked(|| assert_eq!(channels().len(), before - closed));
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn fork_and_exec_calls_no_callback() {
    in_own_process(|locks, key| {
        let lock = acquire(&locks, key).unwrap();
        lock.on_end(|| process::abort());
        let pause = || {
            thread::sleep(Duration::from_millis(20));
            Ok(())
        };
        // SAFETY: the closure only sleeps. It makes Command use fork.
        let status = unsafe { Command::new("true").pre_exec(pause).status() };
        assert!(status.unwrap().success());
    });
}

static AT_EXIT: Mutex<Option<(Locks, Lock)>> = Mutex::new(None);

extern "C" fn release_at_exit() {
    let (locks, lock) = AT_EXIT.lock().unwrap().take().unwrap();
    assert!(is_held(&locks, lock.key()));
    lock.release().unwrap();
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn exit_handlers_keep_their_locks() {
    in_own_process(|locks, key| {
        forked(|| {
            // SAFETY: the handler is an ordinary function.
            unsafe { atexit(release_at_exit) };
            *AT_EXIT.lock().unwrap() = Some((locks.clone(), acquire(&locks, key).unwrap()));
            process::exit(0);
        });
        assert!(!is_held(&locks, key));
    });
}

/// This is what happens when `main` returns. The request has probably been granted, and its answer not yet read.
#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn exit_releases_what_was_dropped() {
    in_own_process(|locks, key| {
        let (asked, left, name) = (format!("{key}-asked"), format!("{key}-left"), format!("{key}-lead"));
        forked(|| {
            let locks = connect();
            acquire(&locks, &left).unwrap().leave_to_lease().unwrap();
            let held = (acquire(&locks, key).unwrap(), locks.lead(&name, WAIT, LEASE).unwrap());
            drop((held, locks.request(&asked, WAIT, LEASE), locks));
            process::exit(0);
        });
        let _free = (acquire(&locks, key).unwrap(), acquire(&locks, &asked).unwrap());
        let _lead = locks.lead(&name, WAIT, LEASE).unwrap();
        assert!(is_held(&locks, &left));
    });
}

static HANDLED: AtomicBool = AtomicBool::new(false);

extern "C" fn handle(_: i32) {
    HANDLED.store(true, SeqCst);
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn signals() {
    // SAFETY: the handler only sets a flag.
    in_own_process(|locks, key| unsafe {
        signal(SIGINT, Some(handle));
        signal(SIGPIPE, None);
        let lock = acquire(&locks, key).unwrap();
        raise(SIGINT);
        assert!(HANDLED.load(SeqCst) && is_held(&locks, key));
        lock.release().unwrap();
        assert_eq!([SIGTERM, SIGPIPE].map(|number| signal(number, None)), [0, 0], "the client has changed a handler");
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn garbage_collection() {
    in_own_process(|locks, key| {
        let lead = locks.lead(key, WAIT, 3 * SECOND).unwrap();
        drop(locks);
        await_extension(&lead);
        lead.release().unwrap();
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn cancellation() {
    in_own_process(|locks, key| {
        let lock = acquire(&locks, key).unwrap();
        assert!(run(locks.request(key, LEASE, LEASE), SECOND / 20).is_none());
        drop(lock.release_async());
        for _ in 0..20 {
            drop(locks.request(key, WAIT, LEASE)); // The grant crosses the withdrawal.
        }
        acquire(&locks, key).unwrap().release().unwrap();
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn close() {
    in_own_process(|locks, key| {
        drop(locks);
        eventually(|| count("/proc/self/task") == 1);
        let files = count("/proc/self/fd");
        let locks = Locks::builder().logger(|_, _| ()).build().unwrap();
        assert_eq!(locks.once(key, OnceOptions::new(60 * SECOND), |_| Ok::<_, Error>(())), Ok(true));
        let lead = locks.lead(key, WAIT, LEASE).unwrap();
        let ended = lead.ended();
        drop((locks.request_lead(key, FOREVER, LEASE), lead, locks));
        assert_eq!(run(ended, WAIT), Some(()));
        eventually(|| count("/proc/self/task") == 1 && count("/proc/self/fd") == files);
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn exit_after_a_dropped_job() {
    in_own_process(|locks, name| {
        let options = OnceOptions::new(60 * SECOND).scheduled(UNIX_EPOCH);
        forked(|| {
            let hang = |_| pending::<Result<(), Error>>();
            assert!(run(locks.once_async(name, options.no_overlap(true), hang), 2 * SECOND).is_none());
            process::exit(0);
        });
        acquire(&locks, &format!("{name}@1970-01-01T00:00:00Z")).unwrap().release().unwrap();
    });
}

/// Other threads may still work on the job, so not even release on failure frees its round.
#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn exit_in_a_job() {
    in_own_process(|locks, name| {
        let options = OnceOptions::new(60 * SECOND).scheduled(UNIX_EPOCH).release_on_failure(true);
        forked(|| panic!("the call has returned {:?}", locks.once::<Error>(name, options, |_| process::exit(0))));
        let refusal = locks.acquire(&format!("{name}@1970-01-01T00:00:00Z"), SECOND, LEASE);
        assert!(matches!(refusal, Err(Error::Timeout(left)) if left < 51 * SECOND), "{refusal:?}");
    });
}

struct Panics;

impl Wake for Panics {
    fn wake(self: Arc<Self>) {
        panic::resume_unwind(Box::new("the executor has stopped"));
    }
}

fn await_extension(lead: &Lock) {
    let deadline = Instant::now() + lead.left();
    while Instant::now() + lead.left() < deadline + SECOND / 2 {
        assert!(!lead.left().is_zero());
        thread::sleep(Duration::from_millis(5));
    }
}

/// The reader thread calls the waker of the request, and the timer thread calls that of the lease's end.
#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn a_waker_that_panics_ends_no_thread() {
    in_own_process(|locks, key| {
        let waker = Waker::from(Arc::new(Panics));
        let mut context = Context::from_waker(&waker);
        let lead = locks.lead(&format!("{key}-lead"), WAIT, 3 * SECOND).unwrap();
        let lock = acquire_briefly(&locks, key);
        let mut request = pin!(locks.request(key, SECOND / 2, LEASE));
        let mut ended = pin!(lock.ended());
        assert!(request.as_mut().poll(&mut context).is_pending());
        assert!(ended.as_mut().poll(&mut context).is_pending());
        expect_loss(lock);
        await_extension(&lead);
        lead.release().unwrap();
    });
}

/// No future is polled while the lease ends.
#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn blocked_runtime() {
    in_own_process(|locks, key| {
        let lock = acquire_briefly(&locks, key);
        let ended = lock.ended();
        thread::sleep(lock.left());
        assert_eq!((lock.left(), run(ended, WAIT)), (Duration::ZERO, Some(())));
        assert_eq!(run(lock.release_async(), WAIT), Some(Err(Error::NotHeld)));
    });
}

#[test]
#[ignore = "needs a server: client/test rust runs it"]
fn fake_clocks() {
    in_own_process(|locks, key| {
        drop(locks);
        FROZEN.store(true, SeqCst);
        let lock = acquire_briefly(&connect(), key);
        let (tell, ended) = mpsc::channel();
        lock.on_end(move || tell.send(()).unwrap());
        thread::sleep(3 * SECOND);
        assert_eq!(lock.left(), Duration::ZERO);
        ended.recv().unwrap();
        assert_eq!(lock.release(), Err(Error::NotHeld));
    });
}

fn acquire_briefly(locks: &Locks, key: &str) -> Lock {
    locks.acquire(key, WAIT, 3 * SECOND).unwrap()
}

static FROZEN: AtomicBool = AtomicBool::new(false);

type ReadClock = unsafe extern "C" fn(i32, *mut [i64; 2]) -> i32;

/// Replaces the function of the C library, as libfaketime does. Tokio's paused time does not reach the client.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: i32, time: *mut [i64; 2]) -> i32 {
    const RTLD_NEXT: isize = -1;
    static REAL: OnceLock<usize> = OnceLock::new();
    if FROZEN.load(SeqCst) {
        // SAFETY: the caller passes a timespec.
        unsafe { *time = [1, 0] };
        return 0;
    }
    // SAFETY: the C library's function has the same type as this one.
    unsafe {
        let real = *REAL.get_or_init(|| dlsym(RTLD_NEXT, c"clock_gettime".as_ptr()) as usize);
        mem::transmute::<usize, ReadClock>(real)(clock, time)
    }
}
