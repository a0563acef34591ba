#include "daemon/http/sse_frontend.h"

#include "daemon/http/api_http.h"

#include <stdlib.h>

enum { LAST_MAX = 10000 };

struct event_stream {
    struct sse_stream sse; /* must be first; its texts point into the request */
    struct client_connection *connection;
    struct list_node in_streams;
    bool allows_origin;
    bool has_responded;
};

static void free_stream(struct event_stream *stream)
{
    list_remove(&http_context_of(stream->connection)->streams, &stream->in_streams);
    sse_close(&stream->sse);
    free(stream);
}

static void respond_with_events(const struct event_stream *stream, bool is_complete)
{
    const struct http_response response = {
        .status = 200,
        .type = "text/event-stream",
        .headers = "X-Accel-Buffering: no\r\n",
        .body = span_of(stream->sse.out.data, stream->sse.out.bytes),
        .is_stream = !is_complete,
    };
    api_http_respond(stream->connection, stream->allows_origin, response);
}

/* Responds to a stream that could not begin. An EventSource fails permanently on any status but
 * 200, so after a temporary failure it gets an empty stream with a retry delay. */
static void refuse_stream(struct event_stream *stream)
{
    struct sse_stream *sse = &stream->sse;
    struct http_request *request = http_server_request(stream->connection);
    bool is_temporary = sse->status == 429 || sse->status >= 502;
    atomic_fetch_add(&connection_io(stream->connection)->counters->refused, 1);
    if (is_temporary &&
        http_parser_has_token(request->headers[HEADER_ACCEPT], "text/event-stream")) {
        request->keeps_alive = false; /* to reach another node */
        sse_set_retry_only(sse);
        respond_with_events(stream, true);
    } else {
        api_http_respond_json(stream->connection, stream->allows_origin, sse->status, 0, &sse->out);
    }
    free_stream(stream);
}

static void on_output(struct sse_stream *sse)
{
    struct event_stream *stream = (struct event_stream *)sse;
    struct client_connection *connection = stream->connection;
    if (!sse->is_open) {
        refuse_stream(stream);
        return;
    }
    if (sse->out.has_failed)
        connection_evict(connection);
    if (stream->has_responded)
        stream_write(&connection->stream, span_of(sse->out.data, sse->out.bytes));
    else
        respond_with_events(stream, false);
    stream->has_responded = true;
    if (sse->is_over)
        stream_close(&connection->stream);
    sse_written(sse);
}

static bool is_blocked(const struct sse_stream *sse)
{
    return stream_is_blocked(&((const struct event_stream *)sse)->connection->stream);
}

/* Reads the query into the stream. Returns NULL, or what is wrong. */
static const char *read_query(struct sse_stream *sse, struct http_request *request, struct span *id,
                              char errmsg[PARAMS_ERRMSG_BYTES])
{
    static const uint64_t allowed = PARAM_BIT(SELECTOR) | PARAM_BIT(LAST) | PARAM_BIT(PIECES) |
                                    PARAM_BIT(LATE) | PARAM_BIT(AMENDMENTS) | PARAM_BIT(ROOM) |
                                    PARAM_BIT(LAST_EVENT_ID) | PARAM_BIT(EMITTED);
    struct api_params params = {0};
    if (request->is_chunked || request->content_length > 0)
        return "a GET takes its fields in the query string, and has no body";
    if (!api_params_read_query(&params, request->query, allowed, &sse->selectors, errmsg))
        return errmsg;
    if (sse->selectors.count == 0 && params.room.bytes == 0)
        return "specify topics or a room: /api/events?selector=prices/** or ?room=chat/7";
    if (params.room.bytes > PATH_BYTES_MAX)
        return "a path is limited to 1024 bytes";
    if (params.last > LAST_MAX)
        return "last must be at most 10000";
    sse->room = params.room;
    sse->last = (uint32_t)params.last + 1;
    sse->takes_pieces = params.pieces;
    sse->late = params.late;
    sse->amendments = params.amendments;
    sse->emitted = params.emitted;
    /* A browser that reconnects repeats its first URL, so the header is the more recent one. */
    *id = span_text(request->headers[HEADER_LAST_EVENT_ID]);
    if (id->bytes == 0)
        *id = params.last_event_id;
    return NULL;
}

static void open_stream(struct event_stream *stream, struct http_request *request)
{
    struct client_connection *connection = stream->connection;
    const union socket_address address = http_access_client_address(connection, request);
    struct sse_client client = {.address = &address, .token = http_access_token(request)};
    char errmsg[PARAMS_ERRMSG_BYTES];
    const char *problem = read_query(&stream->sse, request, &client.last_id, errmsg);
    struct api_error error;
    if (client.token.bytes == 0)
        client.cookie = http_access_cookie(connection, request);
    if (problem != NULL)
        error = api_routes_error(ERROR_INVALID_ARGUMENT, span_text(problem));
    else if (client.cookie.bytes > CREDENTIALS_BYTES_MAX)
        error = (struct api_error){.status = 401,
                                   .code = ERROR_ACCESS_DENIED,
                                   .errmsg = span_text("the cookie is too long")};
    else if (!connection_admits_session(connection))
        error = api_routes_error(ERROR_OVERLOADED,
                                 span_text("the node has no file descriptor for another client"));
    else
        error = sse_open(&stream->sse, connection_io(connection), &client);
    if (error.code != ERROR_OK)
        sse_fail(&stream->sse, &error);
}

static void on_request(struct client_connection *connection, struct http_request *request)
{
    struct http_context *http = http_context_of(connection);
    bool allows_origin;
    if (!api_http_admit(connection, request, &allows_origin))
        return;
    if (request->method != METHOD_GET && request->method != METHOD_HEAD) {
        api_http_refuse(connection, allows_origin, 405, ERROR_INVALID_ARGUMENT,
                        "an event stream needs GET");
        return;
    }
    struct event_stream *stream = calloc(1, sizeof(*stream));
    if (stream == NULL) {
        connection_evict(connection);
        return;
    }
    stream->sse.output = on_output;
    stream->sse.is_blocked = is_blocked;
    stream->sse.cache = &http->sse_cache;
    stream->connection = connection;
    stream->allows_origin = allows_origin;
    connection->application_state = stream;
    list_append(&http->streams, &stream->in_streams);
    open_stream(stream, request);
}

static void on_writable(struct client_connection *connection)
{
    sse_resume(connection->application_state);
}

static void on_close(struct client_connection *connection)
{
    if (connection->application_state != NULL)
        free_stream(connection->application_state);
}

const struct frontend sse_frontend = {
    .open = on_request, .writable = on_writable, .close = on_close};

void sse_frontend_heartbeat(struct http_context *http, uint64_t now_ns)
{
    for (struct list_node *at = http->streams.first; at != NULL; at = at->next)
        sse_heartbeat(&CONTAINER_OF(at, struct event_stream, in_streams)->sse, now_ns);
}
