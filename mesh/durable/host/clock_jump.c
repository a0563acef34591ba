/* clock_jump.c - sessions are corrected when they are next woken, so a jump causes no scan. */
#include "mesh/durable/host/clock_jump.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/recovery/peer_sync.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/topics/read/pushed_subscriptions.h"

void clock_jump_note_login(struct durable *durable, uint64_t instance, uint64_t number)
{
    struct context *context = durable->env.context;
    /* Files convey their clocks only in these numbers. Members are asked for theirs, because a jump
     * to the number would fall short by the age of that login. */
    if (number <= shared_clock_ms(context) + SHARED_CLOCK_STEP_MS_MAX ||
        context->clock.issued_ms == 0 || instance == context->instance)
        shared_clock_advance(context, number);
    else if (durable->sync.phase != SYNC_PROBING)
        peer_sync_begin(durable, false);
}

/* Moves a number or a stamp, if it was issued while this node served, and before the jump. */
static void shift(struct context *context, uint64_t jump_ms, uint64_t *value, uint64_t units_per_ms)
{
    uint64_t ms = *value / units_per_ms;
    if (ms + jump_ms < DURABLE_STAMP_MAX / STAMPS_PER_MS)
        *value += shared_clock_error_ms(context, ms, jump_ms) * units_per_ms;
}

void clock_jump_apply(struct durable *durable, struct named *named)
{
    struct context *context = durable->env.context;
    struct hosted_part *host = &named->host;
    struct recipient *recipient = named_recipient(durable, named);
    (void)shared_clock_ms(context); /* it may follow the wall clock only now */
    uint64_t ms = context->clock.jumped_ms - host->jumped_ms;
    /* A WELCOME and a transfer are answered by the number with which they began. */
    if (ms == 0 || recipient->holds_welcome || host_state_is_frozen(durable, named))
        return;
    host->jumped_ms += ms;
    shift(context, ms, &host->name.number, 1);
    shift(context, ms, &host->name.fresh_number, 1);
    shift(context, ms, &host->first_number, 1);
    shift(context, ms, &recipient->last_stamp, STAMPS_PER_MS);
    for (struct list_node *at = recipient->subscriptions.first; at != NULL; at = at->next)
        shift(context, ms, &CONTAINER_OF(at, struct emit_subscription, of_recipient)->stamp,
              STAMPS_PER_MS);
    for (uint32_t i = 0; i < cancellations_count(recipient); i++)
        shift(context, ms, &recipient->cancellations->all[i].stamp, STAMPS_PER_MS);
    session_overrides_shift(context, named->session, ms);
    pushed_subscriptions_shift(context, named->session, ms);
    (void)name_index_register(durable, named, &host->name); /* without memory, it ranks lower */
    named_rewrite(durable, named);
}
