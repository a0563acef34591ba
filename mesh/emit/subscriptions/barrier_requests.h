/* barrier_requests.h - requests a barrier and polls its state. barrier.h runs the barriers. */
#ifndef WEFT_MESH_EMIT_SUBSCRIPTIONS_BARRIER_REQUESTS_H
#define WEFT_MESH_EMIT_SUBSCRIPTIONS_BARRIER_REQUESTS_H

#include "mesh/emit/state.h"

enum { BARRIER_RETRY_MS = 100 }; /* in case a link was reset or its queue was full */

/* Returns the number of a barrier that covers everything so far. The next barrier_update starts
 * it, unless one is running. */
uint64_t barrier_request(struct emitter *emitter);

static inline bool barrier_has_passed(const struct emitter *emitter, uint64_t number)
{
    return number <= emitter->barrier.passed;
}

/* Returns whether it has passed, all live members have answered it or a later one, and no lost node
 * can still have a routing lease. O(members). */
bool barrier_is_confirmed(const struct emitter *emitter, uint64_t number);

/* Records that some node may hold topic changes back for that long, until sessions have merged
 * (mesh/commands/command_hints.h). A merge needs barriers, so those pass without the retained
 * values meanwhile. They are then not `complete`, and replays wait for one that is. */
static inline void barrier_expect_pause(struct emitter *emitter, uint32_t pause_ms)
{
    emitter->barrier.paused_until_ns = emit_now_ns(emitter) + pause_ms * MS_NS;
}

static inline bool barrier_expects_pause(const struct emitter *emitter)
{
    return emit_now_ns(emitter) < emitter->barrier.paused_until_ns;
}

/* Sends the last barrier's request to a member, unless one is outstanding. */
void barrier_ask(struct emitter *emitter, struct emit_peer *peer);

/* Asks only the members that have not answered that barrier, for barrier_is_confirmed. */
void barrier_remind(struct emitter *emitter, uint64_t number);

/* Requests another barrier, with backoff, for a caller that needs new answers from all members. */
void barrier_repeat(struct emitter *emitter);

#endif
