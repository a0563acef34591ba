/* test_request_queues.c - tests that requests for workers with a concurrency wait, take turns, or
 * are shed. */
#include "tests/unit/mesh/requests/workers.h"

static uint32_t callers[CLUSTER_NODES];

static void set_up(void)
{
    workers_start_nodes();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        callers[i] = cluster_open(i, NULL, NULL);
}

TestSuite(request_queues, .init = set_up, .fini = cluster_end);

static void ask(uint32_t caller, uint64_t first, uint64_t last)
{
    for (uint64_t number = first; number <= last; number++)
        workers_ask(caller, number, (struct request){0});
}

Test(request_queues, keeps_the_order_of_a_caller_at_a_local_and_at_a_remote_worker)
{
    uint32_t worker = workers_open(0, "jobs", 1);
    for (uint32_t node = 0; node < 2; node++) {
        ask(callers[node], 1, 5);
        for (uint64_t number = 1; number <= 5; number++) {
            cr_assert_eq(workers_answer(worker, ERROR_OK), number);
            cr_assert_eq(cluster_outcome(callers[node], number), ERROR_OK);
        }
        cr_assert_eq(cluster_count(node, COUNTER_requests_queued), 4);
    }
    cr_assert_eq(cluster_count(0, COUNTER_requests_handed_back), 0, "a node knows its own load");
}

Test(request_queues, gives_a_waiting_request_to_whichever_worker_becomes_free)
{
    uint32_t workers[] = {workers_open(0, "jobs", 1), workers_open(1, "jobs", 1),
                          workers_open(2, "jobs", 1)};
    ask(callers[0], 1, 6);
    for (uint64_t i = 0; i < 3; i++) {
        cr_assert_leq(workers_answer(workers[2 - i], ERROR_OK), 3);
        cr_assert_eq(workers_held(workers[2 - i]), 4 + i);
    }
}

Test(request_queues, finds_the_idle_worker_when_other_nodes_keep_the_rest_busy)
{
    uint32_t workers[] = {workers_open(0, "jobs", 1), workers_open(1, "jobs", 1),
                          workers_open(2, "jobs", 1)};
    ask(callers[0], 1, 1);
    ask(callers[1], 2, 2);
    for (uint64_t number = 3; number < 20; number++) {
        ask(callers[1], number, number);
        cr_assert_eq(workers_answer(workers[2], ERROR_OK), number);
    }
}

Test(request_queues, lets_nodes_take_turns_at_one_worker)
{
    uint32_t worker = workers_open(0, "jobs", 1);
    unsigned served[CLUSTER_NODES] = {0};
    for (uint64_t node = 0; node < CLUSTER_NODES; node++)
        ask(callers[node], 100 * node + 1, 100 * node + 10);
    (void)workers_answer(worker, ERROR_OK);
    for (int i = 0; i < 9; i++)
        served[workers_answer(worker, ERROR_OK) / 100]++;
    cr_assert(served[0] == 3 && served[1] == 3 && served[2] == 3);
}

Test(request_queues, serves_another_caller_before_the_rest_of_a_flood)
{
    uint32_t worker = workers_open(1, "jobs", 1), other = cluster_open(0, NULL, NULL);
    ask(callers[0], 1, 40);
    ask(other, 100, 100);
    cr_assert_eq(workers_answer(worker, ERROR_OK), 1);
    cr_assert_eq(workers_answer(worker, ERROR_OK), 2);
    cr_assert_eq(workers_answer(worker, ERROR_OK), 100);
}

Test(request_queues, never_uses_the_parent_path_for_a_busy_one)
{
    uint32_t parent = workers_open(0, "jobs", 0), worker = workers_open(1, "jobs/eu", 1);
    for (uint64_t number = 1; number <= 5; number++)
        workers_ask(callers[0], number, (struct request){.path = span_text("jobs/eu/a")});
    cluster_wait_ms(4000);
    cr_assert_eq(workers_held(parent), 0);
    for (uint64_t number = 1; number <= 5; number++)
        cr_assert_eq(workers_answer(worker, ERROR_OK), number);
}

Test(request_queues, cancels_a_waiting_request_without_the_worker)
{
    uint32_t worker = workers_open(1, "jobs", 1);
    ask(callers[0], 1, 3);
    cluster_say(callers[0], KIND_CANCEL, 2, NULL, NULL, (struct span){0});
    cr_assert_eq(cluster_outcome(callers[0], 2), ERROR_CANCELLED);
    cr_assert_eq(workers_answer(worker, ERROR_OK), 1);
    cr_assert_eq(workers_answer(worker, ERROR_OK), 3);
}

Test(request_queues, drops_the_waiting_requests_of_a_caller_that_has_gone)
{
    uint32_t worker = workers_open(1, "jobs", 1);
    ask(callers[0], 1, 3);
    cluster_disconnect(callers[0]);
    (void)workers_answer(worker, ERROR_OK);
    cr_assert_eq(workers_held(worker), 0);
    ask(callers[1], 7, 7);
    cr_assert_eq(workers_held(worker), 7, "the declined offer has freed the slot");
}

Test(request_queues, keeps_the_slot_of_a_cancelled_request_until_the_worker_answers)
{
    uint32_t worker = workers_open(1, "jobs", 1);
    ask(callers[0], 1, 2);
    cluster_say(callers[0], KIND_CANCEL, 1, NULL, NULL, (struct span){0});
    cluster_wait_ms(1200);
    cr_assert_eq(workers_answer(worker, ERROR_HANDLER_ERROR), 1);
    cr_assert_eq(workers_held(worker), 2);
}

Test(request_queues, frees_the_slot_of_a_request_that_is_never_answered)
{
    uint32_t worker = workers_open(0, "jobs", 1);
    workers_ask(callers[0], 1, (struct request){.timeout_ms = 100});
    workers_ask(callers[0], 2, (struct request){.timeout_ms = 100000});
    for (int second = 0; second <= REGISTRATION_SLOT_GRACE_MS / 1000; second++) {
        cluster_forget(worker);
        cluster_say(worker, KIND_PONG, 0, NULL, NULL, (struct span){0});
        cluster_say(callers[0], KIND_PONG, 0, NULL, NULL, (struct span){0});
        cluster_wait_ms(1000);
        cr_assert_eq(workers_held(worker), second == REGISTRATION_SLOT_GRACE_MS / 1000 ? 2 : 0);
    }
}

Test(request_queues, sheds_a_request_before_its_deadline_if_a_job_no_longer_fits)
{
    uint32_t worker = workers_open(1, "jobs", 1);
    for (uint64_t number = 1; number <= 4; number++)
        workers_ask(callers[0], number, (struct request){.timeout_ms = 1400});
    for (uint64_t number = 1; number <= 2; number++) {
        cluster_wait_ms(400);
        cr_assert_eq(workers_answer(worker, ERROR_OK), number);
    }
    cluster_wait_ms(200);
    cr_assert_eq(cluster_outcome(callers[0], 4), ERROR_OVERLOADED);
    cr_assert(cluster_heard(0, NOTICE_HANDLERS_OVERLOADED));
    cr_assert_eq(cluster_count(0, COUNTER_requests_shed), 1);
    cr_assert_eq(workers_answer(worker, ERROR_OK), 3);
    cr_assert_eq(workers_held(worker), 0);
}

Test(request_queues, refuses_at_once_what_the_measured_rate_cannot_serve)
{
    uint32_t worker = workers_open(0, "jobs", 1);
    ask(callers[0], 1, 40);
    for (int i = 0; i < 20; i++) {
        cluster_wait_ms(100);
        (void)workers_answer(worker, ERROR_OK);
    }
    workers_ask(callers[0], 41, (struct request){.timeout_ms = 1500});
    cr_assert_eq(cluster_outcome(callers[0], 41), ERROR_OVERLOADED, "19 wait, which takes 1.9 s");
    workers_ask(callers[0], 42, (struct request){.timeout_ms = 2500});
    cr_assert_null(cluster_find(callers[0], KIND_RESPONSE, 42));
}

Test(request_queues, gives_a_new_worker_only_what_it_can_take)
{
    (void)workers_open(0, "jobs", 1);
    ask(callers[0], 1, 20);
    uint32_t added = cluster_open(1, NULL, NULL);
    const struct registration registration = {
        .kind = HANDLER_REQUEST, .path = span_text("jobs"), .concurrency = 3};
    cluster_say(added, KIND_REGISTER, 1, &registration_schema, &registration, (struct span){0});
    cluster_wait_ms(2500);
    cr_assert_eq(cluster_letters(added, KIND_REQUEST), 3);
    cr_assert_eq(cluster_count(1, COUNTER_requests_handed_back), 0);
}

Test(request_queues, ends_waiting_requests_as_not_executed_when_the_last_worker_goes)
{
    uint32_t worker = workers_open(1, "jobs", 1);
    ask(callers[0], 1, 3);
    cluster_disconnect(worker);
    cluster_wait_ms(300);
    cr_assert_eq(cluster_outcome(callers[0], 1), ERROR_HANDLER_LOST);
    cr_assert_eq(cluster_outcome(callers[0], 2), ERROR_NO_HANDLER);
    cr_assert_eq(cluster_outcome(callers[0], 3), ERROR_NO_HANDLER);
}

Test(request_queues, takes_an_offer_back_from_a_frozen_node)
{
    uint32_t worker = workers_open(0, "jobs", 1);
    ask(callers[1], 1, 2);
    cluster_stop(1);
    (void)workers_answer(worker, ERROR_OK);
    ask(callers[0], 7, 7);
    cr_assert_eq(workers_held(worker), 0);
    cluster_wait_ms(600);
    cr_assert_eq(workers_held(worker), 7);
}

Test(request_queues, reports_a_timeout_if_the_library_drops_a_request_at_its_deadline)
{
    uint32_t worker = workers_open(1, "jobs", 1);
    workers_ask(callers[0], 1, (struct request){.timeout_ms = 100});
    cluster_wait_ms(99);
    (void)workers_answer(worker, ERROR_HANDLER_ERROR);
    cr_assert_eq(cluster_outcome(callers[0], 1), ERROR_TIMEOUT);
}

Test(request_queues, finds_the_parent_on_a_node_that_no_longer_serves_the_path)
{
    uint32_t worker = workers_open(1, "jobs/eu", 0), parent = workers_open(1, "jobs", 0);
    uint32_t last = workers_open(2, "jobs/eu", 0);
    cluster_hold(2, 1, CHANNEL_FORWARD); /* node 1 still lists the worker of node 2 */
    cluster_disconnect(last);
    cluster_wait_ms(50);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_disconnect(worker);
    workers_ask(callers[0], 1, (struct request){.path = span_text("jobs/eu")});
    cluster_release_all();
    cr_assert_eq(workers_held(parent), 1);
}

Test(request_queues, does_not_take_a_long_job_for_silence)
{
    (void)workers_open(1, "jobs", 1);
    (void)workers_open(2, "jobs", 1);
    ask(callers[0], 1, 3);
    cluster_wait_ms(5000);
    ask(callers[1], 1, 1);
    cr_assert_eq(cluster_count(0, COUNTER_handlers_unresponsive), 0);
    cr_assert_eq(cluster_count(1, COUNTER_handlers_unresponsive), 0);
}

Test(request_queues, loses_no_more_than_the_concurrency_to_a_frozen_node)
{
    (void)workers_open(1, "jobs", 1);
    uint32_t worker = workers_open(0, "jobs", 1);
    cluster_stop(1);
    ask(callers[0], 1, 10);
    for (uint64_t number = 1; number <= 10; number += number == 1 ? 2 : 1)
        cr_assert_eq(workers_answer(worker, ERROR_OK), number);
}

Test(request_queues, uses_the_free_slot_of_a_session_that_is_busy_on_another_path)
{
    uint32_t worker = workers_open(1, "jobs", 1);
    workers_register(worker, "mail", (struct registration){.concurrency = 1});
    ask(callers[0], 1, 1);
    workers_ask(callers[0], 2, (struct request){.path = span_text("mail")});
    cr_assert_eq(cluster_letters(worker, KIND_REQUEST), 2);
}

Test(request_queues, lets_short_requests_wait_after_long_jobs)
{
    uint32_t worker = workers_open(0, "jobs", 1);
    ask(callers[0], 1, 2);
    for (int i = 0; i < 2; i++) {
        cluster_wait_ms(2000);
        (void)workers_answer(worker, ERROR_OK);
    }
    for (uint64_t number = 11; number <= 20; number++)
        workers_ask(callers[0], number, (struct request){.timeout_ms = 1000});
    for (uint64_t number = 11; number <= 20; number++) {
        cluster_wait_ms(5);
        cr_assert_eq(workers_answer(worker, ERROR_OK), number);
    }
}

Test(request_queues, avoids_a_worker_only_after_its_second_timeout)
{
    (void)workers_open(0, "jobs", 4);
    (void)workers_open(1, "jobs", 4);
    for (uint64_t number = 1; number <= 2; number++) {
        workers_ask(callers[0], number, (struct request){.timeout_ms = 2000});
        cluster_wait_ms(2100);
        cr_assert_eq(cluster_count(0, COUNTER_handlers_unresponsive), number - 1);
    }
}
