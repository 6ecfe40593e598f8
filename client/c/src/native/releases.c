/* Sends releases and recalls until a leader answers them. */
#include "broker.h"

static const double release_time = 5; /* until a holder's release is given up */
static const double resend_after = 1; /* without an answer */
static const double refusal_pause = 0.1;

/* How long "not held" waits for an R on another connection. A server that stood still reads all its connections at
 * once, and may carry out a later attempt before the first. */
static const double overtake_patience = 0.25;

enum { MAX_UNATTENDED = 65536 }; /* Beyond so many releases, the lease ends a grant that nobody wants. */

/* Counts the current attempt among the earlier ones, whose answers may still come. */
static void leave_attempt(struct release *release) {
    if (release->connection) attempts_add(&release->earlier, release->connection);
    release->connection = 0;
}

static void settle_release(struct broker *broker, struct release *release, ticketing_outcome outcome) {
    release->outcome = outcome;
    table_remove(&broker->releases_by_owner, &release->by_owner);
    list_remove(&broker->releases, &release->node);
    broker->release_count--;
    list_append(&broker->settled_releases, &release->node, release);
}

static void send_release(struct broker *broker, struct release *release, double now) {
    const struct acquire *in_flight = table_find(&broker->in_flight, release->grant.owner);
    struct connection *chosen = NULL;
    EACH (struct connection, route, &broker->router.connections, node) {
        /* While an acquire is in flight, its owner names nothing else on that connection. */
        if (!route->is_route || (in_flight && in_flight->connection == route)) continue;
        chosen = route;
        if (route->id != release->connection) break;
    }
    leave_attempt(release);
    release->retry_at = now;
    if (!chosen) return;
    release->retry_at = now + resend_after;
    release->connection = chosen->id;
    chosen->wrote_at = now;
    const struct grant *grant = &release->grant;
    if (release->at_close) {
        append_release_at_close(&chosen->output, grant->key, grant->owner, grant->token);
        chosen->has_notes = true;
    } else {
        append_release(&chosen->output, grant->key, grant->owner, grant->token);
    }
}

static struct release *start_release(struct broker *broker, const struct grant *grant, bool at_close, double give_up_at,
                                     double now) {
    struct release *release = calloc(1, sizeof *release);
    if (!release) return NULL;
    release->grant = *grant;
    release->at_close = at_close;
    release->give_up_at = give_up_at;
    list_append(&broker->releases, &release->node, release);
    table_add(&broker->releases_by_owner, &release->by_owner, grant->owner, release);
    broker->release_count++;
    send_release(broker, release, now);
    broker_wake_by(broker, now + resend_after);
    return release;
}

INTERNAL struct release *broker_release(struct broker *broker, const struct grant *grant, struct listener *listener,
                                        double now) {
    struct release *earlier = table_find(&broker->releases_by_owner, grant->owner);
    if (earlier && earlier->at_close) settle_release(broker, earlier, TICKETING_UNCONFIRMED); /* It is needless now. */
    struct release *release = start_release(broker, grant, false, now + release_time, now);
    if (release) release->listener = listener;
    return release;
}

INTERNAL void broker_release_at_close(struct broker *broker, const struct grant *grant, double now) {
    start_release(broker, grant, true, now + release_time, now);
}

INTERNAL void take_back(struct broker *broker, const struct grant *attempt, uint64_t token, double may_stand,
                        double now) {
    struct release *release = table_find(&broker->releases_by_owner, attempt->owner);
    if (!release && broker->release_count < MAX_UNATTENDED) {
        struct grant grant = *attempt;
        grant.token = token;
        start_release(broker, &grant, false, now + max_of(release_time, may_stand), now);
    } else if (release && token != RECALL_TOKEN) { /* The recall may have overtaken the acquire. */
        release->grant.token = token;
        send_release(broker, release, now);
    }
}

/* Settles a release that was answered N, unless it is worth waiting for the answers to its other attempts. */
static void maybe_conclude(struct broker *broker, struct release *release, double now) {
    const struct attempts *earlier = &release->earlier;
    if (now < release->give_up_at && attempts_any_open(earlier, &broker->router)) {
        broker_wake_by(broker, release->give_up_at);
        return;
    }
    bool any_lost = earlier->count > 0;
    settle_release(broker, release, any_lost && earlier->excusable ? TICKETING_RELEASED : TICKETING_NOT_HELD);
}

static void handle_not_held(struct broker *broker, struct release *release, uint64_t connection, double now) {
    struct attempts *earlier = &release->earlier;
    if (!release->listener || (earlier->count == 0 && !earlier->gone)) {
        settle_release(broker, release, TICKETING_NOT_HELD);
        return;
    }
    leave_attempt(release);
    bool same_domain = memcmp(release->grant.domain, broker->router.domain, DOMAIN_BYTES) == 0;
    attempts_not_held(earlier, connection, same_domain && now < release->grant.deadline);
    if (!earlier->excusable) release->give_up_at = min_of(release->give_up_at, now + overtake_patience);
    maybe_conclude(broker, release, now);
}

/* A B or an E answers the oldest open attempt on its connection. */
static void handle_refused_release(struct broker *broker, struct release *release, uint64_t connection,
                                   const struct reply *reply, double now) {
    bool had_no_effect = reply->operation == OP_BUSY;
    if (attempts_refused(&release->earlier, connection, had_no_effect)) {
        if (release->earlier.gone) maybe_conclude(broker, release, now);
    } else if (release->connection == connection) {
        release->connection = 0;
        release->retry_at = now + max_of(refusal_pause, reply->millis / 1000.0);
        broker_wake_by(broker, release->retry_at);
        if (!had_no_effect) attempts_add(&release->earlier, 0);
    }
}

INTERNAL void release_answered(struct broker *broker, const struct connection *connection, const struct reply *reply,
                               double now) {
    struct release *release = table_find(&broker->releases_by_owner, reply->owner);
    if (!release) return;
    if (reply->operation == OP_BUSY || reply->operation == OP_ERROR)
        handle_refused_release(broker, release, connection->id, reply, now);
    else if (reply->token == release->grant.token && reply->operation == (release->at_close ? OP_NOTED : OP_RELEASED))
        settle_release(broker, release, TICKETING_RELEASED);
    else if (reply->token == release->grant.token && reply->operation == OP_NOT_HELD)
        handle_not_held(broker, release, connection->id, now);
}

static bool has_lost_its_route(const struct router *router, const struct release *release) {
    if (router->routes == 0 || release->connection == 0) return false;
    const struct connection *connection = router_find_open(router, release->connection);
    return !connection || !connection->is_route;
}

INTERNAL void advance_releases(struct broker *broker, double now) {
    EACH (struct release, release, &broker->releases, node) {
        if (release->earlier.gone) {
            maybe_conclude(broker, release, now);
        } else if (now >= release->give_up_at) {
            settle_release(broker, release, TICKETING_UNCONFIRMED);
        } else {
            if (now >= release->retry_at || has_lost_its_route(&broker->router, release))
                send_release(broker, release, now);
            broker_wake_by(broker, release->give_up_at);
            if (release->retry_at > now) broker_wake_by(broker, release->retry_at);
        }
    }
}
