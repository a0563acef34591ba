/* websocket.c - the WebSocket transport (RFC 6455). Each session frame is one binary message. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/net/tcp_stream.h"
#include "client/lib/net/tls.h"
#include "client/lib/net/transport.h"
#include "client/lib/net/websocket_frames.h"
#include "proto/envelope.h"

enum { CODE_BYTES = 2 };

#define PROTOCOL "weft.1"

struct websocket {
    struct tcp_stream stream; /* must be first */
    struct frames frames;
    char *errmsg; /* why it ended */
    char accept[WS_ACCEPT_BYTES];
    /* The latest unanswered Ping. While the socket is blocked a newer one replaces it (RFC 6455,
     * section 5.5.3), so a peer that does not read cannot make the output grow. */
    bool has_ping;
    uint8_t ping_bytes, ping[WS_CONTROL_BYTES_MAX];
};

static size_t websocket_begin(struct tcp_stream *stream, char first[TRANSPORT_OPENING_BYTES],
                              const struct transport_web *web)
{
    struct websocket *socket = (struct websocket *)stream;
    size_t bytes = websocket_frames_request(first, web->host, web->path, PROTOCOL);
    websocket_frames_expected_accept(span_of(first, bytes), socket->accept);
    return bytes;
}

/* Ends the connection and records the reason. */
static void fail_connection(struct transport *transport, const char *errmsg)
{
    struct websocket *socket = transport->socket;
    socket->stream.has_ended = true;
    socket->stream.in.begin = socket->stream.in.end;
    if (socket->errmsg == NULL)
        socket->errmsg = strdup(errmsg);
    transport->reason = socket->errmsg;
}

static void websocket_read_handshake(struct transport *transport)
{
    struct websocket *socket = transport->socket;
    struct stream_buffer *in = &socket->stream.in;
    char errmsg[FRAMES_ERRMSG_BYTES];
    size_t used = tcp_stream_buffer_used(in);
    const uint8_t *at = used == 0 ? (const uint8_t *)"" : in->data + in->begin;
    long bytes = websocket_frames_accepted(at, used, PROTOCOL, socket->stream.has_ended, errmsg);
    if (bytes < 0)
        fail_connection(transport, errmsg);
    if (bytes <= 0)
        return;
    const char *reason =
        websocket_frames_validate_upgrade(span_of(at, (size_t)bytes), socket->accept);
    if (reason != NULL) {
        fail_connection(transport, reason);
        return;
    }
    in->begin += (size_t)bytes;
    socket->stream.is_open = true;
}

/* Appends a frame to what is to be written. */
static bool append_frame(struct tcp_stream *stream, enum frame_kind kind, const void *value,
                         size_t bytes)
{
    struct stream_buffer *out = &stream->out;
    if (!tcp_stream_buffer_reserve(out, FRAME_HEADER_BYTES_MAX + bytes))
        return false;
    out->end += websocket_frames_encode(out->data + out->end, kind, value, bytes);
    tcp_stream_flush(stream);
    return true;
}

static void send_close(struct tcp_stream *stream, uint16_t code)
{
    const uint8_t payload[CODE_BYTES] = {(uint8_t)(code >> 8), (uint8_t)code};
    (void)append_frame(stream, FRAME_CLOSE, payload, sizeof payload);
}

/* Sends Close and ends the connection. Does not wait for a blocked socket, because that would delay
 * resuming the session. */
static void close_with(struct transport *transport, uint16_t code, const char *errmsg)
{
    struct tcp_stream *stream = transport->socket;
    send_close(stream, code);
    if (stream->tls != NULL && !stream->has_ended && tcp_stream_buffer_used(&stream->out) == 0)
        tls_end(stream->tls);
    fail_connection(transport, errmsg);
}

/* Answers the server's Close, and records its code or the printable start of its reason. */
static void answer_close(struct transport *transport, const uint8_t *value, size_t bytes)
{
    char errmsg[FRAMES_ERRMSG_BYTES];
    uint16_t reply = ws_frame_close_reply(span_of(value, bytes));
    unsigned code = bytes < CODE_BYTES ? 0 : (unsigned)(value[0] << 8 | value[1]);
    size_t text = bytes < CODE_BYTES ? 0 : bytes - CODE_BYTES, printable = 0;
    while (printable < text && value[CODE_BYTES + printable] >= ' ' &&
           value[CODE_BYTES + printable] <= '~')
        printable++;
    if (printable > 0)
        (void)snprintf(errmsg, sizeof errmsg, "closed the WebSocket: %.*s", (int)printable,
                       (const char *)value + CODE_BYTES);
    else
        (void)snprintf(errmsg, sizeof errmsg, "closed the WebSocket with code %u", code);
    close_with(transport, reply, errmsg);
}

static void answer_ping(struct websocket *socket)
{
    if (socket->has_ping && tcp_stream_buffer_used(&socket->stream.out) == 0)
        socket->has_ping =
            !append_frame(&socket->stream, FRAME_PONG, socket->ping, socket->ping_bytes);
}

static size_t websocket_find(struct transport *transport)
{
    struct websocket *socket = transport->socket;
    struct tcp_stream *stream = &socket->stream;
    struct stream_buffer *in = &stream->in;
    struct frames_found found;
    answer_ping(socket); /* transport_check gets here after it has written what was waiting */
    while (stream->is_open && tcp_stream_buffer_used(in) > 0) {
        enum frames_event event =
            websocket_frames_next(&socket->frames, in->data + in->begin, tcp_stream_buffer_used(in),
                                  LARGE_FRAME_BYTES_MAX, &found);
        const uint8_t *value = in->data + in->begin + found.at;
        if (event == FRAMES_MORE)
            return found.missing;
        if (event == FRAMES_MESSAGE) {
            stream->frame = (struct stream_frame){found.at, found.bytes, found.end};
            return 0;
        }
        if (event == FRAMES_PING) {
            socket->has_ping = true;
            socket->ping_bytes = (uint8_t)found.bytes;
            memcpy(socket->ping, value, found.bytes);
            answer_ping(socket);
        }
        in->begin += found.end;
        if (event == FRAMES_CLOSE)
            answer_close(transport, value, found.bytes);
        if (event == FRAMES_BROKEN)
            close_with(transport, found.code, "violated the protocol");
    }
    return 0;
}

static bool websocket_write(struct tcp_stream *stream, struct span frame)
{
    return append_frame(stream, FRAME_BINARY, frame.data, frame.bytes);
}

static void websocket_end(struct tcp_stream *stream, bool is_graceful)
{
    struct websocket *socket = (struct websocket *)stream;
    if (is_graceful)
        send_close(stream, WS_CLOSE_NORMAL);
    free(socket->errmsg);
}

const struct transport_ops websocket_transport = {
    .socket_bytes = sizeof(struct websocket),
    .begin = websocket_begin,
    .read_handshake = websocket_read_handshake,
    .find = websocket_find,
    .write = websocket_write,
    .end = websocket_end,
};
