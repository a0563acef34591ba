/* handler_tuning.h - what a node has measured of one local request handler, and what it has derived
 * from that. local_handlers.h owns the record, and allocates it when it is first needed. */
#ifndef WEFT_MESH_REQUESTS_HANDLER_TUNING_H
#define WEFT_MESH_REQUESTS_HANDLER_TUNING_H

#include "mesh/base/timer_wheel.h"
#include "mesh/requests/service_time.h"

/* The state of prefetch.h. */
struct prefetch {
    uint32_t round_trip_us; /* to the client; 0: unknown */
    uint32_t offer_us;      /* from an offer to its request */
    uint32_t depth;         /* how many requests may exceed the concurrency */
    uint64_t paused_ns;     /* nothing is sent ahead before then */
    struct deadline stall;
};

/* The state of adaptive_limit.h. */
struct adaptive_limit {
    struct deadline review;
    uint64_t begun_ns;        /* of the period that the following counts cover */
    uint32_t answered;        /* in time */
    uint32_t expired;         /* although such a timeout was once long enough */
    uint64_t sum_ns;          /* of the answers' latencies */
    uint64_t base_ns;         /* the lowest latency, which includes little queueing; 0: unknown */
    uint64_t latency_ns;      /* the latest */
    uint64_t timeout_ns;      /* of the requests that expired before the limit began */
    uint64_t binding_ns;      /* when all slots were last in use */
    uint64_t changed_ns;      /* when the limit last began or fell */
    uint64_t paused_ns;       /* no limit begins before then */
    uint8_t order, order_max; /* rises while the handler answers its oldest requests first */
};

struct handler_tuning {
    uint64_t handler;           /* local_handlers_number */
    struct service_window jobs; /* without the round trip, if the client reports their times */
    struct prefetch prefetch;
    struct adaptive_limit limit;
};

#endif
