/* test_stream_writer.c - tests that a handler keeps to the window, learns of space and of the
 * cancellation exactly once, and cannot make a cut stream look complete. */
#include <criterion/criterion.h>

#include "proto/response_stream.h"
#include "tests/unit/client/scene.h"

enum { NUMBER = 5 };

static uint64_t responder;
static const char *todo; /* each character is a piece; NULL: the test writes them itself */
static bool has_ended;

static void produce(struct weft_client *client, uint64_t number, enum weft_error error, void *)
{
    cr_assert(!has_ended);
    while (error == WEFT_OK && *todo != '\0') {
        const struct weft_value value = weft_string_of(todo, 1);
        error = weft_stream_write(client, number, &value, produce, nullptr);
        todo += error == WEFT_OK;
    }
    if (error == WEFT_OVERLOADED)
        return;
    has_ended = true;
    scene_log("%s ", weft_error_name(error));
    scene_log("%s;", weft_error_name(weft_stream_end(client, number, nullptr)));
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *)
{
    responder = incoming->responder;
    has_ended = false;
    if (todo != nullptr)
        produce(client, responder, WEFT_OK, nullptr);
}

static void on_cancelled(struct weft_client *, uint64_t, void *)
{
    scene_log("watched;");
}

static void up(void)
{
    static const struct weft_serve_options one = {.concurrency = 1};
    memset(&scene, 0, sizeof scene);
    scene_start();
    todo = nullptr;
    weft_watch_cancelled(scene.client, on_cancelled, nullptr);
    cr_assert_eq(weft_handle(scene.client, "rows", on_request, nullptr, nullptr), WEFT_OK);
    cr_assert_eq(weft_serve(scene.client, "one", &one, on_request, nullptr, nullptr), WEFT_OK);
    scene_until(scene.first.registrations == 2);
}

TestSuite(stream_writer, .init = up, .fini = scene_stop);

static void send_request(const char *path, uint64_t number, uint32_t window)
{
    const struct request request = {.path = span_text(path),
                                    .type = VALUE_BINARY,
                                    .timeout_ms = 200000,
                                    .window = window,
                                    .gap_ms = 7000};
    node_say(&scene.first, 0, &request_schema, &request, KIND_REQUEST, number, (struct span){});
}

static void ask(const char *path, uint32_t window)
{
    responder = 0;
    send_request(path, NUMBER, window);
    scene_until(responder != 0);
}

static void acknowledge(uint64_t consumed)
{
    node_say(&scene.first, 0, &stream_ack_schema, &(struct stream_ack){consumed}, KIND_STREAM_ACK,
             NUMBER, (struct span){});
}

static enum weft_error write_value(struct weft_value value)
{
    return weft_stream_write(scene.client, responder, &value, nullptr, nullptr);
}

static void expect_sent(const char *text)
{
    scene_expect(scene.first.streams.log, text);
}

static struct slot *request_slot(void)
{
    return slot_table_find(&scene.client->slots, responder, SLOT_INCOMING);
}

Test(stream_writer, ready_pieces_of_one_type_share_a_message_of_limited_size)
{
    static const uint8_t bytes[STREAM_BATCH_BYTES_MAX / 2];
    const struct weft_header first = weft_header_of("k", "v"), last = weft_header_of("sum", "3");
    ask("rows", 100000);
    cr_assert(weft_stream_is_accepted(scene.client, responder));
    cr_assert_eq(weft_stream_set_headers(scene.client, responder, &first, 1), WEFT_OK);
    cr_assert_eq(write_value(weft_string("a")), WEFT_OK);
    cr_assert_eq(write_value(weft_string("")), WEFT_OK);
    cr_assert_eq(write_value(weft_int64(1)), WEFT_OK);
    for (int i = 0; i < 2; i++)
        cr_assert_eq(write_value(weft_binary(bytes, sizeof bytes)), WEFT_OK);
    const struct weft_response_options options = {.headers = &last, .headers_count = 1};
    cr_assert_eq(weft_stream_end(scene.client, responder, &options), WEFT_OK);
    expect_sent(
        "DATA@0 a, k=v;DATA@73 (8);DATA@149 (8192);DATA@8409 (8192);END@16669 OK k=v sum=3;");
    cr_assert_eq(write_value(weft_string("b")), WEFT_CANCELLED);
    cr_assert_eq(weft_stream_end(scene.client, responder, nullptr), WEFT_CANCELLED);
    ask("rows", 1);
    cr_assert_eq(weft_stream_end(scene.client, responder, nullptr), WEFT_OK);
    expect_sent("END@0 OK;");
}

Test(stream_writer, only_a_valid_acknowledgement_opens_the_window)
{
    todo = "abc";
    ask("rows", 30);
    expect_sent("DATA@0 a;");
    acknowledge(70);
    acknowledge(39);
    expect_sent("");
    acknowledge(69);
    acknowledge(69);
    expect_sent("DATA@69 b;");
    acknowledge(138);
    expect_sent("DATA@138 c;END@207 OK;");
    scene_expect(scene.log, "OK OK;");
}

Test(stream_writer, a_caller_without_a_window_gets_an_explanation)
{
    static const char refusal[] = "PLAIN HANDLER_ERROR the handler of rows streams its response; "
                                  "call it with stream() instead of request();";
    ask("rows", 0);
    cr_assert(!weft_stream_is_accepted(scene.client, responder));
    cr_assert_eq(write_value(weft_string("a")), WEFT_INVALID_ARGUMENT);
    expect_sent(refusal);
    ask("rows", 0);
    cr_assert_eq(weft_stream_end(scene.client, responder, nullptr), WEFT_INVALID_ARGUMENT);
    expect_sent(refusal);
}

static enum weft_error make_mistake(int mistake)
{
    static uint8_t large[CLIENT_MESSAGE_BYTES_MAX]; /* not const, to keep it out of the file */
    switch (mistake) {
    case 0:
        return write_value(weft_json("{"));
    case 1:
        return write_value(weft_binary(large, sizeof large));
    case 2:
        return weft_respond(scene.client, responder, nullptr);
    case 3:
        return weft_stream_set_headers(scene.client, responder, nullptr, 0);
    case 4:
        return weft_reject(scene.client, responder, "out of stock");
    default:
        return weft_fail(scene.client, responder, "no paper");
    }
}

Test(stream_writer, every_failure_after_a_piece_is_a_handler_error)
{
    static const struct {
        enum weft_error error;
        const char *words;
    } cases[] = {
        {WEFT_INVALID_ARGUMENT, "the handler's piece"},
        {WEFT_LIMIT_REACHED, "is too large"},
        {WEFT_INVALID_ARGUMENT, "weft_stream_end"},
        {WEFT_INVALID_ARGUMENT, "after its first piece"},
        {WEFT_OK, "out of stock"},
        {WEFT_OK, "no paper"},
    };
    char *log = scene.first.streams.log;
    for (int i = 0; i < 6; i++) {
        ask("rows", 1000);
        cr_assert_eq(write_value(weft_string("a")), WEFT_OK);
        cr_assert_eq(make_mistake(i), cases[i].error);
        cr_assert_eq(weft_stream_end(scene.client, responder, nullptr), WEFT_CANCELLED);
        scene_settle();
        cr_assert(strstr(log, "DATA@0 a;END@69 HANDLER_ERROR ") == log, "%s", log);
        cr_assert(strstr(log, cases[i].words) != nullptr, "%s", log);
        log[0] = '\0';
    }
    ask("rows", 1000);
    cr_assert_eq(make_mistake(4), WEFT_OK);
    expect_sent("PLAIN REJECTED out of stock;");
}

Test(stream_writer, the_first_piece_ends_the_deadline)
{
    struct weft_call_options options = {.timeout_ms = 100000};
    ask("one", 1000);
    cr_assert(request_slot()->timer.is_set);
    cr_assert_eq(write_value(weft_string("a")), WEFT_OK);
    cr_assert(!request_slot()->timer.is_set);
    weft_set_parent(&options, scene.client, responder);
    cr_assert_eq(
        weft_request_with(scene.client, "silent", nullptr, &options, nullptr, nullptr, nullptr),
        WEFT_OK);
    scene_until(scene.first.requests == 1);
    cr_assert(scene.first.timeout_ms == 100000 && scene.first.parent == NUMBER);
    todo = "ab";
    send_request("rows", NUMBER + 1, 1);
    uint64_t first = responder;
    scene_until(responder != first);
    cr_assert(!request_slot()->timer.is_set);
}

Test(stream_writer, a_child_stream_ends_with_its_parent)
{
    struct weft_stream_options options = {};
    ask("rows", 1000);
    weft_set_parent(&options.call, scene.client, responder);
    cr_assert_eq(
        weft_stream(scene.client, "silent", nullptr, &options, nullptr, nullptr, nullptr, nullptr),
        WEFT_OK);
    scene_until(scene.first.requests == 1);
    cr_assert_eq(weft_stream_end(scene.client, responder, nullptr), WEFT_OK);
    scene_until(scene.first.cancels == 1);
}

Test(stream_writer, a_stream_keeps_its_place_until_its_end_even_if_cancelled)
{
    ask("one", 1000);
    uint64_t first = responder;
    cr_assert_eq(write_value(weft_string("a")), WEFT_OK);
    send_request("one", NUMBER + 1, 1000);
    node_say(&scene.first, 0, nullptr, nullptr, KIND_CANCEL, NUMBER, (struct span){});
    scene_expect(scene.log, "watched;");
    cr_assert_eq(write_value(weft_string("b")), WEFT_CANCELLED);
    cr_assert_eq(responder, first);
    cr_assert_eq(weft_stream_end(scene.client, first, nullptr), WEFT_CANCELLED);
    expect_sent("DATA@0 a;END@69 HANDLER_ERROR the stream was cancelled;");
    cr_assert(responder != first && scene.first.run_us > 0);
}

enum fault { RESUME, MOVE, RESUME_WITH_LOSS, CRASH, MOVE_AND_CUT, CLOSED, CANCEL, CLOSE, FAULTS };

static void restart_first(bool has_lost_messages)
{
    char address[sizeof scene.first.address];
    int opened = scene.opened;
    node_stop(&scene.first);
    scene.first.has_lost_messages = has_lost_messages;
    node_start_at(&scene.first, memcpy(address, scene.first.address, sizeof address));
    scene_until(scene.opened > opened);
}

static void inject(enum fault fault)
{
    if (fault == RESUME || fault == RESUME_WITH_LOSS)
        restart_first(fault == RESUME_WITH_LOSS);
    else if (fault == CRASH)
        scene_fail_over();
    else if (fault == MOVE || fault == MOVE_AND_CUT)
        scene_move();
    else if (fault == CLOSED)
        node_goodbye(&scene.first, 0, CLOSE_REASON_CLOSED_BY_CONTROLLER, "told to");
    else if (fault == CANCEL)
        node_say(&scene.first, 0, nullptr, nullptr, KIND_CANCEL, NUMBER, (struct span){});
    else
        weft_close(scene.client);
    if (fault == MOVE_AND_CUT)
        scene_end_move();
    if (fault == RESUME_WITH_LOSS) { /* its CANCEL may have been lost, so it waits for one gap */
        cr_assert(request_slot()->timer.is_set);
        reactor_set_timer(scene.context, &request_slot()->timer, 0);
    }
}

/* Streams four pieces, one per window, with a fault before acknowledgement `at`. */
static void run_with_fault(enum fault fault, uint64_t at, const char *path)
{
    todo = "abcd";
    ask(path, 1);
    for (uint64_t i = 1; i <= 3 && !has_ended; i++) {
        scene_until(strchr(scene.first.streams.log, "abc"[i - 1]) != nullptr);
        if (i == at)
            inject(fault);
        if (i == at && fault > MOVE)
            scene_until(has_ended);
        else
            acknowledge(69 * i);
    }
    if (fault <= MOVE) {
        expect_sent("DATA@0 a;DATA@69 b;DATA@138 c;DATA@207 d;END@276 OK;");
        cr_assert_str_eq(scene.log, "OK OK;");
        return;
    }
    if (weft_is_open(scene.client))
        scene_settle();
    cr_assert_str_eq(scene.log, "CANCELLED CANCELLED;");
    cr_assert_null(strstr(scene.first.streams.log, " OK"));
    cr_assert_str_eq(scene.second.streams.log, "");
    cr_assert_null(request_slot());
}

Test(stream_writer, every_fault_at_every_frame_continues_the_stream_or_cancels_it_once)
{
    for (unsigned each = 0; each < FAULTS * 3 * 2; each++) {
        run_with_fault((enum fault)(each / 6), 1 + each / 2 % 3, each % 2 != 0 ? "one" : "rows");
        scene_stop();
        up();
    }
}

static void answer_both(struct weft_client *client, uint64_t, void *user)
{
    const uint64_t *responders = user;
    for (int i = 0; i < 2; i++) {
        (void)weft_stream_write(client, responders[i], nullptr, nullptr, nullptr);
        cr_assert_eq(weft_respond(client, responders[i], nullptr), WEFT_CANCELLED);
    }
}

Test(stream_writer, a_close_during_a_move_leaves_no_request_on_the_former_connection)
{
    uint64_t responders[2];
    for (uint64_t i = 0; i < 2; i++) {
        responder = 0;
        send_request("rows", NUMBER + i, 1000);
        scene_until(responder != 0);
        responders[i] = responder;
    }
    weft_watch_cancelled(scene.client, answer_both, responders);
    scene_move();
    weft_close(scene.client);
    scene_until(scene.closed != 0);
}

Test(stream_writer, pieces_that_the_node_has_missed_are_sent_again)
{
    ask("rows", 1000);
    cr_assert_eq(write_value(weft_string("a")), WEFT_OK);
    expect_sent("DATA@0 a;");
    scene.first.is_deaf = true;
    int frames = scene.first.frames;
    cr_assert_eq(write_value(weft_string("b")), WEFT_OK);
    weft_stream_flush(scene.client, responder);
    cr_assert(send_buffer_is_empty(&scene.client->connection.buffer));
    scene_until(scene.first.frames > frames);
    scene.first.is_deaf = false;
    cr_assert_eq(write_value(weft_string("c")), WEFT_OK);
    node_stop(&scene.first); /* before the client can send that */
    restart_first(false);
    cr_assert_eq(weft_stream_end(scene.client, responder, nullptr), WEFT_OK);
    expect_sent("DATA@69 b;DATA@138 c;END@207 OK;");
}

Test(stream_writer, a_shutdown_waits_for_the_stream)
{
    todo = "ab";
    ask("rows", 1);
    weft_shutdown(scene.client, -1);
    expect_sent("DATA@0 a;");
    cr_assert_eq(scene.closed, 0);
    acknowledge(69);
    scene_until(scene.closed != 0);
    scene_until(strcmp(scene.first.streams.log, "DATA@69 b;END@138 OK;") == 0);
}

Test(stream_writer, a_blocking_write_returns_at_the_cancellation)
{
    const struct weft_value value = weft_string("a");
    ask("rows", 1);
    cr_assert_eq(weft_stream_write_wait(scene.client, responder, &value), WEFT_OK);
    acknowledge(69);
    cr_assert_eq(weft_stream_write_wait(scene.client, responder, &value), WEFT_OK);
    node_say(&scene.first, 0, nullptr, nullptr, KIND_CANCEL, NUMBER, (struct span){});
    cr_assert_eq(weft_stream_write_wait(scene.client, responder, &value), WEFT_CANCELLED);
}
