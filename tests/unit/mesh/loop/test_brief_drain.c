/* test_brief_drain.c - tests the brief drain. Node 0 receives SIGTERM with the default
 * drain.limit. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "proto/emit.h"
#include "proto/topic.h"
#include "tests/unit/mesh/requests/workers.h"
#include "tests/unit/mesh/returners.h"

static uint32_t caller; /* at node 2 */

static void three(void)
{
    returners_cluster(3, 1);
    caller = cluster_open(2, NULL, NULL);
}

TestSuite(brief_drain, .init = three, .fini = cluster_end);

static void terminate(uint32_t node)
{
    cluster_tell(cluster_connect(node), MESH_DRAIN);
}

static bool is_draining(uint32_t node)
{
    return !cluster_nodes[node].is_stopped && mesh_stage(cluster_nodes[node].mesh) == MESH_LEAVING;
}

/* Returns how much longer node 0 drains. */
static uint32_t await_end_ms(void)
{
    uint32_t ms = 0;
    for (; is_draining(0) && ms < 20000; ms += 10)
        cluster_wait_ms(10);
    return ms;
}

static void answer(uint32_t worker)
{
    const struct message *request = cluster_find(worker, KIND_REQUEST, 0);
    cr_assert_not_null(request);
    cluster_respond(worker, request->correlation, "done");
}

Test(brief_drain, a_node_without_clients_stops_at_once)
{
    terminate(0);
    cr_assert_eq(mesh_stage(cluster_nodes[0].mesh), MESH_STOPPING);
    cr_assert_not(cluster_heard(0, NOTICE_DRAINED));
}

Test(brief_drain, an_idle_client_that_cannot_move_is_not_awaited)
{
    cluster_register(cluster_open(0, NULL, NULL), "work");
    terminate(0);
    cr_assert_leq(await_end_ms(), 10);
}

Test(brief_drain, an_idle_client_that_finds_no_other_node_is_given_up_and_can_resume)
{
    struct returner client = returners_open(0, "fx");
    cluster_register(client.connection, "work");
    terminate(0);
    cr_assert_leq(await_end_ms(), 600);
    cr_assert_eq(cluster_letters(client.connection, KIND_MOVE), 1);
    cluster_wait_ms(2000);
    returners_move(&client, 1);
}

/* It reads MOVE only after its backlog, and its inbox has no replica. */
Test(brief_drain, a_subscriber_that_is_behind_is_awaited)
{
    const struct subscription news = {.selector = span_text("n"), .emitted = true, .delivery = 1};
    const struct emit message = {.path = span_text("n"), .type = VALUE_STRING, .delivery = 1};
    struct returner client = returners_open(0, "fx");
    cluster_say(client.connection, KIND_SUBSCRIBE, 7, &subscription_schema, &news,
                (struct span){0});
    cluster_wait_ms(2000);
    cluster_say(caller, KIND_EMIT, 8, &emit_schema, &message, span_text("tea"));
    cluster_wait_ms(100);
    cr_assert_not_null(cluster_find(client.connection, KIND_DONE, 7));
    terminate(0);
    cluster_wait_ms(2000);
    cr_assert(is_draining(0));
    cr_assert_leq(await_end_ms(), 3100);
}

Test(brief_drain, a_subscriber_on_a_slow_link_is_awaited_until_it_has_read_its_move)
{
    struct returner client = returners_open(0, "fx");
    cluster_say(client.connection, KIND_SUBSCRIBE, 7, &subscription_schema,
                &(struct subscription){.selector = span_text("n")}, (struct span){0});
    terminate(0);
    cluster_wait_ms(3000);
    cr_assert(is_draining(0));
    cluster_say(client.connection, KIND_PONG,
                cluster_find(client.connection, KIND_PING, 0)->correlation, NULL, NULL,
                (struct span){0});
    cr_assert_leq(await_end_ms(), 600);
}

Test(brief_drain, a_worker_moves_and_finishes_its_request)
{
    struct returner worker = returners_open(0, "fx");
    uint32_t former = worker.connection;
    cluster_register(former, "work");
    cluster_request(caller, 7, "work", "tea");
    terminate(0);
    cluster_wait_ms(1000); /* it is busy, so the node has more patience */
    returners_move(&worker, 1);
    cluster_register(worker.connection, "work");
    cluster_wait_ms(2000);
    answer(former);
    cr_assert_eq(cluster_outcome(caller, 7), ERROR_OK);
    cr_assert_leq(await_end_ms(), 100);
    cr_assert_eq(cluster_count(0, COUNTER_drain_cut), 0);
}

Test(brief_drain, a_busy_client_that_cannot_move_finishes_its_request)
{
    uint32_t client = cluster_open(0, NULL, NULL);
    cluster_register(caller, "work");
    cluster_request(client, 7, "work", "tea");
    terminate(0);
    cluster_wait_ms(3000);
    answer(caller);
    cr_assert_eq(cluster_outcome(client, 7), ERROR_OK);
    cr_assert_leq(await_end_ms(), 100);
}

Test(brief_drain, a_busy_worker_that_stays_gets_no_requests_near_the_end)
{
    struct returner worker = returners_open(0, "fx");
    uint32_t other = cluster_open(1, NULL, NULL);
    cluster_register(worker.connection, "work");
    cluster_request(caller, 7, "work", "tea");
    cluster_register(other, "work");
    terminate(0);
    cluster_wait_ms(3700);
    for (uint64_t i = 0; i < 6; i++)
        cluster_request(caller, 8 + i, "work", "tea");
    cr_assert_eq(cluster_letters(other, KIND_REQUEST), 6);
    answer(worker.connection);
    cr_assert_eq(cluster_outcome(caller, 7), ERROR_OK);
    cr_assert_leq(await_end_ms(), 1100, "callers wait a second for the closed worker");
}

Test(brief_drain, a_long_request_is_cut_after_five_seconds)
{
    struct returner worker = returners_open(0, "fx");
    cluster_register(worker.connection, "work");
    cluster_request(caller, 7, "work", "tea");
    terminate(0);
    uint32_t took_ms = await_end_ms();
    cr_assert(took_ms >= 5000 && took_ms <= 5100, "%u ms", took_ms);
    cr_assert_eq(cluster_count(0, COUNTER_drain_cut), 1);
    cluster_wait_ms(2000);
    cr_assert(cluster_nodes[0].is_stopped && cluster_nodes[0].stopped_with == NOTICE_LEFT);
}

Test(brief_drain, nobody_is_awaited_when_all_members_stop)
{
    for (uint32_t node = 0; node < 3; node++) {
        struct returner worker = returners_open(node, "fx");
        cluster_register(worker.connection, "work");
        cluster_request(worker.connection, 7, "work", "tea");
    }
    for (uint32_t node = 0; node < 3; node++)
        terminate(node);
    cluster_wait_ms(150);
    for (uint32_t node = 0; node < 3; node++)
        cr_assert_not(is_draining(node), "node %u", node);
}

Test(brief_drain, an_explicit_limit_of_zero_moves_nobody)
{
    struct returner client = returners_open(0, "fx");
    cluster_nodes[0].config.drain_limit_ms = 0;
    terminate(0);
    cr_assert_eq(mesh_stage(cluster_nodes[0].mesh), MESH_STOPPING);
    cr_assert_eq(cluster_letters(client.connection, KIND_MOVE), 0);
}

Test(brief_drain, requests_that_still_wait_near_the_end_fail_as_not_executed)
{
    uint32_t worker = workers_open(1, "jobs", 1), client = cluster_open(0, NULL, NULL);
    for (uint64_t number = 1; number <= 3; number++)
        workers_ask(client, number, (struct request){.timeout_ms = 30000});
    terminate(0);
    cluster_wait_ms(3000);
    cr_assert_eq(workers_answer(worker, ERROR_OK), 1);
    cluster_wait_ms(1000);
    cr_assert_eq(cluster_outcome(client, 3), ERROR_CLUSTER_ROUTING);
    cr_assert_eq(workers_answer(worker, ERROR_OK), 2);
    cr_assert_eq(cluster_outcome(client, 2), ERROR_OK);
    cr_assert_leq(await_end_ms(), 100);
    cr_assert_eq(workers_held(worker), 0);
}

Test(brief_drain, so_do_those_that_wait_at_a_stop_without_a_drain)
{
    uint32_t client = cluster_open(0, NULL, NULL);
    (void)workers_open(1, "jobs", 1);
    for (uint64_t number = 1; number <= 2; number++)
        workers_ask(client, number, (struct request){});
    cluster_tell(cluster_connect(0), MESH_STOP);
    cluster_wait_ms(100);
    cr_assert_null(cluster_find(client, KIND_RESPONSE, 1));
    cr_assert_eq(cluster_outcome(client, 2), ERROR_CLUSTER_ROUTING);
}
