/* op_request.c - runs the workloads `req`, `direct` and `broadcast`. */
#include "bench/op_request.h"

#include <stdio.h>

#include "bench/call_options.h"
#include "bench/machine.h"
#include "bench/payload.h"
#include "bench/requesters.h"
#include "bench/responders.h"
#include "client/weft_requests.h"

static const struct weft_handler_options DIRECT = {.is_direct = true};

/* The report counts outcomes, but only a message explains a rejection or a lost response. */
static void print_first_failure(enum weft_error outcome, struct weft_text message)
{
    static bool is_printed;
    if (!is_printed)
        fprintf(stderr, "weftbench: a request ended with %s: %.*s\n", weft_error_name(outcome),
                (int)message.bytes, message.data);
    is_printed = true;
}

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    struct call *call = user;
    const struct requesters *requesters = call->requester->requesters;
    (void)client;
    if (response->outcome == WEFT_OK && requesters->settings->checks &&
        requesters_verify(call, &response->value))
        requesters_mark_answered(call, call->node, 1);
    if (response->outcome == WEFT_REJECTED || response->outcome == WEFT_HANDLER_ERROR)
        print_first_failure(response->outcome, response->message);
    requesters_complete(call, response->outcome, response->at_ns);
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    struct responder *responder = user;
    /* Several handlers share a caller's requests, and broadcasts may overtake each other. */
    const struct bench_settings *settings = responder->responders->settings;
    bool is_ordered = settings->handlers == 1 && !settings->follows && !incoming->is_direct;
    if (responder->callers != NULL)
        responders_verify(responder, &incoming->value, is_ordered);
    weft_respond(client, incoming->responder, &incoming->value);
}

/* ---- to a path ---- */

static enum weft_error send_to_path(struct call *call, const char *path,
                                    const struct weft_value *payload)
{
    const struct requester *requester = call->requester;
    const struct bench_settings *settings = requester->requesters->settings;
    return call_options_request(settings, call->sequence * settings->clients + requester->number,
                                requester->client, path, payload, on_response, call);
}

static enum weft_error send_echo(struct call *call, const struct weft_value *payload)
{
    return send_to_path(call, call->requester->requesters->paths[call->node], payload);
}

static enum weft_error serve_echo(struct responder *responder)
{
    char path[REQUESTERS_PATH_BYTES];
    requesters_path(responder->responders->settings, responder->path, path);
    return weft_handle(responder->client, path, on_request, responders_on_registered, responder);
}

static enum weft_error send_external(struct call *call, const struct weft_value *payload)
{
    const struct bench_settings *settings = call->requester->requesters->settings;
    return send_to_path(call, settings->path,
                        settings->payload_file != NULL ? &settings->payload : payload);
}

const struct operation op_request_echo = {
    .probes = PROBES_PER_PAIR, .send = send_echo, .serve = serve_echo};
const struct operation op_request_external = {.probes = PROBES_PER_NODE, .send = send_external};

/* ---- to a session ---- */

/* All targets serve the same path, so a request that reaches the wrong one counts as corrupt. */
static void on_direct_request(struct weft_client *client, const struct weft_incoming *incoming,
                              void *user)
{
    struct requester *requester = user;
    struct bench_checks *checks = &requester->requesters->tally->checks;
    struct payload payload;
    if (payload_read(incoming->value.data, incoming->value.bytes, &payload) &&
        payload.sender == requester->number) {
        enum tally_verdict verdict = tally_window_admit(&requester->received, payload.sequence);
        checks->duplicate += verdict == TALLY_DUPLICATE;
        checks->reordered += verdict == TALLY_REORDERED;
    } else {
        checks->corrupt++;
    }
    weft_respond(client, incoming->responder, &incoming->value);
}

static enum weft_error prepare_target(struct requester *requester)
{
    return weft_handle_with_wait(requester->target, requester->requesters->paths[0], &DIRECT,
                                 on_direct_request, requester);
}

static enum weft_error send_direct(struct call *call, const struct weft_value *payload)
{
    const struct requester *requester = call->requester;
    return weft_request_to(requester->client, weft_session(requester->target),
                           requester->requesters->paths[0], payload, NULL, on_response, call, NULL);
}

const struct operation op_request_direct = {
    .probes = PROBES_PER_NODE, .has_target = true, .send = send_direct, .prepare = prepare_target};

/* ---- to a filter ---- */

static void on_part(struct weft_client *client, const struct weft_part *part, void *user)
{
    struct call *call = user;
    (void)client;
    call->parts++;
    if (part->outcome == WEFT_OK) {
        (void)requesters_verify(call, &part->value);
        return;
    }
    call->part_error = part->outcome;
    print_first_failure(part->outcome, part->message);
}

/* Checks a broadcast that claims success against the recipients that the run has opened. */
static void check_recipients(const struct call *call)
{
    const struct requesters *requesters = call->requester->requesters;
    const struct bench_settings *settings = requesters->settings;
    uint32_t expected = bench_recipients(settings);
    if (call->parts < expected) {
        requesters->tally->checks.lost += expected - call->parts;
        return;
    }
    requesters->tally->checks.duplicate += call->parts - expected;
    if (settings->by != SELECT_MANY) {
        requesters_mark_answered(call, call->node, 1);
        return;
    }
    for (uint32_t server = 0; server < settings->servers_count; server++)
        if (settings->route != (server == call->requester->node ? ROUTE_REMOTE : ROUTE_LOCAL))
            requesters_mark_answered(call, server, settings->handlers);
}

static void on_end(struct weft_client *client, const struct weft_end *end, void *user)
{
    struct call *call = user;
    enum weft_error outcome = end->outcome == WEFT_OK ? call->part_error : end->outcome;
    (void)client;
    if (end->outcome != WEFT_OK)
        print_first_failure(end->outcome, end->message);
    if (outcome == WEFT_OK)
        check_recipients(call);
    requesters_complete(call, outcome, machine_now_ns());
}

enum { FILTER_BYTES = BENCH_NODES_MAX * REQUESTERS_PATH_BYTES };

/* Names the responders by their server's number, which stays when a session moves. */
static void select_servers(const struct requester *requester, char filter[FILTER_BYTES])
{
    const struct bench_settings *settings = requester->requesters->settings;
    size_t bytes = (size_t)snprintf(filter, FILTER_BYTES, "$Environment in [");
    for (uint32_t server = 0; server < settings->servers_count; server++)
        if (settings->route != (server == requester->node ? ROUTE_REMOTE : ROUTE_LOCAL))
            bytes += (size_t)snprintf(filter + bytes, FILTER_BYTES - bytes, "'%s',",
                                      requester->requesters->paths[server]);
    filter[bytes - 1] = ']';
}

/* Names the responders of the call's node in turn. */
static void select_responder(const struct call *call, char filter[FILTER_BYTES])
{
    const struct bench_settings *settings = call->requester->requesters->settings;
    uint32_t turn = (uint32_t)((call->sequence + call->requester->number) % settings->handlers);
    char name[BENCH_NAME_BYTES];
    responders_name(settings, turn * settings->servers_count + call->node, name);
    snprintf(filter, FILTER_BYTES, "%s is '%s'",
             settings->by == SELECT_NAME ? "$Name" : "bench_name", name);
}

/* The requesters are bystanders: a broadcast that reaches one ends with UNHANDLED. */
static enum weft_error send_broadcast(struct call *call, const struct weft_value *payload)
{
    static const struct weft_matching_calls calls = {.part = on_part, .end = on_end};
    const struct requester *requester = call->requester;
    char filter[FILTER_BYTES];
    if (requester->requesters->settings->by == SELECT_MANY)
        select_servers(requester, filter);
    else
        select_responder(call, filter);
    return weft_request_matching(requester->client, filter, requester->requesters->paths[0],
                                 payload, NULL, &calls, call, NULL);
}

static enum weft_error serve_broadcast(struct responder *responder)
{
    char path[REQUESTERS_PATH_BYTES];
    requesters_path(responder->responders->settings, 0, path);
    return weft_handle_with(responder->client, path, &DIRECT, on_request, responders_on_registered,
                            responder);
}

const struct operation op_request_broadcast = {.send = send_broadcast, .serve = serve_broadcast};
