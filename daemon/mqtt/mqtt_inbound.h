/* mqtt_inbound.h - messages from the client: PUBLISH becomes EMIT, and the core's answers become
 * acknowledgments in the order of the client's packets.
 * Memory: 4 bytes per unanswered packet, and 8 KiB while a QoS 2 publish awaits its PUBREL. */
#ifndef WEFT_DAEMON_MQTT_MQTT_INBOUND_H
#define WEFT_DAEMON_MQTT_MQTT_INBOUND_H

#include "daemon/mqtt/mqtt_state.h"

void mqtt_inbound_on_publish(struct mqtt_session *session, const struct mqtt_packet *packet);
void mqtt_inbound_on_pubrel(struct mqtt_session *session, struct mqtt_ack ack);

/* Begins to skip a PUBLISH above the size limit, once `input` has its packet identifier. Before
 * version 5 a client cannot learn the limit, and would resend the packet after each disconnect. */
void mqtt_inbound_on_oversized(struct mqtt_session *session, const struct mqtt_packet *packet,
                               struct span input);

/* Skips input that belongs to that packet, and acknowledges it at its end. Returns the rest. */
struct span mqtt_inbound_skip(struct mqtt_session *session, struct span input);

/* Handles the answer to a MQTT_CALL_REPLY. */
void mqtt_inbound_on_answer(struct mqtt_session *session, uint64_t serial, enum error code,
                            struct span text);

/* Handles the failure of a MQTT_CALL_QOS0. */
void mqtt_inbound_on_loss(struct mqtt_session *session, enum error code, struct span text);

#endif
