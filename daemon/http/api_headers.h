/* api_headers.h - the headers of emitted messages, requests and responses in the HTTP API's JSON.
 * Memory: encoded headers are in the message's `headers`, which api_routes_clear frees. */
#ifndef WEFT_DAEMON_HTTP_API_HEADERS_H
#define WEFT_DAEMON_HTTP_API_HEADERS_H

#include "daemon/http/api_routes.h"

/* Encodes the field `headers`, if the call has it: an object of strings, or a list of pairs. Adds
 * the trace context of the HTTP headers. Returns NULL, or an error message. */
const char *api_headers_encode(const struct api_params *params, struct api_message *message,
                               struct span *groups);

/* Adds the member `headers`, a list of pairs, unless there are none. */
void api_headers_add(struct bytebuf *out, struct span groups);

#endif
