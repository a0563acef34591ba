/* hashset.h - intrusive hash table with chaining, for records that exist by the million and contain
 * their own keys. It takes 16 bytes per record, where a hashmap with slots takes 40 to 80. Several
 * records may have the same key; they are found newest first. The caller salts the hashes.
 * Memory: 8 bytes per bucket, which stay allocated until hashset_clear. */
#ifndef WEFT_MESH_BASE_HASHSET_H
#define WEFT_MESH_BASE_HASHSET_H

#include "mesh/base/memory.h"

enum {
    HASHSET_FIRST_BITS =
        4, /* the first segment has 16 buckets, and each further one twice as many */
    HASHSET_SEGMENTS = 26,
};

struct hashset_link {
    struct hashset_link *next; /* in the same bucket, whatever its key */
};

/* The link of a set in which thousands of records can have the same key. */
struct hashset_double_link {
    struct hashset_link link;
    struct hashset_link **previous; /* the pointer that leads to this link */
};

struct hashset;

/* Returns the hash of a record. It must not change while the record is in the set. */
typedef uint32_t hashset_hash_fn(const struct hashset *set, struct hashset_link *link);

struct hashset {
    struct memory *memory;
    hashset_hash_fn *hash;
    uint64_t salt; /* for that function */
    enum memory_kind kind;
    uint32_t count, buckets;
    uint32_t mask; /* the least 2^n - 1 that covers all buckets */
    bool is_doubly_linked;
    struct hashset_link **segments[HASHSET_SEGMENTS];
};

void hashset_init(struct hashset *set, struct memory *memory, enum memory_kind kind, uint64_t salt,
                  hashset_hash_fn *hash);
/* Initializes a set whose links are all part of a struct hashset_double_link. */
void hashset_init_doubly_linked(struct hashset *set, struct memory *memory, enum memory_kind kind,
                                uint64_t salt, hashset_hash_fn *hash);
void hashset_clear(struct hashset *set); /* forgets all records; the set stays usable */

static inline struct hashset_link **hashset_bucket(const struct hashset *set, uint32_t hash)
{
    uint32_t bucket = hash & set->mask;
    if (bucket >= set->buckets)
        bucket &= set->mask >> 1;
    bucket += 1U << HASHSET_FIRST_BITS;
    int bits = 31 - __builtin_clz(bucket);
    return &set->segments[bits - HASHSET_FIRST_BITS][bucket - (1U << bits)];
}

/* Returns the chain that has all records with this hash, among others. O(1). */
static inline struct hashset_link *hashset_chain(const struct hashset *set, uint32_t hash)
{
    return set->count == 0 ? NULL : *hashset_bucket(set, hash);
}

/* Adds a record. Returns false without memory. O(1). */
bool hashset_add(struct hashset *set, struct hashset_link *link);

/* Removes a record that is in the set. O(1) if doubly linked, else O(newer ones with its key). */
void hashset_remove(struct hashset *set, struct hashset_link *link);

struct hashset_cursor {
    uint32_t bucket;
    struct hashset_link *next;
};

/* Iterates from a zeroed cursor, and returns NULL at the end. The record just returned may be
 * removed, but none may be added. */
void *hashset_next(const struct hashset *set, struct hashset_cursor *cursor);

#endif
