/* hashmap.h - open-addressing hash map from 128-bit keys to 32-bit values. For string keys, use
 * hashmap_key_of_bytes and compare the string after the lookup. A random salt per map prevents hash
 * flooding.
 * Memory: one array of 24-byte cells, at most 3/4 full. It doubles. A large map allocates its next
 * array a little early, and keeps its previous one while puts and removals move the keys over, so
 * that no call takes long. */
#ifndef WEFT_MESH_BASE_HASHMAP_H
#define WEFT_MESH_BASE_HASHMAP_H

#include "mesh/base/memory.h"

#define HASHMAP_NONE UINT32_MAX /* not an enum, whose values are ints */

struct hashmap_key {
    uint64_t high, low;
};

struct hashmap_cell {
    struct hashmap_key key;
    uint32_t slot;
    uint32_t hash; /* 0: empty */
};

struct hashmap {
    struct memory *memory;
    enum memory_kind kind;
    uint32_t touched;                  /* the cells of `next` below this are backed by pages */
    struct hashmap_cell *cells, *next; /* `next` has twice the capacity; usually NULL */
    uint32_t capacity;                 /* 0 or a power of two */
    uint32_t count;                    /* including the keys in `previous` */
    struct hashmap *previous;          /* the keys that are yet to be rehashed; usually NULL */
    uint32_t rehashed;                 /* the cells of `previous` below this are empty */
    bool is_trusted;
    uint64_t salt;
};

void hashmap_init(struct hashmap *map, struct memory *memory, enum memory_kind kind, uint64_t salt);

/* Like hashmap_init, for keys that only nodes choose (instances, sessions, connections, request
 * ids) or that come from hashmap_key_of_bytes. Lookups cost half as much. */
void hashmap_init_trusted(struct hashmap *map, struct memory *memory, enum memory_kind kind,
                          uint64_t salt);

void hashmap_clear(struct hashmap *map); /* frees the cells; the map stays usable */

/* The slow path of hashmap_reserve. */
bool hashmap_grow(struct hashmap *map, uint32_t count);

/* Reserves capacity, so that puts cannot fail up to `count` keys. Returns false if out of
 * memory. */
static inline bool hashmap_reserve(struct hashmap *map, uint32_t count)
{
    return count <= map->capacity / 4 * 3 || hashmap_grow(map, count);
}

/* Returns the SipHash of an untrusted key. */
uint32_t hashmap_sip(uint64_t salt, struct hashmap_key key);

__extension__ typedef unsigned __int128 hashmap_wide; /* of gcc and clang */

/* Returns a fast hash of a trusted key. */
static inline uint32_t hashmap_spread(uint64_t salt, struct hashmap_key key)
{
    uint64_t high = key.high ^ ~(salt << 29 | salt >> 35);
    hashmap_wide product = (hashmap_wide)high * (key.low ^ salt);
    return (uint32_t)(product >> 64 ^ product);
}

/* Returns the key's hash in this map, never 0. */
static inline uint32_t hashmap_hash(const struct hashmap *map, struct hashmap_key key)
{
    uint32_t hash = map->is_trusted ? hashmap_spread(map->salt, key) : hashmap_sip(map->salt, key);
    return hash == 0 ? 1 : hash;
}

/* Returns the cell of the key, or the empty one where it would go. The map must have cells. */
static inline struct hashmap_cell *hashmap_cell_of(const struct hashmap *map,
                                                   struct hashmap_key key, uint32_t hash)
{
    uint32_t mask = map->capacity - 1;
    for (uint32_t at = hash & mask;; at = (at + 1) & mask) {
        struct hashmap_cell *cell = &map->cells[at];
        if (cell->hash == 0 ||
            (cell->hash == hash && cell->key.low == key.low && cell->key.high == key.high))
            return cell;
    }
}

/* The slow path of hashmap_get. */
uint32_t hashmap_get_previous(const struct hashmap *map, struct hashmap_key key);

/* Returns the value, or HASHMAP_NONE. O(1). Inline because a request needs a dozen lookups. */
static inline uint32_t hashmap_get(const struct hashmap *map, struct hashmap_key key)
{
    if (map->count == 0)
        return HASHMAP_NONE;
    const struct hashmap_cell *cell = hashmap_cell_of(map, key, hashmap_hash(map, key));
    if (cell->hash != 0)
        return cell->slot;
    return map->previous == NULL ? HASHMAP_NONE : hashmap_get_previous(map, key);
}

/* Returns a pointer to the value, or NULL. It is valid until the next put or remove. O(1). */
uint32_t *hashmap_slot(struct hashmap *map, struct hashmap_key key);

/* Inserts or replaces a value. Returns false and changes nothing if out of memory. */
bool hashmap_put(struct hashmap *map, struct hashmap_key key, uint32_t slot);

/* Removes the key. Returns false if it was not there. */
bool hashmap_remove(struct hashmap *map, struct hashmap_key key);

/* Returns the 128-bit SipHash of a string. Collisions cannot be found without the salt. */
struct hashmap_key hashmap_digest(uint64_t salt, struct span bytes);

static inline struct hashmap_key hashmap_key_of_number(uint64_t number)
{
    return (struct hashmap_key){.low = number};
}

static inline struct hashmap_key hashmap_key_of_id(struct session_id id)
{
    return (struct hashmap_key){.high = id.instance, .low = id.serial};
}

/* Returns a string's key in that map. */
static inline struct hashmap_key hashmap_key_of_bytes(const struct hashmap *map, struct span bytes)
{
    return hashmap_digest(map->salt, bytes);
}

#endif
