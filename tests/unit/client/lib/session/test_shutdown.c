/* test_shutdown.c - tests that one call stops a worker, and fails none of its requests. */
#include <criterion/criterion.h>

#include <unistd.h>

#include "client/weft_auth.h"
#include "proto/request.h"
#include "tests/unit/client/scene.h"

TestSuite(shutdown, .init = scene_start, .fini = scene_stop);
TestSuite(shutdown_wait, .init = node_straw_up, .fini = node_straw_down);

static uint64_t held[4];
static int held_count, cancelled_count;

static void hold(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)client;
    (void)user;
    held[held_count++] = incoming->responder;
}

static void hold_login(struct weft_client *client, const struct weft_login *login, void *user)
{
    (void)client;
    (void)user;
    held[held_count++] = login->responder;
}

static void on_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    (void)client;
    (void)responder;
    (void)user;
    cancelled_count++;
}

static void send_request(uint64_t number, uint32_t timeout_ms)
{
    const struct request request = {
        .path = span_text("a"), .type = VALUE_STRING, .timeout_ms = timeout_ms};
    node_say(&scene.first, 0, &request_schema, &request, KIND_REQUEST, number, (struct span){0});
}

static void serve(weft_request_fn *handler)
{
    held_count = cancelled_count = 0;
    weft_watch_cancelled(scene.client, on_cancelled, NULL);
    cr_assert_eq(weft_handle(scene.client, "a", handler, NULL, NULL), WEFT_OK);
    scene_until(scene.first.registrations == 1);
    scene_settle();
}

static void expect_end(enum shutdown_state state)
{
    scene_until(scene.closed != 0);
    cr_assert_eq(scene.closed, WEFT_CLOSED_BY_CLIENT);
    cr_assert_eq(scene.client->shutdown.state, state);
}

Test(shutdown, finishes_requests_in_transit_and_logins)
{
    const struct authenticate login = {
        .name = span_text("db"), .session = {1, 1}, .timeout_ms = 60000};
    serve(hold);
    cr_assert_eq(weft_authenticate_handler(scene.client, "db", hold_login, NULL, NULL), WEFT_OK);
    send_request(1, 0);
    node_say(&scene.first, 0, &authenticate_schema, &login, KIND_AUTHENTICATE, 1, (struct span){0});
    weft_shutdown(scene.client, -1);
    weft_shutdown(scene.client, 60000);
    cr_assert_eq(weft_handle(scene.client, "b", hold, NULL, NULL), WEFT_SESSION_CLOSED);
    scene_until(held_count == 2);
    cr_assert_eq(weft_respond(scene.client, held[0], NULL), WEFT_OK);
    scene_settle(); /* calls still work */
    cr_assert(weft_is_open(scene.client));
    cr_assert_eq(weft_deny(scene.client, held[1]), WEFT_OK);
    expect_end(SHUTDOWN_FINISHED);
    scene_until(scene.first.responses == 1 && scene.first.decisions == 1);
    weft_shutdown(scene.client, 0);
    cr_assert_eq(weft_shutdown_wait(scene.client, 0), WEFT_OK);
}

Test(shutdown, the_time_limit_cancels_the_rest)
{
    serve(hold);
    send_request(1, 0);
    scene_until(held_count == 1);
    weft_shutdown(scene.client, 20);
    expect_end(SHUTDOWN_EXPIRED);
    cr_assert_eq(cancelled_count, 1);
}

Test(shutdown, a_request_that_is_never_answered_counts_only_until_its_deadline)
{
    serve(hold);
    send_request(1, 100);
    weft_shutdown(scene.client, -1);
    expect_end(SHUTDOWN_FINISHED);
    cr_assert_eq(cancelled_count, held_count);
}

static void stop_and_block(struct weft_client *client, const struct weft_incoming *incoming,
                           void *user)
{
    held_count++;
    (void)user;
    cr_assert_eq(weft_shutdown_wait(client, 0), WEFT_INVALID_ARGUMENT);
    weft_shutdown(client, 1);
    (void)usleep(30000);
    cr_assert_eq(weft_respond(client, incoming->responder, NULL), WEFT_OK);
}

Test(shutdown, the_time_limit_ends_a_burst)
{
    serve(stop_and_block);
    for (uint64_t number = 1; number <= 3; number++)
        send_request(number, 0);
    expect_end(SHUTDOWN_EXPIRED);
    cr_assert_eq(held_count, 1);
    scene_until(scene.first.responses == 1);
}

Test(shutdown, a_close_ends_it)
{
    serve(hold);
    send_request(1, 0);
    scene_until(held_count == 1);
    weft_shutdown(scene.client, -1);
    weft_close(scene.client);
    scene_until(scene.closed != 0);
    cr_assert_eq(weft_shutdown_wait(scene.client, -1), WEFT_TIMEOUT);
}

Test(shutdown, reports_a_request_that_an_earlier_close_has_cancelled)
{
    serve(hold);
    send_request(1, 0);
    scene_until(held_count == 1);
    node_goodbye(&scene.first, 0, (enum close_reason)WEFT_CLOSED_BY_CONTROLLER, "");
    scene_until(scene.closed != 0);
    cr_assert_eq(weft_shutdown_wait(scene.client, -1), WEFT_TIMEOUT);
}

Test(shutdown, an_earlier_close_without_requests_is_no_failure)
{
    serve(hold);
    node_goodbye(&scene.first, 0, (enum close_reason)WEFT_CLOSED_BY_CONTROLLER, "");
    scene_until(scene.closed != 0);
    cr_assert_eq(weft_shutdown_wait(scene.client, -1), WEFT_OK);
}

Test(shutdown, needs_no_connection)
{
    cr_assert_eq(weft_handle(scene.client, "a", hold, NULL, NULL), WEFT_OK);
    cr_assert_eq(weft_shutdown_wait(scene.client, -1), WEFT_OK);
}

Test(shutdown, serves_the_former_node_of_a_move_and_registers_nothing_at_the_new_one)
{
    serve(hold);
    send_request(1, 0);
    scene_until(held_count == 1);
    weft_shutdown(scene.client, 60000);
    scene_move();
    cr_assert_eq(weft_respond(scene.client, held[0], NULL), WEFT_OK);
    scene_settle();
    send_request(2, 0);
    scene_until(held_count == 2);
    cr_assert_eq(weft_respond(scene.client, held[1], NULL), WEFT_OK);
    scene_until(scene.first.responses == 2);
    scene_end_move();
    expect_end(SHUTDOWN_FINISHED);
    cr_assert_eq(scene.second.registrations, 0);
}

Test(shutdown_wait, returns_once_the_node_has_confirmed)
{
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "a", hold, NULL), WEFT_OK);
    cr_assert_eq(weft_shutdown_wait(client, 60000), WEFT_OK);
    cr_assert(weft_is_closed(client));
    weft_destroy(&client);
}
