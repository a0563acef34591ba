/* field_cache.h - caches the fields of the previous message, both encoded and decoded.
 *
 * Consecutive requests differ in correlation and body, but rarely in path, type or timeout. Use one
 * cache per direction.
 * Memory: the cache is the caller's and is empty when zeroed. Results are valid until its next
 * use. */
#ifndef WEFT_PROTO_FIELD_CACHE_H
#define WEFT_PROTO_FIELD_CACHE_H

#include "proto/schema.h"

enum {
    FIELD_CACHE_BYTES_MAX = 256, /* longer fields are not cached; typical paths have about 50 */
    FIELD_CACHE_STRUCT_BYTES_MAX = 240, /* each user of a schema asserts that its struct fits */
};

struct field_cache {
    const struct schema *schema; /* of the cached fields; NULL: none */
    uint64_t number;             /* counts decodes that missed the cache, from 1 */
    struct span fields;          /* into `bytes` */
    uint8_t bytes[FIELD_CACHE_BYTES_MAX];
    uint64_t decoded[FIELD_CACHE_STRUCT_BYTES_MAX / sizeof(uint64_t)]; /* the struct */
};

/* The slow paths of the inline functions below, for a cache miss. */
const void *field_cache_decode_slow(struct field_cache *cache, const struct schema *schema,
                                    struct span fields);
bool field_cache_encode_slow(struct field_cache *cache, const struct schema *schema,
                             const void *message);

/* Returns the struct of these fields, filled in as by schema_decode. NULL if the fields are
 * malformed or the struct does not fit. */
static inline const void *field_cache_decode(struct field_cache *cache, const struct schema *schema,
                                             struct span fields)
{
    if (cache->schema == schema && span_equal(cache->fields, fields))
        return cache->decoded;
    return field_cache_decode_slow(cache, schema, fields);
}

/* The schema of fields that are already encoded. Its struct is the struct span that holds them. */
extern const struct schema encoded_schema;

/* Replaces a struct and its schema by the cached encoding, which is equivalent but cheaper to
 * measure and write. Fields that are too long to cache are left alone.
 * is_last asserts that the struct equals field_cache_last. The caller knows this without a
 * comparison, which would stall on loading the struct that was just stored. */
static inline void field_cache_encode(struct field_cache *cache, const struct schema **schema,
                                      const void **message, bool is_last)
{
    if (!is_last && !field_cache_encode_slow(cache, *schema, *message))
        return;
    *schema = &encoded_schema;
    *message = &cache->fields;
}

/* Returns the cached struct if it has this schema, else NULL. */
static inline const void *field_cache_last(const struct field_cache *cache,
                                           const struct schema *schema)
{
    return cache->schema == schema ? cache->decoded : NULL;
}

#endif
