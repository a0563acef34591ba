/* grant_store.h - grant records as entries of the topics log, and their suspension.
 *
 * A record's version is (1, revision, hash), so the ordinary merge keeps the highest revision and
 * any node can write without a sequencer. Records are never removed: a missing record could not
 * supersede an older one in a file or behind a partition.
 *
 * A node that may have missed a revocation suspends grants: its sessions have no values until it
 * has collected the logs of enough members. With `writes.min_members` above 1, that begins when it
 * is cut off. Otherwise it honors its records while it is cut off, and suspends them from when a
 * member warns it with GRANTS_SUSPEND until it has collected from such a member.
 * Memory: MEMORY_TOPICS. Spans point into the tree and are valid until the next merge. */
#ifndef WEFT_MESH_TOPICS_STORE_GRANT_STORE_H
#define WEFT_MESH_TOPICS_STORE_GRANT_STORE_H

#include "mesh/sessions/session_grants.h"
#include "proto/topic_entry.h"

struct log_writer;
struct topics;
struct topic;

enum { GRANT_RECORDS_MAX = 2 * 1024 * 1024 };

struct stored_grants {
    struct span principal;
    uint64_t revision, hash;
    struct span values; /* in the stored form: proto/grant.h */
};

/* Finds a principal's record, or the first one after a principal (empty: the very first). Both
 * return false if there is none, and ignore a suspension. O(log entries). */
bool grant_store_find(const struct topics *topics, struct span principal,
                      struct stored_grants *record);
bool grant_store_next(const struct topics *topics, struct span after, struct stored_grants *record);

uint32_t grant_store_count(const struct topics *topics);

/* Returns the record as a log entry without a position. */
struct topic_entry grant_store_entry_of(const struct stored_grants *record);

/* Returns whether the record with the version of that entry, or a higher one, is in effect. */
bool grant_store_enforces(const struct topics *topics, const struct topic_entry *entry);

/* Returns what a record counts against `memory.grants`. */
uint64_t grant_store_cost(const struct stored_grants *record);

/* Returns NULL if a write fits that adds `added` records and replaces `before` bytes with `after`.
 * Otherwise returns the limit that it exceeds, as a message for the client. */
const char *grant_store_admit(const struct topics *topics, uint32_t added, uint64_t before,
                              uint64_t after);

/* Returns true until the end of a suspension has reached every session. */
bool grant_store_is_suspended(const struct topics *topics);

/* The rest is for mesh/topics. */

void grant_store_init(struct topics *topics);

/* Implements `read` of struct grant_source. */
uint64_t grant_store_read(void *topics, struct span principal, value_set_add_fn *add, void *sink);

/* Account for an entry that is about to be superseded, and for one that has been installed. The
 * latter also updates the principal's sessions, before the next entry is merged. */
void grant_store_withdraw(struct topics *topics, const struct topic *topic);
void grant_store_merged(struct topics *topics, const struct topic *topic);

/* Suspends grants, unless `writes.min_members` is 1. */
void grant_store_suspend(struct topics *topics);

/* Handles GRANTS_SUSPEND. Returns true if a running collection must start over. */
bool grant_store_warned(struct topics *topics, uint64_t peer);

/* Suspends grants if a new member has sent GRANTS_SUSPEND before it became one. */
void grant_store_member_joined(struct topics *topics, struct log_writer *member);

/* Returns whether grants are suspended, and a collection from the members could end that. */
bool grant_store_wants_collection(const struct topics *topics);

/* Ends the suspension if the collection that is ending has reached enough members' heads. */
void grant_store_collected(struct topics *topics);

#endif
