/* api.c - see api.h. libwebsockets ignores chunked bodies, and some versions pass on more than the
 * announced bytes. So a call must name its length, and nothing beyond it is read.
 *
 * The thread that has the connection reads the call and writes the answer. Between the two the call
 * belongs to the first thread. That one has the session of each token, and knows which calls came
 * before:
 *
 *     [call_make] --CALL--> api_take_call --> answered --CALL_BACK--> api_take_back
 *     [api_ended] --CALL_LEFT--> api_take_left --CALL_BACK--> api_take_back, which frees it */
#include "daemon/web/lws/api.h"

#include <stdio.h>
#include <stdlib.h>

#include "daemon/web/api/callers.h"
#include "daemon/web/api/repeats.h"
#include "daemon/web/lws/events.h"
#include "daemon/web/lws/headers.h"
#include "proto/value.h"

#include <sodium.h>

enum {
    API_BODY_BYTES_MAX = 1024 * 1024,
    API_BODIES_BYTES_MAX = 64 * 1024 * 1024, /* of all calls */
    API_TOKEN_BYTES = CREDENTIALS_BYTES_MAX + sizeof("Bearer ") - 1,
    API_KEY_BYTES_MAX = 255,
    API_ANSWER_S = 610, /* a request waits up to 300 s for a handler, and as long for its answer */
};

/* A message about a call. Each is a part of the call, so that none can fail for want of memory. */
struct call_mail {
    struct web_message message;
    struct http_call *call;
};

struct http_call {
    struct call call;                  /* must be first */
    struct http_call *next, *previous; /* of the same thread */
    struct lws *wsi;                   /* NULL: its client is gone */
    struct http *http;
    struct call_mail made, left;
    unsigned away;      /* how many of both the first thread has */
    struct http *first; /* the first thread's own: */
    bool is_answered;
    union socket_address address; /* of the client */
    size_t length, came;          /* of the body */
    size_t bytes;                 /* of the memory: the body, the token, the address' fields */
    struct span token;
    enum value_type type; /* if the body is the value */
    bool has_key;         /* it may come again: see repeats.h */
    struct repeat_name name;
    unsigned completions; /* how often libwebsockets said that the body is complete */
    bool is_followed;     /* by something that came before the answer */
    uint8_t memory[];
};

static const char api_scheme[] = "Bearer ", api_events[] = "events";

static struct http_connection *connection_of(struct lws *wsi)
{
    return lws_get_opaque_user_data(wsi);
}

static void call_end(struct http *http, struct http_call *call)
{
    if (call->next != NULL)
        call->next->previous = call->previous;
    if (call->previous != NULL)
        call->previous->next = call->next;
    else
        http->calls = call->next;
    calls_clear(&call->call.message);
    arguments_clear(&call->call.given);
    page_clear(&call->call.answer);
    page_clear(&call->call.parts);
    atomic_fetch_sub(&http->shared->bodies_bytes, call->bytes);
    sodium_memzero(call->memory, call->bytes);
    free(call);
}

void api_clear(struct http *http)
{
    struct http_call *next;
    for (struct http_call *call = http->calls; call != NULL; call = next) {
        next = call->next;
        call_end(http, call);
    }
}

/* Sends the answer, and ends the call. Returns -1 if the connection is to be closed. */
static int finish(struct http_call *call)
{
    struct lws *wsi = call->wsi;
    struct http *http = call->http;
    struct http_connection *connection = connection_of(wsi);
    bool ends = call->came < call->length || call->is_followed || http->now->is_stopping;
    bool is_sent =
        http_send_json(wsi, &call->call.answer, call->call.status, call->call.retry_after_ms, ends);
    call_end(http, call);
    connection->call = NULL;
    if (connection->is_released)
        acceptor_taken_back(http->acceptor, connection);
    else
        acceptor_answered(http->acceptor, connection);
    return !is_sent || ends || lws_http_transaction_completed(wsi) ? -1 : 0;
}

/* Ends a callback of libwebsockets that has worked on the call. If it was refused, it has its
 * answer already. */
static int leave(struct http_call *call)
{
    return call->away > 0 || call->call.status == 0 ? 0 : finish(call);
}

/* ---- between the threads ---- */

static void tell_first(struct http_call *call, struct call_mail *mail, enum message_kind kind)
{
    mail->call = call;
    call->away++;
    threads_tell(&call->http->threads, THREADS_FIRST, &mail->message, kind);
}

static void give_back(struct http_call *call, struct call_mail *mail)
{
    threads_tell(&call->first->threads, call->http->threads.own, &mail->message, MESSAGE_CALL_BACK);
}

/* The answer is there. */
static void answered(struct call *call)
{
    struct http_call *self = (struct http_call *)call;
    if (repeats_need(call))
        repeats_answered(&self->first->repeats, call);
    self->is_answered = true;
    give_back(self, &self->made);
}

/* Returns whether the call is to be made. If it is a repeat, it has its answer, or waits for it. */
static bool is_new(struct http_call *call)
{
    switch (repeats_begin(&call->first->repeats, &call->call, &call->name)) {
    case REPEAT_FIRST:
        return true;
    case REPEAT_KNOWN:
    case REPEAT_WAITS:
        return false;
    case REPEAT_DIFFERS:
        call_refuse(&call->call, ERROR_INVALID_ARGUMENT,
                    "this Idempotency-Key belongs to a call with other fields");
        return false;
    case REPEAT_NO_MEMORY:
        break;
    }
    call_refuse(&call->call, ERROR_OVERLOADED, "the node has no memory for the call");
    return false;
}

void api_take_call(struct http *http, struct web_message *message)
{
    struct http_call *call = ((struct call_mail *)message)->call;
    call->first = http;
    if (!call->has_key || is_new(call)) {
        struct caller *caller = callers_get(&http->callers, call->token, &call->address);
        if (caller != NULL) {
            call_send(&call->call, caller);
            return;
        }
        call_refuse(&call->call, ERROR_OVERLOADED, "too many tokens are in use; try again");
    }
    if (call->call.status != 0)
        answered(&call->call);
}

/* The client of a call is gone, and may ask again. A call that others may repeat goes on. */
void api_take_left(struct http *http, struct web_message *message)
{
    struct http_call *call = ((struct call_mail *)message)->call;
    (void)http;
    if (!call->is_answered && !repeats_need(&call->call)) {
        repeats_leave(&call->call);
        call_forget(&call->call);
        call->is_answered = true;
        give_back(call, &call->made);
    }
    give_back(call, &call->left);
}

void api_take_back(struct http *http, struct web_message *message)
{
    struct http_call *call = ((struct call_mail *)message)->call;
    struct lws *wsi = call->wsi;
    call->away--;
    if (wsi == NULL && call->away == 0)
        call_end(http, call);
    else if (wsi != NULL && finish(call) != 0)
        lws_set_timeout(wsi, PENDING_TIMEOUT_KILLED_BY_PARENT, LWS_TO_KILL_SYNC);
}

void api_ended(struct http *http, struct http_connection *connection)
{
    struct http_call *call = connection->call;
    if (call != NULL && call->away > 0) {
        call->wsi = NULL;
        tell_first(call, &call->left, MESSAGE_CALL_LEFT);
    } else if (call != NULL) {
        call_end(http, call);
    }
    if (connection->stream != NULL)
        events_ended(connection->stream);
    connection->call = NULL;
    connection->stream = NULL;
}

/* ---- judging ---- */

/* Returns why a request is refused before anything is done. */
static struct call_failure refusal(int status, enum error code, const char *why)
{
    return (struct call_failure){.status = status, .code = code, .why = span_text(why)};
}

static const struct call_failure no_refusal = {.code = ERROR_OK};

/* Returns whether a browser says that a page of another site asks, such as one with a form. */
static bool is_of_other_site(struct lws *wsi)
{
    static const char name[] = "sec-fetch-site:";
    char site[32] = "";
    int bytes = lws_hdr_custom_length(wsi, name, sizeof(name) - 1);
    if (bytes <= 0 || lws_hdr_total_length(wsi, WSI_TOKEN_ORIGIN) > 0) /* that one was judged */
        return false;
    return lws_hdr_custom_copy(wsi, site, sizeof(site), name, sizeof(name) - 1) < 0 ||
           (strcmp(site, "same-origin") != 0 && strcmp(site, "none") != 0);
}

/* Judges the page that calls, and notes whether it may read the answer. Returns why not; NULL: it
 * may, or there is none. */
static const char *judge_page(struct http *http, struct lws *wsi)
{
    struct http_connection *connection = connection_of(wsi);
    char origin[HTTP_SITE_BYTES] = "";
    bool is_page = lws_hdr_total_length(wsi, WSI_TOKEN_ORIGIN) > 0;
    bool has_token = lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_AUTHORIZATION) > 0;
    free(connection->site);
    connection->site = NULL;
    if (!is_page && has_token) /* a backend */
        return NULL;
    const char *why = http_judge_page(http, wsi, connection);
    if (why == NULL && is_page && lws_hdr_copy(wsi, origin, sizeof(origin), WSI_TOKEN_ORIGIN) > 0)
        connection->site = strdup(origin);
    return why;
}

/* Judges who calls. A call without a token is anonymous, and must not come from another site.
 * why: what judge_page said. */
static struct call_failure judge_caller(struct lws *wsi, const char *why)
{
    char start[HEADERS_TEXT_BYTES] = "";
    int bytes = lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_AUTHORIZATION);
    if (bytes > API_TOKEN_BYTES)
        return refusal(401, ERROR_ACCESS_DENIED, "the token is too long");
    if (bytes > 0 &&
        (lws_hdr_copy_fragment(wsi, start, sizeof(start), WSI_TOKEN_HTTP_AUTHORIZATION, 0) < 0 ||
         strncasecmp(start, api_scheme, sizeof(api_scheme) - 1) != 0))
        return refusal(401, ERROR_ACCESS_DENIED,
                       "the header must be 'Authorization: Bearer TOKEN'");
    if (bytes > 0)
        return no_refusal;
    if (why == NULL && is_of_other_site(wsi))
        why = "pages of other sites may not call this";
    return why == NULL ? no_refusal : refusal(403, ERROR_ACCESS_DENIED, why);
}

/* Reads the length of the body. */
static struct call_failure find_length(const struct http *http, struct lws *wsi, int method,
                                       size_t *bytes)
{
    char text[HEADERS_TEXT_BYTES];
    bool has_length = lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_CONTENT_LENGTH) > 0;
    *bytes = 0;
    if (lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_TRANSFER_ENCODING) > 0 ||
        (method == LWSHUMETH_POST && !has_length))
        return refusal(411, ERROR_INVALID_ARGUMENT,
                       "a call must say how long its body is, in Content-Length");
    if (!has_length)
        return no_refusal;
    if (!headers_copy(wsi, WSI_TOKEN_HTTP_CONTENT_LENGTH, text) || strlen(text) > 18 ||
        strspn(text, "0123456789") != strlen(text))
        return refusal(400, ERROR_INVALID_ARGUMENT, "Content-Length is no number");
    *bytes = strtoull(text, NULL, 10);
    if (*bytes > 0 && method != LWSHUMETH_POST)
        return refusal(400, ERROR_INVALID_ARGUMENT,
                       "a GET has its fields in the address, and no body");
    if (*bytes > 0 && lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_CONTENT_ENCODING) > 0)
        return refusal(400, ERROR_INVALID_ARGUMENT,
                       "a body comes as it is, without Content-Encoding");
    if (*bytes > API_BODY_BYTES_MAX)
        return refusal(413, ERROR_LIMIT_REACHED, "a body has at most 1 MiB");
    if (*bytes + atomic_load(&http->shared->bodies_bytes) > API_BODIES_BYTES_MAX)
        return refusal(503, ERROR_OVERLOADED,
                       "the bodies of all calls take too much memory; try again");
    return no_refusal;
}

/* Returns the sentence about a call that is none. */
static const char *name_calls(void)
{
    static _Thread_local char text[600];
    size_t bytes = 0;
    const char *before = "there is no such call; there are ";
    for (const struct call_kind *call = NULL;
         (call = calls_next(call)) != NULL && bytes < sizeof(text); before = ", ")
        bytes += (size_t)snprintf(text + bytes, sizeof(text) - bytes, "%s%s", before, call->name);
    if (bytes < sizeof(text))
        (void)snprintf(text + bytes, sizeof(text) - bytes, " and events");
    return text;
}

static struct call_failure judge(struct http *http, struct lws *wsi, const char *path, int method,
                                 const struct call_kind **kind)
{
    const char *why_not = http_judge_way(http, connection_of(wsi));
    if (!http->has_api)
        return refusal(404, ERROR_INVALID_PATH,
                       "this node has no HTTP API; web.api switches it on");
    if (why_not != NULL)
        return refusal(403, ERROR_ACCESS_DENIED, why_not);
    if (method == LWSHUMETH_OPTIONS)
        return no_refusal;
    *kind = calls_find(path);
    if (*kind == NULL && strcmp(path, api_events) == 0 && method == LWSHUMETH_GET)
        return no_refusal;
    if (*kind == NULL)
        return refusal(404, ERROR_INVALID_PATH, name_calls());
    if (method != LWSHUMETH_POST && !((*kind)->reads && method == LWSHUMETH_GET))
        return refusal(405, ERROR_INVALID_ARGUMENT,
                       (*kind)->reads ? "this call needs GET or POST" : "this call needs POST");
    return no_refusal;
}

/* ---- a call ---- */

/* In an address `+` is a blank. In a selector it is meant as such if it stands alone: no segment is
 * a mere blank. */
static void mend_selector(char *text, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        bool is_alone = (i == 0 || text[i - 1] == '/') && (i + 1 == bytes || text[i + 1] == '/');
        text[i] = (char)(text[i] == ' ' && is_alone ? '+' : text[i]);
    }
}

bool api_read_address(struct lws *wsi, struct arguments *given, char *text, size_t bytes,
                      uint32_t allowed, struct selectors *selectors, char why[ARGUMENTS_WHY_BYTES])
{
    int taken;
    for (int i = 0;
         (taken = lws_hdr_copy_fragment(wsi, text, (int)bytes, WSI_TOKEN_HTTP_URI_ARGS, i)) >= 0;
         i++) {
        if (taken == 0 || (taken == 1 && *text == '/')) /* libwebsockets makes that of a lone ? */
            continue;
        const char *equals = memchr(text, '=', (size_t)taken);
        size_t name = equals == NULL ? (size_t)taken : (size_t)(equals - text);
        size_t rest = equals == NULL ? 0 : (size_t)taken - name - 1;
        bool is_selector = span_equal(span_of((uint8_t *)text, name), span_text("selector"));
        if (is_selector)
            mend_selector(text + taken - rest, rest);
        if (!arguments_read_argument(given, span_of((uint8_t *)text, name),
                                     span_of((uint8_t *)text + taken - rest, rest), allowed, why))
            return false;
        if (is_selector && selectors != NULL && !arguments_take_selector(given, selectors, why))
            return false;
        text += taken;
        bytes -= (size_t)taken;
    }
    return true;
}

struct span api_token(struct lws *wsi, char *text)
{
    int bytes = lws_hdr_copy(wsi, text, HEADERS_BYTES_MAX, WSI_TOKEN_HTTP_AUTHORIZATION);
    size_t scheme = sizeof(api_scheme) - 1;
    return bytes > (int)scheme ? span_of((uint8_t *)text + scheme, (size_t)bytes - scheme)
                               : (struct span){0};
}

/* Copies the token and the fields of the address behind the body. Returns false, and says why, if
 * the fields are wrong. */
static bool read_headers(struct http_call *call, char why[ARGUMENTS_WHY_BYTES])
{
    char token[HEADERS_BYTES_MAX], *text = (char *)call->memory + call->length;
    struct span secret = api_token(call->wsi, token);
    if (secret.bytes > 0)
        memcpy(text, secret.data, secret.bytes);
    call->token = span_of((uint8_t *)text, secret.bytes);
    text += secret.bytes;
    sodium_memzero(token, sizeof(token));
    return api_read_address(call->wsi, &call->call.given, text,
                            call->bytes - (size_t)(text - (char *)call->memory),
                            call->call.kind->allowed, NULL, why);
}

/* Reads the header that names the call, so that it can be repeated. Returns false if it is too
 * long. */
static bool read_key(struct http_call *call)
{
    static const char name[] = "idempotency-key:";
    char key[API_KEY_BYTES_MAX + 1];
    const char *kind = call->call.kind->name;
    crypto_generichash_state state;
    int bytes = lws_hdr_custom_length(call->wsi, name, sizeof(name) - 1);
    if (bytes <= 0 || call->call.kind->reads)
        return true;
    if (lws_hdr_custom_copy(call->wsi, key, sizeof(key), name, sizeof(name) - 1) < 0)
        return false;
    crypto_generichash_init(&state, call->http->shared->callers.secret, CALLERS_KEY_BYTES,
                            REPEATS_HASH_BYTES);
    crypto_generichash_update(&state, (const uint8_t *)kind, strlen(kind) + 1);
    crypto_generichash_update(&state, (const uint8_t *)key, strlen(key) + 1);
    crypto_generichash_update(&state, call->token.data, call->token.bytes);
    crypto_generichash_final(&state, call->name.key, REPEATS_HASH_BYTES);
    call->has_key = true;
    return true;
}

/* Returns of which type the body is, if it is the value itself. */
static enum value_type type_of_body(struct lws *wsi)
{
    char type[HEADERS_TEXT_BYTES];
    if (!headers_copy(wsi, WSI_TOKEN_HTTP_CONTENT_TYPE, type) ||
        strncasecmp(type, "application/json", 16) == 0)
        return VALUE_JSON;
    return strncasecmp(type, "text/", 5) == 0 ? VALUE_STRING : VALUE_BINARY;
}

/* Reads the fields of the body. If the path stands in the address, the body is the value. Returns
 * NULL, or what is wrong. */
static const char *read_body(struct http_call *call, char why[ARGUMENTS_WHY_BYTES])
{
    const struct call_kind *kind = call->call.kind;
    struct arguments *given = &call->call.given;
    struct span body = span_of(call->memory, call->length);
    bool takes_value = (kind->allowed >> ARGUMENT_VALUE & 1) != 0;
    if (takes_value && arguments_have(given, ARGUMENT_PATH) &&
        !arguments_have(given, ARGUMENT_VALUE)) {
        arguments_take_value(given, call->type, body);
        return value_fault(call->type, body);
    }
    if (!arguments_read_object(given, body, kind->allowed, why))
        return why;
    return (given->names & kind->needed) == kind->needed
               ? NULL
               : arguments_missing(given, kind->needed, why);
}

/* Makes the call: all of it has come. From here on its connection may wait. */
static void call_make(struct http_call *call)
{
    char why[ARGUMENTS_WHY_BYTES];
    acceptor_released(call->http->acceptor, connection_of(call->wsi));
    lws_set_timeout(call->wsi, PENDING_TIMEOUT_HTTP_CONTENT, API_ANSWER_S);
    if (call->has_key) /* before the fields are decoded where they are */
        crypto_generichash(call->name.content, REPEATS_HASH_BYTES, call->memory, call->bytes, NULL,
                           0);
    const char *fault = read_body(call, why);
    if (fault == NULL)
        fault = call->call.kind->make(&call->call.given, &call->call.message);
    if (fault == NULL)
        tell_first(call, &call->made, MESSAGE_CALL);
    else
        call_refuse(&call->call, ERROR_INVALID_ARGUMENT, fault);
}

/* A body may follow, which nobody reads: so the connection ends. */
int api_refuse(struct http *http, struct lws *wsi, const struct call_failure *failure)
{
    struct page page = {0};
    page_start(&page);
    calls_add_error(&page, failure);
    page_add(&page, "\n");
    atomic_fetch_add(&http->tally->refused, 1);
    (void)http_send_json(wsi, &page, failure->status, 0, true);
    page_clear(&page);
    return -1;
}

/* Tells a client that waits with a large body to send it. */
static bool say_continue(struct lws *wsi)
{
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    unsigned char frame[LWS_PRE + sizeof(go_on)];
    memcpy(frame + LWS_PRE, go_on, sizeof(go_on));
    return lws_write(wsi, frame + LWS_PRE, sizeof(go_on) - 1, LWS_WRITE_HTTP_HEADERS) >= 0;
}

/* Answers a browser that asks whether its page may call: the header says so. */
static int say_yes(struct http *http, struct lws *wsi)
{
    struct page page = {0};
    page_start(&page);
    page_add(&page, "{}\n");
    bool is_sent = http_send_json(wsi, &page, 200, 0, false);
    page_clear(&page);
    acceptor_answered(http->acceptor, connection_of(wsi));
    return !is_sent || lws_http_transaction_completed(wsi) ? -1 : 0;
}

int api_begin(struct http *http, struct lws *wsi, const char *path, int method)
{
    struct http_connection *connection = connection_of(wsi);
    const struct call_kind *kind = NULL;
    size_t length = 0;
    const char *why_not = judge_page(http, wsi);
    struct call_failure verdict = judge(http, wsi, path, method, &kind);
    if (verdict.status == 0)
        verdict = find_length(http, wsi, method, &length);
    if (verdict.status == 0)
        verdict = judge_caller(wsi, why_not);
    if (verdict.status == 0 && method == LWSHUMETH_OPTIONS)
        return say_yes(http, wsi);
    if (verdict.status != 0)
        return api_refuse(http, wsi, &verdict);
    if (kind == NULL)
        return events_begin(http, wsi);
    size_t bytes = length + 2 + (size_t)lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_AUTHORIZATION) +
                   (size_t)lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_URI_ARGS);
    struct http_call *call = calloc(1, sizeof(*call) + bytes);
    if (call == NULL || !address_of_peer(lws_get_socket_fd(wsi), &call->address)) {
        free(call);
        return -1;
    }
    headers_find_client(wsi, http->proxies, &call->address);
    call->call.kind = kind;
    call->call.answered = answered;
    call->wsi = wsi;
    call->http = http;
    call->length = length;
    call->bytes = bytes;
    call->type = type_of_body(wsi);
    call->next = http->calls;
    if (call->next != NULL)
        call->next->previous = call;
    http->calls = call;
    atomic_fetch_add(&http->shared->bodies_bytes, bytes);
    connection->call = call;
    char why[ARGUMENTS_WHY_BYTES];
    if (lws_hdr_total_length(wsi, WSI_TOKEN_HTTP_EXPECT) > 0 && length > 0 && !say_continue(wsi))
        return -1;
    if (!read_headers(call, why))
        call_refuse(&call->call, ERROR_INVALID_ARGUMENT, why);
    else if (!read_key(call))
        call_refuse(&call->call, ERROR_INVALID_ARGUMENT, "an Idempotency-Key is too long");
    else if (length == 0)
        call_make(call);
    return leave(call);
}

/* The whole body has come. */
static int call_complete(struct http_call *call)
{
    call->completions++;
    if (call->length == 0) /* it was made at once */
        return 0;
    call_make(call);
    return leave(call);
}

/* Something follows the call before it is answered. libwebsockets would try to read it again and
 * again, without end. So it is not read, and the connection ends with the answer. */
static void call_followed(struct http_call *call)
{
    call->is_followed = true;
    lws_rx_flow_control(call->wsi, 0);
}

/* Takes a part of the body. Newer versions pass on what follows with it, and then never say that
 * the body is complete. */
static int call_take(struct http_call *call, const void *in, size_t bytes)
{
    size_t left = call->length - call->came, taken = bytes < left ? bytes : left;
    if (taken > 0)
        memcpy(call->memory + call->came, in, taken);
    call->came += taken;
    if (bytes <= left)
        return 0;
    call_followed(call);
    return call->completions == 0 ? call_complete(call) : 0;
}

int api_event(struct lws *wsi, int reason, const void *in, size_t bytes)
{
    struct http_connection *connection = connection_of(wsi);
    if (connection != NULL && connection->stream != NULL)
        return reason == LWS_CALLBACK_HTTP_WRITEABLE ? events_write(connection->stream) : 0;
    struct http_call *call = connection == NULL ? NULL : connection->call;
    if (call == NULL)
        return 0;
    if (reason == LWS_CALLBACK_HTTP_BODY)
        return call_take(call, in, bytes);
    if (reason != LWS_CALLBACK_HTTP_BODY_COMPLETION)
        return 0;
    if (call->completions == 0)
        return call_complete(call);
    call_followed(call);
    return 0;
}
