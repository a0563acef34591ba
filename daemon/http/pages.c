#include "daemon/http/pages.h"

#include "daemon/http/health.h"
#include "daemon/http/http_access.h"
#include "daemon/http/http_server.h"
#include "daemon/http/metrics.h"
#include "daemon/http/static_files.h"
#include "daemon/http/status.h"
#include "daemon/zmq/guard.h"

#include <fcntl.h>
#include <unistd.h>

static void refuse(struct client_connection *connection, int status, const char *errmsg)
{
    atomic_fetch_add(&connection_io(connection)->counters->refused, 1);
    http_server_respond_text(connection, status, errmsg);
}

/* The next client would get the lowest free descriptor, and so does a duplicate. */
static bool has_descriptor_for_client(const struct io_context *io)
{
    int fd = fcntl(io->loop.fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0)
        return false;
    close(fd);
    return guard_admits(fd, io->fds_max);
}

static void serve_health(struct client_connection *connection, bool is_readiness)
{
    const struct http_context *http = http_context_of(connection);
    char text[HEALTH_TEXT_BYTES];
    bool is_valid = is_readiness ? health_is_ready(http->stats, clock_now_ns(), text)
                                 : health_is_alive(http->stats, clock_now_ns(), text);
    if (is_valid && is_readiness && !has_descriptor_for_client(http->io))
        http_server_respond_text(connection, 503, "out of file descriptors");
    else
        http_server_respond_text(connection, is_valid ? 200 : 503, text);
}

/* Browsers revalidate a file each time, and mostly get 304. */
static void serve_file(struct client_connection *connection, const struct http_request *request,
                       const struct static_file *file)
{
    struct bytebuf *headers = &http_context_of(connection)->headers;
    bool is_gzip = strstr(request->headers[HEADER_ACCEPT_ENCODING], "gzip") != NULL;
    bool allows_origin = request->headers[HEADER_ORIGIN][0] != '\0' &&
                         http_access_check_browser(connection, request) == NULL;
    bytebuf_reset(headers);
    bytebuf_printf(headers,
                   "Cache-Control: no-cache\r\nETag: \"%s%s\"\r\nVary: Accept-Encoding, Origin\r\n"
                   "%s%sContent-Security-Policy: %s\r\n",
                   file->hash, is_gzip ? "-gzip" : "", is_gzip ? "Content-Encoding: gzip\r\n" : "",
                   allows_origin ? "Access-Control-Allow-Origin: *\r\n" : "",
                   static_files_policy(file));
    const struct http_response response = {
        .status = strstr(request->headers[HEADER_IF_NONE_MATCH], file->hash) != NULL ? 304 : 200,
        .type = static_files_type(file),
        .headers = headers->data,
        .body =
            is_gzip ? span_of(file->packed, file->packed_bytes) : span_of(file->data, file->bytes),
    };
    if (headers->has_failed)
        connection_evict(connection);
    else
        http_server_respond(connection, &response);
}

static void serve_operator(struct client_connection *connection, const struct http_request *request,
                           bool is_metrics)
{
    struct http_context *http = http_context_of(connection);
    enum access access = http_access_check_operator(connection, request);
    if (access != ACCESS_GRANTED) {
        refuse(connection, access_status(access), access_message(access));
        return;
    }
    bytebuf_reset(&http->body);
    bool has_token = http->tokens.count > 0; /* if there are any, access has required one */
    if (is_metrics)
        metrics_write(&http->body, &http->shared->identity, http->stats, clock_now_ns(), has_token);
    else
        status_write(&http->body, &http->shared->identity, http->stats, clock_now_ns());
    const struct http_response response = {
        .status = 200,
        .type = is_metrics ? "text/plain; version=0.0.4; charset=utf-8" : "application/json",
        .headers = "Cache-Control: no-store\r\n",
        .body = span_of(http->body.data, http->body.bytes),
    };
    if (http->body.has_failed)
        connection_evict(connection);
    else
        http_server_respond(connection, &response);
}

static void refuse_subprotocol(struct client_connection *connection,
                               const struct http_request *request)
{
    const char *foreign = http_access_check_browser(connection, request);
    if (foreign != NULL)
        refuse(connection, 403, foreign);
    else
        refuse(connection, 400, "the subprotocol must be weft.1");
}

static void on_request(struct client_connection *connection, struct http_request *request)
{
    const char *path = request->path, *exposed = http_access_check_encryption(connection);
    const struct static_file *file = static_files_find(path);
    bool is_weft = strcmp(path, "/weft") == 0;
    if (request->method != METHOD_GET && request->method != METHOD_HEAD)
        refuse(connection, 405,
               "this path supports GET and HEAD only; the HTTP API is under /api/");
    else if (strcmp(path, "/healthz") == 0 || strcmp(path, "/readyz") == 0)
        serve_health(connection, path[1] == 'r');
    else if (exposed != NULL)
        refuse(connection, 403, exposed);
    else if (is_weft && request->wants_upgrade &&
             http_parser_has_token(request->headers[HEADER_UPGRADE], "websocket"))
        refuse_subprotocol(connection, request);
    else if (is_weft)
        http_server_respond_text(connection, 426,
                                 "this is a WebSocket endpoint, with the subprotocol weft.1");
    else if (file != NULL)
        serve_file(connection, request, file);
    else if (strcmp(path, "/metrics") == 0 || strcmp(path, "/status.json") == 0)
        serve_operator(connection, request, path[1] == 'm');
    else
        http_server_respond_text(connection, 404,
                                 "available paths are /, /healthz, /readyz, /metrics, "
                                 "/status.json, /weft.js and /examples/chat.html");
}

const struct frontend pages_frontend = {.open = on_request};
