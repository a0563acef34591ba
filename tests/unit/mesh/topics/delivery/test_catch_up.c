/* test_catch_up.c - readers that are behind in a path's messages get them in order, each once, or
 * hear how many they missed. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/mesh/topics/readers.h"

enum { KEPT = 10, QUEUE = 32, CROWD = 100 };

static uint32_t writer, reader;

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.session_queue_messages = QUEUE;
        cluster_nodes[i].config.sessions_max = CROWD + 8;
    }
    pubsub_open();
    writer = cluster_open(0, NULL, NULL);
    cr_assert_eq(readers_keep(writer, "chat/**", KEPT), ERROR_OK);
    reader = cluster_open(0, NULL, NULL);
}

TestSuite(catch_up, .init = set_up, .fini = cluster_end);

/* Publishes the numbers from .. to. */
static void publish(const char *path, unsigned from, unsigned to)
{
    char value[16];
    for (; from <= to; from++) {
        snprintf(value, sizeof value, "%u", from);
        cr_assert_eq(pubsub_publish(writer, path, value).code, ERROR_OK);
        cluster_forget(writer);
    }
    cluster_wait_ms(50);
}

#define EXPECT(client, text)                                                                       \
    cr_assert_str_eq(readers_heard(client), text, "%s", readers_heard(client))

Test(catch_up, past_messages_come_first_then_live_ones)
{
    publish("chat/1", 1, 3);
    readers_subscribe(reader, "chat/1", 2);
    publish("chat/1", 4, 5);
    EXPECT(reader, "(2) (3) 4 5");
}

/* One frame has both, so that they race in the core. */
Test(catch_up, messages_that_race_with_the_subscription_come_once)
{
    publish("chat/1", 1, 2);
    readers_frame_begin();
    readers_frame_publish("chat/1", "3");
    readers_frame_subscribe("chat/**", 10);
    readers_frame_publish("chat/1", "4");
    readers_frame_publish("chat/1", "5");
    readers_frame_end(reader);
    cluster_wait_ms(50);
    EXPECT(reader, "(1) (2) 3 4 5");
}

Test(catch_up, who_wants_no_past_message_hears_where_it_is)
{
    publish("chat/1", 1, 3);
    readers_subscribe(reader, "chat/**", 0);
    EXPECT(reader, "missed:0@3");
    publish("chat/1", 4, 4);
    EXPECT(reader, "missed:0@3 4");
}

Test(catch_up, after_an_absence_without_messages_there_is_silence)
{
    publish("chat/1", 1, 3);
    readers_subscribe(reader, "chat/1", 5);
    struct topic_place place = readers_place(reader);
    cluster_disconnect(reader);
    cluster_wait_ms(300000);
    writer = cluster_open(0, NULL, NULL); /* its session ended, too */
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, "chat/1", &place);
    EXPECT(reader, "");
    publish("chat/1", 4, 4);
    EXPECT(reader, "4");
}

Test(catch_up, after_an_absence_another_node_sends_what_was_missed)
{
    publish("chat/1", 1, 3);
    readers_subscribe(reader, "chat/1", 1);
    struct topic_place place = readers_place(reader);
    cluster_disconnect(reader);
    publish("chat/1", 4, 9);
    reader = cluster_open(1, NULL, NULL);
    readers_subscribe_again(reader, "chat/1", &place);
    publish("chat/1", 10, 10);
    EXPECT(reader, "(4) (5) (6) (7) (8) (9) 10");
}

Test(catch_up, what_is_no_longer_kept_is_told_as_missed)
{
    publish("chat/1", 1, 3);
    readers_subscribe(reader, "chat/1", 1);
    struct topic_place place = readers_place(reader);
    cluster_disconnect(reader);
    publish("chat/1", 4, 4 + KEPT);
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, "chat/1", &place);
    EXPECT(reader, "missed:1@4 (5) (6) (7) (8) (9) (10) (11) (12) (13) (14)");
}

Test(catch_up, events_are_told_as_missed_alone)
{
    publish("event", 1, 3);
    readers_subscribe(reader, "event", 5);
    EXPECT(reader, "missed:0@3");
    publish("event", 4, 4);
    EXPECT(reader, "missed:0@3 4");
    struct topic_place place = readers_place(reader);
    cluster_disconnect(reader);
    publish("event", 5, 9);
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, "event", &place);
    EXPECT(reader, "missed:5@9");
    publish("event", 10, 10);
    EXPECT(reader, "missed:5@9 10");
}

/* It had heard of no message in that branch. */
Test(catch_up, a_path_that_is_new_since_comes_whole)
{
    readers_subscribe(reader, "chat/**", 0);
    cluster_disconnect(reader);
    publish("chat/2", 1, KEPT + 2);
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, "chat/**", NULL);
    EXPECT(reader, "missed:2@2 (3) (4) (5) (6) (7) (8) (9) (10) (11) (12)");
}

/* Nothing of the logs reaches node 1, or does again. */
static void hold(bool is_held)
{
    cluster_nodes[0].waits_to[1] = cluster_nodes[2].waits_to[1] = 0;
    if (!is_held) {
        cluster_release();
        return;
    }
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_hold(2, 1, CHANNEL_FORWARD);
}

static struct topic_place place_ahead(const char *path)
{
    cr_assert_eq(readers_keep(writer, "path/**", KEPT), ERROR_OK);
    publish(path, 1, 1);
    readers_subscribe(reader, path, 0);
    hold(true);
    publish(path, 2, 3);
    return readers_place(reader);
}

Test(catch_up, a_node_that_is_behind_its_client_waits)
{
    const char *path = pubsub_path_of(0, 7, 0);
    struct topic_place place = place_ahead(path);
    reader = cluster_open(1, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    publish(path, 4, 4);
    EXPECT(reader, "");
    hold(false);
    cluster_wait_ms(100);
    EXPECT(reader, "(4)");
}

Test(catch_up, a_client_hears_that_the_mesh_lost_what_it_had)
{
    const char *path = pubsub_path_of(0, 7, 0);
    struct topic_place place = place_ahead(path);
    reader = cluster_open(1, NULL, NULL);
    readers_subscribe_again(reader, path, &place);
    cluster_wait_ms(1100);
    EXPECT(reader, "missed:1@3");
    hold(false);
}

Test(catch_up, a_minority_that_is_behind_its_client_waits_for_the_end_of_the_partition)
{
    cluster_end();
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.min_members = 2;
    pubsub_open();
    writer = cluster_open(0, NULL, NULL);
    reader = cluster_open(0, NULL, NULL);
    cr_assert_eq(readers_keep(writer, "chat/**", KEPT), ERROR_OK);
    publish("chat/1", 1, 1);
    readers_subscribe(reader, "chat/1", 0);
    cluster_cut_off(1);
    cluster_wait_ms(15000);
    publish("chat/1", 2, 3);
    struct topic_place place = readers_place(reader);
    reader = cluster_open(1, NULL, NULL);
    readers_subscribe_again(reader, "chat/1", &place);
    publish("chat/1", 4, 4);
    cluster_wait_ms(10000);
    EXPECT(reader, "");
    cluster_heal(1);
    cluster_wait_ms(15000);
    EXPECT(reader, "(4)");
}

Test(catch_up, a_path_that_the_mesh_does_not_know_any_more_is_missed_at_once)
{
    struct topic_place place = {.path = span_text("chat/9"), .term = 3, .instance = 4, .n = 5};
    readers_subscribe_again(reader, "chat/**", &place);
    EXPECT(reader, "missed:1@0");
    publish("chat/9", 1, 1);
    EXPECT(reader, "missed:1@0 1");
}

Test(catch_up, after_a_removal_only_new_messages_come)
{
    publish("chat/1", 1, 3);
    readers_subscribe(reader, "chat/1", 1);
    struct topic_place place = readers_place(reader);
    cluster_disconnect(reader);
    cr_assert_eq(pubsub_remove(writer, "chat/1").code, ERROR_OK);
    publish("chat/1", 4, 5);
    reader = cluster_open(2, NULL, NULL);
    readers_subscribe_again(reader, "chat/1", &place);
    EXPECT(reader, "(4) (5)");
}

Test(catch_up, a_slow_reader_gets_everything_in_order_and_keeps_its_session)
{
    char all[256] = "";
    cr_assert_eq(readers_keep(writer, "chat/**", 10 * QUEUE), ERROR_OK);
    readers_subscribe(reader, "chat/1", 0);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    publish("chat/1", 1, QUEUE + 10);
    cluster_tell(reader, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(100);
    for (unsigned i = 1; i <= QUEUE + 10; i++)
        snprintf(all + strlen(all), sizeof all - strlen(all), i <= QUEUE / 2 ? "%s%u" : "%s(%u)",
                 i == 1 ? "" : " ", i);
    EXPECT(reader, all);
    cr_assert(!cluster_clients[reader].is_cut);
    cluster_forget(reader);
    publish("chat/1", 99, 99);
    EXPECT(reader, "99");
}

Test(catch_up, messages_that_expire_while_a_reader_is_behind_are_missed)
{
    const struct topic_rule rule = {
        .selector = span_text("chat/**"), .last = 10 * QUEUE, .age_ms = 5000};
    cluster_say(writer, KIND_KEEP, 77, &topic_rule_schema, &rule, (struct span){0});
    readers_subscribe(reader, "chat/1", 0);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    publish("chat/1", 1, QUEUE + 10);
    cluster_wait_ms(12000);
    cluster_tell(reader, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(100);
    EXPECT(reader, "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 missed:26@42");
    cluster_forget(reader);
    publish("chat/1", 43, 43);
    EXPECT(reader, "43");
}

/* Its session came from another node, which said its selectors. Then it subscribes with its place,
 * while messages that the queue passed by are to follow. */
Test(catch_up, a_slow_reader_that_comes_back_gets_nothing_twice)
{
    char all[256] = "";
    cr_assert_eq(readers_keep(writer, "chat/**", 10 * QUEUE), ERROR_OK);
    publish("chat/1", 1, 3);
    readers_subscribe(reader, "chat/1", 1);
    struct topic_place place = readers_place(reader);
    cluster_disconnect(reader);
    reader = cluster_open(0, NULL, NULL);
    cr_assert_eq(pubsub_subscribe(reader, "chat/**"), ERROR_OK);
    cr_assert_eq(pubsub_subscribe(reader, "chat/1"), ERROR_OK); /* so it is in no batch */
    cluster_tell(reader, MESH_CONNECTION_FULL);
    publish("chat/1", 4, QUEUE + 10);
    readers_say_again(reader, "chat/**", &place);
    cluster_tell(reader, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(100);
    for (unsigned i = 4; i < 4 + QUEUE / 2; i++)
        snprintf(all + strlen(all), sizeof all - strlen(all), "%u ", i); /* waited already */
    for (unsigned i = 4; i <= QUEUE + 10; i++)
        snprintf(all + strlen(all), sizeof all - strlen(all), i == 4 ? "(%u)" : " (%u)", i);
    EXPECT(reader, all);
}

Test(catch_up, selectors_that_overlap_bring_nothing_twice)
{
    publish("chat/1", 1, 3);
    readers_subscribe(reader, "chat/1", 1);
    struct topic_place place = readers_place(reader);
    cluster_disconnect(reader);
    publish("chat/1", 4, 5);
    reader = cluster_open(0, NULL, NULL);
    readers_subscribe_again(reader, "chat/1", &place);
    readers_subscribe_again(reader, "chat/**", NULL);
    publish("chat/1", 6, 6);
    EXPECT(reader, "(4) (5) 6");
}

Test(catch_up, a_crowd_that_stalls_together_gets_everything)
{
    uint32_t crowd[CROWD];
    cr_assert_eq(readers_keep(writer, "chat/**", 10 * QUEUE), ERROR_OK);
    for (unsigned i = 0; i < CROWD; i++) {
        crowd[i] = cluster_open(0, NULL, NULL);
        readers_subscribe(crowd[i], "chat/1", 0);
        cluster_forget(crowd[i]);
        cluster_tell(crowd[i], MESH_CONNECTION_FULL);
    }
    publish("chat/1", 1, QUEUE + 20);
    for (unsigned i = 0; i < CROWD; i++)
        cluster_tell(crowd[i], MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(100);
    for (unsigned i = 0; i < CROWD; i++) {
        cr_assert(!cluster_clients[crowd[i]].is_cut);
        cr_assert_eq(cluster_letters(crowd[i], KIND_UPDATE), QUEUE + 20);
        cr_assert_eq(cluster_letters(crowd[i], KIND_MISSED), 0);
        cr_assert_eq(readers_place(crowd[i]).number, QUEUE + 20);
    }
}

/* At no node the client hears nothing: it lacks what the other side published. */
static void expect_missed(const char *path, const struct topic_place *place)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        uint32_t client = cluster_open(node, NULL, NULL);
        readers_subscribe_again(client, path, place);
        cr_assert_str_neq(readers_heard(client), "", "%s at node %u", path, node);
        cluster_disconnect(client);
    }
}

Test(catch_up, who_was_away_when_a_split_ended_hears_of_the_other_side)
{
    static const char *const paths[] = {"event", "chat/1"};
    struct topic_place places[2][2];
    uint32_t sides[2] = {reader, cluster_open(2, NULL, NULL)};
    publish("event", 1, 3);
    publish("chat/1", 1, 3);
    cluster_cut_off(2);
    cluster_wait_ms(20000);
    for (int side = 0; side < 2; side++) {
        for (int path = 0; path < 2; path++) {
            readers_subscribe(sides[side], paths[path], 0);
            cr_assert_eq(pubsub_publish(sides[side], paths[path], "4").code, ERROR_OK);
            cluster_wait_ms(50);
            places[side][path] = readers_place(sides[side]);
            places[side][path].path = span_text(paths[path]);
        }
    }
    cluster_heal(2);
    cluster_wait_ms(30000);
    for (int i = 0; i < 4; i++)
        expect_missed(paths[i % 2], &places[i / 2][i % 2]);
}

/* The other side's node had forgotten the path, and numbered its message from 1. */
Test(catch_up, who_was_away_hears_of_a_side_that_started_anew)
{
    publish("chat/1", 1, 2 * KEPT);
    readers_subscribe(reader, "chat/1", 0);
    publish("chat/1", 99, 99);
    struct topic_place place = readers_place(reader);
    cluster_crash(2);
    cluster_cut_off(2);
    cluster_nodes[2].config.random_seed[0]++; /* another instance */
    cluster_start(2);
    cluster_wait_ms(60000);
    uint32_t other = cluster_open(2, NULL, NULL);
    cr_assert_eq(pubsub_publish(other, "chat/1", "1").code, ERROR_OK);
    cluster_heal(2);
    cluster_wait_ms(60000);
    expect_missed("chat/1", &place);
}

/* As after a restart of the whole mesh: the client knows many paths, and the node none of them. */
Test(catch_up, who_knows_many_paths_that_are_gone_hears_of_each)
{
    enum { SELECTORS = 4, PATHS = 10 };
    uint8_t places[512];
    char path[16];
    readers_frame_begin();
    for (int selector = 0; selector < SELECTORS; selector++) {
        struct writer groups;
        writer_init(&groups, places, sizeof places);
        for (int i = 0; i < PATHS; i++) {
            snprintf(path, sizeof path, "%d/%d", selector, i);
            const struct topic_place place = {.path = span_text(path),
                                              .term = UINT64_C(1) << 40,
                                              .instance = UINT64_MAX,
                                              .n = 1,
                                              .number = 1};
            schema_group_encode(&topic_place_schema, &place, &groups);
        }
        snprintf(path, sizeof path, "%d/**", selector);
        readers_frame_subscribe_again(path, span_of(places, sizeof places - groups.left));
    }
    readers_frame_end(reader);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_letters(reader, KIND_GOODBYE), 0);
    cr_assert_eq(cluster_letters(reader, KIND_DONE), SELECTORS);
    cr_assert_eq(cluster_letters(reader, KIND_MISSED), SELECTORS * PATHS);
}

/* Prices of more topics than half of the queue holds, without end. */
Test(catch_up, messages_arrive_though_prices_fill_the_queue)
{
    char path[16];
    readers_subscribe(reader, "chat/1", 0);
    cr_assert_eq(pubsub_subscribe(reader, "price/**"), ERROR_OK);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    for (unsigned i = 0; i < 200; i++) {
        snprintf(path, sizeof path, "price/%u", i % 20);
        cr_assert_eq(pubsub_set(writer, path, "1").code, ERROR_OK);
        cluster_forget(writer);
        if (i % 50 == 49)
            publish("chat/1", i, i);
    }
    for (unsigned i = 0; i < 20; i++) {
        cluster_tell(reader, MESH_CONNECTION_WRITABLE);
        cluster_wait_ms(1);
        cluster_tell(reader, MESH_CONNECTION_FULL);
        snprintf(path, sizeof path, "price/%u", i % 20);
        cr_assert_eq(pubsub_set(writer, path, "2").code, ERROR_OK);
        cluster_forget(writer);
        cluster_wait_ms(20);
    }
    cr_assert_str_eq(readers_heard_of(reader, "chat/1"), "(49) (99) (149) (199)");
}

static const struct mesh_permission none[] = {{"*", "update_topic"}, {"*", "modify_topic"}};

Test(catch_up, ends_when_the_permission_is_withdrawn)
{
    readers_subscribe(reader, "chat/1", 0);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    publish("chat/1", 1, QUEUE);
    cluster_nodes[0].config.permissions = none;
    cluster_nodes[0].config.permissions_count = 2;
    cluster_tell(reader, MESH_RECONFIGURED);
    cluster_wait_ms(100);
    cluster_tell(reader, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(100);
    EXPECT(reader, "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 authorization");
}

Test(catch_up, ends_with_the_subscription)
{
    readers_subscribe(reader, "chat/1", 0);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    publish("chat/1", 1, QUEUE);
    cluster_tell(reader, MESH_CONNECTION_WRITABLE);
    cluster_forget(reader);
    cr_assert_eq(pubsub_unsubscribe(reader, "chat/1"), ERROR_OK);
    cluster_forget(reader);
    publish("chat/1", 90, 91);
    EXPECT(reader, "");
}

Test(catch_up, ends_with_the_messages)
{
    readers_subscribe(reader, "chat/1", 0);
    cluster_tell(reader, MESH_CONNECTION_FULL);
    publish("chat/1", 1, QUEUE);
    cr_assert_eq(pubsub_remove(writer, "chat/1").code, ERROR_OK);
    cluster_tell(reader, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(100);
    EXPECT(reader, "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 removed");
}

/* After an absence each selector brings what its own watchers missed. */
Test(catch_up, two_selectors_bring_each_live_message_once)
{
    readers_subscribe(reader, "chat/1", 0);
    readers_subscribe(reader, "chat/**", 0);
    publish("chat/1", 1, 3);
    EXPECT(reader, "1 2 3");
    struct topic_place place = readers_place(reader);
    cluster_disconnect(reader);
    publish("chat/1", 4, 5);
    reader = cluster_open(2, NULL, NULL);
    readers_subscribe_again(reader, "chat/1", &place);
    readers_subscribe_again(reader, "chat/**", &place);
    publish("chat/1", 6, 6);
    EXPECT(reader, "(4) (5) (4) (5) 6");
}

/* Programs of earlier releases do not know `last`. */
Test(catch_up, a_reader_without_past_messages_hears_only_live_ones)
{
    publish("chat/1", 1, 3);
    cr_assert_eq(pubsub_subscribe(reader, "chat/**"), ERROR_OK);
    publish("chat/1", 4, 4);
    EXPECT(reader, "4");
}
