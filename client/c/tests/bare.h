/* A broker without sockets, whose servers and clock a test plays. */
#include "../src/native/hold.h"
#include "../test.h"

static struct broker broker;
static double now;
static uint64_t last_random;

/* What a hold has told. */
struct told {
    struct terms terms;
    struct hold *hold;
    int outcome; /* -1 before the first */
    uint64_t token;
    double deadline;
    char reason[MESSAGE_BYTES]; /* of a refusal or an end */
};

/* It cancels out the clock, so the owners are 1, 2, 3 and so on, apart from the numbers that go into pauses. */
static inline uint64_t count_up(void *unused) {
    (void)unused;
    return ++last_random ^ (uint64_t)(now * 1e9);
}

static inline void ignore_line(void *unused, bool is_warning, const char *line) {
    (void)unused, (void)is_warning, (void)line;
}

static inline void tell_grant(void *context, uint64_t token, double deadline) {
    struct told *told = context;
    CHECK(told->outcome == -1 || (told->outcome == TICKETING_GRANTED && now < told->deadline && token == told->token));
    CHECK(token != 0 && deadline > now && deadline < now + told->terms.lease);
    told->outcome = TICKETING_GRANTED;
    told->token = token;
    told->deadline = deadline;
}

static inline void tell_refusal(void *context, const struct result *result) {
    struct told *told = context;
    CHECK(told->outcome == -1);
    told->outcome = (int)result->outcome;
    snprintf(told->reason, sizeof told->reason, "%s", result->reason ? result->reason : "");
}

static inline void tell_outcome(void *context, ticketing_outcome outcome, const char *reason) {
    struct told *told = context;
    CHECK(told->outcome == TICKETING_GRANTED);
    told->outcome = (int)outcome;
    snprintf(told->reason, sizeof told->reason, "%s", reason ? reason : "");
}

static inline void start_broker(const char *addresses) {
    memset(&broker, 0, sizeof broker);
    now = 1000;
    last_random = 0;
    broker.wake_at = now;
    broker.router.surroundings = (struct surroundings){NULL, count_up, ignore_line};
    struct address address;
    for (struct span rest = span_of(addresses), entry; next_entry(&rest, &entry);)
        CHECK(!parse_address(entry, &address) && router_add_peer(&broker.router, &address, false));
    broker_advance(&broker, now);
}

static inline void step(void) {
    broker_wake_by(&broker, now);
    broker_advance(&broker, now);
}

/* Lets time pass, and wakes the broker whenever it has asked for that. */
static inline void pass(double seconds) {
    for (double until = now + seconds; now < until;) {
        now = min_of(until, broker.wake_at);
        broker_advance(&broker, now);
    }
}

/* Returns the oldest connection in a state. */
static inline struct connection *connection_in(enum connection_state state) {
    EACH (struct connection, connection, &broker.router.connections, node) {
        if (connection->state == state) return connection;
    }
    return NULL;
}

static inline void receive(struct connection *connection, struct span bytes) {
    buffer_append(&connection->input, bytes);
    broker_received(&broker, connection, now);
    broker_advance(&broker, now);
}

static inline void answer(struct connection *connection, char operation, unsigned code, uint32_t millis, uint64_t owner,
                          uint64_t token) {
    char frame[HEADER_BYTES] = {operation, 0, 0, (char)code};
    for (int i = 0; i < 8; i++) {
        if (i < 4) frame[7 - i] = (char)(millis >> 8 * i);
        frame[15 - i] = (char)(owner >> 8 * i);
        frame[23 - i] = (char)(token >> 8 * i);
    }
    receive(connection, make_span(frame, sizeof frame));
}

/* Has the oldest new connection reach a node that serves, and answers its ping for the features. */
static inline struct connection *accept_connection(char domain, uint64_t features) {
    struct connection *connection = connection_in(CONNECTION_NEW);
    if (!connection) return NULL;
    dial_welcomed(&broker.router, connection,
                  &(struct welcome){.serves = true, .max_in_flight = 2, .domain = {domain}});
    step();
    if (connection->state != CONNECTION_OPEN) return connection;
    buffer_consume(&connection->output, HEADER_BYTES);
    answer(connection, OP_PONG, 0, 0, FEATURES_OWNER, features);
    return connection;
}

static inline void fail_connection(struct connection *connection) {
    router_failed(&broker.router, connection, &(struct failure){.text = "it has failed"}, now);
    step();
}

static inline void start_hold(struct told *told, struct terms terms) {
    static const struct holder holder = {tell_grant, tell_refusal, tell_outcome};
    *told = (struct told){.terms = terms, .outcome = -1};
    told->hold = hold_start(&broker, &told->terms, &holder, told, now);
    broker_advance(&broker, now);
}

static inline void free_hold(struct told *told) {
    if (told->hold) hold_free(told->hold, now);
    told->hold = NULL;
    broker_advance(&broker, now);
}
