//! Takes locks until its input ends, and answers each line with the locks and the seconds so far. Each caller is a
//! thread with its own key, and checks every reply.
//!
//! Redis gets a connection for each caller without a pool between, and a script that was loaded before.

use std::error::Error;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{env, io, process, thread};
use ticketing_locks::{Locks, Transport};

const WAIT: Duration = Duration::from_secs(5);
const LEASE: Duration = Duration::from_secs(30);
const COMPARE_AND_DELETE: &str =
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0";

type Outcome<T> = Result<T, Box<dyn Error>>;

static IS_RUNNING: AtomicBool = AtomicBool::new(true);
static COUNT: AtomicU64 = AtomicU64::new(0);

fn call_ticketing(locks: &Locks, key: &str) -> Outcome<()> {
    while IS_RUNNING.load(Relaxed) {
        locks.acquire(key, WAIT, LEASE)?.release()?;
        COUNT.fetch_add(1, Relaxed);
    }
    Ok(())
}

fn call_redis(key: &str) -> Outcome<()> {
    let mut connection = redis::Client::open(format!("redis://{}", env::var("REDIS_ADDR")?))?.get_connection()?;
    let script: String = redis::cmd("SCRIPT").arg("LOAD").arg(COMPARE_AND_DELETE).query(&mut connection)?;
    let (random, lease_ms) = (RandomState::new(), LEASE.as_secs() * 1000);
    while IS_RUNNING.load(Relaxed) {
        let owner = random.hash_one(COUNT.load(Relaxed)).to_be_bytes();
        let is_set: bool =
            redis::cmd("SET").arg(key).arg(&owner[..]).arg("NX").arg("PX").arg(lease_ms).query(&mut connection)?;
        let deleted: u32 = redis::cmd("EVALSHA").arg(&script).arg(1).arg(key).arg(&owner[..]).query(&mut connection)?;
        if !is_set || deleted != 1 {
            return Err("Redis has not set the key, or has not deleted it".into());
        }
        COUNT.fetch_add(1, Relaxed);
    }
    Ok(())
}

fn or_exit<T>(outcome: Outcome<T>) -> T {
    outcome.unwrap_or_else(|error| {
        eprintln!("bench: {error}");
        process::exit(1);
    })
}

fn run() -> Outcome<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let (locks, callers) = match &arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["ticketing", callers] => (Some(Locks::builder().transport(Transport::Native).build()?), *callers),
        ["redis", callers] => (None, *callers),
        _ => return Err("usage: bench ticketing|redis CALLERS".into()),
    };
    let callers: u32 = callers.parse()?;
    thread::scope(|scope| {
        for caller in 0..callers {
            let (locks, key) = (&locks, format!("bench-rust-{}-{caller}", process::id()));
            scope.spawn(move || {
                or_exit(locks.as_ref().map_or_else(|| call_redis(&key), |locks| call_ticketing(locks, &key)))
            });
        }
        let began = Instant::now();
        for _ in io::stdin().lines().map_while(Result::ok) {
            println!("{} {}", COUNT.load(Relaxed), began.elapsed().as_secs_f64());
        }
        IS_RUNNING.store(false, Relaxed);
    });
    Ok(())
}

fn main() {
    or_exit(run());
}
