/* system_events.h - emits a message when an MQTT client connects or disconnects, with EMQX's topics
 * and fields: $SYS/brokers/NODE/clients/CLIENT/connected, and .../disconnected. Only nodes emit
 * under $SYS/brokers, and reading there requires view_session instead of read_topic. */
#ifndef WEFT_MESH_EMIT_SYSTEM_EVENTS_H
#define WEFT_MESH_EMIT_SYSTEM_EVENTS_H

#include "mesh/emit/state.h"

/* Emits an event if the session's client has come or gone since the last call. */
void system_events_update(struct emitter *emitter, struct session *session);

#endif
