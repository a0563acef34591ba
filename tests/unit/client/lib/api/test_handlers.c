/* test_handlers.c - which handler is called, and that it answers once. */
#include <criterion/criterion.h>

#include "tests/unit/client/node.h"

#include "proto/envelope.h"
#include "proto/request.h"

#include <unistd.h>

TestSuite(handlers, .init = node_straw_up, .fini = node_straw_down);

static void echo(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    int *count = user;
    if (count != NULL)
        ++*count;
    cr_assert_eq(weft_respond(client, incoming->responder, &incoming->value), WEFT_OK);
    cr_assert_eq(weft_respond(client, incoming->responder, &incoming->value), WEFT_CANCELLED,
                 "a request is answered once");
}

static void decline(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)user;
    if (incoming->value.type == WEFT_STRING)
        cr_assert_eq(weft_reject(client, incoming->responder, "no strings"), WEFT_OK);
    else
        cr_assert_eq(weft_fail(client, incoming->responder, "broken"), WEFT_OK);
}

Test(handlers, values_of_every_type_come_back_as_they_went)
{
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "/echo/", echo, NULL), WEFT_OK);
    const struct weft_value values[] = {
        weft_json("{\"a\":[1]}"), weft_string("h\xc3\xa9"), weft_binary("\0\1\2", 3),
        weft_int64(INT64_MIN),    weft_int64(-1),           weft_double(-0.125),
        weft_binary(NULL, 0),
    };
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        const struct weft_response *response =
            weft_request_wait(client, "echo/any", &values[i], NULL);
        cr_assert_eq(response->outcome, WEFT_OK);
        cr_assert_eq(response->value.type, values[i].type);
        cr_assert_eq(response->value.int64, values[i].int64);
        cr_assert_float_eq(response->value.number, values[i].number, 0.0);
        if (values[i].type == WEFT_INT64 || values[i].type == WEFT_DOUBLE)
            continue;
        cr_assert_eq(response->value.bytes, values[i].bytes);
        if (values[i].bytes > 0)
            cr_assert_arr_eq(response->value.data, values[i].data, values[i].bytes);
    }
    weft_destroy(&client);
}

Test(handlers, a_handlers_refusal_and_failure_come_in_its_own_words)
{
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "picky", decline, NULL), WEFT_OK);
    const struct weft_value text = weft_string("x");
    const struct weft_response *response = weft_request_wait(client, "picky", &text, NULL);
    cr_assert_eq(response->outcome, WEFT_REJECTED);
    cr_assert_eq(response->message.bytes, strlen("no strings"));
    cr_assert_arr_eq(response->message.data, "no strings", strlen("no strings"));
    response = weft_request_wait(client, "picky", NULL, NULL);
    cr_assert_eq(response->outcome, WEFT_HANDLER_ERROR);
    weft_destroy(&client);
}

Test(handlers, the_most_specific_handler_of_the_client_serves)
{
    int wide = 0;
    int narrow = 0;
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "a", echo, &wide), WEFT_OK);
    cr_assert_eq(weft_handle_wait(client, "a/b", echo, &narrow), WEFT_OK);
    cr_assert_eq(weft_handle(client, "a/b/", echo, NULL, NULL), WEFT_HANDLER_CONFLICT);
    cr_assert_eq(weft_request_wait(client, "a/b/c/d", NULL, NULL)->outcome, WEFT_OK);
    cr_assert_eq(weft_request_wait(client, "a/bc", NULL, NULL)->outcome, WEFT_OK);
    cr_assert_eq(narrow, 1);
    cr_assert_eq(wide, 1);
    cr_assert_eq(weft_unhandle(client, "a"), WEFT_OK);
    cr_assert_eq(weft_unhandle(client, "a"), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_request_wait(client, "a/x", NULL, NULL)->outcome, WEFT_REJECTED);
    weft_destroy(&client);
}

static void say_where(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    char *path = user;
    memcpy(path, incoming->path.data, incoming->path.bytes);
    path[incoming->path.bytes] = '\0';
    const struct weft_value value = weft_int64(incoming->timeout_ms);
    cr_assert_eq(weft_respond(client, incoming->responder, &value), WEFT_OK);
}

Test(handlers, requests_in_a_row_are_told_apart_by_path_and_time)
{
    static const char *const paths[] = {"a/b", "a/b", "a/c", "/a/c/", "a/b", "a/bb"};
    char asked[64];
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "a", say_where, asked), WEFT_OK);
    for (uint32_t i = 0; i < 4 * sizeof paths / sizeof *paths; i++) {
        const char *path = paths[i / 4];
        const struct weft_request_options options = {.timeout_ms = 1000 + i / 2 % 2};
        const struct weft_response *response = weft_request_wait(client, path, NULL, &options);
        cr_assert_eq(response->outcome, WEFT_OK);
        cr_assert_eq(response->value.int64, options.timeout_ms);
        cr_assert_str_eq(asked, path[0] == '/' ? "a/c" : path);
    }
    weft_destroy(&client);
}

Test(handlers, requests_in_a_row_are_told_apart_by_type_and_whether_they_may_be_repeated)
{
    const struct weft_value values[] = {
        weft_int64(7),    weft_int64(7),    weft_double(7),      weft_json("7"),
        weft_string("7"), weft_string("7"), weft_binary("7", 1),
    };
    enum { VALUES = sizeof values / sizeof *values };
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "a", echo, NULL), WEFT_OK);
    for (int i = 0; i < 2 * VALUES; i++) {
        const struct weft_request_options options = {.is_idempotent = i % 2 == 1};
        const struct weft_response *response =
            weft_request_wait(client, "a", &values[i / 2], &options);
        cr_assert_eq(response->outcome, WEFT_OK);
        cr_assert_eq(response->value.type, values[i / 2].type);
    }
    weft_destroy(&client);
    node_join(&straw);
    cr_assert_eq(straw.idempotent, VALUES);
    node_run(&straw);
}

Test(handlers, a_handler_that_comes_or_goes_counts_from_the_next_request)
{
    int wide = 0;
    int narrow = 0;
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "a", echo, &wide), WEFT_OK);
    cr_assert_eq(weft_request_wait(client, "a/b/c", NULL, NULL)->outcome, WEFT_OK);
    cr_assert_eq(weft_request_wait(client, "a/b/c", NULL, NULL)->outcome, WEFT_OK);
    cr_assert_eq(weft_handle_wait(client, "a/b", echo, &narrow), WEFT_OK);
    cr_assert_eq(weft_request_wait(client, "a/b/c", NULL, NULL)->outcome, WEFT_OK);
    cr_assert(wide == 2 && narrow == 1);
    cr_assert_eq(weft_unhandle(client, "a/b"), WEFT_OK);
    cr_assert_eq(weft_request_wait(client, "a/b/c", NULL, NULL)->outcome, WEFT_OK);
    cr_assert(wide == 3 && narrow == 1);
    weft_destroy(&client);
}

Test(handlers, a_registration_that_is_denied_leaves_no_handler)
{
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "forbidden", echo, NULL), WEFT_ACCESS_DENIED);
    cr_assert_eq(weft_unhandle(client, "forbidden"), WEFT_INVALID_ARGUMENT);
    weft_destroy(&client);
}

struct later {
    struct weft_client *client;
    uint64_t responders[3];
    int count;
};

static void keep_for_later(struct weft_client *client, const struct weft_incoming *incoming,
                           void *user)
{
    struct later *later = user;
    later->client = client;
    later->responders[later->count++] = incoming->responder;
}

static void on_outcome(struct weft_client *client, const struct weft_response *response, void *user)
{
    int64_t *value = user;
    (void)client;
    *value = response->outcome == WEFT_OK ? response->value.int64 : -1;
}

Test(handlers, answers_may_be_given_later_and_in_any_order)
{
    struct later later = {0};
    int64_t got[3] = {0};
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "later", keep_for_later, &later), WEFT_OK);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(weft_request(client, "later", NULL, NULL, on_outcome, &got[i], NULL), WEFT_OK);
    while (later.count < 3)
        (void)weft_run(client, 1000);
    for (int i = 2; i >= 0; i--) {
        const struct weft_value value = weft_int64(i + 1);
        cr_assert_eq(weft_respond(client, later.responders[i], &value), WEFT_OK);
    }
    while (got[0] == 0 || got[1] == 0 || got[2] == 0)
        (void)weft_run(client, 1000);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(got[i], i + 1);
    cr_assert_eq(weft_respond(client, 12345, NULL), WEFT_CANCELLED);
    weft_destroy(&client);
}

/* A request is answered after the session that it came in has ended. */
struct late {
    uint64_t responder, cancelled;
    enum weft_error error;
};

static void on_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    (void)client;
    ((struct late *)user)->cancelled = responder;
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    (void)client;
    ((struct late *)user)->responder = incoming->responder;
}

static void answer_late(struct weft_client *client, const struct weft_opened *opened, void *user)
{
    struct late *late = user;
    (void)opened;
    if (late->responder != 0)
        late->error = weft_respond(client, late->responder, NULL);
}

Test(handlers_session, ends_for_requests_in_hand_when_another_session_opens)
{
    struct node node = {0};
    struct late late = {0};
    char address[64];
    node_start(&node);
    memcpy(address, node.address, sizeof address);
    const struct weft_options options = {.servers = address, .opened = answer_late, .user = &late};
    const struct request request = {.path = span_text("a"), .type = VALUE_STRING};
    struct weft_client *client = weft_new(&options);
    struct weft_context *context = weft_context_of(client);
    weft_watch_cancelled(client, on_cancelled, &late);
    cr_assert_eq(weft_handle(client, "a", on_request, NULL, &late), WEFT_OK);
    node_until(&node, context, node.registrations == 1);
    node_say(&node, 0, &request_schema, &request, KIND_REQUEST, 1, (struct span){0});
    node_until(&node, context, late.responder != 0);
    node_stop(&node);
    node_start_at(&node, address);
    node_until(&node, context, late.error != WEFT_OK);
    cr_assert_eq(late.error, WEFT_CANCELLED);
    node_until(&node, context, late.cancelled != 0);
    cr_assert_eq(late.cancelled, late.responder);
    weft_destroy(&client);
    node_stop(&node);
}

Test(handlers_session, tells_of_requests_that_need_no_answer_any_more)
{
    struct node node = {0};
    struct late late = {0};
    node_start(&node);
    const struct weft_options options = {.servers = node.address};
    struct request request = {.path = span_text("a"), .type = VALUE_STRING};
    struct weft_client *client = weft_new(&options);
    struct weft_context *context = weft_context_of(client);
    weft_watch_cancelled(client, on_cancelled, &late);
    cr_assert_eq(weft_handle(client, "a", on_request, NULL, &late), WEFT_OK);
    node_until(&node, context, node.registrations == 1);
    node_say(&node, 0, &request_schema, &request, KIND_REQUEST, 1, (struct span){0});
    node_until(&node, context, late.responder != 0);
    node_say(&node, 0, NULL, NULL, KIND_CANCEL, 1, (struct span){0});
    node_until(&node, context, late.cancelled == late.responder);
    cr_assert_eq(weft_respond(client, late.responder, NULL), WEFT_CANCELLED);
    request.timeout_ms = 1; /* the node says nothing now: the client's own clock does */
    node_say(&node, 0, &request_schema, &request, KIND_REQUEST, 2, (struct span){0});
    node_until(&node, context, late.cancelled != late.responder);
    node_until(&node, context, late.cancelled == late.responder);
    weft_destroy(&client);
    node_stop(&node);
}

static void note_responder(struct weft_client *client, const struct weft_incoming *incoming,
                           void *user)
{
    (void)client;
    ((uint64_t *)user)[incoming->value.bytes] = incoming->responder;
}

static void note_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    uint64_t *last = user;
    (void)client;
    *last = responder;
}

Test(handlers_session, finds_cancelled_requests_in_any_order)
{
    enum { REQUESTS = 70 };
    static const uint8_t bytes[REQUESTS];
    struct node node = {0};
    uint64_t responders[REQUESTS] = {0}, last = 0;
    node_start(&node);
    const struct weft_options options = {.servers = node.address};
    const struct request request = {.path = span_text("a"), .type = VALUE_BINARY};
    struct weft_client *client = weft_new(&options);
    struct weft_context *context = weft_context_of(client);
    weft_watch_cancelled(client, note_cancelled, &last);
    cr_assert_eq(weft_handle(client, "a", note_responder, NULL, responders), WEFT_OK);
    node_until(&node, context, node.registrations == 1);
    for (uint64_t i = 0; i < REQUESTS; i++)
        node_say(&node, 0, &request_schema, &request, KIND_REQUEST, i, span_of(bytes, i));
    node_until(&node, context, responders[REQUESTS - 1] != 0);
    for (uint64_t i = 0; i < REQUESTS; i++) {
        uint64_t number = i * 31 % REQUESTS; /* each once */
        node_say(&node, 0, NULL, NULL, KIND_CANCEL, 1000 + i, (struct span){0});
        node_say(&node, 0, NULL, NULL, KIND_CANCEL, number, (struct span){0});
        node_until(&node, context, last == responders[number]);
    }
    weft_destroy(&client);
    node_stop(&node);
}

/* ---- callbacks that take long ---- */

enum { LONG_US = 15000 }; /* longer than a tick of the kernel's clock, and a millisecond */

/* A handler that takes long, and looks what the node has got before. */
struct slow {
    struct node *node;
    int calls;
    uint32_t timeout_ms; /* of the last request */
};

static void take_long(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    struct slow *slow = user;
    for (int i = 0; i < 5000 && slow->node->responses < slow->calls; i++) {
        node_step(slow->node);
        (void)usleep(1000);
    }
    cr_assert_eq(slow->node->responses, slow->calls, "earlier answers have left");
    slow->calls++;
    slow->timeout_ms = incoming->timeout_ms;
    cr_assert_eq(weft_respond(client, incoming->responder, NULL), WEFT_OK);
    (void)usleep(LONG_US);
}

/* Sends requests with these time limits in one frame. */
static void send_together(struct node *node, const uint32_t *timeouts_ms, uint64_t count)
{
    uint8_t frame[512];
    struct writer writer;
    const struct envelope envelope = {.version = 1, .channel = CHANNEL_CLIENT};
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    for (uint64_t i = 0; i < count; i++) {
        const struct request request = {
            .path = span_text("a"), .type = VALUE_STRING, .timeout_ms = timeouts_ms[i]};
        message_encode(&request_schema, &request, KIND_REQUEST, 0, i, 0, &writer);
    }
    node_send_raw(node, 0, frame, sizeof frame - writer.left);
}

Test(handlers_session, answers_leave_between_callbacks_that_take_long)
{
    struct node node = {0};
    struct slow slow = {.node = &node};
    node_start(&node);
    const struct weft_options options = {.servers = node.address};
    struct weft_client *client = weft_new(&options);
    struct weft_context *context = weft_context_of(client);
    cr_assert_eq(weft_handle(client, "a", take_long, NULL, &slow), WEFT_OK);
    node_until(&node, context, node.registrations == 1);
    send_together(&node, (const uint32_t[]){0, 0, 0}, 3);
    node_until(&node, context, node.responses == 3);
    cr_assert_eq(slow.calls, 3);
    /* What has waited behind them has less time left, or none. */
    node.responses = slow.calls = 0;
    send_together(&node, (const uint32_t[]){60000, 1, 60000}, 3);
    node_until(&node, context, node.responses == 2);
    cr_assert_eq(slow.calls, 2, "nobody waits for the second one");
    cr_assert_leq(slow.timeout_ms, 60000 - LONG_US / 1000);
    weft_destroy(&client);
    node_stop(&node);
}

static void decline_in_latin1(struct weft_client *client, const struct weft_incoming *incoming,
                              void *user)
{
    (void)user;
    enum weft_error error = incoming->value.int64 == 0
                                ? weft_reject(client, incoming->responder, "caf\xe9")
                                : weft_fail(client, incoming->responder, "caf\xe9");
    cr_assert_eq(error, WEFT_INVALID_ARGUMENT);
}

Test(handlers, an_invalid_text_fails_the_request_at_once)
{
    struct weft_client *client = node_straw_session();
    cr_assert_eq(weft_handle_wait(client, "a", decline_in_latin1, NULL), WEFT_OK);
    for (int i = 0; i < 2; i++) {
        const struct weft_value value = weft_int64(i);
        cr_assert_eq(weft_request_wait(client, "a", &value, NULL)->outcome, WEFT_HANDLER_ERROR);
    }
    weft_destroy(&client);
}
