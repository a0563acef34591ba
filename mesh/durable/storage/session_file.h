/* session_file.h - the blocks of the sessions file: the sessions that this node hosts or
 * replicates, as two streams of operations. One has the net changes of each round. The other has
 * whole sessions, for a file that replaces an older one; both go into that file meanwhile.
 *
 * A restored session is a replica without a source, so orphan_review.h decides on its use. See
 * mesh_persist_changes for the functions. */
#ifndef WEFT_MESH_DURABLE_STORAGE_SESSION_FILE_H
#define WEFT_MESH_DURABLE_STORAGE_SESSION_FILE_H

#include "mesh/durable/durable.h"

size_t session_file_changes(struct durable *durable, uint8_t *block);
size_t session_file_all(struct durable *durable, uint8_t *block, uint32_t *cursor);
bool session_file_restore(struct durable *durable, struct span block);

/* Ends the restoration, if there was one: its sessions become orphans. */
void session_file_restored(struct durable *durable);

/* Takes back the downtime that a wall clock added by being ahead of all members' at the start.
 * Otherwise, queued messages would expire early. Call it once, before any session is adopted. */
void session_file_correct_downtime(struct durable *durable);

#endif
