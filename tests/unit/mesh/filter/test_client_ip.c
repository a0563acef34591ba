/* test_client_ip.c - tests the spellings of addresses, how filters compare them, and their
 * rewriting for older nodes. */
#include "mesh/filter/client_ip.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/filter/rewrite.h"
#include "tests/unit/mesh/filter/sample_sessions.h"

static struct memory scratch_memory = {.limit = {[MEMORY_QUEUES] = 64 << 20}};
static struct arena scratch;
static char text[2 * FILTER_BYTES_MAX];
static uint64_t state = 1;

static void start(void)
{
    sample_sessions_start();
    arena_init(&scratch, &scratch_memory);
}

static void end(void)
{
    arena_clear(&scratch);
    sample_sessions_end();
}

TestSuite(client_ip, .init = start, .fini = end);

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

/* Tests a session that has this value under both keys. Sets *steps to what the patterns cost. */
static bool matches(const struct filter *filter, const char *value, uint64_t *steps)
{
    const struct property properties[] = {
        {.key = span_text("$ClientIP"), .value = span_text(value)},
        {.key = span_text("XClientIP"), .value = span_text(value)}};
    struct subject *subject = sample_sessions_subject(properties, 2);
    struct filter_budget budget;
    filter_budget_start(&budget, sample_sessions_engine);
    *steps = budget.steps;
    bool is_match = filter_matches(filter, subject, &budget);
    *steps -= budget.steps;
    free(subject);
    return is_match;
}

/* Returns the rewritten filter as an older node evaluates it: like one with an ordinary key. */
static struct filter *parse_as_older(const char *original, struct rewrite *rewrite)
{
    static char older[FILTER_BYTES_MAX + 1];
    arena_clear(&scratch);
    cr_assert(rewrite_client_ip(sample_sessions_engine, &scratch, span_text(original), rewrite),
              "%.200s", original);
    for (size_t i = 0; i < rewrite->text.bytes; i++)
        older[i] = (char)(rewrite->text.data[i] == '$' ? 'X' : rewrite->text.data[i]);
    older[rewrite->text.bytes] = '\0';
    return sample_sessions_filter(older);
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
        struct rewrite rewrite;
        struct filter *filter = sample_sessions_filter(cases[i].filter);
        struct filter *older = parse_as_older(cases[i].filter, &rewrite);
        uint64_t steps;
        cr_expect_eq(matches(filter, cases[i].value, &steps), cases[i].is_match, "%zu", i);
        cr_expect_eq(matches(older, cases[i].value, &steps), cases[i].is_match, "older: %zu", i);
        filter_destroy(&filter);
        filter_destroy(&older);
    }
}

enum address_kind { FEW_OF_ANY_FORM, ANY_V4, DENSE_V4, ANY_V6 };

static const char *draw_address(enum address_kind kind, bool has_port)
{
    static const unsigned octets[] = {1, 11, 111};
    static char address[64];
    char host[48];
    unsigned numbers[4];
    for (int i = 0; i < 4; i++)
        numbers[i] = kind == FEW_OF_ANY_FORM ? octets[draw(i < 2 ? 1 : 3)] : draw(256);
    bool is_v6 = kind == ANY_V6 || (kind == FEW_OF_ANY_FORM && draw(3) == 0);
    if (is_v6)
        (void)snprintf(host, sizeof host, "2001:db8:%x::%x:%x", numbers[1] + 1, numbers[2] + 1,
                       numbers[3]);
    else
        (void)snprintf(host, sizeof host, "%u.%u.%u.%u", kind == DENSE_V4 ? 10 : numbers[0],
                       kind == DENSE_V4 ? 1 : numbers[1],
                       kind == DENSE_V4 ? numbers[2] % 8 : numbers[2], numbers[3]);
    (void)snprintf(address, sizeof address, "%s%s%s%s", has_port && is_v6 ? "[" : "", host,
                   has_port && is_v6 ? "]" : "", has_port ? ":54321" : "");
    return address;
}

/* Compares both forms of `text` on addresses that are drawn from `seed` on. */
static void expect_equivalent(enum address_kind kind, uint64_t seed, unsigned count)
{
    struct rewrite rewrite;
    struct filter *filter = sample_sessions_filter(text), *older = parse_as_older(text, &rewrite);
    state = seed;
    for (unsigned i = 0; i < count; i++) {
        const char *value = draw_address(kind, i % 4 > 0);
        uint64_t steps;
        bool is_match = matches(filter, value, &steps);
        if (matches(older, value, &steps) != is_match || steps > rewrite.steps)
            cr_assert(false, "%s, %u of %u steps: %.300s", value, (unsigned)steps,
                      (unsigned)rewrite.steps, text);
    }
    filter_destroy(&filter);
    filter_destroy(&older);
}

static void append_term(void)
{
    static const char *const starts[] = {"$ClientIP is '", "$ClientIP ne '", "$ClientIP in ['"};
    unsigned form = draw(3);
    append(starts[form]);
    for (unsigned left = form == 2 ? draw(6) : 0; left > 0; left--) {
        append(draw_address(FEW_OF_ANY_FORM, draw(4) == 0));
        append("','");
    }
    append(draw_address(FEW_OF_ANY_FORM, draw(4) == 0));
    append(form == 2 ? "']" : "'");
}

Test(client_ip, the_rewritten_form_of_any_expression_matches_the_same)
{
    for (unsigned i = 0; i < 1500; i++) {
        unsigned depth = 0;
        text[0] = '\0';
        for (unsigned left = 1 + draw(5); left > 0; left--) {
            for (unsigned choice; (choice = draw(6)) < 2; depth += choice)
                append(choice == 0 ? "not " : "(");
            append_term();
            for (; depth > 0 && (left == 1 || draw(3) == 0); depth--)
                append(")");
            append(left == 1 ? "" : draw(2) == 0 ? " and " : " or ");
        }
        expect_equivalent(FEW_OF_ANY_FORM, state, 24);
    }
}

Test(client_ip, the_longest_lists_and_chains_can_be_rewritten)
{
    static const char *const forms[][3] = {{"$ClientIP in ['", "', '", "']"},
                                           {"$ClientIP is '", "' or $ClientIP is '", "'"},
                                           {"$ClientIP ne '", "' and $ClientIP ne '", "'"}};
    for (size_t form = 0; form < sizeof forms / sizeof forms[0]; form++) {
        for (enum address_kind kind = ANY_V4; kind <= ANY_V6; kind++) {
            uint64_t seed = state;
            text[0] = '\0';
            while (strlen(text) < FILTER_BYTES_MAX - 48) {
                append(forms[form][text[0] != '\0']);
                append(draw_address(kind, false));
            }
            append(forms[form][2]);
            expect_equivalent(kind, seed, 1500);
        }
    }
}

Test(client_ip, a_filter_stays_as_it_is_unless_it_needs_and_fits_the_rewrite)
{
    const struct span exact = span_text("$ClientIP in ['10.1.4.17:80', ''] or a is '10.1.4.17'");
    struct rewrite rewrite;
    cr_assert(rewrite_client_ip(sample_sessions_engine, &scratch, exact, &rewrite));
    cr_expect(rewrite.text.data == exact.data && rewrite.steps == 0);
    text[0] = '\0';
    while (strlen(text) < FILTER_BYTES_MAX - 48)
        append("$ClientIP is '10.1.4.17' and ");
    append("all");
    cr_expect(!rewrite_client_ip(sample_sessions_engine, &scratch, span_text(text), &rewrite));
}
