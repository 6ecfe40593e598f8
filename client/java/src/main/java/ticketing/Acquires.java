package ticketing;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.random.RandomGenerator;

/**
 * Takes each call through its attempts, until it is granted or its wait is over.
 *
 * <p>A call is either parked, or has one attempt in flight. Each attempt has a new owner, and is sent once. An attempt
 * whose answer is lost is recalled before the next one is made.
 *
 * <p>The call of a lead also goes on after a timeout that comes before the end of its wait.
 */
final class Acquires {
    /** For how long a call with wait 0 looks for a node that serves. */
    static final long TRY_FOR = Clock.SECOND;
    /** How long after the end of its wait an attempt may stay unanswered. */
    static final long REPLY_PATIENCE = 10 * Clock.SECOND;

    /** The margin of a deadline grows with the wait. After a much longer one, nothing is left of a short lease. */
    private static final long MAX_LEAD_WAIT = 600 * Clock.SECOND;
    /** The least time between two attempts of a lead. */
    private static final long LEAD_GAP = 100 * Clock.MILLISECOND;
    /** How long a withdrawn attempt may stay unanswered before it is recalled on another connection. */
    private static final long WITHDRAWAL_PATIENCE = Clock.SECOND;
    /** How long a server may still grant an attempt after its client has gone. */
    private static final long ORPHAN_WAIT = 20 * Clock.SECOND;

    private final Router router;
    private final Releases releases;
    private final Alarm alarm;
    private final Queue<Runnable> answers;
    private final Owners owners;
    private final RandomGenerator random;
    private final Set<Call> parked = new TreeSet<>(Comparator.comparingLong(call -> call.number));
    private final Map<String, Integer> parkedPerKey = new HashMap<>();
    private long lastNumber;

    /** Gets the one answer to a call. */
    interface Caller {
        void granted(Grant grant, long now);

        void refused(Refusal refusal, long now);
    }

    /** One acquire of a caller, over all its attempts. */
    static final class Call {
        private final Caller caller;
        private final Terms terms;
        private final String key;
        private final byte[] keyBytes;
        /** Its wait is not 0. So it tells its age, and does not overtake earlier calls for its key. */
        private final boolean waits;
        private final Pauses pauses = new Pauses();

        private long number;
        private long began;
        private long waitUntil;
        /** A lead makes no attempt before this moment. */
        private long notBefore;
        private Attempt attempt;
        /** The last attempt, while it may hold the key. */
        private Attempt lost;
        /** The timeout that has answered the last attempt before the end of the wait, or null. */
        private Refusal earlyTimeout;

        Call(Caller caller, Terms terms) {
            this.caller = caller;
            this.terms = terms;
            this.key = terms.key();
            this.keyBytes = key.getBytes(StandardCharsets.UTF_8);
            this.waits = !terms.maxWait().isZero();
        }

        /** Reports whether it is a lead that asks again after an attempt whose own wait has ended. */
        private boolean waitsOn(long now) {
            return terms.lead() && waits && now < waitUntil;
        }
    }

    /** One acquire on the wire. */
    static final class Attempt {
        private final Session session;
        private final byte[] key;
        private final long owner;
        private final long sentAt;
        private final long waitEnds;
        private final long lease;
        /** Null once it is withdrawn: then a grant is given back. */
        private Call call;
        private long recallAt = Clock.NEVER;

        private Attempt(Call call, Session session, long owner, long waitMillis, long leaseMillis, long now) {
            this.call = call;
            this.session = session;
            this.key = call.keyBytes;
            this.owner = owner;
            this.sentAt = now;
            this.waitEnds = now + waitMillis * Clock.MILLISECOND;
            this.lease = leaseMillis * Clock.MILLISECOND;
        }

        /** Returns for how long after now a grant of this attempt may stand. */
        private long mayStand(long now) {
            return Math.min(Math.max(0, waitEnds - now), ORPHAN_WAIT) + lease + lease / 100 + Grant.MARGIN;
        }
    }

    /** Callers are told through {@code answers}, so that none of them runs in the middle of a step. */
    Acquires(Router router, Releases releases, Alarm alarm, Queue<Runnable> answers, Owners owners,
            RandomGenerator random) {
        this.router = router;
        this.releases = releases;
        this.alarm = alarm;
        this.answers = answers;
        this.owners = owners;
        this.random = random;
    }

    void start(Call call, long now) {
        call.number = ++lastNumber;
        call.began = now;
        if (call.terms.forever()) {
            call.waitUntil = Clock.NEVER;
        } else {
            call.waitUntil = now + (call.waits ? call.terms.waitMillis() * Clock.MILLISECOND : TRY_FOR);
        }
        Session session = router.acquireRoute(null, call.terms.defaultLease());
        if (session != null && !session.isFull() && !parkedPerKey.containsKey(call.key)) {
            send(call, session, now);
        } else {
            park(call, now);
        }
    }

    /** Continues a call whose last attempt has come to nothing. It keeps its age, and fails if its wait is over. */
    void askAgain(Call call, String failure, long now) {
        call.pauses.failed(failure, now);
        park(call, now);
    }

    /** Ends a call without an answer. An answer that is decided already still comes. */
    void cancel(Call call, long now) {
        unpark(call);
        if (call.attempt != null) {
            withdraw(call.attempt, now);
        }
    }

    /** Takes the A, T, B or E that answers an attempt. */
    void handleReply(Attempt attempt, Wire.Reply reply, long now) {
        if (attempt.session.isFull()) {
            alarm.ringBy(now);
        }
        attempt.session.attempts.remove(attempt.owner);
        Call call = attempt.call;
        if (call != null) {
            call.attempt = null;
        }
        long millis = reply.millis() * Clock.MILLISECOND;
        if (reply.op() == 'A') {
            handleGrant(attempt, reply.token(), millis, now);
        } else if (reply.op() == 'E' && !reply.isInvalid()) {
            lose(attempt, Wire.RECALL, attempt.session.address + " says: " + reply.reason(), now);
        } else if (call == null) {
            return;
        } else if (reply.op() == 'T' && call.waitsOn(now)) {
            call.earlyTimeout = Refusal.timeout(millis);
            askAgain(call, "the key was held", now);
        } else if (reply.op() == 'T') {
            refuse(call, Refusal.timeout(millis), now);
        } else if (reply.op() == 'B') {
            call.pauses.refused(attempt.session, reply, call.waitUntil, random, now);
            park(call, now);
        } else {
            refuse(call, Refusal.invalid("the server says: " + reply.reason()), now);
        }
    }

    /** Recalls the attempts of a session that has ended. */
    void loseAll(Session session, long now) {
        List<Attempt> attempts = new ArrayList<>(session.attempts.values());
        attempts.sort(Comparator.comparingLong(attempt -> attempt.sentAt));
        for (Attempt attempt : attempts) {
            lose(attempt, Wire.RECALL, "the answer of " + session.address + " was lost", now);
        }
    }

    void sweep(long now) {
        for (Session session : router.sessions()) {
            for (Attempt attempt : session.attempts.values()) {
                sweepAttempt(attempt, now);
            }
        }
        Set<String> waitingKeys = new HashSet<>();
        for (Call call : List.copyOf(parked)) {
            if (advance(call, call.waits && waitingKeys.contains(call.key), now)) {
                unpark(call);
            } else if (call.waits) {
                waitingKeys.add(call.key);
            }
        }
    }

    private void send(Call call, Session session, long now) {
        boolean lead = call.terms.lead();
        long wait = lead ? Math.min(call.waitUntil - now, MAX_LEAD_WAIT) : call.waitUntil - now;
        long waitMillis = call.waits ? Math.max(Clock.ceilMillis(wait), 1) : 0;
        long leaseMillis = call.terms.leaseMillis(session.longestLeaseMillis());
        long age = (now - call.began) / Clock.MILLISECOND;
        Attempt attempt = new Attempt(call, session, owners.draw(now), waitMillis, leaseMillis, now);
        call.attempt = attempt;
        call.earlyTimeout = null;
        session.attempts.put(attempt.owner, attempt);
        if (lead) {
            call.notBefore = now + LEAD_GAP;
            age = Math.min(age, Wire.MAX_LEAD_AGE_MILLIS);
            Wire.putLead(session.nextFrame(now), attempt.key, attempt.owner, waitMillis, leaseMillis, age);
        } else {
            age = call.waits ? Math.min(age, Wire.MAX_WAIT_MILLIS) : 0;
            Wire.putAcquire(session.nextFrame(now), attempt.key, attempt.owner, waitMillis, leaseMillis, age);
        }
        alarm.ringBy(attempt.waitEnds + REPLY_PATIENCE);
    }

    private void handleGrant(Attempt attempt, long token, long waited, long now) {
        Call call = attempt.call;
        boolean isShort = call != null && call.terms.lead() && waited >= Wire.STANDBY_AFTER_MILLIS * Clock.MILLISECOND;
        long lease = isShort ? Wire.MIN_LEAD_LEASE_MILLIS * Clock.MILLISECOND : attempt.lease;
        long deadline = Grant.deadline(attempt.sentAt, now, waited, lease);
        if (call == null || now >= deadline && !isShort) { // The extension of a short grant shows whether it stands.
            lose(attempt, token, "the grant came too late to be used, and was given back", now);
            return;
        }
        Grant grant = new Grant(attempt.key, attempt.owner, token, router.domain(), attempt.lease, deadline, isShort);
        answers.add(() -> call.caller.granted(grant, now));
    }

    /** Gives back what an attempt may hold. Its call asks again after the answer, or when a grant would be over. */
    private void lose(Attempt attempt, long token, String why, long now) {
        Call call = attempt.call;
        releases.takeBack(attempt.key, attempt.owner, token, now + attempt.mayStand(now), now, (outcome, at) -> {
            if (call != null) {
                call.lost = null;
                alarm.ringBy(at);
            }
        });
        if (call != null) {
            call.attempt = null;
            call.lost = attempt;
            askAgain(call, why, now);
        }
    }

    /** Sends a parked call, or refuses it. Returns false if it stays parked. */
    private boolean advance(Call call, boolean behindAnother, long now) {
        boolean over = alarm.isDue(call.waitUntil, now);
        if (call.lost != null) {
            if (over) {
                refuse(call, Refusal.unknown(call.lost.mayStand(now)), now);
            }
            return over;
        }
        boolean untried = call.pauses.failure() == null;
        Session session = router.acquireRoute(call.pauses.refuser(), call.terms.defaultLease());
        boolean othersAwaitPong = behindAnother && session != null && !session.takesDefaultLeases();
        if (session != null && !session.isFull() && (over ? untried && !othersAwaitPong : !behindAnother)
                && alarm.isDue(Math.max(call.pauses.dueAt(session), call.notBefore), now)) {
            send(call, session, now);
        } else if (session == null && router.isLockedOut()) {
            refuse(call, Refusal.misconfigured(router.obstacles()), now);
        } else if (over && session != null && call.earlyTimeout != null) {
            refuse(call, call.earlyTimeout, now);
        } else if (over && !(untried && router.isStarting(now))) {
            String reason = whyBusy(call, session);
            boolean rejected = router.sessions().isEmpty() && router.rejectedSomewhere();
            refuse(call, rejected ? Refusal.misconfigured(reason) : Refusal.busy(reason), now);
        } else {
            return false;
        }
        return true;
    }

    private String whyBusy(Call call, Session session) {
        String failure = call.pauses.failure();
        if (session == null) {
            return (failure == null ? "not granted: " : failure + "; ") + router.obstacles();
        }
        return failure != null ? failure : "too_many_in_flight on the connection to " + session.address;
    }

    private void sweepAttempt(Attempt attempt, long now) {
        Call call = attempt.call;
        if (call != null) {
            if (alarm.isDue(attempt.waitEnds + REPLY_PATIENCE, now)) {
                withdraw(attempt, now);
                if (call.waitsOn(now)) {
                    askAgain(call, attempt.session.address + " has not answered", now);
                } else {
                    refuse(call, Refusal.unknown(attempt.mayStand(now)), now);
                }
            }
        } else if (alarm.isDue(attempt.recallAt, now) && router.releaseRoute(attempt.owner, null) != null) {
            attempt.recallAt = Clock.NEVER; // Its grant may be stuck on its own connection.
            lose(attempt, Wire.RECALL, "the withdrawal has no answer", now);
        }
    }

    private void withdraw(Attempt attempt, long now) {
        attempt.call.attempt = null;
        attempt.call = null;
        attempt.recallAt = now + WITHDRAWAL_PATIENCE;
        alarm.ringBy(attempt.recallAt);
        Wire.putRelease(attempt.session.nextFrame(now), attempt.key, attempt.owner, Wire.WITHDRAWAL);
    }

    private void refuse(Call call, Refusal refusal, long now) {
        answers.add(() -> call.caller.refused(refusal, now));
    }

    private void park(Call call, long now) {
        parked.add(call);
        parkedPerKey.merge(call.key, 1, Integer::sum);
        alarm.ringBy(now);
    }

    private void unpark(Call call) {
        if (parked.remove(call)) {
            parkedPerKey.computeIfPresent(call.key, (key, count) -> count == 1 ? null : count - 1);
        }
    }
}
