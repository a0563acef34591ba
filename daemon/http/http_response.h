/* http_response.h - encodes the head of an HTTP response. */
#ifndef WEFT_DAEMON_HTTP_HTTP_RESPONSE_H
#define WEFT_DAEMON_HTTP_HTTP_RESPONSE_H

#include "daemon/base/bytebuf.h"
#include "proto/span.h"

enum { HTTP_KEEP_ALIVE_S = 15 };

struct http_response {
    int status;
    const char *type;
    const char *headers; /* further lines, each with its CRLF; may be NULL */
    struct span body;    /* of a 304, only its length is sent */
    bool is_stream;      /* it has no length, and ends with the connection */
    bool is_chunked;     /* it has no length, and `body` is empty: chunks follow */
};

/* Appends the status line, the headers and the empty line. */
void http_response_encode_head(struct bytebuf *out, const struct http_response *response,
                               bool keeps_alive);

#endif
