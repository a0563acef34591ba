/* test_trusted_proxies.c - proxies that are believed say who a client is, and nobody else does. */
#include "daemon/auth/trusted_proxies.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct trusted_proxies proxies;

static union socket_address address_of(const char *text)
{
    struct address address;
    union socket_address socket_address;
    cr_assert(address_parse(text, 0, &address), "%s", text);
    cr_assert_gt(address_to_socket(&address, &socket_address), 0, "%s", text);
    return socket_address;
}

/* Expects which client is behind a connection from `from`. */
static void expect_client(const char *client, const char *from, const char *forwarded)
{
    char header[256];
    struct address found;
    union socket_address address = address_of(from);
    snprintf(header, sizeof(header), "%s", forwarded);
    trusted_proxies_find_client(&proxies, header, &address);
    address_of_socket(&address, &found);
    cr_expect_str_eq(found.host, client, "%s from %s: %s", forwarded, from, found.host);
    cr_expect_eq(found.port, 0, "its port is told nobody");
}

Test(trusted_proxies, only_believed_ones_say_who_their_client_is)
{
    cr_assert_null(trusted_proxies_parse(&proxies, "10.0.0.5,10.1.0.0/16,fd00::/8"));
    expect_client("203.0.113.9", "10.0.0.5", "203.0.113.9");
    expect_client("203.0.113.9", "10.1.200.3", "203.0.113.9:4711");
    expect_client("2001:db8::1", "fd12::1", "2001:db8::1");
    expect_client("2001:db8::1", "fd12::1", "[2001:db8::1]:4711");
    expect_client("10.0.0.6", "10.0.0.6", "203.0.113.9");
    expect_client("10.2.0.1", "10.2.0.1", "203.0.113.9");
    expect_client("10.0.0.5", "10.0.0.5", "");
    expect_client("10.0.0.5", "10.0.0.5", "unknown");
}

Test(trusted_proxies, a_client_can_not_make_up_its_address)
{
    cr_assert_null(trusted_proxies_parse(&proxies, "10.0.0.5,10.1.0.0/16"));
    expect_client("203.0.113.9", "10.0.0.5", "127.0.0.1, 198.51.100.1, 203.0.113.9");
    expect_client("203.0.113.9", "10.0.0.5", "127.0.0.1,203.0.113.9 , 10.1.0.7");
    expect_client("10.1.0.7", "10.0.0.5", "10.1.0.7");
    expect_client("10.1.0.7", "10.0.0.5", "127.0.0.1, evil, 10.1.0.7");
}

Test(trusted_proxies, a_network_counts_to_its_last_bit)
{
    static const struct {
        const char *network, *in, *out;
    } cases[] = {
        {"10.0.0.128/25", "10.0.0.128", "10.0.0.127"},
        {"10.0.0.0/13", "10.7.255.255", "10.8.0.0"},
        {"10.0.0.5/32", "10.0.0.5", "10.0.0.4"},
        {"128.0.0.0/1", "255.0.0.1", "127.0.0.1"},
        {"2001:db8::/31", "2001:db9::1", "2001:dba::1"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        union socket_address in = address_of(cases[i].in), out = address_of(cases[i].out);
        cr_assert_null(trusted_proxies_parse(&proxies, cases[i].network));
        cr_expect(trusted_proxies_contain(&proxies, &in), "%s", cases[i].network);
        cr_expect_not(trusted_proxies_contain(&proxies, &out), "%s", cases[i].network);
    }
}

Test(trusted_proxies, an_entry_that_is_no_address_is_named)
{
    static const char *const bad[] = {"proxy.example", "10.0.0.5:80", "10.0.0.0/33", "0.0.0.0/0",
                                      "10.0.0.0/",     "/8",          "::/129",      "10.0.0.0/8x"};
    char list[256];
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        snprintf(list, sizeof(list), "10.0.0.1,%s,10.0.0.2", bad[i]);
        cr_expect_eq(trusted_proxies_parse(&proxies, list), list + 9, "%s", bad[i]);
    }
    char many[(TRUSTED_PROXIES_MAX + 1) * 8 + 1];
    for (int i = 0; i <= TRUSTED_PROXIES_MAX; i++)
        memcpy(many + (ptrdiff_t)8 * i, "1.2.3.4,", 9);
    cr_expect_eq(trusted_proxies_parse(&proxies, many), many + TRUSTED_PROXIES_MAX * 8);
}
