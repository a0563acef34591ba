/* test_responses.c - tests a handler's own error codes, and its report that it is too busy. */
#include "tests/unit/mesh/requests/workers.h"

static uint32_t caller;

static void set_up(void)
{
    workers_start_nodes();
    caller = cluster_open(0, nullptr, nullptr);
}

TestSuite(responses, .init = set_up, .fini = cluster_end);

static struct response busy(void)
{
    return (struct response){
        .outcome = ERROR_REJECTED, .is_overloaded = true, .message = span_text("busy")};
}

static struct response rejection(const char *code)
{
    return (struct response){.outcome = ERROR_REJECTED, .app_code = span_text(code)};
}

/* Answers the first request that the worker holds, and returns its correlation. */
static uint64_t answer(uint32_t worker, struct response response)
{
    const struct message *request = cluster_find(worker, KIND_REQUEST, 0);
    cr_assert_not_null(request);
    uint64_t correlation = request->correlation;
    cluster_forget(worker);
    cluster_say(worker, KIND_RESPONSE, correlation, &response_schema, &response, (struct span){});
    return correlation;
}

static struct response received(uint64_t number)
{
    struct response response;
    const struct message *message = cluster_find(caller, KIND_RESPONSE, number);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&response_schema, message->fields, &response), ERROR_OK);
    return response;
}

/* Opens a worker with one slot at the caller's node or another, each for a path of its own. */
static uint32_t open_worker(uint32_t node, struct request *request)
{
    const char *path = node == 0 ? "near" : "far";
    *request = (struct request){.path = span_text(path)};
    cluster_forget(caller);
    return workers_open(node, path, 1);
}

Test(responses, an_overload_reaches_the_caller_and_frees_the_slot)
{
    for (uint32_t node = 0; node < 2; node++) {
        struct request request;
        uint32_t worker = open_worker(node, &request);
        workers_ask(caller, 1, request);
        workers_ask(caller, 2, request);
        cr_assert_eq(cluster_letters(worker, KIND_REQUEST), 1);
        (void)answer(worker, busy());
        cr_assert_eq(received(1).outcome, ERROR_OVERLOADED);
        cr_assert(span_equal(received(1).message, span_text("busy")));
        cr_assert_eq(workers_answer(worker, ERROR_OK), 2, "the next one gets the slot at once");
        cr_assert_eq(received(2).outcome, ERROR_OK);
    }
    cr_assert_eq(cluster_count(0, COUNTER_requests_overloaded), 2);
    cr_assert_eq(cluster_count(0, COUNTER_requests_rejected), 0);
}

Test(responses, only_a_rejection_can_be_an_overload)
{
    struct request request;
    for (uint32_t node = 0; node < 2; node++) {
        uint32_t worker = open_worker(node, &request);
        workers_ask(caller, 1, request);
        (void)answer(worker,
                     (struct response){.outcome = ERROR_HANDLER_ERROR, .is_overloaded = true});
        cr_assert_eq(received(1).outcome, ERROR_HANDLER_ERROR);
    }
}

Test(responses, an_overload_after_a_retry_does_not_deny_the_first_attempt)
{
    for (uint32_t node = 0; node < 2; node++) {
        struct request request;
        uint32_t lost = open_worker(node, &request);
        request.is_idempotent = true;
        workers_ask(caller, 1, request);
        uint32_t worker = open_worker(node, &request);
        cluster_say(lost, KIND_GOODBYE, 0, &client_goodbye_schema,
                    &(struct client_goodbye){.reason = CLOSE_REASON_CLOSED_BY_CLIENT},
                    (struct span){});
        cluster_wait_ms(100);
        (void)answer(worker, busy());
        cr_assert_eq(received(1).outcome, ERROR_HANDLER_LOST);
    }
}

Test(responses, an_overloaded_worker_is_avoided_while_others_serve)
{
    for (uint32_t node = 0; node < 2; node++) {
        const char *path = node == 0 ? "near" : "far";
        uint32_t full = workers_open(node, path, 0), other = workers_open(2, path, 0);
        unsigned refused = 0;
        for (uint64_t number = 1; number <= 80; number++) {
            workers_ask(caller, number, (struct request){.path = span_text(path)});
            bool is_refused = workers_held(full) != 0;
            refused += is_refused;
            (void)answer(is_refused ? full : other,
                         is_refused ? busy() : (struct response){.type = VALUE_STRING});
            cluster_forget(caller);
            cluster_wait_ms(20);
        }
        cr_assert(refused > 0 && refused < 15, "%u at node %u", refused, node);
    }
}

Test(responses, an_invalid_code_is_refused_and_the_request_can_still_be_answered)
{
    for (uint32_t node = 0; node < 2; node++) {
        struct request request;
        struct client_error error;
        uint32_t worker = open_worker(node, &request);
        const struct response valid = rejection("OUT_OF_STOCK");
        workers_ask(caller, 1, request);
        workers_ask(caller, 2, request);
        uint64_t correlation = answer(worker, rejection("out of stock"));
        const struct message *refusal = cluster_find(worker, KIND_ERROR, 0);
        cr_assert_not_null(refusal);
        cr_assert_eq(schema_decode(&client_error_schema, refusal->fields, &error), ERROR_OK);
        cr_assert_eq(error.code, ERROR_INVALID_MESSAGE);
        cr_assert(cluster_letters(caller, KIND_RESPONSE) == 0 && workers_held(worker) == 0);
        cluster_say(worker, KIND_RESPONSE, correlation, &response_schema, &valid, (struct span){});
        cr_assert(span_equal(received(1).app_code, valid.app_code));
        cr_assert_eq(workers_answer(worker, ERROR_OK), 2);
    }
}
