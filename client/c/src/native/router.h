/* Keeps a connection to each node, and knows which of them gets the requests.
 *
 * The router has no socket or clock. It asks for work through the fields that are marked "for the engine", and sets
 * `has_work` when it changes one of them. */
#ifndef TICKETING_ROUTER_H
#define TICKETING_ROUTER_H

#include "address.h"
#include "wire.h"

#define NEVER TICKETING_FOREVER

enum { REASON_BYTES = 384, MAX_TARGETS = 16, TARGET_BYTES = 72, MAX_SEATS = 5 };

/* Why a connection has failed or ended. */
struct failure {
    char text[REASON_BYTES];
    /* No retry helps: one side does not accept the other's proof or certificate, or a single server is listed beside
     * other addresses. */
    bool refused;
};

/* Sets a failure, and returns false. */
INTERNAL bool set_failure(struct failure *, bool refused, const char *format, ...) PRINTF_LIKE(3);

struct welcome {
    bool serves;
    uint32_t max_in_flight;
    char domain[DOMAIN_BYTES];
    char leader[ADDRESS_BYTES]; /* empty if the node names none, or an address that is not allowed */
};

/* The IP addresses of a host, as text. */
struct targets {
    size_t count;
    char hosts[MAX_TARGETS][TARGET_BYTES];
};

/* One attempt to reach a peer. Its name may stand for several nodes, of which some are down or cut off. */
struct dial {
    bool active;
    bool has_targets; /* The lookup is no longer awaited. */
    struct targets untried;
    size_t handshakes;        /* connections that have neither failed nor been welcomed */
    struct connection *found; /* the best node that has proved itself */
    struct failure failure;
    double next_at; /* when the next target is tried */
    double give_up_at;
};

/* An address that the client keeps dialling. It is dialling, connected, or pausing until `dial_at`. */
struct peer {
    struct node node;
    struct address address;
    bool hinted;            /* A node has named it. It is not in the settings. */
    bool learned;           /* A node has listed it for a seat, and the settings do not have it. */
    struct targets targets; /* the newest result of a lookup */
    bool looking_up;
    bool wants_lookup; /* for the engine, which resets it and later calls router_looked_up() */
    struct dial dial;
    struct connection *connection; /* that is open */
    double dial_at;
    unsigned failures;      /* in a row */
    struct failure failure; /* of the last dial or connection */
    struct failure warned;  /* the last one that was logged since there was a connection */
    bool unreachable;       /* The last dial has failed. */
    bool other_domain;      /* The last dial has met a node of another domain that serves or names a leader. */
    bool redials;           /* Its connection was ended to find the leader, and the next dial has no outcome yet. */
};

enum connection_state {
    CONNECTION_NEW,      /* for the engine, which connects it and moves it to the next state */
    CONNECTION_GREETING, /* in its handshake */
    CONNECTION_WELCOMED, /* Its dial has not chosen it yet. */
    CONNECTION_OPEN,     /* It carries requests. */
    CONNECTION_CLOSED,   /* for the engine, which closes the socket and calls router_free_connection() */
};

struct connection {
    struct node node;
    uint64_t id; /* never 0, and never used again */
    enum connection_state state;
    struct peer *peer; /* NULL once it is closed */
    char target[TARGET_BYTES];
    struct welcome welcome;
    /* The leader that the node has named last. It is empty for none. */
    char names[ADDRESS_BYTES];
    bool searches; /* The router was still searching for the leader after the welcome. */
    bool serves;   /* as the node has said last */
    bool is_route; /* It leads to the leader, or no leader is known and the node says that it serves. */
    bool offers_nodes;
    bool has_notes;   /* Its end releases locks, so its socket must stay open until the process has ended. */
    uint32_t longest_lease_millis; /* 0 until the node has told it while it served. Default leases wait for that. */
    uint64_t term;                 /* as the node has told it with the addresses of the nodes */
    size_t in_flight;              /* acquires without an answer; extensions do not count */
    bool discards_unsent;          /* It was closed with acquires in flight. */
    struct failure failure;        /* why it was closed */
    struct buffer input, output;   /* What is in `output` counts as sent. */
    double opened_at, wrote_at, read_at, pinged_at;
    void *link; /* belongs to the engine */
};

/* What the deciding code needs from outside. */
struct surroundings {
    void *context;
    uint64_t (*random)(void *context); /* Owners come from it, so outside of tests it must not be predictable. */
    void (*log)(void *context, bool is_warning, const char *line);
};

struct router {
    struct surroundings surroundings;
    struct list peers, connections;
    bool has_default_address; /* No address is configured. */
    bool has_work;
    uint64_t last_connection_id;
    size_t routes;
    bool two_domains; /* Nodes of two domains serve, so it cannot be known which to ask. */
    bool has_domain;  /* A node has been met. */
    char domain[DOMAIN_BYTES];
    bool has_served;  /* A node of the domain has served since this client entered it. */
    double served_at; /* when the last route went */
    char leader[ADDRESS_BYTES];
    uint64_t term;
    double hinted_at;
    /* The leader that the last welcome has named, until a node serves or a newer hint comes. */
    char sought[ADDRESS_BYTES];
    bool searching; /* A connection was ended to find the leader, and no node has served since. */
    bool direct;    /* A node has once been reached at an address that is not configured. */
    /* A refused secret or certificate was logged since a node last accepted this client. */
    bool warned_of_refusal;
    bool warned_of_single; /* A single server beside other addresses was logged. */
    char seats[MAX_SEATS][ADDRESS_BYTES];
    double learn_at;       /* when to ask for the addresses of the seats; 0 until a node has offered them */
    double holds_until;    /* The broker sets it before router_advance(): the latest deadline of a held lock. */
    double reprieve_until; /* Before it no connection is judged dead, because this process stood still. */
};

/* router.c. After each input the caller calls router_advance(). */

/* Returns NULL without memory. */
INTERNAL struct peer *router_add_peer(struct router *, const struct address *, bool hinted);
INTERNAL void router_free(struct router *);
INTERNAL void router_free_connection(struct router *, struct connection *);

/* Does what is due, and returns when to call it again. */
INTERNAL double router_advance(struct router *, double now);

/* `failure` says why there are no targets, if there are none. */
INTERNAL void router_looked_up(struct router *, const char *address, const struct targets *, const struct failure *);
INTERNAL void router_failed(struct router *, struct connection *, const struct failure *, double now);

/* Takes a node's idea of the leader. */
INTERNAL void router_moved(struct router *, struct connection *, struct span leader, uint64_t term, double now);

/* Takes the address of a seat from a node that is in that term. */
INTERNAL void router_learn(struct router *, struct connection *, unsigned seat, struct span text, uint64_t term);

/* Returns the connection with this ID if it is open. */
INTERNAL struct connection *router_find_open(const struct router *, uint64_t id);

/* Returns a number from 0 up to 1. */
INTERNAL double random_fraction(const struct router *);

/* seats.c */

INTERNAL bool has_seat(const struct router *, const struct peer *);

/* Counts the distinct addresses in the settings. */
INTERNAL size_t count_configured(const struct router *);

/* Reports whether so few addresses are configured that the client asks for those of the nodes. */
INTERNAL bool learns(const struct router *);

/* Reports whether the address of a peer is said to be that of the leader. */
INTERNAL bool is_named(const struct router *, const struct peer *);

/* Reports whether a peer has no connection, and is dialled only to hear of the next leader. The failures of such a peer
 * are not reported. */
INTERNAL bool is_optional(const struct router *, const struct peer *);

/* Asks on each connection to a serving node if that is due, and returns when to call it again. */
INTERNAL double ask_nodes(struct router *, double now);

/* dial.c */

INTERNAL void dial_start(struct router *, struct peer *, double now);

/* Does what is due, and returns when to call it again. At its end the dial is no longer `active`. */
INTERNAL double dial_advance(struct router *, struct peer *, double now);
INTERNAL void dial_welcomed(struct router *, struct connection *, const struct welcome *);
INTERNAL void dial_failed(struct router *, struct connection *, const struct failure *);

/* Says why no node was found, or none yet. */
INTERNAL struct failure dial_failure(const struct peer *);
INTERNAL void close_connection(struct router *, struct connection *);

/* obstacles.c */

INTERNAL bool router_refused_everywhere(const struct router *);

/* Reports whether no node has let this client in, and one has refused its secret or certificate. */
INTERNAL bool router_refused_where_answered(const struct router *);

/* Reports whether a route may be moments away, because a dial or a pong is outstanding for the first time. */
INTERNAL bool router_is_connecting(const struct router *);

/* Adds to a message why no lock is asked for. */
INTERNAL void router_append_obstacles(const struct router *, char message[MESSAGE_BYTES]);

#endif
