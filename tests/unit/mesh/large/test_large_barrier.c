/* test_large_barrier.c - tests the frames that subscriptions and moving sessions cost a large
 * cluster. */
#include <stdio.h>

#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

static uint32_t pulls, pushes; /* the latter from the first node to the second */

static void count_message(uint32_t from, uint32_t to, const struct message *message)
{
    pulls += message->kind == KIND_LOG_PULL;
    pushes += message->kind == KIND_LOG_ENTRIES && message->body.bytes > 0 &&
              message->correlation == 0 && from == 0 && to == 1;
}

static void start(void)
{
    devices_begin();
    devices_start(CLUSTER_NODES);
    cluster_wait_ms(3000);
    cluster_tap = count_message;
}

TestSuite(barrier, .init = start, .fini = cluster_end);

static void overload(uint32_t node)
{
    struct context *context = &cluster_nodes[node].mesh->context;
    context->lateness = (struct lateness){.level_ns = 3000 * MS_NS, .noted_ns = context->now_ns};
    pulls = pushes = 0;
}

static void request_subscription(uint32_t client, uint32_t number)
{
    char selector[16];
    snprintf(selector, sizeof selector, "t/%u", number);
    emitters_request(client, KIND_SUBSCRIBE,
                     (struct subscription){.selector = span_text(selector)});
}

Test(barrier, an_overloaded_node_covers_many_subscriptions_with_one)
{
    uint32_t client = emitters_open(0);
    uint64_t before = cluster_count(0, COUNTER_emit_barriers);
    overload(0);
    for (uint32_t number = 0; number < 20; number++) {
        request_subscription(client, number);
        cluster_wait_ms(20);
    }
    cluster_wait_ms(200);
    cr_assert_eq(cluster_letters(client, KIND_DONE), 20);
    cr_assert_leq(cluster_count(0, COUNTER_emit_barriers) - before, 2);
}

Test(barrier, the_request_and_the_answer_bring_the_entries_that_await_a_push)
{
    overload(0);
    overload(1);
    uint32_t client = emitters_open(0);
    (void)emitters_open(1);
    (void)emitters_open(1);
    request_subscription(client, 0);
    cluster_wait_ms(3);
    cr_assert_eq(cluster_letters(client, KIND_DONE), 1);
    cluster_wait_ms(500);
    cr_assert_eq(pulls, 0);
}

Test(barrier, claims_share_a_push)
{
    struct directory *directory = cluster_nodes[0].mesh->directory;
    uint32_t client = emitters_open(0);
    cluster_wait_ms(10);
    overload(0);
    for (uint32_t epoch = 1; epoch <= 20; epoch++) {
        const struct session_id id = {.instance = 77, .serial = epoch};
        cr_assert_eq(directory_session_claimed(directory, id, epoch), ERROR_OK);
        directory_session_closed(directory, id);
        cluster_say(client, KIND_PING, 0, NULL, NULL, (struct span){0});
        cluster_wait_ms(30);
    }
    cr_assert_eq(pushes, 1, "%u", pushes);
    (void)emitters_open(0);
    cluster_wait_ms(2);
    cr_assert_eq(pushes, 2, "a new session does not wait as long");
}

Test(barrier, a_handover_repeats_none_while_a_dead_member_may_refute)
{
    cluster_disconnect(devices_subscriber(1, 1));
    cluster_crash(2);
    cluster_refuse(2);
    cluster_wait_ms(1000);
    (void)devices_resume(0, DURABLE());
    cluster_wait_ms(100);
    uint64_t before = cluster_count(0, COUNTER_emit_barriers);
    cluster_wait_ms(3000);
    cr_assert_eq(cluster_count(0, COUNTER_emit_barriers), before);
    cluster_wait_ms(4000);
    cr_assert_eq(cluster_count(0, COUNTER_emit_barriers), before + 1);
}
