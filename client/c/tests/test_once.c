/* ticketing_once. It runs against a real server, and on the stand-in. */
#include "rig.h"

#include "../src/client.h"

static const int64_t scheduled = 4102444800 + 59; /* in the first minute of the year 2100 */
static ticketing_once_options options = {.round = 60, .scheduled = &scheduled};
static int runs;

static int count_run(const ticketing_run *run, void *status) {
    CHECK(strcmp(run->name, key) == 0 && run->round % 60 == 0 && run->token != 0);
    CHECK(options.no_overlap ? ticketing_run_left(run) <= 30 : ticketing_run_left(run) == TICKETING_FOREVER);
    runs++;
    return status ? *(int *)status : 0;
}

static ticketing_once_outcome run_on(ticketing *client) {
    return ticketing_once(client, key, &options, count_run, NULL).outcome;
}

static void a_failed_job(void) {
    int status = 7;
    options.release_on_failure = 1;
    ticketing_once_result result = ticketing_once(locks, key, &options, count_run, &status);
    CHECK(result.outcome == TICKETING_ONCE_JOB_FAILED && result.job_status == 7);
    options.release_on_failure = 0;
    double began = read_clock();
    CHECK(ticketing_once(rival, key, &options, count_run, &status).outcome == TICKETING_ONCE_JOB_FAILED);
    CHECK(read_clock() - began > 4);
    CHECK(run_on(locks) == TICKETING_ONCE_RAN && runs == 3);
}

static int close_client(const ticketing_run *run, void *client) {
    int ended = 0;
    ticketing_add_on_end(run->lead, note, &ended);
    ticketing_close(client);
    CHECK(noted(&ended) && ticketing_run_left(run) == 0);
    return 0;
}

static void a_lost_lead_is_reported(void) {
    ticketing *client = open_client();
    options.no_overlap = 1;
    CHECK(ticketing_once(client, key, &options, close_client, client).outcome == TICKETING_ONCE_LEAD_LOST);
}

/* Returns for how long the round of a job stays taken. */
static double round_left(const char *name) {
    char round_key[MAX_KEY_BYTES + 1];
    snprintf(round_key, sizeof round_key, "%s@2100-01-01T00:00:00Z", name);
    ticketing_lock *lock = ticketing_ask(rival, round_key, 1, 30);
    CHECK(ticketing_wait(lock) == TICKETING_TIMEOUT);
    double left = ticketing_holder_left(lock);
    ticketing_release(lock);
    return left;
}

static void count_missing_mark(void *count, ticketing_log_level level, const char *line) {
    if (level != TICKETING_LOG_WARNING || !strstr(line, "the round was not marked as done")) return;
    CHECK(strncmp(line, key, strlen(key)) == 0);
    ++*(int *)count;
}

static void a_close_in_the_job_keeps_the_window_and_warns(void) {
    if (in_memory()) return;
    int warnings = 0;
    ticketing *client = ticketing_open_with(&(ticketing_options){.log = count_missing_mark, .log_argument = &warnings});
    options.no_overlap = 1;
    options.release_on_failure = 1;
    options.window = 200;
    ticketing_once(client, key, &options, close_client, client);
    double left = round_left(key);
    CHECK(warnings == 1 && left > 100 && left < 251);
}

static const struct transport *stand_in;

/* Stands for a pause of the program: each lead has ended when its grant is read. */
static void ask_and_pause(ticketing_lock *lock) {
    stand_in->ask(lock);
    lock->end = read_clock();
}

static void a_job_does_not_start_after_the_lead_of_its_round(void) {
    if (!in_memory()) return;
    static struct transport pausing;
    int cancel_state = enter(locks);
    CHECK(start_transport(locks));
    stand_in = locks->transport;
    pausing = *stand_in;
    pausing.ask = ask_and_pause;
    locks->transport = &pausing;
    leave(locks, cancel_state);

    options.window = 200;
    ticketing_once_result result = ticketing_once(locks, key, &options, count_run, NULL);
    CHECK(result.outcome == TICKETING_ONCE_BUSY && strstr(result.reason, "its lead was lost") && runs == 0);
}

static int hang(const ticketing_run *run, void *started) {
    (void)run;
    note(started);
    /* The sanitizers lose track of a thread that is cancelled inside usleep, or with a variable in this frame. */
    static int state;
    for (;;) {
        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &state);
        sleep_ms(1);
        pthread_setcancelstate(state, &state);
        pthread_testcancel();
    }
    return 0;
}

static int fail(const ticketing_run *run, void *started) {
    (void)run;
    note(started);
    return 1;
}

static int end_thread(const ticketing_run *run, void *started) {
    (void)run;
    note(started);
    pthread_exit(NULL);
}

static int (*job_of_thread)(const ticketing_run *, void *);
static ticketing *client_of_thread;

static void *run_in_thread(void *started) {
    ticketing_once(client_of_thread, key, &options, job_of_thread, started);
    return NULL;
}

/* Returns when the job has begun. The pause after a failure would last for 25 s. */
static pthread_t start_job(ticketing *client, int (*job)(const ticketing_run *, void *)) {
    static int started;
    options.no_overlap = 1;
    options.window = 250;
    client_of_thread = client;
    job_of_thread = job;
    pthread_t thread;
    pthread_create(&thread, NULL, run_in_thread, &started);
    await_note(&started);
    return thread;
}

/* Expects that the call ends well before a pause would, and that a retry runs the job. */
static void expect_release_at_once(pthread_t thread, const void *expected) {
    double began = read_clock();
    void *result;
    pthread_join(thread, &result);
    CHECK(result == expected && read_clock() - began < 15);
    CHECK(run_on(rival) == TICKETING_ONCE_RAN);
}

static void a_cancelled_job_releases_its_round_at_once(void) {
    pthread_t thread = start_job(locks, hang);
    pthread_cancel(thread);
    expect_release_at_once(thread, PTHREAD_CANCELED);
}

static void a_job_that_ends_its_thread_releases_its_round_at_once(void) {
    expect_release_at_once(start_job(locks, end_thread), NULL);
}

static void a_cancellation_ends_the_pause(void) {
    pthread_t thread = start_job(locks, fail);
    expect_free(key); /* The name is released before the pause. */
    CHECK(round_left(key) > 0);
    pthread_cancel(thread);
    expect_release_at_once(thread, PTHREAD_CANCELED);
}

static void a_close_ends_the_pause_and_releases_the_round(void) {
    if (in_memory()) return;
    ticketing *client = open_client();
    pthread_t thread = start_job(client, fail);
    expect_free(key);
    CHECK(round_left(key) > 0);
    ticketing_close(client);
    expect_release_at_once(thread, NULL);
}

static int cancel_and_succeed(const ticketing_run *run, void *started) {
    (void)run;
    note(started);
    return pthread_cancel(pthread_self());
}

static void a_job_that_succeeds_despite_a_cancellation_is_done(void) {
    pthread_join(start_job(locks, cancel_and_succeed), NULL);
    CHECK(round_left(key) > MAX_LEASE);
}

static int succeed(const ticketing_run *run, void *unused) {
    (void)unused;
    return run->token == 0;
}

static void a_mark_leaves_nothing_in_the_client(void) {
    char name[108] = "";
    memset(name, 'x', 107);
    memcpy(name, key, strlen(key));
    CHECK(ticketing_once(locks, name, &options, succeed, NULL).outcome == TICKETING_ONCE_RAN);
    int cancel_state = enter(locks);
    CHECK(!next_lock(locks, NULL));
    leave(locks, cancel_state);
    CHECK(round_left(name) > MAX_LEASE);
}

static void errors_are_no_skips(void) {
    CHECK(ticketing_once(locks, key, NULL, count_run, NULL).outcome == TICKETING_ONCE_INVALID);
    CHECK(ticketing_once(locks, key, &options, NULL, NULL).outcome == TICKETING_ONCE_INVALID);
    ticketing_once_options monthly = {.round = 2629746}; /* std::chrono::months(1) */
    CHECK(strstr(ticketing_once(locks, key, &monthly, count_run, NULL).reason, "months and years differ"));
    if (in_memory()) return;
    ticketing *client = ticketing_open_with(&(ticketing_options){.token = "wrong"});
    ticketing_once_result result = ticketing_once(client, key, &options, count_run, NULL);
    CHECK(result.outcome == TICKETING_ONCE_MISCONFIGURED && strstr(result.reason, "perhaps on no instance"));
    ticketing_close(client);
}

int main(void) {
    const struct test tests[] = {
        TEST(a_failed_job),
        TEST(a_lost_lead_is_reported),
        TEST(a_close_in_the_job_keeps_the_window_and_warns),
        TEST(a_job_does_not_start_after_the_lead_of_its_round),
        TEST(a_cancelled_job_releases_its_round_at_once),
        TEST(a_job_that_ends_its_thread_releases_its_round_at_once),
        TEST(a_cancellation_ends_the_pause),
        TEST(a_close_ends_the_pause_and_releases_the_round),
        TEST(a_job_that_succeeds_despite_a_cancellation_is_done),
        TEST(a_mark_leaves_nothing_in_the_client),
        TEST(errors_are_no_skips),
    };
    return RUN(tests);
}
