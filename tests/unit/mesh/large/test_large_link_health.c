/* test_large_link_health.c - tests that stalled forward connections are replaced, and others are
 * left alone. */
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(link_health, .init = devices_begin, .fini = cluster_end);

static uint64_t await_replacement(void)
{
    uint64_t before = cluster_count(0, COUNTER_links_replaced), ms = 0;
    for (; cluster_count(0, COUNTER_links_replaced) == before; ms += 100) {
        cr_assert_lt(ms, 60000);
        cluster_wait_ms(100);
    }
    return ms;
}

/* Returns the handler, which is on node 1. */
static uint32_t start_handler(void)
{
    devices_start(2);
    uint32_t handler = cluster_open(1, NULL, NULL);
    cluster_register(handler, "work");
    cluster_wait_ms(2000);
    return handler;
}

Test(link_health, the_allowed_silence_doubles_and_both_ends_report_the_link)
{
    devices_start(2);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    (void)emitters_open(0);
    cr_assert_leq(await_replacement(), 6000);
    cr_assert_eq(devices_total(COUNTER_links_failed), 0);
    cr_assert_geq(await_replacement(), 5000);
    cr_assert_geq(await_replacement(), 10000);
    cr_assert_eq(devices_total(COUNTER_links_failed), 2);
    cluster_drop_held();
    cluster_wait_ms(30000);
    cr_assert_eq(devices_total(COUNTER_links_failed), 0);
}

Test(link_health, a_large_frame_gets_more_time)
{
    static char value[320001];
    uint32_t handler = start_handler(), caller = cluster_open(0, NULL, NULL);
    const struct link *link = links_of_instance(cluster_nodes[0].mesh->context.links,
                                                mesh_instance(cluster_nodes[1].mesh));
    while (link->progress.waiting_ns != 0)
        cluster_wait_ms(10);
    memset(value, 'x', sizeof value - 1);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_request(caller, 7, "work", value);
    cr_assert_geq(await_replacement(), 20000);
    cr_assert_eq(cluster_letters(handler, KIND_REQUEST), 0);
}

static enum error reset_return_link(bool loses_reply)
{
    uint32_t handler = start_handler(), caller = cluster_open(0, NULL, NULL);
    cluster_request(caller, 7, "work", "x");
    uint64_t correlation = cluster_find(handler, KIND_REQUEST, 0)->correlation;
    if (loses_reply) {
        cluster_hold(1, 0, CHANNEL_FORWARD);
        cluster_respond(handler, correlation, "y");
        cluster_drop_held();
    }
    cluster_break_forward(1, 0);
    cluster_nodes[1].reconnections++;
    cluster_mend_forward(1, 0);
    if (!loses_reply)
        cluster_respond(handler, correlation, "y");
    cluster_wait_ms(10);
    return cluster_outcome(caller, 7);
}

Test(link_health, a_request_ends_when_its_reply_is_lost)
{
    cr_assert_eq(reset_return_link(true), ERROR_HANDLER_LOST);
}

Test(link_health, a_reset_that_loses_nothing_ends_no_request)
{
    cr_assert_eq(reset_return_link(false), ERROR_OK);
}

Test(link_health, an_mqtt_publisher_that_a_failed_link_disconnects_gets_the_grace_period)
{
    devices_start(2);
    SUBSCRIBE(emitters_open(1), "jobs/+", .delivery = 1);
    cluster_transport = MESH_TRANSPORT_MQTT;
    uint32_t device = devices_open(0, DURABLE(.has_will = true));
    cluster_break_forward(0, 1);
    cluster_wait_ms(4000);
    EMIT(device, "jobs/a", "1", .delivery = 1);
    devices_await(device, KIND_ERROR);
    cluster_disconnect(device);
    cluster_mend_forward(0, 1);
    cluster_wait_ms(DEVICES_GRACE_MS - 100);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 0);
    cluster_wait_ms(1000);
    cr_assert_eq(devices_total(COUNTER_wills_emitted), 1);
}

static uint64_t count_idle_frames(uint32_t nodes, bool confirms)
{
    cluster_end();
    devices_begin();
    devices_start(nodes);
    cluster_wait_ms(30000);
    for (uint32_t node = 0; node < nodes && !confirms; node++) {
        struct link *link = NULL;
        while ((link = links_next(cluster_nodes[node].mesh->context.links, link)) != NULL)
            link->progress = (struct link_progress){0};
    }
    cluster_wait_ms(120000);
    return devices_total(COUNTER_gossip_frames_in) + devices_total(COUNTER_forward_frames_in);
}

Test(link_health, an_idle_cluster_sends_no_frames_for_confirmations)
{
    for (uint32_t nodes = 3; nodes <= CLUSTER_NODES; nodes *= 2) {
        uint64_t with = count_idle_frames(nodes, true), without = count_idle_frames(nodes, false);
        cr_assert_eq(with, without, "%u nodes: %u and %u", nodes, (unsigned)with,
                     (unsigned)without);
    }
}
