#include "bench/requesters.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/login.h"
#include "bench/machine.h"
#include "bench/payload.h"

static const uint64_t SECOND_NS = 1000000000;

enum { DRAIN_MARGIN_MS = 1500, NOWHERE = BENCH_NODES_MAX /* no server's number */ };

struct requester {
    struct requesters *requesters;
    struct weft_client *client;
    uint32_t number, node;
    uint64_t sent; /* sequence of its last request */
    bool was_open;
};

struct pending { /* in flight; pooled */
    struct pending *next_free;
    struct requester *requester;
    uint64_t from_ns; /* scheduled (open) or sent (closed) */
    uint64_t sequence;
    uint32_t node; /* of the target handler */
    bool is_measured;
};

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

/* ---- one request ---- */

static void check_response(struct requesters *requesters, const struct pending *pending,
                           const struct weft_value *value)
{
    const struct requester *requester = pending->requester;
    struct payload payload;
    if (!payload_read(value->data, value->bytes, &payload) ||
        payload.run != requesters->settings->seed || payload.sender != requester->number ||
        payload.sequence != pending->sequence)
        requesters->tally->checks.corrupt++;
    else if (requesters->answered != NULL)
        requesters
            ->answered[requester->number * requesters->settings->servers_count + pending->node]++;
}

/* Ends a request with its outcome. No more messages come of it. */
static void complete_request(struct pending *pending, const struct weft_response *response,
                             uint64_t now_ns)
{
    struct requesters *requesters = pending->requester->requesters;
    bool is_wanted = response->outcome == bench_wanted(requesters->settings);
    requesters->in_flight--;
    if (pending->is_measured) {
        tally_outcome(requesters->tally, (uint32_t)response->outcome);
        if (is_wanted) {
            requesters->tally->answered[pending->node]++;
            requesters->answered_ns = now_ns;
        }
        /* Without timeouts, the percentiles would omit exactly the slowest requests. A stalled node
         * refuses expired requests with OVERLOADED, so the time counts as well as the outcome. */
        uint64_t took_ns = now_ns - pending->from_ns;
        if (is_wanted || response->outcome == WEFT_TIMEOUT ||
            took_ns >= requesters->settings->timeout_ms * (SECOND_NS / 1000))
            histogram_add(&requesters->tally->latency, took_ns);
    }
    if (requesters->settings->checks && is_wanted)
        check_response(requesters, pending, &response->value);
    pending->next_free = requesters->free_pending;
    requesters->free_pending = pending;
}

static struct pending *take_pending(struct requesters *requesters)
{
    struct pending *pending = requesters->free_pending;
    if (pending == NULL)
        return calloc(1, sizeof *pending);
    requesters->free_pending = pending->next_free;
    return pending;
}

static uint32_t choose_node(struct requesters *requesters, const struct requester *requester)
{
    uint32_t nodes = requesters->settings->servers_count;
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

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user);

/* from_ns: when it was due. */
static void send_request(struct requester *requester, uint64_t from_ns)
{
    struct requesters *requesters = requester->requesters;
    const struct bench_settings *settings = requesters->settings;
    struct pending *pending = take_pending(requesters);
    if (pending == NULL)
        return;
    *pending = (struct pending){.requester = requester,
                                .from_ns = from_ns,
                                .sequence = ++requester->sent,
                                .node = choose_node(requesters, requester),
                                .is_measured = from_ns >= requesters->measure_ns};
    const struct payload payload = {settings->seed, requester->number, pending->sequence, from_ns};
    payload_write(&payload, requesters->buffer, settings->size_bytes);
    const struct weft_value value = weft_binary(requesters->buffer, settings->size_bytes);
    const struct weft_request_options options = {.timeout_ms = settings->timeout_ms};
    requesters->tally->sent += pending->is_measured;
    requesters->in_flight++;
    enum weft_error error = weft_request(requester->client, requesters->paths[pending->node],
                                         &value, &options, on_response, pending, NULL);
    if (error != WEFT_OK) { /* the library's own limit: an outcome as well */
        const struct weft_response response = {.outcome = error};
        complete_request(pending, &response, from_ns);
    }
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

static void on_response(struct weft_client *client, const struct weft_response *response,
                        void *user)
{
    struct pending *pending = user;
    struct requester *requester = pending->requester;
    (void)client;
    complete_request(pending, response, response->at_ns);
    if (requester->requesters->settings->rate == 0)
        send_next(requester, response->at_ns);
}

/* ---- setting up ---- */

static void on_opened(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct requester *requester = user;
    (void)client;
    (void)opened;
    requester->requesters->tally->reconnects += requester->was_open;
    requester->was_open = true;
}

static uint64_t share(const struct requesters *requesters, uint64_t count)
{
    return count <= requesters->first ? 0 : (count - requesters->first - 1) / requesters->step + 1;
}

static bool prepare_requesters(struct requesters *requesters)
{
    const struct bench_settings *settings = requesters->settings;
    requesters->count = (uint32_t)share(requesters, settings->clients);
    requesters->number = settings->number == 0 ? 0 : share(requesters, settings->number);
    requesters->random_state = (settings->seed + requesters->first) | 1;
    requesters->is_over =
        requesters->count == 0 || (settings->number > 0 && requesters->number == 0);
    requesters->all = calloc(requesters->count + 1, sizeof *requesters->all);
    requesters->buffer = malloc(settings->size_bytes);
    requesters->paths = calloc(settings->servers_count, sizeof *requesters->paths);
    if (requesters->all == NULL || requesters->buffer == NULL || requesters->paths == NULL)
        return false;
    for (uint32_t i = 0; i < settings->servers_count; i++)
        requesters_path(settings, settings->route == ROUTE_NOWHERE ? NOWHERE : i,
                        requesters->paths[i]);
    return true;
}

bool requesters_open(struct requesters *requesters)
{
    const struct bench_settings *settings = requesters->settings;
    if (!prepare_requesters(requesters))
        return false;
    for (uint32_t i = 0; i < requesters->count; i++) {
        struct requester *requester = &requesters->all[i];
        uint32_t number = requesters->first + i * requesters->step;
        *requester = (struct requester){
            .requesters = requesters, .number = number, .node = number % settings->servers_count};
        const struct weft_options options = {.context = requesters->context,
                                             .servers = settings->servers[requester->node],
                                             .request_timeout_ms = settings->timeout_ms,
                                             .no_reconnect = !settings->reconnects,
                                             .opened = on_opened,
                                             .user = requester};
        requester->client = login_new_client(settings, &options);
        weft_begin_anywhere(requester->client); /* among a host name's addresses */
        if (requester->client == NULL)
            return false;
    }
    return true;
}

bool requesters_are_open(const struct requesters *requesters, const struct weft_client **problem)
{
    for (uint32_t i = 0; i < requesters->count; i++) {
        *problem = requesters->all[i].client;
        if (!weft_is_open(requesters->all[i].client))
            return false;
    }
    *problem = NULL;
    return true;
}

struct probe {
    bool is_back;
    enum weft_error outcome;
};

static void on_probe(struct weft_client *client, const struct weft_response *response, void *user)
{
    struct probe *probe = user;
    (void)client;
    *probe = (struct probe){true, response->outcome};
}

static enum weft_error probe_once(struct requesters *requesters, struct requester *requester,
                                  uint32_t server)
{
    const struct bench_settings *settings = requesters->settings;
    const struct payload payload = {.run = settings->seed + 1}; /* counted nowhere */
    struct probe probe = {.is_back = false};
    payload_write(&payload, requesters->buffer, settings->size_bytes);
    const struct weft_value value = weft_binary(requesters->buffer, settings->size_bytes);
    enum weft_error error = weft_request(requester->client, requesters->paths[server], &value, NULL,
                                         on_probe, &probe, NULL);
    if (error != WEFT_OK)
        return error;
    while (!probe.is_back)
        weft_context_run(requesters->context, 20);
    return probe.outcome;
}

/* Whether another probe may succeed: the handler is not known yet, or nodes restart just now. */
static bool is_transient(enum weft_error outcome, bool reconnects)
{
    return outcome == WEFT_NO_HANDLER || outcome == WEFT_HANDLER_LOST ||
           outcome == WEFT_CLUSTER_ROUTING || (reconnects && outcome == WEFT_SESSION_CLOSED);
}

bool requesters_find_handlers(struct requesters *requesters)
{
    const struct bench_settings *settings = requesters->settings;
    uint64_t deadline_ns = machine_now_ns() + 15 * SECOND_NS;
    uint32_t servers = settings->servers_count;
    uint32_t from = requesters->count < servers ? requesters->count : servers;
    if (settings->route == ROUTE_NOWHERE)
        return true;
    for (uint32_t i = 0; i < from * servers; i++) {
        enum weft_error outcome = WEFT_NO_HANDLER;
        while (is_transient(outcome, settings->reconnects) && machine_now_ns() < deadline_ns)
            outcome = probe_once(requesters, &requesters->all[i / servers], i % servers);
        if (outcome == WEFT_OK)
            continue;
        fprintf(stderr, "weftbench: node %s cannot reach the handler on %s: %s\n",
                bench_server_name(settings->servers[requesters->all[i / servers].node]),
                bench_server_name(settings->servers[i % servers]), weft_error_name(outcome));
        return false;
    }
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
    uint64_t deadline_ns = requesters->stopped_ns + limit_ms * (SECOND_NS / 1000);
    while (requesters->in_flight > 0 && machine_now_ns() < deadline_ns)
        weft_context_run(requesters->context, 50);
    requesters->tally->checks.no_outcome = requesters->in_flight;
    if (requesters->answered_ns > requesters->stopped_ns)
        requesters->stopped_ns = requesters->answered_ns;
}

void requesters_clear(struct requesters *requesters)
{
    for (uint32_t i = 0; requesters->all != NULL && i < requesters->count; i++)
        weft_destroy(&requesters->all[i].client);
    while (requesters->free_pending != NULL) {
        struct pending *pending = requesters->free_pending;
        requesters->free_pending = pending->next_free;
        free(pending);
    }
    free(requesters->all);
    free(requesters->buffer);
    free(requesters->paths);
}
