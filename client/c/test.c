/* What only the pipe needs. `make test` runs it. The binary is played by client/testdata/pipe, which answers as the key
 * says. For example, it grants the key "pid" with its process ID as the token. */
#include "test.h"
#include "tests/inside.h"

static void child_dies(ticketing *t) {
    for (int i = 0; i < 20; i++) { /* new ones are started, also before anybody has noticed that one is dead */
        ticketing_lock *l = ticketing_ask(t, "pid", 5, 30);
        CHECK(ticketing_wait(l) == TICKETING_GRANTED);
        kill((pid_t)ticketing_token(l), SIGKILL);
        ticketing_lock *next = ticketing_ask(t, "token-2", 5, 30);
        ticketing_outcome outcome = ticketing_wait(next); /* unknown: it took the line, and died */
        CHECK(outcome == TICKETING_GRANTED || outcome == TICKETING_UNKNOWN);
        ticketing_release(next);
        CHECK(ticketing_release(l) == TICKETING_UNCONFIRMED);
    }
}

/* `ticketing pipe` is no child of this program, but operators must still see who holds a lock. */
static void named(ticketing *t) {
#ifdef __linux__
    char pid[32];
    snprintf(pid, sizeof pid, "[%d]", (int)getpid());
    ticketing_lock *l = ticketing_ask(t, "name", 5, 30);
    CHECK(ticketing_wait(l) == TICKETING_INVALID && strstr(ticketing_reason(l), pid));
    ticketing_release(l);
#endif
    (void)t;
}

static void expect_no_start(ticketing *t, const char *fake, const char *reason, int misconfigured) {
    setenv("FAKE", fake, 1);
    ticketing_lock *l = ticketing_ask(t, "k", 5, 30);
    unsetenv("FAKE");
    CHECK(ticketing_wait(l) == TICKETING_BUSY && strstr(ticketing_reason(l), reason));
    CHECK(ticketing_misconfigured(l) == misconfigured);
    ticketing_release(l);
}

/* The client learns why the binary did not start, whatever the program does with SIGCHLD. */
static void child_does_not_start(ticketing *t) {
    expect_no_start(t, "killed", "signal 9", 0);
    sigset_t child;
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    pthread_sigmask(SIG_BLOCK, &child, NULL);
    signal(SIGCHLD, SIG_IGN);
    expect_no_start(t, "mute", "exit code 78", 1);
    signal(SIGCHLD, SIG_DFL);
    pthread_sigmask(SIG_UNBLOCK, &child, NULL);
}

static void close_waits_for_the_child(ticketing *unused) {
    (void)unused;
    ticketing *t = ticketing_open();
    ticketing_lock *l = ticketing_ask(t, "pid", 5, 30);
    CHECK(ticketing_wait(l) == TICKETING_GRANTED);
    ticketing_close(t);
    CHECK(kill((pid_t)ticketing_token(l), 0) == -1);
    ticketing_release(l);
}

static void grant_crosses_the_withdrawal(ticketing *t) {
    CHECK(ticketing_release(ticketing_ask(t, "late", 5, 30)) == TICKETING_RELEASED);
}

/* The binary never reports the end of "silent", so the client has only its own clock. */
static void fake_clock(ticketing *t) {
    frozen = 1;
    expect_loss(ticketing_lead(t, "silent", 5, 30));
}

/* A shell would give up the effective group, which the binary may need to read the secret. So it is a direct child. */
static void no_shell_in_a_setgid_program(ticketing *t) {
    if (setregid(65534, 0) != 0) return; /* Only root can do that. */
    ticketing_lock *l = ticketing_ask(t, "pid", 5, 30);
    CHECK(ticketing_wait(l) == TICKETING_GRANTED && waitpid((pid_t)ticketing_token(l), NULL, WNOHANG) == 0);
    ticketing_release(l);
}

/* This build has only the pipe. The variable may be meant for other programs, but the option is meant for this one. */
static void no_native_transport(ticketing *t) {
    setenv("TICKETING_TRANSPORT", "native", 1);
    CHECK(ticketing_release(ticketing_ask(t, "token-1", 5, 30)) != TICKETING_BUSY);
    unsetenv("TICKETING_TRANSPORT");
    ticketing *native = ticketing_open_with(&(ticketing_options){.transport = TICKETING_NATIVE});
    ticketing_lock *l = ticketing_ask(native, "token-1", 5, 30);
    CHECK(ticketing_wait(l) == TICKETING_BUSY && ticketing_misconfigured(l) && strstr(ticketing_reason(l), "OpenSSL"));
    ticketing_release(l);
    ticketing_close(native);
}

int main(void) {
    void (*tests[])(ticketing *) = {
        child_dies, named, child_does_not_start, close_waits_for_the_child, grant_crosses_the_withdrawal,
        no_native_transport,
        fake_clock, no_shell_in_a_setgid_program, /* These two change the process for good. */
    };
    alarm(60);
    setenv("TICKETING_BINARY", "../testdata/pipe", 1);
    for (size_t i = 0; i < sizeof tests / sizeof *tests; i++) {
        ticketing *t = ticketing_open();
        tests[i](t);
        ticketing_close(t);
    }
    printf("%zu passed, 0 failed\n", sizeof tests / sizeof *tests);
    return 0;
}
