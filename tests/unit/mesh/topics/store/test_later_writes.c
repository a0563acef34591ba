/* test_later_writes.c - of the writes on two sides of a partition, the later one prevails. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/loop/core.h"
#include "mesh/loop/services.h"
#include "mesh/topics/internal.h"
#include "tests/unit/mesh/topics/writers.h"

enum { X = 0, S = 1, T = 2 }; /* S sequences `path`, and T succeeds it */

static char path[32];

static void open_cluster(void)
{
    cluster_begin();
    messages_open();
    snprintf(path, sizeof path, "%s", (const char *)writers_path(S, T).data);
    cr_assert_eq(pubsub_set(clients[X], path, "before").code, ERROR_OK);
}

TestSuite(later_writes, .init = open_cluster, .fini = cluster_end);

static void cut(void)
{
    cluster_cut_off(S);
    cluster_wait_ms(15 * SECOND);
}

/* Sets the topic, or removes it if there is no value. */
static void write_at(uint32_t node, const char *value)
{
    struct topic_result result = value != nullptr ? pubsub_set(clients[node], path, value)
                                                  : pubsub_remove(clients[node], path);
    cr_assert_eq(result.code, ERROR_OK);
    cluster_wait_ms(500);
}

static void heal_and_expect(const char *value)
{
    char found[64];
    cluster_heal(S);
    cluster_wait_ms(5 * SECOND);
    if (value != nullptr)
        writers_expect_value(span_text(path), value);
    for (uint32_t i = 0; i < CLUSTER_NODES && value == nullptr; i++)
        cr_assert_eq(pubsub_fetch(clients[i], path, found), 0, "node %u has %s", i, found);
}

Test(later_writes, of_the_smaller_side_prevail)
{
    cut();
    write_at(X, "earlier");
    write_at(S, "later");
    heal_and_expect("later");
}

Test(later_writes, of_the_larger_side_prevail_over_a_higher_version)
{
    cut();
    for (int i = 0; i < 5; i++) { /* each of these begins a term */
        write_at(S, nullptr);
        write_at(S, "earlier");
    }
    write_at(X, "later");
    heal_and_expect("later");
}

Test(later_writes, prevail_when_the_sides_take_turns)
{
    cut();
    write_at(X, "1");
    write_at(S, "2");
    write_at(X, "3");
    heal_and_expect("3");
}

Test(later_writes, include_removals)
{
    cut();
    write_at(X, "earlier");
    write_at(S, nullptr);
    heal_and_expect(nullptr);
}

Test(later_writes, undo_an_earlier_removal)
{
    cut();
    write_at(X, nullptr);
    write_at(S, "later");
    heal_and_expect("later");
}

Test(later_writes, include_those_before_the_detection)
{
    cluster_nodes[S].config.gossip.suspicion_factor = 12;
    cluster_cut_off(S);
    while (cluster_count(T, COUNTER_deaths) == 0 || cluster_count(X, COUNTER_deaths) == 0)
        cluster_wait_ms(10);
    cluster_wait_ms(100);
    write_at(X, "earlier");
    cr_assert_eq(cluster_count(S, COUNTER_deaths), 0);
    (void)writers_send(clients[S], (struct topic_set){.path = span_text(path)}, "later");
    cluster_wait_ms(40 * SECOND);
    heal_and_expect("later");
}

Test(later_writes, are_not_those_that_the_other_side_has_built_on_whatever_the_clocks)
{
    cluster_nodes[S].wall_offset_ms = 50 * SECOND;
    write_at(S, "known to all");
    cut();
    write_at(X, "later");
    heal_and_expect("later");
}

Test(later_writes, are_not_replaced_by_a_delayed_attempt_that_may_have_been_repeated)
{
    const struct topic_set attempt = {.path = span_text(path), .producer = {7, 9}, .seq = 1};
    cluster_hold(X, S, CHANNEL_FORWARD);
    (void)writers_send(clients[X], attempt, "delayed");
    cluster_wait_ms(SECOND);
    write_at(S, "later");
    cluster_release_all();
    cluster_wait_ms(10 * SECOND);
    writers_expect_value(span_text(path), "later");
}

/* X has S's version with a date that is an hour ahead, and T's next version replaces it. */
Test(later_writes, are_not_those_with_a_date_from_the_future)
{
    cluster_nodes[S].mesh->services->env.topics->later.doubt_until_ns = UINT64_MAX; /* dates */
    write_at(S, "from a wrong clock");
    struct topic_tree *tree = &cluster_nodes[X].mesh->services->env.topics->tree;
    topic_tree_find(tree, TOPIC_ENTRY_SET, span_text(path))->written_ms += 3600 * SECOND;
    cluster_crash(S);
    cluster_hold(X, T, CHANNEL_FORWARD); /* T still collects, and so writes before it adopts */
    while (cluster_count(T, COUNTER_deaths) == 0)
        cluster_wait_ms(10);
    (void)writers_send(clients[T], (struct topic_set){.path = span_text(path)}, "later");
    cluster_release_all();
    cluster_wait_ms(10 * SECOND);
    writers_expect_value(span_text(path), "later");
}
