/* wait_registration.c - the blocking calls that register a handler or subscribe. They return only
 * an error code, so they leave the reason for every failure in weft_last_mistake. */
#include "client/lib/api/emit_subscriptions.h"
#include "client/lib/api/handlers.h"
#include "client/lib/api/subscriptions.h"
#include "client/lib/client.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/reactor.h"
#include "client/lib/wait.h"

/* Returns the error of a call that sent nothing. Only argument errors have a message yet. */
static enum weft_error explain_unsent(const struct weft_client *client, enum weft_error error)
{
    bool has_message = error != WEFT_SESSION_CLOSED && last_error_text(client, error).bytes > 0;
    return has_message ? error : last_error_explain(client, error, NULL);
}

/* Waits until a subscription is answered, and ends it after an error. Returns the node's answer, or
 * the error if none came. emitted: NULL for an ordinary subscription. `error` is what the
 * subscribing call returned. */
static enum weft_error wait_for_subscription(struct weft_client *client, const char *selector,
                                             const struct weft_emitted_options *emitted,
                                             enum weft_error error)
{
    if (error != WEFT_OK)
        return explain_unsent(client, error);
    uint64_t end_ns = reactor_now_ns() + client_ms_to_ns(client->options.request_timeout_ms);
    while (emitted == NULL
               ? !subscriptions_is_answered(client, selector, &error)
               : !emit_subscriptions_is_answered(client, selector, emitted->group, &error)) {
        if (client->state == CLIENT_CLOSED)
            return last_error_explain(client, WEFT_SESSION_CLOSED, NULL);
        if (reactor_now_ns() >= end_ns) {
            error = last_error_explain(client, WEFT_TIMEOUT, NULL);
            break;
        }
        if (!wait_run(client, 100))
            return WEFT_SESSION_CLOSED;
    }
    if (error != WEFT_OK && emitted == NULL)
        (void)weft_unsubscribe(client, selector);
    else if (error != WEFT_OK)
        emit_subscriptions_abandon(client, selector, emitted->group, error);
    return error;
}

/* Waits until the node answers a registration, and removes the handler after an error. `error` is
 * what the registering call returned. */
static enum weft_error wait_for_handler(struct weft_client *client, enum handler_kind kind,
                                        const char *path, enum weft_error error)
{
    if (error != WEFT_OK)
        return explain_unsent(client, error);
    uint64_t end_ns = reactor_now_ns() + client_ms_to_ns(client->options.request_timeout_ms);
    while (!handlers_is_answered(client, kind, path, &error)) {
        if (client->state == CLIENT_CLOSED)
            return last_error_explain(client, WEFT_SESSION_CLOSED, NULL);
        if (reactor_now_ns() >= end_ns) {
            error = last_error_explain(client, WEFT_TIMEOUT, NULL);
            break;
        }
        if (!wait_run(client, 100))
            return WEFT_SESSION_CLOSED;
    }
    if (error != WEFT_OK)
        (void)handlers_remove(client, kind, path);
    return error;
}

enum weft_error weft_serve_wait(struct weft_client *client, const char *path,
                                const struct weft_serve_options *options, weft_request_fn *callback,
                                void *user)
{
    bool is_direct = options != NULL && options->is_direct;
    if (!wait_is_allowed(client))
        return WEFT_INVALID_ARGUMENT;
    return wait_for_handler(client, is_direct ? HANDLER_DIRECT : HANDLER_REQUEST, path,
                            weft_serve(client, path, options, callback, NULL, user));
}

enum weft_error weft_serve_logins_wait(struct weft_client *client, const char *name,
                                       const struct weft_serve_options *options,
                                       weft_authenticate_fn *callback, void *user)
{
    if (!wait_is_allowed(client))
        return WEFT_INVALID_ARGUMENT;
    return wait_for_handler(client, HANDLER_AUTHENTICATION, name,
                            weft_serve_logins(client, name, options, callback, NULL, user));
}

enum weft_error weft_authenticate_handler_wait(struct weft_client *client, const char *name,
                                               weft_authenticate_fn *callback, void *user)
{
    return weft_serve_logins_wait(client, name, NULL, callback, user);
}

enum weft_error weft_missing_handler_wait(struct weft_client *client, const char *path,
                                          weft_missing_fn *callback, void *user)
{
    if (!wait_is_allowed(client))
        return WEFT_INVALID_ARGUMENT;
    return wait_for_handler(client, HANDLER_MISSING_TOPIC, path,
                            weft_missing_handler(client, path, callback, NULL, user));
}

enum weft_error weft_handle_with_wait(struct weft_client *client, const char *path,
                                      const struct weft_handler_options *options,
                                      weft_request_fn *callback, void *user)
{
    const struct weft_serve_options all = serve_options_from(options);
    return weft_serve_wait(client, path, &all, callback, user);
}

enum weft_error weft_handle_wait(struct weft_client *client, const char *path,
                                 weft_request_fn *callback, void *user)
{
    return weft_handle_with_wait(client, path, NULL, callback, user);
}

enum weft_error weft_subscribe_wait(struct weft_client *client, const char *selector)
{
    if (!wait_is_allowed(client))
        return WEFT_INVALID_ARGUMENT;
    enum weft_error error = weft_subscribe(client, selector, NULL, NULL);
    return wait_for_subscription(client, selector, NULL, error);
}

enum weft_error weft_subscribe_emitted_wait(struct weft_client *client, const char *selector,
                                            const struct weft_emitted_options *options,
                                            weft_emitted_fn *callback, void *user)
{
    static const struct weft_emitted_options defaults;
    if (!wait_is_allowed(client))
        return WEFT_INVALID_ARGUMENT;
    options = options == NULL ? &defaults : options;
    enum weft_error error = weft_subscribe_emitted(client, selector, options, callback, NULL, user);
    return wait_for_subscription(client, selector, options, error);
}
