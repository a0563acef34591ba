/* lost_hosts.h - tracks what has become of the durable sessions that a lost node had listed.
 *
 * While one of them is unreachable, the directory keeps that node's shard for sessions.hint_window,
 * so that messages are still addressed to its subscriptions. A node that has less of that shard
 * than a member pulls the rest. One that starts also reads its file
 * (mesh/durable/storage/shard_file.h).
 * Memory: MEMORY_TABLES; a hash map entry per session whose fate is known. */
#ifndef WEFT_MESH_EMIT_RECOVERY_LOST_HOSTS_H
#define WEFT_MESH_EMIT_RECOVERY_LOST_HOSTS_H

#include "mesh/emit/records.h"

/* Sessions that another node has continued: from which epoch, and when this node learned that. */
struct continued_sessions {
    struct hashmap epochs, ticks;
};

/* This module's part of struct emitter. */
struct lost_hosts {
    struct list hosts;
    deadline_fn *review;
    struct continued_sessions continued[2]; /* the newer one first */
    uint64_t continued_ns;                  /* when the older is dropped */
    bool has_accepted;                      /* a message of level 1 or 2, since this node started */
    bool has_names;                         /* some node has listed a durable session since then */
};

/* A session's fate only advances in this order, until its host returns. */
enum session_fate {
    FATE_UNREACHABLE,
    FATE_CONTINUED, /* a live node has hosted it since; if none does now, it has ended */
    FATE_REPLACED,  /* its client uses a new session, which inherits its messages */
    FATE_DISCARDED, /* its client has asked for a fresh session */
};

/* A lost node's shard that must outlast a restart of this node. */
struct kept_shard {
    uint64_t instance;
    uint64_t head;     /* of its log */
    uint64_t until_ms; /* the shared time at which its hint window ends */
    bool may_return;   /* see lost_nodes_may_return */
};

/* A node that was lost or has left, for as long as the directory keeps its shard. */
struct lost_host {
    struct list_node link;
    uint64_t instance;
    struct node node;           /* as it was in peers.h; zeroed if it was never a member here */
    struct session_id stranded; /* where lost_hosts_has_unreachable continues its search */
    uint64_t lost_ns, until_ns; /* its hint window */
    uint64_t until_ms;          /* its end as stored and offered; 0: the shard is not stored */
    uint64_t due_ns;
    struct hashmap fates;                  /* of the sessions that are not unreachable */
    struct session_id cursor;              /* of the scan */
    uint32_t scanned, unreachable, closed; /* closed: unreachable ones that have a tombstone */
    uint32_t missing;       /* unreachable and not closed in the last complete scan, .. */
    bool is_counted;        /* .. if there has been one */
    uint64_t witness, head; /* set by routing_pause.c: a member has its log up to there; 0: none */
    bool is_pulling, is_offered;
    bool is_lasting;  /* adoptions may not cover all its sessions, so joiners need the shard */
    bool is_settled;  /* its shard is no longer needed */
    bool is_expiring; /* the scan is the last one, and logs the end of the window */
    bool is_given_up; /* set by conditions.c: an operator has accepted the loss of its sessions */
};

enum { LOST_HOSTS_POLL_MS = 20 }; /* while a shard or a log is being pulled */

static inline struct lost_host *lost_hosts_at(struct list_node *node)
{
    return EMIT_ITEM(node, lost_host, link);
}

/* `review` is called when a review is due, and must call lost_hosts_review. */
void lost_hosts_init(struct emitter *emitter, deadline_fn *review);
void lost_hosts_clear(struct emitter *emitter);

/* Record that a member is lost or has left, and that a node is a member (again). */
void lost_hosts_add(struct emitter *emitter, uint64_t instance);
void lost_hosts_remove(struct emitter *emitter, uint64_t instance);

struct lost_host *lost_hosts_find(const struct emitter *emitter, uint64_t instance);

/* Begins to track a lost node. Returns NULL without memory; its sessions are then awaited only for
 * their adoption, and get no hints. */
struct lost_host *lost_hosts_track(struct emitter *emitter, uint64_t instance);

/* Returns whether nothing is known to have taken the place of this session of the host. */
bool lost_hosts_is_unreachable(const struct lost_host *host, struct session_id session);

/* Returns whether the host has such a durable session now, which no controller has closed, and
 * its hint window lasts. All calls together visit each of its sessions once. */
bool lost_hosts_has_unreachable(struct emitter *emitter, struct lost_host *host);

/* Keeps the host's shard and scans it from the start, because more of its log has arrived. */
void lost_hosts_rescan(struct emitter *emitter, struct lost_host *host);

/* Advances the pulls and scans that are due, and requests a review at that time or earlier. */
void lost_hosts_review(struct emitter *emitter);
void lost_hosts_review_at(struct emitter *emitter, uint64_t at_ns);

/* Advances to the shard with the next higher instance. Returns false if there is none. */
bool lost_hosts_next_kept(const struct emitter *emitter, struct kept_shard *kept);

/* Adds such a shard to the directory. Returns false if its window has ended, the directory knows
 * that node already, or the entries are malformed or do not fit. */
bool lost_hosts_restore(struct emitter *emitter, const struct kept_shard *kept,
                        struct span entries);

/* Examines a new directory entry of OWNERSHIP_KIND_NAME. Returns a session that it has replaced,
 * or none. */
struct session_id lost_hosts_note_name(struct emitter *emitter, const struct handler *handler);

/* Returns the fate of a session at a location whose host is down. */
enum session_fate lost_hosts_fate(const struct emitter *emitter, struct session_id session,
                                  const struct session_location *at);

/* Returns whether messages are still addressed to a durable session's interest in a lost shard. */
bool lost_hosts_is_awaited(const struct emitter *emitter, const struct interest *interest);

/* Returns whether this node has pulled the shards that members keep, or has given that up. */
bool lost_hosts_are_pulled(const struct emitter *emitter);

/* Records that this node has accepted a message of that level. */
static inline void lost_hosts_note_accepted(struct lost_hosts *lost, uint8_t level)
{
    lost->has_accepted |= level > 0;
}

#endif
