#include "wire.h"

static void write_big_endian(char *bytes, size_t size, uint64_t number) {
    for (size_t i = size; i > 0; i--) {
        bytes[i - 1] = (char)(number & 0xff);
        number >>= 8;
    }
}

INTERNAL uint64_t read_big_endian(const char *bytes, size_t size) {
    uint64_t number = 0;
    for (size_t i = 0; i < size; i++) number = number << 8 | (unsigned char)bytes[i];
    return number;
}

static void append_request(struct buffer *out, char operation, struct span key, uint32_t wait_millis, uint64_t owner,
                           uint64_t last_field) {
    char header[HEADER_BYTES] = {operation, (char)key.size};
    write_big_endian(header + 4, 4, wait_millis);
    write_big_endian(header + 8, 8, owner);
    write_big_endian(header + 16, 8, last_field);
    buffer_append(out, make_span(header, sizeof header));
    buffer_append(out, key);
}

INTERNAL void append_acquire(struct buffer *out, enum request operation, const char *key, uint64_t owner,
                             uint32_t wait_millis, uint32_t lease_millis, uint32_t age_millis) {
    append_request(out, (char)operation, span_of(key), wait_millis, owner, (uint64_t)lease_millis << 32 | age_millis);
}

INTERNAL void append_extend(struct buffer *out, const char *key, uint64_t owner, uint32_t lease_millis,
                            uint64_t lead_owner) {
    append_request(out, OP_EXTEND, span_of(key), lease_millis, owner, lead_owner);
}

INTERNAL void append_release(struct buffer *out, const char *key, uint64_t owner, uint64_t token) {
    append_request(out, 'R', span_of(key), 0, owner, token);
}

INTERNAL void append_release_at_close(struct buffer *out, const char *key, uint64_t owner, uint64_t token) {
    append_request(out, 'C', span_of(key), 0, owner, token);
}

INTERNAL void append_ping(struct buffer *out, uint64_t owner) { append_request(out, 'P', span_of(""), 0, owner, 0); }

INTERNAL void append_nodes(struct buffer *out) { append_request(out, 'L', span_of(""), 0, 0, 0); }

INTERNAL enum decoded decode_reply(struct span *rest, struct reply *reply) {
    if (rest->size < HEADER_BYTES) return INCOMPLETE;
    const char *header = rest->bytes;
    reply->operation = (unsigned char)header[0];
    reply->text = make_span(header + HEADER_BYTES, (unsigned char)header[1]);
    reply->code = (unsigned)read_big_endian(header + 2, 2);
    reply->millis = (uint32_t)read_big_endian(header + 4, 4);
    reply->owner = read_big_endian(header + 8, 8);
    reply->token = read_big_endian(header + 16, 8);

    bool may_have_text = reply->operation == OP_MOVED || reply->operation == OP_NODE || reply->operation == OP_ERROR;
    if (reply->operation == 0 || !strchr("ATRNCBEMPL", header[0])) return MALFORMED;
    if (reply->text.size > 0 && !may_have_text) return MALFORMED;
    if (reply->operation == OP_GRANTED && reply->token == 0) return MALFORMED;
    if (rest->size < HEADER_BYTES + reply->text.size) return INCOMPLETE;
    *rest = span_from(*rest, HEADER_BYTES + reply->text.size);
    return DECODED;
}

INTERNAL const char *busy_reason(unsigned code) {
    static const char recovering[] =
        "recovering: earlier leases may still run, or a single server cannot write its state file; "
        "`ticketing status` says why";
    static const char *const reasons[] = {
        "busy, for a reason that this client does not know",
        "no_leader: the node knows no leader",
        "not_leader: the node does not lead",
        "shutting_down: the server is stopping",
        "too_many_keys: the server holds as many keys as it may",
        "too_many_waiters: the queue is full",
        "too_many_in_flight: this connection has as many acquires as it may",
        recovering,
        "overloaded: too many requests wait to be recorded",
    };
    return reasons[code < COUNT_OF(reasons) ? code : 0];
}
