/* socket_threads.h - how many I/O threads libzmq gets, and which sockets each one serves.
 *
 *     thread    0         1        2       3         4       5 ...
 *     serves    clients   gossip   peers   clients   peers   clients
 *
 * Gossip has its own thread, so that probes never wait behind bulk traffic. The others are the
 * *data threads*. Without CURVE there is only one, which also serves the peers' forward channel,
 * because a forwarded request then wakes one thread instead of two. With CURVE, large messages cost
 * the data threads five times as much as the loop, so there are more. libzmq gives a new connection
 * to the one of its kind that has the fewest, and never moves it.
 *
 * The layout follows from the context's number of threads, so it needs no state. */
#ifndef WEFT_DAEMON_ZMQ_SOCKET_THREADS_H
#define WEFT_DAEMON_ZMQ_SOCKET_THREADS_H

#include <stdint.h>

#include "proto/envelope.h"

enum { SOCKET_THREADS_CLIENTS_MAX = 8 }; /* half of the highest curve.threads */

/* Returns the default number of data threads for a node with CURVE. */
unsigned socket_threads_choose(unsigned cores, int fds_max);

/* Sets the number of data threads. Call it before the context has a socket. */
void socket_threads_configure(void *context, unsigned data_threads);

/* Returns the threads of a channel, as a value of ZMQ_AFFINITY: a bit for each. */
uint64_t socket_threads_of(void *context, enum channel channel);

/* Restricts the socket's later binds and connects to these threads. Returns false with errno. */
bool socket_threads_assign(void *socket, uint64_t threads);

#endif
