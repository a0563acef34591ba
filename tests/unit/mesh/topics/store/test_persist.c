/* test_persist.c - topics go to the disk and come back at the next start: what changed, all of it,
 * and nothing that was removed long ago. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "mesh/loop/core.h"
#include "mesh/topics/topics.h"
#include "tests/unit/mesh/topics/messages.h"

static uint8_t room[MESH_PERSIST_BYTES_MAX];

static void keep_topics(void)
{
    cluster_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.persists_topics = true;
}

TestSuite(persist, .init = keep_topics, .fini = cluster_end);

/* Starts a node whose file has this block. */
static void start_with(uint32_t node, struct span block)
{
    struct cluster_node *n = &cluster_nodes[node];
    const struct mesh_input clocks = {.now_ns = cluster_now_ns};
    n->mesh = mesh_new(&n->config);
    cr_assert_not_null(n->mesh);
    cr_assert(mesh_restore(n->mesh, &clocks, block));
    cluster_wait_ms(5000);
}

static size_t save_all(uint32_t node)
{
    uint32_t place = 0;
    size_t bytes = mesh_persist_all(cluster_nodes[node].mesh, room, &place);
    static uint8_t more[MESH_PERSIST_BYTES_MAX];
    cr_assert_eq(mesh_persist_all(cluster_nodes[node].mesh, more, &place), 0, "it fits into one");
    return bytes;
}

Test(persist, changes_are_given_once)
{
    char value[64];
    cluster_start(0);
    uint32_t client = cluster_open(0, NULL, NULL);
    (void)mesh_persist_changes(cluster_nodes[0].mesh, room); /* the age */
    pubsub_set(client, "a", "1");
    size_t first = mesh_persist_changes(cluster_nodes[0].mesh, room);
    cr_assert_gt(first, 0);
    cr_assert_eq(mesh_persist_changes(cluster_nodes[0].mesh, room), 0);
    pubsub_set(client, "b", "2");
    size_t second = mesh_persist_changes(cluster_nodes[0].mesh, room);
    cr_assert_eq(second, first, "one topic, too");
    start_with(1, span_of(room, second));
    uint32_t other = cluster_open(1, NULL, NULL);
    cr_assert_eq(pubsub_fetch(other, "b", value), 1);
    cr_assert_str_eq(value, "2");
}

Test(persist, a_block_brings_back_topics_messages_and_rules)
{
    char value[64];
    struct topic_rule rule = {.selector = span_text("chat/**"), .last = 5};
    cluster_start(0);
    uint32_t client = cluster_open(0, NULL, NULL);
    cluster_say(client, KIND_KEEP, 77, &topic_rule_schema, &rule, (struct span){0});
    pubsub_set(client, "a", "1");
    cr_assert_eq(pubsub_publish(client, "chat/7", "one").number, 1);
    cr_assert_eq(pubsub_publish(client, "chat/7", "two").number, 2);
    size_t bytes = save_all(0);
    cluster_end();
    cluster_begin();
    cluster_nodes[0].config.persists_topics = true;
    start_with(0, span_of(room, bytes));
    client = cluster_open(0, NULL, NULL);
    cr_assert_eq(pubsub_fetch(client, "a", value), 1);
    cr_assert_str_eq(value, "1");
    cr_assert_eq(pubsub_publish(client, "chat/7", "three").number, 3, "numbers go on");
    cr_assert_eq(mesh_persist_changes(cluster_nodes[0].mesh, room) > 0, true);
}

Test(persist, a_malformed_block_changes_nothing)
{
    const struct mesh_input clocks = {.now_ns = cluster_now_ns};
    cluster_start(0);
    uint32_t client = cluster_open(0, NULL, NULL);
    (void)mesh_persist_changes(cluster_nodes[0].mesh, room); /* the age */
    pubsub_set(client, "a", "1");
    size_t bytes = mesh_persist_changes(cluster_nodes[0].mesh, room);
    struct mesh *other = mesh_new(&cluster_nodes[1].config);
    for (size_t cut = 1; cut < bytes; cut++)
        cr_assert(bytes - cut == 16 || !mesh_restore(other, &clocks, span_of(room, bytes - cut)));
    mesh_check(other);
    mesh_destroy(&other);
}

/* Otherwise the peer would begin the same age again after a restart, and a late file could override
 * what was written since. */
Test(persist, an_age_without_writes_reaches_the_files_of_peers)
{
    const uint64_t age = UINT64_C(1) << 40;
    uint8_t head[16] = {0};
    struct writer writer;
    struct reader reader;
    writer_init(&writer, head, sizeof head);
    writer_u64(&writer, 3 * age);
    cluster_nodes[1].is_cut_off = true;
    cluster_start(0);
    start_with(1, span_of(head, sizeof head));
    cluster_wait_ms(30000);
    cr_assert(cluster_heard(1, NOTICE_READY));
    cluster_heal(1);
    cluster_wait_ms(60000);
    reader_init(&reader, span_of(room, save_all(0)));
    cr_assert_eq(reader_u64(&reader) / age, 4);
}

/* The joiner's peers of that time may hold higher terms of the same age, and come later. */
Test(persist, an_age_that_was_begun_twice_is_followed_by_a_new_one)
{
    struct reader reader;
    cluster_start(0);
    size_t bytes = save_all(0);
    cluster_end();
    keep_topics();
    cluster_nodes[0].config.random_seed[0] = 99; /* another instance */
    cluster_start(0);
    pubsub_set(cluster_open(0, NULL, NULL), "a", "1");
    start_with(1, span_of(room, bytes));
    reader_init(&reader, span_of(room, save_all(0)));
    cr_assert_eq(reader_u64(&reader) >> 40, 2);
}

Test(persist, a_file_that_is_older_than_forgotten_removals_is_not_used)
{
    char value[64];
    cluster_start(0);
    uint32_t client = cluster_open(0, NULL, NULL);
    pubsub_set(client, "gone", "1");
    pubsub_set(client, "stays", "1");
    size_t bytes = save_all(0);
    cr_assert_eq(pubsub_remove(client, "gone").count, 1);
    cluster_disconnect(client);
    for (int hour = 0; hour < 25; hour++)
        cluster_wait_ms(3600 * 1000);
    start_with(1, span_of(room, bytes));
    cr_assert(cluster_heard(1, NOTICE_TOPICS_OUTDATED));
    cr_assert(cluster_heard(1, NOTICE_READY));
    client = cluster_open(1, NULL, NULL);
    cr_assert_eq(pubsub_fetch(client, "gone", value), 0);
    cr_assert_eq(pubsub_fetch(client, "stays", value), 1);
    client = cluster_open(0, NULL, NULL);
    cr_assert_eq(pubsub_fetch(client, "gone", value), 0, "it is not brought back elsewhere");
}

/* Node 1 has the first version in its file, and lets it expire before it reaches node 0. The next
 * write has the same version as that removal. */
static void expire_behind_cut(struct topic_set first, struct topic_set next, const char *expected)
{
    char value[64];
    first.path = next.path = span_text("status");
    first.type = next.type = VALUE_STRING;
    cluster_start(0);
    uint32_t client = cluster_open(0, NULL, NULL);
    cr_assert_eq(pubsub_set_as(client, &first, "old").code, ERROR_OK);
    size_t bytes = save_all(0);
    cr_assert_eq(pubsub_set_as(client, &next, "new").code, ERROR_OK);
    struct cluster_node *late = &cluster_nodes[1];
    const struct mesh_input clocks = {.now_ns = cluster_now_ns, .wall_ms = UINT64_MAX / 2};
    late->is_cut_off = true;
    late->mesh = mesh_new(&late->config);
    cr_assert(mesh_restore(late->mesh, &clocks, span_of(room, bytes)));
    cluster_wait_ms(5000);
    cr_assert_eq(cluster_count(1, COUNTER_topics_expired), 1);
    cluster_heal(1);
    cluster_wait_ms(10000);
    for (uint32_t node = 0; node < 2; node++) {
        cr_assert_eq(pubsub_fetch(cluster_open(node, NULL, NULL), "status", value), 1);
        cr_assert_str_eq(value, expected);
    }
}

Test(persist, the_expiry_of_an_old_version_spares_the_next_one)
{
    expire_behind_cut((struct topic_set){.ttl_ms = 60000}, (struct topic_set){0}, "new");
}

Test(persist, the_expiry_of_an_old_version_spares_an_appended_one)
{
    expire_behind_cut((struct topic_set){.ttl_ms = 60000},
                      (struct topic_set){.mode = TOPIC_SET_APPEND}, "oldnew");
}

static void remove_and_forget(const char *path)
{
    uint32_t client = cluster_open(0, NULL, NULL);
    pubsub_set(client, path, "1");
    cr_assert_eq(pubsub_remove(client, path).count, 1);
    cluster_disconnect(client);
    for (int hour = 0; hour < 25; hour++)
        cluster_wait_ms(3600 * 1000);
}

/* Returns a file with the topic `stays`. Node 0 never had it, and has forgotten a later term. */
static struct span start_unrelated(uint64_t age)
{
    uint8_t head[16] = {0};
    struct writer writer;
    cluster_start(0);
    pubsub_set(cluster_open(0, NULL, NULL), "stays", "1");
    size_t bytes = save_all(0);
    cluster_end();
    keep_topics();
    cluster_nodes[0].config.random_seed[0] = 99; /* another instance */
    writer_init(&writer, head, sizeof head);
    writer_u64(&writer, age << 40);
    start_with(0, span_of(head, sizeof head));
    remove_and_forget("gone");
    return span_of(room, bytes);
}

static uint32_t count_at_node_0(const char *path)
{
    char value[64];
    cluster_wait_ms(10000);
    return pubsub_fetch(cluster_open(0, NULL, NULL), path, value);
}

static void serve_alone_and_join(struct span file)
{
    cluster_nodes[1].is_cut_off = true;
    start_with(1, file);
    cr_assert(cluster_heard(1, NOTICE_READY));
    cluster_heal(1);
}

Test(persist, an_unrelated_node_does_not_outdate_a_joiners_file)
{
    start_with(1, start_unrelated(0));
    cr_assert_eq(count_at_node_0("stays"), 1);
}

Test(persist, an_unrelated_node_does_not_outdate_a_serving_nodes_file)
{
    serve_alone_and_join(start_unrelated(0));
    cr_assert_eq(count_at_node_0("stays"), 1);
}

Test(persist, a_restarted_unrelated_node_does_not_outdate_a_returning_cluster)
{
    struct span file = start_unrelated(1);
    cluster_nodes[2].mesh = mesh_new(&cluster_nodes[2].config);
    cr_assert(
        mesh_restore(cluster_nodes[2].mesh, &(struct mesh_input){.now_ns = cluster_now_ns}, file));
    start_with(1, file);
    cr_assert_eq(count_at_node_0("stays"), 1);
}

Test(persist, a_serving_node_recognizes_its_cluster_by_the_age_alone)
{
    cluster_start(0);
    pubsub_set(cluster_open(0, NULL, NULL), "gone", "1");
    size_t bytes = save_all(0);
    remove_and_forget("gone");
    serve_alone_and_join(span_of(room, bytes));
    cr_assert_eq(count_at_node_0("gone"), 0);
}

/* ---- rules of the shared configuration, which has a file of its own ---- */

static void configure_rule(uint32_t node, uint32_t count)
{
    const struct topic_rule rule = {.selector = span_text("chat/**"), .last = 5};
    topics_configure_retention(cluster_nodes[node].mesh->topics, &rule, count);
    cluster_wait_ms(10000);
}

/* Returns the file of a stopped node, which has messages with and without a rule. */
static struct span stop_with_messages(void)
{
    cluster_start(0);
    clients[0] = cluster_open(0, NULL, NULL);
    configure_rule(0, 1);
    publish_at(0, "chat/7", "abc");
    publish_at(0, "chat/8", "d");
    publish_at(0, "other", "xyz");
    size_t bytes = save_all(0);
    cluster_end();
    keep_topics();
    return span_of(room, bytes);
}

Test(persist, histories_outlast_a_start_without_their_rule)
{
    start_with(0, stop_with_messages());
    clients[0] = cluster_open(0, NULL, NULL);
    cluster_wait_ms(60000);
    expect_history("chat/7", "");
    size_t bytes = save_all(0);
    cluster_end();
    keep_topics();
    start_with(0, span_of(room, bytes));
    clients[0] = cluster_open(0, NULL, NULL);
    cluster_wait_ms(60000);
    configure_rule(0, 1);
    expect_history("chat/7", "abc");
    expect_history("chat/8", "d");
    cr_assert_eq(keep_last(clients[0], "other", 5), ERROR_OK);
    expect_history("other", "");

    configure_rule(0, 0);
    configure_rule(0, 1);
    expect_history("chat/7", "");
}

Test(persist, a_strict_node_that_has_only_messages_serves_alone)
{
    struct span file = stop_with_messages();
    cluster_nodes[0].config.expect = 3;
    cluster_nodes[0].config.expects_strictly = true;
    cluster_nodes[0].config.topics_wait_ms = 1000;
    start_with(0, file);
    cr_assert(cluster_heard(0, NOTICE_READY));
}
