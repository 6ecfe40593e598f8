#include "hold.h"

static void stop_asking(struct hold *hold, double now) {
    hold->ask_at = NEVER;
    if (hold->acquire) broker_cancel(hold->broker, hold->acquire, now);
    hold->acquire = NULL;
}

INTERNAL void hold_keep(struct hold *hold, const struct grant *grant) {
    hold->held = *grant;
    hold->listener.holds_until = grant->deadline;
}

static void forget_key(struct hold *hold) {
    hold->held.token = 0;
    hold->listener.holds_until = 0;
}

INTERNAL void hold_drop_key(struct hold *hold, double now) {
    if (hold->held.token) broker_release(hold->broker, &hold->held, NULL, now);
    forget_key(hold);
}

INTERNAL struct release *hold_give_back(struct hold *hold, const struct grant *grant, bool shows_gap, double now) {
    struct release *release = broker_release(hold->broker, grant, &hold->listener, now);
    if (!release) return NULL;
    release->shows_gap = shows_gap;
    list_append(&hold->releases, &release->of_listener, release);
    return release;
}

INTERNAL void hold_refuse(struct hold *hold, const struct result *result, double now) {
    hold->phase = DONE;
    stop_asking(hold, now);
    hold_drop_key(hold, now);
    hold->holder->refused(hold->context, result);
}

INTERNAL void hold_lose(struct hold *hold, const char *reason, double now) {
    hold->phase = LOST;
    stop_asking(hold, now);
    hold->holder->ended(hold->context, TICKETING_NOT_HELD, reason);
}

INTERNAL void hold_ask(struct hold *hold, const struct acquire_terms *terms, double now) {
    hold->ask_at = NEVER;
    hold->acquire = broker_acquire(hold->broker, &hold->listener, terms, now);
    if (hold->acquire) return;
    if (hold->phase == ASKING)
        hold_refuse(hold, &(struct result){.outcome = TICKETING_BUSY, .reason = "no memory"}, now);
    else
        hold_lose(hold, "no memory", now);
}

static double tick_hold(struct listener *listener, double now) {
    struct hold *hold = (struct hold *)listener;
    if (hold->terms->leads) return lead_tick(hold, now);
    if (hold->phase == HOLDING && now >= hold->deadline) hold_lose(hold, NULL, now);
    return hold->phase == HOLDING ? hold->deadline : NEVER;
}

static void take_acquire(struct listener *listener, const struct acquire *acquire, double now) {
    struct hold *hold = (struct hold *)listener;
    hold->acquire = NULL;
    if (hold->terms->leads) {
        lead_acquire_settled(hold, acquire, now);
    } else if (acquire->result.outcome == TICKETING_GRANTED) {
        hold_keep(hold, &acquire->grant);
        hold->phase = HOLDING;
        hold->deadline = acquire->grant.deadline;
        hold->holder->granted(hold->context, acquire->grant.token, hold->deadline);
    } else {
        hold_refuse(hold, &acquire->result, now);
    }
    broker_wake_by(hold->broker, tick_hold(listener, now));
}

/* Ends the release when it is known that the hold was lost, or when no answer can show that any more. */
static void maybe_finish(struct hold *hold) {
    EACH (struct release, release, &hold->releases, of_listener) {
        if (release->shows_gap && hold->release_outcome != TICKETING_NOT_HELD) return;
    }
    hold->phase = DONE;
    hold->holder->ended(hold->context, hold->release_outcome, NULL);
}

static void take_release(struct listener *listener, struct release *release, double now) {
    struct hold *hold = (struct hold *)listener;
    list_remove(&hold->releases, &release->of_listener);
    if (hold->phase == HOLDING) {
        lead_release_settled(hold, release, now);
    } else if (hold->phase == RELEASING) {
        bool is_last_key = release->grant.owner == hold->held.owner;
        bool shows_gap = release->shows_gap || (release->is_repeat && now < release->grant.deadline);
        if (is_last_key || (shows_gap && release->outcome == TICKETING_NOT_HELD))
            hold->release_outcome = release->outcome;
        maybe_finish(hold);
    }
}

INTERNAL struct hold *hold_start(struct broker *broker, const struct terms *terms, const struct holder *holder,
                                 void *context, double now) {
    struct hold *hold = calloc(1, sizeof *hold);
    if (!hold) return NULL;
    hold->listener.acquire_settled = take_acquire;
    hold->listener.release_settled = take_release;
    hold->listener.tick = tick_hold;
    hold->broker = broker;
    hold->terms = terms;
    hold->holder = holder;
    hold->context = context;
    hold->ask_at = now;
    hold->wait_until = now + terms->wait;
    hold->limit_at = NEVER;
    list_append(&broker->listeners, &hold->listener.node, &hold->listener);

    if (++broker->listener_count > MAX_CLAIMS) {
        char reason[] = "this program waits for or holds 65536 locks already";
        hold_refuse(hold, &(struct result){.outcome = TICKETING_BUSY, .reason = reason}, now);
    } else if (terms->leads) {
        lead_tick(hold, now);
    } else {
        double shortest = terms->default_lease ? MIN_LEASE : 0;
        hold_ask(hold, &(struct acquire_terms){terms->key, terms->wait, terms->lease, shortest, true, 0}, now);
    }
    return hold;
}

INTERNAL void hold_cancel(struct hold *hold, double now) {
    if (hold->phase == ASKING) hold_refuse(hold, &(struct result){.outcome = TICKETING_CANCELLED}, now);
}

INTERNAL void hold_release(struct hold *hold, double now) {
    if (hold->terms->leads) lead_check_deadline(hold, now);
    if (hold->phase == HOLDING && now >= hold->deadline) hold_lose(hold, NULL, now);
    if (hold->phase == LOST) {
        hold->phase = DONE;
        hold_drop_key(hold, now);
    } else if (hold->phase == HOLDING) {
        hold->phase = RELEASING;
        hold->release_outcome = TICKETING_UNCONFIRMED;
        stop_asking(hold, now);
        hold_give_back(hold, &hold->held, true, now);
        forget_key(hold);
        maybe_finish(hold);
    }
}

INTERNAL void hold_leave_to_lease(struct hold *hold, double now) {
    hold->left_to_lease = true;
    stop_asking(hold, now);
}

INTERNAL void hold_release_at_close(struct hold *hold, double now) {
    hold->releases_at_close = true;
    if (hold->held.token) broker_release_at_close(hold->broker, &hold->held, now);
}

INTERNAL void hold_free(struct hold *hold, double now) {
    stop_asking(hold, now);
    if (!hold->left_to_lease) hold_drop_key(hold, now);
    EACH (struct release, release, &hold->releases, of_listener) release->listener = NULL;
    list_remove(&hold->broker->listeners, &hold->listener.node);
    hold->broker->listener_count--;
    free(hold);
}
