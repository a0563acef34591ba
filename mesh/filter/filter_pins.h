/* filter_pins.h - finds the `is` and `in` terms through which a filter's matches can be looked up.
 *
 * Such a term pins a key to some values. A cover is a set of them of which every match satisfies at
 * least one: one operand of an `and`, but all operands of an `or`. */
#ifndef WEFT_MESH_FILTER_FILTER_PINS_H
#define WEFT_MESH_FILTER_FILTER_PINS_H

#include "mesh/filter/filter.h"

/* The key and the distinct values of one term; valid as long as the filter. */
struct filter_pins {
    const struct filter *filter;
    enum key key;
    struct span key_text;
    uint32_t first, count;
};

struct filter_cover {
    const struct filter *filter;
    uint64_t cost; /* of all its terms */
    uint32_t count;
    uint16_t terms[FILTER_TERMS_MAX];
};

#define FILTER_PINS_UNUSABLE UINT64_MAX

/* Returns the cost of looking up a term, below 2^48, or FILTER_PINS_UNUSABLE. */
typedef uint64_t filter_pins_cost_fn(const void *self, const struct filter_pins *pins);

/* Finds a cheap cover of usable terms, or returns false if there is none. The caller must still
 * call filter_matches on each session that it looks up. O(terms). */
bool filter_pins_cover(const struct filter *filter, filter_pins_cost_fn *cost_of, const void *self,
                       struct filter_cover *cover);

/* Returns the i-th term, i < cover->count. */
struct filter_pins filter_pins_at(const struct filter_cover *cover, uint32_t i);

/* Returns the i-th value, i < pins->count. */
struct span filter_pins_value(const struct filter_pins *pins, uint32_t i);

#endif
