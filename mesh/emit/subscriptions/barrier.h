/* barrier.h - waits until every node routes by this node's directory entries, and this node has
 * every value that they retained before. One barrier runs at a time, for all who wait.
 *
 *     BARRIER, with our directory head
 *       the peer waits for that head, and for the retained writes that it has started
 *     BARRIER_DONE, with its heads
 *       we wait until our replicas reach them
 *
 * Unreachable members are skipped. A silent one is awaited once, for BARRIER_WAIT_MS. */
#ifndef WEFT_MESH_EMIT_SUBSCRIPTIONS_BARRIER_H
#define WEFT_MESH_EMIT_SUBSCRIPTIONS_BARRIER_H

#include "mesh/emit/subscriptions/barrier_requests.h"

static inline bool barrier_is_idle(const struct emitter *emitter)
{
    return emitter->barrier.wanted == emitter->barrier.passed &&
           emitter->barrier.requesting.first == NULL;
}

/* Handles BARRIER or BARRIER_DONE. An error is a protocol violation. */
enum error barrier_receive(struct emitter *emitter, struct emit_peer *peer,
                           const struct message *message);

/* Starts, passes and answers barriers. */
void barrier_update(struct emitter *emitter);

void barrier_peer_lost(struct emitter *emitter, struct emit_peer *peer);

/* Records that no barrier so far proves that a subscription has had all retained messages. */
void barrier_forget_whole(struct emitter *emitter);

#endif
