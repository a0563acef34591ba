/* log_chunk.h - encodes and merges the current entries and receipts in a range of one topic log.
 * Both cover the same positions, so a node that has a log up to a position also has its receipts.
 * The entries of a chunk leave no receipt themselves. */
#ifndef WEFT_MESH_TOPICS_LOG_CHUNK_H
#define WEFT_MESH_TOPICS_LOG_CHUNK_H

#include "mesh/topics/internal.h"

/* A place in the two lists of a log. */
struct chunk_cursor {
    struct topic *topic;
    struct receipt *receipt;
};

/* Valid until the next merge. */
struct log_chunk {
    struct log_writer *log; /* NULL: the chunk stays empty */
    uint64_t after;         /* the position that it follows */
    struct chunk_cursor begin, end;
    uint64_t receiver;              /* see sent_prefixes.h */
    uint64_t last;                  /* its highest position; 0: it is empty */
    uint32_t bytes, receipts_bytes; /* in total, and of the receipts at its end */
    bool omits_copies;              /* the peer probably has the values that the log has adopted */
};

/* Plans the answer to a peer's pull, as one chunk of each log. The caller has set their `log` and
 * `after`. Returns false if the link cannot take an answer. *is_last: no log has anything more. */
bool log_chunk_plan(struct topics *topics, uint64_t peer, const struct log_pull *pull,
                    struct log_chunk *chunks, uint32_t count, bool *is_last);

/* Appends the chunk. The writer must have space for it. */
void log_chunk_encode(struct topics *topics, const struct log_chunk *chunk, struct writer *writer);

/* Returns whether both parts are well-formed, and their positions ascend from `after` on. */
bool log_chunk_is_valid(struct span entries, struct span receipts, uint64_t after);

/* Merges a valid chunk, and sets *last to the position up to which it got. Fails without memory,
 * or with ERROR_NO_SUCH_TOPIC if the chunk omits all or part of a value that this node lacks. The
 * next pull then gets that value whole. */
enum error log_chunk_merge(struct topics *topics, struct log_writer *log_writer,
                           struct span entries, struct span receipts, uint64_t *last);

#endif
