#include "daemon/mqtt/mqtt_filters.h"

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

/* Searches the literals or the others. Sets *at to where the selector is, or belongs. */
static bool find_entry(const struct mqtt_filters *filters, struct span selector, bool is_literal,
                       uint32_t *at)
{
    uint32_t low = is_literal ? 0 : filters->literals;
    uint32_t high = is_literal ? filters->literals : filters->count;
    while (low < high) {
        *at = low + (high - low) / 2;
        int comparison = span_compare(selector, selector_at(filters, *at));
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

static bool reserve_entry(struct mqtt_filters *filters)
{
    if (filters->count < filters->capacity)
        return true;
    uint32_t capacity = 2 * filters->capacity + 1;
    void *entries = realloc((void *)filters->entries, (size_t)capacity * POINTER_BYTES);
    if (entries == NULL)
        return false;
    filters->entries = (struct mqtt_filters_entry **)entries;
    filters->capacity = capacity;
    return true;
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
    struct mqtt_filters_entry *entry =
        reserve_entry(filters) ? malloc(sizeof(*entry) + selector.bytes) : NULL;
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
    }
    return 0;
}
