package ticketing;

import java.util.random.RandomGenerator;

/** Decides when an acquire or an extension may be sent again after an attempt has failed. */
final class Pauses {
    private static final long MIN_PAUSE = 50 * Clock.MILLISECOND;
    private static final long MAX_PAUSE = Clock.SECOND;

    /** Why the last attempt failed; null before the first failure. */
    private String failure;
    /** The address of the node that refused it, or null. */
    private String refuser;
    /** When that node may be asked again, and when another one may. */
    private long askAgainAt;
    private long askElsewhereAt;
    private long nextPause = MIN_PAUSE;

    String failure() {
        return failure;
    }

    String refuser() {
        return refuser;
    }

    /** Returns when the next attempt may be sent on a session. */
    long dueAt(Session session) {
        return session.address.equals(refuser) ? askAgainAt : askElsewhereAt;
    }

    /** Notes the B of a node. {@code until} is when the request is given up. */
    void refused(Session session, Wire.Reply reply, long until, RandomGenerator random, long now) {
        long hint = reply.millis() * Clock.MILLISECOND;
        long pause = Math.max(hint, MIN_PAUSE);
        if (hint == 0) {
            pause = nextPause;
            nextPause = Math.min(2 * pause, MAX_PAUSE);
        }
        failed(session.address + " says: " + reply.reason(), now);
        refuser = session.address;
        // Clients that were refused together do not come back together. None comes sooner than it was told.
        long spread = Math.min(Math.min(pause, MAX_PAUSE), until - now - pause);
        askAgainAt = now + pause + random.nextLong(Math.max(1, spread / 2));
    }

    /** Notes a failure after which any node may be asked. */
    void failed(String why, long now) {
        // Two nodes that both refuse must not be asked in turn without a pause.
        askElsewhereAt = failure == null ? now : Math.max(now, askElsewhereAt + MIN_PAUSE);
        failure = why;
        refuser = null;
    }
}
