#include "broker.h"

/* A sweep that is so late shows that the process stood still. The servers then get as long to be heard. */
static const double stall = 1;

/* How long callers wait for a serving node before that is logged. No failover takes so long. */
static const double quiet_outage = 15;

static void take_features(struct connection *connection, uint64_t features) {
    connection->offers_nodes = (features & FEATURE_NODES) != 0;
    if (!connection->serves) return; /* A node that is still joining may not know the longest lease. */
    uint32_t longest = (uint32_t)(features >> 32);
    connection->longest_lease_millis = longest ? longest : MAX_LEASE * 1000;
}

/* Returns false if the connection cannot be trusted any more. */
static bool handle_reply(struct broker *broker, struct connection *connection, const struct reply *reply,
                         struct failure *failure, double now) {
    unsigned operation = reply->operation;
    if (operation == OP_PONG && reply->owner == FEATURES_OWNER) {
        take_features(connection, reply->token);
        broker_wake_by(broker, now);
    } else if (operation == OP_MOVED) {
        router_moved(&broker->router, connection, reply->text, reply->token, now);
        broker_wake_by(broker, now);
    } else if (operation == OP_NODE) {
        router_learn(&broker->router, connection, reply->code, reply->text, reply->token);
        broker_wake_by(broker, now);
    } else if (operation == OP_RELEASED || operation == OP_NOT_HELD || operation == OP_NOTED) {
        release_answered(broker, connection, reply, now);
    } else if (operation == OP_ERROR && reply->owner == 0) {
        return set_failure(failure, false, "the server says: %.*s", (int)reply->text.size, reply->text.bytes);
    } else if (operation != OP_PONG) {
        struct acquire *acquire = table_find(&broker->in_flight, reply->owner);
        if (acquire && acquire->connection == connection)
            acquire_answered(broker, acquire, reply, now);
        else if (operation == OP_BUSY || operation == OP_ERROR)
            release_answered(broker, connection, reply, now);
    }
    return true;
}

INTERNAL void broker_received(struct broker *broker, struct connection *connection, double now) {
    connection->read_at = now;
    struct span rest = buffer_span(&connection->input);
    struct failure failure;
    bool is_sound = true;
    while (is_sound) {
        struct reply reply;
        enum decoded decoded = decode_reply(&rest, &reply);
        if (decoded == INCOMPLETE) break;
        if (decoded == MALFORMED)
            is_sound = set_failure(&failure, false, "the server sends a malformed reply");
        else
            is_sound = handle_reply(broker, connection, &reply, &failure, now);
    }
    buffer_consume(&connection->input, connection->input.size - rest.size);
    if (!is_sound) {
        router_failed(&broker->router, connection, &failure, now);
        broker_wake_by(broker, now);
    }
    if (broker->lacks_room) park(broker, now);
}

/* An acquire that has just been settled still counts, because a standby asks again at once. */
static bool has_waiting_caller(const struct broker *broker) {
    EACH (struct acquire, acquire, &broker->acquires, node) {
        if (acquire->listener && acquire->operation != OP_EXTEND) return true;
    }
    return false;
}

/* Logs once in each outage that callers have been waiting for a serving node. */
static void maybe_warn_of_outage(struct broker *broker, double now) {
    const struct router *router = &broker->router;
    bool serves = router->routes > 0 && !router->two_domains;
    if (serves) broker->warned_of_outage = false;
    if (serves || broker->warned_of_outage || router->warned_of_refusal || !has_waiting_caller(broker)) {
        broker->warn_at = 0;
        return;
    }
    if (broker->warn_at == 0) broker->warn_at = now + quiet_outage;
    if (now < broker->warn_at) {
        broker_wake_by(broker, broker->warn_at);
        return;
    }
    broker->warned_of_outage = true;
    char obstacles[MESSAGE_BYTES] = "";
    router_append_obstacles(router, obstacles);
    char line[MESSAGE_BYTES] = "still waiting, but no server that grants locks is reachable";
    append_part(line, sizeof line, ": ", obstacles);
    router->surroundings.log(router->surroundings.context, true, line);
}

static void sweep(struct broker *broker, double now) {
    struct router *router = &broker->router;
    if (now > broker->wake_at + stall) router->reprieve_until = now + stall;
    router->holds_until = 0;
    EACH (struct listener, listener, &broker->listeners, node)
        router->holds_until = max_of(router->holds_until, listener->holds_until);

    broker->wake_at = router_advance(router, now);
    watch_acquires(broker, now);
    advance_releases(broker, now);
    unpark(broker, now);
    EACH (struct listener, listener, &broker->listeners, node) broker_wake_by(broker, listener->tick(listener, now));
    maybe_warn_of_outage(broker, now);
}

static void tell_acquire(struct broker *broker, struct acquire *acquire, double now) {
    if (acquire->listener)
        acquire->listener->acquire_settled(acquire->listener, acquire, now);
    else if (acquire->result.outcome == TICKETING_GRANTED && acquire->operation != OP_EXTEND)
        broker_release(broker, &acquire->grant, NULL, now);
    acquire->listener = NULL;
    list_remove(&broker->settled_acquires, &acquire->news);
    maybe_free_acquire(broker, acquire);
}

static void tell_release(struct broker *broker, struct release *release, double now) {
    list_remove(&broker->settled_releases, &release->node);
    if (release->listener)
        release->listener->release_settled(release->listener, release);
    else if (broker->any_parked) /* An acquire may be waiting for this recall. */
        park(broker, now);
    free(release);
}

INTERNAL void broker_advance(struct broker *broker, double now) {
    for (;;) {
        if (broker->settled_releases.first)
            tell_release(broker, broker->settled_releases.first->item, now);
        else if (broker->settled_acquires.first)
            tell_acquire(broker, broker->settled_acquires.first->item, now);
        else if (now >= broker->wake_at)
            sweep(broker, now);
        else
            return;
    }
}

INTERNAL bool broker_has_requests(const struct broker *broker) {
    return broker->acquires.first || broker->releases.first;
}

INTERNAL void broker_free(struct broker *broker) {
    EACH (struct acquire, acquire, &broker->acquires, node) {
        free(acquire->result.reason);
        free(acquire);
    }
    EACH (struct release, release, &broker->releases, node) free(release);
    EACH (struct release, release, &broker->settled_releases, node) free(release);
    router_free(&broker->router);
}
