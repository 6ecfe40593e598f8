/* For libFuzzer: everything that parses what a server or a file says. The first byte chooses the parser. */
#include "../src/native/settings.h"
#include "bare.h"

static unsigned next_byte(struct span *rest) {
    if (rest->size == 0) return 0;
    unsigned byte = (unsigned char)rest->bytes[0];
    *rest = span_from(*rest, 1);
    return byte;
}

static void fuzz_handshake(struct span bytes) {
    struct handshake handshake = {.secret = span_of("secret"), .name = span_of("name"), .binding = span_of("")};
    struct buffer input = {0}, output = {0};
    if (next_byte(&bytes) % 2) buffer_append(&input, span_of("SHA256 AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n"));
    buffer_append(&input, bytes);
    CHECK(handshake_receive(&handshake, &input, &output) != HANDSHAKE_WELCOMED); /* It cannot guess the proof. */
    buffer_free(&input);
    buffer_free(&output);
}

static void fuzz_settings(struct span bytes) {
    char problem[MESSAGE_BYTES], shown[64];
    struct buffer addresses = {0};
    if (parse_addresses(bytes, &addresses, problem)) {
        struct address again, *first = (struct address *)addresses.bytes;
        CHECK(!parse_address(span_of(first->text), &again) && strcmp(again.text, first->text) == 0);
    }
    buffer_free(&addresses);
    struct buffer secret = {0};
    CHECK(secret_of_file(bytes, &secret) || secret.size > 0);
    secret_of_variable(bytes, &secret);
    buffer_free(&secret);
    for (const char *byte = escape(shown, sizeof shown, bytes, true); *byte; byte++) CHECK((unsigned char)*byte >= ' ');
}

/* Gives a connection raw bytes, or a reply about one of the newest owners. */
static void fuzz_reply(struct connection *connection, unsigned choice, struct span *rest) {
    if (choice % 9 == 8) {
        size_t size = next_byte(rest);
        struct span bytes = make_span(rest->bytes, size < rest->size ? size : rest->size);
        *rest = span_from(*rest, bytes.size);
        receive(connection, bytes);
        return;
    }
    const uint64_t tokens[] = {1, 2, 3, RECALL_TOKEN};
    unsigned owner = next_byte(rest), detail = next_byte(rest);
    answer(connection, "ATRNBEMP"[choice % 9], detail % 10, detail * 20, last_random - owner % 16, tokens[owner / 64]);
}

static void fuzz_caller(struct told *told, unsigned choice) {
    bool leads = choice & 1;
    if (!told->hold)
        start_hold(told, (struct terms){.key = "k",
                                        .wait = choice & 2 ? 5 : 0,
                                        .lease = 3,
                                        .limit = leads && choice & 4 ? 2 : NEVER,
                                        .leads = leads,
                                        .default_lease = choice & 8});
    else if (choice % 4 == 0)
        hold_cancel(told->hold, now);
    else if (choice % 4 == 1)
        hold_release(told->hold, now);
    else if (choice % 4 == 2 && told->outcome == TICKETING_GRANTED)
        hold_leave_to_lease(told->hold, now);
    else
        free_hold(told);
    broker_advance(&broker, now);
}

/* Plays servers, callers and the clock. bare.h checks what the holds tell, and the sanitizers check the memory. */
static void fuzz_broker(struct span rest) {
    struct told told[4] = {0};
    start_broker("127.0.0.1,127.0.0.2");
    while (rest.size > 0) {
        unsigned action = next_byte(&rest) % 8, choice = next_byte(&rest);
        struct connection *open = NULL;
        EACH (struct connection, connection, &broker.router.connections, node) {
            if (connection->state == CONNECTION_OPEN && (!open || choice >= 128)) open = connection;
            if (connection->state != CONNECTION_CLOSED) continue;
            CHECK(connection->in_flight == 0);
            router_free_connection(&broker.router, connection);
        }
        if (action == 0)
            accept_connection((char)(choice / 200), choice);
        else if (action == 1)
            pass(choice / 50.0);
        else if (action <= 3)
            fuzz_caller(&told[choice / 64], choice);
        else if (open && action == 4)
            fail_connection(open);
        else if (open)
            fuzz_reply(open, choice, &rest);
    }
    for (size_t i = 0; i < COUNT_OF(told); i++) free_hold(&told[i]);
    broker_free(&broker);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct span bytes = make_span((const char *)data, size);
    unsigned parser = next_byte(&bytes) % 3;
    if (parser == 0) fuzz_handshake(bytes);
    if (parser == 1) fuzz_settings(bytes);
    if (parser == 2) fuzz_broker(bytes);
    return 0;
}
