/* transport.h - the client transports. Part of mesh.h, but separate so that all modules can include
 * it. mesh/sessions/transport_traits.c defines how they differ. */
#ifndef WEFT_MESH_TRANSPORT_H
#define WEFT_MESH_TRANSPORT_H

enum mesh_transport {
    MESH_TRANSPORT_ZMQ,
    MESH_TRANSPORT_WEBSOCKET,
    MESH_TRANSPORT_HTTP, /* calls and event streams */
    MESH_TRANSPORT_MQTT,
};

#endif
