/* What the threads of the program do to reach the servers. engine.h has the theory of operation. */
#include "crypto.h"
#include "engine.h"
#include "hold.h"
#include "lookup.h"

static const double close_patience = 5; /* for the servers to confirm the releases */
static const double exit_patience = 2;
static const char exit_reason[] = "the program is exiting";

static struct engine *engine_of(const ticketing *client) { return client->state; }

static void hear_grant(void *context, uint64_t token, double deadline) {
    ticketing_lock *lock = context;
    if (lock->outcome == WAITING)
        grant_lock(lock, token, deadline);
    else
        lock->end = deadline;
}

static void hear_result(void *context, const struct result *result) {
    ticketing_lock *lock = context;
    lock->end = result->left;
    lock->misconfigured = result->misconfigured;
    refuse_lock(lock, result->outcome, result->reason && *result->reason ? result->reason : NULL);
}

static void hear_end(void *context, ticketing_outcome outcome, const char *reason) {
    end_lock(context, outcome, reason);
}

static void ask_native(ticketing_lock *lock) {
    static const struct holder holder = {hear_grant, hear_result, hear_end};
    struct engine *engine = engine_of(lock->client);
    if (engine->is_exiting && !pthread_equal(pthread_self(), engine->exiting_thread)) {
        refuse_lock(lock, TICKETING_BUSY, exit_reason); /* The process would end before this thread could release. */
        return;
    }
    lock->began = read_clock();
    lock->state = hold_start(&engine->broker, &lock->terms, &holder, lock, lock->began);
    if (!lock->state) refuse_lock(lock, TICKETING_BUSY, "no memory");
    finish_step(engine, lock->began);
}

static void step_hold(ticketing_lock *lock, void (*action)(struct hold *, double), double now) {
    if (lock->state) action(lock->state, now);
    finish_step(engine_of(lock->client), now);
}

static void cancel_native(ticketing_lock *lock) { step_hold(lock, hold_cancel, read_clock()); }

static void release_native(ticketing_lock *lock, double now) { step_hold(lock, hold_release, now); }

static void leave_native(ticketing_lock *lock) { step_hold(lock, hold_leave_to_lease, read_clock()); }

static void mark_native(ticketing_lock *lock, double lease) {
    double now = read_clock();
    lead_mark(lock->state, lease, now);
    finish_step(engine_of(lock->client), now);
}

static void drop_hold(ticketing_lock *lock, double now) {
    if (!lock->state) return;
    if (lock->left_to_lease || lock->keeps_round) hold_leave_to_lease(lock->state, now);
    hold_free(lock->state, now);
    lock->state = NULL;
}

static void forget_native(ticketing_lock *lock) {
    const struct hold *hold = lock->state;
    if (hold->phase == DONE) { /* Nothing is left to give back, so this needs neither the clock nor a step. */
        drop_hold(lock, 0);
        return;
    }
    double now = read_clock();
    drop_hold(lock, now);
    finish_step(engine_of(lock->client), now);
}

static void return_connection(struct engine *engine) {
    if (!engine->borrowed || engine->is_reading) return;
    engine->borrowed = NULL;
    ring_bell(engine);
}

/* If this thread is the reader, a signal handler has called exit during its recv, and it will never finish reading. */
static void return_connection_for_good(struct engine *engine) {
    if (engine->is_reading && pthread_equal(engine->reader, pthread_self())) engine->is_reading = false;
    return_connection(engine);
}

/* Borrows the connection to the cluster leader, if this caller is alone and there is exactly one such connection. */
static bool borrow_connection(struct engine *engine) {
    const ticketing *client = engine->client;
    const struct router *router = &engine->broker.router;
    if (engine->is_reading || client->sleepers > 0 || client->woken > 0 || client->closed) return false;
    if (router->routes != 1 || engine->broker.any_parked) return false;
    if (engine->borrowed) return engine->borrowed->is_route;
    EACH (struct connection, connection, &router->connections, node) {
        if (connection->is_route) engine->borrowed = connection;
    }
    ring_bell(engine);
    return engine->borrowed != NULL;
}

static void read_own_reply(ticketing_lock *lock, int old) {
    ticketing *client = lock->client;
    struct engine *engine = engine_of(client);
    for (double give_up_at = NEVER; lock->outcome == old && borrow_connection(engine);) {
        struct connection *connection = engine->borrowed;
        engine->is_reading = true;
        engine->reader = pthread_self();
        pthread_mutex_unlock(&client->mutex);
        ssize_t size = link_receive(connection->link, true);
        pthread_mutex_lock(&client->mutex);
        engine->is_reading = false;

        double now = read_clock();
        engine->borrowed_at = now;
        if (connection->state == CONNECTION_CLOSED) engine->broker.router.has_work = true;
        link_take(&engine->broker, connection, size, now);
        finish_step(engine, now);
        give_up_at = min_of(give_up_at, now + ENGINE_TICK);
        if (size <= 0 || now >= give_up_at) break;
    }
    if (lock->outcome == old || client->sleepers > 0 || client->closed) return_connection(engine);
}

static void write_for_all(ticketing *client) {
    struct engine *engine = engine_of(client);
    if (client->woken == 0 && engine->unwritten > 0) finish_step(engine, read_clock());
}

/* Withdraws all waits. That comes before any release, which could otherwise hand a key to a waiter of this client. */
static void drop_waits(ticketing *client, double now) {
    for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
        if (!lock->token) drop_hold(lock, now);
    }
}

/* The program's destructors have run, so what its callbacks use may be gone. */
static void stop_calling_back(ticketing *client) {
    client->log = NULL;
    for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) forget_callbacks(lock);
}

/* The locks stay held, because files are yet to be flushed, and other threads and destructors may still work. */
static void release_native_at_exit(ticketing *client, bool only_over_tls) {
    struct engine *engine = engine_of(client);
    if (!only_over_tls) stop_calling_back(client);
    if (engine->is_exiting || (only_over_tls && !engine->settings.tls)) return;
    double now = read_clock();
    engine->is_exiting = true;
    engine->exiting_thread = pthread_self();
    drop_waits(client, now);
    for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
        refuse_lock(lock, TICKETING_BUSY, exit_reason);
        if (!lock->state || lock->releasing || lock->left_to_lease || lock->exit_keeps_round) continue;
        lock->releases_at_close = true;
        hold_release_at_close(lock->state, now);
    }
    return_connection_for_good(engine);
    finish_step(engine, now);

    /* Another thread may close the client meanwhile. It cannot free it, because the exit holds the list of clients. */
    while (!client->closed && broker_has_requests(&engine->broker) && read_clock() < now + exit_patience) {
        pthread_mutex_unlock(&client->mutex);
        sleep_millis(1);
        pthread_mutex_lock(&client->mutex);
    }
}

static void free_engine(struct engine *engine) {
    abandon_lookups(&engine->lookups);
    EACH (struct connection, connection, &engine->broker.router.connections, node) link_close(connection);
    broker_free(&engine->broker);
    free_settings(&engine->settings);
    if (engine->bell[0] >= 0) close_private(engine->bell[0]);
    if (engine->bell[1] >= 0) close_private(engine->bell[1]);
    free(engine);
}

static void close_native(ticketing *client) {
    struct engine *engine = engine_of(client);
    double now = read_clock();
    drop_waits(client, now);
    for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
        if (!lock->releasing) drop_hold(lock, now);
    }
    engine->stops_at = now + close_patience;
    return_connection_for_good(engine);
    ring_bell(engine);
    pthread_mutex_unlock(&client->mutex);
    pthread_join(engine->thread, NULL);
    pthread_mutex_lock(&client->mutex);

    for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) drop_hold(lock, now);
    free_engine(engine);
}

/* open_native() has seen the generator work, and it does not fail after that. */
static uint64_t draw_random(void *context) {
    struct engine *engine = context;
    if (engine->random_left == 0) {
        if (!read_entropy(engine->random, sizeof engine->random)) abort();
        engine->random_left = COUNT_OF(engine->random);
    }
    return engine->random[--engine->random_left];
}

static void log_router_event(void *context, bool is_warning, const char *line) {
    const struct engine *engine = context;
    log_line(engine->client, is_warning ? TICKETING_LOG_WARNING : TICKETING_LOG_INFO, "%s", line);
}

static bool start_engine(struct engine *engine, char *const *environment) {
    ticketing *client = engine->client;
    char problem[MESSAGE_BYTES];
    if (!read_settings(&engine->settings, environment, problem)) return note_problem(client, true, "%s", problem);
    if (!read_entropy(engine->random, sizeof engine->random))
        return note_problem(client, true, "the system gives no random bytes: %s", strerror(errno));
    if (!enter_openssl()) return note_problem(client, true, OPENSSL_IS_GONE);
    leave_openssl();

    struct router *router = &engine->broker.router;
    router->surroundings = (struct surroundings){engine, draw_random, log_router_event};
    router->has_default_address = engine->settings.has_default_address;
    const struct address *addresses = (const void *)engine->settings.addresses.bytes;
    for (size_t i = 0; i < engine->settings.addresses.size / sizeof *addresses; i++) {
        if (!router_add_peer(router, &addresses[i], false)) return note_problem(client, false, "no memory");
    }
    int bell[2];
    if (!open_private_pair(bell)) return note_problem(client, false, "no socket: %s", strerror(errno));
    memcpy(engine->bell, bell, sizeof bell);
    return start_thread(&engine->thread, run_engine, engine) || note_problem(client, false, "no thread for the client");
}

INTERNAL bool open_native(ticketing *client, char *const *environment) {
    static const struct transport functions = {
        .ask = ask_native,
        .cancel = cancel_native,
        .release = release_native,
        .leave = leave_native,
        .mark = mark_native,
        .forget = forget_native,
        .close = close_native,
        .before_sleep = read_own_reply,
        .after_sleep = write_for_all,
        .at_exit = release_native_at_exit,
    };
    struct engine *engine = calloc(1, sizeof *engine);
    if (!engine) return note_problem(client, false, "no memory");
    engine->client = client;
    engine->bell[0] = engine->bell[1] = -1;
    engine->stops_at = NEVER;
    if (!start_engine(engine, environment)) {
        free_engine(engine);
        return false;
    }
    client->state = engine;
    client->transport = &functions;
    return true;
}
