#include "pipe.h"

static struct pipe_transport *pipe_of(const ticketing *client) { return (struct pipe_transport *)client->state; }

static bool say(struct pipe_transport *pipe, const char *line) {
    for (struct span rest = span_of(line); rest.size > 0;) {
        ssize_t sent = send(pipe->child.socket, rest.bytes, rest.size, MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR) return false;
        if (sent > 0) rest = span_from(rest, (size_t)sent);
    }
    return true;
}

INTERNAL bool say_id(struct pipe_transport *pipe, const char *request, uint64_t id) {
    char line[64];
    snprintf(line, sizeof line, "%s %" PRIu64 "\n", request, id);
    return say(pipe, line);
}

/* Starts `ticketing pipe` unless it runs, or notes why that is not possible. */
static bool start_process(struct pipe_transport *pipe) {
    ticketing *client = pipe->client;
    if (pipe->child.socket >= 0) return true;
    if (pipe->joinable) pthread_join(pipe->reader, NULL);
    pipe->joinable = pipe->failed_start = false;
    pipe->features = FEATURES_NOT_ASKED;

    char **environment = merge_environment(client);
    if (!environment) return note_problem(client, false, "no memory");
    int failed = ENOENT;
    if (find_binary(environment, pipe->program)) failed = start_child(&pipe->child, pipe->program, environment);
    free(environment);
    if (failed) {
        bool lasts = failed != EAGAIN && failed != ENOMEM && failed != EMFILE && failed != ENFILE;
        const char *advice = lasts ? ": install ticketing, or set TICKETING_BINARY" : "";
        return note_problem(client, lasts, "%s: %s%s", strerror(failed), pipe->program, advice);
    }

    pipe->joinable = start_thread(&pipe->reader, read_answers, pipe);
    if (pipe->joinable) return true;
    bool is_own_child = pipe->child.reports < 0;
    close_child(&pipe->child);
    if (is_own_child) await_child_exit(&pipe->child);
    return note_problem(client, false, "no thread for `ticketing pipe`");
}

/* Waits for news from the reader. Returns false if the client was closed meanwhile, which frees its transport. */
static bool await_reader(ticketing *client) {
    pthread_cond_wait(&client->changed, &client->mutex);
    return start_transport(client);
}

static bool check_pipe_features(ticketing *client) {
    struct pipe_transport *pipe = pipe_of(client);
    if (!start_process(pipe)) return false;
    while (pipe->child.socket >= 0 && pipe->features < FEATURES_PRESENT) {
        if (pipe->features == FEATURES_NOT_ASKED) say_id(pipe, "features", 0);
        pipe->features = FEATURES_ASKED;
        if (!await_reader(client)) return false;
    }
    if (pipe->failed_start) return false;
    if (pipe->child.socket < 0) return note_problem(client, false, "`ticketing pipe` has ended");
    if (pipe->features == FEATURES_PRESENT) return true;
    return note_problem(client, true,
                        "this `ticketing` is too old for once, a limit, or leaving a lock to its lease: install a "
                        "version after 0.2.0");
}

enum { SECONDS_BYTES = 32, REQUEST_BYTES = 320 };

/* Writes a time as seconds. The format %f would look at the locale. */
static void format_seconds(char text[SECONDS_BYTES], const char *prefix, double seconds) {
    int64_t millis = millis_of(seconds);
    snprintf(text, SECONDS_BYTES, "%s%" PRId64 ".%03d", prefix, millis / 1000, (int)(millis % 1000));
}

static void format_request(char line[REQUEST_BYTES], const ticketing_lock *lock) {
    const struct terms *terms = &lock->terms;
    char wait[SECONDS_BYTES] = "forever", lease[SECONDS_BYTES], limit[SECONDS_BYTES] = "";
    if (terms->wait < TICKETING_FOREVER) format_seconds(wait, "", terms->wait);
    format_seconds(lease, terms->default_lease ? "+" : "", terms->lease);
    if (terms->limit < TICKETING_FOREVER) format_seconds(limit, " ", terms->limit);
    snprintf(line, REQUEST_BYTES, "%s %" PRIu64 " %s %s %s%s\n", terms->leads ? "lead" : "acquire", lock->id, wait,
             lease, terms->key, limit);
}

/* Writes a request. If the process has ended without reading it, a new process gets it. */
static bool write_request(ticketing_lock *lock) {
    ticketing *client = lock->client;
    struct pipe_transport *pipe = pipe_of(client);
    char line[REQUEST_BYTES];
    format_request(line, lock);
    do {
        bool ready = lock->terms.limit < TICKETING_FOREVER ? check_pipe_features(client) : start_process(pipe);
        if (!ready) return false;
        lock->began = read_clock(); /* The lease counts from the moment before the line is written. */
        if (say(pipe, line)) return true;
        for (uint64_t ended = pipe->ended_processes; pipe->ended_processes == ended;) {
            if (!await_reader(client)) return false;
        }
    } while (!pipe->failed_start);
    return false;
}

static void ask_pipe(ticketing_lock *lock) {
    if (write_request(lock))
        lock->state = pipe_of(lock->client);
    else
        refuse_for_problem(lock);
}

static void say_about(ticketing_lock *lock, const char *request) {
    if (lock->state) say_id(pipe_of(lock->client), request, lock->id);
}

static void cancel_on_pipe(ticketing_lock *lock) { say_about(lock, "cancel"); }

static void release_on_pipe(ticketing_lock *lock, double now) {
    (void)now;
    say_about(lock, "release");
}

static void leave_on_pipe(ticketing_lock *lock) { say_about(lock, "leave"); }

static void forget_on_pipe(ticketing_lock *lock) { lock->state = NULL; }

/* At the end of its input the process releases what it holds. */
static void close_pipe(ticketing *client) {
    struct pipe_transport *pipe = pipe_of(client);
    if (pipe->child.socket >= 0) shutdown(pipe->child.socket, SHUT_WR);
    pthread_mutex_unlock(&client->mutex);
    if (pipe->joinable) pthread_join(pipe->reader, NULL);
    pthread_mutex_lock(&client->mutex);
    free(pipe);
}

INTERNAL bool open_pipe(ticketing *client) {
    static const struct transport functions = {
        ask_pipe, cancel_on_pipe, release_on_pipe, leave_on_pipe, forget_on_pipe, close_pipe, check_pipe_features, NULL,
        NULL,     NULL,
    };
    struct pipe_transport *pipe = (struct pipe_transport *)calloc(1, sizeof *pipe);
    if (!pipe) return note_problem(client, false, "no memory");
    pipe->client = client;
    pipe->child.socket = pipe->child.reports = -1;
    client->state = pipe;
    client->transport = &functions;
    return true;
}
