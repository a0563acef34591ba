#include "bench/cost.h"

#include <inttypes.h>
#include <stdio.h>

#include "bench/workload.h"

enum { KEY_BYTES = 64, CLIENTS_KEY_BYTES = KEY_BYTES + 8 };

static double share_of_core(const struct meter *meter, uint64_t cpu_ns)
{
    return meter->took_ns == 0 ? 0 : (double)cpu_ns / (double)meter->took_ns;
}

/* In all nodes, in us; 0: no node's CPU is known. */
static double nodes_cpu_us(const struct meter *meter, uint64_t count)
{
    uint64_t cpu_ns = 0;
    for (uint32_t i = 0; i < meter->settings->servers_count; i++)
        cpu_ns += meter->nodes[i].cpu_ns;
    return meter_us_each(cpu_ns, count);
}

static struct meter_flow flow_of_all(const struct meter *meter, enum meter_channel channel)
{
    struct meter_flow all = {0, 0};
    for (uint32_t i = 0; i < meter->settings->servers_count; i++) {
        all.messages += meter->nodes[i].flows[channel].messages;
        all.frames += meter->nodes[i].flows[channel].frames;
    }
    return all;
}

/* ---- the table ---- */

static void print_nodes(const struct meter *meter, uint64_t count, const char *what)
{
    double all_us = nodes_cpu_us(meter, count);
    if (all_us > 0) {
        printf("nodes      %.2f us of CPU a %s:", all_us, what);
        for (uint32_t i = 0; i < meter->settings->servers_count; i++) {
            const struct meter_node *node = &meter->nodes[i];
            if (node->is_repeated)
                continue;
            printf("%s %s ", i == 0 ? "" : ",", meter->names[i]);
            if (node->has_cpu)
                printf("%.2f%s", meter_us_each(node->cpu_ns, count),
                       node->has_ended ? " (ended)" : "");
            else
                printf("%s", node->has_ended ? "ended" : "unknown");
        }
        puts("");
    }
    const struct meter_flow clients = flow_of_all(meter, METER_CLIENTS);
    const struct meter_flow peers = flow_of_all(meter, METER_PEERS);
    if (clients.frames > 0)
        printf("frames     %.1f messages a frame with clients, %.1f between nodes (%" PRIu64
               " frames)\n",
               meter_batch(&clients), meter_batch(&peers), peers.frames);
}

static void print_generator(const struct meter *meter)
{
    uint32_t procs = meter->settings->procs;
    double busiest = share_of_core(meter, meter->busiest_cpu_ns);
    if (busiest <= 0)
        return;
    printf("generator  %" PRIu32 " client process%s, the busiest on %.0f %% of a core", procs,
           procs == 1 ? "" : "es", 100 * busiest);
    puts(busiest > COST_GENERATOR_SHARE_MAX ? ": the client is the bottleneck; raise --procs" : "");
}

void cost_print(const struct meter *meter, uint64_t count)
{
    print_nodes(meter, count, meter->settings->workload->unit);
    print_generator(meter);
}

/* ---- JSON ---- */

static void add_flows(cJSON *to, const struct meter_flow *clients, const struct meter_flow *peers)
{
    cJSON *frames = cJSON_AddObjectToObject(to, "frames");
    cJSON_AddNumberToObject(frames, "clients", (double)clients->frames);
    cJSON_AddNumberToObject(frames, "peers", (double)peers->frames);
    cJSON *batches = cJSON_AddObjectToObject(to, "messages_per_frame");
    cJSON_AddNumberToObject(batches, "clients", meter_batch(clients));
    cJSON_AddNumberToObject(batches, "peers", meter_batch(peers));
}

static void add_nodes(cJSON *to, const struct meter *meter, uint64_t count, const char *key)
{
    char thread_key[CLIENTS_KEY_BYTES + 8];
    snprintf(thread_key, sizeof thread_key, "busiest_thread_%s", key);
    cJSON *nodes = cJSON_AddArrayToObject(to, "nodes");
    for (uint32_t i = 0; i < meter->settings->servers_count; i++) {
        const struct meter_node *node = &meter->nodes[i];
        cJSON *object = cJSON_CreateObject();
        cJSON_AddStringToObject(object, "name", meter->names[i]);
        if (node->has_ended)
            cJSON_AddTrueToObject(object, "ended");
        if (node->has_cpu || (node->pid > 0 && !node->has_ended))
            cJSON_AddNumberToObject(object, key, meter_us_each(node->cpu_ns, count));
        if (node->served_s > 0)
            cJSON_AddNumberToObject(object, "served_s", (double)node->served_s);
        if (node->busiest_thread_ns > 0)
            cJSON_AddNumberToObject(object, thread_key,
                                    meter_us_each(node->busiest_thread_ns, count));
        if (node->has_flows)
            add_flows(object, &node->flows[METER_CLIENTS], &node->flows[METER_PEERS]);
        cJSON_AddItemToArray(nodes, object);
    }
}

/* Returns what the nodes sent each other per operation, without the meter's own queries. */
static double sent_each(const struct meter *meter, uint64_t sent, uint64_t count)
{
    uint64_t own = 0;
    for (uint32_t i = 1; i < meter->settings->servers_count; i++)
        own += meter->nodes[i].is_repeated ? 0 : UINT64_C(2) * meter->queries;
    return sent > own ? (double)(sent - own) / (double)count : 0;
}

/* Omits the figures that are not known for every node. */
static void add_operation(cJSON *to, const struct meter *meter, uint64_t count, double seconds)
{
    uint64_t busiest_ns = 0;
    bool has_cpu = count > 0, has_flows = count > 0;
    for (uint32_t i = 0; i < meter->settings->servers_count; i++) {
        const struct meter_node *node = &meter->nodes[i];
        if (node->is_repeated)
            continue;
        has_cpu = has_cpu && node->has_cpu;
        has_flows = has_flows && node->has_flows;
        if (node->cpu_ns > busiest_ns)
            busiest_ns = node->cpu_ns;
    }
    cJSON *operation = cJSON_AddObjectToObject(to, "operation");
    cJSON_AddStringToObject(operation, "unit", meter->settings->workload->unit);
    if (seconds > 0)
        cJSON_AddNumberToObject(operation, "per_s", (double)count / seconds);
    if (has_cpu) {
        cJSON_AddNumberToObject(operation, "cpu_us", nodes_cpu_us(meter, count));
        cJSON_AddNumberToObject(operation, "busiest_node_cpu_us", meter_us_each(busiest_ns, count));
    }
    if (has_flows) {
        const struct meter_flow sent = flow_of_all(meter, METER_SENT);
        cJSON_AddNumberToObject(operation, "frames", sent_each(meter, sent.frames, count));
        cJSON_AddNumberToObject(operation, "messages", sent_each(meter, sent.messages, count));
    }
}

void cost_json(cJSON *to, const struct meter *meter, uint64_t count, double seconds)
{
    char key[KEY_BYTES], clients_key[CLIENTS_KEY_BYTES];
    snprintf(key, sizeof key, "cpu_us_per_%s", meter->settings->workload->unit);
    snprintf(clients_key, sizeof clients_key, "clients_%s", key);
    cJSON *cost = cJSON_AddObjectToObject(to, "cost");
    if (nodes_cpu_us(meter, count) > 0)
        cJSON_AddNumberToObject(cost, key, nodes_cpu_us(meter, count));
    cJSON_AddNumberToObject(cost, clients_key, meter_us_each(meter->clients_cpu_ns, count));
    cJSON_AddNumberToObject(cost, "busiest_client_share",
                            share_of_core(meter, meter->busiest_cpu_ns));
    const struct meter_flow clients = flow_of_all(meter, METER_CLIENTS);
    const struct meter_flow peers = flow_of_all(meter, METER_PEERS);
    add_flows(cost, &clients, &peers);
    add_nodes(cost, meter, count, key);
    add_operation(cost, meter, count, seconds);
    if (meter->ticks.all > 0)
        cJSON_AddNumberToObject(cost, "machine_busy_share",
                                1 - (double)meter->ticks.idle / (double)meter->ticks.all);
}
