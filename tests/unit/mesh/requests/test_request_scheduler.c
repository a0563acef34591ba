/* test_request_scheduler.c - tests pools with mixed job lengths, speeds and callers. */
#include "tests/unit/mesh/requests/pool_model.h"

TestSuite(request_scheduler, .init = model_begin, .fini = model_end);

static struct model_worker *add_worker(uint32_t node, uint16_t servers, uint32_t job_ms)
{
    return model_add_worker((struct model_worker){
        .node = node, .servers = servers, .is_declared = true, .job_ms = job_ms});
}

static struct model_caller *add_caller(uint32_t node, uint32_t per_second, uint32_t timeout_ms)
{
    return model_add_caller(
        (struct model_caller){.node = node, .per_second = per_second, .timeout_ms = timeout_ms});
}

Test(request_scheduler, serves_all_requests_behind_one_slow_job)
{
    struct model_worker *worker = add_worker(0, 1, 50);
    for (uint32_t node = 0; node < 2; node++) {
        struct model_caller *caller = add_caller(node, 0, 10000);
        worker->next_ms = 6000;
        model_send(caller, 20);
        model_run_ms(7100);
        cr_assert_eq(caller->outcomes[ERROR_OK], 20);
    }
}

Test(request_scheduler, follows_jobs_that_slow_down_under_overload)
{
    struct model_worker *worker = add_worker(0, 1, 40);
    const struct model_caller *caller = add_caller(1, 35, 3000);
    model_run_ms(6000);
    worker->job_ms = 1000;
    model_run_ms(3000);
    model_reset();
    model_run_ms(20000);
    cr_assert_geq(caller->outcomes[ERROR_OK], 19);
    worker->job_ms = 20;
    model_run_ms(2000);
    model_reset();
    model_run_ms(3000);
    cr_assert_eq(caller->outcomes[ERROR_OVERLOADED], 0, "it has recovered");
}

Test(request_scheduler, uses_the_capacity_at_ten_times_the_load)
{
    for (uint32_t i = 0; i < 3; i++)
        add_worker(i, 1, 50)->lengths = MODEL_EXPONENTIAL;
    const struct model_caller *caller = add_caller(0, 600, 2000);
    model_run_ms(3000);
    model_reset();
    model_run_ms(10000);
    cr_assert_geq(caller->outcomes[ERROR_OK], 540, "%u", caller->outcomes[ERROR_OK]);
    cr_assert_leq(caller->outcomes[ERROR_TIMEOUT], 12, "%u", caller->outcomes[ERROR_TIMEOUT]);
}

/* The slow worker is nearer, or as near and unknown to the caller's node. */
Test(request_scheduler, gives_an_urgent_request_to_the_quick_worker)
{
    const struct model_worker *slow = add_worker(0, 1, 1500);
    struct model_caller *patient = add_caller(0, 0, 10000);
    (void)add_worker(1, 1, 10);
    for (int i = 0; i < 2; i++) {
        model_send(patient, 1);
        model_run_ms(1600);
    }
    cr_assert_eq(slow->started, 2);
    for (uint32_t node = 0; node < CLUSTER_NODES; node += 2) {
        struct model_caller *urgent = add_caller(node, 0, 1000);
        for (int i = 0; i < 8; i++) {
            model_send(urgent, 3);
            model_run_ms(100);
        }
        cr_assert_eq(urgent->outcomes[ERROR_OK], 24, "at node %u", node);
    }
}

Test(request_scheduler, tries_a_slow_worker_before_it_refuses_a_request)
{
    struct model_worker *slow = add_worker(1, 1, 1500), *stuck = add_worker(2, 1, 1500);
    struct model_caller *patient = add_caller(0, 0, 60000), *urgent = add_caller(0, 0, 1000);
    model_send(patient, 6);
    model_run_ms(4600);
    slow->job_ms = stuck->job_ms = 10;
    model_send(urgent, 10);
    model_run_ms(200);
    cr_assert_eq(urgent->outcomes[ERROR_OK], 10);
}

Test(request_scheduler, judges_a_key_by_its_own_worker)
{
    struct model_worker *first = add_worker(0, 8, 1), *second = add_worker(0, 8, 1);
    struct model_caller *callers[] = {add_caller(1, 0, 60000), add_caller(1, 0, 1000)};
    const char *keys[2] = {};
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        model_reset();
        workers_ask(callers[0]->client, 1000 + i,
                    (struct request){.affinity = span_text(names[i])});
        model_run_ms(5);
        keys[second->started] = names[i];
    }
    first->job_ms = 900;
    second->job_ms = 100;
    for (uint64_t i = 0; i < 60; i++)
        workers_ask(callers[0]->client, 2000 + i,
                    (struct request){.timeout_ms = 60000, .affinity = span_text(keys[0])});
    for (uint64_t i = 0; i < 240; i++) {
        workers_ask(callers[1]->client, 2000 + i,
                    (struct request){.timeout_ms = 1000, .affinity = span_text(keys[1])});
        model_run_ms(i % 48 == 47 ? 1000 : 0);
    }
    cr_assert_eq(callers[1]->outcomes[ERROR_OK], 240);
}

Test(request_scheduler, serves_a_light_caller_beside_a_flood_with_or_without_keys)
{
    (void)add_worker(0, 1, 100);
    (void)add_worker(0, 1, 100);
    struct model_caller *flood = add_caller(1, 40, 10000), *light = add_caller(1, 0, 3000);
    for (uint32_t kind = 0; kind < 2; kind++) {
        flood->keys = kind == 0 ? 40 : 0;
        light->keys = kind;
        model_run_ms(7000);
        model_reset();
        for (int i = 0; i < 8; i++) {
            model_send(light, 1);
            model_run_ms(500);
        }
        cr_assert_eq(light->outcomes[ERROR_OK], 8);
    }
}

Test(request_scheduler, gives_callers_equal_turns_on_whichever_node_they_are)
{
    struct model_caller *callers[9];
    (void)add_worker(0, 2, 20);
    for (uint32_t i = 0; i < 9; i++)
        callers[i] = add_caller(i < 2 ? 0 : i < 8 ? 1 : 2, 30, 2000);
    model_run_ms(2000);
    model_reset();
    model_run_ms(9000);
    for (uint32_t i = 0; i < 9; i++) {
        uint32_t served = callers[i]->outcomes[ERROR_OK];
        cr_assert(served >= 85 && served <= 115, "caller %u got %u of 900", i, served);
    }
}

Test(request_scheduler, serves_many_modest_callers_beside_a_flood_from_another_node)
{
    struct model_caller *modest[16];
    (void)add_worker(0, 4, 200);
    (void)add_caller(1, 32, 3000);
    for (uint32_t i = 0; i < 16; i++)
        modest[i] = add_caller(2, 0, 3000);
    for (uint32_t i = 0; i < 16 * 20; i++) {
        model_send(modest[i % 16], 1);
        model_run_ms(62);
    }
    model_run_ms(3000);
    for (uint32_t i = 0; i < 16; i++)
        cr_assert_eq(modest[i]->outcomes[ERROR_OK], 20);
}

Test(request_scheduler, uses_an_idle_worker_after_short_timeouts)
{
    struct model_worker *near = add_worker(0, 1, 12000), *far = add_worker(1, 1, 2500);
    struct model_caller *monitor = add_caller(0, 0, 1700), *caller = add_caller(0, 0, 30000);
    model_send(caller, 1);
    for (int i = 0; i < 2; i++) {
        model_send(monitor, 1);
        model_run_ms(2000);
    }
    cr_assert(near->started == 1 && monitor->outcomes[ERROR_TIMEOUT] == 2);
    far->job_ms = 10;
    caller->timeout_ms = 1500;
    model_send(caller, 10);
    model_run_ms(400);
    cr_assert_eq(caller->outcomes[ERROR_OK], 10);
}
