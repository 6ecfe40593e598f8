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

INTERNAL void hold_await(struct hold *hold, struct acquire *acquire, double now) {
    hold->ask_at = NEVER;
    hold->acquire = acquire;
    if (acquire) return;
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

static void finish_release(struct hold *hold, ticketing_outcome outcome) {
    hold->release = NULL;
    hold->phase = DONE;
    const char *reason = "the lease ended, or the lock was released before, perhaps by force";
    hold->holder->ended(hold->context, outcome, outcome == TICKETING_NOT_HELD ? reason : NULL);
}

static void take_release(struct listener *listener, const struct release *release) {
    finish_release((struct hold *)listener, release->outcome);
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
    hold->began = now;
    hold->wait_until = now + terms->wait;
    hold->limit_at = NEVER;
    list_append(&broker->listeners, &hold->listener.node, &hold->listener);

    if (++broker->listener_count > MAX_CLAIMS) {
        char reason[] = "this program waits for or holds 65536 locks already";
        hold_refuse(hold, &(struct result){.outcome = TICKETING_BUSY, .reason = reason}, now);
    } else if (terms->leads) {
        lead_ask(hold, now);
    } else {
        hold_await(hold, broker_acquire(broker, &hold->listener, terms, terms->wait, 0, now), now);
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
        stop_asking(hold, now);
        hold->release = broker_release(hold->broker, &hold->held, &hold->listener, now);
        forget_key(hold);
        if (!hold->release) finish_release(hold, TICKETING_UNCONFIRMED);
    }
}

INTERNAL void hold_leave_to_lease(struct hold *hold, double now) {
    hold->left_to_lease = true;
    stop_asking(hold, now);
}

INTERNAL void hold_release_at_close(struct hold *hold, double now) {
    if (hold->held.token) broker_release_at_close(hold->broker, &hold->held, now);
}

INTERNAL void hold_free(struct hold *hold, double now) {
    stop_asking(hold, now);
    if (!hold->left_to_lease) hold_drop_key(hold, now);
    if (hold->release) hold->release->listener = NULL;
    list_remove(&hold->broker->listeners, &hold->listener.node);
    hold->broker->listener_count--;
    free(hold);
}
