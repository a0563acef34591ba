/* sorted_set.h - keeps pointers to records in order, so that a walk can stop anywhere and continue
 * from a key. A zeroed set is empty.
 * Memory: MEMORY_DIRECTORY, about 12 bytes per record, and none for an empty set. */
#ifndef WEFT_MESH_BASE_SORTED_SET_H
#define WEFT_MESH_BASE_SORTED_SET_H

#include "mesh/base/memory.h"

struct sorted_set {
    struct sorted_leaf *leaves;
    uint32_t count, capacity; /* of leaves */
};

/* Zeroed, it is the position of the first record. It is valid until the set changes. */
struct sorted_position {
    uint32_t leaf, index;
};

typedef bool sorted_set_is_below_fn(const void *record, const void *key);

/* Returns the position of the first record that is not below the key. O(log records), and O(1) if
 * there is none, so that filling a set in order is cheap. */
struct sorted_position sorted_set_seek(const struct sorted_set *set,
                                       sorted_set_is_below_fn *is_below, const void *key);

/* Returns the record at a position; NULL at the end. */
void *sorted_set_get(const struct sorted_set *set, struct sorted_position at);

/* Returns the position after that of a record. */
struct sorted_position sorted_set_next(const struct sorted_set *set, struct sorted_position at);

/* Inserts a record before a position. Returns false and changes nothing without memory. */
bool sorted_set_insert(struct sorted_set *set, struct memory *memory, struct sorted_position at,
                       void *record);

void sorted_set_remove(struct sorted_set *set, struct memory *memory, struct sorted_position at);

#endif
