/* port_probe.h - uses a plain TCP connection to find out what libzmq does not report: that a
 * connection is refused, or how a peer greets. It also tests whether a local port is vacant. */
#ifndef WEFT_DAEMON_BASE_PORT_PROBE_H
#define WEFT_DAEMON_BASE_PORT_PROBE_H

#include "daemon/base/address.h"
#include "daemon/base/clock.h"
#include "daemon/base/core_input.h"
#include "daemon/base/poller.h"

#define PORT_PROBE_TIMEOUT_NS (3 * CLOCK_S_NS)

enum {
    PORT_PROBE_SLOTS = 128,
    PORT_PROBE_GREETING_BYTES = 17, /* of ZMTP's greeting, up to the end of "CURVE" */
};

enum port_probe_kind {
    PORT_PROBE_LISTENER, /* MESH_LINK_REFUSED follows if the connection is refused */
    PORT_PROBE_KEYS,     /* port_probe_on_ready reports a peer that requires keys */
    PORT_PROBE_GREETING, /* it reports one that greets, which a proxy without a backend does not */
};

struct port_probe {
    struct poller *poller;
    struct address source; /* the address to connect from; no host: the system chooses */
    struct port_probe_slot {
        int fd; /* -1: free */
        uint32_t link;
        enum port_probe_kind kind;
        bool is_reading;
        uint8_t greeting[PORT_PROBE_GREETING_BYTES], greeting_bytes;
        uint64_t until_ns;
    } probes[PORT_PROBE_SLOTS];
    unsigned open;
};

void port_probe_init(struct port_probe *port_probe, struct poller *poller, const char *host);
void port_probe_clear(struct port_probe *port_probe);

/* Connects to a numeric address. Does nothing if all slots are in use, because the core retries. */
void port_probe_start(struct port_probe *port_probe, struct core_input *core, uint32_t link,
                      struct span address, enum port_probe_kind kind);

/* Handles a poller event. Returns true, and sets *link as it was passed, to report a peer. */
bool port_probe_on_ready(struct port_probe *port_probe, struct core_input *core, uint32_t slot,
                         uint32_t *link);

/* Closes probes that are older than PORT_PROBE_TIMEOUT_NS. */
void port_probe_expire(struct port_probe *port_probe, uint64_t now_ns);

/* Returns whether `address` (host:port) belongs to this machine, and no process listens there. It
 * sends nothing, so a firewall cannot change the result, and it never blocks. Of names, it knows
 * only localhost and `own_host`, the name of the address that port_probe_init was given. */
bool port_probe_is_vacant(const struct port_probe *port_probe, const char *own_host,
                          const char *address);

#endif
