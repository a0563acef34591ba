/* test_dedup.c - retries of identified writes are executed once and in order, at any node. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/receipts.h"
#include "mesh/topics/store/topic_quota.h"
#include "mesh/topics/write/dedup.h"
#include "tests/unit/mesh/topics/writers.h"
#include "tests/unit/mesh/visitors.h"

enum { X = 0, S = 1, T = 2 }; /* S sequences `path`, and T succeeds it */

static struct span path;
static uint64_t began_ns; /* of all first attempts */

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.auth_chain = "users,anonymous";
    messages_open();
    cr_assert_eq(keep_last(clients[X], "**", 1000), ERROR_OK);
    path = writers_path(S, T);
    began_ns = cluster_now_ns;
}

TestSuite(dedup, .init = set_up, .fini = cluster_end);

/* Returns one of a pipeline of writes, none of which has been answered. */
static struct topic_set attempt(enum topic_set_mode mode, uint64_t seq)
{
    return (struct topic_set){.path = path,
                              .mode = (uint8_t)mode,
                              .producer = {.instance = 7, .serial = 9},
                              .seq = seq,
                              .after = seq - 1,
                              .settled = 1};
}

static struct topic_set retry(struct topic_set set)
{
    set.age_ms = 1 + (cluster_now_ns - began_ns) / MS_NS;
    return set;
}

static struct topic_result write_as(uint32_t client, struct topic_set set, const char *value)
{
    set.type = VALUE_STRING;
    cluster_forget(client);
    return pubsub_set_as(client, &set, value);
}

static struct topic_result write_at(uint32_t node, struct topic_set set, const char *value)
{
    return write_as(clients[node], set, value);
}

static void expect_same(struct topic_result result, struct topic_result original)
{
    cr_assert_eq(result.code, original.code);
    cr_assert(result.term == original.term && result.instance == original.instance);
    cr_assert(result.n == original.n && result.number == original.number);
}

static void expect_messages(const char *values)
{
    expect_history((const char *)path.data, values);
}

static struct topics *topics_of(uint32_t node)
{
    return cluster_nodes[node].mesh->topics;
}

Test(dedup, a_retry_at_another_node_gets_the_original_result)
{
    struct topic_set set = attempt(TOPIC_SET_MESSAGE, 1);
    struct topic_result first = write_at(S, set, "m");
    cr_assert(first.code == ERROR_OK && first.number == 1);
    expect_same(write_at(X, retry(set), "m"), first);
    expect_same(write_at(T, set, "m"), first); /* a delayed first attempt */
    cr_assert_eq(cluster_count(S, COUNTER_writes_deduplicated), 2);
    writers_kill(S);
    expect_same(write_at(X, retry(set), "m"), first);
    expect_messages("m");
}

Test(dedup, a_duplicate_of_an_unconfirmed_write_waits_too)
{
    struct topic_set set = attempt(TOPIC_SET_MESSAGE, 1);
    writers_silence(S, true);
    (void)writers_send(clients[S], set, "m");
    cr_assert_eq(write_at(S, retry(set), "m").code, WRITERS_PENDING);
    cluster_wait_ms(SECOND);
    writers_kill(S);
    cr_assert_eq(write_at(X, retry(set), "m").code, ERROR_OK);
    expect_messages("m");
}

Test(dedup, a_pipeline_that_was_partly_replicated_succeeds_once_and_in_order)
{
    enum { WRITES = 100, REPLICATED = 40 };
    cluster_clients[clients[S]].discards = true;
    for (uint64_t seq = 1; seq <= WRITES; seq++) {
        writers_silence(S, seq > REPLICATED);
        (void)writers_send(clients[S], attempt(TOPIC_SET_MESSAGE, seq), "");
    }
    writers_kill(S);
    for (uint64_t seq = 1; seq <= WRITES; seq++) {
        struct topic_result result = write_at(X, retry(attempt(TOPIC_SET_MESSAGE, seq)), "");
        cr_assert_eq(result.code, ERROR_OK);
        cr_assert_eq(result.number, seq);
    }
    cr_assert_eq(cluster_count(T, COUNTER_writes_deduplicated), REPLICATED);
}

Test(dedup, a_successor_gets_receipts_with_a_snapshot)
{
    const char *const pieces[] = {"a", "b", "c"};
    cluster_hold(S, T, CHANNEL_FORWARD);
    for (uint64_t seq = 1; seq <= 3; seq++)
        cr_assert_eq(write_at(X, attempt(TOPIC_SET_APPEND, seq), pieces[seq - 1]).code, ERROR_OK);
    uint64_t snapshots = cluster_count(T, COUNTER_log_snapshots_in);
    writers_kill(S);
    cr_assert_gt(cluster_count(T, COUNTER_log_snapshots_in), snapshots);
    for (uint64_t seq = 1; seq <= 3; seq++)
        cr_assert_eq(write_at(X, retry(attempt(TOPIC_SET_APPEND, seq)), pieces[seq - 1]).n, seq);
    writers_expect_value(path, "abc");
}

Test(dedup, a_conditional_set_that_was_overwritten_keeps_its_result)
{
    struct topic_set set = attempt(TOPIC_SET_ANY, 1);
    set.constraint = TOPIC_CONSTRAINT_NO_TOPIC;
    struct topic_result first = write_at(X, set, "mine");
    cr_assert_eq(first.code, ERROR_OK);
    cr_assert_eq(write_at(T, (struct topic_set){.path = path}, "newer").code, ERROR_OK);
    writers_kill(S);
    expect_same(write_at(X, retry(set), "mine"), first);
    writers_expect_value(path, "newer");
}

Test(dedup, a_write_does_not_overtake_its_predecessor)
{
    cr_assert_eq(write_at(X, attempt(TOPIC_SET_APPEND, 1), "1").code, ERROR_OK);
    cr_assert_eq(write_at(X, attempt(TOPIC_SET_APPEND, 3), "3").code, ERROR_CLUSTER_REPARTITION);
    cr_assert_eq(write_at(X, retry(attempt(TOPIC_SET_APPEND, 2)), "2").code, ERROR_OK);
    cr_assert_eq(write_at(X, retry(attempt(TOPIC_SET_APPEND, 3)), "3").code, ERROR_OK);
    writers_expect_value(path, "123");
}

Test(dedup, a_refusal_is_final)
{
    struct topic_set update = attempt(TOPIC_SET_UPDATE, 1);
    cr_assert_eq(write_at(X, retry(update), "1").code, ERROR_NO_SUCH_TOPIC);
    cr_assert_eq(write_at(X, attempt(TOPIC_SET_ANY, 2), "2").code, ERROR_OK);
    cr_assert_eq(write_at(X, update, "1").code, ERROR_NO_SUCH_TOPIC, "the delayed first attempt");
    writers_kill(S);
    cr_assert_eq(write_at(X, retry(update), "1").code, ERROR_OUTCOME_UNKNOWN);
    writers_expect_value(path, "2");
}

Test(dedup, receipts_outlive_a_restart_of_every_node_in_turn)
{
    enum { WRITES = 3000 }; /* several chunks */
    struct topic_result last;
    for (uint64_t seq = 1; seq <= WRITES; seq++) {
        if (seq % 200 == 0) { /* the test client has little credit */
            cluster_disconnect(clients[X]);
            clients[X] = cluster_open(X, NULL, NULL);
        }
        last = write_at(X, attempt(TOPIC_SET_ANY, seq), "v");
        cr_assert_eq(last.code, ERROR_OK);
    }
    cr_assert_eq(write_at(X, (struct topic_set){.path = path}, "newer").code, ERROR_OK);
    for (uint32_t node = S; node < S + CLUSTER_NODES; node++) {
        cluster_crash(node % CLUSTER_NODES);
        cluster_wait_ms(node == S ? 100 : SECOND);
        writers_restart(node % CLUSTER_NODES);
        cluster_wait_ms(SECOND);
        cr_assert_eq(topics_of(node % CLUSTER_NODES)->receipts.numbered.count, WRITES);
        expect_same(write_at(T, retry(attempt(TOPIC_SET_ANY, WRITES)), "v"), last);
    }
    writers_expect_value(path, "newer");
    cr_assert_eq(write_at(T, retry(attempt(TOPIC_SET_ANY, WRITES + 1)), "v").code, ERROR_OK,
                 "the horizon was passed on too");
}

Test(dedup, a_retry_from_before_the_horizon_is_not_executed)
{
    struct topic_set set = attempt(TOPIC_SET_MESSAGE, 1);
    set.age_ms = 60000; /* before the cluster started */
    cr_assert_eq(write_at(X, set, "m").code, ERROR_OUTCOME_UNKNOWN);
    set.age_ms = UINT64_MAX;
    cr_assert_eq(write_at(S, set, "m").code, ERROR_OUTCOME_UNKNOWN);
    expect_messages("");
}

Test(dedup, receipts_expire)
{
    struct topic_set set = attempt(TOPIC_SET_MESSAGE, 1);
    cr_assert_eq(write_at(X, set, "m").code, ERROR_OK);
    for (int second = 0; second <= RECEIPT_TTL_MS / SECOND; second++) {
        cluster_wait_ms(SECOND);
        cluster_say(clients[X], KIND_PING, 1, NULL, NULL, (struct span){0});
        cluster_forget(clients[X]);
    }
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert_eq(topics_of(i)->receipts.slots.count, 0);
    cr_assert_eq(write_at(X, retry(set), "m").code, ERROR_OUTCOME_UNKNOWN);
}

Test(dedup, eviction_moves_the_horizon)
{
    struct topic_set set = attempt(TOPIC_SET_MESSAGE, 1);
    cr_assert_eq(write_at(X, set, "m").code, ERROR_OK);
    for (uint64_t seq = 1; seq <= RECEIPTS_MAX; seq++)
        receipts_add(topics_of(S), NULL, &(struct topic_receipt){.producer = {1, 1}, .seq = seq},
                     ERROR_OK);
    cr_assert_eq(cluster_count(S, COUNTER_receipts_evicted), 1);
    cr_assert_eq(write_at(X, retry(set), "m").code, ERROR_OUTCOME_UNKNOWN);
    expect_messages("m");
}

Test(dedup, settled_writes_take_no_memory_and_are_not_executed_again)
{
    for (uint64_t seq = 1; seq <= 20; seq++) {
        struct topic_set set = attempt(TOPIC_SET_APPEND, seq);
        set.settled = seq;
        cr_assert_eq(write_at(X, set, "a").code, ERROR_OK);
    }
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cr_assert_eq(topics_of(i)->receipts.numbered.count, 1);
    cr_assert_eq(write_at(X, attempt(TOPIC_SET_APPEND, 1), "a").code, ERROR_OUTCOME_UNKNOWN);
    writers_expect_value(path, "aaaaaaaaaaaaaaaaaaaa");
}

Test(dedup, a_value_is_stored_without_its_identity)
{
    cr_assert_eq(write_at(X, attempt(TOPIC_SET_ANY, 1), "v").code, ERROR_OK);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        const struct topic *topic = topic_tree_find(&topics_of(i)->tree, TOPIC_ENTRY_SET, path);
        cr_assert(span_equal(span_of(topic->rest, topic->rest_bytes), span_of("\2\0\0v", 4)));
    }
}

Test(dedup, an_identified_write_does_not_wait_for_a_dead_sequencer)
{
    cluster_hold(X, S, CHANNEL_FORWARD);
    uint64_t identified = writers_send(clients[X], attempt(TOPIC_SET_ANY, 1), "1");
    uint64_t plain = writers_send(clients[X], (struct topic_set){.path = path}, "2");
    writers_kill(S);
    cr_assert_eq(writers_result(clients[X], identified).code, ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(writers_result(clients[X], plain).code, WRITERS_PENDING);
}

Test(dedup, a_message_of_a_frozen_sequencer_that_was_retried_appears_once)
{
    struct topic_set set = attempt(TOPIC_SET_MESSAGE, 1);
    uint32_t reader = cluster_open(X, NULL, NULL);
    cr_assert_eq(pubsub_subscribe(reader, (const char *)path.data), ERROR_OK);
    cluster_nodes[S].stops_before_pull = true;
    (void)writers_send(clients[S], set, "m");
    cluster_wait_ms(8 * SECOND);
    cr_assert_eq(write_at(X, retry(set), "m").code, ERROR_OK);
    cluster_go_on(S, true);
    for (uint32_t ms = 0; ms < 10 * SECOND; ms += 100) { /* also just after it has arrived */
        char values[64];
        (void)fetch(clients[X], &(struct topic_fetch){.selector = path, .history = true}, values);
        cr_assert_str_eq(values, "m");
        cluster_wait_ms(100);
    }
    expect_messages("m");
    cr_assert_eq(pubsub_event_count(reader), 1);
}

static uint32_t log_in(uint32_t node, const char *principal)
{
    uint32_t client = visitors_hello(node, principal, "secret");
    cluster_check(0, MESH_PASSWORD_VALID, "");
    cr_assert_eq(visitors_answer(client), ERROR_OK);
    return client;
}

static struct topic_set keyed(enum topic_set_mode mode)
{
    return (struct topic_set){.path = path, .mode = (uint8_t)mode, .key = span_text("order-17")};
}

Test(dedup, a_key_holds_on_all_nodes_and_after_a_restart)
{
    struct topic_set set = keyed(TOPIC_SET_MESSAGE);
    struct topic_result first = write_as(log_in(X, "ann"), set, "m");
    cr_assert_eq(first.code, ERROR_OK);
    uint32_t ann = log_in(T, "ann");
    expect_same(write_as(ann, set, "m"), first);
    writers_kill(S);
    writers_restart(S);
    expect_same(write_as(log_in(S, "ann"), set, "m"), first);
    cr_assert_eq(write_as(ann, set, "other").code, ERROR_INVALID_ARGUMENT);
    set.path = span_text("other");
    cr_assert_eq(write_as(ann, set, "m").code, ERROR_INVALID_ARGUMENT);
    expect_messages("m");
}

Test(dedup, principals_are_independent)
{
    uint32_t ann = log_in(X, "ann"), bob = log_in(X, "bob");
    cr_assert_eq(write_as(ann, keyed(TOPIC_SET_MESSAGE), "a").number, 1);
    cr_assert_eq(write_as(bob, keyed(TOPIC_SET_MESSAGE), "a").number, 2);
    cr_assert_eq(write_as(ann, attempt(TOPIC_SET_MESSAGE, 1), "b").number, 3);
    cr_assert_eq(write_as(bob, attempt(TOPIC_SET_MESSAGE, 1), "b").number, 4);
    cr_assert_eq(write_at(X, keyed(TOPIC_SET_MESSAGE), "a").code, ERROR_VERSION_MISMATCH);
}

Test(dedup, a_refused_write_with_a_key_can_be_repeated)
{
    uint32_t ann = log_in(X, "ann");
    cr_assert_eq(write_as(ann, keyed(TOPIC_SET_UPDATE), "2").code, ERROR_NO_SUCH_TOPIC);
    cr_assert_eq(write_at(X, (struct topic_set){.path = path}, "1").code, ERROR_OK);
    cr_assert_eq(write_as(ann, keyed(TOPIC_SET_UPDATE), "2").code, ERROR_OK);
}

Test(dedup, inconsistent_identities_are_refused)
{
    struct topic_set sets[5];
    for (size_t i = 0; i < 5; i++)
        sets[i] = attempt(TOPIC_SET_ANY, 5);
    sets[0].seq = sets[0].after = sets[0].settled = 0;
    sets[1].after = 5;
    sets[2].settled = 6;
    sets[3].key = span_text("both");
    sets[4] = (struct topic_set){.path = path, .age_ms = 1};
    for (size_t i = 0; i < 5; i++)
        cr_assert_eq(write_at(X, sets[i], "v").code, ERROR_INVALID_ARGUMENT, "%zu", i);
}

/* Entries in the ring would give it receipts without their age, and messages that are erased. */
Test(dedup, a_joiner_cannot_replay_the_ring)
{
    cr_assert_eq(write_at(X, attempt(TOPIC_SET_MESSAGE, 1), "m").code, ERROR_OK);
    cr_assert(topics_of(S)->has_logged_parts);
    topics_member_joined(topics_of(S), 4711);
    cr_assert_not(topics_of(S)->has_logged_parts, "the ring is emptied before its first pull");
}

/* ---- writes that a topics file brings back ---- */

/* Restarts S with an append that no peer has, and returns that write. */
static struct topic_set restart_with_unreplicated(void)
{
    struct topic_set set = attempt(TOPIC_SET_APPEND, 1);
    cr_assert_eq(write_at(X, (struct topic_set){.path = path}, "-").code, ERROR_OK);
    writers_silence(S, true);
    (void)writers_send(clients[S], set, "x");
    struct span file = writers_save(S);
    writers_kill(S);
    writers_silence(S, false);
    writers_restart_with(S, file);
    return set;
}

Test(dedup, an_append_that_only_a_file_has_is_not_repeated)
{
    struct topic_set set = restart_with_unreplicated();
    cluster_wait_ms(15 * SECOND);
    writers_expect_value(path, "-x");
    writers_kill(S); /* its receipt has spread with the value */
    cr_assert_eq(write_at(X, retry(set), "x").code, ERROR_OK);
    writers_expect_value(path, "-x");
}

Test(dedup, a_retry_right_after_a_restart_with_a_file_takes_effect_once)
{
    struct topic_set set = restart_with_unreplicated();
    cr_assert_eq(write_at(X, retry(set), "x").code, ERROR_OK);
    cluster_wait_ms(15 * SECOND);
    writers_expect_value(path, "-x");
}

Test(dedup, a_write_from_a_file_that_was_overwritten_has_an_unknown_outcome)
{
    struct topic_set set = restart_with_unreplicated();
    cr_assert_eq(write_at(X, (struct topic_set){.path = path}, "newer").code, ERROR_OK);
    cr_assert_eq(write_at(X, retry(set), "x").code, ERROR_OUTCOME_UNKNOWN);
    writers_expect_value(path, "newer");
}

Test(dedup, a_restored_receipt_without_its_write_does_not_count)
{
    const struct topic_set second = attempt(TOPIC_SET_APPEND, 2);
    struct topic_result first = write_at(X, attempt(TOPIC_SET_APPEND, 1), "1");
    struct topic_set bound = second;
    enum error code;
    cr_assert_null(dedup_bind(&bound, (struct span){0}, span_text("2"), &code));
    const struct topic_receipt fields = {.producer = bound.producer,
                                         .seq = 2,
                                         .position = log_head(&topics_of(S)->log),
                                         .term = first.term,
                                         .instance = first.instance,
                                         .n = first.n + 1};
    receipts_add(topics_of(S), &topics_of(S)->own, &fields, ERROR_OK);
    cr_assert_eq(write_at(X, retry(attempt(TOPIC_SET_APPEND, 3)), "3").code,
                 ERROR_CLUSTER_REPARTITION);
    cr_assert_eq(write_at(X, retry(second), "2").code, ERROR_OK);
    cr_assert_eq(topics_of(S)->receipts.numbered.count, 2);
    writers_expect_value(path, "12");
}

Test(dedup, the_receipt_of_a_peer_replaces_that_of_a_file)
{
    struct topic_set set = attempt(TOPIC_SET_APPEND, 1);
    struct topic_result first = write_at(X, set, "x");
    cr_assert_eq(write_at(X, (struct topic_set){.path = path}, "newer").code, ERROR_OK);
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        struct span file = writers_save(node);
        writers_kill(node);
        writers_restart_with(node, file);
    }
    cr_assert_eq(write_at(X, (struct topic_set){.path = path}, "newest").code, ERROR_OK);
    expect_same(write_at(X, retry(set), "x"), first);
}

/* Stops all nodes, and starts X alone after that time. */
static void restart_all_with(struct span file, uint64_t downtime_ms)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_crash(node);
    cluster_wall_ms += downtime_ms;
    writers_restart_with(X, file);
}

Test(dedup, a_key_outlasts_a_restart_of_all_nodes)
{
    static uint8_t block[MESH_PERSIST_BYTES_MAX];
    struct topic_set set = keyed(TOPIC_SET_APPEND);
    struct topic_result first = write_as(log_in(X, "ann"), set, "x");
    restart_all_with(span_of(block, mesh_persist_changes(cluster_nodes[X].mesh, block)), 0);
    uint32_t ann = log_in(X, "ann");
    expect_same(write_as(ann, set, "x"), first);
    cr_assert_eq(write_as(ann, set, "other").code, ERROR_INVALID_ARGUMENT);
    writers_expect_value(path, "x");
}

Test(dedup, a_key_in_a_file_expires)
{
    struct topic_set set = keyed(TOPIC_SET_APPEND);
    cr_assert_eq(write_as(log_in(X, "ann"), set, "x").code, ERROR_OK);
    restart_all_with(writers_save(X), RECEIPT_TTL_MS);
    cr_assert_eq(write_as(log_in(X, "ann"), set, "x").code, ERROR_OK);
    writers_expect_value(path, "xx");
}

Test(dedup, receipts_are_persisted_once_and_in_several_blocks)
{
    enum { WRITES = 5000 };
    static uint8_t block[MESH_PERSIST_BYTES_MAX];
    struct topics *topics = topics_of(X);
    for (uint64_t i = 1; i <= WRITES; i++) {
        const struct topic_receipt fields = {.producer = {1, i},
                                             .seq = 1,
                                             .is_keyed = true,
                                             .path_hash = 1,
                                             .position = 1,
                                             .term = 1,
                                             .instance = 1,
                                             .n = i};
        receipts_add(topics, &topics->own, &fields, ERROR_OK);
    }
    for (int is_dump = 0; is_dump <= 1; is_dump++) {
        struct mesh *other = mesh_new(&cluster_nodes[X].config);
        const struct mesh_input clocks = {.now_ns = cluster_now_ns};
        uint32_t cursor = 0, blocks = 0;
        for (size_t bytes; (bytes = is_dump ? topics_persist_all(topics, block, &cursor)
                                            : topics_persist_changes(topics, block)) > 0;
             blocks++)
            cr_assert(mesh_restore(other, &clocks, span_of(block, bytes)));
        cr_assert_gt(blocks, 2);
        cr_assert_eq(other->topics->receipts.keyed.count, WRITES);
        cr_assert_eq(topics_persist_changes(other->topics, block), 0);
        mesh_destroy(&other);
    }
}

/* A client's default timeout is 10 s, and must leave it time to retry. */
static void lose_with_link(uint32_t from, uint32_t to)
{
    struct topic_set set = attempt(TOPIC_SET_MESSAGE, 1);
    cluster_hold(from, to, CHANNEL_FORWARD);
    cluster_forget(clients[X]);
    uint64_t number = writers_send(clients[X], set, "m");
    cluster_break_forward(from, to);
    cluster_drop_held();
    cluster_mend_forward(from, to);
    cluster_wait_ms(6 * SECOND);
    cr_assert_eq(writers_result(clients[X], number).code, ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(write_at(X, retry(set), "m").code, ERROR_OK);
    expect_messages("m");
}

Test(dedup, a_write_that_a_link_has_lost_ends_in_time_for_its_retry)
{
    lose_with_link(X, S);
}

Test(dedup, so_does_one_whose_reply_was_lost)
{
    lose_with_link(S, X);
}
