/* pack_members.c - allocates and searches the list of a pack's requests. */
#include "mesh/requests/pack_members.h"

struct pack_members *pack_members_new(struct memory *memory, uint32_t paths_bytes)
{
    struct pack_members *members = memory_new(memory, MEMORY_TABLES, sizeof *members + paths_bytes);
    if (members != nullptr)
        members->paths_bytes = paths_bytes;
    return members;
}

void pack_members_destroy(struct memory *memory, struct pack_members **members)
{
    if (*members != nullptr)
        memory_free(memory, MEMORY_TABLES, *members, sizeof **members + (*members)->paths_bytes);
    *members = nullptr;
}

struct span pack_members_path(const struct pack_members *members, uint32_t index)
{
    uint32_t begin = index == 0 ? 0 : members->path_ends[index - 1];
    return span_of(members->paths + begin, members->path_ends[index] - begin);
}

uint32_t pack_members_find(const struct pack_members *members, uint64_t offset)
{
    const uint8_t *found = offset < PACK_MEMBERS_SPAN
                               ? memchr(members->offsets, (int)offset, members->count)
                               : nullptr;
    return found == nullptr ? PACK_MESSAGES_MAX : (uint32_t)(found - members->offsets);
}
