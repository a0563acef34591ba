/* test_trace_context.c - tests that only valid trace headers reach an HTTP request. */
#include "common/trace_context.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "proto/emit.h"

#define TRACE_ID "4bf92f3577b34da6a3ce929d0e0e4736"
#define PARENT "00-" TRACE_ID "-00f067aa0ba902b7-01"

static void expect(const char *parent, const char *state, const char *const *texts)
{
    uint8_t groups[2048];
    struct writer writer;
    struct trace_context trace;
    writer_init(&writer, groups, sizeof groups);
    for (const char *const *at = texts; *at != NULL; at += 2)
        schema_group_encode(&emit_header_schema,
                            &(struct emit_header){span_text(at[0]), span_text(at[1])}, &writer);
    trace_context_read(&trace, span_of(groups, sizeof groups - writer.left));
    cr_assert_str_eq(trace.parent, parent);
    cr_assert_str_eq(trace.state, state);
}

#define EXPECT(parent, state, ...) expect(parent, state, (const char *const[]){__VA_ARGS__, NULL})

Test(trace_context, valid_headers_pass_and_states_are_joined)
{
    EXPECT(PARENT, "a=1,7@b=x y,c=3", "tracestate", " a=1 ,,\t7@b=x y", "TraceParent", PARENT,
           "other", "x", "TRACESTATE", "c=3");
}

Test(trace_context, an_invalid_parent_takes_the_state_with_it)
{
    static const char *const parents[] = {"",
                                          PARENT "\r\nCookie: x",
                                          PARENT " ",
                                          "ff-" TRACE_ID "-00f067aa0ba902b7-01",
                                          "00-" TRACE_ID "-0000000000000000-01",
                                          "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
                                          "00-" TRACE_ID "-00F067AA0BA902B7-01",
                                          "00-" TRACE_ID "\n00f067aa0ba902b7-01"};
    for (size_t i = 0; i < sizeof parents / sizeof parents[0]; i++)
        EXPECT("", "", "traceparent", parents[i], "tracestate", "a=1");
    EXPECT("", "", "traceparent", PARENT, "traceparent", PARENT);
    EXPECT("", "", "tracestate", "a=1");
}

Test(trace_context, an_invalid_state_leaves_the_parent)
{
    static const char *const states[] = {
        "a=1\r\nCookie: x", "a=1\n", "\na=1", "A=1", "_a=1", "a", "a=", "=1", "a=b=c",
        "a=\xc3\xa9",       "a=\x7f"};
    char text[300] = "";
    for (size_t i = 0; i < sizeof states / sizeof states[0]; i++)
        EXPECT(PARENT, "", "traceparent", PARENT, "tracestate", "z=1", "tracestate", states[i]);
    for (size_t i = 0; i < 33; i++)
        snprintf(text + 6 * i, 7, "k%02u=1,", (unsigned)i % 100);
    EXPECT(PARENT, "", "traceparent", PARENT, "tracestate", text);
    snprintf(text, sizeof text, "a=%0254d", 1); /* two of them are one byte too long */
    EXPECT(PARENT, text, "traceparent", PARENT, "tracestate", text);
    EXPECT(PARENT, "", "traceparent", PARENT, "tracestate", text, "tracestate", text);
}

Test(trace_context, a_later_version_in_an_http_header_is_reduced_to_the_known_fields)
{
    static const char *const rows[][2] = {
        {PARENT, PARENT},
        {"cc-" TRACE_ID "-00f067aa0ba902b7-0b-more", PARENT},
        {"cc-" TRACE_ID "-00f067aa0ba902b7-0b.more", ""},
        {"cc-" TRACE_ID "-00f067aa0ba902b7-0b-more, " PARENT, ""},
        {"ff-" TRACE_ID "-00f067aa0ba902b7-01-more", ""},
        {PARENT "-more", ""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct trace_context trace;
        trace_context_parse(&trace, span_text(rows[i][0]), span_text("a=1, b=2"));
        cr_assert_str_eq(trace.parent, rows[i][1]);
        cr_assert_str_eq(trace.state, rows[i][1][0] == '\0' ? "" : "a=1,b=2");
    }
}
