#include "daemon/http/http_response.h"

/* Some statuses require a header, which follows their reason phrase here. */
static const char *reason_of(int status)
{
    static const struct {
        int status;
        const char *reason;
    } reasons[] = {
        {200, "OK"},
        {304, "Not Modified"},
        {400, "Bad Request"},
        {401, "Unauthorized\r\nWWW-Authenticate: Bearer"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {409, "Conflict"},
        {413, "Content Too Large"},
        {422, "Unprocessable Content"},
        {426, "Upgrade Required\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13"},
        {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"},
        {501, "Not Implemented"},
        {502, "Bad Gateway"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
        {505, "HTTP Version Not Supported"},
    };
    for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++) {
        if (reasons[i].status == status)
            return reasons[i].reason;
    }
    return "Error";
}

static void append_text(struct bytebuf *out, const char *text)
{
    bytebuf_append(out, text, strlen(text));
}

void http_response_encode_head(struct bytebuf *out, const struct http_response *response,
                               bool keeps_alive)
{
    static_assert(HTTP_KEEP_ALIVE_S == 15, "as the header below says");
    bytebuf_printf(out, "HTTP/1.1 %d %s\r\nContent-Type: %s\r\n", response->status,
                   reason_of(response->status), response->type);
    /* The resource policy keeps other sites from loading a response as a script or an image. */
    if (response->is_chunked)
        append_text(out,
                    "Transfer-Encoding: chunked\r\nCross-Origin-Resource-Policy: same-origin\r\n");
    else if (!response->is_stream)
        bytebuf_printf(out, "Content-Length: %zu\r\nCross-Origin-Resource-Policy: same-origin\r\n",
                       response->body.bytes);
    if (response->headers != NULL)
        append_text(out, response->headers);
    append_text(out, keeps_alive ? "Connection: keep-alive\r\nKeep-Alive: timeout=15\r\n"
                                 : "Connection: close\r\n");
    append_text(out, "X-Content-Type-Options: nosniff\r\n\r\n");
}
