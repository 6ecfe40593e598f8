package ticketing;

import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.concurrent.CancellationException;

/** One call of {@code once}. docs/internals/protocol-once.md has the rule and numbers its steps. */
final class Once {
    private static final int MAX_NAME_BYTES = 107;
    private static final Duration DEFAULT_WINDOW = Duration.ofSeconds(50);
    private static final long PAUSE_MILLIS = 25;
    private static final String NO_HOLDER_SHOWN = "the key is still taken, probably by an earlier call on this machine "
            + "that has crashed or exited: try again when its lease has ended";

    private enum Ending {
        NOT_BEGUN,
        SUCCEEDED,
        FAILED,
        CANCELLED
    }

    private final Locks locks;
    private final String name;
    private final OnceOptions options;
    private final long began = Clock.now();
    private final Instant start;
    private final String key;
    private final boolean skipsOnlyMark; // An earlier call of this client may still hold the round or the name.

    private Duration window;
    // Each is null until its step has got it.
    private Locks.Lock roundLead;
    private Locks.Lock nameLead;
    private Ending ending = Ending.NOT_BEGUN;
    private boolean mayLeaveGrant; // An attempt or a release has had no answer.

    Once(Locks locks, String name, OnceOptions options) {
        Terms.checkKey(Objects.requireNonNull(name, "name"), "the name of a job", MAX_NAME_BYTES);
        this.locks = locks;
        this.name = name;
        this.options = Objects.requireNonNull(options, "options");
        start = options.roundStart(Instant.now());
        key = key(name, start);
        skipsOnlyMark = locks.unsettledRounds.contains(key);
        window = Objects.requireNonNullElse(options.window, DEFAULT_WINDOW);
    }

    static String key(String name, Instant roundStart) {
        return name + "@" + roundStart;
    }

    /** Returns whether the job ran here. */
    <E extends Exception> boolean run(OnceJob<E> job) throws E, InterruptedException {
        Objects.requireNonNull(job, "job");
        try {
            if (!leadRound()) {
                return false;
            }
            if (options.noOverlap && !leadName()) {
                locks.warn("the job " + name + " was skipped, because an earlier run has not finished");
                return false;
            }
            runJob(job);
            return true;
        } finally {
            finish();
            if (mayLeaveGrant && ending != Ending.SUCCEEDED) {
                Duration nameLease = Locks.DEFAULT_LEAD_LEASE;
                locks.unsettledRounds.add(key, window.compareTo(nameLease) > 0 ? window : nameLease);
            }
        }
    }

    private boolean leadRound() throws InterruptedException {
        boolean defaultWindow = options.window == null;
        roundLead = claim(began, Terms.ofRound(key, window, defaultWindow));
        if (roundLead == null) {
            return false;
        }
        if (defaultWindow) {
            window = roundLead.left(); // The servers may have cut it.
        }
        if (Clock.now() - began > patience()) { // The window of another instance may have ended meanwhile.
            throw new LockException.Busy(describeFailure("the round was granted too late"));
        }
        return true;
    }

    private boolean leadName() throws InterruptedException {
        nameLead = claim(Clock.now(), new Terms(name, Duration.ZERO, Locks.DEFAULT_LEAD_LEASE, true, true));
        return nameLead != null;
    }

    private <E extends Exception> void runJob(OnceJob<E> job) throws E, InterruptedException {
        roundLead.keepRound(options.releaseOnFailure);
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        if (roundLead.left().isZero()) { // Another instance may have the round by now.
            throw new LockException.Busy(describeFailure("the lead of its round was lost before it could start"));
        }
        if (nameLead != null && nameLead.left().isZero()) {
            throw new LockException.Busy(describeFailure("the lead of its name was lost before it could start"));
        }
        ending = Ending.FAILED;
        try {
            job.run(new Run(name, start, (nameLead != null ? nameLead : roundLead).token(), nameLead));
        } catch (Exception e) {
            if (e instanceof InterruptedException || e instanceof CancellationException) {
                ending = Ending.CANCELLED;
            }
            throw e;
        }
        if (nameLead != null && nameLead.left().isZero()) {
            throw nameLead.notHeld("the job ran here, but lost its lead, so another run may overlap it");
        }
        if (nameLead != null) {
            nameLead.close(); // The servers may report only now that the lead was taken away.
        }
        ending = Ending.SUCCEEDED;
    }

    /** Marks the round as done, or releases it. */
    private void finish() {
        if (roundLead == null) {
            return;
        }
        try {
            releaseQuietly(nameLead); // Otherwise the next instance could take the round, find the name held, and skip.
            if (ending == Ending.SUCCEEDED) {
                markRound();
                return;
            }
            roundLead.stopKeepingRound();
            if (ending == Ending.FAILED && !options.releaseOnFailure) {
                pause();
            }
            releaseQuietly(roundLead);
        } catch (Error e) {
            roundLead.abandon(); // Otherwise a full heap could leave the round to be extended for ever.
            throw e;
        }
    }

    /** Holds the round a little longer, so that the instances that are on time skip a job that fails at once. */
    private void pause() {
        long endsAt = began + Math.min(window.toNanos() / 10, options.round.toNanos() / 2);
        try {
            roundLead.awaitEnd(endsAt - Clock.now());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt(); // The caller gets the failure of the job, and keeps its interrupt.
        }
    }

    private void markRound() {
        String reason = roundLead.mark(options.round);
        if (reason != null) {
            locks.warn(name + ": the round was not marked as done, so a late call may run the job again: " + reason);
        }
    }

    /** Returns for how many nanoseconds one step keeps asking. */
    private long patience() {
        return window.toNanos() / 4;
    }

    /** Repeats the attempts of one step. Returns null if another client surely holds the key. */
    private Locks.Lock claim(long stepBegan, Terms terms) throws InterruptedException {
        LockException.Unknown unknown = null; // After a lost answer, the holder may be an attempt of this very call.
        LockException last = null; // It is null if the last refusal was a timeout.
        do {
            try {
                return attempt(terms);
            } catch (LockException.Timeout e) {
                Duration ignoredUpTo = skipsOnlyMark ? Terms.MAX_LEASE : Duration.ZERO; // Only a mark lasts longer.
                if (unknown == null && e.left().compareTo(ignoredUpTo) > 0) {
                    return null;
                }
                last = null;
            } catch (LockException.Misconfigured e) {
                throw e;
            } catch (LockException.Busy e) {
                last = e;
            } catch (LockException.Unknown e) {
                unknown = e;
            }
            Thread.sleep(PAUSE_MILLIS);
        } while (Clock.now() - stepBegan < patience());
        if (unknown != null) {
            throw new LockException.Unknown(describeFailure(unknown.getMessage()), unknown).causedBy(unknown);
        }
        String reason = last != null ? last.getMessage() : NO_HOLDER_SHOWN;
        throw new LockException.Busy(describeFailure(reason)).causedBy(last);
    }

    private Locks.Lock attempt(Terms terms) throws InterruptedException {
        if (Thread.interrupted()) { // Nothing is sent, so this interrupt leaves no grant behind.
            throw new InterruptedException();
        }
        try {
            Locks.Lock lead = locks.take(terms);
            mayLeaveGrant = false; // No earlier attempt holds a key that was granted again.
            return lead;
        } catch (InterruptedException | LockException.Unknown e) {
            mayLeaveGrant = true;
            throw e;
        }
    }

    private String describeFailure(String reason) {
        return name + ": the job was not run here, and perhaps on no instance, after asking for "
                + (Clock.now() - began) / Clock.MILLISECOND + " ms: " + reason;
    }

    /** A failure of this release must not replace the result of the call. The lease ends what is not released. */
    private void releaseQuietly(Locks.Lock lock) {
        try {
            if (lock != null) {
                lock.release();
            }
        } catch (LockException.NotHeld e) {
            // It has ended already.
        } catch (LockException.Unconfirmed e) {
            mayLeaveGrant = true;
        }
    }
}
