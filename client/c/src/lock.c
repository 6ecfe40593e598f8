/* What a program does with a lock after it has asked for it. */
#include "client.h"

/* Returns the outcome as of this moment: a fork and the clock end a lock without a word from the transport. */
static int current_outcome(const ticketing_lock *lock) {
    bool forked = is_inherited(lock->client);
    if (lock->outcome == WAITING && forked) return TICKETING_UNKNOWN;
    if (lock->outcome == TICKETING_GRANTED && (forked || read_clock() >= lock->end)) return TICKETING_NOT_HELD;
    return lock->outcome;
}

static void withdraw(ticketing_lock *lock) {
    if (lock->outcome == WAITING && !is_inherited(lock->client) && !lock->client->closed)
        lock->client->transport->cancel(lock);
}

/* Takes this thread off the counts of those that wait for another outcome than `old`. */
static void stop_sleeping(ticketing_lock *lock, int old) {
    ticketing *client = lock->client;
    if (lock->outcome == old) {
        lock->sleepers--;
        client->sleepers--;
    } else {
        client->woken--;
    }
    if (client->transport && client->transport->after_sleep) client->transport->after_sleep(client);
}

/* Withdraws the request of a thread that is cancelled while it waits for a grant, and unlocks the mutex. */
static void abandon(void *argument) {
    ticketing_lock *lock = (ticketing_lock *)argument;
    stop_sleeping(lock, WAITING);
    lock->abandoned = true;
    withdraw(lock);
    give_back(lock, read_clock());
    pthread_mutex_unlock(&lock->client->mutex);
}

static void sleep_on_channel(ticketing_lock *lock, int old) {
    ticketing *client = lock->client;
    while (lock->outcome == old) pthread_cond_wait(&client->channels[lock->id % WAKE_CHANNELS], &client->mutex);
}

static void sleep_until_cancelled(ticketing_lock *lock) {
    int ignored;
    pthread_cleanup_push(abandon, lock);
    pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, &ignored);
    sleep_on_channel(lock, WAITING);
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &ignored);
    pthread_cleanup_pop(0);
}

/* Waits for another outcome than `old`. Only the wait for a grant may be cancellable. */
static void await_change(ticketing_lock *lock, int old, bool cancellable) {
    ticketing *client = lock->client;
    if (lock->outcome != old || is_inherited(client)) return;
    if (client->transport->before_sleep) client->transport->before_sleep(lock, old);
    if (lock->outcome != old) return;

    lock->sleepers++;
    client->sleepers++;
    if (cancellable)
        sleep_until_cancelled(lock);
    else
        sleep_on_channel(lock, old);
    stop_sleeping(lock, old);
}

ticketing_outcome ticketing_wait(ticketing_lock *lock) {
    if (!lock) return TICKETING_BUSY;
    int cancel_state = enter(lock->client);
    await_change(lock, WAITING, cancel_state == PTHREAD_CANCEL_ENABLE);
    int outcome = lock->abandoned ? (int)TICKETING_CANCELLED : current_outcome(lock);
    leave(lock->client, cancel_state);
    return (ticketing_outcome)outcome; /* NOLINT(*EnumCastOutOfRange): it is no longer WAITING */
}

void ticketing_cancel(ticketing_lock *lock) {
    if (!lock) return;
    ticketing *client = lock->client;
    int cancel_state = enter(client);
    withdraw(lock);
    leave(client, cancel_state);
}

uint64_t ticketing_token(const ticketing_lock *lock) { return lock ? lock->token : 0; }

double ticketing_left(ticketing_lock *lock) {
    if (!lock) return 0;
    int cancel_state = enter(lock->client);
    double left = 0;
    if (lock->token && is_inherited(lock->client))
        tell_end(lock);
    else if (lock->outcome == TICKETING_GRANTED && !lock->releasing && !lock->client->closed_at_exit)
        left = lock->end - read_clock();
    leave(lock->client, cancel_state);
    return max_of(left, 0);
}

double ticketing_holder_left(ticketing_lock *lock) {
    if (!lock) return 0;
    int cancel_state = enter(lock->client);
    double left = lock->token ? 0 : lock->end;
    leave(lock->client, cancel_state);
    return max_of(left, 0);
}

static void add_callback(ticketing_lock *lock, void (*call)(void *), void *argument) {
    struct callback **link = &lock->callbacks;
    for (; *link; link = &(*link)->next) {
        if ((*link)->call == call && (*link)->argument == argument) return;
    }
    *link = (struct callback *)calloc(1, sizeof **link);
    if (!*link) {
        call(argument); /* It is safer to stop the work now than not to tell of the end. */
        return;
    }
    (*link)->call = call;
    (*link)->argument = argument;
}

void ticketing_add_on_end(ticketing_lock *lock, void (*call)(void *), void *argument) {
    if (!lock) return;
    int cancel_state = enter(lock->client);
    if (call)
        add_callback(lock, call, argument);
    else
        forget_callbacks(lock);
    bool is_closed = lock->client->closed || lock->client->closed_at_exit;
    if (lock->token && (is_closed || current_outcome(lock) != TICKETING_GRANTED)) tell_end(lock);
    leave(lock->client, cancel_state);
}

static bool is_held(const ticketing_lock *lock) {
    return current_outcome(lock) == TICKETING_GRANTED && !lock->releasing;
}

/* Reports whether an earlier request of the same client holds the key. */
static bool is_held_by_own_client(const ticketing_lock *lock) {
    const ticketing *client = lock->client;
    enum { MAX_SEARCHED = 256 }; /* Without a bound, many timeouts would take quadratic time. */
    const ticketing_lock *other = NULL;
    for (int searched = 0; searched < MAX_SEARCHED; searched++) {
        other = next_lock(client, other);
        if (!other) break;
        if (has_key(other, &lock->terms) && other->id < lock->id && is_held(other)) return true;
    }
    return false;
}

/* Returns the words for current_outcome(). */
static const char *current_reason(const ticketing_lock *lock) {
    if (current_outcome(lock) != lock->outcome)
        return is_inherited(lock->client) ? "the lock belongs to the parent of this forked process"
                                          : "the lease ended before the release";
    if (lock->outcome == TICKETING_TIMEOUT && is_held_by_own_client(lock))
        return "the key is held in this process, probably by another thread "
               "(if this call is nested in the holder's work: "
               "this client holds the key itself, and locks are not reentrant)";
    return lock->reason;
}

const char *ticketing_reason(const ticketing_lock *lock) {
    if (!lock) return "no memory";
    int cancel_state = enter(lock->client);
    const char *reason = current_reason(lock);
    leave(lock->client, cancel_state);
    return reason;
}

int ticketing_misconfigured(const ticketing_lock *lock) {
    if (!lock) return 0;
    int cancel_state = enter(lock->client);
    bool misconfigured = lock->misconfigured;
    leave(lock->client, cancel_state);
    return misconfigured;
}

ticketing_outcome ticketing_release(ticketing_lock *lock) {
    if (!lock) return TICKETING_BUSY;
    ticketing *client = lock->client;
    int cancel_state = enter(client);
    forget_callbacks(lock);
    withdraw(lock);
    await_change(lock, WAITING, false);

    double now = read_clock();
    bool ended = lock->token && (is_inherited(client) || now >= lock->end); /* No answer can say that it was held. */
    give_back(lock, now);
    if (!ended) await_change(lock, TICKETING_GRANTED, false);
    int outcome = ended ? (int)TICKETING_NOT_HELD : current_outcome(lock);
    free_lock(lock);
    leave_for_good(client, cancel_state);
    return (ticketing_outcome)outcome;
}

ticketing_outcome ticketing_leave_to_lease(ticketing_lock *lock) {
    if (!lock) return TICKETING_BUSY;
    ticketing *client = lock->client;
    int cancel_state = enter(client);
    bool can_leave = is_held(lock) && !lock->left_to_lease && !lock->releases_at_close;
    if (can_leave && !client->closed_at_exit) {
        lock->left_to_lease = true;
        client->transport->leave(lock);
    }
    ticketing_outcome outcome = lock->left_to_lease ? TICKETING_GRANTED : TICKETING_BUSY;
    if (!is_held(lock)) outcome = TICKETING_NOT_HELD;
    leave(client, cancel_state);
    return outcome;
}

INTERNAL bool keep_round(ticketing_lock *lock, bool release_on_failure) {
    ticketing *client = lock->client;
    int cancel_state = enter(client);
    bool is_kept = is_held(lock) && !lock->releases_at_close && !client->closed_at_exit;
    lock->keeps_round = is_kept;
    lock->exit_keeps_round = is_kept && !release_on_failure;
    leave(client, cancel_state);
    return is_kept;
}

INTERNAL void stop_keeping_round(ticketing_lock *lock) {
    ticketing *client = lock->client;
    int cancel_state = enter(client);
    if (lock->exit_keeps_round && client->closed_at_exit && is_held(lock)) {
        lock->left_to_lease = true;
        client->transport->leave(lock);
    }
    lock->keeps_round = false;
    lock->exit_keeps_round = false;
    leave(client, cancel_state);
}

INTERNAL void mark_round(ticketing_lock *lock, double lease) {
    ticketing *client = lock->client;
    int cancel_state = enter(client);
    lock->left_to_lease = true;
    bool is_cut_off = is_held(lock) && client->closed_at_exit; /* The exit has told the job to stop. */
    if (is_cut_off) {
        client->transport->leave(lock);
    } else if (is_held(lock)) {
        lock->releasing = true;
        client->transport->mark(lock, lease);
        await_change(lock, TICKETING_GRANTED, false);
    }
    if (!is_cut_off && lock->outcome != TICKETING_RELEASED) warn_of_missing_mark(lock, current_reason(lock));
    free_lock(lock);
    leave_for_good(client, cancel_state);
}

/* Hands a lock over to its client, which frees it after it has ended. */
static void detach_lock(ticketing_lock *lock) {
    ticketing *client = lock->client;
    int cancel_state = enter(client);
    forget_callbacks(lock);
    lock->detached = true;
    if (client->closed || lock->outcome != TICKETING_GRANTED) free_lock(lock);
    leave_for_good(client, cancel_state);
}

ticketing_outcome ticketing_free(ticketing_lock *lock) {
    if (!lock || !lock->left_to_lease) return ticketing_release(lock);
    int cancel_state = enter(lock->client);
    int outcome = current_outcome(lock);
    leave(lock->client, cancel_state);
    detach_lock(lock);
    return (ticketing_outcome)outcome;
}

static bool needs_release(const ticketing_lock *lock) { return is_held(lock) && !lock->left_to_lease; }

void ticketing_free_at_exit(ticketing_lock *lock) {
    ticketing *client = lock->client;
    int cancel_state = enter(client);
    bool keeps = needs_release(lock);
    forget_callbacks(lock);
    lock->kept = keeps;
    leave(client, cancel_state);
    if (keeps)
        note_kept_locks();
    else
        ticketing_free(lock);
}

/* As after ticketing_close, the waits end, the holders are told to stop, and the program gets no later call. */
void ticketing_close_at_exit(ticketing *client) {
    int cancel_state = enter(client);
    bool keeps = false;
    for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
        if (needs_release(lock)) keeps = true;
    }
    if (keeps) {
        client->closed_at_exit = true;
        client->log = NULL;
        for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
            withdraw(lock);
            if (lock->token) tell_end(lock);
        }
    }
    leave(client, cancel_state);
    if (keeps)
        note_kept_locks();
    else
        ticketing_close(client);
}
