/* handler_index.h - indexes registrations by path and by session, and lists them in order.
 * Registrations of unknown kinds are stored like any other.
 * Memory: a record of MEMORY_DIRECTORY per registration and per path. A path's span lives as long
 * as the path has a registration. */
#ifndef WEFT_MESH_DIRECTORY_HANDLER_INDEX_H
#define WEFT_MESH_DIRECTORY_HANDLER_INDEX_H

#include "mesh/base/hashmap.h"
#include "mesh/base/slots.h"
#include "proto/error.h"
#include "proto/request.h"

/* Paths are sorted by kind and text, lazily. */

struct handler_path;

/* Puts a path at the front of a list. O(1). */
void handler_index_path_order_insert(struct handler_path **list, struct handler_path *path);

/* Takes a path out of its list. O(1). */
void handler_index_path_order_remove(struct handler_path **list, struct handler_path *path);

/* Merges the second list into the first, which is sorted. O(ordered + unordered log unordered);
 * nothing if the second list is empty. */
void handler_index_path_order_merge(struct handler_path **ordered, struct handler_path **unordered);

struct directory_shard;
struct presence_entry;
struct interest;
struct handler;

/* A higher layer that indexes the registrations from OWNERSHIP_KIND_NODE_INTEREST on. */
struct registration_observer {
    void *self;
    /* May set handler->interest. Returns false without memory, which refuses the registration. */
    bool (*added)(void *self, struct handler *handler);
    void (*removed)(void *self, struct interest *interest);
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
    struct directory_shard *shard; /* of the node that hosts the session */
    struct session_id session;
    struct handler_path *path;
    struct handler *next_of_session;
    struct handler *next, *previous; /* in content->registered */
    struct presence_entry *presence; /* of a session in a room, see presence_index.c */
    struct interest *interest;       /* the observer's; NULL: none */
    uint32_t number;
    uint32_t count; /* registrations of the session from this one on */
    uint32_t value_bytes;
    uint8_t value[];
};

struct handler_index {
    struct memory *memory;
    struct slots slots;        /* struct handler */
    struct slots paths;        /* struct handler_path */
    struct hashmap by_path;    /* kind and path -> number of a path */
    struct hashmap by_session; /* session -> number of its first handler */
    struct handler_path *ordered, *unordered;
    const struct handler_path *last_found; /* by handler_index_at_cached, or NULL */
    uint64_t listeners_changes;            /* changes whenever a listener may have come or gone */
    struct registration_observer observer;
};

void handler_index_init(struct handler_index *handlers, struct memory *memory, uint64_t salt);
void handler_index_clear(struct handler_index *handlers);

/* Adds a registration. handler_index_find no longer finds an older one with the same key, and the
 * caller removes that one. NULL: no memory, unchanged. O(log of the path's), and moving
 * pointers. */
struct handler *handler_index_add(struct handler_index *handlers, struct directory_shard *shard,
                                  uint8_t kind, struct span path, struct session_id session,
                                  struct span value);

/* Finds a registration; NULL: there is none. O(log of the path's). */
struct handler *handler_index_find(const struct handler_index *handlers,
                                   const struct directory_shard *shard, uint8_t kind,
                                   struct span path, struct session_id session);

void handler_index_remove(struct handler_index *handlers, struct handler *handler);

/* Gives a registration to another shard. */
void handler_index_move(struct handler_index *handlers, struct handler *handler,
                        struct directory_shard *shard);

/* Returns the first registration of this session on any node; others follow by `next_of_session`.
 * NULL: none. O(1). */
struct handler *handler_index_first(const struct handler_index *handlers,
                                    struct session_id session);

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

/* Returns the first path in the order of kind and path; others follow by `next`. The first call
 * after a change sorts the new paths: O(n log n). */
const struct handler_path *handler_index_in_order(struct handler_index *handlers);

struct span handler_index_path(const struct handler_path *path);
struct span handler_index_value(const struct handler *handler);

/* Returns the index of the first registration of that shard at the path; *count is how many there
 * are. */
uint32_t handler_index_range(const struct handler_path *path, const struct directory_shard *shard,
                             uint32_t *count);

/* Compares in the order of the walk: negative, 0, positive. */
int handler_index_compare_paths(uint8_t kind_a, struct span path_a, uint8_t kind_b,
                                struct span path_b);

#endif
