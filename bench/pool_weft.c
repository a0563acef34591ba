/* pool_weft.c - connects a pool's callers and workers through libweft. */
#include "bench/pool_weft.h"

#include <stdio.h>

#include "bench/call_options.h"
#include "bench/event_loop.h"
#include "bench/login.h"
#include "bench/pool_callers.h"
#include "bench/pool_workers.h"
#include "client/weft_requests.h"

/* Fails the run, unless the link has been ready: its requests' outcomes then show the damage. */
static void fail_opening(const struct pool_link *link, const char *what, struct weft_text why)
{
    if (link->is_ready || link->is_closed || link->side->has_failed)
        return;
    fprintf(stderr, "weftbench: %s: %.*s\n", what, (int)why.bytes, why.data);
    link->side->has_failed = true;
}

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct pool_link *link = user;
    struct worker_report *report = &link->side->report;
    if (link->is_ready)
        tally_reconnect(&report->tally, link->side->worker.settings, opened);
    else
        login_name_node(link->side->worker.settings, client, link->server, report->nodes);
    link->is_ready |= !link->is_worker;
}

static void on_lost(struct weft_client *client, struct weft_text errmsg, void *user)
{
    const struct pool_link *link = user;
    (void)errmsg;
    if (!link->is_ready)
        login_warn_unreachable(client);
}

static void on_closed(struct weft_client *client, const struct weft_closed *closed, void *user)
{
    (void)client;
    fail_opening(user, "a session could not be opened", closed->text);
}

static void on_registered(struct weft_client *client, enum weft_error error, struct weft_text text,
                          void *user)
{
    struct pool_link *link = user;
    (void)client;
    if (error == WEFT_OK)
        link->is_ready = true;
    else
        fail_opening(link, "a handler could not be registered", text);
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    const struct pool_reply reply = {.responder = incoming->responder};
    (void)client;
    pool_workers_on_request(user, &reply, incoming->value.data, incoming->value.bytes);
}

static void on_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    (void)client;
    pool_workers_on_cancelled(user, responder);
}

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    (void)client;
    pool_callers_on_response(user, response);
}

/* Unlike worker_poll, runs no callback before it waits, because one could set an earlier timer. */
static bool poll_context(struct worker *worker, uint64_t until_ns)
{
    return event_loop_poll(worker->context, worker->commands, until_ns);
}

static bool prepare(struct pool_side *side, uint32_t links)
{
    side->worker.poll = poll_context;
    return worker_prepare(&side->worker, links, links, "callers or workers");
}

static void open_link(struct pool_link *link)
{
    const struct pool_side *side = link->side;
    const struct bench_settings *settings = side->worker.settings;
    const struct weft_options options = {.context = side->worker.context,
                                         .request_timeout_ms = settings->timeout_ms,
                                         .opened = on_opened,
                                         .lost = on_lost,
                                         .closed = on_closed,
                                         .user = link};
    link->client = login_new_client_at(settings, &options, link->server);
    if (link->client == NULL) {
        perror("weftbench: can't make a session");
        link->side->has_failed = true;
        return;
    }
    weft_begin_anywhere(link->client); /* among a host name's addresses */
    if (!link->is_worker)
        return;
    const struct weft_serve_options serve = {
        .concurrency = settings->pool.declares_concurrency ? settings->pool.jobs : 0};
    weft_watch_cancelled(link->client, on_cancelled, link);
    enum weft_error error =
        weft_serve(link->client, side->path, &serve, on_request, on_registered, link);
    const char *why = weft_error_sentence(error);
    if (error != WEFT_OK)
        on_registered(link->client, error, (struct weft_text){why, strlen(why)}, link);
}

static enum weft_error request(struct pool_call *call)
{
    const struct pool_side *side = call->caller->side;
    const struct bench_settings *settings = side->worker.settings;
    const struct weft_value value = weft_binary(side->buffer, settings->size_bytes);
    return call_options_request(settings, call->number, call->caller->client, side->path, &value,
                                on_response, call);
}

static void respond(struct pool_link *link, const struct pool_reply *reply, const void *payload,
                    size_t bytes, bool is_failure)
{
    const struct weft_value value = weft_binary(payload, bytes);
    if (is_failure)
        (void)weft_fail(link->client, reply->responder, "weftbench --failing");
    else
        (void)weft_respond(link->client, reply->responder, &value);
}

static void shut_down(struct pool_link *link)
{
    weft_shutdown(link->client, -1);
}

static void close_link(struct pool_link *link)
{
    weft_destroy(&link->client);
}

const struct pool_driver pool_weft_driver = {.has_timeouts = true,
                                             .prepare = prepare,
                                             .open = open_link,
                                             .request = request,
                                             .respond = respond,
                                             .shut_down = shut_down,
                                             .close = close_link};
