/* test_retained_partitions.c - which retained value prevails after a partition or a pause. */
#include <stdio.h>

#include "tests/unit/mesh/emit/emitters.h"

enum { APART = 1, PATHS = 2 * CLUSTER_NODES };

static char paths[PATHS][32]; /* each node sequences two while the cluster is whole */
static uint32_t clients[CLUSTER_NODES];

static void set_up(void)
{
    cluster_begin();
    pubsub_open();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        clients[node] = emitters_open(node);
    for (uint32_t i = 0; i < PATHS; i++)
        (void)snprintf(paths[i], sizeof paths[i], "%s", pubsub_path_of(i / 2, 7, i % 2));
}

TestSuite(retained_partitions, .init = set_up, .fini = cluster_end);

static void retain(uint32_t node, const char *path, const char *value)
{
    EMIT(clients[node], path, value, .delivery = 1, .retain = true);
    cluster_wait_ms(100);
    EXPECT(clients[node], "ok");
}

static void expect_stored(const char *path, const char *expected)
{
    char value[64];
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cr_assert_eq(pubsub_fetch(clients[node], path, value), 1);
        cr_assert_str_eq(value, expected, "node %u has %s=%s", node, path, value);
    }
}

static void begin_partition(void)
{
    cluster_cut_off(APART);
    cluster_wait_ms(20000);
}

static void end_partition(void)
{
    cluster_heal(APART);
    cluster_wait_ms(15000);
}

/* For each sequencer, one publisher moves to the isolated node and another one away from it. */
Test(retained_partitions, the_later_message_is_stored_and_is_the_last_that_subscribers_receive)
{
    uint32_t readers[PATHS][CLUSTER_NODES];
    for (uint32_t i = 0; i < PATHS; i++) {
        retain(0, paths[i], "before");
        for (uint32_t node = 0; node < CLUSTER_NODES; node++)
            SUBSCRIBE(readers[i][node] = emitters_open(node), paths[i], .delivery = 0);
    }
    begin_partition();
    for (uint32_t i = 0; i < PATHS; i++) {
        retain(i % 2 == 0 ? 0 : APART, paths[i], "oldest");
        retain(i % 2 == 0 ? APART : 0, paths[i], "older");
        retain(i % 2 == 0 ? 0 : APART, paths[i], "newest");
    }
    end_partition();
    for (uint32_t i = 0; i < PATHS; i++) {
        expect_stored(paths[i], "newest");
        for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
            const char *last = strrchr(emitters_received(readers[i][node]), '=');
            cr_assert_str_eq(last, "=newest+retained", "%s%s on node %u", paths[i], last, node);
        }
    }
}

/* The sequencer gets the other side's log from its neighbor, which has already discarded the later
 * message for its lower version. */
Test(retained_partitions, the_later_message_is_stored_even_if_the_sequencer_never_merges_it)
{
    begin_partition();
    for (char other[] = "a"; other[0] <= 'z'; other[0]++)
        retain(0, other, "raises the term");
    retain(0, paths[0], "older");
    retain(APART, paths[0], "newer");
    cluster_hold(0, APART, CHANNEL_FORWARD);
    end_partition();
    cluster_release_all();
    cluster_wait_ms(15000);
    expect_stored(paths[0], "newer");
}

/* The second message waits for the write of the first, and is stored after the third. */
Test(retained_partitions, a_message_counts_from_its_arrival_and_not_from_its_write)
{
    const char *path = paths[PATHS - 1];
    begin_partition();
    cluster_hold(0, 2, CHANNEL_FORWARD);
    EMIT(clients[0], path, "oldest", .delivery = 1, .retain = true);
    EMIT(clients[0], path, "older", .delivery = 1, .retain = true);
    cluster_wait_ms(100);
    retain(APART, path, "newest");
    cluster_release_all();
    cluster_wait_ms(100);
    EXPECT(clients[0], "ok ok");
    end_partition();
    expect_stored(path, "newest");
}

/* These writes wait for the failover, and so get the terms of a new era. */
Test(retained_partitions, a_message_from_before_the_partition_was_noticed_counts_as_earlier)
{
    cluster_cut_off(APART);
    for (uint32_t i = 0; i < PATHS; i++)
        EMIT(clients[APART], paths[i], "older", .delivery = 1, .retain = true);
    cluster_wait_ms(20000);
    for (uint32_t i = 0; i < PATHS; i++)
        retain(0, paths[i], "newer");
    end_partition();
    for (uint32_t i = 0; i < PATHS; i++)
        expect_stored(paths[i], "newer");
}

Test(retained_partitions, messages_of_one_millisecond_keep_their_order)
{
    begin_partition();
    for (uint32_t i = 0; i < PATHS; i++) {
        uint32_t client = clients[i % 2 == 0 ? APART : 0];
        retain(i % 2 == 0 ? 0 : APART, paths[i], "oldest");
        EMIT(client, paths[i], "older", .delivery = 1, .retain = true);
        EMIT(client, paths[i], "newest", .delivery = 1, .retain = true);
        cluster_wait_ms(100);
        EXPECT(client, "ok ok");
    }
    end_partition();
    for (uint32_t i = 0; i < PATHS; i++)
        expect_stored(paths[i], "newest");
}

Test(retained_partitions, a_value_that_is_set_after_the_partition_stays)
{
    begin_partition();
    for (uint32_t i = 0; i < PATHS; i++) {
        retain(i % 2 == 0 ? 0 : APART, paths[i], "older");
        retain(i % 2 == 0 ? APART : 0, paths[i], "newer");
    }
    end_partition();
    for (uint32_t i = 0; i < PATHS; i++)
        cr_assert_eq(pubsub_set(clients[0], paths[i], "set").code, ERROR_OK);
    cluster_wait_ms(15000);
    for (uint32_t i = 0; i < PATHS; i++)
        expect_stored(paths[i], "set");
}

/* The paused node finds later messages in its sockets, but still has the first value when it learns
 * that it was declared dead. */
Test(retained_partitions, a_paused_sequencer_does_not_repeat_its_last_value_after_later_messages)
{
    const char *path = paths[2 * APART];
    uint32_t reader = emitters_open(APART);
    SUBSCRIBE(reader, path, .delivery = 0);
    retain(0, path, "1");
    cluster_stop(APART);
    cluster_wait_ms(1000);
    EMIT(clients[0], path, "2", .delivery = 1, .retain = true);
    cluster_wait_ms(7000);
    EMIT(clients[0], path, "3", .delivery = 1, .retain = true);
    cluster_wait_ms(500);
    cluster_go_on(APART, true);
    cluster_wait_ms(15000);
    char expected[256];
    (void)snprintf(expected, sizeof expected, "%s=1+retained %s=2+retained %s=3+retained", path,
                   path, path);
    EXPECT(reader, expected);
}

static void expect_discarded(uint64_t expected)
{
    uint64_t total = 0;
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        uint64_t own = cluster_count(node, COUNTER_writes_discarded);
        cr_assert_eq(cluster_heard(node, NOTICE_WRITES_DISCARDED), own > 0);
        total += own;
    }
    cr_assert_eq(total, expected, "%d were reported", (int)total);
}

static void retain_all(uint32_t node, const char *value)
{
    for (uint32_t i = 0; i < PATHS; i++)
        retain(node, paths[i], value);
}

static void restart_empty(uint32_t node)
{
    cluster_crash(node);
    cluster_wait_ms(20000);
    pubsub_relaunch(node, 0);
    (void)pubsub_await_ready(node);
    clients[node] = emitters_open(node);
}

Test(retained_partitions, the_reverted_values_of_a_node_that_started_empty_are_reported)
{
    begin_partition();
    retain_all(0, "older");
    restart_empty(APART);
    retain_all(APART, "newer");
    retain(APART, "uncontested", "first");
    end_partition();
    cluster_wait_ms(30000);
    for (uint32_t i = 0; i < PATHS; i++)
        expect_stored(paths[i], "older");
    retain(0, "uncontested", "second");
    expect_discarded(PATHS);
}

Test(retained_partitions, a_later_clear_prevails_on_either_side)
{
    char value[64];
    size_t reverted = 0;
    retain_all(0, "before");
    begin_partition();
    for (uint32_t i = 0; i < PATHS; i++) {
        uint32_t client = clients[i % 2 == 0 ? APART : 0];
        retain(i % 2 == 0 ? 0 : APART, paths[i], "older");
        EMIT(client, paths[i], "", .delivery = 1, .retain = true, .clears = true);
        cluster_wait_ms(100);
        EXPECT(client, "ok");
    }
    end_partition();
    for (uint32_t i = 0; i < PATHS; i++)
        reverted += pubsub_fetch(clients[0], paths[i], value);
    cr_assert_eq(reverted, 0);
}

Test(retained_partitions, values_that_a_joiner_replaces_in_order_are_not_reported)
{
    retain_all(0, "first");
    restart_empty(APART);
    retain_all(APART, "second");
    begin_partition();
    restart_empty(2); /* the isolated node meets it only after its writes */
    retain_all(2, "third");
    end_partition();
    for (uint32_t i = 0; i < PATHS; i++)
        expect_stored(paths[i], "third");
    expect_discarded(0);
}
