/* Runs a scheduled job on one instance. "The rule of once" in the manual has the steps and their retries. */
#include "client.h"
#include "round.h"

#include <time.h>

enum { DEFAULT_WINDOW = 50, ONCE_LEAD_LEASE = 30, ONCE_PAUSE_MILLIS = 25 };

enum step { ROUND_LOCK, ROUND_LEAD, NAME_LEAD, STEPS };

/* One call of ticketing_once. */
struct once {
    ticketing *client;
    const char *name;
    ticketing_once_options options;
    struct round round;
    double began;
    double patience;             /* for how long one step keeps asking */
    ticketing_lock *held[STEPS]; /* the grant of each step */
    bool keeps_round;            /* The first two grants outlast the call. */
    int cancel_state;            /* of the caller; only the job can be cancelled */
    ticketing_once_result result;
};

/* Reads the clock that names the rounds. A test may fake it, because no lease depends on it. */
static int64_t wall_millis(void) {
    struct timespec time;
    clock_gettime(CLOCK_REALTIME, &time);
    return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

/* Sets the result, and returns false. */
static bool conclude(struct once *once, ticketing_once_outcome outcome, const char *reason) {
    bool is_in_vain = outcome >= TICKETING_ONCE_BUSY && outcome != TICKETING_ONCE_INVALID;
    once->result.outcome = outcome;
    snprintf(once->result.reason, sizeof once->result.reason, "%s%s",
             is_in_vain ? "the job was not run here, and perhaps on no instance: " : "", reason);
    return false;
}

/* Reports whether the client can go on. A closed one would refuse each attempt until the patience is over. */
static bool check_client(struct once *once) {
    ticketing *client = once->client;
    int cancel_state = enter(client);
    bool usable = start_transport(client);
    if (!usable)
        conclude(once, client->misconfigured ? TICKETING_ONCE_MISCONFIGURED : TICKETING_ONCE_BUSY, client->problem);
    leave(client, cancel_state);
    return usable;
}

static ticketing_lock *attempt_step(const struct once *once, enum step step) {
    struct terms terms;
    memset(&terms, 0, sizeof terms);
    terms.leads = step != ROUND_LOCK;
    terms.lease = terms.leads ? ONCE_LEAD_LEASE : DEFAULT_WINDOW;
    terms.default_lease = terms.leads || once->options.window == 0;
    if (!terms.default_lease) terms.lease = once->options.window;
    terms.limit = step == ROUND_LEAD ? round_limit(&once->round, wall_millis()) : TICKETING_FOREVER;
    terms.of_round = step != NAME_LEAD;
    if (step == NAME_LEAD) return request_lock(once->client, once->name, &terms);

    /* The lead of a round needs a key of its own, because this client holds the lock on the round key. */
    char key[MAX_KEY_BYTES + 1];
    snprintf(key, sizeof key, "%.*s%s", MAX_LEAD_NAME_BYTES, once->round.key, step == ROUND_LEAD ? "#lead.1" : "");
    return request_lock(once->client, key, &terms);
}

/* What the refusals of a step have shown so far. */
struct contest {
    bool in_doubt; /* The holder may be an earlier attempt of this step. */
    bool unknown;  /* An answer was lost. */
};

/* Sets the result that a refusal leads to, and returns whether another attempt could change that result. */
static bool judge_refusal(struct once *once, enum step step, struct contest *contest, ticketing_lock *lock) {
    ticketing_outcome outcome = ticketing_wait(lock);
    const char *reason = ticketing_reason(lock);
    if (outcome == TICKETING_INVALID) return conclude(once, TICKETING_ONCE_INVALID, reason);
    if (ticketing_misconfigured(lock)) return conclude(once, TICKETING_ONCE_MISCONFIGURED, reason);

    if (outcome == TICKETING_TIMEOUT) {
        bool shows_holder = ticketing_holder_left(lock) > 0;
        if (shows_holder && !contest->in_doubt)
            return conclude(once, TICKETING_ONCE_SKIPPED,
                            step == NAME_LEAD ? "an earlier run has not finished" : "another instance has this round");
        reason = "the key was not free, and no refusal proved another holder";
    } else if (outcome == TICKETING_UNKNOWN) {
        contest->unknown = contest->in_doubt = true;
        conclude(once, TICKETING_ONCE_UNKNOWN, reason);
    } else if (step != ROUND_LOCK || outcome != TICKETING_BUSY) {
        contest->in_doubt = true; /* The attempt may have been granted a key too late, and failed to release it. */
    }
    if (!contest->unknown) conclude(once, TICKETING_ONCE_BUSY, reason);
    return true;
}

/* Asks until the step is granted, a refusal proves another holder, or the patience is over. */
static bool take_step(struct once *once, enum step step) {
    double give_up_at = (step == ROUND_LOCK ? once->began : read_clock()) + once->patience;
    struct contest contest = {false, false};
    while (check_client(once)) {
        ticketing_lock *lock = attempt_step(once, step);
        ticketing_outcome outcome = ticketing_wait(lock);
        bool has_round_ended = step == ROUND_LEAD && outcome == TICKETING_NOT_HELD; /* A job may outlast its round. */
        if (outcome == TICKETING_GRANTED || has_round_ended) {
            once->held[step] = lock;
            return true;
        }
        bool asks_again = judge_refusal(once, step, &contest, lock);
        ticketing_release(lock);
        if (!asks_again) break;
        sleep_millis(ONCE_PAUSE_MILLIS);
        if (read_clock() > give_up_at) break;
    }
    return false;
}

static void warn_of_overlap(const struct once *once) {
    int cancel_state = enter(once->client);
    if (!once->client->closed) /* The program may have freed the argument of its log function. */
        log_line(once->client, TICKETING_LOG_WARNING,
                 "the job %s was skipped, because an earlier run has not finished", once->name);
    leave(once->client, cancel_state);
}

/* Takes the steps before the job, and reports whether the job may start. */
static bool take_round(struct once *once) {
    if (!take_step(once, ROUND_LOCK)) return false;
    if (once->options.window == 0) once->patience = ticketing_left(once->held[ROUND_LOCK]) / 4; /* It may be cut. */
    if (read_clock() > once->began + once->patience) /* The window of another instance may have ended meanwhile. */
        return conclude(once, TICKETING_ONCE_BUSY, "the round was not granted within a quarter of the window");
    if (!take_step(once, ROUND_LEAD)) return false;

    bool may_start = !once->options.no_overlap || take_step(once, NAME_LEAD);
    if (!may_start && once->result.outcome != TICKETING_ONCE_SKIPPED) return false;
    ticketing_lock *lock = once->held[ROUND_LOCK];
    if (ticketing_leave_to_lease(lock) != TICKETING_GRANTED && may_start && read_clock() < lock->end)
        return conclude(once, TICKETING_ONCE_BUSY, "the client was closed, or the program is exiting");
    if (may_start && ticketing_left(lock) == 0 && ticketing_left(once->held[ROUND_LEAD]) == 0)
        return conclude(once, TICKETING_ONCE_BUSY, "the window ended before the job could start");
    once->keeps_round = !may_start || !once->options.release_on_failure;
    if (!may_start) warn_of_overlap(once);
    return may_start;
}

/* Gives back the last grant first. If the lock went before the lead of the round, the next instance could take the
 * lock, find the lead held, and skip the run. */
static void finish_once(void *argument) {
    struct once *once = (struct once *)argument;
    if (once->held[NAME_LEAD]) {
        /* An exit may have told the job to stop, although the release still succeeds. */
        bool was_stopped = ticketing_left(once->held[NAME_LEAD]) == 0;
        char reason[MESSAGE_BYTES];
        snprintf(reason, sizeof reason, "the job ran, but its lead was lost before it returned%s%s",
                 was_stopped ? ": " : "", was_stopped ? ticketing_reason(once->held[NAME_LEAD]) : "");
        bool lost = ticketing_release(once->held[NAME_LEAD]) == TICKETING_NOT_HELD || was_stopped;
        if (lost && once->result.outcome == TICKETING_ONCE_RAN) conclude(once, TICKETING_ONCE_LEAD_LOST, reason);
    }
    if (once->keeps_round) {
        detach_lock(once->held[ROUND_LEAD]);
        detach_lock(once->held[ROUND_LOCK]);
    } else {
        ticketing_release(once->held[ROUND_LEAD]);
        ticketing_release(once->held[ROUND_LOCK]);
    }
    leave_for_good(once->client, enter(once->client));
}

static void run_job(struct once *once, int (*job)(const ticketing_run *, void *), void *argument) {
    ticketing_lock *lead = once->held[NAME_LEAD];
    uint64_t token = ticketing_token(lead ? lead : once->held[ROUND_LOCK]);
    ticketing_run run = {once->name, once->round.start_millis / 1000, token, lead};
    int ignored;
    pthread_cleanup_push(finish_once, once);
    pthread_setcancelstate(once->cancel_state, &ignored);
    once->result.job_status = job(&run, argument);
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &ignored);
    pthread_cleanup_pop(0);

    if (once->result.job_status != 0) {
        conclude(once, TICKETING_ONCE_JOB_FAILED, "the job ran, and failed");
    } else {
        conclude(once, TICKETING_ONCE_RAN, "the job ran");
        once->keeps_round = true;
    }
}

ticketing_once_result ticketing_once(ticketing *client, const char *name, const ticketing_once_options *options,
                                     int (*job)(const ticketing_run *, void *), void *argument) {
    struct once once;
    memset(&once, 0, sizeof once);
    char problem[MESSAGE_BYTES] = "the job is NULL";
    if (!job || !find_round(&once.round, name, options, wall_millis(), problem)) {
        conclude(&once, TICKETING_ONCE_INVALID, problem);
        return once.result;
    }
    if (!client) {
        conclude(&once, TICKETING_ONCE_BUSY, "no memory");
        return once.result;
    }
    once.client = client;
    once.name = name;
    once.options = *options;
    once.began = read_clock();
    once.patience = (options->window != 0 ? options->window : (double)DEFAULT_WINDOW) / 4;

    once.cancel_state = enter(client);
    client->references++; /* Another thread may close the client between two attempts. */
    leave(client, PTHREAD_CANCEL_DISABLE);
    if (take_round(&once)) run_job(&once, job, argument);
    finish_once(&once);
    pthread_setcancelstate(once.cancel_state, &once.cancel_state);
    return once.result;
}

double ticketing_run_left(const ticketing_run *run) {
    return run->lead ? ticketing_left(run->lead) : TICKETING_FOREVER;
}
