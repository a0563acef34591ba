/* test_handler_select.c - which of several handlers gets a request. */
#include <criterion/criterion.h>

#include "mesh/loop/core.h"
#include "mesh/requests/handler_select.h"
#include "tests/unit/mesh/cluster.h"

enum { MANY = 12 };

static uint32_t near, far, caller; /* two handlers of one path; the caller is where `near` is */

static void set_up(void)
{
    cluster_begin();
    for (uint32_t i = 0; i < 2; i++) {
        cluster_nodes[i].config.requests_in_flight_max = 64;
        cluster_start(i);
    }
    cluster_wait_ms(5000);
    near = cluster_open(0, NULL, NULL);
    far = cluster_open(1, NULL, NULL);
    caller = cluster_open(0, NULL, NULL);
    cluster_register(near, "jobs");
    cluster_register(far, "jobs");
}

TestSuite(handler_select, .init = set_up, .fini = cluster_end);

/* How many requests went to the handler on the other node. */
static unsigned shared(void)
{
    return (unsigned)cluster_count(0, COUNTER_requests_forwarded);
}

static void ask_many(uint64_t first)
{
    for (uint64_t i = 0; i < MANY; i++)
        cluster_request(caller, first + i, "jobs", "x");
}

Test(handler_select, stays_here_if_the_handler_is_quick)
{
    for (uint64_t i = 1; i <= 20; i++) {
        cluster_request(caller, i, "jobs", "x");
        cluster_respond(near, cluster_find(near, KIND_REQUEST, 0)->correlation, "y");
        cluster_forget(near);
        cluster_forget(caller);
    }
    ask_many(100);
    cr_assert_eq(shared(), 0);
}

Test(handler_select, spares_a_handler_that_is_clearly_busier_than_another)
{
    ask_many(1);
    cr_assert_eq(shared(), 3);
}

Test(handler_select, finds_out_that_a_quick_handler_has_become_slow)
{
    cluster_request(caller, 1, "jobs", "x");
    cluster_respond(near, cluster_find(near, KIND_REQUEST, 0)->correlation, "y");
    cluster_forget(near);
    ask_many(100);
    cr_assert_eq(shared(), 0);
    cluster_wait_ms(10);
    ask_many(200);
    cr_assert_gt(shared(), 4, "%u", shared());
}

static void respond_to_all(uint32_t handler)
{
    const struct cluster_client *client = &cluster_clients[handler];
    for (size_t i = 0; i < client->unacked_count; i++) {
        if (client->letters[i].message.kind == KIND_REQUEST)
            cluster_respond(handler, client->letters[i].message.correlation, "y");
    }
    cluster_forget(handler);
}

/* Asks in rounds of 8 ms, after each of which `near` answers. `far` answers after every far_rounds.
 * Returns how many requests went to `far` in the last third. */
static unsigned share_under_load(unsigned far_rounds, bool is_mutual)
{
    uint32_t far_caller = cluster_open(1, NULL, NULL);
    unsigned before = 0;
    for (unsigned round = 1; round <= 60; round++) { /* within the clients' initial credit */
        ask_many(round * 100);
        for (uint64_t i = 0; is_mutual && i < 4; i++)
            cluster_request(far_caller, round * 100 + i, "jobs", "x");
        cluster_wait_ms(8);
        respond_to_all(near);
        if (round % far_rounds == 0)
            respond_to_all(far);
        cluster_forget(caller);
        cluster_forget(far_caller);
        before = round == 40 ? shared() : before;
    }
    return shared() - before;
}

Test(handler_select, does_not_swap_requests_with_a_node_that_is_busy_too)
{
    unsigned count = share_under_load(2, true);
    cr_assert_eq(count, 10, "one at a time: %u", count);
}

Test(handler_select, relieves_a_fast_handler_with_a_busy_node_that_answers_as_soon)
{
    unsigned count = share_under_load(1, true);
    cr_assert_gt(count, 2 * 20, "%u", count);
}

Test(handler_select, relieves_a_fast_handler_with_a_slower_one_whose_node_asks_for_no_help)
{
    unsigned count = share_under_load(2, false);
    cr_assert_gt(count, 2 * 10, "%u", count);
}

Test(handler_select, never_takes_a_node_that_cannot_be_reached_for_an_idle_one)
{
    cluster_break_forward(0, 1);
    ask_many(1);
    cr_assert_eq(shared(), 0);
}

/* Opens another handler at node 1, which asks for sharing. */
static void share(const char *keys)
{
    const struct registration registration = {
        .kind = HANDLER_REQUEST,
        .path = span_text("jobs"),
        .keys = span_text(keys),
        .is_shared = true,
    };
    uint32_t third = cluster_open(1, NULL, NULL);
    cluster_say(third, KIND_REGISTER, 1, &registration_schema, &registration, (struct span){0});
    cluster_wait_ms(500); /* until all nodes know */
    cr_assert_not_null(cluster_find(third, KIND_DONE, 1));
}

Test(handler_select, treats_all_handlers_alike_if_one_of_them_asks_for_it)
{
    share("");
    ask_many(1);
    cr_assert_geq(shared(), MANY / 2, "two of three are on the other node: %u", shared());
    cr_assert_lt(shared(), MANY);
}

Test(handler_select, gives_handlers_that_share_the_properties_they_want)
{
    char keys[REGISTRATION_SHARED_KEYS_BYTES_MAX + 1];
    memset(keys, 'k', sizeof keys - 1);
    keys[sizeof keys - 1] = '\0';
    share(keys);
    const struct choice_search search = {.kind = HANDLER_REQUEST, .path = span_text("jobs")};
    struct services *services = cluster_nodes[0].mesh->services;
    struct choice choice = {.keys = {0}};
    for (int i = 0; i < 1000 && choice.keys.bytes == 0; i++)
        cr_assert_eq(handler_select_find(&services->requests, &search, &choice), ERROR_OK);
    cr_assert(span_equal(choice.keys, span_text(keys)), "without the mark");
}

static void respond_near(void)
{
    const struct message *request = cluster_find(near, KIND_REQUEST, 0);
    cr_assert_not_null(request);
    cluster_respond(near, request->correlation, "y");
    cluster_forget(near);
}

Test(handler_select, avoids_a_silent_handler_before_its_request_times_out)
{
    cluster_request(caller, 1, "jobs", "x");
    cluster_wait_ms(3100);
    cluster_request(caller, 2, "jobs", "x");
    cr_assert_eq(shared(), 1);
    respond_near();
    cluster_request(caller, 3, "jobs", "x");
    cr_assert_eq(shared(), 1, "one answer restores it");
}

Test(handler_select, keeps_a_handler_that_is_always_slow)
{
    cluster_request(caller, 1, "jobs", "x");
    cluster_wait_ms(6000);
    respond_near();
    cluster_request(caller, 2, "jobs", "x");
    cluster_wait_ms(5900);
    cluster_request(caller, 3, "jobs", "x");
    cr_assert_eq(cluster_count(0, COUNTER_handlers_unresponsive), 0);
}

Test(handler_select, prefers_an_idle_handler_to_one_whose_oldest_request_is_over_100_ms_old)
{
    cluster_request(caller, 1, "jobs", "x");
    cluster_wait_ms(90);
    cluster_request(caller, 2, "jobs", "x");
    cr_assert_eq(shared(), 0);
    cluster_wait_ms(20);
    cluster_request(caller, 3, "jobs", "x");
    cr_assert_eq(shared(), 1);
}

Test(handler_select, does_not_count_idle_time_as_silence)
{
    for (uint64_t i = 1; i <= 3; i++) {
        cluster_request(caller, i, "jobs", "x");
        cluster_say(caller, KIND_CANCEL, i, NULL, NULL, (struct span){0});
        cluster_wait_ms(4000);
    }
    cr_assert_eq(cluster_count(0, COUNTER_handlers_unresponsive), 0);
}

Test(handler_select, uses_an_unresponsive_handler_if_there_is_no_other)
{
    cluster_register(near, "only");
    cluster_request(caller, 1, "only", "x");
    cluster_wait_ms(10100);
    cr_assert_eq(cluster_count(0, COUNTER_handlers_unresponsive), 1);
    cluster_forget(near);
    cluster_request(caller, 2, "only", "x");
    respond_near();
}
