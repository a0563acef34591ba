/* records.h - fixed-capacity pool of records with generation-tagged ids. Other tables refer to a
 * record by its slot; clients and other nodes by its number. Numbers are not reused soon, so a late
 * response finds no record.
 * Memory: one block of MEMORY_TABLES, allocated at startup and committed on use. Records do not
 * move. */
#ifndef WEFT_MESH_BASE_RECORDS_H
#define WEFT_MESH_BASE_RECORDS_H

#include "mesh/base/memory.h"

/* The first member of each record. Only records.c writes it. */
struct record {
    uint32_t slot;       /* from 0; stays the same */
    uint32_t generation; /* upper half of the number: 1 to INT32_MAX, so its top bit is free */
    uint32_t next_free;
    bool is_used;
};

struct records;

/* Creates a pool of `max` records of `bytes` each. Returns NULL if out of memory. */
struct records *records_new(struct memory *memory, size_t bytes, uint32_t max);
void records_destroy(struct records **records); /* accepts NULL */

/* Allocates a record with a new number. Returns NULL if the pool is full. The bytes after `struct
 * record` are zero, or as they were when it was released. O(1). */
void *records_take(struct records *records);
void records_release(struct records *records, void *record);

/* Gives a record in use a new number, so that responses to the old one are ignored. */
void records_renumber(void *record);
uint64_t records_number(const void *record);

/* Returns the record with that number, or NULL when it was released or renumbered. O(1). */
void *records_find(const struct records *records, uint64_t number);

/* Returns the record in that slot, which must be in use. O(1). */
void *records_at(const struct records *records, uint32_t slot);

/* Iterates over the records in use by slot. `after` is the previous result, which may have been
 * released, or NULL to start. Returns NULL at the end. */
void *records_next(const struct records *records, const void *after);

uint32_t records_count(const struct records *records);
void records_check(const struct records *records);

#endif
