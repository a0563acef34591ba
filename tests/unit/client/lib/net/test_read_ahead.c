/* test_read_ahead.c - tests requests and logins that wait behind a blocking handler. */
#include <criterion/criterion.h>

#include <sys/socket.h>
#include <unistd.h>

#include "client/weft_auth.h"
#include "proto/request.h"
#include "tests/unit/client/scene.h"

TestSuite(read_ahead, .init = scene_start, .fini = scene_stop);

enum { BLOCK_MS = 30, LONG_MS = 60000 }; /* BLOCK_MS is several ticks of the kernel's clock */

static void (*while_blocked)(void); /* runs once, in the next handler */
static uint32_t time_left_ms;       /* of the last request */

static void send_request(uint64_t number, const char *text, uint32_t timeout_ms)
{
    const struct request request = {
        .path = span_text("a"), .type = VALUE_STRING, .timeout_ms = timeout_ms};
    node_say(&scene.first, 0, &request_schema, &request, KIND_REQUEST, number, span_text(text));
}

static void send_cancel(uint64_t number)
{
    node_say(&scene.first, 0, NULL, NULL, KIND_CANCEL, number, (struct span){0});
}

/* Returns once the client's socket has all that the node has sent: PING is its last message. */
static void await_arrival(void)
{
    static const char mark[] = "the last message";
    char bytes[4096];
    node_say(&scene.first, 0, NULL, NULL, KIND_PING, 0, span_text(mark));
    for (int i = 0; i < 10000; i++) {
        ssize_t got = recv(scene.client->connection.transport.tcp, bytes, sizeof bytes, MSG_PEEK);
        if (got > 0 && memmem(bytes, (size_t)got, mark, sizeof mark - 1) != NULL)
            return;
        (void)usleep(1000);
    }
    cr_assert(false, "the messages arrive");
}

static void block(void)
{
    void (*act)(void) = while_blocked;
    while_blocked = NULL;
    if (act != NULL) {
        act();
        await_arrival();
    }
    (void)usleep(BLOCK_MS * 1000);
}

static void work(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)user;
    scene_log("%.*s;", (int)incoming->value.bytes, (const char *)incoming->value.data);
    time_left_ms = incoming->timeout_ms;
    block();
    (void)weft_respond(client, incoming->responder, NULL);
}

/* Starts a first request, during which the node does `act`. */
static void begin(void (*act)(void))
{
    cr_assert_eq(weft_handle(scene.client, "a", work, NULL, NULL), WEFT_OK);
    scene_until(scene.first.registrations == 1);
    scene_settle();
    while_blocked = act;
    send_request(1, "first", LONG_MS);
}

static void cancel_one(void)
{
    send_request(2, "cancelled", LONG_MS);
    send_request(3, "third", LONG_MS);
    send_cancel(2);
}

Test(read_ahead, a_request_whose_cancel_is_behind_it_in_the_socket_is_not_started)
{
    begin(cancel_one);
    scene_expect(scene.log, "first;third;");
}

static void reassign_back(void)
{
    send_request(2, "cancelled", LONG_MS);
    send_cancel(2);
    send_request(2, "again", LONG_MS);
}

Test(read_ahead, a_cancel_does_not_apply_to_a_later_request_with_its_number)
{
    begin(reassign_back);
    scene_expect(scene.log, "first;again;");
}

static void send_three(void)
{
    send_request(2, "second", LONG_MS);
    send_request(3, "expired", BLOCK_MS / 3);
    send_request(4, "fourth", LONG_MS);
}

Test(read_ahead, deadlines_count_while_requests_wait_without_a_cancel)
{
    begin(send_three);
    scene_expect(scene.log, "first;second;fourth;");
    cr_assert_leq(time_left_ms, LONG_MS - BLOCK_MS);
}

static void decide(struct weft_client *client, const struct weft_login *login, void *user)
{
    (void)user;
    scene_log("%.*s;", (int)login->principal.bytes, login->principal.data);
    block();
    (void)weft_deny(client, login->responder);
}

static void send_logins(void)
{
    static const char *const names[] = {"ada", "expired", "bob"};
    for (uint64_t i = 0; i < 3; i++) {
        const struct authenticate login = {.name = span_text("db"),
                                           .principal = span_text(names[i]),
                                           .session = {1, 1},
                                           .timeout_ms = i == 1 ? BLOCK_MS / 3 : LONG_MS};
        node_say(&scene.first, 0, &authenticate_schema, &login, KIND_AUTHENTICATE, i + 1,
                 (struct span){0});
    }
}

Test(read_ahead, a_login_that_expired_while_it_waited_is_not_started)
{
    begin(send_logins);
    cr_assert_eq(weft_authenticate_handler(scene.client, "db", decide, NULL, NULL), WEFT_OK);
    scene_expect(scene.log, "first;ada;bob;");
}

static void end_session(void)
{
    send_request(2, "second", LONG_MS);
    send_request(3, "third", LONG_MS);
    node_say(&scene.first, 0, &client_goodbye_schema,
             &(struct client_goodbye){.reason = CLOSE_REASON_EXPIRED}, KIND_GOODBYE, 0,
             (struct span){0});
    send_request(4, "after the end", LONG_MS);
}

Test(read_ahead, messages_keep_their_order_and_the_rest_is_freed_with_the_connection)
{
    begin(end_session);
    scene_until(scene.closed != 0);
    cr_assert_str_eq(scene.log, "first;second;third;");
}

/* Blocks on the first request, answers the second at once, and awaits both responses in the
 * third. */
static void work_unevenly(struct weft_client *client, const struct weft_incoming *incoming,
                          void *user)
{
    int call = ++*(int *)user;
    if (call == 1)
        block();
    for (int i = 0; call == 3 && i < 5000 && scene.first.responses < 2; i++) {
        node_step(&scene.first);
        (void)usleep(1000);
    }
    if (call == 3)
        scene_log("%d responses;", scene.first.responses);
    (void)weft_respond(client, incoming->responder, NULL);
}

static void send_two(void)
{
    send_request(2, "fast", LONG_MS);
    send_request(3, "slow", LONG_MS);
}

Test(read_ahead, a_fast_response_between_blocking_handlers_leaves_at_once)
{
    static int calls;
    calls = 0;
    cr_assert_eq(weft_handle(scene.client, "a", work_unevenly, NULL, &calls), WEFT_OK);
    scene_until(scene.first.registrations == 1);
    while_blocked = send_two;
    send_request(1, "first", LONG_MS);
    scene_expect(scene.log, "2 responses;");
}
