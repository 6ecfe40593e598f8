/* Turns the PEM files into a context for OpenSSL. */
#include "crypto.h"
#include "tls.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#define NO_BLOCK(label)                                                                                                \
    "the file has no usable block `-----BEGIN " label "-----`; it must be PEM, saved as UTF-8 with its line breaks"

/* Appends the text with each `old` replaced. */
static void append_replacing(struct buffer *out, struct span text, const char *old, const char *replacement) {
    for (const char *found; (found = memmem(text.bytes, text.size, old, strlen(old)));) {
        size_t before = (size_t)(found - text.bytes);
        buffer_append(out, make_span(text.bytes, before));
        buffer_append(out, span_of(replacement));
        text = span_from(text, before + strlen(old));
    }
    buffer_append(out, text);
}

/* Removes what editors add, and OpenSSL cannot read: byte order marks, other line ends, indentation and blank lines.
 * It also separates two files that cat(1) has joined without a line break. Returns false without memory. */
static bool tidy_pem(struct span content, struct buffer *tidy) {
    struct buffer unmarked = {0}, separated = {0};
    append_replacing(&unmarked, content, "\xef\xbb\xbf", "");
    append_replacing(&separated, buffer_span(&unmarked), "----------BEGIN ", "-----\n-----BEGIN ");
    struct span rest = buffer_span(&separated);
    while (rest.size > 0) {
        struct span line = trim(cut(&rest, "\r\n"));
        if (line.size == 0) continue;
        buffer_append(tidy, line);
        buffer_append(tidy, span_of("\n"));
    }
    bool failed = unmarked.failed || separated.failed || tidy->failed;
    buffer_free(&unmarked);
    buffer_free(&separated);
    return !failed;
}

/* Without this callback, OpenSSL would ask for the password on the terminal. */
static int refuse_password(char *password, int size, int is_writing, void *unused) {
    (void)password;
    (void)size;
    (void)is_writing;
    (void)unused;
    return -1;
}

/* Trusts each certificate that can be read. A bundle is of use without its damaged ones. */
static const char *load_authorities(SSL_CTX *context, BIO *pem) {
    bool has_any = false;
    for (int unread = BIO_pending(pem); unread > 0; unread = BIO_pending(pem)) {
        X509 *certificate = PEM_read_bio_X509(pem, NULL, refuse_password, NULL);
        if (certificate && X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate) == 1) has_any = true;
        X509_free(certificate);
        if (BIO_pending(pem) == unread) return "no memory";
    }
    return has_any ? NULL : NO_BLOCK("CERTIFICATE");
}

static const char *load_chain(SSL_CTX *context, BIO *pem) {
    size_t count = 0;
    for (;; count++) {
        ERR_clear_error();
        X509 *certificate = PEM_read_bio_X509(pem, NULL, refuse_password, NULL);
        if (!certificate) break;
        bool is_used = count == 0 ? SSL_CTX_use_certificate(context, certificate) == 1
                                  : SSL_CTX_add1_chain_cert(context, certificate) == 1;
        X509_free(certificate);
        if (!is_used) return "a certificate is too weak for OpenSSL";
    }
    if (count == 0) return NO_BLOCK("CERTIFICATE");
    bool is_at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    return is_at_end ? NULL : "a certificate of the chain is damaged";
}

static const char *load_key(SSL_CTX *context, BIO *pem) {
    char *text = NULL;
    long size = BIO_get_mem_data(pem, &text);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(pem, NULL, refuse_password, NULL);
    if (!key && contains(make_span(text, (size_t)size), "ENCRYPTED"))
        return "the key is encrypted; decrypt it with `openssl pkey`";
    if (!key) return NO_BLOCK("PRIVATE KEY");
    bool fits = X509_check_private_key(SSL_CTX_get0_certificate(context), key) == 1 &&
                SSL_CTX_use_PrivateKey(context, key) == 1;
    EVP_PKEY_free(key);
    return fits ? NULL : "the first key does not belong to the first certificate";
}

static bool load_pem_file(SSL_CTX *context, const struct followed_file *file, const char *(*load)(SSL_CTX *, BIO *),
                          char problem[MESSAGE_BYTES]) {
    if (!file->path) return true;
    struct buffer text = {0};
    BIO *pem = NULL;
    if (tidy_pem(buffer_span(&file->content), &text)) pem = BIO_new_mem_buf(buffer_span(&text).bytes, (int)text.size);
    const char *wrong = pem ? load(context, pem) : "no memory";
    BIO_free(pem);
    buffer_free(&text);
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
