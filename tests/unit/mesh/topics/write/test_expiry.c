/* test_expiry.c - a value is removed once, within a second after its TTL, and never before. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/index/expiry_index.h"
#include "tests/unit/mesh/topics/readers.h"
#include "tests/unit/mesh/topics/writers.h"

#define EXPECT(client, text)                                                                       \
    cr_assert_str_eq(readers_heard(client), text, "%s", readers_heard(client))

enum { X = 0, S = 1, T = 2 }; /* S sequences `path`, and T succeeds it */
enum { HOUR = 3600 * SECOND };

static struct span path;

static void set_up(void)
{
    cluster_begin();
    messages_open();
    path = writers_path(S, T);
}

TestSuite(expiry, .init = set_up, .fini = cluster_end);

static enum error write_at(uint32_t node, enum topic_set_mode mode, const char *value,
                           uint64_t ttl_ms)
{
    const struct topic_set set = {
        .path = path, .type = VALUE_STRING, .mode = (uint8_t)mode, .ttl_ms = ttl_ms};
    return (enum error)pubsub_set_as(clients[node], &set, value).code;
}

static void set_value(const char *value, uint64_t ttl_ms)
{
    cr_assert_eq(write_at(X, TOPIC_SET_ANY, value, ttl_ms), ERROR_OK);
}

static struct topic_row row_at(uint32_t node)
{
    char values[64];
    return fetch(clients[node], &(struct topic_fetch){.selector = path}, values);
}

/* Requires that every running node has the value for that long, and not 100 ms longer. */
static void expect_expiry_in(uint64_t ms)
{
    cluster_wait_ms(ms - 100);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert(cluster_nodes[i].mesh == NULL || row_at(i).term != 0, "early at node %u", i);
    cluster_wait_ms(200);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert(cluster_nodes[i].mesh == NULL || row_at(i).term == 0, "late at node %u", i);
}

static uint32_t open_reader(uint32_t node)
{
    uint32_t reader = cluster_open(node, NULL, NULL);
    cr_assert_eq(pubsub_subscribe(reader, (const char *)path.data), ERROR_OK);
    return reader;
}

static uint64_t ms_since(uint64_t ns)
{
    return (cluster_now_ns - ns) / MS_NS;
}

Test(expiry, the_sequencer_removes_a_value_once)
{
    uint32_t reader = open_reader(T);
    set_value("v", 3 * SECOND);
    cluster_wait_ms(SECOND);
    cr_assert(row_at(T).ttl_ms > 1900 && row_at(T).ttl_ms <= 2010);
    expect_expiry_in(2 * SECOND);
    cluster_wait_ms(5 * SECOND);
    EXPECT(reader, "v removed");
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert_eq(cluster_count(i, COUNTER_topics_expired), i == S);
}

Test(expiry, a_set_replaces_the_ttl)
{
    set_value("1", SECOND);
    cluster_wait_ms(SECOND - 20);
    set_value("2", 2 * SECOND);
    expect_expiry_in(2 * SECOND);
    set_value("3", HOUR);
    set_value("4", SECOND);
    expect_expiry_in(SECOND);
    set_value("5", SECOND);
    set_value("6", 0);
    cr_assert_eq(write_at(X, TOPIC_SET_CREATE, "7", SECOND), ERROR_OK);
    cluster_wait_ms(3 * SECOND);
    writers_expect_value(path, "6");
    cr_assert_eq(row_at(X).ttl_ms, 0);
}

Test(expiry, an_append_keeps_the_deadline_also_at_a_successor)
{
    uint64_t began_ns = cluster_now_ns;
    cr_assert_eq(write_at(X, TOPIC_SET_APPEND, "a", 20 * SECOND), ERROR_OK);
    cr_assert_eq(write_at(X, TOPIC_SET_APPEND, "b", HOUR), ERROR_OK);
    writers_kill(S);
    cr_assert_eq(write_at(X, TOPIC_SET_APPEND, "c", 0), ERROR_OK);
    writers_kill(T);
    writers_expect_value(path, "abc");
    expect_expiry_in(20 * SECOND - ms_since(began_ns));
}

Test(expiry, invalid_ttls_are_refused)
{
    cr_assert_eq(write_at(X, TOPIC_SET_MESSAGE, "m", 1), ERROR_INVALID_ARGUMENT);
    cr_assert_eq(write_at(X, TOPIC_SET_ANY, "v", TOPIC_TTL_MS_MAX + 1), ERROR_INVALID_ARGUMENT);
    set_value("v", TOPIC_TTL_MS_MAX);
    cr_assert_gt(row_at(X).ttl_ms, TOPIC_TTL_MS_MAX - SECOND);
}

Test(expiry, a_successor_removes_what_expired_during_the_failover)
{
    uint32_t reader = open_reader(X);
    set_value("v", 50);
    writers_kill(S);
    cluster_wait_ms(SECOND);
    EXPECT(reader, "v removed");
    cr_assert_eq(cluster_count(T, COUNTER_topics_expired), 1);
}

Test(expiry, a_joiner_gets_the_time_left_whatever_its_wall_clock)
{
    uint64_t began_ns = cluster_now_ns;
    set_value("v", 40 * SECOND);
    struct span file = writers_save(T);
    writers_kill(T);
    cluster_wall_ms += HOUR;
    writers_restart_with(T, file);
    writers_kill(S);
    writers_kill(X);
    expect_expiry_in(40 * SECOND - ms_since(began_ns));
}

/* Sets more values than a slice removes. */
static void set_many(uint64_t ttl_ms)
{
    char name[16];
    for (uint32_t i = 0; i < 600; i++) {
        snprintf(name, sizeof name, "old/%u", i);
        const struct topic_set set = {
            .path = span_text(name), .type = VALUE_STRING, .ttl_ms = ttl_ms};
        if (i % 250 == 0)
            clients[X] = cluster_open(X, NULL, NULL); /* with new credit */
        cr_assert_eq(pubsub_set_as(clients[X], &set, "v").code, ERROR_OK);
        cluster_forget(clients[X]);
    }
}

Test(expiry, a_mass_expiry_waits_for_a_peer)
{
    char value[64];
    set_many(HOUR);
    struct topics *topics = cluster_nodes[S].mesh->topics;
    for (struct topic *at = NULL; (at = topic_tree_next(&topics->tree, at)) != NULL;) {
        expiry_index_remove(topics, at);
        expiry_index_add(topics, at, 1);
    }
    writers_silence(S, true);
    cluster_wait_ms(500);
    cr_assert_eq(cluster_count(S, COUNTER_topics_expired) / 10, 256 / CLUSTER_NODES / 10);
    writers_silence(S, false);
    cluster_release();
    cluster_wait_ms(SECOND);
    uint64_t expired = cluster_count(S, COUNTER_topics_expired);
    cr_assert(expired > 150 && pubsub_fetch(clients[T], "old/**", value) == 600 - expired);
}

Test(expiry, downtime_counts_and_nothing_overdue_is_served)
{
    char value[64];
    set_many(HOUR);
    set_value("v", HOUR + 10 * SECOND);
    uint64_t began_ns = cluster_now_ns;
    struct span file = writers_save(X);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_crash(i);
    cluster_wall_ms += HOUR;
    struct cluster_node *node = &cluster_nodes[X];
    node->config.persists_topics = true;
    node->config.random_seed[1]++;
    node->notices_count = 0;
    node->mesh = mesh_new(&node->config);
    const struct mesh_input clocks = {.now_ns = cluster_now_ns,
                                      .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS};
    cr_assert(mesh_restore(node->mesh, &clocks, file));
    while (!cluster_heard(X, NOTICE_READY)) {
        cr_assert_lt(ms_since(began_ns), SECOND);
        cluster_wait_ms(1);
    }
    clients[X] = cluster_open(X, NULL, NULL);
    cr_assert_eq(pubsub_fetch(clients[X], "old/**", value), 0);
    expect_expiry_in(10 * SECOND - ms_since(began_ns));
}

Test(expiry, a_stalled_sequencer_does_not_remove_what_its_successor_refreshed)
{
    uint32_t reader = open_reader(S);
    set_value("1", 12 * SECOND);
    cluster_stop(S);
    cluster_wait_ms(10 * SECOND);
    set_value("2", HOUR);
    cluster_wait_ms(5 * SECOND);
    cluster_go_on(S, true);
    cluster_wait_ms(15 * SECOND);
    clients[S] = cluster_open(S, NULL, NULL);
    writers_expect_value(path, "2");
    cr_assert_null(strstr(readers_heard(reader), "removed"));
}

Test(expiry, one_refresh_behind_a_partition_reaches_those_who_saw_the_removal)
{
    uint32_t reader = open_reader(X);
    set_value("1", 15 * SECOND);
    cluster_cut_off(S);
    cluster_wait_ms(12 * SECOND);
    cr_assert_eq(write_at(S, TOPIC_SET_ANY, "2", HOUR), ERROR_OK);
    cluster_wait_ms(5 * SECOND);
    cluster_heal(S);
    cluster_wait_ms(30 * SECOND);
    writers_expect_value(path, "2");
    EXPECT(reader, "1 removed 2");
}

Test(expiry, a_minority_with_min_members_removes_nothing)
{
    cluster_nodes[S].config.min_members = 2;
    cluster_tell(clients[S], MESH_RECONFIGURED);
    set_value("1", 25 * SECOND);
    cluster_cut_off(S);
    cluster_wait_ms(20 * SECOND);
    set_value("2", HOUR);
    cluster_wait_ms(10 * SECOND);
    cluster_heal(S);
    cluster_wait_ms(30 * SECOND);
    writers_expect_value(path, "2");
    cr_assert_lt(row_at(S).ttl_ms, HOUR - 39 * SECOND, "the partition does not extend the TTL");
}

Test(expiry, values_expire_in_the_order_of_their_deadlines)
{
    char name[16], value[64];
    for (uint32_t i = 0; i < 200; i++) {
        uint32_t rank = i * 37 % 100; /* each topic is set twice */
        snprintf(name, sizeof name, "t/%u", rank);
        const struct topic_set set = {.path = span_text(name),
                                      .type = VALUE_STRING,
                                      .ttl_ms = i < 100 ? HOUR - i : (1 + rank / 10) * 3 * SECOND};
        cr_assert_eq(pubsub_set_as(clients[i % 3], &set, "v").code, ERROR_OK);
        cluster_forget(clients[i % 3]);
    }
    cluster_wait_ms(1500);
    for (uint32_t left = 100; left > 0; left -= 10) {
        cr_assert_eq(pubsub_fetch(clients[T], "t/**", value), left);
        cluster_wait_ms(3 * SECOND);
    }
    cr_assert_eq(pubsub_fetch(clients[T], "t/**", value), 0);
}
