/* path_map.c - hash table with chaining, keyed by path. */
#include "client/lib/core/path_map.h"

#include <stdlib.h>
#include <string.h>

#include "proto/hash.h"

uint64_t path_map_hash(struct span path)
{
    uint64_t hash = hash_fnv1a(HASH_FNV1A_SEED, path);
    return hash ^ hash >> 32;
}

enum { BUCKETS_FIRST = 64 };

void path_map_clear(struct path_map *map)
{
    for (size_t i = 0; i < map->buckets_count; i++) {
        while (map->buckets[i] != NULL) {
            struct path_entry *entry = map->buckets[i];
            map->buckets[i] = entry->next;
            free(entry);
        }
    }
    free(map->buckets);
    *map = (struct path_map){0};
}

/* Doubles the buckets at a load factor of 1. Returns false if there are none. */
static bool reserve_bucket(struct path_map *map)
{
    if (map->count < map->buckets_count)
        return true;
    size_t count = map->buckets_count == 0 ? BUCKETS_FIRST : 2 * map->buckets_count;
    struct path_entry **buckets = calloc(count, sizeof(struct path_entry *));
    if (buckets == NULL)
        return map->buckets_count > 0;
    for (size_t i = 0; i < map->buckets_count; i++) {
        while (map->buckets[i] != NULL) {
            struct path_entry *entry = map->buckets[i];
            struct path_entry **bucket = &buckets[entry->hash & (count - 1)];
            map->buckets[i] = entry->next;
            entry->next = *bucket;
            *bucket = entry;
        }
    }
    free(map->buckets);
    map->buckets = buckets;
    map->buckets_count = count;
    return true;
}

/* Returns the link that points to the path's entry, or to NULL. Buckets must exist. */
static struct path_entry **find_link(const struct path_map *map, struct span path, uint64_t hash)
{
    struct path_entry **link = &map->buckets[hash & (map->buckets_count - 1)];
    while (*link != NULL && ((*link)->hash != hash ||
                             !span_equal(span_of((*link)->path, (*link)->path_bytes), path)))
        link = &(*link)->next;
    return link;
}

const struct path_entry *path_map_put(struct path_map *map, struct span path, uint32_t value)
{
    uint64_t hash = path_map_hash(path);
    if (!reserve_bucket(map))
        return NULL;
    struct path_entry **link = find_link(map, path, hash);
    if (*link == NULL) {
        struct path_entry *entry = malloc(sizeof *entry + path.bytes + 1);
        if (entry == NULL)
            return NULL;
        *entry = (struct path_entry){.hash = hash, .path_bytes = (uint32_t)path.bytes};
        memcpy(entry->path, path.data, path.bytes);
        entry->path[path.bytes] = '\0';
        *link = entry;
        map->count++;
    }
    (*link)->value = value;
    return *link;
}

uint32_t path_map_get(const struct path_map *map, struct span path)
{
    const struct path_entry *entry =
        map->count == 0 ? NULL : *find_link(map, path, path_map_hash(path));
    return entry == NULL ? 0 : entry->value;
}

void path_map_remove(struct path_map *map, struct span path)
{
    if (map->count == 0)
        return;
    struct path_entry **link = find_link(map, path, path_map_hash(path));
    struct path_entry *entry = *link;
    if (entry == NULL)
        return;
    *link = entry->next;
    free(entry);
    map->count--;
}

struct path_entry *path_map_extract(struct path_map *map,
                                    bool (*is_wanted)(const struct path_entry *entry, void *user),
                                    void *user)
{
    struct path_entry *taken = NULL;
    for (size_t i = 0; i < map->buckets_count; i++) {
        struct path_entry **link = &map->buckets[i];
        while (*link != NULL) {
            struct path_entry *entry = *link;
            if (!is_wanted(entry, user)) {
                link = &entry->next;
                continue;
            }
            *link = entry->next;
            entry->next = taken;
            taken = entry;
            map->count--;
        }
    }
    return taken;
}

void path_map_free_list(struct path_entry *entry)
{
    while (entry != NULL) {
        struct path_entry *next = entry->next;
        free(entry);
        entry = next;
    }
}

const struct path_entry *path_map_any(const struct path_map *map)
{
    for (size_t i = 0; i < map->buckets_count; i++)
        if (map->buckets[i] != NULL)
            return map->buckets[i];
    return NULL;
}
