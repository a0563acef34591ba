/* test_handler_silence.c - a frozen worker loses its keys, and a blocked one keeps them. */
#include "mesh/requests/handler_silence.h"
#include "mesh/requests/handler_value.h"
#include "tests/unit/mesh/requests/workers.h"

TestSuite(handler_silence, .init = workers_start_nodes, .fini = cluster_end);

enum { SHORT_MS = 1000, LONG_MS = 60000 };

static uint32_t active, standby, caller;
static uint64_t asked;

static void ask(uint32_t client, uint32_t timeout_ms)
{
    workers_ask(client, ++asked,
                (struct request){.affinity = span_text("active"), .timeout_ms = timeout_ms});
    cluster_wait_ms(10);
}

static void open_pair(uint16_t concurrency)
{
    uint32_t first = workers_open(0, "jobs", concurrency);
    uint32_t second = workers_open(1, "jobs", concurrency);
    caller = cluster_open(2, NULL, NULL);
    ask(caller, SHORT_MS);
    active = workers_held(first) != 0 ? first : second;
    standby = active == first ? second : first;
    (void)workers_answer(active, ERROR_OK);
    cluster_wait_ms(10);
}

static bool is_reported(uint32_t worker)
{
    return cluster_heard(cluster_clients[worker].node, NOTICE_HANDLER_SILENT);
}

static void thaw(uint32_t worker)
{
    cluster_clients[worker].is_frozen = false;
    cluster_forget(worker);
    cluster_say(worker, KIND_PONG, HANDLER_SILENCE_PING, NULL, NULL, (struct span){});
    cluster_wait_ms(1000);
}

static void expect_owner_everywhere(uint32_t worker)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        ask(cluster_open(node, NULL, NULL), SHORT_MS);
        cr_assert_eq(workers_answer(worker, ERROR_OK), asked);
    }
}

Test(handler_silence, a_frozen_worker_loses_its_keys_until_it_returns)
{
    open_pair(0);
    cluster_clients[active].is_frozen = true;
    for (int second = 0; second < 7; second++) {
        ask(caller, SHORT_MS);
        cluster_wait_ms(1000);
    }
    cr_assert(is_reported(active));
    cluster_forget(standby);
    expect_owner_everywhere(standby);
    thaw(active);
    cr_assert(cluster_heard(cluster_clients[active].node, NOTICE_HANDLER_RECOVERED));
    expect_owner_everywhere(active);
}

Test(handler_silence, a_blocked_worker_keeps_its_keys_until_its_job_is_due)
{
    open_pair(0);
    cluster_clients[active].is_frozen = true;
    ask(caller, 20000);
    cluster_wait_ms(2000);
    cluster_say(caller, KIND_CANCEL, asked, NULL, NULL, (struct span){}); /* it cannot notice */
    ask(caller, LONG_MS); /* which cannot be what blocks it */
    cluster_wait_ms(17500);
    cr_assert_not(is_reported(active));
    cluster_wait_ms(1500);
    expect_owner_everywhere(standby);
}

Test(handler_silence, a_job_that_is_read_with_the_ping_may_block)
{
    open_pair(0);
    cluster_clients[active].is_frozen = true;
    while (cluster_find(active, KIND_PING, HANDLER_SILENCE_PING) == NULL)
        cluster_wait_ms(100);
    ask(caller, LONG_MS);
    cluster_wait_ms(LONG_MS - 1000);
    cr_assert_not(is_reported(active));
}

Test(handler_silence, a_long_job_does_not_excuse_a_worker_that_froze_while_idle)
{
    open_pair(1);
    cluster_clients[active].is_frozen = true;
    cluster_wait_ms(3000);
    ask(caller, LONG_MS);
    ask(caller, LONG_MS); /* waits in the worker's lane */
    cluster_wait_ms(6000);
    cr_assert_eq(workers_answer(standby, ERROR_OK), asked);
}

Test(handler_silence, the_only_worker_still_gets_requests)
{
    uint32_t worker = workers_open(0, "jobs", 0);
    caller = cluster_open(1, NULL, NULL);
    cluster_clients[worker].is_frozen = true;
    ask(caller, SHORT_MS);
    cluster_wait_ms(7000);
    cr_assert(cluster_handler_stats(caller, 100, "jobs").is_silent);
    cluster_forget(worker);
    ask(caller, SHORT_MS);
    cr_assert_eq(workers_answer(worker, ERROR_OK), asked);
    cluster_wait_ms(1000);
    cr_assert_not(cluster_handler_stats(caller, 101, "jobs").is_silent);
}

Test(handler_silence, an_idle_worker_without_a_substitute_is_not_pinged)
{
    uint32_t worker = workers_open(0, "jobs", 0);
    cluster_clients[worker].is_frozen = true;
    ask(cluster_open(1, NULL, NULL), SHORT_MS);
    (void)workers_answer(worker, ERROR_OK);
    cluster_wait_ms(20000);
    cr_assert_null(cluster_find(worker, KIND_PING, HANDLER_SILENCE_PING));
}

Test(handler_silence, a_missed_heartbeat_counts_for_a_worker_that_was_not_watched)
{
    uint32_t worker = workers_open(0, "jobs", 0);
    cluster_clients[worker].is_frozen = true;
    while (cluster_find(worker, KIND_PING, 0) == NULL)
        cluster_wait_ms(1000);
    cluster_wait_ms(1000);
    ask(cluster_open(1, NULL, NULL), LONG_MS);
    cluster_wait_ms(7000);
    cr_assert(is_reported(worker));
}

Test(handler_silence, a_slow_worker_that_answers_pings_is_not_silent)
{
    open_pair(0);
    ask(caller, SHORT_MS);
    cluster_wait_ms(20000);
    cr_assert_not(is_reported(active));
}

Test(handler_silence, the_mark_changes_nothing_else_in_the_value)
{
    uint8_t text[OWNERSHIP_VALUE_BYTES_MAX];
    for (unsigned bits = 0; bits < 32; bits++) {
        const struct handler_value value = {
            .keys = span_text("01234567890!2345678!0123456!"),
            .is_shared = (bits & 1) != 0,
            .is_sticky = (bits & 2) != 0,
            .is_silent = (bits & 4) != 0,
            .concurrency = (uint16_t)(bits & 8),
            .identity = bits & 16,
        };
        struct span encoded = handler_value_encode(&value, text);
        const struct handler_value decoded = handler_value_decode(encoded);
        cr_assert_eq(handler_value_is_silent(encoded), value.is_silent);
        cr_assert(span_equal(decoded.keys, value.keys));
        cr_assert(decoded.concurrency == value.concurrency && decoded.identity == value.identity);
    }
}
