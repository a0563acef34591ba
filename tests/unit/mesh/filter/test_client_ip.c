/* test_client_ip.c - tests the spellings of addresses, and how filters compare them. */
#include "mesh/filter/client_ip.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/mesh/filter/sample_sessions.h"

static char text[2 * FILTER_BYTES_MAX];
static uint64_t state = 1;

TestSuite(client_ip, .init = sample_sessions_start, .fini = sample_sessions_end);

static unsigned draw(unsigned below)
{
    state = state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (unsigned)(state >> 33) % below;
}

static void append(const char *more)
{
    size_t used = strlen(text);
    cr_assert_lt(used + strlen(more), sizeof text);
    memcpy(text + used, more, strlen(more) + 1);
}

static bool is_spelled(const char *typed, const char *expected)
{
    struct client_ip address;
    if (!client_ip_parse(span_text(typed), &address))
        return expected == NULL;
    return expected != NULL && span_equal(client_ip_text(&address), span_text(expected));
}

Test(client_ip, respells_addresses_and_nothing_else)
{
    static const char *const cases[][2] = {
        {"10.1.4.17", "10.1.4.17"},
        {"10.1.4.17:80", "10.1.4.17:80"},
        {"::FFFF:10.1.4.17", "10.1.4.17"},
        {"[::ffff:a01:411]:80", "10.1.4.17:80"},
        {"[2001:0DB8:0:0::1]", "2001:db8::1"},
        {"[2001:db8:0::1]:80", "[2001:db8::1]:80"},
        {"1:0:0:2:0:0:3:4", "1::2:0:0:3:4"},
        {"1::2:3:4:5:6:7", "1:0:2:3:4:5:6:7"},
        {"::", "::"},
        {"::1:80", "::0.1.0.128"},
        {"", NULL},
        {"[", NULL},
        {"[]", NULL},
        {"[::1", NULL},
        {"[::1]80", NULL},
        {":80", NULL},
        {"10.1.4", NULL},
        {"10.1.4.256", NULL},
        {"010.1.4.17", NULL},
        {"10.1.4.17:", NULL},
        {"10.1.4.17:65536", NULL},
        {"10.0.0.0/8", NULL},
        {"localhost", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        cr_expect(is_spelled(cases[i][0], cases[i][1]), "%s", cases[i][0]);
}

Test(client_ip, agrees_with_the_c_library)
{
    static const char *const pieces[] = {
        "0:", "0:", "0:", "1:", "fFfF:", "00a0:", ":", "::", "0", "7", "12345", "1.2.3.4"};
    unsigned valid = 0;
    for (unsigned i = 0; i < 100000; i++) {
        struct in6_addr binary;
        char expected[INET6_ADDRSTRLEN];
        text[0] = '\0';
        for (unsigned left = 1 + draw(9); left > 0; left--)
            append(pieces[draw(sizeof pieces / sizeof pieces[0])]);
        if (strchr(text, ':') == strrchr(text, ':'))
            continue; /* IPv4, perhaps with a port */
        bool is_valid = inet_pton(AF_INET6, text, &binary) == 1;
        if (is_valid && IN6_IS_ADDR_V4MAPPED(&binary))
            inet_ntop(AF_INET, &binary.s6_addr[12], expected, sizeof expected);
        else if (is_valid)
            inet_ntop(AF_INET6, &binary, expected, sizeof expected);
        valid += is_valid;
        if (!is_spelled(text, is_valid ? expected : NULL))
            cr_assert(false, "%s", text);
    }
    cr_expect_gt(valid, 1000);
}

static bool matches(const struct filter *filter, const char *address)
{
    const struct property property = {.key = span_text("$ClientIP"), .value = span_text(address)};
    struct subject *subject = sample_sessions_subject(&property, 1);
    struct filter_budget budget;
    filter_budget_start(&budget, sample_sessions_engine);
    bool is_match = filter_matches(filter, subject, &budget);
    free(subject);
    return is_match;
}

Test(client_ip, an_address_matches_every_port_and_a_port_only_itself)
{
    static const struct {
        const char *filter, *value;
        bool is_match;
    } cases[] = {
        {"$ClientIP is '10.1.4.17'", "10.1.4.17:80", true},
        {"$ClientIP is '10.1.4.17'", "10.1.4.17", true},
        {"$ClientIP is '10.1.4.17'", "10.1.4.170:80", false},
        {"$ClientIP is '10.1.4.17'", "10:1:4:17::", false},
        {"$ClientIP ne '10.1.4.17'", "10.1.4.17:80", false},
        {"$ClientIP ne '10.1.4.17'", "", true},
        {"$ClientIP is '10.1.4.17:80'", "10.1.4.17:80", true},
        {"$ClientIP is '10.1.4.17:80'", "10.1.4.17:81", false},
        {"$ClientIP is '10.1.4.17:80'", "10.1.4.17", false},
        {"$ClientIP in ['x', '::ffff:10.1.4.17']", "10.1.4.17:80", true},
        {"$ClientIP in ['', '::1']", "", true},
        {"$ClientIP is '[2001:DB8:0::1]'", "[2001:db8::1]:80", true},
        {"$ClientIP is '[2001:DB8:0::1]:80'", "[2001:db8::1]:80", true},
        {"$ClientIP is '2001:db8::1'", "2001:db8::1", true},
        {"$ClientIP is '2001:db8::1'", "2001:db8::1:80", false},
        {"$ClientIP is '::1.2.3.4'", "::1:2:3:4", false},
        {"$ClientIP matches '10.1.4.17'", "10.1.4.17:80", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct filter *filter = sample_sessions_filter(cases[i].filter);
        cr_expect_eq(matches(filter, cases[i].value), cases[i].is_match, "%zu", i);
        filter_destroy(&filter);
    }
}
