/* Runs the functions in README.md. tools/test.sh saves its examples in C after the first one as readme.c. */
#include "../test.h"

#include <inttypes.h>

static int releases, releases_before_the_log;

/* These two macros record the order of the release and the log line in the examples. */
#define ticketing_release(lock) (releases++, ticketing_release(lock))
#undef fprintf
#define fprintf(...) (releases_before_the_log = releases)
#include "readme.c"
#undef fprintf
#undef ticketing_release

static int steps;

static int count_step(uint64_t token) { return token != 0 && ++steps < 3; }

static ticketing *memory;

static int lose_the_lead(uint64_t token) {
    ticketing_end_lease(memory, "billing/scheduler");
    return token != 0;
}

int main(void) {
    alarm(60);
    ticketing *locks = ticketing_open();
    run_scheduler(locks, count_step);
    CHECK(steps == 3);
    CHECK(every_minute(locks) == TICKETING_ONCE_RAN);
    ticketing_close(locks);

    memory = ticketing_open_memory();
    releases = 0;
    run_scheduler(memory, lose_the_lead);
    CHECK(releases_before_the_log == 1);
    ticketing_close(memory);
}
