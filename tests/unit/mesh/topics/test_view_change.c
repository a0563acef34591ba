/* test_view_change.c - with a majority as writes.min_members, no success is reported for a lost
 * write, and a view change fails none. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/store/topic_merge.h"
#include "tests/unit/mesh/topics/writers.h"

enum { X = 0, S = 1, T = 2 }; /* S sequences `path`, and T succeeds it */

static struct span path;

static struct topics *topics_at(uint32_t node)
{
    return cluster_nodes[node].mesh->topics;
}

static void set_min_members(uint32_t node, uint32_t min_members)
{
    cluster_nodes[node].config.min_members = min_members;
    cluster_tell(clients[node], MESH_RECONFIGURED);
    cluster_wait_ms(SECOND);
}

static uint64_t append(uint32_t node, const char *piece)
{
    const struct topic_set set = {
        .path = path, .mode = TOPIC_SET_APPEND, .producer = {1, (uint8_t)piece[0]}, .seq = 1};
    return writers_send(clients[node], set, piece);
}

static unsigned code_at(uint32_t node, uint64_t correlation)
{
    return writers_result(clients[node], correlation).code;
}

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.min_members = 2;
    messages_open();
    cluster_wait_ms(SECOND);
    path = writers_path(S, T);
    cr_assert_eq(code_at(X, append(X, "a")), ERROR_OK);
}

TestSuite(view_change, .init = set_up, .fini = cluster_end);

static void force_view(void)
{
    uint64_t installed = cluster_count(S, COUNTER_views_installed);
    topics_at(X)->term = topics_at(X)->views.term_limit;
    cluster_wait_ms(SECOND);
    cr_assert_gt(cluster_count(S, COUNTER_views_installed), installed);
}

static void lose_append_and_retry(void)
{
    writers_silence(S, true);
    uint64_t lost = append(S, "b");
    cluster_stop(S);
    cluster_wait_ms(8 * SECOND);
    cr_assert_eq(code_at(T, append(T, "c")), ERROR_OK);
    cluster_go_on(S, true);
    cluster_wait_ms(SECOND);
    writers_silence(S, false);
    cluster_release();
    cluster_wait_ms(5 * SECOND);
    cr_assert_eq(code_at(S, lost), ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(code_at(S, append(S, "b")), ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(code_at(S, append(S, "c")), ERROR_OK);
    writers_expect_value(path, "ac");
}

Test(view_change, the_receipt_of_a_late_entry_stays_invalid_in_later_views)
{
    lose_append_and_retry();
    for (int i = 0; i < 3; i++) {
        force_view();
        cr_assert_eq(code_at(X, append(X, "b")), ERROR_OUTCOME_UNKNOWN);
        cr_assert_eq(code_at(X, append(X, "a")), ERROR_OK);
    }
    writers_expect_value(path, "ac");
}

Test(view_change, a_superseded_receipt_confirms_nothing_without_views_either)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        set_min_members(node, 1);
    cr_assert_eq(
        code_at(S,
                writers_send(clients[S],
                             (struct topic_set){.path = span_text(pubsub_path_of(S, ALL, 9))}, "")),
        ERROR_OK);
    path = writers_path(S, T);
    lose_append_and_retry();
}

Test(view_change, nobody_confirms_a_sequencer_whose_clock_stood_still)
{
    cluster_stop(S);
    cluster_wait_ms(8 * SECOND);
    cr_assert_eq(code_at(T, append(T, "c")), ERROR_OK);
    cluster_nodes[X].waits_to[S] = cluster_nodes[T].waits_to[S] =
        1 << CHANNEL_GOSSIP | 1 << CHANNEL_FORWARD;
    cluster_go_on(S, false);
    uint64_t lost = append(S, "b");
    cluster_nodes[X].waits_to[S] = cluster_nodes[T].waits_to[S] = 0;
    cluster_release();
    cluster_wait_ms(11 * SECOND);
    writers_expect_value(path, code_at(S, lost) == ERROR_OK ? "acb" : "ac");
}

Test(view_change, without_views_a_successor_exceeds_an_era_that_has_no_write_yet)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        set_min_members(node, 1);
    uint64_t unused = eras_of_term(topics_at(S)->term + 1);
    cr_assert_gt(unused, eras_current(topics_at(T)));
    cluster_stop(S);
    cluster_wait_ms(8 * SECOND);
    cr_assert_gt(eras_of_term(writers_result(clients[T], append(T, "c")).term), unused);
}

Test(view_change, a_write_that_waits_across_it_succeeds)
{
    writers_silence(S, true);
    uint64_t local = append(S, "b"), forwarded = append(X, "c");
    topics_at(S)->term = topics_at(S)->views.term_limit;
    uint64_t parked = append(S, "d");
    writers_silence(S, false);
    cluster_release();
    cluster_wait_ms(SECOND);
    cr_assert(code_at(S, local) == ERROR_OK && code_at(X, forwarded) == ERROR_OK);
    cr_assert_eq(code_at(S, parked), ERROR_OK);
    writers_expect_value(path, "abcd");
}

Test(view_change, a_call_that_changes_nothing_renews_the_version_and_needs_a_quorum)
{
    const struct topic_set create = {.path = path, .mode = TOPIC_SET_CREATE};
    force_view();
    struct topic_result result = writers_result(clients[S], writers_send(clients[S], create, "z"));
    cr_assert_eq(result.code, ERROR_OK);
    cr_assert_eq(result.term, eras_first_term(eras_current(topics_at(S))));
    writers_expect_value(path, "a");
    writers_silence(S, true);
    cr_assert_eq(code_at(S, writers_send(clients[S], create, "z")), WRITERS_PENDING);
}

Test(view_change, inherited_values_use_up_no_terms)
{
    pubsub_fill("many", "x", 100);
    force_view();
    uint64_t term = topics_at(S)->term;
    pubsub_fill("many", "x", 100);
    cr_assert_eq(topics_at(S)->term, term);
}

Test(view_change, a_joiner_gets_several_chunks_and_honors_earlier_receipts)
{
    static char large[100000];
    char name[16];
    memset(large, 'v', sizeof large - 1);
    for (int i = 0; i < 12; i++) {
        snprintf(name, sizeof name, "large/%d", i);
        const struct topic_set set = {.path = span_text(name), .ttl_ms = 3600 * SECOND};
        cr_assert_eq(code_at(X, writers_send(clients[X], set, large)), ERROR_OK);
    }
    for (uint32_t node = S; node <= T; node++) {
        writers_kill(node);
        writers_restart(node);
        cluster_wait_ms(SECOND);
        cr_assert_gt(cluster_count(node, COUNTER_log_snapshots_in), 0);
        cr_assert_eq(topics_hash(topics_at(node)), topics_hash(topics_at(X)));
    }
    writers_kill(X);
    cr_assert_eq(code_at(S, append(S, "a")), ERROR_OK);
    writers_expect_value(path, "a");
}

/* Retries an append that has reached no sequencer, and whose first attempt was at that time. */
static unsigned retry_since(uint64_t first_ns, const char *piece)
{
    const struct topic_set set = {.path = path,
                                  .mode = TOPIC_SET_APPEND,
                                  .producer = {1, (uint8_t)piece[0]},
                                  .seq = 1,
                                  .age_ms = 1 + (cluster_now_ns - first_ns) / MS_NS};
    return code_at(X, writers_send(clients[X], set, piece));
}

/* Returns a log that only S knows, as if it had pulled it from a node that is gone by now. */
static struct log_writer *learn_log(uint64_t writer, bool is_file)
{
    const struct log_head head = {.writer = writer, .have = 2, .is_file = is_file};
    struct log_writer *log = log_writers_learn(topics_at(S), &head);
    replica_skip_to(&log->replica, &topics_at(S)->log, head.have);
    return log;
}

/* Merges a later value of `path` as that log's entry. */
static void merge_value_from(struct log_writer *log)
{
    static uint8_t bytes[128];
    struct topic_entry entry = {.type = TOPIC_ENTRY_SET,
                                .position = 2,
                                .term = topics_at(S)->term,
                                .instance = UINT64_MAX,
                                .n = 1,
                                .path = path,
                                .value_type = VALUE_STRING,
                                .value = span_text("f")};
    struct span encoded = span_of(bytes, topic_entry_measure(&entry));
    struct writer writer;
    enum error error;
    writer_init(&writer, bytes, sizeof bytes);
    topic_entry_encode(&entry, &writer);
    cr_assert(topic_entry_next(&encoded, &entry, &error));
    cr_assert_eq(topic_merge_entry(topics_at(S), log, &entry), ERROR_OK);
}

Test(view_change, a_value_in_both_a_file_and_a_dead_log_fails_no_retry)
{
    cluster_wait_ms(10 * SECOND); /* so that the horizon of the cluster's start is far behind */
    uint64_t first_ns = cluster_now_ns;
    merge_value_from(learn_log(77, true));
    merge_value_from(learn_log(78, false));
    force_view();
    cr_assert_eq(retry_since(first_ns, "b"), ERROR_OK);
    writers_expect_value(path, "fb");
}

Test(view_change, a_value_that_only_a_file_has_fails_no_write_that_began_after_the_restart)
{
    cluster_wait_ms(10 * SECOND);
    uint64_t before_ns = cluster_now_ns;
    struct log_writer *file = learn_log(77, true);
    cluster_wait_ms(SECOND);
    uint64_t after_ns = cluster_now_ns;
    merge_value_from(file);
    force_view();
    cr_assert_eq(retry_since(before_ns, "b"), ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(retry_since(after_ns, "c"), ERROR_OK);
    writers_expect_value(path, "fc");
}

/* After a cold start, a file's log is empty at peers that got its entries from another file. */
Test(view_change, a_snapshot_completes_a_log_that_is_empty_at_its_sender)
{
    const struct log_head file = {.writer = 77, .have = 5, .is_file = true};
    replica_skip_to(&log_writers_learn(topics_at(X), &file)->replica, &topics_at(X)->log,
                    file.have);
    struct replica *replica = &log_writers_learn(topics_at(S), &file)->replica;
    replica_follow_dead(replica, &topics_at(S)->log, topics_at(X)->own.instance, file.have);
    cluster_wait_ms(SECOND);
    cr_assert_eq(replica->have, file.have);
}

Test(view_change, follows_the_setting_of_every_member)
{
    set_min_members(X, 1);
    cr_assert_eq(cluster_count(S, COUNTER_view_quorum), 0);
    cr_assert_eq(code_at(X, append(X, "b")), ERROR_OK);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        set_min_members(node, 3);
    cr_assert_eq(cluster_count(S, COUNTER_view_quorum), 3);
    writers_silence(T, true);
    uint64_t waiting = append(X, "c");
    cr_assert_eq(code_at(X, waiting), WRITERS_PENDING);
    writers_silence(T, false);
    cluster_release();
    cr_assert_eq(code_at(X, waiting), ERROR_OK);
    writers_expect_value(path, "abc");
}
