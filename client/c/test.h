/* What the test programs share. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* usleep */
#endif
#include "ticketing.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(what)                                                            \
    do {                                                                       \
        if (!(what)) {                                                         \
            fprintf(stderr, "%s:%d: not so: %s\n", __FILE__, __LINE__, #what); \
            abort();                                                           \
        }                                                                      \
    } while (0)

/* Calls a test and counts it in a variable of the caller. A test that fails aborts the program. */
#define RUN_AND_COUNT(passed, call) ((call), ++(passed))

static inline void sleep_ms(unsigned ms) { usleep(ms * 1000); }

/* Sets a flag that another thread waits for. */
static inline void note(void *flag) { __atomic_store_n((int *)flag, 1, __ATOMIC_SEQ_CST); }

static inline int noted(int *flag) { return __atomic_load_n(flag, __ATOMIC_SEQ_CST); }

static inline void await_note(int *flag) {
    while (!noted(flag)) sleep_ms(1);
}

static inline void expect_loss(ticketing_lock *l) {
    int ended = 0;
    ticketing_add_on_end(l, note, &ended);
    await_note(&ended);
    CHECK(ticketing_left(l) == 0);
    CHECK(ticketing_release(l) == TICKETING_NOT_HELD);
}
