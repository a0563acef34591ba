/* session_snapshot.h - serializes a session into the record that another node needs to host it.
 * Memory: a record is built in scratch memory, or points into its message. */
#ifndef WEFT_MESH_FAILOVER_SESSION_SNAPSHOT_H
#define WEFT_MESH_FAILOVER_SESSION_SNAPSHOT_H

#include "mesh/failover/failover.h"
#include "mesh/failover/session_draft.h"
#include "mesh/filter/filter.h"
#include "proto/session_record.h"

/* Writes the record of an open session as one group. Empty: no memory. O(its properties and
 * selectors). */
struct span session_snapshot_write(struct failover *failover, const struct session *session);

/* Does the same, for the session's later host to merge: see session_snapshot_merge_edits. */
struct span session_snapshot_write_edits(struct failover *failover, const struct session *session);

/* Writes a draft as one group, with one more edit. Empty: no memory, or it is too large. */
struct span session_snapshot_write_draft(const struct session_draft *draft);

/* Decodes the next record of `groups`; *group is its encoding. False: the end, or *error is set. */
bool session_snapshot_next(struct span *groups, struct session_record *record, struct span *group,
                           enum error *error);

/* Compares two records of one session: above 0 if the first one is newer. */
int session_snapshot_compare(const struct session_record *a, const struct session_record *b);

/* Returns whether the token and the key are those of the session. */
bool session_snapshot_is_of(const struct session_record *record, struct span token_hash,
                            uint64_t key_owner);

/* Returns whether the session has expired, or its credential or principal was revoked. */
bool session_snapshot_is_expired(const struct context *context,
                                 const struct session_record *record);

/* Returns whether a failover from this record would undo the command, which matches it. */
bool session_snapshot_is_revoked(const struct session_record *record,
                                 const struct stranded_command *command);

/* Returns whether the session matches the command's filter and scope. Without the budget or the
 * memory to decide, returns true and leaves the budget spent. */
bool session_snapshot_matches(struct failover *failover, const struct session_record *record,
                              struct stranded_command *command);

/* Subscribes an open session to the record's selectors that it lacks. One beyond a limit is
 * skipped, and its client subscribes again. */
void session_snapshot_subscribe(struct failover *failover, struct session *session,
                                const struct session_record *record);

/* Takes over only what controllers have subscribed and unsubscribed. That is all that a late record
 * may change, because the client repeats its own subscriptions here, and may have ended one. */
void session_snapshot_merge_pushed(struct topics *topics, struct session *session,
                                   const struct session_record *record);

/* Takes over what controllers have changed on a replica of a local session, or on its former host,
 * while this node was unreachable. */
void session_snapshot_merge_edits(struct failover *failover, const struct session_record *record);

#endif
