/* test_inbox_copy.c - tests that large inboxes cross a slow link in slices, once, while messages
 * arrive. */
#include <stdio.h>
#include <stdlib.h>

#include "mesh/durable/durable_state.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

enum { MESSAGES = 40, VALUE_BYTES = 70000, INBOX_BYTES = MESSAGES * VALUE_BYTES, TRIP_MS = 400 };

static uint64_t sent_bytes[CLUSTER_NODES][CLUSTER_NODES];
static uint32_t published;

static void count_bytes(uint32_t from, uint32_t to, const struct message *message)
{
    if (message->kind == KIND_REPLICATE || message->kind == KIND_EMIT_FORWARD)
        sent_bytes[from][to] += message->body.bytes;
}

TestSuite(inbox_copy, .init = devices_begin, .fini = cluster_end);

static void publish(uint32_t publisher, int bytes)
{
    static char value[1000000];
    (void)snprintf(value, sizeof value, "%-*u", bytes, ++published);
    EMIT(publisher, "jobs/a", value, .delivery = 1);
}

static void fill_inbox(uint32_t node)
{
    uint32_t publisher = emitters_open(node);
    while (published < MESSAGES) {
        publish(publisher, VALUE_BYTES);
        devices_await(publisher, KIND_EMITTED);
        EXPECT(publisher, "ok");
    }
    cluster_disconnect(publisher);
    cluster_tap = count_bytes;
}

/* Leaves a large inbox on node 0. Returns the node with its replica. */
static uint32_t start_with_inbox(uint32_t nodes)
{
    devices_start(nodes);
    cluster_disconnect(devices_subscriber(0, 1));
    fill_inbox(0);
    return devices_replicas_at(1) > 0 ? 1 : 2;
}

/* Lets frames pass once in each direction, and holds the next ones. */
static void round_trip(uint32_t from, uint32_t to, uint64_t ms)
{
    cluster_hold(from, to, CHANNEL_FORWARD);
    cluster_wait_ms(ms);
    cluster_hold(to, from, CHANNEL_FORWARD);
    cluster_nodes[from].waits_to[to] = 0;
    cluster_release();
    cluster_hold(from, to, CHANNEL_FORWARD);
    cluster_nodes[to].waits_to[from] = 0;
    cluster_release();
}

static void run_until_sent(uint32_t from, uint32_t to, uint64_t bytes)
{
    for (int trips = 0; sent_bytes[from][to] < bytes; trips++) {
        cr_assert_lt(trips, 100);
        round_trip(from, to, TRIP_MS);
    }
    cr_assert_lt(sent_bytes[from][to], bytes + INBOX_BYTES / 4, "little waits on the link");
}

static void expect_all_messages(uint32_t node)
{
    cluster_release_all();
    uint32_t device = devices_resume(node, DURABLE()), received = 0;
    cluster_say(device, KIND_GRANT, 0, &client_grant_schema,
                &(struct client_grant){.messages_limit = 100, .bytes_limit = 2 * INBOX_BYTES},
                (struct span){0});
    cluster_wait_ms(500);
    for (size_t i = 0; i < cluster_clients[device].unacked_count; i++) {
        const struct message *message = &cluster_clients[device].letters[i].message;
        if (message->kind != KIND_DELIVER)
            continue;
        received++;
        cr_assert_eq(strtoul((const char *)message->body.data, NULL, 10), received);
    }
    cr_assert_eq(received, published, "%u", received);
}

Test(inbox_copy, an_adopter_keeps_acknowledging_while_it_copies_the_inbox)
{
    uint32_t holder = start_with_inbox(3), other = 3 - holder, publisher = emitters_open(holder);
    cluster_crash(0);
    run_until_sent(holder, other, INBOX_BYTES / 2);
    publish(publisher, 8);
    cluster_wait_ms(10);
    EXPECT(publisher, "ok");
    cr_assert_eq(devices_replicas_at(other), 0, "a partial copy is no replica");
    cr_assert_eq(cluster_count(holder, COUNTER_sessions_unreplicated), 1);
    round_trip(holder, other, 4000); /* another transfer's value is ahead on the link */
    cluster_release_all();
    devices_await_replicas();
    cr_assert_lt(sent_bytes[holder][other], INBOX_BYTES + VALUE_BYTES, "nothing is repeated");
    cluster_crash(holder);
    expect_all_messages(other);
}

Test(inbox_copy, a_partial_copy_does_not_replace_a_stale_replica)
{
    (void)start_with_inbox(2);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    (void)devices_hello(0, DURABLE(.name = "other", .is_fresh = true));
    cluster_wait_ms(2500);
    cr_assert_eq(cluster_count(0, COUNTER_replica_timeouts), 1);
    run_until_sent(0, 1, INBOX_BYTES / 2);
    cluster_crash(0);
    cluster_drop_held();
    expect_all_messages(1);
}

Test(inbox_copy, a_draining_node_is_the_replica_until_the_next_one_is_complete)
{
    cluster_nodes[0].config.drain_limit_ms = 60000;
    uint32_t holder = start_with_inbox(3), other = 3 - holder, publisher = emitters_open(holder);
    cluster_hold(holder, other, CHANNEL_FORWARD);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    run_until_sent(holder, other, INBOX_BYTES / 2);
    publish(publisher, 8);
    cluster_wait_ms(10);
    EXPECT(publisher, "ok");
    cr_assert_lt(sent_bytes[holder][0] + sent_bytes[0][holder], VALUE_BYTES);
    cluster_crash(holder);
    cluster_drop_held();
    cluster_wait_ms(15000);
    cr_assert(cluster_nodes[0].is_stopped);
    expect_all_messages(other);
}

Test(inbox_copy, a_copy_outlasts_the_login_that_has_requested_it)
{
    cluster_nodes[0].config.copies_number = cluster_nodes[1].config.copies_number = 0;
    (void)start_with_inbox(2);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_disconnect(devices_hello(1, DURABLE()));
    run_until_sent(0, 1, INBOX_BYTES / 2);
    publish(emitters_open(0), 8);
    expect_all_messages(1);
    cr_assert_lt(sent_bytes[0][1], INBOX_BYTES + VALUE_BYTES);
}

Test(inbox_copy, a_handover_waits_for_a_slow_second_replica_and_is_not_repeated)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = 2;
    (void)start_with_inbox(3);
    cluster_hold(1, 2, CHANNEL_FORWARD);
    uint32_t device = devices_hello(1, DURABLE());
    for (int i = 0; i < 8; i++)
        round_trip(1, 2, 1000);
    cr_assert_eq(cluster_letters(device, KIND_WELCOME), 0);
    cr_assert_lt(sent_bytes[0][1], VALUE_BYTES);
    cluster_release_all();
    cr_assert_str_eq(devices_answer(device), "resumed");
}

Test(inbox_copy, a_quorum_acknowledges_nothing_before_the_copy_is_complete)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = 2;
    uint32_t holder = start_with_inbox(3), other = 3 - holder, publisher = emitters_open(0);
    cluster_crash(holder);
    publish(publisher, 8);
    run_until_sent(0, other, INBOX_BYTES / 2);
    for (int trips = 0; devices_replicas_at(other) == 0; trips++) {
        cr_assert_lt(trips, 100);
        cluster_wait_ms(100);
        EXPECT(publisher, "");
        round_trip(0, other, 100);
    }
    cluster_release_all();
    devices_await(publisher, KIND_EMITTED);
}

/* The slices of node 0 are so small that its replica needs several steps to fill a stage. */
static uint32_t start_majority(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.min_members = 2;
        cluster_nodes[node].config.drain_limit_ms = 5000;
    }
    cluster_nodes[0].config.inbox_slice_bytes = 32;
    return start_with_inbox(3);
}

Test(inbox_copy, a_majority_hands_over_to_a_replica_without_a_copy)
{
    uint32_t holder = start_majority(), publisher = emitters_open(0);
    cluster_hold(0, holder, CHANNEL_FORWARD);
    uint32_t device = devices_hello(holder, DURABLE());
    for (int i = 0; i < 8; i++) {
        publish(publisher, 8);
        round_trip(0, holder, 20);
    }
    cluster_release_all();
    cr_assert_str_eq(devices_answer(device), "resumed");
    cr_assert_lt(sent_bytes[0][holder] + sent_bytes[holder][0], VALUE_BYTES);
    cluster_disconnect(device);
    expect_all_messages(holder);
}

Test(inbox_copy, a_replica_stays_complete_while_it_fills_a_stage)
{
    uint32_t holder = start_majority();
    const struct durable *durable = cluster_nodes[holder].mesh->services->durable;
    cluster_hold(0, holder, CHANNEL_FORWARD);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    for (int trips = 0; durable->staging.stages.count == 0; trips++) {
        cr_assert_lt(trips, 100);
        round_trip(0, holder, 100);
    }
    cluster_crash(0);
    cluster_drop_held();
    expect_all_messages(holder);
}

Test(inbox_copy, a_large_message_may_take_longer_than_a_small_one)
{
    (void)start_with_inbox(2);
    uint32_t publisher = emitters_open(0);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    publish(publisher, 900000);
    round_trip(0, 1, 4000);
    cr_assert_eq(cluster_count(0, COUNTER_replica_timeouts), 0);
}

Test(inbox_copy, hints_leave_space_on_the_link)
{
    cluster_nodes[0].config.copies_number = cluster_nodes[1].config.copies_number = 0;
    devices_start(2);
    cluster_disconnect(devices_subscriber(0, 1));
    cluster_cut_off(0);
    cluster_wait_ms(30000);
    fill_inbox(1);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_heal(0);
    run_until_sent(1, 0, INBOX_BYTES / 2);
    expect_all_messages(0);
}

/* Drains a node until its limit ends the drain, and returns how it has stopped. */
static enum mesh_notice_code drain_to_limit(uint32_t node, uint32_t from, uint32_t to)
{
    cluster_hold(from, to, CHANNEL_FORWARD);
    cluster_tell(cluster_connect(node), MESH_DRAIN);
    for (int trips = 0; !cluster_nodes[node].is_stopped; trips++) {
        cr_assert_lt(trips, 100);
        round_trip(from, to, TRIP_MS);
    }
    cr_assert_lt(sent_bytes[from][to], INBOX_BYTES, "the copy is not complete");
    return cluster_nodes[node].stopped_with;
}

Test(inbox_copy, the_drain_of_a_host_fails_if_no_quorum_has_the_inbox)
{
    (void)start_majority();
    cluster_nodes[0].config.drain_limit_ms = 100; /* too short for the replica to time out */
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(3000);
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_eq(cluster_nodes[0].stopped_with, NOTICE_DRAIN_INCOMPLETE);
}

Test(inbox_copy, the_drain_of_a_former_host_fails_if_no_quorum_has_the_inbox)
{
    uint32_t holder = start_majority();
    cr_assert_eq(drain_to_limit(0, holder, 3 - holder), NOTICE_DRAIN_INCOMPLETE);
}

Test(inbox_copy, the_drain_of_a_replica_fails_if_no_quorum_has_the_inbox)
{
    uint32_t holder = start_majority();
    cr_assert_eq(drain_to_limit(holder, 0, 3 - holder), NOTICE_DRAIN_INCOMPLETE);
}

Test(inbox_copy, a_drain_succeeds_once_a_quorum_has_the_inbox)
{
    uint32_t holder = start_majority();
    cluster_nodes[0].config.inbox_slice_bytes = cluster_nodes[holder].config.inbox_slice_bytes;
    cluster_tell(cluster_connect(0), MESH_DRAIN);
    cluster_wait_ms(4000);
    cr_assert(cluster_nodes[0].is_stopped);
    cr_assert_eq(cluster_nodes[0].stopped_with, NOTICE_LEFT);
}

Test(inbox_copy, without_a_majority_one_staying_copy_is_enough_for_a_drain)
{
    cluster_nodes[0].config.drain_limit_ms = 5000;
    uint32_t holder = start_with_inbox(3);
    cr_assert_eq(drain_to_limit(0, holder, 3 - holder), NOTICE_LEFT);
}
