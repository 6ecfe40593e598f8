/* Opens and closes a client, and starts its transport. */
#include "client.h"

INTERNAL bool is_inherited(const ticketing *client) { return client->process != process_id(); }

INTERNAL void init_mutex(ticketing *client) {
    pthread_mutexattr_t attributes;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_settype(&attributes, PTHREAD_MUTEX_ERRORCHECK);
    pthread_mutex_init(&client->mutex, &attributes);
    pthread_mutexattr_destroy(&attributes);
}

/* The alternative is a deadlock, in which each thread that uses the client would hang without a word. */
static void abort_for_reentry(void) {
    dprintf(STDERR_FILENO, "ticketing: a callback or a signal handler has called the library, which would hang for "
                           "ever: set a flag there, and make the call afterwards\n");
    abort();
}

INTERNAL int enter(ticketing *client) {
    int cancel_state;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    if (client->mutex_process == process_id() && pthread_mutex_lock(&client->mutex) == EDEADLK) abort_for_reentry();
    return cancel_state;
}

INTERNAL void leave(ticketing *client, int cancel_state) {
    if (client->mutex_process == process_id()) pthread_mutex_unlock(&client->mutex);
    pthread_setcancelstate(cancel_state, &cancel_state);
}

static void free_client(ticketing *client) {
    unregister_client(client);
    if (!is_inherited(client)) {
        for (size_t i = 0; i < WAKE_CHANNELS; i++) pthread_cond_destroy(&client->channels[i]);
        pthread_cond_destroy(&client->changed);
        pthread_mutex_destroy(&client->mutex);
        forget_unsettled_rounds(client, TICKETING_FOREVER);
    }
    for (char **entry = client->overrides; *entry; entry++) free(*entry);
    free(client);
}

INTERNAL void leave_for_good(ticketing *client, int cancel_state) {
    bool was_last = --client->references == 0;
    leave(client, cancel_state);
    if (was_last) free_client(client);
}

INTERNAL bool note_problem(ticketing *client, bool misconfigured, const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(client->problem, sizeof client->problem, format, arguments);
    va_end(arguments);
    client->misconfigured = misconfigured;
    return false;
}

/* Is the log of a client without the option `log`. */
static void print_warning(void *unused, ticketing_log_level level, const char *line) {
    (void)unused;
    if (level != TICKETING_LOG_WARNING) return;
    char printed[MESSAGE_BYTES + sizeof "ticketing: \n"];
    snprintf(printed, sizeof printed, "ticketing: %s\n", line);
    print_if_ready(printed);
}

INTERNAL void log_line(const ticketing *client, ticketing_log_level level, const char *format, ...) {
    if (!client->log) return;
    char line[MESSAGE_BYTES], shown[MESSAGE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    client->log(client->log_argument, level, escape(shown, sizeof shown, span_of(line), false));
}

INTERNAL bool start_transport(ticketing *client) {
    if (is_inherited(client)) return note_problem(client, true, "a forked process needs a ticketing_open of its own");
    if (client->closed || client->closed_at_exit) return note_problem(client, false, "ticketing_close was called");
    if (client->transport) return true;
    if (client->bad_option) return note_problem(client, true, "%s", client->bad_option);
    if (client->in_memory) return open_memory(client);

    char **environment = merge_environment(client);
    if (!environment) return note_problem(client, false, "no memory");
    bool started = check_empty_options(client, environment) && open_native(client, environment);
    free((void *)environment);
    return started;
}

ticketing *ticketing_open_with(const ticketing_options *options) {
    ticketing *client = (ticketing *)calloc(1, sizeof *client);
    if (!client) return NULL;
    client->process = client->mutex_process = getpid();
    client->references = 1;
    client->log = print_warning;
    init_mutex(client);
    pthread_cond_init(&client->changed, NULL);
    for (size_t i = 0; i < WAKE_CHANNELS; i++) pthread_cond_init(&client->channels[i], NULL);
    register_client(client);
    if (!options || take_options(client, options)) return client;
    free_client(client);
    return NULL;
}

ticketing *ticketing_open(void) { return ticketing_open_with(NULL); }

ticketing *ticketing_open_memory(void) {
    ticketing *client = ticketing_open();
    if (!client) return NULL;
    client->in_memory = true;
    client->log = NULL; /* The stand-in takes no options, so a test could not silence it. */
    return client;
}

/* Ends what is held or awaited. A release that is under way still gets its answer. */
static void end_locks_for_close(ticketing *client) {
    const char *reason = "ticketing_close was called";
    for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
        if (lock->outcome == WAITING)
            refuse_lock(lock, TICKETING_BUSY, reason);
        else if (lock->left_to_lease)
            tell_end(lock); /* No thread will be left to tell the end of its lease. */
        else if (!lock->releasing)
            end_lock(lock, TICKETING_NOT_HELD, reason);
    }
}

static void close_transport(ticketing *client) {
    end_locks_for_close(client);
    client->transport->close(client);
    client->transport = NULL;
    client->state = NULL;
    for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
        if (lock->releasing) end_lock(lock, TICKETING_UNCONFIRMED, NULL);
        if (lock->keeps_round && lock->outcome != TICKETING_RELEASED)
            warn_of_missing_mark(lock, "ticketing_close was called");
    }
}

void ticketing_close(ticketing *client) {
    if (!client) return;
    int cancel_state = enter(client);
    client->closed = true;
    if (is_inherited(client))
        close_inherited_sockets();
    else if (client->transport)
        close_transport(client);
    client->log = NULL; /* The program may free the argument of its log function, although a job still runs. */
    collect_garbage(client);
    leave_for_good(client, cancel_state);
}
