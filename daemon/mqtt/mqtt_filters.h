/* mqtt_filters.h - the subscriptions whose options the core does not apply. It delivers a message
 * once for all matching subscriptions, so identifiers and Retain As Published need a second match.
 * Memory: a sorted array, and one block per subscription with a tag. */
#ifndef WEFT_DAEMON_MQTT_MQTT_FILTERS_H
#define WEFT_DAEMON_MQTT_MQTT_FILTERS_H

#include "proto/emit.h"

/* The `tag` of a native subscription. Durable sessions store it, so the bits are permanent. */
enum {
    MQTT_TAG_ID_MASK = 0x0fffffff, /* the subscription identifier; 0: none */
    MQTT_TAG_RETAIN_AS_PUBLISHED = 1 << 28,
    MQTT_TAG_STATS = EMIT_TAG_MQTT_STATS,
};

struct mqtt_filters {
    struct mqtt_filters_entry **entries; /* those without wildcards first */
    size_t capacity;
    uint32_t count, literals;
};

void mqtt_filters_clear(struct mqtt_filters *filters);

/* Adds or replaces a subscription; a tag of 0 removes it. Returns false without memory.
 *   call  identifies this change for mqtt_filters_revert */
bool mqtt_filters_set(struct mqtt_filters *filters, struct span selector, uint64_t tag,
                      uint64_t call);

/* Removes the subscription that this call has set, unless a later one replaced it. O(count). */
void mqtt_filters_revert(struct mqtt_filters *filters, uint64_t call);

/* Returns the tag of the next subscription that matches the path; 0 at the end. *cursor starts at
 * 0. It takes O(log count) for each selector prefix that matches the path. */
uint64_t mqtt_filters_next(const struct mqtt_filters *filters, struct span path, uint32_t *cursor);

#endif
