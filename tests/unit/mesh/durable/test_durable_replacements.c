/* test_durable_replacements.c - what a node keeps while others come and go, and what a joiner
 * does when it loses the cluster. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(replacements, .init = devices_begin, .fini = cluster_end);

/* A node with a new name joins, hosts the device, sends it a message and crashes. */
static void come_and_go(uint32_t number)
{
    static char name[16];
    snprintf(name, sizeof name, "n%04u", number);
    cluster_nodes[1].config.name = name;
    memcpy(cluster_nodes[1].config.random_seed + 8, &number, sizeof number);
    cluster_nodes[0].notices_count = 0;
    devices_restart(1, 0);
    uint32_t device = devices_resume(1, DURABLE());
    EMIT(device, "jobs/a", "1", .delivery = 1);
    devices_await(device, KIND_DELIVER);
    emitters_ack(device, (struct emit_ack){.position = number});
    cluster_wait_ms(1000);
    cluster_crash(1);
    cluster_wait_ms(20000);
}

Test(replacements, the_records_of_crashed_hosts_are_limited)
{
    enum { FULL = 40, MORE = 5 };
    devices_start(1);
    cluster_disconnect(devices_subscriber(0, 1));
    const struct memory *memory = &cluster_nodes[0].mesh->context.memory;
    for (uint32_t number = 1; number <= FULL; number++)
        come_and_go(number);
    const struct memory before = *memory;
    for (uint32_t number = FULL + 1; number <= FULL + MORE; number++)
        come_and_go(number);
    cr_assert_eq(memory->used[MEMORY_TABLES], before.used[MEMORY_TABLES]);
    cr_assert_eq(memory->used[MEMORY_INBOXES], before.used[MEMORY_INBOXES]);
}

Test(replacements, a_joiner_that_loses_the_cluster_midway_waits_and_warns)
{
    cluster_nodes[0].config.sessions_max = 64;
    devices_start(1);
    pubsub_fill("prices", "now", 3000);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_launch(1);
    const struct topics *topics = cluster_nodes[1].mesh->topics;
    for (int step = 0; step < 1000 && topics_count(topics) == 0; step++) {
        cluster_wait_ms(10);
        cluster_nodes[0].waits_to[1] = 0;
        cluster_hold(1, 0, CHANNEL_FORWARD);
        cluster_release();
        cluster_nodes[1].waits_to[0] = 0;
        cluster_hold(0, 1, CHANNEL_FORWARD);
        cluster_release();
    }
    cr_assert(topics_count(topics) > 0 && topics_count(topics) < 3000);
    cluster_crash(0);
    cluster_wait_ms(8000);
    cr_assert_not(cluster_heard(1, NOTICE_READY));
    cluster_wait_ms(10000);
    cr_assert(cluster_heard(1, NOTICE_INCOMPLETE) && cluster_heard(1, NOTICE_READY));
}

Test(replacements, a_joiner_that_loses_the_cluster_before_any_data_waits_and_warns)
{
    devices_start(1);
    pubsub_fill("prices", "now", 10);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_launch(1);
    cluster_wait_ms(500);
    cr_assert(cluster_heard(1, NOTICE_JOINED));
    cluster_crash(0);
    cluster_drop_held();
    cluster_wait_ms(8000);
    cr_assert_not(cluster_heard(1, NOTICE_READY));
    cluster_wait_ms(15000);
    cr_assert(cluster_heard(1, NOTICE_INCOMPLETE) && cluster_heard(1, NOTICE_READY));
}
