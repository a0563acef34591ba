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

enum {
    EVENT_TIMEOUT_MS = 10000,        /* timeout of one post of a missing topic */
    EVENT_LIFETIME_MS = 3600 * 1000, /* retries end this long after the first post */
};

struct hook {
    bool is_stopping; /* the node has not confirmed its end */
    struct hooks *hooks;
    const struct hook_setting *setting;
    struct http_target target;
    struct failure_log failures;
    struct presence_webhook presence; /* of a room */
};

/* One request, login or missing-topic event on its way to the server. */
struct delivery {
    struct hook *hook;
    struct list_node node;
    struct post *post;  /* NULL: an event that waits for its retry */
    uint64_t responder; /* of a request or a login */
    char *body;         /* of an event, for retries; else NULL */
    uint64_t begin_ms, retry_ms;
    uint32_t backoff_ms;
    char id[64];
};

struct hooks {
    struct weft_client *client;
    struct http_client *http;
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

/* ---- requests ---- */

static void forward_response(struct delivery *delivery, const struct http_response *response)
{
    struct weft_client *client = delivery->hook->hooks->client;
    char reason[RESPONSE_REASON_BYTES];
    struct weft_value value = webhook_body_response_value(response);
    enum weft_error error = weft_respond(client, delivery->responder, &value);
    if (error == WEFT_OK || error == WEFT_CANCELLED)
        return;
    (void)snprintf(reason, sizeof reason, "its response is invalid: %s",
                   error == WEFT_LIMIT_REACHED ? "it exceeds the node's size limit"
                                               : weft_last_mistake(client));
    (void)weft_fail(client, delivery->responder, reason);
    failure_log_record(&delivery->hook->failures, reason);
}

static void on_request_response(const struct http_response *response, void *user)
{
    struct delivery *delivery = user;
    struct weft_client *client = delivery->hook->hooks->client;
    char reason[RESPONSE_REASON_BYTES];
    long status = response->outcome == HTTP_RESPONDED ? response->status : 0;
    if (status >= 200 && status <= 299) {
        forward_response(delivery, response);
    } else if (status >= 400 && status <= 499) {
        if (weft_reject(client, delivery->responder,
                        webhook_body_response_reason(response, reason)) == WEFT_INVALID_ARGUMENT)
            (void)weft_reject(client, delivery->responder, "");
    } else {
        if (status != 0)
            (void)snprintf(reason, sizeof reason, "it responded with status %ld", status);
        else
            (void)snprintf(reason, sizeof reason, "%s%s", response->errmsg,
                           response->outcome == HTTP_NOT_SENT ? "; the request was not sent" : "");
        /* The node has the same deadline and returns TIMEOUT; a failure would race with it. */
        if (!response->is_timed_out)
            (void)weft_fail(client, delivery->responder, reason);
        failure_log_record(&delivery->hook->failures, reason);
    }
    delivery_free(delivery);
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    struct hook *hook = user;
    struct delivery *delivery = delivery_new(hook, incoming->responder);
    char *body = delivery == NULL ? NULL : webhook_body_of_request(incoming);
    if (body != NULL)
        delivery->post = http_client_send(hook->hooks->http, &hook->target, delivery->id, body,
                                          incoming->timeout_ms, on_request_response, delivery);
    free(body);
    if (delivery != NULL && delivery->post != NULL)
        return;
    (void)weft_reject(client, incoming->responder,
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
    delivery_free(delivery);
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

static void on_registered(struct weft_client *client, enum weft_error error, struct weft_text text,
                          void *user)
{
    const struct hook_setting *hook = ((const struct hook *)user)->setting;
    (void)client;
    if (error == WEFT_OK)
        fprintf(stderr, "weft-hooks: serves %s%s\n", settings_kind(hook->kind), hook->name);
    else
        fprintf(stderr, "weft-hooks: %s%s is not served: %s: %.*s\n", settings_kind(hook->kind),
                hook->name, weft_error_name(error), (int)text.bytes, text.data);
}

/* Cancels only a queued post: once it has started, the server may be working on it. */
static void on_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    struct hooks *hooks = user;
    (void)client;
    for (struct list_node *node = hooks->deliveries.first; node != NULL; node = node->next) {
        struct delivery *delivery = CONTAINER_OF(node, struct delivery, node);
        if (delivery->responder != responder || delivery->post == NULL ||
            !http_client_is_queued(delivery->post))
            continue;
        http_client_cancel(delivery->post);
        delivery_free(delivery);
        return;
    }
}

static enum weft_error register_hook(struct hook *hook)
{
    static const struct weft_handler_options with_identity = {.keys = "$Principal,$Roles,$Claims"};
    struct weft_client *client = hook->hooks->client;
    const char *name = hook->setting->name;
    switch (hook->setting->kind) {
    case HOOK_REQUEST:
        return weft_handle_shared(client, name, &with_identity, on_request, on_registered, hook);
    case HOOK_LOGIN:
        return weft_authenticate_handler(client, name, on_login, on_registered, hook);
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
    randombytes_buf(&hooks->instance, sizeof hooks->instance);
    weft_watch_cancelled(client, on_cancelled, hooks);
    for (size_t i = 0; i < settings->hooks_count; i++) {
        struct hook *hook = &hooks->list[hooks->count++];
        *hook = (struct hook){.hooks = hooks,
                              .setting = &settings->hooks[i],
                              .failures = {.hook = &settings->hooks[i]},
                              .target = {.url = settings->hooks[i].url}};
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
        if (delivery->post == NULL && delivery->retry_ms <= now)
            delivery->post =
                http_client_send(hooks->http, &delivery->hook->target, delivery->id, delivery->body,
                                 EVENT_TIMEOUT_MS, on_event_response, delivery);
    }
    for (size_t i = 0; i < hooks->count; i++) {
        if (hooks->list[i].setting->kind == HOOK_ROOM)
            presence_webhook_progress(&hooks->list[i].presence);
    }
}

static void on_stopped(struct weft_client *client, enum weft_error error, struct weft_text text,
                       void *user)
{
    struct hook *hook = user;
    (void)client;
    (void)error;
    (void)text;
    hook->is_stopping = false;
}

void hooks_stop(struct hooks *hooks)
{
    static const enum weft_handler_kind kinds[] = {
        [HOOK_REQUEST] = WEFT_HANDLER_REQUEST,
        [HOOK_LOGIN] = WEFT_HANDLER_AUTHENTICATION,
        [HOOK_MISSING] = WEFT_HANDLER_MISSING_TOPIC,
    };
    for (size_t i = 0; i < hooks->count; i++) {
        struct hook *hook = &hooks->list[i];
        if (hook->setting->kind == HOOK_ROOM)
            presence_webhook_end(&hook->presence);
        else
            hook->is_stopping = weft_stop_handler(hooks->client, kinds[hook->setting->kind],
                                                  hook->setting->name, on_stopped) == WEFT_OK;
    }
}

bool hooks_are_stopping(const struct hooks *hooks)
{
    for (size_t i = 0; i < hooks->count; i++) {
        if (hooks->list[i].is_stopping)
            return weft_is_open(hooks->client);
    }
    return false;
}
