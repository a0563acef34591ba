/* mqtt_login.h - the start and end of a connection: CONNECT and DISCONNECT from the client, and
 * WELCOME, REFUSED and GOODBYE from the core. */
#ifndef WEFT_DAEMON_MQTT_MQTT_LOGIN_H
#define WEFT_DAEMON_MQTT_MQTT_LOGIN_H

#include "daemon/mqtt/mqtt_state.h"

void mqtt_login_on_connect(struct mqtt_session *session, const struct mqtt_packet *packet);
void mqtt_login_on_disconnect(struct mqtt_session *session, const struct mqtt_packet *packet);

void mqtt_login_on_welcome(struct mqtt_session *session, const struct message *message);
void mqtt_login_on_refused(struct mqtt_session *session, const struct message *message);
void mqtt_login_on_goodbye(struct mqtt_session *session, const struct message *message);

#endif
