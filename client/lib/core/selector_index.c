/* selector_index.c - a trie of segments. Nodes are numbered by their place in one array, where the
 * root is the first, so 0 also means that there is no such child. */
#include "client/lib/core/selector_index.h"

#include "common/array.h"
#include "proto/request.h"
#include "proto/selector.h"

enum { DEPTH_MAX = (PATH_BYTES_MAX + 1) / 2 };

struct selector_node {
    const struct path_entry *literal; /* its entry in index->literals; nullptr for a `+` */
    uint32_t parent;                  /* of a free node: the next free one */
    uint32_t any;                     /* its child for `+` */
    uint32_t literals_count;          /* its other children */
    uint32_t values[2];               /* of the selector that ends here; [1]: with two stars */
};

typedef uint8_t literal_key[sizeof(uint32_t) + PATH_SEGMENT_BYTES_MAX];

static struct span key_of(literal_key key, uint32_t parent, struct span segment)
{
    memcpy(key, &parent, sizeof parent);
    memcpy(key + sizeof parent, segment.data, segment.bytes);
    return span_of(key, sizeof parent + segment.bytes);
}

static uint32_t find_literal(const struct selector_index *index, uint32_t parent,
                             struct span segment)
{
    literal_key key __attribute__((uninitialized));
    if (index->nodes[parent].literals_count == 0 || segment.bytes > PATH_SEGMENT_BYTES_MAX)
        return 0;
    return path_map_get(&index->literals, key_of(key, parent, segment));
}

/* Follows the selector as far as there are nodes, and consumes that part, but no final stars. */
static uint32_t descend(const struct selector_index *index, struct span *selector)
{
    uint32_t number = 0;
    while (selector->bytes > 0 && !selector_is_rest(*selector)) {
        struct span rest = *selector;
        const struct span segment = selector_segment(&rest);
        const uint32_t child = selector_is_any(segment) ? index->nodes[number].any
                                                        : find_literal(index, number, segment);
        if (child == 0)
            break;
        number = child;
        *selector = rest;
    }
    return number;
}

/* Returns the new node's number, or 0 for an invalid segment or without memory. */
static uint32_t add_child(struct selector_index *index, uint32_t parent, struct span segment)
{
    const uint32_t number = index->first_free != 0 ? index->first_free : index->count;
    const struct path_entry *literal = nullptr;
    literal_key key;
    if (segment.bytes == 0 || segment.bytes > PATH_SEGMENT_BYTES_MAX ||
        !ARRAY_RESERVE(index->nodes, &index->capacity, number + 1))
        return 0;
    if (selector_is_any(segment))
        index->nodes[parent].any = number;
    else if ((literal = path_map_put(&index->literals, key_of(key, parent, segment), number)))
        index->nodes[parent].literals_count++;
    else
        return 0;
    if (number == index->count)
        index->count++;
    else
        index->first_free = index->nodes[number].parent;
    index->nodes[number] = (struct selector_node){.literal = literal, .parent = parent};
    return number;
}

static bool is_unused(const struct selector_node *node)
{
    return (node->any | node->literals_count | node->values[0] | node->values[1]) == 0;
}

/* Frees the node and its ancestors, as far as no selector needs them. */
static void prune(struct selector_index *index, uint32_t number)
{
    while (number != 0 && is_unused(&index->nodes[number])) {
        const struct selector_node node = index->nodes[number];
        if (node.literal == nullptr) {
            index->nodes[node.parent].any = 0;
        } else {
            index->nodes[node.parent].literals_count--;
            path_map_remove(&index->literals,
                            span_of(node.literal->path, node.literal->path_bytes));
        }
        index->nodes[number].parent = index->first_free;
        index->first_free = number;
        number = node.parent;
    }
}

void selector_index_clear(struct selector_index *index)
{
    free(index->nodes);
    path_map_clear(&index->literals);
    *index = (struct selector_index){};
}

bool selector_index_put(struct selector_index *index, struct span selector, uint32_t value)
{
    if (selector.bytes > PATH_BYTES_MAX)
        return false;
    if (index->count == 0) {
        if (!ARRAY_RESERVE(index->nodes, &index->capacity, 1))
            return false;
        index->nodes[index->count++] = (struct selector_node){};
    }
    uint32_t number = descend(index, &selector);
    while (selector.bytes > 0 && !selector_is_rest(selector)) {
        const uint32_t child = add_child(index, number, selector_segment(&selector));
        if (child == 0) {
            prune(index, number);
            return false;
        }
        number = child;
    }
    index->nodes[number].values[selector.bytes > 0] = value;
    return true;
}

void selector_index_remove(struct selector_index *index, struct span selector)
{
    if (index->count == 0)
        return;
    const uint32_t number = descend(index, &selector);
    if (selector.bytes > 0 && !selector_is_rest(selector))
        return;
    index->nodes[number].values[selector.bytes > 0] = 0;
    prune(index, number);
}

uint32_t selector_index_find(const struct selector_index *index, struct span path,
                             selector_index_filter *accepts, const void *user)
{
    /* Each level above the current node leaves at most one branch for later. */
    struct branch {
        uint32_t number, path_bytes_left;
    } branches[DEPTH_MAX + 1] __attribute__((uninitialized));
    uint32_t lowest = 0;
    branches[0] = (struct branch){0, (uint32_t)path.bytes};
    for (size_t count = index->count > 0; count > 0;) {
        const struct branch branch = branches[--count];
        const struct selector_node *node = &index->nodes[branch.number];
        const size_t left = branch.path_bytes_left;
        for (unsigned i = left > 0; i < 2; i++) {
            const uint32_t value = node->values[i];
            if (value != 0 && (lowest == 0 || value < lowest) && accepts(value, user))
                lowest = value;
        }
        if (left == 0 || (node->any | node->literals_count) == 0)
            continue;
        struct span rest = span_of(path.data + (path.bytes - left), left);
        const uint32_t literal = find_literal(index, branch.number, selector_segment(&rest));
        if (node->any != 0)
            branches[count++] = (struct branch){node->any, (uint32_t)rest.bytes};
        if (literal != 0)
            branches[count++] = (struct branch){literal, (uint32_t)rest.bytes};
    }
    return lowest;
}
