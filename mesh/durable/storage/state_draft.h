/* state_draft.h - writes a session with many new entries to a file or a backup, in slices.
 *
 * Each slice writes only messages, and keeps the rows that refer to them. One STATE follows when
 * the slices have reached the end of the inbox, and describes the session as it is then. A file
 * that ends earlier still has the previous state, for every release that reads it.
 * Memory: DURABLE_ENTRY_BYTES per entry, from the writer's. */
#ifndef WEFT_MESH_DURABLE_STORAGE_STATE_DRAFT_H
#define WEFT_MESH_DURABLE_STORAGE_STATE_DRAFT_H

#include "mesh/durable/named_state.h"

/* A STATE for a file whose entries are being collected. Zeroed: none. */
struct state_draft {
    struct inbox_walk walk;
    struct op_writer rows;
    uint64_t since, forgets; /* of the cursor and of the writer, when it began */
    uint64_t seen;           /* the end of the inbox at the last slice */
};

/* Writes the changes since the cursor, and returns true, if they are few or the draft is complete.
 * Otherwise it fills the writer to MESH_PERSIST_PART_BYTES, and the caller repeats the call for
 * its next block. Another session, another cursor or a FORGET make the draft start over. */
bool state_draft_write(struct durable *durable, struct state_draft *draft, struct named *named,
                       struct op_writer *writer, const struct state_cursor *since, uint8_t rank);

void state_draft_clear(struct state_draft *draft);

#endif
