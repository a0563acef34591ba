/* curve.h - configures CURVE encryption on sockets (zmq_curve(7)), with a self-test. */
#ifndef WEFT_DAEMON_ZMQ_CURVE_H
#define WEFT_DAEMON_ZMQ_CURVE_H

#include "daemon/auth/keyring.h"
#include "daemon/zmq/zap.h"
#include "proto/envelope.h"

/* Makes a socket accept only keys that the ZAP handler accepts. Call it before the socket is bound.
 * Returns false with errno; the socket must not be bound then. */
bool curve_serve(void *socket, const struct keyring *keyring, enum channel channel);

/* Makes a socket use this node's key, and connect only to a server that has server_key. Call it
 * before the socket is connected. */
bool curve_dial(void *socket, const struct keyring *keyring, const char *server_key);

/* Connects to a bound port with a fresh key, and waits up to 3 s. server_key: the port's public
 * key. Returns true if this node's ZAP handler refused the key; otherwise the port must not
 * serve. errno is then ETIMEDOUT if the port could not be reached. */
bool curve_rejects_unknown_key(void *context, const struct address *address, const char *server_key,
                               struct zap *zap);

#endif
