/* test_command_trace.c - the limits of traces, and what they show to whom. */
#include <criterion/criterion.h>

#include "mesh/sessions/tracer.h"
#include "proto/emit.h"
#include "tests/unit/mesh/tenants.h"

enum { POLL = 9 };

static const struct mesh_permission entries[] = {
    {"support", "trace"},
    {"support", "view_session"},
    {"reader", "read:open/**"},
    {"device", "update:+/+"},
};

static uint32_t support, pump;
static struct span remote_rows;

static void set_up(void)
{
    cluster_begin();
    tenants_configure(entries, sizeof entries / sizeof entries[0]);
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(5000);
    support = tenants_login(0, "sam", "support,reader", "");
    pump = tenants_login(1, "pump", "device", "");
    cluster_clients[pump].discards = true;
    cluster_wait_ms(500);
}

TestSuite(command_trace, .init = set_up, .fini = cluster_end);

static struct result poll_with(struct command command)
{
    struct node_answer answers[2];
    command.name = span_text("pump");
    command.with_details = true;
    cluster_forget(support);
    struct result result = cluster_command(support, &command, POLL);
    if (cluster_answers(support, POLL, answers, 2) == 2)
        remote_rows = answers[1].rows;
    return result;
}

static struct result poll_trace(uint64_t number)
{
    return poll_with(
        (struct command){.verb = COMMAND_TRACE, .trace = number, .selector = span_text("+/a")});
}

static struct trace_row next_row(void)
{
    struct trace_row row;
    enum error error;
    cr_assert(schema_group_next(&trace_row_schema, &remote_rows, &row, &error));
    return row;
}

static void publish(struct span path)
{
    static const uint8_t payload[1000];
    cluster_say(pump, KIND_EMIT, 0, &emit_schema,
                &(struct emit){.path = path, .type = VALUE_BINARY},
                span_of(payload, sizeof payload));
}

Test(command_trace, payloads_follow_the_permissions_at_the_poll)
{
    cr_assert_eq(poll_trace(1).applied, 2);
    publish(span_text("/open/a"));
    publish(span_text("closed/a"));
    cr_assert_eq(poll_trace(1).matched, 2);
    cr_assert_eq(next_row().payload.bytes, TRACE_PAYLOAD_BYTES_MAX);
    cr_assert_eq(next_row().payload.bytes, 0);
    publish(span_text("open/a"));
    tenants_renew(support, "sam", "support", "");
    cr_assert_eq(poll_trace(1).matched, 1);
    cr_assert_eq(next_row().payload.bytes, 0);
}

Test(command_trace, top_cannot_read_a_trace)
{
    (void)poll_trace(1);
    publish(span_text("closed/a"));
    cr_assert_eq(poll_with((struct command){.verb = COMMAND_TOP, .trace = 1}).matched, 0);
}

Test(command_trace, events_that_do_not_fit_are_counted)
{
    (void)poll_trace(1);
    for (int i = 0; i < 1000; i++)
        publish(span_text("open/a"));
    struct result result = poll_trace(1);
    cr_assert(result.total == 1000 && result.matched > 500 && result.matched < 1000);
    cr_assert_eq(cluster_count(1, COUNTER_trace_events_lost), 1000 - result.matched);
    cr_assert_eq(poll_trace(1).total, 0);
}

Test(command_trace, traces_are_limited_and_end_without_polls)
{
    for (uint64_t i = 0; i <= TRACES_MAX; i++)
        cr_assert_eq(poll_trace(i).applied, i < TRACES_MAX ? 2 : 0);
    cr_assert_eq(cluster_count(1, COUNTER_traces_refused), 1);
    (void)poll_with((struct command){.verb = COMMAND_TRACE, .action = TRACE_STOP});
    cr_assert_eq(cluster_count(1, COUNTER_traces_ended), 1);
    cluster_crash(0);
    cluster_wait_ms(TRACE_LEASE_MS + 100);
    cr_assert_eq(cluster_count(1, COUNTER_traces_ended), TRACES_MAX);
}

Test(command_trace, one_client_cannot_fill_the_recent_events)
{
    struct strbuf path;
    uint64_t refused = 0;
    for (uint64_t i = 0; i < 500; i++) {
        strbuf_start(&path, "p");
        strbuf_add_number(&path, i);
        publish(strbuf_span(&path));
    }
    cr_assert_eq(poll_with((struct command){.verb = COMMAND_RECENT}).total, 9);
    while (remote_rows.bytes > 0)
        refused += next_row().count;
    cr_assert_eq(refused, 500);
}

Test(command_trace, invalid_arguments_are_refused)
{
    const struct command invalid[] = {{.verb = COMMAND_SUBSCRIBERS},
                                      {.verb = COMMAND_SUBSCRIBERS, .selector = span_text("a/+")},
                                      {.verb = COMMAND_RECENT, .selector = span_text("a*")},
                                      {.verb = COMMAND_TOP, .action = 2}};
    for (size_t i = 0; i < sizeof invalid / sizeof invalid[0]; i++)
        cr_assert_eq(poll_with(invalid[i]).code, ERROR_INVALID_ARGUMENT);
}
