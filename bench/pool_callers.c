/* pool_callers.c - sends a pool's requests in an open or a closed loop. */
#include "bench/pool_callers.h"

#include <stdio.h>
#include <stdlib.h>

#include "bench/machine.h"
#include "bench/pool_model.h"
#include "bench/procs.h"

static const uint64_t OPENING_NS = 20000000000, PROBE_INTERVAL_NS = 50000000;
static const uint64_t DRAIN_MARGIN_NS = 1500000000; /* libweft reports a timeout within 0.5 s */

enum { BURST_MAX = 512 }; /* overdue requests between two reads */

TAILQ_HEAD(pool_calls, pool_call);

struct caller {
    struct pool_link link;
    struct callers *callers;
    struct pool_call probe;
    bool has_reached_pool;
};

struct callers {
    struct pool_side *side;
    const struct bench_settings *settings;
    struct caller *all;
    struct pool_call **slots;
    uint32_t slots_count;
    struct pool_calls active, unused; /* the active ones are oldest first */
    struct pool_model_arrival next;   /* a closed loop uses only its number */
    uint64_t end_ns;
    enum weft_error probe_outcome;
};

/* ---- one call ---- */

static struct pool_call *take_call(struct callers *callers)
{
    struct pool_call *call = TAILQ_FIRST(&callers->unused);
    if (call != NULL) {
        TAILQ_REMOVE(&callers->unused, call, entry);
        return call;
    }
    uint32_t count = callers->slots_count;
    if ((count & (count - 1)) == 0) /* the table is full at each power of two */
        callers->slots = procs_require(
            reallocarray(callers->slots, 2 * (size_t)count + 1, sizeof(struct pool_call *)));
    call = procs_require(calloc(1, sizeof *call));
    call->slot = callers->slots_count++;
    callers->slots[call->slot] = call;
    return call;
}

static void record_outcome(struct callers *callers, struct pool_call *call, enum weft_error outcome,
                           uint64_t now_ns)
{
    struct pool_side *side = callers->side;
    now_ns = now_ns < call->due_ns ? call->due_ns : now_ns;
    bool has_latency = pool_stats_outcome(side->stats, callers->settings, outcome,
                                          call->due_ns - side->start_ns, now_ns - side->start_ns);
    if (call->due_ns >= side->start_ns + callers->settings->warmup_ns) {
        tally_outcome(&side->report.tally, (uint32_t)outcome);
        if (has_latency)
            histogram_add(&side->report.tally.latency, now_ns - call->due_ns);
        if (outcome == WEFT_OK && now_ns > side->report.stopped_ns)
            side->report.stopped_ns = now_ns;
    }
    call->number = 0;
    TAILQ_REMOVE(&callers->active, call, entry);
    TAILQ_INSERT_HEAD(&callers->unused, call, entry);
}

static enum weft_error send_call(struct pool_side *side, struct pool_call *call)
{
    const struct bench_settings *settings = side->worker.settings;
    const struct payload payload = {settings->seed, call->slot, call->number, call->due_ns};
    payload_write(&payload, side->buffer, settings->size_bytes);
    return side->driver->request(call);
}

static void start_call(struct caller *caller, uint64_t number, uint64_t due_ns, uint64_t now_ns)
{
    struct callers *callers = caller->callers;
    struct pool_side *side = callers->side;
    struct pool_call *call = take_call(callers);
    call->caller = &caller->link;
    call->number = number;
    call->due_ns = due_ns;
    call->sent_ns = now_ns;
    TAILQ_INSERT_TAIL(&callers->active, call, entry);
    side->report.tally.sent += due_ns >= side->start_ns + callers->settings->warmup_ns;
    enum weft_error error = send_call(side, call);
    if (error != WEFT_OK) /* the library's own limit is an outcome as well */
        record_outcome(callers, call, error, now_ns);
}

static void on_probe_response(struct caller *caller, const struct weft_response *response)
{
    struct pool_side *side = caller->link.side;
    enum weft_error outcome = response->outcome;
    caller->has_reached_pool |= outcome == WEFT_OK;
    caller->callers->probe_outcome = outcome;
    if (caller->has_reached_pool || side->has_failed || outcome == WEFT_NO_HANDLER ||
        outcome == WEFT_CLUSTER_ROUTING || outcome == WEFT_TIMEOUT || outcome == WEFT_OVERLOADED)
        return;
    fprintf(stderr, "weftbench: a trial request failed with %s: %.*s\n", weft_error_name(outcome),
            (int)response->message.bytes, response->message.data);
    side->has_failed = true;
}

void pool_callers_on_response(struct pool_call *call, const struct weft_response *response)
{
    struct caller *caller = (void *)call->caller;
    struct callers *callers = caller->callers;
    const struct bench_settings *settings = callers->settings;
    if (caller->link.is_closed)
        return;
    if (call == &caller->probe) {
        on_probe_response(caller, response);
        return;
    }
    struct payload payload;
    if (response->outcome == WEFT_OK &&
        (!payload_read(response->value.data, response->value.bytes, &payload) ||
         payload.run != settings->seed || payload.sequence != call->number))
        callers->side->report.tally.checks.corrupt++;
    uint64_t now_ns = response->at_ns;
    record_outcome(callers, call, response->outcome, now_ns);
    if (settings->rate == 0 && now_ns >= callers->side->start_ns && now_ns < callers->end_ns)
        start_call(caller, ++callers->next.number, now_ns, now_ns);
}

struct pool_call *pool_callers_find(struct pool_link *link, const struct payload *payload)
{
    struct caller *caller = (void *)link;
    const struct callers *callers = caller->callers;
    if (payload->sequence == 0)
        return &caller->probe;
    if (payload->sender >= callers->slots_count)
        return NULL;
    struct pool_call *call = callers->slots[payload->sender];
    return call->number == payload->sequence ? call : NULL;
}

/* ---- setting up ---- */

static void send_probe(struct caller *caller)
{
    enum weft_error error = send_call(caller->link.side, &caller->probe);
    if (error == WEFT_OK)
        return;
    const char *why = weft_last_mistake(caller->link.client); /* only libweft refuses a request */
    on_probe_response(caller,
                      &(struct weft_response){.outcome = error, .message = {why, strlen(why)}});
}

/* Probes until every caller's node knows a worker. Returns false if the run cannot start. */
static bool reach_pool(struct callers *callers)
{
    struct pool_side *side = callers->side;
    uint64_t deadline_ns = machine_now_ns() + OPENING_NS;
    while (machine_now_ns() < deadline_ns) {
        bool is_complete = true;
        for (uint32_t i = 0; i < callers->settings->clients; i++) {
            struct caller *caller = &callers->all[i];
            bool probes = i < callers->settings->pool.caller_nodes && !caller->has_reached_pool;
            is_complete = is_complete && caller->link.is_ready && !probes;
            if (probes && caller->link.is_ready)
                send_probe(caller);
        }
        if (is_complete || side->has_failed)
            return !side->has_failed;
        for (uint64_t next_ns = machine_now_ns() + PROBE_INTERVAL_NS; machine_now_ns() < next_ns;)
            if (worker_poll(&side->worker, next_ns))
                return false;
    }
    fprintf(stderr, "weftbench: the callers did not reach the pool within 20 s: %s\n",
            weft_error_name(callers->probe_outcome));
    return false;
}

static void open_callers(struct callers *callers)
{
    const struct bench_settings *settings = callers->settings;
    callers->all = procs_require(calloc(settings->clients, sizeof *callers->all));
    for (uint32_t i = 0; i < settings->clients; i++) {
        struct caller *caller = &callers->all[i];
        *caller = (struct caller){
            .link = {.side = callers->side, .number = i, .server = i % settings->pool.caller_nodes},
            .callers = callers,
            .probe = {.caller = &caller->link}};
        callers->side->driver->open(&caller->link);
    }
}

/* ---- the run ---- */

/* Sends the arrivals that are due. Returns when the next one is, or 0 if any were sent. */
static uint64_t send_due(struct callers *callers, uint64_t now_ns)
{
    struct pool_model_arrival *next = &callers->next;
    uint64_t start_ns = callers->side->start_ns;
    uint32_t sent = 0;
    for (; sent < BURST_MAX && next->at_ns <= now_ns - start_ns; sent++) {
        start_call(&callers->all[next->number % callers->settings->clients], next->number,
                   start_ns + next->at_ns, now_ns);
        pool_model_next_arrival(callers->settings, next);
    }
    if (sent > 0)
        return 0;
    return next->at_ns == UINT64_MAX ? UINT64_MAX : start_ns + next->at_ns;
}

/* Ends the overdue calls of a driver without timeouts. Returns when the next one is overdue. */
static uint64_t expire_calls(struct callers *callers, uint64_t now_ns)
{
    const struct weft_response timeout = {.outcome = WEFT_TIMEOUT, .at_ns = now_ns};
    struct pool_call *call;
    while (!callers->side->driver->has_timeouts && (call = TAILQ_FIRST(&callers->active)) != NULL) {
        uint64_t deadline_ns = call->sent_ns + bench_timeout_ns(callers->settings);
        if (deadline_ns > now_ns)
            return deadline_ns;
        pool_callers_on_response(call, &timeout);
    }
    return UINT64_MAX;
}

static bool is_done(const struct callers *callers, uint64_t now_ns)
{
    const struct pool_call *last = TAILQ_LAST(&callers->active, pool_calls);
    if (now_ns < callers->end_ns || callers->next.at_ns != UINT64_MAX)
        return false;
    return last == NULL ||
           now_ns > last->sent_ns + bench_timeout_ns(callers->settings) + DRAIN_MARGIN_NS;
}

static void begin(struct callers *callers)
{
    const struct bench_settings *settings = callers->settings;
    uint64_t now_ns = machine_now_ns();
    callers->end_ns = callers->side->start_ns + settings->warmup_ns + settings->duration_ns;
    callers->side->stats->start_ns = callers->side->start_ns;
    callers->side->report.stopped_ns = callers->end_ns;
    if (settings->rate > 0) {
        pool_model_next_arrival(settings, &callers->next);
        return;
    }
    callers->next.at_ns = UINT64_MAX;
    for (uint32_t i = 0; i < settings->clients; i++)
        for (uint32_t j = 0; j < settings->pipeline; j++)
            start_call(&callers->all[i], ++callers->next.number, now_ns, now_ns);
}

static bool run_load(struct callers *callers)
{
    struct pool_side *side = callers->side;
    struct worker *worker = &side->worker;
    if (worker->is_ending)
        return false;
    begin(callers);
    worker->is_ending = worker_poll(worker, 0);
    for (uint64_t now_ns; !worker->is_ending && !is_done(callers, now_ns = machine_now_ns());) {
        uint64_t until_ns = send_due(callers, now_ns), expiry_ns = expire_calls(callers, now_ns);
        until_ns = expiry_ns < until_ns ? expiry_ns : until_ns;
        if (now_ns < callers->end_ns && callers->end_ns < until_ns)
            until_ns = callers->end_ns;
        if (!is_done(callers, now_ns))
            worker->is_ending = worker_poll(worker, until_ns);
        if (side->has_failed || !worker_send_report_if_due(worker))
            return false;
    }
    for (uint32_t i = 0; i < callers->slots_count; i++)
        side->report.tally.checks.no_outcome += callers->slots[i]->number != 0;
    side->report.stage = WORKER_DONE;
    return worker_send_report(worker, false) && worker_finish(worker);
}

bool pool_callers_run(struct pool_side *side)
{
    struct callers callers = {
        .side = side, .settings = side->worker.settings, .probe_outcome = WEFT_TIMEOUT};
    TAILQ_INIT(&callers.active);
    TAILQ_INIT(&callers.unused);
    if (!side->driver->prepare(side, callers.settings->clients))
        return false;
    open_callers(&callers);
    if (reach_pool(&callers))
        side->start_ns = worker_start_await(&side->worker);
    bool has_run = side->start_ns != 0 && run_load(&callers);
    for (uint32_t i = 0; i < callers.settings->clients; i++)
        callers.all[i].link.is_closed = true;
    for (uint32_t i = 0; i < callers.settings->clients; i++)
        side->driver->close(&callers.all[i].link);
    for (uint32_t i = 0; i < callers.slots_count; i++)
        free(callers.slots[i]);
    free(callers.slots);
    free(callers.all);
    return has_run;
}
