package ticketing;

import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.function.Supplier;

/** One call of {@code once}. docs/internals/protocol-once.md has the rule and numbers its steps. */
final class Once {
    private static final int MAX_NAME_BYTES = 100;
    private static final Duration DEFAULT_WINDOW = Duration.ofSeconds(50);
    /** The lead of a round needs another key than its lock. */
    private static final String ROUND_LEAD_SUFFIX = "#lead.1";
    private static final long PAUSE_MILLIS = 25;

    private final Locks locks;
    private final String name;
    private final OnceOptions options;
    private final long began = Clock.now();
    private final Instant start;
    private final String key;

    private Duration window;
    // Each is null until its step has got it.
    private Locks.Lock roundLock;
    private Locks.Lock roundLead;
    private Locks.Lock nameLead;
    /** The round stays taken when the call ends. */
    private boolean keepsRound;

    Once(Locks locks, String name, OnceOptions options) {
        Terms.checkKey(Objects.requireNonNull(name, "name"), "the name of a job", MAX_NAME_BYTES);
        this.locks = locks;
        this.name = name;
        this.options = Objects.requireNonNull(options, "options");
        start = options.roundStart(Instant.now());
        key = key(name, start);
        window = Objects.requireNonNullElse(options.window, DEFAULT_WINDOW);
    }

    static String key(String name, Instant roundStart) {
        return name + "@" + roundStart;
    }

    /** Returns whether the job ran here. */
    <E extends Exception> boolean run(OnceJob<E> job) throws E, InterruptedException {
        Objects.requireNonNull(job, "job");
        try {
            if (!lockRound() || !leadRound()) {
                return false;
            }
            if (options.noOverlap && !leadName()) {
                roundLock.leaveToLease();
                keepsRound = true; // An earlier run has not finished, so all instances skip this round.
                locks.warn("the job " + name + " was skipped, because an earlier run has not finished");
                return false;
            }
            runJob(job);
            return true;
        } finally {
            releaseQuietly(nameLead);
            if (!keepsRound) { // If the lock went first, the next instance could take it, meet the lead, and skip.
                releaseQuietly(roundLead);
                releaseQuietly(roundLock);
            }
        }
    }

    private boolean lockRound() throws InterruptedException {
        boolean defaultWindow = options.window == null;
        roundLock = claim(began, () -> new Terms(key, Duration.ZERO, window, false, defaultWindow, null, true));
        if (roundLock == null) {
            return false;
        }
        if (defaultWindow) {
            window = roundLock.left(); // The servers may have cut it.
        }
        if (Clock.now() - began > patience()) { // The window of another instance may have ended meanwhile.
            throw new LockException.Busy(describeFailure("the round was granted too late"));
        }
        return true;
    }

    private boolean leadRound() throws InterruptedException {
        String leadKey = key + ROUND_LEAD_SUFFIX;
        roundLead = claim(Clock.now(), () -> new Terms(leadKey, Duration.ZERO, Locks.DEFAULT_LEAD_LEASE, true, true,
                options.restOfRound(start, Instant.now()), true));
        return roundLead != null;
    }

    private boolean leadName() throws InterruptedException {
        nameLead = claim(Clock.now(), () -> new Terms(name, Duration.ZERO, Locks.DEFAULT_LEAD_LEASE, true, true));
        return nameLead != null;
    }

    private <E extends Exception> void runJob(OnceJob<E> job) throws E, InterruptedException {
        roundLock.leaveToLease();
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        if (roundLock.left().isZero() && roundLead.left().isZero()) { // Another instance may have the round by now.
            throw new LockException.Busy(describeFailure("the window ended before it could start"));
        }
        if (nameLead != null && nameLead.left().isZero()) {
            throw new LockException.Busy(describeFailure("the lead of its name was lost before it could start"));
        }
        keepsRound = !options.releaseOnFailure;
        job.run(new Run(name, start, (nameLead != null ? nameLead : roundLock).token(), nameLead));
        keepsRound = true;
        if (nameLead != null && nameLead.left().isZero()) {
            throw nameLead.notHeld("the job ran here, but lost its lead, so another run may overlap it");
        }
        if (nameLead != null) {
            nameLead.close(); // The servers may report only now that the lead was taken away.
        }
    }

    /** Returns for how many nanoseconds one step keeps asking. */
    private long patience() {
        return window.toNanos() / 4;
    }

    /** Repeats the attempts of one step. Returns null if another client surely holds the key. */
    private Locks.Lock claim(long stepBegan, Supplier<Terms> nextTerms) throws InterruptedException {
        boolean inDoubt = false; // The holder may be an earlier attempt of this very call.
        LockException.Unknown unknown = null;
        LockException last = null;
        do {
            Terms terms = nextTerms.get();
            try {
                return locks.take(terms);
            } catch (LockException.Timeout e) {
                if (!inDoubt && !e.left().isZero()) {
                    return null;
                }
            } catch (LockException.Misconfigured e) {
                throw e;
            } catch (LockException.Busy e) {
                inDoubt |= terms.lead();
                last = e;
            } catch (LockException.Unknown e) {
                inDoubt = true;
                unknown = e;
            }
            Thread.sleep(PAUSE_MILLIS);
        } while (Clock.now() - stepBegan < patience());
        if (unknown != null) {
            throw new LockException.Unknown(describeFailure(unknown.getMessage()), unknown).causedBy(unknown);
        }
        String reason = last != null ? last.getMessage() : "the key was neither free nor shown to be held";
        throw new LockException.Busy(describeFailure(reason)).causedBy(last);
    }

    private String describeFailure(String reason) {
        return name + ": the job was not run here, and perhaps on no instance, after asking for "
                + (Clock.now() - began) / Clock.MILLISECOND + " ms: " + reason;
    }

    /** A failure of this release must not replace the result of the call. The lease ends what is not released. */
    private static void releaseQuietly(Locks.Lock lock) {
        try {
            if (lock != null) {
                lock.release();
            }
        } catch (LockException.NotHeld | LockException.Unconfirmed e) {
            // It has ended already, or will end with its lease.
        }
    }
}
