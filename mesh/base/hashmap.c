/* hashmap.c - linear probing over cells of 24 bytes: a lookup costs one hash and
 * usually one cache line. Removing a key shifts the following cells back into the gap. So there are
 * no tombstones, and an old map is as fast as a new one.
 *
 * Clients choose some keys, so the hash needs a secret: SipHash-1-3 (Aumasson and Bernstein 2012),
 * as Rust and Python use it for their tables. That is a chain of some 100 instructions before each
 * lookup's first load. With it for all keys, lookups would take a quarter of a node's time. Keys
 * that only nodes choose need no more than to be spread. One wide multiplication of the salted
 * halves does that (as in wyhash, Wang Yi 2019).
 *
 * (H1) a cell is empty if its hash is 0; no key hashes to 0
 * (H2) between a cell and its home (hash & mask) no cell is empty
 * (H3) count <= 3/4 of capacity
 * (H4) no key is both in `cells` and in `previous` */
#include "mesh/base/hashmap.h"

#include "proto/reader.h"

enum {
    CAPACITY_MIN = 16,
    INCREMENTAL_FROM = 32768, /* cells; fewer are rehashed at once, within a millisecond */
    REHASH_STEP = 16,         /* cells per change, which ends before the map has grown by 9% */
    TOUCH_STEP = 32, /* cells per put, which covers the next array from 11/16 to 3/4 full */
};

struct sip {
    uint64_t v0, v1, v2, v3;
};

static inline uint64_t rotate_left(uint64_t word, unsigned bits)
{
    return word << bits | word >> (64 - bits);
}

static inline void sip_round(struct sip *sip)
{
    sip->v0 += sip->v1;
    sip->v1 = rotate_left(sip->v1, 13) ^ sip->v0;
    sip->v0 = rotate_left(sip->v0, 32);
    sip->v2 += sip->v3;
    sip->v3 = rotate_left(sip->v3, 16) ^ sip->v2;
    sip->v0 += sip->v3;
    sip->v3 = rotate_left(sip->v3, 21) ^ sip->v0;
    sip->v2 += sip->v1;
    sip->v1 = rotate_left(sip->v1, 17) ^ sip->v2;
    sip->v2 = rotate_left(sip->v2, 32);
}

/* Starts a hash. The salt is half of SipHash's key; the other half only has to differ from it. */
static inline struct sip sip_start(uint64_t salt)
{
    uint64_t other = ~rotate_left(salt, 29);
    return (struct sip){
        salt ^ UINT64_C(0x736f6d6570736575),
        other ^ UINT64_C(0x646f72616e646f6d),
        salt ^ UINT64_C(0x6c7967656e657261),
        other ^ UINT64_C(0x7465646279746573),
    };
}

static inline void sip_word(struct sip *sip, uint64_t word)
{
    sip->v3 ^= word;
    sip_round(sip);
    sip->v0 ^= word;
}

static inline uint64_t sip_end(struct sip *sip, uint64_t mark)
{
    sip->v2 ^= mark;
    sip_round(sip);
    sip_round(sip);
    sip_round(sip);
    return sip->v0 ^ sip->v1 ^ sip->v2 ^ sip->v3;
}

uint32_t hashmap_sip(uint64_t salt, struct hashmap_key key)
{
    struct sip sip = sip_start(salt);
    sip_word(&sip, key.high);
    sip_word(&sip, key.low);
    return (uint32_t)sip_end(&sip, 0xff);
}

void hashmap_init(struct hashmap *map, struct memory *memory, enum memory_kind kind, uint64_t salt)
{
    *map = (struct hashmap){.memory = memory, .kind = kind, .salt = salt};
}

void hashmap_init_trusted(struct hashmap *map, struct memory *memory, enum memory_kind kind,
                          uint64_t salt)
{
    hashmap_init(map, memory, kind, salt);
    map->is_trusted = true;
}

static void free_cells(const struct hashmap *map)
{
    memory_free(map->memory, map->kind, map->cells, map->capacity * sizeof *map->cells);
}

static void free_previous(struct hashmap *map)
{
    free_cells(map->previous);
    memory_free(map->memory, map->kind, map->previous, sizeof *map->previous);
    map->previous = NULL;
}

static size_t next_bytes(const struct hashmap *map)
{
    return (size_t)2 * map->capacity * sizeof *map->next;
}

static void free_next(struct hashmap *map)
{
    memory_free(map->memory, map->kind, map->next, next_bytes(map));
    map->next = NULL;
    map->touched = 0;
}

/* Touches a little more of the next array. The first keys in an untouched one would cause two page
 * faults each, which take up to 25 us in a virtual machine: 50 ms for one slice of a broadcast. */
static void prepare_next(struct hashmap *map)
{
    if (map->next == NULL)
        map->next = memory_new(map->memory, map->kind, next_bytes(map));
    if (map->next == NULL || map->touched / 2 >= map->capacity)
        return;
    map->next[map->touched].hash = 0;
    map->touched += TOUCH_STEP;
}

void hashmap_clear(struct hashmap *map)
{
    free_next(map);
    if (map->previous != NULL)
        free_previous(map);
    free_cells(map);
    map->cells = NULL;
    map->capacity = map->count = 0;
}

uint32_t hashmap_get_previous(const struct hashmap *map, struct hashmap_key key)
{
    const struct hashmap_cell *cell = hashmap_cell_of(map->previous, key, hashmap_hash(map, key));
    return cell->hash == 0 ? HASHMAP_NONE : cell->slot;
}

uint32_t *hashmap_slot(struct hashmap *map, struct hashmap_key key)
{
    if (map->count == 0)
        return NULL;
    uint32_t hash = hashmap_hash(map, key);
    struct hashmap_cell *cell = hashmap_cell_of(map, key, hash);
    if (cell->hash == 0 && map->previous != NULL)
        cell = hashmap_cell_of(map->previous, key, hash);
    return cell->hash == 0 ? NULL : &cell->slot;
}

/* Moves the keys from a cell up to the next empty one into the map. Removing the end of a run keeps
 * H2 for the rest. Returns the position after that empty cell, without wrapping around. */
static uint32_t move_run(const struct hashmap *map, const struct hashmap *from, uint32_t at)
{
    for (;; at++) {
        struct hashmap_cell *cell = &from->cells[at & (from->capacity - 1)];
        if (cell->hash == 0)
            return at + 1;
        *hashmap_cell_of(map, cell->key, cell->hash) = *cell;
        cell->hash = 0;
    }
}

static void move_all(const struct hashmap *map, const struct hashmap *from, uint32_t at)
{
    while (at < from->capacity)
        at = move_run(map, from, at);
}

/* Moves any key with this hash out of `previous`, so that a change need not look there, and
 * advances the rehashing by one step. */
static void rehash_some(struct hashmap *map, uint32_t hash)
{
    (void)move_run(map, map->previous, hash);
    for (uint32_t end = map->rehashed + REHASH_STEP; map->rehashed < end;)
        map->rehashed = move_run(map, map->previous, map->rehashed);
    if (map->rehashed >= map->previous->capacity)
        free_previous(map);
}

static bool map_rebuild(struct hashmap *map, uint32_t capacity)
{
    if (capacity / 2 != map->capacity)
        free_next(map);
    struct hashmap_cell *cells = map->next != NULL
                                     ? map->next
                                     : memory_new(map->memory, map->kind, capacity * sizeof *cells);
    if (cells == NULL)
        return false;
    map->next = NULL;
    map->touched = 0;
    struct hashmap smaller = *map;
    smaller.previous = NULL;
    map->cells = cells;
    map->capacity = capacity;
    if (map->previous != NULL) { /* only a large reservation comes this early */
        move_all(map, map->previous, map->rehashed);
        free_previous(map);
    }
    if (smaller.capacity >= INCREMENTAL_FROM)
        map->previous = memory_new(map->memory, map->kind, sizeof smaller);
    if (map->previous != NULL) {
        *map->previous = smaller;
        map->rehashed = 0;
    } else {
        move_all(map, &smaller, 0);
        free_cells(&smaller);
    }
    return true;
}

bool hashmap_grow(struct hashmap *map, uint32_t count)
{
    uint64_t capacity = map->capacity == 0 ? CAPACITY_MIN : map->capacity;
    while (count > capacity / 4 * 3)
        capacity *= 2;
    return capacity <= UINT32_MAX && map_rebuild(map, (uint32_t)capacity);
}

bool hashmap_put(struct hashmap *map, struct hashmap_key key, uint32_t slot)
{
    uint32_t hash = hashmap_hash(map, key);
    if (map->capacity == 0 && !hashmap_reserve(map, 1))
        return false;
    if (map->previous != NULL)
        rehash_some(map, hash);
    else if (map->capacity >= INCREMENTAL_FROM && map->count >= map->capacity / 16 * 11)
        prepare_next(map);
    struct hashmap_cell *cell = hashmap_cell_of(map, key, hash);
    bool is_new = cell->hash == 0;
    if (is_new && map->count >= map->capacity / 4 * 3) {
        if (!hashmap_reserve(map, map->count + 1))
            return false;
        cell = hashmap_cell_of(map, key, hash);
    }
    map->count += is_new;
    *cell = (struct hashmap_cell){.key = key, .slot = slot, .hash = hash};
    return true;
}

bool hashmap_remove(struct hashmap *map, struct hashmap_key key)
{
    if (map->count == 0)
        return false;
    uint32_t hash = hashmap_hash(map, key);
    if (map->previous != NULL)
        rehash_some(map, hash);
    struct hashmap_cell *gap = hashmap_cell_of(map, key, hash);
    if (gap->hash == 0)
        return false;
    uint32_t mask = map->capacity - 1;
    uint32_t hole = (uint32_t)(gap - map->cells);
    for (uint32_t at = (hole + 1) & mask; map->cells[at].hash != 0; at = (at + 1) & mask) {
        /* A cell may move back into the hole unless its home is after the hole. */
        uint32_t from_home = (at - map->cells[at].hash) & mask;
        if (from_home >= ((at - hole) & mask)) {
            map->cells[hole] = map->cells[at];
            hole = at;
        }
    }
    map->cells[hole] = (struct hashmap_cell){0};
    map->count--;
    return true;
}

struct hashmap_key hashmap_digest(uint64_t salt, struct span bytes)
{
    struct sip sip = sip_start(salt);
    struct reader reader;
    reader_init(&reader, bytes);
    while (reader.left >= sizeof(uint64_t))
        sip_word(&sip, reader_u64(&reader));
    uint64_t last = (uint64_t)bytes.bytes << 56;
    for (unsigned bits = 0; reader.left > 0; bits += 8)
        last |= (uint64_t)reader_u8(&reader) << bits;
    sip_word(&sip, last);
    struct hashmap_key key;
    key.high = sip_end(&sip, 0xee);
    sip.v1 ^= 0xdd;
    key.low = sip_end(&sip, 0);
    return key;
}
