/* absence.h - notices when messages may have been acknowledged without this node's subscribers.
 * A member that had declared this node dead reports that when it returns, until the report is
 * confirmed. If a silent member never returns, this node assumes that it was only cut off. */
#ifndef WEFT_MESH_EMIT_RECOVERY_ABSENCE_H
#define WEFT_MESH_EMIT_RECOVERY_ABSENCE_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct absences {
    uint32_t cursor;      /* the next subscription for EMIT_TIMER_ABSENCE */
    uint64_t recipients;  /* recipients.made at this node's return, until that is reported */
    uint32_t silent;      /* lost nodes that may only be cut off */
    uint64_t returned_ns; /* the latest of all peers */
    bool has_dropped;     /* a member has reported that, and the subscribers have yet to learn it */
};

/* Record changes of membership, while lost_nodes.h has the node's record. */
void absence_node_joined(struct emitter *emitter, struct emit_peer *peer);
void absence_node_gone(struct emitter *emitter, uint64_t instance);

/* Sends the report that is due to a member, if the link to it is up. */
void absence_report(struct emitter *emitter, struct emit_peer *peer);

/* Handles a report, which is a BARRIER, or its confirmation, which is a BARRIER_DONE. */
void absence_receive(struct emitter *emitter, struct emit_peer *peer, const struct message *message,
                     const struct emit_barrier *fields);

#endif
