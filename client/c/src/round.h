/* The arguments of ticketing_once, and the arithmetic of rounds. The wall clock counts milliseconds since 1970. */
#ifndef TICKETING_ROUND_H
#define TICKETING_ROUND_H

#include "base.h"

struct round {
    char key[MAX_KEY_BYTES + 1]; /* NAME@START */
    int64_t start_millis;
    double mark_lease; /* for how many seconds the mark of this round lasts */
};

/* Checks the arguments, and finds the round that they and the clock select. Otherwise it writes what is wrong. */
INTERNAL bool find_round(struct round *, const char *name, const ticketing_once_options *, int64_t now_millis,
                         char problem[MESSAGE_BYTES]);

#endif
