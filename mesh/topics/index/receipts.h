/* receipts.h - the results of recent identified writes, by (producer, seq). Every node records a
 * receipt for each such log entry, so that any successor of the sequencer recognizes a retry.
 *
 * A receipt is dropped when its producer reports the write as settled, after RECEIPT_TTL_MS, or at
 * a limit. The horizon is the time since which no other receipt can be missing here.
 *
 * The topics file has receipts too, because it can bring back a write that no running node knows.
 * Such a *restored* receipt proves that the write was executed, but not that the cluster has kept
 * it. It is replaced by the original, if a peer still has that.
 * Memory: about 200 bytes per receipt, in MEMORY_DIRECTORY. */
#ifndef WEFT_MESH_TOPICS_INDEX_RECEIPTS_H
#define WEFT_MESH_TOPICS_INDEX_RECEIPTS_H

#include "mesh/topics/internal.h"

enum {
    RECEIPTS_MAX = 262144,     /* of producers' writes: 16 nodes with all their operations in use */
    RECEIPT_KEYS_MAX = 100000, /* of writes with an idempotency key */
    RECEIPT_TTL_MS = 10 * 60 * 1000,
};

struct receipt {
    struct producer *producer;
    uint64_t seq;
    uint64_t path_hash;
    struct topic_version version;
    uint64_t number;
    uint64_t at_ms;                /* when it was recorded, on the clock of receipts.c */
    struct log_writer *log_writer; /* NULL: the write logged nothing, and no peer knows it */
    uint64_t position;
    struct list_node by_age, of_producer, in_log;
    uint32_t slot;
    uint16_t code; /* enum error */
};

static inline bool receipts_is_restored(const struct receipt *receipt)
{
    return receipt->path_hash == 0;
}

void receipts_init(struct topics *topics);
void receipts_clear(struct topics *topics);

/* Records a write of that log, or a result that is in no log (NULL), and drops the producer's
 * settled receipts. Without memory, it moves the horizon instead. */
void receipts_add(struct topics *topics, struct log_writer *log_writer,
                  const struct topic_receipt *fields, enum error code);

/* Returns the receipt of a write, or NULL. O(1). */
const struct receipt *receipts_find(const struct topics *topics, struct session_id producer,
                                    uint64_t seq);

/* Returns whether the producer has any receipt. */
bool receipts_have_producer(const struct topics *topics, struct session_id producer);

/* Returns whether the producer is known to have stopped waiting for that write. */
bool receipts_is_settled(const struct topics *topics, struct session_id producer, uint64_t seq);

/* Returns whether the producer's recent receipts include a later write to that path. */
bool receipts_have_later(const struct topics *topics, struct session_id producer, uint64_t seq,
                         uint64_t path_hash);

/* Drops expired receipts. Called between inputs. */
void receipts_expire(struct topics *topics);

/* Iterate over a log's receipts by position, for a snapshot. NULL: the end. */
struct receipt *receipts_first_above(const struct log_writer *log_writer, uint64_t position);
struct receipt *receipts_next_in_log(const struct receipt *receipt);
struct topic_receipt receipts_fields_of(const struct topics *topics, const struct receipt *receipt);

/* Returns the next receipt that the topics file may lack, and marks it as persisted. Returns NULL
 * if none of them is at least that old. */
const struct receipt *receipts_take_unpersisted(struct topics *topics, uint64_t age_ms);

/* Returns for how long all receipts of the cluster are here; at most RECEIPT_TTL_MS. */
uint64_t receipts_complete_ms(const struct topics *topics);

/* The same for the logs that this node has, however recently it started. */
uint64_t receipts_gapless_ms(const struct topics *topics);

/* Records that receipts from `age_ms` ago or earlier may be missing. */
void receipts_note_gap(struct topics *topics, uint64_t age_ms);

/* Adopts a member's receipts_complete_ms, once this node has all logs that the member knows.
 * 0: this node has joined, and receives every write from now on. */
void receipts_inherit(struct topics *topics, uint64_t complete_ms);

void receipts_check(const struct topics *topics);

#endif
