/* shared_merge.h - merges two concurrent shared documents line by line.
 *
 * The documents' common ancestor is not stored. Instead, their change logs show which of them has
 * changed a line since they diverged.
 *
 * A forced merge ends a conflict that has grown too large to keep. Where both documents have
 * changed a line, one with only a name wins, so that bans hold. Otherwise the higher version's
 * line wins.
 * Memory: temporary MEMORY_QUEUES; the result is as from shared_documents_copy. */
#ifndef WEFT_MESH_SHARED_CONFIG_SHARED_MERGE_H
#define WEFT_MESH_SHARED_CONFIG_SHARED_MERGE_H

#include "mesh/node/context.h"
#include "mesh/shared_config/shared_documents.h"

/* Returns a document that replaces two current ones which have changed different lines. Its version
 * is the same on every node. Returns NULL if there are no such two, if the result would exceed a
 * limit, or without memory. O(bytes x pairs of documents).
 *
 * Conflicting documents are merged by force if one would otherwise soon be lost. Where both have
 * changed a line, one with only a name (a ban) then wins, and otherwise the higher version's. */
struct shared_held *shared_merge_next(struct context *context,
                                      const struct shared_documents *documents, bool *is_forced);

#endif
