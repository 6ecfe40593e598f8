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
    CHECK(ticketing_once(rival, key, &options, count_run, &status).outcome == TICKETING_ONCE_JOB_FAILED);
    CHECK(run_on(locks) == TICKETING_ONCE_SKIPPED && runs == 2);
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

static const struct transport *stand_in;
static bool ends_window;

/* Stands for a pause of the program: each lead has ended when its grant is read, and perhaps the window has too. */
static void ask_and_pause(ticketing_lock *lock) {
    static ticketing_lock *round_lock;
    stand_in->ask(lock);
    if (!lock->terms.leads) {
        round_lock = lock;
        return;
    }
    lock->end = read_clock();
    if (ends_window) round_lock->end = read_clock();
}

static void a_job_starts_after_the_lead_of_its_round_but_not_after_its_window_too(void) {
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
    CHECK(run_on(locks) == TICKETING_ONCE_RAN);
    ends_window = true;
    CHECK(strstr(ticketing_once(locks, "late", &options, count_run, NULL).reason, "the window ended"));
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

static void *run_hanging_job(void *started) {
    ticketing_once(locks, key, &options, hang, started);
    return NULL;
}

static void a_cancelled_job_counts_as_failed(void) {
    int started = 0;
    pthread_t thread;
    options.no_overlap = options.release_on_failure = 1;
    pthread_create(&thread, NULL, run_hanging_job, &started);
    await_note(&started);
    pthread_cancel(thread);
    pthread_join(thread, NULL);
    CHECK(run_on(rival) == TICKETING_ONCE_RAN);
}

static int succeed(const ticketing_run *run, void *unused) {
    (void)unused;
    return run->token == 0;
}

static void the_longest_name_leaves_room_for_the_lead_of_its_round(void) {
    char name[101] = "", lead_key[129];
    memset(name, 'x', 100);
    memcpy(name, key, strlen(key));
    CHECK(ticketing_once(locks, name, &options, succeed, NULL).outcome == TICKETING_ONCE_RAN);
    snprintf(lead_key, sizeof lead_key, "%s@2100-01-01T00:00:00Z#lead.1", name);
    CHECK(is_taken(ticketing_ask, lead_key));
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
        TEST(a_job_starts_after_the_lead_of_its_round_but_not_after_its_window_too),
        TEST(a_cancelled_job_counts_as_failed),
        TEST(the_longest_name_leaves_room_for_the_lead_of_its_round),
        TEST(errors_are_no_skips),
    };
    return RUN(tests);
}
