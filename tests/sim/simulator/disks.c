#include "tests/sim/simulator/disks.h"

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/simulator/world.h"

static const uint64_t MS = 1000000;

enum { WRITE_MS = 40, SHARED_IN = 4 };

struct block {
    uint8_t *bytes;
    size_t count;
    uint64_t number; /* of its MESH_SHARED */
};

struct disk {
    struct block kept;
    struct block writing; /* the newest order */
    struct shared_acl *rights;
    uint64_t judged; /* an order that was judged and not told; 0: none */
};

struct disks {
    struct memory memory;
    uint32_t count;
    struct disk all[];
};

/* What the files of each node say: everybody may do everything. A role has a part of it, too. */
static const struct mesh_permission permissions[] = {
    {"*", "*"}, {"r0", "view_session"}, {"r0", "read:a"}};

static const struct shared_local local = {
    .permissions = permissions,
    .permissions_count = sizeof permissions / sizeof permissions[0],
};

struct disks *disks_new(uint32_t nodes)
{
    struct disks *disks = calloc(1, sizeof *disks + nodes * sizeof disks->all[0]);
    require(disks != NULL);
    disks->memory.limit[MEMORY_TABLES] = disks->memory.limit[MEMORY_QUEUES] = UINT64_MAX;
    disks->count = nodes;
    return disks;
}

void disks_destroy(struct disks **disks)
{
    for (uint32_t i = 0; *disks != NULL && i < (*disks)->count; i++) {
        free((*disks)->all[i].kept.bytes);
        free((*disks)->all[i].writing.bytes);
        shared_acl_destroy(&(*disks)->memory, &(*disks)->all[i].rights);
    }
    free(*disks);
    *disks = NULL;
}

static void block_set(struct block *block, struct span bytes, uint64_t number)
{
    free(block->bytes);
    block->bytes = malloc(bytes.bytes + 1);
    require(block->bytes != NULL);
    if (bytes.bytes > 0)
        memcpy(block->bytes, bytes.data, bytes.bytes);
    block->count = bytes.bytes;
    block->number = number;
}

bool disks_is_shared(const struct world *world, uint32_t node)
{
    return (world->seed + node) % SHARED_IN != 0;
}

/* Derives the rights, and gives them to the node's configuration and to the checkers. */
static void put_in_force(struct world *world, uint32_t node, struct span documents)
{
    struct disk *disk = &world->disks->all[node];
    struct mesh_config *config = &world->nodes[node].config;
    struct memory *memory = &world->disks->memory;
    struct strbuf why;
    struct shared_acl *rights = shared_acl_new(memory, documents, &local, &why);
    require(rights != NULL); /* nothing here exceeds a limit */
    config->permissions = rights->permissions;
    config->permissions_count = rights->permissions_count;
    config->denied = rights->denied;
    config->denied_count = rights->denied_count;
    config->banned = rights->banned;
    config->banned_count = rights->banned_count;
    shared_acl_destroy(memory, &disk->rights);
    disk->rights = rights;
    for (uint32_t i = 0; i < world->watchers_count; i++)
        if (world->watchers[i].on_rights != NULL)
            world->watchers[i].on_rights(world->watchers[i].state, world, node, documents, rights);
}

void disks_read(struct world *world, uint32_t node)
{
    struct disk *disk = &world->disks->all[node];
    struct mesh_config *config = &world->nodes[node].config;
    disk->judged = disk->writing.number = disk->kept.number = 0;
    config->is_shared = disks_is_shared(world, node);
    config->shared_documents = span_of(disk->kept.bytes, disk->kept.count);
    put_in_force(world, node, config->shared_documents);
}

void disks_judge(struct world *world, uint32_t node, const struct mesh_output *output)
{
    struct disk *disk = &world->disks->all[node];
    put_in_force(world, node, output->documents);
    disk->judged = output->number;
    block_set(&disk->writing, output->documents, output->number);
    uint64_t wait_ms = 1 + random_below(&world->random[STREAM_SHARED], WRITE_MS);
    event_queue_plan(&world->events,
                     (struct event_queue_event){.at_ns = world->now_ns + wait_ms * MS,
                                                .kind = EVENT_WRITTEN,
                                                .node = node,
                                                .life = world->nodes[node].life,
                                                .number = output->number});
}

bool disks_next(struct world *world, uint32_t node, struct mesh_input *input)
{
    struct disk *disk = world->disks == NULL ? NULL : &world->disks->all[node];
    if (disk == NULL || disk->judged == 0)
        return false;
    *input = (struct mesh_input){.type = MESH_SHARED_VALIDATED, .number = disk->judged};
    disk->judged = 0;
    return true;
}

void disks_written(struct world *world, const struct event_queue_event *event,
                   struct mesh_input *input)
{
    struct disk *disk = &world->disks->all[event->node];
    /* A newer order is written in its place, and counts for both. */
    block_set(&disk->kept, span_of(disk->writing.bytes, disk->writing.count), disk->writing.number);
    *input = (struct mesh_input){.type = MESH_SHARED_PERSISTED, .number = disk->writing.number};
}

struct span disks_kept(const struct world *world, uint32_t node)
{
    const struct block *kept = &world->disks->all[node].kept;
    return span_of(kept->bytes, kept->count);
}
