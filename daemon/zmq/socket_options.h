/* socket_options.h - a helper for ZeroMQ's socket options. */
#ifndef WEFT_DAEMON_ZMQ_SOCKET_OPTIONS_H
#define WEFT_DAEMON_ZMQ_SOCKET_OPTIONS_H

#include <zmq.h>

static inline bool socket_options_set(void *socket, int option, int value)
{
    return zmq_setsockopt(socket, option, &value, sizeof(value)) == 0;
}

#endif
