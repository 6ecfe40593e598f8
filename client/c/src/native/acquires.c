#include "broker.h"

static const double try_for = 1;      /* how long an acquire with a wait of 0 looks for a serving node */
static const double min_pause = 0.05; /* before a node is asked again */
static const double max_pause = 1;
static const double reply_patience = 10;     /* after the end of the wait */
static const double withdrawal_patience = 1; /* before the acquire is recalled on another connection */
static const double orphan_wait = 20;        /* A server notices within this time that a connection is silent. */
static const double deadline_margin = 0.05;

/* FNV-1a. If two keys collide, one of them merely waits for the other to be sent. */
static uint64_t hash_text(const char *text) {
    uint64_t hash = UINT64_C(14695981039346656037);
    for (; *text; text++) hash = (hash ^ (unsigned char)*text) * UINT64_C(1099511628211);
    return hash ? hash : 1;
}

static uint32_t millis_rounded_up(double seconds) { return (uint32_t)(max_of(seconds, 0) * 1000 + 0.999999); }

/* Returns for how long a grant of an unanswered attempt may stand. */
static double may_stand(const struct acquire *acquire, double now) {
    double waits = min_of(max_of(acquire->began + acquire->wait - now, 0), orphan_wait);
    return waits + acquire->grant.lease_millis / 1000.0 * 1.01 + deadline_margin;
}

/* Returns a moment before which the lease cannot have ended, whatever the server's clock says. */
static double deadline_of_grant(const struct acquire *acquire, uint32_t waited_millis, double now) {
    double waited = min_of(waited_millis / 1000.0, now - acquire->sent_at);
    uint32_t lease_millis = acquire->is_short ? STANDBY_LEASE_MILLIS : acquire->grant.lease_millis;
    return acquire->sent_at + waited * 0.999 + lease_millis / 1000.0 * 0.99 - deadline_margin;
}

/* Reports whether the attempt before may still hold the key. */
static bool is_recalling(const struct broker *broker, const struct acquire *acquire) {
    return acquire->is_recalled && table_find(&broker->releases_by_owner, acquire->grant.owner);
}

static void set_reason(struct acquire *acquire, const char *reason) {
    free(acquire->result.reason);
    acquire->result.reason = reason ? strdup(reason) : NULL;
}

static void settle_acquire(struct broker *broker, struct acquire *acquire, ticketing_outcome outcome,
                           const char *reason) {
    acquire->settled = true;
    acquire->result.outcome = outcome;
    set_reason(acquire, reason);
    broker->unsettled--;
    list_append(&broker->settled_acquires, &acquire->news, acquire);
}

INTERNAL void maybe_free_acquire(struct broker *broker, struct acquire *acquire) {
    if (!acquire->settled || acquire->connection || acquire->news.item) return;
    list_remove(&broker->acquires, &acquire->node);
    free(acquire->result.reason);
    free(acquire);
}

INTERNAL void park(struct broker *broker, double now) {
    broker->any_parked = true;
    broker_wake_by(broker, broker->unsettled < 100 ? now : now + 0.01); /* A sweep looks at all of them. */
}

/* Returns the connection on which an acquire may be sent now, or NULL. */
static struct connection *choose_route(struct broker *broker, const struct acquire *acquire, double now) {
    if (broker->router.two_domains || is_recalling(broker, acquire)) return NULL;
    EACH (struct connection, route, &broker->router.connections, node) {
        if (!route->is_route) continue;
        bool has_refused = acquire->refuser && acquire->refuser == hash_text(route->peer->address.text);
        bool has_room = acquire->operation == OP_EXTEND || route->in_flight < route->welcome.max_in_flight;
        bool knows_lease = !acquire->shortest_lease_millis || route->longest_lease_millis;
        if (now >= (has_refused ? acquire->ask_at : acquire->hop_at) && knows_lease && has_room) return route;
        if (!has_room) broker->lacks_room = true;
    }
    return NULL;
}

/* Clones of one memory snapshot have the same random numbers, so the clock is mixed in. */
static uint64_t draw_owner(const struct router *router, double now) {
    uint64_t owner = router->surroundings.random(router->surroundings.context) ^ (uint64_t)(now * 1e9);
    return owner ? owner : 1;
}

static uint32_t age_of(const struct acquire *acquire, double now) {
    double millis = (acquire->waited + (now - acquire->began)) * 1000;
    if (acquire->operation == OP_LEAD) return (uint32_t)min_of(millis, UINT32_MAX);
    return (uint32_t)min_of(millis, MAX_AGE_MILLIS);
}

static void send_acquire(struct broker *broker, struct acquire *acquire, struct connection *route, double now) {
    struct grant *grant = &acquire->grant;
    if (acquire->shortest_lease_millis) {
        double longest = max_of(route->longest_lease_millis, acquire->shortest_lease_millis);
        grant->lease_millis = (uint32_t)min_of(grant->lease_millis, longest);
    }
    uint32_t wait_millis = 0, age_millis = 0;
    if (acquire->wait > 0) {
        wait_millis = millis_rounded_up(max_of(acquire->wait - (now - acquire->began), 0.001));
        age_millis = age_of(acquire, now);
    }
    if (grant->owner) acquire->hop_at = now + min_pause;
    if (acquire->operation == OP_LEAD) acquire->hop_at = now + LEAD_ASK_EVERY;
    grant->owner = draw_owner(&broker->router, now);
    acquire->is_recalled = false;
    acquire->sent_at = route->wrote_at = now;
    acquire->due_at = now + wait_millis / 1000.0 + reply_patience; /* later than the next ping, which sweeps */
    acquire->connection = route;
    table_add(&broker->in_flight, &acquire->by_owner, grant->owner, acquire);
    if (acquire->operation == OP_EXTEND) {
        append_extend(&route->output, grant->key, grant->owner, grant->lease_millis, acquire->lead_owner);
        return;
    }
    route->in_flight++;
    append_acquire(&route->output, acquire->operation, grant->key, grant->owner, wait_millis, grant->lease_millis,
                   age_millis);
}

static struct acquire *new_acquire(struct listener *listener, const struct terms *terms, double now) {
    struct acquire *acquire = calloc(1, sizeof *acquire);
    if (!acquire) return NULL;
    acquire->listener = listener;
    memcpy(acquire->grant.key, terms->key, strnlen(terms->key, MAX_KEY_BYTES));
    acquire->grant.lease_millis = (uint32_t)millis_of(terms->lease);
    if (terms->default_lease) acquire->shortest_lease_millis = (terms->leads ? MIN_LEAD_LEASE : MIN_LEASE) * 1000;
    acquire->began = now;
    acquire->pause = min_pause;
    return acquire;
}

static void start_acquire(struct broker *broker, struct acquire *acquire, double now) {
    list_append(&broker->acquires, &acquire->node, acquire);
    broker->unsettled++;
    struct connection *route = broker->any_parked ? NULL : choose_route(broker, acquire, now);
    if (route)
        send_acquire(broker, acquire, route, now);
    else
        park(broker, now);
}

INTERNAL struct acquire *broker_acquire(struct broker *broker, struct listener *listener, const struct terms *terms,
                                        double wait, double waited, double now) {
    struct acquire *acquire = new_acquire(listener, terms, now);
    if (!acquire) return NULL;
    acquire->operation = terms->leads ? OP_LEAD : OP_ACQUIRE;
    acquire->wait = wait;
    acquire->waited = waited;
    acquire->give_up_at = now + (wait > 0 ? wait : try_for);
    start_acquire(broker, acquire, now);
    return acquire;
}

/* An extension has no wait, so it stands behind no parked acquire of its key. */
INTERNAL struct acquire *broker_extend(struct broker *broker, struct listener *listener, const struct terms *terms,
                                       uint64_t lead_owner, double give_up_at, double now) {
    struct acquire *extension = new_acquire(listener, terms, now);
    if (!extension) return NULL;
    extension->operation = OP_EXTEND;
    extension->lead_owner = lead_owner;
    extension->give_up_at = give_up_at;
    start_acquire(broker, extension, now);
    return extension;
}

static void leave_flight(struct broker *broker, struct acquire *acquire) {
    table_remove(&broker->in_flight, &acquire->by_owner);
    if (acquire->operation != OP_EXTEND) acquire->connection->in_flight--;
    acquire->connection = NULL;
}

/* Takes back what an attempt may have been granted. An unsettled acquire is sent again after that. */
static void lose_attempt(struct broker *broker, struct acquire *acquire, uint64_t token, const char *reason,
                         double now) {
    acquire->is_recalled = acquire->operation != OP_EXTEND;
    if (acquire->is_recalled) take_back(broker, &acquire->grant, token, may_stand(acquire, now), now);
    acquire->refuser = 0;
    if (!acquire->settled) set_reason(acquire, reason);
    park(broker, now);
}

static void abandon_acquire(struct broker *broker, struct acquire *acquire, ticketing_outcome outcome, double now) {
    settle_acquire(broker, acquire, outcome, NULL);
    if (!acquire->connection) {
        park(broker, now); /* Later acquires of its key may have waited for it. */
        return;
    }
    if (acquire->operation == OP_EXTEND) {
        leave_flight(broker, acquire);
        return;
    }
    append_release(&acquire->connection->output, acquire->grant.key, acquire->grant.owner, WITHDRAWAL_TOKEN);
    acquire->due_at = now + withdrawal_patience;
    broker_wake_by(broker, acquire->due_at);
}

INTERNAL void broker_cancel(struct broker *broker, struct acquire *acquire, double now) {
    acquire->listener = NULL;
    if (!acquire->settled) abandon_acquire(broker, acquire, TICKETING_CANCELLED, now);
}

/* Sets when the same node may be asked again. Clients that were refused together do not return together. */
static void pause_acquire(struct broker *broker, struct acquire *acquire, const char *refuser, uint32_t millis,
                          double now) {
    double pause = millis ? max_of(millis / 1000.0, min_pause) : acquire->pause;
    if (millis == 0) acquire->pause = min_of(2 * acquire->pause, max_pause);
    double room = max_of(0, min_of(min_of(pause, max_pause), acquire->give_up_at - now - pause));
    acquire->ask_at = now + pause + random_fraction(&broker->router) * room / 2;
    if (acquire->operation == OP_LEAD) acquire->ask_at = max_of(acquire->ask_at, acquire->hop_at);
    acquire->refuser = hash_text(refuser);
}

static void handle_grant(struct broker *broker, struct acquire *acquire, const struct reply *reply, double now) {
    bool is_extension = acquire->operation == OP_EXTEND;
    acquire->is_short = acquire->operation == OP_LEAD && reply->millis >= STANDBY_AFTER_MILLIS;
    double deadline = deadline_of_grant(acquire, is_extension ? 0 : reply->millis, now);
    if (!is_extension && (acquire->settled || now >= deadline)) {
        lose_attempt(broker, acquire, reply->token, LATE_GRANT, now);
        return;
    }
    acquire->grant.token = reply->token;
    acquire->grant.deadline = deadline;
    memcpy(acquire->grant.domain, broker->router.domain, DOMAIN_BYTES);
    settle_acquire(broker, acquire, TICKETING_GRANTED, NULL);
}

static void handle_error(struct broker *broker, struct acquire *acquire, const char *address, const struct reply *reply,
                         double now) {
    char reason[MESSAGE_BYTES];
    snprintf(reason, sizeof reason, "%s says: %.*s", address, (int)reply->text.size, reply->text.bytes);
    bool is_final = reply->code >= CODE_INVALID_KEY && reply->code <= CODE_INVALID_OWNER;
    if (acquire->operation == OP_EXTEND) is_final = reply->code != CODE_INDETERMINATE;
    if (!is_final) { /* Nothing is known of an acquire after a new code. */
        lose_attempt(broker, acquire, RECALL_TOKEN, reason, now);
        pause_acquire(broker, acquire, address, 0, now);
    } else if (!acquire->settled) {
        settle_acquire(broker, acquire, TICKETING_INVALID, reason);
    }
}

INTERNAL void acquire_answered(struct broker *broker, struct acquire *acquire, const struct reply *reply, double now) {
    const char *address = acquire->connection->peer->address.text;
    leave_flight(broker, acquire);
    if (reply->operation == OP_GRANTED) {
        handle_grant(broker, acquire, reply, now);
    } else if (reply->operation == OP_ERROR) {
        handle_error(broker, acquire, address, reply, now);
    } else if (!acquire->settled && reply->operation == OP_TIMEOUT) {
        acquire->result.left = reply->millis / 1000.0;
        settle_acquire(broker, acquire, TICKETING_TIMEOUT, NULL);
    } else if (!acquire->settled) {
        char reason[MESSAGE_BYTES], left[32] = "";
        if (reply->code == BUSY_RECOVERING && reply->millis > 0)
            snprintf(left, sizeof left, " (retry after %" PRIu32 " s)", (reply->millis - 1) / 1000 + 1);
        snprintf(reason, sizeof reason, "%s: %s%s", address, busy_reason(reply->code), left);
        set_reason(acquire, reason);
        pause_acquire(broker, acquire, address, reply->millis, now);
        park(broker, now);
    }
    maybe_free_acquire(broker, acquire);
}

static void watch_reply(struct broker *broker, struct acquire *acquire, double now) {
    double due = max_of(acquire->due_at, broker->router.reprieve_until);
    bool has_other_route = broker->router.routes > (acquire->connection->is_route ? 1U : 0U);
    if (now < due) {
        broker_wake_by(broker, due);
    } else if (acquire->operation == OP_EXTEND) {
        leave_flight(broker, acquire);
        lose_attempt(broker, acquire, RECALL_TOKEN, "the server did not answer", now);
    } else if (!acquire->settled) {
        acquire->result.left = may_stand(acquire, now);
        abandon_acquire(broker, acquire, TICKETING_UNKNOWN, now);
    } else if (has_other_route) { /* Its grant may be stuck on this connection. */
        acquire->due_at = NEVER;
        take_back(broker, &acquire->grant, RECALL_TOKEN, may_stand(acquire, now), now);
    }
}

INTERNAL void watch_acquires(struct broker *broker, double now) {
    EACH (struct acquire, acquire, &broker->acquires, node) {
        const struct connection *connection = acquire->connection;
        if (connection && connection->state == CONNECTION_CLOSED) {
            leave_flight(broker, acquire);
            lose_attempt(broker, acquire, RECALL_TOKEN, connection->failure.text, now);
            maybe_free_acquire(broker, acquire);
        } else if (connection) {
            watch_reply(broker, acquire, now);
        }
    }
}

/* Settles a parked acquire whose time is over. */
static void give_up_acquire(struct broker *broker, struct acquire *acquire, double now) {
    const struct router *router = &broker->router;
    if (is_recalling(broker, acquire)) {
        acquire->result.left = may_stand(acquire, now);
        settle_acquire(broker, acquire, TICKETING_UNKNOWN, NULL);
        return;
    }
    char reason[MESSAGE_BYTES] = "";
    if (acquire->result.reason) append_part(reason, sizeof reason, "", acquire->result.reason);
    if (router->routes == 0 || router->two_domains || router_is_connecting(router))
        router_append_obstacles(router, reason);
    acquire->result.misconfigured = router_refused_where_answered(router);
    settle_acquire(broker, acquire, TICKETING_BUSY, *reason ? reason : "too many acquires are under way");
}

static void keep_parked(struct broker *broker, struct acquire *acquire, double give_up_at, double now) {
    broker->any_parked = true;
    broker_wake_by(broker, give_up_at);
    if (acquire->ask_at > now) broker_wake_by(broker, acquire->ask_at);
    if (acquire->hop_at > now) broker_wake_by(broker, acquire->hop_at);
}

/* No acquire overtakes an earlier one for its key. */
INTERNAL void unpark(struct broker *broker, double now) {
    broker->any_parked = broker->lacks_room = false;
    bool connecting = router_is_connecting(&broker->router);
    bool is_hopeless = !broker->router.has_domain && router_refused_everywhere(&broker->router);
    EACH (struct acquire, acquire, &broker->acquires, node) {
        if (acquire->settled || acquire->connection) continue;
        uint64_t key = hash_text(acquire->grant.key);
        bool is_blocked = acquire->wait > 0 && table_find(&broker->blocked_keys, key);
        struct connection *route = is_blocked ? NULL : choose_route(broker, acquire, now);

        /* A short wait must not fare worse than a wait of 0 because a connection is being made. */
        double give_up_at = acquire->give_up_at;
        if (connecting || (route && !acquire->refuser)) give_up_at = max_of(give_up_at, acquire->began + try_for);

        if (route && (now < give_up_at || acquire->grant.owner == 0)) {
            send_acquire(broker, acquire, route, now);
        } else if (now >= give_up_at || is_hopeless) {
            give_up_acquire(broker, acquire, now);
        } else {
            keep_parked(broker, acquire, give_up_at, now);
            if (acquire->wait > 0 && !is_blocked) table_add(&broker->blocked_keys, &acquire->by_key, key, acquire);
        }
    }
    if (!broker->any_parked) return;
    EACH (struct acquire, acquire, &broker->acquires, node) table_remove(&broker->blocked_keys, &acquire->by_key);
}
