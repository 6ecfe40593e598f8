//! The driver of the Rust client. docs/internals/client-suite.md describes its lines.
//!
//! One thread polls all futures, so the requests keep the order of their lines.

use std::cell::RefCell;
use std::collections::HashMap;
use std::future::{poll_fn, Future};
use std::io::{stdin, stdout, BufRead, Write};
use std::panic::{catch_unwind, resume_unwind, AssertUnwindSafe};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::mpsc::{channel, Sender};
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread;
use std::time::{Duration, Instant, UNIX_EPOCH};
use ticketing_locks::{Ended, Error, Lock, Locks, MemoryLocks, OnceOptions, Request, Run, FOREVER};

const LOOK_AT_LEADS_EVERY: Duration = Duration::from_millis(50);
const LEAST_EXTENSION: Duration = Duration::from_millis(500);

macro_rules! say {
    ($($argument:tt)*) => { drop(writeln!(stdout(), "{}", format!($($argument)*).replace('\n', "; "))) };
}

enum Input {
    Line(String),
    Woken(String),
    End,
}

/// What the lines about a request share with its task.
#[derive(Default)]
struct State {
    lock: Option<Lock>,
    run: Option<Run>,
    /// The verb that ends the lock or the job: release, finish, fail, panic or exit.
    verdict: Option<String>,
}

type Shared = Rc<RefCell<State>>;

/// An acquire, lead or once. Its future returns its last answer.
struct Task {
    future: Pin<Box<dyn Future<Output = Result<&'static str, Failure>>>>,
    state: Shared,
    is_lead: bool,
}

/// The answer to a request that has failed.
struct Failure(String);

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure(match &error {
            Error::Timeout(left) => format!("timeout {} {error}", show(*left)),
            Error::Unknown(left) => format!("unknown {}", show(*left)),
            Error::Busy(reason) if error.is_misconfigured() => format!("busy misconfigured {reason}"),
            Error::Busy(reason) => format!("busy temporary {reason}"),
            Error::Invalid(reason) => format!("invalid {reason}"),
            Error::NotHeld => format!("not-held {error}"),
            Error::Unconfirmed => "unconfirmed".into(),
        })
    }
}

/// The payload of a job that is told to panic.
struct Bug;

struct Notifier(Sender<Input>, String);

impl Wake for Notifier {
    fn wake(self: Arc<Self>) {
        let _ = self.0.send(Input::Woken(self.1.clone()));
    }
}

struct Driver {
    tasks: HashMap<String, Task>,
    clients: HashMap<String, Locks>,
    stand_in: MemoryLocks,
    inputs: Sender<Input>,
}

impl Driver {
    fn perform(&mut self, verb: &str, id: &str, words: &[&str]) -> Result<(), Failure> {
        let client = id.split_once('/').map_or("", |(client, _)| client);
        let state = Shared::default();
        match (verb, words) {
            ("features", []) => say!("{id} features leave limit"),
            ("open", _) => {
                let settings: Vec<_> = words.iter().filter_map(|word| word.split_once('=')).collect();
                let in_memory = words.contains(&"STAND_IN=yes");
                let locks = if in_memory { self.stand_in.locks() } else { Locks::with_settings(&settings) };
                self.clients.insert(client.into(), locks);
                say!("{id} opened");
            }
            ("close", []) => self.close(client, id.into()),
            ("expire", [key]) => say!("{id} {}", if self.stand_in.expire(key) { "expired" } else { "not-held" }),
            ("acquire" | "lead", [wait, lease, key, limit @ ..]) => {
                let (began, locks, is_lead) = (Instant::now(), &self.clients[client], verb == "lead");
                let (wait, lease, key) = (seconds(wait)?, seconds(lease)?, decode(key));
                let request = match limit {
                    [limit] => locks.request_lead_with_limit(&key, wait, lease, seconds(limit)?),
                    _ if is_lead => locks.request_lead(&key, wait, lease),
                    _ => locks.request(&key, wait, lease),
                };
                let future = Box::pin(hold(id.into(), request, began, state.clone()));
                self.tasks.insert(id.into(), Task { future, state, is_lead });
            }
            ("once", [round, window, scheduled, flags, name]) => {
                let options = once_options(round, window, scheduled, flags)?;
                let locks = self.clients[client].clone();
                let future = Box::pin(once(id.into(), locks, decode(name), options, state.clone()));
                self.tasks.insert(id.into(), Task { future, state, is_lead: false });
            }
            _ => self.perform_on_request(verb, id)?,
        }
        self.poll(id);
        Ok(())
    }

    fn perform_on_request(&mut self, verb: &str, id: &str) -> Result<(), Failure> {
        let shared = self.tasks.get(id).map(|task| task.state.clone()).unwrap_or_default();
        let state = &mut *shared.borrow_mut();
        match (verb, &state.lock, &state.run) {
            ("cancel", None, None) if state.verdict.is_none() && self.tasks.remove(id).is_some() => {
                say!("{id} cancelled");
            }
            ("cancel", ..) => {}
            ("interrupt", _, Some(_)) => {
                self.tasks.remove(id);
                say!("{id} cancelled");
            }
            ("time", Some(lock), _) => say!("{id} time {}", show(lock.left())),
            ("time", _, Some(run)) => say!("{id} time {}", show(run.left())),
            ("leave", Some(lock), _) => lock.leave_to_lease().map(|()| say!("{id} left"))?,
            ("release", Some(_), _) | ("finish" | "fail" | "panic" | "exit", _, Some(_)) => {
                state.verdict = Some(verb.into());
            }
            ("release" | "leave" | "time", ..) => say!("{id} not-held"),
            _ => say!("{id} invalid unknown verb"),
        }
        Ok(())
    }

    /// Drops a client and its locks. The last drop may wait for the servers, so it gets a thread.
    fn close(&mut self, client: &str, id: String) {
        let (locks, prefix) = (self.clients.remove(client), format!("{client}/"));
        self.tasks.retain(|id, _| !id.starts_with(&prefix));
        thread::spawn(move || {
            drop(locks);
            say!("{id} closed");
        });
    }

    fn poll(&mut self, id: &str) {
        let Some(task) = self.tasks.get_mut(id) else { return };
        let waker = Waker::from(Arc::new(Notifier(self.inputs.clone(), id.into())));
        let poll = || task.future.as_mut().poll(&mut Context::from_waker(&waker));
        let result = match catch_unwind(AssertUnwindSafe(poll)) {
            Ok(Poll::Pending) => return,
            Ok(Poll::Ready(result)) => result,
            Err(panic) if panic.is::<Bug>() => Ok("failed"),
            Err(panic) => resume_unwind(panic),
        };
        self.tasks.remove(id);
        say!("{id} {}", result.map_or_else(|failure| failure.0, String::from));
    }

    fn look_at_leads(&mut self) {
        let leads: Vec<_> = self.tasks.iter().filter(|(_, task)| task.is_lead).map(|(id, _)| id.clone()).collect();
        leads.iter().for_each(|id| self.poll(id));
    }
}

async fn hold(id: String, request: Request, began: Instant, state: Shared) -> Result<&'static str, Failure> {
    let deadline_of = |lock: &Lock| began.elapsed() + lock.left(); // The clock is read first, to err early.
    let lock = request.await?;
    let (mut told, ended) = (deadline_of(&lock), lock.ended());
    say!("{id} granted {} {}", lock.token(), show(told));
    state.borrow_mut().lock = Some(lock);
    let tell_deadline = |state: &State| {
        let Some(lock) = &state.lock else { return };
        let deadline = deadline_of(lock);
        if deadline > told + LEAST_EXTENSION && !lock.left().is_zero() {
            told = deadline;
            say!("{id} until {}", show(deadline));
        }
    };
    await_verdict(&id, ended, &state, tell_deadline).await;
    let lock = state.borrow_mut().lock.take().ok_or(Error::NotHeld)?;
    lock.release_async().await?;
    Ok("released")
}

async fn once(
    id: String,
    locks: Locks,
    name: String,
    options: OnceOptions,
    state: Shared,
) -> Result<&'static str, Failure> {
    let job = |run: Run| async move {
        let (round, ended) = (run.round().duration_since(UNIX_EPOCH).unwrap_or_default(), run.ended());
        say!("{id} running {} {} {}", run.token(), round.as_secs(), run.name());
        state.borrow_mut().run = Some(run);
        match await_verdict(&id, ended, &state, |_| ()).await.as_str() {
            "fail" => Err(Failure("failed".into())),
            "panic" => resume_unwind(Box::new(Bug)), // Unlike `panic!`, this prints nothing.
            "exit" => std::process::exit(0),
            _ => Ok(()),
        }
    };
    Ok(if locks.once_async(&name, options, job).await? { "ran" } else { "skipped" })
}

/// Waits for the line that ends a lock or a job. Until then it tells of the end, and calls `look` at each poll.
async fn await_verdict(id: &str, ended: Ended, state: &Shared, mut look: impl FnMut(&State)) -> String {
    let mut ended = Some(ended);
    poll_fn(|context| {
        let state = state.borrow();
        if let Some(verdict) = &state.verdict {
            return Poll::Ready(verdict.clone());
        }
        if ended.as_mut().is_some_and(|ended| Pin::new(ended).poll(context).is_ready()) {
            ended = None;
            say!("{id} ended");
        }
        look(&state);
        Poll::Pending
    })
    .await
}

fn once_options(round: &str, window: &str, scheduled: &str, flags: &str) -> Result<OnceOptions, Error> {
    let mut options = OnceOptions::new(seconds(round)?)
        .no_overlap(flags.contains("no-overlap"))
        .release_on_failure(flags.contains("release-on-failure"));
    if window != "-" {
        options = options.window(seconds(window)?);
    }
    Ok(match scheduled.strip_prefix('-') {
        Some("") => options,
        Some(before) => options.scheduled(UNIX_EPOCH - seconds(before)?),
        None => options.scheduled(UNIX_EPOCH + seconds(scheduled)?),
    })
}

fn seconds(text: &str) -> Result<Duration, Error> {
    let parse = || Duration::try_from_secs_f64(text.parse().ok()?).ok();
    let time = if text == "forever" { Some(FOREVER) } else { parse() };
    time.ok_or_else(|| Error::Invalid(format!("{text} is no Duration")))
}

/// Rounds down.
fn show(time: Duration) -> String {
    format!("{}.{:03}", time.as_secs(), time.subsec_millis())
}

/// Replaces each %XX by that byte.
fn decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut decoded = Vec::from(parts.next().unwrap_or_default());
    for (code, rest) in parts.map(|part| part.split_at(2)) {
        decoded.extend(u8::from_str_radix(code, 16));
        decoded.extend(rest.bytes());
    }
    String::from_utf8_lossy(&decoded).into()
}

fn main() {
    let (sender, inputs) = channel();
    let clients = HashMap::from([(String::new(), Locks::new())]);
    let mut driver = Driver { tasks: HashMap::new(), clients, stand_in: MemoryLocks::new(), inputs: sender.clone() };
    thread::spawn(move || {
        for line in stdin().lock().lines().map_while(Result::ok) {
            let _ = sender.send(Input::Line(line));
        }
        let _ = sender.send(Input::End);
    });
    say!("ticketing 1");
    let mut looked_at = Instant::now();
    loop {
        match inputs.recv_timeout(LOOK_AT_LEADS_EVERY) {
            Ok(Input::Line(line)) => {
                let words: Vec<_> = line.split(' ').collect();
                if let Err(Failure(answer)) = driver.perform(words[0], words[1], &words[2..]) {
                    say!("{} {answer}", words[1]);
                }
            }
            Ok(Input::Woken(id)) => driver.poll(&id),
            Ok(Input::End) => std::process::exit(0),
            Err(_) => {}
        }
        if looked_at.elapsed() >= LOOK_AT_LEADS_EVERY {
            looked_at = Instant::now();
            driver.look_at_leads();
        }
    }
}
