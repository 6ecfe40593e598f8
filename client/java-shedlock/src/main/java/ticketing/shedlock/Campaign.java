package ticketing.shedlock;

import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Optional;
import net.javacrumbs.shedlock.core.LockConfiguration;
import ticketing.LockException;
import ticketing.Locks;

/** Asks for the lead of one task, until it is granted, another instance is seen to have it, or the time is up. */
final class Campaign {
    private static final int MAX_NAME_BYTES = 121;
    private static final Duration MIN_LEASE = Duration.ofSeconds(3);
    private static final Duration DEFAULT_LEASE = Duration.ofSeconds(30);
    /** This is enough for a failover of the cluster leader. */
    private static final Duration MAX_PATIENCE = Duration.ofMillis(12_500);
    private static final Duration MIN_HOLD = Duration.ofSeconds(1);
    private static final long PAUSE_MILLIS = 25;

    private final Locks locks;
    private final LockConfiguration configuration;
    private final String name;
    private final long began = System.nanoTime();
    /** The last attempt that the servers did not decide, or null. */
    private LockException failure;

    Campaign(Locks locks, LockConfiguration configuration) {
        this.locks = locks;
        this.configuration = configuration;
        this.name = leadName(configuration.getName());
    }

    /** Returns the lead, or nothing if another instance has it. */
    Optional<Locks.Lock> run() {
        try {
            return askRepeatedly();
        } catch (LockException e) {
            throw missedRun(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw missedRun(e);
        }
    }

    /**
     * Returns for how long a lock that was just granted must last. lockAtLeastFor counts from the call, or a slow grant
     * would push it into the next run. But up to a second of it remains, so that connecting cannot use it all up.
     */
    Duration restOfAtLeastFor() {
        Duration atLeast = configuration.getLockAtLeastFor();
        if (atLeast.compareTo(MIN_HOLD) <= 0) {
            return atLeast;
        }
        Duration rest = atLeast.minus(elapsed());
        return rest.compareTo(MIN_HOLD) < 0 ? MIN_HOLD : rest;
    }

    private Optional<Locks.Lock> askRepeatedly() throws InterruptedException {
        while (true) {
            try {
                return Optional.of(checkInTime(ask()));
            } catch (LockException.Timeout e) {
                // Without a time left, the other grant may be about to expire or to fail.
                if (!e.left().isZero() || failure == null && isTimeUp()) {
                    warnIfInDoubt();
                    return Optional.empty();
                }
            } catch (LockException.Misconfigured e) {
                throw e;
            } catch (LockException.Busy | LockException.Unknown e) {
                failure = e;
            }
            if (failure != null && isTimeUp()) {
                throw failure;
            }
            Thread.sleep(PAUSE_MILLIS);
        }
    }

    /** A short lockAtMostFor gets a short lease, so that a crash blocks the task no longer than the user expects. */
    private Locks.Lock ask() throws InterruptedException {
        Duration atMost = configuration.getLockAtMostFor();
        if (atMost.compareTo(DEFAULT_LEASE) < 0) {
            try {
                return locks.lead(name, Duration.ZERO, atMost.compareTo(MIN_LEASE) < 0 ? MIN_LEASE : atMost);
            } catch (LockException.Invalid e) {
                // The cluster has a shorter longest lease. The default lease is cut to that.
            }
        }
        return locks.lead(name, Duration.ZERO);
    }

    /** After an outage that has outlasted lockAtLeastFor, another instance may have run the task and unlocked it. */
    private Locks.Lock checkInTime(Locks.Lock lead) {
        Duration atLeast = configuration.getLockAtLeastFor();
        if (failure != null && !atLeast.isZero() && elapsed().compareTo(atLeast) >= 0) {
            lead.releaseAsync();
            throw missedRun(failure);
        }
        return lead;
    }

    private boolean isTimeUp() {
        Duration atLeast = configuration.getLockAtLeastFor();
        Duration soon = elapsed().plusMillis(2 * PAUSE_MILLIS); // The next attempt must also end in time.
        return soon.compareTo(MAX_PATIENCE) >= 0 || !atLeast.isZero() && soon.compareTo(atLeast) >= 0;
    }

    private Duration elapsed() {
        return Duration.ofNanos(System.nanoTime() - began);
    }

    private void warnIfInDoubt() {
        if (failure != null) {
            TicketingLockProvider.warn(configuration.getName(), "the task is skipped here because its lock is held. "
                    + "The holder is probably another instance, but may be an earlier attempt of this one, which "
                    + "failed with: " + failure.getMessage());
        }
    }

    private RuntimeException missedRun(Exception cause) {
        return new net.javacrumbs.shedlock.support.LockException(
                "the task " + configuration.getName() + " was not run here, and perhaps on no instance: " + cause,
                cause);
    }

    /** Returns the name itself if a lead can have it, and else its hash. */
    private static String leadName(String name) {
        byte[] bytes = name.getBytes(StandardCharsets.UTF_8);
        if (bytes.length <= MAX_NAME_BYTES && name.codePoints().allMatch(Campaign::isAllowedInKey)) {
            return name;
        }
        try {
            return "sha256:" + HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError("every Java has SHA-256", e);
        }
    }

    private static boolean isAllowedInKey(int codePoint) {
        return codePoint > ' ' && codePoint != 0x7f && Character.getType(codePoint) != Character.SURROGATE;
    }
}
