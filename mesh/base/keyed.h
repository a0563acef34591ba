/* keyed.h - a table of heap records that are found by a trusted 128-bit key. Each record begins
 * with a struct keyed_record.
 * Memory: the records, and about 40 bytes for each, in MEMORY_TABLES. */
#ifndef WEFT_MESH_BASE_KEYED_H
#define WEFT_MESH_BASE_KEYED_H

#include "mesh/base/hashmap.h"
#include "mesh/base/slots.h"

struct keyed_record {
    struct hashmap_key key;
    uint32_t number, bytes;
};

struct keyed {
    struct slots records;
    struct hashmap by_key;
};

void keyed_init(struct keyed *table, struct memory *memory, uint64_t salt);
void keyed_clear(struct keyed *table); /* frees all records */

/* Adds a zeroed record of that size, whose key must be new. Returns NULL without memory. */
void *keyed_add(struct keyed *table, struct hashmap_key key, size_t bytes);
void keyed_remove(struct keyed *table, void *record);

/* Returns the record with that key, or NULL. O(1). */
void *keyed_find(const struct keyed *table, struct hashmap_key key);

/* Iterates from *cursor = 0 until NULL. The record just returned may be removed. */
static inline void *keyed_next(const struct keyed *table, uint32_t *cursor)
{
    return slots_next(&table->records, cursor);
}

static inline uint32_t keyed_count(const struct keyed *table)
{
    return table->records.count;
}

#endif
