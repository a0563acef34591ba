#include "mesh/node/features.h"

/* Returns the N of a version 0.N.x, or FEATURES_RELEASE if it is later or unreadable. */
static uint32_t parse_release(struct span version)
{
    const uint8_t *text = version.data;
    uint32_t minor = 0;
    size_t at = 2;
    if (version.bytes < at || text[0] != '0' || text[1] != '.')
        return FEATURES_RELEASE;
    for (; at < version.bytes && text[at] >= '0' && text[at] <= '9' && minor < FEATURES_RELEASE;
         at++)
        minor = minor * 10 + (uint32_t)(text[at] - '0');
    bool is_readable = at > 2 && at < version.bytes && text[at] == '.';
    return is_readable && minor < FEATURES_RELEASE ? minor : FEATURES_RELEASE;
}

void features_init(struct features *features, struct memory *memory, uint64_t salt)
{
    *features = (struct features){};
    hashmap_init_trusted(&features->previous, memory, MEMORY_TABLES, salt);
}

void features_clear(struct features *features)
{
    hashmap_clear(&features->previous);
}

void features_member_joined(struct features *features, uint64_t instance, struct span version)
{
    features_member_gone(features, instance);
    if (parse_release(version) < FEATURES_RELEASE &&
        !hashmap_put(&features->previous, (struct hashmap_key){.low = instance}, 0))
        features->has_lost_count = true;
}

void features_member_gone(struct features *features, uint64_t instance)
{
    const struct hashmap_key key = {.low = instance};
    if (hashmap_get(&features->previous, key) != HASHMAP_NONE)
        hashmap_remove(&features->previous, key);
}

bool features_is_too_old(struct span version)
{
    return parse_release(version) < FEATURES_OLDEST_RELEASE;
}
