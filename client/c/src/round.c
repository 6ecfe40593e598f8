#include "round.h"

#include "client.h"

#include <time.h>

enum { MAX_JOB_NAME_BYTES = 107, MAX_ALLOWANCE_MILLIS = 1000 };

/* These are seconds. A mark is longer than its round, because clocks differ. */
enum { MARK_BEYOND_ROUND = 5 * 60, MAX_MARK = 24 * 24 * 3600 };

static const int64_t average_month = 2629746;         /* the seconds of std::chrono::months, and a twelfth of years */
static const int64_t latest_scheduled = 253402300799; /* the last second of the year 9999 */

static bool check_once_options(const ticketing_once_options *options, char problem[MESSAGE_BYTES]) {
    double round = options ? options->round : 0;
    if (!options || !(round >= 1 && round <= (double)MAX_LIMIT) || round != (double)(int64_t)round)
        return fail_with(problem, "a round of %.12g: want whole seconds, from 1 s to 366 days", round);
    if ((int64_t)round % average_month == 0)
        return fail_with(problem, "months and years differ in length, so some runs would be skipped: use a round of "
                                  "one day or less");
    if (options->window != 0 && !(options->window >= (double)MIN_LEASE && options->window <= (double)MAX_LEASE))
        return fail_with(problem, "a window of %g: want %d to %d s", options->window, MIN_LEASE, MAX_LEASE);
    for (size_t i = 0; i < COUNT_OF(options->reserved); i++) {
        if (options->reserved[i])
            return fail_with(problem, "the options have a reserved field that is set: fill them with zeros first");
    }
    if (options->scheduled && (*options->scheduled < 0 || *options->scheduled > latest_scheduled))
        return fail_with(problem, "the scheduled time %" PRId64 ": want seconds since 1970, up to the year 9999",
                         *options->scheduled);
    return true;
}

INTERNAL bool find_round(struct round *round, const char *name, const ticketing_once_options *options,
                         int64_t now_millis, char problem[MESSAGE_BYTES]) {
    if (!take_key(round->key, name, MAX_JOB_NAME_BYTES, problem)) return false;
    if (!check_once_options(options, problem)) return false;

    /* A timer can fire a little early, and would then name the previous round. */
    int64_t length = (int64_t)options->round * 1000;
    int64_t allowance = length / 10 < MAX_ALLOWANCE_MILLIS ? length / 10 : (int64_t)MAX_ALLOWANCE_MILLIS;
    int64_t millis = options->scheduled ? *options->scheduled * 1000 : now_millis + allowance;
    round->start_millis = millis - millis % length;
    round->mark_lease = min_of(options->round + (double)MARK_BEYOND_ROUND, MAX_MARK);

    time_t start = (time_t)(round->start_millis / 1000);
    struct tm utc;
    if (start != round->start_millis / 1000 || !gmtime_r(&start, &utc))
        return fail_with(problem, "the time of the round does not fit into this system's time_t");
    size_t used = strlen(round->key);
    strftime(round->key + used, sizeof round->key - used, "@%Y-%m-%dT%H:%M:%SZ", &utc);
    return true;
}
