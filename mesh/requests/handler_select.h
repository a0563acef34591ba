/* handler_select.h - load balancing among the handlers of a path. The most specific path in the
 * cluster wins. Among its handlers, local ones are preferred, then those in this zone, then any.
 * Ties are broken by the power of two choices: of two random handlers, the one with fewer requests
 * in flight. A slow local handler is bypassed if a remote one is clearly less busy. If any handler
 * of the path requests sharing, location is ignored. Unresponsive handlers (handler_health.h) and
 * then disconnected ones are the last resort. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_SELECT_H
#define WEFT_MESH_REQUESTS_HANDLER_SELECT_H

#include "mesh/requests/requests.h"

enum choice_scope {
    CHOICE_MESH,  /* on any node */
    CHOICE_LOCAL, /* on this node */
};

struct choice {
    struct session_id session;
    uint64_t instance;
    struct span path, keys; /* of the registration; valid until the directory changes */
    bool is_local;
    bool is_random;    /* a tie or a trial: the next request may go elsewhere */
    uint32_t load_max; /* with so many requests in flight there, another may be better */
};

struct choice_search {
    enum handler_kind kind;
    struct span path; /* normalized by path_parse */
    enum choice_scope scope;
    const uint64_t *gone; /* nodes to leave out: gone_count of them */
    size_t gone_count;
    struct session_id except; /* session to leave out; may be none */
    uint64_t except_at;       /* leave it out only on this node; 0: on any */
    bool needs_connected;     /* leave out disconnected sessions */
};

/* Selects a handler. Returns ERROR_NO_HANDLER if no other session serves the path, and
 * ERROR_CLUSTER_ROUTING if one may but is unreachable, or this node has not synchronized yet. Draws
 * random numbers only on a tie. O(registrations of the path). */
enum error handler_select_find(struct requests *requests, const struct choice_search *search,
                               struct choice *choice);

/* Returns whether a connected session serves that path, so that a disconnected one need not. */
bool handler_select_has_connected(struct requests *requests, enum handler_kind kind,
                                  struct span path);

/* Selects a handler for a request, excluding the nodes in inflight->moved_from. With CHOICE_LOCAL,
 * also returns ERROR_NO_HANDLER if the best local handler is disconnected and a remote one is
 * not. */
enum error handler_select_request(struct requests *requests, struct span path,
                                  const struct inflight *inflight, enum choice_scope scope,
                                  struct choice *choice);

#endif
