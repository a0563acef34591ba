/* settlements.c - keeps settlements in three queues, each in the order in which they complete. */
#include "mesh/durable/settlements.h"

#include "mesh/durable/durable_state.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/service_base/lost_nodes.h"

enum { REPEAT_MS = 200 }; /* between barriers that wait for a silent member */

static void push(struct durable *durable, struct chain *chain, const struct settlement *settlement)
{
    struct settlement *stored = chain_push(&durable->emitter->chains, chain, sizeof *stored);
    require_memory(stored);
    *stored = *settlement;
}

void settlements_await_commit(struct durable *durable, const struct settlement *settlement)
{
    push(durable, &durable->settlements.committing, settlement);
}

void settlements_await_barrier(struct durable *durable, const struct settlement *settlement)
{
    push(durable, &durable->settlements.passing, settlement);
}

void settlements_await_repeat(struct durable *durable, const struct settlement *settlement)
{
    push(durable, &durable->settlements.repeating, settlement);
}

void settlements_pop_committed(struct durable *durable)
{
    chain_pop(&durable->emitter->chains, &durable->settlements.committing);
}

void settlements_pop_passed(struct durable *durable)
{
    chain_pop(&durable->emitter->chains, &durable->settlements.passing);
}

/* Returns whether repeated barriers would be in vain. Just after a loss, none counts as having
 * reached all nodes, and those of a large cluster would delay the failover. */
static bool postpones_barriers(struct durable *durable)
{
    uint64_t now_ns = durable_now_ns(durable), recent_ns = HANDOVER_REFUTATION_MS * MS_NS;
    struct chain_cursor cursor = {0};
    const struct settlement *settlement;
    if (!context_is_large(durable->env.context) ||
        !lost_nodes_any_may_return(&durable->env, now_ns > recent_ns ? now_ns - recent_ns : 0))
        return false;
    while ((settlement = chain_next(&durable->settlements.repeating, &cursor)) != NULL) {
        if (settlement->release.until_ns <= now_ns) /* it awaits its first RELEASE, or its end */
            return false;
    }
    return true;
}

void settlements_repeat_barriers(struct durable *durable)
{
    struct settlement *settlement;
    if (durable_now_ns(durable) < durable->settlements.repeat_ns)
        return;
    durable->settlements.repeat_ns =
        durable_now_ns(durable) + retry_pause_ns(durable->env.context, REPEAT_MS, 0);
    if (postpones_barriers(durable))
        return;
    while ((settlement = chain_front(&durable->settlements.repeating)) != NULL) {
        settlement->barrier = barrier_request(durable->emitter);
        settlements_await_barrier(durable, settlement);
        chain_pop(&durable->emitter->chains, &durable->settlements.repeating);
    }
}

void settlements_clear(struct durable *durable)
{
    chain_clear(&durable->emitter->chains, &durable->settlements.committing);
    chain_clear(&durable->emitter->chains, &durable->settlements.passing);
    chain_clear(&durable->emitter->chains, &durable->settlements.repeating);
}
