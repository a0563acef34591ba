/* test_writes.c - SETs and REMOVEs while the mesh changes: what their callers are told. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/topics/pubsub.h"

enum { ALL = 7, NOT_YET = UINT16_MAX };

static uint32_t clients[CLUSTER_NODES]; /* one at each node */

static void set_up(void)
{
    cluster_begin();
    pubsub_open();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        clients[i] = cluster_open(i, NULL, NULL);
}

TestSuite(writes, .init = set_up, .fini = cluster_end);

static void set_later(uint32_t client, const char *path, const char *value, uint64_t number)
{
    struct topic_set set = {.path = span_text(path), .type = VALUE_STRING};
    cluster_say(client, KIND_SET, number, &topic_set_schema, &set, span_text(value));
}

/* What a SET or REMOVE was answered with; NOT_YET: nothing so far. */
static unsigned code_of(uint32_t client, uint64_t number)
{
    struct topic_result result;
    const struct message *message = cluster_find(client, KIND_TOPIC, number);
    if (message == NULL)
        return NOT_YET;
    cr_assert_eq(schema_decode(&topic_result_schema, message->fields, &result), ERROR_OK);
    return result.code;
}

/* Writes the path of a topic that node `first` sequences, and node `then` after `first` is lost. */
static void path_of(uint32_t first, uint32_t then, char path[32])
{
    unsigned n = 0;
    const char *found;
    do {
        snprintf(path, 32, "%s", pubsub_path_of(first, ALL, n++));
        uint64_t hash = topic_path_hash(span_text(path)), best = 0;
        uint32_t heir = first;
        for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
            uint64_t weight =
                i == first ? 0 : topic_weight(hash, mesh_instance(cluster_nodes[i].mesh));
            heir = weight > best ? i : heir;
            best = weight > best ? weight : best;
        }
        found = heir == then ? path : NULL;
    } while (found == NULL);
}

/* The first of them begins an era, and the others were sent in the one before. */
Test(writes, that_waited_for_a_take_over_are_all_done)
{
    char path[32], value[64];
    path_of(1, 0, path);
    cluster_clog_forward(0, 2); /* node 0 waits for its answer */
    cluster_crash(1);
    while (cluster_count(0, COUNTER_deaths) == 0 || cluster_count(2, COUNTER_deaths) == 0)
        cluster_wait_ms(1);
    set_later(clients[0], path, "1", 1);
    set_later(clients[2], path, "2", 2);
    set_later(clients[0], path, "3", 3);
    cr_assert_eq(cluster_count(0, COUNTER_topic_updates_parked), 3);
    cluster_mend_forward(0, 2);
    cluster_wait_ms(2000);
    cr_assert_eq(code_of(clients[0], 1), ERROR_OK);
    cr_assert_eq(code_of(clients[2], 2), ERROR_OK);
    cr_assert_eq(code_of(clients[0], 3), ERROR_OK);
    cr_assert_eq(pubsub_fetch(clients[2], path, value), 1);
}

static void remove_later(uint32_t client, const char *path, uint64_t number)
{
    struct topic_remove remove = {.selector = span_text(path)};
    cluster_say(client, KIND_REMOVE, number, &topic_remove_schema, &remove, (struct span){0});
}

Test(writes, removals_wait_for_a_take_over_in_their_order)
{
    char path[32], value[64];
    path_of(1, 0, path);
    cr_assert_eq(pubsub_set(clients[0], path, "0").code, ERROR_OK);
    cluster_clog_forward(0, 2);
    cluster_crash(1);
    while (cluster_count(0, COUNTER_deaths) == 0 || cluster_count(2, COUNTER_deaths) == 0)
        cluster_wait_ms(1);
    remove_later(clients[0], path, 1);
    set_later(clients[0], path, "2", 2);
    remove_later(clients[2], path, 3);
    set_later(clients[2], path, "4", 4);
    cluster_mend_forward(0, 2);
    cluster_wait_ms(2000);
    cr_assert_eq(code_of(clients[0], 1), ERROR_OK);
    cr_assert_eq(code_of(clients[0], 2), ERROR_OK);
    cr_assert_eq(code_of(clients[2], 3), ERROR_OK);
    cr_assert_eq(code_of(clients[2], 4), ERROR_OK);
    cr_assert_eq(pubsub_fetch(clients[2], path, value), 1);
    cr_assert_str_eq(value, "4");
}

Test(writes, wait_while_a_link_is_down_and_keep_their_order)
{
    char path[32], value[64];
    path_of(1, 0, path);
    cluster_break_forward(0, 1);
    set_later(clients[0], path, "1", 1);
    remove_later(clients[0], path, 2);
    set_later(clients[0], path, "3", 3);
    cluster_wait_ms(500);
    cr_assert_eq(code_of(clients[0], 1), NOT_YET);
    cluster_mend_forward(0, 1);
    cluster_wait_ms(100);
    for (uint64_t number = 1; number <= 3; number++)
        cr_assert_eq(code_of(clients[0], number), ERROR_OK, "%u", (unsigned)number);
    cr_assert_eq(pubsub_fetch(clients[2], path, value), 1);
    cr_assert_str_eq(value, "3");
}

Test(writes, go_to_the_successor_of_a_node_that_was_not_reached)
{
    for (uint32_t heir = 0; heir <= 2; heir += 2) {
        char path[32], value[64];
        path_of(1, heir, path);
        cluster_break_forward(0, 1);
        set_later(clients[0], path, "1", 1);
        set_later(clients[0], path, "2", 2);
        cluster_tell(clients[1], MESH_STOP);
        cluster_wait_ms(2000);
        cr_assert_eq(code_of(clients[0], 1), ERROR_OK, "heir %u", heir);
        cr_assert_eq(code_of(clients[0], 2), ERROR_OK);
        cr_assert_eq(pubsub_fetch(clients[2], path, value), 1);
        cr_assert_str_eq(value, "2");
        cluster_end();
        set_up();
    }
}

Test(writes, that_wait_in_the_queue_of_a_lost_node_go_to_its_successor)
{
    char path[32], value[64];
    path_of(1, 2, path);
    cluster_clog_forward(0, 1);
    set_later(clients[0], path, "1", 1);
    remove_later(clients[0], path, 2);
    set_later(clients[0], path, "3", 3);
    cr_assert_eq(code_of(clients[0], 1), NOT_YET);
    cluster_tell(clients[1], MESH_STOP);
    cluster_wait_ms(2000);
    for (uint64_t number = 1; number <= 3; number++)
        cr_assert_eq(code_of(clients[0], number), ERROR_OK, "%u", (unsigned)number);
    cr_assert_eq(pubsub_fetch(clients[2], path, value), 1);
    cr_assert_str_eq(value, "3");
}

/* If only a link is broken, each SET would take a second. */
Test(writes, wait_for_a_broken_link_only_once)
{
    char path[32];
    path_of(1, 0, path);
    cluster_break_forward(0, 1);
    set_later(clients[0], path, "1", 1);
    cluster_wait_ms(900);
    cr_assert_eq(code_of(clients[0], 1), NOT_YET);
    cluster_wait_ms(200);
    cr_assert_eq(code_of(clients[0], 1), ERROR_CLUSTER_REPARTITION);
    set_later(clients[0], path, "2", 2);
    cr_assert_eq(code_of(clients[0], 2), ERROR_CLUSTER_REPARTITION);
    cluster_mend_forward(0, 1);
    set_later(clients[0], path, "3", 3);
    cluster_wait_ms(100);
    cr_assert_eq(code_of(clients[0], 3), ERROR_OK);
}

/* What one client was allowed to set stays allowed. But it stops subscribers in other languages. */
Test(writes, that_set_what_others_cannot_read_are_done_counted_and_logged)
{
    cr_assert_eq(pubsub_set(clients[0], "fine", "text").code, ERROR_OK);
    cluster_wait_ms(1);
    cr_assert_eq(cluster_count(0, COUNTER_topic_values_unreadable), 0);
    cr_assert(!cluster_heard(0, NOTICE_BAD_VALUE));
    cr_assert_eq(pubsub_set(clients[0], "odd", "\xff\xfe").code, ERROR_OK);
    cr_assert_eq(cluster_count(0, COUNTER_topic_values_unreadable), 1);
    cr_assert(cluster_heard(0, NOTICE_BAD_VALUE));
}

/* The node gives back what is still on its way. It does not matter that no topic has a value. */
Test(writes, that_are_on_their_way_when_a_node_stops_are_done)
{
    const struct topic_set sets[] = {
        {.type = VALUE_STRING}, /* the first topic of the mesh */
        {.type = VALUE_STRING, .mode = TOPIC_SET_MESSAGE},
    };
    for (size_t i = 0; i < sizeof sets / sizeof sets[0]; i++) {
        char path[32];
        struct topic_set set = sets[i];
        path_of(1, 2, path);
        set.path = span_text(path);
        cluster_hold(0, 1, CHANNEL_FORWARD);
        cluster_say(clients[0], KIND_SET, 1, &topic_set_schema, &set, span_text("1"));
        cluster_tell(clients[1], MESH_STOP);
        cluster_wait_ms(50);
        cluster_nodes[0].waits_to[1] = 0;
        cluster_release();
        cluster_wait_ms(2000);
        cr_assert_eq(code_of(clients[0], 1), ERROR_OK, "mode %u", set.mode);
        cluster_end();
        set_up();
    }
}

/* The first SET returns from node 1 only after node 0 has learned of its successor. */
Test(writes, are_not_overtaken_while_a_leaving_sequencer_returns_them)
{
    char path[32], value[64];
    path_of(1, 2, path);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    set_later(clients[0], path, "1", 1);
    cr_assert(topics_retire(cluster_nodes[1].mesh->topics));
    cluster_say(clients[1], KIND_PING, 1, NULL, NULL, (struct span){0}); /* flushes the notice */
    set_later(clients[0], path, "2", 2);
    for (uint32_t node = 0; node < CLUSTER_NODES; node += 2) {
        topics_member_lost(cluster_nodes[node].mesh->topics, mesh_instance(cluster_nodes[1].mesh),
                           true);
    }
    set_later(clients[2], "other", "v", 9); /* any input continues the parked writes */
    cluster_say(clients[0], KIND_PING, 9, NULL, NULL, (struct span){0});
    set_later(clients[0], path, "3", 3);
    cluster_wait_ms(100);
    cluster_nodes[0].waits_to[1] = 0;
    cluster_release();
    cluster_wait_ms(100);
    for (uint64_t number = 1; number <= 3; number++)
        cr_assert_eq(code_of(clients[0], number), ERROR_OK, "SET %u: %u", (unsigned)number,
                     code_of(clients[0], number));
    cr_assert_eq(pubsub_fetch(clients[2], path, value), 1);
    cr_assert_str_eq(value, "3");
}
