/* test_larger_side.c - conditional writes and appends succeed only on the larger side. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/loop/services.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/internal.h"
#include "mesh/topics/store/later_writes.h"
#include "tests/unit/mesh/topics/writers.h"

enum { X = 0, S = 1, T = 2 }; /* S sequences `path`, and T succeeds it */

static struct span path;

static void open_cluster(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.requires_larger_side = true;
    messages_open();
    path = writers_path(S, T);
    cr_assert_eq(pubsub_set(clients[X], (const char *)path.data, "free").code, ERROR_OK);
}

TestSuite(larger_side, .init = open_cluster, .fini = cluster_end);

/* `change` is the expected value, which has four bytes, and the new one. */
static uint64_t swap_at(uint32_t node, const char *change)
{
    const struct topic_set set = {
        .path = path, .constraint = TOPIC_CONSTRAINT_VALUE_IS, .expected_bytes = 4};
    return writers_send(clients[node], set, change);
}

static uint64_t append_at(uint32_t node, const char *piece)
{
    return writers_send(clients[node], (struct topic_set){.path = path, .mode = TOPIC_SET_APPEND},
                        piece);
}

static unsigned code_at(uint32_t node, uint64_t correlation)
{
    cluster_wait_ms(100);
    return writers_result(clients[node], correlation).code;
}

static struct topics *topics_at(uint32_t node)
{
    return cluster_nodes[node].mesh->services->env.topics;
}

static bool is_vacant(const void *, const char *address)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        if (strcmp(address, cluster_nodes[i].config.gossip_address) == 0)
            return cluster_nodes[i].mesh == nullptr;
    }
    return false;
}

Test(larger_side, the_last_seat_is_sold_once)
{
    cluster_cut_off(S);
    cluster_wait_ms(15 * SECOND);
    uint64_t refused = swap_at(S, "freebob");
    cr_assert_eq(code_at(S, refused), ERROR_CLUSTER_REPARTITION);
    struct span text = writers_result(clients[S], refused).text;
    cr_assert_not_null(memmem(text.data, text.bytes, "weftctl node remove", 19));
    cr_assert_eq(code_at(S, append_at(S, "+")), ERROR_CLUSTER_REPARTITION);
    cr_assert_eq(cluster_count(S, COUNTER_writes_refused_smaller_side), 2);
    cr_assert_eq(pubsub_set(clients[S], "plain", "works").code, ERROR_OK);
    cr_assert_eq(code_at(X, swap_at(X, "freeada")), ERROR_OK);
    cluster_heal(S);
    cluster_wait_ms(5 * SECOND);
    writers_expect_value(path, "ada");
    cr_assert_eq(code_at(S, append_at(S, "!")), ERROR_OK);
    writers_expect_value(path, "ada!");
}

/* S detects the partition long after the others. */
static void cut_off_unnoticed(void)
{
    cr_assert_eq(code_at(S, swap_at(S, "freefree")), ERROR_OK); /* it has its first agreement */
    cluster_nodes[S].config.gossip.suspicion_factor = 40;
    cluster_cut_off(S);
    while (cluster_count(T, COUNTER_deaths) == 0 || cluster_count(X, COUNTER_deaths) == 0)
        cluster_wait_ms(10);
}

Test(larger_side, a_sequencer_that_hears_of_its_successors_era_supersedes_nothing)
{
    const char *absent = pubsub_path_of(S, 7, 9); /* a new topic gets a new term */
    cut_off_unnoticed();
    path = span_text(absent);
    cr_assert_eq(code_at(X, append_at(X, "+acknowledged")), ERROR_OK);
    /* It learns the term, as from entries that had waited in TCP. */
    topics_at(S)->term = topics_at(T)->term;
    cr_assert_eq(code_at(S, append_at(S, "+unconfirmed")), WRITERS_PENDING);
    cluster_wait_ms(10 * SECOND);
    cluster_heal(S);
    cluster_wait_ms(5 * SECOND);
    writers_expect_value(path, "+acknowledged");
}

Test(larger_side, a_retry_is_not_called_unsatisfied_while_its_first_attempt_may_prevail)
{
    struct topic_set set = {.path = path,
                            .constraint = TOPIC_CONSTRAINT_VALUE_IS,
                            .expected_bytes = 4,
                            .producer = {7, 9},
                            .seq = 1};
    cut_off_unnoticed();
    (void)writers_send(clients[S], (struct topic_set){.path = path}, "held");
    cr_assert_eq(code_at(S, writers_send(clients[S], set, "heldbob")), WRITERS_PENDING);
    set.age_ms = 100;
    cr_assert_eq(code_at(X, writers_send(clients[X], set, "heldbob")), ERROR_OUTCOME_UNKNOWN);
}

Test(larger_side, a_write_before_the_detection_is_not_acknowledged_and_does_not_prevail)
{
    cut_off_unnoticed();
    cr_assert_eq(code_at(X, swap_at(X, "freeada")), ERROR_OK);
    cr_assert_eq(cluster_count(S, COUNTER_deaths), 0);
    uint64_t later = swap_at(S, "freebob");
    cluster_wait_ms(30 * SECOND);
    cr_assert_eq(code_at(S, later), ERROR_OUTCOME_UNKNOWN);
    cluster_heal(S);
    cluster_wait_ms(5 * SECOND);
    writers_expect_value(path, "ada");
}

Test(larger_side, a_firewall_that_rejects_makes_no_second_larger_side)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.is_port_vacant = is_vacant;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_cut_off(i);
        cluster_refuse(i);
    }
    cluster_wait_ms(15 * SECOND);
    cr_assert_eq(code_at(S, swap_at(S, "freebob")), ERROR_CLUSTER_REPARTITION);
}

Test(larger_side, crashed_members_on_this_machine_do_not_count)
{
    cluster_nodes[X].config.is_port_vacant = is_vacant;
    writers_kill(S);
    writers_kill(T);
    cr_assert_eq(code_at(X, swap_at(X, "freeada")), ERROR_OK);
}

Test(larger_side, crashed_members_elsewhere_count_until_they_are_removed)
{
    const struct command remove = {.verb = COMMAND_REMOVE_NODE,
                                   .node = span_text(cluster_nodes[S].config.name)};
    writers_kill(S);
    cr_assert_eq(code_at(X, append_at(X, "1")), ERROR_OK);
    writers_kill(T);
    cr_assert_eq(code_at(X, append_at(X, "2")), ERROR_CLUSTER_REPARTITION);
    cr_assert_eq(cluster_command(clients[X], &remove, 5).code, ERROR_OK);
    cr_assert_eq(code_at(X, append_at(X, "3")), ERROR_OK, "of two, it has the lower name");
    writers_expect_value(path, "free13");
}

Test(larger_side, a_tie_goes_to_the_lowest_name)
{
    cluster_nodes[X].config.is_port_vacant = cluster_nodes[S].config.is_port_vacant = is_vacant;
    writers_kill(T);
    cluster_cut_off(S);
    cluster_wait_ms(15 * SECOND);
    cr_assert_eq(code_at(S, swap_at(S, "freebob")), ERROR_CLUSTER_REPARTITION);
    cr_assert_eq(code_at(X, swap_at(X, "freeada")), ERROR_OK);
}

Test(larger_side, the_smaller_side_does_not_forget_the_others)
{
    cluster_nodes[S].config.hint_window_ms = 1000;
    cluster_cut_off(S);
    cluster_wait_ms(15 * SECOND);
    struct lost_nodes *lost = &cluster_nodes[S].mesh->services->lost_nodes;
    for (uint32_t i = 0; i < lost->count; i++)
        lost->all[i].age_ns = UINT64_C(48) * 3600 * SECOND * MS_NS;
    cluster_wait_ms(61 * SECOND);
    clients[S] = cluster_open(S, nullptr, nullptr);
    cr_assert_eq(code_at(S, swap_at(S, "freebob")), ERROR_CLUSTER_REPARTITION);
}

Test(larger_side, both_sides_accept_if_that_is_configured)
{
    cluster_nodes[S].config.requires_larger_side = false;
    cluster_cut_off(S);
    cluster_wait_ms(15 * SECOND);
    cr_assert_eq(code_at(S, swap_at(S, "freebob")), ERROR_OK);
}

static uint64_t date_at(uint32_t node)
{
    const struct topic *topic = topic_tree_find(&topics_at(node)->tree, TOPIC_ENTRY_SET, path);
    cr_assert(topic->is_dated);
    return topic->written_ms;
}

/* X's write is on its way to S, while S executes a later append that nobody confirms yet. Returns
 * the correlation of X's write. */
static uint64_t overtake(struct topic_set set, uint64_t delay_ms)
{
    cr_assert_eq(code_at(S, append_at(S, "1")), ERROR_OK); /* it has its first agreement */
    topics_at(S)->later.doubt_until_ns = UINT64_MAX;       /* as soon after a failover */
    cluster_hold(X, S, CHANNEL_FORWARD);
    cluster_hold(T, S, CHANNEL_FORWARD);
    set.path = path;
    uint64_t delayed = writers_send(clients[X], set, "3");
    cluster_wait_ms(delay_ms);
    cr_assert_eq(code_at(S, append_at(S, "2")), WRITERS_PENDING);
    return delayed;
}

Test(larger_side, a_write_is_not_dated_before_the_unconfirmed_one_that_it_replaces)
{
    uint64_t delayed = overtake((struct topic_set){}, 100), replaced_ms = date_at(T);
    cluster_release_all();
    cr_assert_eq(code_at(X, delayed), ERROR_OK);
    writers_expect_value(path, "3");
    cr_assert_eq(date_at(T), replaced_ms);
}

Test(larger_side, a_delayed_attempt_does_not_inherit_the_time_of_an_unconfirmed_write)
{
    uint64_t delayed = overtake((struct topic_set){.producer = {7, 9}, .seq = 1}, SECOND);
    cluster_release_all();
    cr_assert_eq(code_at(X, delayed), ERROR_CLUSTER_REPARTITION);
    writers_expect_value(path, "free12");
}

/* T's version stands for a plain write, and X's for a copy with a withheld time. */
Test(larger_side, a_lost_sequencers_append_does_not_displace_its_own_next_one)
{
    uint64_t delayed = overtake((struct topic_set){.mode = TOPIC_SET_APPEND}, 100);
    cluster_hold(S, T, CHANNEL_FORWARD);
    cluster_nodes[X].waits_to[S] = 0;
    cluster_release();
    cr_assert_eq(code_at(X, delayed), ERROR_OK);
    topic_tree_find(&topics_at(T)->tree, TOPIC_ENTRY_SET, path)->is_unconfirmed = false;
    struct topic *copy = topic_tree_find(&topics_at(X)->tree, TOPIC_ENTRY_SET, path);
    copy->written_ms = (date_at(T) - SECOND) & TOPIC_TIME_MAX;
    cluster_crash(S);
    cluster_drop_held();
    cluster_hold(X, T, CHANNEL_FORWARD); /* T gets that snapshot only once S is dead */
    while (cluster_count(T, COUNTER_deaths) == 0)
        cluster_wait_ms(10);
    cluster_release_all();
    cluster_wait_ms(10 * SECOND);
    writers_expect_value(path, "free123");
}

/* X stands for a second node of the smaller side. It has an unconfirmed append of S, which is later
 * than the write that T's side has acknowledged. */
Test(larger_side, a_member_does_not_restore_an_unconfirmed_write)
{
    (void)overtake((struct topic_set){.mode = TOPIC_SET_APPEND}, 100);
    const struct topic_entry acknowledged = {.type = TOPIC_ENTRY_SET,
                                             .path = path,
                                             .term = topics_at(X)->term + 1,
                                             .instance = topics_at(T)->own.instance,
                                             .n = 1,
                                             .is_dated = true,
                                             .written_ms = date_at(X) - 50};
    struct log_writer *sequencer = log_writers_find(topics_at(X), topics_at(S)->own.instance);
    sequencer->is_live = false;
    later_writes_keep(topics_at(X), log_writers_find(topics_at(X), topics_at(T)->own.instance),
                      &acknowledged);
    sequencer->is_live = true;
    cr_assert_eq(topics_at(X)->later.displaced.count, 0);
}
