package ticketing;

import java.time.Duration;

/** Why an acquire ends without a lock. {@code left} is the rest of the lease in the way, in nanoseconds. */
record Refusal(Kind kind, String reason, long left) {
    static final Refusal CLOSED = busy("these Locks were closed");
    static final Refusal EXITING = busy("the JVM is exiting");
    static final Refusal CANCELLED = busy("the caller has given up");

    enum Kind {
        TIMEOUT,
        BUSY,
        MISCONFIGURED,
        UNKNOWN,
        INVALID
    }

    static Refusal timeout(long left) {
        String reason = "held by somebody else";
        if (left > 0) {
            reason += ", whose lease runs for another " + Clock.ceilMillis(left) / 1000.0 + " s";
        }
        return new Refusal(Kind.TIMEOUT, reason, left);
    }

    static Refusal busy(String reason) {
        return new Refusal(Kind.BUSY, reason, 0);
    }

    static Refusal misconfigured(String reason) {
        return new Refusal(Kind.MISCONFIGURED, reason, 0);
    }

    static Refusal unknown(long left) {
        return new Refusal(Kind.UNKNOWN, "", left);
    }

    static Refusal invalid(String reason) {
        return new Refusal(Kind.INVALID, reason, 0);
    }

    /** Only a failure to reach the servers has a cause. {@code cause} may be null. */
    LockException toException(String key, Throwable cause) {
        return switch (kind) {
            case TIMEOUT -> new LockException.Timeout(key, reason, Duration.ofNanos(left));
            case BUSY -> new LockException.Busy(key + ": " + reason).causedBy(this == CLOSED ? null : cause);
            case MISCONFIGURED -> new LockException.Misconfigured(key + ": " + reason).causedBy(cause);
            case UNKNOWN -> new LockException.Unknown(key, Duration.ofNanos(left)).causedBy(cause);
            case INVALID -> new LockException.Invalid(key + ": " + reason);
        };
    }
}
