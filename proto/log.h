/* log.h - messages that replicate each node's log to the other nodes.
 * Memory: spans point into the frame or at the caller's bytes. */
#ifndef WEFT_PROTO_LOG_H
#define WEFT_PROTO_LOG_H

#include "proto/schema.h"

enum log_stream { LOG_OWNERSHIP = 1, LOG_TOPICS = 2 };

enum { LOG_CURSOR_BYTES_MAX = 2048 };

/* KIND_LOG_ENTRIES: a range of the writer's log. Body: the entries, in the stream's encoding
 * (proto/directory_entry.h, proto/topic_entry.h). Without entries, last is first - 1, and the
 * message only reports the head. Pushes have correlation 0; the answer to a pull has the pull's. */
struct log_entries {
    uint64_t writer;      /* instance whose log it is: the sender, or a node that it replicates */
    uint8_t stream;       /* enum log_stream */
    uint64_t first, last; /* versions of the body's first and last entry */
    uint64_t head;        /* the log's newest version that the sender knows; >= last */
};

/* KIND_LOG_PULL requests what follows `have`. It gets one answer: entries, or one chunk of a
 * snapshot. The sender repeats until it has caught up, so it sets the pace and can switch peers at
 * any point. */
struct log_pull {
    uint64_t writer; /* instance whose log is requested */
    uint8_t stream;  /* enum log_stream */
    uint64_t have;   /* the sender has the log up to this version; 0: nothing */
    /* in a snapshot, where to continue. Ownership: the last entry received, as encoded. Topics: its
     * `position`, u64 */
    struct span cursor;
    uint8_t reads; /* topics, since 0.4.0: as in struct log_collect; the sender accepts receipts */
};

/* KIND_LOG_SNAPSHOT: one chunk of the state, with the pull's correlation. Body: entries in
 * ascending key order, all above the pull's cursor. After the last chunk, the receiver replaces its
 * replica and pulls the entries above the lowest head of any chunk. */
struct log_snapshot {
    uint64_t writer; /* instance whose log it is */
    uint8_t stream;  /* enum log_stream */
    uint64_t head;   /* version of the state that this chunk is from */
    bool is_last;    /* no chunk follows */
    /* topics: the body ends with this many bytes of topic_receipt groups, in the same range of
     * positions as the entries */
    uint32_t receipts_bytes;
    uint64_t horizon_ms; /* topics: no receipt younger than this is missing */
};

/* KIND_LOG_HEADS: how much of each live writer's log the sender has. Body: groups of log_head, or
 * empty to send only the hash. A receiver with a different hash answers with its own list. */
struct log_heads {
    uint8_t stream; /* enum log_stream */
    uint64_t hash;  /* of the sender's heads of all live writers, itself included */
};

/* KIND_LOG_COLLECT: the sender is about to take over other writers' topics, and asks how much of
 * every log the receiver has, including those of dead writers. The receiver ignores it until it has
 * the sender's log up to `head`, and the sender retries.
 * KIND_LOG_COLLECTED answers. Body: groups of log_head for all known writers, itself first. */
struct log_collect {
    uint8_t stream; /* enum log_stream */
    uint64_t head;  /* newest version of the sender's own log */
    /* the sender's limits on topic memory and count; the mesh uses the lowest; 0: not reported */
    uint64_t bytes_max, entries_max;
    uint64_t forgotten; /* highest term of a tombstone that the sender has discarded; 0: none */
    uint64_t term;      /* highest term in the sender's file, until it serves clients; 0: none */
    uint8_t reads;      /* highest enum topic_entry_type that the sender understands; 0: up to 3 */
};

struct log_collected {
    uint8_t stream;                  /* enum log_stream */
    uint64_t bytes_max, entries_max; /* as in struct log_collect */
    uint64_t forgotten;              /* as in struct log_collect */
    uint64_t term;       /* highest term that the sender knows; 0: it does not serve clients yet */
    uint8_t reads;       /* as in struct log_collect */
    uint64_t horizon_ms; /* these logs have all receipts of the cluster younger than this */
    bool has_crashed;    /* the sender does not serve clients yet, and its file is from a crash */
    bool is_provisional; /* the sender may yet meet a cluster that has outlived its files */
};

/* A group: how much of one writer's log the sender has. */
struct log_head {
    uint64_t writer; /* instance whose log it is */
    uint64_t have;   /* the sender has the log up to this version */
    /* LOG_COLLECTED: the log is a file with this highest term, which may be outdated; else 0 */
    uint64_t file_term;
};

extern const struct schema log_entries_schema;
extern const struct schema log_pull_schema;
extern const struct schema log_snapshot_schema;
extern const struct schema log_heads_schema;
extern const struct schema log_collect_schema;
extern const struct schema log_collected_schema;
extern const struct schema log_head_schema;

#endif
