/* The driver of the C client. docs/internals/client-suite.md describes its lines.
 *
 * The main thread reads the lines and asks for the locks, so they are asked for in the order of their lines. Each
 * request then has a thread of its own, which waits for the grant and sees the lock through to its release. */
#define _GNU_SOURCE /* getline, strsep and CLOCK_BOOTTIME */
#include "../ticketing.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#ifndef CLOCK_BOOTTIME
#define CLOCK_BOOTTIME CLOCK_MONOTONIC
#endif

enum { MAX_WORDS = 12, MAX_CLIENTS = 4096 };

/* A line that takes time. words[0] is its verb, and words[1] its ID. */
struct request {
    char *words[MAX_WORDS];
    ticketing *client;
    ticketing_lock *lock;
    const ticketing_run *run;
    double began;
    pthread_cond_t changed;
    bool is_granted, fails, is_interrupted, exits;
    atomic_bool is_over; /* It is to be released, or its job is to return. */
    struct request *next;
};

static ticketing *clients[MAX_CLIENTS];
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the requests */
static struct request *requests;

/* The lock that was refused last is not freed yet, so that `time` can ask it. */
static ticketing_lock *refused_lock;
static char refused_id[64];

static bool is(const char *word, const char *other) { return strcmp(word, other) == 0; }

static double seconds_of(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static double parse_seconds(const char *word) {
    if (is(word, "forever")) return TICKETING_FOREVER;
    return *word == '+' ? TICKETING_DEFAULT_LEASE : strtod(word, NULL);
}

/* Replaces each %XX by its byte. */
static const char *decode(char *text) {
    for (char *at = text; (at = strchr(at, '%')) && at[1] && at[2]; at++) {
        *at = (char)strtol((char[]){at[1], at[2], '\0'}, NULL, 16);
        memmove(at + 1, at + 3, strlen(at + 3) + 1);
    }
    return text;
}

static void say_outcome(const char *id, ticketing_outcome outcome, ticketing_lock *lock) {
    static const char *const names[] = {
        [TICKETING_GRANTED] = "left",      [TICKETING_TIMEOUT] = "timeout",   [TICKETING_BUSY] = "busy temporary",
        [TICKETING_UNKNOWN] = "unknown",   [TICKETING_INVALID] = "invalid",   [TICKETING_CANCELLED] = "cancelled",
        [TICKETING_RELEASED] = "released", [TICKETING_NOT_HELD] = "not-held", [TICKETING_UNCONFIRMED] = "unconfirmed",
    };
    if (outcome == TICKETING_TIMEOUT || outcome == TICKETING_UNKNOWN)
        printf("%s %s %.3f %s\n", id, names[outcome], ticketing_holder_left(lock), ticketing_reason(lock));
    else if (outcome == TICKETING_BUSY && ticketing_misconfigured(lock))
        printf("%s busy misconfigured %s\n", id, ticketing_reason(lock));
    else if (outcome == TICKETING_BUSY || outcome == TICKETING_INVALID)
        printf("%s %s %s\n", id, names[outcome], ticketing_reason(lock));
    else
        printf("%s %s\n", id, names[outcome]);
}

static void tell_end(void *argument) {
    struct request *request = argument;
    if (!request->is_over) printf("%s ended\n", request->words[1]);
}

/* Returns the deadline in seconds after the request, rounded down, or 0 if the lock has ended. */
static double deadline_of(const struct request *request) {
    double passed = seconds_of(CLOCK_BOOTTIME) - request->began; /* The clock is read first, to err early. */
    double left = ticketing_left(request->lock);
    return left > 0 ? (double)(int64_t)((passed + left) * 1000) / 1000 : 0;
}

/* Tells the grant and each later deadline, until the release is wanted. The mutex is held. */
static void follow(struct request *request) {
    double told = deadline_of(request);
    request->is_granted = true;
    printf("%s granted %" PRIu64 " %.3f\n", request->words[1], ticketing_token(request->lock), told);
    ticketing_add_on_end(request->lock, tell_end, request);
    while (is(request->words[0], "lead") && !request->is_over) {
        double deadline = deadline_of(request);
        if (deadline == 0) break;
        if (deadline > told + 0.5) printf("%s until %.3f\n", request->words[1], told = deadline);
        double next = seconds_of(CLOCK_REALTIME) + 0.05;
        struct timespec time = {(time_t)next, (long)((next - (double)(time_t)next) * 1e9)};
        pthread_cond_timedwait(&request->changed, &mutex, &time);
    }
    while (!request->is_over) pthread_cond_wait(&request->changed, &mutex);
}

static void hold(struct request *request) {
    ticketing_outcome outcome = ticketing_wait(request->lock);
    pthread_mutex_lock(&mutex);
    if (outcome == TICKETING_GRANTED) follow(request);
    request->is_over = true;
    if (outcome != TICKETING_GRANTED && ticketing_token(request->lock) == 0) {
        say_outcome(request->words[1], outcome, request->lock);
        ticketing_release(refused_lock);
        refused_lock = request->lock;
        snprintf(refused_id, sizeof refused_id, "%s", request->words[1]);
        pthread_mutex_unlock(&mutex);
        return;
    }
    pthread_mutex_unlock(&mutex);
    char reason[1024];
    snprintf(reason, sizeof reason, "%s", ticketing_reason(request->lock));
    ticketing_outcome released = ticketing_release(request->lock);
    if (request->is_granted && released == TICKETING_NOT_HELD)
        printf("%s not-held %s\n", request->words[1], reason);
    else
        say_outcome(request->words[1], request->is_granted ? released : outcome, NULL);
}

static int work(const ticketing_run *run, void *argument) {
    struct request *request = argument;
    pthread_mutex_lock(&mutex);
    request->run = run;
    printf("%s running %" PRIu64 " %" PRId64 " %s\n", request->words[1], run->token, run->round, run->name);
    if (run->lead) ticketing_add_on_end(run->lead, tell_end, request);
    while (!request->is_over) pthread_cond_wait(&request->changed, &mutex);
    pthread_mutex_unlock(&mutex);
    if (request->exits) exit(0);
    if (request->is_interrupted) pthread_cancel(pthread_self());
    pthread_testcancel();
    return request->fails;
}

static void forget(struct request *request) {
    pthread_mutex_lock(&mutex);
    struct request **link = &requests;
    while (*link != request) link = &(*link)->next;
    *link = request->next;
    pthread_mutex_unlock(&mutex);
    pthread_cond_destroy(&request->changed);
    free(request->words[0]);
    free(request);
}

static void tell_cancellation(void *argument) {
    struct request *request = argument;
    printf("%s cancelled\n", request->words[1]);
    forget(request);
}

static void once(struct request *request) {
    static const char *const names[] = {
        [TICKETING_ONCE_RAN] = "ran",           [TICKETING_ONCE_SKIPPED] = "skipped",
        [TICKETING_ONCE_JOB_FAILED] = "failed", [TICKETING_ONCE_LEAD_LOST] = "not-held",
        [TICKETING_ONCE_UNKNOWN] = "unknown",   [TICKETING_ONCE_BUSY] = "busy temporary",
        [TICKETING_ONCE_INVALID] = "invalid",   [TICKETING_ONCE_MISCONFIGURED] = "busy misconfigured",
    };
    char **words = request->words;
    int64_t scheduled = strtoll(words[4], NULL, 10);
    ticketing_once_options options = {
        .round = parse_seconds(words[2]),
        .window = is(words[3], "-") ? 0 : parse_seconds(words[3]),
        .scheduled = is(words[4], "-") ? NULL : &scheduled,
        .no_overlap = strstr(words[5], "no-overlap") != NULL,
        .release_on_failure = strstr(words[5], "release-on-failure") != NULL,
    };
    ticketing_once_result result = ticketing_once(request->client, decode(words[6]), &options, work, request);
    printf("%s %s %s\n", words[1], names[result.outcome], result.reason);
}

static void *serve(void *argument) {
    struct request *request = argument;
    if (request->lock) {
        hold(request);
    } else if (is(request->words[0], "once")) {
        pthread_cleanup_push(tell_cancellation, request);
        once(request);
        pthread_cleanup_pop(0);
    } else {
        ticketing_close(request->client);
        printf("%s closed\n", request->words[1]);
    }
    forget(request);
    return NULL;
}

static ticketing_lock *ask(ticketing *client, char **words) {
    if (!words[2] || !words[3] || !words[4]) abort();
    double wait = parse_seconds(words[2]);
    double lease = parse_seconds(words[3]);
    const char *key = decode(words[4]);
    if (is(words[0], "acquire")) return ticketing_ask(client, key, wait, lease);
    if (!words[5]) return ticketing_lead(client, key, wait, lease);
    return ticketing_lead_with_limit(client, key, wait, lease, parse_seconds(words[5]));
}

/* Starts the thread of a request, which takes the line over. */
static void start(ticketing *client, char **words) {
    struct request *request = calloc(1, sizeof *request);
    if (!request) abort();
    memcpy((void *)request->words, (const void *)words, sizeof request->words);
    request->client = client;
    request->began = seconds_of(CLOCK_BOOTTIME);
    if (is(words[0], "acquire") || is(words[0], "lead")) request->lock = ask(client, words);
    pthread_cond_init(&request->changed, NULL);
    request->next = requests;
    requests = request;

    pthread_t thread;
    if (pthread_create(&thread, NULL, serve, request) != 0) abort();
    pthread_detach(thread);
}

static const char *setting(char **words, const char *name_and_sign) {
    for (; *words; words++)
        if (strncmp(*words, name_and_sign, strlen(name_and_sign)) == 0) return *words + strlen(name_and_sign);
    return NULL;
}

static ticketing *open_client(char **words) {
    const char *stand_in = setting(words, "STAND_IN=");
    if (stand_in && is(stand_in, "yes")) return ticketing_open_memory();
    return ticketing_open_with(&(ticketing_options){
        .addrs = setting(words, "TICKETING_ADDRS="),
        .token = setting(words, "TICKETING_TOKEN="),
        .name = setting(words, "TICKETING_NAME="),
        .tls_ca = setting(words, "TICKETING_TLS_CA="),
    });
}

/* Performs a line about an earlier request. */
static void perform_on_request(const char *verb, const char *id) {
    struct request *request = requests;
    while (request && (request->is_over || !is(request->words[1], id))) request = request->next;
    if (is(verb, "cancel")) {
        if (request && request->lock) ticketing_cancel(request->lock);
    } else if (!request && is(verb, "time") && is(id, refused_id)) {
        printf("%s time %.3f\n", id, ticketing_left(refused_lock));
    } else if (!request || !(request->is_granted || request->run)) {
        printf("%s not-held\n", id);
    } else if (is(verb, "time")) {
        printf("%s time %.3f\n", id, request->run ? ticketing_run_left(request->run) : ticketing_left(request->lock));
    } else if (is(verb, "leave")) {
        say_outcome(id, ticketing_leave_to_lease(request->lock), request->lock);
    } else if (is(verb, "release") || is(verb, "finish") || is(verb, "fail") || is(verb, "interrupt") ||
               is(verb, "exit")) {
        request->fails = is(verb, "fail");
        request->is_interrupted = is(verb, "interrupt");
        request->exits = is(verb, "exit");
        request->is_over = true;
        pthread_cond_signal(&request->changed);
    } else {
        printf("%s invalid unknown verb\n", id);
    }
}

/* Performs a line, and frees it. The mutex is held. */
static void perform(char *line) {
    char *words[MAX_WORDS] = {0};
    char *rest = line;
    for (size_t i = 0; rest && i < MAX_WORDS - 1; i++) words[i] = strsep(&rest, " ");
    const char *verb = words[0];
    const char *id = words[1];
    unsigned long number = id && strchr(id, '/') ? strtoul(id, NULL, 10) : 0;
    if (!id || number >= MAX_CLIENTS) abort();

    if (is(verb, "acquire") || is(verb, "lead") || is(verb, "once") || is(verb, "close")) {
        start(clients[number], words);
        return;
    }
    if (is(verb, "features")) {
        printf("%s features leave limit\n", id);
    } else if (is(verb, "open")) {
        clients[number] = open_client(words);
        printf("%s opened\n", id);
    } else if (is(verb, "expire")) {
        printf("%s %s\n", id, ticketing_end_lease(clients[number], words[2]) ? "expired" : "not-held");
    } else {
        perform_on_request(verb, id);
    }
    free(line);
}

int main(void) {
    setvbuf(stdout, NULL, _IOLBF, 0);
    clients[0] = ticketing_open();
    puts("ticketing 1");

    char *line = NULL;
    for (size_t size = 0; getline(&line, &size, stdin) >= 0; line = NULL, size = 0) {
        line[strcspn(line, "\r\n")] = '\0'; /* NOLINT(*ArrayBound): strcspn stops at the NUL */
        pthread_mutex_lock(&mutex);
        perform(line);
        pthread_mutex_unlock(&mutex);
    }
    free(line);
    return 0;
}
