/* frontends.h - the table that selects a front end by listener, subprotocol and path. */
#ifndef WEFT_DAEMON_GATEWAY_FRONTENDS_H
#define WEFT_DAEMON_GATEWAY_FRONTENDS_H

#include "daemon/stream/connection.h"

#define FRONTENDS_WEB "web"                /* the listener of web.port */
#define FRONTENDS_MQTT "mqtt"              /* those of mqtt.port and mqtt.tls_port */
#define FRONTENDS_MQTT_WEBSOCKET "mqtt-ws" /* those of mqtt.ws_address and mqtt.wss_address */

extern const struct frontend_route frontends_table[];

#endif
