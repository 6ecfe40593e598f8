package ticketing;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.random.RandomGenerator;

/**
 * Sends the extension of a lead until a server decides it, or its time is over.
 *
 * <p>An extension holds nothing of its own. So it is never withdrawn or recalled, it does not count towards a session's
 * requests in flight, and a late answer is ignored.
 */
final class Extensions {
    private final Router router;
    private final Alarm alarm;
    private final Queue<Runnable> answers;
    private final Owners owners;
    private final RandomGenerator random;
    private final Set<Extension> undecided = new LinkedHashSet<>();
    /** Those whose latest attempt has no answer, by the owner of that attempt. */
    private final Map<Long, Extension> byOwner = new HashMap<>();

    /** Gets the one answer to an extension. */
    interface Listener {
        /** Takes the same grant with its new lease and deadline. */
        void extended(Grant grant, long now);

        void notExtended(String reason, long now);
    }

    /** One extension, over all its attempts. */
    static final class Extension {
        private final Listener listener;
        private final Grant grant;
        private final Terms terms;
        private final long giveUpAt;
        private final Pauses pauses = new Pauses();

        /** The session of the attempt that is under way, or null. The other fields describe that attempt. */
        private Session session;
        private long owner;
        private long sentAt;
        private long lease;

        private Extension(Listener listener, Grant grant, Terms terms, long giveUpAt) {
            this.listener = listener;
            this.grant = grant;
            this.terms = terms;
            this.giveUpAt = giveUpAt;
        }

        /** Returns why the last attempt has failed, or null. */
        String lastFailure() {
            return pauses.failure();
        }
    }

    Extensions(Router router, Alarm alarm, Queue<Runnable> answers, Owners owners, RandomGenerator random) {
        this.router = router;
        this.alarm = alarm;
        this.answers = answers;
        this.owners = owners;
        this.random = random;
    }

    /** The first attempt is made even after giveUpAt, because the server may still hold a standby's grant. */
    Extension start(Listener listener, Grant grant, Terms terms, long giveUpAt, long now) {
        Extension extension = new Extension(listener, grant, terms, giveUpAt);
        undecided.add(extension);
        alarm.ringBy(giveUpAt);
        maybeSend(extension, now);
        return extension;
    }

    /** Ends an extension without an answer. An answer that is decided already still comes. */
    void cancel(Extension extension) {
        undecided.remove(extension);
        forgetAttempt(extension);
    }

    /** Takes an A, T, B or E. Returns whether it answers an extension. */
    boolean handleReply(Session session, Wire.Reply reply, long now) {
        Extension extension = byOwner.get(reply.owner());
        if (extension == null || extension.session != session) {
            return false;
        }
        forgetAttempt(extension);
        Grant grant = extension.grant;
        if (reply.op() == 'A' && reply.token() == grant.token()) {
            cancel(extension);
            Grant extended = grant.extended(extension.sentAt, extension.lease);
            answers.add(() -> extension.listener.extended(extended, now));
        } else if (reply.op() == 'A' || reply.op() == 'T') {
            fail(extension, Claim.TAKEN_AWAY, now);
        } else if (reply.op() == 'B') {
            extension.pauses.refused(session, reply, extension.giveUpAt, random, now);
        } else if (reply.code() == Wire.INDETERMINATE) {
            extension.pauses.failed(session.address + " says: " + reply.reason(), now);
        } else {
            fail(extension, "the server says: " + reply.reason(), now);
        }
        alarm.ringBy(now);
        return true;
    }

    void sweep(long now) {
        for (Extension extension : List.copyOf(undecided)) {
            Session session = extension.session;
            if (session != null) {
                if (session.endReason() == null && !alarm.isDue(extension.sentAt + Acquires.REPLY_PATIENCE, now)) {
                    continue;
                }
                forgetAttempt(extension);
                extension.pauses.failed("the answer of " + session.address + " was lost", now);
            }
            if (alarm.isDue(extension.giveUpAt, now)) {
                fail(extension, Claim.NOT_EXTENDED, now);
            } else {
                maybeSend(extension, now);
            }
        }
    }

    /** Without a route it does nothing. Each change of the routes brings a sweep. */
    private void maybeSend(Extension extension, long now) {
        Session session = router.acquireRoute(extension.pauses.refuser(), extension.terms.defaultLease());
        if (session == null || !alarm.isDue(extension.pauses.dueAt(session), now)) {
            return;
        }
        long leaseMillis = extension.terms.leaseMillis(session.longestLeaseMillis());
        extension.session = session;
        extension.owner = owners.draw(now);
        extension.sentAt = now;
        extension.lease = leaseMillis * Clock.MILLISECOND;
        byOwner.put(extension.owner, extension);
        Grant grant = extension.grant;
        Wire.putExtend(session.nextFrame(now), grant.key(), extension.owner, leaseMillis, grant.owner());
        alarm.ringBy(now + Acquires.REPLY_PATIENCE);
    }

    private void forgetAttempt(Extension extension) {
        byOwner.remove(extension.owner);
        extension.session = null;
    }

    private void fail(Extension extension, String reason, long now) {
        cancel(extension);
        answers.add(() -> extension.listener.notExtended(reason, now));
    }
}
