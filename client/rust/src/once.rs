//! Runs a scheduled job on one instance, by the steps of protocol-once.md. It is built from leads, so it is the same
//! on the stand-in.

use crate::backend::Caller;
use crate::claim::Claim;
use crate::clock::{self, millis, Millis};
use crate::native::Closing;
use crate::round::{OnceOptions, Round};
use crate::terms::{Terms, MAX_LEASE, MIN_LEAD_LEASE};
use crate::waiting::{block_on, catch_panic, sleep, spawn};
use crate::{Ended, Error, Lock, Locks, FOREVER};
use std::fmt;
use std::future::{poll_fn, Future};
use std::panic::resume_unwind;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, SystemTime};

const DEFAULT_WINDOW: Duration = Duration::from_secs(50);
const LEAD_LEASE: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(25);

const NOT_MARKED: &str = "the round was not marked as done, so a late call may run the job again";
const NO_HOLDER_SHOWN: &str =
    "the key is still taken, probably by an earlier call on this machine that has crashed or \
    exited: try again when its lease has ended";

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
    /// Call it from the timer of every instance. `name` has 1 to 107 bytes. Only a job that returns `Ok` is done. The
    /// call then marks the round on the servers, so later calls skip it even after this program has exited. If that
    /// fails within 5 s, the log gets a warning.
    ///
    /// After an error or a panic, the call releases the round, so the next call runs the job again. It first pauses
    /// until a tenth of the window (5 s by default) has passed since the call, or half the round, so that the instances
    /// that are on time skip a job that fails at once. If the process exits or dies in the job, the round is free
    /// within the window. docs/guides/jobs.md says when a run is missed or repeated.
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
    /// That is a failure too.
    ///
    /// # Panics
    ///
    /// A panic of the job goes on when the round has been released.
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
    /// The pause does not block the thread. If the future is dropped before the job has succeeded, or during the pause,
    /// the round is released at once. That also ends the protection of [`OnceOptions::no_overlap`], even if a thread
    /// that the job has spawned still works. For blocking work, call [`Locks::once`] inside `spawn_blocking` instead.
    pub async fn once_async<E: From<Error>, Job: Future<Output = Result<(), E>>>(
        &self,
        name: &str,
        options: OnceOptions,
        job: impl FnOnce(Run) -> Job,
    ) -> Result<bool, E> {
        let round = Round::new(name, &options, SystemTime::now())?;
        let window = options.window.unwrap_or(DEFAULT_WINDOW);
        let held = Held {
            locks: self.clone(),
            name: name.into(),
            round_key: round.key.clone(),
            longest_lease: window.max(LEAD_LEASE),
            mark_lease: round.mark_lease,
            name_lead: None,
            round_lead: None,
            has_succeeded: false,
            may_leave_grant: false,
        };
        let skips_only_mark = self.unsettled_rounds().contains(&round.key);
        let mut call = OnceCall { options, round, window, began: clock::now(), skips_only_mark, held };
        let run = match call.take_round().await {
            Ok(Some(run)) => run,
            not_run => {
                call.held.finish().await;
                return Ok(not_run.map(|_| false)?);
            }
        };

        let result = catch_panic(async { job(run).await }).await;
        call.held.has_succeeded = matches!(result, Ok(Ok(())));
        call.held.release_name().await;
        if !call.held.has_succeeded && !options.release_on_failure {
            call.pause().await;
        }
        call.held.finish().await;
        match result {
            Err(panic) => resume_unwind(panic),
            Ok(Err(failure)) => Err(failure),
            Ok(Ok(())) if call.held.has_succeeded => Ok(true),
            Ok(Ok(())) => Err(Error::NotHeld.into()),
        }
    }
}

struct OnceCall {
    options: OnceOptions,
    round: Round,
    /// The default becomes shorter if the cluster grants no lease that long.
    window: Duration,
    began: Millis,
    /// An earlier call of this client may still hold the round or the name.
    skips_only_mark: bool,
    held: Held,
}

/// The leads that a call has taken, and what it needs to end them. This outlives a call that is dropped.
struct Held {
    locks: Locks,
    name: String,
    round_key: String,
    /// Neither lead has a longer lease.
    longest_lease: Duration,
    mark_lease: Duration,
    /// This field is dropped before the next, so a drop releases the leads in the same order as `finish`.
    name_lead: Option<Lock>,
    round_lead: Option<Lock>,
    /// The job has returned `Ok`, and no loss of the lead of its name is known.
    has_succeeded: bool,
    /// An attempt or a release has had no answer.
    may_leave_grant: bool,
}

impl OnceCall {
    /// Takes steps 1 and 2. Returns None if the run is skipped.
    async fn take_round(&mut self) -> Result<Option<Run>, Error> {
        let Some(mut token) = self.lead_round().await? else { return Ok(None) };
        let name = self.held.name.clone();
        if self.options.no_overlap {
            let terms = Terms { is_default_lease: true, ..Terms::lead(&name, Duration::ZERO, LEAD_LEASE) };
            let Some(lead) = self.retry(terms).await? else {
                self.held.locks.warn(format!("the job {name} was skipped, because an earlier run has not finished"));
                return Ok(None);
            };
            token = lead.token();
            self.held.name_lead = Some(lead);
        }
        if self.held.round_lead.iter().chain(&self.held.name_lead).any(|lead| lead.left().is_zero()) {
            // Another instance may have taken the round or the name meanwhile.
            return Err(self.busy("its lead was lost before it could start"));
        }
        let lead = self.held.name_lead.as_ref().map(|lead| lead.claim.clone());
        Ok(Some(Run { name, round: self.round.start, token, lead }))
    }

    /// Leads the round key. Returns the fencing token, or None if another client holds the key.
    async fn lead_round(&mut self) -> Result<Option<u64>, Error> {
        let is_default_lease = self.options.window.is_none();
        let terms = Terms::lead(&self.round.key, Duration::ZERO, self.window.max(MIN_LEAD_LEASE));
        let terms = Terms { is_default_lease, is_for_round: true, ..terms };
        let Some(lead) = self.retry(terms).await? else { return Ok(None) };
        if is_default_lease {
            self.window = lead.left();
        }
        let token = self.held.round_lead.insert(lead).token();
        if clock::now() - self.began > self.patience() {
            // The window of another instance may have ended unnoticed in the meantime.
            return Err(self.busy("the round was not granted within a quarter of the window"));
        }
        Ok(Some(token))
    }

    /// Repeats the attempt of one step until it is granted, or the patience is over. Returns None if a refusal proves
    /// that another client holds the key.
    async fn retry(&mut self, terms: Terms) -> Result<Option<Lock>, Error> {
        let give_up_at = clock::now() + self.patience();
        // After a lost answer, the holder may be an earlier attempt of this call. A skip could mean that no job runs.
        let mut lost_answer = None;
        let ignored_up_to = if self.skips_only_mark { MAX_LEASE } else { Duration::ZERO }; // Only a mark lasts longer.
        loop {
            self.held.may_leave_grant = true; // The call may be dropped before the answer.
            let answer = self.held.locks.ask(terms.clone(), Caller::Awaits).await;
            let is_in_doubt = lost_answer.is_some() || matches!(answer, Err(Error::Unknown(_)));
            self.held.may_leave_grant = is_in_doubt && answer.is_err();
            let reason = match answer {
                Ok(lock) => return Ok(Some(lock)),
                Err(Error::Timeout(left)) if left > ignored_up_to && !is_in_doubt => return Ok(None),
                Err(Error::Timeout(_)) => NO_HOLDER_SHOWN.into(),
                Err(error @ Error::Unknown(_)) => lost_answer.insert(error).to_string(),
                Err(error @ Error::Busy(_)) if !error.is_misconfigured() => error.to_string(),
                Err(error) => return Err(error),
            };
            sleep(RETRY_PAUSE).await?;
            if clock::now() >= give_up_at {
                return Err(lost_answer.unwrap_or_else(|| self.busy(&reason)));
            }
        }
    }

    /// Holds the round a little longer, so that the instances that are on time skip a job that fails at once.
    async fn pause(&self) {
        let Some(lead) = &self.held.round_lead else { return };
        let ends_at = self.began + millis((self.window / 10).min(self.options.round / 2));
        let mut timer = pin!(sleep(clock::duration(ends_at - clock::now())));
        let mut lost = pin!(lead.ended());
        poll_fn(|context| {
            if lost.as_mut().poll(context).is_ready() {
                return Poll::Ready(());
            }
            timer.as_mut().poll(context).map(drop) // If no thread can be started, there is no pause.
        })
        .await;
    }

    /// Returns how long one step keeps asking.
    fn patience(&self) -> Millis {
        millis(self.window) / 4.0
    }

    fn busy(&self, reason: &str) -> Error {
        let name = crate::text::escape(&self.held.name);
        Error::Busy(format!("{name}: the job was not run here, and perhaps on no instance: {reason}"))
    }
}

impl Drop for OnceCall {
    /// If the call is dropped after a success, this has a thread make the mark, so that the task is not blocked.
    /// Otherwise the leads are dropped here, so their releases have begun before any retry.
    fn drop(&mut self) {
        if !self.held.has_succeeded {
            return;
        }
        let Some(round_lead) = self.held.round_lead.take() else { return };
        let _ = round_lead.leave_to_lease(); // The round must stay taken even if no thread can be started.
        let mut held = Held {
            locks: self.held.locks.clone(),
            name: self.held.name.clone(),
            round_key: self.held.round_key.clone(),
            round_lead: Some(round_lead),
            name_lead: self.held.name_lead.take(),
            ..self.held
        };
        let closing = Closing::begin();
        let _ = spawn("ticketing-once", move || {
            block_on(held.finish());
            drop(held);
            drop(closing);
        });
    }
}

impl Held {
    /// Releases the lead of the name, if the call has it. Its loss turns a success into a failure.
    async fn release_name(&mut self) {
        let Some(lead) = &self.name_lead else { return };
        match lead.release_in_place().await {
            Ok(()) => {}
            Err(Error::NotHeld) => self.has_succeeded = false,
            Err(_) => self.may_leave_grant = true,
        }
        self.name_lead = None;
    }

    /// Marks the round or gives it back. If the future is dropped, another call goes on from the same point.
    ///
    /// The name is released first. Otherwise the next instance could take the round, find the name still held, and
    /// skip the run. What cannot be released ends with its lease.
    async fn finish(&mut self) {
        self.release_name().await;
        let Some(lead) = &self.round_lead else { return };
        if !self.has_succeeded {
            self.may_leave_grant |= lead.release_in_place().await == Err(Error::Unconfirmed);
        } else if let Err(reason) = lead.mark(self.mark_lease).await {
            self.locks.warn(format!("{}: {NOT_MARKED}: {reason}", self.name));
        }
        self.round_lead = None;
    }
}

impl Drop for Held {
    /// Keeps a retry from skipping for a grant of this call. A drop cannot wait for the release of its leads.
    fn drop(&mut self) {
        if !self.has_succeeded && (self.may_leave_grant || self.round_lead.is_some()) {
            self.locks.unsettled_rounds().add(&self.round_key, self.longest_lease);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backend::Backend;
    use crate::claim::{Event, Outcome};
    use crate::client::Client;

    /// Each lead has ended when the program reads its grant, as after a pause.
    struct Paused;

    impl Backend for Paused {
        fn start(&self, claim: &Arc<Claim>, _: Caller) -> Result<(), Error> {
            claim.hear(Event::Granted { token: 7, deadline: clock::now() }).run();
            Ok(())
        }

        fn give_back(&self, claim: &Claim, _: bool, _: Caller) {
            claim.hear(Event::Ended(Outcome::Released)).run();
        }

        fn mark(&self, _: &Claim, _: Duration) {
            unreachable!("no job has run");
        }

        fn leave(&self, _: &Claim) -> Result<(), Error> {
            Ok(())
        }

        fn holds(&self, _: &Terms) -> bool {
            false
        }
    }

    #[test]
    fn a_job_does_not_start_after_the_lead_of_its_round() {
        let locks = Locks::from_client(Client::with_backend(Arc::new(Paused), |_| unreachable!()));
        let options = OnceOptions::new(Duration::from_secs(60)).window(Duration::from_secs(200));
        let result = locks.once("job", options, |_| Ok::<(), Error>(()));
        assert!(matches!(&result, Err(Error::Busy(reason)) if reason.contains("its lead was lost")), "{result:?}");
    }
}
