/* Finds the secret in a variable or a file. Of several secrets, a client uses the first. No message shows a secret. */
#ifndef TICKETING_SECRET_H
#define TICKETING_SECRET_H

#include "files.h"

enum { MAX_SECRET_FILE_BYTES = 64 << 10 };

/* These return NULL and replace the secret, or return what is wrong and leave the secret as it is. */
INTERNAL const char *secret_of_variable(struct span text, struct buffer *secret);
INTERNAL const char *secret_of_file(struct span content, struct buffer *secret);

/* Says what to look at after a server has refused the secret. */
INTERNAL const char *secret_advice(struct span clean);

#endif
