/* Exits and forks while OpenSSL is in use, and a missing client certificate. cluster.py runs it. */
#include "rig.h"
#include "exit.h"

#include <openssl/ssl.h>

static ticketing_lock *ask(const char *name) { return ticketing_ask(locks, name, 60, TICKETING_DEFAULT_LEASE); }

static int exit_has_flushed[2], rival_has_asked[2];

static void let_the_rival_ask(void) {
    char byte;
    CHECK(write(exit_has_flushed[1], "", 1) == 1 && read(rival_has_asked[0], &byte, 1) == 1);
}

static void ask_during_the_exit(void) {
    char byte;
    rival = ticketing_open();
    CHECK(read(exit_has_flushed[0], &byte, 1) == 1 && is_taken(ticketing_ask, "held-at-cleanup"));
    CHECK(write(rival_has_asked[1], "", 1) == 1);
}

static int has_ended;

static void close_after_the_cleanup(void) {
    ticketing_close(locks);
    CHECK(noted(&has_ended));
}

/* Handlers that run after OpenSSL's own may still wait for threads, which must be told when their locks end. */
static void expect_a_callback_after_the_cleanup(void) {
    atexit(close_after_the_cleanup);
    leaks_by_design = true;
    OPENSSL_init_ssl(0, NULL);
    locks = ticketing_open();
    ticketing_lock *lock = granted(ask("left-at-cleanup"));
    CHECK(ticketing_leave_to_lease(lock) == TICKETING_GRANTED);
    ticketing_add_on_end(lock, note, &has_ended);
}

/* The program has used OpenSSL first, so OpenSSL cleans itself up before the client's destructor runs. */
static void exit_after_own_use_of_openssl(void) {
    CHECK(pipe(exit_has_flushed) == 0 && pipe(rival_has_asked) == 0);
    pid_t child = fork();
    if (child == 0) {
        alarm(60);
        leaks_by_design = true;
        OPENSSL_init_ssl(0, NULL);
        locks = ticketing_open();
        granted(ask("held-at-cleanup"));
        work_last(let_the_rival_ask);
        exit(0);
    }
    run_program(ask_during_the_exit);
    expect_success(child);
}

static int fork_has_begun;

static void delay_fork(void) {
    note(&fork_has_begun);
    sleep_ms(300);
}

static void *fork_once(void *unused) {
    if (fork() == 0) _exit(0);
    for (;;) pause();
    return unused;
}

/* The exit encrypts its releases, and a fork waits for OpenSSL and for the exit. They must not wait for each other. */
static void exit_during_fork(const char *name) {
    pid_t child = fork();
    if (child == 0) {
        alarm(30);
        leaks_by_design = true;
        locks = ticketing_open();
        pthread_atfork(delay_fork, NULL, NULL);
        granted(ask(name));
        pthread_t thread;
        pthread_create(&thread, NULL, fork_once, NULL);
        await_note(&fork_has_begun);
        exit(0);
    }
    expect_success(child);
}

int main(void) {
    alarm(120);
    expect_no_lost_update("counter");
    exit_after_own_use_of_openssl();
    run_program(expect_a_callback_after_the_cleanup);
    exit_during_fork("released-during-a-fork");
    locks = ticketing_open();
    ticketing_release(granted(ticketing_ask(locks, "held-at-cleanup", 20, 30)));
    ticketing_release(granted(ticketing_ask(locks, "released-during-a-fork", 20, 30)));

    unsetenv("TICKETING_TLS_CLIENT_CERT");
    unsetenv("TICKETING_TLS_CLIENT_KEY");
    ticketing *stranger = ticketing_open();
    ticketing_lock *refused = ticketing_ask(stranger, "refused", 60, 30);
    CHECK(ticketing_wait(refused) == TICKETING_BUSY && strstr(ticketing_reason(refused), "TICKETING_TLS_CLIENT_CERT"));
    ticketing_release(refused);
    ticketing_close(stranger);
    ticketing_close(locks);
    puts("passed over TLS");
}
