/* inspect.h - reads what the core of a running node holds, without changing it. The results narrow
 * waivers, and show check_deletions.c what a node has deleted. What a client is owed is still
 * decided by what it has sent and received.
 * Memory: spans point into the core, and are valid until its next input. */
#ifndef WEFT_TESTS_SIM_CHECKERS_DEVICES_INSPECT_H
#define WEFT_TESTS_SIM_CHECKERS_DEVICES_INSPECT_H

#include "mesh/mesh.h"
#include "proto/durable.h"
#include "proto/topic_entry.h"

/* A named session that the node hosts, or a replica of one. */
struct inspect_session {
    struct session_id id;
    struct span key; /* see inspect_name_key */
    bool is_hosted;
    bool is_released;  /* the session has moved on, and this outdated copy is about to be dropped */
    bool is_from_file; /* and not adopted yet */
    struct named *named;
};

/* A message in an inbox or a hint queue. */
struct inspect_message {
    struct span key; /* of its addressee */
    struct span payload;
    uint64_t group; /* see inspect_group; 0: none */
};

/* A session, a hint queue, or a replica of either. */
struct inspect_copy {
    struct inspect_session session;
    uint32_t slot;                  /* small, and unique among the node's present copies */
    uint64_t handle;                /* tells the copies apart that have had that slot */
    uint64_t source, source_handle; /* of a replica: the instance and the copy that it follows */
    uint64_t revision;              /* changes whenever its subscriptions do */
    uint64_t first, next;           /* the range of its positions */
    uint64_t expires_ns;            /* of a hosted session without a connection; otherwise 0 */
    uint32_t entries;               /* positions that are occupied */
    bool is_queue;
};

/* What occupies a position of a copy. */
struct inspect_entry {
    struct inspect_message message; /* without a payload if it is no live delivery */
    struct session_id addressee;
};

typedef void inspect_message_fn(void *state, const struct inspect_message *message);

/* Compute the identifiers by which nodes know a name and a group. */
void inspect_name_key(const char *principal, const char *name, uint8_t key[DURABLE_KEY_BYTES]);
uint64_t inspect_group(struct span group, struct span selector);

const struct durable *inspect_durable(const struct mesh *mesh);

/* Iterates from a cursor of 0. Returns false at the end. */
bool inspect_next_session(const struct mesh *mesh, uint32_t *cursor,
                          struct inspect_session *session);

/* The same for all copies. It is cheap enough to be used after each step of a node. */
bool inspect_next_copy(const struct mesh *mesh, uint32_t *cursor, struct inspect_copy *copy);

/* Returns whether the position is occupied, and then describes it unless `entry` is NULL. */
bool inspect_position(const struct mesh *mesh, const struct inspect_copy *copy, uint64_t position,
                      struct inspect_entry *entry);

/* Returns the payload of the session's will; empty: it has none. */
struct span inspect_will(const struct mesh *mesh, const struct inspect_session *session);

/* Returns what controllers have changed, in the format of `overrides` in proto/durable.h. */
struct span inspect_overrides(const struct mesh *mesh, const struct inspect_session *session);

/* Returns the lost or silent instance to which the session's host had assigned a copy; 0: none. */
uint64_t inspect_absent_copy(const struct inspect_session *session);

/* Returns whether this copy predates the session's first WELCOME, and reports it as not present. */
bool inspect_is_substitute(const struct mesh *mesh, const struct inspect_session *session);

bool inspect_has_tombstone(const struct mesh *mesh, struct session_id id);

/* Returns whether the copy is of a session that is not durable. */
bool inspect_is_clean(const struct mesh *mesh, const struct inspect_session *session);

/* If it returns true, *stamp is that of the request which has made the subscription. */
bool inspect_is_subscribed(const struct mesh *mesh, const struct inspect_session *session,
                           struct span group, struct span selector, uint64_t *stamp);

/* Returns whether the node's directory lists that session, on a live or a lost node. */
bool inspect_knows_session(const struct mesh *mesh, struct span key, struct session_id id);

/* Returns whether the node would address messages to that subscription, outside groups.
 * is_latest ignores hosts of earlier epochs, which may list cancelled subscriptions. */
bool inspect_routes_to(const struct mesh *mesh, struct span selector, struct session_id id,
                       bool is_latest);

/* Visits the messages of all inboxes and hint queues, including replicas. A released session is no
 * current copy, and is skipped. */
void inspect_messages(const struct mesh *mesh, inspect_message_fn *visit, void *state);

/* Visits the messages that the node still routes for sessions that have left it. They have no key,
 * and a group only if they are being reassigned. */
void inspect_left_behind(const struct mesh *mesh, inspect_message_fn *visit, void *state);

/* Visits the messages that the node is passing from one member of a group to another. */
void inspect_reassigned(const struct mesh *mesh, inspect_message_fn *visit, void *state);

/* Returns the instance to which the node would send a write; 0: none. */
uint64_t inspect_sequencer(const struct mesh *mesh, struct span path);

/* Returns whether the node has every log, and no write would wait for a takeover. */
bool inspect_orders_writes(const struct mesh *mesh);

/* Returns the version of a value or its tombstone; zeroed: the node has neither. */
struct topic_version inspect_version(const struct mesh *mesh, struct span path);

/* Reports each topic entry that the node writes, receives or restores, before it is merged. */
typedef void inspect_merge_fn(void *state, const struct topic_entry *entry);
void inspect_merges(const struct mesh *mesh, inspect_merge_fn *on_merge, void *state);

/* Returns the revision of a principal's grant record; 0: the node has none. */
uint64_t inspect_grant(const struct mesh *mesh, const char *principal);
bool inspect_suspends_grants(const struct mesh *mesh);

#endif
