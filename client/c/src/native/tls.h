/* TLS over buffers in memory. OpenSSL never touches a socket, so it cannot block or raise SIGPIPE. */
#ifndef TICKETING_TLS_H
#define TICKETING_TLS_H

#include "files.h"
#include "router.h"

#include <openssl/ssl.h>

enum { BINDING_BYTES = 32, MAX_PEM_FILE_BYTES = 4 << 20 };

struct tls_files {
    struct followed_file ca, certificate, key;
};

/* tls_context.c */

/* Returns NULL if the files cannot be used. */
INTERNAL SSL_CTX *tls_new_context(const struct tls_files *, bool insecure, char problem[MESSAGE_BYTES]);
INTERNAL void tls_free_context(SSL_CTX *);

/* tls.c */

struct tls_session {
    SSL *ssl;
    char host[HOST_BYTES];
    bool is_established;
    char binding[BINDING_BYTES]; /* the exporter, once it is established */
    struct failure distrust;     /* why the server's certificate was refused */
};

/* The session must stay at its address. These three append what is to be sent to `unsent`. */
INTERNAL bool tls_start(struct tls_session *, SSL_CTX *, const char *host, struct buffer *unsent, struct failure *);
INTERNAL bool tls_decrypt(struct tls_session *, struct span received, struct buffer *plaintext, struct buffer *unsent,
                          struct failure *);
INTERNAL bool tls_encrypt(struct tls_session *, struct span plaintext, struct buffer *unsent, struct failure *);
INTERNAL void tls_end(struct tls_session *);

/* identity.c */

/* Is OpenSSL's check of the chain, followed by the checks in which the rules of all clients differ from OpenSSL's. */
INTERNAL int verify_server(X509_STORE_CTX *, void *unused);

/* Writes the name that the client tells the server (SNI), or returns false if the host is no valid name. */
INTERNAL bool server_name(const char *host, char name[HOST_BYTES]);

#endif
