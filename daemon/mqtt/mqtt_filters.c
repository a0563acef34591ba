/* mqtt_filters.c - selectors are sorted segment by segment, so the array serves as a trie: after a
 * mismatch, a binary search skips all selectors that would fail at the same segment. */
#include "daemon/mqtt/mqtt_filters.h"

#include "common/array.h"
#include "daemon/mqtt/mqtt_topic.h"
#include "proto/selector.h"

#include <stdlib.h>

struct mqtt_filters_entry {
    uint64_t tag, call;
    size_t bytes;
    uint8_t selector[];
};

enum { POINTER_BYTES = sizeof(struct mqtt_filters_entry *) };

static struct span selector_at(const struct mqtt_filters *filters, uint32_t at)
{
    return span_of(filters->entries[at]->selector, filters->entries[at]->bytes);
}

static int compare_selectors(struct span a, struct span b)
{
    int order = 0;
    while (order == 0 && a.bytes + b.bytes > 0)
        order = span_compare(selector_segment(&a), selector_segment(&b));
    return order;
}

/* Searches the literals or the others. Sets *at to where the selector is, or belongs. */
static bool find_entry(const struct mqtt_filters *filters, struct span selector, bool is_literal,
                       uint32_t *at)
{
    uint32_t low = is_literal ? 0 : filters->literals;
    uint32_t high = is_literal ? filters->literals : filters->count;
    while (low < high) {
        *at = low + (high - low) / 2;
        int comparison = compare_selectors(selector, selector_at(filters, *at));
        if (comparison == 0)
            return true;
        if (comparison < 0)
            high = *at;
        else
            low = *at + 1;
    }
    *at = low;
    return false;
}

static void remove_entry(struct mqtt_filters *filters, uint32_t at)
{
    free(filters->entries[at]);
    filters->literals -= at < filters->literals;
    filters->count--;
    memmove((void *)&filters->entries[at], (const void *)&filters->entries[at + 1],
            (size_t)(filters->count - at) * POINTER_BYTES);
}

void mqtt_filters_clear(struct mqtt_filters *filters)
{
    for (uint32_t i = 0; i < filters->count; i++)
        free(filters->entries[i]);
    free((void *)filters->entries);
    *filters = (struct mqtt_filters){.entries = NULL};
}

bool mqtt_filters_set(struct mqtt_filters *filters, struct span selector, uint64_t tag,
                      uint64_t call)
{
    uint32_t at = 0;
    bool is_literal = selector_prefix(selector).bytes == selector.bytes;
    if (find_entry(filters, selector, is_literal, &at))
        remove_entry(filters, at);
    if (tag == 0)
        return true;
    struct mqtt_filters_entry *entry = array_reserve((void *)&filters->entries, POINTER_BYTES,
                                                     &filters->capacity, filters->count + 1)
                                           ? malloc(sizeof(*entry) + selector.bytes)
                                           : NULL;
    if (entry == NULL)
        return false;
    *entry = (struct mqtt_filters_entry){.tag = tag, .call = call, .bytes = selector.bytes};
    memcpy(entry->selector, selector.data, selector.bytes);
    memmove((void *)&filters->entries[at + 1], (const void *)&filters->entries[at],
            (size_t)(filters->count - at) * POINTER_BYTES);
    filters->entries[at] = entry;
    filters->literals += is_literal;
    filters->count++;
    return true;
}

void mqtt_filters_revert(struct mqtt_filters *filters, uint64_t call)
{
    for (uint32_t i = 0; i < filters->count; i++) {
        if (filters->entries[i]->call == call) {
            remove_entry(filters, i);
            return;
        }
    }
}

/* Returns the lowest segment above `found` that matches `wanted`, or one above all segments. */
static struct span find_bound(struct span found, struct span wanted)
{
    const struct span candidates[] = {wanted, span_text("**"), span_text("+")};
    struct span bound = span_text("\xff");
    for (size_t i = 0; i < sizeof candidates / sizeof *candidates; i++) {
        if (span_compare(found, candidates[i]) < 0 && span_compare(candidates[i], bound) < 0)
            bound = candidates[i];
    }
    return bound;
}

/* Returns whether the selector continues the prefix with a segment below the bound. */
static bool is_below(struct span selector, struct span prefix, struct span bound)
{
    if (selector.bytes < prefix.bytes || memcmp(selector.data, prefix.data, prefix.bytes) != 0)
        return false;
    struct span rest = span_of(selector.data + prefix.bytes, selector.bytes - prefix.bytes);
    return span_compare(selector_segment(&rest), bound) < 0;
}

/* Returns the next entry that may match the path, after one that does not. */
static uint32_t skip_mismatches(const struct mqtt_filters *filters, uint32_t at, struct span path)
{
    struct span selector = selector_at(filters, at), rest = selector, found, wanted;
    bool is_hidden = path.bytes > 0 && path.data[0] == '$' && selector.data[0] != '$';
    do {
        if (rest.bytes == 0)
            return at + 1;
        found = selector_segment(&rest);
        wanted = selector_segment(&path);
    } while (!is_hidden && wanted.bytes > 0 &&
             (selector_is_any(found) || span_equal(found, wanted)));
    struct span prefix = span_of(selector.data, (size_t)(found.data - selector.data));
    struct span bound = find_bound(found, wanted);
    uint32_t low = at + 1;
    for (uint32_t high = filters->count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (is_below(selector_at(filters, middle), prefix, bound))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint64_t mqtt_filters_next(const struct mqtt_filters *filters, struct span path, uint32_t *cursor)
{
    uint32_t at = 0;
    if (*cursor < filters->literals) {
        *cursor = filters->literals;
        if (find_entry(filters, path, true, &at))
            return filters->entries[at]->tag;
    }
    while (*cursor < filters->count) {
        at = (*cursor)++;
        if (mqtt_topic_matches(selector_at(filters, at), path))
            return filters->entries[at]->tag;
        *cursor = skip_mismatches(filters, at, path);
    }
    return 0;
}
