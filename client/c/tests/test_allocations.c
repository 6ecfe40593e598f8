/* Lets each allocation of a short program fail in turn. The program must end, with sound outcomes and no leak. The
 * linker sends the library's calls of these functions here. */
#include "rig.h"

void *__real_malloc(size_t);
void *__real_calloc(size_t, size_t);
void *__real_realloc(void *, size_t);

static int countdown; /* The allocation that takes it to 0 fails. */

static bool fails(void) { return __atomic_sub_fetch(&countdown, 1, __ATOMIC_SEQ_CST) == 0; }

void *__wrap_malloc(size_t size) { return fails() ? NULL : __real_malloc(size); }

void *__wrap_calloc(size_t count, size_t size) { return fails() ? NULL : __real_calloc(count, size); }

void *__wrap_realloc(void *old, size_t size) { return fails() ? NULL : __real_realloc(old, size); }

/* Returns whether the lock was granted. */
static bool use(ticketing_lock *lock) {
    ticketing_outcome outcome = ticketing_wait(lock);
    CHECK(*ticketing_reason(lock) && (outcome != TICKETING_GRANTED || ticketing_token(lock) != 0));
    CHECK((ticketing_release(lock) == TICKETING_RELEASED) <= (outcome == TICKETING_GRANTED));
    return outcome == TICKETING_GRANTED;
}

static int succeed(const ticketing_run *run, void *unused) {
    (void)unused;
    return run->token == 0;
}

/* Returns whether all went well. */
static bool run_short_program(const char *name) {
    ticketing_options settings = {.name = "allocations"};
    ticketing *client = in_memory() ? ticketing_open_memory() : ticketing_open_with(&settings);
    bool went_well = use(ticketing_ask(client, name, 60, 30));
    went_well &= use(ticketing_lead(client, name, 60, 30));
    ticketing_once_options options = {.round = 3600};
    went_well &= ticketing_once(client, name, &options, succeed, NULL).outcome == TICKETING_ONCE_RAN;
    ticketing_close(client);
    return went_well;
}

static void each_allocation_may_fail(void) {
    for (int failing = 1;; failing++) {
        char name[80];
        snprintf(name, sizeof name, "%s-%d", key, failing);
        countdown = failing;
        bool went_well = run_short_program(name);
        if (countdown <= 0) continue;
        CHECK(went_well && failing > 5); /* The program has made fewer allocations, so none has failed. */
        return;
    }
}

int main(void) {
    const struct test tests[] = {TEST(each_allocation_may_fail)};
    return RUN(tests);
}
