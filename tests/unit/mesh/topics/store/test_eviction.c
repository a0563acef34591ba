/* test_eviction.c - at memory.history the largest paths lose messages, visibly. What was trimmed
 * stays gone. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/internal.h"
#include "tests/unit/mesh/topics/readers.h"
#include "tests/unit/mesh/topics/writers.h"

enum { LIMIT = 1 << 20, LARGE_BYTES = 20000, HOUR = 3600 * SECOND };

static void begin(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.history_memory_max = LIMIT;
}

static void start_three(void)
{
    begin();
    messages_open();
    cr_assert_eq(keep_last(clients[0], "kept/**", 1000), ERROR_OK);
    publish("kept/quiet", "abc");
}

TestSuite(eviction, .init = start_three, .fini = cluster_end);

/* Publishes `count` large messages, in turn to that many paths. */
static void fill(const char *prefix, uint32_t paths, uint32_t count)
{
    static char large[LARGE_BYTES];
    char path[32];
    memset(large, 'x', sizeof large - 1);
    for (uint32_t i = 0; i < count; i++) {
        snprintf(path, sizeof path, "%s/%u", prefix, i % paths);
        cr_assert_eq(pubsub_publish(clients[i % 3], path, large).code, ERROR_OK);
        cluster_forget(clients[i % 3]);
    }
    cluster_wait_ms(2 * SECOND);
}

static uint32_t count_at(uint32_t node, const char *path)
{
    char values[64];
    struct topic_rows rows;
    const struct topic_fetch asked = {
        .selector = span_text(path), .history = true, .without_values = true};
    (void)fetch(clients[node], &asked, values);
    const struct message *message = cluster_find(clients[node], KIND_TOPICS, 0);
    cr_assert_eq(schema_decode(&topic_rows_schema, message->fields, &rows), ERROR_OK);
    return rows.total;
}

static uint64_t sum_of(enum counter counter)
{
    return cluster_count(0, counter) + cluster_count(1, counter) + cluster_count(2, counter);
}

static void expect_full(void)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        uint64_t bytes = cluster_count(i, COUNTER_history_bytes);
        cr_assert(bytes > LIMIT * 3 / 4 && bytes <= LIMIT, "node %u: %lu", i, bytes);
        cr_assert_eq(cluster_count(i, COUNTER_history_bytes_max), LIMIT);
    }
    cr_assert(cluster_heard(0, NOTICE_HISTORY_EVICTED) ||
              cluster_heard(1, NOTICE_HISTORY_EVICTED) || cluster_heard(2, NOTICE_HISTORY_EVICTED));
}

Test(eviction, an_idle_large_path_yields_to_busy_ones_and_a_small_one_loses_nothing)
{
    char path[32];
    fill("kept/idle", 1, 45);
    cr_assert_eq(sum_of(COUNTER_history_evicted), 0);
    fill("kept/busy", 4, 80);
    publish("kept/quiet", "d");
    expect_history("kept/quiet", "abcd");
    expect_full();
    uint32_t left = count_at(0, "kept/idle/0");
    cr_assert(left >= 9 && left <= 12, "%u", left);
    for (uint32_t i = 0; i < 4; i++) {
        snprintf(path, sizeof path, "kept/busy/%u", i);
        uint32_t count = count_at(0, path);
        cr_assert(count >= 9 && count == count_at(1, path) && count == count_at(2, path));
        left += count;
    }
    cr_assert_eq(sum_of(COUNTER_history_evicted), 45 + 80 - left);
    cr_assert_eq(sum_of(COUNTER_history_paths_forgotten), 0);
}

Test(eviction, the_oldest_large_paths_are_forgotten_when_one_message_each_does_not_fit)
{
    fill("kept/many", 100, 100);
    expect_history("kept/quiet", "abc");
    expect_full();
    cr_assert(count_at(1, "kept/many/0") == 0 && count_at(1, "kept/many/99") == 1);
    cr_assert_gt(cluster_count(1, COUNTER_history_paths_forgotten), 45);
}

Test(eviction, paths_without_a_rule_go_first)
{
    fill("kept/large", 1, 30);
    fill("unruled", 100, 100);
    expect_full();
    cr_assert_eq(count_at(2, "kept/large/0"), 30);
    cr_assert_eq(sum_of(COUNTER_history_evicted), 0);
}

TestSuite(eviction_alone, .init = begin, .fini = cluster_end);

Test(eviction_alone, a_node_with_a_lower_limit_trims_other_sequencers_paths_locally)
{
    cluster_nodes[0].config.history_memory_max = cluster_nodes[1].config.history_memory_max =
        16 * LIMIT;
    messages_open();
    cr_assert_eq(keep_last(clients[0], "**", 1000), ERROR_OK);
    publish("quiet", "abc");
    fill("busy", 10, 120);
    expect_history("quiet", "abc");
    cr_assert_leq(cluster_count(2, COUNTER_history_bytes), LIMIT + LIMIT / 4);
    cr_assert_eq(cluster_count(2, COUNTER_history_paths_forgotten), 0);
}

/* ---- trimmed messages stay gone ---- */

static void start_one(void)
{
    cluster_begin();
    cluster_nodes[0].config.persists_topics = true;
    cluster_start(0);
    clients[0] = cluster_open(0, NULL, NULL);
}

TestSuite(trimmed, .init = start_one, .fini = cluster_end);

/* The file as the daemon appends to it: trimmed messages stay in it. */
static uint8_t appended[4096];
static size_t appended_bytes;

static void append_changes(void)
{
    static uint8_t block[MESH_PERSIST_BYTES_MAX];
    size_t bytes = mesh_persist_changes(cluster_nodes[0].mesh, block);
    size_t head = bytes == 0 ? 0 : 16;
    appended_bytes = appended_bytes == 0 ? head : appended_bytes;
    cr_assert_leq(appended_bytes + bytes, sizeof appended);
    memcpy(appended, block, head);
    memcpy(appended + appended_bytes, block + head, bytes - head);
    appended_bytes += bytes - head;
}

static void publish_and_save(const char *letters)
{
    for (; *letters != '\0'; letters++) {
        publish_at(0, "chat", (char[]){*letters, '\0'});
        append_changes();
    }
}

static void restart_after(uint64_t ms)
{
    append_changes();
    cluster_crash(0);
    cluster_wall_ms += ms;
    writers_restart_with(0, span_of(appended, appended_bytes));
}

Test(trimmed, a_first_rule_covers_only_the_last_five_seconds)
{
    publish_and_save("ab");
    cluster_wait_ms(17 * SECOND);
    publish_at(0, "overtaken", "x");
    cr_assert_eq(keep_last(clients[0], "**", 100), ERROR_OK);
    publish_and_save("c");
    expect_history("chat", "c");
    restart_after(0);
    expect_history("chat", "c");
    expect_history("overtaken", "x");
    cr_assert_eq(pubsub_publish(clients[0], "chat", "d").number, 4);
}

Test(trimmed, a_widened_or_restored_rule_brings_nothing_back)
{
    cr_assert_eq(keep_last(clients[0], "**", 2), ERROR_OK);
    publish_and_save("abcd");
    cr_assert_eq(keep_last(clients[0], "**", 100), ERROR_OK);
    restart_after(0);
    expect_history("chat", "cd");
    cr_assert_eq(keep_last(clients[0], "**", 0), ERROR_OK);
    cluster_wait_ms(6 * SECOND);
    cr_assert_eq(keep_last(clients[0], "**", 100), ERROR_OK);
    restart_after(0);
    expect_history("chat", "");
}

Test(trimmed, messages_that_aged_during_the_downtime_are_gone_when_the_node_is_ready)
{
    const struct topic_rule rule = {.selector = span_text("**"), .age_ms = 60 * SECOND};
    cr_assert_eq(keep(clients[0], &rule), ERROR_OK);
    publish_and_save("ab");
    cluster_wait_ms(30 * SECOND);
    publish_and_save("c");
    restart_after(40 * SECOND);
    expect_history("chat", "c");
}

Test(trimmed, a_forgotten_removal_makes_older_files_stale)
{
    publish_at(0, "chat", "a");
    cr_assert_eq(pubsub_remove(clients[0], "chat").count, 1);
    const struct topics *topics = cluster_nodes[0].mesh->topics;
    uint64_t term = topics->term;
    cluster_disconnect(clients[0]);
    for (int hour = 0; hour < 25; hour++)
        cluster_wait_ms(HOUR);
    cr_assert(topics->histories.count == 0 && topics->persist.forgotten == term);
}
