/* named.h - the table of named sessions and replicas, and the record of their changes. */
#ifndef WEFT_MESH_DURABLE_NAMED_H
#define WEFT_MESH_DURABLE_NAMED_H

#include "mesh/durable/durable_state.h"

/* Sets up the table. Returns false without memory; it must be cleared even then. */
bool named_init_table(struct durable *durable, uint64_t salt);

/* Frees the table, after every session and replica was destroyed. */
void named_clear_table(struct durable *durable);

/* Adds an empty replica of a source's session; source NULL: the file's. NULL without memory. */
struct named *named_new_replica(struct durable *durable, struct durable_peer *source,
                                uint64_t source_handle);

/* Adds a session that this node hosts. Returns NULL without memory. */
struct named *named_new_hosted(struct durable *durable, struct session *session,
                               const struct name_key *key);

/* Turns a replica into the hosted session, which takes its inbox. Returns false, and changes
 * nothing, without memory. */
bool named_promote(struct durable *durable, struct named *named, struct session *session);

/* Frees either kind, and drops it from the file. A hosted session has no holders any more. */
void named_destroy(struct durable *durable, struct named *named);

/* Records the name of a new replica, by which it is found from then on. */
void named_set_key(struct durable *durable, struct named *named, const struct name_key *key);

/* Replaces a span that a replica owns by a copy of these bytes. */
void named_keep(struct durable *durable, struct span *kept, struct span bytes);

struct named *named_find_replica(const struct durable *durable, const struct durable_peer *source,
                                 uint64_t source_handle);
struct named *named_find_handle(const struct durable *durable, uint64_t handle); /* hosted */
struct named *named_find_key(const struct durable *durable, const struct name_key *key);
struct named *named_first_replica(const struct durable *durable, const struct name_key *key);
struct named *named_find_orphan(const struct durable *durable, const struct name_key *key);
struct named_login *named_find_login(const struct durable *durable, const struct name_key *key);

/* Records that an orphan is being sent to a host, so that the answer finds it by its handle.
 * Returns false without memory. */
bool named_note_offer(struct durable *durable, struct named *named);
struct named *named_find_offered(const struct durable *durable, uint64_t handle);

static inline struct recipient *named_recipient(const struct durable *durable,
                                                const struct named *named)
{
    return durable->emitter->recipients.by_slot[named->session->slot];
}

static inline struct inbox *named_inbox(const struct durable *durable, struct named *named)
{
    return named->session == NULL ? &named->replica.inbox : &named_recipient(durable, named)->inbox;
}

static inline uint32_t named_bucket(const struct named *named)
{
    return (uint32_t)(named->id.serial % RECORD_BUCKETS);
}

/* Returns whether nothing may commit, because other nodes may have adopted this one's sessions,
 * or because replicas are missing. */
static inline bool named_commit_is_blocked(const struct durable *durable)
{
    bool may_be_cut_off = durable->sync.phase == SYNC_PROBING || durable->sync.lacks_members ||
                          durable->sync.lacks_answers;
    return may_be_cut_off || durable->table.wake_scan.is_running || durable->quorum.is_repairing ||
           durable->node.stage == DURABLE_LEFT;
}

/* Returns whether a replica's source has restarted its stream, and may have changed it since. */
static inline bool named_is_stale(const struct replica_part *replica)
{
    return replica->source != NULL && replica->stream != replica->source->in.stream;
}

/* Returns whether the holder has acknowledged the whole session in its present stream. */
static inline bool named_has_copy(const struct durable *durable, const struct holder *holder)
{
    return holder->ticket != 0 && holder->ticket >= holder->peer->out.first_ticket &&
           holder->ticket <= durable->emitter->gate.committed;
}

/* Visits the next slice of a running scan, and requests a tick if more remains. The visitor may
 * destroy the session. */
void named_continue_scan(struct durable *durable, struct named_scan *scan,
                         void (*visit)(struct durable *durable, struct named *named));

/* Records a change of a hosted session. Unless it is lazy, the recipient's ticket covers it. */
void named_changed(struct durable *durable, struct named *named, unsigned change);

/* Makes the holders and the file get the whole session again, after its inbox was replaced. */
void named_rewrite(struct durable *durable, struct named *named);

/* Attach a walk to a session, and detach it if it still is attached. */
void named_begin_walk(struct named *named, struct inbox_walk *walk);
void named_end_walk(struct inbox_walk *walk);

/* Makes the file get the whole session again, and all walks start over. */
void named_restart_walks(struct named *named);

/* Starts replicating and persisting a hosted session. */
void named_store(struct durable *durable, struct named *named);

/* Records that a lost or silent node has a copy of a hosted session, which may therefore diverge.
 * Replicas and files are then merged instead of dropped (orphan_review.h). Only one node is kept,
 * and a lost one is not replaced. */
void named_note_absent_copy(const struct durable *durable, struct named *named, uint64_t instance);

/* Forgets that node if it has left the cluster. */
void named_review_absent_copy(struct durable *durable, struct named *named);

/* Returns whether the session's next connection must release positions (merge.h), on any node. */
bool named_must_release(const struct durable *durable, const struct named *named);

/* Returns the present value of a hosted session's `name.retry_origins`, or without needs_all at
 * most one of its bits. O(its level 2 keys). */
uint64_t named_retry_origins(const struct durable *durable, const struct named *named,
                             bool needs_all);

/* Records whether another node has the name of a hosted session too, and since when. */
void named_note_contest(struct durable *durable, struct named *named, bool is_contested);

/* Records that a hosted session no longer waits for its expiry to be confirmed. */
void named_clear_overdue(struct durable *durable, struct named *named);

void named_mark_unsaved(struct durable *durable, struct named *named);
void named_drop_from_file(struct durable *durable, struct named *named);

/* Records whether an unhosted orphan waits only because it does not fit. */
void named_set_overflow(struct durable *durable, struct named *named, bool is_overflow);

/* Moves a replica to a state of replica_state.h, except that a hint queue never becomes an orphan.
 *   seen_at  the node that has superseded it; 0 in the other states */
void named_set_replica_state(struct durable *durable, struct named *named, enum replica_life state,
                             uint64_t seen_at);

/* Updates sessions_unreplicated after a change of a hosted session's holders. */
void named_update_gauge(struct durable *durable, struct named *named);

/* Wakes all hosted sessions, in slices. Nothing commits until the last one, because any session may
 * turn out to have lost its name. */
void named_wake_all(struct durable *durable);
void named_continue_waking(struct durable *durable);

/* Moves an orphan that is being reviewed to the end of the list. */
void named_requeue_orphan(struct durable *durable, struct named *named);

/* Moves an orphan for which a client waits to the front of the running review. */
void named_expedite_orphan(struct durable *durable, const struct name_key *key);

/* Make the next durable_update advance a hosted session, or the login of a name. */
void named_wake(struct durable *durable, struct named *named);
void named_wake_login(struct durable *durable, const struct name_key *key);

/* Removes and returns the first session that was woken, or returns NULL. */
static inline struct named *named_pop_awake(struct durable *durable)
{
    struct named *named = EMIT_ITEM(durable->table.awake.first, named, host.in_awake);
    if (named != NULL)
        list_remove(&durable->table.awake, &named->host.in_awake);
    return named;
}

#endif
