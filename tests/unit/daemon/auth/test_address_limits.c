#include "daemon/auth/address_limits.h"

#include "daemon/base/clock.h"

#include <criterion/criterion.h>

static struct address_limits address_limits;

/* Under TSan all tests run in one process. */
static void begin(void)
{
    memset(&address_limits, 0, sizeof address_limits);
}

TestSuite(address_limits, .init = begin);

static struct address_usage *find(const char *host, uint64_t now_ns)
{
    struct address address = {.port = 5};
    union socket_address socket_address;
    strncpy(address.host, host, sizeof(address.host) - 1);
    cr_assert_gt(address_to_socket(&address, &socket_address), 0);
    return address_limits_find(&address_limits, &socket_address, now_ns);
}

Test(address_limits, loopback_is_not_limited)
{
    cr_assert_null(find("127.0.0.1", 1));
    cr_assert_null(find("127.3.2.1", 1));
    cr_assert_null(find("::1", 1));
    cr_assert(address_limits_admits(NULL));
    address_limits_accepted(NULL);
    address_limits_closed(NULL, ADDRESS_END_UNUSED);
}

Test(address_limits, an_address_has_one_place_whatever_its_port)
{
    cr_assert_eq(find("10.0.0.1", 1), find("10.0.0.1", 2));
    cr_assert_neq(find("10.0.0.1", 1), find("10.0.0.2", 1));
    cr_assert_eq(find("2001:db8::1", 1), find("2001:db8::ffff", 1));
    cr_assert_neq(find("2001:db8::1", 1), find("2001:db8:0:1::1", 1));
}

Test(address_limits, the_silent_are_limited_until_they_speak_or_go)
{
    struct address_usage *source = find("10.0.0.1", 1);
    for (int i = 0; i < ADDRESS_LIMITS_SILENT_MAX; i++) {
        cr_assert(address_limits_admits(source));
        address_limits_accepted(source);
    }
    cr_assert_not(address_limits_admits(source));
    address_limits_sent_frame(source);
    cr_assert(address_limits_admits(source));
    address_limits_accepted(source);
    address_limits_closed(source, ADDRESS_END_DROPPED);
    cr_assert(address_limits_admits(source));
}

/* Returns how many silent connections the address may have at that time. */
static int count_places(const char *host, uint64_t now_s)
{
    struct address_usage copy = *find(host, now_s * CLOCK_S_NS);
    int places = 0;
    for (; address_limits_admits(&copy); places++)
        address_limits_accepted(&copy);
    return places;
}

static void check_throttling(enum address_limits_end end, int allowed)
{
    struct address_usage *source = find("10.0.0.1", 1);
    for (int i = 0; i < allowed; i++) {
        cr_assert_not(address_limits_is_throttled(source));
        address_limits_accepted(source);
        address_limits_closed(source, end);
    }
    cr_assert_eq(count_places("10.0.0.1", 59), ADDRESS_LIMITS_THROTTLED_MAX);
    cr_assert_eq(count_places("10.0.0.2", 59), ADDRESS_LIMITS_SILENT_MAX);
    cr_assert_eq(count_places("10.0.0.1", 61), ADDRESS_LIMITS_THROTTLED_MAX);
    cr_assert_eq(count_places("10.0.0.1", 122), ADDRESS_LIMITS_SILENT_MAX);
}

Test(address_limits, failed_handshakes_throttle_an_address)
{
    check_throttling(ADDRESS_END_FAILED, ADDRESS_LIMITS_FAILED_MAX);
}

Test(address_limits, unused_connections_throttle_an_address)
{
    check_throttling(ADDRESS_END_UNUSED, ADDRESS_LIMITS_UNUSED_MAX);
}

Test(address_limits, an_address_has_only_so_many_clients_at_a_time)
{
    address_limits.clients_max = 3;
    struct address_usage *source = find("10.0.0.1", 1);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(address_limits_client_accepted(&address_limits, source, 1), MESH_LIMIT_NONE);
    cr_assert_eq(address_limits_client_accepted(&address_limits, source, 1), MESH_LIMIT_CLIENTS);
    address_limits_client_closed(source); /* the refused one */
    cr_assert_eq(address_limits_client_accepted(&address_limits, find("10.0.0.2", 1), 1),
                 MESH_LIMIT_NONE);
    address_limits_client_closed(source);
    cr_assert_eq(address_limits_client_accepted(&address_limits, source, 2), MESH_LIMIT_NONE);
    cr_assert_eq(address_limits_client_accepted(&address_limits, NULL, 2), MESH_LIMIT_NONE,
                 "loopback");
    address_limits_client_closed(NULL);
    cr_assert_eq(find("10.0.0.1", 1000 * CLOCK_S_NS), source, "a place in use stays");
    cr_assert_eq(source->clients, 3);
}

Test(address_limits, an_address_connects_only_so_fast)
{
    address_limits.connects_per_s = 5;
    struct address_usage *source = find("10.0.0.1", 1);
    for (int i = 0; i < 5 * ADDRESS_LIMITS_BURST_S; i++)
        cr_assert_eq(address_limits_client_accepted(&address_limits, source, CLOCK_S_NS),
                     MESH_LIMIT_NONE);
    cr_assert_eq(address_limits_client_accepted(&address_limits, source, CLOCK_S_NS),
                 MESH_LIMIT_CONNECTS);
    for (int i = 0; i < 5; i++) /* a second later a second's worth */
        cr_assert_eq(address_limits_client_accepted(&address_limits, source, 2 * CLOCK_S_NS),
                     MESH_LIMIT_NONE);
    cr_assert_eq(address_limits_client_accepted(&address_limits, source, 2 * CLOCK_S_NS),
                 MESH_LIMIT_CONNECTS);
    address_limits.connects_per_s = 0;
    cr_assert_eq(address_limits_client_accepted(&address_limits, source, 2 * CLOCK_S_NS),
                 MESH_LIMIT_NONE);
}

Test(address_limits, failed_logins_that_take_their_time_are_no_more_than_others)
{
    address_limits.failures_per_min = 2;
    struct address_usage *source = find("10.0.0.1", CLOCK_S_NS);
    address_limits_login_failed(&address_limits, source, CLOCK_S_NS);
    cr_assert_not(address_limits_is_login_blocked(&address_limits, source, 2 * CLOCK_S_NS));
    address_limits_login_failed(&address_limits, source, 2 * CLOCK_S_NS);
    cr_assert(address_limits_is_login_blocked(&address_limits, source, 3 * CLOCK_S_NS));
    cr_assert_not(address_limits_is_login_blocked(&address_limits, source, 31 * CLOCK_S_NS),
                  "one in 30 s");
    address_limits.failures_per_min = 0;
}

Test(address_limits, failed_logins_of_an_address_are_limited_and_forgiven_one_by_one)
{
    address_limits.failures_per_min = 60;
    struct address_usage *source = find("10.0.0.1", CLOCK_S_NS);
    for (int i = 0; i < 60; i++) {
        cr_assert_not(address_limits_is_login_blocked(&address_limits, source, CLOCK_S_NS));
        address_limits_login_failed(&address_limits, source, CLOCK_S_NS);
    }
    cr_assert(address_limits_is_login_blocked(&address_limits, source, CLOCK_S_NS));
    cr_assert_not(
        address_limits_is_login_blocked(&address_limits, find("10.0.0.2", CLOCK_S_NS), CLOCK_S_NS));
    uint64_t later_ns = 2 * CLOCK_S_NS;
    cr_assert_not(address_limits_is_login_blocked(&address_limits, source, later_ns),
                  "one a second");
    address_limits_login_failed(&address_limits, source, later_ns);
    cr_assert(address_limits_is_login_blocked(&address_limits, source, later_ns));
    address_limits.failures_per_min = 0;
    cr_assert_not(address_limits_is_login_blocked(&address_limits, source, later_ns));
    address_limits_login_failed(&address_limits, NULL, later_ns);
    cr_assert_not(address_limits_is_login_blocked(&address_limits, NULL, later_ns));
}
