/* test_concurrency.c - tests that a handler never holds more than its limit, and the node gets
 * exactly one answer for each request. The fake node ignores the limit. */
#include <criterion/criterion.h>

#include <unistd.h>

#include "client/weft_auth.h"
#include "proto/request.h"
#include "tests/unit/client/scene.h"

enum { NUMBERS = 16 };

static uint64_t responders[NUMBERS]; /* by the node's number, which is also the request's value */
static uint32_t timeouts_ms[NUMBERS];

static void hold(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    uint8_t number = *(const uint8_t *)incoming->value.data;
    struct weft_text key = weft_received_affinity(client);
    (void)user;
    responders[number] = incoming->responder;
    timeouts_ms[number] = incoming->timeout_ms;
    scene_log("start %u%.*s;", number, (int)key.bytes, key.bytes == 0 ? "" : key.data);
}

static void hold_login(struct weft_client *client, const struct weft_login *login, void *user)
{
    uint8_t number = *(const uint8_t *)login->credentials;
    (void)client;
    (void)user;
    responders[number] = login->responder;
    scene_log("login %u;", number);
}

static void on_cancelled(struct weft_client *client, uint64_t responder, void *user)
{
    unsigned number = 0;
    (void)client;
    (void)user;
    while (number < NUMBERS && responders[number] != responder)
        number++;
    scene_log("cancelled %u;", number);
}

static void up(void)
{
    scene_start();
    memset(responders, 0, sizeof responders);
    weft_watch_cancelled(scene.client, on_cancelled, NULL);
}

TestSuite(concurrency, .init = up, .fini = scene_stop);

static void serve_with(const char *path, struct weft_serve_options options,
                       weft_request_fn *handler)
{
    int registrations = scene.first.registrations;
    cr_assert_eq(weft_serve(scene.client, path, &options, handler, NULL, NULL), WEFT_OK);
    scene_until(scene.first.registrations > registrations);
    scene_settle();
}

static void serve(const char *path, uint32_t concurrency)
{
    serve_with(path, (struct weft_serve_options){.concurrency = concurrency}, hold);
}

static void send_fields(struct node *node, uint8_t number, struct request request)
{
    request.type = VALUE_BINARY;
    node_say(node, 0, &request_schema, &request, KIND_REQUEST, number, span_of(&number, 1));
}

static void send_requests(const char *path, uint8_t first, uint8_t last)
{
    for (uint8_t number = first; number <= last; number++)
        send_fields(&scene.first, number, (struct request){.path = span_text(path)});
}

static void send_login(uint8_t number, uint32_t timeout_ms)
{
    const struct authenticate login = {.name = span_text("db"),
                                       .session = {1, 1},
                                       .credentials = span_of(&number, 1),
                                       .timeout_ms = timeout_ms};
    node_say(&scene.first, 0, &authenticate_schema, &login, KIND_AUTHENTICATE, number,
             (struct span){0});
}

static void send_cancel(uint8_t number)
{
    node_say(&scene.first, 0, NULL, NULL, KIND_CANCEL, number, (struct span){0});
}

static enum weft_error answer(uint8_t number)
{
    return weft_respond(scene.client, responders[number], NULL);
}

/* Expects these callbacks, and these answers at the first node. */
static void expect(const char *callbacks, const char *answers)
{
    scene_expect(scene.log, callbacks);
    scene_expect(scene.first.answers, answers);
}

static struct timer *timer_of(uint8_t number, enum slot_kind kind)
{
    struct slot *slot = slot_table_find(&scene.client->slots, responders[number], kind);
    cr_assert_not_null(slot);
    return &slot->timer;
}

static void expire(uint8_t number, enum slot_kind kind)
{
    reactor_set_timer(scene.context, timer_of(number, kind), reactor_now_ns());
}

Test(concurrency, the_rest_waits_in_order_and_blocks_no_other_path)
{
    serve("b", 0);
    serve_with("a", (struct weft_serve_options){.concurrency = 2, .is_sticky = true}, hold);
    cr_assert(scene.first.concurrency == 2 && scene.first.is_sticky);
    send_requests("a", 1, 3);
    send_fields(&scene.first, 4,
                (struct request){.path = span_text("a/below"),
                                 .affinity_used = span_text("key"),
                                 .timeout_ms = 200000});
    send_requests("b", 5, 5);
    expect("start 1;start 2;start 5;", "");
    cr_assert_eq(answer(2), WEFT_OK);
    cr_assert_str_eq(scene.log, "", "no callback runs inside weft_respond");
    cr_assert_eq(answer(2), WEFT_CANCELLED);
    send_requests("a", 6, 6);
    expect("start 3;", "2 OK;");
    (void)usleep(30000);
    cr_assert_eq(weft_reject(scene.client, responders[1], "no"), WEFT_OK);
    expect("start 4key;", "1 REJECTED;");
    cr_assert(timeouts_ms[3] == 0 && timeouts_ms[4] > 0 && timeouts_ms[4] < 200000);
}

Test(concurrency, only_the_library_limits_direct_requests)
{
    serve_with("a", (struct weft_serve_options){.concurrency = 1, .is_direct = true}, hold);
    cr_assert_eq(scene.first.concurrency, 0);
    for (uint8_t number = 1; number <= 2; number++)
        send_fields(&scene.first, number, (struct request){.path = span_text("a"), .to = {1, 1}});
    expect("start 1;", "");
    cr_assert_eq(answer(1), WEFT_OK);
    expect("start 2;", "1 OK;");
}

Test(concurrency, a_cancelled_request_keeps_its_place_until_it_is_answered)
{
    serve("a", 1);
    send_requests("a", 1, 3);
    expect("start 1;", "");
    send_cancel(1);
    send_cancel(1);
    send_cancel(2);
    expect("cancelled 1;", "2 HANDLER_ERROR;");
    cr_assert_eq(answer(1), WEFT_CANCELLED);
    cr_assert_eq(answer(1), WEFT_CANCELLED);
    expect("start 3;", "1 OK;");
}

Test(concurrency, a_hung_request_loses_its_place_after_the_grace_period)
{
    serve("a", 1);
    send_requests("a", 1, 2);
    expect("start 1;", "");
    uint64_t before_ns = reactor_now_ns(), grace_ns = client_ms_to_ns(REGISTRATION_SLOT_GRACE_MS);
    expire(1, SLOT_INCOMING);
    expect("cancelled 1;", "");
    uint64_t ended_ns = timer_of(1, SLOT_INCOMING)->due_ns - grace_ns;
    cr_assert(ended_ns >= before_ns && ended_ns <= reactor_now_ns());
    expire(1, SLOT_INCOMING);
    expect("start 2;", "1 HANDLER_ERROR;");
    cr_assert_eq(answer(1), WEFT_CANCELLED);
    expect("", "");
}

Test(concurrency, a_request_that_expires_while_it_waits_is_not_started)
{
    serve("a", 1);
    send_requests("a", 1, 1);
    send_fields(&scene.first, 2, (struct request){.path = span_text("a"), .timeout_ms = 20});
    send_requests("a", 3, 3);
    scene_expect(scene.log, "start 1;");
    (void)usleep(40000);
    cr_assert_eq(answer(1), WEFT_OK);
    scene_expect(scene.log, "start 3;");
    cr_assert_eq(scene.first.responses, 2);
    cr_assert_not_null(strstr(scene.first.answers, "2 HANDLER_ERROR;"));
}

/* Blocks until the CANCEL of the next request is in the socket. */
static void block(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    hold(client, incoming, user);
    if (responders[1] == incoming->responder) {
        send_requests("a", 2, 2);
        send_cancel(2);
        (void)usleep(50000);
    }
    (void)weft_respond(client, incoming->responder, NULL);
}

Test(concurrency, a_request_that_is_skipped_in_the_socket_is_answered)
{
    serve_with("a", (struct weft_serve_options){.concurrency = 1}, block);
    send_requests("a", 1, 1);
    scene_until(scene.first.responses == 2);
    scene_settle();
    cr_assert_eq(scene.first.responses, 2);
}

Test(concurrency, without_the_option_a_cancelled_request_gets_no_answer)
{
    serve("a", 0);
    send_requests("a", 1, 1);
    expect("start 1;", "");
    send_cancel(1);
    expect("cancelled 1;", "");
    cr_assert_eq(answer(1), WEFT_CANCELLED);
    expect("", "");
}

Test(concurrency, all_is_answered_after_the_handler_is_removed)
{
    serve("a/b", 1);
    send_requests("a/b", 1, 2);
    expect("start 1;", "");
    cr_assert_eq(weft_unhandle(scene.client, "a/b"), WEFT_OK);
    send_requests("a/b", 3, 3);
    send_cancel(1);
    expect("cancelled 1;", "2 REJECTED;3 REJECTED;");
    cr_assert_eq(answer(1), WEFT_CANCELLED);
    serve("a", 0); /* it gets what is in transit, which the node counts for the removed one */
    send_requests("a/b", 4, 4);
    expect("start 4;", "1 OK;");
    send_cancel(4);
    expect("cancelled 4;", "4 HANDLER_ERROR;");
}

static void on_stopped(struct weft_client *client, enum weft_error error, struct weft_text text,
                       void *user)
{
    (void)client;
    (void)text;
    (void)user;
    scene_log("stopped %s;", weft_error_name(error));
}

Test(concurrency, a_stopped_handler_first_serves_what_waits)
{
    serve("a", 1);
    send_requests("a", 1, 3);
    cr_assert_eq(weft_stop_handler(scene.client, WEFT_HANDLER_REQUEST, "a", on_stopped), WEFT_OK);
    expect("start 1;", "");
    cr_assert_eq(answer(1), WEFT_OK);
    expect("start 2;", "1 OK;");
    send_cancel(3);
    expect("stopped OK;", "3 HANDLER_ERROR;");
    cr_assert_eq(answer(2), WEFT_OK);
    expect("", "2 OK;");
}

Test(concurrency, a_shutdown_serves_what_waits_but_does_not_wait_for_cancelled_requests)
{
    serve("a", 1);
    send_requests("a", 1, 2);
    weft_shutdown(scene.client, -1);
    expect("start 1;", "");
    cr_assert_eq(answer(1), WEFT_OK);
    expect("start 2;", "1 OK;");
    send_cancel(2);
    scene_until(scene.closed != 0);
    cr_assert_eq(scene.client->shutdown.state, SHUTDOWN_FINISHED);
    cr_assert_str_eq(scene.log, "cancelled 2;");
    cr_assert_eq(scene.client->slots.used, 0);
}

Test(concurrency, a_close_reports_only_what_has_started)
{
    serve("a", 1);
    send_requests("a", 1, 3);
    expect("start 1;", "");
    weft_close(scene.client);
    scene_until(scene.closed != 0);
    cr_assert_str_eq(scene.log, "cancelled 1;");
    cr_assert(scene.client->slots.used == 0 && scene.client->concurrency.waiting_bytes == 0);
}

Test(concurrency, the_limit_spans_both_nodes_of_a_move)
{
    serve("a", 1);
    send_requests("a", 1, 2);
    expect("start 1;", "");
    scene_move();
    scene_until(scene.second.concurrency == 1);
    send_fields(&scene.second, 3, (struct request){.path = span_text("a")});
    expect("", "");
    cr_assert_eq(answer(1), WEFT_OK);
    expect("start 2;", "1 OK;");
    cr_assert_eq(answer(2), WEFT_OK);
    expect("start 3;", "2 OK;");
    cr_assert_eq(answer(3), WEFT_OK);
    scene_expect(scene.second.answers, "3 OK;");
    scene_end_move();
}

Test(concurrency, work_for_a_lost_node_keeps_its_place_and_is_not_answered_elsewhere)
{
    serve("a", 1);
    send_requests("a", 1, 2);
    expect("start 1;", "");
    scene_fail_over();
    send_fields(&scene.second, 3, (struct request){.path = span_text("a")});
    scene_expect(scene.log, "cancelled 1;");
    cr_assert_eq(answer(1), WEFT_CANCELLED);
    scene_expect(scene.log, "start 3;");
    cr_assert_str_eq(scene.second.answers, "");
}

static void send_ahead(uint8_t first, uint8_t last)
{
    for (uint8_t number = first; number <= last; number++)
        send_fields(&scene.first, number,
                    (struct request){.path = span_text("a"), .may_hand_back = true});
}

static void send_recall(uint8_t number)
{
    node_say(&scene.first, 0, &cancel_schema, &(struct cancel){.is_recall = true}, KIND_CANCEL,
             number, (struct span){});
}

Test(concurrency, each_response_has_its_times)
{
    serve("a", 1);
    cr_assert(scene.first.hands_back);
    send_ahead(1, 3);
    expect("start 1;", "");
    (void)usleep(20000);
    send_cancel(3);
    expect("", "3 HANDLER_ERROR;");
    cr_assert(scene.first.run_us == 0 && scene.first.wait_us >= 20000);
    cr_assert_eq(answer(1), WEFT_OK);
    expect("start 2;", "1 OK;");
    cr_assert_geq(scene.first.run_us, 20000);
    send_cancel(2);
    expect("cancelled 2;", "");
    cr_assert_eq(answer(2), WEFT_CANCELLED);
    expect("", "2 OK;");
    cr_assert(scene.first.run_us > 0 && scene.first.wait_us >= 20000);
    serve("b", 0);
    send_requests("b", 4, 4);
    expect("start 4;", "");
    cr_assert_eq(answer(4), WEFT_OK);
    expect("", "4 OK;");
    cr_assert(scene.first.run_us == 0 && scene.first.wait_us == 0 && !scene.first.hands_back);
}

Test(concurrency, only_a_request_that_has_not_started_is_recalled)
{
    serve("a", 1);
    send_ahead(1, 3);
    expect("start 1;", "");
    send_recall(1);
    send_recall(2);
    send_recall(2);
    expect("", "2 MOVED;");
    cr_assert(scene.first.run_us == 0 && scene.first.wait_us == 0);
    cr_assert_eq(answer(1), WEFT_OK);
    expect("start 3;", "1 OK;");
}

/* Blocks for less than REACTOR_STALL_NS, and logs whether a response is still unsent. */
static void block_briefly(struct weft_client *client, const struct weft_incoming *incoming,
                          void *user)
{
    if (send_buffer_has_responses(&client->connection.buffer, false))
        scene_log("unsent;");
    hold(client, incoming, user);
    for (uint64_t end_ns = reactor_now_ns() + 150000; reactor_now_ns() < end_ns;)
        continue;
    (void)weft_respond(client, incoming->responder, nullptr);
}

Test(concurrency, a_blocking_job_responds_and_heeds_a_recall_before_the_next_starts)
{
    static const uint8_t numbers[] = {1, 2, 3, 4};
    const struct request request = {
        .path = span_text("a"), .type = VALUE_BINARY, .may_hand_back = true};
    const struct cancel recall = {.is_recall = true};
    uint8_t frame[256];
    struct writer writer;
    serve_with("a", (struct weft_serve_options){.concurrency = 1}, block_briefly);
    writer_init(&writer, frame, sizeof frame);
    writer_span(&writer, span_of("WEFT\1\1\0\0", 8));
    for (size_t i = 0; i < sizeof numbers; i++) {
        message_encode(&request_schema, &request, KIND_REQUEST, 0, numbers[i], 1, &writer);
        writer_span(&writer, span_of(&numbers[i], 1));
    }
    message_encode(&cancel_schema, &recall, KIND_CANCEL, 0, 4, 0, &writer);
    node_send_raw(&scene.first, 0, frame, sizeof frame - writer.left);
    expect("start 1;start 2;start 3;", "1 OK;2 OK;3 OK;4 MOVED;");
}

Test(concurrency, a_shutdown_hands_back_what_waits)
{
    serve("a", 1);
    send_ahead(1, 2);
    send_requests("a", 3, 3);
    expect("start 1;", "");
    weft_shutdown(scene.client, -1);
    send_ahead(4, 4);
    expect("", "2 MOVED;4 MOVED;");
    cr_assert_eq(answer(1), WEFT_OK);
    expect("start 3;", "1 OK;");
}

Test(concurrency, a_removed_handler_hands_back_what_waits)
{
    serve("a", 1);
    send_ahead(1, 2);
    expect("start 1;", "");
    cr_assert_eq(weft_unhandle(scene.client, "a"), WEFT_OK);
    send_ahead(3, 3);
    expect("", "2 MOVED;3 MOVED;");
}

Test(concurrency, the_jobs_of_a_lost_node_are_reported_until_they_end)
{
    serve("a", 2);
    send_requests("a", 1, 3);
    expect("start 1;start 2;", "");
    scene_fail_over();
    scene_expect(scene.second.occupied, "2;");
    cr_assert_eq(answer(1), WEFT_CANCELLED);
    scene_expect(scene.second.occupied, "u1;");
    cr_assert_eq(answer(2), WEFT_CANCELLED);
    scene_expect(scene.second.occupied, "u0;");
    /* Requests are cancelled in the order of their slots, which earlier calls have shuffled. */
    cr_assert(strcmp(scene.log, "cancelled 1;cancelled 2;") == 0 ||
                  strcmp(scene.log, "cancelled 2;cancelled 1;") == 0,
              "each is cancelled once, and the errors are ignored: %s", scene.log);
}

Test(concurrency, the_jobs_of_a_former_node_are_reported)
{
    serve("a", 1);
    send_requests("a", 1, 1);
    expect("start 1;", "");
    scene_move();
    scene_expect(scene.second.occupied, "1;");
    send_requests("a", 2, 2);
    scene_expect(scene.second.occupied, "u2;");
    cr_assert_eq(answer(1), WEFT_OK);
    scene_expect(scene.second.occupied, "u1;");
    scene_end_move();
}

Test(concurrency, after_a_resumption_only_cancelled_jobs_are_reported)
{
    serve("a", 2);
    send_requests("a", 1, 2);
    expect("start 1;start 2;", "");
    send_cancel(1);
    expect("cancelled 1;", "");
    concurrency_on_open(scene.client, true);
    scene_expect(scene.first.occupied, "0;u1;");
    cr_assert(answer(2) == WEFT_OK && answer(1) == WEFT_CANCELLED);
    scene_expect(scene.first.occupied, "u0;");
}

static void destroy_at_second(struct weft_client *client, const struct weft_incoming *incoming,
                              void *user)
{
    hold(client, incoming, user);
    if (responders[2] == 0)
        return;
    weft_destroy(&scene.client);
    cr_assert_eq(*(const uint8_t *)incoming->value.data, 2, "its message outlives the client");
}

Test(concurrency, a_request_that_has_waited_may_destroy_the_client)
{
    serve_with("a", (struct weft_serve_options){.concurrency = 1}, destroy_at_second);
    send_requests("a", 1, 3);
    expect("start 1;", "");
    cr_assert_eq(answer(1), WEFT_OK);
    scene_until(scene.client == NULL);
    cr_assert_str_eq(scene.log, "start 2;");
}

Test(concurrency, the_memory_of_waiting_requests_is_bounded)
{
    serve("a", 1);
    send_requests("a", 1, 1);
    scene.client->concurrency.waiting_bytes = CONCURRENCY_WAITING_BYTES_MAX - 1;
    send_requests("a", 2, 3);
    expect("start 1;", "3 REJECTED;");
}

Test(concurrency, logins_are_limited_and_always_answered)
{
    const struct weft_serve_options options = {.concurrency = 1};
    cr_assert_eq(weft_serve_logins(scene.client, "db", &options, hold_login, NULL, NULL), WEFT_OK);
    scene_until(scene.first.concurrency == 1);
    send_login(1, 60000);
    send_login(2, 20);
    send_login(3, 60000);
    send_login(4, 60000);
    expect("login 1;", "2 later;");
    expire(1, SLOT_LOGIN);
    expect("cancelled 1;", "");
    cr_assert_eq(weft_deny(scene.client, responders[1]), WEFT_CANCELLED);
    expect("login 3;", "1 decided;");
    cr_assert_eq(weft_authenticate_unhandle(scene.client, "db"), WEFT_OK);
    cr_assert_eq(weft_allow(scene.client, responders[3], NULL), WEFT_OK);
    expect("", "4 later;3 decided;");
}

Test(concurrency, invalid_options_are_named)
{
    static char keys[REGISTRATION_POOL_KEYS_BYTES_MAX + 2];
    memset(keys, 'k', sizeof keys - 1);
    const struct {
        struct weft_serve_options options;
        const char *words;
    } cases[] = {
        {{.concurrency = 65536}, "the maximum is 65535"},
        {{.is_direct = true, .is_sticky = true}, "can't be sticky"},
        {{.is_sticky = true, .keys = keys}, "480 bytes"},
        {{.concurrency = 1, .keys = keys}, "480 bytes"},
        {{.reserved[5] = 1}, "reserved"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        cr_assert_eq(weft_serve(scene.client, "a", &cases[i].options, hold, NULL, NULL),
                     WEFT_INVALID_ARGUMENT);
        cr_assert_not_null(strstr(weft_last_mistake(scene.client), cases[i].words), "%zu", i);
        cr_assert_eq(
            weft_serve_logins(scene.client, "db", &cases[i].options, hold_login, NULL, NULL),
            WEFT_INVALID_ARGUMENT);
    }
}
