/* pack_members.h - the numbers and paths of the requests that share an entry of inflight.h, if they
 * do not follow from those of its first request.
 * Memory: one allocation of MEMORY_TABLES for a whole pack, which its entry owns. */
#ifndef WEFT_MESH_REQUESTS_PACK_MEMBERS_H
#define WEFT_MESH_REQUESTS_PACK_MEMBERS_H

#include "mesh/base/memory.h"
#include "proto/pack.h"

/* The caller's numbers of a pack are less than this above the first. */
enum { PACK_MEMBERS_SPAN = 256 };

struct pack_members {
    uint32_t paths_bytes; /* 0: all have the entry's path */
    uint8_t count;
    uint8_t offsets[PACK_MESSAGES_MAX];    /* of the caller's numbers, ascending from 0 */
    uint32_t path_ends[PACK_MESSAGES_MAX]; /* in `paths` */
    uint8_t paths[];
};

/* Returns an empty list with space for paths of that total length, or nullptr without memory. */
struct pack_members *pack_members_new(struct memory *memory, uint32_t paths_bytes);
void pack_members_destroy(struct memory *memory, struct pack_members **members);

/* Appends a request. Its path is ignored if the list has no space for paths. */
static inline void pack_members_add(struct pack_members *members, uint64_t offset, struct span path)
{
    uint32_t index = members->count++;
    members->offsets[index] = (uint8_t)offset;
    if (members->paths_bytes == 0)
        return;
    uint32_t begin = index == 0 ? 0 : members->path_ends[index - 1];
    memcpy(members->paths + begin, path.data, path.bytes);
    members->path_ends[index] = begin + (uint32_t)path.bytes;
}

/* These two take nullptr for a pack without a list. */
static inline bool pack_members_have_paths(const struct pack_members *members)
{
    return members != nullptr && members->paths_bytes > 0;
}

static inline bool pack_members_have_gaps(const struct pack_members *members)
{
    return members != nullptr && members->offsets[members->count - 1] >= members->count;
}

struct span pack_members_path(const struct pack_members *members, uint32_t index);

/* Returns the index of the request with that offset, or PACK_MESSAGES_MAX if there is none. */
uint32_t pack_members_find(const struct pack_members *members, uint64_t offset);

#endif
