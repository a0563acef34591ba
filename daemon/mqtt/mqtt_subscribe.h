/* mqtt_subscribe.h - SUBSCRIBE and UNSUBSCRIBE, which take one native call per filter, and the
 * node's statistics under $SYS.
 * Memory: one block per unanswered packet. */
#ifndef WEFT_DAEMON_MQTT_MQTT_SUBSCRIBE_H
#define WEFT_DAEMON_MQTT_MQTT_SUBSCRIBE_H

#include "daemon/mqtt/mqtt_state.h"

void mqtt_subscribe_on_packet(struct mqtt_session *session, const struct mqtt_packet *packet);

/* Returns whether this answer ends the connection. Many devices never retry a refused SUBSCRIBE,
 * but all of them reconnect. */
static inline bool mqtt_subscribe_refusal_closes(enum error code)
{
    return code == ERROR_CLUSTER_ROUTING || code == ERROR_NOT_READY;
}

/* Handles the answer to a MQTT_CALL_FILTER. */
void mqtt_subscribe_on_answer(struct mqtt_session *session, uint64_t serial, enum error code);

/* Returns whether a SUBSCRIBE is unanswered, and no unanswered packet is overdue. */
bool mqtt_subscribe_is_awaited(const struct mqtt_session *session);

/* Handles the SUBSCRIPTIONS of a resumed session. */
void mqtt_subscribe_on_resumed(struct mqtt_session *session, const struct message *message);

/* Checks that the client may view the statistics; the answer has this correlation. */
void mqtt_subscribe_check_stats(struct mqtt_session *session, uint64_t correlation);

/* Publishes the statistics that the client has subscribed to. */
void mqtt_subscribe_send_stats(struct mqtt_session *session, bool is_replay);

void mqtt_subscribe_clear(struct mqtt_session *session);

#endif
