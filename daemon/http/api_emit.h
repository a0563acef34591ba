/* api_emit.h - emitted messages in the HTTP API: the call `emit`, and their JSON in streams. */
#ifndef WEFT_DAEMON_HTTP_API_EMIT_H
#define WEFT_DAEMON_HTTP_API_EMIT_H

#include "daemon/http/api_routes.h"

/* The route's functions; see struct api_route. */
const char *api_emit_encode(const struct api_params *params, struct api_message *message);
void api_emit_render(struct bytebuf *out, const struct message *reply,
                     const struct api_params *params);

/* Renders a delivery as a JSON object. */
void api_emit_add_delivery(struct bytebuf *out, const struct emit_delivery *delivery,
                           struct span value);

#endif
