/* The frames of the client protocol, version 1. */
#ifndef TICKETING_WIRE_H
#define TICKETING_WIRE_H

#include "containers.h"

enum { HEADER_BYTES = 24, DOMAIN_BYTES = 16, MAX_AGE_MILLIS = 3600000 };

/* A lead that has waited for STANDBY_AFTER_MILLIS is granted only a short lease, because its client may be gone. */
enum { STANDBY_AFTER_MILLIS = 1000, STANDBY_LEASE_MILLIS = 3000 };

/* The requests that are answered like an acquire. */
enum request { OP_ACQUIRE = 'A', OP_LEAD = 'D', OP_EXTEND = 'X' };

enum operation {
    OP_GRANTED = 'A',
    OP_TIMEOUT = 'T',
    OP_RELEASED = 'R',
    OP_NOT_HELD = 'N',
    OP_NOTED = 'C',
    OP_BUSY = 'B',
    OP_ERROR = 'E',
    OP_MOVED = 'M',
    OP_PONG = 'P',
    OP_NODE = 'L',
};

enum error_code {
    CODE_INVALID_KEY = 2,
    CODE_INVALID_OWNER = 5,
    CODE_AUTH_FAILED = 6,
    CODE_UNSUPPORTED_VERSION = 7,
    CODE_INDETERMINATE = 8,
};

enum { BUSY_RECOVERING = 7 };

#define WITHDRAWAL_TOKEN UINT64_C(0)
#define RECALL_TOKEN UINT64_MAX
#define FEATURES_OWNER UINT64_MAX
#define FEATURE_NODES UINT64_C(4)

struct reply {
    unsigned operation, code;
    uint32_t millis;
    uint64_t owner, token;
    struct span text;
};

enum decoded { DECODED, INCOMPLETE, MALFORMED };

INTERNAL void append_acquire(struct buffer *, enum request, const char *key, uint64_t owner, uint32_t wait_millis,
                             uint32_t lease_millis, uint32_t age_millis);
INTERNAL void append_extend(struct buffer *, const char *key, uint64_t owner, uint32_t lease_millis,
                            uint64_t lead_owner);
INTERNAL void append_release(struct buffer *, const char *key, uint64_t owner, uint64_t token);
INTERNAL void append_release_at_close(struct buffer *, const char *key, uint64_t owner, uint64_t token);
INTERNAL void append_ping(struct buffer *, uint64_t owner);
INTERNAL void append_nodes(struct buffer *);

/* Removes the first reply from `rest`, if it is whole. The text of the reply points into the same bytes. */
INTERNAL enum decoded decode_reply(struct span *rest, struct reply *);

INTERNAL uint64_t read_big_endian(const char *bytes, size_t size);

/* Says in words what the code of a B means. */
INTERNAL const char *busy_reason(unsigned code);

#endif
