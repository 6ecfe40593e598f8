/* Host names, authorities and PEM files, against the cases that all clients share. TLS runs in memory. */
#include "vectors.h"

static SSL *new_server(void) {
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    SSL_CTX_set_security_level(context, 0); /* The server must show weak certificates too. */
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
    CHECK(SSL_CTX_use_certificate_chain_file(context, text("server")) == 1);
    CHECK(SSL_CTX_use_PrivateKey_file(context, text("server"), SSL_FILETYPE_PEM) == 1);
    if (field("client_cert").bytes) {
        SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        CHECK(SSL_CTX_load_verify_locations(context, "root.pem", NULL) == 1);
    }
    SSL *server = SSL_new(context);
    SSL_CTX_free(context);
    SSL_set_bio(server, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_accept_state(server);
    return server;
}

/* Reports whether a byte from the server gets through. */
static bool connects(const struct settings *settings, struct failure *failure) {
    SSL *server = new_server();
    struct tls_session session = {0};
    struct buffer unsent = {0}, plaintext = {0};
    bool works = tls_start(&session, settings->tls, text("host"), &unsent, failure);
    while (works && plaintext.size == 0) {
        char bytes[16384];
        BIO_write(SSL_get_rbio(server), unsent.bytes, (int)unsent.size);
        unsent.size = 0;
        SSL_write(server, "!", 1);
        int size = BIO_read(SSL_get_wbio(server), bytes, sizeof bytes);
        CHECK(size > 0);
        works = tls_decrypt(&session, make_span(bytes, (size_t)size), &plaintext, &unsent, failure);
    }
    tls_end(&session);
    buffer_free(&unsent);
    buffer_free(&plaintext);
    SSL_free(server);
    return works;
}

static bool has_expected_result(void) {
    const char *variables[] = {
        "TICKETING_TLS_CA", text("ca"), "TICKETING_TLS_CLIENT_CERT", text("client_cert"), "TICKETING_TLS_CLIENT_KEY",
        text("client_key"), NULL};
    struct settings settings;
    struct failure failure = {0};
    char problem[MESSAGE_BYTES];
    const char *result = "unusable", *message = problem;
    if (read_variables(&settings, problem, variables)) {
        result = connects(&settings, &failure) ? "connects" : "distrusted";
        message = failure.text;
        CHECK(!*message || failure.refused);
    }
    free_settings(&settings);
    if (*text("refusal") && strstr(message, text("refusal"))) return true;
    if (is("may_connect", "1") && strcmp(result, "connects") == 0) return true;
    if (is("result", result) && strstr(message, text("says"))) return true;
    fprintf(stderr, "%s: %s\n", result, message);
    return false;
}

static void copy_file(const char *from, const char *to) {
    char problem[MESSAGE_BYTES];
    struct followed_file file = {.limit_bytes = MAX_PEM_FILE_BYTES};
    CHECK(follow_file(&file, from, problem));
    write_file(to, buffer_span(&file.content));
    forget_file(&file);
}

/* It needs only the server of one case. */
static bool follows_the_ca_file(void) {
    if (!is("name", "the root")) return true;
    struct settings settings;
    struct failure failure;
    char problem[MESSAGE_BYTES];
    copy_file("other_root.pem", "followed.pem");
    CHECK(read_variables(&settings, problem, (const char *[]){"TICKETING_TLS_CA", "followed.pem", NULL}));
    CHECK(!connects(&settings, &failure));
    copy_file("root.pem", "followed.pem");
    refresh_settings(&settings);
    CHECK(connects(&settings, &failure));
    write_file("followed.pem", span_of("half written"));
    refresh_settings(&settings);
    CHECK(connects(&settings, &failure));
    free_settings(&settings);

    const char *insecure[] = {"TICKETING_TLS_CA", "other_root.pem", "TICKETING_TLS_INSECURE", "yes", NULL};
    CHECK(read_variables(&settings, problem, insecure) && connects(&settings, &failure));
    free_settings(&settings);
    return true;
}

int main(void) {
    each_case("certificates", has_expected_result);
    each_case("certificates", follows_the_ca_file);
    CHECK(access("followed.pem", F_OK) == 0);
    printf("certificates: %d cases failed\n", failures);
    return failures > 0;
}
