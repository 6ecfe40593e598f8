/* The table "Inside a process" of the manual, against a real server. Each test is named after its row.
 * C has no garbage collection. */
#include "rig.h"
#include "exit.h"

#include <dirent.h>
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <openssl/ssl.h>

#ifdef __SANITIZE_THREAD__
static const bool has_thread_sanitizer = true;
#else
static const bool has_thread_sanitizer = false;
#endif

static void row_fork(void) {
    if (has_thread_sanitizer) return; /* It cannot start a thread in the fork of a process that has threads. */
    ticketing_lock *held = take(key), *lead = granted(ticketing_lead(locks, other_key, 60, 200));
    ticketing_lock *asked = ticketing_ask(locks, key, 60, 30);
    int ended = 0;
    ticketing_add_on_end(lead, note, &ended);
    pid_t child = fork();
    if (child == 0) {
        alarm(60);
        leaks_by_design = true;
        await_note(&ended);
        CHECK(ticketing_left(lead) == 0 && ticketing_leave_to_lease(lead) == TICKETING_NOT_HELD);
        CHECK(ticketing_wait(held) == TICKETING_NOT_HELD && strstr(ticketing_reason(held), "parent"));
        expect_loss(held);
        ticketing_cancel(asked);
        CHECK(ticketing_release(asked) == TICKETING_UNKNOWN && ticketing_release(lead) == TICKETING_NOT_HELD);
        CHECK(outcome_of(ticketing_ask(locks, key, 5, 30)) == TICKETING_BUSY);
        ticketing_close(locks);
        rival = ticketing_open();
        CHECK(is_taken(ticketing_ask, key));
        exit(0); /* The exit of the child releases nothing of the parent either. */
    }
    expect_success(child);
    CHECK(!noted(&ended) && ticketing_release(lead) == TICKETING_RELEASED);
    CHECK(ticketing_release(asked) == TICKETING_CANCELLED && ticketing_release(held) == TICKETING_RELEASED);
}

static void stop_program(void *unused) {
    (void)unused;
    _exit(3);
}

static void row_fork_and_exec(void) {
    if (has_thread_sanitizer) return;
    ticketing_lock *lead = granted(ticketing_lead(locks, key, 60, 200));
    ticketing_add_on_end(lead, stop_program, NULL);
    pid_t pid = fork();
    if (pid == 0) {
        sleep_ms(20);
        _exit(execlp("true", "true", (char *)NULL));
    }
    expect_success(pid);
    CHECK(ticketing_release(lead) == TICKETING_RELEASED);
}

static void row_fork_and_wait_for_all_children(void) {
    ticketing_lock *l = ticketing_ask(locks, key, 60, 200);
    pid_t worker = fork();
    if (worker == 0) _exit(0);
    CHECK(wait(NULL) == worker);
    CHECK(wait(NULL) == -1 && errno == ECHILD);
    CHECK(ticketing_release(granted(l)) == TICKETING_RELEASED);
}

pid_t __real_getpid(void);

static pid_t reused_pid;

pid_t __wrap_getpid(void) { return reused_pid ? reused_pid : __real_getpid(); }

/* A descendant can get the ID of a process that has ended, and process 1 can fork into a new PID namespace. */
static void row_fork_with_the_id_of_the_parent(void) {
    ticketing_lock *held = take(key);
    reused_pid = getpid();
    pid_t child = fork();
    if (child == 0) _exit(ticketing_left(held) > 0);
    expect_success(child);
    CHECK(ticketing_release(held) == TICKETING_RELEASED);
}

static int count_entries(const char *path) {
    int count = 0;
    DIR *folder = opendir(path);
    for (struct dirent *entry; (entry = readdir(folder));) count += entry->d_name[0] != '.';
    closedir(folder);
    return count;
}

static void row_fork_inherits_no_socket(void) {
    int descriptors = count_entries("/proc/self/fd");
    ticketing_lock *held = take(key);
    pid_t child = fork();
    if (child == 0) _exit(count_entries("/proc/self/fd") != descriptors);
    expect_success(child);
    CHECK(ticketing_release(held) == TICKETING_RELEASED);
}

static ticketing_lock *held_at_exit;

static void work_at_exit(void) { CHECK(ticketing_left(held_at_exit) > 0 && is_taken(ticketing_ask, key)); }

__attribute__((destructor)) static void work_in_destructor(void) {
    if (held_at_exit) work_at_exit();
}

static void exit_with_locks(void) {
    atexit(work_at_exit);
    locks = ticketing_open();
    rival = ticketing_open();
    held_at_exit = take(key);
    granted(ticketing_lead(locks, other_key, 60, 200));
    ticketing_ask(locks, key, 60, 200); /* This waiter must not inherit the key. */
}

static void row_exit(void) {
    run_program(exit_with_locks);
    expect_free(key);
    expect_free(other_key);
}

static void row_exit_flushes_files_first(void) { expect_no_lost_update(key); }

static void release_last(void) {
    work_at_exit();
    CHECK(ticketing_release(held_at_exit) == TICKETING_RELEASED);
    expect_free(key);
    CHECK(ticketing_release(take(key)) == TICKETING_RELEASED);
    take(key);
    ticketing_close(locks);
    expect_free(key);
}

static void exit_and_release(void) {
    locks = ticketing_open();
    rival = ticketing_open();
    held_at_exit = take(key);
    work_last(release_last);
}

static void row_exit_with_a_later_release(void) { run_program(exit_and_release); }

static ticketing_lock *lead_at_exit;

static void lead_last(void) {
    double before = ticketing_left(lead_at_exit);
    for (double left; (left = ticketing_left(lead_at_exit)) <= before; before = left) { /* until it is extended */
        CHECK(left > 0);
        sleep_ms(5);
    }
    CHECK(is_taken(ticketing_lead, key));
}

static void exit_slowly_with_a_lead(void) {
    locks = ticketing_open();
    rival = ticketing_open();
    lead_at_exit = granted(ticketing_lead(locks, key, 60, 9));
    work_last(lead_last);
}

static void row_exit_extends_a_lead(void) { run_program(exit_slowly_with_a_lead); }

static void leave_last(void) { CHECK(ticketing_leave_to_lease(held_at_exit) == TICKETING_BUSY); }

static void exit_and_leave(void) {
    locks = ticketing_open();
    rival = ticketing_open();
    held_at_exit = take(key);
    work_last(leave_last);
}

/* The request to release at close cannot be withdrawn, so the client must not promise that the lock stays. */
static void row_exit_cannot_be_undone(void) { run_program(exit_and_leave); }

static void *work_for_ever(void *has_lock) {
    held_at_exit = take(key);
    note(has_lock);
    for (;;) pause();
    return NULL;
}

static void exit_while_a_thread_works(void) {
    static int has_lock;
    pthread_t thread;
    locks = ticketing_open();
    rival = ticketing_open();
    pthread_create(&thread, NULL, work_for_ever, &has_lock);
    await_note(&has_lock);
    work_last(work_at_exit);
}

static void row_exit_while_another_thread_works(void) {
    run_program(exit_while_a_thread_works);
    expect_free(key);
}

static void *ask_until_granted(void *has_asked) {
    for (;;) {
        ticketing_lock *lock = ticketing_ask(locks, key, 60, 200);
        note(has_asked);
        while (ticketing_wait(lock) == TICKETING_GRANTED) pause();
        ticketing_release(lock);
    }
    return NULL;
}

static void exit_while_a_thread_asks(void) {
    static int has_asked;
    pthread_t thread;
    locks = ticketing_open();
    take(key);
    pthread_create(&thread, NULL, ask_until_granted, &has_asked);
    await_note(&has_asked);
}

/* The exit refuses the wait. If the next attempt got the key, nobody would release it. */
static void row_exit_while_another_thread_asks(void) {
    run_program(exit_while_a_thread_asks);
    expect_free(key);
}

static void exit_after_own_use_of_openssl(void) {
    CHECK(OPENSSL_init_ssl(0, NULL) == 1); /* OpenSSL will clean itself up before the client releases. */
    locks = ticketing_open();
    take(key);
}

static void row_exit_after_the_cleanup_of_openssl(void) {
    run_program(exit_after_own_use_of_openssl);
    expect_free(key);
}

static int handled;

static void handle(int number) {
    (void)number;
    note(&handled);
}

static void *interrupt_often(void *main_thread) {
    for (int i = 0; i < 200; i++) {
        pthread_kill(*(pthread_t *)main_thread, SIGINT);
        usleep(200);
    }
    return NULL;
}

static void row_signals(void) {
    CHECK(sigaction(SIGINT, &(struct sigaction){.sa_handler = handle}, NULL) == 0); /* without SA_RESTART */
    CHECK(setpgid(0, 0) == 0);
    ticketing_lock *held = take(key);
    kill(0, SIGINT); /* to the whole process group, as a terminal does */
    pthread_t self = pthread_self(), thread;
    pthread_create(&thread, NULL, interrupt_often, &self);
    for (int i = 0; i < 20; i++) CHECK(outcome_of(ticketing_ask(locks, key, 0.003, 30)) == TICKETING_TIMEOUT);
    pthread_join(thread, NULL);
    CHECK(noted(&handled) && ticketing_release(held) == TICKETING_RELEASED);
    CHECK(signal(SIGPIPE, SIG_DFL) == SIG_DFL && signal(SIGTERM, SIG_DFL) == SIG_DFL);
    CHECK(signal(SIGCHLD, SIG_DFL) == SIG_DFL);

    /* The client's thread does not take a signal that the program blocks in order to wait for it. */
    sigset_t term;
    int number;
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &term, NULL);
    kill(getpid(), SIGTERM);
    sleep_ms(50);
    CHECK(sigwait(&term, &number) == 0);
}

ssize_t __real_recv(int, void *, size_t, int);

static _Thread_local bool exits_in_recv;

/* Stands for a signal handler that calls exit while this thread waits for its own reply. */
ssize_t __wrap_recv(int socket, void *bytes, size_t size, int flags) {
    if (exits_in_recv) exit(0);
    return __real_recv(socket, bytes, size, flags);
}

static void close_client(void) { ticketing_close(locks); }

static void exit_in_a_wait(void) {
    locks = ticketing_open();
    atexit(close_client); /* as the destructor of a static Locks does */
    take(key);
    exits_in_recv = true;
    for (;;) outcome_of(ticketing_ask(locks, key, 0.05, 30));
}

static void row_signals_exit_in_a_handler(void) {
    run_program(exit_in_a_wait);
    expect_free(key);
}

/* A write to a socket that is shut down raises SIGPIPE, unless the writer has asked for an error instead. */
static void row_signals_no_sigpipe(void) {
    signal(SIGPIPE, SIG_DFL);
    ticketing_release(take(key));
    ticketing_lock *held = take(key);
    for (int descriptor = 3; descriptor < 64; descriptor++) {
        struct sockaddr_storage address;
        socklen_t size = sizeof address;
        bool is_socket = getsockname(descriptor, (struct sockaddr *)&address, &size) == 0;
        if (is_socket && address.ss_family == AF_INET) shutdown(descriptor, SHUT_WR);
    }
    ticketing_release(held);
    expect_free(key);
}

static void *wait_for(void *lock) { return (void *)(intptr_t)ticketing_wait(lock); }

static void row_cancellation(void) {
    ticketing_lock *held = take(key), *asked = ticketing_ask(locks, key, 60, 200);
    pthread_t thread;
    void *result;
    pthread_create(&thread, NULL, wait_for, asked);
    ticketing_cancel(asked);
    pthread_join(thread, &result);
    CHECK((intptr_t)result == TICKETING_CANCELLED && ticketing_release(asked) == TICKETING_CANCELLED);

    asked = ticketing_ask(locks, key, 60, 200);
    pthread_create(&thread, NULL, wait_for, asked);
    pthread_cancel(thread);
    pthread_join(thread, &result);
    CHECK(result == PTHREAD_CANCELED && ticketing_release(held) == TICKETING_RELEASED);
    expect_free(key);
    ticketing_release(asked);

    for (int i = 0; i < 50; i++) ticketing_release(ticketing_ask(locks, key, 60, 200)); /* Grants cross these. */
    expect_free(key);
}

static void row_close(void) {
    expect_free(key); /* The rival and the thread sanitizer have their threads from here on. */
    int threads = count_entries("/proc/self/task"), descriptors = count_entries("/proc/self/fd"), ended = 0;
    char left_key[80];
    snprintf(left_key, sizeof left_key, "%s-left", key);
    ticketing_lock *held = take(key), *left = take(left_key);
    ticketing_lock *lead = granted(ticketing_lead(locks, other_key, 60, 200));
    ticketing_lock *asked = ticketing_ask(locks, key, 60, 200);
    pthread_t thread;
    void *result;
    pthread_create(&thread, NULL, wait_for, asked);
    ticketing_add_on_end(lead, note, &ended);
    CHECK(ticketing_leave_to_lease(left) == TICKETING_GRANTED);
    ticketing_close(locks);
    locks = NULL;

    pthread_join(thread, &result);
    CHECK(noted(&ended) && (intptr_t)result == TICKETING_BUSY && ticketing_release(asked) == TICKETING_BUSY);
    expect_loss(held);
    expect_loss(lead);
    CHECK(ticketing_left(left) > 0 && ticketing_release(left) == TICKETING_UNCONFIRMED);
    CHECK(!is_taken(ticketing_ask, key) && !is_taken(ticketing_lead, other_key) && is_taken(ticketing_ask, left_key));
    CHECK(count_entries("/proc/self/fd") == descriptors);
    EVENTUALLY(count_entries("/proc/self/task") <= threads);
}

static void stop_under_a_lock(void) {
    locks = ticketing_open();
    ticketing_release(take(key));
    ticketing_lock *lock = ticketing_ask(locks, key, 60, 2);
    (void)ticketing_wait(lock);
    raise(SIGSTOP);
    CHECK(ticketing_left(lock) == 0 && ticketing_wait(lock) == TICKETING_NOT_HELD);
    CHECK(strstr(ticketing_reason(lock), "ended") && ticketing_release(lock) == TICKETING_NOT_HELD);
}

static void row_blocked_runtime(void) {
    int status;
    pid_t child = fork();
    if (child == 0) {
        stop_under_a_lock();
        _exit(0);
    }
    CHECK(waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status));
    expect_free(key);
    kill(child, SIGCONT);
    expect_success(child);
}

static int frozen;

/* Replaces the function of the C library, as test libraries do. */
int clock_gettime(clockid_t clock, struct timespec *time) {
    if (!frozen) return (int)syscall(SYS_clock_gettime, clock, time);
    *time = (struct timespec){1, 0};
    return 0;
}

static void row_fake_clocks(void) {
    frozen = 1;
    ticketing_lock *lock = ticketing_ask(locks, key, 60, 2);
    (void)ticketing_wait(lock);
    CHECK(ticketing_token(lock) != 0);
    expect_loss(lock);
}

int main(void) {
    const struct test tests[] = {
        TEST(row_fork),
        TEST(row_fork_and_exec),
        TEST(row_fork_and_wait_for_all_children),
        TEST(row_fork_with_the_id_of_the_parent),
        TEST(row_fork_inherits_no_socket),
        TEST(row_exit),
        TEST(row_exit_flushes_files_first),
        TEST(row_exit_with_a_later_release),
        TEST(row_exit_extends_a_lead),
        TEST(row_exit_cannot_be_undone),
        TEST(row_exit_while_another_thread_works),
        TEST(row_exit_while_another_thread_asks),
        TEST(row_exit_after_the_cleanup_of_openssl),
        TEST(row_signals),
        TEST(row_signals_exit_in_a_handler),
        TEST(row_signals_no_sigpipe),
        TEST(row_cancellation),
        TEST(row_close),
        TEST(row_blocked_runtime),
        TEST(row_fake_clocks),
    };
    return RUN(tests);
}
