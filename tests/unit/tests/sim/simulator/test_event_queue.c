/* test_event_queue.c - the events of one stream stay in order on a paused or slow node. */
#include <criterion/criterion.h>

#include "tests/sim/simulator/event_queue.h"

enum { WAKE_NS = 100, RANK = 7, STREAM = 3, OTHER_STREAM = 4 };

static struct event_queue queue;

static void tear_down(void)
{
    event_queue_clear(&queue);
}

TestSuite(event_queue, .fini = tear_down);

static struct event_queue_event arrival(uint32_t stream, uint64_t number, uint64_t at_ns)
{
    struct event_queue_event event = {.at_ns = at_ns, .order = ++queue.planned, .number = number};
    event_queue_arrive(&queue, &event, stream);
    return event;
}

static uint64_t handle_next(void)
{
    struct event_queue_event event = event_queue_take(&queue);
    event_queue_keep_order(&queue, &event);
    return event.number;
}

Test(event_queue, an_event_at_the_end_of_a_pause_follows_the_postponed_ones_of_its_stream)
{
    event_queue_postpone(&queue, arrival(STREAM, 1, 10), WAKE_NS, RANK);
    event_queue_postpone(&queue, arrival(STREAM, 2, 20), WAKE_NS, RANK);
    event_queue_plan(&queue, arrival(OTHER_STREAM, 9, WAKE_NS));
    event_queue_plan(&queue, arrival(STREAM, 3, WAKE_NS));
    cr_assert_eq(handle_next(), 9);
    for (uint64_t number = 1; number <= 3; number++)
        cr_assert_eq(handle_next(), number);
    cr_assert_null(event_queue_first(&queue));
}

Test(event_queue, a_node_that_stops_being_slow_during_a_pause_keeps_the_order)
{
    struct event_queue_event first = arrival(STREAM, 1, 10), second = arrival(STREAM, 2, 50);
    first.has_slot = second.has_slot = true;
    event_queue_postpone(&queue, first, WAKE_NS, RANK);
    event_queue_plan(&queue, second);
    (void)event_queue_hasten(&queue, 0, 20, 1);
    cr_assert_eq(handle_next(), 1);
    cr_assert_eq(handle_next(), 2);
}
