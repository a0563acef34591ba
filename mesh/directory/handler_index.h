/* handler_index.h - indexes registrations by path and by session, and lists them in order.
 * Registrations of unknown kinds are stored like any other.
 *
 * Every registration is in its shard's sorted set. Each node holds four for every device of the
 * cluster, so the numerous kinds are only in the further indexes that they need:
 *
 *                 by session   by path
 *     interests   no           no; the observer matches their selectors
 *     rooms       yes          no; presence_index.h has them by room
 *     names       yes          chained, in no order
 *     all others  yes          in a struct handler_path
 *
 * Memory: a record of MEMORY_DIRECTORY per registration and per struct handler_path. */
#ifndef WEFT_MESH_DIRECTORY_HANDLER_INDEX_H
#define WEFT_MESH_DIRECTORY_HANDLER_INDEX_H

#include "mesh/base/hashmap.h"
#include "mesh/base/hashset.h"
#include "mesh/base/slots.h"
#include "mesh/base/sorted_set.h"
#include "proto/directory_entry.h"
#include "proto/error.h"
#include "proto/request.h"

struct directory_shard;
struct presence_entry;
struct interest;
struct handler;

/* A higher layer that indexes the registrations from OWNERSHIP_KIND_NODE_INTEREST on. */
struct registration_observer {
    void *self;
    /* May set handler->interest of an interest. Returns false without memory, which refuses the
     * registration. */
    bool (*added)(void *self, struct handler *handler);
    void (*removed)(void *self, struct interest *interest);
    /* Reports that a node lists the session as connected. */
    void (*activated)(void *self, struct session_id session);
};

struct handler_path {
    struct handler **at; /* `count` registrations, by node, then session */
    uint32_t count, capacity;
    struct handler_path *next_of_key;     /* other paths with the same hash */
    struct handler_path *next, *previous; /* in the ordered or the unordered list */
    bool is_ordered;
    uint8_t kind; /* enum handler_kind or later */
    uint32_t number;
    uint32_t bytes;
    uint8_t text[];
};

struct handler {
    struct hashset_link of_session;
    union {
        struct hashset_double_link of_name; /* all reports of lost nodes have one name */
        struct presence_entry *presence;    /* of a room; see presence_index.c */
        struct interest *interest;          /* the observer's; NULL: none */
        uint64_t number; /* of a handler: tells it from an earlier one with the same key */
    };
    struct directory_shard *shard; /* of the node that hosts the session */
    struct session_id session;
    uint16_t path_bytes, value_bytes;
    uint8_t kind;   /* enum handler_kind or later */
    uint8_t data[]; /* the path, then the value */
};

enum { HANDLER_INDEX_ANCESTORS = 512 };

struct handler_index {
    struct memory *memory;
    struct slots paths;     /* struct handler_path */
    struct hashmap by_path; /* kind and path -> number of a path */
    struct hashset by_session, by_name;
    struct handler_path *ordered, *unordered;
    const struct handler_path *last_found; /* by handler_index_at_cached, or NULL */
    uint64_t listeners_changes;            /* changes whenever a listener may have come or gone */
    uint64_t handler_changes; /* the same for handlers, and for announcements of their moves */
    uint32_t moving;          /* such announcements, in shards of any visibility */
    struct registration_observer observer;
    uint32_t
        below[HANDLER_INDEX_ANCESTORS]; /* paths of request handlers, by hash of each ancestor */
};

void handler_index_init(struct handler_index *handlers, struct memory *memory, uint64_t salt);
void handler_index_clear(struct handler_index *handlers);

/* Adds a registration. handler_index_find no longer finds an older one with the same key, and the
 * caller removes that one. NULL: no memory, unchanged. O(log of the shard's). */
struct handler *handler_index_add(struct handler_index *handlers, struct directory_shard *shard,
                                  const struct directory_entry *entry);

/* Finds a registration; NULL: there is none. O(log of the shard's). */
struct handler *handler_index_find(const struct directory_shard *shard, uint8_t kind,
                                   struct span path, struct session_id session);

/* Returns the position in shard->registered that follows the entry's kind, path and session. */
struct sorted_position handler_index_after(const struct directory_shard *shard,
                                           const struct directory_entry *entry);

/* Return the shard's first registration, and the one after another; NULL: none. */
struct handler *handler_index_first_of_shard(const struct directory_shard *shard);
struct handler *handler_index_next_of_shard(const struct handler *handler);

void handler_index_remove(struct handler_index *handlers, struct handler *handler);

/* Gives a room's registration to another shard. False: no memory, unchanged. */
bool handler_index_move(struct handler_index *handlers, struct handler *handler,
                        struct directory_shard *shard);

/* Iterate over the registrations of a session on all nodes, newest first. O(1). */
struct handler *handler_index_first(const struct handler_index *handlers,
                                    struct session_id session);
struct handler *handler_index_next_of_session(const struct handler *handler);

/* Iterate over the registrations of OWNERSHIP_KIND_NAME at a path. O(1). */
const struct handler *handler_index_first_name(const struct handler_index *handlers,
                                               struct span path);
const struct handler *handler_index_next_name(const struct handler *handler);

/* Returns any registration that this session has on this node; NULL: none. O(1). */
struct handler *handler_index_of_session(const struct handler_index *handlers,
                                         const struct directory_shard *shard,
                                         struct session_id session);

/* Returns the registrations at exactly this path; NULL: none. O(1). */
const struct handler_path *handler_index_at(const struct handler_index *handlers, uint8_t kind,
                                            struct span path);

/* Like handler_index_at, but tries the previous result first. */
const struct handler_path *handler_index_at_cached(struct handler_index *handlers, uint8_t kind,
                                                   struct span path);

/* Returns true only if no request handler has a path below this one; mostly also the converse. */
bool handler_index_is_leaf(const struct handler_index *handlers, struct span path);

/* Returns the first path in the order of kind and path; others follow by `next`. The first call
 * after a change sorts the new paths: O(n log n). */
const struct handler_path *handler_index_in_order(struct handler_index *handlers);

static inline struct span handler_index_path(const struct handler *handler)
{
    return span_of(handler->data, handler->path_bytes);
}

static inline struct span handler_index_value(const struct handler *handler)
{
    return span_of(handler->data + handler->path_bytes, handler->value_bytes);
}

/* Returns the log entry that adds the registration. */
struct directory_entry handler_index_entry(const struct handler *handler);

/* Returns the index of the first registration of that shard at the path; *count is how many there
 * are. */
uint32_t handler_index_range(const struct handler_path *path, const struct directory_shard *shard,
                             uint32_t *count);

/* Compares in the order of the walk: negative, 0, positive. */
int handler_index_compare_paths(uint8_t kind_a, struct span path_a, uint8_t kind_b,
                                struct span path_b);

#endif
