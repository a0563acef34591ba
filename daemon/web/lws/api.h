/* api.h - takes calls of the HTTP API from libwebsockets, with their bodies, and sends the answers.
 * Memory: one block a call, and its body. */
#ifndef WEFT_DAEMON_WEB_LWS_API_H
#define WEFT_DAEMON_WEB_LWS_API_H

#include "daemon/web/lws/http.h"

struct http_call;

/* Begins a call, whose headers have come. path: behind /api/. Returns 0, or -1 if the connection is
 * to be closed. */
int api_begin(struct http *http, struct lws *wsi, const char *path, int method);

/* Handles what follows: the body, and when the answer can be sent. Returns the same. */
int api_event(struct lws *wsi, int reason, const void *in, size_t bytes);

/* For events.c: */

/* Reads the fields of an address into text, which must live as long as they do. Returns false, and
 * says why, if they are wrong. selectors: NULL, or gets each of several `selector`. */
bool api_read_address(struct lws *wsi, struct arguments *given, char *text, size_t bytes,
                      uint32_t allowed, struct selectors *selectors, char why[ARGUMENTS_WHY_BYTES]);

/* Copies the header Authorization, and returns the token in it; empty: there is none. text has room
 * for HEADERS_BYTES_MAX. */
struct span api_token(struct lws *wsi, char *text);

/* Answers a request that is wrong, and returns -1: its connection ends. */
int api_refuse(struct http *http, struct lws *wsi, const struct call_failure *failure);

/* Forgets the call of a connection that has ended. */
void api_ended(struct http *http, struct http_connection *connection);

/* Take messages between a call's thread and the first one: MESSAGE_CALL and so on. */
void api_take_call(struct http *http, struct web_message *message);
void api_take_left(struct http *http, struct web_message *message);
void api_take_back(struct http *http, struct web_message *message);

/* Frees calls that were under way when the threads ended. */
void api_clear(struct http *http);

#endif
