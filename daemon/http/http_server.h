/* http_server.h - the HTTP/1.1 protocol of a connection: routes each request to an application,
 * sends the responses in order, and handles keep-alive, timeouts and the WebSocket upgrade.
 *
 * An application's part ends when it responds. It gets `close` only if the request ends otherwise.
 * Memory: one block per connection, and the parser's. */
#ifndef WEFT_DAEMON_HTTP_HTTP_SERVER_H
#define WEFT_DAEMON_HTTP_HTTP_SERVER_H

#include "daemon/http/http_parser.h"
#include "daemon/http/http_response.h"
#include "daemon/stream/connection.h"

extern const struct frontend http_server_frontend;

/* Returns the current request. It is valid until its response, or the end of its stream. */
struct http_request *http_server_request(const struct client_connection *connection);

/* Sends the response, at any time after `open`. After the head of a stream, the application stays:
 * it writes to the connection's stream, gets `writable`, and ends with stream_close. */
void http_server_respond(struct client_connection *connection,
                         const struct http_response *response);

/* After the head of a chunked response, the application stays too, and gets `writable`. These write
 * a chunk, unless it is empty, and end the application's part. An incomplete response lacks the
 * last chunk and closes the connection, which every HTTP client reports as an error. */
void http_server_write_chunk(struct client_connection *connection, struct span bytes);
void http_server_end_chunks(struct client_connection *connection, bool is_complete);

/* Responds with one line of plain text. */
void http_server_respond_text(struct client_connection *connection, int status, const char *text);

/* Accepts the WebSocket upgrade, for an application that was selected by subprotocol, and moves
 * the connection to that thread. The request becomes invalid. */
void http_server_upgrade(struct client_connection *connection, unsigned thread);

#endif
