/* writers.c - see writers.h. */
#include "tests/unit/mesh/topics/writers.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/store/topic_quota.h"

uint64_t writers_send(uint32_t client, struct topic_set set, const char *value)
{
    static uint64_t correlation = 900000;
    set.type = VALUE_STRING;
    cluster_say(client, KIND_SET, ++correlation, &topic_set_schema, &set, span_text(value));
    return correlation;
}

struct topic_result writers_result(uint32_t client, uint64_t correlation)
{
    struct topic_result result = {.code = WRITERS_PENDING};
    const struct message *message = cluster_find(client, KIND_TOPIC, correlation);
    if (message != NULL)
        cr_assert_eq(schema_decode(&topic_result_schema, message->fields, &result), ERROR_OK);
    return result;
}

struct span writers_path(uint32_t first, uint32_t then)
{
    static char path[32];
    for (unsigned n = 0;; n++) {
        snprintf(path, sizeof path, "%s", pubsub_path_of(first, ALL, n));
        uint64_t hash = topic_path_hash(span_text(path));
        uint32_t third = 0 + 1 + 2 - first - then;
        if (topic_weight(hash, mesh_instance(cluster_nodes[then].mesh)) >
            topic_weight(hash, mesh_instance(cluster_nodes[third].mesh)))
            return span_text(path);
    }
}

void writers_silence(uint32_t node, bool is_silent)
{
    for (uint32_t to = 0; to < CLUSTER_NODES; to++)
        cluster_nodes[node].waits_to[to] = is_silent && to != node ? 1 << CHANNEL_FORWARD : 0;
}

void writers_kill(uint32_t node)
{
    uint64_t deaths[CLUSTER_NODES];
    cluster_crash(node);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        deaths[i] = cluster_nodes[i].mesh == NULL ? 0 : cluster_count(i, COUNTER_deaths);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        while (cluster_nodes[i].mesh != NULL && cluster_count(i, COUNTER_deaths) == deaths[i])
            cluster_wait_ms(10);
    }
    cluster_wait_ms(100);
}

struct span writers_save(uint32_t node)
{
    static uint8_t files[CLUSTER_NODES][MESH_PERSIST_BYTES_MAX], more[MESH_PERSIST_BYTES_MAX];
    uint32_t cursor = 0;
    size_t bytes = mesh_persist_all(cluster_nodes[node].mesh, files[node], &cursor);
    cr_assert_eq(mesh_persist_all(cluster_nodes[node].mesh, more, &cursor), 0);
    return span_of(files[node], bytes);
}

void writers_restart(uint32_t node)
{
    writers_restart_with(node, (struct span){0});
}

static void start_with(uint32_t node, struct span file)
{
    const struct mesh_input clocks = {.now_ns = cluster_now_ns,
                                      .wall_ms = cluster_wall_ms + cluster_now_ns / 1000000 +
                                                 (uint64_t)cluster_nodes[node].wall_offset_ms};
    cluster_nodes[node].config.persists_topics = true;
    cluster_nodes[node].mesh = mesh_new(&cluster_nodes[node].config);
    cr_assert(mesh_restore(cluster_nodes[node].mesh, &clocks, file));
    cluster_wait_ms(1);
}

void writers_restart_with(uint32_t node, struct span file)
{
    cluster_nodes[node].config.random_seed[1]++;
    cluster_nodes[node].config.seeds = cluster_nodes[(node + 1) % CLUSTER_NODES].mesh != NULL;
    cluster_nodes[node].seed = (node + 1) % CLUSTER_NODES;
    cluster_nodes[node].notices_count = 0;
    memset(cluster_nodes[node].links, 0, sizeof cluster_nodes[node].links);
    if (file.bytes == 0)
        cluster_start(node);
    else
        start_with(node, file);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        if (i != node && cluster_nodes[i].mesh != NULL)
            cluster_heal(i); /* its links to the old instance's address are up again */
    }
    for (int ms = 0; !cluster_heard(node, NOTICE_READY); ms += 10) {
        cr_assert_lt(ms, 10 * SECOND);
        cluster_wait_ms(10);
    }
    clients[node] = cluster_open(node, NULL, NULL);
}

void writers_restart_all(void)
{
    struct span files[CLUSTER_NODES];
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        files[node] = writers_save(node);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_crash(node);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.random_seed[1]++;
        cluster_nodes[node].config.expect = CLUSTER_NODES;
        cluster_nodes[node].notices_count = 0;
        memset(cluster_nodes[node].links, 0, sizeof cluster_nodes[node].links);
        start_with(node, files[node]);
    }
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        (void)pubsub_await_ready(node);
        clients[node] = cluster_open(node, NULL, NULL);
    }
}

void writers_expect_value(struct span path, const char *value)
{
    char found[64];
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        if (cluster_nodes[i].mesh == NULL)
            continue;
        (void)pubsub_fetch(clients[i], (const char *)path.data, found);
        cr_assert_str_eq(found, value, "node %u: %s, not %s", i, found, value);
    }
}
