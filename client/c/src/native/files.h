/* The files that variables name. */
#ifndef TICKETING_FILES_H
#define TICKETING_FILES_H

#include "containers.h"

/* A file that is read again for each connection. */
struct followed_file {
    const char *variable;
    size_t limit_bytes;
    char *path; /* absolute, because the process may change its directory; NULL if the variable is not set */
    struct buffer content;
};

/* Takes the path from the value of the variable, and reads the file if there is a path. */
INTERNAL bool follow_file(struct followed_file *, const char *value, char problem[MESSAGE_BYTES]);

/* Reads the file again, and reports whether it has another content now. A pipe is not read again. */
INTERNAL bool refresh_file(struct followed_file *);
INTERNAL void forget_file(struct followed_file *);

#endif
