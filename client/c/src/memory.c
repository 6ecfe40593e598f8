/* The transport of ticketing_open_memory. All its locks stand in one queue, in the order in which they were asked for,
 * and the first one for each key holds that key. */
#include "client.h"

enum { MEMORY_TICK_MILLIS = 5 };

struct place {
    ticketing_lock *lock; /* NULL for a mark, and once a lead that was left to its lease has ended at its limit */
    double limit_at;
    double lease_end; /* It is later than the end of the lock if the limit comes first. */
    struct place *next;
    char key[129];
};

struct memory {
    struct place *queue;
    uint64_t last_token;
    pthread_t timer;
};

static struct memory *memory_of(const ticketing *client) { return (struct memory *)client->state; }

static const struct place *first_for_key(const struct memory *memory, const struct place *asker) {
    const struct place *place = memory->queue;
    while (strcmp(place->key, asker->key) != 0) place = place->next;
    return place;
}

/* Returns whether the place stays in the queue. */
static bool advance_place(struct memory *memory, struct place *place, double now) {
    ticketing_lock *lock = place->lock;
    if (!lock) return now < place->lease_end;
    if (lock->outcome == WAITING) {
        const struct place *holder = first_for_key(memory, place);
        if (holder == place) {
            place->limit_at = now + lock->terms.limit;
            place->lease_end = now + lock->terms.lease;
            grant_lock(lock, ++memory->last_token, min_of(place->lease_end, place->limit_at));
        } else if (now >= lock->began + lock->terms.wait) {
            lock->end = holder->lease_end - now;
            refuse_lock(lock, TICKETING_TIMEOUT, NULL);
        }
    } else if (now >= lock->end) {
        bool keeps_key = lock->outcome == TICKETING_GRANTED && lock->left_to_lease && now < place->lease_end;
        end_lock(lock, TICKETING_NOT_HELD, NULL);
        if (keeps_key) {
            lock->state = NULL;
            place->lock = NULL;
            return true;
        }
    } else if (lock->outcome == TICKETING_GRANTED && lock->terms.leads && !lock->left_to_lease) {
        place->lease_end = now + lock->terms.lease;
        lock->end = min_of(place->lease_end, place->limit_at);
    }
    return lock->outcome == WAITING || lock->outcome == TICKETING_GRANTED;
}

/* Grants, extends and ends what is due, and drops the places of locks that have ended. */
static void advance_memory(ticketing *client) {
    struct memory *memory = memory_of(client);
    double now = read_clock();
    for (struct place **link = &memory->queue; *link;) {
        struct place *place = *link;
        if (advance_place(memory, place, now) && !client->closed) {
            link = &place->next;
            continue;
        }
        *link = place->next;
        if (place->lock) place->lock->state = NULL;
        free(place);
    }
}

/* A place without a lock needs no timer, because each request first drops the places that have ended. */
static bool needs_timer(const struct memory *memory) {
    for (const struct place *place = memory->queue; place; place = place->next) {
        if (place->lock) return true;
    }
    return false;
}

static void *run_memory_timer(void *argument) {
    ticketing *client = (ticketing *)argument;
    pthread_mutex_lock(&client->mutex);
    while (!client->closed) {
        if (!needs_timer(memory_of(client))) {
            pthread_cond_wait(&client->changed, &client->mutex);
            continue;
        }
        pthread_mutex_unlock(&client->mutex);
        sleep_millis(MEMORY_TICK_MILLIS);
        pthread_mutex_lock(&client->mutex);
        advance_memory(client);
    }
    pthread_mutex_unlock(&client->mutex);
    return NULL;
}

static void ask_memory(ticketing_lock *lock) {
    struct place *place = (struct place *)calloc(1, sizeof *place);
    if (!place) {
        refuse_lock(lock, TICKETING_BUSY, "no memory");
        return;
    }
    place->lock = lock;
    snprintf(place->key, sizeof place->key, "%s", lock->terms.key);
    lock->state = place;
    lock->began = read_clock();
    struct place **last = &memory_of(lock->client)->queue;
    while (*last) last = &(*last)->next;
    *last = place;
    advance_memory(lock->client);
    pthread_cond_broadcast(&lock->client->changed);
}

static void cancel_in_memory(ticketing_lock *lock) {
    refuse_lock(lock, TICKETING_CANCELLED, NULL);
    advance_memory(lock->client);
}

static void release_in_memory(ticketing_lock *lock, double now) {
    end_lock(lock, now < lock->end ? TICKETING_RELEASED : TICKETING_NOT_HELD, NULL);
    advance_memory(lock->client);
}

static void mark_in_memory(ticketing_lock *lock, double lease) {
    struct place *place = (struct place *)lock->state;
    place->lock = NULL;
    place->lease_end = read_clock() + lease;
    lock->state = NULL;
    end_lock(lock, TICKETING_RELEASED, NULL);
}

static void update_memory(ticketing_lock *lock) { advance_memory(lock->client); }

static void close_memory(ticketing *client) {
    struct memory *memory = memory_of(client);
    advance_memory(client);
    pthread_cond_broadcast(&client->changed);
    pthread_mutex_unlock(&client->mutex);
    pthread_join(memory->timer, NULL);
    pthread_mutex_lock(&client->mutex);
    free(memory);
}

INTERNAL bool open_memory(ticketing *client) {
    static const struct transport functions = {
        .ask = ask_memory,
        .cancel = cancel_in_memory,
        .release = release_in_memory,
        .leave = update_memory,
        .mark = mark_in_memory,
        .forget = update_memory,
        .close = close_memory,
    };
    struct memory *memory = (struct memory *)calloc(1, sizeof *memory);
    if (!memory || !start_thread(&memory->timer, run_memory_timer, client)) {
        free(memory);
        return note_problem(client, false, "no memory, or no thread");
    }
    client->state = memory;
    client->transport = &functions;
    return true;
}

int ticketing_end_lease(ticketing *client, const char *key) {
    if (!client || !client->in_memory || !key) return 0;
    int cancel_state = enter(client);
    bool was_held = false;
    if (start_transport(client)) {
        advance_memory(client);
        for (struct place *place = memory_of(client)->queue; place; place = place->next) {
            if (strcmp(place->key, key) != 0 || (place->lock && place->lock->outcome != TICKETING_GRANTED)) continue;
            if (place->lock) end_lock(place->lock, TICKETING_NOT_HELD, NULL);
            place->lease_end = 0;
            was_held = true;
        }
        advance_memory(client);
    }
    leave(client, cancel_state);
    return was_held;
}
