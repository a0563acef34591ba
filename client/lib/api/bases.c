/* bases.c - reassembly of values from pieces and deltas. */
#include "client/lib/api/bases.h"

#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "proto/delta.h"
#include "proto/selector.h"

/* Frees a value, unless watchers still read it. */
static void release_value(struct bases *bases, uint8_t *data)
{
    if (data != NULL && data == bases->delivering)
        bases->dropped = data;
    else
        free(data);
}

/* Frees a value that was dropped during its delivery. */
static void end_delivery(struct bases *bases)
{
    free(bases->dropped);
    bases->delivering = bases->dropped = NULL;
}

void bases_clear(struct bases *bases)
{
    end_delivery(bases);
    for (uint32_t i = 0; i < bases->count; i++)
        free(bases->items[i].data);
    path_map_clear(&bases->paths);
    free(bases->items);
    *bases = (struct bases){.takes_deltas = bases->takes_deltas};
}

static struct base *find_base(const struct bases *bases, struct span path)
{
    uint32_t index = path_map_get(&bases->paths, path);
    return index == 0 ? NULL : &bases->items[index - 1];
}

/* Returns the path's base, creating it if necessary; NULL without memory. */
static struct base *get_base(struct bases *bases, struct span path)
{
    struct base *found = find_base(bases, path);
    if (found != NULL)
        return found;
    if (!ARRAY_RESERVE(bases->items, &bases->capacity, bases->count + 1))
        return NULL;
    const struct path_entry *topic = path_map_put(&bases->paths, path, bases->count + 1);
    if (topic == NULL)
        return NULL;
    bases->items[bases->count] = (struct base){.topic = topic};
    return &bases->items[bases->count++];
}

void bases_drop(struct bases *bases, struct span path)
{
    struct base *base = find_base(bases, path);
    if (base == NULL)
        return;
    release_value(bases, base->data);
    bases->delta_bytes -= base->grows ? 0 : base->bytes;
    path_map_remove(&bases->paths, path);
    *base = bases->items[--bases->count]; /* the last one fills the gap */
    if (base != &bases->items[bases->count])
        (void)path_map_put(&bases->paths, span_of(base->topic->path, base->topic->path_bytes),
                           (uint32_t)(base - bases->items) + 1);
}

void bases_drop_matching(struct bases *bases, struct span selector,
                         bool (*stays)(struct span path, void *user), void *user)
{
    for (uint32_t i = bases->count; i > 0; i--) {
        const struct path_entry *topic = bases->items[i - 1].topic;
        struct span path = span_of(topic->path, topic->path_bytes);
        if (selector_matches(selector, path) && !stays(path, user))
            bases_drop(bases, path);
    }
}

void bases_end_deltas(struct bases *bases)
{
    bases->takes_deltas = false;
    for (uint32_t i = bases->count; i > 0; i--) {
        const struct base *base = &bases->items[i - 1];
        if (!base->grows)
            bases_drop(bases, span_of(base->topic->path, base->topic->path_bytes));
    }
}

/* Resizes a base if the value does not fit or is much smaller. A growing one gets a quarter more,
 * so that each byte is copied about five times on average. */
static bool reserve_bytes(struct base *base, size_t bytes, bool grows)
{
    if (bytes <= base->capacity && base->capacity <= 2 * bytes + 128)
        return true;
    size_t capacity = bytes + (grows ? bytes / 4 : 0) + 64;
    uint8_t *data = realloc(base->data, capacity);
    if (data == NULL)
        return false;
    base->data = data;
    base->capacity = capacity;
    return true;
}

/* Replaces a base's bytes from `from` on. Without memory, drops it and returns false. */
static bool store(struct bases *bases, struct base *base, const struct topic_update *fields,
                  struct span bytes)
{
    bool grows = fields->grows || fields->from > 0;
    if (!reserve_bytes(base, fields->from + bytes.bytes, grows)) {
        bases_drop(bases, fields->path);
        return false;
    }
    if (bytes.bytes > 0)
        memcpy(base->data + fields->from, bytes.data, bytes.bytes);
    bases->delta_bytes -= base->grows ? 0 : base->bytes;
    base->bytes = fields->from + bytes.bytes;
    base->version = (struct topic_version){fields->term, fields->instance, fields->n};
    base->grows = grows;
    bases->delta_bytes += grows ? 0 : base->bytes;
    return true;
}

/* Keeps a copy of a whole value if a piece or a delta may follow. Above the limit only existing
 * bases are kept, which bounds the memory until the node has turned deltas off. */
static void keep_value(struct bases *bases, const struct topic_update *fields, struct span value)
{
    struct base *base = find_base(bases, fields->path);
    bool is_base = bases->takes_deltas && fields->number == 0 &&
                   value.bytes >= DELTA_VALUE_BYTES_MIN &&
                   (base != NULL || bases->delta_bytes <= BASES_BYTES_MAX);
    if (fields->grows || is_base) {
        base = base == NULL ? get_base(bases, fields->path) : base;
        if (base != NULL)
            (void)store(bases, base, fields, value);
    } else if (base != NULL) {
        bases_drop(bases, fields->path);
    }
}

/* Builds the value in the scratch space, so that the program never sees the next base. */
static bool apply_delta(const struct base *base, struct bases_scratch *scratch,
                        const struct topic_update *fields, struct span *value)
{
    const struct topic_version wanted = {fields->base_term, fields->base_instance, fields->base_n};
    size_t bytes = delta_value_bytes(*value);
    if (base == NULL || topic_version_compare(&wanted, &base->version) != 0 || bytes == 0 ||
        fields->from > 0)
        return false;
    if (bytes > scratch->capacity) {
        free(scratch->data);
        scratch->data = malloc(bytes + bytes / 4);
        scratch->capacity = scratch->data == NULL ? 0 : bytes + bytes / 4;
    }
    struct writer writer;
    writer_init(&writer, scratch->data, bytes);
    if (scratch->data == NULL || !delta_apply(span_of(base->data, base->bytes), *value, &writer))
        return false;
    *value = span_of(scratch->data, bytes);
    return true;
}

enum bases_verdict bases_apply(struct bases *bases, struct bases_scratch *scratch,
                               const struct topic_update *fields, struct span *value)
{
    const struct topic_version version = {fields->term, fields->instance, fields->n};
    bool is_delta = fields->base_term != 0;
    end_delivery(bases);
    if (!is_delta && fields->from == 0) {
        keep_value(bases, fields, *value);
        return BASES_WHOLE;
    }
    struct base *base = find_base(bases, fields->path);
    if (base != NULL && topic_version_compare(&version, &base->version) <= 0)
        return BASES_STALE;
    if (is_delta) {
        if (!apply_delta(base, scratch, fields, value)) {
            bases_drop(bases, fields->path);
            return BASES_MISMATCH;
        }
        keep_value(bases, fields, *value);
        return BASES_WHOLE;
    }
    if (base == NULL || fields->from > base->bytes || !store(bases, base, fields, *value))
        return BASES_STALE;
    *value = span_of(base->data, base->bytes);
    bases->delivering = base->data; /* a copy for each piece would take quadratic time */
    return BASES_WHOLE;
}
