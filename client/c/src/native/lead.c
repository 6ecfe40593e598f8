/* What a lead does beyond a lock: it asks until its wait ends, and extends its grant. */
#include "hold.h"

/* The longest wait of one request. The margin of a deadline grows with the wait, and could use up a short lease. */
static const double max_lead_wait = 600;
static const double mark_timeout = 5; /* for how long the client asks for a mark */

static const char taken_away[] = "its key was released by force, or the server has lost it";

static void lose_at_deadline(struct hold *hold, double now) {
    char reason[MESSAGE_BYTES] = "it was left to its lease, and the lease has ended";
    if (hold->deadline >= hold->limit_at) {
        snprintf(reason, sizeof reason, "it has reached its limit of %.10g s", hold->terms->limit);
    } else if (!hold->left_to_lease) {
        snprintf(reason, sizeof reason, "the lease ended before it was extended");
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
    return keeps_key ? hold->limit_at : NEVER;
}

INTERNAL void lead_check_deadline(struct hold *hold, double now) {
    if (hold->phase == HOLDING && now >= hold->deadline) lose_at_deadline(hold, now);
    if (now >= release_at(hold)) hold_drop_key(hold, now);
}

INTERNAL void lead_ask(struct hold *hold, double now) {
    double wait = min_of(hold->wait_until - now, max_lead_wait);
    hold_await(hold, broker_acquire(hold->broker, &hold->listener, hold->terms, wait, now - hold->began, now), now);
}

static void extend(struct hold *hold, const struct terms *terms, double give_up_at, double now) {
    hold_await(hold, broker_extend(hold->broker, &hold->listener, terms, hold->held.owner, give_up_at, now), now);
}

INTERNAL void lead_mark(struct hold *hold, double lease, double now) {
    hold_leave_to_lease(hold, now);
    hold->phase = MARKING;
    hold->deadline = now + mark_timeout;
    broker_wake_by(hold->broker, hold->deadline);

    struct terms terms = *hold->terms;
    terms.lease = lease;
    terms.default_lease = false;
    extend(hold, &terms, hold->deadline, now);
}

static void give_up_mark(struct hold *hold, double now) {
    const char *refusal = hold->acquire->result.reason;
    char reason[MESSAGE_BYTES]; /* The refusal is freed with its request. */
    snprintf(reason, sizeof reason, "%s", refusal ? refusal : "the server did not answer");
    hold_lose(hold, reason, now);
}

static void take_mark(struct hold *hold, const struct result *result, double now) {
    if (result->outcome != TICKETING_GRANTED) {
        hold_lose(hold, result->reason ? result->reason : taken_away, now);
        return;
    }
    hold->phase = DONE;
    hold->holder->ended(hold->context, TICKETING_RELEASED, NULL);
}

INTERNAL double lead_tick(struct hold *hold, double now) {
    if (hold->phase == MARKING) {
        if (now < hold->deadline) return hold->deadline;
        give_up_mark(hold, now);
    }
    lead_check_deadline(hold, now);
    if (now >= hold->ask_at) {
        if (hold->held.token)
            extend(hold, hold->terms, hold->held.deadline, now);
        else if (now >= hold->wait_until)
            hold_refuse(hold, &hold->refusal, now);
        else
            lead_ask(hold, now);
    }
    return min_of(hold->ask_at, hold->phase == HOLDING ? hold->deadline : release_at(hold));
}

/* Plans the next request of a standby, or gives up. `asked_at` is when the refused request was sent. */
static void retry_standby(struct hold *hold, const struct result *refusal, double asked_at, double now) {
    /* If only some nodes refuse this client, another node may still come back and serve it. */
    bool is_locked_out = refusal->misconfigured && router_refused_everywhere(&hold->broker->router);
    if (refusal->outcome == TICKETING_INVALID || is_locked_out || now >= hold->wait_until) {
        hold_refuse(hold, refusal, now);
        return;
    }
    hold_drop_key(hold, now);
    hold->refusal = *refusal;
    hold->refusal.reason = NULL; /* It is freed with its request. */
    hold->ask_at = min_of(asked_at + LEAD_ASK_EVERY, hold->wait_until);
}

/* Begins or continues to lead. `granted` is the grant of a full lease. */
static void lead_on(struct hold *hold, const struct grant *granted, double now) {
    if (hold->phase == ASKING) {
        hold->phase = HOLDING;
        hold->limit_at = now + hold->terms->limit;
    }
    hold->held.deadline = max_of(hold->held.deadline, granted->deadline);
    hold->listener.holds_until = hold->held.deadline;
    hold->ask_at = granted->deadline - granted->lease_millis / 1000.0 * 2 / 3;
    hold->deadline = min_of(hold->held.deadline, hold->limit_at);
    hold->holder->granted(hold->context, hold->held.token, hold->deadline);
}

static void take_extension(struct hold *hold, const struct acquire *extension, double now) {
    const struct result *result = &extension->result;
    const struct grant *granted = &extension->grant;
    bool is_same_lead =
        granted->token == hold->held.token && memcmp(granted->domain, hold->held.domain, DOMAIN_BYTES) == 0;
    if (is_same_lead && now < granted->deadline) {
        lead_on(hold, granted, now);
    } else if (hold->phase == HOLDING) {
        hold_lose(hold, result->reason ? result->reason : taken_away, now);
    } else {
        struct result late = {.outcome = TICKETING_BUSY, .reason = LATE_GRANT};
        retry_standby(hold, result->outcome == TICKETING_INVALID ? result : &late, extension->sent_at, now);
    }
}

INTERNAL void lead_acquire_settled(struct hold *hold, const struct acquire *acquire, double now) {
    lead_check_deadline(hold, now);
    if (hold->phase == LOST) return;
    if (hold->phase == MARKING) {
        take_mark(hold, &acquire->result, now);
    } else if (acquire->operation == OP_EXTEND) {
        take_extension(hold, acquire, now);
    } else if (acquire->result.outcome != TICKETING_GRANTED) {
        retry_standby(hold, &acquire->result, max_of(acquire->began, acquire->sent_at), now);
    } else {
        hold_keep(hold, &acquire->grant);
        if (acquire->is_short)
            hold->ask_at = now;
        else
            lead_on(hold, &acquire->grant, now);
    }
}
