/* test_peer_clock.c - how much time a message has left, and how a time is converted to a peer's
 * clock. */
#include "mesh/node/peer_clock.h"

#include <criterion/criterion.h>

#define MS_NS UINT64_C(1000000)

enum { S = 1000 };

static struct context context;
static struct link link_;

static void begin(void)
{
    context = (struct context){.now_ns = 100 * S * MS_NS};
    link_ = (struct link){.number = 1};
}

TestSuite(peer_clock, .init = begin);

static uint64_t until_ms(uint64_t end_ms)
{
    return peer_clock_until_ms(&context, &link_, end_ms * MS_NS);
}

Test(peer_clock, leaves_a_message_what_remains_of_its_time_by_this_clock)
{
    cr_assert_eq(peer_clock_left_ms(&context, 1000, 100 * S + 400), 400);
    cr_assert_eq(peer_clock_left_ms(&context, 1000, 109 * S), 1000, "never more than it asks for");
    cr_assert_eq(peer_clock_left_ms(&context, 1000, 100 * S), 0);
    cr_assert_eq(peer_clock_left_ms(&context, 1000, 1), 0);
}

Test(peer_clock, takes_off_what_a_message_without_a_time_may_have_lain_unread)
{
    cr_assert_eq(peer_clock_left_ms(&context, 1000, 0), 1000);
    context.late_ns = 300 * MS_NS;
    cr_assert_eq(peer_clock_left_ms(&context, 1000, 0), 700);
    cr_assert_eq(peer_clock_left_ms(&context, 300, 0), 0);
    cr_assert_eq(peer_clock_left_ms(&context, 1000, 100 * S + 400), 400, "that is exact already");
}

Test(peer_clock, is_not_said_to_a_peer_whose_clock_is_not_known)
{
    cr_assert_eq(until_ms(101 * S), 0);
    cr_assert_eq(peer_clock_until_ms(&context, NULL, 101 * S * MS_NS), 0);
    peer_clock_on_ack(&context, &link_, 0, 100 * S);
    peer_clock_on_ack(&context, NULL, 5000 * S, 100 * S);
    peer_clock_observe(&context, NULL, 5000 * S);
    cr_assert_eq(until_ms(101 * S), 0, "the ack had no time");
}

Test(peer_clock, is_said_by_the_peers_clock_and_never_too_early)
{
    peer_clock_on_ack(&context, &link_, 5000 * S, 100 * S - 20); /* its ping left 20 ms ago */
    cr_assert_eq(until_ms(101 * S), 5001 * S + 20 + 2);
}

/* If the link fails before an ack comes, a message must not be carried out when it is mended. */
Test(peer_clock, goes_by_the_peers_pings_until_an_ack_comes)
{
    peer_clock_observe(&context, &link_, 4999 * S); /* it took a second */
    cr_assert_eq(until_ms(101 * S), 5000 * S + 2);
    peer_clock_observe(&context, &link_, 5000 * S - 1);
    peer_clock_observe(&context, &link_, 4990 * S);
    cr_assert_eq(until_ms(101 * S), 5001 * S + 1, "the fastest one counts");
    peer_clock_on_ack(&context, &link_, 5000 * S, 100 * S - 20);
    cr_assert_eq(until_ms(101 * S), 5001 * S + 20 + 2);
}

/* An ack comes after 3 s, and a better one is known. */
Test(peer_clock, an_ack_that_took_long_replaces_no_better_one)
{
    peer_clock_on_ack(&context, &link_, 5000 * S, 97 * S);
    cr_assert_eq(until_ms(101 * S), 5004 * S + 2, "better than none");
    peer_clock_on_ack(&context, &link_, 5000 * S, 100 * S - 20);
    cr_assert_eq(until_ms(101 * S), 5001 * S + 20 + 2);
    peer_clock_on_ack(&context, &link_, 5000 * S, 97 * S);
    cr_assert_eq(until_ms(101 * S), 5001 * S + 20 + 2);
}

/* The clocks run 50 ppm apart, and a round of probes takes 300 s. */
Test(peer_clock, clocks_that_drift_cost_no_request_its_time)
{
    peer_clock_on_ack(&context, &link_, 5000 * S, 100 * S);
    context.now_ns += 300 * S * MS_NS;
    uint64_t peer_ms = 5300 * S + 15; /* what it shows now */
    peer_clock_observe(&context, &link_, peer_ms);
    uint64_t said_ms = until_ms(400 * S + 100);
    cr_assert_geq(said_ms, peer_ms + 100);
    cr_assert_leq(said_ms, peer_ms + 100 + 20);
}

/* The peer's clock went on while this one stood still. */
Test(peer_clock, a_clock_that_stood_is_noticed_at_the_peers_next_ping)
{
    peer_clock_on_ack(&context, &link_, 5000 * S, 100 * S);
    peer_clock_observe(&context, &link_, 5000 * S + 1);
    cr_assert_neq(until_ms(101 * S), 0);
    peer_clock_observe(&context, &link_, 5005 * S);
    cr_assert_eq(until_ms(101 * S), 5006 * S + 2);
    peer_clock_on_ack(&context, &link_, 5005 * S, 100 * S);
    cr_assert_eq(until_ms(101 * S), 5006 * S + 2);
}

Test(peer_clock, survives_whatever_a_peer_says)
{
    peer_clock_on_ack(&context, &link_, UINT64_MAX, 100 * S);
    (void)until_ms(101 * S);
    peer_clock_observe(&context, &link_, 1);
    peer_clock_observe(&context, &link_, UINT64_MAX);
    peer_clock_on_ack(&context, &link_, 5000 * S, 100 * S);
    cr_assert_eq(until_ms(101 * S), 5001 * S + 2);
}
