/* The steps of a hold that is a lead: a candidate while it is ASKING, and the leader while it is HOLDING. */
#include "hold.h"

static const double candidate_pause = 0.01;   /* before a candidate asks again, unless it has met a leader */
static const double max_candidate_wait = 120; /* in one acquire; the margin of a deadline grows with the wait */
/* Before a longer wait, a candidate compares its full lease with the servers' limit. */
static const double max_unchecked_wait = 1;

static void ask_for_key(struct hold *hold, int index, double wait, double lease, double now) {
    char key[MAX_KEY_BYTES + 1];
    snprintf(key, sizeof key, "%.*s#lead.%c", MAX_LEAD_NAME_BYTES, hold->terms->key, index ? '1' : '0');
    struct acquire_terms terms = {
        .key = key,
        .wait = wait,
        .lease = lease,
        .shortest_lease = hold->terms->default_lease ? MIN_LEAD_LEASE : 0,
        .tells_age = hold->phase == HOLDING, /* so that the leader gets ahead of the candidates after a failover */
    };
    bool is_standby = hold->phase != HOLDING && wait > max_unchecked_wait;
    if (is_standby && !hold->terms->default_lease) terms.lead_lease = hold->terms->lease;
    hold_ask(hold, &terms, now);
}

static void lose_at_deadline(struct hold *hold, double now) {
    char reason[MESSAGE_BYTES] = "it was left to its lease, and the lease has ended";
    if (hold->deadline >= hold->limit_at) {
        snprintf(reason, sizeof reason, "it has reached its limit of %.10g s", hold->terms->limit);
    } else if (!hold->left_to_lease) {
        snprintf(reason, sizeof reason, "the lease ended before the next one was granted");
        if (hold->broker->router.routes == 0)
            router_append_obstacles(&hold->broker->router, reason);
        else
            append_part(reason, sizeof reason, ": ", "this process was paused, or the server did not answer");
    }
    hold_lose(hold, reason, now);
}

/* Returns when the key of a lost lead is released although its work may still run. That is at the limit. */
static double release_at(const struct hold *hold) {
    bool keeps_key = hold->phase == LOST && hold->held.token && !hold->left_to_lease;
    return keeps_key && hold->limit_at < hold->held.deadline ? hold->limit_at : NEVER;
}

INTERNAL void lead_check_deadline(struct hold *hold, double now) {
    if (hold->phase == HOLDING && now >= hold->deadline) lose_at_deadline(hold, now);
    if (now >= release_at(hold)) hold_drop_key(hold, now);
}

INTERNAL double lead_tick(struct hold *hold, double now) {
    lead_check_deadline(hold, now);
    if (now >= hold->ask_at && hold->phase == HOLDING) {
        ask_for_key(hold, 1 - hold->index, hold->deadline - now, hold->terms->lease, now);
    } else if (now >= hold->ask_at) {
        double wait = min_of(max_of(hold->wait_until - now, 0.001), max_candidate_wait);
        ask_for_key(hold, hold->index, hold->terms->wait > 0 ? wait : 0, CANDIDATE_LEASE, now);
    }
    return min_of(hold->ask_at, hold->phase == HOLDING ? hold->deadline : release_at(hold));
}

/* Chooses where a candidate waits next, or gives up at the end of its wait. */
static void retry_candidate(struct hold *hold, const struct result *refusal, double now) {
    int refused_index = hold->held.token ? 1 - hold->index : hold->index;
    hold_drop_key(hold, now);
    if (now >= hold->wait_until) {
        hold_refuse(hold, refusal, now);
    } else if (refusal->outcome == TICKETING_TIMEOUT && refusal->left > CANDIDATE_LEASE) {
        hold->index = refused_index;
        hold->ask_at = now;
    } else { /* Candidates in both queues would keep both keys held for ever. */
        hold->index = 0;
        hold->ask_at = now + candidate_pause;
    }
}

static void change_keys(struct hold *hold, const struct grant *grant, double now) {
    hold_give_back(hold, &hold->held, hold->phase == HOLDING, now);
    hold_keep(hold, grant);
    if (hold->releases_at_close) broker_release_at_close(hold->broker, grant, now);
    hold->index = 1 - hold->index;
    /* Keys are also changed just before the limit: a key with under a second left would look like a candidate's. */
    hold->ask_at = grant->deadline - grant->lease_millis / 1000.0 * 2 / 3;
    if (hold->phase == ASKING) {
        hold->phase = HOLDING;
        hold->token = grant->token;
        hold->limit_at = now + hold->terms->limit;
    }
    hold->deadline = min_of(grant->deadline, hold->limit_at);
    hold->holder->granted(hold->context, hold->token, hold->deadline);
}

static void take_key_of_lead(struct hold *hold, const struct grant *grant, double now) {
    const struct grant *last = &hold->held;
    if (hold->phase == ASKING && !last->token) {
        hold_keep(hold, grant);
        ask_for_key(hold, 1 - hold->index, 0, hold->terms->lease, now);
        return;
    }
    if (hold->phase != LOST && now < last->deadline && memcmp(grant->domain, last->domain, DOMAIN_BYTES) == 0) {
        change_keys(hold, grant, now);
        return;
    }
    broker_release(hold->broker, grant, NULL, now);
    if (hold->phase == HOLDING)
        hold_lose(hold, "the server has restarted, or another one has taken its place", now);
    else if (hold->phase == ASKING)
        retry_candidate(hold, &(struct result){.outcome = TICKETING_BUSY, .reason = "the second key came too late"},
                        now);
}

INTERNAL void lead_acquire_settled(struct hold *hold, const struct acquire *acquire, double now) {
    const struct result *result = &acquire->result;
    bool is_invalid = result->outcome == TICKETING_INVALID;
    /* If only some nodes refuse this client, another node may still come back and serve it. */
    bool is_locked_out = result->misconfigured && router_refused_everywhere(&hold->broker->router);
    lead_check_deadline(hold, now);
    if (result->outcome == TICKETING_GRANTED)
        take_key_of_lead(hold, &acquire->grant, now);
    else if (hold->phase == HOLDING && is_invalid)
        hold_lose(hold, result->reason, now);
    else if (hold->phase == HOLDING)
        hold->ask_at = now + candidate_pause;
    else if (hold->phase == ASKING && (is_invalid || is_locked_out))
        hold_refuse(hold, result, now);
    else if (hold->phase == ASKING)
        retry_candidate(hold, result, now);
}

INTERNAL void lead_release_settled(struct hold *hold, const struct release *release, double now) {
    lead_check_deadline(hold, now);
    if (hold->phase != HOLDING) return;
    bool lease_runs = now < release->grant.deadline;
    if (release->outcome == TICKETING_NOT_HELD && (release->shows_gap || (release->is_repeat && lease_runs))) {
        hold_lose(hold, "its key was released by force, or the server has lost it", now);
        broker_wake_by(hold->broker, release_at(hold));
    } else if (release->outcome == TICKETING_UNCONFIRMED && lease_runs) { /* The next change of keys needs this key. */
        struct release *repeat = hold_give_back(hold, &release->grant, false, now);
        if (!repeat) return;
        repeat->is_repeat = true;
        repeat->earlier = release->earlier;
    }
}
