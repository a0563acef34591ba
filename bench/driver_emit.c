#include "bench/driver_emit.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/login.h"
#include "client/weft_emit.h"

enum { EXPIRY_S = 600, CONNECT_TIMEOUT_MS = 20000, REASON_BYTES = 512 };

struct pending { /* a message in flight; pooled */
    struct endpoint *publisher;
    uint64_t sequence;
    struct pending *next_free, *next;
};

struct session {
    struct weft_client *client;
    struct pending *first_free, *all;
};

static void report_failure(struct endpoint *endpoint, const char *name, struct weft_text text)
{
    char why[REASON_BYTES];
    snprintf(why, sizeof why, "%s: %.*s", name, (int)text.bytes, text.bytes == 0 ? "" : text.data);
    load_on_closed(endpoint, why);
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct endpoint *endpoint = user;
    (void)opened;
    if (!endpoint->is_ready)
        snprintf(endpoint->load->nodes[endpoint->server], BENCH_NAME_BYTES, "%s",
                 weft_node(client));
    if (endpoint->is_publisher)
        load_on_ready(endpoint);
}

static void on_lost(struct weft_client *client, struct weft_text why, void *user)
{
    struct endpoint *endpoint = user;
    (void)client;
    if (!endpoint->is_ready && !endpoint->load->settings->reconnects)
        report_failure(endpoint, "no session", why);
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client;
    report_failure(user, weft_close_reason_name(closed->reason), closed->text);
}

static void on_subscribed(struct weft_client *client, struct weft_text selector,
                          enum weft_error error, struct weft_text text, void *user)
{
    (void)client;
    (void)selector;
    if (error == WEFT_OK)
        load_on_ready(user);
    else
        report_failure(user, weft_error_name(error), text);
}

static void on_message(struct weft_client *client, const struct weft_emitted *message, void *user)
{
    (void)client;
    load_on_message(user, message->value.data, message->value.bytes);
}

static enum weft_error configure(struct endpoint *endpoint, struct weft_client *client)
{
    const struct bench_settings *settings = endpoint->load->settings;
    const struct weft_emitted_options options = {
        .delivery =
            settings->level == 0 ? WEFT_FORCE_AT_MOST_ONCE : (enum weft_delivery)settings->level,
        .group = settings->shape == SHAPE_SHARED ? "weftbench" : NULL,
    };
    enum weft_error error = WEFT_OK;
    weft_begin_anywhere(client); /* among a host name's addresses */
    if (settings->is_persistent)
        error = weft_set_name(client, endpoint->name, EXPIRY_S, true);
    if (error != WEFT_OK)
        return error;
    return endpoint->is_publisher ? weft_set_retry(client, settings->retries)
                                  : weft_subscribe_emitted(client, endpoint->topic, &options,
                                                           on_message, on_subscribed, endpoint);
}

static void open_endpoint(struct endpoint *endpoint)
{
    const struct bench_settings *settings = endpoint->load->settings;
    const struct weft_options options = {
        .context = endpoint->load->transport,
        .servers = settings->servers[endpoint->server],
        .connect_timeout_ms = CONNECT_TIMEOUT_MS,
        .request_timeout_ms = settings->timeout_ms,
        .no_reconnect = !settings->reconnects,
        .opened = on_opened,
        .lost = on_lost,
        .closed = on_closed,
        .user = endpoint,
    };
    struct session *session = calloc(1, sizeof *session);
    endpoint->connection = session;
    if (session == NULL || (session->client = login_new_client(settings, &options)) == NULL) {
        load_on_closed(endpoint, strerror(errno));
        return;
    }
    enum weft_error error = configure(endpoint, session->client);
    if (error != WEFT_OK)
        load_on_closed(endpoint, weft_error_sentence(error));
}

static void on_result(struct weft_client *client, const struct weft_topic_result *result,
                      void *user)
{
    struct pending *pending = user;
    struct session *session = pending->publisher->connection;
    (void)client;
    pending->next_free = session->first_free;
    session->first_free = pending;
    load_on_outcome(pending->publisher, pending->sequence, result->error);
}

static enum weft_error publish(struct endpoint *endpoint, const void *payload, size_t bytes)
{
    struct session *session = endpoint->connection;
    const struct weft_value value = weft_binary(payload, bytes);
    const struct weft_emit_options options = {
        .delivery = (enum weft_delivery)endpoint->load->settings->level};
    if (options.delivery == WEFT_AT_MOST_ONCE)
        return weft_emit(session->client, endpoint->topic, &value, NULL, NULL, NULL);
    struct pending *pending = session->first_free;
    if (pending == NULL) {
        if ((pending = malloc(sizeof *pending)) == NULL)
            return WEFT_OVERLOADED;
        *pending = (struct pending){.publisher = endpoint, .next = session->all};
        session->all = session->first_free = pending;
    }
    pending->sequence = endpoint->sent;
    enum weft_error error =
        weft_emit(session->client, endpoint->topic, &value, &options, on_result, pending);
    if (error == WEFT_OK)
        session->first_free = pending->next_free;
    return error;
}

static void close_endpoint(struct endpoint *endpoint)
{
    struct session *session = endpoint->connection;
    if (session == NULL)
        return;
    if (session->client != NULL)
        weft_close(session->client); /* also a durable session */
    weft_destroy(&session->client);
    while (session->all != NULL) {
        struct pending *pending = session->all;
        session->all = pending->next;
        free(pending);
    }
    free(session);
}

const struct load_driver driver_emit = {open_endpoint, publish, close_endpoint};
