/* mqtt_inbound.h - messages from the client: PUBLISH becomes EMIT, and the core's answers become
 * acknowledgments in the order of the client's packets.
 * Memory: 4 bytes per unanswered packet, and 8 KiB while a QoS 2 publish awaits its PUBREL. */
#ifndef WEFT_DAEMON_MQTT_MQTT_INBOUND_H
#define WEFT_DAEMON_MQTT_MQTT_INBOUND_H

#include "daemon/mqtt/mqtt_state.h"

void mqtt_inbound_on_publish(struct mqtt_session *session, const struct mqtt_packet *packet);
void mqtt_inbound_on_pubrel(struct mqtt_session *session, struct mqtt_ack ack);

/* Notes what the acknowledgment reports of an EMITTED. Call it before mqtt_inbound_on_answer. */
void mqtt_inbound_on_result(struct mqtt_session *session, uint64_t serial, struct span fields);

/* Handles the answer to a MQTT_CALL_REPLY. */
void mqtt_inbound_on_answer(struct mqtt_session *session, uint64_t serial, enum error code,
                            struct span text);

/* Handles the failure of a MQTT_CALL_QOS0. */
void mqtt_inbound_on_loss(struct mqtt_session *session, enum error code, struct span text);

#endif
