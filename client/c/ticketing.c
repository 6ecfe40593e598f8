/* C11, and also C++11, for who compiles it beside a program in C++. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* CLOCK_BOOTTIME */
#endif
#include "ticketing.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#ifndef MSG_NOSIGNAL
#define MSG_NOSIGNAL 0 /* macOS has SO_NOSIGPIPE */
#endif
#ifndef SOCK_CLOEXEC
#define SOCK_CLOEXEC 0 /* nor that */
#endif
#ifndef CLOCK_BOOTTIME
#define CLOCK_BOOTTIME CLOCK_MONOTONIC /* which runs on while a Mac sleeps */
#endif

extern char **environ;

enum { WAITING = -1, BUCKETS = 1024 };

struct ticketing_lock {
    ticketing *owner;
    ticketing_lock *next; /* in its bucket */
    pthread_cond_t changed;
    uint64_t id, token;
    int outcome; /* WAITING, or a ticketing_outcome */
    bool leads;    /* It is a lead, and not a lock. */
    bool leaving;  /* Its release was asked for. */
    bool misconfigured;
    double lease, began, end;
    void (*call)(void *);
    void *argument;
    const char *reason;
    char detail[256]; /* what `ticketing pipe` says of a refusal */
};

struct ticketing {
    pid_t process;         /* that has opened this */
    pthread_mutex_t mutex; /* guards what follows, and the locks */
    pthread_cond_t ended;
    pthread_t reader;
    bool joinable; /* there is, or was, a reader */
    int socket;    /* input and output of `ticketing pipe`; -1: it does not run */
    pid_t pid;
    char problem[160]; /* why the last `ticketing pipe` did not start */
    bool misconfigured; /* The problem will not pass by itself. */
    uint64_t ids;
    double next_deadline;           /* No lead ends before; 0: none is held. Only the reader uses it. */
    ticketing_lock *locks[BUCKETS]; /* that an answer may come for, by ID */
    ticketing *next;                /* in `connected` */
};

/* Those with a socket. A forked process closes the sockets, or the locks of a killed parent would outlive it. */
static ticketing *connected;
static pthread_mutex_t connected_mutex = PTHREAD_MUTEX_INITIALIZER;

static void lock_connected(void) { pthread_mutex_lock(&connected_mutex); }

static void unlock_connected(void) { pthread_mutex_unlock(&connected_mutex); }

static void after_fork(void) {
    for (; connected; connected = connected->next) {
        close(connected->socket);
        connected->socket = -1;
    }
    unlock_connected();
}

static void watch_forks(void) { pthread_atfork(lock_connected, unlock_connected, after_fork); }

/* Makes t->socket, and returns its other end, or -1 with errno. */
static int open_socket(ticketing *t) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    int ends[2] = {-1, -1};
    lock_connected();
    bool opened = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0;
    if (opened) {
        fcntl(ends[0], F_SETFD, FD_CLOEXEC);
        fcntl(ends[1], F_SETFD, FD_CLOEXEC);
#ifdef SO_NOSIGPIPE
        int yes = 1;
        setsockopt(ends[0], SOL_SOCKET, SO_NOSIGPIPE, &yes, sizeof yes);
#endif
        t->socket = ends[0];
        t->next = connected;
        connected = t;
    }
    unlock_connected();
    return opened ? ends[1] : -1;
}

static void close_socket(ticketing *t) {
    lock_connected();
    ticketing **link = &connected;
    while (*link != t) link = &(*link)->next;
    *link = t->next;
    close(t->socket);
    t->socket = -1;
    unlock_connected();
}

/* Seconds on a clock that also runs while the machine is suspended. */
static double now(void) {
    struct timespec t;
    clock_gettime(CLOCK_BOOTTIME, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* Reads what `ticketing pipe` writes: digits, a point, three digits. strtod would look at the locale. */
static double seconds(const char *text) {
    char *point;
    double whole = (double)strtoll(text, &point, 10);
    return *point == '.' ? whole + (double)strtoll(point + 1, NULL, 10) / 1000 : whole;
}

/* After a fork the child process has no reader, and perhaps a locked mutex. What it has inherited is its parent's. */
static bool inherited(const ticketing *t) { return t->process != getpid(); }

static void enter(ticketing *t) {
    if (!inherited(t)) pthread_mutex_lock(&t->mutex);
}

static void leave(ticketing *t) {
    if (!inherited(t)) pthread_mutex_unlock(&t->mutex);
}

static bool say(ticketing *t, const char *line) {
    if (inherited(t)) return false;
    size_t left = strlen(line);
    while (left > 0) {
        ssize_t n = send(t->socket, line, left, MSG_NOSIGNAL);
        if (n < 0 && errno != EINTR) return false;
        if (n > 0) line += n, left -= (size_t)n;
    }
    return true;
}

static void say_id(ticketing *t, const char *request, uint64_t id) {
    char line[64];
    snprintf(line, sizeof line, "%s %" PRIu64 "\n", request, id);
    say(t, line);
}

/* Notes an outcome. The mutex is held. */
static void settle(ticketing_lock *l, ticketing_outcome outcome, const char *reason) {
    l->outcome = (int)outcome;
    l->reason = reason;
    pthread_cond_broadcast(&l->changed);
}

static void refuse(ticketing_lock *l, ticketing_outcome outcome, const char *detail) {
    snprintf(l->detail, sizeof l->detail, "%s", detail);
    settle(l, outcome, l->detail);
}

/* Refuses a lock because `ticketing pipe` did not start. */
static void refuse_unstarted(ticketing_lock *l) {
    l->misconfigured = l->owner->misconfigured;
    refuse(l, TICKETING_BUSY, l->owner->problem);
}

static bool is_leading(const ticketing_lock *l) { return l->leads && l->outcome == TICKETING_GRANTED && !l->leaving; }

/* Has the reader wake up by the deadline of a lead. */
static void watch(ticketing_lock *l) {
    double *next = &l->owner->next_deadline;
    if (is_leading(l) && (*next == 0 || l->end < *next)) *next = l->end;
}

/* Takes an answer, and reports whether others may follow. The mutex is held. */
static bool hear(ticketing_lock *l, const char *outcome, const char *detail) {
    if (strcmp(outcome, "granted") == 0) {
        char *rest;
        l->token = strtoull(detail, &rest, 10);
        l->end = l->began + seconds(rest);
        settle(l, TICKETING_GRANTED, "granted");
        watch(l);
        return true;
    }
    if (strcmp(outcome, "until") == 0) {
        if (now() < l->end) l->end = l->began + seconds(detail); /* A lead that has ended stays so. */
        return true;
    }
    if (strcmp(outcome, "released") == 0) {
        settle(l, TICKETING_RELEASED, "released");
    } else if (l->token != 0) {
        bool lost = strcmp(outcome, "unconfirmed") == 0 || strcmp(outcome, "lost") == 0;
        settle(l, lost ? TICKETING_UNCONFIRMED : TICKETING_NOT_HELD,
               lost ? "the release is not confirmed; the lease ends the lock" : "the lease ended before the release");
        if (l->call) l->call(l->argument);
        l->call = NULL;
    } else if (strcmp(outcome, "timeout") == 0) {
        l->end = seconds(detail);
        settle(l, TICKETING_TIMEOUT, "somebody else holds the lock");
    } else if (strcmp(outcome, "busy") == 0) {
        l->misconfigured = strstr(detail, "authentication failed") != NULL;
        refuse(l, TICKETING_BUSY, detail);
    } else if (strcmp(outcome, "invalid") == 0) {
        refuse(l, TICKETING_INVALID, detail);
    } else if (strcmp(outcome, "cancelled") == 0) {
        settle(l, TICKETING_CANCELLED, "cancelled");
    } else {
        l->end = *detail ? seconds(detail) : l->lease;
        settle(l, TICKETING_UNKNOWN, "perhaps granted, and the answer was lost");
    }
    return false;
}

/* Hands a line to the lock that it is about. The mutex is held. */
static void dispatch(ticketing *t, char *line) {
    const char unknown_request[] = "- invalid \"lead ";
    bool too_old = strncmp(line, unknown_request, strlen(unknown_request)) == 0;
    char *outcome, *detail;
    uint64_t id = strtoull(too_old ? line + strlen(unknown_request) : line, &outcome, 10);
    outcome += *outcome == ' ';
    detail = outcome + strcspn(outcome, " ");
    if (*detail) *detail++ = '\0';
    ticketing_lock **l = &t->locks[id % BUCKETS];
    while (*l && (*l)->id != id) l = &(*l)->next;
    if (!*l) return;
    if (too_old) {
        (*l)->misconfigured = true;
        settle(*l, TICKETING_BUSY, "this `ticketing` is too old to lead: install a newer one");
    }
    if (too_old || !hear(*l, outcome, detail)) *l = (*l)->next;
}

/* Ends each lead whose deadline has passed, even if `ticketing pipe` says nothing. */
static void expire_leads(ticketing *t) {
    pthread_mutex_lock(&t->mutex);
    t->next_deadline = 0;
    for (int i = 0; i < BUCKETS; i++) {
        for (ticketing_lock **l = &t->locks[i]; *l;) {
            if (is_leading(*l) && now() >= (*l)->end) {
                say_id(t, "release", (*l)->id);
                hear(*l, "ended", "");
                *l = (*l)->next;
            } else {
                watch(*l);
                l = &(*l)->next;
            }
        }
    }
    pthread_mutex_unlock(&t->mutex);
}

/* While a lead is held, waits until there is something to read. The time of poll stands still while the machine is
 * suspended, so each waits a second at most. */
static void watch_leads(ticketing *t) {
    while (t->next_deadline != 0) {
        double left = t->next_deadline - now();
        struct pollfd input = {t->socket, POLLIN, 0};
        if (left <= 0)
            expire_leads(t);
        else if (poll(&input, 1, left < 1 ? (int)(left * 1000) + 1 : 1000) > 0)
            return;
    }
}

/* The output of `ticketing pipe`. It is not read with stdio: fflush(NULL) and exit would wait for the stream's lock. */
struct input {
    char bytes[4096];
    size_t next, end; /* The bytes between them are unread. */
    char line[1024];  /* A longer line is cut. */
};

/* Reads the next line into in->line, or returns false at the end. */
static bool read_line(ticketing *t, struct input *in) {
    for (size_t length = 0;;) {
        while (in->next == in->end) {
            watch_leads(t);
            ssize_t n = read(t->socket, in->bytes, sizeof in->bytes);
            if (n < 0 && errno == EINTR) continue;
            if (n <= 0) return false;
            in->next = 0;
            in->end = (size_t)n;
        }
        char byte = in->bytes[in->next++];
        if (byte == '\n') {
            in->line[length] = '\0';
            return true;
        }
        if (length < sizeof in->line - 1) in->line[length++] = byte;
    }
}

/* Takes answers until `ticketing pipe` ends. docs/languages.md describes the lines. */
static void *read_answers(void *owner) {
    ticketing *t = (ticketing *)owner;
    struct input in;
    in.next = in.end = 0;
    bool greeted = read_line(t, &in), started = greeted && strcmp(in.line, "ticketing 1") == 0;
    while (started && read_line(t, &in)) {
        pthread_mutex_lock(&t->mutex);
        dispatch(t, in.line);
        pthread_mutex_unlock(&t->mutex);
    }

    int status = 0;
    if (greeted && !started) kill(t->pid, SIGKILL); /* It is another program, and may run on. */
    if (!started) shutdown(t->socket, SHUT_RDWR);
    while (waitpid(t->pid, &status, 0) < 0 && errno == EINTR) {}
    pthread_mutex_lock(&t->mutex);
    if (!started)
        snprintf(t->problem, sizeof t->problem, "`ticketing pipe` did not start (%s %d): see standard error",
                 WIFSIGNALED(status) ? "signal" : "exit code", WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    t->misconfigured = !started && (greeted || !WIFSIGNALED(status));
    for (int i = 0; i < BUCKETS; i++) {
        for (ticketing_lock *l = t->locks[i]; l; l = l->next) {
            if (started)
                hear(l, "lost", "");
            else
                refuse_unstarted(l);
        }
        t->locks[i] = NULL;
    }
    close_socket(t);
    pthread_cond_broadcast(&t->ended);
    pthread_mutex_unlock(&t->mutex);
    return NULL;
}

/* Starts `ticketing pipe`, or notes why that is not possible. The mutex is held. */
static bool start(ticketing *t) {
    t->problem[0] = '\0';
    t->misconfigured = false;
    int theirs = open_socket(t);
    if (theirs < 0) {
        snprintf(t->problem, sizeof t->problem, "no socket for `ticketing pipe`: %s", strerror(errno));
        return false;
    }
    const char *program = getenv("TICKETING_BINARY");
    if (!program || !*program) program = "ticketing";
    char name[] = "ticketing", command[] = "pipe", *arguments[] = {name, command, NULL};
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, theirs, STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&files, theirs, STDOUT_FILENO);
    int failed = posix_spawnp(&t->pid, program, &files, NULL, arguments, environ);
    posix_spawn_file_actions_destroy(&files);
    close(theirs);
    if (failed) {
        close_socket(t);
        t->misconfigured = failed != EAGAIN && failed != ENOMEM && failed != EMFILE && failed != ENFILE;
        snprintf(t->problem, sizeof t->problem, "%s: %.60s%s", strerror(failed), program,
                 t->misconfigured ? ": install ticketing, or set TICKETING_BINARY" : "");
        return false;
    }
    if (t->joinable) pthread_join(t->reader, NULL);
    sigset_t all, before; /* Signals are for the program's own threads. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    t->joinable = pthread_create(&t->reader, NULL, read_answers, t) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (t->joinable) return true;
    close_socket(t);
    waitpid(t->pid, NULL, 0);
    snprintf(t->problem, sizeof t->problem, "no thread for `ticketing pipe`");
    return false;
}

ticketing *ticketing_open(void) {
    ticketing *t = (ticketing *)calloc(1, sizeof *t);
    if (!t) return NULL;
    t->process = getpid();
    pthread_mutex_init(&t->mutex, NULL);
    pthread_cond_init(&t->ended, NULL);
    t->socket = -1;
    return t;
}

void ticketing_close(ticketing *t) {
    if (!t) return;
    if (inherited(t)) {
        if (t->socket >= 0) close_socket(t); /* after a fork that ran no handlers */
        free(t);
        return;
    }
    pthread_mutex_lock(&t->mutex);
    if (t->socket >= 0) shutdown(t->socket, SHUT_WR);
    pthread_mutex_unlock(&t->mutex);
    if (t->joinable) pthread_join(t->reader, NULL);
    pthread_cond_destroy(&t->ended);
    pthread_mutex_destroy(&t->mutex);
    free(t);
}

/* Writes a time as seconds, without a look at the locale. */
static void format_seconds(char *text, size_t size, double time) {
    int millis = (int)(time * 1000);
    snprintf(text, size, "%d.%03d", millis / 1000, millis % 1000);
}

/* Asks for a lock or for a lead. */
static ticketing_lock *request(ticketing *t, bool leads, const char *key, double wait, double lease) {
    ticketing_lock *l = t ? (ticketing_lock *)calloc(1, sizeof *l) : NULL;
    if (!l) return NULL;
    pthread_cond_init(&l->changed, NULL);
    l->owner = t;
    l->outcome = WAITING;
    l->reason = "not answered yet";
    l->leads = leads;
    l->lease = lease;
    l->began = now(); /* The lease counts from the moment before the line is written. */
    bool forever = leads && wait >= TICKETING_FOREVER;
    bool key_fits = key && strlen(key) <= (leads ? 121U : 128U) && !strpbrk(key, "\r\n");
    bool wait_fits = forever || (wait >= 0 && wait <= 3600), lease_fits = lease >= (leads ? 3 : 1) && lease <= 250;
    if (!key_fits || !wait_fits || !lease_fits) {
        settle(l, TICKETING_INVALID,
               leads ? "want a name of 1 to 121 bytes, a wait of 0 to 3600 s or forever, and a lease of 3 to 250 s"
                     : "want a key of 1 to 128 bytes, a wait of 0 to 3600 s, and a lease of 1 to 250 s");
        return l;
    }
    if (inherited(t)) {
        l->misconfigured = true;
        settle(l, TICKETING_BUSY, "a forked process needs a ticketing_open of its own");
        return l;
    }
    char waits[16] = "forever", lasts[16], line[256];
    if (!forever) format_seconds(waits, sizeof waits, wait);
    format_seconds(lasts, sizeof lasts, lease);
    pthread_mutex_lock(&t->mutex);
    l->id = ++t->ids;
    snprintf(line, sizeof line, "%s %" PRIu64 " %s %s %s\n", leads ? "lead" : "acquire", l->id, waits, lasts, key);
    bool asked = false;
    while (!asked && (t->socket >= 0 || start(t))) {
        asked = say(t, line);
        while (!asked && t->socket >= 0) pthread_cond_wait(&t->ended, &t->mutex); /* It has ended without reading the line. */
        if (*t->problem) break;
    }
    if (!asked) {
        refuse_unstarted(l);
    } else {
        l->next = t->locks[l->id % BUCKETS];
        t->locks[l->id % BUCKETS] = l;
    }
    pthread_mutex_unlock(&t->mutex);
    return l;
}

ticketing_lock *ticketing_ask(ticketing *t, const char *key, double wait, double lease) {
    return request(t, false, key, wait, lease);
}

ticketing_lock *ticketing_lead(ticketing *t, const char *name, double wait, double lease) {
    return request(t, true, name, wait, lease);
}

/* Waits for another outcome than `old`. The mutex is held. */
static ticketing_outcome await(ticketing_lock *l, int old) {
    while (l->outcome == old) {
        if (inherited(l->owner))
            settle(l, l->token ? TICKETING_UNCONFIRMED : TICKETING_UNKNOWN, "it is for the parent process to release the lock");
        else
            pthread_cond_wait(&l->changed, &l->owner->mutex);
    }
    return (ticketing_outcome)l->outcome;
}

ticketing_outcome ticketing_wait(ticketing_lock *l) {
    if (!l) return TICKETING_BUSY;
    enter(l->owner);
    ticketing_outcome outcome = await(l, WAITING);
    leave(l->owner);
    return outcome;
}

void ticketing_cancel(ticketing_lock *l) {
    if (!l) return;
    enter(l->owner);
    if (l->outcome == WAITING) say_id(l->owner, "cancel", l->id);
    leave(l->owner);
}

uint64_t ticketing_token(const ticketing_lock *l) { return l ? l->token : 0; }

double ticketing_left(ticketing_lock *l) {
    if (!l) return 0;
    enter(l->owner);
    double left = l->outcome == TICKETING_GRANTED ? l->end - now() : l->token ? 0 : l->end;
    leave(l->owner);
    return left > 0 ? left : 0;
}

void ticketing_on_end(ticketing_lock *l, void (*call)(void *), void *argument) {
    if (!l) return;
    enter(l->owner);
    if (l->token && l->outcome != TICKETING_GRANTED) {
        call(argument); /* It has ended already. */
    } else {
        l->call = call;
        l->argument = argument;
    }
    leave(l->owner);
}

const char *ticketing_reason(const ticketing_lock *l) {
    if (!l) return "no memory";
    enter(l->owner);
    const char *reason = l->reason;
    leave(l->owner);
    return reason;
}

int ticketing_misconfigured(const ticketing_lock *l) {
    if (!l) return 0;
    enter(l->owner);
    bool misconfigured = l->misconfigured;
    leave(l->owner);
    return misconfigured;
}

ticketing_outcome ticketing_release(ticketing_lock *l) {
    if (!l) return TICKETING_BUSY;
    ticketing *t = l->owner;
    enter(t);
    l->call = NULL;
    if (l->outcome == WAITING) say_id(t, "cancel", l->id);
    if (await(l, WAITING) == TICKETING_GRANTED) say_id(t, "release", l->id);
    l->leaving = true;
    bool late = l->token && now() >= l->end; /* This decides without an answer, and for a lead. */
    ticketing_outcome outcome = await(l, TICKETING_GRANTED);
    leave(t);
    if ((outcome == TICKETING_UNCONFIRMED || l->leads) && late) outcome = TICKETING_NOT_HELD;
    if (!inherited(t)) pthread_cond_destroy(&l->changed);
    free(l);
    return outcome;
}
