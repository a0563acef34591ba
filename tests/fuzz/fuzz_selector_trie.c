/* fuzz_selector_trie.c - compares the trie with selector_matches. Each line of the input is matched
 * if it is a path, and then added as a selector, or removed if it was added before. */
#include "mesh/base/require.h"
#include "mesh/base/selector_trie.h"
#include "proto/selector.h"

struct node {
    struct trie_node trie;
    struct span selector; /* empty: unused */
};

static bool is_used(const void *node)
{
    return ((const struct node *)node)->selector.bytes > 0;
}

static bool should_match(const struct node *node, struct span path, bool hides_dollar)
{
    return is_used(node) && selector_matches(node->selector, path) &&
           !(hides_dollar && path.data[0] == '$' && node->selector.data[0] != '$');
}

static void compare_matches(struct selector_trie *trie, struct span path, bool hides_dollar)
{
    const struct node *node;
    uint32_t expected = 0;
    for (struct hashset_cursor at = {0}; (node = hashset_next(&trie->nodes, &at)) != NULL;)
        expected += should_match(node, path, hides_dollar);
    for (node = selector_trie_match(trie, path, hides_dollar); node != NULL;
         node = node->trie.next) {
        require(expected > 0 && should_match(node, path, hides_dollar));
        expected--;
    }
    require(expected == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct memory memory = {.limit = {[MEMORY_DIRECTORY] = UINT64_MAX}};
    struct selector_trie trie;
    struct span input = span_of(data, size), selector;
    require(selector_trie_init(&trie, &memory, MEMORY_DIRECTORY, 1, sizeof(struct node), is_used));
    while (input.bytes > 0) {
        if (selector_parse(span_split(&input, '\n'), &selector) != ERROR_OK)
            continue;
        if (selector_is_path(selector)) {
            compare_matches(&trie, selector, false);
            compare_matches(&trie, selector, true);
        }
        struct node *node = selector_trie_get(&trie, selector);
        require(node != NULL && node == selector_trie_find(&trie, selector));
        node->selector = is_used(node) ? (struct span){0} : selector;
        selector_trie_prune(&trie, node);
    }
    selector_trie_clear(&trie);
    require(memory.used[MEMORY_DIRECTORY] == 0);
    return 0;
}
