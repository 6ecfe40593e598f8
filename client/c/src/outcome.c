/* Keeps the locks of a client, and notes what the transport reports about them. */
#include "client.h"

INTERNAL ticketing_lock *next_lock(const ticketing *client, const ticketing_lock *lock) {
    if (lock && lock->next) return lock->next;
    for (size_t bucket = lock ? (size_t)(lock->id % LOCK_BUCKETS) + 1 : 0; bucket < LOCK_BUCKETS; bucket++) {
        if (client->locks[bucket]) return client->locks[bucket];
    }
    return NULL;
}

INTERNAL void add_lock(ticketing *client, ticketing_lock *lock) {
    lock->client = client;
    lock->id = ++client->last_id;
    lock->next = client->locks[lock->id % LOCK_BUCKETS];
    client->locks[lock->id % LOCK_BUCKETS] = lock;
}

INTERNAL void free_lock(ticketing_lock *lock) {
    ticketing *client = lock->client;
    if (lock->state && client->transport && !is_inherited(client)) client->transport->forget(lock);
    ticketing_lock **link = &client->locks[lock->id % LOCK_BUCKETS];
    while (*link && *link != lock) link = &(*link)->next;
    if (*link) *link = lock->next;
    free(lock->detail);
    free(lock);
}

INTERNAL void collect_garbage(ticketing *client) {
    client->has_garbage = false;
    for (ticketing_lock *lock = next_lock(client, NULL), *next; lock; lock = next) {
        next = next_lock(client, lock);
        if (lock->detached && (client->closed || lock->outcome != TICKETING_GRANTED)) free_lock(lock);
    }
}

static const char *usual_reason(ticketing_outcome outcome) {
    switch (outcome) {
    case TICKETING_GRANTED: return "granted";
    case TICKETING_TIMEOUT: return "somebody else holds the lock";
    case TICKETING_BUSY: return "not granted: no server, no cluster leader, or a limit";
    case TICKETING_UNKNOWN: return "perhaps granted, and the answer was lost";
    case TICKETING_INVALID: return "the key, the wait or the lease is not allowed";
    case TICKETING_CANCELLED: return "cancelled";
    case TICKETING_RELEASED: return "released";
    case TICKETING_NOT_HELD: return "the lease ended before the release";
    case TICKETING_UNCONFIRMED: return "the release is not confirmed; the lease ends the lock";
    }
    return "";
}

static void wake_sleepers(ticketing_lock *lock) {
    ticketing *client = lock->client;
    client->sleepers -= lock->sleepers;
    client->woken += lock->sleepers;
    lock->sleepers = 0;
    size_t channel = (size_t)(lock->id % WAKE_CHANNELS);
    if (client->defers_wakes)
        client->deferred_wakes[channel / 64] |= (uint64_t)1 << channel % 64;
    else
        pthread_cond_broadcast(&client->channels[channel]);
}

/* Only the last outcome of a lock has a detail, so a reason that the program has seen stays valid. */
static void set_outcome(ticketing_lock *lock, ticketing_outcome outcome, const char *detail) {
    if (detail) {
        char shown[MESSAGE_BYTES];
        lock->detail = strdup(escape(shown, sizeof shown, span_of(detail), false));
    }
    lock->outcome = (int)outcome;
    lock->reason = lock->detail ? lock->detail : usual_reason(outcome);
    if (lock->sleepers > 0) wake_sleepers(lock);
}

INTERNAL void grant_lock(ticketing_lock *lock, uint64_t token, double deadline) {
    lock->token = token;
    lock->end = deadline;
    set_outcome(lock, TICKETING_GRANTED, NULL);
}

INTERNAL void refuse_lock(ticketing_lock *lock, ticketing_outcome outcome, const char *detail) {
    if (outcome == TICKETING_CANCELLED && lock->client->closed_at_exit) {
        outcome = TICKETING_BUSY;
        detail = "ticketing_close was called";
    }
    char advised[MESSAGE_BYTES];
    if (outcome == TICKETING_INVALID && !lock->terms.leads && detail && strstr(detail, "invalid_lease")) {
        snprintf(advised, sizeof advised, "%s. " LONG_WORK_ADVICE, detail);
        detail = advised;
    }
    if (lock->outcome == WAITING) set_outcome(lock, outcome, detail);
}

INTERNAL void refuse_for_problem(ticketing_lock *lock) {
    lock->misconfigured = lock->client->misconfigured;
    refuse_lock(lock, TICKETING_BUSY, lock->client->problem);
}

/* Reports whether the end of a lead is worth a warning. */
static bool is_loss(const ticketing_lock *lock, ticketing_outcome outcome) {
    if (!lock->terms.leads || lock->terms.of_round || lock->left_to_lease || lock->client->closed) return false;
    return !lock->releasing || outcome == TICKETING_NOT_HELD;
}

INTERNAL void end_lock(ticketing_lock *lock, ticketing_outcome outcome, const char *detail) {
    if (lock->outcome != TICKETING_GRANTED) return;
    set_outcome(lock, outcome, detail);
    if (lock->detached) lock->client->has_garbage = true;
    if (outcome == TICKETING_RELEASED) return;
    tell_end(lock);
    if (is_loss(lock, outcome))
        log_line(lock->client, TICKETING_LOG_WARNING, "the lead of %s was lost: %s", lock->terms.key, lock->reason);
}

INTERNAL void warn_of_missing_mark(const ticketing_lock *lock, const char *reason) {
    const char *key = lock->terms.key;
    int name_size = (int)(strlen(key) - strlen("@2026-12-25T03:00:00Z"));
    log_line(lock->client, TICKETING_LOG_WARNING,
             "%.*s: the round was not marked as done, so a late call may run the job again: %s", name_size, key,
             reason);
}

INTERNAL void tell_end(ticketing_lock *lock) {
    while (lock->callbacks) {
        struct callback first = *lock->callbacks;
        free(lock->callbacks);
        lock->callbacks = first.next;
        first.call(first.argument);
    }
}

INTERNAL void forget_callbacks(ticketing_lock *lock) {
    while (lock->callbacks) {
        struct callback *first = lock->callbacks;
        lock->callbacks = first->next;
        free(first);
    }
}

INTERNAL bool has_key(const ticketing_lock *lock, const struct terms *terms) {
    return strcmp(lock->terms.key, terms->key) == 0;
}

INTERNAL void give_back(ticketing_lock *lock, double now) {
    ticketing *client = lock->client;
    if (!lock->token || lock->releasing || is_inherited(client)) return;
    lock->releasing = true;
    if (client->closed)
        end_lock(lock, TICKETING_UNCONFIRMED, NULL);
    else
        client->transport->release(lock, now);
}
