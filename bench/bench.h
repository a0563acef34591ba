/* bench.h - the settings of a benchmark run, as parsed from the command line. */
#ifndef WEFT_BENCH_BENCH_H
#define WEFT_BENCH_BENCH_H

#include <stdint.h>
#include <string.h>

#include "bench/histogram.h"
#include "client/weft.h"
#include "client/weft_emit.h"

enum {
    BENCH_NODES_MAX = 64,
    BENCH_PROCS_MAX = 64,
    BENCH_OUTCOMES = 64,
    BENCH_NAME_BYTES = 130,
    BENCH_ADDRESS_BYTES = 270, /* host:port */
    BENCH_PROPERTIES = 32,
    BENCH_SPAWN_MAX = 32,
    BENCH_RUNS_MAX = 25,
    BENCH_POOL_MAX = 1000,
    BENCH_PHASES_MAX = 8,
};

enum bench_route {
    ROUTE_LOCAL,
    ROUTE_REMOTE,
    ROUTE_MIXED,
    ROUTE_NOWHERE, /* req: a path without a handler; NO_HANDLER is the expected outcome */
};

enum bench_transport { TRANSPORT_ZMQ, TRANSPORT_WEBSOCKET }; /* of the clients' sessions */

enum bench_protocol { PROTOCOL_WEFT, PROTOCOL_MQTT, PROTOCOL_NATS };

enum bench_shape {
    SHAPE_PAIRS,  /* each publisher has one subscriber */
    SHAPE_FANOUT, /* every subscriber gets every message */
    SHAPE_SHARED, /* the subscribers form one group, and one of them gets each message */
};

/* How a call selects its one session. */
enum bench_selection { SELECT_MANY, SELECT_ID, SELECT_NAME, SELECT_PROPERTY };

enum bench_exit { BENCH_PASSED = 0, BENCH_FAILED = 1, BENCH_USAGE = 2, BENCH_NOT_RUN = 3 };

/* `scale` and `capacity` run a workload several times. */
enum bench_mode { MODE_SINGLE, MODE_SCALE, MODE_CAPACITY };

struct bench_phase {
    double rate; /* 0: closed loop */
    uint64_t duration_ns;
};

/* The workers of --pool, and their load. */
struct bench_pool {
    uint32_t workers; /* 0: the run has no pool */
    bool has_options; /* one that needs --pool was given */
    uint32_t jobs;    /* that a worker runs at a time */
    bool declares_concurrency;
    uint64_t service_ns; /* of a job; the mean if is_exponential */
    bool is_exponential;
    uint32_t failing;     /* the first so many workers fail .. */
    double failure_share; /* .. this share of their jobs */
    uint64_t replace_ns;  /* between two replacements of a worker; 0: none */
    uint32_t caller_nodes;
    struct bench_phase phases[BENCH_PHASES_MAX];
    uint32_t phases_count;
};

struct bench_settings {
    const struct workload *workload;
    const char *subcommand;               /* the workload's name */
    const char *servers[BENCH_NODES_MAX]; /* one a node: host:port, or ws[s]://host:port */
    uint32_t servers_count;
    bool is_target_inherited; /* they come from WEFT_SERVER */
    enum bench_transport transport;
    const char *key_file, *server_keys; /* NULL: nothing is encrypted */
    const char *user, *password;        /* NULL: none; a token is a password without a user */
    const char *ca_file;                /* NULL: the system's authorities */
    uint32_t spawn;                     /* nodes that weftbench starts; 0: none */
    double cpu_limit;                   /* of each of them, as a share of a core; 0: none */
    uint32_t clients, handlers;         /* callers in all; handlers a node */
    uint32_t publishers, topics;        /* in total */
    bool retries;                       /* pubsub: publishers use weft_set_retry */
    bool conflates;                     /* pubsub: nodes may merge waiting updates */
    uint32_t procs;                     /* client processes */
    uint32_t pipeline;                  /* closed loop: requests outstanding a caller */
    double rate;                        /* open loop: requests a second in all; 0: closed loop */
    uint32_t size_bytes;
    bool has_duration; /* it was given */
    uint64_t duration_ns, warmup_ns;
    uint64_t opening_ns; /* longest time for opening the sessions */
    uint64_t number;     /* requests to measure or sessions to open; 0: by duration, or one for each
                        client */
    uint64_t hold_ns;    /* how long the sessions stay open; UINT64_MAX: until a signal */
    const char *command; /* of cmd and session */
    uint32_t runs;       /* how many times the command runs */
    enum bench_selection by; /* of cmd and broadcast */
    bool checks;
    bool reconnects;     /* sessions reconnect after a lost connection */
    bool fails_over;     /* and they are given all servers, and must keep their IDs */
    bool follows;        /* req: callers and handlers follow the members of the cluster */
    bool shows_timeline; /* also if standard error is no terminal */
    struct weft_property properties[BENCH_PROPERTIES]; /* properties that each session offers */
    uint32_t properties_count;
    enum bench_route route;
    uint64_t seed;
    enum bench_mode mode;
    uint32_t timeout_ms;
    double failed_percent_max; /* req: the run fails if a larger share of its requests does */
    const char *json_file, *svg_file;
    const char *compare_file; /* an earlier result */
    /* of the workloads that make calls: */
    bool has_one_handler;      /* in the whole cluster, on the first node */
    bool has_fixed_routes;     /* each caller keeps to the handlers of one node */
    const char *path;          /* of the user's own handlers; NULL: weftbench runs echo handlers */
    const char *payload_file;  /* NULL: payloads are generated */
    struct weft_value payload; /* its content */
    uint64_t secret; /* in the credentials of auth; unlike the seed, no other client can see it */
    /* of req: */
    const char *affinity; /* NULL: requests have no key */
    uint32_t keys;        /* random ones; 0: `affinity` is the key */
    uint32_t subpaths; /* each request goes to one of so many paths below the handler's; 0: to it */
    struct weft_header headers[BENCH_PROPERTIES];
    uint32_t headers_count;
    struct bench_pool pool; /* also of nats */
    /* of stream: */
    uint32_t pieces; /* of each; 0 with `path` */
    uint32_t window_bytes;
    /* of scale and capacity: */
    uint32_t sizes[BENCH_SPAWN_MAX], sizes_count; /* of the clusters, ascending */
    uint32_t runs_per_size;
    uint64_t p99_ns;
    /* of emit, mqtt and nats: */
    enum bench_protocol protocol;
    enum bench_shape shape;
    uint32_t level;        /* QoS */
    uint32_t mqtt_version; /* 3 or 5 */
    uint32_t spare;        /* the last servers get no clients */
    bool sends_json;       /* instead of binary payloads */
    bool is_persistent;    /* sessions are named and durable */
    bool uses_tls;         /* mqtt, nats and fleet */
    bool echoes;           /* nats: subscribers reply, and the reply is the receipt */
    bool spreads;          /* with `echoes`: each request goes to a random subscriber */
    /* of fleet: */
    uint32_t connected;   /* devices at a time */
    uint64_t interval_ns; /* of a connected device's telemetry */
    bool broadcasts;      /* all devices have the same second subscription */
    bool keeps;           /* sessions and retained messages stay on the broker */
};

const char *report_route_name(enum bench_route route);
const char *report_shape_name(enum bench_shape shape);

/* Returns a server's address without ws:// or wss://, as results name it. */
static inline const char *bench_server_name(const char *server)
{
    const char *scheme = strstr(server, "://");
    return scheme == NULL ? server : scheme + 3;
}

const char *report_transport_name(enum bench_transport transport);

/* Returns how many descriptors a session takes. With ZeroMQ more are in use while it connects. */
static inline uint32_t bench_descriptors(const struct bench_settings *settings)
{
    return settings->transport == TRANSPORT_ZMQ ? 3 : 1;
}

static inline uint64_t bench_timeout_ns(const struct bench_settings *settings)
{
    return settings->timeout_ms * UINT64_C(1000000);
}

static inline bool bench_is(const struct bench_settings *settings, const char *workload)
{
    return strcmp(settings->subcommand, workload) == 0;
}

/* Returns the server of the second session of a pair, whose first session is on server `number`
 * modulo `servers`. Remote pairs use all links evenly. */
static inline uint32_t bench_partner(enum bench_route route, uint32_t number, uint32_t servers)
{
    uint32_t round = number / servers;
    if (route == ROUTE_REMOTE)
        return (number + 1 + round % (servers - 1)) % servers;
    return (route == ROUTE_MIXED ? number + round : number) % servers;
}

/* Returns the number of sessions that one call reaches. */
static inline uint32_t bench_recipients(const struct bench_settings *settings)
{
    if (!bench_is(settings, "broadcast") || settings->by != SELECT_MANY)
        return 1;
    uint32_t nodes = settings->servers_count - (settings->route == ROUTE_REMOTE);
    return settings->handlers * (settings->route == ROUTE_LOCAL ? 1 : nodes);
}

static inline const char *bench_selection_name(enum bench_selection by)
{
    return (const char *const[]){"", "id", "name", "property"}[by];
}

/* Returns the outcome that requests should have. */
static inline enum weft_error bench_wanted(const struct bench_settings *settings)
{
    return settings->route == ROUTE_NOWHERE ? WEFT_NO_HANDLER : WEFT_OK;
}

#endif
