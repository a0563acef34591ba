/* connection_table.h - accepted ZeroMQ connections, indexed by descriptor from the start, and by
 * channel and number from the first frame on.
 *
 *     connection_table_accept -> silent -- first frame, connection_table_set_number --> numbered
 *     silent or numbered -- "disconnected", connection_table_detach --> waits until it is confirmed
 *                                                                  -> connection_table_forget
 *
 * A descriptor belongs to libzmq, which closes it, and the system may then reuse it for another
 * connection, so it is only inspected or shut down, and only if its peer's address is still the one
 * that was accepted.
 * Memory: one record per connection, at most as many as there are descriptors. */
#ifndef WEFT_DAEMON_ZMQ_CONNECTION_TABLE_H
#define WEFT_DAEMON_ZMQ_CONNECTION_TABLE_H

#include <stdatomic.h>
#include <zmq.h>

#include "common/keyfile.h"
#include "common/list.h"
#include "daemon/auth/address_limits.h"
#include "daemon/auth/fair_queue.h"
#include "daemon/base/address.h"
#include "mesh/mesh.h"
#include "proto/envelope.h"

/* What libzmq holds for a connection; see router.c. It lives until the last frame is freed. */
struct pipe_usage {
    atomic_uint references; /* the connection's, and one per tracked frame */
    atomic_size_t bytes;    /* that those frames stand for, including shared ones */
};

struct connection {
    enum channel channel;
    int fd; /* -1: closed, or not known */
    bool has_number;
    uint32_t number;        /* assigned by the ROUTER; valid if has_number */
    bool is_shut;           /* closed or closing: its frames are dropped */
    bool has_pending;       /* a frame waits for space in its pipe */
    bool has_last;          /* so does a second one: the goodbye of its session */
    bool is_throttled;      /* the core sends nothing until the pipe is empty, or memory is free */
    size_t untracked_bytes; /* sent since the last tracked frame */
    struct pipe_usage *usage; /* NULL: no frame was tracked yet */
    size_t known_bytes;       /* usage->bytes, unless libzmq has made progress since progress_ns */
    uint64_t progress_ns;
    uint64_t accepted_ns;
    uint64_t frames;           /* delivered so far */
    uint64_t inspected_frames; /* the same when the guard last saw progress */
    uint64_t inspected_bytes;  /* received by TCP at that time */
    uint64_t unread_bytes;     /* received since then: part of a frame that is not complete */
    uint64_t check_ns;         /* when to check whether it is gone; 0: never */
    uint64_t closing_since_ns; /* start of its linger time; 0: not closing */
    uint64_t pending_since_ns;
    uint32_t checks;
    struct list_node in_busy;
    struct fair_queue_node in_silent;
    struct connection *next_forgotten;
    /* Counts it while it is silent; NULL: not limited, or not silent. */
    struct address_usage *source;
    struct address_usage *origin; /* counts it as a client until it ends; NULL: not limited */
    enum mesh_address_limit excess;
    union socket_address peer;
    char address[64];            /* host:port of the peer */
    char key[KEYFILE_KEY_BYTES]; /* that opened it; empty: not known yet, or no keys are in use */
    const struct keyfile *owner; /* of that key; NULL: no known owner */
    zmq_msg_t pending, last;
};

struct connection_table {
    struct connection **by_number; /* open addressing, linear; capacity a power of two */
    uint32_t capacity, numbered;
    struct connection **by_fd;
    int fds_max, fds_used; /* fds_used: one past the highest in use */
    uint32_t open;         /* connections that have a descriptor */
    uint64_t unread_bytes; /* of all these */
    struct list busy;
    struct connection *forgotten; /* not freed yet */
    struct fair_queue silent;     /* the guard appends them once it knows their address */
};

/* Allocates the tables for descriptors below fds_max. Returns false without memory. */
bool connection_table_init(struct connection_table *connections, int fds_max);
void connection_table_clear(struct connection_table *connections);

/* Adds a record for a newly accepted descriptor, which an older record then loses. -1: it is closed
 * already and only frames are left. Returns NULL without memory, or if fd is out of range. */
struct connection *connection_table_accept(struct connection_table *connections,
                                           enum channel channel, int fd, uint64_t now_ns);

/* Indexes the connection by its number. Without memory, returns false and changes nothing. */
bool connection_table_set_number(struct connection_table *connections,
                                 struct connection *connection, uint32_t number);

/* Records how many received bytes are not delivered yet. */
void connection_table_set_unread(struct connection_table *connections,
                                 struct connection *connection, uint64_t bytes);

/* Releases a reference, on any thread. Accepts NULL. */
void connection_table_release_usage(struct pipe_usage *usage);

/* Detaches the descriptor, which was closed or reused. */
void connection_table_detach(struct connection_table *connections, struct connection *connection);

/* Removes the record from all tables. It stays allocated until connection_table_free_forgotten,
 * because earlier inputs of the core may point to its address. */
void connection_table_forget(struct connection_table *connections, struct connection *connection);
void connection_table_free_forgotten(struct connection_table *connections);

struct connection *connection_table_find(const struct connection_table *connections,
                                         enum channel channel, uint32_t number);
struct connection *connection_table_at(const struct connection_table *connections, int fd);

/* Add a connection to the list `busy`, which router_serve_busy walks, or remove it. */
void connection_table_mark_busy(struct connection_table *connections,
                                struct connection *connection);
void connection_table_mark_idle(struct connection_table *connections,
                                struct connection *connection);

#endif
