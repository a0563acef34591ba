/* test_selector_trie.c - short segments are encoded and long ones hashed; all stay distinct. */
#include "mesh/base/selector_trie.h"

#include <criterion/criterion.h>

static bool is_used(const void *node)
{
    return node != NULL;
}

Test(selector_trie, distinguishes_segments_that_differ_in_one_byte_or_in_length)
{
    struct memory memory = {.limit = {[MEMORY_TABLES] = 1 << 20}};
    struct selector_trie trie;
    cr_assert(
        selector_trie_init(&trie, &memory, MEMORY_TABLES, 7, sizeof(struct trie_node), is_used));
    for (size_t bytes = 1; bytes < 20; bytes++) {
        for (size_t at = 0; at <= bytes; at++) {
            uint8_t text[20];
            memset(text, 'a', sizeof text);
            text[at] = 'b';
            cr_assert_null(selector_trie_match(&trie, span_of(text, bytes), true));
            const void *node = selector_trie_get(&trie, span_of(text, bytes));
            cr_assert_not_null(node);
            cr_assert_eq(selector_trie_match(&trie, span_of(text, bytes), true), node);
        }
    }
    selector_trie_clear(&trie);
}
