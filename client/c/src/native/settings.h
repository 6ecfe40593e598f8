/* What the variables say about the servers. "How settings are read" in the manual has the rules. */
#ifndef TICKETING_SETTINGS_H
#define TICKETING_SETTINGS_H

#include "handshake.h"
#include "secret.h"
#include "tls.h"

struct settings {
    struct buffer addresses;       /* each a struct address */
    bool has_default_address;      /* No address is configured. */
    char name[MAX_NAME_BYTES + 1]; /* what operators see as the holder */
    struct followed_file secret_file;
    struct buffer secret;
    struct tls_files tls_files;
    bool insecure;
    SSL_CTX *tls;                /* NULL for plaintext */
    char unknown[MESSAGE_BYTES]; /* the names of the variables that are ignored */
};

/* settings.c */

/* The problem names the variable. Call free_settings() in any case. */
INTERNAL bool read_settings(struct settings *, char *const *environment, char problem[MESSAGE_BYTES]);

/* Reads the files again. While a file cannot be used, what was made of its last content stays. */
INTERNAL void refresh_settings(struct settings *);
INTERNAL void free_settings(struct settings *);

INTERNAL bool parse_bool(struct span text, bool *value);

/* names.c */

/* Lists the misspellings of our variables. It fails if a variable was meant to be TICKETING_ADDRS. */
INTERNAL bool check_names(char *const *environment, char unknown[MESSAGE_BYTES], char problem[MESSAGE_BYTES]);

#endif
