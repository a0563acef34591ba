/* http_parser.h - incremental parser for HTTP/1.0 and 1.1 requests, around llhttp and without I/O.
 *
 *     HEAD, BODY.., END      then http_parser_reset for the next request
 *
 * Memory: one block, and the request's target and known headers until the reset. */
#ifndef WEFT_DAEMON_HTTP_HTTP_PARSER_H
#define WEFT_DAEMON_HTTP_HTTP_PARSER_H

#include "proto/span.h"

enum { HTTP_HEAD_BYTES_MAX = 32 * 1024 }; /* request line and headers */

/* The headers that weftd reads. X(NAME, "name", separator): repeated ones are joined with the
 * separator; NULL: repeating it is an error. */
#define HEADER_LIST(X)                                                                             \
    X(ACCEPT, "accept", ", ")                                                                      \
    X(ACCEPT_ENCODING, "accept-encoding", ", ")                                                    \
    X(AUTHORIZATION, "authorization", NULL)                                                        \
    X(CONTENT_ENCODING, "content-encoding", ", ")                                                  \
    X(CONTENT_TYPE, "content-type", ", ")                                                          \
    X(COOKIE, "cookie", "; ")                                                                      \
    X(EXPECT, "expect", ", ")                                                                      \
    X(FETCH_SITE, "sec-fetch-site", ", ")                                                          \
    X(FORWARDED, "forwarded", ", ")                                                                \
    X(FORWARDED_FOR, "x-forwarded-for", ", ")                                                      \
    X(FORWARDED_HOST, "x-forwarded-host", ", ")                                                    \
    X(FORWARDED_PROTO, "x-forwarded-proto", ", ")                                                  \
    X(HOST, "host", NULL)                                                                          \
    X(IDEMPOTENCY_KEY, "idempotency-key", NULL)                                                    \
    X(IF_NONE_MATCH, "if-none-match", ", ")                                                        \
    X(LAST_EVENT_ID, "last-event-id", ", ")                                                        \
    X(ORIGIN, "origin", NULL)                                                                      \
    X(REAL_IP, "x-real-ip", ", ")                                                                  \
    X(REQUEST_HEADERS, "access-control-request-headers", ", ")                                     \
    X(TRACEPARENT, "traceparent", ", ")                                                            \
    X(TRACESTATE, "tracestate", ", ")                                                              \
    X(TRANSFER_ENCODING, "transfer-encoding", ", ")                                                \
    X(UPGRADE, "upgrade", ", ")                                                                    \
    X(VIA, "via", ", ")                                                                            \
    X(WEBSOCKET_KEY, "sec-websocket-key", NULL)                                                    \
    X(WEBSOCKET_PROTOCOL, "sec-websocket-protocol", ", ")                                          \
    X(WEBSOCKET_VERSION, "sec-websocket-version", ", ")

enum http_header {
#define HEADER_ENUM(NAME, name, separator) HEADER_##NAME,
    HEADER_LIST(HEADER_ENUM)
#undef HEADER_ENUM
        HEADERS
};

enum http_method { METHOD_GET, METHOD_HEAD, METHOD_POST, METHOD_OPTIONS, METHOD_OTHER };

struct http_request {
    enum http_method method;
    const char *path;             /* decoded */
    char *query;                  /* not decoded; the application may do that in place */
    const char *headers[HEADERS]; /* trimmed; empty if absent */
    uint64_t content_length;      /* 0 if the body is chunked */
    bool is_chunked;
    bool is_http_1_0;
    bool keeps_alive;
    bool wants_upgrade; /* Connection names Upgrade */
};

enum http_event_kind {
    HTTP_EVENT_NONE, /* more input is needed */
    HTTP_EVENT_HEAD, /* http_parser_request is valid */
    HTTP_EVENT_BODY,
    HTTP_EVENT_END,
    HTTP_EVENT_ERROR, /* the connection cannot be used further */
};

struct http_event {
    enum http_event_kind kind;
    uint8_t *data; /* BODY: a part without chunk framing, inside the input */
    size_t bytes;
    int status;         /* ERROR: of the response .. */
    const char *errmsg; /* .. and a constant message */
};

struct http_parser;

/* Returns NULL without memory. */
struct http_parser *http_parser_new(void);
void http_parser_destroy(struct http_parser **parser);

/* Wipes the request, which may hold credentials, and prepares for the next one. */
void http_parser_reset(struct http_parser *parser);

/* Parses up to the next event, and returns how many bytes it consumed. Call it until it reports
 * NONE, also when no bytes are left. It may modify the bytes that it consumes. */
size_t http_parser_next(struct http_parser *parser, uint8_t *data, size_t bytes,
                        struct http_event *event);

/* Returns whether the first byte of a request has arrived. */
bool http_parser_has_begun(const struct http_parser *parser);

struct http_request *http_parser_request(struct http_parser *parser);

/* Returns whether a comma-separated header value has that element, ignoring case and parameters. */
bool http_parser_has_token(const char *list, const char *token);

#endif
