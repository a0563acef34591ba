/* test_stream_reader.c - tests that a caller gets its pieces in order, then exactly one end, and
 * that a cut stream never looks complete. A message with n one-byte pieces costs 64 + 5n. */
#include <criterion/criterion.h>

#include "proto/emit.h"
#include "proto/response_stream.h"
#include "tests/unit/client/scene.h"

static uint64_t stream;
static char pieces[64];
static int ends;
static struct weft_stream_result result;
static char message[256];
/* What the callback does after the piece `act_at`, counted from 1. */
static enum action { ACT_NONE, ACT_PAUSE, ACT_CANCEL, ACT_DESTROY, ACT_CLOSE } action;
static uint64_t act_at;

static void log_headers(const struct weft_client *client)
{
    struct weft_rows rows = weft_received_headers(client);
    struct weft_header header;
    while (weft_next_header(&rows, &header))
        scene_log("%.*s;", (int)header.name.bytes, header.name.data);
}

static void on_piece(struct weft_client *client, const struct weft_piece *piece, void *)
{
    cr_assert(ends == 0 && piece->index == strlen(pieces));
    if (piece->is_plain)
        scene_log("plain;");
    log_headers(client);
    if (piece->index + 1 == act_at && action == ACT_PAUSE)
        cr_assert_eq(weft_stream_pause(client, piece->stream), WEFT_OK);
    else if (piece->index + 1 == act_at && action == ACT_CANCEL)
        cr_assert_eq(weft_cancel(client, piece->stream), WEFT_OK);
    else if (piece->index + 1 == act_at && action == ACT_CLOSE)
        weft_close(client);
    else if (piece->index + 1 == act_at && action == ACT_DESTROY)
        weft_destroy(&scene.client);
    pieces[piece->index] = *(const char *)piece->value.data; /* it outlives the client */
}

static void on_end(struct weft_client *client, const struct weft_stream_result *end, void *)
{
    ends++;
    result = *end;
    log_headers(client);
    cr_assert(weft_text_copy(end->message, message, sizeof message));
    cr_assert_eq(end->pieces, strlen(pieces));
    cr_assert(!end->is_incomplete || weft_may_have_run(end->outcome));
}

static void up(void)
{
    memset(&scene, 0, sizeof scene);
    scene_start();
    scene_until(scene.opened > 0);
    memset(pieces, 0, sizeof pieces);
    ends = 0;
    action = ACT_NONE;
}

TestSuite(stream_reader, .init = up, .fini = scene_stop);

static void call_with(const char *path, struct weft_stream_options options)
{
    int requests = scene.first.requests;
    memset(pieces, 0, sizeof pieces);
    ends = 0;
    cr_assert_eq(
        weft_stream(scene.client, path, nullptr, &options, on_piece, on_end, nullptr, &stream),
        WEFT_OK);
    scene_until(scene.first.requests > requests);
}

static void call(uint32_t window_bytes)
{
    call_with("silent", (struct weft_stream_options){.window_bytes = window_bytes});
}

static uint64_t send_pieces(uint64_t offset, const char *text)
{
    return node_streams_send(&scene.first, stream, offset, text);
}

static void expect_end(const char *text, enum weft_error outcome, bool is_incomplete)
{
    scene_until(ends > 0);
    cr_assert_str_eq(pieces, text);
    cr_assert_eq(result.outcome, outcome, "%s: %s", weft_error_name(result.outcome), message);
    cr_assert_eq(result.is_incomplete, is_incomplete, "%s: %s", text, message);
    cr_assert_eq(ends, 1);
}

/* Runs the stream's timer as if that much time had passed. */
static void pass_time(uint64_t ms)
{
    struct slot *slot = slot_table_find(&scene.client->slots, stream, SLOT_STREAM);
    timer_heap_cancel(&slot->timer);
    slot->timer.fire(&slot->timer, reactor_now_ns() + client_ms_to_ns(ms));
}

Test(stream_reader, pieces_come_in_order_and_half_a_window_is_acknowledged)
{
    call(200);
    cr_assert_eq(scene.first.streams.window, 200);
    uint64_t offset = send_pieces(0, "ab");
    scene_expect(scene.first.streams.log, "");
    offset = send_pieces(offset, "c");
    scene_expect(scene.first.streams.log, "ACK 143;");
    node_streams_end(&scene.first, stream, send_pieces(offset, "d"), ERROR_OK);
    expect_end("abcd", WEFT_OK, false);
    cr_assert_eq(weft_cancel(scene.client, stream), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(weft_stream_resume(scene.client, stream), WEFT_INVALID_ARGUMENT);
    cr_assert_eq(scene.client->slots.used, 0);
}

Test(stream_reader, a_plain_response_is_one_piece_with_its_headers)
{
    uint8_t groups[32];
    struct writer writer;
    writer_init(&writer, groups, sizeof groups);
    schema_group_encode(&emit_header_schema, &(struct emit_header){span_text("k"), span_text("v")},
                        &writer);
    const struct response response = {.type = VALUE_STRING,
                                      .headers = span_of(groups, sizeof groups - writer.left)};
    call(0);
    cr_assert_eq(scene.first.streams.window, STREAM_WINDOW_BYTES_DEFAULT);
    node_say(&scene.first, 0, &response_schema, &response, KIND_RESPONSE, stream, span_text("x"));
    expect_end("x", WEFT_OK, false);
    scene_expect(scene.log, "plain;k;k;");
    call(0);
    node_streams_end(&scene.first, stream, 0, ERROR_OK);
    expect_end("", WEFT_OK, false);
}

Test(stream_reader, a_paused_stream_holds_its_pieces_and_its_error_while_other_calls_go_on)
{
    call(160);
    action = ACT_PAUSE;
    act_at = 1;
    uint64_t offset = send_pieces(send_pieces(send_pieces(0, "abc"), "de"), "f");
    scene_expect(scene.first.streams.log, ""); /* it makes other calls */
    cr_assert_str_eq(pieces, "a");
    act_at = 5;
    cr_assert_eq(weft_stream_resume(scene.client, stream), WEFT_OK);
    scene_expect(scene.first.streams.log, "ACK 153;");
    node_streams_end(&scene.first, stream, send_pieces(offset, "gh"), ERROR_HANDLER_ERROR);
    scene_settle();
    cr_assert(ends == 0 && strcmp(pieces, "abcde") == 0);
    cr_assert_eq(weft_stream_resume(scene.client, stream), WEFT_OK);
    expect_end("abcdefgh", WEFT_HANDLER_ERROR, true);
    cr_assert_str_eq(message, "the stream is incomplete after 8 pieces: no paper");
}

Test(stream_reader, a_fault_of_the_node_makes_the_stream_incomplete)
{
    static const struct stream_data later = {.type = VALUE_STRING, .offset = 69};
    static const struct response plain = {.type = VALUE_STRING};
    for (int fault = 0; fault < 7; fault++) {
        call(fault == 0 ? 60 : 0);
        cr_assert_eq(weft_stream_pause(scene.client, stream), WEFT_OK);
        uint64_t offset = send_pieces(0, "a");
        if (fault <= 2) /* beyond the window, repeated, or after a gap */
            (void)send_pieces(fault == 0 ? offset : fault == 1 ? 0 : offset + 69, "b");
        else if (fault == 3)
            node_say(&scene.first, 0, &stream_data_schema, &later, KIND_STREAM_DATA, stream,
                     span_text("bad"));
        else if (fault == 4)
            node_say(&scene.first, 0, &response_schema, &plain, KIND_RESPONSE, stream,
                     span_text("b"));
        else
            node_streams_end(&scene.first, stream, fault == 5 ? offset + 69 : offset,
                             fault == 5 ? ERROR_OK : ERROR_NO_HANDLER);
        scene_expect(scene.first.streams.log, fault <= 3 ? "CANCEL;" : "");
        cr_assert_eq(weft_stream_resume(scene.client, stream), WEFT_OK);
        expect_end("a", WEFT_OUTCOME_UNKNOWN, true);
    }
}

Test(stream_reader, a_callback_may_leave_at_any_piece)
{
    for (unsigned each = 0; each < 3 * 3 * 2; each++) {
        call(0);
        action = (enum action)(ACT_CANCEL + each % 3);
        act_at = 1 + each / 3 % 3;
        bool is_held = each >= 9;
        if (is_held)
            cr_assert_eq(weft_stream_pause(scene.client, stream), WEFT_OK);
        node_streams_end(&scene.first, stream, send_pieces(send_pieces(0, "ab"), "c"), ERROR_OK);
        if (is_held) {
            scene_settle();
            cr_assert_eq(weft_stream_resume(scene.client, stream), WEFT_OK);
        }
        scene_until(ends > 0 || scene.client == nullptr);
        cr_assert_eq(strlen(pieces), act_at);
        cr_assert_eq(ends, action != ACT_DESTROY);
        cr_assert(ends == 0 || (result.outcome == WEFT_CANCELLED && result.is_incomplete), "%u",
                  each);
        scene_stop();
        up();
    }
}

enum fault { RESUME, RESUME_WITH_LOSS, CRASH, MOVE, MOVE_AND_CUT, CLOSED, CANCEL, CLOSE, FAULTS };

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
        cr_assert_eq(weft_cancel(scene.client, stream), WEFT_OK);
    else
        weft_close(scene.client);
    if (fault == MOVE_AND_CUT)
        scene_end_move();
    if (fault == CLOSED)
        scene_until(scene.closed != 0);
}

/* Sends three messages and the end, with a fault before frame `at`. */
static void run_with_fault(enum fault fault, size_t at, bool is_paused)
{
    static const char *const frames[] = {"ab", "c", "de"};
    static const char *const before[] = {"", "ab", "abc", "abcde"};
    uint64_t offset = 0;
    call(400);
    if (is_paused)
        cr_assert_eq(weft_stream_pause(scene.client, stream), WEFT_OK);
    for (size_t i = 0; i <= 3; i++) {
        if (i == at) {
            scene_settle();
            inject(fault);
        }
        scene.first.is_mute = fault == RESUME_WITH_LOSS ? i == at : i >= at && fault == CRASH;
        if (i < 3)
            offset = node_streams_send(&scene.first, stream, offset, frames[i]);
        else
            node_streams_end(&scene.first, stream, offset, ERROR_OK);
    }
    scene.first.is_mute = false;
    bool is_left = fault == CANCEL || fault == CLOSE;
    if (is_paused && !is_left)
        (void)weft_stream_resume(scene.client, stream);
    if (fault == RESUME_WITH_LOSS && at == 3) { /* nothing shows that the end is missing */
        scene_until(strlen(pieces) == 5);
        pass_time(11000);
    }
    if (fault == RESUME || fault == MOVE)
        expect_end("abcde", WEFT_OK, false);
    else if (fault == RESUME_WITH_LOSS)
        expect_end(before[at], at == 3 ? WEFT_TIMEOUT : WEFT_OUTCOME_UNKNOWN, true);
    else
        expect_end(is_left && is_paused ? "" : before[at],
                   is_left ? WEFT_CANCELLED : WEFT_SESSION_CLOSED, at > 0);
}

Test(stream_reader, every_fault_at_every_frame_leaves_a_prefix_and_one_truthful_end)
{
    for (unsigned each = 0; each < FAULTS * 4 * 2; each++) {
        run_with_fault((enum fault)(each / 8), each / 2 % 4, each % 2 != 0);
        scene_step();
        cr_assert_eq(ends, 1);
        scene_stop();
        up();
    }
}

Test(stream_reader, acknowledgements_go_to_the_former_node_during_a_move)
{
    call(100);
    scene_move();
    (void)send_pieces(0, "a");
    scene_expect(scene.first.streams.log, "ACK 69;");
    cr_assert_str_eq(scene.second.streams.log, "");
}

Test(stream_reader, after_the_first_piece_only_a_lost_connection_or_the_total_times_out_here)
{
    call(0);
    pass_time(11000);
    expect_end("", WEFT_TIMEOUT, false);
    scene_expect(scene.first.streams.log, "CANCEL;");
    call_with("silent", (struct weft_stream_options){.total_timeout_ms = 60000});
    cr_assert_eq(scene.first.streams.total_ms, 60000);
    (void)send_pieces(0, "a");
    scene_settle();
    pass_time(50000);
    cr_assert_eq(ends, 0);
    pass_time(61000);
    expect_end("a", WEFT_TIMEOUT, true);
    call(0);
    (void)send_pieces(0, "a");
    scene_settle();
    node_stop(&scene.first);
    node_stop(&scene.second);
    scene_until(!weft_is_open(scene.client));
    cr_assert_eq(weft_stream_pause(scene.client, stream), WEFT_OK);
    pass_time(11000);
    cr_assert_eq(weft_stream_resume(scene.client, stream), WEFT_OK);
    scene_step();
    cr_assert_eq(ends, 0);
    pass_time(11000);
    expect_end("a", WEFT_TIMEOUT, true);
}

Test(stream_reader, wait_repeats_the_request_only_before_the_first_piece)
{
    const struct weft_stream_options waiting = {.call.wait_ms = 60000};
    call_with("silent", waiting);
    node_streams_end(&scene.first, stream, 0, ERROR_NO_HANDLER);
    scene_until(scene.first.requests == 2);
    node_streams_end(&scene.first, stream, send_pieces(0, "a"), ERROR_CLUSTER_ROUTING);
    expect_end("a", WEFT_OUTCOME_UNKNOWN, true);
    call_with("nobody", (struct weft_stream_options){.call.wait_ms = 1});
    expect_end("", WEFT_NO_HANDLER, false);
    call_with("nobody", waiting);
    scene_settle();
    cr_assert_eq(weft_cancel(scene.client, stream), WEFT_OK);
    expect_end("", WEFT_CANCELLED, false);
}

static void on_request(struct weft_client *client, const struct weft_incoming *, void *)
{
    cr_assert_eq(
        weft_stream(client, "silent", nullptr, nullptr, on_piece, on_end, nullptr, &stream),
        WEFT_OK);
    cr_assert_eq(weft_stream_wait(client, "a", nullptr, nullptr, nullptr, nullptr)->outcome,
                 WEFT_INVALID_ARGUMENT);
}

Test(stream_reader, a_nested_stream_inherits_the_deadline_and_the_cancellation)
{
    const struct request request = {
        .path = span_text("a"), .type = VALUE_BINARY, .timeout_ms = 9000};
    cr_assert_eq(weft_handle(scene.client, "a", on_request, nullptr, nullptr), WEFT_OK);
    node_say(&scene.first, 0, &request_schema, &request, KIND_REQUEST, 7, (struct span){});
    scene_until(scene.first.requests == 1);
    cr_assert(scene.first.parent == 7 && scene.first.timeout_ms <= 9000);
    (void)send_pieces(0, "a");
    node_say(&scene.first, 0, nullptr, nullptr, KIND_CANCEL, 7, (struct span){});
    expect_end("a", WEFT_CANCELLED, true);
    scene_expect(scene.first.streams.log, "CANCEL;");
}

Test(stream_reader, invalid_arguments_are_explained)
{
    const struct weft_stream_options options[] = {
        {.window_bytes = STREAM_WINDOW_BYTES_MAX + 1},
        {.reserved = {0, 1}},
        {.call = {.timeout_ms = 300001, .wait_ms = 1}},
        {.call = {.affinity = "k", .to = {1, 1}}},
    };
    static const char *const words[] = {"window_bytes", "reserved", "timeout", "affinity"};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        const struct weft_stream_result *end =
            weft_stream_wait(scene.client, "a", nullptr, &options[i], on_piece, nullptr);
        cr_assert_eq(end->outcome, WEFT_INVALID_ARGUMENT);
        cr_assert(memmem(end->message.data, end->message.bytes, words[i], strlen(words[i])));
    }
    cr_assert_eq(
        weft_stream(scene.client, "a//b", nullptr, nullptr, nullptr, nullptr, nullptr, nullptr),
        WEFT_INVALID_PATH);
    cr_assert_eq(scene.client->slots.used, 0);
}
