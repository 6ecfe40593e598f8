/* Checks the server's certificate. "Certificates" in the manual's reference has the rules. */
#include "tls.h"

#include <openssl/x509v3.h>

static bool is_valid_label(struct span label) {
    const char *allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
    return label.size > 0 && label.bytes[0] != '-' && strspn(label.bytes, allowed) >= label.size;
}

INTERNAL bool server_name(const char *host, char name[HOST_BYTES]) {
    unsigned char ip[16];
    struct span rest = span_of(host);
    if (ends_with(rest, ".")) rest.size--;
    snprintf(name, HOST_BYTES, "%.*s", (int)rest.size, rest.bytes);
    if (rest.size == 0 || ends_with(rest, ".") || parse_ip(rest, ip)) return false;
    while (rest.size > 0) {
        if (!is_valid_label(cut(&rest, "."))) return false;
    }
    return true;
}

/* Reports whether the host is among the subject alternative names. The certificate's CN does not count. */
static bool is_certified(X509 *certificate, const char *host) {
    static const unsigned char ipv4_prefix[12] = {[10] = 0xff, [11] = 0xff};
    unsigned char ip[16];
    if (parse_ip(span_of(host), ip)) {
        size_t start = memcmp(ip, ipv4_prefix, sizeof ipv4_prefix) == 0 ? sizeof ipv4_prefix : 0;
        return X509_check_ip(certificate, ip + start, sizeof ip - start, 0) == 1;
    }
    /* OpenSSL gets only valid names. It would take ".example.com" for any name in that domain. */
    char name[HOST_BYTES];
    unsigned flags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;
    return server_name(host, name) && X509_check_host(certificate, name, 0, flags, NULL) == 1;
}

/* OpenSSL takes a root for a CA by its keyUsage alone. Only version 1 of X.509 has an excuse for that. */
static bool has_only_real_authorities(STACK_OF(X509) * chain) {
    for (int i = 1; i < sk_X509_num(chain); i++) {
        if (!(X509_get_extension_flags(sk_X509_value(chain, i)) & (EXFLAG_BCONS | EXFLAG_V1))) return false;
    }
    return true;
}

static int distrust(X509_STORE_CTX *store, struct tls_session *session, const char *reason) {
    if (X509_STORE_CTX_get_error(store) == X509_V_OK) X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REJECTED);
    return set_failure(&session->distrust, true, "TLS: the server's certificate: %s (see TICKETING_TLS_CA)", reason);
}

INTERNAL int verify_server(X509_STORE_CTX *store, void *unused) {
    (void)unused;
    SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_session *session = SSL_get_app_data(ssl);
    if (X509_verify_cert(store) != 1)
        return distrust(store, session, X509_verify_cert_error_string(X509_STORE_CTX_get_error(store)));
    if (!has_only_real_authorities(X509_STORE_CTX_get0_chain(store)))
        return distrust(store, session, "its CA lacks basicConstraints");
    if (is_certified(X509_STORE_CTX_get0_cert(store), session->host)) return 1;

    X509_STORE_CTX_set_error(store, X509_V_ERR_HOSTNAME_MISMATCH);
    return set_failure(&session->distrust, true,
                       "TLS: the server's certificate is not valid for %s (the host must be in its subjectAltName; "
                       "the CN does not count)",
                       session->host);
}
