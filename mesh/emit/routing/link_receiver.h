/* link_receiver.h - the receiving side of EMIT_FORWARD. It accepts only the next link_seq, and
 * acknowledges cumulatively once per loop iteration.
 * Memory: chains in MEMORY_INBOXES, bounded by the sender's window. */
#ifndef WEFT_MESH_EMIT_ROUTING_LINK_RECEIVER_H
#define WEFT_MESH_EMIT_ROUTING_LINK_RECEIVER_H

#include "mesh/emit/records.h"

/* This module's part of struct emitter. */
struct link_receiver {
    struct list acknowledging; /* peers */
    uint32_t link_breaks; /* how often a member has skipped messages on its link to this node */
};

/* Handles EMIT_FORWARD from a member. An error is a protocol violation, and changes nothing. */
enum error link_receiver_receive(struct emitter *emitter, struct emit_peer *peer,
                                 const struct message *message);

/* Makes the messages whose tickets have committed due for acknowledgement. O(members). */
void link_receiver_committed(struct emitter *emitter);

/* Replaces the placeholder ticket of a message whose broadcast has ended (broadcasts.h), and adds
 * the full inboxes to its acknowledgement. */
void link_receiver_release(struct emitter *emitter, struct emit_peer *peer, uint64_t placeholder,
                           uint64_t ticket, uint32_t dropped);

/* Sends the acknowledgements that are due. */
void link_receiver_flush(struct emitter *emitter);

void link_receiver_clear(struct emitter *emitter, struct emit_peer *peer);

#endif
