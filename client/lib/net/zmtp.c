/* zmtp.c - the transport without keys: ZMTP 3.0 with the NULL mechanism
 * (https://rfc.zeromq.org/spec/23/). libzmq would need three descriptors, two threads, and several
 * times as long to connect.
 *
 *     each side: greeting (64 bytes), READY, then frames
 *     frame:     flags, length in 1 byte or 8, body
 *
 * Greeting and READY are sent together, without waiting for the node's. A node that requires keys
 * names another mechanism, and the connection is dropped. */
#include <string.h>

#include "client/lib/net/tcp_stream.h"
#include "client/lib/net/transport.h"
#include "proto/envelope.h"

enum {
    GREETING_BYTES = 64,
    VERSION_AT = 10,
    MECHANISM_AT = 12,
    HEADER_BYTES = 2,
    HEADER_BYTES_LONG = 9,
    FLAG_MORE = 1,
    FLAG_LONG = 2,
    FLAG_COMMAND = 4,
};

struct zmtp {
    struct tcp_stream stream; /* must be first */
    bool is_greeted;
    bool has_more_parts; /* the current message is multipart, and is dropped */
};

struct header {
    uint8_t flags;
    size_t bytes; /* its own */
    uint64_t value;
};

/* FF, 8 bytes, 7F: the signature; then the version 3.0 and the mechanism; then READY. */
static const char greeting[] = "\xff\0\0\0\0\0\0\0\x01\x7f\x03\0NULL";
static const char ready[] = "\x04\x29\x05READY\x0bSocket-Type\0\0\0\x06"
                            "DEALER\x08Identity\0\0\0";

static bool header_read(const struct stream_buffer *in, struct header *header)
{
    size_t used = tcp_stream_buffer_used(in);
    if (used < HEADER_BYTES)
        return false;
    const uint8_t *at = in->data + in->begin;
    header->flags = at[0];
    header->bytes = (at[0] & FLAG_LONG) != 0 ? HEADER_BYTES_LONG : HEADER_BYTES;
    if (used < header->bytes)
        return false;
    header->value = 0;
    for (size_t i = 1; i < header->bytes; i++)
        header->value = header->value << 8 | at[i];
    return true;
}

static size_t header_write(uint8_t at[HEADER_BYTES_LONG], size_t bytes)
{
    if (bytes <= UINT8_MAX) {
        at[0] = 0;
        at[1] = (uint8_t)bytes;
        return HEADER_BYTES;
    }
    at[0] = FLAG_LONG;
    for (size_t i = 1; i < HEADER_BYTES_LONG; i++)
        at[i] = (uint8_t)((uint64_t)bytes >> (64 - 8 * i));
    return HEADER_BYTES_LONG;
}

static size_t zmtp_begin(struct tcp_stream *stream, char first[TRANSPORT_OPENING_BYTES],
                         const struct transport_web *web)
{
    (void)stream;
    (void)web;
    memset(first, 0, GREETING_BYTES);
    memcpy(first, greeting, sizeof greeting);
    memcpy(first + GREETING_BYTES, ready, sizeof ready);
    return GREETING_BYTES + sizeof ready;
}

/* Returns whether the greeting is that of a node without keys. */
static bool is_ours(const uint8_t *at)
{
    return at[VERSION_AT] >= 3 && memcmp(at + MECHANISM_AT, "NULL", sizeof "NULL") == 0;
}

static void zmtp_read_handshake(struct transport *transport)
{
    struct zmtp *zmtp = transport->socket;
    struct stream_buffer *in = &zmtp->stream.in;
    size_t used = tcp_stream_buffer_used(in);
    if (used == 0 || zmtp->is_greeted)
        return;
    const uint8_t *at = in->data + in->begin;
    if (at[0] != 0xff || (used >= GREETING_BYTES && !is_ours(at))) {
        zmtp->stream.has_ended = true;
        in->begin = in->end;
    }
    if (tcp_stream_buffer_used(in) < GREETING_BYTES)
        return;
    in->begin += GREETING_BYTES;
    zmtp->is_greeted = true;
}

/* Skips commands and multipart messages. The first command is READY. */
static size_t zmtp_find(struct transport *transport)
{
    struct zmtp *zmtp = transport->socket;
    struct tcp_stream *stream = &zmtp->stream;
    struct stream_buffer *in = &stream->in;
    struct header header;
    while (zmtp->is_greeted && header_read(in, &header)) {
        if (header.value > LARGE_FRAME_BYTES_MAX) {
            stream->has_ended = true;
            in->begin = in->end;
            return 0;
        }
        size_t used = tcp_stream_buffer_used(in), bytes = header.bytes + header.value;
        if (used < bytes)
            return bytes - used;
        bool has_more = (header.flags & FLAG_MORE) != 0;
        if ((header.flags & FLAG_COMMAND) != 0) {
            stream->is_open = true;
        } else if (!has_more && !zmtp->has_more_parts) {
            stream->frame = (struct stream_frame){header.bytes, header.value, bytes};
            return 0;
        } else {
            zmtp->has_more_parts = has_more;
        }
        in->begin += bytes;
    }
    return 0;
}

static bool zmtp_write(struct tcp_stream *stream, struct span frame)
{
    uint8_t header[HEADER_BYTES_LONG];
    size_t bytes = header_write(header, frame.bytes);
    return tcp_stream_write(stream, header, bytes, frame.data, frame.bytes);
}

const struct transport_ops zmtp_transport = {
    .socket_bytes = sizeof(struct zmtp),
    .begin = zmtp_begin,
    .read_handshake = zmtp_read_handshake,
    .find = zmtp_find,
    .write = zmtp_write,
};
