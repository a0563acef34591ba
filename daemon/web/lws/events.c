/* events.c - see events.h. */
#include "daemon/web/lws/events.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/clock.h"
#include "daemon/web/api/streams.h"
#include "daemon/web/lws/api.h"
#include "daemon/web/lws/headers.h"

enum { EVENTS_PATIENCE_S = 10 }; /* for a client that takes nothing */

struct http_stream {
    struct stream stream; /* must be first */
    struct http_stream *next, *previous;
    struct lws *wsi;
    struct http *http;
    bool has_begun; /* the header was sent */
    char text[];    /* the fields of the address */
};

static void wants_out(struct stream *stream)
{
    lws_callback_on_writable(((struct http_stream *)stream)->wsi);
}

/* Reads the fields of the address into the stream. bytes: of its text. Returns NULL, or what is
 * wrong. */
static const char *read_fields(struct http_stream *self, size_t bytes,
                               char why[ARGUMENTS_WHY_BYTES])
{
    static const uint32_t allowed =
        1U << ARGUMENT_SELECTOR | 1U << ARGUMENT_LAST | 1U << ARGUMENT_PIECES | 1U << ARGUMENT_ROOM;
    struct stream *stream = &self->stream;
    struct arguments given = {0};
    if (!api_read_address(self->wsi, &given, self->text, bytes, allowed, &stream->selectors, why))
        return why;
    if (stream->selectors.count == 0 && given.room.bytes == 0)
        return "name topics, or a room: /api/events?selector=prices/** or ?room=chat/7";
    if (given.room.bytes > PATH_BYTES_MAX)
        return "a path has at most 1024 bytes";
    if (given.last > 10000)
        return "last is at most 10000";
    stream->room = given.room;
    stream->last = (uint32_t)given.last + 1;
    stream->takes_pieces = given.pieces;
    return NULL;
}

/* Opens the stream's session. Returns why not, or the code ERROR_OK. */
static struct call_failure open_it(struct http_stream *stream)
{
    struct lws *wsi = stream->wsi;
    char token[HEADERS_BYTES_MAX], id[STREAM_ID_BYTES_MAX + 1];
    union socket_address address;
    int bytes = lws_hdr_custom_length(wsi, "last-event-id:", 14);
    if (bytes > 0 && lws_hdr_custom_copy(wsi, id, sizeof(id), "last-event-id:", 14) != bytes)
        return calls_failure(ERROR_INVALID_ARGUMENT, span_text(STREAM_ID_IS_NONE));
    if (!address_of_peer(lws_get_socket_fd(wsi), &address))
        return calls_failure(ERROR_NOT_READY, span_text("the connection has no address"));
    headers_find_client(wsi, stream->http->proxies, &address);
    struct span secret = api_token(wsi, token);
    if (secret.bytes == 0)
        secret = headers_cookie(wsi, stream->http->cookie, token);
    struct call_failure failure = {
        .status = 401, .code = ERROR_ACCESS_DENIED, .why = span_text("the cookie is too long")};
    if (secret.bytes <= CREDENTIALS_BYTES_MAX)
        failure = stream_open(&stream->stream, &stream->http->callers, secret, &address,
                              span_of((uint8_t *)id, bytes > 0 ? (size_t)bytes : 0));
    sodium_memzero(token, sizeof(token));
    return failure;
}

int events_begin(struct http *http, struct lws *wsi)
{
    struct http_connection *connection = lws_get_opaque_user_data(wsi);
    size_t bytes = 2 + (size_t)lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_URI_ARGS);
    struct http_stream *stream = calloc(1, sizeof(*stream) + bytes);
    char why[ARGUMENTS_WHY_BYTES];
    if (stream == NULL)
        return -1;
    stream->wsi = wsi;
    stream->http = http;
    stream->stream.wants_out = wants_out;
    const char *fault = read_fields(stream, bytes, why);
    const struct call_failure failure =
        fault == NULL ? open_it(stream) : calls_failure(ERROR_INVALID_ARGUMENT, span_text(fault));
    if (failure.code != ERROR_OK) {
        stream_close(&stream->stream);
        free(stream);
        return api_refuse(http, wsi, &failure);
    }
    stream->next = http->streams;
    if (http->streams != NULL)
        http->streams->previous = stream;
    http->streams = stream;
    connection->stream = stream;
    acceptor_released(http->acceptor, connection);
    lws_set_timeout(wsi, NO_PENDING_TIMEOUT, 0);
    return 0;
}

int events_write(struct http_stream *stream)
{
    static const char first[] = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n"
                                "Cache-Control: no-store\r\nX-Accel-Buffering: no\r\n"
                                "X-Content-Type-Options: nosniff\r\nConnection: close\r\n";
    char header[sizeof(first) + HTTP_SHARING_BYTES + 2], sharing[HTTP_SHARING_BYTES];
    struct page *out = &stream->stream.out;
    struct lws *wsi = stream->wsi;
    if (lws_partial_buffered(wsi)) /* libwebsockets calls back */
        return 0;
    lws_set_timeout(wsi, NO_PENDING_TIMEOUT, 0);
    if (out->bytes == 0 || (!stream->stream.is_open && !stream->stream.is_over))
        return stream->stream.is_over ? -1 : 0;
    if (out->has_failed)
        return -1;
    if (!stream->has_begun && !stream->stream.is_open) {
        (void)http_send_json(wsi, out, stream->stream.status, 0, true);
        return -1;
    }
    header[0] = '\0';
    if (!stream->has_begun)
        snprintf(header, sizeof(header), "%s%s\r\n", first,
                 http_sharing(lws_get_opaque_user_data(wsi), sharing));
    char *start = page_head(out, header);
    stream->has_begun = true;
    if (lws_write(wsi, (unsigned char *)start, strlen(header) + out->bytes, LWS_WRITE_HTTP) < 0)
        return -1;
    if (lws_partial_buffered(wsi))
        lws_set_timeout(wsi, PENDING_TIMEOUT_USER_OK, EVENTS_PATIENCE_S);
    stream_written(&stream->stream, clock_now_ns());
    if (stream->stream.is_over)
        lws_callback_on_writable(wsi);
    return 0;
}

void events_keep(struct http *http, uint64_t now_ns)
{
    for (struct http_stream *stream = http->streams; stream != NULL; stream = stream->next)
        stream_keep(&stream->stream, now_ns);
}

void events_ended(struct http_stream *stream)
{
    if (stream->next != NULL)
        stream->next->previous = stream->previous;
    if (stream->previous != NULL)
        stream->previous->next = stream->next;
    else
        stream->http->streams = stream->next;
    stream_close(&stream->stream);
    free(stream);
}
