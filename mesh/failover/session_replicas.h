/* session_replicas.h - stores replicas of other nodes' sessions for failover. They are placed by
 * rendezvous hashing of the session's bucket, so all nodes find them without a query.
 * Memory: MEMORY_REPLICAS (memory.copies), about 500 bytes per session. Beyond it none is added. */
#ifndef WEFT_MESH_FAILOVER_SESSION_REPLICAS_H
#define WEFT_MESH_FAILOVER_SESSION_REPLICAS_H

#include "mesh/failover/failover.h"
#include "mesh/failover/session_draft.h"
#include "mesh/filter/filter.h"
#include "proto/session_record.h"

enum {
    REPLICAS_MAX = 3, /* the upper limit of copies.number */
    /* Two more members are queried than there are replicas, in case two have joined since. */
    REPLICAS_JOINED_MAX = 2,
    REPLICAS_QUERIED_MAX = REPLICAS_MAX + REPLICAS_JOINED_MAX,
    /* Those that any node may query. */
    REPLICAS_RANKED_MAX = REPLICAS_QUERIED_MAX + 1,
};

static inline uint8_t session_replicas_bucket(struct session_id session)
{
    return (uint8_t)(session.serial % RECORD_BUCKETS);
}

/* Fills in up to `limit` live members, other than `except`, that rank first for the bucket. Returns
 * their number. O(members). */
uint32_t session_replicas_rank(const struct failover *failover, uint8_t bucket, uint64_t except,
                               uint64_t instances[], uint32_t limit);

struct session_replicas;

struct session_replicas *session_replicas_new(struct context *context, struct failover *failover);
void session_replicas_destroy(struct session_replicas **replicas);

/* Handles COPY. */
enum error session_replicas_from_node(struct failover *failover, const struct node *node,
                                      const struct message *message);

/* Records which of the replicas' senders are lost, and asks those that return for new replicas. */
void session_replicas_members_changed(struct failover *failover);

/* Returns a session's replica, one group, and its age as in struct record_answer. Empty if there is
 * none, it may be stale, or the session has ended. Valid until the next COPY. O(1). */
struct span session_replicas_find(const struct failover *failover, struct session_id session,
                                  uint64_t *age_ms);

/* Keeps the record of a local session that a drain is about to close. Its client resumes elsewhere
 * at once, and that node asks this one for as long as it is a member. */
void session_replicas_keep_own(struct failover *failover, const struct session *session);

/* Iterates over these records while no other node has claimed them; *cursor starts at 0. Returns
 * false at the end. O(replicas) in total. */
bool session_replicas_next_own(const struct failover *failover, uint32_t *cursor,
                               struct session_record *record, uint64_t *age_ms);

/* Returns the handover of such a record; NULL: there is no such record. */
struct session_handover *session_replicas_handover(const struct failover *failover,
                                                   struct session_id session);

/* Drops the replica of a session that has ended here; its previous node may have sent one. */
void session_replicas_end(struct failover *failover, struct session_id session);

/* Implements failover_match_stranded for the replicas whose node is lost. */
void session_replicas_match_stranded(struct failover *failover, struct stranded_command *command);

/* Changes a draft. Returns false if the session cannot take the change. */
typedef bool session_edit_fn(struct session_draft *draft, const void *change);

/* Stores a change on a replica that session_replicas_match_stranded has listed, and returns the
 * replica's new size. Otherwise returns 0, keeps the replica as it is, and adds to *gaps why the
 * command may have missed the session. */
size_t session_replicas_edit(struct failover *failover, struct session_id session,
                             session_edit_fn *edit, const void *change, uint8_t *gaps);

void session_replicas_check(const struct failover *failover);

#endif
