/* test_selector_index.c - the index finds what selector_matches would, and nothing else. */
#include "client/lib/core/selector_index.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "proto/hash.h"
#include "proto/request.h"
#include "proto/selector.h"

static bool is_above(uint32_t value, const void *last)
{
    return value > *(const uint32_t *)last;
}

static uint32_t find_next(const struct selector_index *index, const char *path, uint32_t last)
{
    return selector_index_find(index, span_text(path), is_above, &last);
}

Test(selector_index, agrees_with_a_scan_while_selectors_come_and_go)
{
    static const char *const selectors[] = {"**",     "+",     "a",     "a/**",   "a/+",   "+/b",
                                            "+/+",    "+/**",  "a/b",   "a/b/**", "b/+/a", "+/+/+",
                                            "a/+/**", "+/b/a", "a+/**", "b/a/b/a"};
    static const char *const paths[] = {"a",     "b",     "a/b", "b/b",     "a/a",
                                        "a/b/a", "b/a/a", "a+",  "b/a/b/a", "c/c/c/c/c"};
    constexpr uint32_t count = sizeof selectors / sizeof selectors[0];
    struct selector_index index = {};
    bool is_there[count] = {};
    cr_assert_eq(find_next(&index, "a", 0), 0);
    for (uint64_t step = 1; step < 2000; step++) {
        const uint32_t changed = (uint32_t)(hash_mix(step) % count);
        is_there[changed] = hash_mix(step) >> 63;
        if (is_there[changed])
            cr_assert(selector_index_put(&index, span_text(selectors[changed]), changed + 1));
        else
            selector_index_remove(&index, span_text(selectors[changed]));
        for (size_t p = 0; p < sizeof paths / sizeof paths[0]; p++) {
            uint32_t last = 0;
            for (uint32_t i = 0; i < count; i++) {
                if (!is_there[i] || !selector_matches(span_text(selectors[i]), span_text(paths[p])))
                    continue;
                last = find_next(&index, paths[p], last);
                cr_assert_eq(last, i + 1, "%s matches %s", selectors[i], paths[p]);
            }
            cr_assert_eq(find_next(&index, paths[p], last), 0, "%s", paths[p]);
        }
    }
    selector_index_clear(&index);
}

Test(selector_index, removed_selectors_leave_no_memory_behind)
{
    struct selector_index index = {};
    char selector[32];
    for (int device = 0; device < 1000; device++) {
        (void)snprintf(selector, sizeof selector, "devices/%d/+/**", device);
        cr_assert(selector_index_put(&index, span_text(selector), 1));
        selector_index_remove(&index, span_text(selector));
    }
    cr_expect(index.count == 4 && index.literals.count == 0);
    selector_index_clear(&index);
}

/* Each level has both a literal and a `+`, so the search keeps the most branches for later. */
Test(selector_index, the_deepest_path_can_branch_at_every_level)
{
    struct selector_index index = {};
    char path[PATH_BYTES_MAX + 1] = {};
    uint32_t count = 0;
    for (size_t at = 0; at < PATH_BYTES_MAX; at += 2) {
        path[at] = '+';
        cr_assert(selector_index_put(&index, span_of(path, at + 1), ++count));
        path[at] = 'a';
        cr_assert(selector_index_put(&index, span_of(path, at + 1), ++count));
        path[at + 1] = at + 2 < PATH_BYTES_MAX ? '/' : '\0';
    }
    cr_expect_eq(find_next(&index, path, 0), count - 1);
    cr_expect_eq(find_next(&index, path, count - 1), count);
    selector_index_clear(&index);
}

Test(selector_index, refuses_what_is_not_a_path)
{
    struct selector_index index = {};
    char text[PATH_BYTES_MAX + 2] = {};
    cr_expect_not(selector_index_put(&index, span_text("a//+"), 1));
    memset(text, 'a', PATH_SEGMENT_BYTES_MAX + 1);
    cr_expect_not(selector_index_put(&index, span_text(text), 1));
    for (size_t at = 0; at <= PATH_BYTES_MAX; at++)
        text[at] = at % 2 == 0 ? '+' : '/';
    cr_expect_not(selector_index_put(&index, span_text(text), 1));
    cr_expect_eq(index.literals.count, 0);
    selector_index_clear(&index);
}
