#include "tls.h"

#include "crypto.h"

#include <openssl/err.h>

enum { RECORD_BYTES = 16384 };

static bool explain_tls_error(const struct tls_session *session, struct failure *failure) {
    unsigned long error = ERR_peek_error();
    const char *reason = ERR_reason_error_string(error);
    if (!reason) reason = "the session has failed";
    if (session->distrust.refused) {
        *failure = session->distrust;
        return false;
    }
    if (ERR_GET_LIB(error) == ERR_LIB_SSL && ERR_GET_REASON(error) >= SSL_AD_REASON_OFFSET)
        return set_failure(failure, true,
                           "TLS: the server says %s (see TICKETING_TLS_CLIENT_CERT and TICKETING_TLS_CLIENT_KEY)",
                           reason);
    if (!session->is_established)
        return set_failure(failure, false,
                           "TLS: %s (if the server speaks plaintext, unset the TICKETING_TLS_ variables)", reason);
    return set_failure(failure, false, "TLS: %s", reason);
}

/* Reports whether a call that has returned `status` only needs more input. The end of the session counts as that,
 * because the end of the connection follows. */
static bool only_needs_input(const struct tls_session *session, int status) {
    int error = SSL_get_error(session->ssl, status);
    return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_ZERO_RETURN;
}

static bool advance_tls_handshake(struct tls_session *session) {
    static const char label[] = "EXPORTER-ticketing-v1";
    int status = SSL_do_handshake(session->ssl);
    if (status != 1) return only_needs_input(session, status);
    session->is_established = SSL_export_keying_material(session->ssl, (unsigned char *)session->binding, BINDING_BYTES,
                                                         label, strlen(label), NULL, 0, 0) == 1;
    return session->is_established;
}

static bool read_records(struct tls_session *session, struct buffer *plaintext) {
    for (;;) {
        char *room = buffer_reserve(plaintext, RECORD_BYTES);
        if (!room) return false;
        int size = SSL_read(session->ssl, room, RECORD_BYTES);
        if (size <= 0) return only_needs_input(session, size);
        plaintext->size += (size_t)size;
    }
}

/* Collects what is to be sent, explains a failure, and leaves OpenSSL. */
static bool finish_tls_call(struct tls_session *session, bool succeeded, struct buffer *unsent,
                            struct failure *failure) {
    if (!succeeded) explain_tls_error(session, failure);
    BIO *outgoing = session->ssl ? SSL_get_wbio(session->ssl) : NULL; /* After a failure, it has the alert. */
    char *bytes = NULL;
    long size = outgoing ? BIO_get_mem_data(outgoing, &bytes) : 0;
    if (size > 0) {
        buffer_append(unsent, make_span(bytes, (size_t)size));
        (void)BIO_reset(outgoing);
    }
    leave_openssl();
    return succeeded;
}

static bool open_tls_session(struct tls_session *session, SSL_CTX *context) {
    session->ssl = SSL_new(context);
    if (!session->ssl) return false;
    SSL_set_bio(session->ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(session->ssl);
    char name[HOST_BYTES];
    if (server_name(session->host, name) && SSL_set_tlsext_host_name(session->ssl, name) != 1) return false;
    return SSL_get_rbio(session->ssl) && SSL_get_wbio(session->ssl) && SSL_set_app_data(session->ssl, session) == 1;
}

INTERNAL bool tls_start(struct tls_session *session, SSL_CTX *context, const char *host, struct buffer *unsent,
                        struct failure *failure) {
    snprintf(session->host, sizeof session->host, "%s", host);
    if (!enter_openssl()) return set_failure(failure, false, OPENSSL_IS_GONE);
    bool started = open_tls_session(session, context) && advance_tls_handshake(session);
    return finish_tls_call(session, started, unsent, failure);
}

INTERNAL bool tls_decrypt(struct tls_session *session, struct span received, struct buffer *plaintext,
                          struct buffer *unsent, struct failure *failure) {
    if (!enter_openssl()) return set_failure(failure, false, OPENSSL_IS_GONE);
    bool works = BIO_write(SSL_get_rbio(session->ssl), received.bytes, (int)received.size) == (int)received.size;
    if (works && !session->is_established) works = advance_tls_handshake(session);
    if (works && session->is_established) works = read_records(session, plaintext);
    return finish_tls_call(session, works, unsent, failure);
}

INTERNAL bool tls_encrypt(struct tls_session *session, struct span plaintext, struct buffer *unsent,
                          struct failure *failure) {
    if (!enter_openssl()) return set_failure(failure, false, OPENSSL_IS_GONE);
    bool written = SSL_write(session->ssl, plaintext.bytes, (int)plaintext.size) == (int)plaintext.size;
    return finish_tls_call(session, written, unsent, failure);
}

INTERNAL void tls_end(struct tls_session *session) {
    if (!session->ssl || !enter_openssl()) return;
    SSL_free(session->ssl);
    leave_openssl();
}
