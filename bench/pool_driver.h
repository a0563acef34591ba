/* pool_driver.h - the interface between the callers and workers of a pool and the protocol that
 * connects them. A request's payload has its number as `sequence`, the caller's own reference as
 * `sender`, and the time at which it was due. Number 0 is a probe, which is answered at once. */
#ifndef WEFT_BENCH_POOL_DRIVER_H
#define WEFT_BENCH_POOL_DRIVER_H

#include <sys/queue.h>

#include "bench/payload.h"
#include "bench/pool_stats.h"
#include "bench/sockets.h"
#include "bench/worker.h"

enum { POOL_PATH_BYTES = 64 };

/* What the process of the callers and that of the workers both have. */
struct pool_side {
    struct worker worker;
    struct worker_report report;
    const struct pool_driver *driver;
    struct sockets *sockets; /* NULL with libweft */
    struct pool_stats *stats;
    char path[POOL_PATH_BYTES]; /* also a valid NATS subject */
    uint8_t *buffer;            /* for one payload */
    uint64_t start_ns;          /* of the warm-up; 0: not yet */
    bool has_failed;            /* a connection has, and the reason was printed */
};

/* The connection of one caller or worker, which has this as its first member. */
struct pool_link {
    struct pool_side *side;
    struct weft_client *client;
    struct connection socket;
    uint32_t number, server;
    bool is_worker, is_ready, is_closed;
};

/* A request in flight. */
struct pool_call {
    TAILQ_ENTRY(pool_call) entry;
    struct pool_link *caller;
    uint64_t number; /* 0: unused, or a probe */
    uint64_t due_ns, sent_ns;
    uint32_t slot; /* its index among all calls */
};

/* Where a response goes. */
struct pool_reply {
    uint64_t responder;            /* of libweft */
    char subject[POOL_PATH_BYTES]; /* of NATS */
};

struct pool_driver {
    bool has_timeouts; /* every request gets an outcome, so the callers need not expire any */
    /* Sets up the process for so many connections. Returns false after printing an error. */
    bool (*prepare)(struct pool_side *side, uint32_t links);
    /* Starts to connect, and to register if it is a worker. Sets is_ready or has_failed later. */
    void (*open)(struct pool_link *link);
    /* Sends the payload in the buffer. WEFT_OK leads to pool_callers_on_response. */
    enum weft_error (*request)(struct pool_call *call);
    /* Answers with a payload, or reports a failure of that request. */
    void (*respond)(struct pool_link *link, const struct pool_reply *reply, const void *payload,
                    size_t bytes, bool is_failure);
    /* Withdraws a worker, which finishes its jobs. NULL: the protocol has no --replace. */
    void (*shut_down)(struct pool_link *link);
    void (*close)(struct pool_link *link);
};

#endif
