#include "daemon/gateway/frontends.h"

#include "daemon/gateway/mqtt_frontend.h"
#include "daemon/gateway/native.h"
#include "daemon/http/api.h"
#include "daemon/http/http_server.h"
#include "daemon/http/pages.h"
#include "daemon/http/sse_frontend.h"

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
    {NULL, NULL, NULL, NULL},
};
