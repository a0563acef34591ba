/* test_write_acks.c - a write is acknowledged only when a second node has it. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/topics/writers.h"

enum { X = 0, S = 1, T = 2 }; /* S sequences `path`, and T succeeds it */

static struct span path;

static void open_with(uint32_t min_members)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.min_members = min_members;
    messages_open();
    path = writers_path(S, T);
}

TestSuite(write_acks, .fini = cluster_end);

static uint64_t set_at(uint32_t node, const char *value)
{
    return writers_send(clients[node], (struct topic_set){.path = path}, value);
}

static unsigned code_at(uint32_t node, uint64_t correlation)
{
    return writers_result(clients[node], correlation).code;
}

Test(write_acks, an_acknowledged_write_survives_its_sequencer)
{
    open_with(1);
    cr_assert_eq(code_at(S, set_at(S, "kept")), ERROR_OK);
    cr_assert_eq(cluster_count(S, COUNTER_writes_unreplicated), 0);
    writers_kill(S);
    writers_expect_value(path, "kept");
}

Test(write_acks, nothing_is_acknowledged_or_delivered_behind_silent_links)
{
    const struct topic_remove remove = {.selector = span_text("gone")};
    const struct topic_rule rule = {.selector = span_text("**"), .last = 5};
    open_with(1);
    cr_assert_eq(pubsub_subscribe(clients[S], (const char *)path.data), ERROR_OK);
    writers_silence(S, true);
    uint64_t published =
        writers_send(clients[S], (struct topic_set){.path = path, .mode = TOPIC_SET_MESSAGE}, "m");
    cluster_say(clients[S], KIND_REMOVE, 7, &topic_remove_schema, &remove, (struct span){0});
    cluster_say(clients[S], KIND_KEEP, 8, &topic_rule_schema, &rule, (struct span){0});
    cluster_wait_ms(SECOND);
    cr_assert_eq(code_at(S, published), WRITERS_PENDING);
    cr_assert_eq(code_at(S, 7), WRITERS_PENDING);
    cr_assert_null(cluster_find(clients[S], KIND_DONE, 8));
    cr_assert_eq(pubsub_event_count(clients[S]), 0);
    writers_silence(S, false);
    cluster_release();
    cr_assert_eq(code_at(S, published), ERROR_OK);
    cr_assert_eq(code_at(S, 7), ERROR_OK);
    cr_assert_not_null(cluster_find(clients[S], KIND_DONE, 8));
    cr_assert_eq(pubsub_event_count(clients[S]), 1);
}

Test(write_acks, a_refusal_does_not_wait)
{
    open_with(1);
    writers_silence(S, true);
    (void)set_at(S, "unconfirmed");
    struct topic_set create = {.path = path, .constraint = TOPIC_CONSTRAINT_NO_TOPIC};
    cr_assert_eq(code_at(S, writers_send(clients[S], create, "v")), ERROR_UNSATISFIED_CONSTRAINT);
}

Test(write_acks, another_peer_confirms_when_one_freezes)
{
    open_with(1);
    cr_assert_eq(code_at(S, set_at(S, "1")), ERROR_OK);
    uint64_t frozen = 0;
    for (uint32_t peer = X; peer <= T; peer += T - X) { /* in turn; one confirmed last */
        cluster_stop(peer);
        uint64_t write = set_at(S, "2");
        frozen += code_at(S, write) == WRITERS_PENDING;
        cluster_wait_ms(55);
        cr_assert_eq(code_at(S, write), ERROR_OK);
        cr_assert_eq(code_at(S, set_at(S, "3")), ERROR_OK, "the other peer is queried at once now");
        cluster_go_on(peer, true);
    }
    cr_assert_gt(frozen, 0);
}

Test(write_acks, peers_that_live_and_never_confirm_leave_the_outcome_unknown)
{
    const struct topic_rule rule = {.selector = span_text("**"), .last = 5};
    struct client_error error;
    open_with(1);
    cluster_keep_all_in();
    writers_silence(S, true);
    uint64_t write = set_at(S, "v");
    cluster_say(clients[S], KIND_KEEP, 8, &topic_rule_schema, &rule, (struct span){0});
    cluster_wait_ms(9900);
    cr_assert_eq(code_at(S, write), WRITERS_PENDING);
    cluster_wait_ms(200);
    cr_assert_eq(code_at(S, write), ERROR_OUTCOME_UNKNOWN);
    const struct message *refusal = cluster_find(clients[S], KIND_ERROR, 8);
    cr_assert_not_null(refusal);
    cr_assert_eq(schema_decode(&client_error_schema, refusal->fields, &error), ERROR_OK);
    cr_assert_eq(error.code, ERROR_OUTCOME_UNKNOWN);
}

/* Returns a write that waits for the last peer of S, which has vanished. */
static uint64_t lose_both_peers(void)
{
    writers_kill(X);
    cluster_stop(T);
    uint64_t write = set_at(S, "v");
    cluster_wait_ms(SECOND);
    cr_assert_eq(code_at(S, write), WRITERS_PENDING);
    cluster_wait_ms(8 * SECOND);
    return write;
}

Test(write_acks, the_last_node_pauses_and_then_acknowledges_alone)
{
    open_with(1);
    cr_assert_eq(code_at(S, lose_both_peers()), ERROR_OK);
    cr_assert_eq(code_at(S, set_at(S, "w")), ERROR_OK);
    cr_assert_eq(cluster_count(S, COUNTER_writes_unreplicated), 2);
}

Test(write_acks, below_min_members_writes_fail_until_a_peer_returns)
{
    open_with(2);
    cr_assert(topics_has_min_members(cluster_nodes[S].mesh->topics));
    cr_assert_eq(code_at(S, lose_both_peers()), ERROR_OUTCOME_UNKNOWN);
    cr_assert(!topics_has_min_members(cluster_nodes[S].mesh->topics));
    cr_assert_eq(code_at(S, set_at(S, "w")), ERROR_CLUSTER_REPARTITION);
    cr_assert_eq(pubsub_remove(clients[S], "**").code, ERROR_CLUSTER_REPARTITION);
    cr_assert_eq(keep_last(clients[S], "**", 5), ERROR_CLUSTER_REPARTITION);
    cluster_go_on(T, true);
    cluster_wait_ms(5 * SECOND);
    cr_assert(topics_has_min_members(cluster_nodes[S].mesh->topics));
    cr_assert_eq(code_at(S, set_at(S, "w")), ERROR_OK);
    cr_assert_eq(cluster_count(S, COUNTER_writes_unreplicated), 0);
}

Test(write_acks, a_sequencer_that_was_declared_dead_does_not_acknowledge)
{
    open_with(1);
    cluster_nodes[S].stops_before_pull = true;
    uint64_t write = set_at(S, "superseded");
    cluster_wait_ms(8 * SECOND);
    cr_assert_eq(code_at(T, set_at(T, "newer")), ERROR_OK);
    cluster_go_on(S, true);
    cluster_wait_ms(5 * SECOND);
    cr_assert_eq(code_at(S, write), ERROR_OUTCOME_UNKNOWN);
    writers_expect_value(path, "newer");
}

/* Node 0 has no seeds, and serves alone until node 1 reaches it. */
Test(write_acks, a_node_that_served_alone_collects_before_it_writes_again)
{
    const struct topic_set create = {.path = span_text("a"),
                                     .constraint = TOPIC_CONSTRAINT_NO_TOPIC};
    cluster_begin();
    cluster_start(0);
    cluster_nodes[0].is_cut_off = true;
    cluster_start(1);
    cluster_wait_ms(5 * SECOND);
    for (uint32_t i = 0; i < 2; i++)
        clients[i] = cluster_open(i, NULL, NULL);
    cr_assert_eq(pubsub_set(clients[1], "a", "old").code, ERROR_OK);
    writers_silence(1, true);
    cluster_heal(0);
    for (int ms = 0; !cluster_heard(0, NOTICE_MEMBER); ms += 10) {
        cr_assert_lt(ms, 10 * SECOND);
        cluster_wait_ms(10);
    }
    uint64_t write = writers_send(clients[0], create, "new");
    cluster_wait_ms(100);
    cr_assert_eq(code_at(0, write), WRITERS_PENDING);
    writers_silence(1, false);
    cluster_release();
    cluster_wait_ms(SECOND);
    cr_assert_eq(code_at(0, write), ERROR_UNSATISFIED_CONSTRAINT);
}

Test(write_acks, a_joiner_does_not_pause_a_single_node)
{
    cluster_begin();
    cluster_start(0);
    cluster_wait_ms(SECOND);
    clients[0] = cluster_open(0, NULL, NULL);
    cluster_start(1);
    for (int ms = 0; ms < SECOND; ms += 20) {
        cr_assert_eq(pubsub_set(clients[0], "a", "v").code, ERROR_OK, "after %d ms", ms);
        cluster_forget(clients[0]);
        cluster_wait_ms(20);
    }
    cr_assert(cluster_heard(1, NOTICE_READY));
}
