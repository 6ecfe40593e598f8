/* One lock or lead at the broker, from its request to its release. A lead is a lock that its holder extends.
 *
 *     phase     event                                         next phase
 *     --------  --------------------------------------------  ----------
 *     ASKING    the grant of a full lease                     HOLDING
 *               a refusal, or the caller gives up             DONE
 *     HOLDING   the deadline passes, or an extension fails    LOST
 *               the caller releases                           RELEASING
 *               the caller asks for a mark                    MARKING
 *     LOST      the caller releases                           DONE
 *     RELEASING the release is settled                        DONE
 *     MARKING   the mark is granted                           DONE
 *               the mark is refused, or 5 s have passed       LOST
 *
 * A lost lead keeps its key until the caller releases it or the limit comes, because the work may still run.
 * A lead that has asked for a mark is never released. */
#ifndef TICKETING_HOLD_H
#define TICKETING_HOLD_H

#include "broker.h"

enum phase { ASKING, HOLDING, LOST, RELEASING, MARKING, DONE };

/* How a hold tells its holder what happens. None of these may call the hold or the broker. */
struct holder {
    void (*granted)(void *context, uint64_t token, double deadline); /* It is called again for each later deadline. */
    void (*refused)(void *context, const struct result *);
    void (*ended)(void *context, ticketing_outcome, const char *reason);
};

struct hold {
    struct listener listener; /* first, so that a pointer to it is a pointer to the hold */
    struct broker *broker;
    const struct terms *terms;
    const struct holder *holder;
    void *context;
    enum phase phase;
    bool left_to_lease;
    struct acquire *acquire; /* At most one is under way. */
    struct grant held;       /* Its token is 0 if no key is held. */
    struct release *release; /* whose answer a hold that is RELEASING waits for */
    double deadline;         /* of the grant; a hold that is MARKING gives up then */

    /* Of a lead. */
    double began, wait_until;
    double ask_at; /* when the next request is due: an extension if a key is held */
    double limit_at;
    struct result refusal; /* The caller gets it if the wait ends before the next request. */
};

/* hold.c */

/* Returns NULL without memory. The terms must outlive the hold. */
INTERNAL struct hold *hold_start(struct broker *, const struct terms *, const struct holder *, void *context,
                                 double now);

/* Ends the wait of a hold that is ASKING. */
INTERNAL void hold_cancel(struct hold *, double now);
INTERNAL void hold_release(struct hold *, double now);
INTERNAL void hold_leave_to_lease(struct hold *, double now);

/* Has the key released when this process has ended. The hold goes on as before. */
INTERNAL void hold_release_at_close(struct hold *, double now);

/* Gives back what the hold has or still gets, unless it was left to its lease. The holder is told nothing more. */
INTERNAL void hold_free(struct hold *, double now);

/* These are for lead.c. */

/* Takes the request that the broker has just made. NULL stands for no memory. */
INTERNAL void hold_await(struct hold *, struct acquire *, double now);
INTERNAL void hold_refuse(struct hold *, const struct result *, double now);
INTERNAL void hold_lose(struct hold *, const char *reason, double now);
INTERNAL void hold_keep(struct hold *, const struct grant *);

/* Releases the key that is held, if any, and does not wait for the answer. */
INTERNAL void hold_drop_key(struct hold *, double now);

/* lead.c */

INTERNAL void lead_ask(struct hold *, double now);
INTERNAL double lead_tick(struct hold *, double now);
INTERNAL void lead_acquire_settled(struct hold *, const struct acquire *, double now);

/* Stops extending a lead that is HOLDING, and asks for a mark. The holder hears RELEASED if the mark is granted. */
INTERNAL void lead_mark(struct hold *, double lease, double now);

/* Ends a lead whose deadline has passed. */
INTERNAL void lead_check_deadline(struct hold *, double now);

#endif
