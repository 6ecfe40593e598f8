/* The rules that interop/judge cannot see, or that take too long in real time. */
#include "bare.h"

static const struct terms lock_terms = {.key = "k", .wait = 100, .lease = 60, .limit = NEVER};
static const struct terms lead_terms = {.key = "k", .wait = NEVER, .lease = 30, .limit = NEVER, .leads = true};

/* Removes the first request from the output, and returns its header. */
static const char *next_request(struct connection *connection) {
    static char header[HEADER_BYTES];
    CHECK(connection->output.size >= HEADER_BYTES);
    memcpy(header, connection->output.bytes, HEADER_BYTES);
    buffer_consume(&connection->output, HEADER_BYTES + (size_t)(unsigned char)header[1]);
    return header;
}

static uint64_t next_owner(struct connection *connection) { return read_big_endian(next_request(connection) + 8, 8); }

static void finish(struct told *told) {
    free_hold(told);
    broker_free(&broker);
}

static void the_deadline_counts_from_the_request(void) {
    struct told told;
    start_broker("127.0.0.1");
    struct connection *connection = accept_connection(1, 0);
    start_hold(&told, lock_terms);
    pass(3);
    answer(connection, OP_GRANTED, 0, 2000, next_owner(connection), 7);
    double error = told.deadline - (1000 + 2 + 60 - (0.05 + 0.6 + 0.002));
    CHECK(told.token == 7 && error < 1e-9 && error > -1e-9);
    finish(&told);
}

static uint64_t always_seven(void *unused) {
    (void)unused;
    return 7;
}

static void clones_of_one_snapshot_have_their_own_owners(void) {
    uint64_t owners[2];
    for (int clone = 0; clone < 2; clone++) {
        struct told told;
        start_broker("127.0.0.1");
        broker.router.surroundings.random = always_seven;
        struct connection *connection = accept_connection(1, 0);
        pass(clone * 1e-8);
        start_hold(&told, lock_terms);
        owners[clone] = next_owner(connection);
        finish(&told);
    }
    CHECK(owners[0] != owners[1]);
}

static void unsent_acquires_are_discarded(void) {
    struct told told;
    start_broker("127.0.0.1");
    struct connection *first = accept_connection(1, 0);
    start_hold(&told, lock_terms);
    uint64_t owner = next_owner(first);
    fail_connection(first);
    CHECK(first->discards_unsent && first->in_flight == 0);
    pass(0.1);
    struct connection *second = accept_connection(1, 0);
    pass(1);
    const char *recall = next_request(second);
    CHECK(*recall == 'R' && read_big_endian(recall + 8, 8) == owner && read_big_endian(recall + 16, 8) == RECALL_TOKEN);
    finish(&told);
}

static void only_a_default_lease_is_cut(void) {
    for (int is_default = 0; is_default <= 1; is_default++) {
        struct told told;
        struct terms terms = lock_terms;
        terms.default_lease = is_default;
        start_broker("127.0.0.1");
        start_hold(&told, terms);
        struct connection *connection = accept_connection(1, (uint64_t)40000 << 32);
        CHECK(read_big_endian(next_request(connection) + 16, 4) == (is_default ? 40000 : 60000));
        finish(&told);
    }
}

static void a_slow_lookup_has_its_own_time(void) {
    struct told none = {0};
    start_broker("node.test");
    pass(20);
    router_looked_up(&broker.router, "node.test:5225", &(struct targets){1, {"127.0.0.2"}}, NULL);
    step();
    fail_connection(accept_connection(1, 0));
    pass(0.5); /* The next lookup hangs, so the last address of the name is dialled. */
    CHECK(strcmp(connection_in(CONNECTION_NEW)->target, "127.0.0.2") == 0);
    finish(&none);
}

static void a_full_connection_takes_the_next_acquire_after_an_answer(void) {
    struct told told[3];
    start_broker("127.0.0.1");
    struct connection *connection = accept_connection(1, 0);
    for (int i = 0; i < 3; i++) start_hold(&told[i], lock_terms);
    CHECK(connection->in_flight == 2);
    answer(connection, OP_TIMEOUT, 0, 0, next_owner(connection), 0);
    CHECK(told[0].outcome == TICKETING_TIMEOUT && connection->in_flight == 2);
    free_hold(&told[0]);
    free_hold(&told[1]);
    finish(&told[2]);
}

static void a_held_lock_keeps_its_domain(void) {
    struct told told;
    start_broker("127.0.0.1");
    struct connection *first = accept_connection(1, 0);
    start_hold(&told, lock_terms);
    answer(first, OP_GRANTED, 0, 0, next_owner(first), 7);
    fail_connection(first);
    pass(1);
    CHECK(accept_connection(2, 0)->state == CONNECTION_CLOSED && told.outcome == TICKETING_GRANTED);
    pass(60);
    while (!connection_in(CONNECTION_NEW)) pass(0.1);
    CHECK(told.outcome == TICKETING_NOT_HELD && accept_connection(2, 0)->state == CONNECTION_OPEN);
    finish(&told);
}

static void a_process_that_stood_still_hears_its_server_first(void) {
    struct told none = {0};
    start_broker("127.0.0.1");
    struct connection *connection = accept_connection(1, 0);
    now += 60;
    broker_advance(&broker, now);
    CHECK(connection->state == CONNECTION_OPEN);
    pass(1.1);
    CHECK(connection->state == CONNECTION_CLOSED);
    finish(&none);
}

static void a_standby_gives_up_only_if_every_node_refuses_it(void) {
    for (int all_refuse = 0; all_refuse <= 1; all_refuse++) {
        struct told told;
        start_broker("127.0.0.1,127.0.0.2");
        start_hold(&told, lead_terms);
        for (int second = 0; second < 300; second++) {
            for (struct connection *connection; (connection = connection_in(CONNECTION_NEW)); step()) {
                bool refused = all_refuse || strcmp(connection->target, "127.0.0.1") == 0;
                router_failed(&broker.router, connection, &(struct failure){"it has failed", refused}, now);
            }
            pass(1);
        }
        CHECK(told.outcome == (all_refuse ? TICKETING_BUSY : -1));
        finish(&told);
    }
}

/* Has a lock granted, and asks for its release at close. Returns its owner. */
static uint64_t exit_with_a_lock(struct told *told, struct connection *connection) {
    start_hold(told, lock_terms);
    uint64_t owner = next_owner(connection);
    answer(connection, OP_GRANTED, 0, 0, owner, 7);
    hold_release_at_close(told->hold, now);
    step();
    return owner;
}

static void a_release_overtakes_a_release_at_close(void) {
    struct told told;
    start_broker("127.0.0.1");
    struct connection *connection = accept_connection(1, 0);
    uint64_t owner = exit_with_a_lock(&told, connection);
    hold_release(told.hold, now);
    CHECK(*next_request(connection) == 'C' && *next_request(connection) == 'R');
    answer(connection, OP_NOTED, 0, 0, owner, 7);
    CHECK(told.outcome == TICKETING_GRANTED);
    answer(connection, OP_RELEASED, 0, 0, owner, 7);
    CHECK(told.outcome == TICKETING_RELEASED && !broker_has_requests(&broker));
    finish(&told);
}

/* Returns the header of the next request that is no ping, which must have this operation. */
static const char *expect_request(struct connection *connection, char operation) {
    const char *header = next_request(connection);
    while (*header == 'P') header = next_request(connection);
    CHECK(*header == operation);
    return header;
}

static uint64_t owner_of_next(struct connection *connection, char operation) {
    return read_big_endian(expect_request(connection, operation) + 8, 8);
}

static void expect_only_pings(struct connection *connection) {
    while (connection->output.size > 0) CHECK(*next_request(connection) == 'P');
}

/* Lets time pass while the server shows that it is alive. */
static void pass_connected(struct connection *connection, int seconds) {
    for (int i = 0; i < seconds; i++) {
        pass(1);
        answer(connection, OP_PONG, 0, 0, 0, 0);
    }
}

/* Starts a broker, and has a lead granted with the token 7. */
static struct connection *start_leading(struct told *told) {
    start_broker("127.0.0.1");
    struct connection *connection = accept_connection(1, 0);
    start_hold(told, lead_terms);
    answer(connection, OP_GRANTED, 0, 999, owner_of_next(connection, 'D'), 7);
    CHECK(told->token == 7 && connection->output.size == 0);
    return connection;
}

static void a_standby_asks_again_after_ten_minutes_with_its_age(void) {
    struct told told;
    start_broker("127.0.0.1");
    struct connection *connection = accept_connection(1, 0);
    start_hold(&told, lead_terms);
    for (uint64_t age = 0; age <= 4200000; age += 600000) {
        const char *request = expect_request(connection, 'D');
        CHECK(read_big_endian(request + 4, 4) == 600000 && read_big_endian(request + 20, 4) == age);
        pass_connected(connection, 600);
        answer(connection, OP_TIMEOUT, 0, 0, read_big_endian(request + 8, 8), 0);
    }
    finish(&told);
}

static void a_wait_that_ends_between_two_requests_is_a_timeout(void) {
    struct told told;
    struct terms terms = lead_terms;
    terms.wait = 0.05;
    start_broker("127.0.0.1");
    struct connection *connection = accept_connection(1, 0);
    start_hold(&told, terms);
    answer(connection, OP_TIMEOUT, 0, 0, owner_of_next(connection, 'D'), 0);
    CHECK(told.outcome == -1);
    pass(0.051);
    CHECK(told.outcome == TICKETING_TIMEOUT && connection->output.size == 0);
    finish(&told);
}

static void an_extension_passes_a_full_connection_and_the_waiters_for_its_key(void) {
    struct told lead, waiters[3];
    struct connection *connection = start_leading(&lead);
    for (int i = 0; i < 3; i++) start_hold(&waiters[i], lock_terms);
    connection->output.size = 0;
    pass_connected(connection, 10);
    double first_deadline = lead.deadline;
    answer(connection, OP_GRANTED, 0, 0, owner_of_next(connection, 'X'), 7);
    CHECK(lead.deadline > first_deadline + 9 && connection->in_flight == 2);
    CHECK(lead.hold->held.deadline == lead.deadline && lead.hold->listener.holds_until == lead.deadline);
    for (int i = 0; i < 3; i++) free_hold(&waiters[i]);
    finish(&lead);
}

static void an_unanswered_extension_is_repeated_and_never_taken_back(void) {
    struct told told;
    struct connection *connection = start_leading(&told);
    pass_connected(connection, 30);
    uint64_t first = owner_of_next(connection, 'X'), second = owner_of_next(connection, 'X');
    CHECK(first != second && told.outcome == TICKETING_NOT_HELD && !broker_has_requests(&broker));
    answer(connection, OP_GRANTED, 0, 0, second, 7);
    expect_only_pings(connection);
    hold_release(told.hold, now);
    CHECK(read_big_endian(expect_request(connection, 'R') + 16, 8) == 7);
    finish(&told);
}

static void a_release_that_finds_no_lead_names_a_release_by_force(void) {
    struct told told;
    struct connection *connection = start_leading(&told);
    hold_release(told.hold, now);
    step();
    answer(connection, OP_NOT_HELD, 0, 0, owner_of_next(connection, 'R'), 7);
    CHECK(told.outcome == TICKETING_NOT_HELD && strstr(told.reason, "by force"));
    finish(&told);
}

static void keep_line(void *lines, bool is_warning, const char *line) {
    CHECK(!is_warning);
    append_part(lines, MESSAGE_BYTES, "\n", line);
}

static void an_unanswered_mark_is_given_up_after_5_s_without_a_release(void) {
    struct told told;
    start_broker("127.0.0.1");
    struct connection *connection = accept_connection(1, 0);
    start_hold(&told, lead_terms);
    uint64_t owner = next_owner(connection);
    answer(connection, OP_GRANTED, 0, 0, owner, 7);
    lead_mark(told.hold, 360, now);
    const char *mark = next_request(connection);
    CHECK(mark[0] == OP_EXTEND && read_big_endian(mark + 4, 4) == 360000 && read_big_endian(mark + 16, 8) == owner);
    pass(4.5);
    CHECK(told.outcome != TICKETING_NOT_HELD);
    pass(0.5);
    CHECK(told.outcome == TICKETING_NOT_HELD);
    free_hold(&told);
    CHECK(!broker_has_requests(&broker));
    broker_free(&broker);
}

static void a_search_for_the_leader_logs_only_its_first_connection(void) {
    static char lines[MESSAGE_BYTES];
    struct told told = {0};
    start_broker("127.0.0.1:1");
    broker.router.surroundings = (struct surroundings){lines, count_up, keep_line};
    for (int i = 0; i < 5; i++) {
        struct connection *connection = connection_in(CONNECTION_NEW);
        CHECK(connection);
        dial_welcomed(&broker.router, connection, &(struct welcome){.domain = {1}, .leader = "127.0.0.1:1"});
        step();
        pass(1.2);
    }
    CHECK(strcmp(lines, "connected to 127.0.0.1:1\n"
                        "the connection to 127.0.0.1:1 ended: 127.0.0.1:1 is said to lead, and no node serves") == 0);
    finish(&told);
}

static void keep_warning(void *lines, bool is_warning, const char *line) {
    if (is_warning) append_part(lines, MESSAGE_BYTES, "\n", line);
}

static const struct welcome single_welcome = {.serves = true, .domain = {[10] = 's', 'i', 'n', 'g', 'l', 'e'}};

static void a_single_server_must_be_the_only_address(void) {
    const char *lists[] = {"127.0.0.1,127.0.0.1:5225", "127.0.0.1,127.0.0.2"};
    for (size_t has_others = 0; has_others <= 1; has_others++) {
        struct told told = {0};
        start_broker(lists[has_others]);
        for (struct connection *connection; (connection = connection_in(CONNECTION_NEW)); step())
            dial_welcomed(&broker.router, connection, &single_welcome);
        CHECK(broker.router.routes == !has_others && router_refused_everywhere(&broker.router) == has_others);
        finish(&told);
    }
}

static void a_stray_single_server_does_not_hide_a_revoked_secret(void) {
    static char lines[MESSAGE_BYTES];
    struct told told = {0};
    start_broker("127.0.0.1,127.0.0.2");
    broker.router.surroundings = (struct surroundings){lines, count_up, keep_warning};
    struct connection *node = accept_connection(1, 0);
    for (int i = 0; i < 3; i++) {
        dial_welcomed(&broker.router, connection_in(CONNECTION_NEW), &single_welcome);
        step();
        CHECK(broker.router.routes == 1 && !broker.router.two_domains);
        pass(0.5);
    }
    fail_connection(node);
    pass(0.5);
    for (struct connection *connection; (connection = connection_in(CONNECTION_NEW)); step())
        router_failed(&broker.router, connection, &(struct failure){"revoked", true}, now);
    const char *first = "cannot connect to 127.0.0.2:5225: it is a single server";
    const char *second = strchr(lines, '\n');
    CHECK(starts_with(span_of(lines), first) && second && second == strrchr(lines, '\n') && strstr(second, "revoked"));
    finish(&told);
}

/* Neither the recall of the acquire, which outlasts a short wait, nor the extension of the lead is a caller. */
static void an_outage_is_logged_only_while_a_caller_waits(double wait) {
    char lines[MESSAGE_BYTES] = "";
    struct told leader, waiter;
    start_broker("127.0.0.1");
    broker.router.surroundings = (struct surroundings){lines, count_up, keep_warning};
    struct connection *connection = accept_connection(1, 0);
    start_hold(&leader, lead_terms);
    answer(connection, OP_GRANTED, 0, 0, next_owner(connection), 7);
    start_hold(&waiter, (struct terms){.key = "other", .wait = wait, .lease = 60, .limit = NEVER});
    fail_connection(connection);
    pass(14.9);
    CHECK(!*lines);
    pass(0.2);
    const char *warning = "still waiting, but no server that grants locks is reachable: 127.0.0.1:5225: no answer";
    CHECK(starts_with(span_of(lines), warning) == (wait > 15));
    *lines = '\0';
    pass(60);
    CHECK(!*lines);
    free_hold(&waiter);
    finish(&leader);
}

static void a_recovering_server_tells_the_time_left(void) {
    struct told told;
    start_broker("127.0.0.1");
    struct connection *connection = accept_connection(1, 0);
    start_hold(&told, lock_terms);
    answer(connection, OP_BUSY, BUSY_RECOVERING, 242001, next_owner(connection), 0);
    fail_connection(connection);
    pass(lock_terms.wait + 10);
    CHECK(told.outcome == TICKETING_BUSY && strstr(told.reason, "says why (retry after 243 s)"));
    finish(&told);
}

static void only_an_address_that_nobody_has_set_is_called_the_default(void) {
    for (int is_default = 0; is_default <= 1; is_default++) {
        struct told told;
        start_broker("127.0.0.1");
        broker.router.has_default_address = is_default;
        start_hold(&told, lock_terms);
        pass(lock_terms.wait + 10);
        CHECK(told.outcome == TICKETING_BUSY);
        CHECK((strstr(told.reason, "TICKETING_ADDRS is not set") != NULL) == is_default);
        finish(&told);
    }
}

int main(void) {
    int passed = 0;
    alarm(60);
    RUN_AND_COUNT(passed, the_deadline_counts_from_the_request());
    RUN_AND_COUNT(passed, clones_of_one_snapshot_have_their_own_owners());
    RUN_AND_COUNT(passed, unsent_acquires_are_discarded());
    RUN_AND_COUNT(passed, only_a_default_lease_is_cut());
    RUN_AND_COUNT(passed, a_slow_lookup_has_its_own_time());
    RUN_AND_COUNT(passed, a_full_connection_takes_the_next_acquire_after_an_answer());
    RUN_AND_COUNT(passed, a_held_lock_keeps_its_domain());
    RUN_AND_COUNT(passed, a_process_that_stood_still_hears_its_server_first());
    RUN_AND_COUNT(passed, a_standby_gives_up_only_if_every_node_refuses_it());
    RUN_AND_COUNT(passed, a_release_overtakes_a_release_at_close());
    RUN_AND_COUNT(passed, a_standby_asks_again_after_ten_minutes_with_its_age());
    RUN_AND_COUNT(passed, a_wait_that_ends_between_two_requests_is_a_timeout());
    RUN_AND_COUNT(passed, an_extension_passes_a_full_connection_and_the_waiters_for_its_key());
    RUN_AND_COUNT(passed, an_unanswered_extension_is_repeated_and_never_taken_back());
    RUN_AND_COUNT(passed, a_release_that_finds_no_lead_names_a_release_by_force());
    RUN_AND_COUNT(passed, an_unanswered_mark_is_given_up_after_5_s_without_a_release());
    RUN_AND_COUNT(passed, a_search_for_the_leader_logs_only_its_first_connection());
    RUN_AND_COUNT(passed, a_single_server_must_be_the_only_address());
    RUN_AND_COUNT(passed, a_stray_single_server_does_not_hide_a_revoked_secret());
    RUN_AND_COUNT(passed, an_outage_is_logged_only_while_a_caller_waits(5));
    RUN_AND_COUNT(passed, an_outage_is_logged_only_while_a_caller_waits(100));
    RUN_AND_COUNT(passed, a_recovering_server_tells_the_time_left());
    RUN_AND_COUNT(passed, only_an_address_that_nobody_has_set_is_called_the_default());
    printf("%d passed, 0 failed\n", passed);
}
