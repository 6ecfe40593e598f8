/* What every source file includes first. */
#ifndef TICKETING_BASE_H
#define TICKETING_BASE_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* CLOCK_BOOTTIME */
#endif

#include "../ticketing.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Marks a function that other source files call. The libraries are compiled as one unit, in which it is static, so
 * that they define no names but those of ticketing.h. Tests and linters define it as empty. */
#ifndef INTERNAL
#define INTERNAL
#endif

#define PRINTF_LIKE(format_at) __attribute__((format(printf, format_at, (format_at) + 1)))
#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

/* The limits of the protocol. Times are seconds. */
enum {
    MAX_KEY_BYTES = 128,
    MAX_WAIT = 3600,
    MIN_LEASE = 1,
    MIN_LEAD_LEASE = 3,
    MAX_LEASE = 250,
    MAX_LIMIT = 366 * 24 * 3600
};

enum { MESSAGE_BYTES = 768 }; /* A longer message is cut. */

/* What a caller asks for. */
struct terms {
    char key[MAX_KEY_BYTES + 1];
    double wait, lease;
    double limit; /* of a lead; TICKETING_FOREVER if it has none */
    bool leads;
    bool default_lease; /* The lease may be cut to the longest lease of the cluster. */
    bool of_round;      /* It is the lead of a round of ticketing_once. Its loss gets no warning of its own. */
};

static inline double min_of(double a, double b) { return a < b ? a : b; }

static inline double max_of(double a, double b) { return a > b ? a : b; }

/* Rounds down to whole milliseconds. The small addition is there because 1.001 * 1000 is a little less than 1001. */
static inline int64_t millis_of(double seconds) { return (int64_t)(seconds * 1000 + 1e-6); }

#endif
