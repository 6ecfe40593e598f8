/* Finds misspelled names of variables. */
#include "../client.h"
#include "settings.h"

#define NAME_PREFIX "TICKETING_"
#define ADDRS_NAME NAME_PREFIX "ADDRS"

enum { VARIABLE_NAME_BYTES = 256 };

/* The names that a server, a command or a client reads, as in auth/variables.go. One environment can serve them all. */
static const char known_variables[] =
    "ADDRS TOKEN TOKEN_FILE NAME TRANSPORT TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY "
    "ADMIN_ADDRS LOCK_KEY LOCK_TOKEN LOCK_DEADLINE ADMIN_TOKEN ADMIN_TOKEN_FILE CLUSTER_SECRET CLUSTER_SECRET_FILE "
    "BOOTSTRAP BOOTSTRAP_FILE JOIN JOIN_FILE "
    "LISTEN ADVERTISE ADMIN_LISTEN COMPAT_LISTEN COMPAT_ADVERTISE COMPAT_FINGERPRINT LEGACY "
    "ALLOW_EMPTY_TOKEN ALLOW_PLAINTEXT ALLOW_ANONYMOUS_METRICS "
    "TLS_CERT TLS_KEY TLS_CLIENT_CA TLS_BINDING STATE_DIR ALLOW_VOLATILE_STATE_DIR TOKEN_FLOOR "
    "MAX_CONNECTIONS MAX_KEYS MAX_WAITERS MAX_WAITERS_PER_KEY MAX_IN_FLIGHT MAX_BUFFERED "
    "IDLE_TIMEOUT DRAIN_TIMEOUT LOG_LEVEL LOG_FORMAT "
    "NODES SEAT PEERS PEER_LISTEN PEER_ADVERTISE PEER_TLS_CERT PEER_TLS_KEY PEER_TLS_CA "
    "REJOIN AFTER_LOSS WHEN_EMPTY HEARTBEAT ELECTION_TIMEOUT LOG_MEMORY STOP_PATIENCE SLOW_LEADER";

/* Reports whether a name is the prefix followed by one of the words. */
static bool is_listed(struct span name, const char *words) {
    if (!starts_with(name, NAME_PREFIX)) return false;
    for (struct span rest = span_of(words); rest.size > 0;) {
        if (spans_equal(cut(&rest, " "), span_from(name, strlen(NAME_PREFIX)))) return true;
    }
    return false;
}

static const char *find_service_variable(char *const *environment, struct span service, const char *suffix) {
    char name[VARIABLE_NAME_BYTES];
    snprintf(name, sizeof name, "%.*s%s", (int)service.size, service.bytes, suffix);
    return find_variable(environment, name);
}

/* Kubernetes defines variables such as TICKETING_PORT for each service, and one may be named ticketing. */
static bool is_service_link(char *const *environment, struct span name) {
    static const char *const kinds[] = {"_SERVICE_HOST", "_SERVICE_PORT", "_PORT"};
    for (size_t at = 1; at < name.size; at++) {
        for (size_t i = 0; i < COUNT_OF(kinds); i++) {
            size_t end = at + strlen(kinds[i]);
            if (!starts_with(span_from(name, at), kinds[i]) || (end < name.size && name.bytes[end] != '_')) continue;
            struct span service = make_span(name.bytes, at);
            if (*find_service_variable(environment, service, "_SERVICE_HOST") &&
                strstr(find_service_variable(environment, service, "_PORT"), "://"))
                return true;
        }
    }
    return false;
}

/* Reports whether so many letters inserted, deleted, replaced or swapped with the next make `other` of `one`. */
static bool is_within(const char *one, const char *other, int edits) { /* NOLINT(misc-no-recursion): 2 levels */
    for (; *one && *one == *other; one++) other++;
    if (!*one && !*other) return true;
    if (edits == 0) return false;
    if (*one && is_within(one + 1, other, edits - 1)) return true;
    if (*other && is_within(one, other + 1, edits - 1)) return true;
    if (!*one || !*other) return false;
    bool is_swap = one[0] == other[1] && one[1] == other[0];
    return is_within(one + 1, other + 1, edits - 1) || (is_swap && is_within(one + 2, other + 2, edits - 1));
}

static bool means_addrs(const char *upper) {
    return starts_with(span_of(upper), NAME_PREFIX "ADDR") || is_within(upper, ADDRS_NAME, 2) ||
           is_listed(span_of(upper), "HOST HOSTS SERVER SERVERS ENDPOINT ENDPOINTS URL URLS NODE NODES");
}

INTERNAL bool check_names(char *const *environment, char unknown[MESSAGE_BYTES], char problem[MESSAGE_BYTES]) {
    bool has_addrs = clean_value(span_of(find_variable(environment, ADDRS_NAME))).size > 0;
    for (char *const *entry = environment; *entry; entry++) {
        struct span value = span_of(*entry);
        struct span name = trim(cut(&value, "="));
        char upper[VARIABLE_NAME_BYTES] = "", shown[VARIABLE_NAME_BYTES];
        for (size_t i = 0; i < name.size && i + 1 < sizeof upper; i++) {
            char letter = name.bytes[i];
            upper[i] = (char)(letter >= 'a' && letter <= 'z' ? letter - 'a' + 'A' : letter);
        }
        bool is_near_miss = !has_addrs && means_addrs(upper);
        if (!is_near_miss && !starts_with(span_of(upper), NAME_PREFIX)) continue;
        /* TICKETING_NODES is known, but clients do not read it, so it counts as a near miss too. */
        bool is_known = !is_near_miss && is_listed(name, known_variables);
        if (clean_value(value).size == 0 || is_known || is_service_link(environment, name)) continue;
        escape(shown, sizeof shown, name, false);
        if (is_near_miss)
            return fail_with(problem, "%s is set, and %s is not: rename it to %s", shown, ADDRS_NAME, ADDRS_NAME);
        append_part(unknown, MESSAGE_BYTES, ", ", shown);
    }
    return true;
}
