/* The frames, the handshake, the settings and the rounds, against the vectors that all clients share. */
#include "vectors.h"

#include "../src/client.h"
#include "../src/round.h"

static bool holds(struct buffer *buffer, const char *name) {
    bool is_equal = spans_equal(buffer_span(buffer), field(name));
    buffer_free(buffer);
    return is_equal;
}

static bool encodes_request(void) {
    struct buffer out = {0};
    if (is("op", "acquire") || is("op", "lead"))
        append_acquire(&out, is("op", "lead") ? OP_LEAD : OP_ACQUIRE, text("key_hex"), number("owner"),
                       (uint32_t)number("wait_ms"), (uint32_t)number("lease_ms"), (uint32_t)number("age_ms"));
    else if (is("op", "extend"))
        append_extend(&out, text("key_hex"), number("owner"), (uint32_t)number("lease_ms"), number("lead_owner"));
    else if (is("op", "release"))
        append_release(&out, text("key_hex"), number("owner"), number("token"));
    else
        append_ping(&out, number("owner"));
    char key[MAX_KEY_BYTES + 1], problem[MESSAGE_BYTES];
    return holds(&out, "hex") && (is("op", "ping") || take_key(key, text("key_hex"), MAX_KEY_BYTES, problem));
}

static bool is_not_sent(void) {
    struct span frame = field("hex");
    const char *key = frame.bytes + HEADER_BYTES;
    if (frame.bytes[0] != 'A' || is("error", "invalid_owner") || strlen(key) < frame.size - HEADER_BYTES) return true;
    ticketing *locks = ticketing_open_memory();
    double wait = (double)read_big_endian(frame.bytes + 4, 4) / 1000;
    double lease = (double)read_big_endian(frame.bytes + 16, 4) / 1000;
    bool is_refused = ticketing_release(ticketing_ask(locks, key, wait, lease)) == TICKETING_INVALID;
    ticketing_close(locks);
    return is_refused;
}

static bool decodes_reply(void) {
    struct reply reply;
    struct span frame = field("hex");
    for (size_t size = 0; size < frame.size; size++) {
        if (decode_reply(&(struct span){frame.bytes, size}, &reply) != INCOMPLETE) return false;
    }
    return decode_reply(&frame, &reply) == DECODED && frame.size == 0 && reply.operation == (unsigned)*text("op") &&
           reply.code == number("code") && reply.millis == number("ms") && reply.owner == number("owner") &&
           reply.token == number("token") && spans_equal(reply.text, field("text"));
}

static bool decodes_stream(void) {
    struct reply reply;
    struct span rest = field("hex");
    while (decode_reply(&rest, &reply) == DECODED) {}
    return field("hex").size - rest.size == number("consumed");
}

static struct handshake handshake_of_case(void) {
    struct handshake handshake = {
        .secret = field("token_hex"),
        .name = span_of(text("client_name_hex")),
        .binding = field("binding_hex"),
    };
    memcpy(handshake.client_nonce, text("client_nonce_hex"), CLIENT_NONCE_BYTES);
    return handshake;
}

/* Feeds bytes one by one, and returns the first state that is no wish for more. That must come with the last byte. */
static enum handshake_state feed(struct handshake *handshake, struct span bytes, struct buffer *output) {
    struct buffer input = {0};
    enum handshake_state state = HANDSHAKE_GOES_ON;
    for (size_t i = 0; i < bytes.size && state == HANDSHAKE_GOES_ON; i++) {
        buffer_append(&input, make_span(bytes.bytes + i, 1));
        state = handshake_receive(handshake, &input, output);
        CHECK(state != HANDSHAKE_WELCOMED || i + 1 == bytes.size);
    }
    buffer_free(&input);
    return state;
}

static bool shakes_hands(void) {
    struct handshake handshake = handshake_of_case();
    struct buffer hello = {0};
    feed(&handshake, field("greeting_hex"), &hello);
    enum handshake_state state = feed(&handshake, field("welcome_hex"), &hello);
    const struct welcome *welcome = &handshake.welcome;
    struct address leader = {0};
    bool is_usable = !parse_address(field("leader"), &leader);
    return holds(&hello, "client_hello_hex") && state == HANDSHAKE_WELCOMED && welcome->serves == is("role", "1") &&
           welcome->max_in_flight == number("max_in_flight") &&
           strcmp(welcome->leader, is_usable ? leader.text : "") == 0 &&
           spans_equal(make_span(welcome->domain, DOMAIN_BYTES), field("domain_hex"));
}

static bool refuses_server(void) {
    struct handshake handshake = handshake_of_case();
    struct buffer hello = {0};
    char greeting[64];
    snprintf(greeting, sizeof greeting, "SHA256 %s\n", text("nonce"));
    feed(&handshake, span_of(greeting), &hello);
    bool has_failed = feed(&handshake, field("welcome_hex"), &hello) == HANDSHAKE_FAILED;
    buffer_free(&hello);
    return has_failed && handshake.failure.refused;
}

static bool is_expected_error(const char *problem) { return field("error").bytes && strstr(problem, text("error")); }

static bool reads_secret(void) {
    struct buffer secret = {0};
    const char *problem =
        field("hex").bytes ? secret_of_file(field("hex"), &secret) : secret_of_variable(field("text"), &secret);
    if (problem) return is_expected_error(problem);
    return holds(&secret, "clean") && !field("error").bytes;
}

static bool cleans_value(void) { return spans_equal(clean_value(field("text")), field("value")); }

static bool reads_boolean(void) {
    bool value;
    return parse_bool(field("text"), &value) ? is("value", value ? "1" : "0") : field("error").bytes != NULL;
}

static bool reads_addresses(void) {
    struct buffer list = {0};
    char problem[MESSAGE_BYTES], joined[4096] = "";
    bool is_usable = parse_addresses(field("text"), &list, problem);
    size_t count = list.size / sizeof(struct address);
    for (size_t i = 0; i < count; i++) append_part(joined, sizeof joined, ",", ((struct address *)list.bytes)[i].text);
    buffer_free(&list);
    if (!is_usable) return is_expected_error(problem);
    return !field("error").bytes && (field("times").bytes ? count == number("times") : is("addresses", joined));
}

static bool refuses_empty_addresses(void) {
    struct settings settings;
    char problem[MESSAGE_BYTES];
    bool is_unset = read_variables(&settings, problem, (const char *[]){"TICKETING_ADDRS", text("text"), NULL});
    free_settings(&settings);
    ticketing *locks = ticketing_open_with(&(ticketing_options){.addrs = text("text")});
    bool is_refused = locks->bad_option && strstr(locks->bad_option, "no address");
    ticketing_close(locks);
    return is_refused && is_unset == is("unset_as_variable", "1");
}

static bool follows_path(void) {
    struct settings settings;
    char problem[MESSAGE_BYTES];
    bool is_usable = read_variables(&settings, problem, (const char *[]){"TICKETING_TOKEN_FILE", text("path"), NULL});
    bool passes = is_usable ? spans_equal(buffer_span(&settings.secret), span_of(text("secret")))
                            : is_expected_error(problem);
    const char *contents[] = {"new", ""}; /* While the file cannot be used, the last secret stays. */
    for (size_t i = 0; field("file").bytes && i < COUNT_OF(contents); i++) {
        write_file(text("file"), span_of(contents[i]));
        refresh_settings(&settings);
        passes = passes && spans_equal(buffer_span(&settings.secret), span_of("new"));
    }
    free_settings(&settings);
    return passes;
}

static bool escapes_text(void) {
    char shown[256];
    if (field("key").bytes) return is("shown", escape(shown, sizeof shown, field("key"), false));
    return is("quoted", escape(shown, sizeof shown, field("text"), true));
}

static bool judges_name(void) {
    struct settings settings;
    char problem[MESSAGE_BYTES] = "";
    read_variables(&settings, problem, (const char *[]){text("name"), "x", NULL});
    const char *kind = *settings.unknown ? "unknown" : "ignored";
    free_settings(&settings);
    return is("is", strstr(problem, "rename it") ? "misspelled" : kind);
}

static bool has_limits(void) {
    return number("secret_file_limit_bytes") == MAX_SECRET_FILE_BYTES && trim(field("blanks")).size == 0 &&
           number("pem_file_limit_bytes") == MAX_PEM_FILE_BYTES &&
           number("address_list_limit_bytes") == MAX_ADDRESS_LIST_BYTES;
}

static double seconds_of(const char *name) { return strtod(text(name), NULL) / 1000; }

static bool finds_round(void) {
    int64_t millis = (int64_t)number("time_ms"), scheduled = millis / 1000;
    ticketing_once_options options = {
        .round = seconds_of("round_ms"),
        .scheduled = is("scheduled", "0") ? NULL : &scheduled,
    };
    struct round round;
    char problem[MESSAGE_BYTES];
    bool is_valid = find_round(&round, text("name"), &options, millis, problem);
    return is_valid && is("key", round.key) && (uint64_t)round.start_millis == number("start_ms");
}

static void mistakes_name_the_variable_and_no_secret(void) {
    const char *const cases[][6] = {
        {"TICKETING_ADDRS: ***@", "TICKETING_ADDRS", "me:s3cret@a:1"},
        {"both are set", "TICKETING_TOKEN", "s3cret", "TICKETING_TOKEN_FILE", "file"},
        {"TICKETING_TOKEN_FILE: cannot read", "TICKETING_TOKEN_FILE", "s3cret"},
        {"TICKETING_TOKEN_FILE: it is blank", "TICKETING_TOKEN_FILE", " "},
        {"longer than 64 KiB", "TICKETING_TOKEN_FILE", "/dev/zero"},
        {"needed together", "TICKETING_TLS_CLIENT_CERT", "root.pem"},
        {"TICKETING_TLS_INSECURE: use yes or no", "TICKETING_TLS_INSECURE", "perhaps"},
        {"TICKETING_NAME", "\xef\xbb\xbfTICKETING_NAME", "a\x1b"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct settings settings;
        char problem[MESSAGE_BYTES];
        CHECK(!read_variables(&settings, problem, cases[i] + 1));
        CHECK(strstr(problem, cases[i][0]) && !strstr(problem, "s3cret"));
        free_settings(&settings);
    }
}

static void a_pipe_is_read_once(void) {
    int ends[2];
    char path[32], problem[MESSAGE_BYTES];
    CHECK(pipe(ends) == 0 && write(ends[1], "s3cret\n", 7) == 7 && close(ends[1]) == 0);
    snprintf(path, sizeof path, "/dev/fd/%d", ends[0]);
    for (int client = 0; client < 2; client++) {
        struct settings settings;
        CHECK(read_variables(&settings, problem, (const char *[]){"TICKETING_TOKEN_FILE", path, NULL}));
        refresh_settings(&settings);
        CHECK(spans_equal(buffer_span(&settings.secret), span_of("s3cret")));
        free_settings(&settings);
    }
}

int main(void) {
    const struct {
        const char *name;
        bool (*passes)(void);
    } sections[] = {
        {"requests", encodes_request},
        {"rejected", is_not_sent},
        {"replies", decodes_reply},
        {"lead_requests", encodes_request},
        {"lead_replies", decodes_reply},
        {"reply_streams", decodes_stream},
        {"cases", shakes_hands},
        {"wrong_server_proofs", refuses_server},
        {"secret_files", reads_secret},
        {"secret_variables", reads_secret},
        {"values", cleans_value},
        {"booleans", reads_boolean},
        {"addresses", reads_addresses},
        {"long_addresses", reads_addresses},
        {"paths", follows_path},
        {"empty_addresses", refuses_empty_addresses},
        {"quoted_keys", escapes_text},
        {"quoted_texts", escapes_text},
        {"names", judges_name},
        {"limits", has_limits},
        {"once_keys", finds_round},
    };
    for (size_t i = 0; i < COUNT_OF(sections); i++) each_case(sections[i].name, sections[i].passes);
    mistakes_name_the_variable_and_no_secret();
    a_pipe_is_read_once();
    printf("%zu sections of vectors, %d cases failed\n", COUNT_OF(sections), failures);
    return failures > 0;
}
