/* replica.h - follows another node's log: detects gaps, pulls what is missing, and decides whether
 * incoming entries may be applied.
 *
 *     replica_check_entries, replica_check_chunk return
 *       REPLICA_APPLY   the module applies them and calls replica_applied or replica_chunk_applied,
 *                       or replica_not_applied to have them pulled again
 *       REPLICA_IGNORE  duplicate, late or early; anything missing is being pulled
 *       REPLICA_REFUSE  a protocol violation
 *
 * Memory: embedded in the module's record of the writer; must not move while followed. */
#ifndef WEFT_MESH_REPLICATION_REPLICA_H
#define WEFT_MESH_REPLICATION_REPLICA_H

#include "mesh/node/retry.h"
#include "mesh/replication/log.h"

/* Transitions:
 *     UNFOLLOWED -> PULLING        the writer is alive, or a dead writer's log is needed
 *     CURRENT -> WAITING           a newer head is known; its push may be in transit
 *     CURRENT, WAITING -> PULLING  a push reveals a gap, the link comes up, or `retry` fires
 *     PULLING -> WAITING           the response did not help, or no peer is available
 *     PULLING, WAITING -> CURRENT  nothing is missing
 *     any -> UNFOLLOWED            the writer is dead */
enum replica_state {
    REPLICA_UNFOLLOWED, /* applied entries stay; nothing is pulled */
    REPLICA_PULLING,    /* a response is awaited until `retry` */
    REPLICA_WAITING,    /* pulls at `retry` if anything is still missing */
    REPLICA_CURRENT,
};

struct replica {
    uint64_t writer;
    uint64_t have;       /* all versions up to this one are applied */
    uint64_t known_head; /* the newest version known to exist; not below `have` */
    uint64_t witness;    /* a peer that has more of it than this node; 0: none */
    enum replica_state state;
    bool is_complete;                 /* was received once up to the head that was known first */
    bool writer_can_reply;            /* the writer's link to this node was up, so it can reply */
    struct list_node link;            /* PULLING: in the list log->pulling */
    uint64_t source, correlation;     /* peer and correlation of the last pull */
    uint64_t pulled_ns, pulled_after; /* when it was sent, and its `have` */
    uint32_t timeouts;                /* pulls in a row that had no answer */
    bool is_repeated;    /* an earlier pull has the same correlation, and may yet be answered */
    bool has_suspended;  /* the writer's pushes, since the last pull */
    uint64_t behind_ns;  /* when it last was CURRENT, or was first followed */
    uint32_t write_rate; /* as the writer has last reported it */
    uint64_t write_rate_ns;
    bool has_orphans;       /* as the writer has last reported it */
    struct rate pushed;     /* its writes, for the statistics while it reports no rate */
    uint32_t attempts;      /* pulls in a row that brought nothing */
    bool in_snapshot;       /* the last chunk of a snapshot has not come yet */
    uint64_t snapshot_head; /* the lowest head that came with a chunk */
    uint64_t replay_after;  /* the lowest of those that may have missed an entry */
    struct span cursor;     /* the last key so far, in the module's memory */
    struct deadline retry;
    struct retry pace;         /* postpones `retry` under overload */
    const struct ring *recent; /* the newest entries, to serve other nodes; may be NULL */
    uint32_t number;           /* in struct replica_set */
};

enum replica_verdict { REPLICA_APPLY, REPLICA_IGNORE, REPLICA_REFUSE };

void replica_init(struct replica *replica, struct log *log, uint64_t writer);

/* Starts following a live writer. */
void replica_follow(struct replica *replica, struct log *log);

/* Follows a dead writer, whose log `peer` has up to `head`, until replica_unfollow. */
void replica_follow_dead(struct replica *replica, struct log *log, uint64_t peer, uint64_t head);

/* Stops following a dead writer. Applied entries stay. */
void replica_unfollow(struct replica *replica, struct log *log);

/* Compares heads with the writer, because the forward link to it came up. */
void replica_link_up(struct replica *replica, struct log *log);

/* Records a head announced by the writer. The entries are pulled unless their push arrives soon. */
void replica_head_announced(struct replica *replica, struct log *log, uint64_t head);

/* Records that a peer has the log up to `head`. */
void replica_witnessed(struct replica *replica, struct log *log, uint64_t peer, uint64_t head);

/* Redirects a pull whose source has died. */
void replica_peer_lost(struct replica *replica, struct log *log, uint64_t peer);

/* Pulls again if necessary. */
void replica_retry(struct replica *replica, struct log *log);

/* Checks LOG_ENTRIES. `replica` is NULL if the writer is this node or no live member. On
 * REPLICA_APPLY, *skip is the number of leading entries that are already applied. */
enum replica_verdict replica_check_entries(struct replica *replica, struct log *log, uint64_t peer,
                                           uint64_t correlation, const struct log_entries *entries,
                                           size_t body_bytes, uint64_t *skip);

/* Checks LOG_SNAPSHOT. On REPLICA_APPLY, the chunk begins a new snapshot unless `in_snapshot`. */
enum replica_verdict replica_check_chunk(struct replica *replica, struct log *log, uint64_t peer,
                                         uint64_t correlation, const struct log_snapshot *snapshot,
                                         size_t body_bytes);

/* Advances `have` after the checked entries were applied. */
void replica_applied(struct replica *replica, struct log *log, const struct log_entries *entries);

/* Records a stored chunk; after the last one, the module must have replaced its old state. `cursor`
 * is the chunk's last key, in the module's memory, and is sent with the next pull. With is_final,
 * the later chunks bring all that the writer has changed since this one. */
void replica_chunk_applied(struct replica *replica, struct log *log,
                           const struct log_snapshot *snapshot, struct span cursor, bool is_final);

/* Continues with a snapshot from the cursor on, because the next entry cannot be applied alone. */
void replica_pull_snapshot(struct replica *replica, struct log *log, struct span cursor);

/* Raises `have` after the module has obtained the log up to `head` in another way. */
void replica_skip_to(struct replica *replica, struct log *log, uint64_t head);

/* Declines a checked chunk. The snapshot continues from another source. */
void replica_decline(struct replica *replica, struct log *log);

/* Returns the bytes per second that a followed writer has recently reported, or 0. */
uint32_t replica_write_rate(const struct replica *replica, const struct log *log);

/* Reports that the checked data was malformed or did not fit in memory. A snapshot restarts. */
void replica_not_applied(struct replica *replica, struct log *log);

#endif
