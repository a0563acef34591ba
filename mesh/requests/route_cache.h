/* route_cache.h - caches the route of the last request. Consecutive requests of a session to one
 * path often differ only in number and value, so they reuse the first one's checks, handler and
 * encoded fields. The cache is cleared by any event other than a request or response
 * (services_update), by a request with another route, and when the handler's load reaches
 * choice.load_max. It therefore never bypasses a limit, a permission or a loss.
 *
 * It also caches the ranked handlers of the last path, for requests that need a new choice. Only
 * route_cache_reset clears those.
 * Memory: fixed. It points into the request's frame, and is cleared before that frame is
 * released. */
#ifndef WEFT_MESH_REQUESTS_ROUTE_CACHE_H
#define WEFT_MESH_REQUESTS_ROUTE_CACHE_H

#include "mesh/requests/handler_pool.h"
#include "mesh/requests/inflight.h"

struct local_handler;

/* Enough for a path and some properties. Longer fields are encoded for each request. A cached route
 * may carry packs, so the limit is theirs. */
enum { ROUTE_CACHE_FIELDS_BYTES = PACK_FIELDS_BYTES_MAX };

/* Where a request goes, and how it is written. */
struct cached_route {
    struct send_queue *queue;
    enum inflight_end_type end_type; /* the handler's end: a session here, or a node */
    uint32_t slot;                   /* of that session or node */
    struct session_id handler;
    bool takes_packs;                    /* that end supports REQUESTS */
    uint32_t load_max;                   /* of the handler: then the next request is not cached */
    bool is_transient;                   /* as in struct payload */
    bool is_run;                         /* a pack must not exceed load_max either */
    struct local_handler *local_handler; /* if the handler is here: its registration */
    struct selection selection;
    struct request request; /* the fields to send */
    struct span encoded;    /* the same, encoded; empty: too long to keep */
    uint8_t fields[ROUTE_CACHE_FIELDS_BYTES];
};

struct route_cache {
    enum inflight_end_type end_type; /* the caller's end; INFLIGHT_AT_NONE: nothing is cached */
    uint32_t slot;
    struct span fields;      /* the fields as the caller sent them */
    struct span traceparent; /* in them */
    struct cached_route route;
    bool has_pool;
    struct span pool_path; /* of the request */
    struct handler_pool pool;
};

/* Returns whether a message from that session or node can use the cached route. The size of its
 * value does not matter, because fixed-size types are never cached. */
static inline bool route_cache_matches(const struct route_cache *route_cache,
                                       enum inflight_end_type end_type, uint32_t slot,
                                       const struct message *message)
{
    return route_cache->end_type == end_type && route_cache->slot == slot &&
           span_equal(route_cache->fields, message->fields) && message->path.bytes == 0;
}

/* Returns how many requests of a pack can use the cached route; below 2 they go one by one. */
static inline uint32_t route_cache_pack_count(const struct route_cache *route_cache,
                                              enum inflight_end_type end_type, uint32_t slot,
                                              const struct message *pack)
{
    bool is_cached = route_cache_matches(route_cache, end_type, slot, pack) &&
                     route_cache->route.takes_packs && pack->correlation != 0 &&
                     pack_is_uniform(pack);
    return is_cached ? pack_count(pack) : 0;
}

/* Caches the route that the message has just used. Only for a selection without a random part. */
static inline void route_cache_store(struct route_cache *route_cache,
                                     enum inflight_end_type end_type, uint32_t slot,
                                     const struct message *message)
{
    uint8_t type = route_cache->route.request.type;
    if (route_cache->route.encoded.bytes == 0 || type == VALUE_INT64 || type == VALUE_DOUBLE ||
        message->path.bytes > 0)
        return;
    route_cache->end_type = end_type;
    route_cache->slot = slot;
    route_cache->fields = message->fields;
}

static inline void route_cache_clear(struct route_cache *route_cache)
{
    route_cache->end_type = INFLIGHT_AT_NONE;
}

static inline void route_cache_reset(struct route_cache *route_cache)
{
    route_cache_clear(route_cache);
    route_cache->has_pool = false;
}

/* Returns the content of a request with that body on the cached route. */
static inline struct payload route_cache_payload(const struct cached_route *route, struct span body)
{
    return (struct payload){.path = route->request.path,
                            .type = route->request.type,
                            .body = body,
                            .headers = route->request.headers,
                            .affinity = route->request.affinity_used};
}

/* Encodes the fields of the route's request, if they are short enough to keep. */
static inline void route_cache_encode(struct cached_route *route)
{
    size_t bytes = schema_measure(&request_schema, &route->request);
    route->encoded = (struct span){0};
    if (bytes > sizeof route->fields)
        return;
    struct writer writer;
    writer_init(&writer, route->fields, bytes);
    schema_encode(&request_schema, &route->request, &writer);
    route->encoded = span_of(route->fields, bytes);
}

#endif
