/* test_request_trace.c - the events of requests, their IDs and their times. */
#include "proto/emit.h"
#include "proto/pack.h"
#include "proto/trace.h"
#include "tests/unit/mesh/requests/workers.h"

enum { POLL = 9, ROWS_MAX = 64 };

#define TRACE_ID "0af7651916cd43dd8448eb211c80319c"
#define PARENT "00-" TRACE_ID "-b7ad6b7169203331-01"

static uint32_t support, caller;
static struct trace_row rows[ROWS_MAX];
static size_t rows_count;

static void set_up(void)
{
    workers_start_nodes();
    support = cluster_open(2, nullptr, nullptr);
    caller = cluster_open(0, nullptr, nullptr);
}

TestSuite(request_trace, .init = set_up, .fini = cluster_end);

/* Fills `rows`, which last until the next command, and returns their number. */
static size_t run_command(struct command command)
{
    struct node_answer answers[CLUSTER_NODES];
    enum error error;
    cluster_forget(support);
    cr_assert_eq(cluster_command(support, &command, POLL).code, ERROR_OK);
    size_t nodes = cluster_answers(support, POLL, answers, CLUSTER_NODES);
    rows_count = 0;
    for (size_t i = 0; i < nodes; i++) {
        while (schema_group_next(&trace_row_schema, &answers[i].rows, &rows[rows_count], &error))
            cr_assert_lt(++rows_count, ROWS_MAX);
    }
    return rows_count;
}

static size_t poll_trace(void)
{
    return run_command((struct command){.verb = COMMAND_TRACE, .selector = span_text("jobs/**")});
}

static size_t list_past(struct command command)
{
    command.verb = COMMAND_RECENT;
    return run_command(command);
}

static struct trace_row only_failure(const char *reason)
{
    cr_assert_eq(list_past((struct command){.only_failed = true, .reason = span_text(reason)}), 1);
    return rows[0];
}

static size_t count_events(const char *event, uint64_t request)
{
    size_t count = 0;
    for (size_t i = 0; i < rows_count; i++)
        count += span_equal(rows[i].event, span_text(event)) && rows[i].request == request;
    return count;
}

static struct span headers_with(const char *traceparent)
{
    static uint8_t bytes[128];
    struct writer writer;
    writer_init(&writer, bytes, sizeof bytes);
    schema_group_encode(&emit_header_schema,
                        &(struct emit_header){span_text("TraceParent"), span_text(traceparent)},
                        &writer);
    return span_of(bytes, sizeof bytes - writer.left);
}

static bool is_about_ms(uint64_t us, uint64_t ms)
{
    return us + 3000 >= ms * 1000 && us <= ms * 1000 + 3000;
}

static void send_pack(uint64_t number, struct span path)
{
    static const uint8_t values[4 * PACK_LENGTH_BYTES];
    const struct request request = {
        .path = path, .type = VALUE_BINARY, .timeout_ms = 500, .headers = headers_with(PARENT)};
    cluster_say(caller, KIND_REQUESTS, number, &request_schema, &request,
                span_of(values, sizeof values));
}

Test(request_trace, each_request_of_a_pack_has_one_id_on_both_nodes)
{
    char path[300] = "jobs/"; /* too long for an entry's label */
    memset(path + 5, 'x', 200);
    cluster_takes_packs = true;
    uint32_t worker = workers_open(1, "jobs", 0);
    (void)poll_trace();
    send_pack(64, span_text(path));
    cr_assert_gt(cluster_clients[worker].packs, 0);
    cluster_respond(worker, cluster_clients[worker].letters[2].message.correlation, "third");
    cluster_wait_ms(600);
    cr_assert_eq(poll_trace(), 4 * 4);
    for (size_t i = 0; i < rows_count; i++) {
        uint64_t id = rows[i].request;
        cr_assert(span_equal(rows[i].path, span_text(path)));
        cr_assert(span_equal(rows[i].traceparent, span_text(PARENT)));
        cr_assert(count_events(TRACE_REQUEST, id) == 1 && count_events(TRACE_SERVED, id) == 1 &&
                  count_events(TRACE_DELIVER_REQUEST, id) == 1);
        cr_assert_eq(count_events(TRACE_RESPONSE, id) + count_events(TRACE_CALL_FAILED, id), 1);
    }
    cr_assert_eq(list_past((struct command){.trace_id = span_text(TRACE_ID)}), 3);
    cr_assert(rows[0].is_timed && rows[1].is_timed && rows[2].is_timed);
    cr_assert_eq(list_past((struct command){.request = rows[1].request}), 1);
}

Test(request_trace, a_retry_keeps_the_id)
{
    uint32_t lost = workers_open(1, "jobs", 0);
    (void)poll_trace();
    workers_ask(caller, 1, (struct request){.is_idempotent = true});
    uint32_t worker = workers_open(2, "jobs", 0);
    cluster_disconnect(lost);
    cluster_wait_ms(100);
    (void)workers_answer(worker, ERROR_REJECTED);
    (void)poll_trace();
    cr_assert_eq(count_events(TRACE_DELIVER_REQUEST, rows[0].request), 2);
    cr_assert_eq(count_events(TRACE_CALL_FAILED, rows[0].request), 1);
    struct trace_row row = only_failure("rejected");
    cr_assert(session_id_equal(row.worker, cluster_clients[worker].session) && row.retries == 1);
}

Test(request_trace, the_past_tells_waiting_from_running)
{
    for (uint32_t node = 0; node < 2; node++) {
        const struct span path = span_text(node == 0 ? "here" : "there");
        uint32_t worker = workers_open(node, (const char *)path.data, 1);
        workers_ask(caller, 1, (struct request){.path = path, .timeout_ms = 9000});
        workers_ask(caller, 2, (struct request){.path = path, .timeout_ms = 3000});
        cluster_wait_ms(700);
        (void)workers_answer(worker, ERROR_OK);
        cluster_wait_ms(60000);
        cr_assert_eq(list_past((struct command){.selector = path}), 1, "the success is too fast");
        const struct trace_row row = rows[0];
        cr_assert(span_equal(row.reason, span_text("TIMEOUT")) && row.is_timed);
        cr_assert(is_about_ms(row.waited_us, 700) && is_about_ms(row.ran_us, 2300));
        cr_assert_eq(row.waited_us + row.travelled_us + row.ran_us, row.took_us);
        cr_assert(session_id_equal(row.worker, cluster_clients[worker].session));
        cr_assert(span_equal(row.worker_node, span_text(cluster_nodes[node].config.name)));
        cr_assert_eq(list_past((struct command){.selector = path, .took_us = 600'000}), 2);
        cr_assert(rows[1].is_timed && is_about_ms(rows[1].ran_us, 700));
    }
}

Test(request_trace, a_late_answer_shows_that_a_request_had_waited_in_its_worker)
{
    for (uint32_t node = 0; node < 2; node++) {
        const struct span path = span_text(node == 0 ? "here" : "there");
        uint32_t worker = workers_open(node, (const char *)path.data, 1);
        const struct response late = {
            .outcome = ERROR_HANDLER_ERROR, .wait_us = 400'000, .run_us = 900'000};
        workers_ask(caller, 1, (struct request){.path = path, .timeout_ms = 500});
        uint64_t number = cluster_find(worker, KIND_REQUEST, 0)->correlation;
        cluster_wait_ms(1300);
        cluster_say(worker, KIND_RESPONSE, number, &response_schema, &late, (struct span){});
        cr_assert_eq(list_past((struct command){.selector = path}), 1);
        cr_assert(is_about_ms(rows[0].waited_us, 400) && is_about_ms(rows[0].ran_us, 100));
    }
}

Test(request_trace, a_request_behind_a_blocked_job_has_waited)
{
    const struct response quick = {.type = VALUE_STRING, .run_us = 1000};
    uint32_t worker = cluster_open(0, nullptr, nullptr);
    workers_register(worker, "jobs", (struct registration){.concurrency = 1, .hands_back = true});
    for (uint64_t number = 1; number <= 4; number++) {
        workers_ask(caller, number, (struct request){});
        cluster_wait_ms(3);
        cluster_say(worker, KIND_RESPONSE, cluster_find(worker, KIND_REQUEST, 0)->correlation,
                    &response_schema, &quick, (struct span){});
        cluster_forget(worker);
    }
    workers_ask(caller, 10, (struct request){});
    workers_ask(caller, 11, (struct request){.timeout_ms = 500});
    cr_assert_eq(cluster_letters(worker, KIND_REQUEST), 2, "the second is sent ahead");
    cluster_wait_ms(600);
    const struct trace_row row = only_failure("TIMEOUT");
    cr_assert(is_about_ms(row.waited_us, 500) && row.ran_us == 0);
}

Test(request_trace, a_slow_link_shows_as_travel)
{
    uint32_t worker = workers_open(1, "jobs", 0);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    workers_ask(caller, 1, (struct request){});
    cluster_wait_ms(200);
    cluster_release_all();
    cluster_wait_ms(50);
    (void)workers_answer(worker, ERROR_OK);
    cr_assert_eq(list_past((struct command){.took_us = 1}), 1);
    cr_assert(is_about_ms(rows[0].travelled_us, 200) && is_about_ms(rows[0].ran_us, 50));
}

Test(request_trace, a_silent_node_leaves_the_times_unknown)
{
    (void)workers_open(1, "jobs", 0);
    cluster_hold(0, 1, CHANNEL_FORWARD);
    workers_ask(caller, 1, (struct request){.timeout_ms = 100});
    cluster_wait_ms(200);
    cluster_drop_held();
    cr_assert_not(only_failure("TIMEOUT").is_timed);
}

Test(request_trace, a_lost_worker_is_named)
{
    uint32_t worker = workers_open(0, "jobs", 0);
    workers_ask(caller, 1, (struct request){.is_idempotent = true});
    cluster_wait_ms(40);
    cluster_disconnect(worker);
    cr_assert(
        session_id_equal(only_failure("HANDLER_LOST").worker, cluster_clients[worker].session));
}

Test(request_trace, a_refused_request_has_both_events)
{
    (void)poll_trace();
    cluster_say(caller, KIND_REQUEST, 1, &request_schema,
                &(struct request){.path = span_text("jobs"), .headers = headers_with(PARENT)},
                (struct span){});
    cr_assert_eq(poll_trace(), 2);
    cr_assert(rows[0].request != 0 && count_events(TRACE_CALL_FAILED, rows[0].request) == 1);
    cr_assert(span_equal(only_failure("INVALID_ARGUMENT").traceparent, span_text(PARENT)));
}

Test(request_trace, an_invalid_traceparent_is_not_shown)
{
    char secret[TRACE_PARENT_BYTES + 1] = {};
    memset(secret, 's', TRACE_PARENT_BYTES);
    workers_ask(caller, 1, (struct request){.headers = headers_with(secret)});
    cr_assert_eq(only_failure("NO_HANDLER").traceparent.bytes, 0);
    const struct command invalid = {.verb = COMMAND_RECENT, .trace_id = span_text("0af7")};
    cr_assert_eq(cluster_command(caller, &invalid, POLL).code, ERROR_INVALID_ARGUMENT);
}

static size_t reports;

static void count_reports(uint32_t, uint32_t, const struct message *message)
{
    reports += message->kind == KIND_SERVED;
}

Test(request_trace, fast_requests_cause_no_reports_and_no_records)
{
    uint32_t worker = workers_open(1, "jobs", 0);
    reports = 0;
    cluster_tap = count_reports;
    workers_ask(caller, 1, (struct request){});
    (void)workers_answer(worker, ERROR_OK);
    cr_assert_eq(reports + list_past((struct command){.took_us = 1}), 0);
}
