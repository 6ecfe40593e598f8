/* Exits and forks while OpenSSL is in use, and a missing client certificate. cluster.py runs it. */
#include "rig.h"

#include <openssl/ssl.h>

static ticketing_lock *ask(const char *name) { return ticketing_ask(locks, name, 60, TICKETING_DEFAULT_LEASE); }

/* Has a process exit with a lock. If OpenSSL cleans itself up first, the lock must be left to its lease. */
static void exit_with_lock(const char *name, bool uses_openssl_first) {
    pid_t child = fork();
    if (child == 0) {
        leaks_by_design = uses_openssl_first;
        if (uses_openssl_first) OPENSSL_init_ssl(0, NULL);
        locks = ticketing_open();
        granted(ask(name));
        exit(0);
    }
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
    setenv("TICKETING_TRANSPORT", "native", 1);
    exit_with_lock("released-at-exit", false);
    exit_with_lock("kept-at-exit", true);
    exit_during_fork("released-during-a-fork");
    locks = rival = ticketing_open();
    CHECK(!is_taken(ticketing_ask, "released-at-exit") && !is_taken(ticketing_ask, "released-during-a-fork"));
    CHECK(is_taken(ticketing_ask, "kept-at-exit") == (OPENSSL_VERSION_NUMBER < 0x40000000L));

    ticketing *stranger = ticketing_open_with(&(ticketing_options){.tls_client_cert = "", .tls_client_key = ""});
    ticketing_lock *refused = ticketing_ask(stranger, "refused", 60, 30);
    CHECK(ticketing_wait(refused) == TICKETING_BUSY && strstr(ticketing_reason(refused), "TICKETING_TLS_CLIENT_CERT"));
    ticketing_release(refused);
    ticketing_close(stranger);
    ticketing_close(locks);
    puts("passed over TLS");
}
