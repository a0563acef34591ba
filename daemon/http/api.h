/* api.h - the front end for the calls of the HTTP API: reads a call and its body, has the first
 * I/O thread execute it, and sends the response.
 * Memory: one block per call, and its body. */
#ifndef WEFT_DAEMON_HTTP_API_H
#define WEFT_DAEMON_HTTP_API_H

#include "daemon/http/http_context.h"

extern const struct frontend api_frontend;

/* Prepares the API's part of a context whose `io` and `shared` are set. */
void api_init(struct http_context *http);

/* Handles MESSAGE_API_CALL, MESSAGE_API_PULL, MESSAGE_API_CANCEL or MESSAGE_API_RETURN. */
void api_dispatch(struct http_context *http, struct thread_message *message);

/* Frees the calls that were in progress. Call it after all threads have ended. */
void api_clear(struct http_context *http);

#endif
