/* side_roster.c - the set of names. lost_nodes.c decides when it begins and ends. */
#include "mesh/service_base/side_roster.h"

#include "proto/hash.h"

void side_roster_clear(struct side_roster *roster, struct memory *memory)
{
    memory_free(memory, MEMORY_MEMBERS, roster->names, roster->capacity * sizeof *roster->names);
    roster->names = nullptr;
    roster->count = roster->capacity = 0;
}

void side_roster_add(struct side_roster *roster, struct memory *memory, uint32_t hash)
{
    if (!MEMORY_GROW(memory, MEMORY_MEMBERS, roster->names, roster->count, &roster->capacity, 4))
        require_memory_failed(); /* a partial roster could make the smaller side the larger */
    roster->names[roster->count++] = hash;
}

uint32_t side_roster_hash(struct span name)
{
    uint64_t hash = hash_fnv1a(HASH_FNV1A_SEED, name);
    return (uint32_t)(hash ^ hash >> 32);
}

bool side_roster_has(const struct side_roster *roster, struct span name)
{
    uint32_t hash = side_roster_hash(name);
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->names[i] == hash)
            return true;
    }
    return false;
}
