#include "bench/options.h"

#include <argp.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "bench/argument.h"
#include "bench/compare.h"
#include "bench/login.h"
#include "bench/payload.h"
#include "bench/payload_file.h"
#include "bench/pool_settings.h"
#include "bench/scale.h"
#include "bench/settings.h"
#include "bench/stream_settings.h"
#include "bench/target.h"
#include "bench/workload.h"

enum option_key {
    KEY_SERVERS = 's',
    KEY_CLIENTS = 'c',
    KEY_RATE = 'r',
    KEY_PIPELINE = 'P',
    KEY_SIZE = 'z',
    KEY_DURATION = 'd',
    KEY_NUMBER = 'n',
    KEY_HANDLERS = 0x100,
    KEY_WARMUP,
    KEY_ROUTE,
    KEY_CHECK,
    KEY_SEED,
    KEY_TIMEOUT,
    KEY_MAX_FAILED,
    KEY_JSON,
    KEY_SPAWN,
    KEY_PROCS,
    KEY_HOLD,
    KEY_PROPERTY,
    KEY_KEY,
    KEY_SERVER_KEY,
    KEY_RECONNECT,
    KEY_FAILOVER,
    KEY_FOLLOW,
    KEY_TIMELINE,
    KEY_RUNS,
    KEY_COMPARE,
    KEY_PUBLISHERS,
    KEY_TOPICS,
    KEY_CONFLATE,
    KEY_TRANSPORT,
    KEY_RETRY,
    KEY_SHAPE,
    KEY_QOS,
    KEY_MQTT_VERSION,
    KEY_PERSISTENT,
    KEY_PAYLOAD,
    KEY_SPARE,
    KEY_USER,
    KEY_PASSWORD_FILE,
    KEY_CA,
    KEY_TLS,
    KEY_CONNECTED,
    KEY_INTERVAL,
    KEY_BROADCAST,
    KEY_KEEP,
    KEY_ONE_HANDLER,
    KEY_PATH,
    KEY_FILE,
    KEY_ECHO,
    KEY_RANDOM_SUBJECTS,
    KEY_NODES,
    KEY_RUNS_PER_SIZE,
    KEY_SVG,
    KEY_CPU_LIMIT,
    KEY_P99,
    KEY_BY,
    KEY_HELP,
};

enum { TOPICS_MAX = 100000, PUBLISHERS_MAX = 1000000, DEVICES_MAX = 100000000 };

static const uint64_t SECOND_NS = 1000000000;

static const char *const MODES[] = {
    [MODE_SINGLE] = "", [MODE_SCALE] = "scale", [MODE_CAPACITY] = "capacity"};

struct arguments {
    struct bench_settings *settings;
    char *servers;
    const char *password_file;
    bool has_seed;
    uint64_t given; /* a bit for each of `particular` */
};

#define CALLS "req, stream, direct, broadcast, session, missing, auth"

/* The options that apply only to some workloads or modes. */
static const struct {
    int key;
    const char *name, *verbs;
} particular[] = {
    {KEY_NUMBER, "--number", CALLS ", pubsub and conn"},
    {KEY_HANDLERS, "--handlers", "req, stream, broadcast, missing and auth"},
    {KEY_PIPELINE, "--pipeline", CALLS ", pubsub, emit, mqtt and nats"},
    {KEY_SIZE, "--size", "req, stream, direct, broadcast, pubsub, emit, mqtt, nats and fleet"},
    {KEY_WARMUP, "--warmup", CALLS ", pubsub, emit, mqtt, nats and cmd"},
    {KEY_ROUTE, "--route",
     "req, stream, direct, broadcast, session, missing, pubsub, emit, mqtt and nats"},
    {KEY_CHECK, "--check", CALLS ", pubsub, emit, mqtt and nats"},
    {KEY_TIMEOUT, "--timeout", CALLS ", pubsub, emit, mqtt, nats and fleet"},
    {KEY_MAX_FAILED, "--max-failed", CALLS},
    {KEY_FAILOVER, "--failover", CALLS},
    {KEY_FOLLOW, "--follow", "req"},
    {KEY_TIMELINE, "--timeline", CALLS ", pubsub, emit, mqtt and nats"},
    {KEY_PUBLISHERS, "--publishers", "pubsub, emit, mqtt and nats"},
    {KEY_TOPICS, "--topics", "pubsub and mqtt"},
    {KEY_PAYLOAD, "--payload", "req, stream, emit, mqtt and nats"},
    {KEY_CONFLATE, "--conflate", "pubsub"},
    {KEY_RETRY, "--retry", "pubsub and emit"},
    {KEY_PROPERTY, "--prop", "conn, churn and cmd"},
    {KEY_HOLD, "--hold", "conn and fleet"},
    {KEY_RUNS, "--repeat", "cmd"},
    {KEY_BY, "--by", "broadcast and cmd"},
    {KEY_SHAPE, "--shape", "req, emit, mqtt and nats"},
    {KEY_SPARE, "--spare", "emit, mqtt and nats"},
    {KEY_QOS, "--qos", "emit and mqtt"},
    {KEY_PERSISTENT, "--persistent", "emit, mqtt, conn and churn"},
    {KEY_MQTT_VERSION, "--mqtt-version", "mqtt and fleet"},
    {KEY_TLS, "--tls", "mqtt, nats and fleet"},
    {KEY_CONNECTED, "--connected", "fleet"},
    {KEY_INTERVAL, "--interval", "fleet"},
    {KEY_BROADCAST, "--broadcast", "fleet"},
    {KEY_KEEP, "--keep", "fleet"},
    {KEY_ONE_HANDLER, "--one-handler", "req, missing and auth"},
    {KEY_PATH, "--path", "req and stream"},
    {KEY_FILE, "--file", "req and stream"},
    {KEY_ECHO, "--echo", "nats"},
    {KEY_RANDOM_SUBJECTS, "--random-subjects", "nats"},
    {KEY_NODES, "--nodes", "scale"},
    {KEY_RUNS_PER_SIZE, "--runs", "scale"},
    {KEY_SVG, "--svg", CALLS ", pubsub, emit, mqtt, nats and scale"},
    {KEY_P99, "--p99", "capacity"},
};

enum { PARTICULAR = sizeof particular / sizeof particular[0] };

static const struct argp_option options[] = {
    {"servers", KEY_SERVERS, "HOST:PORT,..", 0,
     "node addresses, one per node (default host 127.0.0.1; default WEFT_SERVER with weftctl's "
     "keys and login, else :7310, mqtt :1883, nats :4222); also ws:// and wss://",
     0},
    {"transport", KEY_TRANSPORT, "TRANSPORT", 0,
     "transport of all sessions: zmq (default), or websocket, for which --servers lists web ports "
     "(default :8310)",
     0},
    {"key", KEY_KEY, "FILE", 0,
     "the client's secret key file (weftctl key new; default: a new key)", 0},
    {"server-key", KEY_SERVER_KEY, "KEY,..", 0,
     "the nodes' public keys: files, directories or keys (default: no encryption)", 0},
    {"user", KEY_USER, "NAME", 0, "log in, with the password in --password-file or WEFT_PASSWORD",
     0},
    {"password-file", KEY_PASSWORD_FILE, "FILE", 0,
     "file whose first line is the password or token; - is standard input", 0},
    {"tls", KEY_TLS, NULL, 0, "mqtt, nats, fleet: connect with TLS (default port of MQTT: 8883)",
     0},
    {"ca", KEY_CA, "FILE", 0,
     "CA certificates (PEM) for wss:// and --tls, which it implies (default SSL_CERT_FILE, else "
     "the system's)",
     0},
    {"spawn", KEY_SPAWN, "N", 0,
     "start N local nodes without files, and stop them afterwards (instead of -s)", 0},
    {"cpu-limit", KEY_CPU_LIMIT, "PERCENT", 0,
     "limit each node that --spawn or scale starts to this share of a core; scale then measures "
     "the capacity instead of estimating it",
     0},
    {"clients", KEY_CLIENTS, "N", 0,
     "callers, subscribers, sessions or devices, spread over the nodes (default 10)", 0},
    {"rate", KEY_RATE, "N", 0,
     "open loop: total requests, updates or sessions per second (default: closed loop; churn, "
     "fleet: 100)",
     0},
    {"duration", KEY_DURATION, "TIME", 0,
     "how long to measure: 500ms 10s 5m (default 10s; scale, capacity: 3s per run); conn: time "
     "limit for "
     "opening the sessions (default 2m)",
     0},
    {"number", KEY_NUMBER, "N", 0,
     "measure this many calls or pubsub updates instead; conn: open this many in total, "
     "closing the oldest beyond --clients",
     0},
    {"seed", KEY_SEED, "N", 0, "random seed (default: chosen at random)", 0},
    {"json", KEY_JSON, "FILE", 0, "also write the result as JSON; '-' is standard output", 0},
    {"compare", KEY_COMPARE, "OLD.json", 0,
     "also print ratios against the JSON result of an earlier run", 0},
    {"procs", KEY_PROCS, "N", 0,
     "client processes (default: 2 with built-in handlers, of which one calls and one answers; "
     "pubsub 2, of which the "
     "first publishes; else 1, of at most 4000 sessions each)",
     0},
    {"reconnect", KEY_RECONNECT, NULL, 0,
     "reconnect a session that lost its connection (default: count it as lost)", 0},
    {NULL, 0, NULL, 0, "Options of " CALLS ", pubsub, emit, mqtt and nats:", 2},
    {"handlers", KEY_HANDLERS, "N", 0,
     "handlers on each node (default 1); broadcast: recipients on each node (default 10)", 0},
    {"by", KEY_BY, "KEY", 0,
     "broadcast, cmd: each call is for one session, which a filter selects by name or property; "
     "cmd also takes id",
     0},
    {"one-handler", KEY_ONE_HANDLER, NULL, 0,
     "req, missing, auth: one handler, on the first node, serves the whole cluster", 0},
    {"path", KEY_PATH, "HANDLER", 0,
     "req, stream: call your own handlers of this path instead of built-in ones", 0},
    {"file", KEY_FILE, "FILE", 0,
     "with --path: the payload; *.json is sent as JSON, *.txt as a string, and others as binary, "
     "unless --payload names a type",
     0},
    {"pipeline", KEY_PIPELINE, "N", 0,
     "closed loop: outstanding requests or updates per caller or publisher (default 1)", 0},
    {"size", KEY_SIZE, "BYTES", 0,
     "payload size, if the workload has a payload: 32 (pubsub 40) to 1000000 (default 128)", 0},
    {"warmup", KEY_WARMUP, "TIME", 0, "warm-up time, not measured (default 1s)", 0},
    {"route", KEY_ROUTE, "ROUTE", 0,
     "local: caller and handler on one node, publishers and subscribers on the first; remote: on "
     "two, publishers on the first and subscribers on the others; mixed: any placement (default "
     "mixed); nowhere: req: a path without a handler, so NO_HANDLER is expected",
     0},
    {"check", KEY_CHECK, NULL, 0,
     "verify every payload: sequence, sender, checksum (only req and stream need this option)", 0},
    {"failover", KEY_FAILOVER, NULL, 0,
     CALLS ": give every caller and handler all of --servers, and fail the run if a session ID "
           "changes; implies --reconnect and a default --max-failed of 0",
     0},
    {"follow", KEY_FOLLOW, NULL, 0,
     "req: use all members of the cluster, let the callers move, and start handlers on each node "
     "that joins; implies --reconnect",
     0},
    {"timeline", KEY_TIMELINE, NULL, 0,
     "print a line each second on standard error, with joins, departures and moves (default on a "
     "terminal)",
     0},
    {"svg", KEY_SVG, "FILE", 0, "also draw the timeline; scale: the capacity by size", 0},
    {"timeout", KEY_TIMEOUT, "TIME", 0, "timeout of a request or update (default 10s)", 0},
    {"max-failed", KEY_MAX_FAILED, "PERCENT", 0,
     CALLS ": fail the run if more than this share of calls fails (default 0; a single run of req "
           "without --check: 100)",
     0},
    {"publishers", KEY_PUBLISHERS, "N", 0,
     "total publishers (default 1; pairs: as many as --clients)", 0},
    {"topics", KEY_TOPICS, "N", 0,
     "pubsub: total topics, each with one publisher (default 1); every subscriber subscribes to "
     "all; mqtt: the pairs divide this many, with a subscription for each",
     0},
    {"retry", KEY_RETRY, NULL, 0, "pubsub, emit: publishers retry their updates idempotently", 0},
    {"conflate", KEY_CONFLATE, NULL, 0,
     "pubsub: use the topic policy always and enable conflation for subscribers; the last update "
     "of each topic must arrive",
     0},
    {NULL, 0, NULL, 0, "Options of emit, mqtt and nats:", 3},
    {"shape", KEY_SHAPE, "SHAPE", 0,
     "pairs: each publisher has one subscriber, with --route remote on another node (default); "
     "fanout: every subscriber gets every message; shared: one subscriber of a group gets each "
     "message; req takes pairs, to keep each caller to one node's handlers",
     0},
    {"qos", KEY_QOS, "N", 0, "emit, mqtt: delivery level 0 (default), 1 or 2", 0},
    {"mqtt-version", KEY_MQTT_VERSION, "VERSION", 0, "3.1.1 or 5 (default)", 0},
    {"persistent", KEY_PERSISTENT, NULL, 0,
     "emit, mqtt, conn, churn: use durable sessions, and remove them afterwards", 0},
    {"payload", KEY_PAYLOAD, "FORMAT", 0,
     "binary (default), or json, of at least 64 bytes; req --file: also string", 0},
    {"echo", KEY_ECHO, NULL, 0,
     "nats: request/reply, in which each subscriber replies to its publisher", 0},
    {"random-subjects", KEY_RANDOM_SUBJECTS, NULL, 0,
     "with --echo: send each request to a random subscriber, on another node with --route remote",
     0},
    {"spare", KEY_SPARE, "N", 0, "give the last N nodes no clients, but report their CPU time", 0},
    {NULL, 0, NULL, 0, "Options of conn, churn and cmd:", 4},
    {"prop", KEY_PROPERTY, "KEY=VALUE", 0,
     "a property of each session, in addition to bench_run (the seed), bench_number (from 0) and "
     "bench_half (a, b: half of each node's); may be repeated",
     0},
    {"repeat", KEY_RUNS, "N", 0, "cmd: run the command this many times (default 20)", 0},
    {"hold", KEY_HOLD, "TIME", OPTION_ARG_OPTIONAL,
     "conn: hold the sessions open until SIGINT or SIGTERM, or for this long; prints 'holding N "
     "sessions' on standard error; fleet: run until then, instead of --duration",
     0},
    {NULL, 0, NULL, 0,
     "Options of fleet, besides --size, --timeout, --mqtt-version and --hold:", 5},
    {"connected", KEY_CONNECTED, "N", 0, "devices that are connected at a time (default 1000)", 0},
    {"interval", KEY_INTERVAL, "TIME", 0,
     "between a connected device's telemetry messages (default 10s)", 0},
    {"broadcast", KEY_BROADCAST, NULL, 0,
     "all devices share one filter, which gets a message halfway through --duration and at each "
     "SIGUSR1",
     0},
    {"keep", KEY_KEEP, NULL, 0, "leave the sessions and retained messages on the broker", 0},
    {NULL, 0, NULL, 0, "Options of scale and capacity, besides those of the workload:", 6},
    {"nodes", KEY_NODES, "N,..", 0,
     "scale: the cluster sizes, ascending (default 1,2,4,8); --clients and --rate are per node", 0},
    {"runs", KEY_RUNS_PER_SIZE, "N", 0,
     "scale: measure each size N times, and report the run with the median CPU time (default 1)",
     0},
    {"p99", KEY_P99, "TIME", 0,
     "capacity: the latency limit, such as 5ms or 0.5ms; the search begins at --rate", 0},
    {0},
};

static enum bench_route parse_route(struct argp_state *state, const char *text)
{
    for (int i = ROUTE_LOCAL; i <= ROUTE_NOWHERE; i++)
        if (strcmp(text, report_route_name((enum bench_route)i)) == 0)
            return (enum bench_route)i;
    argp_error(state, "--route takes local, remote, mixed or nowhere, not '%s'", text);
    return ROUTE_MIXED;
}

static enum bench_transport parse_transport(struct argp_state *state, const char *text)
{
    if (strcmp(text, report_transport_name(TRANSPORT_WEBSOCKET)) == 0)
        return TRANSPORT_WEBSOCKET;
    if (strcmp(text, report_transport_name(TRANSPORT_ZMQ)) != 0)
        argp_error(state, "--transport takes zmq or websocket, not '%s'", text);
    return TRANSPORT_ZMQ;
}

static void parse_property(struct argp_state *state, char *text, struct bench_settings *settings)
{
    char *equals = strchr(text, '=');
    if (equals == NULL || equals == text) {
        argp_error(state, "--prop takes KEY=VALUE, not '%s'", text);
        return;
    }
    if (settings->properties_count == BENCH_PROPERTIES)
        argp_error(state, "--prop can be given at most %d times", BENCH_PROPERTIES);
    *equals = '\0';
    settings->properties[settings->properties_count++] = (struct weft_property){text, equals + 1};
}

static void parse_sizes(struct argp_state *state, const char *text, struct bench_settings *settings)
{
    unsigned long last = 0;
    char *end = NULL;
    settings->sizes_count = 0;
    do {
        unsigned long size = strtoul(end == NULL ? text : end + 1, &end, 10);
        if (size <= last || size > BENCH_SPAWN_MAX || (*end != ',' && *end != '\0')) {
            argp_error(state, "--nodes takes ascending sizes from 1 to %d, such as 1,2,4, not '%s'",
                       BENCH_SPAWN_MAX, text);
            return;
        }
        settings->sizes[settings->sizes_count++] = (uint32_t)size;
        last = size;
    } while (*end == ',');
}

static enum weft_value_type parse_payload_type(struct argp_state *state, const char *text)
{
    if (!workload_is_listed("binary, json or string", text))
        argp_error(state, "--payload takes binary or json, and for --file string, not '%s'", text);
    return text[0] == 'j' ? WEFT_JSON : text[0] == 's' ? WEFT_STRING : WEFT_BINARY;
}

static enum bench_selection parse_selection(struct argp_state *state, const char *text)
{
    if (!workload_is_listed("id, name or property", text))
        argp_error(state, "--by takes id, name or property, not '%s'", text);
    return text[0] == 'i' ? SELECT_ID : text[0] == 'n' ? SELECT_NAME : SELECT_PROPERTY;
}

static error_t parse_calls_and_modes(int key, const char *text, struct argp_state *state)
{
    struct bench_settings *settings = ((struct arguments *)state->input)->settings;
    switch (key) {
    case KEY_PAYLOAD:
        settings->payload.type = parse_payload_type(state, text);
        settings->sends_json = settings->payload.type == WEFT_JSON;
        return 0;
    case KEY_BY:
        settings->by = parse_selection(state, text);
        return 0;
    case KEY_ONE_HANDLER:
        settings->has_one_handler = true;
        return 0;
    case KEY_PATH:
        settings->path = text;
        return 0;
    case KEY_FILE:
        settings->payload_file = text;
        return 0;
    case KEY_FOLLOW:
        settings->follows = settings->reconnects = true;
        return 0;
    case KEY_TIMELINE:
        settings->shows_timeline = true;
        return 0;
    case KEY_RANDOM_SUBJECTS:
        settings->spreads = true;
        return 0;
    case KEY_ECHO:
        settings->echoes = true;
        return 0;
    case KEY_NODES:
        parse_sizes(state, text, settings);
        return 0;
    case KEY_RUNS_PER_SIZE:
        settings->runs_per_size =
            (uint32_t)argument_number(state, text, "--runs", 1, BENCH_RUNS_MAX);
        return 0;
    case KEY_SVG:
        settings->svg_file = text;
        return 0;
    case KEY_CPU_LIMIT:
        settings->cpu_limit = argument_number(state, text, "--cpu-limit", 1, 100) / 100;
        return 0;
    case KEY_P99:
        settings->p99_ns = argument_time_ns(state, text, "--p99");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static error_t parse_traffic(int key, const char *text, struct argp_state *state)
{
    struct bench_settings *settings = ((struct arguments *)state->input)->settings;
    switch (key) {
    case KEY_SHAPE:
        for (int i = SHAPE_PAIRS; i <= SHAPE_SHARED; i++) {
            settings->shape = (enum bench_shape)i;
            if (strcmp(text, report_shape_name(settings->shape)) == 0)
                return 0;
        }
        argp_error(state, "--shape takes pairs, fanout or shared, not '%s'", text);
        return 0;
    case KEY_QOS:
        settings->level = (uint32_t)argument_number(state, text, "--qos", 0, 2);
        return 0;
    case KEY_MQTT_VERSION:
        if (strcmp(text, "5") != 0 && strcmp(text, "3.1.1") != 0)
            argp_error(state, "--mqtt-version takes 3.1.1 or 5, not '%s'", text);
        settings->mqtt_version = text[0] == '5' ? 5 : 3;
        return 0;
    case KEY_PERSISTENT:
        settings->is_persistent = true;
        return 0;
    case KEY_SPARE:
        settings->spare = (uint32_t)argument_number(state, text, "--spare", 0, BENCH_NODES_MAX);
        return 0;
    case KEY_USER:
        settings->user = text;
        return 0;
    case KEY_PASSWORD_FILE:
        ((struct arguments *)state->input)->password_file = text;
        return 0;
    case KEY_CA:
        settings->ca_file = text;
        settings->uses_tls = true;
        return 0;
    case KEY_TLS:
        settings->uses_tls = true;
        return 0;
    case KEY_CONNECTED:
        settings->connected = (uint32_t)argument_number(state, text, "--connected", 1, DEVICES_MAX);
        return 0;
    case KEY_INTERVAL:
        settings->interval_ns = argument_time_ns(state, text, "--interval");
        if (settings->interval_ns < SECOND_NS / 10)
            argp_error(state, "--interval must be at least 100ms, not '%s'", text);
        return 0;
    case KEY_BROADCAST:
        settings->broadcasts = true;
        return 0;
    case KEY_KEEP:
        settings->keeps = true;
        return 0;
    default:
        return parse_calls_and_modes(key, text, state);
    }
}

static error_t parse_size(int key, char *text, struct argp_state *state)
{
    struct bench_settings *settings = ((struct arguments *)state->input)->settings;
    switch (key) {
    case KEY_CLIENTS:
        settings->clients = (uint32_t)argument_number(state, text, "--clients", 1, DEVICES_MAX);
        return 0;
    case KEY_SPAWN:
        settings->spawn = (uint32_t)argument_number(state, text, "--spawn", 1, BENCH_SPAWN_MAX);
        return 0;
    case KEY_RUNS:
        settings->runs = (uint32_t)argument_number(state, text, "--repeat", 1, 1e6);
        return 0;
    case KEY_PROCS:
        settings->procs = (uint32_t)argument_number(state, text, "--procs", 1, BENCH_PROCS_MAX);
        return 0;
    case KEY_PUBLISHERS:
        settings->publishers =
            (uint32_t)argument_number(state, text, "--publishers", 1, PUBLISHERS_MAX);
        return 0;
    case KEY_TOPICS:
        settings->topics = (uint32_t)argument_number(state, text, "--topics", 1, TOPICS_MAX);
        return 0;
    case KEY_HANDLERS:
        settings->handlers = (uint32_t)argument_number(state, text, "--handlers", 1, 1000);
        return 0;
    case KEY_RATE:
        settings->rate = argument_number(state, text, "--rate", 1, 1e8);
        return 0;
    case KEY_PIPELINE:
        settings->pipeline = (uint32_t)argument_number(state, text, "--pipeline", 1, 65536);
        return 0;
    case KEY_SIZE:
        settings->size_bytes =
            (uint32_t)argument_number(state, text, "--size", PAYLOAD_BYTES_MIN, PAYLOAD_BYTES_MAX);
        return 0;
    case KEY_NUMBER:
        settings->number = (uint64_t)argument_number(state, text, "--number", 1, 1e12);
        return 0;
    case KEY_MAX_FAILED:
        settings->failed_percent_max = argument_number(state, text, "--max-failed", 0, 100);
        return 0;
    default: /* not one of the sizes */
        return parse_traffic(key, text, state);
    }
}

static error_t parse_time(int key, char *text, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    struct bench_settings *settings = arguments->settings;
    switch (key) {
    case KEY_DURATION:
        settings->duration_ns = argument_time_ns(state, text, "--duration");
        settings->has_duration = true;
        return 0;
    case KEY_WARMUP:
        settings->warmup_ns = argument_time_ns(state, text, "--warmup");
        return 0;
    case KEY_HOLD:
        settings->hold_ns = text == NULL ? UINT64_MAX : argument_time_ns(state, text, "--hold");
        return 0;
    case KEY_TIMEOUT:
        settings->timeout_ms = (uint32_t)(argument_time_ns(state, text, "--timeout") / 1000000);
        if (settings->timeout_ms < 1 || settings->timeout_ms > 300000)
            argp_error(state, "--timeout must be from 1ms to 5m, not '%s'", text);
        return 0;
    default: /* argp's own keys, and sizes */
        return parse_size(key, text, state);
    }
}

/* The arguments are an optional mode, the workload, and its command if it takes one. */
static void parse_argument(struct argp_state *state, const char *text,
                           struct bench_settings *settings)
{
    const struct workload *workload = settings->workload;
    if (workload != NULL) {
        if (workload->commands == NULL || settings->command != NULL)
            argp_error(state, "unexpected argument '%s'", text);
        else if (!workload_is_listed(workload->commands, text))
            argp_error(state, "unexpected argument '%s'; %s takes %s", text, workload->name,
                       workload->commands);
        settings->command = text;
        return;
    }
    for (int mode = MODE_SCALE; state->arg_num == 0 && mode <= MODE_CAPACITY; mode++) {
        if (strcmp(text, MODES[mode]) == 0) {
            settings->mode = (enum bench_mode)mode;
            return;
        }
    }
    settings->subcommand = text;
    settings->workload = workload_find(text);
    if (settings->workload == NULL)
        argp_error(state, "the subcommand must be %s" WORKLOAD_NAMES ", not '%s'",
                   state->arg_num == 0 ? "scale, capacity, " : "", text);
}

static error_t parse_option(int key, char *text, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    struct bench_settings *settings = arguments->settings;
    for (uint32_t i = 0; i < PARTICULAR; i++)
        arguments->given |= particular[i].key == key ? UINT64_C(1) << i : 0;
    switch (key) {
    case KEY_SERVERS:
        arguments->servers = text;
        return 0;
    case KEY_ROUTE:
        settings->route = parse_route(state, text);
        return 0;
    case KEY_TRANSPORT:
        settings->transport = parse_transport(state, text);
        return 0;
    case KEY_CHECK:
        settings->checks = true;
        return 0;
    case KEY_SEED:
        settings->seed = (uint64_t)argument_number(state, text, "--seed", 0, 9e15);
        arguments->has_seed = true;
        return 0;
    case KEY_JSON:
        settings->json_file = text;
        return 0;
    case KEY_COMPARE:
        settings->compare_file = text;
        return 0;
    case KEY_KEY:
        settings->key_file = text;
        return 0;
    case KEY_SERVER_KEY:
        settings->server_keys = text;
        return 0;
    case KEY_PROPERTY:
        parse_property(state, text, settings);
        return 0;
    case KEY_RETRY:
        settings->retries = true;
        return 0;
    case KEY_CONFLATE:
        settings->conflates = true;
        return 0;
    case KEY_FAILOVER:
        settings->fails_over = settings->reconnects = true;
        return 0;
    case KEY_RECONNECT:
        settings->reconnects = true;
        return 0;
    case KEY_HELP:
        argp_state_help(state, stdout, ARGP_HELP_STD_HELP);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = state->child_inputs[1] = settings;
        return 0;
    case ARGP_KEY_ARG:
        parse_argument(state, text, settings);
        return 0;
    case ARGP_KEY_END:
        if (settings->workload == NULL)
            argp_error(state, "missing subcommand: " WORKLOAD_NAMES "%s",
                       settings->mode == MODE_SINGLE ? ", alone or after scale or capacity" : "");
        else if (settings->workload->commands != NULL && settings->command == NULL)
            argp_error(state, "missing command: %s", settings->workload->commands);
        return 0;
    default: /* times and sizes */
        return parse_time(key, text, state);
    }
}

static bool is_given(const struct arguments *arguments, int key)
{
    for (uint32_t i = 0; i < PARTICULAR; i++)
        if (particular[i].key == key)
            return (arguments->given >> i & 1) != 0;
    return false;
}

/* Applies the defaults that depend on the mode, or on whether an option was given. */
static void apply_defaults(const struct arguments *arguments)
{
    struct bench_settings *settings = arguments->settings;
    enum workload_engine engine = settings->workload->engine;
    bool is_single = settings->mode == MODE_SINGLE;
    settings->protocol = settings->workload->protocol;
    bool is_strict = engine == ENGINE_CALLS && !(is_single && bench_is(settings, "req"));
    if (is_strict && !(is_single && bench_is(settings, "stream"))) /* checksums cost CPU time */
        settings->checks |= settings->path == NULL && settings->route != ROUTE_NOWHERE;
    if ((is_strict || settings->checks || settings->fails_over) &&
        !is_given(arguments, KEY_MAX_FAILED))
        settings->failed_percent_max = 0;
    if (bench_is(settings, "broadcast") && !is_given(arguments, KEY_HANDLERS))
        settings->handlers = 10;
    if (!is_single && settings->rate == 0 && !is_given(arguments, KEY_PIPELINE))
        scale_choose_load(settings);
    /* With mixed routes, the share of the traffic that crosses nodes would depend on the size. */
    if (settings->mode == MODE_SCALE && !is_given(arguments, KEY_ROUTE) &&
        settings->pool.workers == 0 &&
        (engine == ENGINE_CALLS || (engine == ENGINE_TRAFFIC && settings->shape == SHAPE_PAIRS)))
        settings->route = ROUTE_REMOTE;
    /* Consecutive requests to one path share a pack, which random routes would break up more, the
     * more nodes there are. That would distort an estimate, but belongs into a measurement. */
    bool estimates = settings->mode == MODE_SCALE && settings->cpu_limit == 0;
    settings->has_fixed_routes =
        (estimates && settings->pool.workers == 0) || is_given(arguments, KEY_SHAPE);
    if (!arguments->has_seed && getrandom(&settings->seed, sizeof settings->seed, 0) < 0)
        settings->seed = 1;
    settings->seed &= ((uint64_t)1 << 53) - 1;
}

static const char *validate_mode(const struct arguments *arguments)
{
    const struct bench_settings *settings = arguments->settings;
    if (settings->compare_file != NULL || is_given(arguments, KEY_HOLD))
        return "--compare and --hold apply to a single run, not to scale or capacity";
    if (settings->follows || settings->shows_timeline)
        return "--follow and --timeline apply to a single run, not to scale or capacity";
    if (settings->svg_file != NULL && settings->mode == MODE_CAPACITY)
        return "--svg applies to a single run or to scale, not to capacity";
    if (settings->mode == MODE_SCALE && settings->cpu_limit > 0 && settings->rate > 0)
        return "scale --cpu-limit saturates the nodes, which a fixed rate does not: omit --rate, "
               "and use conn instead of churn or fleet";
    if (settings->mode == MODE_SCALE)
        return arguments->servers != NULL || settings->spawn > 0 || settings->path != NULL ||
                       bench_is(settings, "nats")
                   ? "scale starts weft clusters of --nodes itself: it takes no --servers, "
                     "--spawn, --path or nats"
                   : NULL;
    if (settings->p99_ns == 0)
        return "capacity needs a latency limit, such as --p99 5ms";
    if (workload_is_listed("fleet, conn and cmd", settings->subcommand))
        return "capacity needs a steady rate: use churn instead of conn or fleet, and session "
               "instead of cmd";
    if (is_given(arguments, KEY_PIPELINE) || is_given(arguments, KEY_NUMBER))
        return "capacity offers each rate for --duration: omit --pipeline and --number";
    return NULL;
}

/* Returns an error for an option that does not apply to the subcommand, or NULL. */
static const char *validate_applicable(const struct arguments *arguments)
{
    static char text[192];
    for (uint32_t i = 0; i < PARTICULAR; i++) {
        if ((arguments->given >> i & 1) == 0 ||
            workload_is_listed(particular[i].verbs, arguments->settings->subcommand) ||
            workload_is_listed(particular[i].verbs, MODES[arguments->settings->mode]))
            continue;
        snprintf(text, sizeof text, "%s is an option of %s, not of %s", particular[i].name,
                 particular[i].verbs, arguments->settings->subcommand);
        return text;
    }
    return NULL;
}

/* Returns an error for inconsistent options, or NULL. */
static const char *validate_options(const struct arguments *arguments)
{
    const struct bench_settings *settings = arguments->settings;
    const char *problem = validate_applicable(arguments);
    if (problem == NULL)
        problem = pool_settings_validate(settings);
    if (problem != NULL)
        return problem;
    if (arguments->servers != NULL && settings->spawn > 0)
        return "--servers uses running nodes, --spawn starts new ones: give only one of them";
    if (settings->cpu_limit > 0 && settings->spawn == 0 && settings->mode != MODE_SCALE)
        return "--cpu-limit applies to the nodes that weftbench starts: use --spawn or scale";
    if (bench_is(settings, "cmd") && settings->by == SELECT_MANY && is_given(arguments, KEY_WARMUP))
        return "--warmup is an option of cmd only with --by";
    if (settings->payload_file == NULL && settings->payload.type != 0 &&
        settings->workload->engine == ENGINE_CALLS)
        return "--payload is the type of --file: give that too";
    if (settings->payload_file != NULL && (settings->path == NULL || is_given(arguments, KEY_SIZE)))
        return "--file is the payload for your own handlers: give --path, and omit --size";
    if ((settings->path != NULL || settings->has_one_handler) &&
        (is_given(arguments, KEY_ROUTE) || is_given(arguments, KEY_HANDLERS)))
        return "--path and --one-handler decide where the handlers are: omit --route and "
               "--handlers";
    if (settings->svg_file != NULL &&
        strcmp(settings->svg_file, settings->json_file == NULL ? "-" : settings->json_file) == 0)
        return "--svg needs a file of its own";
    if (settings->follows && (is_given(arguments, KEY_ROUTE) || is_given(arguments, KEY_SHAPE) ||
                              settings->has_one_handler || settings->pool.workers > 0))
        return "--follow puts handlers of one path on every node: omit --route, --shape, "
               "--one-handler and --pool";
    if (settings->follows && settings->transport != TRANSPORT_ZMQ)
        return "--follow needs --transport zmq, because WebSocket clients learn no addresses";
    return settings->mode == MODE_SINGLE ? NULL : validate_mode(arguments);
}

/* Validates the old result before a long run rather than after it. */
static bool can_compare(const struct bench_settings *settings)
{
    if (settings->compare_file == NULL)
        return true;
    cJSON *older = compare_load(settings->compare_file, settings->subcommand);
    cJSON_Delete(older);
    return older != NULL;
}

static bool can_write(const char *name)
{
    if (name == NULL || strcmp(name, "-") == 0)
        return true;
    FILE *file = fopen(name, "wxe");
    if (file != NULL) /* a run that ends without a report must not leave an empty file */
        (void)remove(name);
    else
        file = fopen(name, "ae");
    if (file == NULL)
        fprintf(stderr, "weftbench: can't write %s: %s\n", name, strerror(errno));
    return file != NULL && fclose(file) == 0;
}

static void finish_options(struct arguments *arguments)
{
    struct bench_settings *settings = arguments->settings;
    apply_defaults(arguments);
    const char *source =
        arguments->password_file == NULL ? "WEFT_PASSWORD_FILE" : "--password-file";
    const char *problem = target_choose(settings, arguments->servers, &arguments->password_file);
    if (problem == NULL)
        problem = validate_options(arguments);
    if (problem == NULL)
        problem = stream_settings_complete(settings);
    if (problem == NULL && settings->mode == MODE_SINGLE) /* the others do so for each run */
        problem = settings_complete(settings);
    if (problem != NULL)
        fprintf(stderr, "weftbench: %s\n", problem);
    if (problem != NULL || !login_load(settings, arguments->password_file, source) ||
        !can_compare(settings) || !payload_file_load(settings) || !can_write(settings->json_file) ||
        !can_write(settings->svg_file))
        exit(BENCH_USAGE);
    if (arguments->servers == NULL && settings->spawn == 0 && settings->mode != MODE_SCALE)
        target_print(settings);
}

void options_parse(int count, char **words, struct bench_settings *settings)
{
    static const struct argp_child children[] = {
        {.argp = &pool_settings_parser}, {.argp = &stream_settings_parser}, {0}};
    static const struct argp parser = {
        .children = children,
        .options = options,
        .parser = parse_option,
        .args_doc =
            "req\nstream\ndirect\nbroadcast\nsession close|conflate|roles|set|get\nmissing\nauth\n"
            "pubsub\nemit\nmqtt\nnats\nfleet\nconn\nchurn\ncmd close|conflate|roles|set|ls\n"
            "scale WORKLOAD\ncapacity WORKLOAD",
        .doc = "Benchmarks a weft cluster. req: requests between callers and built-in echo "
               "handlers, or your own. stream: the same with streamed responses. "
               "direct: requests to a session. broadcast: requests to a "
               "filter. session: commands by session ID. missing, auth: missing-topic and "
               "authentication handlers. "
               "pubsub: topic updates, from publishing to each delivery. emit: the same "
               "for emitted messages. mqtt, nats: the load of emit on any MQTT broker or NATS "
               "server. fleet: MQTT devices with persistent sessions that take turns being "
               "connected, on any broker. conn: opens and "
               "holds sessions. churn: opens sessions at --rate, closing the oldest beyond "
               "--clients; can run alongside other load. cmd: one filter command on --clients "
               "sessions among twice as many, until the last response. "
               "scale: runs a workload on clusters of several sizes. capacity: finds its highest "
               "rate within a latency limit.\v"
               "  weftbench scale req --nodes 1,2,4,8,16 --svg req.svg\n"
               "  weftbench capacity req --path orders --file order.json --p99 20ms\n"
               "  weftbench req -s :7310,:7320,:7330 -c 50 -r 20000 -d 30s --route remote --check\n"
               "  weftbench req --spawn 3 -c 1 -P 64 -z 64 --route remote --check --json new.json "
               "--compare old.json\n"
               "  weftbench req --spawn 3 --pool 12 --service-time exp:50ms --concurrency "
               "--timeout 2s --phases 480:30s,120:10s\n"
               "  weftbench stream --spawn 2 -c 1 --route remote -z 65536 --pieces 1000 --check\n"
               "  weftbench pubsub --spawn 3 -c 3000 -r 20 -d 30s\n"
               "  weftbench emit --spawn 5 -c 100 -r 50000 --route remote\n"
               "  weftbench mqtt -s :1883 --shape shared --publishers 1000 -c 5 --qos 1\n"
               "  weftbench fleet --spawn 3 -c 100000 --connected 5000 --broadcast -d 1m\n"
               "  weftbench churn -s :7310,:7320,:7330 -c 100 -r 200 -d 1m\n"
               "  weftbench conn --spawn 5 -c 20000 --procs 5 -r 2000\n"
               "  weftbench cmd close --spawn 3 -c 10000 --procs 5 --repeat 3\n\n"
               "With --rate, latency is measured from the scheduled time of a request or session, "
               "which avoids coordinated omission; otherwise from the time it was sent.\n\n"
               "Exit: 0 all checks passed, 1 a check failed, 2 invalid options, 3 could not run.",
    };
    struct arguments arguments = {.settings = settings};
    *settings = (struct bench_settings){.clients = 10,
                                        .handlers = 1,
                                        .mqtt_version = 5,
                                        .topics = 1,
                                        .interval_ns = 10 * SECOND_NS,
                                        .runs = 20,
                                        .sizes = {1, 2, 4, 8},
                                        .sizes_count = 4,
                                        .runs_per_size = 1,
                                        .pipeline = 1,
                                        .size_bytes = 128,
                                        .warmup_ns = 1000000000,
                                        .route = ROUTE_MIXED,
                                        .failed_percent_max = 100,
                                        .timeout_ms = 10000};
    argp_err_exit_status = BENCH_USAGE;
    argp_program_version = "weftbench " WEFT_VERSION;
    argp_parse(&parser, count, words, 0, NULL, &arguments);
    finish_options(&arguments);
}
