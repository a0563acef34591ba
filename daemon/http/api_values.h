/* api_values.h - converts typed values between the JSON of the HTTP API and the wire.
 * Memory: a decoded value is in the message's `memory`, which api_routes_clear frees. */
#ifndef WEFT_DAEMON_HTTP_API_VALUES_H
#define WEFT_DAEMON_HTTP_API_VALUES_H

#include "daemon/http/api_routes.h"

/* Sets *type and the message's body from `value` and `type`. Without `type` a text is a string, and
 * all else is JSON, which passes unchanged. Returns NULL, or what is wrong. */
const char *api_values_encode(const struct api_params *params, uint8_t *type,
                              struct api_message *message);

/* Adds a member with the value, and `type` if JSON cannot express it. */
void api_values_add(struct bytebuf *out, const char *name, unsigned type, struct span body);

void api_values_add_session(struct bytebuf *out, const char *name, struct session_id id);

/* Adds node names that are separated by commas as an array, unless there are none. */
void api_values_add_nodes(struct bytebuf *out, const char *name, struct span nodes);

#endif
