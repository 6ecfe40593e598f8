//! Runs a scheduled job on one instance, by the steps of protocol-once.md. It is built from locks and leads, so it is
//! the same on the stand-in.

use crate::backend::Caller;
use crate::claim::Claim;
use crate::clock::{self, millis, Millis};
use crate::round::{OnceOptions, Round};
use crate::terms::Terms;
use crate::waiting::{block_on, sleep, spawn};
use crate::{Ended, Error, Lock, Locks, FOREVER};
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

const DEFAULT_WINDOW: Duration = Duration::from_secs(50);
const LEAD_LEASE: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(25);

/// What [`Locks::once`] tells its job.
#[derive(Clone)]
pub struct Run {
    name: String,
    round: SystemTime,
    token: u64,
    /// The lead of the name, if the job must not overlap with itself.
    lead: Option<Arc<Claim>>,
}

impl Run {
    /// The name of the job. Fence writes on this name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The start of the round.
    pub fn round(&self) -> SystemTime {
        self.round
    }

    /// The fencing token.
    pub fn token(&self) -> u64 {
        self.token
    }

    /// With [`OnceOptions::no_overlap`], this is [`Lock::left`] of the job's lead. Otherwise it is [`FOREVER`].
    pub fn left(&self) -> Duration {
        self.lead.as_ref().map_or(FOREVER, |lead| lead.left())
    }

    /// With [`OnceOptions::no_overlap`], this is [`Lock::ended`] of the job's lead. Otherwise it is never ready.
    pub fn ended(&self) -> Ended {
        Ended::new(self.lead.clone())
    }
}

impl fmt::Debug for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Run");
        fields.field("name", &self.name).field("round", &self.round).field("token", &self.token).finish_non_exhaustive()
    }
}

impl Locks {
    /// Runs `job` unless another instance has run it in this round. Returns whether the job ran here.
    ///
    /// Call it from the timer of every instance. `name` has 1 to 100 bytes. The client keeps the round in the
    /// background until the round ends, so keep the `Locks` alive.
    ///
    /// ```
    /// use std::time::Duration;
    /// use ticketing_locks::{Error, OnceOptions};
    /// # let locks = ticketing_locks::MemoryLocks::new();
    ///
    /// let ran = locks.once("report", OnceOptions::new(Duration::from_secs(60)), |run| {
    ///     println!("writing the report with fencing token {}", run.token());
    ///     Ok::<(), Error>(())
    /// })?;
    /// # assert!(ran);
    /// # Ok::<(), Error>(())
    /// ```
    ///
    /// # Errors
    ///
    /// The job's own error is returned unchanged. [`Error::Busy`] and [`Error::Unknown`] mean that the job did not run
    /// here, and perhaps on no instance. [`Error::NotHeld`] means that it ran, but lost the lead that prevents overlap.
    pub fn once<E: From<Error>>(
        &self,
        name: &str,
        options: OnceOptions,
        job: impl FnOnce(Run) -> Result<(), E>,
    ) -> Result<bool, E> {
        block_on(self.once_async(name, options, |run| async { job(run) }))
    }

    /// Does what [`Locks::once`] does, for async code.
    ///
    /// If the future is dropped before the job has started, the round is given back. After that, dropping the future
    /// counts as a failure of the job, and ends the protection of [`OnceOptions::no_overlap`] even if a thread that the
    /// job has spawned still works. For blocking work, call [`Locks::once`] inside `spawn_blocking` instead.
    pub async fn once_async<E: From<Error>, Job: Future<Output = Result<(), E>>>(
        &self,
        name: &str,
        options: OnceOptions,
        job: impl FnOnce(Run) -> Job,
    ) -> Result<bool, E> {
        let round = Round::new(name, &options, SystemTime::now())?;
        let window = options.window.unwrap_or(DEFAULT_WINDOW);
        let mut call =
            OnceCall { locks: self, name, options, round, window, held: Held::default(), keeps_round: false };
        let run = match call.take_round().await {
            Ok(Some(run)) => run,
            not_run => {
                call.finish().await;
                return Ok(not_run.map(|_| false)?);
            }
        };

        call.keeps_round = !options.release_on_failure;
        if let Err(failure) = job(run).await {
            call.finish().await;
            return Err(failure);
        }
        call.keeps_round = true;
        if call.finish().await {
            return Err(Error::NotHeld.into());
        }
        Ok(true)
    }
}

struct OnceCall<'a> {
    locks: &'a Locks,
    name: &'a str,
    options: OnceOptions,
    round: Round,
    /// The default becomes shorter if the cluster grants no lease that long.
    window: Duration,
    held: Held,
    /// The round stays taken when the call ends.
    keeps_round: bool,
}

/// What the steps have taken.
#[derive(Default)]
struct Held {
    round_lock: Option<Lock>,
    round_lead: Option<Lock>,
    name_lead: Option<Lock>,
}

impl OnceCall<'_> {
    /// Takes steps 1 to 3. Returns None if the run is skipped.
    async fn take_round(&mut self) -> Result<Option<Run>, Error> {
        let Some(mut token) = self.lock_round().await? else { return Ok(None) };

        // The lead needs a key of its own, because this client holds the lock on the round key.
        let lead_key = format!("{}#lead.1", self.round.key);
        let until_round_ends =
            || Terms { limit: Some(self.round.limit(SystemTime::now())), is_for_round: true, ..lead_terms(&lead_key) };
        self.held.round_lead = self.retry(until_round_ends).await?;
        if self.held.round_lead.is_none() {
            return Ok(None);
        }

        if self.options.no_overlap {
            self.held.name_lead = self.retry(|| lead_terms(self.name)).await?;
        }
        if let Some(lock) = &self.held.round_lock {
            // If the window has already ended, the lead of the round key still protects the round.
            let _ = lock.leave_to_lease();
        }
        match &self.held.name_lead {
            Some(lead) if lead.left().is_zero() => return Err(self.busy("its lead was lost before it could start")),
            Some(lead) => token = lead.token(),
            None if self.options.no_overlap => {
                self.keeps_round = true; // An earlier run still leads, so all instances are to skip this round.
                self.locks.warn(format!("the job {} was skipped, because an earlier run has not finished", self.name));
                return Ok(None);
            }
            None => {}
        }
        if self.held.round_lock.iter().chain(&self.held.round_lead).all(|lock| lock.left().is_zero()) {
            // Another instance may have taken the round meanwhile.
            return Err(self.busy("the window ended before the job could start"));
        }
        let lead = self.held.name_lead.as_ref().map(|lead| lead.claim.clone());
        Ok(Some(Run { name: self.name.into(), round: self.round.start, token, lead }))
    }

    /// Locks the round key for the window. Returns the fencing token, or None if another client holds the key.
    async fn lock_round(&mut self) -> Result<Option<u64>, Error> {
        let began = clock::now();
        let is_default_lease = self.options.window.is_none();
        let terms = Terms::lock(&self.round.key, Duration::ZERO, self.window);
        let terms = Terms { is_default_lease, is_for_round: true, ..terms };
        let Some(lock) = self.retry(|| terms.clone()).await? else { return Ok(None) };
        if is_default_lease {
            self.window = lock.left();
        }
        let token = self.held.round_lock.insert(lock).token();
        if clock::now() - began > self.patience() {
            // The window of another instance may have ended unnoticed in the meantime.
            return Err(self.busy("the round was not granted within a quarter of the window"));
        }
        Ok(Some(token))
    }

    /// Repeats the attempt of one step until it is granted, or the patience is over. Returns None if a refusal proves
    /// that another client holds the key.
    async fn retry(&self, next_terms: impl Fn() -> Terms) -> Result<Option<Lock>, Error> {
        let give_up_at = clock::now() + self.patience();
        // In doubt, the holder may be an earlier attempt of this call. A skip could then mean that no job runs.
        let mut is_in_doubt = false;
        let mut lost_answer = None;
        loop {
            let terms = next_terms();
            let is_lead = terms.is_lead;
            let reason = match self.locks.ask(terms, Caller::Awaits).await {
                Ok(lock) => return Ok(Some(lock)),
                Err(Error::Timeout(left)) if !left.is_zero() && !is_in_doubt => return Ok(None),
                Err(Error::Timeout(_)) => "its key is held, but perhaps not by another instance".into(),
                Err(error @ Error::Unknown(_)) => {
                    is_in_doubt = true;
                    lost_answer.insert(error).to_string()
                }
                Err(error @ Error::Busy(_)) if !error.is_misconfigured() => {
                    is_in_doubt |= is_lead;
                    error.to_string()
                }
                Err(error) => return Err(error),
            };
            sleep(RETRY_PAUSE).await?;
            if clock::now() >= give_up_at {
                return Err(lost_answer.unwrap_or_else(|| self.busy(&reason)));
            }
        }
    }

    /// Returns how long one step keeps asking.
    fn patience(&self) -> Millis {
        millis(self.window) / 4.0
    }

    fn busy(&self, reason: &str) -> Error {
        let name = crate::text::escape(self.name);
        Error::Busy(format!("{name}: the job was not run here, and perhaps on no instance: {reason}"))
    }

    /// Releases what is not to be kept. Returns whether the lead of the name had been lost.
    ///
    /// The lead of the round goes before its lock. Otherwise the next instance could lock the key, find the lead still
    /// held, and skip the run. What cannot be released ends with its lease.
    async fn finish(&mut self) -> bool {
        let mut was_lost = false;
        if let Some(lead) = self.held.name_lead.take() {
            was_lost = lead.release_async().await == Err(Error::NotHeld);
        }
        if !self.keeps_round {
            for slot in [&mut self.held.round_lead, &mut self.held.round_lock] {
                if let Some(lock) = slot.take() {
                    let _ = lock.release_async().await;
                }
            }
        }
        was_lost
    }
}

impl Drop for OnceCall<'_> {
    /// Keeps the round. Or, after a panic or a cancellation, does the work of `finish` without blocking the task.
    fn drop(&mut self) {
        let Held { round_lock, round_lead, name_lead } = std::mem::take(&mut self.held);
        if self.keeps_round {
            round_lead.into_iter().for_each(Lock::detach);
        } else if round_lock.is_some() {
            let locks = [name_lead, round_lead, round_lock];
            let _ = spawn("ticketing-once", || locks.into_iter().flatten().for_each(|lock| drop(lock.release())));
        }
    }
}

fn lead_terms(name: &str) -> Terms {
    Terms { is_default_lease: true, ..Terms::lead(name, Duration::ZERO, LEAD_LEASE) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::Backend;
    use crate::claim::{Event, Outcome};
    use crate::client::Client;
    use std::sync::Mutex;

    /// Each lead has ended when the program reads its grant, as after a pause. For the job "late", so has the lock of
    /// the round by then.
    #[derive(Default)]
    struct Paused {
        round_lock: Mutex<Option<Arc<Claim>>>,
    }

    impl Backend for Paused {
        fn start(&self, claim: &Arc<Claim>, _: Caller) -> Result<(), Error> {
            let mut round_lock = self.round_lock.lock().unwrap();
            let mut deadline = clock::now();
            if !claim.terms.is_lead {
                deadline += millis(claim.terms.lease);
                *round_lock = Some(claim.clone());
            } else if claim.terms.key.starts_with("late") {
                round_lock.take().unwrap().hear(Event::Ended(Outcome::NotHeld)).run();
            }
            claim.hear(Event::Granted { token: 7, deadline }).run();
            Ok(())
        }

        fn give_back(&self, claim: &Claim, _: bool, _: Caller) {
            claim.hear(Event::Ended(Outcome::Released)).run();
        }

        fn leave(&self, _: &Claim) -> Result<(), Error> {
            Ok(())
        }

        fn holds(&self, _: &Terms) -> bool {
            false
        }
    }

    #[test]
    fn a_job_starts_after_the_lead_of_its_round_but_not_after_its_window_too() {
        let locks = Locks::from_client(Client::with_backend(Arc::new(Paused::default()), |_| unreachable!()));
        let options = OnceOptions::new(Duration::from_secs(60));
        assert_eq!(locks.once("job", options, |_| Ok::<(), Error>(())), Ok(true));
        let error = locks.once("late", options, |_| Ok::<(), Error>(())).unwrap_err();
        assert!(error.to_string().contains("the window ended"), "{error}");
    }
}
