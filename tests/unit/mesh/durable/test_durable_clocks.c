/* test_durable_clocks.c - a client's requests on two sides of a partition keep their order,
 * whatever has happened to the clocks of one side. */
#include "tests/unit/mesh/durable/devices.h"

enum { NEAR = 0, FAR = 2, FAILOVER_MS = 15000, MERGE_MS = 20000, PAUSE_MS = 40000 };

enum accident {
    JOINS_WITH_IT,
    STEPS_BEFORE,
    STEPS_DURING,
    STANDS_BEFORE,
    STANDS_DURING,
    ACCIDENTS
};

TestSuite(clock_errors, .init = devices_begin, .fini = cluster_end);

static void suspend(uint64_t ms)
{
    cluster_stop(FAR);
    cluster_wait_ms(ms);
    cluster_go_on(FAR, false);
}

/* Leaves a subscribed session with a copy on each side. */
static void divide(enum accident accident, int64_t error_ms)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 2;
    devices_start(2);
    cluster_wait_ms(3000);
    cluster_nodes[FAR].wall_offset_ms = accident == JOINS_WITH_IT ? error_ms : 0;
    devices_restart(FAR, NEAR);
    cluster_disconnect(devices_subscriber(NEAR, 1));
    if (accident == STEPS_BEFORE)
        cluster_nodes[FAR].wall_offset_ms = error_ms;
    if (accident == STANDS_BEFORE)
        suspend(2 * PAUSE_MS);
    cluster_wait_ms(MERGE_MS);
    cluster_cut_off(FAR);
    if (accident == STEPS_DURING) /* up to a minute, that cannot be told from the next accident */
        cluster_nodes[FAR].wall_offset_ms = 3 * error_ms;
    if (accident == STANDS_DURING)
        suspend(PAUSE_MS);
    cluster_wait_ms(FAILOVER_MS);
}

static void start_fresh(uint32_t node, const char *selector)
{
    uint32_t device = devices_open(node, DURABLE(.is_fresh = true));
    SUBSCRIBE(device, selector, .delivery = 1);
    cluster_disconnect(device);
    cluster_wait_ms(500);
}

static void start_fresh_twice(uint32_t first, uint32_t second)
{
    start_fresh(first, "other");
    start_fresh(second, "jobs/+");
}

static void unsubscribe_and_subscribe(uint32_t first, uint32_t second)
{
    uint32_t device = devices_resume(first, DURABLE());
    emitters_request(device, KIND_UNSUBSCRIBE,
                     (struct subscription){.selector = span_text("jobs/+")});
    devices_await(device, KIND_DONE);
    cluster_disconnect(device);
    cluster_wait_ms(500);
    device = devices_resume(second, DURABLE());
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
}

/* The client's last request, on the second node, is for a subscription. */
static void expect_subscribed_after(void (*requests)(uint32_t first, uint32_t second))
{
    static const int64_t errors_ms[] = {30000, -30000, INT64_C(86400000)};
    for (uint32_t i = 0; i < ACCIDENTS * 3 * 2; i++) {
        enum accident accident = (enum accident)(i / 6);
        uint32_t first = i % 2 == 0 ? NEAR : FAR;
        divide(accident, errors_ms[i / 2 % 3]);
        requests(first, NEAR + FAR - first);
        for (uint32_t node = 0; node < CLUSTER_NODES; node++)
            cluster_nodes[node].reconnections++; /* links may have been closed and opened again */
        cluster_heal(FAR);
        cluster_wait_ms(MERGE_MS);
        devices_emit(emitters_open(1), 1, "1");
        cr_assert_str_eq(devices_values(devices_resume(1, DURABLE())), "1", "case %u", i);
        cluster_end();
        devices_begin();
    }
}

Test(clock_errors, the_later_clean_start_prevails)
{
    expect_subscribed_after(start_fresh_twice);
}

Test(clock_errors, a_subscription_prevails_over_an_earlier_unsubscription)
{
    expect_subscribed_after(unsubscribe_and_subscribe);
}

/* The node has no network when it boots, and thus no time server. With is_corrected, its wall clock
 * is set right just before it reaches the cluster. */
static void boot_alone(int64_t error_ms, bool is_corrected, uint32_t first, bool is_fresh)
{
    devices_start(2);
    cluster_disconnect(devices_open(NEAR, DURABLE(.name = "bystander")));
    cluster_nodes[FAR].wall_offset_ms = error_ms;
    cluster_nodes[FAR].is_cut_off = true;
    devices_restart(FAR, NEAR);
    start_fresh(first, "other");
    uint32_t device = devices_open(NEAR + FAR - first, DURABLE(.is_fresh = is_fresh));
    SUBSCRIBE(device, "jobs/+", .delivery = 1);
    cluster_disconnect(device);
    cluster_wait_ms(1000);
    if (is_corrected)
        cluster_nodes[FAR].wall_offset_ms = 0;
    cluster_heal(FAR);
    cluster_wait_ms(MERGE_MS);
}

Test(clock_errors, the_later_login_prevails_after_a_node_has_started_alone_with_a_wrong_clock)
{
    for (uint32_t i = 0; i < 16; i++) {
        boot_alone((i & 1) != 0 ? 86400000 : -86400000, (i & 2) != 0, (i & 4) != 0 ? NEAR : FAR,
                   (i & 8) != 0);
        uint32_t publisher = emitters_open(1);
        EMIT(publisher, "other", "0", .delivery = 1);
        cluster_wait_ms(100);
        cluster_forget(publisher);
        devices_emit(publisher, 1, "1");
        cr_assert_str_eq(devices_values(devices_resume(1, DURABLE())), "1", "case %u", i);
        cluster_end();
        devices_begin();
    }
}

/* A node reads the client's last request only after the client has reversed it elsewhere. */
Test(clock_errors, a_request_that_is_read_late_does_not_undo_a_later_one)
{
    const struct subscription jobs = {.selector = span_text("jobs/+"), .delivery = 1};
    for (uint32_t subscribes = 0; subscribes < 2; subscribes++) {
        devices_start(3);
        uint32_t device = devices_subscriber(FAR, 1);
        cluster_hold(FAR, FAR, CHANNEL_CLIENT);
        emitters_request(device, subscribes ? KIND_UNSUBSCRIBE : KIND_SUBSCRIBE, jobs);
        cluster_cut_off(FAR);
        cluster_wait_ms(FAILOVER_MS);
        device = devices_resume(NEAR, DURABLE());
        emitters_request(device, subscribes ? KIND_SUBSCRIBE : KIND_UNSUBSCRIBE, jobs);
        devices_await(device, KIND_DONE);
        cluster_wait_ms(1000);
        cluster_release_all();
        cluster_heal(FAR);
        cluster_wait_ms(MERGE_MS);
        cluster_forget(device);
        devices_emit(emitters_open(1), 1, "1");
        EXPECT_VALUES(device, subscribes ? "1" : "");
        cluster_end();
        devices_begin();
    }
}

Test(clock_errors, a_node_that_joins_with_a_wrong_clock_expects_the_absent_one_and_keeps_hints)
{
    static const int64_t errors_min[] = {90, -90, 180, -180};
    for (uint32_t i = 0; i < 4; i++) {
        cluster_nodes[FAR].config.copies_number = 0;
        devices_start(3);
        cluster_disconnect(devices_subscriber(FAR, 1));
        cluster_cut_off(FAR);
        cluster_wait_ms(FAILOVER_MS);
        cluster_nodes[1].wall_offset_ms = errors_min[i] * 60000;
        devices_restart(1, NEAR);
        cluster_wait_ms(PAUSE_MS);
        cr_assert_eq(cluster_count(1, COUNTER_nodes_absent), 1, "case %u", i);
        devices_emit(emitters_open(1), 1, "1");
        cr_assert_eq(cluster_count(1, COUNTER_hints), 1, "case %u", i);
        cluster_end();
        devices_begin();
    }
}
