/* cluster_disks.c - a file is the list of the blocks that its node has produced. */
#include "tests/unit/mesh/cluster_disks.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "mesh/base/timer_wheel.h"

enum { BLOCKS_MAX = 256 };

static struct file {
    struct {
        uint8_t *data;
        size_t bytes;
    } blocks[BLOCKS_MAX];
    size_t count;
} files[CLUSTER_NODES];

static uint8_t block[MESH_PERSIST_BYTES_MAX];

void cluster_disks_begin(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.persists_topics = true;
}

static void clear_file(struct file *file)
{
    while (file->count > 0)
        free(file->blocks[--file->count].data);
}

void cluster_disks_clear(void)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        clear_file(&files[node]);
}

static void append_block(struct file *file, size_t bytes)
{
    cr_assert_lt(file->count, BLOCKS_MAX);
    uint8_t *copy = malloc(bytes);
    cr_assert_not_null(copy);
    file->blocks[file->count].data = memcpy(copy, block, bytes);
    file->blocks[file->count++].bytes = bytes;
}

bool cluster_disks_save_block(uint32_t node)
{
    size_t bytes = mesh_persist_session_changes(cluster_nodes[node].mesh, block);
    if (bytes > 0)
        append_block(&files[node], bytes);
    return bytes > 0;
}

bool cluster_disks_save(uint32_t node)
{
    size_t before = files[node].count;
    while (cluster_disks_save_block(node))
        continue;
    return files[node].count > before;
}

void cluster_disks_compact(uint32_t node)
{
    uint32_t cursor = 0;
    size_t bytes;
    (void)cluster_disks_save(node);
    clear_file(&files[node]);
    while ((bytes = mesh_persist_all_sessions(cluster_nodes[node].mesh, block, &cursor)) > 0)
        append_block(&files[node], bytes);
}

void cluster_disks_sync(uint32_t node)
{
    struct mesh *mesh = cluster_nodes[node].mesh;
    for (enum mesh_file file = 0; file < MESH_FILES; file++) {
        if (mesh == NULL || cluster_nodes[node].is_stopped || !mesh_persist_is_awaited(mesh, file))
            continue;
        (void)cluster_disks_save(node);
        mesh_receive(mesh,
                     &(struct mesh_input){.type = MESH_FILE_SYNCED,
                                          .now_ns = cluster_now_ns + cluster_nodes[node].ahead_ns,
                                          .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS,
                                          .amount = file,
                                          .number = mesh_persist_seal(mesh, file)});
        cluster_settle();
    }
}

void cluster_disks_restore(uint32_t node, uint32_t seed)
{
    struct cluster_node *self = &cluster_nodes[node];
    const struct file *file = &files[node];
    const struct mesh_input tick = {.type = MESH_TICK,
                                    .now_ns = cluster_now_ns + self->ahead_ns,
                                    .wall_ms = cluster_wall_ms + cluster_now_ns / MS_NS};
    cr_assert_null(self->mesh);
    self->config.random_seed[1]++;
    self->config.seeds = seed != node;
    self->seed = seed;
    self->is_stopped = false;
    self->mesh = mesh_new(&self->config);
    cr_assert_not_null(self->mesh);
    for (size_t i = 0; i < file->count; i++)
        cr_assert(mesh_restore_sessions(self->mesh, &tick,
                                        span_of(file->blocks[i].data, file->blocks[i].bytes)));
    mesh_receive(self->mesh, &tick);
}
