/* transport_traits.h - how sessions differ by their client's transport. */
#ifndef WEFT_MESH_SESSIONS_TRANSPORT_TRAITS_H
#define WEFT_MESH_SESSIONS_TRANSPORT_TRAITS_H

#include <stdint.h>

#include "mesh/transport.h"

struct transport_traits {
    const char *name;      /* $Transport */
    const char *connector; /* $Connector */
    uint64_t heartbeat_ns; /* idle time before the node sends PING */
    /* Its connection numbers count down, in one sequence shared by all such transports. */
    bool has_descending_connections;
    bool receives_addresses;   /* of the nodes, in WELCOME, REFUSED and MOVE */
    bool joins_everyone;       /* its sessions enter rooms.everyone */
    bool always_receives_move; /* during a drain, even if the session cannot fail over */
    bool spares_api_sessions;  /* its filters never match the sessions that HTTP calls share */
    /* The step `anonymous` abstains if the client presents credentials. A cookie is exempt, because
     * a browser sends it unasked. */
    bool requires_valid_credentials;
    /* If the chain is just `anonymous`, a principal and credentials are ignored. Devices such as
     * Tasmota's send default ones. */
    bool has_default_credentials;
    /* It gets GOODBYE when its login expires or is revoked. Other connections are only closed,
     * because released JavaScript clients do not reconnect after GOODBYE. */
    bool receives_login_end;
    /* A retained message of level 0 that does not fit into the topic store is still delivered,
     * because the device could not learn of a refusal. */
    bool delivers_unstored;
    /* Its front end answers CLIENT_PING_AFTER_INPUT, even if the client is gone. */
    bool confirms_input;
    bool closes_after_refusal; /* of an emitted message; see emit_refusal_closes */
    bool has_certificates;     /* a frame's `owner` comes from a TLS certificate, not a CURVE key */
};

const struct transport_traits *transport_traits_of(enum mesh_transport transport);

#endif
