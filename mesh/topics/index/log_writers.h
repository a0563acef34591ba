/* log_writers.h - the table of known topic logs, one for each node.
 * Memory: one record per node, MEMORY_DIRECTORY. */
#ifndef WEFT_MESH_TOPICS_INDEX_LOG_WRITERS_H
#define WEFT_MESH_TOPICS_INDEX_LOG_WRITERS_H

#include "mesh/topics/internal.h"

static inline struct log_writer *log_writers_of(const struct replica *replica)
{
    return (struct log_writer *)(uintptr_t)replica;
}

/* Returns whether a peer is alive and has begun to sequence. */
static inline bool log_writers_is_serving(const struct log_writer *peer)
{
    return peer->is_live && peer->replica.have > 0;
}

static inline bool log_writers_is_file(const struct topics *topics,
                                       const struct log_writer *log_writer)
{
    return log_writer->is_file || log_writer->instance == topics->persist.writer;
}

/* Records that an entry or a receipt is listed at that position; see full_snapshot.c. */
static inline void log_writers_note_insertion(struct log_writer *log_writer, uint64_t position)
{
    if (position <= log_writer->snapshot.sent)
        log_writer->snapshot.is_backfilled = true;
}

/* Returns whether the log is a provisional file that predates a forgotten removal. */
static inline bool log_writers_is_outdated(const struct log_head *head, uint64_t forgotten)
{
    return head->file_term != 0 && head->file_term < forgotten;
}

/* Returns whether a reported log is empty, or outdated although its reporter does not know yet. */
bool log_writers_is_needless(const struct topics *topics, const struct log_head *head);

/* Finds or creates the writer of a log that a peer has reported. Returns NULL without memory. */
struct log_writer *log_writers_learn(struct topics *topics, const struct log_head *head);

/* Returns whether entries may date from a time when this node was apart from their writer. */
bool log_writers_is_catching_up(const struct topics *topics, const struct log_writer *log_writer,
                                bool is_pulled);

/* Returns the log writer of an instance, including this node's own, or NULL. O(1). */
struct log_writer *log_writers_find(struct topics *topics, uint64_t instance);

/* The same, but creates a missing one as not live. Returns NULL without memory. */
struct log_writer *log_writers_get(struct topics *topics, uint64_t instance);

/* Iterates over the log writers of other nodes, from *number == 0 until it returns NULL. */
struct log_writer *log_writers_next(const struct topics *topics, uint32_t *number);

/* Frees dead writers that have no current entries or receipts, are not needed by a collection or a
 * pending write, and have left permanently or been lost for ten minutes. */
void log_writers_prune(struct topics *topics);

/* Ends the provisional state of files (store/persist.h). Returns whether there were any. */
bool log_writers_confirm_files(struct topics *topics);

/* Records that this node has forgotten a removal. It has applied that removal to its files, so a
 * serving node confirms them, lest it discard them when a peer reports the same term. */
void log_writers_forget_removal(struct topics *topics, uint64_t term);

/* Like log_writers_heads, for LOG_GATHER. It omits the empty logs of nodes that will not return,
 * because they may be freed before a peer has pulled them. */
uint32_t log_writers_lasting_heads(struct topics *topics, struct log_head **heads);

/* Collects the heads for LOG_COLLECTED in the scratch arena, this node's first. Returns how many
 * there are; 0 without memory. */
uint32_t log_writers_heads(struct topics *topics, struct log_head **heads);

/* The same for a full snapshot, with the empty logs that its pull names. The receiver may be
 * waiting for one of them, which had entries when it was reported, or has them at another peer. */
uint32_t log_writers_snapshot_heads(struct topics *topics, struct log_head **heads);

void log_writers_clear(struct topics *topics);

/* Returns whether the successors of a dead writer have stopped copying its entries. */
bool log_writers_is_abandoned(const struct topics *topics, const struct log_writer *dead);

#endif
