/* test_traffic_split.c - tests that a worker with a share gets that share of the requests. */
#include "tests/unit/mesh/requests/pool_model.h"

TestSuite(traffic_split, .init = model_begin, .fini = model_end);

static struct model_worker *plain[3];

/* servers: their concurrency; 0: none. */
static void add_plain(uint16_t servers, uint32_t job_ms)
{
    for (uint32_t node = 0; node < 3; node++)
        plain[node] = model_add_worker((struct model_worker){.node = node,
                                                             .servers = servers,
                                                             .is_declared = servers > 0,
                                                             .job_ms = job_ms,
                                                             .lengths = MODEL_UNIFORM});
}

static struct model_worker *add_canary(uint32_t node, uint16_t percent, const char *version,
                                       uint16_t servers, uint32_t job_ms)
{
    return model_add_worker((struct model_worker){.node = node,
                                                  .servers = servers,
                                                  .is_declared = servers > 0,
                                                  .job_ms = job_ms,
                                                  .lengths = MODEL_UNIFORM,
                                                  .has_share = true,
                                                  .share = (uint16_t)(percent * 100),
                                                  .version = version});
}

static struct model_caller *add_caller(uint32_t node, uint32_t per_second, uint32_t timeout_ms)
{
    return model_add_caller(
        (struct model_caller){.node = node, .per_second = per_second, .timeout_ms = timeout_ms});
}

static uint32_t plain_started(void)
{
    return plain[0]->started + plain[1]->started + plain[2]->started;
}

/* Sends requests one after the other. */
static void send_slowly(struct model_caller *caller, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        model_send(caller, 1);
        model_run_ms(4);
    }
}

static void expect_near(uint32_t count, uint32_t expected, uint32_t tolerance)
{
    cr_assert(count + tolerance >= expected && count <= expected + tolerance, "%u instead of %u",
              count, expected);
}

Test(traffic_split, is_exact_after_a_hundred_requests_from_any_node)
{
    add_plain(0, 1);
    const struct model_worker *canary = add_canary(0, 10, "2", 0, 1);
    for (uint32_t node = 0; node < 3; node++) {
        struct model_caller *caller = add_caller(node, 0, 1000);
        model_reset();
        send_slowly(caller, 100);
        expect_near(canary->started, 10, 1);
        cr_assert_eq(plain[node]->started, 100 - canary->started, "the others stay local");
    }
}

Test(traffic_split, does_not_single_out_one_of_two_alternating_callers)
{
    add_plain(0, 1);
    const struct model_worker *canary = add_canary(1, 10, "2", 0, 1);
    struct model_caller *callers[] = {add_caller(0, 0, 1000), add_caller(0, 0, 1000)};
    uint32_t got[2] = {};
    for (uint32_t i = 0; i < 600; i++) {
        uint32_t before = canary->started;
        send_slowly(callers[i % 2], 1);
        got[i % 2] += canary->started - before;
    }
    expect_near(got[0], 30, 15);
    expect_near(got[0] + got[1], 60, 1);
}

Test(traffic_split, gives_a_free_canary_only_its_share_of_a_backlog)
{
    add_plain(1, 10);
    const struct model_worker *canary = add_canary(0, 10, "2", 1, 10);
    for (uint32_t node = 0; node < 2; node++) {
        struct model_caller *caller = add_caller(node, 0, 60000);
        model_reset();
        model_send(caller, 300);
        model_run_ms(1500);
        cr_assert_eq(caller->outcomes[ERROR_OK], 300);
        expect_near(canary->started, 30, 3);
    }
}

Test(traffic_split, holds_under_load_and_overload_from_all_nodes)
{
    add_plain(1, 10);
    const struct model_worker *canary = add_canary(0, 10, "2", 1, 10);
    struct model_caller *callers[3];
    for (uint32_t node = 0; node < 3; node++)
        callers[node] = add_caller(node, 0, 500);
    for (uint32_t rate = 80; rate <= 240; rate += 160) {
        for (uint32_t node = 0; node < 3; node++)
            callers[node]->per_second = rate;
        model_run_ms(1000);
        model_reset();
        model_run_ms(2500);
        expect_near(canary->started * 1000 / (canary->started + plain_started()), 100, 15);
    }
}

Test(traffic_split, passes_over_a_busy_or_slow_canary)
{
    add_plain(4, 5);
    struct model_worker *canary = add_canary(0, 50, "2", 1, 1);
    canary->lengths = MODEL_CONSTANT;
    canary->job_ms = 300;
    struct model_caller *callers[] = {add_caller(0, 100, 2000), add_caller(1, 100, 2000)};
    model_run_ms(2000);
    cr_assert_geq(canary->started, 5, "it works as fast as it can");
    for (uint32_t i = 0; i < 2; i++)
        callers[i]->timeout_ms = 100;
    model_run_ms(2000);
    for (uint32_t i = 0; i < 2; i++) {
        cr_assert_eq(callers[i]->outcomes[ERROR_OVERLOADED] + callers[i]->outcomes[ERROR_TIMEOUT],
                     0);
        cr_assert_geq(callers[i]->outcomes[ERROR_OK] + 5, callers[i]->sent);
    }
}

Test(traffic_split, gives_the_replicas_of_a_version_one_share)
{
    add_plain(0, 1);
    const struct model_worker *replicas[] = {
        add_canary(0, 10, "2", 0, 1), add_canary(1, 20, "2", 0, 1), add_canary(2, 0, "2", 0, 1)};
    const struct model_worker *other = add_canary(1, 30, "3", 0, 1);
    for (uint32_t node = 0; node < 3; node++)
        send_slowly(add_caller(node, 0, 1000), 100);
    expect_near(replicas[0]->started + replicas[1]->started, 60, 3);
    cr_assert(replicas[0]->started > 0 && replicas[1]->started > 0 && replicas[2]->started == 0);
    expect_near(other->started, 90, 3);
}

Test(traffic_split, scales_shares_that_are_alone_or_exceed_all_requests)
{
    const struct model_worker *small = add_canary(0, 10, nullptr, 0, 1);
    struct model_caller *caller = add_caller(0, 0, 1000);
    send_slowly(caller, 20);
    cr_assert_eq(small->started, 20);
    const struct model_worker *large = add_canary(1, 30, nullptr, 0, 1);
    model_reset();
    send_slowly(caller, 100);
    expect_near(large->started, 75, 1);
    add_plain(0, 1);
    const struct model_worker *largest = add_canary(2, 85, nullptr, 0, 1);
    model_reset();
    send_slowly(caller, 125);
    cr_assert_eq(plain_started(), 0);
    expect_near(small->started, 10, 1);
    expect_near(largest->started, 85, 2);
}

Test(traffic_split, lets_the_others_take_the_overflow_of_a_full_share)
{
    add_plain(0, 1);
    const struct model_worker *canary = add_canary(1, 100, "2", 2, 1);
    struct model_caller *caller = add_caller(0, 0, 1000);
    send_slowly(caller, 20);
    cr_assert_eq(canary->started, 20);
    model_send(caller, 10);
    model_run_ms(10);
    cr_assert(caller->outcomes[ERROR_OK] == 30 && plain_started() > 0);
}

Test(traffic_split, avoids_a_failing_canary_until_it_recovers)
{
    add_plain(0, 1);
    struct model_worker *canary = add_canary(0, 20, "2", 0, 1);
    struct model_caller *caller = add_caller(0, 0, 1000);
    canary->fails = true;
    send_slowly(caller, 300);
    cr_assert_leq(caller->outcomes[ERROR_HANDLER_ERROR], 6);
    cr_assert_eq(cluster_count(0, COUNTER_handlers_failing), 1);
    canary->fails = false;
    model_run_ms(2000);
    model_reset();
    send_slowly(caller, 200);
    expect_near(canary->started, 40, 2);
}

Test(traffic_split, uses_a_standby_only_when_no_other_worker_is_left)
{
    add_plain(0, 1);
    const struct model_worker *standby = add_canary(0, 0, "2", 0, 1);
    struct model_caller *caller = add_caller(0, 0, 1000);
    plain[0]->fails = plain[1]->fails = plain[2]->fails = true;
    send_slowly(caller, 100);
    cr_assert_eq(standby->started, 0);
    for (uint32_t i = 0; i < 3; i++)
        model_unregister(plain[i]);
    send_slowly(caller, 20);
    cr_assert_eq(standby->started, 20);
}

Test(traffic_split, does_not_let_a_canary_stand_in_for_a_worker_that_has_just_left_its_node)
{
    add_plain(0, 1);
    const struct model_worker *standby = add_canary(1, 0, "2", 0, 1);
    struct model_caller *caller = add_caller(0, 0, 1000);
    model_unregister(plain[0]);
    model_run_ms(300);
    cluster_stop(0); /* it reads the requests before it learns that the worker has left */
    model_send(caller, 20);
    model_unregister(plain[1]);
    cluster_go_on(0, true);
    model_run_ms(300);
    cr_assert_gt(cluster_count(1, COUNTER_requests_handed_back), 0);
    cr_assert(standby->started == 0 && caller->outcomes[ERROR_OK] == 20);
}
