/* selector_index.h - finds the selectors that match a path, at a cost that depends on the matches
 * and not on the number of selectors. Valid and empty when zeroed.
 * Memory: about 80 bytes for each distinct prefix of a selector. */
#ifndef WEFT_CLIENT_LIB_CORE_SELECTOR_INDEX_H
#define WEFT_CLIENT_LIB_CORE_SELECTOR_INDEX_H

#include "client/lib/core/path_map.h"

struct selector_index {
    struct selector_node *nodes;
    size_t capacity;
    uint32_t count, first_free;
    struct path_map literals; /* a node's number and a segment -> the child's number */
};

/* Returns whether a search may end with this value. It must not change the index. */
typedef bool selector_index_filter(uint32_t value, const void *user);

void selector_index_clear(struct selector_index *index);

/* Sets a selector's value, which is above 0. Returns false if the selector is not a valid path, or
 * without memory, which a selector that is already there does not need. */
bool selector_index_put(struct selector_index *index, struct span selector, uint32_t value);
void selector_index_remove(struct selector_index *index, struct span selector);

/* Returns the lowest value that the filter accepts among those of the matching selectors, or 0. A
 * search has no state, so the index may change between two of them. */
uint32_t selector_index_find(const struct selector_index *index, struct span path,
                             selector_index_filter *accepts, const void *user);

#endif
