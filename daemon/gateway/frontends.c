#include "daemon/gateway/frontends.h"

#include "daemon/gateway/mqtt_frontend.h"
#include "daemon/gateway/native.h"
#include "daemon/http/api.h"
#include "daemon/http/http_server.h"
#include "daemon/http/pages.h"
#include "daemon/http/sse_frontend.h"

static void require_mqtt(struct client_connection *connection, struct http_request *request)
{
    (void)request;
    http_server_respond_text(connection, 426,
                             "this is a WebSocket endpoint, with the subprotocol mqtt");
}

static const struct frontend mqtt_only_frontend = {.open = require_mqtt};

const struct frontend_route frontends_table[] = {
    {FRONTENDS_WEB, NULL, NULL, &http_server_frontend},
    {FRONTENDS_WEB, "weft.1", "/weft", &native_frontend},
    {FRONTENDS_WEB, "mqtt", "/", &mqtt_frontend_websocket},
    {FRONTENDS_WEB, "mqttv3.1", "/", &mqtt_frontend_websocket},
    {FRONTENDS_WEB, NULL, "/api/events", &sse_frontend},
    {FRONTENDS_WEB, NULL, "/api/openapi.json", &pages_frontend},
    {FRONTENDS_WEB, NULL, "/api/", &api_frontend},
    {FRONTENDS_WEB, NULL, "/", &pages_frontend},
    {FRONTENDS_MQTT, NULL, NULL, &mqtt_frontend},
    {FRONTENDS_MQTT_WEBSOCKET, NULL, NULL, &http_server_frontend},
    {FRONTENDS_MQTT_WEBSOCKET, "mqtt", "/", &mqtt_frontend_websocket},
    {FRONTENDS_MQTT_WEBSOCKET, "mqttv3.1", "/", &mqtt_frontend_websocket},
    {FRONTENDS_MQTT_WEBSOCKET, NULL, "/", &mqtt_only_frontend},
    {NULL, NULL, NULL, NULL},
};
