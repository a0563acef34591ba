#include "client/hooks/hooks.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/hooks/failure_log.h"
#include "client/hooks/presence_webhook.h"
#include "client/hooks/timing.h"
#include "client/hooks/webhook_body.h"
#include "client/weft_auth.h"
#include "client/weft_requests.h"
#include "common/list.h"
#include "proto/request.h"

enum {
    EVENT_TIMEOUT_MS = 10000,        /* timeout of one post of a missing topic */
    EVENT_LIFETIME_MS = 3600 * 1000, /* retries end this long after the first post */
    REGISTER_PAUSE_MS_MAX = 5000, /* between the attempts of a hook that has lost its permission */
};

struct hook {
    struct hooks *hooks;
    const struct hook_setting *setting;
    struct http_target target;
    struct failure_log failures;
    struct presence_webhook presence; /* of a room */
    bool has_served;
    enum weft_error logged; /* the latest reply to its registration */
    uint64_t register_ms;   /* when it is registered again; 0: not planned */
    uint32_t pause_ms;
};

/* One request, login or missing-topic event on its way to the server. */
struct delivery {
    struct hook *hook;
    struct list_node node;
    struct post *post;  /* NULL: an event waits for its retry, or a request for its cancellation */
    uint64_t responder; /* of a request or a login */
    char *body;         /* of an event, for retries; else NULL */
    uint64_t begin_ms, retry_ms;
    uint32_t backoff_ms;
    bool is_cancelled;
    char id[64];
};

struct hooks {
    struct weft_client *client;
    struct http_client *http;
    bool exposes_errors;
    struct list deliveries;
    uint64_t instance, number; /* for ids */
    size_t count;
    struct hook list[];
};

/* ---- deliveries ---- */

static struct delivery *delivery_new(struct hook *hook, uint64_t responder)
{
    struct hooks *hooks = hook->hooks;
    struct delivery *delivery = calloc(1, sizeof *delivery);
    if (delivery == NULL)
        return NULL;
    delivery->hook = hook;
    delivery->responder = responder;
    delivery->begin_ms = timing_now_ms();
    list_prepend(&hooks->deliveries, &delivery->node);
    (void)snprintf(delivery->id, sizeof delivery->id, "%016" PRIx64 ".%" PRIu64, hooks->instance,
                   ++hooks->number);
    return delivery;
}

static void delivery_free(struct delivery *delivery)
{
    list_remove(&delivery->hook->hooks->deliveries, &delivery->node);
    free(delivery->body);
    free(delivery);
}

/* Ends a request or a login that must get the node's own TIMEOUT, or auth.on_timeout, with which an
 * answer would race. A hook with `concurrency` still owes an answer, because that frees the slot.
 * It is sent after the cancellation, when it no longer reaches anybody. */
static void leave_to_node(struct delivery *delivery)
{
    const struct hook_setting *setting = delivery->hook->setting;
    struct weft_client *client = delivery->hook->hooks->client;
    uint64_t responder = delivery->responder;
    delivery->post = NULL;
    if (setting->concurrency > 0 && !delivery->is_cancelled)
        return;
    delivery_free(delivery);
    if (setting->concurrency > 0 && setting->kind == HOOK_LOGIN)
        (void)weft_retry_later(client, responder);
    else if (setting->concurrency > 0)
        (void)weft_fail(client, responder, "it was cancelled");
}

/* ---- requests ---- */

static void report_overload(struct weft_client *client, uint64_t responder, const char *text)
{
    const struct weft_response_options options = {.outcome = WEFT_OVERLOADED, .message = text};
    (void)weft_respond_with(client, responder, nullptr, &options);
}

/* Passes a response on to the caller and returns true, if it is valid and meant for the caller.
 * Formats what the log should say about it, if anything. */
static bool relay_response(const struct delivery *delivery, const struct http_response *response,
                           char reason[RESPONSE_SUMMARY_BYTES])
{
    bool is_for_caller = webhook_body_response_is_for_caller(response);
    if (!is_for_caller || webhook_body_response_outcome(response) == WEFT_OVERLOADED)
        (void)webhook_body_response_summary(response, reason);
    if (!is_for_caller)
        return false;
    const char *errmsg =
        webhook_body_response_request(delivery->hook->hooks->client, delivery->responder, response);
    if (errmsg != nullptr)
        (void)snprintf(reason, RESPONSE_SUMMARY_BYTES, "its response is invalid: %s", errmsg);
    return errmsg == nullptr;
}

/* The reason may have a stack trace or an internal address, so it stays in the log by default. */
static void fail_request(const struct delivery *delivery, const struct http_response *response,
                         const char *reason)
{
    const struct hooks *hooks = delivery->hook->hooks;
    if (response->is_shed)
        report_overload(hooks->client, delivery->responder,
                        "busy: the service cannot respond in the time that is left");
    else if (webhook_body_response_outcome(response) == WEFT_OVERLOADED)
        report_overload(hooks->client, delivery->responder,
                        hooks->exposes_errors ? reason : "busy: the service is unavailable");
    else
        (void)weft_fail(hooks->client, delivery->responder,
                        hooks->exposes_errors ? reason : "the handler failed; see its log");
}

static void on_request_response(const struct http_response *response, void *user)
{
    struct delivery *delivery = user;
    char reason[RESPONSE_SUMMARY_BYTES];
    bool is_answered = false;
    reason[0] = '\0';
    if (response->outcome == HTTP_RESPONDED)
        is_answered = relay_response(delivery, response, reason);
    else
        (void)snprintf(reason, sizeof reason, "%s%s", response->errmsg,
                       response->outcome == HTTP_NOT_SENT ? "; the request was not sent" : "");
    if (reason[0] != '\0')
        failure_log_record(&delivery->hook->failures, reason);
    if (response->is_timed_out) {
        leave_to_node(delivery);
        return;
    }
    if (!is_answered)
        fail_request(delivery, response, reason);
    delivery_free(delivery);
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    struct hook *hook = user;
    struct delivery *delivery = delivery_new(hook, incoming->responder);
    struct weft_rows headers = weft_received_headers(client);
    char *body = delivery == NULL
                     ? NULL
                     : webhook_body_of_request(incoming, weft_received_affinity(client), headers);
    if (body != NULL)
        delivery->post = http_client_send(hook->hooks->http, &hook->target, delivery->id, body,
                                          incoming->timeout_ms, on_request_response, delivery);
    free(body);
    if (delivery != NULL && delivery->post != NULL) {
        http_client_set_trace(delivery->post, span_of(headers.data, headers.bytes));
        return;
    }
    report_overload(client, incoming->responder,
                    "busy: too many requests are queued for the service");
    failure_log_record(&hook->failures, "too many requests are queued for it");
    if (delivery != NULL)
        delivery_free(delivery);
}

/* ---- logins ---- */

/* A login without a response is left to the node, where auth.on_timeout decides. */
static void on_login_response(const struct http_response *response, void *user)
{
    struct delivery *delivery = user;
    const char *errmsg = response->outcome == HTTP_RESPONDED
                             ? webhook_body_response_login(delivery->hook->hooks->client,
                                                           delivery->responder, response)
                             : response->errmsg;
    if (errmsg != NULL)
        failure_log_record(&delivery->hook->failures, errmsg);
    if (response->outcome == HTTP_RESPONDED)
        delivery_free(delivery);
    else
        leave_to_node(delivery);
}

static void on_login(struct weft_client *client, const struct weft_login *login, void *user)
{
    struct hook *hook = user;
    struct delivery *delivery = delivery_new(hook, login->responder);
    char *body = delivery == NULL ? NULL : webhook_body_of_login(login);
    if (body != NULL) {
        delivery->post = http_client_send(hook->hooks->http, &hook->target, delivery->id, body,
                                          login->timeout_ms, on_login_response, delivery);
        sodium_memzero(body, strlen(body));
        free(body);
    }
    if (delivery != NULL && delivery->post != NULL)
        return;
    (void)weft_retry_later(client, login->responder);
    failure_log_record(&hook->failures, "too many logins are queued for it");
    if (delivery != NULL)
        delivery_free(delivery);
}

/* ---- missing topics ---- */

static void on_event_response(const struct http_response *response, void *user)
{
    struct delivery *delivery = user;
    uint64_t now = timing_now_ms();
    bool is_accepted = webhook_body_response_is_accepted(response, &delivery->hook->failures);
    delivery->post = NULL;
    delivery->backoff_ms = timing_next_backoff_ms(delivery->backoff_ms);
    delivery->retry_ms = now + webhook_body_response_retry_ms(response, delivery->backoff_ms);
    if (is_accepted || delivery->retry_ms - delivery->begin_ms >= EVENT_LIFETIME_MS)
        delivery_free(delivery);
}

static void on_missing(struct weft_client *client, const struct weft_missing *missing, void *user)
{
    struct hook *hook = user;
    struct delivery *delivery = delivery_new(hook, 0);
    (void)client;
    if (delivery != NULL)
        delivery->body = webhook_body_of_missing(missing);
    if (delivery != NULL && delivery->body != NULL)
        delivery->post =
            http_client_send(hook->hooks->http, &hook->target, delivery->id, delivery->body,
                             EVENT_TIMEOUT_MS, on_event_response, delivery);
    if (delivery != NULL && delivery->post != NULL)
        return;
    failure_log_record(&hook->failures,
                       "too many notifications are queued for it: one was dropped");
    if (delivery != NULL)
        delivery_free(delivery);
}

/* ---- all hooks ---- */

/* The library would register a withdrawn hook again by itself, but without reporting its success,
 * so that the last line of the log would stay "is not served". */
static void on_registered(struct weft_client *client, enum weft_error error, struct weft_text text,
                          void *user)
{
    struct hook *hook = user;
    const char *kind = settings_kind(hook->setting->kind), *name = hook->setting->name;
    (void)client;
    if (error == WEFT_OK)
        fprintf(stderr, "weft-hooks: serves %s%s\n", kind, name);
    else if (error != hook->logged)
        fprintf(stderr, "weft-hooks: %s%s is not served: %s: %.*s\n", kind, name,
                weft_error_name(error), (int)text.bytes, text.data);
    hook->logged = error;
    hook->has_served |= error == WEFT_OK;
    if (error == WEFT_OK || !hook->has_served) {
        hook->register_ms = hook->pause_ms = 0;
        return;
    }
    hook->register_ms = timing_now_ms() + hook->pause_ms;
    hook->pause_ms = timing_next_backoff_ms(hook->pause_ms);
    if (hook->pause_ms > REGISTER_PAUSE_MS_MAX)
        hook->pause_ms = REGISTER_PAUSE_MS_MAX;
}

/* Cancels only a queued post: once it has started, the server may be working on it. */
static void on_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    struct hooks *hooks = user;
    (void)client;
    for (struct list_node *node = hooks->deliveries.first; node != NULL; node = node->next) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (delivery->responder != responder)
            continue;
        delivery->is_cancelled = true;
        if (delivery->post != NULL && !http_client_is_queued(delivery->post))
            return;
        if (delivery->post != NULL)
            http_client_cancel(delivery->post);
        leave_to_node(delivery);
        return;
    }
}

static enum weft_error register_hook(struct hook *hook)
{
    struct weft_serve_options options = {.concurrency = hook->setting->concurrency};
    struct weft_client *client = hook->hooks->client;
    const char *name = hook->setting->name;
    switch (hook->setting->kind) {
    case HOOK_REQUEST:
        options.is_shared = true;
        options.is_sticky = hook->setting->is_sticky;
        options.keys = "$Principal,$Roles,$Claims";
        if (hook->setting->has_share)
            weft_set_share(&options, (double)hook->setting->share / REGISTRATION_SHARE_ALL);
        weft_set_version(&options, hook->setting->version);
        return weft_serve(client, name, &options, on_request, on_registered, hook);
    case HOOK_LOGIN:
        return weft_serve_logins(client, name, &options, on_login, on_registered, hook);
    case HOOK_MISSING:
        return weft_missing_handler(client, name, on_missing, on_registered, hook);
    case HOOK_ROOM:
        return presence_webhook_begin(&hook->presence, client, hook->hooks->http, &hook->target,
                                      &hook->failures);
    }
    return WEFT_INVALID_ARGUMENT;
}

struct hooks *hooks_new(const struct settings *settings, struct weft_client *client,
                        struct http_client *http)
{
    struct hooks *hooks = calloc(1, sizeof *hooks + settings->hooks_count * sizeof hooks->list[0]);
    if (hooks == NULL)
        return NULL;
    hooks->client = client;
    hooks->http = http;
    hooks->exposes_errors = settings->exposes_errors;
    randombytes_buf(&hooks->instance, sizeof hooks->instance);
    weft_watch_cancelled(client, on_cancelled, hooks);
    for (size_t i = 0; i < settings->hooks_count; i++) {
        struct hook *hook = &hooks->list[hooks->count++];
        *hook = (struct hook){
            .hooks = hooks,
            .setting = &settings->hooks[i],
            .failures = {.hook = &settings->hooks[i]},
            .target = {.url = settings->hooks[i].url, .concurrency = HTTP_CONCURRENCY_DEFAULT}};
        /* A server keeps working on an aborted post, so only its response frees the slot. */
        if (hook->setting->concurrency > 0) {
            hook->target.concurrency = hook->setting->concurrency;
            hook->target.grace_ms = REGISTRATION_SLOT_GRACE_MS;
        }
        enum weft_error error = register_hook(hook);
        if (error == WEFT_OK)
            continue;
        fprintf(stderr, "weft-hooks: %s%s: %s: %s\n", settings_kind(hook->setting->kind),
                hook->setting->name, weft_error_name(error), weft_last_mistake(client));
        hooks_destroy(&hooks);
        return NULL;
    }
    return hooks;
}

void hooks_destroy(struct hooks **hooks)
{
    if (*hooks == NULL)
        return;
    for (struct list_node *at = (*hooks)->deliveries.first, *next; at != NULL; at = next) {
        struct delivery *delivery = CONTAINER_OF(at, struct delivery, node);
        next = at->next;
        if (delivery->post != NULL)
            http_client_cancel(delivery->post);
        delivery_free(delivery);
    }
    for (size_t i = 0; i < (*hooks)->count; i++)
        presence_webhook_clear(&(*hooks)->list[i].presence);
    free(*hooks);
    *hooks = NULL;
}

void hooks_progress(struct hooks *hooks)
{
    uint64_t now = timing_now_ms();
    for (struct list_node *node = hooks->deliveries.first; node != NULL; node = node->next) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (delivery->body != NULL && delivery->post == NULL && delivery->retry_ms <= now)
            delivery->post =
                http_client_send(hooks->http, &delivery->hook->target, delivery->id, delivery->body,
                                 EVENT_TIMEOUT_MS, on_event_response, delivery);
    }
    for (size_t i = 0; i < hooks->count; i++) {
        struct hook *hook = &hooks->list[i];
        if (hook->setting->kind == HOOK_ROOM)
            presence_webhook_progress(&hook->presence);
        else if (hook->register_ms != 0 && hook->register_ms <= now)
            hook->register_ms = register_hook(hook) == WEFT_OK ? 0 : now + REGISTER_PAUSE_MS_MAX;
    }
}

void hooks_stop(struct hooks *hooks, int timeout_ms)
{
    for (size_t i = 0; i < hooks->count; i++) {
        if (hooks->list[i].setting->kind == HOOK_ROOM)
            presence_webhook_end(&hooks->list[i].presence);
    }
    weft_shutdown(hooks->client, timeout_ms);
}
