/* Runs a scheduled job on one instance. "The rule of once" in the manual has the steps and their retries. */
#include "client.h"
#include "round.h"

#include <time.h>

enum { DEFAULT_WINDOW = 50, ONCE_LEAD_LEASE = 30, ONCE_PAUSE_MILLIS = 25 };

enum step { ROUND_LEAD, NAME_LEAD, STEPS };

/* One call of ticketing_once. */
struct once {
    ticketing *client;
    const char *name;
    ticketing_once_options options;
    struct round round;
    double began;
    double window;               /* The default is cut to the longest lease of the cluster. */
    ticketing_lock *held[STEPS]; /* the grant of each step */
    bool in_doubt;               /* An answer of this step was lost, so the holder may be an earlier attempt. */
    bool skips_only_mark;        /* An earlier call of this client may still hold the round or the name. */
    bool may_leave_grant;        /* An attempt or a release has had no answer. */
    bool succeeded;              /* The job has returned 0, and has not lost the lead of its name. */
    int cancel_state;            /* of the caller; only the job and the pause after its failure can be cancelled */
    ticketing_once_result result;
};

/* Reads the clock that names the rounds. A test may fake it, because no lease depends on it. */
static int64_t wall_millis(void) {
    struct timespec time;
    clock_gettime(CLOCK_REALTIME, &time);
    return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

INTERNAL void forget_unsettled_rounds(ticketing *client, double time) {
    struct unsettled_round **link = &client->unsettled_rounds;
    while (*link) {
        struct unsettled_round *round = *link;
        if (round->end > time) {
            link = &round->next;
        } else {
            *link = round->next;
            free(round);
        }
    }
}

/* Reports whether an earlier call may have left a grant behind in this round. The mutex is held. */
static bool is_unsettled(const struct once *once) {
    if (is_inherited(once->client)) return false;
    forget_unsettled_rounds(once->client, read_clock());
    for (const struct unsettled_round *round = once->client->unsettled_rounds; round; round = round->next) {
        if (strcmp(round->key, once->round.key) == 0) return true;
    }
    return false;
}

/* Keeps a retry from skipping for a grant that this call may leave behind. The mutex is held. */
static void leave_unsettled(const struct once *once) {
    if (is_inherited(once->client)) return;
    struct unsettled_round *round = (struct unsettled_round *)malloc(sizeof *round);
    if (!round) return;
    memcpy(round->key, once->round.key, sizeof round->key);
    round->end = read_clock() + max_of(once->window, ONCE_LEAD_LEASE);
    round->next = once->client->unsettled_rounds;
    once->client->unsettled_rounds = round;
}

/* Returns for how long one step keeps asking. */
static double patience_of(const struct once *once) { return once->window / 4; }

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
    struct terms terms = {.leads = true, .lease = ONCE_LEAD_LEASE, .default_lease = true, .limit = TICKETING_FOREVER};
    if (step == NAME_LEAD) return request_lock(once->client, once->name, &terms);

    terms.of_round = true;
    terms.default_lease = once->options.window == 0;
    terms.lease = terms.default_lease ? (double)DEFAULT_WINDOW : max_of(once->options.window, MIN_LEAD_LEASE);
    return request_lock(once->client, once->round.key, &terms);
}

/* Sets the result that a refusal leads to, and returns whether another attempt could change that result. */
static bool judge_refusal(struct once *once, enum step step, ticketing_lock *lock) {
    ticketing_outcome outcome = ticketing_wait(lock);
    const char *reason = ticketing_reason(lock);
    if (outcome == TICKETING_INVALID) return conclude(once, TICKETING_ONCE_INVALID, reason);
    if (ticketing_misconfigured(lock)) return conclude(once, TICKETING_ONCE_MISCONFIGURED, reason);

    if (outcome == TICKETING_TIMEOUT) {
        double ignored_up_to = once->skips_only_mark ? MAX_LEASE : 0; /* Only a mark lasts longer. */
        bool shows_holder = ticketing_holder_left(lock) > ignored_up_to;
        if (shows_holder && !once->in_doubt)
            return conclude(once, TICKETING_ONCE_SKIPPED,
                            step == NAME_LEAD ? "an earlier run has not finished" : "another instance has this round");
        reason = "the key is still taken, probably by an earlier call on this machine that has crashed or exited: "
                 "try again when its lease has ended";
    } else if (outcome == TICKETING_UNKNOWN) {
        once->in_doubt = true;
        conclude(once, TICKETING_ONCE_UNKNOWN, reason);
    }
    if (!once->in_doubt) conclude(once, TICKETING_ONCE_BUSY, reason);
    return true;
}

/* Asks until the step is granted, a refusal proves another holder, or the patience is over. */
static bool take_step(struct once *once, enum step step) {
    double give_up_at = (step == ROUND_LEAD ? once->began : read_clock()) + patience_of(once);
    once->in_doubt = false;
    while (check_client(once)) {
        ticketing_lock *lock = attempt_step(once, step);
        ticketing_outcome outcome = ticketing_wait(lock);
        if (outcome == TICKETING_GRANTED || outcome == TICKETING_NOT_HELD) { /* take_round() checks for a loss. */
            once->held[step] = lock;
            return true;
        }
        bool asks_again = judge_refusal(once, step, lock);
        ticketing_release(lock);
        if (!asks_again) break;
        sleep_millis(ONCE_PAUSE_MILLIS);
        if (read_clock() > give_up_at) break;
    }
    once->may_leave_grant = once->in_doubt;
    return false;
}

static void warn_of_overlap(const struct once *once) {
    int cancel_state = enter(once->client);
    log_line(once->client, TICKETING_LOG_WARNING, "the job %s was skipped, because an earlier run has not finished",
             once->name);
    leave(once->client, cancel_state);
}

/* Takes the steps before the job, and reports whether the job may start. */
static bool take_round(struct once *once) {
    if (!take_step(once, ROUND_LEAD)) return false;
    if (once->options.window == 0) once->window = ticketing_left(once->held[ROUND_LEAD]); /* It may be cut. */
    if (read_clock() > once->began + patience_of(once)) /* The window of another instance may have ended meanwhile. */
        return conclude(once, TICKETING_ONCE_BUSY, "the round was not granted within a quarter of the window");

    if (once->options.no_overlap && !take_step(once, NAME_LEAD)) {
        if (once->result.outcome == TICKETING_ONCE_SKIPPED) warn_of_overlap(once);
        return false;
    }
    bool has_lost_name = once->held[NAME_LEAD] && ticketing_left(once->held[NAME_LEAD]) == 0;
    if (has_lost_name || !keep_round(once->held[ROUND_LEAD], once->options.release_on_failure != 0))
        return conclude(once, TICKETING_ONCE_BUSY, "its lead was lost before it began, or the program is exiting");
    return true;
}

/* Releases the lead of the name, if the call has it. Its loss turns a job that has returned 0 into a failure. */
static void release_name(struct once *once) {
    ticketing_lock *lead = once->held[NAME_LEAD];
    if (!lead) return;
    once->held[NAME_LEAD] = NULL;
    /* An exit may have told the job to stop, although the release still succeeds. */
    bool was_stopped = ticketing_left(lead) == 0;
    char reason[MESSAGE_BYTES];
    snprintf(reason, sizeof reason, "the job ran, but its lead was lost before it returned%s%s",
             was_stopped ? ": " : "", was_stopped ? ticketing_reason(lead) : "");
    ticketing_outcome outcome = ticketing_release(lead);
    if (outcome == TICKETING_UNCONFIRMED) once->may_leave_grant = true;
    bool lost = outcome == TICKETING_NOT_HELD || was_stopped;
    if (lost && once->succeeded) {
        once->succeeded = false;
        conclude(once, TICKETING_ONCE_LEAD_LOST, reason);
    }
}

/* Holds the round a little longer, so that the instances that are on time skip a job that fails at once. */
static void pause_after_failure(struct once *once) {
    double ends_at = once->began + min_of(once->window / 10, once->options.round / 2);
    stop_keeping_round(once->held[ROUND_LEAD]);
    while (read_clock() < ends_at && ticketing_left(once->held[ROUND_LEAD]) > 0) {
        int ignored;
        pthread_setcancelstate(once->cancel_state, &ignored);
        pthread_testcancel();
        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &ignored);
        sleep_millis(ONCE_PAUSE_MILLIS);
    }
}

/* Marks the round or gives it back. It also runs after pthread_cancel and pthread_exit. The name is released first.
 * Otherwise the next instance could take the round, find the name still held, and skip the run. */
static void finish_once(void *argument) {
    struct once *once = (struct once *)argument;
    ticketing_lock *round = once->held[ROUND_LEAD];
    release_name(once);
    if (once->succeeded) {
        mark_round(round, once->round.mark_lease);
    } else if (round) {
        stop_keeping_round(round);
        if (ticketing_free(round) == TICKETING_UNCONFIRMED) once->may_leave_grant = true;
    }
    int cancel_state = enter(once->client);
    if (once->may_leave_grant && !once->succeeded) leave_unsettled(once);
    leave_for_good(once->client, cancel_state);
}

static void run_job(struct once *once, int (*job)(const ticketing_run *, void *), void *argument) {
    ticketing_lock *lead = once->held[NAME_LEAD];
    uint64_t token = ticketing_token(lead ? lead : once->held[ROUND_LEAD]);
    ticketing_run run = {once->name, once->round.start_millis / 1000, token, lead};
    int ignored;
    pthread_cleanup_push(finish_once, once);
    pthread_setcancelstate(once->cancel_state, &ignored);
    once->result.job_status = job(&run, argument);
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &ignored);

    once->succeeded = once->result.job_status == 0;
    if (once->succeeded)
        conclude(once, TICKETING_ONCE_RAN, "the job ran");
    else
        conclude(once, TICKETING_ONCE_JOB_FAILED, "the job ran, and failed");
    release_name(once);
    if (!once->succeeded && !once->options.release_on_failure) pause_after_failure(once);
    pthread_cleanup_pop(0);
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
    once.window = options->window != 0 ? options->window : (double)DEFAULT_WINDOW;

    once.cancel_state = enter(client);
    client->references++; /* Another thread may close the client between two attempts. */
    once.skips_only_mark = is_unsettled(&once);
    leave(client, PTHREAD_CANCEL_DISABLE);
    if (take_round(&once)) run_job(&once, job, argument);
    finish_once(&once);
    pthread_setcancelstate(once.cancel_state, &once.cancel_state);
    return once.result;
}

double ticketing_run_left(const ticketing_run *run) {
    return run->lead ? ticketing_left(run->lead) : TICKETING_FOREVER;
}
