/* io_context.h - the state that the connections of one I/O thread share.
 * Memory: part of the thread's struct io_thread. */
#ifndef WEFT_DAEMON_STREAM_IO_CONTEXT_H
#define WEFT_DAEMON_STREAM_IO_CONTEXT_H

#include "daemon/auth/fair_queue.h"
#include "daemon/base/overload_log.h"
#include "daemon/stream/io_pool.h"
#include "daemon/stream/stream.h"

/* What all threads have counted since the core last collected it. */
struct io_counters {
    atomic_uint requests;
    atomic_uint refused; /* malformed, over a limit, or not permitted */
    atomic_uint evicted; /* connections: too slow, too many, or out of descriptors or memory */
    atomic_uint proxied; /* WebSockets that came through a proxy on this machine */
    struct overload_log overload;
};

/* Messages on their way to the core; see core_link.h. */
struct core_outbox {
    struct mailbox *inbox; /* NULL in inline mode: the core takes the chain itself */
    struct mailbox_chain chain;
    unsigned chain_count, iteration_count;
    size_t sent_bytes, consumed_bytes; /* the latter as last read from the pool */
    uint64_t correlations;             /* issued by this thread's local sessions */
};

struct io_context {
    struct stream_loop loop;
    struct io_pool pool;
    struct core_outbox to_core;
    struct io_counters *counters;
    int fds_max;
    uint32_t message_bytes_max;
    unsigned session_thread;   /* where its WebSockets and MQTT connections go after a handshake */
    struct fair_queue waiting; /* see connection_wait */
    const struct frontend_route *frontends;
    /* Per-thread state of the layers above: */
    struct acceptor *acceptor;
    struct http_context *http;
    struct native_context *native;
    struct mqtt_thread *mqtt;
};

#endif
