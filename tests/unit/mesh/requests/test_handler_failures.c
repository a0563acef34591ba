/* test_handler_failures.c - tests that a worker that fails far more often than the others is
 * avoided. */
#include "tests/unit/mesh/requests/workers.h"

static uint32_t caller, workers[CLUSTER_NODES]; /* the first worker is on the caller's node */
static uint64_t next_number;

static void set_up(void)
{
    workers_start_nodes();
    caller = cluster_open(0, NULL, NULL);
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        workers[i] = workers_open(i, "jobs", 0);
}

TestSuite(handler_failures, .init = set_up, .fini = cluster_end);

/* Sends requests 20 ms apart, which the local and the other workers answer with these outcomes.
 * Returns how many the local one received. */
static unsigned serve(unsigned count, enum error local, enum error others, struct request request)
{
    unsigned received = 0;
    for (unsigned sent = 0; sent < count; sent++) {
        workers_ask(caller, ++next_number, request);
        received += workers_held(workers[0]) != 0;
        for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
            if (workers_held(workers[i]) != 0)
                (void)workers_answer(workers[i], i == 0 ? local : others);
            else if (sent % 50 == 0)
                cluster_say(workers[i], KIND_PONG, 0, NULL, NULL, (struct span){0});
        }
        cluster_forget(caller);
        cluster_wait_ms(20);
    }
    return received;
}

static const struct request plain = {0};

Test(handler_failures, avoids_logs_and_restores_a_failing_worker)
{
    cr_assert_eq(serve(50, ERROR_HANDLER_ERROR, ERROR_OK, plain), 5);
    cr_assert(cluster_heard(0, NOTICE_HANDLER_FAILING));
    cr_assert_eq(serve(300, ERROR_HANDLER_ERROR, ERROR_OK, plain), 2, "trials after 2 and 6 s");
    cr_assert_gt(serve(500, ERROR_OK, ERROR_OK, plain), 100, "the next trial, at 14 s, succeeds");
    cr_assert(cluster_heard(0, NOTICE_HANDLER_RECOVERED));
    cr_assert_eq(cluster_count(0, COUNTER_handlers_failing), 1);
}

Test(handler_failures, does_not_count_rejections)
{
    cr_assert_eq(serve(50, ERROR_REJECTED, ERROR_OK, plain), 50);
}

Test(handler_failures, keeps_all_if_all_fail_alike)
{
    cr_assert_eq(serve(50, ERROR_OK, ERROR_OK, plain), 50);
    cr_assert_gt(serve(500, ERROR_HANDLER_ERROR, ERROR_HANDLER_ERROR, plain), 450);
    cr_assert_eq(cluster_count(0, COUNTER_handlers_failing), 0);
}

Test(handler_failures, notices_that_only_the_others_have_recovered)
{
    (void)serve(100, ERROR_HANDLER_ERROR, ERROR_HANDLER_ERROR, plain);
    (void)serve(300, ERROR_HANDLER_ERROR, ERROR_OK, plain);
    cr_assert_leq(serve(100, ERROR_HANDLER_ERROR, ERROR_OK, plain), 1);
    cr_assert_eq(cluster_count(0, COUNTER_handlers_failing), 1);
}

Test(handler_failures, counts_each_path_of_a_session_alone)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        workers_register(workers[i], "mail", (struct registration){0});
    (void)serve(50, ERROR_HANDLER_ERROR, ERROR_OK, plain);
    cr_assert_eq(serve(20, ERROR_OK, ERROR_OK, (struct request){.path = span_text("mail")}), 20);
}

Test(handler_failures, neither_counts_keyed_requests_nor_moves_their_keys)
{
    char key[] = "a";
    const struct request keyed = {.affinity = span_text(key)};
    while (serve(1, ERROR_OK, ERROR_OK, keyed) == 0)
        key[0]++;
    cr_assert_eq(serve(30, ERROR_HANDLER_ERROR, ERROR_OK, keyed), 30);
    cr_assert_eq(serve(30, ERROR_HANDLER_ERROR, ERROR_OK, plain), 5);
    cr_assert_eq(serve(30, ERROR_HANDLER_ERROR, ERROR_OK, keyed), 30);
}

Test(handler_failures, waits_for_a_busy_worker_instead_of_using_a_failing_one)
{
    const struct request mail = {.path = span_text("mail")};
    for (uint32_t i = 0; i < 2; i++)
        workers_register(workers[i], "mail", (struct registration){.concurrency = 1});
    (void)serve(20, ERROR_HANDLER_ERROR, ERROR_OK, mail);
    workers_ask(caller, 101, mail);
    workers_ask(caller, 102, mail);
    cr_assert_eq(workers_answer(workers[1], ERROR_OK), 101);
    cr_assert_eq(workers_answer(workers[1], ERROR_OK), 102);
}
