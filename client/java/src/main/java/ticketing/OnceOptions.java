package ticketing;

import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Objects;

/**
 * The round of a scheduled job, and the other options of {@link Locks#once(String, OnceOptions, OnceJob)}. It is
 * immutable: each method returns a changed copy. A value that is not allowed is a {@link LockException.Invalid}.
 *
 * <pre>{@code
 * var options = new OnceOptions(Duration.ofMinutes(15)).noOverlap(true);
 * }</pre>
 */
public final class OnceOptions {
    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final Instant END_OF_9999 = Instant.parse("+10000-01-01T00:00:00Z");

    final Duration round;
    /** Null for the default. */
    final Duration window;
    final boolean noOverlap;
    final boolean releaseOnFailure;
    /** Null if the clock selects the round. */
    final Instant scheduled;

    /**
     * Takes the defaults for all other options.
     *
     * @param round the interval whose calls count as the same run: whole seconds, from 1 s to 366 days. Use the
     *     shortest time between two runs, but at most 15 minutes, and give the {@link #scheduled(Instant) scheduled}
     *     time if it is known
     */
    public OnceOptions(Duration round) {
        this(Objects.requireNonNull(round, "round"), null, false, false, null);
        if (round.getNano() != 0 || round.compareTo(SECOND) < 0 || round.compareTo(Terms.MAX_LIMIT) > 0) {
            throw new LockException.Invalid(
                    "a round of " + round + " is not allowed; use whole seconds, from 1 s to 366 days");
        }
        if (round.getSeconds() % ChronoUnit.MONTHS.getDuration().getSeconds() == 0) {
            throw new LockException.Invalid("a round of " + round + " is not allowed; months and years differ in "
                    + "length, so some runs would be skipped: use a round of one day or less");
        }
    }

    private OnceOptions(
            Duration round, Duration window, boolean noOverlap, boolean releaseOnFailure, Instant scheduled) {
        this.round = round;
        this.window = window;
        this.noOverlap = noOverlap;
        this.releaseOnFailure = releaseOnFailure;
        this.scheduled = scheduled;
    }

    /**
     * Sets for how long the round stays taken if the process exits or dies during the job. While no server answers, the
     * call retries for a quarter of the window. After a failure, it pauses until a tenth of the window has passed.
     *
     * @param window 1 s to 250 s. The default is 50 s, or the longest lease of the servers if that is less
     */
    public OnceOptions window(Duration window) {
        if (Objects.requireNonNull(window, "window").compareTo(SECOND) < 0 || window.compareTo(Terms.MAX_LEASE) > 0) {
            throw new LockException.Invalid("a window of " + window + " is not allowed; use 1 s to 250 s");
        }
        return new OnceOptions(round, window, noOverlap, releaseOnFailure, scheduled);
    }

    /** Sets whether the call skips the job while an earlier run has not finished. The job then leads its name. */
    public OnceOptions noOverlap(boolean noOverlap) {
        return new OnceOptions(round, window, noOverlap, releaseOnFailure, scheduled);
    }

    /**
     * Sets whether a failed job releases its round at once, without the pause. If the JVM exits during the job, the
     * round is then released too, when the process has ended. Use it under a supervisor, in a polling loop, and in unit
     * tests.
     */
    public OnceOptions releaseOnFailure(boolean releaseOnFailure) {
        return new OnceOptions(round, window, noOverlap, releaseOnFailure, scheduled);
    }

    /**
     * Selects the round by the time for which the job was scheduled, instead of the clock.
     *
     * @param scheduled from the start of 1970 to the end of 9999
     */
    public OnceOptions scheduled(Instant scheduled) {
        if (Objects.requireNonNull(scheduled, "scheduled").isBefore(Instant.EPOCH)
                || !scheduled.isBefore(END_OF_9999)) {
            throw new LockException.Invalid(
                    "a scheduled time of " + scheduled + " is not allowed; use one from 1970 to 9999");
        }
        return new OnceOptions(round, window, noOverlap, releaseOnFailure, scheduled);
    }

    /** Returns the start of the round. A timer can fire early, so an allowance is added to the clock. */
    Instant roundStart(Instant now) {
        Instant time = scheduled != null ? scheduled : now.plusMillis(Math.min(1000, round.toMillis() / 10));
        long seconds = time.getEpochSecond();
        return Instant.ofEpochSecond(seconds - Math.floorMod(seconds, round.getSeconds()));
    }
}
