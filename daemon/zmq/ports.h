/* ports.h - chooses, binds and advertises the node's three ports.
 * All addresses are numeric, because libzmq would resolve names in its I/O thread and block all
 * traffic. These functions may block on DNS, so they run only at startup. */
#ifndef WEFT_DAEMON_ZMQ_PORTS_H
#define WEFT_DAEMON_ZMQ_PORTS_H

#include "daemon/base/poller.h"
#include "daemon/config/config.h"
#include "daemon/zmq/guard.h"
#include "daemon/zmq/router.h"

struct ports {
    struct address listen;    /* numeric host (or *), port of the clients */
    uint16_t advertised_port; /* of the clients, if a gateway maps other ports to ours; else 0 */
    char advertised[GUARD_CHANNELS][ADDRESS_TEXT_BYTES]; /* by channel: host:port */
};

/* Waits up to 30 s for the listen and advertised addresses, with a note on stderr: at boot, DNS, a
 * VPN or a floating address may be late. Returns whether all exist; later steps report which
 * not. */
bool ports_await(const struct config *config);

/* Resolves the host and the advertised host. Returns false if a name has no address. Warns if other
 * machines cannot reach the advertised address, or if the node does not listen on its family. */
bool ports_resolve(struct ports *ports, struct config *config, struct config_error *error);

/* Binds the routers to the ports N, N+1 and N+2; for port 0, to any three consecutive free ones.
 * Returns false if a port cannot be opened. Call ports_close in either case. */
bool ports_open(struct ports *ports, uint32_t port, void *context,
                struct router routers[GUARD_CHANNELS], struct guard *guard, struct poller *poller,
                struct config_error *error);
void ports_close(struct router routers[GUARD_CHANNELS], struct poller *poller);

#endif
