/* test_trace_buffer.c - the ring merges repetitions, and keeps the newest events. */
#include <criterion/criterion.h>

#include "mesh/base/timer_wheel.h"
#include "mesh/sessions/trace_buffer.h"

static struct trace_ring ring;

Test(trace_buffer, repetitions_merge_for_a_minute)
{
    struct trace_row row = {.event = span_text("dropped"), .count = 3};
    uint32_t at = 0;
    trace_buffer_ring_add(&ring, 5, 0, &row);
    row.at_ms = 9;
    cr_assert(trace_buffer_ring_merge(&ring, 5, 59999 * MS_NS, &row));
    cr_assert_not(trace_buffer_ring_merge(&ring, 5 + TRACE_RING_INDEX, 0, &row));
    cr_assert_not(trace_buffer_ring_merge(&ring, 5, 60000 * MS_NS, &row));
    cr_assert(trace_buffer_decode(trace_buffer_next(&ring.halves[0], &at), &row));
    cr_assert(row.count == 6 && row.at_ms == 9);
}

Test(trace_buffer, a_full_ring_keeps_the_newest_without_a_gap)
{
    enum { EVENTS = 30000 };
    const struct trace_entry *entry;
    uint64_t last = 0;
    for (uint64_t i = 1; i <= EVENTS; i++)
        trace_buffer_ring_add(&ring, i, 0,
                              &(struct trace_row){.event = span_text("e"), .at_ms = i});
    for (uint32_t half = 1; half <= 2; half++) {
        const struct trace_buffer *buffer = &ring.halves[(ring.newer + half) % 2];
        for (uint32_t at = 0; (entry = trace_buffer_next(buffer, &at)) != NULL; last = entry->at_ms)
            cr_assert(last == 0 ? entry->at_ms < EVENTS - 1000 : entry->at_ms == last + 1);
    }
    cr_assert_eq(last, EVENTS);
}

Test(trace_buffer, hosts_lose_their_port_and_brackets)
{
    static const char *const cases[][2] = {{"10.0.0.1:80", "10.0.0.1"},
                                           {"10.0.0.1", "10.0.0.1"},
                                           {"[::1]:80", "::1"},
                                           {"::1", "::1"},
                                           {"", ""},
                                           {"[", ""}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        cr_assert(span_equal(trace_host(span_text(cases[i][0])), span_text(cases[i][1])));
}
