/* name_index.h - names and wills in the directory. Their paths are digests that include the
 * principal, so one user can neither take nor block the name of another. */
#ifndef WEFT_MESH_DURABLE_NAME_INDEX_H
#define WEFT_MESH_DURABLE_NAME_INDEX_H

#include "mesh/durable/durable_state.h"

struct name_entry {
    uint64_t instance; /* 0: there is none */
    struct session_id session;
    struct durable_name name;
    bool is_reserved; /* see name_reservation.h */
};

/* What other nodes have registered under a name. */
struct name_holders {
    struct name_entry live, lost; /* the highest on a live node, and on a lost one */
    uint64_t number;              /* the highest of all */
    bool has_pending;             /* one is in a directory snapshot that is still in transfer */
    bool has_same_session;        /* a live node has the session that was asked about */
};

struct name_key name_index_key(const struct session *session);

static inline struct span name_key_span(const struct name_key *key)
{
    return span_of(key->bytes, sizeof key->bytes);
}

/* Converts a directory path. Returns false if it is not a name. */
bool name_index_parse(struct span path, struct name_key *key);

/* Makes and recognizes the key of a hint queue. */
struct name_key name_index_queue_key(struct session_id id);

static inline bool name_index_is_queue(const struct name_key *key)
{
    return key->bytes[0] == DURABLE_LETTER_QUEUE;
}

struct hashmap_key name_index_hash(const struct name_key *key);

/* O(nodes that have the name). */
struct name_holders name_index_find(const struct durable *durable, const struct name_key *key,
                                    struct session_id session);

/* Adds the entries at the path of a name or of its reservation to such a result. */
void name_index_add_holders(const struct durable *durable, struct span path,
                            struct session_id session, struct name_holders *holders);

/* Returns whether a member, or a lost node whose sessions are still awaited, lists the name from a
 * login with that number or an earlier one. */
bool name_index_has_login(const struct durable *durable, const struct name_key *key,
                          uint64_t number);

/* Returns whether a node lists the session. A host that has passed it on gives up its name first,
 * but still lists it (H2 in handover.c), so a missing name does not mean that it has ended. */
bool name_index_is_listed_by(const struct durable *durable, struct session_id session,
                             uint64_t instance);

/* Returns whether the first entry keeps the name against the second. */
bool name_index_outranks(const struct name_entry *a, const struct name_entry *b);

/* Adds or updates the name of a hosted session. It ends with the session. False: no memory. */
bool name_index_register(struct durable *durable, const struct named *named,
                         const struct durable_name *name);
void name_index_unregister(struct durable *durable, const struct named *named);

/* Replaces the name of a released session by STUB_MOVED, which lasts until it is closed. */
void name_index_leave_stub(struct durable *durable, const struct named *named);

/* Registers the will while the session is connected, and otherwise withdraws it. */
void name_index_update_will(struct durable *durable, struct named *named);

/* Returns the key under which a connected session's will is listed. */
struct name_key name_index_will_key(const struct session *session);

/* Return and register the key of a will in its grace period. By that key, a client that returns
 * under another name finds the will. name_index_update_will withdraws it. */
struct name_key name_index_grace_key(const struct session *session);
void name_index_register_grace(struct durable *durable, struct named *named);

/* Returns whether a connected session of the same principal has an identical will. */
bool name_index_has_will(const struct durable *durable, const struct named *named);

#endif
