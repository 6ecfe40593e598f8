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
        final long giveUpAt;
        /** The last session that it was sent on. */
        Session session;
        boolean inFlight;
        /** An earlier attempt may have taken effect. */
        boolean unanswered;
        long sendAt;

        Release(Grant grant, Listener listener, long giveUpAt) {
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
        add(new Release(grant, listener, now + PATIENCE), now);
    }

    /**
     * Gives back a grant that no caller has got, or recalls an acquire. It goes on until the grant would have ended.
     * It replaces an earlier recall of that owner, which may have overtaken its acquire.
     */
    void takeBack(byte[] key, long owner, long token, long grantEnds, long now, Listener listener) {
        add(new Release(new Grant(key, owner, token, "", 0, 0), listener, Math.max(grantEnds, now + PATIENCE)), now);
    }

    /** Takes an R or N. Whichever attempt it answers, owner and token say which grant it is about. */
    void handleAnswer(Wire.Reply reply, long now) {
        Release release = byOwner.get(reply.owner());
        if (release == null || release.grant.token() != reply.token()) {
            return;
        }
        // Before its deadline, only an earlier attempt can have ended the grant.
        boolean doneBefore = release.unanswered && now < release.grant.deadline()
                && release.grant.domain().equals(router.domain());
        finish(release, reply.op() == 'R' || doneBefore ? Outcome.RELEASED : Outcome.NOT_HELD, now);
    }

    /** Takes a B or an E. Only B says that the attempt had no effect. */
    void handleRefusal(Session session, Wire.Reply reply, long now) {
        Release release = byOwner.get(reply.owner());
        if (release == null || release.session != session || !release.inFlight) {
            return;
        }
        release.inFlight = false;
        release.unanswered |= reply.op() != 'B';
        release.sendAt = now + Math.max(PAUSE_AFTER_REFUSAL, reply.millis() * Clock.MILLISECOND);
        alarm.ringBy(now);
    }

    void sweep(long now) {
        for (Release release : List.copyOf(byOwner.values())) {
            if (alarm.isDue(release.giveUpAt, now)) {
                finish(release, Outcome.UNCONFIRMED, now);
            } else if (release.session == null || !release.session.serves() || alarm.isDue(release.sendAt, now)) {
                send(release, now);
            }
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
        release.unanswered |= release.inFlight;
        release.inFlight = true;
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
