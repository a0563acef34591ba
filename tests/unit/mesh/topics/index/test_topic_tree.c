/* test_topic_tree.c - compares ordered walks and selectors with a test of every topic. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/topics/index/topic_tree.h"
#include "proto/path.h"
#include "proto/selector.h"
#include "tests/unit/mesh/topics/paths.h"

static struct memory memory;
static struct topic_tree tree;
static struct random numbers;

static void set_up(void)
{
    uint8_t seed[32] = {7};
    memory = (struct memory){0};
    for (int kind = 0; kind < MEMORY_KINDS; kind++)
        memory.limit[kind] = UINT64_MAX;
    topic_tree_init(&tree, &memory, 99);
    random_init(&numbers, seed, 0);
}

static void tear_down(void)
{
    while (topic_tree_next(&tree, NULL) != NULL)
        topic_tree_remove(&tree, topic_tree_next(&tree, NULL));
    topic_tree_clear(&tree);
    for (int kind = 0; kind < MEMORY_KINDS; kind++)
        cr_assert_eq(memory.used[kind], 0);
}

TestSuite(topic_tree, .init = set_up, .fini = tear_down);

static void add(struct span path)
{
    if (topic_tree_find(&tree, TOPIC_ENTRY_SET, path) == NULL)
        cr_assert_not_null(topic_tree_add(&tree, TOPIC_ENTRY_SET, path));
}

Test(topic_tree, has_paths_before_those_below_them_and_those_before_siblings)
{
    const char *const order[] = {"a", "a/b", "a/b/c", "a/z", "a-", "a-/b", "a0", "ab", "b"};
    enum { COUNT = sizeof order / sizeof order[0] };
    for (int i = 0; i < COUNT; i++)
        add(span_text(order[(i * 4 + 3) % COUNT]));
    const struct topic *topic = NULL;
    for (int i = 0; i < COUNT; i++) {
        topic = topic_tree_next(&tree, topic);
        cr_assert(span_equal(topic_tree_path(topic), span_text(order[i])), "%s", order[i]);
    }
    cr_assert_null(topic_tree_next(&tree, topic));
    topic_tree_check(&tree);
}

Test(topic_tree, finds_what_a_selector_means_as_if_it_looked_at_each)
{
    char text[PATHS_TEXT_BYTES];
    for (int i = 0; i < 400; i++)
        add(paths_draw(&numbers, text));
    for (int i = 0; i < 4000; i++) {
        struct span selector = paths_draw_selector(&numbers, text);
        struct span after = {0};
        const struct topic *found;
        const struct topic *each = NULL, *last = NULL;
        while ((each = topic_tree_next(&tree, each)) != NULL) {
            if (!selector_matches(selector, topic_tree_path(each)))
                continue;
            found = topic_tree_next_selected(&tree, selector, after);
            cr_assert_eq(found, each, "%.*s", (int)selector.bytes, text);
            if (last != NULL)
                cr_assert_eq(topic_tree_next_selected_after(&tree, selector, last), each);
            last = found;
            after = topic_tree_path(found);
        }
        cr_assert_null(topic_tree_next_selected(&tree, selector, after));
    }
}

Test(topic_tree, stays_in_order_while_topics_come_and_go)
{
    char text[PATHS_TEXT_BYTES];
    for (int i = 0; i < 5000; i++) {
        struct span path = paths_draw(&numbers, text);
        struct topic *topic = topic_tree_find(&tree, TOPIC_ENTRY_SET, path);
        if (topic == NULL)
            add(path);
        else
            topic_tree_remove(&tree, topic);
        cr_assert_eq(topic_tree_find(&tree, TOPIC_ENTRY_SET, path) == NULL, topic != NULL);
        if (i % 100 == 0)
            topic_tree_check(&tree);
    }
}

Test(topic_tree, keeps_what_later_versions_write_apart)
{
    add(span_text("a"));
    cr_assert_not_null(topic_tree_add(&tree, 77, span_text("a")));
    cr_assert_not_null(topic_tree_add(&tree, 200, span_text("\xff")));
    cr_assert_neq(topic_tree_find(&tree, 77, span_text("a")),
                  topic_tree_find(&tree, TOPIC_ENTRY_SET, span_text("a")));
    const struct topic *topic = topic_tree_next_selected(&tree, span_text("**"), (struct span){0});
    cr_assert_eq(topic->type, TOPIC_ENTRY_SET);
    cr_assert_null(topic_tree_next_selected(&tree, span_text("**"), topic_tree_path(topic)));
    cr_assert_eq(topic_tree_next_after(&tree, 77, span_text("a"))->type, 200);
}

Test(topic_tree, skips_from_the_longest_paths)
{
    char path[PATH_BYTES_MAX];
    char selector[PATH_BYTES_MAX];
    memset(path, 'p', sizeof path);
    memset(selector, 'z', sizeof selector);
    for (size_t i = 255; i < sizeof path; i += 256)
        path[i] = '/';
    add(span_of(path, sizeof path));
    selector[1] = selector[3] = selector[5] = '/';
    selector[0] = selector[2] = selector[4] = '+';
    cr_assert_null(topic_tree_next_selected(&tree, span_of(selector, 6 + 255), (struct span){0}));
}

Test(topic_tree, gives_a_topic_a_new_key_when_asked)
{
    struct topic *topic = topic_tree_add(&tree, TOPIC_ENTRY_SET, span_text("a"));
    topic_tree_rekey(&tree, topic);
    uint32_t before = topic->key;
    cr_assert_eq(topic_tree_of_key(&tree, before), topic);
    topic_tree_rekey(&tree, topic);
    cr_assert_null(topic_tree_of_key(&tree, before), "what waits under it is another's now");
    cr_assert_eq(topic_tree_of_key(&tree, topic->key), topic);
}

Test(topic_tree, without_memory_is_unchanged)
{
    add(span_text("a"));
    memory.limit[MEMORY_TOPICS] = memory.used[MEMORY_TOPICS];
    cr_assert_null(topic_tree_add(&tree, TOPIC_ENTRY_SET, span_text("b")));
    cr_assert_null(topic_tree_find(&tree, TOPIC_ENTRY_SET, span_text("b")));
    topic_tree_check(&tree);
}

/* Compares an indexed scan with a plain one, and returns its steps. */
static uint32_t scan_indexed(struct span selector)
{
    uint32_t steps = 0;
    struct topic *next, *expected = topic_tree_next_selected(&tree, selector, span_text(""));
    for (struct topic *at = topic_tree_next(&tree, NULL); at != NULL; at = next, steps++) {
        if (!topic_tree_step_indexed(&tree, selector, at, &next))
            continue;
        cr_assert_eq(at, expected);
        expected = topic_tree_next_selected_after(&tree, selector, at);
    }
    cr_assert_null(expected);
    return steps;
}

Test(topic_tree, indexed_scans_stay_correct_while_topics_change)
{
    char text[PATHS_TEXT_BYTES];
    for (int i = 0; i < 6000; i++) {
        add(paths_draw(&numbers, text));
        struct topic *old =
            topic_tree_next_after(&tree, TOPIC_ENTRY_SET, paths_draw(&numbers, text));
        if (old != NULL && tree.count > 300)
            topic_tree_remove(&tree, old);
        (void)scan_indexed(paths_draw_selector(&numbers, text));
    }
    cr_assert_eq(tree.by_segment[1].slots, UINT32_MAX);
}

Test(topic_tree, repeated_scans_behind_a_wildcard_become_cheap_once_there_is_memory)
{
    char text[32];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(text, sizeof text, "site%d/device/%d/t", i, i);
        add(span_text(text));
    }
    memory.limit[MEMORY_DIRECTORY] = memory.used[MEMORY_DIRECTORY] + 5000;
    for (int i = 0; i < 10; i++)
        cr_assert_geq(scan_indexed(span_text("+/device/17/t")), 1000);
    memory.limit[MEMORY_DIRECTORY] = UINT64_MAX;
    for (int i = 0; i < 2; i++)
        (void)scan_indexed(span_text("+/device/17/t"));
    cr_assert_leq(scan_indexed(span_text("+/device/500/t")), 3);
    cr_assert_eq(tree.by_segment[1].slots + tree.by_segment[3].slots, 0, "they would not help");
}
