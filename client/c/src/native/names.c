/* Finds misspelled names of variables. */
#include "../client.h"
#include "settings.h"

#define NAME_PREFIX "TICKETING_"
#define ADDRS_NAME NAME_PREFIX "ADDRS"

enum { VARIABLE_NAME_BYTES = 256 };

static const char own_variables[] = "ADDRS TOKEN TOKEN_FILE NAME TLS_CA TLS_INSECURE TLS_CLIENT_CERT TLS_CLIENT_KEY";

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

/* Other names get no warning, because one environment can serve a server too. */
static bool resembles_own(const char *upper) {
    if (!starts_with(span_of(upper), NAME_PREFIX)) return false;
    for (struct span rest = span_of(own_variables); rest.size > 0;) {
        struct span word = cut(&rest, " ");
        char own[VARIABLE_NAME_BYTES];
        snprintf(own, sizeof own, NAME_PREFIX "%.*s", (int)word.size, word.bytes);
        /* To begin with TICKETING_TOKEN is not enough, because the server has TICKETING_TOKEN_FLOOR. */
        bool is_longer = starts_with(span_of(upper), own) && strcmp(own, NAME_PREFIX "TOKEN") != 0;
        if (is_longer || starts_with(span_of(own), upper) || is_within(upper, own, 2)) return true;
    }
    return false;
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
        if (!is_near_miss && !resembles_own(upper)) continue;
        if (clean_value(value).size == 0 || is_listed(name, own_variables)) continue;
        if (is_service_link(environment, name)) continue;
        escape(shown, sizeof shown, name, false);
        if (is_near_miss)
            return fail_with(problem, "%s is set, and %s is not: rename it to %s", shown, ADDRS_NAME, ADDRS_NAME);
        append_part(unknown, MESSAGE_BYTES, ", ", shown);
    }
    return true;
}
