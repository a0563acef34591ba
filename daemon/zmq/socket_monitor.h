/* socket_monitor.h - reads libzmq's connection events for a socket.
 * A full monitor blocks libzmq's I/O thread, so its queue is unbounded and must be drained until
 * socket_monitor_stop. A monitor belongs to the thread of the monitored socket. */
#ifndef WEFT_DAEMON_ZMQ_SOCKET_MONITOR_H
#define WEFT_DAEMON_ZMQ_SOCKET_MONITOR_H

#include <stdint.h>

struct socket_monitor_event {
    uint16_t event; /* ZMQ_EVENT_.. */
    int32_t value;  /* a descriptor, or an errno */
};

/* Monitors these events. Call it before bind or connect. Returns NULL with errno. */
void *socket_monitor_open(void *context, void *socket, int events);

/* Stops the events. Call it before the socket and its monitor are closed: the socket lives on in
 * libzmq's threads for a while, and an event without a reader would block them. */
void socket_monitor_stop(void *socket);
void socket_monitor_close(void **monitor);

/* Reads the next event. Returns false if none is pending. */
bool socket_monitor_next(void *monitor, struct socket_monitor_event *event);

#endif
