/* workload.c - lists weftbench's workloads by subcommand. */
#include "bench/workload.h"

static const struct workload workloads[] = {
    {"req", ENGINE_CALLS, PROTOCOL_WEFT, "request", 200, NULL},
    {"stream", ENGINE_CALLS, PROTOCOL_WEFT, "piece", 20, NULL},
    {"direct", ENGINE_CALLS, PROTOCOL_WEFT, "request", 200, NULL},
    {"broadcast", ENGINE_CALLS, PROTOCOL_WEFT, "recipient", 20, NULL},
    {"session", ENGINE_CALLS, PROTOCOL_WEFT, "command", 200, "close, conflate, roles, set or get"},
    {"missing", ENGINE_CALLS, PROTOCOL_WEFT, "topic", 10, NULL},
    {"auth", ENGINE_CALLS, PROTOCOL_WEFT, "login", 20, NULL},
    {"pubsub", ENGINE_PUBSUB, PROTOCOL_WEFT, "receipt", 20, NULL},
    {"emit", ENGINE_TRAFFIC, PROTOCOL_WEFT, "receipt", 200, NULL},
    {"mqtt", ENGINE_TRAFFIC, PROTOCOL_MQTT, "receipt", 200, NULL},
    {"nats", ENGINE_TRAFFIC, PROTOCOL_NATS, "receipt", 200, NULL},
    {"fleet", ENGINE_FLEET, PROTOCOL_MQTT, "login", 10, NULL},
    {"conn", ENGINE_CONN, PROTOCOL_WEFT, "login", 20, NULL},
    {"churn", ENGINE_CONN, PROTOCOL_WEFT, "login", 20, NULL},
    {"cmd", ENGINE_CMD, PROTOCOL_WEFT, "session", 0, "close, conflate, roles, set or ls"},
};

const struct workload *workload_find(const char *name)
{
    for (size_t i = 0; i < sizeof workloads / sizeof workloads[0]; i++)
        if (strcmp(workloads[i].name, name) == 0)
            return &workloads[i];
    return NULL;
}

const struct workload *workload_of_pool(enum bench_protocol protocol)
{
    static const struct workload weft = {"req", ENGINE_POOL, PROTOCOL_WEFT, "request", 0, NULL};
    static const struct workload nats = {"nats", ENGINE_POOL, PROTOCOL_NATS, "request", 0, NULL};
    return protocol == PROTOCOL_NATS ? &nats : &weft;
}

bool workload_is_listed(const char *list, const char *name)
{
    if (strcmp(name, "and") == 0 || strcmp(name, "or") == 0)
        return false;
    while (*list != '\0') {
        size_t bytes = strcspn(list, ", ");
        if (bytes == strlen(name) && memcmp(list, name, bytes) == 0)
            return true;
        list += bytes + strspn(list + bytes, ", ");
    }
    return false;
}
