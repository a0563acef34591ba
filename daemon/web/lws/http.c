#include "daemon/web/lws/http.h"

#include "daemon/clock.h"
#include "daemon/web/access.h"
#include "daemon/web/lws/api.h"
#include "daemon/web/lws/headers.h"
#include "daemon/web/lws/socket.h"
#include "daemon/web/pages.h"

#include <inttypes.h>
#include <stdio.h>

enum {
    HTTP_KEEPING_BYTES = 256 + FILES_POLICY_BYTES, /* the other headers take some 200 */
    HTTP_PATH_BYTES = 64,                          /* longer ones are none of this port */
};

struct answer {
    int status;
    const char *type;
    const struct web_file *file; /* NULL: the page was written now */
    bool is_packed;              /* the file, by gzip */
    bool is_shared;              /* another site's page may use the file */
};

#define HTTP_TEXT "text/plain; charset=utf-8"

/* -- requests -- */

static enum access http_judge(const struct http *http, struct lws *wsi,
                              const struct http_connection *connection)
{
    char host[HEADERS_TEXT_BYTES], origin[HEADERS_TEXT_BYTES], authorization[HEADERS_TEXT_BYTES];
    if (!headers_copy(wsi, WSI_TOKEN_HOST, host))
        return ACCESS_WRONG_HOST;
    if (!headers_copy(wsi, WSI_TOKEN_ORIGIN, origin))
        return ACCESS_FOREIGN_PAGE;
    if (!headers_copy(wsi, WSI_TOKEN_HTTP_AUTHORIZATION, authorization))
        return ACCESS_NO_TOKEN;
    const struct access_request request = {
        .host = host,
        .origin = origin,
        .authorization = authorization,
        .scheme = "",
        .is_local = connection->is_local && !headers_are_forwarded(wsi),
        .is_proxy = connection->is_proxy,
    };
    return access_judge(&request, http->names, &http->tokens);
}

/* -- pages -- */

static struct answer http_health(struct http *http, bool is_readiness)
{
    char text[HEALTH_TEXT_BYTES];
    uint64_t now_ns = clock_now_ns();
    bool is_good = is_readiness ? health_is_ready(http->now, now_ns, text)
                                : health_is_alive(http->now, now_ns, text);
    page_add(&http->page, "%s\n", text);
    return (struct answer){.status = is_good ? 200 : 503, .type = HTTP_TEXT};
}

static struct answer http_refuse(struct http *http, int status, const char *why)
{
    page_add(&http->page, "%s\n", why);
    return (struct answer){.status = status, .type = HTTP_TEXT};
}

/* Answers with a file, or says that the browser's copy is still good. */
static struct answer http_file(struct http *http, struct lws *wsi, const struct web_file *file)
{
    char known[HEADERS_TEXT_BYTES];
    bool is_known =
        headers_copy(wsi, WSI_TOKEN_HTTP_IF_NONE_MATCH, known) && strstr(known, file->hash) != NULL;
    char encodings[HEADERS_TEXT_BYTES];
    bool is_packed = headers_copy(wsi, WSI_TOKEN_HTTP_ACCEPT_ENCODING, encodings) &&
                     strstr(encodings, "gzip") != NULL;
    if (!is_known && is_packed)
        page_add_bytes(&http->page, file->packed, file->packed_bytes);
    else if (!is_known)
        page_add_bytes(&http->page, file->data, file->bytes);
    return (struct answer){.status = is_known ? 304 : 200,
                           .type = files_type(file),
                           .file = file,
                           .is_packed = is_packed};
}

/* -- encryption -- */

static const char http_plain[] =
    "this port has a certificate: its addresses begin with https:// and wss://";

/* Returns whether everybody in the network can read a request that should be encrypted. Believed
 * proxies stand in a private network, and encrypt for the browser. */
static bool http_is_exposed(const struct http *http, const struct http_connection *connection)
{
    return http->acceptor->encrypted != NULL && !connection->is_encrypted &&
           !connection->is_local && !connection->is_proxy;
}

const char *http_judge_way(const struct http *http, const struct http_connection *connection)
{
    if (http_is_exposed(http, connection))
        return http_plain;
    if (http->needs_proxy && !connection->is_proxy && !connection->is_local &&
        !connection->is_encrypted)
        return "nothing is encrypted here, so this node takes clients through the proxies of "
               "web.proxies only";
    return NULL;
}

/* -- WebSockets -- */

struct refusal {
    int status; /* 0: there is none */
    const char *why;
};

/* Judges the page that opens a WebSocket. Tells the loop about one that is refused. */
const char *http_judge_page(struct http *http, struct lws *wsi,
                            const struct http_connection *connection)
{
    char host[HEADERS_TEXT_BYTES], origin[HEADERS_TEXT_BYTES], scheme[HEADERS_TEXT_BYTES] = "";
    const struct access_request request = {.host = host, .origin = origin, .scheme = scheme};
    if (connection->is_proxy)
        headers_scheme(wsi, scheme);
    else if (connection->is_encrypted)
        memcpy(scheme, "https", sizeof("https"));
    bool is_short =
        headers_copy(wsi, WSI_TOKEN_HOST, host) && headers_copy(wsi, WSI_TOKEN_ORIGIN, origin);
    enum access access =
        is_short ? access_judge_page(&request, http->names, http->origins) : ACCESS_UNKNOWN_SITE;
    if (access == ACCESS_GRANTED)
        return NULL;
    refused_add(http->refused, access_sentence(access), host, origin);
    return access_sentence(access);
}

/* Judges a WebSocket before it begins. */
static struct refusal http_judge_socket(struct http *http, struct lws *wsi)
{
    const struct http_connection *connection = lws_get_opaque_user_data(wsi);
    if (!http->takes_clients)
        return (struct refusal){403, "this node takes no clients here; see web.clients"};
    if (http->now->is_stopping) /* proxies then try the next node */
        return (struct refusal){503, "this node is about to stop; use another one"};
    const char *why = http_judge_way(http, connection);
    if (why != NULL)
        return (struct refusal){403, why};
    if (connection->is_local && headers_are_forwarded(wsi))
        atomic_fetch_add(&http->tally->passed, 1);
    why = http_judge_page(http, wsi, connection);
    return (struct refusal){why == NULL ? 0 : 403, why};
}

/* Returns whether a page will see why it is refused. Browsers show neither status nor text of a
 * failed handshake, so its WebSocket begins, and ends with the reason: see socket_opened. */
static bool http_tells_page(struct lws *wsi, struct refusal refusal)
{
    struct http_connection *connection = lws_get_opaque_user_data(wsi);
    if (refusal.status != 403 || lws_hdr_total_length(wsi, WSI_TOKEN_ORIGIN) == 0)
        return false;
    connection->refusal = refusal.why;
    return true;
}

/* Writes the page that was asked for. */
static struct answer http_answer(struct http *http, struct lws *wsi,
                                 const struct http_connection *connection, const char *path)
{
    bool is_metrics = strcmp(path, "/metrics") == 0;
    if (strcmp(path, "/healthz") == 0 || strcmp(path, "/readyz") == 0)
        return http_health(http, path[1] == 'r');
    if (http_is_exposed(http, connection))
        return http_refuse(http, 403, http_plain);
    if (strcmp(path, "/weft") == 0)
        return http_refuse(http, 426, "here are WebSockets, with the subprotocol weft.1");
    const struct web_file *file = files_find(path);
    if (file != NULL) {
        struct answer answer = http_file(http, wsi, file);
        answer.is_shared = lws_hdr_total_length(wsi, WSI_TOKEN_ORIGIN) > 0 &&
                           http_judge_page(http, wsi, connection) == NULL;
        return answer;
    }
    if (!is_metrics && strcmp(path, "/status.json") != 0)
        return http_refuse(http, 404,
                           "there are /, /healthz, /readyz, /metrics, /status.json, /weft.js and "
                           "/examples/chat.html");
    enum access access = http_judge(http, wsi, connection);
    if (access != ACCESS_GRANTED) {
        atomic_fetch_add(&http->tally->refused, 1);
        return http_refuse(http, access_status(access), access_sentence(access));
    }
    if (is_metrics) {
        metrics_write(&http->page, &http->identity, http->now, clock_now_ns());
        return (struct answer){.status = 200, .type = "text/plain; version=0.0.4; charset=utf-8"};
    }
    status_write(&http->page, &http->identity, http->now, clock_now_ns());
    return (struct answer){.status = 200, .type = "application/json"};
}

/* -- answers -- */

static const char *http_reason(int status)
{
    switch (status) {
    case 200:
        return "OK";
    case 304:
        return "Not Modified";
    case 400:
        return "Bad Request";
    case 401:
        return "Unauthorized\r\nWWW-Authenticate: Bearer";
    case 403:
        return "Forbidden";
    case 404:
        return "Not Found";
    case 409:
        return "Conflict";
    case 411:
        return "Length Required";
    case 413:
        return "Content Too Large";
    case 422:
        return "Unprocessable Content";
    case 429:
        return "Too Many Requests";
    case 501:
        return "Not Implemented";
    case 502:
        return "Bad Gateway";
    case 504:
        return "Gateway Timeout";
    case 405:
        return "Method Not Allowed";
    case 426:
        return "Upgrade Required\r\nUpgrade: websocket";
    default:
        return "Service Unavailable";
    }
}

/* Writes the headers about keeping: a file is asked for again each time, and mostly not sent. */
static void http_describe(struct answer answer, char text[HTTP_KEEPING_BYTES])
{
    if (answer.file == NULL)
        snprintf(text, HTTP_KEEPING_BYTES, "Cache-Control: no-store\r\n%s",
                 answer.status == 405 ? "Allow: GET, HEAD\r\n" : "");
    else
        snprintf(
            text, HTTP_KEEPING_BYTES,
            "Cache-Control: no-cache\r\nETag: \"%s%s\"\r\nVary: Accept-Encoding, Origin\r\n%s%s"
            "Content-Security-Policy: %s\r\n",
            answer.file->hash, answer.is_packed ? "-gzip" : "",
            answer.is_packed ? "Content-Encoding: gzip\r\n" : "",
            answer.is_shared ? "Access-Control-Allow-Origin: *\r\n" : "",
            files_policy(answer.file));
}

/* Sends the page with its header. Returns false if the connection is broken. */
static bool http_send(struct http *http, struct lws *wsi, struct answer answer, bool is_head)
{
    char header[PAGE_FRONT_BYTES - LWS_PRE], keeping[HTTP_KEEPING_BYTES];
    struct page *page = &http->page;
    if (page->has_failed)
        return false;
    http_describe(answer, keeping);
    /* A 304 has no body, and tells the length that a 200 would have. */
    size_t length = answer.file == NULL ? page->bytes
                    : answer.is_packed  ? answer.file->packed_bytes
                                        : answer.file->bytes;
    /* Other sites' pages can't read an answer without Access-Control-Allow-Origin. The last two
     * lines also keep them from loading it as a script or a picture. */
    int bytes = snprintf(header, sizeof(header),
                         "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\n"
                         "%sX-Content-Type-Options: nosniff\r\n"
                         "Cross-Origin-Resource-Policy: same-origin\r\n\r\n",
                         answer.status, http_reason(answer.status), answer.type, length, keeping);
    size_t all = (size_t)bytes + (is_head ? 0 : page->bytes);
    char *start = page_head(page, header);
    return lws_write(wsi, (unsigned char *)start, all, LWS_WRITE_HTTP_HEADERS) >= 0;
}

enum { HTTP_ADVICE_BYTES = 32 };

/* Writes the header that says how a refused call may succeed. */
static void http_advise(int status, uint32_t retry_after_ms, char text[HTTP_ADVICE_BYTES])
{
    uint32_t seconds = retry_after_ms / 1000 + (retry_after_ms % 1000 > 0 || retry_after_ms == 0);
    text[0] = '\0';
    if (status == 405)
        snprintf(text, HTTP_ADVICE_BYTES, "Allow: POST\r\n");
    else if (status == 429 || status == 503)
        snprintf(text, HTTP_ADVICE_BYTES, "Retry-After: %" PRIu32 "\r\n", seconds);
}

const char *http_sharing(const struct http_connection *connection, char text[HTTP_SHARING_BYTES])
{
    if (connection == NULL || connection->site == NULL)
        return "";
    snprintf(text, HTTP_SHARING_BYTES,
             "Access-Control-Allow-Origin: %s\r\nAccess-Control-Allow-Credentials: true\r\n"
             "Access-Control-Allow-Headers: Authorization, Content-Type, Last-Event-ID, "
             "Idempotency-Key\r\n"
             "Access-Control-Max-Age: 600\r\nVary: Origin\r\n",
             connection->site);
    return text;
}

bool http_send_json(struct lws *wsi, struct page *page, int status, uint32_t retry_after_ms,
                    bool ends)
{
    char header[PAGE_FRONT_BYTES - LWS_PRE], sharing[HTTP_SHARING_BYTES], advice[HTTP_ADVICE_BYTES];
    if (page->has_failed)
        return false;
    http_advise(status, retry_after_ms, advice);
    int bytes = snprintf(header, sizeof(header),
                         "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\n"
                         "Content-Length: %zu\r\nCache-Control: no-store\r\n%s%s%s"
                         "X-Content-Type-Options: nosniff\r\n"
                         "Cross-Origin-Resource-Policy: same-origin\r\n\r\n",
                         status, http_reason(status), page->bytes, advice,
                         ends ? "Connection: close\r\n" : "",
                         http_sharing(lws_get_opaque_user_data(wsi), sharing));
    char *start = page_head(page, header);
    return lws_write(wsi, (unsigned char *)start, (size_t)bytes + page->bytes,
                     LWS_WRITE_HTTP_HEADERS) >= 0;
}

/* Fills in the path of a request, and returns its method. */
static int http_method(struct lws *wsi, char path[HTTP_PATH_BYTES])
{
    char *uri = NULL;
    int bytes = 0, method = lws_http_get_uri_and_method(wsi, &uri, &bytes);
    snprintf(path, HTTP_PATH_BYTES, "%.*s", bytes, uri == NULL ? "" : uri);
    return method;
}

/* Answers a request whose headers have come. Returns false if the connection is to be closed. */
static bool http_serve(struct http *http, struct lws *wsi)
{
    struct http_connection *connection = lws_get_opaque_user_data(wsi);
    char path[HTTP_PATH_BYTES];
    int method = http_method(wsi, path);
    if (connection == NULL)
        return false;
    atomic_fetch_add(&http->tally->requests, 1);
    page_start(&http->page);
    struct answer answer = method == LWSHUMETH_GET || method == LWSHUMETH_HEAD
                               ? http_answer(http, wsi, connection, path)
                               : http_refuse(http, 405, "this port answers GET and HEAD only");
    acceptor_answered(http->acceptor, connection);
    return http_send(http, wsi, answer, method == LWSHUMETH_HEAD);
}

static const char http_api[] = "/api/";

/* Returns whether the path is that of a call, and not of a file. */
static bool http_is_call(const char *path)
{
    return strncmp(path, http_api, sizeof(http_api) - 1) == 0 && files_find(path) == NULL;
}

/* Decides about a request to change the protocol. Returns 0: go on; 1: it was answered as an
 * ordinary request; -1: close the connection. libwebsockets refuses protocols that it does not know
 * by itself, frees the headers, and asks all the same. So the protocol is read anew, and a second
 * answer would be taken for that of the next request. */
static int http_upgrade(struct http *http, struct lws *wsi)
{
    char path[HTTP_PATH_BYTES], protocol[HEADERS_TEXT_BYTES];
    if (!headers_copy(wsi, WSI_TOKEN_UPGRADE, protocol) ||
        (strcasecmp(protocol, "websocket") != 0 && strcasecmp(protocol, "h2c") != 0))
        return -1;
    (void)http_method(wsi, path);
    if (http_is_call(path)) { /* it may have a body, which would be lost */
        const struct call_failure failure = calls_failure(
            ERROR_INVALID_ARGUMENT,
            span_text("your client asks for HTTP/2, and this port has HTTP/1.1; in Java say "
                      "HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1)"));
        return api_refuse(http, wsi, &failure);
    }
    if (strcmp(path, "/weft") != 0 || strcasecmp(protocol, "websocket") != 0)
        return http_serve(http, wsi) ? 1 : -1;
    atomic_fetch_add(&http->tally->requests, 1);
    struct refusal refusal = http_judge_socket(http, wsi);
    bool is_ours = headers_copy(wsi, WSI_TOKEN_PROTOCOL, protocol) && strstr(protocol, "weft.1");
    if (refusal.status == 0 && !is_ours)
        refusal = (struct refusal){400, "the subprotocol must be weft.1"};
    if (refusal.status == 0) {
        acceptor_answered(http->acceptor, lws_get_opaque_user_data(wsi));
        return socket_prepare(http, wsi) ? 0 : -1;
    }
    atomic_fetch_add(&http->tally->refused, 1);
    if (is_ours && http_tells_page(wsi, refusal))
        return 0;
    page_start(&http->page);
    return http_send(http, wsi, http_refuse(http, refusal.status, refusal.why), false) ? 1 : -1;
}

/* Begins a call of the API, or answers another request. */
static int http_begin(struct http *http, struct lws *wsi)
{
    char path[HTTP_PATH_BYTES];
    int method = http_method(wsi, path);
    if (http_is_call(path) && lws_get_opaque_user_data(wsi) != NULL) {
        atomic_fetch_add(&http->tally->requests, 1);
        return api_begin(http, wsi, path + sizeof(http_api) - 1, method);
    }
    return !http_serve(http, wsi) || lws_http_transaction_completed(wsi) ? -1 : 0;
}

int http_event(struct lws *wsi, int reason, const void *in, size_t bytes)
{
    struct http *http = lws_context_user(lws_get_context(wsi));
    if (reason == LWS_CALLBACK_HTTP)
        return http_begin(http, wsi);
    if (reason == LWS_CALLBACK_HTTP_BODY || reason == LWS_CALLBACK_HTTP_BODY_COMPLETION ||
        reason == LWS_CALLBACK_HTTP_WRITEABLE)
        return api_event(wsi, reason, in, bytes);
    if (reason == LWS_CALLBACK_HTTP_CONFIRM_UPGRADE)
        return http_upgrade(http, wsi);
    struct http_connection *connection = lws_get_opaque_user_data(wsi);
    if (reason == LWS_CALLBACK_WSI_DESTROY && connection != NULL) {
        if (connection->socket != NULL)
            socket_ended(connection->socket);
        api_ended(http, connection);
        acceptor_ended(http->acceptor, connection);
    }
    bool is_raw = reason == LWS_CALLBACK_RAW_ADOPT || reason == LWS_CALLBACK_RAW_RX ||
                  reason == LWS_CALLBACK_ESTABLISHED;
    return is_raw ? -1 : 0;
}
