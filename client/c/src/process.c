/* What happens to all clients when the process forks or exits. */
#include "client.h"

#ifdef __linux__
#include <link.h>
#include <sys/auxv.h>
#endif

static ticketing *all_clients;
static pthread_mutex_t clients_mutex = PTHREAD_MUTEX_INITIALIZER; /* A fork waits for it. */

static void lock_clients(void) { pthread_mutex_lock(&clients_mutex); }

static void unlock_clients(void) { pthread_mutex_unlock(&clients_mutex); }

static bool has_callbacks(const ticketing *client) {
    for (const ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
        if (lock->token && lock->callbacks) return true;
    }
    return false;
}

/* Tells the callbacks in a forked process that the locks of its parent have ended. It waits a second first, because
 * most forks only lead to an exec, and a callback that stops the program's work must not run for those. */
static void *tell_fork(void *argument) {
    ticketing *client = (ticketing *)argument;
    sleep_millis(1000);
    int cancel_state = enter(client);
    for (ticketing_lock *lock = next_lock(client, NULL); lock && !client->closed; lock = next_lock(client, lock)) {
        if (lock->token) tell_end(lock);
    }
    leave_for_good(client, cancel_state);
    return NULL;
}

static void reset_clients_in_child(void) {
    for (ticketing *client = all_clients; client; client = client->next) {
        init_mutex(client); /* A thread that is gone may have held it. */
        client->mutex_process = process_id();
        client->process = 0; /* This process may have got the ID of the one that opened the client. */
        if (client->closed || !has_callbacks(client)) continue;
        client->references++;
        pthread_t thread;
        if (start_thread(&thread, tell_fork, client))
            pthread_detach(thread);
        else
            client->references--;
    }
    unlock_clients();
}

/* A fork takes the mutexes in the reverse order of these calls. The list of clients must be the first, because an exit
 * holds it while it needs the others. */
static void watch_forks(void) {
    prepare_system();
    guard_openssl_at_fork();
    pthread_atfork(lock_clients, unlock_clients, reset_clients_in_child);
}

INTERNAL void register_client(ticketing *client) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    lock_clients();
    client->next = all_clients;
    all_clients = client;
    unlock_clients();
}

INTERNAL void unregister_client(ticketing *client) {
    lock_clients();
    ticketing **link = &all_clients;
    while (*link != client) link = &(*link)->next;
    *link = client->next;
    unlock_clients();
}

static bool has_kept_locks; /* Until an exit sets it, a request takes no mutex to look for them. */

INTERNAL void release_kept(const struct terms *terms) {
    if (!__atomic_load_n(&has_kept_locks, __ATOMIC_SEQ_CST)) return;
    ticketing_lock *unowned = NULL;
    int cancel_state;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    lock_clients();
    for (ticketing *client = all_clients; client; client = client->next) {
        if (is_inherited(client) || !lock_at_exit(&client->mutex)) continue;
        for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
            if (lock->left_to_lease || lock->keeps_round || !has_key(lock, terms)) continue;
            if (lock->kept && !unowned) {
                lock->kept = false;
                unowned = lock;
            } else if (lock->kept || client->closed_at_exit) {
                give_back(lock, read_clock()); /* The program may free it, so this thread cannot wait for it. */
            }
        }
        pthread_mutex_unlock(&client->mutex);
    }
    unlock_clients();
    ticketing_release(unowned);
    pthread_setcancelstate(cancel_state, &cancel_state);
}

INTERNAL void note_kept_locks(void) {
    __atomic_store_n(&has_kept_locks, true, __ATOMIC_SEQ_CST);
    struct terms *awaited = NULL;
    size_t count = 0;
    int cancel_state;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    lock_clients();
    for (ticketing *client = all_clients; client; client = client->next) {
        if (is_inherited(client) || !lock_at_exit(&client->mutex)) continue;
        for (ticketing_lock *lock = next_lock(client, NULL); lock; lock = next_lock(client, lock)) {
            if (lock->outcome != WAITING || client->closed_at_exit) continue;
            struct terms *longer = (struct terms *)realloc(awaited, (count + 1) * sizeof *awaited);
            if (!longer) break;
            awaited = longer;
            awaited[count++] = lock->terms;
        }
        pthread_mutex_unlock(&client->mutex);
    }
    unlock_clients();
    for (size_t i = 0; i < count; i++) release_kept(&awaited[i]);
    free(awaited);
    pthread_setcancelstate(cancel_state, &cancel_state);
}

#ifdef __linux__
/* Looks at the first file only. That is the executable, except in a namespace of dlmopen. */
static int is_executable(struct dl_phdr_info *file, size_t size, void *unused) {
    (void)size;
    (void)unused;
    return (uintptr_t)file->dlpi_phdr == getauxval(AT_PHDR) ? 1 : -1;
}

/* The libraries that the executable names come before the dynamic loader, and what dlopen adds comes after it.
 * A library that only another library names may come on either side. */
static int find_before_loader(struct dl_phdr_info *file, size_t size, void *variable) {
    (void)size;
    for (int i = 0; i < file->dlpi_phnum; i++) {
        uintptr_t offset = (uintptr_t)variable - file->dlpi_addr - file->dlpi_phdr[i].p_vaddr;
        if (file->dlpi_phdr[i].p_type == PT_LOAD && offset < file->dlpi_phdr[i].p_memsz) return 1;
    }
    uintptr_t loader = getauxval(AT_BASE);
    return loader == 0 || file->dlpi_addr == loader ? -1 : 0;
}

int ticketing_is_never_unloaded(void *variable) {
    return dl_iterate_phdr(is_executable, NULL) == 1 && dl_iterate_phdr(find_before_loader, variable) == 1;
}
#else
/* macOS does not unload a library that has thread-local variables, as ticketing.hpp has. */
int ticketing_is_never_unloaded(void *variable) { return variable != NULL; }
#endif

INTERNAL bool lock_at_exit(pthread_mutex_t *mutex) {
    for (int attempt = 0; attempt < 200; attempt++) {
        if (pthread_mutex_trylock(mutex) == 0) return true;
        sleep_millis(1);
    }
    return false;
}

INTERNAL void release_all_at_exit(bool only_over_tls) {
    if (!lock_at_exit(&clients_mutex)) return;
    for (ticketing *client = all_clients; client; client = client->next) {
        if (is_inherited(client) || !lock_at_exit(&client->mutex)) continue;
        if (client->transport && client->transport->at_exit && !client->closed)
            client->transport->at_exit(client, only_over_tls);
        pthread_mutex_unlock(&client->mutex);
    }
    unlock_clients();
}

/* Runs after the program's atexit handlers, C++ destructors and destructor functions, which may still wait for locks.
 * Of the priorities that a program may use, 101 is the last to run. */
__attribute__((destructor(101))) static void release_at_exit(void) { release_all_at_exit(false); }
