/* http_client.c - libcurl joins its resolver thread when a transfer ends during a DNS lookup, which
 * would block the only loop. Such a transfer therefore never ends early: its post is *abandoned*,
 * and is freed when the lookup is over. */
#include "client/hooks/http_client.h"

#include <curl/curl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "client/hooks/timing.h"
#include "common/trace_context.h"
#include "proto/request.h"

enum {
    RECONNECT_MS = 250,
    /* No connection attempt starts later than this before the deadline, so that a refused
     * connection is reported as such and does not race with the caller's TIMEOUT. */
    LAST_ATTEMPT_MS = 100,
    /* Many servers close idle connections after 5 s; a body sent at that moment is lost. */
    IDLE_MAX_S = 3,
    ID_BYTES = 64,
};

struct http_client {
    CURLM *multi;
    const struct http_options *options;
    struct list all, abandoned;
    bool has_new; /* posts or free slots that http_client_progress has not seen */
};

/* QUEUED -> RUNNING, which holds a slot of the target, or -> SHED until its callback has run. */
enum post_state { POST_QUEUED, POST_RUNNING, POST_SHED };

struct post {
    struct http_client *http;
    struct list_node node, queue_node;
    struct http_target *target;
    http_response_fn *callback; /* NULL: abandoned */
    void *user;
    CURL *easy; /* NULL: queued, or waiting to reconnect */
    struct curl_slist *headers;
    uint64_t end_ms, retry_ms; /* retry_ms: when to reconnect; 0: not planned */
    uint64_t begin_ms;         /* of the transfer */
    char *response;
    size_t response_bytes, sent, bytes;
    enum post_state state;
    bool is_too_large, is_resolving;
    bool has_waited; /* it found no free slot */
    struct trace_context trace;
    char id[ID_BYTES], refused[HTTP_ERRMSG_BYTES], error[CURL_ERROR_SIZE];
    char app_code[RESPONSE_APP_CODE_BYTES_MAX + 2]; /* one that is too long stays so */
    char body[];
};

/* ---- libcurl callbacks ---- */

/* There is no seek callback, so libcurl cannot send a body twice. */
static size_t on_read(char *buffer, size_t size, size_t count, void *user)
{
    struct post *post = user;
    size_t bytes = size * count, left = post->bytes - post->sent;
    bytes = bytes < left ? bytes : left;
    memcpy(buffer, post->body + post->sent, bytes);
    post->sent += bytes;
    return bytes;
}

static size_t on_write(char *data, size_t size, size_t count, void *user)
{
    struct post *post = user;
    size_t bytes = size * count;
    post->is_too_large = bytes > HTTP_RESPONSE_BYTES_MAX - post->response_bytes;
    char *response =
        post->is_too_large ? NULL : realloc(post->response, post->response_bytes + bytes + 1);
    if (response == NULL)
        return 0; /* ends the transfer */
    memcpy(response + post->response_bytes, data, bytes);
    post->response = response;
    post->response_bytes += bytes;
    response[post->response_bytes] = '\0';
    return bytes;
}

static size_t on_header(char *data, size_t size, size_t count, void *user)
{
    static const char name[] = "weft-app-code:";
    struct post *post = user;
    size_t bytes = size * count, name_bytes = sizeof name - 1;
    if (bytes >= name_bytes && strncasecmp(data, name, name_bytes) == 0) {
        struct span value = span_trimmed(span_of(data + name_bytes, bytes - name_bytes));
        (void)snprintf(post->app_code, sizeof post->app_code, "%.*s", (int)value.bytes,
                       (const char *)value.data);
    }
    return bytes;
}

static void set_resolving(struct post *post, bool is_resolving)
{
    long left_ms = (long)(post->end_ms - post->begin_ms), grace_ms = (long)post->target->grace_ms;
    post->is_resolving = is_resolving;
    curl_easy_setopt(post->easy, CURLOPT_TIMEOUT_MS, is_resolving ? 0L : left_ms + grace_ms);
    if (grace_ms > 0)
        curl_easy_setopt(post->easy, CURLOPT_CONNECTTIMEOUT_MS, is_resolving ? 0L : left_ms);
}

static int on_resolve(void *resolver, void *reserved, void *post)
{
    (void)resolver;
    (void)reserved;
    set_resolving(post, true);
    return 0;
}

static curl_socket_t on_open(void *user, curlsocktype purpose, struct curl_sockaddr *address)
{
    struct post *post = user;
    set_resolving(post, false);
    if (post->callback == NULL)
        return CURL_SOCKET_BAD;
    const struct http_options *options = post->http->options;
    char text[NETWORK_TEXT_BYTES];
    (void)purpose;
    const char *name = egress_filter_format(&address->addr, text);
    bool is_plain = strncasecmp(post->target->url, "https:", 6) != 0;
    switch (egress_filter_check(&address->addr, options->networks, options->networks_count)) {
    case NETWORK_TRUSTED:
        return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
    case NETWORK_PUBLIC:
        if (!is_plain)
            return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
        (void)snprintf(post->refused, sizeof post->refused,
                       "it resolves to %s, and would not be encrypted: use https://, or add \"%s\" "
                       "to \"networks\"",
                       name, name);
        break;
    case NETWORK_PRIVATE:
        (void)snprintf(
            post->refused, sizeof post->refused,
            "it resolves to %s, a private address: if that is intended, add \"%s\" to \"networks\"",
            name, name);
        break;
    case NETWORK_FORBIDDEN:
        (void)snprintf(post->refused, sizeof post->refused,
                       "it resolves to %s, which is always blocked", name);
        break;
    }
    return CURL_SOCKET_BAD;
}

/* ---- one post ---- */

static bool add_header(struct post *post, const char *text)
{
    struct curl_slist *headers = curl_slist_append(post->headers, text);
    if (headers != NULL)
        post->headers = headers;
    return headers != NULL;
}

static bool add_trace_header(struct post *post, const char *name, const char *value)
{
    char line[sizeof "tracestate: " + TRACE_CONTEXT_STATE_BYTES_MAX];
    (void)snprintf(line, sizeof line, "%s: %s", name, value);
    return *value == '\0' || add_header(post, line);
}

/* Signs at send time, because servers reject old timestamps. The deadline is sent as the time left,
 * which needs no synchronized clocks. */
static bool add_headers(struct post *post, uint64_t now)
{
    char signature[SIGNATURE_TEXT_BYTES], line[SIGNATURE_TEXT_BYTES + ID_BYTES];
    uint64_t time_s = (uint64_t)time(NULL);
    signature_write(post->http->options->secrets, post->id, time_s, post->body, post->bytes,
                    signature);
    (void)snprintf(line, sizeof line, "webhook-id: %s", post->id);
    bool is_added = add_header(post, line);
    (void)snprintf(line, sizeof line, "webhook-timestamp: %llu", (unsigned long long)time_s);
    is_added = is_added && add_header(post, line);
    (void)snprintf(line, sizeof line, "weft-timeout-ms: %" PRIu64, post->end_ms - now);
    is_added = is_added && add_header(post, line);
    (void)snprintf(line, sizeof line, "webhook-signature: %s", signature);
    return is_added && add_header(post, line) &&
           add_trace_header(post, "traceparent", post->trace.parent) &&
           add_trace_header(post, "tracestate", post->trace.state) &&
           add_header(post, "Content-Type: application/json") && add_header(post, "Expect:");
}

static void set_options(struct post *post)
{
    CURL *easy = post->easy;
    const char *ca_file = post->http->options->ca_file;
    curl_easy_setopt(easy, CURLOPT_URL, post->target->url);
    curl_easy_setopt(easy, CURLOPT_PRIVATE, post);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, post->headers);
    curl_easy_setopt(easy, CURLOPT_POST, 1L);
    curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)post->bytes);
    curl_easy_setopt(easy, CURLOPT_READFUNCTION, on_read);
    curl_easy_setopt(easy, CURLOPT_READDATA, post);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_write);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, post);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, post);
    curl_easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, on_open);
    curl_easy_setopt(easy, CURLOPT_OPENSOCKETDATA, post);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, post->error);
    curl_easy_setopt(easy, CURLOPT_RESOLVER_START_FUNCTION, on_resolve);
    curl_easy_setopt(easy, CURLOPT_RESOLVER_START_DATA, post);
    set_resolving(post, false);
    curl_easy_setopt(easy, CURLOPT_MAXAGE_CONN, (long)IDLE_MAX_S);
    curl_easy_setopt(easy, CURLOPT_PROXY, ""); /* none, whatever the environment says */
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
#if CURL_AT_LEAST_VERSION(7, 85, 0)
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
#else
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
    curl_easy_setopt(easy, CURLOPT_USERAGENT, "weft-hooks/" WEFT_VERSION);
    if (ca_file != NULL)
        curl_easy_setopt(easy, CURLOPT_CAINFO, ca_file);
}

static void stop_transfer(struct post *post)
{
    if (post->easy != NULL) {
        curl_multi_remove_handle(post->http->multi, post->easy);
        curl_easy_cleanup(post->easy);
    }
    curl_slist_free_all(post->headers);
    free(post->response);
    post->easy = NULL;
    post->headers = NULL;
    post->response = NULL;
    post->response_bytes = 0;
}

/* Starts the transfer, or schedules a retry if out of memory. */
static void start_transfer(struct post *post, uint64_t now)
{
    post->error[0] = '\0';
    post->retry_ms = 0;
    post->easy = curl_easy_init();
    if (post->easy != NULL && add_headers(post, now)) {
        post->begin_ms = now;
        set_options(post);
        if (curl_multi_add_handle(post->http->multi, post->easy) == CURLM_OK)
            return;
    }
    stop_transfer(post);
    post->retry_ms = now + RECONNECT_MS;
}

/* Takes a post out of all lists, and frees or abandons it. */
void http_client_cancel(struct post *post)
{
    list_remove(&post->target->queue, &post->queue_node);
    if (post->state == POST_RUNNING) {
        post->target->running--;
        post->http->has_new |= post->target->queue.count > 0;
    }
    list_remove(&post->http->all, &post->node);
    post->callback = NULL;
    if (post->is_resolving) {
        list_append(&post->http->abandoned, &post->node);
        return;
    }
    stop_transfer(post);
    free(post);
}

static void complete_post(struct post *post, struct http_response *response)
{
    response->body = post->response == NULL ? "" : post->response;
    response->bytes = post->response_bytes;
    post->callback(response, post->user);
    http_client_cancel(post);
}

static void fail_post(struct post *post, enum http_outcome outcome, bool is_timed_out,
                      const char *errmsg)
{
    struct http_response failed = {.outcome = outcome,
                                   .type = "",
                                   .errmsg = errmsg,
                                   .is_timed_out = is_timed_out,
                                   .is_shed = post->state == POST_SHED};
    complete_post(post, &failed);
}

/* Completes the post, or schedules a reconnect if nothing was sent and time remains. */
static void finish_transfer(struct post *post, CURLcode code, uint64_t now)
{
    struct http_response callback = {.outcome = HTTP_RESPONDED, .type = ""};
    const char *errmsg = post->error[0] == '\0' ? curl_easy_strerror(code) : post->error;
    bool is_final = post->refused[0] != '\0' || code == CURLE_PEER_FAILED_VERIFICATION ||
                    now + RECONNECT_MS + LAST_ATTEMPT_MS >= post->end_ms;
    bool is_timed_out = code == CURLE_OPERATION_TIMEDOUT || now >= post->end_ms;
    char *type = NULL;
    curl_off_t retry_after_s = 0;
    post->is_resolving = false;
    if (post->callback != NULL && post->sent > 0 && (code == CURLE_OK || is_timed_out))
        service_time_record(&post->target->service_time, now - post->begin_ms);
    if (post->callback == NULL) {
        list_remove(&post->http->abandoned, &post->node);
        stop_transfer(post);
        free(post);
    } else if (code == CURLE_OK) {
        curl_easy_getinfo(post->easy, CURLINFO_RESPONSE_CODE, &callback.status);
        curl_easy_getinfo(post->easy, CURLINFO_CONTENT_TYPE, &type);
        curl_easy_getinfo(post->easy, CURLINFO_RETRY_AFTER, &retry_after_s);
        callback.retry_after_s = retry_after_s;
        callback.type = type == NULL ? "" : type;
        callback.app_code = post->app_code[0] == '\0' ? nullptr : post->app_code;
        complete_post(post, &callback);
    } else if (post->sent > 0) {
        fail_post(post, HTTP_INTERRUPTED, is_timed_out,
                  post->is_too_large ? "its response exceeds 1 MiB" : errmsg);
    } else if (is_final) {
        fail_post(post, HTTP_NOT_SENT, is_timed_out,
                  post->refused[0] == '\0' ? errmsg : post->refused);
    } else {
        stop_transfer(post);
        post->retry_ms = now + RECONNECT_MS;
    }
}

/* ---- all posts ---- */

struct http_client *http_client_new(const struct http_options *options)
{
    struct http_client *http = calloc(1, sizeof *http);
    if (http == NULL)
        return NULL;
    http->options = options;
    http->multi = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_multi_init() : NULL;
    if (http->multi == NULL)
        http_client_destroy(&http);
    return http;
}

/* Lookups must not delay the shutdown, so their client stays allocated and reachable. */
static struct http_client *volatile left_to_exit;

void http_client_destroy(struct http_client **http)
{
    if (*http == NULL)
        return;
    while ((*http)->all.first != NULL)
        http_client_cancel(CONTAINER_OF((*http)->all.first, struct post, node));
    if ((*http)->abandoned.count == 0) {
        curl_multi_cleanup((*http)->multi);
        curl_global_cleanup();
        free(*http);
    } else {
        left_to_exit = *http;
    }
    *http = NULL;
}

struct post *http_client_send(struct http_client *http, struct http_target *target, const char *id,
                              const char *body, uint32_t timeout_ms, http_response_fn *callback,
                              void *user)
{
    size_t bytes = strlen(body);
    struct post *post =
        target->queue.count >= HTTP_QUEUE_MAX ? NULL : calloc(1, sizeof *post + bytes + 1);
    if (post == NULL)
        return NULL;
    post->http = http;
    post->target = target;
    post->callback = callback;
    post->user = user;
    post->end_ms = timing_now_ms() + timeout_ms;
    post->has_waited = target->running + target->queue.count >= target->concurrency;
    post->bytes = bytes;
    memcpy(post->body, body, bytes + 1);
    (void)snprintf(post->id, sizeof post->id, "%s", id);
    list_prepend(&http->all, &post->node);
    list_append(&target->queue, &post->queue_node);
    http->has_new = true;
    return post;
}

void http_client_set_trace(struct post *post, struct span headers)
{
    trace_context_read(&post->trace, headers);
}

bool http_client_is_queued(const struct post *post)
{
    return post->state == POST_QUEUED;
}

static uint64_t time_left_ms(const struct post *post, uint64_t now)
{
    return post->end_ms > now ? post->end_ms - now : 0;
}

/* Gives the free slots to the oldest posts that can finish in time. One that found a free slot is
 * always sent, because only its response can show that a slow server has recovered. */
static void assign_slots(struct http_target *target, uint64_t now)
{
    while (target->queue.first != NULL && target->running < target->concurrency) {
        struct post *post = CONTAINER_OF(target->queue.first, struct post, queue_node);
        const struct post *newest = CONTAINER_OF(target->queue.last, struct post, queue_node);
        bool is_late = post->has_waited &&
                       service_time_is_too_late(&target->service_time, time_left_ms(post, now),
                                                time_left_ms(newest, now));
        list_remove(&target->queue, &post->queue_node);
        post->state = is_late ? POST_SHED : POST_RUNNING;
        post->retry_ms = now;
        target->running += !is_late;
    }
}

/* Starts queued posts as concurrency allows, and fails those that expired unsent. */
static void start_due_posts(struct http_client *http)
{
    uint64_t now = timing_now_ms();
    http->has_new = false;
    for (struct list_node *node = http->all.first, *next; node != NULL; node = next) {
        struct post *post = CONTAINER_OF(node, struct post, node);
        next = node->next;
        assign_slots(post->target, now);
        if (post->easy == NULL && post->end_ms <= now)
            fail_post(post, HTTP_NOT_SENT, true, "the deadline has expired");
        else if (post->state == POST_SHED)
            fail_post(post, HTTP_NOT_SENT, false,
                      "it is overloaded: a queued post had too little time left");
        else if (post->is_resolving && post->end_ms <= now)
            fail_post(post, HTTP_NOT_SENT, true, "the DNS lookup timed out");
        else if (post->retry_ms != 0 && post->retry_ms <= now)
            start_transfer(post, now);
    }
}

void http_client_progress(struct http_client *http)
{
    int running = 0, left = 0;
    start_due_posts(http);
    (void)curl_multi_perform(http->multi, &running);
    for (CURLMsg *message; (message = curl_multi_info_read(http->multi, &left)) != NULL;) {
        struct post *post = NULL;
        CURLcode code = message->data.result;
        curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &post);
        finish_transfer(post, code, timing_now_ms());
    }
}

void http_client_wait(struct http_client *http, int fd, int timeout_ms)
{
    struct curl_waitfd other = {.fd = fd, .events = CURL_WAIT_POLLIN};
    uint64_t now = timing_now_ms();
    for (struct list_node *node = http->all.first; node != NULL; node = node->next) {
        const struct post *post = CONTAINER_OF(node, struct post, node);
        uint64_t next_ms = post->retry_ms != 0 ? post->retry_ms : post->end_ms;
        if ((post->easy == NULL || post->is_resolving) && next_ms < now + (uint64_t)timeout_ms)
            timeout_ms = next_ms > now ? (int)(next_ms - now) : 0;
    }
    (void)curl_multi_poll(http->multi, &other, 1, http->has_new ? 0 : timeout_ms, NULL);
}

unsigned http_client_count(const struct http_client *http)
{
    return http->all.count;
}
