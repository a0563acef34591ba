/* test_adaptive_limit.c - tests that an overloaded handler without a concurrency gets a limit, and
 * that no other handler does. */
#include "tests/unit/mesh/requests/pool_model.h"

TestSuite(adaptive_limit, .init = model_begin, .fini = model_end);

/* Requires that 85% of the capacity succeed, from the third timeout on. */
static void overload(struct model_worker worker, uint32_t caller_node, uint32_t times,
                     uint32_t timeout_ms)
{
    uint32_t capacity = 1000 * worker.servers / worker.job_ms, seconds = 8 * timeout_ms / 1000;
    const struct model_worker *added = model_add_worker(worker);
    const struct model_caller *caller = model_add_caller((struct model_caller){
        .node = caller_node, .per_second = times * capacity, .timeout_ms = timeout_ms});
    model_run_ms(4 * timeout_ms);
    model_reset();
    model_run_ms(1000 * seconds);
    cr_assert_geq(100 * caller->outcomes[ERROR_OK], 85 * capacity * seconds,
                  "%u of %u succeed, %u time out; the worker held up to %u",
                  caller->outcomes[ERROR_OK], capacity * seconds, caller->outcomes[ERROR_TIMEOUT],
                  added->most);
    cr_assert_eq(cluster_count(0, COUNTER_handlers_limited), 1);
    cr_assert(cluster_heard(0, NOTICE_HANDLER_LIMITED));
}

Test(adaptive_limit, protects_a_worker_at_twice_the_load)
{
    overload((struct model_worker){.servers = 1, .job_ms = 50, .lengths = MODEL_EXPONENTIAL}, 0, 2,
             2000);
}

Test(adaptive_limit, protects_a_remote_worker_at_ten_times_the_load)
{
    overload((struct model_worker){.servers = 1, .job_ms = 50}, 1, 10, 2000);
}

Test(adaptive_limit, finds_the_parallelism_of_a_worker)
{
    overload((struct model_worker){.servers = 20, .job_ms = 100, .lengths = MODEL_EXPONENTIAL}, 1,
             3, 1000);
}

Test(adaptive_limit, protects_a_worker_whose_jobs_take_a_third_of_the_timeout)
{
    overload((struct model_worker){.servers = 20, .job_ms = 1000}, 0, 3, 3000);
}

Test(adaptive_limit, follows_a_worker_that_slows_down_and_ends_with_the_overload)
{
    struct model_worker *worker =
        model_add_worker((struct model_worker){.servers = 2, .job_ms = 20});
    struct model_caller *caller =
        model_add_caller((struct model_caller){.per_second = 200, .timeout_ms = 1000});
    model_run_ms(4000);
    worker->job_ms = 200;
    model_run_ms(5000);
    model_reset();
    model_run_ms(5000);
    cr_assert_geq(caller->outcomes[ERROR_OK], 43, "%u of 50", caller->outcomes[ERROR_OK]);
    worker->job_ms = 20;
    caller->per_second = 1;
    model_run_ms(13000);
    worker->servers = 0;
    model_send(caller, 50);
    model_run_ms(1);
    cr_assert_geq(worker->count, 50, "it gets all at once again");
}

static void require_no_limit(struct model_worker worker, uint32_t timeout_ms, uint32_t short_ms)
{
    (void)model_add_worker(worker);
    (void)model_add_caller((struct model_caller){.per_second = 50, .timeout_ms = timeout_ms});
    (void)model_add_caller((struct model_caller){.per_second = 50, .timeout_ms = short_ms});
    model_run_ms(20000);
    cr_assert_eq(cluster_count(0, COUNTER_handlers_limited), 0);
}

Test(adaptive_limit, spares_a_handler_that_holds_requests_and_answers_in_time)
{
    require_no_limit((struct model_worker){.job_ms = 1900}, 2000, 2000);
}

Test(adaptive_limit, spares_a_slow_handler_whose_callers_are_impatient)
{
    require_no_limit((struct model_worker){.job_ms = 1000}, 2000, 900);
}

Test(adaptive_limit, spares_a_long_poll_that_often_expires)
{
    require_no_limit((struct model_worker){.job_ms = 2000, .lengths = MODEL_UNIFORM}, 2000, 2000);
}
