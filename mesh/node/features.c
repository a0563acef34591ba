#include "mesh/node/features.h"

/* Returns the N of a version 0.N.x, or FEATURES_RELEASE if it is later or unreadable. */
static uint32_t parse_release(const char *version)
{
    uint32_t minor = 0;
    size_t at = 2;
    if (strncmp(version, "0.", 2) != 0)
        return FEATURES_RELEASE;
    for (; version[at] >= '0' && version[at] <= '9' && minor < FEATURES_RELEASE; at++)
        minor = minor * 10 + (uint32_t)(version[at] - '0');
    return at > 2 && version[at] == '.' && minor < FEATURES_RELEASE ? minor : FEATURES_RELEASE;
}

void features_init(struct features *features, struct memory *memory, const char *version,
                   uint64_t salt)
{
    uint32_t release = parse_release(version);
    *features = (struct features){.own_release = release, .oldest_release = release};
    hashmap_init_trusted(&features->older_peers, memory, MEMORY_TABLES, salt);
}

void features_clear(struct features *features)
{
    hashmap_clear(&features->older_peers);
}

static uint32_t find_release(const struct features *features, uint64_t instance)
{
    uint32_t release = hashmap_get(&features->older_peers, (struct hashmap_key){.low = instance});
    return release == HASHMAP_NONE ? FEATURES_RELEASE : release;
}

static void store_release(struct features *features, uint64_t instance, uint32_t release)
{
    const struct hashmap_key key = {.low = instance};
    uint32_t before = find_release(features, instance);
    if (before < FEATURES_RELEASE) {
        features->older_counts[before]--;
        hashmap_remove(&features->older_peers, key);
    }
    if (release < FEATURES_RELEASE && hashmap_put(&features->older_peers, key, release))
        features->older_counts[release]++;
    else if (release < features->own_release)
        features->own_release = release; /* without memory, it is safe to treat all as that old */
    uint32_t oldest = 0;
    while (oldest < features->own_release && features->older_counts[oldest] == 0)
        oldest++;
    features->oldest_release = oldest;
}

void features_member_joined(struct features *features, uint64_t instance, const char *version)
{
    store_release(features, instance, parse_release(version));
}

void features_member_gone(struct features *features, uint64_t instance)
{
    store_release(features, instance, FEATURES_RELEASE);
}

bool features_of_version(const char *version, enum feature feature)
{
    return parse_release(version) >= (uint32_t)feature;
}

bool features_of_peer(const struct features *features, uint64_t instance, enum feature feature)
{
    return features_of_self(features, feature) &&
           find_release(features, instance) >= (uint32_t)feature;
}
