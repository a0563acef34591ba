/* mqtt_outbound.h - messages to the client: DELIVER and UPDATE become PUBLISH, and its
 * acknowledgments become ACK. A packet identifier is the inbox position, wrapped to 1..65,535,
 * so it is the same on every node, and nothing is stored per message. */
#ifndef WEFT_DAEMON_MQTT_MQTT_OUTBOUND_H
#define WEFT_DAEMON_MQTT_MQTT_OUTBOUND_H

#include "daemon/mqtt/mqtt_state.h"
#include "proto/emit.h"

/* Handles a DELIVER. Returns whether all plain sessions of its version translate it alike. */
bool mqtt_outbound_on_deliver(struct mqtt_session *session, const struct message *message);

void mqtt_outbound_on_update(struct mqtt_session *session, const struct message *message);

/* Handles a MISSED, which the next message reports to a client of version 5. */
void mqtt_outbound_on_missed(struct mqtt_session *session, const struct message *message);

/* Handles PUBACK, PUBREC or PUBCOMP. */
void mqtt_outbound_on_ack(struct mqtt_session *session, enum mqtt_type type, struct mqtt_ack ack);

/* Sends a delivery, or skips and settles it if the client cannot receive it. */
void mqtt_outbound_publish(struct mqtt_session *session, const struct emit_delivery *delivery,
                           struct span value);

/* Returns whether the session has no options that change a PUBLISH. */
static inline bool mqtt_outbound_is_plain(const struct mqtt_session *session)
{
    return session->filters.count == 0 && session->aliases_out.max == 0 && session->missed == 0;
}

/* Writes a PUBLISH on any topic. Returns false if the client cannot receive it.
 *   headers  of a request or a response; omitted if the packet would be too large with them */
bool mqtt_outbound_write(struct mqtt_session *session, const struct emit_delivery *delivery,
                         struct span headers, struct span value);

#endif
