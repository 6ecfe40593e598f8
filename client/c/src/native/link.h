/* The socket of a connection, with its TLS session and its handshake. Only link_receive() can block. */
#ifndef TICKETING_LINK_H
#define TICKETING_LINK_H

#include "broker.h"
#include "settings.h"

#include <sys/types.h>

enum { RECEIVE_BYTES = 16384, RECEIVE_TIMEOUT_MILLIS = 10 };

struct link {
    int socket;
    bool is_connected; /* TCP has connected. */
    bool has_tls;
    struct tls_session tls;
    struct buffer unsent; /* encrypted bytes that the socket has not taken yet */
    struct buffer secret; /* that the handshake proves */
    struct handshake handshake;
    char received[RECEIVE_BYTES];
};

/* Connects a connection that is new. Each of these functions tells the broker if the connection fails. */
INTERNAL void link_open(struct broker *, struct connection *, const struct settings *, double now);

/* Takes the news that the socket has connected, or has failed to. */
INTERNAL void link_connected(struct broker *, struct connection *, double now);

/* Reads the socket into `received`. It waits for RECEIVE_TIMEOUT_MILLIS at most, and only if `waits` is true. It needs
 * no mutex. Returns the number of bytes, 0 at the end, or minus the number of an error. */
INTERNAL ssize_t link_receive(struct link *, bool waits);

/* Takes what link_receive() has returned. */
INTERNAL void link_take(struct broker *, struct connection *, ssize_t size, double now);

/* Writes what the socket takes. */
INTERNAL void link_write(struct broker *, struct connection *, double now);

INTERNAL bool link_has_unsent(const struct connection *);
INTERNAL void link_close(struct connection *);

/* Fills at most 256 bytes from the system's generator. */
INTERNAL bool read_entropy(void *bytes, size_t size);

#endif
