/* test_selector.c - which paths a selector matches. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "proto/path.h"
#include "proto/selector.h"

static bool matches(const char *selector, const char *path)
{
    struct span wanted, found;
    cr_assert_eq(selector_parse(span_text(selector), &wanted), ERROR_OK, "%s", selector);
    cr_assert_eq(path_parse(span_text(path), &found), ERROR_OK, "%s", path);
    return selector_matches(wanted, found);
}

Test(selector, without_wildcards_means_one_path)
{
    cr_assert(matches("a/b", "a/b"));
    cr_assert(matches("/a/b/", "a/b"));
    cr_assert_not(matches("a/b", "a"));
    cr_assert_not(matches("a/b", "a/b/c"));
    cr_assert_not(matches("a/b", "a/bc"));
    cr_assert_not(matches("a/b", "A/b"));
}

Test(selector, plus_is_exactly_one_segment)
{
    cr_assert(matches("a/+/c", "a/b/c"));
    cr_assert(matches("+", "a"));
    cr_assert(matches("a/+", "a/+"));
    cr_assert_not(matches("a/+/c", "a/c"));
    cr_assert_not(matches("a/+/c", "a/b/b/c"));
    cr_assert_not(matches("a/+", "a"));
    cr_assert_not(matches("a/+", "a/b/c"));
}

Test(selector, plus_inside_a_segment_is_itself)
{
    cr_assert(matches("c++/x", "c++/x"));
    cr_assert_not(matches("c+/x", "cc/x"));
}

Test(selector, two_stars_mean_everything_at_and_below)
{
    cr_assert(matches("a/**", "a"));
    cr_assert(matches("a/**", "a/b"));
    cr_assert(matches("a/**", "a/b/c"));
    cr_assert(matches("**", "a/b/c"));
    cr_assert(matches("+/b/**", "x/b/c"));
    cr_assert_not(matches("a/**", "ab"));
    cr_assert_not(matches("a/**", "b/a"));
    cr_assert_not(matches("+/b/**", "x"));
}

Test(selector, meets_another_where_a_path_can_be_meant_by_both)
{
    const char *const meet[][2] = {{"a/b", "a/b"},       {"a/+", "+/b"},     {"a/**", "a"},
                                   {"a/**", "a/b/c"},    {"**", "+/x"},      {"a/+/c", "a/b/**"},
                                   {"a/**", "+/+/+"},    {"a/**", "a/b/**"}, {"+/b/**", "a/**"},
                                   {"a/b/c", "a/b/c/**"}};
    const char *const others[][2] = {{"a/b", "a/c"},        {"a", "a/b"},         {"a/+", "a"},
                                     {"a/+", "a/b/c"},      {"+", "a/b"},         {"a/**", "b/**"},
                                     {"a/+/c", "a/b/d/**"}, {"a/b/**", "a/c/**"}, {"a/b", "ab"},
                                     {"a/b/**", "a"}};
    for (size_t i = 0; i < sizeof meet / sizeof meet[0]; i++) {
        struct span a = span_text(meet[i][0]), b = span_text(meet[i][1]);
        cr_assert(selector_meets(a, b) && selector_meets(b, a), "%s %s", meet[i][0], meet[i][1]);
    }
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        struct span a = span_text(others[i][0]), b = span_text(others[i][1]);
        cr_assert(!selector_meets(a, b) && !selector_meets(b, a), "%s %s", others[i][0],
                  others[i][1]);
    }
}

Test(selector, that_is_no_path_or_has_other_stars_is_refused)
{
    static const char *const bad[] = {"",    "/",      "a//b", "*",     "a/*",  "a*",
                                      "***", "a/**/c", "**/a", "a**/b", "a/b**"};
    struct span selector = span_text("kept");
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        cr_assert_eq(selector_parse(span_text(bad[i]), &selector), ERROR_INVALID_PATH, "%s",
                     bad[i]);
    cr_assert(span_equal(selector, span_text("kept")));
}

Test(selector, is_a_path_when_it_means_nothing_else)
{
    const char *const paths[] = {"a", "/a/b/", "c++", "a/+b"};
    const char *const others[] = {"+",   "a/+", "a/+/c",  "**", "a/**",
                                  "a/*", "a*",  "a/**/b", "",   "a//b"};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++)
        cr_assert(selector_is_path(span_text(paths[i])), "%s", paths[i]);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        cr_assert_not(selector_is_path(span_text(others[i])), "%s", others[i]);
}

enum { SEGMENTS = 7, COMBINATIONS = SEGMENTS + SEGMENTS * SEGMENTS * (1 + SEGMENTS) };

/* Writes the combination of one to three segments with that number, from 1. */
static void combine(unsigned number, const char *last, char text[32])
{
    const char *segments[SEGMENTS] = {"a", "ab", "b", "+", "+a", "**", last};
    for (size_t at = 0; number > 0; number = (number - 1) / SEGMENTS)
        at += (size_t)snprintf(text + at, 32 - at, "%s%s", at == 0 ? "" : "/",
                               segments[(number - 1) % SEGMENTS]);
}

Test(selector, a_list_matches_what_its_selectors_match)
{
    char selector[32], path[32], list[64];
    struct span parsed;
    cr_assert_not(selector_list_matches(span_text(""), span_text("a")));
    for (unsigned i = 1; i <= COMBINATIONS; i++) {
        combine(i, "a+", selector);
        if (selector_parse(span_text(selector), &parsed) != ERROR_OK)
            continue;
        snprintf(list, sizeof list, "x/+,%s,y", selector);
        for (unsigned j = 1; j <= COMBINATIONS; j++) {
            combine(j, "a,y", path);
            bool expected = selector_matches(parsed, span_text(path));
            if (selector_list_matches(span_text(selector), span_text(path)) != expected ||
                selector_list_matches(span_text(list), span_text(path)) != expected)
                cr_assert_fail("%s and %s", selector, path);
        }
    }
}
