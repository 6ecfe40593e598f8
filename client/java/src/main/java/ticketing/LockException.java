package ticketing;

import java.time.Duration;

/** The lock was not taken, or it was not held until its release. */
@SuppressWarnings("serial")
public abstract sealed class LockException extends RuntimeException {
    /** The rest of the lease that stands in the way. */
    private final Duration left;

    private LockException(String message, Duration left) {
        super(Quoting.escape(message)); // A message may hold a key, or the words of a server.
        this.left = left;
    }

    /** {@return the rest of the holder's lease, or zero if it is unknown} A lead may be extended beyond it. */
    public Duration left() {
        return left;
    }

    /** Sets the cause, unless it is null, and returns this exception. */
    LockException causedBy(Throwable cause) {
        if (cause != null) {
            initCause(cause);
        }
        return this;
    }

    /** Another caller held the lock for all of the wait. The message says if that caller uses the same client. */
    public static final class Timeout extends LockException {
        Timeout(String key, String reason, Duration left) {
            super(key + ": " + reason, left);
        }
    }

    /** Not granted: no server, no leader, or a limit. The message says why. */
    public static sealed class Busy extends LockException {
        Busy(String message) {
            super(message, Duration.ZERO);
        }
    }

    /** Not granted, and asking again will not help: a wrong secret, certificate or setting. */
    public static final class Misconfigured extends Busy {
        Misconfigured(String message) {
            super(message);
        }
    }

    /** Perhaps granted, and the answer was lost or came too late. Stay out, and ask again after {@link #left()}. */
    public static final class Unknown extends LockException {
        Unknown(String key, Duration left) {
            super(key + ": perhaps granted, and the answer was lost; ask again after " + left.toMillis() + " ms", left);
        }

        Unknown(String key) {
            super(key + ": the lease ended before the work could start; ask again", Duration.ZERO);
        }

        Unknown(String message, Unknown last) {
            super(message, last.left());
        }
    }

    /** The key, the wait or the lease is not allowed. */
    public static final class Invalid extends LockException {
        Invalid(String message) {
            super(message, Duration.ZERO);
        }
    }

    /** The lease ended, or the lock was released by force. Somebody else may have been at work at the same time. */
    public static final class NotHeld extends LockException {
        NotHeld(String key, String reason) {
            super(key + ": " + reason, Duration.ZERO);
        }
    }

    /** No server has confirmed the release. The lock ends with its lease at the latest. */
    public static final class Unconfirmed extends LockException {
        Unconfirmed(String key) {
            this(key, "the release is not confirmed; the lease ends the lock");
        }

        Unconfirmed(String key, String reason) {
            super(key + ": " + reason, Duration.ZERO);
        }
    }
}
