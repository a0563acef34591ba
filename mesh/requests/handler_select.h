/* handler_select.h - load balancing among the handlers of a path. The most specific path in the
 * cluster wins. A request with an affinity key goes to the key's worker there (affinity.h). If
 * a handler has a share, the choice is made within one group of handlers (traffic_split.h).
 *
 * For all others, local handlers are preferred, then those in this zone, then any, unless a handler
 * of the path requests sharing (handler_pool.h). Ties are broken by the power of two choices: of
 * two random handlers, the one with fewer requests in flight. A local handler without a concurrency
 * is bypassed if it has fallen behind and another one is idle, or is clearly less busy. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_SELECT_H
#define WEFT_MESH_REQUESTS_HANDLER_SELECT_H

#include "mesh/requests/requests.h"

struct choice {
    struct session_id session;
    uint64_t instance;
    struct span path, keys; /* of the registration; valid until the directory changes */
    uint64_t affinity;      /* the hash of the key that decided; 0: none */
    uint32_t path_key;      /* for handler_failures_record */
    bool is_local;
    uint8_t split;        /* as in struct selection */
    uint16_t concurrency; /* 0: it has none, or is disconnected */
    bool is_busy;         /* it has no free slot, and neither has any other that could serve */
    bool has_spare;    /* it is busy, and only a worker that is too slow is free (handler_fit.h) */
    bool is_moving;    /* the key's worker is moving, and this one is only the next best */
    bool is_trial;     /* it is avoided, and the request shows whether it works again */
    bool is_random;    /* the next request may go elsewhere */
    bool is_run;       /* not even a pack may exceed load_max */
    uint32_t load_max; /* with so many requests in flight there, another may be better */
};

/* Selects a handler. Returns ERROR_NO_HANDLER if no other session serves the path, and
 * ERROR_CLUSTER_ROUTING if one may but is unreachable, or this node has not synchronized yet. Draws
 * random numbers only on a tie. O(registrations of the path). */
enum error handler_select_find(struct requests *requests, const struct choice_search *search,
                               struct choice *choice);

/* Returns whether a connected session serves that path, so that a disconnected one need not. */
bool handler_select_has_connected(struct requests *requests, enum handler_kind kind,
                                  struct span path);

/* Returns the registration of a local choice of a request handler. */
struct local_handler *handler_select_record(const struct requests *requests,
                                            const struct choice *choice);

/* If the node has stopped waiting for that local handler's client, returns the node of a connected
 * handler at or above the path. Otherwise, or if there is none, returns 0. */
uint64_t handler_select_fallback(struct requests *requests, const struct local_handler *handler,
                                 struct span path);

/* Selects a handler for a local caller's request, excluding the nodes in inflight->moved_from. */
enum error handler_select_request(struct requests *requests, struct span path,
                                  const struct inflight *inflight, struct choice *choice);

/* Does the same for a request that has just arrived, and keeps the ranking for the next ones of its
 * frame (route_cache.h). */
enum error handler_select_arrival(struct requests *requests, struct span path,
                                  const struct inflight *inflight, struct choice *choice);

/* Returns the ranking from which handler_select_arrival will choose. */
const struct handler_pool *handler_select_rank_arrival(struct requests *requests, struct span path);

/* Selects a local handler for another node's request. Returns false if there is none, or if the
 * best one is disconnected and a remote one is not. */
bool handler_select_local(struct requests *requests, struct span path, struct choice *choice);

/* Returns the worker whose lane the request waits in if the choice is busy (request_queues.h). */
static inline struct session_id handler_select_lane(const struct choice *choice)
{
    return choice->affinity != 0 ? choice->session : (struct session_id){0};
}

#endif
