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
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/**
 * Takes each call through its attempts, until it is granted or its wait is over.
 *
 * <p>A call is either parked, or has one attempt in flight. Each attempt has a new owner, and is sent once. An attempt
 * whose answer is lost is recalled before the next one is made.
 */
final class Acquires {
    /** For how long a call with wait 0 looks for a node that serves. */
    static final long TRY_FOR = Clock.SECOND;

    private static final long MIN_PAUSE = 50 * Clock.MILLISECOND;
    private static final long MAX_PAUSE = Clock.SECOND;
    /** How long after the end of its wait an attempt may stay unanswered. */
    private static final long REPLY_PATIENCE = 10 * Clock.SECOND;
    /** How long a withdrawn attempt may stay unanswered before it is recalled on another connection. */
    private static final long WITHDRAWAL_PATIENCE = Clock.SECOND;
    /** How long a server may still grant an attempt after its client has gone. */
    private static final long ORPHAN_WAIT = 20 * Clock.SECOND;

    private final Router router;
    private final Releases releases;
    private final Alarm alarm;
    private final Queue<Runnable> answers;
    private final LongSupplier owners;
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
        /** The lease with which a standby will lead. If it is too long, it is sent, so that it is refused now. */
        long leadLeaseMillis;

        private final Caller caller;
        private final String key;
        private final byte[] keyBytes;
        private final long waitMillis;
        private final long leaseMillis;
        private final boolean defaultLease;
        /** It tells its age, and does not overtake earlier calls for its key. */
        private final boolean keepsPlace;

        private long number;
        private long began;
        private long waitUntil;
        private Attempt attempt;

        /** Why the last attempt failed; null before the first. */
        private String failure;
        /** The address of the node that refused it, or null. */
        private String refuser;
        /** When that node may be asked again, and when another one may. */
        private long askAgainAt;
        private long askElsewhereAt;
        private long pause = MIN_PAUSE;
        /** The last attempt, while it may hold the key. */
        private Attempt lost;

        Call(Caller caller, String key, long waitMillis, long leaseMillis, boolean defaultLease, boolean tellsAge) {
            this.caller = caller;
            this.key = key;
            this.keyBytes = key.getBytes(StandardCharsets.UTF_8);
            this.waitMillis = waitMillis;
            this.leaseMillis = leaseMillis;
            this.defaultLease = defaultLease;
            this.keepsPlace = tellsAge && waitMillis > 0;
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
    Acquires(Router router, Releases releases, Alarm alarm, Queue<Runnable> answers, LongSupplier owners,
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
        call.waitUntil = now + (call.waitMillis == 0 ? TRY_FOR : call.waitMillis * Clock.MILLISECOND);
        Session session = routeFor(call, now);
        if (session != null && !session.isFull() && !parkedPerKey.containsKey(call.key)) {
            send(call, session, now);
        } else {
            park(call, now);
        }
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
        } else if (reply.op() == 'T') {
            refuse(call, Refusal.timeout(millis), now);
        } else if (reply.op() == 'B') {
            retry(call, attempt.session.address + " says: " + reply.reason(), attempt.session.address, millis, now);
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
            if (advance(call, call.keepsPlace && waitingKeys.contains(call.key), now)) {
                unpark(call);
            } else if (call.keepsPlace) {
                waitingKeys.add(call.key);
            }
        }
    }

    /** Returns the session that is to carry a call, or null while the call must wait for one. */
    private Session routeFor(Call call, long now) {
        Session session = router.acquireRoute(call.refuser);
        if (session != null && session.maybeAskLimit(call.leadLeaseMillis, call.began, now)) {
            return null;
        }
        return session;
    }

    private void send(Call call, Session session, long now) {
        long waitMillis = Math.min(Math.max(Clock.ceilMillis(call.waitUntil - now), 1), call.waitMillis);
        long leaseMillis = call.leaseMillis;
        if (call.defaultLease) {
            leaseMillis = Math.min(leaseMillis, session.longestLeaseMillis());
        } else if (call.leadLeaseMillis > session.longestLeaseMillis()) {
            leaseMillis = call.leadLeaseMillis;
        }
        long age = call.keepsPlace && session.readsAge() ? (now - call.began) / Clock.MILLISECOND : 0;
        Attempt attempt = new Attempt(call, session, drawOwner(now), waitMillis, leaseMillis, now);
        call.attempt = attempt;
        session.attempts.put(attempt.owner, attempt);
        Wire.putAcquire(session.nextFrame(now), attempt.key, attempt.owner, waitMillis, leaseMillis,
                Math.min(age, Wire.MAX_WAIT_MILLIS));
        alarm.ringBy(attempt.waitEnds + REPLY_PATIENCE);
    }

    /** Clones of one memory snapshot have the same random numbers, so the clock is mixed in. */
    private long drawOwner(long now) {
        long owner = owners.getAsLong() ^ now;
        return owner == 0 || owner == Wire.FEATURES_OWNER ? 1 : owner;
    }

    private void handleGrant(Attempt attempt, long token, long waited, long now) {
        long deadline = Grant.deadline(attempt.sentAt, now, waited, attempt.lease);
        if (attempt.call == null || now >= deadline) {
            lose(attempt, token, "the grant came too late to be used, and was given back", now);
            return;
        }
        Caller caller = attempt.call.caller;
        Grant grant = new Grant(attempt.key, attempt.owner, token, router.domain(), attempt.lease, deadline);
        answers.add(() -> caller.granted(grant, now));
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
            retry(call, why, null, 0, now);
        }
    }

    /** {@code hint} is the pause that the server asks for, or 0. */
    private void retry(Call call, String failure, String refuser, long hint, long now) {
        long pause = Math.max(hint, MIN_PAUSE);
        if (hint == 0) {
            pause = call.pause;
            call.pause = Math.min(2 * pause, MAX_PAUSE);
        }
        // Clients that were refused together do not come back together. None comes sooner than it was told.
        long spread = Math.min(Math.min(pause, MAX_PAUSE), call.waitUntil - now - pause);
        call.askAgainAt = now + pause + random.nextLong(Math.max(1, spread / 2));
        // Two nodes that both refuse must not be asked in turn without a pause.
        call.askElsewhereAt = call.failure == null ? now : Math.max(now, call.askElsewhereAt + MIN_PAUSE);
        call.failure = failure;
        call.refuser = refuser;
        park(call, now);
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
        boolean untried = call.failure == null;
        Session session = routeFor(call, now);
        if (session != null && !session.isFull() && (over ? untried : !behindAnother)
                && alarm.isDue(session.address.equals(call.refuser) ? call.askAgainAt : call.askElsewhereAt, now)) {
            send(call, session, now);
        } else if (session == null && router.isLockedOut()) {
            refuse(call, Refusal.misconfigured(router.obstacles()), now);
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
        if (session == null) {
            return (call.failure == null ? "no server serves" : call.failure) + "; " + router.obstacles();
        }
        return call.failure != null ? call.failure : "too_many_in_flight on the connection to " + session.address;
    }

    private void sweepAttempt(Attempt attempt, long now) {
        Call call = attempt.call;
        if (call != null) {
            if (alarm.isDue(attempt.waitEnds + REPLY_PATIENCE, now)) {
                withdraw(attempt, now);
                refuse(call, Refusal.unknown(attempt.mayStand(now)), now);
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
