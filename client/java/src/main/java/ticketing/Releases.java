package ticketing;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;

/** Sends each release or recall until a server answers it, or its time is over. */
final class Releases {
    /** A holder's release is given up after this time. */
    static final long PATIENCE = 5 * Clock.SECOND;

    private static final long RESEND_AFTER = Clock.SECOND;
    private static final long PAUSE_AFTER_REFUSAL = 100 * Clock.MILLISECOND;
    /**
     * How long N to the first attempt waits for an R on another connection. A server that stood still reads all its
     * connections at once, and may carry out a later attempt before the first.
     */
    private static final long OVERTAKE_PATIENCE = 250 * Clock.MILLISECOND;

    private final Router router;
    private final Alarm alarm;
    private final Queue<Runnable> answers;
    private final Map<Long, Release> byOwner = new LinkedHashMap<>();

    interface Listener {
        void released(Outcome outcome, long now);
    }

    private static final class Release {
        final Grant grant;
        final Listener listener;
        /** Somebody has worked under the grant, and must learn whether it was taken away. */
        final boolean forHolder;
        final ReleaseAttempts attempts = new ReleaseAttempts();
        long giveUpAt;
        /** The last session that it was sent on. */
        Session session;
        long sendAt;

        Release(Grant grant, Listener listener, boolean forHolder, long giveUpAt) {
            this.forHolder = forHolder;
            this.grant = grant;
            this.listener = listener;
            this.giveUpAt = giveUpAt;
        }
    }

    Releases(Router router, Alarm alarm, Queue<Runnable> answers) {
        this.router = router;
        this.alarm = alarm;
        this.answers = answers;
    }

    int size() {
        return byOwner.size();
    }

    /** Releases a grant for its holder. */
    void start(Grant grant, long now, Listener listener) {
        add(new Release(grant, listener, true, now + PATIENCE), now);
    }

    /** Sends the release of an expired grant once, so that the server can report it. Nobody waits for the answer. */
    void sendLate(Grant grant, long now) {
        Session session = router.releaseRoute(grant.owner(), null);
        if (session != null) {
            Wire.putRelease(session.nextFrame(now), grant.key(), grant.owner(), grant.token());
        }
    }

    /**
     * Gives back a grant that no caller has got, or recalls an acquire. It goes on until the grant would have ended.
     * It replaces an earlier recall of that owner, which may have overtaken its acquire.
     */
    void takeBack(byte[] key, long owner, long token, long grantEnds, long now, Listener listener) {
        Grant grant = new Grant(key, owner, token, "", 0, 0, false);
        add(new Release(grant, listener, false, Math.max(grantEnds, now + PATIENCE)), now);
    }

    /** Takes an R or N. Whichever attempt it answers, owner and token say which grant it is about. */
    void handleAnswer(Session session, Wire.Reply reply, long now) {
        Release release = byOwner.get(reply.owner());
        if (release == null || release.grant.token() != reply.token()) {
            return;
        }
        if (reply.op() == 'R' || !release.forHolder) {
            finish(release, reply.op() == 'R' ? Outcome.RELEASED : Outcome.NOT_HELD, now);
            return;
        }
        Grant grant = release.grant;
        release.attempts.notHeld(session, now < grant.deadline() && grant.domain().equals(router.domain()));
        if (!release.attempts.isExcusable()) {
            release.giveUpAt = Math.min(release.giveUpAt, now + OVERTAKE_PATIENCE);
        }
        maybeConclude(release, now);
    }

    /** Takes a B or an E. If it answers the latest attempt, the next one follows after a pause. */
    void handleRefusal(Session session, Wire.Reply reply, long now) {
        Release release = byOwner.get(reply.owner());
        if (release == null || !release.attempts.isOpenOn(session)) {
            return;
        }
        release.attempts.refused(session, reply.op() == 'B');
        if (release.attempts.isGone()) {
            maybeConclude(release, now);
        } else if (release.session == session && !release.attempts.isOpenOn(session)) {
            release.sendAt = now + Math.max(PAUSE_AFTER_REFUSAL, reply.millis() * Clock.MILLISECOND);
            alarm.ringBy(now);
        }
    }

    void sweep(long now) {
        for (Release release : List.copyOf(byOwner.values())) {
            if (release.attempts.isGone()) {
                maybeConclude(release, now);
                continue;
            }
            if (alarm.isDue(release.giveUpAt, now)) {
                finish(release, Outcome.UNCONFIRMED, now);
            } else if (release.session == null || !release.session.serves() || alarm.isDue(release.sendAt, now)) {
                send(release, now);
            }
        }
    }

    /** Ends a release that was answered N, unless it is worth waiting for the answers to its other attempts. */
    private void maybeConclude(Release release, long now) {
        Outcome outcome = release.attempts.conclude(now >= release.giveUpAt);
        if (outcome != null) {
            finish(release, outcome, now);
        } else {
            alarm.ringBy(release.giveUpAt);
        }
    }

    private void add(Release release, long now) {
        byOwner.put(release.grant.owner(), release);
        alarm.ringBy(release.giveUpAt);
        send(release, now);
    }

    /** Without a route it does nothing. Each change of the routes brings a sweep. */
    private void send(Release release, long now) {
        Grant grant = release.grant;
        Session session = router.releaseRoute(grant.owner(), release.session);
        if (session == null) {
            return;
        }
        release.attempts.sent(session);
        release.session = session;
        release.sendAt = now + RESEND_AFTER;
        alarm.ringBy(release.sendAt);
        Wire.putRelease(session.nextFrame(now), grant.key(), grant.owner(), grant.token());
    }

    private void finish(Release release, Outcome outcome, long now) {
        byOwner.remove(release.grant.owner());
        answers.add(() -> release.listener.released(outcome, now));
    }
}
