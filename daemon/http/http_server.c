/* A connection handles one exchange at a time. It is complete when the request was read and the
 * response was written, in either order. Pipelined input stays in the paused stream until then, and
 * while the client does not read its responses. */
#include "daemon/http/http_server.h"

#include "daemon/http/api_routes.h"
#include "daemon/http/http_context.h"
#include "daemon/stream/acceptor.h"
#include "daemon/stream/websocket.h"

#include <stdlib.h>

enum {
    DISCARD_BYTES_MAX = 64 * 1024, /* of an unwanted body; closing is cheaper than reading more */
    COALESCE_BYTES_MAX = 8 * 1024, /* such a body shares a TLS record with its head */
    WEBSOCKET_KEY_BYTES = 24,
    /* The reader of a chunked response sets its pace, and may pause for much longer than others.
     * One that never continues must still free its worker's slot. */
    CHUNKED_STALL_S = 600,
};

#define PROBE_NS (250 * CLOCK_MS_NS) /* most responses come sooner, and then in one piece */
#define HEAD_NS (5 * CLOCK_S_NS)
#define HANDSHAKE_NS (15 * CLOCK_S_NS) /* TLS takes up to two round trips of a slow radio link */
#define BODY_NS (15 * CLOCK_S_NS)
#define RESPONSE_NS                                                                                \
    (610 * CLOCK_S_NS) /* a request may wait 300 s for a handler, and as long again */

enum response_state : uint8_t {
    RESPONSE_NONE,
    RESPONSE_WRITTEN,
    RESPONSE_STREAM, /* the application writes until the connection ends */
    RESPONSE_CHUNKS, /* it writes until http_server_end_chunks */
};

struct exchange {
    struct http_parser *parser;
    const char *subprotocol; /* that selected the application */
    bool has_head, is_request_read;
    enum response_state response;
    bool is_reused; /* the connection has completed an exchange */
    bool is_half_closed;
    uint8_t early_bytes; /* of the response, which were sent ahead; see on_half_closed */
};

struct http_request *http_server_request(const struct client_connection *connection)
{
    return http_parser_request(((const struct exchange *)connection->protocol_state)->parser);
}

static bool has_body(const struct http_request *request)
{
    return request->is_chunked || request->content_length > 0;
}

static void count_refusal(const struct client_connection *connection)
{
    atomic_fetch_add(&connection_io(connection)->counters->refused, 1);
}

/* ---- responses ---- */

static void finish_exchange(struct client_connection *connection, struct exchange *exchange)
{
    http_parser_reset(exchange->parser);
    *exchange = (struct exchange){.parser = exchange->parser, .is_reused = true};
    stream_set_timeout(&connection->stream, HTTP_KEEP_ALIVE_S * CLOCK_S_NS);
    stream_resume(&connection->stream);
}

/* Returns whether the connection can serve another request after a response now. */
static bool can_keep_alive(const struct client_connection *connection)
{
    const struct exchange *exchange = connection->protocol_state;
    const struct http_request *request = http_server_request(connection);
    if (!exchange->has_head || !request->keeps_alive || exchange->is_half_closed ||
        http_context_of(connection)->stats->is_stopping)
        return false;
    /* After Expect it is unknown whether the body will follow. */
    return exchange->is_request_read ||
           (!request->is_chunked && request->content_length <= DISCARD_BYTES_MAX &&
            (request->content_length == 0 || request->headers[HEADER_EXPECT][0] == '\0'));
}

static void write_response(struct client_connection *connection,
                           const struct http_response *response, bool keeps_alive)
{
    struct bytebuf *head = &http_context_of(connection)->head;
    bool is_head = http_server_request(connection)->method == METHOD_HEAD;
    struct span body = is_head || response->status == 304 ? span_of(NULL, 0) : response->body;
    size_t sent = ((const struct exchange *)connection->protocol_state)->early_bytes;
    bool coalesces = body.bytes <= COALESCE_BYTES_MAX;
    bytebuf_reset(head);
    http_response_encode_head(head, response, keeps_alive);
    if (coalesces)
        bytebuf_append(head, body.data, body.bytes);
    if (head->has_failed)
        connection_evict(connection);
    else
        stream_write(&connection->stream, span_of(head->data + sent, head->bytes - sent));
    if (!coalesces)
        stream_write(&connection->stream, body);
}

static void end_response(struct client_connection *connection, struct exchange *exchange,
                         bool keeps_alive)
{
    exchange->response = RESPONSE_WRITTEN;
    connection->application = NULL;
    connection->application_state = NULL;
    connection_wait(connection);
    if (!keeps_alive)
        stream_close(&connection->stream);
    else if (exchange->is_request_read)
        finish_exchange(connection, exchange);
}

void http_server_respond(struct client_connection *connection, const struct http_response *response)
{
    struct exchange *exchange = connection->protocol_state;
    bool keeps_alive = !response->is_stream && can_keep_alive(connection);
    write_response(connection, response, keeps_alive);
    if (response->is_stream) {
        exchange->response = RESPONSE_STREAM;
        stream_set_timeout(&connection->stream, 0);
        stream_resume(&connection->stream); /* input is discarded, but its end must be noticed */
        if (http_server_request(connection)->method == METHOD_HEAD || exchange->is_half_closed)
            stream_close(&connection->stream);
    } else if (response->is_chunked) {
        exchange->response = RESPONSE_CHUNKS;
        stream_set_timeout(&connection->stream, 0);
        stream_set_stall(&connection->stream, CHUNKED_STALL_S);
    } else {
        end_response(connection, exchange, keeps_alive);
    }
}

void http_server_write_chunk(struct client_connection *connection, struct span bytes)
{
    struct bytebuf *head = &http_context_of(connection)->head;
    bool coalesces = bytes.bytes <= COALESCE_BYTES_MAX;
    if (bytes.bytes == 0)
        return;
    bytebuf_reset(head);
    bytebuf_printf(head, "%zx\r\n", bytes.bytes);
    if (coalesces) {
        bytebuf_append(head, bytes.data, bytes.bytes);
        bytebuf_append(head, "\r\n", 2);
    }
    if (head->has_failed)
        connection_evict(connection);
    stream_write(&connection->stream, span_of(head->data, head->bytes));
    if (!coalesces) {
        stream_write(&connection->stream, bytes);
        stream_write(&connection->stream, span_text("\r\n"));
    }
}

void http_server_end_chunks(struct client_connection *connection, bool is_complete)
{
    if (is_complete)
        stream_write(&connection->stream, span_text("0\r\n\r\n"));
    end_response(connection, connection->protocol_state, is_complete && can_keep_alive(connection));
}

void http_server_respond_text(struct client_connection *connection, int status, const char *text)
{
    struct bytebuf *body = &http_context_of(connection)->body;
    bytebuf_reset(body);
    bytebuf_printf(body, "%s\n", text);
    const struct http_response response = {
        .status = status,
        .type = "text/plain; charset=utf-8",
        .headers = status == 405 ? "Cache-Control: no-store\r\nAllow: GET, HEAD\r\n"
                                 : "Cache-Control: no-store\r\n",
        .body = span_of(body->data, body->bytes),
    };
    http_server_respond(connection, &response);
}

/* Ends the connection because its input cannot be used further. The path may be unknown yet, so the
 * error always has the API's format, which callers parse. */
static void fail_exchange(struct client_connection *connection, int status, const char *errmsg)
{
    struct exchange *exchange = connection->protocol_state;
    if (exchange->response != RESPONSE_NONE) {
        stream_close(&connection->stream);
        return;
    }
    if (connection->application != NULL && connection->application->close != NULL)
        connection->application->close(connection);
    exchange->has_head = false; /* no keep-alive */
    enum error code = status == 408   ? ERROR_TIMEOUT
                      : status == 431 ? ERROR_LIMIT_REACHED
                      : status == 503 ? ERROR_OVERLOADED
                                      : ERROR_INVALID_ARGUMENT;
    const struct api_error error = {.status = status, .code = code, .errmsg = span_text(errmsg)};
    struct bytebuf *body = &http_context_of(connection)->body;
    bytebuf_reset(body);
    api_routes_add_error(body, &error);
    bytebuf_append(body, "\n", 1);
    const struct http_response response = {
        .status = status,
        .type = "application/json",
        .headers = "Cache-Control: no-store\r\n",
        .body = span_of(body->data, body->bytes),
    };
    http_server_respond(connection, &response);
}

/* ---- WebSocket ---- */

static void on_close(struct client_connection *connection)
{
    struct exchange *exchange = connection->protocol_state;
    if (exchange != NULL)
        http_parser_destroy(&exchange->parser);
    free(exchange);
    connection->protocol_state = NULL;
}

void http_server_upgrade(struct client_connection *connection, unsigned thread)
{
    const struct exchange *exchange = connection->protocol_state;
    struct bytebuf *head = &http_context_of(connection)->head;
    char accept[WS_ACCEPT_BYTES];
    ws_frame_accept_key(span_text(http_server_request(connection)->headers[HEADER_WEBSOCKET_KEY]),
                        accept);
    bytebuf_reset(head);
    bytebuf_printf(head,
                   "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                   "Connection: Upgrade\r\nSec-WebSocket-Accept: %s\r\n"
                   "Sec-WebSocket-Protocol: %s\r\n\r\n",
                   accept, exchange->subprotocol);
    on_close(connection);
    connection->protocol = &websocket_frontend;
    connection_move(connection, thread);
    if (head->has_failed)
        stream_abort(&connection->stream);
    stream_write(&connection->stream, span_of(head->data, head->bytes));
}

static bool is_websocket_upgrade(const struct http_request *request)
{
    return request->wants_upgrade && request->method == METHOD_GET &&
           http_parser_has_token(request->headers[HEADER_UPGRADE], "websocket");
}

/* Refuses an invalid opening handshake. Returns false if it is valid. */
static bool refuse_upgrade(struct client_connection *connection, const struct http_request *request)
{
    bool is_other_version = strcmp(request->headers[HEADER_WEBSOCKET_VERSION], "13") != 0;
    if (!is_other_version && !has_body(request) &&
        strlen(request->headers[HEADER_WEBSOCKET_KEY]) == WEBSOCKET_KEY_BYTES)
        return false;
    count_refusal(connection);
    http_server_respond_text(connection, is_other_version ? 426 : 400,
                             "a WebSocket handshake needs Sec-WebSocket-Version: 13, a "
                             "Sec-WebSocket-Key of 16 bytes in base64, and no body");
    return true;
}

/* ---- requests ---- */

static bool matches_row(const struct client_connection *connection,
                        const struct frontend_route *row, const struct http_request *request)
{
    if (row->path == NULL || strcmp(row->listener, connection->listener->name) != 0)
        return false;
    size_t bytes = strlen(row->path);
    if (strncmp(request->path, row->path, bytes + (row->path[bytes - 1] != '/')) != 0)
        return false;
    return row->subprotocol == NULL ||
           (is_websocket_upgrade(request) &&
            http_parser_has_token(request->headers[HEADER_WEBSOCKET_PROTOCOL], row->subprotocol));
}

static void begin_request(struct client_connection *connection, struct exchange *exchange)
{
    struct http_request *request = http_parser_request(exchange->parser);
    struct io_context *io = connection_io(connection);
    const struct frontend_route *row = io->frontends;
    atomic_fetch_add(&io->counters->requests, 1);
    exchange->has_head = true;
    stream_set_stall(&connection->stream, 0);
    while (row->frontend != NULL && !matches_row(connection, row, request))
        row++;
    if (has_body(request))
        stream_set_timeout(&connection->stream, BODY_NS);
    if (row->frontend == NULL) {
        http_server_respond_text(connection, 404, "the path must begin with a slash");
        return;
    }
    if (row->subprotocol != NULL && refuse_upgrade(connection, request))
        return;
    exchange->subprotocol = row->subprotocol;
    connection->application = row->frontend;
    row->frontend->open(connection, request);
    if (connection->protocol == &http_server_frontend && exchange->response == RESPONSE_NONE &&
        has_body(request) && !request->is_http_1_0 &&
        http_parser_has_token(request->headers[HEADER_EXPECT], "100-continue"))
        stream_write(&connection->stream, span_text("HTTP/1.1 100 Continue\r\n\r\n"));
}

static void pass_body(struct client_connection *connection, uint8_t *data, size_t bytes,
                      bool is_last)
{
    if (connection->application != NULL && connection->application->receive != NULL)
        connection->application->receive(connection, data, bytes, is_last);
}

static void end_request(struct client_connection *connection, struct exchange *exchange)
{
    exchange->is_request_read = true;
    if (exchange->response != RESPONSE_NONE) {
        finish_exchange(connection, exchange);
        return;
    }
    connection_settle(connection);
    stream_set_timeout(&connection->stream, RESPONSE_NS);
    pass_body(connection, NULL, 0, true);
}

static size_t on_receive(struct client_connection *connection, uint8_t *data, size_t bytes,
                         bool is_last)
{
    struct exchange *exchange = connection->protocol_state;
    struct stream *stream = &connection->stream;
    bool had_begun = http_parser_has_begun(exchange->parser);
    struct http_event event = {.kind = HTTP_EVENT_NONE};
    size_t used = 0;
    (void)is_last;
    if (exchange->response == RESPONSE_STREAM)
        return bytes;
    if (exchange->is_request_read || (!had_begun && stream_is_blocked(stream))) {
        stream_pause(stream);
        return 0;
    }
    do {
        used += http_parser_next(exchange->parser, data + used, bytes - used, &event);
        if (event.kind == HTTP_EVENT_HEAD) {
            begin_request(connection, exchange);
        } else if (event.kind == HTTP_EVENT_BODY) {
            pass_body(connection, event.data, event.bytes, false);
        } else if (event.kind == HTTP_EVENT_END) {
            end_request(connection, exchange);
        } else if (event.kind == HTTP_EVENT_ERROR) {
            count_refusal(connection);
            fail_exchange(connection, event.status, event.errmsg);
        } else if (!had_begun && !exchange->has_head && http_parser_has_begun(exchange->parser)) {
            stream_set_timeout(stream, HEAD_NS);
        }
    } while ((event.kind == HTTP_EVENT_HEAD || event.kind == HTTP_EVENT_BODY) &&
             connection->protocol == &http_server_frontend && stream_is_open(stream));
    if (event.kind == HTTP_EVENT_END && used < bytes) {
        stream_pause(stream); /* other connections run before the next request */
        stream_resume(stream);
    }
    return used;
}

static void on_writable(struct client_connection *connection)
{
    const struct exchange *exchange = connection->protocol_state;
    if (exchange->response == RESPONSE_STREAM || exchange->response == RESPONSE_CHUNKS)
        connection->application->writable(connection);
    else
        stream_resume(&connection->stream);
}

static void on_timeout(struct client_connection *connection)
{
    struct exchange *exchange = connection->protocol_state;
    bool has_begun = http_parser_has_begun(exchange->parser);
    if (exchange->is_half_closed && exchange->early_bytes == 0) {
        struct span version = span_text("HTTP/1.1 ");
        exchange->early_bytes = (uint8_t)version.bytes;
        stream_write(&connection->stream, version);
        stream_set_timeout(&connection->stream, RESPONSE_NS);
        return;
    }
    if (has_begun || !exchange->is_reused)
        atomic_fetch_add(&connection_io(connection)->counters->evicted, 1);
    if (exchange->is_request_read)
        stream_abort(&connection->stream);
    else if (has_begun)
        fail_exchange(connection, 408, "a request's headers must arrive in 5 s, its body in 15 s");
    else
        stream_close(&connection->stream);
}

/* A client that has only shut down its sending side awaits the response, but the call of one that
 * has closed its socket must be cancelled. They look alike until the latter answers data with a
 * reset, so a response that takes long begins early, with the bytes that all of them share. */
static bool on_half_closed(struct client_connection *connection)
{
    struct exchange *exchange = connection->protocol_state;
    if (exchange->response == RESPONSE_CHUNKS)
        return exchange->is_half_closed; /* otherwise the reader has just left */
    if (!exchange->is_request_read || exchange->response != RESPONSE_NONE)
        return false;
    if (!exchange->is_half_closed)
        stream_set_timeout(&connection->stream, PROBE_NS);
    exchange->is_half_closed = true;
    return true;
}

static void on_open(struct client_connection *connection, struct http_request *request)
{
    struct exchange *exchange = calloc(1, sizeof(*exchange));
    (void)request;
    connection->protocol_state = exchange;
    if (exchange != NULL)
        exchange->parser = http_parser_new();
    if (exchange == NULL || exchange->parser == NULL)
        connection_evict(connection);
    stream_set_timeout(&connection->stream, connection->listener->has_tls ? HANDSHAKE_NS : HEAD_NS);
}

const struct frontend http_server_frontend = {
    .open = on_open,
    .receive = on_receive,
    .writable = on_writable,
    .timeout = on_timeout,
    .half_closed = on_half_closed,
    .close = on_close,
};
