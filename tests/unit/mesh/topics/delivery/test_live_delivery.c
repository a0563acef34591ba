/* test_live_delivery.c - what readers receive and miss after partitions and restarts. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/mesh/topics/messages.h"
#include "tests/unit/mesh/topics/readers.h"

#define EXPECT(client, text)                                                                       \
    cr_assert_str_eq(readers_heard(client), text, "%s", readers_heard(client))

static char path[64];
static uint8_t file[MESH_PERSIST_BYTES_MAX];

/* ---- partitions: node 2 sequences the path, so the others begin a higher run ---- */

static void start_three(void)
{
    cluster_begin();
    messages_open();
    snprintf(path, sizeof path, "%s", pubsub_path_of(2, ALL, 0));
}

TestSuite(live_delivery, .init = start_three, .fini = cluster_end);

static uint32_t open_reader(uint32_t node)
{
    uint32_t reader = cluster_open(node, NULL, NULL);
    readers_subscribe(reader, path, 0);
    return reader;
}

/* Node 2 gets a to c, and the others x and y. */
static void publish_on_both_sides(void)
{
    publish_at(0, path, "1");
    cluster_cut_off(2);
    cluster_wait_ms(20 * SECOND);
    publish_at(2, path, "abc");
    publish_at(0, path, "xy");
}

static void heal(void)
{
    cluster_heal(2);
    cluster_wait_ms(30 * SECOND);
}

Test(live_delivery, each_side_gets_the_higher_run_and_counts_the_lower)
{
    cr_assert_eq(keep_last(clients[0], "**", 20), ERROR_OK);
    uint32_t near = open_reader(0), far = open_reader(2), late = cluster_open(1, NULL, NULL);
    readers_subscribe_with_late(late, path);
    publish_on_both_sides();
    heal();
    cr_assert_eq(pubsub_publish(clients[1], path, "z").number, 7);
    cluster_wait_ms(100);
    EXPECT(near, "1 x y missed:3@6 z");
    EXPECT(far, "1 a b c x y z");
    EXPECT(late, "1 x y late:a late:b late:c missed:0@6 z");
}

Test(live_delivery, a_joiner_counts_trimmed_runs_from_their_stubs)
{
    cr_assert_eq(keep_last(clients[0], "**", 1), ERROR_OK);
    uint32_t reader = open_reader(0);
    publish_on_both_sides();
    struct topic_place place = readers_place(reader);
    cluster_crash(1);
    heal();
    cluster_nodes[1].config.random_seed[1]++;
    cluster_start(1);
    cluster_wait_ms(10 * SECOND);
    reader = cluster_open(1, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    EXPECT(reader, "missed:3@6");
}

Test(live_delivery, a_reader_that_crosses_to_the_lower_run_gets_nothing_twice)
{
    cr_assert_eq(keep_last(clients[0], "**", 20), ERROR_OK);
    uint32_t reader = open_reader(0);
    publish_on_both_sides();
    struct topic_place place = readers_place(reader);
    reader = cluster_open(2, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    cluster_wait_ms(1100);
    publish_at(2, path, "d");
    cr_assert_eq(readers_place(reader).number, 7);
    heal();
    publish_at(0, path, "z");
    EXPECT(reader, "missed:3@6 d missed:0@7 missed:0@7 z");
    cr_assert_eq(readers_place(reader).number, 8);
}

Test(live_delivery, a_reader_that_crosses_to_the_higher_run_gets_ascending_numbers)
{
    cr_assert_eq(keep_last(clients[0], "**", 20), ERROR_OK);
    uint32_t reader = open_reader(2);
    publish_on_both_sides();
    struct topic_place place = readers_place(reader);
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    cr_assert_eq(readers_place(reader).number, 6);
    heal();
    publish_at(0, path, "z");
    EXPECT(reader, "(x) (y) z");
    cr_assert_eq(readers_place(reader).number, 7);
}

Test(live_delivery, a_cursor_on_an_unconfirmed_message_is_no_gap)
{
    cr_assert_eq(keep_last(clients[0], "**", 20), ERROR_OK);
    uint32_t reader = open_reader(0);
    publish_at(2, path, "1");
    cluster_hold(0, 2, CHANNEL_FORWARD);
    cluster_clog_forward(1, 2);
    readers_frame_begin();
    readers_frame_publish(path, "2");
    readers_frame_end(clients[2]);
    cluster_wait_ms(100);
    struct topic_place place = readers_place(reader);
    cr_assert_eq(place.number, 2);
    reader = cluster_open(2, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    cluster_wait_ms(1500);
    cluster_release();
    cluster_mend_forward(1, 2);
    cluster_wait_ms(SECOND);
    publish_at(2, path, "3");
    EXPECT(reader, "3");
}

/* ---- restarts of the only node ---- */

static void start_one(void)
{
    cluster_begin();
    snprintf(path, sizeof path, "chat");
    cluster_nodes[0].config.persists_topics = true;
    cluster_start(0);
    cluster_wait_ms(5 * SECOND);
    clients[0] = cluster_open(0, NULL, NULL);
    cr_assert_eq(keep_last(clients[0], "**", 20), ERROR_OK);
}

TestSuite(live_delivery_restart, .init = start_one, .fini = cluster_end);

static size_t save(void)
{
    uint32_t cursor = 0;
    return mesh_persist_all(cluster_nodes[0].mesh, file, &cursor);
}

static void restart(size_t file_bytes, bool has_crashed)
{
    struct cluster_node *node = &cluster_nodes[0];
    cluster_crash(0);
    node->config.has_crashed = has_crashed;
    node->config.persists_topics = file_bytes > 0;
    node->config.random_seed[1]++; /* another instance */
    node->mesh = mesh_new(&node->config);
    cr_assert(file_bytes == 0 ||
              mesh_restore(node->mesh, &(struct mesh_input){.now_ns = cluster_now_ns},
                           span_of(file, file_bytes)));
    cluster_wait_ms(5 * SECOND);
    clients[0] = cluster_open(0, NULL, NULL);
}

Test(live_delivery_restart, a_crash_leaves_a_gap_and_reuses_no_number)
{
    char values[64];
    uint32_t reader = open_reader(0);
    publish_at(0, path, "12");
    size_t bytes = save();
    publish_at(0, path, "34");
    struct topic_place place = readers_place(reader);
    restart(bytes, true);
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    publish_at(0, path, "5");
    EXPECT(reader, "missed:1@10000002 5");
    place = readers_place(reader);
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    EXPECT(reader, "");
    (void)fetch(clients[0], &(struct topic_fetch){.selector = span_text(path), .history = true},
                values);
    cr_assert_str_eq(values, "125");
}

/* Either node may be the first to serve. */
Test(live_delivery_restart, a_crash_leaves_a_gap_although_another_node_starts_empty)
{
    publish_at(0, path, "12");
    size_t bytes = save();
    for (uint32_t round = 0; round < 6; round++) {
        for (uint32_t i = 0; i < 2; i++) {
            struct cluster_node *node = &cluster_nodes[i];
            if (node->mesh != NULL)
                cluster_crash(i);
        }
        for (uint32_t i = 0; i < 2; i++) {
            struct cluster_node *node = &cluster_nodes[i];
            node->config.has_crashed = i == round % 2;
            node->config.persists_topics = true;
            node->config.expect = 2;
            node->config.random_seed[1]++;
            node->mesh = mesh_new(&node->config);
            cr_assert(!node->config.has_crashed ||
                      mesh_restore(node->mesh, &(struct mesh_input){.now_ns = cluster_now_ns},
                                   span_of(file, bytes)));
            cluster_wait_ms(100 * round);
        }
        cluster_wait_ms(5 * SECOND);
        cr_assert_eq(pubsub_publish(cluster_open(0, NULL, NULL), path, "3").number, 10000003);
    }
}

Test(live_delivery_restart, a_clean_restart_leaves_none)
{
    uint32_t reader = open_reader(0);
    publish_at(0, path, "12");
    struct topic_place place = readers_place(reader);
    restart(save(), false);
    cr_assert_eq(pubsub_publish(clients[0], path, "3").number, 3);
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    EXPECT(reader, "(3)");
}

Test(live_delivery_restart, without_a_file_the_reader_starts_over)
{
    uint32_t reader = open_reader(0);
    publish_at(0, path, "12");
    struct topic_place place = readers_place(reader);
    restart(0, false);
    cr_assert_eq(keep_last(clients[0], "**", 20), ERROR_OK);
    publish_at(0, path, "abc");
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    cluster_wait_ms(1100);
    EXPECT(reader, "missed:1@0 (a) (b) (c)");
}

/* A restore starts like a crash. The cluster that the reader knew has begun the same age, or a
 * later one, and the file has no trace of it. */
static void restore_after_restarts(uint32_t restarts)
{
    static uint8_t backup[4096];
    publish_at(0, path, "12");
    size_t bytes = save();
    cr_assert_leq(bytes, sizeof backup);
    memcpy(backup, file, bytes);
    for (uint32_t i = 0; i < restarts; i++)
        restart(save(), true);
    uint32_t reader = open_reader(0);
    publish_at(0, path, "34");
    struct topic_place place = readers_place(reader);
    memcpy(file, backup, bytes);
    restart(bytes, true);
    publish_at(0, path, "5");
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    cluster_wait_ms(1100);
    publish_at(0, path, "6");
    char expected[64];
    snprintf(expected, sizeof expected, "missed:1@%u0000004 (5) 6", restarts);
    EXPECT(reader, expected);
}

Test(live_delivery_restart, a_second_restore_of_a_backup_repeats_no_message)
{
    restore_after_restarts(1);
}

Test(live_delivery_restart, a_backup_from_before_several_restarts_repeats_no_message)
{
    restore_after_restarts(2);
}
