/* test_collector.c - tests what a takeover sends: through a collector, after a graceful leave, and
 * to a slow member. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/write/sequencer_takeover.h"
#include "tests/unit/mesh/topics/writers.h"

static uint32_t collector, requester, member; /* in the order of their instances */
static uint32_t sent[CLUSTER_NODES][CLUSTER_NODES][UINT8_MAX + 1];

static struct topics *topics_at(uint32_t node)
{
    return cluster_nodes[node].mesh->topics;
}

static uint64_t instance_of(uint32_t node)
{
    return mesh_instance(cluster_nodes[node].mesh);
}

static void count_message(uint32_t from, uint32_t to, const struct message *message)
{
    sent[from][to][message->kind]++;
}

static void start(uint32_t direct_collect_max)
{
    cluster_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.direct_collect_max = direct_collect_max;
    messages_open();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        collector = instance_of(node) < instance_of(collector) ? node : collector;
        member = instance_of(node) > instance_of(member) ? node : member;
    }
    requester = 3 - collector - member;
    cluster_tap = count_message;
}

TestSuite(collector, .fini = cluster_end);

static void collect(uint64_t wait_ms)
{
    cluster_tell(clients[requester], MESH_TICK);
    sequencer_takeover_member_back(topics_at(requester));
    cluster_tell(clients[requester], MESH_TICK);
    cluster_wait_ms(wait_ms);
}

static bool is_collecting(uint32_t node)
{
    return sequencer_map_is_collecting(topics_at(node));
}

static void set_at(uint32_t node, const char *value)
{
    const struct topic_set set = {.path = span_text(pubsub_path_of(node, ALL, 0))};
    uint64_t write = writers_send(clients[node], set, value);
    for (int ms = 0; ms < SECOND && writers_result(clients[node], write).code == WRITERS_PENDING;
         ms++)
        cluster_wait_ms(1);
    cr_assert_eq(writers_result(clients[node], write).code, ERROR_OK);
}

/* Requires that the requester has the value at the moment at which its collection ends. */
static void expect_collected(const char *path, const char *value)
{
    char found[64] = "";
    for (int ms = 0; is_collecting(requester); ms++, cluster_wait_ms(1))
        cr_assert_lt(ms, 5 * SECOND);
    (void)pubsub_fetch(clients[requester], path, found);
    cr_assert_str_eq(found, value);
}

Test(collector, answers_for_all_members)
{
    start(1);
    collect(20);
    cr_assert_not(is_collecting(requester));
    cr_assert_eq(sent[requester][collector][KIND_LOG_COLLECT], 0);
    cr_assert_eq(sent[requester][member][KIND_LOG_COLLECT], 0);
    cr_assert_eq(sent[member][collector][KIND_LOG_GATHER], 1);
}

Test(collector, does_not_answer_for_a_member_that_it_cannot_reach)
{
    start(1);
    cluster_hold(collector, member, CHANNEL_FORWARD);
    collect(200);
    cr_assert_not(is_collecting(requester));
    cr_assert_eq(sent[requester][collector][KIND_LOG_COLLECT], 0);
    cr_assert_eq(sent[requester][member][KIND_LOG_COLLECT], 1);
}

Test(collector, that_is_silent_is_replaced_by_the_direct_exchange)
{
    start(1);
    cluster_hold(requester, collector, CHANNEL_FORWARD);
    collect(2 * SECOND);
    cr_assert_not(is_collecting(requester));
    cr_assert_eq(cluster_count(requester, COUNTER_topic_collectors_silent), 1);
    cr_assert_gt(sent[requester][member][KIND_LOG_COLLECT], 0);
}

Test(collector, does_not_answer_for_a_member_that_considers_the_requester_dead)
{
    start(1);
    topics_member_lost(topics_at(member), instance_of(requester), false);
    collect(500);
    cr_assert(is_collecting(requester), "that member still orders writes to the requester's paths");
}

Test(collector, a_result_from_before_a_restart_does_not_end_the_collection)
{
    start(1);
    cluster_hold(collector, requester, CHANNEL_FORWARD);
    collect(20);
    cluster_break_forward(member, requester);
    set_at(member, "later");
    collect(20);
    pubsub_release(collector, requester);
    expect_collected(pubsub_path_of(member, ALL, 0), "later");
}

Test(collector, is_not_needed_after_a_graceful_leave)
{
    start(8);
    set_at(member, "last");
    const char *path = pubsub_path_of(member, ALL, 0);
    cluster_tell(clients[member], MESH_STOP);
    cluster_wait_ms(2 * SECOND);
    cr_assert_eq(topics_at(requester)->sequencers.count, 2);
    expect_collected(path, "last");
    cr_assert_eq(sent[requester][collector][KIND_LOG_COLLECT], 0);
    cr_assert_eq(sent[collector][requester][KIND_LOG_COLLECT], 0);
}

Test(collector, a_successor_that_lacks_what_the_leaver_had_of_another_log_collects)
{
    start(8);
    cluster_hold(collector, requester, CHANNEL_FORWARD);
    cluster_hold(requester, member, CHANNEL_FORWARD);
    set_at(collector, "elsewhere");
    cluster_tell(clients[member], MESH_STOP);
    for (int ms = 0; topics_at(requester)->sequencers.count == 3; ms++, cluster_wait_ms(1))
        cr_assert_lt(ms, 20 * SECOND);
    cluster_wait_ms(100);
    cr_assert(is_collecting(requester));
    cr_assert_gt(sent[requester][collector][KIND_LOG_COLLECT], 0);
}

Test(collector, a_slow_member_is_asked_with_backoff_however_often_the_collection_restarts)
{
    start(8);
    cluster_hold(member, requester, CHANNEL_FORWARD);
    for (int losses = 0; losses < 20; losses++)
        collect(45);
    cr_assert_leq(sent[requester][member][KIND_LOG_COLLECT], 5);
    pubsub_release(member, requester);
    cr_assert_not(is_collecting(requester), "a stale answer causes the next request at once");
}

Test(collector, a_member_holds_a_request_until_it_can_answer)
{
    start(8);
    cluster_break_forward(member, requester);
    collect(10);
    cluster_hold(requester, member, CHANNEL_FORWARD);
    cluster_mend_forward(member, requester);
    cr_assert_not(is_collecting(requester));
}
