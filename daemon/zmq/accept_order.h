/* accept_order.h - restores the order of events on a port that has several I/O threads.
 *
 * libzmq's listener hands a new connection to its thread first, and reports "accepted" afterwards.
 * If the listener is preempted in between, the connection's first frame or its "disconnected" can
 * arrive before that event. The guard would then drop the frame, or keep a record of a closed
 * descriptor, and later shut down whichever connection has reused it.
 *
 * A port has one listener, so at most one "accepted" is outstanding. "disconnected" is reported
 * before the descriptor is closed, so it always precedes the next "accepted" for that descriptor.
 * Memory: a byte per descriptor, paged in on use. A zeroed struct is for a port with one thread,
 * whose events are in order. */
#ifndef WEFT_DAEMON_ZMQ_ACCEPT_ORDER_H
#define WEFT_DAEMON_ZMQ_ACCEPT_ORDER_H

#include <stdint.h>

struct accept_order {
    bool *is_accepted; /* by descriptor: between its two events. nullptr: the port has one thread */
    int fds_max;
    int ended_fd; /* its "disconnected" came first, and is withheld; -1: none */
    uint16_t port;
};

/* Starts to track a port with several threads. Returns false without memory. */
bool accept_order_init(struct accept_order *order, uint16_t port, int fds_max);
void accept_order_clear(struct accept_order *order);

/* Returns how many connections the port may have accepted without an event so far. */
static inline uint32_t accept_order_unreported_max(const struct accept_order *order)
{
    return order->is_accepted != nullptr;
}

/* Records "accepted". Returns whether the connection's "disconnected" was withheld, which the
 * caller must then handle next. */
bool accept_order_accepted(struct accept_order *order, int fd);

/* Records "disconnected". Returns false if it is withheld, because "accepted" is still to come. */
bool accept_order_disconnected(struct accept_order *order, int fd);

/* Returns whether "accepted" may still come for a descriptor from which a frame has arrived. It is
 * also true for the moment between "disconnected" and the closing of the descriptor. */
bool accept_order_is_outstanding(const struct accept_order *order, int fd);

#endif
