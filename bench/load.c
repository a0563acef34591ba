#include "bench/load.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/machine.h"
#include "bench/payload.h"

enum {
    OPENING_MAX = 64,   /* connections at a time; mosquitto's listen backlog is 100 */
    BURST_MAX = 512,    /* overdue messages between two reads */
    WINDOW_MAX = 32768, /* half of MQTT's packet identifiers */
};

/* ---- setting up ---- */

uint32_t load_share(const struct bench_settings *settings, uint32_t process, uint32_t total)
{
    return total / settings->procs + (process < total % settings->procs);
}

/* Places an endpoint by its number in the whole run. */
static uint32_t choose_server(const struct bench_settings *settings, bool is_publisher,
                              uint32_t number)
{
    uint32_t servers = settings->servers_count - settings->spare;
    bool is_remote = settings->route == ROUTE_REMOTE;
    if (settings->shape == SHAPE_PAIRS && !is_publisher)
        return bench_partner(settings->route, number, servers);
    if (settings->shape == SHAPE_PAIRS || settings->route == ROUTE_MIXED)
        return number % servers;
    return is_remote && !is_publisher ? 1 + number % (servers - 1) : 0;
}

static void init_endpoint(struct load *load, uint32_t index)
{
    const struct bench_settings *settings = load->settings;
    struct endpoint *endpoint = &load->endpoints[index];
    bool is_publisher = index < load->publishers;
    uint32_t number = is_publisher ? index : index - load->publishers;
    uint32_t run = (uint32_t)settings->seed, global = number * settings->procs + load->process;
    *endpoint = (struct endpoint){.load = load,
                                  .number = number,
                                  .server = choose_server(settings, is_publisher, global),
                                  .is_publisher = is_publisher,
                                  .window = WINDOW_MAX};
    char last[12] = "+";
    if (is_publisher || settings->shape == SHAPE_PAIRS)
        snprintf(last, sizeof last, "%" PRIu32, number);
    snprintf(endpoint->topic, sizeof endpoint->topic, "weftbench/%08" PRIx32 "-%" PRIu32 "/%s", run,
             load->process, last);
    snprintf(endpoint->name, sizeof endpoint->name, "wb%08" PRIx32 "%c%" PRIu32, run,
             is_publisher ? 'p' : 's', global);
}

bool load_init(struct load *load)
{
    const struct bench_settings *settings = load->settings;
    load->publishers = load_share(settings, load->process, settings->publishers);
    load->subscribers = load_share(settings, load->process, settings->clients);
    load->measure_ns = settings->warmup_ns > 0 ? UINT64_MAX : 0; /* until the start is known */
    load->endpoints = calloc(load->publishers + load->subscribers, sizeof *load->endpoints);
    load->payload = malloc(settings->size_bytes);
    if (load->endpoints == NULL || load->payload == NULL)
        return false;
    for (uint32_t i = 0; i < load->publishers + load->subscribers; i++)
        init_endpoint(load, i);
    for (uint32_t i = 0; i < settings->servers_count; i++)
        snprintf(load->nodes[i], BENCH_NAME_BYTES, "%s", bench_server_name(settings->servers[i]));
    if (settings->rate > 0)
        load->interval_ns = 1e9 / settings->rate * settings->publishers / load->publishers;
    return ledger_init(&load->ledger, settings->shape, load->publishers, load->subscribers);
}

void load_clear(struct load *load)
{
    for (uint32_t i = 0; i < load->opened; i++) {
        load->endpoints[i].is_closed = true;
        load->driver->close(&load->endpoints[i]);
    }
    ledger_clear(&load->ledger);
    free(load->endpoints);
    free(load->payload);
}

bool load_open(struct load *load)
{
    uint32_t all = load->publishers + load->subscribers;
    while (load->opened < all && load->opened - load->ready < OPENING_MAX)
        load->driver->open(&load->endpoints[load->opened++]);
    return load->ready == all;
}

void load_on_ready(struct endpoint *endpoint)
{
    endpoint->load->ready += !endpoint->is_ready;
    endpoint->is_ready = true;
}

void load_on_closed(struct endpoint *endpoint, const char *why)
{
    struct load *load = endpoint->load;
    if (endpoint->is_closed)
        return;
    endpoint->is_closed = true;
    if (load->counts->disconnected++ == 0)
        fprintf(stderr, "weftbench: %s: a %s's connection failed: %s\n",
                load->settings->servers[endpoint->server],
                endpoint->is_publisher ? "publisher" : "subscriber", why);
}

/* ---- publishing ---- */

static uint64_t due_ns(const struct load *load, uint64_t index)
{
    return load->start_ns + (uint64_t)((double)index * load->interval_ns);
}

static void record_outcome(struct endpoint *publisher, uint64_t sequence, enum weft_error outcome)
{
    struct load *load = publisher->load;
    tally_outcome(load->tally, outcome);
    publisher->failed += outcome != WEFT_OK;
    load->accepted += outcome == WEFT_OK;
    if (outcome == WEFT_OK)
        ledger_accept(&load->ledger, publisher->number, sequence);
}

static bool publish(struct endpoint *publisher, uint64_t from_ns)
{
    struct load *load = publisher->load;
    const struct bench_settings *settings = load->settings;
    const struct payload payload = {settings->seed, publisher->number, ++publisher->sent, from_ns};
    if (settings->sends_json)
        payload_write_json(&payload, load->start_ns, load->payload, settings->size_bytes);
    else
        payload_write(&payload, load->payload, settings->size_bytes);
    load->sent++;
    load->tally->sent += from_ns >= load->measure_ns;
    enum weft_error error = load->driver->publish(publisher, load->payload, settings->size_bytes);
    if (error != WEFT_OK || settings->level == 0) {
        record_outcome(publisher, publisher->sent, error);
    } else {
        publisher->unacknowledged++;
        load->unacknowledged++;
    }
    return error == WEFT_OK;
}

static bool can_publish(const struct endpoint *publisher)
{
    return !publisher->is_closed && !publisher->socket.is_congested &&
           publisher->unacknowledged < publisher->window;
}

static bool is_below_pipeline(const struct endpoint *publisher)
{
    const struct load *load = publisher->load;
    uint64_t done = publisher->failed + publisher->receipts / load->ledger.consumers;
    return publisher->sent < done + load->settings->pipeline &&
           publisher->unacknowledged < load->settings->pipeline;
}

void load_resume(struct endpoint *publisher)
{
    struct load *load = publisher->load;
    if (load->settings->rate > 0) {
        while (publisher->sent < publisher->due && can_publish(publisher))
            (void)publish(publisher,
                          due_ns(load, publisher->sent * load->publishers + publisher->number));
        return;
    }
    while (publisher->is_publisher && can_publish(publisher) && is_below_pipeline(publisher)) {
        uint64_t now_ns = machine_now_ns();
        if (now_ns >= load->end_ns || !publish(publisher, now_ns))
            return;
    }
}

void load_on_outcome(struct endpoint *publisher, uint64_t sequence, enum weft_error outcome)
{
    struct load *load = publisher->load;
    if (publisher->unacknowledged == 0 || sequence == 0 || sequence > publisher->sent) {
        load->tally->checks.corrupt++;
        return;
    }
    publisher->unacknowledged--;
    load->unacknowledged--;
    record_outcome(publisher, sequence, outcome);
    load_resume(publisher);
}

void load_start(struct load *load, uint64_t start_ns)
{
    load->start_ns = start_ns;
    load->measure_ns = start_ns + load->settings->warmup_ns;
    load->end_ns = load->measure_ns + load->settings->duration_ns;
    for (uint32_t i = 0; i < load->publishers; i++)
        load_resume(&load->endpoints[i]);
}

uint64_t load_send(struct load *load)
{
    uint64_t now_ns = machine_now_ns();
    if (load->settings->rate == 0)
        return now_ns < load->end_ns ? load->end_ns : 0;
    for (uint32_t burst = 0;; burst++) {
        uint64_t next_ns = due_ns(load, load->scheduled);
        if (next_ns >= load->end_ns)
            return 0;
        if (next_ns > now_ns || burst == BURST_MAX)
            return next_ns;
        struct endpoint *publisher = &load->endpoints[load->scheduled++ % load->publishers];
        publisher->due++;
        load_resume(publisher);
    }
}

/* ---- receiving ---- */

static bool is_expected(const struct endpoint *subscriber, const struct payload *payload)
{
    const struct load *load = subscriber->load;
    return !subscriber->is_publisher && payload->run == load->settings->seed &&
           payload->sender < load->publishers && payload->sequence > 0 &&
           payload->sequence <= load->endpoints[payload->sender].sent &&
           (load->settings->shape != SHAPE_PAIRS || payload->sender == subscriber->number);
}

void load_on_message(struct endpoint *subscriber, const void *data, size_t bytes)
{
    struct load *load = subscriber->load;
    struct payload payload = {.run = load->settings->seed};
    bool is_intact = load->settings->sends_json
                         ? payload_read_json(data, bytes, load->start_ns, &payload)
                         : payload_read(data, bytes, &payload);
    if (!is_intact || !is_expected(subscriber, &payload)) {
        load->tally->checks.corrupt++;
        return;
    }
    enum tally_verdict verdict =
        ledger_admit(&load->ledger, payload.sender, subscriber->number, payload.sequence);
    if (verdict == TALLY_DUPLICATE) {
        bool is_permitted = load->settings->level == 1 && load->settings->reconnects;
        load->counts->redelivered += is_permitted;
        load->tally->checks.duplicate += !is_permitted;
        return;
    }
    load->tally->checks.reordered += verdict == TALLY_REORDERED && !load->settings->spreads;
    load->receipts++;
    if (payload.from_ns >= load->measure_ns) {
        load->counts->received++;
        load->counts->received_ns = machine_now_ns();
        histogram_add(&load->tally->latency, load->counts->received_ns - payload.from_ns);
    }
    struct endpoint *publisher = &load->endpoints[payload.sender];
    publisher->receipts++;
    if (load->settings->rate == 0)
        load_resume(publisher);
}

bool load_is_settled(const struct load *load)
{
    return load->sent >= load->scheduled && load->unacknowledged == 0 &&
           load->receipts >= load->accepted * load->ledger.consumers &&
           ledger_missing(&load->ledger) == 0;
}

void load_finish(struct load *load)
{
    uint64_t unsent = load->scheduled > load->sent ? load->scheduled - load->sent : 0;
    load->tally->checks.no_outcome = load->unacknowledged + unsent;
    load->tally->checks.lost = ledger_missing(&load->ledger);
}
