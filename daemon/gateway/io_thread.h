/* io_thread.h - an event loop for client connections. It runs on a thread of its own or, in inline
 * mode, as a part of each iteration of the core's loop.
 *
 * It uses plain epoll. An event library would add a second mechanism and a handle per
 * connection, without offering batched socket I/O.
 * Memory: one block, the stream loop's buffers, and the connections. */
#ifndef WEFT_DAEMON_GATEWAY_IO_THREAD_H
#define WEFT_DAEMON_GATEWAY_IO_THREAD_H

#include "daemon/gateway/gateway_ports.h"
#include "daemon/gateway/mqtt_shared.h"
#include "daemon/http/http_context.h"
#include "daemon/stream/acceptor.h"

struct tokens_message {
    struct thread_message message;
    struct access_tokens tokens;
};

struct certificate_message {
    struct thread_message message;
    enum certificate_use use;
    struct ssl_ctx_st *pair; /* this reference belongs to the receiver */
};

struct io_thread_setup {
    unsigned index, threads; /* index == threads: the inline one */
    bool has_inline;
    int inline_epoll_fd; /* of the core's loop, which waits for the inline one's events too */
    struct io_pool_member *members;
    struct mailbox *core_inbox;
    struct io_counters *counters;
    struct http_shared *shared;
    struct mqtt_shared *mqtt;
    int fds_max;
    uint32_t message_bytes_max;
    struct gateway_port *ports;                 /* the first thread takes over their descriptors */
    struct ssl_ctx_st *pairs[CERTIFICATE_USES]; /* see certificate.h; NULL: no TLS */
    const struct access_tokens *tokens;
    struct node_stats *stats; /* the first report, which it takes over; NULL for the inline one */
};

struct io_thread;

/* Creates the loop and, unless it is the inline one, starts its thread. Returns NULL without memory
 * or descriptors. */
struct io_thread *io_thread_new(const struct io_thread_setup *setup);

/* Waits until a thread that was sent MESSAGE_STOP has ended. Returns false at the deadline, which
 * is on the real-time clock. */
bool io_thread_join(struct io_thread *thread, const struct timespec *deadline);

/* Closes the connections that are left, and drops the mail. Call it on each loop after all threads
 * have ended, and io_thread_destroy after that. */
void io_thread_finish(struct io_thread *thread);
void io_thread_destroy(struct io_thread **thread);

/* For the inline loop: */

/* Handles the events of its descriptors. */
void io_thread_handle(struct io_thread *thread, const struct epoll_event *events, unsigned count);

/* Handles the core's messages and ends the iteration. Returns when the next iteration is due at the
 * latest: 0 for at once, UINT64_MAX for never. */
uint64_t io_thread_run(struct io_thread *thread, struct mailbox_item *from_core);

/* Returns the chain in which its messages for the core collect. */
struct mailbox_chain *io_thread_outbox(struct io_thread *thread);

#endif
