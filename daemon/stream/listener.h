/* listener.h - accepts TCP connections and distributes them over the I/O threads. */
#ifndef WEFT_DAEMON_STREAM_LISTENER_H
#define WEFT_DAEMON_STREAM_LISTENER_H

#include "daemon/stream/acceptor.h"

struct listener {
    struct stream_watch watch;
    struct io_context *io;
    const struct listener_options *options;
    uint64_t retry_ns; /* when to accept again after descriptors ran out; UINT64_MAX: accepting */
};

/* Takes ownership of a listening socket. Returns false if it cannot be watched. */
bool listener_open(struct listener *listener, struct io_context *io, int fd,
                   const struct listener_options *options);
void listener_close(struct listener *listener);

/* Resumes accepting once retry_ns has passed. */
void listener_on_timer(struct listener *listener);

#endif
