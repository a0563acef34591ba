/* path_map.h - hash table from paths to 32-bit values. Valid and empty when zeroed.
 * Memory: the buckets, and for each entry its path and about 40 bytes. */
#ifndef WEFT_CLIENT_LIB_CORE_PATH_MAP_H
#define WEFT_CLIENT_LIB_CORE_PATH_MAP_H

#include "proto/span.h"

struct path_entry {
    struct path_entry *next; /* in its bucket, or in an extracted list */
    uint64_t hash;
    uint32_t value;
    uint32_t path_bytes;
    char path[]; /* with NUL */
};

struct path_map {
    struct path_entry **buckets;
    size_t count, buckets_count; /* a power of two, or 0 */
};

void path_map_clear(struct path_map *map);

/* Inserts or updates an entry and returns it; NULL without memory. */
const struct path_entry *path_map_put(struct path_map *map, struct span path, uint32_t value);
void path_map_remove(struct path_map *map, struct span path);

/* Returns the path's value, or 0 if it is absent. */
uint32_t path_map_get(const struct path_map *map, struct span path);

/* Unlinks the entries for which `is_wanted` returns true. The caller frees each of the list. */
struct path_entry *path_map_extract(struct path_map *map,
                                    bool (*is_wanted)(const struct path_entry *entry, void *user),
                                    void *user);

/* Frees a list of path_map_extract. */
void path_map_free_list(struct path_entry *entry);

/* Returns some entry, or NULL if the map is empty. O(buckets). */
const struct path_entry *path_map_any(const struct path_map *map);

uint64_t path_map_hash(struct span path);

#endif
