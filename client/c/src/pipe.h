/* The transport that runs `ticketing pipe`. "Writing a client" in the manual describes its lines. pipe.c writes the
 * requests, and a thread in pipe_reader.c reads the answers. */
#ifndef TICKETING_PIPE_H
#define TICKETING_PIPE_H

#include "child.h"
#include "client.h"

enum features { FEATURES_NOT_ASKED, FEATURES_ASKED, FEATURES_PRESENT, FEATURES_MISSING };

/* The `state` of a lock points to this struct while an answer may come for the lock. */
struct pipe_transport {
    ticketing *client;
    struct child child;
    char program[PATH_BYTES];
    pthread_t reader;
    bool joinable;     /* There is, or was, a reader. */
    bool failed_start; /* The last process ended before its first line, and the client's `problem` says why. */
    uint64_t ended_processes;
    enum features features;
    double next_deadline; /* No lead ends before it, and 0 says that none is held. Only the reader uses it. */
};

/* Writes a request that has only an ID. Returns false if the process has ended. */
INTERNAL bool say_id(struct pipe_transport *, const char *request, uint64_t id);

/* Is the thread that takes answers until the process ends. */
INTERNAL void *read_answers(void *transport);

#endif
