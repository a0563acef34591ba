/* test_subscription_index.c - compares the trie of selectors with a test of every selector. */
#include <criterion/criterion.h>

#include "mesh/topics/index/subscription_index.h"
#include "proto/path.h"
#include "proto/selector.h"
#include "tests/unit/mesh/topics/paths.h"

enum { SESSIONS = 7, MOST = 600 };

static struct memory memory;
static struct subscription_index selections;
static struct random numbers;

static void set_up(void)
{
    uint8_t seed[32] = {8};
    memory = (struct memory){0};
    for (int kind = 0; kind < MEMORY_KINDS; kind++)
        memory.limit[kind] = UINT64_MAX;
    cr_assert(subscription_index_init(&selections, &memory, 5));
    random_init(&numbers, seed, 0);
}

static void tear_down(void)
{
    subscription_index_clear(&selections);
    for (int kind = 0; kind < MEMORY_KINDS; kind++)
        cr_assert_eq(memory.used[kind], 0);
}

TestSuite(subscription_index, .init = set_up, .fini = tear_down);

static uint32_t count_found(struct span path, struct subscription_entry *all[], uint32_t count)
{
    uint32_t found = 0;
    const struct subscription_node *node = subscription_index_of_path(&selections, path);
    for (; node != NULL; node = node->trie.next) {
        const struct subscription_entry *at = node->listed;
        for (; at != NULL; at = at->next_here, found++)
            cr_assert(selector_matches(subscription_index_text(at), path));
    }
    uint32_t expected = 0;
    for (uint32_t i = 0; i < count; i++)
        expected += selector_matches(subscription_index_text(all[i]), path) ? 1 : 0;
    cr_assert_eq(found, expected, "%.*s", (int)path.bytes, (const char *)path.data);
    return found;
}

Test(subscription_index, of_a_path_are_those_that_mean_it)
{
    static struct subscription_entry *all[MOST];
    char text[PATHS_TEXT_BYTES];
    uint32_t count = 0;
    uint32_t found = 0;
    for (int i = 0; i < 6000; i++) {
        uint32_t session = (uint32_t)random_below(&numbers, SESSIONS);
        struct span selector = paths_draw_selector(&numbers, text);
        struct subscription_entry *there = subscription_index_find(&selections, session, selector);
        if (there == NULL && count < MOST) {
            all[count] = subscription_index_add(&selections, session, selector);
            cr_assert_not_null(all[count++]);
        } else if (there != NULL) {
            for (uint32_t at = 0; at < count; at++) {
                if (all[at] == there)
                    all[at--] = all[--count];
            }
            subscription_index_remove(&selections, there);
        }
        found += count_found(paths_draw(&numbers, text), all, count);
        if (i % 200 == 0)
            subscription_index_check(&selections);
    }
    cr_assert_gt(found, 10000, "the test needs paths that are selected");
}

Test(subscription_index, leave_nothing_behind)
{
    struct subscription_entry *deep =
        subscription_index_add(&selections, 1, span_text("a/b/c/d/**"));
    struct subscription_entry *short_one = subscription_index_add(&selections, 1, span_text("a/b"));
    uint32_t nodes = selections.trie.nodes.count;
    cr_assert_eq(nodes, 6, "the root and five segments");
    subscription_index_remove(&selections, deep);
    cr_assert_eq(selections.trie.nodes.count, 3);
    subscription_index_remove(&selections, short_one);
    cr_assert_eq(selections.trie.nodes.count, 1);
}

Test(subscription_index, without_memory_are_unchanged)
{
    cr_assert_not_null(subscription_index_add(&selections, 1, span_text("a/b")));
    uint64_t used = memory.used[MEMORY_SUBSCRIPTIONS];
    memory.limit[MEMORY_SUBSCRIPTIONS] = used + 200;
    cr_assert_null(subscription_index_add(&selections, 1, span_text("a/c/d/e/f/g/h/i/j")));
    cr_assert_eq(memory.used[MEMORY_SUBSCRIPTIONS], used);
    cr_assert_eq(selections.trie.nodes.count, 3);
    subscription_index_check(&selections);
}
