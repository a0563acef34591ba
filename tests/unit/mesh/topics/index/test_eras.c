/* test_eras.c - SETs and REMOVEs that reach a sequencer too late. A value that was
 * acknowledged is never replaced by one that was asked for before.
 *
 * Node 0 asks, node 1 sequences, node 2 succeeds it. Node 1's clock is an hour ahead. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/membership/internal.h"
#include "mesh/topics/index/eras.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/topic_merge.h"
#include "tests/unit/mesh/topics/pubsub.h"

#define HOUR_NS (UINT64_C(3600) * 1000000000)

enum { ALL = 7, NOT_YET = UINT16_MAX };

static uint32_t clients[CLUSTER_NODES]; /* one at each node */
static char path[32];                   /* of a topic that node 1 sequences while all live */

static void set_up(void)
{
    cluster_begin();
    cluster_nodes[1].ahead_ns = HOUR_NS;
    cluster_nodes[0].config.sessions_max = 16; /* for pubsub_fill */
    pubsub_open();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        clients[i] = cluster_open(i, NULL, NULL);
    snprintf(path, sizeof path, "%s", pubsub_path_of(1, ALL, 0));
}

TestSuite(eras, .init = set_up, .fini = cluster_end);

static void set_later(uint32_t client, const char *value, uint64_t number)
{
    struct topic_set set = {.path = span_text(path), .type = VALUE_STRING};
    cluster_say(client, KIND_SET, number, &topic_set_schema, &set, span_text(value));
}

/* What a SET was answered with; NOT_YET: nothing so far. */
static unsigned code_of(uint32_t client, uint64_t number)
{
    struct topic_result result;
    const struct message *message = cluster_find(client, KIND_TOPIC, number);
    if (message == NULL)
        return NOT_YET;
    cr_assert_eq(schema_decode(&topic_result_schema, message->fields, &result), ERROR_OK);
    return result.code;
}

static void must_be_everywhere(const char *value)
{
    char found[64];
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cr_assert_eq(pubsub_fetch(clients[i], path, found), 1);
        cr_assert_str_eq(found, value, "node %u", i);
    }
}

/* Frames between node 1 and the others wait in TCP; and come. */
static void cut(void)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i += 2) {
        for (int channel = CHANNEL_GOSSIP; channel <= CHANNEL_FORWARD; channel++) {
            cluster_hold(i, 1, (enum channel)channel);
            cluster_hold(1, i, (enum channel)channel);
        }
    }
}

static void heal(void)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        memset(cluster_nodes[i].waits_to, 0, sizeof cluster_nodes[i].waits_to);
    cluster_release();
    cluster_wait_ms(10000);
}

Test(eras, order_12_an_old_value_does_not_come_out_of_a_cut)
{
    cr_assert_eq(pubsub_set(clients[0], path, "first").code, ERROR_OK);
    cut();
    set_later(clients[0], "old", 1);
    cluster_wait_ms(7000);
    cr_assert_eq(code_of(clients[0], 1), ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(pubsub_set(clients[0], path, "new").code, ERROR_OK);
    heal();
    must_be_everywhere("new");
}

Test(eras, order_12_nor_is_a_topic_removed_that_was_set_since)
{
    cr_assert_eq(pubsub_set(clients[0], path, "first").code, ERROR_OK);
    cut();
    struct topic_remove remove = {.selector = span_text(path)};
    cluster_say(clients[0], KIND_REMOVE, 1, &topic_remove_schema, &remove, (struct span){0});
    cluster_wait_ms(7000);
    cr_assert_eq(code_of(clients[0], 1), ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(pubsub_set(clients[0], path, "new").code, ERROR_OK);
    heal();
    must_be_everywhere("new");
}

Test(eras, order_13_an_old_value_that_its_sequencer_has_not_pushed_stays_below)
{
    cr_assert_eq(pubsub_set(clients[0], path, "first").code, ERROR_OK);
    cluster_nodes[1].stops_before_pull = true;
    set_later(clients[0], "old", 1);
    cr_assert(cluster_nodes[1].is_standing);
    cluster_wait_ms(7000);
    cr_assert_eq(code_of(clients[0], 1), ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(pubsub_set(clients[0], path, "new").code, ERROR_OK);
    cluster_go_on(1, true);
    cluster_wait_ms(10000);
    must_be_everywhere("new");
}

/* It may live behind a cut, and set the topic as long as the SET's time lasts: also if it was held
 * dead twice meanwhile. */
Test(eras, order_14_nothing_is_called_unknown_while_a_sequencer_held_dead_may_do_it)
{
    cluster_nodes[1].is_cut_off = true;
    set_later(clients[0], "old", 1);
    cluster_cut_off(1);
    cluster_wait_ms(2500);
    cluster_heal(1);
    cluster_wait_ms(300);
    cluster_cut_off(1);
    cluster_wait_ms(2500);
    cr_assert_eq(code_of(clients[0], 1), NOT_YET, "5.3 s");
    cluster_wait_ms(1000);
    cr_assert_eq(code_of(clients[0], 1), ERROR_OUTCOME_UNKNOWN);
}

Test(eras, order_15_a_sequencer_that_was_started_anew_does_nothing_any_more)
{
    cluster_stop(1);
    set_later(clients[0], "old", 1);
    cluster_nodes[1].is_standing = false;
    cluster_crash(1);
    cluster_wait_ms(1000);
    cr_assert_eq(code_of(clients[0], 1), NOT_YET);
    cluster_nodes[1].config.random_seed[0] = 77; /* another instance */
    cluster_start(1);
    cluster_wait_ms(2000);
    cr_assert_eq(code_of(clients[0], 1), ERROR_OUTCOME_UNKNOWN);
}

/* Node 2 dies, node 1 takes over and cannot ask node 0 for what it has: a SET waits for that. */
Test(eras, order_16_a_value_that_waited_while_its_sequencer_stood_is_not_set)
{
    uint64_t hash,
        instances[2] = {mesh_instance(cluster_nodes[0].mesh), mesh_instance(cluster_nodes[1].mesh)};
    unsigned n = 0;
    do {
        snprintf(path, sizeof path, "%s", pubsub_path_of(2, ALL, n++));
        hash = topic_path_hash(span_text(path));
    } while (topic_weight(hash, instances[1]) < topic_weight(hash, instances[0]));
    const struct topics *topics = cluster_nodes[1].mesh->topics;
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_crash(2);
    for (int i = 0; i < 200 && !sequencer_map_is_collecting(topics); i++)
        cluster_wait_ms(50);
    uint64_t parked = cluster_count(1, COUNTER_topic_updates_parked);
    set_later(clients[1], "old", 1);
    cr_assert_eq(cluster_count(1, COUNTER_topic_updates_parked), parked + 1);
    cluster_stop(1);
    cluster_wait_ms(8000);
    memset(cluster_nodes[1].waits_to, 0, sizeof cluster_nodes[1].waits_to);
    cluster_go_on(1, true);
    cluster_wait_ms(3000);
    cr_assert_eq(code_of(clients[1], 1), ERROR_CLUSTER_REPARTITION);
}

/* By its own clock the old SET is in time, for that stood as long as the node. */
Test(eras, order_17_a_sequencer_whose_clock_stood_refuses_what_is_of_an_earlier_era)
{
    cr_assert_eq(pubsub_set(clients[0], path, "first").code, ERROR_OK);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    set_later(clients[0], "old", 1);
    cluster_stop(1);
    cluster_wait_ms(7000);
    cr_assert_eq(code_of(clients[0], 1), ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(pubsub_set(clients[0], path, "new").code, ERROR_OK);
    cluster_nodes[0].waits_to[1] = 0; /* the old connection's frames come last */
    cluster_go_on(1, false);
    cluster_wait_ms(10000);
    must_be_everywhere("new");
}

/* Lets forward frames between node 1 and another one wait, or come. */
static void hold_forward(uint32_t other, bool is_held)
{
    uint8_t bit = is_held ? 1 << CHANNEL_FORWARD : 0;
    cluster_nodes[1].waits_to[other] = cluster_nodes[other].waits_to[1] = bit;
}

/* A node that doubts itself has nothing to do for seconds. So no deadline shows its sleep. */
Test(eras, a_sequencer_that_slept_between_two_deadlines_asks_first)
{
    cr_assert_eq(pubsub_set(clients[0], path, "first").code, ERROR_OK);
    struct membership *membership = cluster_nodes[1].mesh->membership;
    local_health_worsened(&membership->health, membership->health.max);
    while (membership->schedule.next.at_ns < membership->context->now_ns + UINT64_C(3000000000))
        cluster_wait_ms(10);
    cluster_stop(1);
    cluster_wait_ms(2500);
    cut();
    cluster_go_on(1, true);
    set_later(clients[1], "newest", 1);
    cr_assert_eq(code_of(clients[1], 1), NOT_YET);
}

/* Node 1 slept while the others took over. When it goes on, its forward links carry nothing yet. */
static void wake_without_answers(void)
{
    cr_assert_eq(pubsub_set(clients[0], path, "first").code, ERROR_OK);
    cluster_stop(1);
    cluster_wait_ms(8000);
    eras_begin(cluster_nodes[0].mesh->topics); /* as after another loss */
    eras_begin(cluster_nodes[2].mesh->topics);
    cr_assert_eq(pubsub_set(clients[0], path, "while it slept").code, ERROR_OK);
    hold_forward(0, true);
    hold_forward(2, true);
    cluster_go_on(1, true);
}

Test(eras, a_sequencer_that_slept_orders_nothing_before_others_answer)
{
    wake_without_answers();
    cluster_wait_ms(100);
    set_later(clients[1], "newest", 1);
    cluster_wait_ms(2000);
    cr_expect_eq(code_of(clients[1], 1), NOT_YET);
    hold_forward(0, false);
    hold_forward(2, false);
    cluster_release();
    cluster_wait_ms(500);
    unsigned code = code_of(clients[1], 1);
    cr_assert(code == ERROR_OK || code == ERROR_CLUSTER_REPARTITION, "%u", code);
    cluster_wait_ms(10000);
    must_be_everywhere(code == ERROR_OK ? "newest" : "while it slept");
    cr_assert_eq(pubsub_set(clients[1], path, "after it").code, ERROR_OK);
    must_be_everywhere("after it");
}

Test(eras, a_sequencer_that_slept_needs_the_answers_of_half_the_others)
{
    wake_without_answers();
    hold_forward(2, false);
    cluster_release();
    cluster_wait_ms(1500);
    cr_assert_eq(pubsub_set(clients[1], path, "newest").code, ERROR_OK);
    heal();
    must_be_everywhere("newest");
}

/* Nothing passes between nodes 1 and 2, and node 2 does not hear yet that node 1 is back. So it
 * still sequences the topic, in an era that node 1 does not know. */
Test(eras, a_sequencer_that_slept_asks_again_what_a_node_behind_a_cut_did_meanwhile)
{
    const uint8_t both = 1 << CHANNEL_GOSSIP | 1 << CHANNEL_FORWARD;
    uint64_t hash, instances[CLUSTER_NODES];
    unsigned n = 0;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        instances[i] = mesh_instance(cluster_nodes[i].mesh);
    do { /* node 2 succeeds node 1 */
        snprintf(path, sizeof path, "%s", pubsub_path_of(1, ALL, n++));
        hash = topic_path_hash(span_text(path));
    } while (topic_weight(hash, instances[2]) < topic_weight(hash, instances[0]));
    cluster_stop(1);
    cluster_wait_ms(8000);
    for (int losses = 0; losses < 9; losses++) {
        topic_merge_new_term(cluster_nodes[2].mesh->topics);
        eras_begin(cluster_nodes[2].mesh->topics);
    }
    cluster_nodes[1].waits_to[2] = cluster_nodes[2].waits_to[1] = both;
    cluster_nodes[0].waits_to[2] = cluster_nodes[2].waits_to[0] = 1 << CHANNEL_GOSSIP;
    cluster_go_on(1, true);
    cluster_wait_ms(500);
    cr_assert_eq(pubsub_set(clients[2], path, "by node 2").code, ERROR_OK);
    cluster_nodes[0].waits_to[2] = cluster_nodes[2].waits_to[0] = 0;
    cluster_release();
    cluster_wait_ms(1000);
    set_later(clients[1], "too early", 1);
    /* Node 1 asks node 2 before it asks node 0, and its collection may have to start over. */
    for (int i = 0; i < 120 && sequencer_map_is_collecting(cluster_nodes[1].mesh->topics); i++)
        cluster_wait_ms(100);
    cr_assert_eq(code_of(clients[1], 1), ERROR_CLUSTER_REPARTITION);
    cr_assert_eq(pubsub_set(clients[1], path, "newest").code, ERROR_OK);
    heal();
    must_be_everywhere("newest");
}

/* After more than gossip.tombstone_h it holds all others dead until they answer its calls. */
Test(eras, a_sequencer_that_slept_for_hours_is_not_alone)
{
    cluster_nodes[1].config.gossip.tombstone_h = 1;
    cluster_stop(1);
    cluster_wait_ms(3600 * 1001);
    for (int losses = 0; losses < 9; losses++) {
        for (uint32_t i = 0; i < CLUSTER_NODES; i += 2) {
            topic_merge_new_term(cluster_nodes[i].mesh->topics);
            eras_begin(cluster_nodes[i].mesh->topics);
        }
    }
    clients[0] = cluster_open(0, NULL, NULL);
    cr_assert_eq(pubsub_set(clients[0], path, "while it slept").code, ERROR_OK);
    cut(); /* its links need a moment */
    cluster_go_on(1, true);
    clients[1] = cluster_open(1, NULL, NULL);
    clients[2] = cluster_open(2, NULL, NULL);
    set_later(clients[1], "newest", 1);
    cluster_wait_ms(200);
    heal();
    unsigned code = code_of(clients[1], 1);
    cr_assert(code == ERROR_OK || code == ERROR_CLUSTER_REPARTITION, "%u", code);
    must_be_everywhere(code == ERROR_OK ? "newest" : "while it slept");
}

Test(eras, a_sequencer_that_nobody_answers_executes_nothing)
{
    wake_without_answers();
    cluster_wait_ms(100);
    set_later(clients[1], "parked", 1);
    cluster_wait_ms(4500);
    cr_assert_eq(code_of(clients[1], 1), NOT_YET);
    uint64_t executed = cluster_count(1, COUNTER_topic_updates);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_count(1, COUNTER_topic_updates), executed);
    cr_assert_eq(code_of(clients[1], 1), ERROR_CLUSTER_REPARTITION);
    set_later(clients[1], "after the timeout", 2);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_count(1, COUNTER_topic_updates), executed);
    heal();
    cr_assert_eq(pubsub_set(clients[1], path, "newest").code, ERROR_OK);
    must_be_everywhere("newest");
}

Test(eras, order_18_an_asker_behind_by_an_era_is_refused_once)
{
    cluster_clog_forward(1, 0); /* node 0 hears nothing of what node 1 does */
    eras_begin(cluster_nodes[1].mesh->topics);
    cr_assert_eq(pubsub_set(clients[1], path, "new").code, ERROR_OK);
    set_later(clients[0], "behind", 1);
    cluster_mend_forward(1, 0);
    cluster_wait_ms(100);
    cr_assert_eq(code_of(clients[0], 1), ERROR_CLUSTER_REPARTITION);
    must_be_everywhere("new");
    cr_assert_eq(pubsub_set(clients[0], path, "newer").code, ERROR_OK);
    must_be_everywhere("newer");
}

Test(eras, order_22_a_clients_set_unread_for_an_hour_is_not_done)
{
    char found[64];
    cluster_stop(1);
    set_later(clients[1], "old", 1);
    cluster_wait_ms(3600 * 1000);
    cluster_go_on(1, true);
    cluster_wait_ms(10000);
    cr_assert_eq(pubsub_fetch(cluster_open(0, NULL, NULL), path, found), 0);
}

/* A REMOVE of many topics looks at them in slices. */
Test(eras, a_removal_that_was_interrupted_for_8_s_does_not_go_on)
{
    enum { MANY = 300 };
    char found[64];
    pubsub_fill("many", "x", MANY);
    cluster_nodes[0].stops_before_pull = true;
    struct topic_remove remove = {.selector = span_text("many/**")};
    cluster_say(clients[0], KIND_REMOVE, 1, &topic_remove_schema, &remove, (struct span){0});
    cluster_wait_ms(8000);
    cluster_go_on(0, true);
    cluster_wait_ms(10000);
    cr_assert_eq(code_of(clients[0], 1), ERROR_OUTCOME_UNKNOWN);
    cr_assert_gt(pubsub_fetch(clients[1], "many/**", found), 0);
}

Test(eras, a_node_that_regains_a_topic_does_not_continue_its_own_old_term)
{
    cut();
    cluster_wait_ms(10000);
    struct topic_result first = pubsub_set(clients[0], path, "first");
    cr_assert_eq(first.code, ERROR_OK);
    heal();
    cluster_wait_ms(10000);

    cut();
    set_later(clients[1], "never acknowledged", 50);
    cluster_wait_ms(10000);
    struct topic_result last = pubsub_set(clients[0], path, "acknowledged");
    cr_assert(last.code == ERROR_OK && last.instance == first.instance);
    heal();
    cluster_wait_ms(10000);
    must_be_everywhere("acknowledged");
}
