/* test_wait_chain.c - tests that a nested request never waits for the jobs that wait for it. */
#include "tests/unit/mesh/requests/workers.h"

static uint32_t caller;

static void set_up(void)
{
    workers_start_nodes();
    caller = cluster_open(2, nullptr, nullptr);
}

TestSuite(wait_chain, .init = set_up, .fini = cluster_end);

/* Sends a request that the worker gets at once, and returns the worker's number of it. */
static uint64_t start_job(uint32_t from, uint64_t number, const char *path, uint32_t worker,
                          uint64_t parent)
{
    workers_ask(from, number, (struct request){.path = span_text(path), .parent = parent});
    cr_assert_eq(workers_held(worker), number);
    uint64_t job = cluster_find(worker, KIND_REQUEST, 0)->correlation;
    cluster_forget(worker);
    return job;
}

static void nest(uint32_t worker, uint64_t number, const char *path, uint64_t parent)
{
    workers_ask(worker, number, (struct request){.path = span_text(path), .parent = parent});
}

static bool has_ended(uint32_t client, uint64_t number)
{
    return cluster_find(client, KIND_RESPONSE, number) != nullptr;
}

Test(wait_chain, refuses_the_request_that_blocks_the_last_slot_and_serves_the_other_first)
{
    uint32_t shop = workers_open(0, "shop", 2), near = cluster_open(0, nullptr, nullptr);
    uint64_t first = start_job(near, 1, "shop/order", shop, 0);
    uint64_t second = start_job(near, 2, "shop/order", shop, 0);
    nest(near, 3, "shop/order", 0);
    nest(shop, 11, "shop/stock", first);
    nest(shop, 12, "shop/stock", second);
    cr_assert_not(has_ended(shop, 11));
    cr_assert_eq(cluster_outcome(shop, 12), ERROR_OVERLOADED);
    cluster_respond(shop, second, "failed");
    cr_assert_eq(workers_held(shop), 11);
}

Test(wait_chain, lets_a_fan_out_wait_for_its_own_parts)
{
    uint32_t shop = workers_open(0, "shop", 2);
    uint64_t order = start_job(caller, 1, "shop/order", shop, 0);
    for (uint64_t number = 11; number <= 15; number++)
        nest(shop, number, "shop/stock", order);
    for (uint64_t number = 11; number <= 15; number++)
        cr_assert_eq(workers_answer(shop, ERROR_OK), number);
}

Test(wait_chain, refuses_a_call_back_through_a_service_without_a_limit)
{
    uint32_t shop = workers_open(0, "shop", 1), stock = workers_open(1, "stock", 0);
    uint64_t order = start_job(caller, 1, "shop", shop, 0);
    nest(stock, 3, "shop", start_job(shop, 2, "stock", stock, order));
    cr_assert_eq(cluster_outcome(stock, 3), ERROR_OVERLOADED);
}

Test(wait_chain, breaks_a_ring_of_services_whose_jobs_have_different_callers)
{
    static const char *const paths[] = {"shop", "stock", "billing"};
    for (uint32_t size = 2; size <= 3; size++) {
        uint32_t workers[3], refused = 0;
        uint64_t jobs[3];
        for (uint32_t i = 0; i < size; i++) {
            workers[i] = workers_open(i, paths[i], 1);
            jobs[i] = start_job(caller, 10 * size + i, paths[i], workers[i], 0);
        }
        for (uint32_t i = 0; i < size; i++)
            nest(workers[i], 1, paths[(i + 1) % size], jobs[i]);
        cluster_wait_ms(300);
        for (uint32_t i = 0; i < size; i++) {
            refused +=
                has_ended(workers[i], 1) && cluster_outcome(workers[i], 1) == ERROR_OVERLOADED;
            cluster_disconnect(workers[i]);
        }
        cr_assert_gt(refused, 0);
        cluster_wait_ms(3000);
    }
}

Test(wait_chain, lets_requests_wait_in_a_chain_of_busy_services)
{
    uint32_t shop = workers_open(0, "shop", 1), stock = workers_open(1, "stock", 1);
    uint32_t store = workers_open(2, "store", 1);
    uint64_t order = start_job(caller, 1, "shop", shop, 0);
    uint64_t count = start_job(caller, 2, "stock", stock, 0);
    uint64_t read = start_job(caller, 3, "store", store, 0);
    nest(shop, 11, "stock", order);
    nest(stock, 12, "store", count);
    cluster_wait_ms(3000);
    cr_assert(!has_ended(shop, 11) && !has_ended(stock, 12));
    cluster_respond(store, read, "done");
    cr_assert_eq(workers_answer(store, ERROR_OK), 12);
    cluster_respond(stock, count, "done");
    cr_assert_eq(workers_held(stock), 11);
}

Test(wait_chain, ignores_a_parent_that_has_ended_or_that_another_session_serves)
{
    uint32_t shop = workers_open(0, "shop", 1), other = cluster_open(0, nullptr, nullptr);
    uint64_t ended = start_job(caller, 1, "shop", shop, 0);
    cluster_respond(shop, ended, "done");
    uint64_t order = start_job(caller, 2, "shop", shop, 0);
    nest(shop, 11, "shop", ended);
    nest(other, 12, "shop", order);
    cluster_wait_ms(300);
    cr_assert(!has_ended(shop, 11) && !has_ended(other, 12));
}
