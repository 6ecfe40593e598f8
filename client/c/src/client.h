/* A client, its locks, and the transport below them.
 *
 * One mutex guards a client, its locks and its transport. The public functions take it with enter(). Unless its
 * comment says otherwise, each function in this file expects it to be held.
 *
 * The outcome of a lock only moves forward:
 *
 *     WAITING   ->  GRANTED, or a refusal: TIMEOUT, BUSY, UNKNOWN, INVALID, CANCELLED
 *     GRANTED   ->  RELEASED, NOT_HELD, UNCONFIRMED
 *
 * The lead of a round is RELEASED too when its mark is confirmed.
 *
 * The transport moves it with grant_lock(), refuse_lock() and end_lock(). The clock and a fork end a lock without the
 * transport, so each question about a lock looks at them too. */
#ifndef TICKETING_CLIENT_H
#define TICKETING_CLIENT_H

#include "system.h"
#include "text.h"

enum { WAITING = -1, LOCK_BUCKETS = 1024, WAKE_CHANNELS = 256, MAX_OVERRIDES = 12 };

#define LONG_WORK_ADVICE "For longer work use ticketing_lead"

/* A function of ticketing_add_on_end. */
struct callback {
    void (*call)(void *);
    void *argument;
    struct callback *next;
};

/* A round in which a call of ticketing_once may have left a grant behind. */
struct unsettled_round {
    char key[MAX_KEY_BYTES + 1];
    double end; /* when the lease of that grant has ended */
    struct unsettled_round *next;
};

struct ticketing_lock {
    /* These do not change after the request. */
    ticketing *client;
    uint64_t id;
    struct terms terms;
    double began; /* when it was asked for */

    /* The transport reports these. */
    int outcome; /* WAITING, or a ticketing_outcome */
    uint64_t token;
    double end; /* the deadline of a grant; after a refusal, for how long somebody else may hold the key */
    bool misconfigured;
    bool releases_at_close; /* The server was asked to release it when the process has ended. */
    const char *reason;
    char *detail; /* the memory of a reason that is no constant */

    /* The program changes these. */
    bool releasing; /* Its release or its mark has been asked for. */
    bool left_to_lease;
    bool keeps_round; /* It is the lead of a round whose job runs or has succeeded. A close does not release it. */
    bool exit_keeps_round; /* An exit does not release it either, because release on failure is not set. */
    bool abandoned; /* The thread that waited for it was cancelled. */
    bool detached;  /* The program no longer has it. The client frees it after it has ended. */
    bool kept;      /* An exit has destroyed its C++ object. It stays held until the process has ended. */
    struct callback *callbacks; /* in the order in which they were added */
    size_t sleepers; /* threads that wait for its next outcome */

    ticketing_lock *next; /* in its bucket */
    void *state;          /* belongs to the transport */
};

/* What grants the locks: the servers, or the stand-in for unit tests. The last three functions may be NULL. */
struct transport {
    void (*ask)(ticketing_lock *);
    void (*cancel)(ticketing_lock *);                /* a lock that is WAITING */
    void (*release)(ticketing_lock *, double now);   /* a lock that was granted, and may have ended */
    void (*leave)(ticketing_lock *);                 /* a lock that is held, and has just been left to its lease */
    void (*mark)(ticketing_lock *, double lease);    /* a lead that is GRANTED; it ends whatever the answer is */
    void (*forget)(ticketing_lock *);                /* a lock that is about to be freed */
    void (*close)(ticketing *);                      /* It unlocks the mutex while it waits, and frees the state. */
    void (*before_sleep)(ticketing_lock *, int old); /* It may wait briefly for another outcome than `old`. */
    void (*after_sleep)(ticketing *);
    void (*at_exit)(ticketing *, bool only_over_tls);
};

struct ticketing {
    /* These do not change after ticketing_open, except that a fork clears `process`, and a close clears `log`. */
    pid_t process;
    bool in_memory;
    char *overrides[MAX_OVERRIDES]; /* the options as NAME=VALUE, with NULL behind the last one */
    const char *bad_option;         /* why the options cannot be used, or NULL */
    void (*log)(void *, ticketing_log_level, const char *);
    void *log_argument;

    pid_t mutex_process; /* in which the mutex may be used: `process`, or a forked one that has made it anew */
    pthread_mutex_t mutex;
    pthread_cond_t changed; /* for the transport's own waits */
    size_t references;      /* one until ticketing_close returns, and one for each lock or call that needs it */
    bool closed;
    bool closed_at_exit; /* The program sees it as closed, but its locks stay held until the process has ended. */

    const struct transport *transport; /* NULL before the first request, and after ticketing_close */
    void *state;                       /* belongs to the transport */
    char problem[MESSAGE_BYTES];       /* why the transport has not started */
    bool misconfigured;                /* The problem will not pass by itself. */

    uint64_t last_id;
    ticketing_lock *locks[LOCK_BUCKETS]; /* all that are not freed yet, by ID */
    bool has_garbage;                    /* A detached lock has ended. */

    struct unsettled_round *unsettled_rounds; /* A forked process must not read it, because it may be half changed. */

    /* A thread that waits for a lock sleeps on the channel that the lock's ID selects. The channels belong to the
     * client, so that they can be signalled after the mutex is unlocked, when the lock may be freed already. */
    pthread_cond_t channels[WAKE_CHANNELS];
    size_t sleepers; /* threads whose lock has no new outcome yet */
    size_t woken;    /* threads whose lock has a new outcome, and that have not run since */
    bool defers_wakes;
    uint64_t deferred_wakes[WAKE_CHANNELS / 64]; /* a bit for each channel */

    ticketing *next; /* among all clients; process.c guards it */
};

/* client.c */

/* Makes a new mutex, which is not held. */
INTERNAL void init_mutex(ticketing *);

/* Locks the mutex, and holds off pthread_cancel, which would leave it locked. Returns what leave() restores. It aborts
 * the program if this thread holds the mutex already. */
INTERNAL int enter(ticketing *);
INTERNAL void leave(ticketing *, int cancel_state);

/* Leaves, and frees the client if this was the last reference to it. */
INTERNAL void leave_for_good(ticketing *, int cancel_state);

/* After a fork the child has none of the client's threads or sockets. What it has inherited is its parent's. */
INTERNAL bool is_inherited(const ticketing *);

/* Starts the transport unless it runs. Otherwise it returns false, and `problem` says why. */
INTERNAL bool start_transport(ticketing *);

/* Sets `problem` and `misconfigured`, and returns false. */
INTERNAL bool note_problem(ticketing *, bool misconfigured, const char *format, ...) PRINTF_LIKE(3);

INTERNAL void log_line(const ticketing *, ticketing_log_level, const char *format, ...) PRINTF_LIKE(3);

/* options.c */

/* Copies the options into a new client. Returns false without memory. */
INTERNAL bool take_options(ticketing *, const ticketing_options *);

/* Returns the environment with the options applied, or NULL without memory. Free the array, but not its strings. */
INTERNAL char **merge_environment(const ticketing *);

/* Returns the value of a variable, or the empty string. */
INTERNAL const char *find_variable(char *const *environment, const char *name);

/* Notes a problem if an empty option would turn off the TLS or the secret that a variable has set. */
INTERNAL bool check_empty_options(ticketing *, char *const *environment);

/* process.c. The mutex is not held. */

INTERNAL void register_client(ticketing *);
INTERNAL void unregister_client(ticketing *);

/* Has the servers release the locks of all clients, or of those that use TLS, when this process has ended. */
INTERNAL void release_all_at_exit(bool only_over_tls);

/* Follows when an exit has kept a lock or a client. It releases the kept locks for which a request waits already,
 * because a later destructor may join that thread. */
INTERNAL void note_kept_locks(void);

/* Releases the locks with this key that only an exit has kept, in all clients. */
INTERNAL void release_kept(const struct terms *);

/* Locks a mutex unless that takes 0.2 s. The thread that calls exit may hold it, if it is in a signal handler. */
INTERNAL bool lock_at_exit(pthread_mutex_t *);

/* outcome.c */

/* Returns the lock behind `lock` in the client's table. For NULL it returns the first one. */
INTERNAL ticketing_lock *next_lock(const ticketing *, const ticketing_lock *lock);
INTERNAL void add_lock(ticketing *, ticketing_lock *);
INTERNAL void free_lock(ticketing_lock *);

/* Frees the detached locks that have ended. After ticketing_close it frees all detached locks. */
INTERNAL void collect_garbage(ticketing *);

INTERNAL void grant_lock(ticketing_lock *, uint64_t token, double deadline);

/* These copy `detail`. If it is NULL, the lock gets the usual words for its outcome. */
INTERNAL void refuse_lock(ticketing_lock *, ticketing_outcome, const char *detail);
INTERNAL void end_lock(ticketing_lock *, ticketing_outcome, const char *detail);

/* Refuses a lock with the client's `problem`. */
INTERNAL void refuse_for_problem(ticketing_lock *);

/* Logs that the lead of a round has ended without a mark. */
INTERNAL void warn_of_missing_mark(const ticketing_lock *, const char *reason);

/* Calls the callbacks of a lock that has ended, once. */
INTERNAL void tell_end(ticketing_lock *);
INTERNAL void forget_callbacks(ticketing_lock *);

/* Reports whether a lock and a request with these terms exclude each other. */
INTERNAL bool has_key(const ticketing_lock *, const struct terms *);

/* Asks for the release of a lock that was granted, once. */
INTERNAL void give_back(ticketing_lock *, double now);

/* request.c. The mutex is not held. */

/* Copies a valid key of at most `longest` bytes, or writes why it is not valid. */
INTERNAL bool take_key(char to[MAX_KEY_BYTES + 1], const char *key, size_t longest, char problem[MESSAGE_BYTES]);

/* Asks for a lock or a lead. The key in `terms` is ignored. */
INTERNAL ticketing_lock *request_lock(ticketing *, const char *key, const struct terms *);

/* lock.c. The mutex is not held. */

/* Sets `keeps_round`. Returns false if the lead has ended, or if the exit has already asked for its release. */
INTERNAL bool keep_round(ticketing_lock *, bool release_on_failure);

/* Lets a close or an exit release the round of a job that has not succeeded. But if an exit has cut the job off, and
 * is to keep the round, this leaves the round to its lease. */
INTERNAL void stop_keeping_round(ticketing_lock *);

/* Turns the lead of a round into a mark, or logs why that has failed. It frees the lead without a release. */
INTERNAL void mark_round(ticketing_lock *, double lease);

/* once.c */

/* Frees the unsettled rounds that have ended by that time. */
INTERNAL void forget_unsettled_rounds(ticketing *, double time);

/* The transports. Each sets `transport` and `state`, or notes the problem. */

INTERNAL bool open_memory(ticketing *);
INTERNAL bool open_native(ticketing *, char *const *environment);

/* native/crypto.c. Has each fork wait until no thread of the client is inside OpenSSL. */
INTERNAL void guard_openssl_at_fork(void);

#endif
