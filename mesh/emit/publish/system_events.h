/* system_events.h - emits a message when an MQTT client connects or disconnects, with EMQX's topics
 * and fields: $SYS/brokers/NODE/clients/CLIENT/connected, and .../disconnected.
 *
 * Only MQTT clients receive these events, with view_session instead of read_topic. For all other
 * clients, $SYS/brokers is an ordinary path, but what they write there reaches no MQTT client. */
#ifndef WEFT_MESH_EMIT_PUBLISH_SYSTEM_EVENTS_H
#define WEFT_MESH_EMIT_PUBLISH_SYSTEM_EVENTS_H

#include "mesh/emit/state.h"

/* Emits an event if the session's client has come or gone since the last call. */
void system_events_update(struct emitter *emitter, struct session *session);

#endif
