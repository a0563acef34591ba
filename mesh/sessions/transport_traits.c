/* transport_traits.c - one row per client transport. */
#include "mesh/sessions/transport_traits.h"

#include "mesh/sessions/session_table.h"

static const struct transport_traits traits[] = {
    [MESH_TRANSPORT_ZMQ] =
        {
            .name = "zmq",
            .connector = "clients",
            .heartbeat_ns = SESSION_HEARTBEAT_NS,
            .receives_addresses = true,
            .joins_everyone = true,
        },
    [MESH_TRANSPORT_WEBSOCKET] =
        {
            .name = "websocket",
            .connector = "web",
            .heartbeat_ns = SESSION_HEARTBEAT_WEB_NS,
            .has_descending_connections = true,
            .joins_everyone = true,
        },
    [MESH_TRANSPORT_HTTP] =
        {
            .name = "http",
            .connector = "web",
            .heartbeat_ns = SESSION_HEARTBEAT_WEB_NS,
            .has_descending_connections = true,
            /* The HTTP API then starts no more calls in the session. */
            .always_receives_move = true,
            .spares_api_sessions = true,
            /* A request with a Bearer token skips the Host and Origin checks. */
            .requires_valid_credentials = true,
        },
    [MESH_TRANSPORT_MQTT] =
        {
            .name = "mqtt",
            .connector = "mqtt",
            .heartbeat_ns = SESSION_HEARTBEAT_NS,
            .has_descending_connections = true,
            .joins_everyone = true,
            .has_default_credentials = true,
            .receives_login_end = true,
            .delivers_unstored = true,
            .confirms_input = true,
            .closes_after_refusal = true,
            .has_certificates = true,
        },
};

const struct transport_traits *transport_traits_of(enum mesh_transport transport)
{
    require((size_t)transport < sizeof traits / sizeof traits[0]);
    return &traits[transport];
}
