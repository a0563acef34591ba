/* test_response_streams.c - tests the relay of streams: their window, timeouts, ends and backlog.
 * Each test has the worker on the caller's node, and then on another one. */
#include "proto/response_stream.h"
#include "tests/unit/mesh/requests/workers.h"

TestSuite(response_streams, .fini = cluster_end);

enum { CALL = 7, WINDOW = 1000, TIMEOUT_MS = 2000, PIECE_BYTES_MAX = 60000 };

struct job {
    uint64_t correlation, offset;
};

static uint32_t caller, worker;
static struct job job;

static struct job take_job(uint32_t client)
{
    const struct message *request = cluster_find(client, KIND_REQUEST, 0);
    cr_assert_not_null(request);
    struct job taken = {.correlation = request->correlation};
    cluster_forget(client);
    return taken;
}

static void open_clients(uint32_t node, uint16_t concurrency)
{
    cluster_end();
    workers_start_nodes();
    worker = workers_open(node, "jobs", concurrency);
    caller = cluster_open(0, nullptr, nullptr);
    cluster_forget(caller);
}

static void begin_with(uint32_t node, struct request request)
{
    open_clients(node, 0);
    request.timeout_ms = TIMEOUT_MS;
    workers_ask(caller, CALL, request);
    job = take_job(worker);
}

static void begin(uint32_t node)
{
    begin_with(node, (struct request){.window = WINDOW});
}

static void send_piece_of(struct job *of, uint32_t bytes)
{
    static uint8_t body[STREAM_LENGTH_BYTES + PIECE_BYTES_MAX];
    memcpy(body, &bytes, sizeof bytes);
    cluster_say(worker, KIND_STREAM_DATA, of->correlation, &stream_data_schema,
                &(struct stream_data){.type = VALUE_BINARY, .offset = of->offset},
                span_of(body, STREAM_LENGTH_BYTES + bytes));
    of->offset += response_stream_cost(STREAM_LENGTH_BYTES + bytes);
}

static void send_piece(uint32_t bytes)
{
    send_piece_of(&job, bytes);
}

static void end_job(const struct job *of, enum error outcome)
{
    const struct response end = {
        .outcome = (uint16_t)outcome, .is_stream = true, .offset = of->offset};
    cluster_say(worker, KIND_RESPONSE, of->correlation, &response_schema, &end, (struct span){});
}

static void acknowledge(uint64_t consumed)
{
    cluster_say(caller, KIND_STREAM_ACK, CALL, &stream_ack_schema, &(struct stream_ack){consumed},
                (struct span){});
}

static void expect_failure(enum error outcome)
{
    cr_assert_eq(cluster_outcome(caller, CALL), outcome);
    cr_assert_eq(cluster_letters(caller, KIND_RESPONSE), 1);
    cr_assert_not_null(cluster_find(worker, KIND_CANCEL, job.correlation));
}

Test(response_streams, pieces_arrive_once_and_before_their_end)
{
    for (uint32_t node = 0; node < 2; node++) {
        begin(node);
        cluster_repeats = true;
        send_piece(10);
        send_piece(20);
        end_job(&job, ERROR_OK);
        const struct unacked_message *letters = cluster_clients[caller].letters;
        cr_assert_eq(cluster_clients[caller].unacked_count, 3);
        cr_assert(letters[0].message.body.bytes == 14 && letters[1].message.body.bytes == 24);
        cr_assert_eq(letters[2].message.kind, KIND_RESPONSE);
        cr_assert_eq(cluster_outcome(caller, CALL), ERROR_OK);
        cr_assert_eq(cluster_count(0, COUNTER_stream_pieces), 2);
    }
}

Test(response_streams, a_pause_has_no_timeout_but_the_next_gap_has)
{
    for (uint32_t node = 0; node < 2; node++) {
        begin(node);
        cluster_wait_ms(TIMEOUT_MS - 100);
        send_piece(10);
        cluster_wait_ms(TIMEOUT_MS - 100);
        send_piece(WINDOW);
        cluster_wait_ms(10 * TIMEOUT_MS);
        acknowledge(job.offset);
        cr_assert_not_null(cluster_find(worker, KIND_STREAM_ACK, job.correlation));
        cluster_wait_ms(TIMEOUT_MS - 100);
        cr_assert_null(cluster_find(caller, KIND_RESPONSE, CALL));
        cluster_wait_ms(200);
        expect_failure(ERROR_TIMEOUT);
        cr_assert_eq(cluster_count(0, COUNTER_streams_incomplete), 1);
    }
}

Test(response_streams, the_total_limit_also_ends_a_paused_stream)
{
    for (uint32_t node = 0; node < 2; node++) {
        begin_with(node, (struct request){.window = WINDOW, .total_ms = 12000});
        send_piece(WINDOW);
        cluster_wait_ms(11900);
        cr_assert_null(cluster_find(caller, KIND_RESPONSE, CALL));
        cluster_wait_ms(200);
        expect_failure(ERROR_TIMEOUT);
    }
}

Test(response_streams, a_disconnected_caller_keeps_its_stream_for_one_timeout)
{
    const struct client_hello hello = {.version_min = 1, .version_max = 1, .reconnect_ms = 60000};
    for (uint32_t node = 0; node < 2; node++) {
        open_clients(node, 1);
        caller = cluster_connect(0);
        cluster_say(caller, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){});
        workers_ask(caller, CALL, (struct request){.window = WINDOW, .timeout_ms = TIMEOUT_MS});
        job = take_job(worker);
        cluster_disconnect(caller);
        send_piece(WINDOW);
        cluster_wait_ms(TIMEOUT_MS);
        cr_assert_null(cluster_find(worker, KIND_CANCEL, job.correlation));
        cluster_wait_ms(5000);
        cr_assert_not_null(cluster_find(worker, KIND_CANCEL, job.correlation));
    }
}

Test(response_streams, leaving_a_stream_is_no_error_of_its_worker)
{
    begin(0);
    send_piece(1);
    cluster_say(caller, KIND_CANCEL, CALL, nullptr, nullptr, (struct span){});
    expect_failure(ERROR_CANCELLED);
    cr_assert_eq(cluster_handler_stats(caller, 9, "jobs").errors, 0);
}

Test(response_streams, a_handler_cannot_exceed_the_window_or_skip_pieces)
{
    for (uint32_t node = 0; node < 2; node++) {
        begin(node);
        send_piece(WINDOW);
        send_piece(1);
        expect_failure(ERROR_HANDLER_ERROR);
        cr_assert_eq(cluster_letters(caller, KIND_STREAM_DATA), 1);
        begin(node);
        job.offset++;
        send_piece(1);
        expect_failure(ERROR_HANDLER_ERROR);
    }
}

Test(response_streams, a_caller_that_has_not_asked_for_a_stream_gets_an_error)
{
    for (uint32_t node = 0; node < 2; node++) {
        begin_with(node, (struct request){});
        send_piece(1);
        expect_failure(ERROR_HANDLER_ERROR);
        cr_assert_eq(cluster_letters(caller, KIND_STREAM_DATA), 0);
        begin_with(node, (struct request){});
        end_job(&job, ERROR_OK);
        cr_assert_eq(cluster_outcome(caller, CALL), ERROR_HANDLER_ERROR);
    }
}

Test(response_streams, no_end_after_a_piece_claims_too_much_or_too_little)
{
    for (uint32_t node = 0; node < 2; node++) {
        begin(node);
        send_piece(1);
        end_job(&job, ERROR_REJECTED);
        cr_assert_eq(cluster_outcome(caller, CALL), ERROR_HANDLER_ERROR);
        begin(node);
        send_piece(1);
        cluster_respond(worker, job.correlation, "plain");
        cr_assert_eq(cluster_outcome(caller, CALL), ERROR_HANDLER_ERROR);
        begin(node);
        cluster_respond(worker, job.correlation, "plain");
        cr_assert_eq(cluster_outcome(caller, CALL), ERROR_OK);
    }
}

Test(response_streams, an_idempotent_request_is_retried_only_before_its_first_piece)
{
    for (uint32_t node = 0; node < 2; node++) {
        begin_with(node, (struct request){.window = WINDOW, .is_idempotent = true});
        uint32_t second = workers_open(node, "jobs", 0);
        cluster_disconnect(worker);
        job = take_job(worker = second);
        send_piece(1);
        uint32_t third = workers_open(node, "jobs", 0);
        cluster_disconnect(worker);
        cr_assert_eq(cluster_letters(third, KIND_REQUEST), 0);
        cr_assert_eq(cluster_outcome(caller, CALL), ERROR_HANDLER_LOST);
    }
}

Test(response_streams, a_frame_that_is_lost_between_nodes_fails_the_stream)
{
    enum { PIECES = 3 };
    for (uint32_t lost = 0; lost < PIECES; lost++) {
        begin(1);
        for (uint32_t i = 0; i < PIECES; i++) {
            if (i == lost)
                cluster_hold(1, 0, CHANNEL_FORWARD);
            send_piece(1);
            cluster_drop_held();
        }
        end_job(&job, ERROR_OK);
        cr_assert_eq(cluster_outcome(caller, CALL), ERROR_HANDLER_LOST);
        cr_assert_eq(cluster_letters(caller, KIND_STREAM_DATA), lost);
    }
}

Test(response_streams, a_probe_ends_a_paused_job_whose_cancellation_was_lost)
{
    begin(1);
    send_piece(WINDOW);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    cluster_say(caller, KIND_CANCEL, CALL, nullptr, nullptr, (struct span){});
    cluster_drop_held();
    cr_assert_null(cluster_find(worker, KIND_CANCEL, job.correlation));
    cluster_wait_ms(5100);
    expect_failure(ERROR_CANCELLED);
}

Test(response_streams, small_acknowledgements_do_not_flood_the_handler)
{
    begin(0);
    send_piece(WINDOW);
    for (uint64_t consumed = 1; consumed <= job.offset; consumed++)
        acknowledge(consumed);
    cr_assert_eq(cluster_letters(worker, KIND_STREAM_ACK), 4);
    acknowledge(job.offset + 1);
    cr_assert_not_null(cluster_find(caller, KIND_ERROR, CALL));
}

Test(response_streams, a_lost_permission_ends_the_stream)
{
    static const struct mesh_permission left[][1] = {{{"*", "register_handler"}},
                                                     {{"*", "send_to_handler"}}};
    for (uint32_t side = 0; side < 2; side++) {
        begin(1);
        send_piece(WINDOW);
        cluster_nodes[side].config.permissions = left[side];
        cluster_nodes[side].config.permissions_count = 1;
        cluster_tell(side == 0 ? caller : worker, MESH_RECONFIGURED);
        cluster_wait_ms(100);
        expect_failure(ERROR_OUTCOME_UNKNOWN);
    }
}

Test(response_streams, long_streams_hold_a_slot_but_do_not_make_the_worker_look_slow)
{
    for (uint32_t node = 0; node < 2; node++) {
        open_clients(node, 1);
        const struct request request = {.window = WINDOW, .timeout_ms = TIMEOUT_MS};
        workers_ask(caller, 1, request);
        for (uint64_t next = 2; next < 6; next++) {
            job = take_job(worker);
            send_piece(WINDOW);
            cluster_wait_ms(5 * TIMEOUT_MS);
            workers_ask(caller, next, request);
            cluster_wait_ms(TIMEOUT_MS * 3 / 4);
            cr_assert_eq(cluster_letters(worker, KIND_REQUEST), 0);
            end_job(&job, ERROR_OK);
            cr_assert_null(cluster_find(caller, KIND_RESPONSE, next));
        }
    }
}

/* ---- the backlog ---- */

enum { STREAMS = 12 };

/* Sends a large piece and the end of many streams to a caller that reads nothing. */
static void congest_caller(uint64_t queue_memory_bytes)
{
    cluster_begin();
    cluster_nodes[0].config.session_queue_bytes = 256 * 1024;
    if (queue_memory_bytes != 0)
        cluster_nodes[0].config.queue_memory_max = queue_memory_bytes;
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(5000);
    worker = workers_open(1, "jobs", 0);
    caller = cluster_open(0, nullptr, nullptr);
    cluster_forget(caller);
    cluster_tell(caller, MESH_CONNECTION_FULL);
    for (uint64_t number = 1; number <= STREAMS; number++) {
        workers_ask(caller, number, (struct request){.window = WINDOW});
        job = take_job(worker);
        send_piece(PIECE_BYTES_MAX);
        end_job(&job, ERROR_OK);
        cluster_forget(worker);
    }
}

static size_t position_of(enum kind kind, uint64_t correlation)
{
    const struct message *message = cluster_find(caller, kind, correlation);
    cr_assert_not_null(message);
    return (size_t)((const struct unacked_message *)message - cluster_clients[caller].letters);
}

Test(response_streams, more_pieces_than_a_queue_holds_wait_and_are_overtaken)
{
    congest_caller(0);
    workers_ask(caller, 100, (struct request){});
    (void)workers_answer(worker, ERROR_OK);
    workers_ask(caller, 101, (struct request){.window = WINDOW});
    job = take_job(worker);
    send_piece(10);
    cluster_wait_ms(100);
    cluster_tell(caller, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(100);
    for (uint64_t number = 1; number <= STREAMS; number++) {
        cr_assert_eq(cluster_outcome(caller, number), ERROR_OK);
        cr_assert_lt(position_of(KIND_STREAM_DATA, number), position_of(KIND_RESPONSE, number));
    }
    cr_assert_lt(position_of(KIND_RESPONSE, 100), position_of(KIND_STREAM_DATA, 3));
    cr_assert_lt(position_of(KIND_STREAM_DATA, 101), position_of(KIND_STREAM_DATA, 3));
    cr_assert_gt(cluster_count(0, COUNTER_stream_messages_held), 0);
}

Test(response_streams, a_full_backlog_fails_further_streams_and_keeps_the_session)
{
    congest_caller(3 * 1024 * 1024);
    cluster_tell(caller, MESH_CONNECTION_WRITABLE);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_outcome(caller, 4), ERROR_OK);
    cr_assert_eq(cluster_outcome(caller, STREAMS), ERROR_OUTCOME_UNKNOWN);
    cr_assert_eq(cluster_letters(caller, KIND_STREAM_DATA),
                 STREAMS - cluster_count(0, COUNTER_streams_overflowed));
    cr_assert(cluster_heard(0, NOTICE_STREAM_OVERFLOWED));
}

Test(response_streams, the_backlog_ends_with_its_session)
{
    congest_caller(0);
    cluster_disconnect(caller);
    caller = cluster_open(0, nullptr, nullptr);
    cluster_wait_ms(100);
    cr_assert_eq(cluster_letters(caller, KIND_STREAM_DATA), 0);
}
