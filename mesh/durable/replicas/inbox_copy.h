/* inbox_copy.h - sends a large inbox to a member in slices, ahead of the session's whole STATE.
 *
 *     SLICE, SLICE, ..  ->  a stage (inbox_stage.h), while the session keeps running here
 *     STATE             ->  the replica or the transfer, with the entries since the last slice
 *
 * A copy only shortens that STATE, which means the same with or without one. So whoever is about
 * to send a whole session just waits until inbox_copy_prepare returns true.
 *
 * A holder that is part of a quorum keeps its replica during a transfer, which it may refuse. Its
 * slices are only *references*, for which it duplicates the entries of that replica.
 *
 * The receiver of a handover needs a replica before it commits anything. The sender therefore
 * *keeps* a large inbox as a stage of its own, and becomes the first holder without a transfer. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_INBOX_COPY_H
#define WEFT_MESH_DURABLE_REPLICAS_INBOX_COPY_H

#include "mesh/durable/named_state.h"

struct inbox_copies {
    struct list running; /* the oldest first */
};

/* Returns whether little enough is left to send the whole session now. Otherwise starts or
 * continues a copy, and the caller asks again. */
bool inbox_copy_prepare(struct durable *durable, struct named *named, struct durable_peer *peer);

/* Does the same for the stage that this node keeps when it hands the session to the peer. */
bool inbox_copy_prepare_kept(struct durable *durable, struct named *named,
                             struct durable_peer *peer);

/* Returns whether a copy to that member has begun. */
bool inbox_copy_exists(const struct named *named, const struct durable_peer *peer);

/* Like state_codec_write for a member's stream, but uses and ends what was prepared. */
void inbox_copy_write(struct durable *durable, struct named *named, struct op_writer *writer,
                      const struct state_cursor *since, uint8_t rank,
                      enum durable_transfer transfer);

/* Records that the sender of a handover has kept the replica's present entries as that stage. */
void inbox_copy_note_kept(struct durable *durable, struct named *named, uint64_t stage);

/* Returns the member that has done so, or NULL. */
struct durable_peer *inbox_copy_keeper(const struct durable *durable, const struct named *named);

/* Advances the copies, the oldest first, and ends those that are of no use any more. */
void inbox_copy_update(struct durable *durable);

void inbox_copy_clear(struct durable *durable);

#endif
