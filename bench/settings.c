/* settings.c - completes and validates the settings of one run. */
#include "bench/settings.h"

#include <stdio.h>
#include <sys/random.h>

#include "bench/conn_worker.h"
#include "bench/payload.h"
#include "bench/pool_settings.h"
#include "bench/workload.h"

enum { CONNECTED_DEFAULT = 1000 };

static const uint64_t SECOND_NS = 1000000000;
static const uint64_t CHURN_MARGIN_NS = 30000000000; /* for the last ones, in a stall */
static const double CHURN_RATE = 100;

static bool is_traffic(const struct bench_settings *settings)
{
    return settings->workload->engine == ENGINE_TRAFFIC || bench_is(settings, "fleet");
}

static void apply_fleet_defaults(struct bench_settings *settings)
{
    if (settings->connected == 0)
        settings->connected = CONNECTED_DEFAULT;
    if (settings->connected > settings->clients)
        settings->connected = settings->clients;
    if (settings->rate == 0)
        settings->rate = CHURN_RATE;
    if (settings->hold_ns != 0)
        settings->duration_ns = settings->hold_ns;
}

static uint64_t default_duration_ns(const struct bench_settings *settings)
{
    if (workload_is_listed("conn and cmd", settings->subcommand))
        return 120 * SECOND_NS;
    return (settings->mode == MODE_SINGLE ? 10 : 3) * SECOND_NS;
}

static void apply_defaults(struct bench_settings *settings)
{
    bool has_two_sides = settings->path == NULL &&
                         workload_is_listed("req, stream, broadcast, missing, auth and pubsub",
                                            settings->subcommand);
    if (settings->publishers == 0)
        settings->publishers =
            is_traffic(settings) && settings->shape == SHAPE_PAIRS ? settings->clients : 1;
    if (!settings->has_duration)
        settings->duration_ns = default_duration_ns(settings);
    if (settings->procs == 0)
        settings->procs = has_two_sides ? 2 : 1;
    settings->opening_ns = settings->duration_ns;
    if (bench_is(settings, "fleet"))
        apply_fleet_defaults(settings);
    if (bench_is(settings, "churn")) {
        settings->opening_ns += CHURN_MARGIN_NS;
        settings->rate = settings->rate > 0 ? settings->rate : CHURN_RATE;
        settings->number = (uint64_t)(settings->rate * (double)settings->duration_ns / 1e9 + 0.5);
        settings->number += settings->number == 0;
    }
}

static const char *validate_sessions(const struct bench_settings *settings)
{
    static char text[160];
    if (settings->number > UINT32_MAX / 2)
        return "at most 2147483647 sessions can be opened (--number; churn: --rate x --duration)";
    if (settings->by != SELECT_MANY && strcmp(settings->command, "close") == 0 &&
        settings->runs > settings->clients)
        return "cmd close --by closes one of --clients sessions each time: lower --repeat";
    /* cmd has as many bystanders. */
    uint32_t sessions = settings->clients * (bench_is(settings, "cmd") ? 2 : 1);
    uint32_t most = conn_worker_sessions_max(settings), procs = (sessions + most - 1) / most;
    if (settings->procs >= procs)
        return NULL;
    snprintf(text, sizeof text, "a process holds at most %u sessions: %u of them need --procs %u",
             most, sessions, procs);
    return text;
}

static const char *validate_pubsub(const struct bench_settings *settings)
{
    uint32_t hearing = settings->procs == 1 ? 1 : settings->procs - 1;
    if (settings->size_bytes < PAYLOAD_TIMED_BYTES_MIN)
        return "pubsub needs a --size of at least 40: each value carries its scheduled time";
    if (settings->publishers > 1000)
        return "pubsub takes at most 1000 --publishers";
    if (settings->topics < settings->publishers)
        return "each topic has one publisher: give at least as many --topics as --publishers";
    if ((uint64_t)settings->topics * settings->clients > 100000000)
        return "at most 100000000 --topics times --clients: each pair is kept in memory";
    if (settings->clients / hearing > conn_worker_sessions_max(settings))
        return "a process holds at most 4000 subscriptions, over WebSocket 10000: raise --procs";
    return NULL;
}

/* Validates a run that does not use libweft. */
static const char *validate_sockets(const struct bench_settings *settings)
{
    if (settings->transport != TRANSPORT_ZMQ || settings->server_keys != NULL ||
        settings->key_file != NULL || settings->reconnects)
        return "mqtt, nats and fleet use TCP or --tls: give --servers as HOST:PORT, and omit "
               "--transport, --key, --server-key and --reconnect";
    if (settings->connected != 0 && settings->connected < settings->procs)
        return "each process needs a connected device: lower --procs";
    if (settings->protocol == PROTOCOL_NATS && settings->spawn > 0)
        return "--spawn starts weft nodes: give NATS servers with --servers";
    return NULL;
}

static const char *validate_traffic(const struct bench_settings *settings, uint32_t nodes)
{
    uint64_t connections = (uint64_t)settings->publishers + settings->clients;
    if (settings->size_bytes < PAYLOAD_TIMED_BYTES_MIN)
        return "--size must be at least 40: each message carries its scheduled time";
    if (settings->payload.type == WEFT_STRING)
        return "--payload string is only for req --file: use binary or json";
    if (settings->spreads && (!settings->echoes || settings->sends_json))
        return "--random-subjects needs --echo, and a payload that is not JSON";
    if (settings->echoes && settings->shape != SHAPE_PAIRS)
        return "--echo needs --shape pairs";
    if (settings->sends_json && settings->size_bytes < PAYLOAD_JSON_BYTES_MIN)
        return "--payload json needs a --size of at least 64";
    if (settings->topics > 1 &&
        (settings->shape != SHAPE_PAIRS || settings->topics % settings->clients != 0 ||
         settings->topics / settings->clients > UINT16_MAX))
        return "--topics needs --shape pairs, and a multiple of --clients of at most 65535 each";
    if (settings->shape == SHAPE_PAIRS && settings->publishers != settings->clients)
        return "--shape pairs has as many publishers as --clients: omit --publishers";
    if (settings->procs > settings->publishers || settings->procs > settings->clients)
        return "each process needs a publisher and a subscriber: lower --procs";
    if (settings->shape != SHAPE_PAIRS &&
        (uint64_t)settings->publishers * settings->clients > 100000000)
        return "at most 100000000 --publishers times --clients: each pair is kept in memory";
    if (settings->spare + (settings->route == ROUTE_REMOTE) >= nodes)
        return "--spare must leave a node for the clients, and two for --route remote";
    if (settings->protocol == PROTOCOL_WEFT)
        return connections > (uint64_t)settings->procs * conn_worker_sessions_max(settings)
                   ? "a process holds at most 4000 sessions, over WebSocket 10000: raise --procs"
                   : NULL;
    return validate_sockets(settings);
}

static const char *complete_pool(struct bench_settings *settings, uint32_t nodes)
{
    const char *problem = settings->protocol == PROTOCOL_NATS ? validate_sockets(settings) : NULL;
    settings->workload = workload_of_pool(settings->protocol);
    return problem != NULL ? problem : pool_settings_complete(settings, nodes);
}

static const char *validate_calls(const struct bench_settings *settings)
{
    uint64_t handlers = (uint64_t)settings->handlers * (settings->spawn + settings->servers_count);
    uint32_t answering = settings->procs > 1 ? settings->procs / 2 : 1;
    if (settings->shape != SHAPE_PAIRS)
        return "req takes only --shape pairs; the workload broadcast fans requests out";
    if (settings->by == SELECT_ID)
        return "broadcast takes --by name or property; the workload direct sends requests by ID";
    if (settings->clients > 10000)
        return "this workload takes at most 10000 --clients";
    if (settings->path != NULL &&
        (settings->spawn > 0 || settings->checks || settings->has_one_handler))
        return "--path calls your own handlers, whose responses weftbench cannot verify: omit "
               "--spawn, --check and --one-handler";
    if (handlers > (uint64_t)answering * CONN_WEBSOCKETS_MAX ||
        (workload_is_listed("direct and session", settings->subcommand) &&
         2 * settings->clients > settings->procs * CONN_WEBSOCKETS_MAX))
        return "a process holds at most 10000 sessions: raise --procs";
    return NULL;
}

const char *settings_complete(struct bench_settings *settings)
{
    uint32_t nodes = settings->spawn > 0 ? settings->spawn : settings->servers_count;
    apply_defaults(settings);
    if (bench_is(settings, "auth") && getrandom(&settings->secret, sizeof settings->secret, 0) < 0)
        return "auth needs random numbers, and the system provides none";
    if (settings->transport != TRANSPORT_ZMQ && settings->server_keys != NULL)
        return "--server-key requires --transport zmq: use wss:// to encrypt WebSockets";
    if (settings->spawn > 0 && settings->uses_tls)
        return "--spawn starts nodes without certificates: omit --tls and --ca";
    if (settings->clients > CONN_SESSIONS_MAX * BENCH_PROCS_MAX && !bench_is(settings, "fleet"))
        return "--clients takes a number from 1 to 256000; only fleet takes more";
    if (settings->route == ROUTE_REMOTE && nodes < 2)
        return "--route remote needs two nodes";
    if (settings->route == ROUTE_NOWHERE && (!bench_is(settings, "req") || settings->checks))
        return "--route nowhere is only for req, and returns no payload that --check could verify";
    if (settings->pool.workers > 0)
        return complete_pool(settings, nodes);
    if (is_traffic(settings))
        return validate_traffic(settings, nodes);
    if (bench_is(settings, "pubsub"))
        return validate_pubsub(settings);
    return settings->workload->engine == ENGINE_CALLS ? validate_calls(settings)
                                                      : validate_sessions(settings);
}
