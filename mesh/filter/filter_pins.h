/* filter_pins.h - finds the values that every match of a filter must have. */
#ifndef WEFT_MESH_FILTER_FILTER_PINS_H
#define WEFT_MESH_FILTER_FILTER_PINS_H

#include "mesh/filter/filter.h"

/* Values of one fixed key. Every session that matches has one of them. */
struct filter_pins {
    const struct filter *filter;
    uint32_t first, count;
};

/* Returns true, and lists the distinct values in *pins, if only sessions with certain values of
 * `key` (KEY_SESSION_ID or KEY_PRINCIPAL) can match. The caller can then use an index instead of a
 * scan, but must still call filter_matches on each candidate. O(tests). */
bool filter_pins(const struct filter *filter, enum key key, struct filter_pins *pins);

/* Returns the i-th value, i < pins->count; valid as long as the filter. */
struct span filter_pin(const struct filter_pins *pins, uint32_t i);

#endif
