/* test_prefetch.c - tests that workers get requests ahead, and hand back what they cannot start. */
#include "tests/unit/mesh/requests/pool_model.h"

TestSuite(prefetch, .init = model_begin, .fini = model_end);

static struct model_worker *add_worker(uint32_t node, uint32_t job_ms)
{
    return model_add_worker((struct model_worker){
        .node = node, .servers = 1, .is_declared = true, .job_ms = job_ms, .round_trip_ms = 2});
}

Test(prefetch, hides_a_round_trip_that_is_as_long_as_a_job)
{
    const struct model_worker *worker = add_worker(0, 2);
    for (uint32_t node = 0; node < 2; node++) {
        struct model_caller *caller =
            model_add_caller((struct model_caller){.node = node, .per_second = 600});
        model_run_ms(1000);
        model_reset();
        model_run_ms(1000);
        cr_assert_geq(caller->outcomes[ERROR_OK], 490, "%u", caller->outcomes[ERROR_OK]);
        cr_assert_leq(worker->most, 3, "it gets no more than it needs");
        caller->per_second = 0;
        model_run_ms(1000);
    }
}

Test(prefetch, sends_nothing_ahead_of_long_jobs)
{
    const struct model_worker *worker = add_worker(0, 100);
    model_send(model_add_caller((struct model_caller){}), 20);
    model_run_ms(2100);
    cr_assert(worker->started == 20 && worker->most == 1);
}

Test(prefetch, recalls_what_waits_behind_a_long_job)
{
    struct model_worker *workers[] = {add_worker(0, 2), add_worker(1, 2)};
    for (uint32_t i = 0; i < 2; i++) {
        struct model_caller *caller = model_add_caller((struct model_caller){.node = 0});
        model_send(caller, 50);
        model_run_ms(20);
        workers[i]->next_ms = 1000;
        model_run_ms(200);
        cr_assert_eq(caller->outcomes[ERROR_OK], 49);
        cr_assert_gt(cluster_count(i, COUNTER_requests_handed_back), 0);
        model_run_ms(1000);
        cr_assert_eq(caller->outcomes[ERROR_OK], 50);
    }
    cr_assert_eq(workers[0]->started + workers[1]->started, 100, "each has run once");
}

Test(prefetch, spares_a_worker_that_has_blocked_with_a_request)
{
    struct model_worker *worker = add_worker(0, 2);
    struct model_caller *caller = model_add_caller((struct model_caller){});
    worker->blocks = true;
    model_send(caller, 50);
    model_run_ms(20);
    worker->next_ms = 1000;
    model_run_ms(1100);
    cr_assert_gt(worker->most, 1);
    model_reset();
    model_send(caller, 50);
    model_run_ms(400);
    cr_assert(worker->started >= 50 && worker->most == 1);
}

Test(prefetch, does_not_retry_a_prefetched_request_whose_worker_is_lost)
{
    struct model_worker *lost = add_worker(0, 2);
    const struct model_worker *other = add_worker(1, 2);
    struct model_caller *caller = model_add_caller((struct model_caller){.node = 0});
    model_send(caller, 50);
    model_run_ms(20);
    uint32_t held = lost->count;
    cr_assert_gt(held, 1);
    cluster_disconnect(lost->client);
    lost->count = 0;
    model_run_ms(200);
    cr_assert_geq(caller->outcomes[ERROR_HANDLER_LOST], held);
    cr_assert_eq(caller->outcomes[ERROR_HANDLER_LOST] + caller->outcomes[ERROR_OK], 50);
    cr_assert_eq(other->count, 0);
}

Test(prefetch, refuses_the_return_of_a_request_that_had_a_slot)
{
    uint32_t worker = workers_open(0, "jobs", 1), caller = cluster_open(0, nullptr, nullptr);
    workers_ask(caller, 1, (struct request){});
    (void)workers_answer(worker, ERROR_MOVED);
    cr_assert_not_null(cluster_find(worker, KIND_ERROR, 0));
    cr_assert_eq(workers_held(worker), 0);
}

Test(prefetch, counts_the_jobs_of_a_former_connection)
{
    uint32_t worker = cluster_open(0, nullptr, nullptr), caller = cluster_open(1, nullptr, nullptr);
    workers_register(worker, "jobs", (struct registration){.concurrency = 1, .occupied = 1});
    workers_ask(caller, 1, (struct request){});
    cr_assert_eq(workers_held(worker), 0);
    const struct registration update = {
        .kind = HANDLER_REQUEST, .path = span_text("jobs"), .is_update = true};
    cluster_say(worker, KIND_REGISTER, 0, &registration_schema, &update, (struct span){});
    cr_assert_eq(workers_held(worker), 1);
}
