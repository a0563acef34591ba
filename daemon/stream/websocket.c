#include "daemon/stream/websocket.h"

#include <stdlib.h>

enum {
    CONTROL_HEADER_BYTES = 2,
    CONTROL_FRAME_BYTES = CONTROL_HEADER_BYTES + WS_CONTROL_BYTES_MAX
};

#define CLOSE_REPLY_NS (3 * CLOCK_S_NS)

static struct span control_frame(const uint8_t *frame)
{
    return span_of(frame, CONTROL_HEADER_BYTES + (size_t)frame[1]);
}

static void send_pending_pong(struct client_connection *connection)
{
    struct websocket *websocket = &connection->websocket;
    if (websocket->pong != NULL)
        stream_write(&connection->stream, control_frame(websocket->pong));
    free(websocket->pong);
    websocket->pong = NULL;
}

/* While the stream is blocked, only the latest Ping is answered (RFC 6455, 5.5.3). A client that
 * sends Pings and reads nothing could otherwise fill the node's memory. */
static void answer_ping(struct client_connection *connection, struct span payload)
{
    struct websocket *websocket = &connection->websocket;
    if (websocket->pong == NULL)
        websocket->pong = malloc(CONTROL_FRAME_BYTES);
    if (websocket->pong == NULL) {
        connection_evict(connection);
        return;
    }
    size_t header_bytes = ws_frame_encode(websocket->pong, WS_PONG, payload.bytes, NULL);
    memcpy(websocket->pong + header_bytes, payload.data, payload.bytes);
    if (!stream_is_blocked(&connection->stream))
        send_pending_pong(connection);
}

void websocket_close(struct client_connection *connection, uint16_t code, const char *reason)
{
    uint8_t frame[CONTROL_FRAME_BYTES], *payload = frame + CONTROL_HEADER_BYTES;
    /* A partial UTF-8 character would make the Close invalid. */
    size_t reason_bytes =
        span_truncated(span_text(reason), WS_CONTROL_BYTES_MAX - sizeof(code)).bytes;
    if (connection->websocket.is_closing)
        return;
    connection->websocket.is_closing = true;
    send_pending_pong(connection);
    (void)ws_frame_encode(frame, WS_CLOSE, sizeof(code) + reason_bytes, NULL);
    payload[0] = (uint8_t)(code >> 8);
    payload[1] = (uint8_t)code;
    memcpy(payload + sizeof(code), reason, reason_bytes);
    stream_write(&connection->stream, control_frame(frame));
    stream_set_timeout(&connection->stream, CLOSE_REPLY_NS);
}

static size_t on_receive(struct client_connection *connection, uint8_t *data, size_t bytes,
                         bool is_last)
{
    struct websocket *websocket = &connection->websocket;
    struct stream *stream = &connection->stream;
    size_t used = 0, step = 1;
    (void)is_last;
    while (used < bytes && step > 0 && stream_is_open(stream) && !stream->is_paused) {
        struct ws_event event;
        step = ws_parser_next(&websocket->parser, data + used, bytes - used, &event);
        used += step;
        if (event.kind == WS_EVENT_CLOSE) {
            websocket_close(connection, event.close_code, "");
            stream_close(stream);
        } else if (event.kind == WS_EVENT_DATA && !websocket->is_closing) {
            connection->application->receive(connection, event.data, event.bytes, event.is_last);
        } else if (event.kind == WS_EVENT_PING && !websocket->is_closing) {
            answer_ping(connection, span_of(event.data, event.bytes));
        }
    }
    return used;
}

static void on_writable(struct client_connection *connection)
{
    send_pending_pong(connection);
    if (!connection->websocket.is_closing)
        connection->application->writable(connection);
}

static void on_timeout(struct client_connection *connection)
{
    if (connection->websocket.is_closing)
        stream_close(&connection->stream);
    else
        connection->application->timeout(connection);
}

static void on_moved(struct client_connection *connection)
{
    connection_wait(connection);
    connection->application->moved(connection);
}

static void on_close(struct client_connection *connection)
{
    free(connection->websocket.pong);
    connection->websocket.pong = NULL;
}

const struct frontend websocket_frontend = {
    .receive = on_receive,
    .writable = on_writable,
    .timeout = on_timeout,
    .moved = on_moved,
    .close = on_close,
};
