#include "bench/requesters.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/event_loop.h"
#include "bench/login.h"
#include "bench/machine.h"
#include "bench/payload.h"

static const uint64_t SECOND_NS = 1000000000;
static const uint64_t PROBE_PAUSE_NS = 20000000, PROBE_PAUSE_MAX_NS = 500000000;

enum { DRAIN_MARGIN_MS = 1500, NOWHERE = BENCH_NODES_MAX /* no server's number */ };

static uint64_t next_random(struct requesters *requesters)
{
    requesters->random_state ^= requesters->random_state << 13;
    requesters->random_state ^= requesters->random_state >> 7;
    requesters->random_state ^= requesters->random_state << 17;
    return requesters->random_state;
}

void requesters_path(const struct bench_settings *settings, uint32_t server,
                     char path[REQUESTERS_PATH_BYTES])
{
    snprintf(path, REQUESTERS_PATH_BYTES, "weftbench/%016" PRIx64 "/%" PRIu32, settings->seed,
             server);
}

/* ---- one call ---- */

bool requesters_verify(const struct call *call, const struct weft_value *value)
{
    const struct requesters *requesters = call->requester->requesters;
    struct payload payload;
    bool is_intact = payload_read(value->data, value->bytes, &payload) &&
                     payload.run == requesters->settings->seed &&
                     payload.sender == call->requester->number &&
                     payload.sequence == call->sequence;
    requesters->tally->checks.corrupt += !is_intact;
    return is_intact;
}

void requesters_mark_answered(const struct call *call, uint32_t server, uint32_t count)
{
    const struct requesters *requesters = call->requester->requesters;
    uint32_t cell = call->requester->number * requesters->settings->servers_count + server;
    if (requesters->answered != NULL)
        requesters->answered[cell] += count;
}

enum weft_error requesters_open_session(struct call *call, uint32_t server,
                                        const struct weft_options *options)
{
    const struct requesters *requesters = call->requester->requesters;
    struct weft_options all = *options;
    all.context = requesters->context;
    all.servers = requesters->settings->servers[server];
    all.no_reconnect = true;
    all.user = call;
    call->session = login_new_client(requesters->settings, &all);
    return call->session == NULL ? WEFT_OVERLOADED : WEFT_OK;
}

void requesters_close_session(struct call *call)
{
    weft_destroy(&call->session);
}

/* Records a call's outcome, and returns its struct to the pool. */
static void record_outcome(struct call *call, enum weft_error outcome, uint64_t now_ns)
{
    struct requesters *requesters = call->requester->requesters;
    bool is_wanted = outcome == bench_wanted(requesters->settings);
    requesters->in_flight--;
    call->requester->has_failed |= !is_wanted;
    if (call->is_probe)
        requesters->probe_outcome = outcome;
    if (call->is_measured) {
        tally_outcome(requesters->tally, (uint32_t)outcome);
        if (is_wanted) {
            requesters->tally->answered[call->node]++;
            requesters->answered_ns = now_ns;
        }
        /* Without timeouts, the percentiles would omit exactly the slowest requests. A stalled node
         * refuses expired requests with OVERLOADED, so the time counts as well as the outcome. */
        uint64_t took_ns = now_ns - call->from_ns;
        if (is_wanted || outcome == WEFT_TIMEOUT ||
            took_ns >= bench_timeout_ns(requesters->settings))
            histogram_add(&requesters->tally->latency, took_ns);
    }
    TAILQ_REMOVE(&requesters->active, call, link);
    TAILQ_INSERT_HEAD(&requesters->unused, call, link);
}

static struct call *take_call(struct requesters *requesters)
{
    struct call *call = TAILQ_FIRST(&requesters->unused);
    if (call == NULL)
        return calloc(1, sizeof *call);
    TAILQ_REMOVE(&requesters->unused, call, link);
    return call;
}

static uint32_t choose_node(struct requesters *requesters, const struct requester *requester)
{
    uint32_t nodes = requesters->settings->servers_count;
    if (requesters->settings->has_one_handler || requesters->settings->follows)
        return 0;
    if (requesters->operation->has_target || requesters->settings->has_fixed_routes)
        /* The offset keeps a few callers with mixed routes from all being local. */
        return bench_partner(requesters->settings->route, requester->number + nodes, nodes);
    switch (requesters->settings->route) {
    case ROUTE_LOCAL:
    case ROUTE_NOWHERE:
        return requester->node;
    case ROUTE_REMOTE:
        return (requester->node + 1 + (uint32_t)(next_random(requesters) % (nodes - 1))) % nodes;
    case ROUTE_MIXED:
        break;
    }
    return (uint32_t)(next_random(requesters) % nodes);
}

/* Starts a call that was due at from_ns. */
static void start_call(struct requester *requester, uint32_t node, uint64_t from_ns)
{
    struct requesters *requesters = requester->requesters;
    const struct bench_settings *settings = requesters->settings;
    struct call *call = take_call(requesters);
    if (call == NULL)
        return;
    bool is_probe = requesters->started_ns == 0;
    *call = (struct call){.requester = requester,
                          .from_ns = from_ns,
                          .sequence = ++requester->sent,
                          .node = node,
                          .is_probe = is_probe,
                          .is_measured = !is_probe && from_ns >= requesters->measure_ns};
    const struct payload payload = {settings->seed, requester->number, call->sequence, from_ns};
    if (settings->payload_file == NULL)
        payload_write(&payload, requesters->buffer, settings->size_bytes);
    const struct weft_value value = weft_binary(requesters->buffer, settings->size_bytes);
    requesters->tally->sent += call->is_measured;
    requesters->in_flight++;
    TAILQ_INSERT_TAIL(&requesters->active, call, link);
    enum weft_error error = requesters->operation->send(call, &value);
    if (error != WEFT_OK) /* the library's own limit is an outcome as well */
        record_outcome(call, error, from_ns);
}

static void send_request(struct requester *requester, uint64_t from_ns)
{
    start_call(requester, choose_node(requester->requesters, requester), from_ns);
}

/* Returns whether no more requests are to be sent, whatever the time. */
static bool is_full(const struct requesters *requesters)
{
    return requesters->is_over ||
           (requesters->number > 0 && requesters->tally->sent >= requesters->number);
}

static void send_next(struct requester *requester, uint64_t now_ns)
{
    if (now_ns < requester->requesters->end_ns && !is_full(requester->requesters))
        send_request(requester, now_ns);
}

void requesters_complete(struct call *call, enum weft_error outcome, uint64_t now_ns)
{
    struct requester *requester = call->requester;
    const struct requesters *requesters = requester->requesters;
    if (requesters->operation->release != NULL)
        requesters->operation->release(call);
    record_outcome(call, outcome, now_ns);
    if (requesters->settings->rate == 0)
        send_next(requester, now_ns);
}

/* Ends the overdue calls of an operation that the library does not time out. */
static void expire_calls(struct requesters *requesters)
{
    if (requesters->operation->release == NULL)
        return;
    uint64_t now_ns = machine_now_ns();
    struct call *call;
    while ((call = TAILQ_FIRST(&requesters->active)) != NULL &&
           call->from_ns + bench_timeout_ns(requesters->settings) <= now_ns)
        requesters_complete(call, call->requester->timeout_cause, now_ns);
}

static void await_calls(struct requesters *requesters, uint64_t deadline_ns)
{
    while (requesters->in_flight > 0 && machine_now_ns() < deadline_ns) {
        weft_context_run(requesters->context, 50);
        expire_calls(requesters);
    }
}

/* ---- setting up ---- */

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct requester *requester = user;
    (void)client;
    if (++requester->openings > 1u + (requester->target != NULL))
        tally_reconnect(requester->requesters->tally, requester->requesters->settings, opened);
}

static uint64_t share(const struct requesters *requesters, uint64_t count)
{
    return count <= requesters->first ? 0 : (count - requesters->first - 1) / requesters->step + 1;
}

static bool prepare_requesters(struct requesters *requesters)
{
    const struct bench_settings *settings = requesters->settings;
    TAILQ_INIT(&requesters->active);
    TAILQ_INIT(&requesters->unused);
    requesters->count = (uint32_t)share(requesters, settings->clients);
    requesters->number = settings->number == 0 ? 0 : share(requesters, settings->number);
    requesters->random_state = (settings->seed + requesters->first) | 1;
    requesters->is_over =
        requesters->count == 0 || (settings->number > 0 && requesters->number == 0);
    requesters->all = calloc(requesters->count + 1, sizeof *requesters->all);
    requesters->buffer = malloc(settings->size_bytes + 1);
    requesters->paths = calloc(settings->servers_count, sizeof *requesters->paths);
    if (requesters->all == NULL || requesters->buffer == NULL || requesters->paths == NULL)
        return false;
    for (uint32_t i = 0; i < settings->servers_count; i++)
        requesters_path(settings, settings->route == ROUTE_NOWHERE ? NOWHERE : i,
                        requesters->paths[i]);
    return true;
}

static struct weft_client *open_client(struct requester *requester, uint32_t server)
{
    const struct bench_settings *settings = requester->requesters->settings;
    const struct weft_options options = {.context = requester->requesters->context,
                                         .request_timeout_ms = settings->timeout_ms,
                                         .opened = on_opened,
                                         .user = requester};
    struct weft_client *client = login_new_client_at(settings, &options, server);
    if (!settings->fails_over && !settings->follows) /* it would shuffle the servers */
        weft_begin_anywhere(client);                 /* among a host name's addresses */
    return client;
}

bool requesters_open(struct requesters *requesters)
{
    const struct bench_settings *settings = requesters->settings;
    if (!prepare_requesters(requesters))
        return false;
    for (uint32_t i = 0; i < requesters->count; i++) {
        struct requester *requester = &requesters->all[i];
        uint32_t number = requesters->first + i * requesters->step;
        *requester = (struct requester){.requesters = requesters,
                                        .number = number,
                                        .node = number % settings->servers_count,
                                        .timeout_cause = WEFT_TIMEOUT};
        bool has_target = requesters->operation->has_target;
        requester->client = open_client(requester, requester->node);
        if (has_target)
            requester->target = open_client(requester, choose_node(requesters, requester));
        if (requester->client == NULL || (has_target && requester->target == NULL))
            return false;
    }
    return true;
}

bool requesters_are_open(const struct requesters *requesters, const struct weft_client **problem)
{
    for (uint32_t i = 0; i < requesters->count; i++) {
        const struct requester *requester = &requesters->all[i];
        *problem = weft_is_open(requester->client) ? requester->target : requester->client;
        if (*problem != NULL && !weft_is_open(*problem))
            return false;
    }
    *problem = NULL;
    return true;
}

/* Whether another probe may succeed: the handler is not known yet, or nodes restart just now. */
static bool is_transient(enum weft_error outcome, bool reconnects)
{
    return outcome == WEFT_NO_HANDLER || outcome == WEFT_HANDLER_LOST ||
           outcome == WEFT_CLUSTER_ROUTING || (reconnects && outcome == WEFT_SESSION_CLOSED);
}

/* Pauses between the attempts, because nodes limit the rate of failed logins. */
static bool probe_server(struct requester *requester, uint32_t server, uint64_t deadline_ns,
                         int commands)
{
    struct requesters *requesters = requester->requesters;
    const struct bench_settings *settings = requesters->settings;
    for (uint64_t pause_ns = PROBE_PAUSE_NS;; pause_ns *= pause_ns < PROBE_PAUSE_MAX_NS ? 2 : 1) {
        start_call(requester, server, machine_now_ns());
        await_calls(requesters, UINT64_MAX);
        if (requesters->probe_outcome <= WEFT_HANDLER_ERROR) /* a handler has answered */
            return true;
        uint64_t next_ns = machine_now_ns() + pause_ns;
        if (!is_transient(requesters->probe_outcome, settings->reconnects) || next_ns > deadline_ns)
            break;
        while (machine_now_ns() < next_ns)
            if (event_loop_poll(requesters->context, commands, next_ns))
                return false;
    }
    const char *from = bench_server_name(settings->servers[requester->node]);
    enum weft_error error = requesters->probe_outcome;
    const char *mistake = weft_last_mistake(requester->client);
    if (requesters->operation->probes == PROBES_PER_PAIR && error != WEFT_INVALID_ARGUMENT)
        fprintf(stderr, "weftbench: node %s cannot reach the handler on %s: %s\n", from,
                bench_server_name(settings->servers[server]), weft_error_name(error));
    else
        fprintf(stderr, "weftbench: a trial call of %s through %s failed with %s: %s\n",
                settings->path == NULL ? settings->subcommand : settings->path, from,
                weft_error_name(error), mistake[0] != '\0' ? mistake : weft_error_sentence(error));
    return false;
}

bool requesters_probe(struct requesters *requesters, int commands)
{
    const struct bench_settings *settings = requesters->settings;
    const struct operation *operation = requesters->operation;
    for (uint32_t i = 0; operation->prepare != NULL && i < requesters->count; i++) {
        enum weft_error error = operation->prepare(&requesters->all[i]);
        if (error != WEFT_OK) {
            fprintf(stderr, "weftbench: a handler could not be registered: %s\n",
                    weft_error_name(error));
            return false;
        }
    }
    if (settings->route == ROUTE_NOWHERE || operation->probes == PROBES_NONE)
        return true;
    uint64_t deadline_ns = machine_now_ns() + (settings->path == NULL ? 15 : 3) * SECOND_NS;
    bool reaches_all =
        operation->probes == PROBES_PER_PAIR && !settings->has_one_handler && !settings->follows;
    for (uint32_t i = 0; i < requesters->count && i < settings->servers_count; i++)
        for (uint32_t j = 0; j < (reaches_all ? settings->servers_count : 1); j++)
            if (!probe_server(&requesters->all[i], j, deadline_ns, commands))
                return false;
    return true;
}

/* ---- the run ---- */

void requesters_begin(struct requesters *requesters, uint64_t start_ns)
{
    const struct bench_settings *settings = requesters->settings;
    requesters->started_ns = start_ns;
    requesters->measure_ns = start_ns + settings->warmup_ns;
    requesters->end_ns =
        settings->number == 0 ? requesters->measure_ns + settings->duration_ns : UINT64_MAX;
    for (uint32_t i = 0; settings->rate == 0 && i < requesters->count; i++)
        for (uint32_t j = 0; j < settings->pipeline; j++)
            send_next(&requesters->all[i], machine_now_ns());
}

/* Returns when the next request of an open loop is due. */
static uint64_t next_due_ns(const struct requesters *requesters)
{
    uint64_t number = requesters->first + requesters->scheduled * requesters->step;
    return requesters->started_ns + (uint64_t)((double)number * 1e9 / requesters->settings->rate);
}

uint64_t requesters_send(struct requesters *requesters)
{
    const struct bench_settings *settings = requesters->settings;
    expire_calls(requesters);
    if (settings->rate == 0 || requesters->is_over)
        return requesters->end_ns;
    uint64_t now_ns = machine_now_ns();
    while (!is_full(requesters)) {
        uint64_t due_ns = next_due_ns(requesters);
        if (due_ns > now_ns || due_ns >= requesters->end_ns)
            return due_ns < requesters->end_ns ? due_ns : requesters->end_ns;
        send_request(&requesters->all[requesters->scheduled % requesters->count], due_ns);
        requesters->scheduled++;
    }
    return now_ns;
}

bool requesters_are_done(const struct requesters *requesters)
{
    /* If the process slept past the end, it still sends what was due before. */
    bool owes = requesters->settings->rate > 0 && next_due_ns(requesters) < requesters->end_ns;
    return is_full(requesters) || (machine_now_ns() >= requesters->end_ns && !owes);
}

void requesters_stop(struct requesters *requesters)
{
    const uint64_t limit_ms = requesters->settings->timeout_ms + DRAIN_MARGIN_MS;
    if (requesters->stopped_ns != 0)
        return;
    requesters->is_over = true;
    requesters->stopped_ns = machine_now_ns();
    await_calls(requesters, requesters->stopped_ns + limit_ms * (SECOND_NS / 1000));
    requesters->tally->checks.no_outcome = requesters->in_flight;
    if (requesters->answered_ns > requesters->stopped_ns)
        requesters->stopped_ns = requesters->answered_ns;
}

void requesters_clear(struct requesters *requesters)
{
    for (uint32_t i = 0; requesters->all != NULL && i < requesters->count; i++) {
        weft_destroy(&requesters->all[i].client);
        weft_destroy(&requesters->all[i].target);
    }
    for (struct call *call = TAILQ_FIRST(&requesters->unused), *next; call != NULL; call = next) {
        next = TAILQ_NEXT(call, link);
        free(call);
    }
    free(requesters->all);
    free(requesters->buffer);
    free(requesters->paths);
}
