/* workers.h - request handlers with options, and requests with keys and headers, for the tests of
 * worker pools. */
#ifndef WEFT_TESTS_UNIT_MESH_REQUESTS_WORKERS_H
#define WEFT_TESTS_UNIT_MESH_REQUESTS_WORKERS_H

#include <criterion/criterion.h>

#include "tests/unit/mesh/cluster.h"

static inline void workers_start_nodes(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        cluster_nodes[i].config.requests_in_flight_max = 256;
        cluster_nodes[i].config.sessions_max = 32;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
}

static inline void workers_register(uint32_t client, const char *path,
                                    struct registration registration)
{
    registration.kind = HANDLER_REQUEST;
    registration.path = span_text(path);
    cluster_say(client, KIND_REGISTER, 1, &registration_schema, &registration, (struct span){0});
    cluster_wait_ms(300); /* until all nodes know */
    cr_assert_not_null(cluster_find(client, KIND_DONE, 1));
    cluster_forget(client);
}

static inline uint32_t workers_open(uint32_t node, const char *path, uint16_t concurrency)
{
    uint32_t client = cluster_open(node, NULL, NULL);
    workers_register(client, path, (struct registration){.concurrency = concurrency});
    return client;
}

/* Sends a request whose value is its number. The path is "jobs" by default. */
static inline void workers_ask(uint32_t client, uint64_t number, struct request request)
{
    request.path = request.path.bytes > 0 ? request.path : span_text("jobs");
    request.type = VALUE_BINARY;
    cluster_say(client, KIND_REQUEST, number, &request_schema, &request,
                span_of(&number, sizeof number));
}

/* Returns the caller's number of the first request that the worker holds, or 0. */
static inline uint64_t workers_held(uint32_t worker)
{
    const struct message *request = cluster_find(worker, KIND_REQUEST, 0);
    uint64_t number = 0;
    if (request != NULL)
        memcpy(&number, request->body.data, sizeof number);
    return number;
}

/* Answers the only request that the worker holds, and returns the caller's number of it. */
static inline uint64_t workers_answer(uint32_t worker, enum error outcome)
{
    cr_assert_eq(cluster_letters(worker, KIND_REQUEST), 1);
    uint64_t number = workers_held(worker);
    uint64_t correlation = cluster_find(worker, KIND_REQUEST, 0)->correlation;
    const struct response response = {.outcome = (uint16_t)outcome, .type = VALUE_STRING};
    cluster_forget(worker);
    cluster_say(worker, KIND_RESPONSE, correlation, &response_schema, &response, (struct span){0});
    return number;
}

#endif
