#include "daemon/zmq/pacer.h"

#include "daemon/base/clock.h"
#include "tests/unit/daemon/world.h"

#include <criterion/criterion.h>
#include <zmq.h>

enum { FRAMES = 128 }; /* of updates, for a mark */

static void *context;
static struct poller poller;
static struct pacer pacer;
static struct core_input core;

static void open_pacer(unsigned data_threads)
{
    context = zmq_ctx_new();
    socket_threads_configure(context, data_threads);
    cr_assert(poller_open(&poller));
    pacer_open(&pacer, context, &poller);
    cr_assert_eq(pacer.lanes_count, (data_threads + 1) / 2);
    core.now_ns = CLOCK_S_NS;
    fake_core_updates = 0;
    fake_core_holds_updates = false;
}

static void begin(void)
{
    open_pacer(1);
}

static void end(void)
{
    pacer_close(&pacer);
    poller_close(&poller);
    zmq_ctx_term(context);
}

TestSuite(pacer, .init = begin, .fini = end);

/* A pull that gave so many frames of updates has ended. */
static void pulled(uint64_t frames)
{
    fake_core_updates += frames;
    pacer_after_pull(&pacer, &core);
}

/* Waits until only so many marks are on their way. */
static void until_marks(uint32_t marks)
{
    struct poller_event events[POLLER_EVENTS_MAX];
    uint64_t until_ns = 0;
    while (pacer.marks > marks) {
        cr_assert_not(world_patience_is_over(&until_ns));
        if (poller_wait(&poller, 5 * CLOCK_MS_NS, events) > 0) {
            cr_assert_eq(events[0].source, POLLER_PACER);
            pacer_on_readable(&pacer, &core);
        }
    }
}

Test(pacer, a_few_updates_need_no_mark)
{
    pulled(FRAMES - 1);
    cr_assert_eq(pacer.marks, 0);
    pulled(1);
    cr_assert_eq(pacer.marks, 1);
    cr_assert_not(fake_core_holds_updates);
}

Test(pacer, updates_wait_until_a_mark_is_back)
{
    pulled(FRAMES);
    pulled(FRAMES);
    cr_assert(fake_core_holds_updates);
    until_marks(1);
    cr_assert_not(fake_core_holds_updates);
    until_marks(0);
    pulled(FRAMES);
    cr_assert_not(fake_core_holds_updates);
}

/* They come back later, and count for none that left meanwhile and is back. */
Test(pacer, marks_that_take_too_long_hold_nothing)
{
    pulled(FRAMES);
    pulled(FRAMES);
    core.now_ns += CLOCK_S_NS;
    pulled(0);
    cr_assert(fake_core_holds_updates);
    core.now_ns++;
    pulled(0);
    cr_assert_not(fake_core_holds_updates);
    pulled(FRAMES);
    cr_assert_eq(pacer.marks, 1);
    until_marks(0);
    cr_assert_not(fake_core_holds_updates);
}

static void begin_with_lanes(void)
{
    open_pacer(6);
}

TestSuite(pacer_lanes, .init = begin_with_lanes, .fini = end);

Test(pacer_lanes, the_slowest_thread_holds_the_updates)
{
    pulled(3 * FRAMES - 1);
    cr_assert_eq(pacer.marks, 0);
    pulled(1);
    pulled(UINT64_C(3) * FRAMES);
    cr_assert(fake_core_holds_updates);
    until_marks(0); /* so every lane has returned both */
    cr_assert_not(fake_core_holds_updates);
    pacer.lanes[2].marks = 2;
    pulled(0);
    cr_assert(fake_core_holds_updates);
}

Test(pacer, without_sockets_nothing_is_held)
{
    pacer_close(&pacer);
    for (int i = 0; i < 10; i++)
        pulled(FRAMES);
    cr_assert_not(fake_core_holds_updates);
}
