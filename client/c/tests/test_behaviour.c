/* Strings, threads, callbacks and options. It runs against a real server, and on the stand-in. */
#include "rig.h"

#include <fcntl.h>

#include <math.h>
#include <sys/resource.h>

static void expect_invalid(ticketing_lock *lock, const char *words) {
    CHECK(ticketing_wait(lock) == TICKETING_INVALID && strstr(ticketing_reason(lock), words));
    ticketing_release(lock);
}

static void bad_arguments(void) {
    const char *keys[] = {NULL, "\xff", "\xed\xa0\x80", "\xc0\xaf", "\xe2\x80"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) expect_invalid(ticketing_ask(locks, keys[i], 1, 30), "128");
    expect_invalid(ticketing_ask(locks, "a \xe2\x80\xae", 1, 30), "\"a \\u202e\"");
    expect_invalid(ticketing_ask(locks, key, NAN, 30), "wait");
    expect_invalid(ticketing_ask(locks, key, 1, NAN), "lease");
    expect_invalid(ticketing_lead_with_limit(locks, key, 1, 30, NAN), "limit");
}

static long counter; /* Only the lock protects it. */

static void *count_under_lock(void *own_key) {
    for (int i = 0; i < 25; i++) {
        ticketing_lock *shared = take(key);
        long seen = __atomic_load_n(&counter, __ATOMIC_RELAXED);
        CHECK(ticketing_release(take(own_key)) == TICKETING_RELEASED);
        __atomic_store_n(&counter, seen + 1, __ATOMIC_RELAXED);
        CHECK(ticketing_release(shared) == TICKETING_RELEASED);
        CHECK(ticketing_release(take(own_key)) == TICKETING_RELEASED);
    }
    return NULL;
}

static void threads_exclude_each_other(void) {
    pthread_t threads[8];
    char keys[8][80];
    for (int i = 0; i < 8; i++) {
        snprintf(keys[i], sizeof keys[i], "%s-%d", key, i);
        pthread_create(&threads[i], NULL, count_under_lock, keys[i]);
    }
    for (int i = 0; i < 8; i++) pthread_join(threads[i], NULL);
    CHECK(counter == 8 * 25);
}

static void *churn_until_closed(void *client) {
    for (unsigned turn = 0;; turn++) {
        ticketing_lock *lock = (turn % 3 ? ticketing_ask : ticketing_lead)(client, key, 60, 200);
        if (turn % 4 == 0) ticketing_cancel(lock);
        bool is_closed = ticketing_wait(lock) == TICKETING_BUSY;
        ticketing_release(lock);
        if (is_closed) return NULL;
    }
}

static void closing_while_threads_work(void) {
    for (int count = 1; count <= 8; count++) {
        ticketing *client = open_client();
        ticketing_lock *anchor = ticketing_ask(client, "", 0, 30); /* It keeps the closed client from being freed. */
        pthread_t threads[8];
        for (int i = 0; i < count; i++) pthread_create(&threads[i], NULL, churn_until_closed, client);
        sleep_ms(30);
        ticketing_close(client);
        for (int i = 0; i < count; i++) pthread_join(threads[i], NULL);
        ticketing_release(anchor);
    }
    expect_free(key);
}

static void freeing_releases_all_but_what_is_left(void) {
    CHECK(ticketing_free(take(key)) == TICKETING_RELEASED);
    ticketing_lock *lock = take(key);
    CHECK(ticketing_leave_to_lease(lock) == TICKETING_GRANTED && ticketing_free(lock) == TICKETING_GRANTED);
    CHECK(is_taken(ticketing_ask, key));
    lock = ticketing_ask(locks, key, 60, 30);
    CHECK(ticketing_leave_to_lease(lock) == TICKETING_NOT_HELD && ticketing_free(lock) == TICKETING_CANCELLED);
}

static void the_stand_in_ends_a_lease(void) {
    ticketing_lock *held = take(key), *next = ticketing_ask(locks, key, 60, 30);
    CHECK(ticketing_end_lease(locks, key) == in_memory() && !ticketing_end_lease(locks, "another"));
    CHECK(ticketing_release(held) == (in_memory() ? TICKETING_NOT_HELD : TICKETING_RELEASED));
    ticketing_release(granted(next));
}

static void a_refused_lock_has_no_time_left(void) {
    ticketing_lock *held = take(key), *refused = ticketing_ask(locks, key, 0.05, 30);
    CHECK(ticketing_wait(refused) == TICKETING_TIMEOUT && ticketing_left(refused) == 0);
    CHECK(ticketing_holder_left(refused) > 100 && ticketing_holder_left(held) == 0);
    ticketing_release(refused);
    ticketing_release(held);
}

static void locks_and_leads_share_one_queue(void) {
    ticketing_lock *first = take(key);
    ticketing_lock *second = ticketing_lead(locks, key, 60, 200), *third = ticketing_ask(locks, key, 60, 200);
    CHECK(is_taken(ticketing_lead, key) && ticketing_release(first) == TICKETING_RELEASED);
    granted(second);
    ticketing_lock *nested = ticketing_ask(locks, key, 0.05, 30);
    CHECK(ticketing_wait(nested) == TICKETING_TIMEOUT && strstr(ticketing_reason(nested), "not reentrant"));
    ticketing_release(nested);
    CHECK(ticketing_release(second) == TICKETING_RELEASED && ticketing_release(granted(third)) == TICKETING_RELEASED);
}

static void count_call(void *calls) { ++*(int *)calls; }

static void every_callback_is_called_once(void) {
    int calls[4] = {0};
    ticketing *client = open_client();
    ticketing_lock *lock = granted(ticketing_ask(client, key, 60, 200));
    ticketing_lock *lead = granted(ticketing_lead(client, other_key, 60, 200));
    ticketing_add_on_end(lock, count_call, &calls[0]);
    ticketing_add_on_end(lock, NULL, NULL);
    ticketing_add_on_end(lock, count_call, &calls[1]);
    ticketing_add_on_end(lock, count_call, &calls[2]);
    ticketing_add_on_end(lock, count_call, &calls[1]);
    ticketing_add_on_end(lead, count_call, &calls[3]);
    ticketing_close(client);
    CHECK(calls[0] == 0 && calls[1] == 1 && calls[2] == 1 && calls[3] == 1);
    ticketing_release(lock);
    ticketing_release(lead);
}

static void release_lock(void *lock) { ticketing_release(lock); }

static void a_callback_that_calls_the_library_aborts(void) {
    int errors[2], status;
    CHECK(pipe(errors) == 0);
    pid_t child = fork();
    if (child == 0) {
        alarm(60);
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        dup2(errors[1], STDERR_FILENO);
        locks = open_client();
        ticketing_lock *lock = ticketing_ask(locks, key, 60, 2);
        ticketing_add_on_end(lock, release_lock, lock);
        for (;;) pause();
    }
    close(errors[1]);
    CHECK(waitpid(child, &status, 0) == child && WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    char message[4096] = "";
    CHECK(read(errors[0], message, sizeof message - 1) > 0 && strstr(message, "a callback or a signal handler"));
}

static void expect_misconfigured(ticketing_options options, const char *words) {
    ticketing *client = ticketing_open_with(&options);
    ticketing_lock *lock = ticketing_ask(client, key, 60, 30);
    CHECK(ticketing_wait(lock) == TICKETING_BUSY && ticketing_misconfigured(lock));
    CHECK(strstr(ticketing_reason(lock), words) && !strstr(ticketing_reason(lock), "s3cret"));
    ticketing_release(lock);
    ticketing_close(client);
}

static void options_override_the_environment(void) {
    if (in_memory()) return;
    char *addresses = strdup(getenv("TICKETING_ADDRS"));
    expect_misconfigured((ticketing_options){.token = "s3cret"}, "authentication failed");
    expect_misconfigured((ticketing_options){.token = "s3cret", .token_file = "file"}, "both");
    expect_misconfigured((ticketing_options){.addrs = " , "}, "no address");
    expect_misconfigured((ticketing_options){.reserved[7] = key}, "zeros");

    setenv("TICKETING_ADDRS", "not an address", 1);
    ticketing *client = ticketing_open_with(&(ticketing_options){.addrs = addresses, .token = "", .tls_ca = ""});
    free(addresses); /* The options were copied. */
    ticketing_release(granted(ticketing_ask(client, key, 60, 30)));
    ticketing_close(client);
}

static void an_empty_option_turns_nothing_off(void) {
    if (in_memory()) return;
    setenv("TICKETING_TOKEN_FILE", "/dev/null/secret", 1);
    expect_misconfigured((ticketing_options){.token = ""}, "TICKETING_TOKEN_FILE is set");
    expect_misconfigured((ticketing_options){.token = "s3cret"}, "authentication failed");
    unsetenv("TICKETING_TOKEN_FILE");
    setenv("TICKETING_TOKEN", "s3cret", 1);
    expect_misconfigured((ticketing_options){.token_file = ""}, "TICKETING_TOKEN is set");
    setenv("TICKETING_TLS_CLIENT_CERT", "cert.pem", 1);
    expect_misconfigured((ticketing_options){.tls_client_cert = ""}, "TICKETING_TLS_CLIENT_CERT is set");
    setenv("TICKETING_TLS_CA", "ca.pem", 1);
    expect_misconfigured((ticketing_options){.tls_ca = " "}, "TICKETING_TLS_CA is set");
    /* The program itself gives up the CA here, so the next check is the one that fails. */
    expect_misconfigured((ticketing_options){.tls_ca = "", .tls_insecure = 1, .tls_client_cert = ""}, "CERT is set");
}

static void keep_line(void *lines, ticketing_log_level level, const char *line) {
    size_t used = strlen(lines);
    snprintf((char *)lines + used, 8192 - used, "%s %s\n", level == TICKETING_LOG_WARNING ? "warning" : "info", line);
}

/* Returns the log of a client whose lead reaches its limit. */
static const char *log_of_a_lost_lead(void) {
    static char lines[8192];
    char name[80];
    snprintf(name, sizeof name, "%s\xe2\x80\xae", key);
    *lines = '\0';
    ticketing *client = ticketing_open_with(&(ticketing_options){.log = keep_line, .log_argument = lines});
    int ended = 0;
    ticketing_lock *lead = ticketing_lead_with_limit(client, name, 60, 30, 1);
    ticketing_add_on_end(lead, note, &ended);
    await_note(&ended);
    ticketing_release(lead);
    ticketing_close(client);
    return lines;
}

static void events_are_logged(void) {
    if (in_memory()) return;
    const char *lines = log_of_a_lost_lead();
    CHECK(strstr(lines, "warning the lead of c-") && strstr(lines, "\\u202e was lost"));
    CHECK(strstr(lines, "info the cluster leader is 127.0.0.1:") && strstr(lines, "connected to"));
}

static void an_unknown_variable_is_logged(void) {
    if (in_memory()) return;
    setenv("TICKETING_TOKN", "x", 1);
    CHECK(strstr(log_of_a_lost_lead(), "warning unknown variables are ignored: TICKETING_TOKN"));
}

/* Has a lead reach its limit, while standard error is the given descriptor. */
static void lose_a_lead_beside(int descriptor) {
    char name[80];
    snprintf(name, sizeof name, "%s\xe2\x80\xae", key);
    int original = dup(STDERR_FILENO), ended = 0;
    dup2(descriptor, STDERR_FILENO);
    ticketing_lock *lead = ticketing_lead_with_limit(locks, name, 60, 30, 1);
    ticketing_add_on_end(lead, note, &ended);
    await_note(&ended);
    ticketing_outcome outcome = ticketing_release(lead);
    dup2(original, STDERR_FILENO);
    CHECK(outcome == TICKETING_NOT_HELD);
}

static void without_a_log_only_warnings_go_to_standard_error(void) {
    int ends[2];
    char lines[1024] = "";
    CHECK(pipe(ends) == 0);
    lose_a_lead_beside(ends[1]);
    close(ends[1]);
    ssize_t size = read(ends[0], lines, sizeof lines - 1);
    if (in_memory()) {
        CHECK(size == 0);
        return;
    }
    CHECK(strstr(lines, "ticketing: the lead of c-") == lines && strstr(lines, "\\u202e was lost"));
    CHECK(strchr(lines, '\n') == lines + size - 1);
}

static void a_full_standard_error_blocks_nothing(void) {
    int ends[2];
    CHECK(pipe(ends) == 0 && fcntl(ends[1], F_SETFL, O_NONBLOCK) == 0);
    while (write(ends[1], key, sizeof key) > 0) continue;
    CHECK(fcntl(ends[1], F_SETFL, 0) == 0);
    lose_a_lead_beside(ends[1]);
}

static int do_nothing(const ticketing_run *run, void *argument) {
    (void)run, (void)argument;
    return 0;
}

/* The warning of an overlap is written by the caller's thread, which takes signals. */
static void a_broken_standard_error_raises_no_sigpipe(void) {
    ticketing_lock *earlier_run = granted(ticketing_lead(rival, key, 60, 30));
    int ends[2], original = dup(STDERR_FILENO);
    CHECK(pipe(ends) == 0 && close(ends[0]) == 0);
    signal(SIGPIPE, SIG_DFL);
    dup2(ends[1], STDERR_FILENO);
    ticketing_once_options options = {.round = 60, .no_overlap = 1};
    ticketing_once_result result = ticketing_once(locks, key, &options, do_nothing, NULL);
    dup2(original, STDERR_FILENO);
    CHECK(result.outcome == TICKETING_ONCE_SKIPPED);
    ticketing_release(earlier_run);
}

int main(void) {
    const struct test tests[] = {
        TEST(bad_arguments),
        TEST(threads_exclude_each_other),
        TEST(closing_while_threads_work),
        TEST(freeing_releases_all_but_what_is_left),
        TEST(the_stand_in_ends_a_lease),
        TEST(a_refused_lock_has_no_time_left),
        TEST(locks_and_leads_share_one_queue),
        TEST(every_callback_is_called_once),
        TEST(a_callback_that_calls_the_library_aborts),
        TEST(options_override_the_environment),
        TEST(an_empty_option_turns_nothing_off),
        TEST(events_are_logged),
        TEST(an_unknown_variable_is_logged),
        TEST(without_a_log_only_warnings_go_to_standard_error),
        TEST(a_full_standard_error_blocks_nothing),
        TEST(a_broken_standard_error_raises_no_sigpipe),
    };
    return RUN(tests);
}
