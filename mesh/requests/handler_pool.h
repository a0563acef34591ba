/* handler_pool.h - finds the handlers that can serve a path, and ranks them by location, by health,
 * and by whether they have a free slot. handler_select.h chooses among the best.
 * Memory: a pool is the caller's, and points into the directory, so it is valid until that
 * changes. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_POOL_H
#define WEFT_MESH_REQUESTS_HANDLER_POOL_H

#include "mesh/service_base/service_env.h"

struct requests;

/* Registrations considered per ranking, whose cost is linear in it. If a path has more, each
 * ranking draws a new sample of local and remote ones. */
enum { POOL_ENTRIES_MAX = 128 };

enum choice_scope {
    CHOICE_MESH,  /* on any node */
    CHOICE_LOCAL, /* on this node */
};

struct choice_search {
    enum handler_kind kind;
    struct span path; /* normalized by path_parse */
    enum choice_scope scope;
    const uint64_t *gone; /* nodes to leave out: gone_count of them */
    size_t gone_count;
    size_t gone_path_bytes;   /* but not at a parent, whose path is shorter */
    struct session_id except; /* session to leave out; may be none */
    uint64_t except_at;       /* leave it out only on this node; 0: on any */
    bool needs_connected;     /* disconnected sessions count as unreachable */
    bool skips_disconnected;  /* they count as absent, so the parent path is tried */
    /* Returns whether a handler has no free slot; may be NULL. Not needed for request handlers. */
    bool (*is_busy)(void *user, struct session_id handler, uint64_t instance);
    void *user;
};

/* Lower is better. */
enum rank {
    RANK_HERE,
    RANK_ZONE,
    RANK_MESH,
    RANK_BUSY,    /* healthy, so waiting for it is better than using one of the following */
    RANK_AVOIDED, /* unresponsive or failing */
    RANK_SILENT,  /* frozen, as its own node has published */
    RANK_LINK_DOWN,
    RANK_DISCONNECTED,
    RANK_UNREACHABLE, /* known, but there is no link now */
    RANK_MOVED,       /* replied "moved", or does not exist */
};

struct handler_pool {
    size_t count;
    enum rank best;
    uint32_t path_key;                     /* of handler_failures.h; 0 for a single handler */
    bool is_shared, is_sticky, is_limited; /* any of its request handlers is */
    bool has_shares;                       /* any of them has a share (traffic_split.h) */
    bool is_busy;                          /* none of the candidates has a free slot */
    size_t candidates_count;
    uint8_t candidates[POOL_ENTRIES_MAX]; /* the entries that are equally good */
    uint8_t ranks[POOL_ENTRIES_MAX];
    struct handler_entry entries[POOL_ENTRIES_MAX]; /* last, so that a copy can end early */
};

/* Fills in the pool of the most specific path that has a handler. Otherwise `best` is RANK_MOVED.
 * O(registrations of the path). */
void handler_pool_rank(struct requests *requests, const struct choice_search *search,
                       struct handler_pool *pool);

/* Finds the best rank and the candidates again, after `ranks` has changed. */
void handler_pool_settle(const struct requests *requests, const struct choice_search *search,
                         struct handler_pool *pool);

/* Returns a registration's rank without regard to its slots, or to what this node
 * alone knows of its health. */
enum rank handler_pool_locate(const struct requests *requests, const struct handler_entry *entry,
                              const struct choice_search *search);

/* Returns whether a reachable registration has no free slot, as far as this node knows. */
bool handler_pool_is_busy(const struct requests *requests, const struct handler_entry *entry,
                          const struct choice_search *search);

/* Returns the record of a local request handler that is in the pool. */
struct local_handler *handler_pool_local(const struct requests *requests,
                                         const struct handler_entry *entry);

/* Lists the entries whose rank is within these bounds. Returns how many there are. */
size_t handler_pool_collect(const struct handler_pool *pool, enum rank first, enum rank last,
                            uint8_t candidates[POOL_ENTRIES_MAX]);

#endif
