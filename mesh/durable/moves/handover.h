/* handover.h - moves a session to the node of its client, and resolves conflicts over a name.
 *
 *     this node                                     the other node
 *     freezes the session, and sends it      ->     adopts it, or merges it into its own
 *     closes it, and so withdraws its        <-     RELEASE, once its replicas have the result and
 *     directory entries                             all nodes know its entries
 *
 * A frozen session refuses messages, so their publishers' nodes keep them. Without RELEASE it
 * continues here in a higher epoch, and if the other node has it too, that is a conflict. */
#ifndef WEFT_MESH_DURABLE_MOVES_HANDOVER_H
#define WEFT_MESH_DURABLE_MOVES_HANDOVER_H

#include "mesh/durable/durable_state.h"

enum handover_verdict {
    VERDICT_STAYS,
    VERDICT_WAITS,    /* it is frozen, or is losing its connection */
    VERDICT_MOVED,    /* it must end without its will: another node continues it, or ended it */
    VERDICT_REPLACED, /* likewise, because another session has its name */
};

/* Compares the session with others of its name, and decides whether it accepts messages. */
enum handover_verdict handover_review(struct durable *durable, struct named *named);

/* Refuses messages if another live node has the session too, while this node cannot review it yet.
 * Publishers address the highest epoch, which may be that of an outdated copy. That copy would
 * acknowledge and drop the messages of subscriptions that the client has since made. */
void handover_defer_review(struct durable *durable, struct named *named);

/* Freezes an offline session and sends it to a member. */
void handover_send(struct durable *durable, struct named *named, uint64_t instance,
                   enum durable_transfer kind);

/* Handles DURABLE_RELEASE. */
void handover_released(struct durable *durable, uint64_t instance, const struct durable_op *op);

/* Handles DURABLE_REFUSED of a handover: the session continues here at once. */
void handover_refused(struct durable *durable, struct durable_peer *peer,
                      const struct durable_op *op);

/* Answers a STATE that this node does not keep. Returns false if the peer is no member. */
bool handover_refuse(struct durable *durable, struct durable_peer *peer,
                     const struct durable_op *state);

/* Claims the session in a new epoch above that one, which makes publishers' nodes send their
 * pending messages again. Returns false without memory. */
bool handover_claim(struct durable *durable, struct session *session, uint32_t above);

/* Like handover_claim, for a session that is hosted here already. Replicas learn the new epoch, and
 * so do listeners, which may have seen another copy. */
bool handover_reclaim(struct durable *durable, struct named *named, uint32_t above);

/* Queues a settlement for the session's changes so far, and a new barrier unless it has one. */
void handover_settle(struct durable *durable, struct named *named, struct settlement settlement);

/* Completes a settlement: releases a WELCOME, or the sender of a transfer. */
void handover_settled(struct durable *durable, const struct settlement *settlement);

/* Ends the connection because another one has the name. */
void handover_replace(struct durable *durable, struct named *named);

/* Closes an offline session for good. */
void handover_close(struct durable *durable, struct named *named, enum close_reason reason);

#endif
