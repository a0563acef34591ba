/* test_merge_positions.c - the copies of a session on the two sides of a partition must not confuse
 * a client that knows its unfinished level 2 deliveries only by their packet identifiers. */
#include <stdio.h>
#include <stdlib.h>

#include "mesh/emit/state.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

enum { DETECTION_MS = 20000, MERGE_MS = 15000 };

TestSuite(merge_positions, .init = devices_begin, .fini = cluster_end);

static uint32_t device;

static void begin(uint32_t nodes)
{
    devices_start(nodes);
    device = devices_subscriber(0, 2);
    devices_await_replicas();
}

static void split(void)
{
    cluster_cut_off(0);
    cluster_wait_ms(DETECTION_MS);
}

static void heal(void)
{
    cluster_heal(0);
    cluster_wait_ms(MERGE_MS);
}

static void move_to(uint32_t node)
{
    cluster_disconnect(device);
    cluster_wait_ms(10);
    device = devices_resume(node, DURABLE());
    cluster_wait_ms(100);
}

/* Emits a message, and returns the position at which the device receives it. */
static uint64_t deliver(uint32_t node, const char *value)
{
    cluster_forget(device);
    devices_emit(emitters_open(node), 2, value);
    cluster_wait_ms(100);
    const char *last = strrchr(emitters_received(device), '@');
    cr_assert_not_null(last);
    return strtoull(last + 1, nullptr, 10);
}

static void acknowledge(uint64_t position, bool is_received)
{
    emitters_ack(device, (struct emit_ack){.position = position, .is_received = is_received});
    cluster_wait_ms(100);
}

static void finish(uint64_t position)
{
    acknowledge(position, true);
    acknowledge(position, false);
    cluster_forget(device);
}

static void expect_stub(uint64_t position)
{
    char expected[32];
    snprintf(expected, sizeof expected, "stub@%llu", (unsigned long long)position);
    EXPECT(device, expected);
}

/* The first message may have gone to a broken connection. Its redelivery cannot be released, so the
 * client would discard it if it held that position from the other side. */
Test(merge_positions, the_two_sides_use_different_ones)
{
    begin(2);
    split();
    cr_assert_eq(deliver(0, "first"), 1);
    move_to(1);
    cr_assert_gt(deliver(1, "second"), 4096);
    move_to(0);
    EXPECT(device, "jobs/a=first/2@1+again");
}

Test(merge_positions, a_message_from_before_the_partition_keeps_its_position)
{
    begin(2);
    cr_assert_eq(deliver(0, "common"), 1);
    split();
    cr_assert_eq(deliver(0, "first"), 2);
    move_to(1);
    EXPECT(device, "jobs/a=common/2@1+again");
    uint64_t position = deliver(1, "second");
    cr_assert(position > 500 && position < 1024, "the holes fit into a small ring");
}

Test(merge_positions, a_node_that_is_short_of_memory_leaves_no_holes)
{
    begin(2);
    cr_assert_eq(deliver(0, "common"), 1);
    struct memory *memory = &cluster_nodes[1].mesh->services->emitter->env.context->memory;
    memory->used[MEMORY_INBOXES] += cluster_nodes[1].config.inbox_memory_max / 4;
    split();
    memory->used[MEMORY_INBOXES] -= cluster_nodes[1].config.inbox_memory_max / 4;
    move_to(1);
    cr_assert_eq(deliver(1, "second"), 2);
}

Test(merge_positions, a_substitute_for_an_unreachable_session_uses_different_ones)
{
    cluster_nodes[0].config.copies_number = 0;
    devices_start(2);
    device = devices_subscriber(0, 2);
    cluster_wait_ms(100);
    split();
    cr_assert_eq(deliver(0, "first"), 1);
    cluster_disconnect(device);
    device = devices_open(1, DURABLE());
    SUBSCRIBE(device, "jobs/+", .delivery = 2);
    uint64_t position = deliver(1, "second");
    cr_assert_gt(position, 4096);
    acknowledge(position, true);
    move_to(0);
    cluster_forget(device);
    heal();
    acknowledge(1, true);
    char stub[32];
    snprintf(stub, sizeof stub, "stub@%llu", (unsigned long long)position);
    cr_assert_not_null(strstr(emitters_received(device), stub));
}

Test(merge_positions, fresh_sessions_on_both_sides_use_different_ones)
{
    uint64_t positions[2];
    devices_start(2);
    split();
    for (uint32_t node = 0; node < 2; node++) {
        device = devices_open(node, DURABLE(.is_fresh = true));
        SUBSCRIBE(device, "jobs/+", .delivery = 2);
        positions[node] = deliver(node, "first");
    }
    cr_assert_neq(positions[0], positions[1]);
}

/* Paho passes a message to its program only when the stub arrives. */
static void leave_a_stub_behind(void)
{
    begin(3);
    split();
    acknowledge(deliver(0, "first"), true);
    move_to(1);
    finish(deliver(1, "second"));
}

Test(merge_positions, a_merge_releases_one_that_the_remaining_copy_has_passed)
{
    leave_a_stub_behind();
    heal();
    expect_stub(1);
    acknowledge(1, false);
    move_to(1);
    EXPECT(device, "");
}

Test(merge_positions, that_release_is_repeated_on_any_node_until_it_is_answered)
{
    leave_a_stub_behind();
    cluster_disconnect(device);
    heal();
    device = devices_resume(2, DURABLE());
    expect_stub(1);
    move_to(0);
    expect_stub(1);
}

Test(merge_positions, that_release_waits_for_the_entries_before_it)
{
    begin(2);
    cr_assert_eq(deliver(0, "common"), 1);
    split();
    acknowledge(deliver(0, "first"), true);
    move_to(1);
    cluster_forget(device);
    heal();
    acknowledge(1, true);
    expect_stub(1);
    acknowledge(1, false);
    expect_stub(2);
}

Test(merge_positions, a_merge_releases_one_that_the_other_copy_has_skipped_to)
{
    begin(2);
    split();
    move_to(1);
    uint64_t position = deliver(1, "first");
    acknowledge(position, true);
    move_to(0);
    heal();
    expect_stub(position);
}

/* The other copy is gone for good, so nobody knows which identifiers the client still holds. */
Test(merge_positions, new_messages_are_released_after_many_others_and_a_move)
{
    begin(3);
    split();
    cluster_crash(0);
    cluster_heal(0);
    devices_restart(0, 1);
    cluster_wait_ms(MERGE_MS);
    device = devices_resume(1, DURABLE());
    uint32_t publisher = emitters_open(1);
    uint64_t position = deliver(1, "first");
    finish(position);
    for (int i = 0; i < 70; i++) {
        devices_emit(publisher, 2, "more");
        finish(++position);
    }
    move_to(2);
    devices_emit(publisher, 2, "last");
    cluster_wait_ms(100);
    cr_assert_eq(cluster_letters(device, KIND_DELIVER), 2);
}
