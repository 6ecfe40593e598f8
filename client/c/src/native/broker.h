/* Sees each acquire and release through: it parks, sends, retries, withdraws and recalls them.
 *
 * The broker has no socket or clock. After any input, and at `wake_at`, the caller calls broker_advance(). Then it does
 * the work that the router asks for, and writes the output of the connections.
 *
 * The broker owns the requests. It frees a request after it has told the listener, so a listener copies what it needs.
 * A listener that goes away earlier sets the request's `listener` to NULL. */
#ifndef TICKETING_BROKER_H
#define TICKETING_BROKER_H

#include "router.h"

enum { MAX_CLAIMS = 65536, MAX_OPEN_ATTEMPTS = 16 };

#define LEAD_ASK_EVERY 0.1 /* the shortest time between two requests of one standby */
#define LATE_GRANT "the grant came too late to be used, and was given back"

/* What names a lock at the server. */
struct grant {
    char key[MAX_KEY_BYTES + 1];
    uint64_t owner, token; /* The token is 0 until the key is granted. */
    uint32_t lease_millis;
    double deadline;
    char domain[DOMAIN_BYTES];
};

/* How a request has ended. */
struct result {
    ticketing_outcome outcome;
    bool misconfigured;
    double left;  /* for how long somebody else's lease still runs */
    char *reason; /* NULL stands for the usual words of the outcome */
};

struct acquire;
struct release;

/* The maker of requests. */
struct listener {
    struct node node;   /* among the broker's listeners */
    double holds_until; /* the deadline of the key that it holds */
    void (*acquire_settled)(struct listener *, const struct acquire *, double now);
    void (*release_settled)(struct listener *, const struct release *);
    double (*tick)(struct listener *, double now); /* Does what is due, and returns when to call it again. */
};

/* A request for a key, over all its attempts. It is parked, or in flight on `connection`, or settled. A settled acquire
 * stays in flight until its withdrawal is answered.
 *
 * The extension of a lead is such a request too. It takes no key, so it is never withdrawn or recalled. */
struct acquire {
    struct node node, news;
    struct entry by_owner, by_key;
    struct listener *listener;
    struct grant grant;             /* Its owner is that of the current attempt. */
    uint32_t shortest_lease_millis; /* The lease may be cut to the domain's longest, but not below this. 0: never. */
    enum request operation;
    uint64_t lead_owner; /* of an extension: the owner of the lead */
    double waited;       /* for how long the caller had waited before `began` */
    double wait, began, give_up_at;

    /* Of the current attempt. */
    struct connection *connection;
    double sent_at;
    double due_at; /* when its reply is given up; after a withdrawal, when it is recalled */

    /* Of the attempt before. */
    uint64_t refuser; /* the hash of the node's address, or 0 */
    bool is_recalled; /* That attempt may have been granted, and is taken back. */
    double ask_at;    /* the same node again */
    double hop_at;    /* another node; two that refuse must not be asked in turn without a pause */
    double pause;

    bool settled;
    bool is_short;        /* The lead was granted only STANDBY_LEASE_MILLIS. */
    struct result result; /* Before the end, its reason is that of the attempt before. */
};

/* The attempts of one release that were not answered in time. attempts.c has the rule. */
struct attempts {
    size_t count;
    uint64_t connections[MAX_OPEN_ATTEMPTS]; /* IDs, the oldest first; 0 stands for attempts that are lost */
    bool gone;                               /* An attempt was answered N, so no further one is sent. */
    bool excusable;                          /* A lost attempt would explain that N. */
};

/* A grant that is being given back, or an acquire that is being recalled. */
struct release {
    struct node node; /* among the open releases, and then among the news */
    struct entry by_owner;
    struct listener *listener;
    bool at_close;       /* The server is only to note it, and to release when the connection ends. */
    struct grant grant;  /* For a recall its token is RECALL_TOKEN. */
    uint64_t connection; /* the ID of the connection that carries the current attempt, or 0 */
    double retry_at, give_up_at;
    struct attempts earlier;
    ticketing_outcome outcome;
};

struct broker {
    struct router router;
    double wake_at;
    struct list listeners;
    size_t listener_count;
    struct list acquires; /* that are unsettled or in flight, in the order in which they were made */
    size_t unsettled;
    struct table in_flight;    /* acquires by owner */
    struct table blocked_keys; /* while parked acquires are sent: those that later ones must not overtake */
    bool any_parked;
    bool lacks_room; /* A parked acquire waits for another one to be answered. */
    struct list releases;
    size_t release_count;
    struct table releases_by_owner;
    struct list settled_acquires, settled_releases; /* the news for the listeners */

    double warn_at;        /* when an outage is to be logged; 0 while a node serves or no caller waits */
    bool warned_of_outage; /* since a node last served */
};

static inline void broker_wake_by(struct broker *broker, double at) { broker->wake_at = min_of(broker->wake_at, at); }

/* broker.c */

/* Takes the input of a connection that is open. */
INTERNAL void broker_received(struct broker *, struct connection *, double now);

/* Tells the listeners what has been settled, and does what is due. */
INTERNAL void broker_advance(struct broker *, double now);

/* Reports whether any request is waiting to be sent or answered. */
INTERNAL bool broker_has_requests(const struct broker *);

/* Frees the requests and the router. No listener is left. */
INTERNAL void broker_free(struct broker *);

/* acquires.c */

/* Asks for a lock or a lead. `wait` replaces that of the terms. Returns NULL without memory. */
INTERNAL struct acquire *broker_acquire(struct broker *, struct listener *, const struct terms *, double wait,
                                        double waited, double now);

/* Asks for a new lease of a lead, until `give_up_at`. Returns NULL without memory. */
INTERNAL struct acquire *broker_extend(struct broker *, struct listener *, const struct terms *, uint64_t lead_owner,
                                       double give_up_at, double now);

/* Gives up an acquire without telling its listener. A grant that still comes is given back. */
INTERNAL void broker_cancel(struct broker *, struct acquire *, double now);

INTERNAL void acquire_answered(struct broker *, struct acquire *, const struct reply *, double now);

/* Deals with ended connections and late replies. */
INTERNAL void watch_acquires(struct broker *, double now);

/* Has the parked acquires looked at soon. */
INTERNAL void park(struct broker *, double now);

/* Sends the parked acquires that may go, and gives up those whose time is over. */
INTERNAL void unpark(struct broker *, double now);

/* Frees an acquire unless it is unsettled, in flight, or among the news. */
INTERNAL void maybe_free_acquire(struct broker *, struct acquire *);

/* releases.c */

/* Gives a grant back. The listener may be NULL. Returns NULL without memory, and then the lease ends the grant. */
INTERNAL struct release *broker_release(struct broker *, const struct grant *, struct listener *, double now);

/* Has the server release a grant when this process has ended. */
INTERNAL void broker_release_at_close(struct broker *, const struct grant *, double now);

/* Releases or recalls an attempt of an acquire, until that is answered or a grant has ended by itself. */
INTERNAL void take_back(struct broker *, const struct grant *, uint64_t token, double may_stand, double now);

/* Takes an R, N, C, B or E that answers no acquire. */
INTERNAL void release_answered(struct broker *, const struct connection *, const struct reply *, double now);

/* Sends again and gives up what is due. */
INTERNAL void advance_releases(struct broker *, double now);

/* attempts.c */

/* The connection 0 stands for an attempt that is lost. */
INTERNAL void attempts_add(struct attempts *, uint64_t connection);

/* Takes an N. `lease_runs` says that the lease of the grant cannot have ended by itself. */
INTERNAL void attempts_not_held(struct attempts *, uint64_t connection, bool lease_runs);

/* Takes a B or an E, and returns whether an open attempt was sent on that connection. */
INTERNAL bool attempts_refused(struct attempts *, uint64_t connection, bool had_no_effect);

/* Reports whether an attempt can still be answered. */
INTERNAL bool attempts_any_open(const struct attempts *, const struct router *);

#endif
