//! The options of `once`, and the round that they select: "Arguments" and "The round key" in protocol-once.md.

use crate::terms::{check_key, MAX_LEASE, MAX_LIMIT};
use crate::Error;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const MAX_NAME_BYTES: usize = 107;
const SECOND: Duration = Duration::from_secs(1);
const MARK_BEYOND_ROUND: Duration = Duration::from_mins(5);
const MAX_MARK: Duration = Duration::from_hours(24 * 24);
const START_OF_YEAR_10000: Duration = Duration::from_secs(253_402_300_800);

/// Says how often [`Locks::once`](crate::Locks::once) may run a job.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct OnceOptions {
    pub(crate) round: Duration,
    scheduled: Option<SystemTime>,
    pub(crate) window: Option<Duration>,
    pub(crate) no_overlap: bool,
    pub(crate) release_on_failure: bool,
}

impl OnceOptions {
    /// Calls in one `round` are the same run: whole seconds, from 1 s to 366 days. Rounds count from the start of
    /// 1970 in UTC, so a round of 15 minutes is a quarter of an hour on the clock. A round that is done stays so for
    /// its length plus 5 minutes, but for at most 24 days.
    ///
    /// Use the shortest time between two runs, but at most 15 minutes, and give the [`scheduled`](Self::scheduled) time
    /// if it is known.
    pub fn new(round: Duration) -> OnceOptions {
        OnceOptions { round, scheduled: None, window: None, no_overlap: false, release_on_failure: false }
    }

    /// Sets how long the round stays taken if this program exits or dies in the job: 1 s to 250 s. The default is 50 s,
    /// cut to the longest lease of the cluster. After a failure, the call pauses until a tenth of it has passed.
    pub fn window(self, window: Duration) -> OnceOptions {
        OnceOptions { window: Some(window), ..self }
    }

    /// With `true`, the call skips the job while the job of an earlier round still runs.
    pub fn no_overlap(self, no_overlap: bool) -> OnceOptions {
        OnceOptions { no_overlap, ..self }
    }

    /// With `true`, a job that fails or panics releases its round at once, without the pause. Use it under a
    /// supervisor, in a polling loop, and in unit tests. [`std::process::exit`] still leaves the round to the window.
    pub fn release_on_failure(self, release_on_failure: bool) -> OnceOptions {
        OnceOptions { release_on_failure, ..self }
    }

    /// Selects the round by the time for which the job was scheduled, and not by the clock.
    pub fn scheduled(self, time: SystemTime) -> OnceOptions {
        OnceOptions { scheduled: Some(time), ..self }
    }
}

/// One interval of a job.
pub struct Round {
    pub start: SystemTime,
    pub key: String,
    /// How long the mark of this round lasts. It is longer than the round, because clocks differ.
    pub mark_lease: Duration,
}

impl Round {
    /// Fails unless the name and all options are allowed.
    pub fn new(name: &str, options: &OnceOptions, now: SystemTime) -> Result<Round, Error> {
        check_key(name, MAX_NAME_BYTES)?;
        let length = options.round;
        if length.subsec_nanos() != 0 || !(SECOND..=MAX_LIMIT).contains(&length) {
            return Err(Error::Invalid(format!("a round of {length:?}: want whole seconds, from 1 s to 366 days")));
        }
        if let Some(window) = options.window.filter(|window| !(SECOND..=MAX_LEASE).contains(window)) {
            return Err(Error::Invalid(format!("a window of {window:?}: want 1 to 250 s")));
        }
        // A timer can fire slightly early, and would then name the previous round.
        let time = options.scheduled.unwrap_or(now + SECOND.min(length / 10));
        let Some(since_1970) = time.duration_since(UNIX_EPOCH).ok().filter(|time| *time < START_OF_YEAR_10000) else {
            return Err(Error::Invalid("the time of the round must be in the years 1970 to 9999".into()));
        };
        let seconds = since_1970.as_secs() - since_1970.as_secs() % length.as_secs();
        let start = UNIX_EPOCH + Duration::from_secs(seconds);
        let mark_lease = MAX_MARK.min(length + MARK_BEYOND_ROUND);
        Ok(Round { start, key: format!("{name}@{}", format_utc(seconds)), mark_lease })
    }
}

/// Writes seconds since 1970 in the form 2026-12-25T03:00:00Z.
pub fn format_utc(seconds: u64) -> String {
    let (mut year, mut month, mut days) = (1970, 1, seconds / 86_400);
    while days >= days_in_month(year, month) {
        days -= days_in_month(year, month);
        (year, month) = if month == 12 { (year + 1, 1) } else { (year, month + 1) };
    }
    let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    format!("{year}-{month:02}-{:02}T{hour:02}:{minute:02}:{second:02}Z", days + 1)
}

fn days_in_month(year: u64, month: u64) -> u64 {
    match month {
        2 if year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400)) => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::{cases, text};
    use serde_json::Value;

    const FILE: &str = "client/testdata/once.json";

    fn span(case: &Value, field: &str) -> Duration {
        Duration::from_millis(case[field].as_u64().unwrap_or(0)) // A Duration cannot be negative.
    }

    fn time(case: &Value, field: &str) -> SystemTime {
        let millis = case[field].as_i64().unwrap();
        let distance = Duration::from_millis(millis.unsigned_abs());
        if millis < 0 {
            UNIX_EPOCH - distance
        } else {
            UNIX_EPOCH + distance
        }
    }

    #[test]
    fn keys() {
        for case in cases(FILE, "keys") {
            let (options, at) = (OnceOptions::new(span(&case, "round_ms")), time(&case, "time_ms"));
            let round = match case["scheduled"] == true {
                true => Round::new(text(&case, "name"), &options.scheduled(at), UNIX_EPOCH),
                false => Round::new(text(&case, "name"), &options, at),
            };
            let round = round.unwrap();
            assert_eq!((round.key.as_str(), round.start), (text(&case, "key"), time(&case, "start_ms")));
        }
    }
}
