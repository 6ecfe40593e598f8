/* Three seats, five buyers. The lock makes them take turns. The fencing token protects the stock from a buyer that
 * was paused past the end of its lease. */
#include "ticketing.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>

static ticketing *locks;

/* Stands for a row in your database. client/fence/README.md has the SQL for each step. */
static struct {
    pthread_mutex_t row_lock;
    uint64_t fence;
    int free;
} stock = {PTHREAD_MUTEX_INITIALIZER, 0, 3};

struct buyer {
    const char *name;
    double lease;
    bool bought;
};

/* One transaction, whose first step checks the fencing token. All reads and writes are inside it: what was read
 * before the check may be older than the work of a later holder. Returns false for a stale token. */
static bool sell(struct buyer *buyer, uint64_t token) {
    pthread_mutex_lock(&stock.row_lock);
    bool accepted = token >= stock.fence;
    if (accepted) {
        stock.fence = token;
        int seats = stock.free;
        printf("buyer %s: sees %d free\n", buyer->name, seats);
        buyer->bought = seats > 0;
        if (buyer->bought) stock.free = seats - 1;
    }
    pthread_mutex_unlock(&stock.row_lock);
    return accepted;
}

/* The two lines printed under the lock only show the order of events. Leave them out of a real program,
 * where a write that blocks would delay the commit and the release. */
static void *buy(void *argument) {
    struct buyer *buyer = argument;
    bool refused = false;
    ticketing_lock *lock = ticketing_ask(locks, "seats", 10, buyer->lease);
    if (ticketing_wait(lock) == TICKETING_GRANTED) {
        printf("buyer %s: holds the lock with token %" PRIu64 "\n", buyer->name, ticketing_token(lock));
        refused = !sell(buyer, ticketing_token(lock));
    } else {
        printf("buyer %s: no lock: %s\n", buyer->name, ticketing_reason(lock));
    }
    if (ticketing_release(lock) == TICKETING_NOT_HELD && buyer->bought)
        printf("buyer %s: the lease ended early, but the transaction was fenced and counts\n", buyer->name);
    if (refused) printf("buyer %s: refused, because a later holder has used the stock\n", buyer->name);
    return NULL;
}

int main(void) {
    struct buyer buyers[] = {{"1", 30, false}, {"2", 30, false}, {"3", 30, false}, {"4", 30, false}, {"5", 30, false}};
    pthread_t threads[5];
    int sold = 0;
    locks = ticketing_open();
    for (int i = 0; i < 5; i++) pthread_create(&threads[i], NULL, buy, &buyers[i]);
    for (int i = 0; i < 5; i++) {
        pthread_join(threads[i], NULL);
        sold += buyers[i].bought;
    }
    ticketing_close(locks);
    printf("%d seats sold\n", sold);
    return 0;
}
