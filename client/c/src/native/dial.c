/* A dial takes the first node that proves itself, and serves or knows who does. Without such a node, it takes any that
 * proves itself. */
#include "router.h"

static const double lookup_time = 30;      /* The system's resolver waits 5 s for each name server that is silent. */
static const double lookup_patience = 0.3; /* before the last addresses of the name are dialled */
static const double handshake_time = 5;
static const double next_target_after = 0.3; /* of silence; then the next address is tried beside the last */

INTERNAL bool set_failure(struct failure *failure, bool refused, const char *format, ...) {
    int used = snprintf(failure->text, sizeof failure->text, "%s", refused ? "authentication failed: " : "");
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(failure->text + used, sizeof failure->text - (size_t)used, format, arguments);
    va_end(arguments);
    failure->refused = refused;
    return false;
}

INTERNAL void close_connection(struct router *router, struct connection *connection) {
    connection->state = CONNECTION_CLOSED;
    connection->peer = NULL;
    router->has_work = true;
}

INTERNAL void dial_start(struct router *router, struct peer *peer, double now) {
    peer->dial = (struct dial){.active = true, .next_at = now + lookup_patience, .give_up_at = now + lookup_time};
    if (peer->address.is_name && !peer->looking_up) {
        peer->looking_up = peer->wants_lookup = true;
        router->has_work = true;
    }
}

static void connect_to(struct router *router, struct peer *peer, const char target[TARGET_BYTES]) {
    struct connection *connection = calloc(1, sizeof *connection);
    if (!connection) {
        set_failure(&peer->dial.failure, false, "no memory");
        return;
    }
    connection->id = ++router->last_connection_id;
    connection->peer = peer;
    memcpy(connection->target, target, TARGET_BYTES);
    list_append(&router->connections, &connection->node, connection);
    peer->dial.handshakes++;
    router->has_work = true;
}

static void connect_to_random_target(struct router *router, struct peer *peer) {
    struct targets *untried = &peer->dial.untried;
    size_t chosen = (size_t)(random_fraction(router) * (double)untried->count);
    connect_to(router, peer, untried->hosts[chosen]);
    memmove(untried->hosts[chosen], untried->hosts[--untried->count], TARGET_BYTES);
}

static bool is_useful(const struct connection *found) {
    return found && (found->welcome.serves || *found->welcome.leader);
}

INTERNAL void dial_welcomed(struct router *router, struct connection *connection, const struct welcome *welcome) {
    struct dial *dial = &connection->peer->dial;
    connection->welcome = *welcome;
    connection->state = CONNECTION_WELCOMED;
    dial->handshakes--;
    if (is_useful(dial->found)) {
        close_connection(router, connection);
        return;
    }
    if (dial->found) close_connection(router, dial->found);
    dial->found = connection;
}

INTERNAL void dial_failed(struct router *router, struct connection *connection, const struct failure *failure) {
    struct dial *dial = &connection->peer->dial;
    if (connection == dial->found)
        dial->found = NULL;
    else
        dial->handshakes--;
    close_connection(router, connection);

    struct failure *all = &dial->failure;
    if (all->refused) return;
    if (failure->refused)
        *all = *failure;
    else if (!strstr(all->text, failure->text))
        append_part(all->text, sizeof all->text, "; ", failure->text);
}

static void finish_dial(struct router *router, struct peer *peer) {
    peer->dial.active = false;
    EACH (struct connection, connection, &router->connections, node) {
        if (connection->peer == peer && connection != peer->dial.found) close_connection(router, connection);
    }
}

INTERNAL double dial_advance(struct router *router, struct peer *peer, double now) {
    struct dial *dial = &peer->dial;
    if (!dial->has_targets) {
        double lookup_due = peer->targets.count > 0 ? dial->next_at : dial->give_up_at;
        if (peer->looking_up && now < lookup_due) return lookup_due;
        dial->has_targets = true;
        dial->untried = peer->targets;
        dial->give_up_at = now + handshake_time;
    }

    bool is_over = now >= dial->give_up_at || is_useful(dial->found);
    bool next_is_due = dial->handshakes == 0 || now >= dial->next_at;
    if (!is_over && dial->untried.count > 0 && next_is_due) {
        connect_to_random_target(router, peer);
        dial->next_at = now + next_target_after;
    } else if (is_over || dial->handshakes == 0 || (dial->found && next_is_due)) {
        finish_dial(router, peer);
    }
    return dial->untried.count > 0 || dial->found ? min_of(dial->next_at, dial->give_up_at) : dial->give_up_at;
}

INTERNAL struct failure dial_failure(const struct peer *peer) {
    struct failure failure = peer->dial.failure;
    if (*failure.text) return failure;
    if (peer->targets.count == 0)
        set_failure(&failure, false, "the lookup of the name has no answer (is a name server down?)");
    else
        set_failure(&failure, false,
                    "no answer (is it the client port? If the server speaks TLS, set TICKETING_TLS_CA)");
    return failure;
}
