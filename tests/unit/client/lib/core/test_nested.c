/* test_nested.c - tests that the requests which a handler makes inherit the deadline and the
 * cancellation of its own. The fake node never answers the path "silent". */
#include <criterion/criterion.h>

#include "proto/request.h"
#include "tests/unit/client/scene.h"

enum { PARENT = 7, PARENT_MS = 8000, DEFAULT_MS = 10000 };

static uint64_t responder;
static void (*in_handler)(void);
static struct weft_client *other;

static void on_request(struct weft_client *, const struct weft_incoming *incoming, void *)
{
    responder = incoming->responder;
    if (in_handler != nullptr)
        in_handler();
}

static void on_response(struct weft_client *, const struct weft_response *response, void *)
{
    scene_log("%s;", weft_error_name(response->outcome));
}

static void on_end(struct weft_client *, const struct weft_end *end, void *)
{
    scene_log("%s;", weft_error_name(end->outcome));
}

static void start_parent(void (*work)(void), uint32_t concurrency, uint32_t timeout_ms)
{
    const struct weft_serve_options options = {.concurrency = concurrency};
    const struct request request = {
        .path = span_text("job"), .type = VALUE_BINARY, .timeout_ms = timeout_ms};
    in_handler = work;
    responder = 0;
    cr_assert_eq(weft_serve(scene.client, "job", &options, on_request, nullptr, nullptr), WEFT_OK);
    scene_until(scene.first.registrations > 0);
    node_say(&scene.first, 0, &request_schema, &request, KIND_REQUEST, PARENT, (struct span){});
    scene_until(responder != 0);
}

static void cancel_parent(void)
{
    node_say(&scene.first, 0, nullptr, nullptr, KIND_CANCEL, PARENT, (struct span){});
}

static enum weft_error ask(struct weft_client *client, const char *path,
                           struct weft_call_options options)
{
    return weft_request_with(client, path, nullptr, &options, on_response, nullptr, nullptr);
}

static struct weft_call_options child_of(struct weft_client *receiver)
{
    struct weft_call_options options = {};
    weft_set_parent(&options, receiver, receiver != nullptr ? responder : 0);
    return options;
}

/* Expects that the node's request with this number is its last, and has inherited these. */
static void expect_request(int number, uint64_t parent, bool has_deadline)
{
    scene_until(scene.first.requests == number);
    cr_assert_eq(scene.first.parent, parent);
    cr_assert(has_deadline ? scene.first.timeout_ms <= PARENT_MS
                           : scene.first.timeout_ms == DEFAULT_MS);
}

static void open_other(struct weft_context *context)
{
    scene_until(scene.opened > 0);
    other = weft_new(&(struct weft_options){.context = context, .servers = scene.first.address});
    scene_until(weft_progress(other) >= 0 && weft_is_open(other));
}

TestSuite(nested, .init = scene_start, .fini = scene_stop);

static void ask_plainly(void)
{
    cr_assert_eq(
        weft_request(scene.client, "silent", nullptr, nullptr, on_response, nullptr, nullptr),
        WEFT_OK);
}

Test(nested, a_child_has_the_remaining_time_and_names_its_parent)
{
    start_parent(ask_plainly, 0, PARENT_MS);
    expect_request(1, PARENT, true);
    ask_plainly();
    expect_request(2, 0, false);
    cr_assert_eq(ask(scene.client, "silent", child_of(scene.client)), WEFT_OK);
    expect_request(3, PARENT, true);
}

static void ask_in_all_ways(void)
{
    static const struct weft_matching_calls calls = {.end = on_end};
    ask_plainly();
    cr_assert_eq(weft_request_matching(scene.client, "all", "silent", nullptr, nullptr, &calls,
                                       nullptr, nullptr),
                 WEFT_OK);
    cr_assert_eq(ask(scene.client, "silent", (struct weft_call_options){.wait_ms = 9000}), WEFT_OK);
    cr_assert_eq(ask(scene.client, "silent", child_of(nullptr)), WEFT_OK);
}

Test(nested, children_are_cancelled_with_their_parent)
{
    start_parent(ask_in_all_ways, 1, PARENT_MS);
    expect_request(4, 0, false);
    cancel_parent();
    scene_expect(scene.log, "CANCELLED;CANCELLED;CANCELLED;");
    cr_assert_eq(scene.first.cancels, 3);
    cr_assert_eq(ask(scene.client, "silent", child_of(scene.client)), WEFT_CANCELLED);
}

static void ask_around_the_answer(void)
{
    ask_plainly();
    cr_assert_eq(weft_respond(scene.client, responder, nullptr), WEFT_OK);
    ask_plainly();
}

Test(nested, an_answered_parent_has_no_effect)
{
    start_parent(ask_around_the_answer, 0, PARENT_MS);
    expect_request(2, 0, false);
    cancel_parent();
    scene_settle();
    cr_assert_eq(scene.first.cancels, 0);
}

static void ask_through_other(void)
{
    cr_assert_eq(ask(other, "silent", (struct weft_call_options){}), WEFT_OK);
}

Test(nested, another_client_inherits_too)
{
    open_other(scene.context);
    start_parent(ask_through_other, 0, PARENT_MS);
    expect_request(1, 0, true);
    const struct weft_call_options options = child_of(scene.client);
    cr_assert_eq(ask(other, "silent", options), WEFT_OK);
    expect_request(2, 0, true);
    cancel_parent();
    scene_expect(scene.log, "CANCELLED;CANCELLED;");
}

Test(nested, the_client_of_a_child_may_be_destroyed)
{
    open_other(scene.context);
    start_parent(ask_through_other, 0, PARENT_MS);
    weft_destroy(&other);
    cancel_parent();
    scene_expect(scene.log, "");
}

Test(nested, the_client_of_a_parent_may_be_destroyed)
{
    open_other(scene.context);
    start_parent(ask_through_other, 0, PARENT_MS);
    weft_destroy(&scene.client);
    scene_expect(scene.log, "CANCELLED;");
}

Test(nested, a_client_of_another_context_inherits_the_deadline)
{
    open_other(nullptr);
    start_parent(ask_through_other, 0, PARENT_MS);
    (void)weft_progress(other);
    expect_request(1, 0, true);
    const struct weft_call_options options = child_of(scene.client);
    cr_assert_eq(ask(other, "silent", options), WEFT_INVALID_ARGUMENT);
    node_run(&scene.first);
    weft_destroy(&other);
    node_join(&scene.first);
}

Test(nested, wait_ends_with_the_parent)
{
    start_parent(nullptr, 0, 300);
    struct weft_call_options options = child_of(scene.client);
    options.wait_ms = 200000;
    enum weft_error error = ask(scene.client, "nobody", options);
    cr_assert(error == WEFT_OK || error == WEFT_TIMEOUT); /* the test may have been preempted */
    scene_until(scene.client->retries == nullptr);
}

Test(nested, wait_covers_a_disconnected_handler)
{
    scene.first.outcome = ERROR_CLUSTER_ROUTING;
    cr_assert_eq(ask(scene.client, "a", (struct weft_call_options){.wait_ms = 20000}), WEFT_OK);
    scene_until(scene.first.requests == 2);
    scene.first.outcome = ERROR_REJECTED;
    scene_expect(scene.log, "REJECTED;");
}
