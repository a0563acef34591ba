/* pool_settings.c - parses the options that describe a pool and its load. */
#include "bench/pool_settings.h"

#include "bench/argument.h"
#include "bench/payload.h"

enum pool_key {
    KEY_POOL = 0x200,
    KEY_SERVICE_TIME,
    KEY_JOBS,
    KEY_CONCURRENCY,
    KEY_FAILING,
    KEY_REPLACE,
    KEY_PHASES,
    KEY_CALLER_NODES,
    KEY_AFFINITY,
    KEY_HEADER,
    KEY_SUBPATHS,
};

enum { JOBS_MAX = 1000, KEYS_MAX = 10000000, CALLERS_MAX = 4000 };

static const uint64_t SERVICE_NS_MAX = 300000000000; /* the longest timeout */
static const uint64_t DAY_NS = 86400000000000;

static const struct argp_option options[] = {
    {NULL, 0, NULL, 0, "Options of req and nats for a pool of workers:", 7},
    {"pool", KEY_POOL, "N", 0,
     "send all requests to one path with N workers; nats: to a queue group. --route local puts "
     "all on the first node, and remote the callers there and the workers on the others",
     0},
    {"service-time", KEY_SERVICE_TIME, "TIME", 0,
     "how long a job takes, or as exp:TIME the mean of an exponential distribution (default 0s)",
     0},
    {"jobs", KEY_JOBS, "N", 0, "jobs that a worker runs at a time; others wait (default 1)", 0},
    {"concurrency", KEY_CONCURRENCY, NULL, 0, "req: workers declare --jobs as their concurrency",
     0},
    {"failing", KEY_FAILING, "N[:PERCENT]", 0,
     "after the warm-up, N workers fail this share of their jobs at once (default 100)", 0},
    {"replace", KEY_REPLACE, "TIME", 0,
     "req: replace each worker once, one in every such interval, with a graceful shutdown", 0},
    {"phases", KEY_PHASES, "RATE:TIME,..", 0,
     "up to 8 phases of load instead of --rate and --duration, such as 480:30s,120:10s", 0},
    {"caller-nodes", KEY_CALLER_NODES, "N", 0, "put the callers on the first N nodes only", 0},
    {NULL, 0, NULL, 0, "Options of req, with or without --pool:", 8},
    {"affinity", KEY_AFFINITY, "KEY", 0,
     "the affinity key of every request, or as random:N one of N keys", 0},
    {"header", KEY_HEADER, "NAME=VALUE", 0, "a header of every request; may be repeated", 0},
    {"subpaths", KEY_SUBPATHS, "N", 0,
     "append one of N random IDs to each request's path, as in orders/17", 0},
    {0},
};

/* Ends the text at the first separator, and returns what follows it, or NULL if there is none. */
static char *split(char *text, char separator)
{
    char *at = strchr(text, separator);
    if (at == NULL)
        return NULL;
    *at = '\0';
    return at + 1;
}

static void parse_service_time(struct argp_state *state, const char *text, struct bench_pool *pool)
{
    pool->is_exponential = strncmp(text, "exp:", 4) == 0;
    pool->service_ns =
        argument_time_ns(state, pool->is_exponential ? text + 4 : text, "--service-time");
    if (pool->service_ns > SERVICE_NS_MAX)
        argp_error(state, "--service-time must be at most 5m, not '%s'", text);
}

static void parse_failing(struct argp_state *state, char *text, struct bench_pool *pool)
{
    const char *percent = split(text, ':');
    pool->failing = (uint32_t)argument_number(state, text, "--failing", 1, BENCH_POOL_MAX);
    pool->failure_share =
        percent == NULL ? 1 : argument_number(state, percent, "--failing N:PERCENT", 0, 100) / 100;
}

static void parse_phases(struct argp_state *state, char *text, struct bench_pool *pool)
{
    pool->phases_count = 0;
    for (char *rest = NULL; text != NULL; text = rest) {
        rest = split(text, ',');
        const char *time = split(text, ':');
        if (time == NULL || pool->phases_count == BENCH_PHASES_MAX) {
            argp_error(state, "--phases takes 1 to %d of RATE:TIME, such as 480:30s,120:10s",
                       BENCH_PHASES_MAX);
            return;
        }
        struct bench_phase *phase = &pool->phases[pool->phases_count++];
        phase->rate = argument_number(state, text, "a rate in --phases", 1, 1e8);
        phase->duration_ns = argument_time_ns(state, time, "a phase in --phases");
    }
}

static void parse_affinity(struct argp_state *state, const char *text,
                           struct bench_settings *settings)
{
    settings->affinity = text;
    settings->keys = 0;
    if (strncmp(text, "random:", 7) == 0)
        settings->keys =
            (uint32_t)argument_number(state, text + 7, "--affinity random:N", 1, KEYS_MAX);
    else if (text[0] == '\0')
        argp_error(state, "--affinity takes a key that is not empty");
}

static void parse_header(struct argp_state *state, char *text, struct bench_settings *settings)
{
    const char *value = split(text, '=');
    if (value == NULL || text[0] == '\0')
        argp_error(state, "--header takes NAME=VALUE");
    else if (settings->headers_count == BENCH_PROPERTIES)
        argp_error(state, "--header can be given at most %d times", BENCH_PROPERTIES);
    else
        settings->headers[settings->headers_count++] = weft_header_of(text, value);
}

static error_t parse_option(int key, char *text, struct argp_state *state)
{
    struct bench_settings *settings = state->input;
    struct bench_pool *pool = &settings->pool;
    pool->has_options |= key > KEY_POOL && key <= KEY_CALLER_NODES;
    switch (key) {
    case KEY_POOL:
        pool->workers = (uint32_t)argument_number(state, text, "--pool", 1, BENCH_POOL_MAX);
        return 0;
    case KEY_SERVICE_TIME:
        parse_service_time(state, text, pool);
        return 0;
    case KEY_JOBS:
        pool->jobs = (uint32_t)argument_number(state, text, "--jobs", 1, JOBS_MAX);
        return 0;
    case KEY_CONCURRENCY:
        pool->declares_concurrency = true;
        return 0;
    case KEY_FAILING:
        parse_failing(state, text, pool);
        return 0;
    case KEY_REPLACE:
        pool->replace_ns = argument_time_ns(state, text, "--replace");
        if (pool->replace_ns == 0)
            argp_error(state, "--replace takes a time above 0, not '%s'", text);
        return 0;
    case KEY_PHASES:
        parse_phases(state, text, pool);
        return 0;
    case KEY_CALLER_NODES:
        pool->caller_nodes =
            (uint32_t)argument_number(state, text, "--caller-nodes", 1, BENCH_NODES_MAX);
        return 0;
    case KEY_AFFINITY:
        parse_affinity(state, text, settings);
        return 0;
    case KEY_SUBPATHS:
        settings->subpaths = (uint32_t)argument_number(state, text, "--subpaths", 1, KEYS_MAX);
        return 0;
    case KEY_HEADER:
        parse_header(state, text, settings);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp pool_settings_parser = {.options = options, .parser = parse_option};

const char *pool_settings_validate(const struct bench_settings *settings)
{
    const struct bench_pool *pool = &settings->pool;
    bool is_req = bench_is(settings, "req");
    if (!is_req && (settings->affinity != NULL || settings->headers_count > 0 ||
                    settings->subpaths > 0 || pool->declares_concurrency || pool->replace_ns > 0))
        return "--affinity, --header, --subpaths, --concurrency and --replace are options of req";
    if (pool->workers == 0)
        return pool->has_options ? "--service-time, --jobs, --concurrency, --failing, --replace, "
                                   "--phases and --caller-nodes need --pool"
                                 : NULL;
    if ((!is_req && !bench_is(settings, "nats")) || settings->mode == MODE_CAPACITY)
        return "--pool is an option of a single run of req or nats, and of scale req";
    if (settings->handlers != 1 || settings->has_one_handler || settings->path != NULL ||
        settings->has_fixed_routes || settings->route == ROUTE_NOWHERE)
        return "--pool decides where the handlers are: omit --handlers, --one-handler, --path, "
               "--shape and --route nowhere";
    if (settings->number > 0 || settings->procs > 0 || settings->publishers > 0 ||
        settings->spare > 0 || settings->payload.type != 0)
        return "--pool takes no --number, --procs, --publishers, --spare or --payload";
    if (pool->phases_count > 0 && (settings->rate > 0 || settings->has_duration))
        return "--phases gives the rates and durations: omit --rate and --duration";
    if (pool->failing > pool->workers)
        return "--failing takes at most as many workers as --pool has";
    if (settings->size_bytes < PAYLOAD_TIMED_BYTES_MIN)
        return "--pool needs a --size of at least 40: each request carries its time";
    if (pool->caller_nodes > 0 && settings->route != ROUTE_MIXED)
        return "--route local and remote put the callers on the first node: omit --caller-nodes";
    return settings->clients > CALLERS_MAX ? "--pool takes at most 4000 --clients" : NULL;
}

const char *pool_settings_complete(struct bench_settings *settings, uint32_t nodes)
{
    struct bench_pool *pool = &settings->pool;
    if (pool->phases_count == 0)
        pool->phases[pool->phases_count++] =
            (struct bench_phase){settings->rate, settings->duration_ns};
    settings->rate = pool->phases[0].rate;
    settings->duration_ns = 0;
    for (uint32_t i = 0; i < pool->phases_count; i++) {
        if (pool->phases[i].duration_ns < 1000000 || pool->phases[i].duration_ns > DAY_NS)
            return "with --pool, the duration of a phase must be from 1ms to 24h";
        settings->duration_ns += pool->phases[i].duration_ns;
    }
    settings->procs = 2;
    settings->checks = true;
    if (pool->jobs == 0)
        pool->jobs = 1;
    if (pool->caller_nodes == 0)
        pool->caller_nodes = settings->route == ROUTE_MIXED ? nodes : 1;
    if (pool->replace_ns > settings->duration_ns / (pool->workers + 1))
        return "--replace times one more than --pool must fit into the duration";
    return pool->caller_nodes > nodes ? "--caller-nodes exceeds the number of nodes" : NULL;
}
