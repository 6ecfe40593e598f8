/* Turns the PEM files into a context for OpenSSL. */
#include "crypto.h"
#include "tls.h"

#include <openssl/err.h>

#define NO_BLOCK(label)                                                                                                \
    "the file has no usable block `-----BEGIN " label "-----`; it must be PEM, saved as UTF-8 with its line breaks"

/* Returns NULL unless the block is exactly one certificate. */
static X509 *parse_certificate(const struct buffer *der) {
    const unsigned char *next = (const unsigned char *)der->bytes;
    X509 *certificate = d2i_X509(NULL, &next, (long)der->size);
    if (next == (const unsigned char *)der->bytes + der->size) return certificate;
    X509_free(certificate);
    return NULL;
}

static bool next_certificate_block(struct pem_reader *reader) {
    while (pem_next(reader)) {
        if (spans_equal(reader->label, span_of("CERTIFICATE"))) return true;
    }
    return false;
}

/* Trusts each certificate that can be read. A bundle is of use without its damaged ones. */
static const char *load_authorities(SSL_CTX *context, struct pem_reader *reader) {
    bool has_any = false;
    while (next_certificate_block(reader)) {
        X509 *certificate = reader->has_headers ? NULL : parse_certificate(&reader->der);
        if (certificate && X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate) == 1) has_any = true;
        X509_free(certificate);
    }
    return has_any ? NULL : NO_BLOCK("CERTIFICATE");
}

static const char *load_chain(SSL_CTX *context, struct pem_reader *reader) {
    size_t count = 0;
    while (next_certificate_block(reader)) {
        X509 *certificate = parse_certificate(&reader->der);
        bool is_used = certificate && (count++ == 0 ? SSL_CTX_use_certificate(context, certificate)
                                                    : SSL_CTX_add1_chain_cert(context, certificate)) == 1;
        X509_free(certificate);
        if (!is_used) return "a certificate is damaged, or too weak for OpenSSL";
    }
    return count > 0 ? NULL : NO_BLOCK("CERTIFICATE");
}

/* The first key counts. Its format is taken from its content, because some tools write the wrong label. */
static const char *load_key(SSL_CTX *context, struct pem_reader *reader) {
    while (pem_next(reader)) {
        if (!spans_equal(reader->label, span_of("PRIVATE KEY")) && !ends_with(reader->label, " PRIVATE KEY")) continue;
        if (reader->is_encrypted) return "the key is encrypted; decrypt it with `openssl pkey`";
        const unsigned char *next = (const unsigned char *)reader->der.bytes;
        EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &next, (long)reader->der.size);
        bool fits = key && X509_check_private_key(SSL_CTX_get0_certificate(context), key) == 1 &&
                    SSL_CTX_use_PrivateKey(context, key) == 1;
        EVP_PKEY_free(key);
        return fits ? NULL : "the first key is damaged, or does not belong to the first certificate";
    }
    return NO_BLOCK("PRIVATE KEY");
}

static bool load_pem_file(SSL_CTX *context, const struct followed_file *file,
                          const char *(*load)(SSL_CTX *, struct pem_reader *), char problem[MESSAGE_BYTES]) {
    if (!file->path) return true;
    struct pem_reader reader;
    pem_open(&reader, buffer_span(&file->content));
    const char *wrong = load(context, &reader);
    pem_close(&reader);
    return !wrong || fail_with(problem, "%s: %s", file->variable, wrong);
}

static bool configure_context(SSL_CTX *context, const struct tls_files *files, bool insecure,
                              char problem[MESSAGE_BYTES]) {
    /* Level 2 refuses signatures with SHA-1 in every version of OpenSSL. */
    if (SSL_CTX_get_security_level(context) < 2) SSL_CTX_set_security_level(context, 2);
    if (SSL_CTX_get_min_proto_version(context) < TLS1_2_VERSION) SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION);
    if (!insecure) {
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
        SSL_CTX_set_cert_verify_callback(context, verify_server, NULL);
        /* An intermediate CA, or the server's own certificate, may be what is trusted. */
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
        if (!files->ca.path) SSL_CTX_set_default_verify_paths(context);
    }
    return load_pem_file(context, &files->ca, load_authorities, problem) &&
           load_pem_file(context, &files->certificate, load_chain, problem) &&
           load_pem_file(context, &files->key, load_key, problem);
}

INTERNAL SSL_CTX *tls_new_context(const struct tls_files *files, bool insecure, char problem[MESSAGE_BYTES]) {
    fail_with(problem, OPENSSL_IS_GONE);
    if (!enter_openssl()) return NULL;
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (context && !configure_context(context, files, insecure, problem)) {
        SSL_CTX_free(context);
        context = NULL;
    }
    leave_openssl();
    return context;
}

INTERNAL void tls_free_context(SSL_CTX *context) {
    if (!context || !enter_openssl()) return;
    SSL_CTX_free(context);
    leave_openssl();
}
