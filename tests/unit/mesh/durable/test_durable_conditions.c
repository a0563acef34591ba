/* test_durable_conditions.c - tests when the conditions of mesh/loop/conditions.c begin and end. */
#include <stdio.h>

#include "mesh/emit/delivery/inbox_limits.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

enum { NEAR, HOST };

TestSuite(conditions, .init = devices_begin, .fini = cluster_end);

/* Lets NEAR review once a second, and returns the names of its active conditions at the end. */
static const char *active_after(uint32_t seconds)
{
    static char names[256];
    struct mesh *mesh = cluster_nodes[NEAR].mesh;
    while (seconds-- > 0) {
        cluster_wait_ms(1000);
        mesh_receive(mesh,
                     &(struct mesh_input){.type = MESH_LAGGED,
                                          .now_ns = cluster_now_ns,
                                          .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS});
    }
    names[0] = '\0';
    for (unsigned i = 0; i < STATS_CONDITIONS; i++) {
        size_t used = strlen(names);
        if (mesh->conditions.all[i].state == CONDITION_ACTIVE)
            (void)snprintf(names + used, sizeof names - used, "%s", conditions_name(i));
    }
    return names;
}

#define EXPECT_AFTER(seconds, expected)                                                            \
    do {                                                                                           \
        const char *names = active_after(seconds);                                                 \
        cr_assert_str_eq(names, expected);                                                         \
    } while (0)

static void lose_host(uint32_t copies)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.copies_number = copies;
        cluster_nodes[node].config.hint_window_ms = 60000;
    }
    devices_start(3);
    cluster_disconnect(devices_open(HOST, DURABLE()));
    EXPECT_AFTER(1, "");
    cluster_crash(HOST);
    cluster_refuse(HOST);
}

Test(conditions, a_failover_raises_none)
{
    lose_host(1);
    EXPECT_AFTER(90, "");
    cr_assert_not(cluster_heard(NEAR, NOTICE_CONDITION_RAISED));
}

Test(conditions, stranded_sessions_are_lost_when_the_hint_window_ends)
{
    lose_host(0);
    EXPECT_AFTER(5, "");
    EXPECT_AFTER(20, "sessions-stranded");
    EXPECT_AFTER(60, "sessions-lost");
    EXPECT_AFTER(300, "");
}

Test(conditions, stranded_sessions_are_lost_when_their_node_returns_empty)
{
    lose_host(0);
    EXPECT_AFTER(20, "sessions-stranded");
    cluster_nodes[HOST].config.random_seed[1]++; /* a new instance */
    cluster_start(HOST);
    EXPECT_AFTER(20, "sessions-lost");
    EXPECT_AFTER(300, "");
}

Test(conditions, drops_count_for_five_minutes_unless_the_session_is_dormant)
{
    devices_start(1);
    uint64_t *counters = cluster_nodes[NEAR].mesh->context.counters;
    counters[COUNTER_emit_dropped_inbox] = counters[COUNTER_emit_dropped_dormant] = 7;
    EXPECT_AFTER(1, "");
    counters[COUNTER_hints_dropped]++;
    EXPECT_AFTER(299, "messages-dropped");
    EXPECT_AFTER(3, "");
    cr_assert(cluster_heard(NEAR, NOTICE_CONDITION_CLEARED));
}

Test(conditions, a_handler_may_be_missing_for_five_seconds)
{
    cluster_nodes[NEAR].config.auth_chain = "anonymous,handler:gate";
    devices_start(1);
    EXPECT_AFTER(4, "");
    EXPECT_AFTER(3, "auth-handler-missing");
}

static uint32_t publisher;

/* Leaves offline subscribers on the only node. */
static void start_subscribers(uint32_t count)
{
    devices_start(1);
    publisher = emitters_open(NEAR);
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "d%u", i);
        uint32_t device = devices_open(NEAR, DURABLE(.name = name));
        SUBSCRIBE(device, "jobs/+", .delivery = 1);
        cluster_disconnect(device);
    }
    cluster_wait_ms(500);
}

static void publish(uint32_t count, uint32_t ttl_ms)
{
    char value[1000] = "";
    memset(value, 'x', sizeof value - 1);
    while (count-- > 0) {
        EMIT(publisher, "jobs/a", value, .delivery = 1, .ttl_ms = ttl_ms);
        devices_await(publisher, KIND_EMITTED);
        cluster_forget(publisher);
    }
}

Test(conditions, an_inbox_stays_nearly_full_until_it_is_below_60_percent)
{
    cluster_nodes[NEAR].config.inbox_messages = 10;
    start_subscribers(1);
    publish(5, 0);
    publish(2, 20000);
    EXPECT_AFTER(2, "");
    publish(1, 5000);
    EXPECT_AFTER(2, "inbox-nearly-full");
    EXPECT_AFTER(8, "inbox-nearly-full");
    cr_assert_eq(cluster_count(NEAR, COUNTER_inbox_fullest_permille), 700);
    EXPECT_AFTER(12, "");
}

/* Publishes messages with that TTL until a use in thousandths has reached `permille`. */
static void fill(uint64_t (*use)(void), uint64_t permille, uint32_t ttl_ms)
{
    while (use() < permille)
        publish(1, ttl_ms);
}

static void expect_hysteresis(uint64_t (*use)(void), const char *name)
{
    start_subscribers(3);
    fill(use, 400, 0);
    fill(use, 700, 60000);
    EXPECT_AFTER(2, "");
    fill(use, 820, 20000);
    EXPECT_AFTER(2, name);
    EXPECT_AFTER(25, name);
    cr_assert_lt(use(), 800);
    EXPECT_AFTER(40, "");
}

enum { QUOTA_BYTES = 200000 };

static uint64_t quota_use(void)
{
    return 1000 * cluster_nodes[NEAR].mesh->services->env.sessions->quotas.used[QUOTA_INBOX_BYTES] /
           QUOTA_BYTES;
}

Test(conditions, a_quota_warns_before_its_tenant_loses_messages)
{
    static const struct mesh_quota quota = {"*", "", {.inbox_bytes = QUOTA_BYTES}};
    cluster_nodes[NEAR].config.quotas = &quota;
    cluster_nodes[NEAR].config.quotas_count = 1;
    expect_hysteresis(quota_use, "inbox-quota-nearly-full");
}

static uint64_t memory_use(void)
{
    return inbox_limits_memory_permille(cluster_nodes[NEAR].mesh->services->emitter);
}

Test(conditions, the_memory_for_inboxes_warns_before_it_is_full)
{
    cluster_nodes[NEAR].config.inbox_memory_max = 1024 * 1024;
    cluster_nodes[NEAR].config.inbox_messages = 10000;
    expect_hysteresis(memory_use, "inbox-memory-nearly-full");
}
