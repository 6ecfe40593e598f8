/* Says why the router has no route. */
#include "router.h"

enum { MAX_NAMED_PEERS = 16 }; /* A message has no room for more. */

INTERNAL bool router_refused_everywhere(const struct router *router) {
    EACH (struct peer, peer, &router->peers, node) {
        if (is_optional(router, peer)) continue;
        if (peer->connection || !peer->failure.refused) return false;
    }
    return true;
}

INTERNAL bool router_refused_where_answered(const struct router *router) {
    bool refused = false;
    EACH (struct peer, peer, &router->peers, node) {
        if (is_optional(router, peer)) continue;
        if (peer->connection) return false;
        refused = refused || peer->failure.refused;
    }
    return refused;
}

INTERNAL bool router_is_connecting(const struct router *router) {
    EACH (struct peer, peer, &router->peers, node) {
        if (is_optional(router, peer)) continue;
        const struct connection *connection = peer->connection;
        if (connection && connection->is_route) return connection->longest_lease_millis == 0;
        if (router->routes == 0 && !connection && !peer->unreachable) return true;
    }
    return false;
}

static struct failure why_not_connected(const struct router *router, const struct peer *peer) {
    struct failure failure = !*peer->failure.text && peer->dial.active ? dial_failure(peer) : peer->failure;
    if (router->has_default_address && !peer->hinted && *failure.text && !failure.refused)
        append_part(failure.text, sizeof failure.text, "; ", "that is the default, because TICKETING_ADDRS is not set");
    return failure;
}

static struct failure obstacle_of(const struct router *router, const struct peer *peer) {
    struct failure obstacle = {0};
    if (!peer->connection) return why_not_connected(router, peer);
    if (!peer->connection->serves)
        set_failure(&obstacle, false, "connected, and does not serve");
    else if (peer->connection->longest_lease_millis == 0)
        set_failure(&obstacle, false, "connected, and does not answer");
    return obstacle;
}

INTERNAL void router_append_obstacles(const struct router *router, char message[MESSAGE_BYTES]) {
    if (router->two_domains)
        append_part(message, MESSAGE_BYTES, "; ",
                    "two domains serve: some addresses lead to another server or cluster");

    const char *addresses[MAX_NAMED_PEERS];
    struct failure obstacles[MAX_NAMED_PEERS];
    size_t count = 0;
    bool is_connected = false;
    EACH (struct peer, peer, &router->peers, node) is_connected = is_connected || peer->connection;
    EACH (struct peer, peer, &router->peers, node) {
        /* Even at an optional address, another domain may be the only sign of a refounding. */
        bool is_reported = !is_optional(router, peer) || (peer->other_domain && !is_connected);
        if (count == MAX_NAMED_PEERS || !is_reported) continue;

        /* A refused secret or certificate comes first. */
        struct failure obstacle = obstacle_of(router, peer);
        size_t place = count++;
        for (; obstacle.refused && place > 0 && !obstacles[place - 1].refused; place--) {
            addresses[place] = addresses[place - 1];
            obstacles[place] = obstacles[place - 1];
        }
        addresses[place] = peer->address.text;
        obstacles[place] = obstacle;
    }

    /* Addresses that have the same obstacle are named together. */
    for (size_t first = 0; first < count; first++) {
        if (!*obstacles[first].text) continue;
        append_part(message, MESSAGE_BYTES, "; ", addresses[first]);
        for (size_t other = first + 1; other < count; other++) {
            if (strcmp(obstacles[other].text, obstacles[first].text) != 0) continue;
            append_part(message, MESSAGE_BYTES, ", ", addresses[other]);
            *obstacles[other].text = '\0';
        }
        append_part(message, MESSAGE_BYTES, ": ", obstacles[first].text);
    }
    if (is_connected && router->routes == 0 && !*router->leader && !*router->sought)
        append_part(message, MESSAGE_BYTES, "; ",
                    "no node knows a cluster leader: run `ticketing status` on a node to see why");
}
