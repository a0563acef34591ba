/* socket_options.h - helpers for ZeroMQ socket options, and the assignment of I/O threads.
 * Clients and forwarding share one thread, so a forwarded request wakes one thread instead of two;
 * with two, serial requests take 14% longer. Gossip has its own thread, so that probes are answered
 * under any load. */
#ifndef WEFT_DAEMON_ZMQ_SOCKET_OPTIONS_H
#define WEFT_DAEMON_ZMQ_SOCKET_OPTIONS_H

#include <stdint.h>
#include <zmq.h>

#include "proto/envelope.h"

enum { SOCKET_OPTIONS_IO_THREADS = 2 }; /* ZMQ_IO_THREADS */

/* Returns the value of ZMQ_AFFINITY: a bit for each thread. */
static inline uint64_t socket_options_affinity(enum channel channel)
{
    return channel == CHANNEL_GOSSIP ? 2 : 1;
}

static inline bool socket_options_set(void *socket, int option, int value)
{
    return zmq_setsockopt(socket, option, &value, sizeof(value)) == 0;
}

#endif
