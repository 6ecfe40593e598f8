/* Locks that one program at a time can hold, on any machine, from Ticketing servers. For C11 and C++, with threads.
 *
 *     ticketing *locks = ticketing_open();     // one for the process, for all of its threads
 *
 *     ticketing_lock *lock = ticketing_ask(locks, "order-1234", 5, 30);
 *     if (ticketing_wait(lock) == TICKETING_GRANTED)
 *         sell(seat, ticketing_token(lock));
 *     else
 *         fprintf(stderr, "%s\n", ticketing_reason(lock));
 *     ticketing_release(lock);
 *
 * The environment says where the servers are, unless ticketing_open_with overrides it. All times are seconds. No
 * function here may be called from a signal handler. ticketing.hpp wraps this header for C++. */
#ifndef TICKETING_H
#define TICKETING_H

#include <stdint.h>

/* Has the compiler warn if a result is ignored, because the program would then work without its lock. A cast to void
 * silences the warning. It would not silence GCC's warn_unused_result, so GCC gets the standard attribute. */
#if defined(__clang__)
#define TICKETING_NODISCARD __attribute__((__warn_unused_result__))
#elif defined(__GNUC__) && __GNUC__ >= 11 && (!defined(__cplusplus) || __cplusplus >= 201103L)
#define TICKETING_NODISCARD __extension__ [[__nodiscard__]]
#else
#define TICKETING_NODISCARD
#endif

#ifdef __cplusplus
extern "C" {
#endif

typedef enum {
    TICKETING_GRANTED,     /* the lock is held */
    TICKETING_TIMEOUT,     /* somebody else held it for all of the wait */
    TICKETING_BUSY,        /* not granted: no server, no leader, or a limit; ticketing_reason says why */
    TICKETING_UNKNOWN,     /* perhaps granted, and the answer was lost: ask again after ticketing_holder_left */
    TICKETING_INVALID,     /* the key, the wait or the lease is not allowed */
    TICKETING_CANCELLED,   /* ticketing_cancel was called in time */
    TICKETING_RELEASED,    /* the lock was held until its release */
    TICKETING_NOT_HELD,    /* the lease ended, or the lock was released by force: somebody else may have worked too */
    TICKETING_UNCONFIRMED  /* no server has confirmed the release: the lock ends with its lease at the latest */
} ticketing_outcome;

typedef struct ticketing ticketing;
typedef struct ticketing_lock ticketing_lock;

/* Returns a client, or NULL without memory. A forked process closes the client that it has inherited and opens its own:
 * it can neither take locks with the client of its parent, nor release any. For the forked process they have ended,
 * also after daemon(3). */
ticketing *ticketing_open(void);

typedef enum {
    TICKETING_LOG_INFO,   /* a connection starts or ends, or the cluster leader changes */
    TICKETING_LOG_WARNING /* a lost lead, calls that have waited 15 s for a server, a refused secret or certificate,
                             an overlap, a missing mark, or an ignored variable */
} ticketing_log_level;

/* Settings that override the environment. Fill the struct with zeros first: a zero field leaves its variable in force.
 * A field has the name of its variable, so `addrs` stands for TICKETING_ADDRS. An empty string is an error if it would
 * turn off the secret or a TLS file that a variable has set. */
typedef struct {
    const char *addrs;      /* host:port of each server, with commas between them; an empty string is an error */
    const char *token;      /* the secret */
    const char *token_file; /* the path of a file that holds the secret */
    const char *name;       /* what operators see as the holder of a lock */
    const char *tls_ca;
    const char *tls_client_cert;
    const char *tls_client_key;
    const void *reserved_pointer; /* leave it zero */
    int tls_insecure;             /* 1: use TLS, and do not check the server's certificate */
    int reserved_int;             /* leave it zero */
    /* Gets each line of the log. It may run in any thread. It must not block, because all locks of the client wait for
     * it, and must use nothing of this header. With NULL, warnings go to standard error, unless that would block. */
    void (*log)(void *log_argument, ticketing_log_level level, const char *line);
    void *log_argument;
    void *reserved[8]; /* for later versions; must be zero */
} ticketing_options;

/* Is ticketing_open with settings, which it copies. NULL stands for no settings. If a setting is wrong, each request
 * ends with TICKETING_BUSY, and ticketing_misconfigured returns 1. */
ticketing *ticketing_open_with(const ticketing_options *);

/* Ends every lock and lead with TICKETING_NOT_HELD, unless it was left to its lease, and every wait with
 * TICKETING_BUSY. It returns when the servers have confirmed the releases, or after about 5 s. Each lock still needs
 * its ticketing_release, before or after this call. The callbacks of a lock that was left to its lease are
 * called at once, because no thread remains that could call them later. */
void ticketing_close(ticketing *);

/* Asks for a lock, and returns at once. It is waited for `wait` seconds at most (0 to 3600), and ends by itself after
 * `lease` seconds (1 to 250). Hand what it returns to ticketing_release, whatever the outcome. NULL: no memory, which
 * all functions below take for TICKETING_BUSY. */
ticketing_lock *ticketing_ask(ticketing *, const char *key, double wait, double lease);

/* A lease of 60 s for a lock and of 30 s for a lead, or the longest lease of the cluster if that is shorter. */
#define TICKETING_DEFAULT_LEASE (-1e30)

/* A wait without a limit, for ticketing_lead. */
#define TICKETING_FOREVER 1e30

/* Asks to be the one leader of `name` (1 to 128 bytes), for work of any length, and is otherwise like ticketing_ask.
 * A lead is the lock on `name`, which the client keeps extending until ticketing_release. If this program dies, another
 * leads within `lease` seconds (3 to 250). The work must stop when ticketing_left is 0, or when ticketing_add_on_end
 * tells that the lead is lost. */
ticketing_lock *ticketing_lead(ticketing *, const char *name, double wait, double lease);

/* Is ticketing_lead for work that may hang. The lead is lost `limit` seconds after its grant (0.001 s to 366 days),
 * and is then released even if the work still runs. */
ticketing_lock *ticketing_lead_with_limit(ticketing *, const char *name, double wait, double lease, double limit);

/* Returns when the lock is granted, or will not be. If pthread_cancel ends the wait, the request is withdrawn. */
TICKETING_NODISCARD
ticketing_outcome ticketing_wait(ticketing_lock *);

/* Ends the wait, from any thread. It has no effect on a lock that has been granted. */
void ticketing_cancel(ticketing_lock *);

/* The fencing token of a lock that was granted: larger than that of any lock before. */
uint64_t ticketing_token(const ticketing_lock *);

/* For how many seconds the lock is still held. It is 0 before the grant, after a refusal, and after the end. */
double ticketing_left(ticketing_lock *);

/* After TICKETING_TIMEOUT and TICKETING_UNKNOWN: for how many seconds the holder's lease still runs, from the answer
 * on. The holder of a lead may extend that lease. The number does not count down, and 0 means unknown. */
double ticketing_holder_left(ticketing_lock *);

/* Has `call` called if the lock ends before the release: with its lease, by ticketing_close, or by a fork. A forked
 * process calls it after a second, or in ticketing_left if that comes first, so it is not called between a fork and
 * an exec. It may run in any thread. It must be short, and use nothing of this header. Each pair of `call` and
 * `argument` is added to the earlier ones, and NULL removes them all. */
void ticketing_add_on_end(ticketing_lock *, void (*call)(void *), void *argument);

/* The latest outcome, in words. Valid until ticketing_release. */
const char *ticketing_reason(const ticketing_lock *);

/* Returns 1 if the outcome is TICKETING_BUSY and trying again will not help, else 0. A setting, the secret or a
 * certificate is wrong. */
int ticketing_misconfigured(const ticketing_lock *);

/* Gives back a lock in any state, and frees it. Returns one of the last three outcomes if it was granted, and else why
 * it was not. No other thread may be in a call with this lock. */
ticketing_outcome ticketing_release(ticketing_lock *);

/* Lets a lock stay until its lease ends, and stops extending a lead. Neither ticketing_free, ticketing_close nor the
 * end of the program releases it then, but ticketing_release does. Returns TICKETING_GRANTED, or TICKETING_NOT_HELD if
 * the lock is not held, or TICKETING_BUSY if the exit has already asked for the release. */
ticketing_outcome ticketing_leave_to_lease(ticketing_lock *);

/* Is ticketing_release, except that a lock that was left to its lease stays. It returns TICKETING_GRANTED for that. */
ticketing_outcome ticketing_free(ticketing_lock *);

/* Only for the destructors of ticketing.hpp. They are ticketing_free and ticketing_close, except that a held lock is
 * released when the process has ended, or when the process asks for that key again. They do not take NULL. */
void ticketing_free_at_exit(ticketing_lock *);
void ticketing_close_at_exit(ticketing *);

/* Only for ticketing.hpp. Says whether a variable belongs to a file that no dlclose can unload. */
int ticketing_is_never_unloaded(void *variable);

/* How ticketing_once runs a job. Fill the struct with zeros first. As the round, use the shortest time between two
 * runs, but at most 15 minutes, and give the scheduled time if it is known. Set release_on_failure under a supervisor,
 * in a polling loop, and in unit tests. */
typedef struct {
    double round;           /* required: calls in so many whole seconds are the same run (1 s to 366 days) */
    double window;          /* how long the round stays taken if the job crashes (1 to 250); 0 stands for 50 */
    int no_overlap;         /* 1: skip the job while an earlier run has not finished */
    int release_on_failure; /* 1: a failed job releases its round without a pause, and so does an exit in the job */
    const int64_t *scheduled; /* seconds since 1970, which select the round instead of the clock */
    void *reserved[4];        /* for later versions; must be zero */
} ticketing_once_options;

/* What a job is told. It is valid until the job returns. */
typedef struct {
    const char *name;     /* of the job, which fences its writes on this key */
    int64_t round;        /* the start of the round, in seconds since 1970 */
    uint64_t token;       /* the fencing token */
    ticketing_lock *lead; /* for ticketing_add_on_end; NULL without no_overlap. Do not release it. */
} ticketing_run;

/* For how many seconds the job may go on: ticketing_left of its lead, or TICKETING_FOREVER without no_overlap. */
double ticketing_run_left(const ticketing_run *);

typedef enum {
    TICKETING_ONCE_RAN,          /* the job ran here, and returned 0 */
    TICKETING_ONCE_SKIPPED,      /* another instance has this round, or an earlier run has not finished; no error */
    TICKETING_ONCE_JOB_FAILED,   /* the job ran here, and returned `job_status` */
    TICKETING_ONCE_LEAD_LOST,    /* the job ran here, but another run may have overlapped it despite no_overlap */
    TICKETING_ONCE_BUSY,         /* the job did not run here, and perhaps on no instance */
    TICKETING_ONCE_UNKNOWN,      /* the same, and a lost answer may keep the round taken */
    TICKETING_ONCE_INVALID,      /* the name or an option is not allowed */
    TICKETING_ONCE_MISCONFIGURED /* the job did not run here, and trying again will not help */
} ticketing_once_outcome;

typedef struct {
    ticketing_once_outcome outcome;
    int job_status;
    char reason[1016]; /* the outcome in words */
} ticketing_once_result;

/* Runs a scheduled job on one instance of many: `job` is called in this thread, unless another instance has the round.
 * `name` has 1 to 107 bytes. The job returns 0 if it has succeeded.
 *
 * Only TICKETING_ONCE_RAN marks the round as done on the servers, so that later calls skip it even after this program
 * has exited. If that fails within 5 s, the log gets a warning. A mark lasts for the length of the round plus
 * 5 minutes, but for at most 24 days.
 *
 * After a failure or a lost lead, the call releases the round, so the next call runs the job again. It first pauses
 * until a tenth of the window has passed since the call, or half the round, so that the instances that are on time skip
 * a job that fails at once. pthread_exit in the job, and pthread_cancel in the job or the pause, release the round at
 * once. An exit during the job leaves the round taken for at most the window.
 *
 * The job must not be left by longjmp or a C++ exception, because the call could not end its leads. ticketing.hpp
 * catches exceptions. docs/guides/jobs.md says when a run is missed or repeated. */
ticketing_once_result ticketing_once(ticketing *, const char *name, const ticketing_once_options *,
                                     int (*job)(const ticketing_run *, void *argument), void *argument);

/* For unit tests: is ticketing_open without a server. Its locks exclude only each other. Time is real. */
ticketing *ticketing_open_memory(void);

/* For unit tests: ends the lock, the lead or the mark on `key`, as if its lease had run out. Returns 1 if the key was
 * held. It has no effect unless ticketing_open_memory has made the client. */
int ticketing_end_lease(ticketing *, const char *key);

#ifdef __cplusplus
}
#endif
#endif
