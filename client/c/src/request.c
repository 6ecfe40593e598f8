/* Checks the request for a lock or a lead, and hands it to the transport. */
#include "client.h"

enum { DEFAULT_LEASE = 60, DEFAULT_LEAD_LEASE = 30 };

INTERNAL bool take_key(char to[MAX_KEY_BYTES + 1], const char *key, size_t longest, char problem[MESSAGE_BYTES]) {
    struct span text = key ? make_span(key, strnlen(key, longest + 1)) : span_of("");
    bool valid = text.size > 0 && text.size <= longest;
    for (struct span rest = text; valid && rest.size > 0;) {
        uint32_t code;
        size_t size = decode_utf8(rest, &code);
        valid = size > 0 && code > ' ' && code != 0x7f;
        rest = span_from(rest, size);
    }
    if (!valid) {
        char shown[64];
        return fail_with(problem, "the key %s: want 1 to %zu bytes of UTF-8, without spaces or control characters",
                         escape(shown, sizeof shown, text, true), longest);
    }
    memcpy(to, text.bytes, text.size);
    to[text.size] = '\0';
    return true;
}

/* Each comparison is written so that NaN fails it. */
static bool check_times(const struct terms *terms, char problem[MESSAGE_BYTES]) {
    bool waits_forever = terms->leads && terms->wait >= TICKETING_FOREVER;
    if (!waits_forever && !(terms->wait >= 0 && terms->wait <= (double)MAX_WAIT))
        return fail_with(problem, "a wait of %g: want 0 to %d s%s", terms->wait, MAX_WAIT,
                         terms->leads ? ", or TICKETING_FOREVER" : "");

    if (!terms->leads && terms->lease > (double)MAX_LEASE)
        return fail_with(problem, "a lease of %g: want %d to %d s. " LONG_WORK_ADVICE, terms->lease, MIN_LEASE,
                         MAX_LEASE);
    int shortest = terms->leads ? MIN_LEAD_LEASE : MIN_LEASE;
    if (!(terms->lease >= shortest && terms->lease <= (double)MAX_LEASE))
        return fail_with(problem, "a lease of %g: want %d to %d s", terms->lease, shortest, MAX_LEASE);

    if (!(terms->limit >= TICKETING_FOREVER || (terms->limit >= 0.001 && terms->limit <= (double)MAX_LIMIT)))
        return fail_with(problem, "a limit of %g: want 0.001 s to 366 days, or TICKETING_FOREVER", terms->limit);
    return true;
}

INTERNAL ticketing_lock *request_lock(ticketing *client, const char *key, const struct terms *terms) {
    ticketing_lock *lock = client ? (ticketing_lock *)calloc(1, sizeof *lock) : NULL;
    if (!lock) return NULL;
    lock->terms = *terms;
    lock->outcome = WAITING;
    lock->reason = "not answered yet";
    char problem[MESSAGE_BYTES];
    bool valid = take_key(lock->terms.key, key, MAX_KEY_BYTES, problem) && check_times(terms, problem);

    release_kept(&lock->terms);
    int cancel_state = enter(client);
    if (client->has_garbage) collect_garbage(client);
    client->references++;
    add_lock(client, lock);
    if (!valid)
        refuse_lock(lock, TICKETING_INVALID, problem);
    else if (!start_transport(client))
        refuse_for_problem(lock);
    else
        client->transport->ask(lock);
    bool waits = lock->outcome == WAITING;
    leave(client, cancel_state);
    if (waits) release_kept(&lock->terms); /* An exit may have kept a lock since the first search. */
    return lock;
}

static struct terms make_terms(bool leads, double wait, double lease, double limit) {
    struct terms terms;
    memset(&terms, 0, sizeof terms);
    terms.leads = leads;
    terms.wait = wait;
    terms.lease = lease;
    terms.limit = limit;
    terms.default_lease = lease == TICKETING_DEFAULT_LEASE;
    if (terms.default_lease) terms.lease = leads ? DEFAULT_LEAD_LEASE : DEFAULT_LEASE;
    return terms;
}

ticketing_lock *ticketing_ask(ticketing *client, const char *key, double wait, double lease) {
    struct terms terms = make_terms(false, wait, lease, TICKETING_FOREVER);
    return request_lock(client, key, &terms);
}

ticketing_lock *ticketing_lead(ticketing *client, const char *name, double wait, double lease) {
    return ticketing_lead_with_limit(client, name, wait, lease, TICKETING_FOREVER);
}

ticketing_lock *ticketing_lead_with_limit(ticketing *client, const char *name, double wait, double lease,
                                          double limit) {
    struct terms terms = make_terms(true, wait, lease, limit);
    return request_lock(client, name, &terms);
}
