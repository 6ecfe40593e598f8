package ticketing;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Asks the cluster leader to release grants when this process has ended. A grant is left to its lease if the server
 * refuses, does not offer this request, or does not answer in time.
 */
final class ReleasesAtClose {
    private final Router router;
    private final Alarm alarm;
    /** The requests without an answer. */
    private final Map<Long, Request> byOwner = new LinkedHashMap<>();

    private static final class Request {
        final Grant grant;
        final long giveUpAt;
        /** The last session that it was sent on, or null. */
        Session session;

        Request(Grant grant, long giveUpAt) {
            this.grant = grant;
            this.giveUpAt = giveUpAt;
        }
    }

    ReleasesAtClose(Router router, Alarm alarm) {
        this.router = router;
        this.alarm = alarm;
    }

    int size() {
        return byOwner.size();
    }

    void start(Grant grant, long now) {
        Request request = new Request(grant, now + Releases.PATIENCE);
        if (advance(request, now)) {
            byOwner.put(grant.owner(), request);
        }
    }

    /** Takes a C, B or E. Returns whether it answers one of these requests. */
    boolean handleReply(Session session, Wire.Reply reply) {
        Request request = byOwner.get(reply.owner());
        return request != null && request.session == session && byOwner.remove(reply.owner(), request);
    }

    void sweep(long now) {
        byOwner.values().removeIf(request -> !advance(request, now));
    }

    /** Sends a request, unless a node that serves has it already. Returns false if the request is given up. */
    private boolean advance(Request request, long now) {
        if (alarm.isDue(request.giveUpAt, now)) {
            return false;
        }
        Session route = router.acquireRoute(null, false);
        if (route == null || route == request.session) {
            return true;
        }
        Grant grant = request.grant;
        Wire.putReleaseAtClose(route.nextFrame(now), grant.key(), grant.owner(), grant.token());
        route.releasesLocks = true;
        request.session = route;
        return true;
    }
}
