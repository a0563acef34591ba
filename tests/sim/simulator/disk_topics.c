#include "tests/sim/simulator/disk_topics.h"

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/durability.h"
#include "tests/sim/simulator/loop.h"
#include "tests/sim/simulator/world.h"

static const uint64_t MS = 1000000;

enum {
    ROUND_MS = 1000,
    SYNC_MOST_MS = 300,
    FAST_SYNC_MOST_MS = 4, /* of a batch that the core waits for */
    REWRITE_ONE_IN = 6,    /* rounds */
};

struct block {
    uint8_t *bytes;
    size_t count;
    bool is_synced;
    bool is_syncing;   /* it was written before an awaited fsync began */
    bool has_sessions; /* it belongs to the sessions file */
};

struct peers_text {
    size_t bytes;
    char text[MESH_PEERS_BYTES_MAX];
};

/* As in daemon/storage/state_file.c. */
struct state_file {
    struct peers_text saved, restored; /* the core keeps pointers into the second */
    bool is_unclean;
};

struct disk {
    struct state_file state;
    uint64_t saved_ns; /* when a round last succeeded */
    struct block *blocks;
    uint32_t count, capacity;
    bool is_full, is_slow;
    bool is_busy[MESH_FILES]; /* with a batch that the core waits for */
    bool is_outdated;         /* the node has discarded entries, so the file must be rewritten */
};

struct disk_topics {
    uint32_t count;
    uint8_t room[MESH_PERSIST_BYTES_MAX];
    struct disk all[];
};

struct disk_topics *disk_topics_new(uint32_t nodes)
{
    struct disk_topics *disks = calloc(1, sizeof *disks + nodes * sizeof disks->all[0]);
    require(disks != NULL);
    disks->count = nodes;
    return disks;
}

static void disk_clear(struct disk *disk)
{
    for (uint32_t i = 0; i < disk->count; i++)
        free(disk->blocks[i].bytes);
    disk->count = 0;
}

void disk_topics_destroy(struct disk_topics **disks)
{
    for (uint32_t i = 0; *disks != NULL && i < (*disks)->count; i++) {
        disk_clear(&(*disks)->all[i]);
        free((*disks)->all[i].blocks);
    }
    free(*disks);
    *disks = NULL;
}

static void append(struct disk *disk, const uint8_t *bytes, size_t count, bool has_sessions)
{
    if (disk->count == disk->capacity) {
        disk->capacity = disk->capacity == 0 ? 16 : 2 * disk->capacity;
        disk->blocks = realloc(disk->blocks, disk->capacity * sizeof *disk->blocks);
        require(disk->blocks != NULL);
    }
    struct block *block = &disk->blocks[disk->count++];
    *block = (struct block){.bytes = malloc(count), .count = count, .has_sessions = has_sessions};
    require(block->bytes != NULL);
    memcpy(block->bytes, bytes, count);
}

static void plan(struct world *world, uint32_t node, uint64_t wait_ms, uint64_t synced)
{
    event_queue_plan(&world->events,
                     (struct event_queue_event){.at_ns = world->now_ns + wait_ms * MS,
                                                .kind = EVENT_SAVE,
                                                .node = node,
                                                .life = world->nodes[node].life,
                                                .number = synced});
}

static void restore_state(struct world *world, uint32_t node)
{
    struct disk *disk = &world->disk_topics->all[node];
    struct state_file *state = &disk->state;
    world->nodes[node].config.has_crashed = state->is_unclean;
    state->is_unclean = true;
    state->restored = state->saved;
    disk->saved_ns = world->now_ns;
    mesh_restore_peers(core_mesh(world->nodes[node].core),
                       span_of(state->restored.text, state->restored.bytes));
}

static void save_state(struct disk *disk, const struct mesh *mesh)
{
    if (!disk->is_full)
        disk->state.saved.bytes = mesh_persist_peers(mesh, disk->state.saved.text);
}

/* Does what the daemon does once a second besides writing topics. The node may end in it. */
static void report_storage(struct world *world, uint32_t node)
{
    struct disk *disk = &world->disk_topics->all[node];
    const struct mesh *mesh = core_mesh(world->nodes[node].core);
    uint64_t reported_s = mesh_counter(mesh, COUNTER_topics_file_unsaved_seconds);
    save_state(disk, mesh);
    if (!disk->is_full)
        disk->saved_ns = world->now_ns;
    uint64_t unsaved_s = (world->now_ns - disk->saved_ns + ROUND_MS * MS - 1) / (ROUND_MS * MS);
    if (unsaved_s != reported_s)
        loop_tell(world, node,
                  &(struct mesh_input){.type = MESH_COUNTED,
                                       .counter = COUNTER_topics_file_unsaved_seconds,
                                       .amount = unsaved_s - reported_s});
}

void disk_topics_read(struct world *world, uint32_t node, const struct mesh_input *clocks)
{
    struct disk *disk = &world->disk_topics->all[node];
    struct mesh *mesh = core_mesh(world->nodes[node].core);
    disk->is_slow = disk->is_busy[MESH_FILE_TOPICS] = disk->is_busy[MESH_FILE_SESSIONS] = false;
    for (uint32_t i = 0; i < disk->count; i++) {
        const struct block *block = &disk->blocks[i];
        struct span bytes = span_of(block->bytes, block->count);
        if (!(block->has_sessions ? mesh_restore_sessions : mesh_restore)(mesh, clocks, bytes))
            world_fail(world, "disk", "%s can't read what it has written", world->nodes[node].name);
    }
    if (world->subject == SUBJECT_DEFAULTS)
        restore_state(world, node);
    plan(world, node, 1 + random_below(&world->random[STREAM_DISKS], ROUND_MS), 0);
}

/* Everything goes into a new file, which replaces the old one when the disk has it. */
static void rewrite(struct disk_topics *disks, struct disk *disk, struct mesh *mesh)
{
    uint32_t place = 0;
    size_t bytes;
    disk_clear(disk);
    disk->is_outdated = false;
    while ((bytes = mesh_persist_all(mesh, disks->room, &place)) > 0)
        append(disk, disks->room, bytes, false);
    place = 0;
    while ((bytes = mesh_persist_all_sessions(mesh, disks->room, &place)) > 0)
        append(disk, disks->room, bytes, true);
    for (uint32_t i = 0; i < disk->count; i++)
        disk->blocks[i].is_synced = true;
}

void disk_topics_flush(struct world *world, uint32_t node)
{
    struct disk_topics *disks = world->disk_topics;
    struct disk *disk = &disks->all[node];
    struct mesh *mesh = core_mesh(world->nodes[node].core);
    size_t bytes;
    while (!disk->is_full && (bytes = mesh_persist_changes(mesh, disks->room)) > 0)
        append(disk, disks->room, bytes, false);
    while (!disk->is_full && (bytes = mesh_persist_session_changes(mesh, disks->room)) > 0)
        append(disk, disks->room, bytes, true);
}

void disk_topics_close(struct world *world, uint32_t node)
{
    struct disk *disk = &world->disk_topics->all[node];
    const struct world_node *n = &world->nodes[node];
    if (disk->is_full)
        return;
    disk_topics_flush(world, node);
    if (disk->is_outdated)
        rewrite(world->disk_topics, disk, core_mesh(n->core));
    for (uint32_t i = 0; i < disk->count; i++)
        disk->blocks[i].is_synced = true;
    save_state(disk, core_mesh(n->core));
    disk->state.is_unclean = n->config.has_crashed && !n->is_ready;
}

/* Plans the fsync of an awaited batch, or its next block if `sealed` is 0. */
static void plan_batch(struct world *world, uint32_t node, enum mesh_file file, uint64_t wait_ns,
                       uint64_t sealed)
{
    world->disk_topics->all[node].is_busy[file] = true;
    event_queue_plan(&world->events, (struct event_queue_event){.at_ns = world->now_ns + wait_ns,
                                                                .kind = EVENT_SAVE,
                                                                .node = node,
                                                                .life = world->nodes[node].life,
                                                                .link = 1 + file,
                                                                .number = sealed});
}

void disk_topics_after_pull(struct world *world, uint32_t node)
{
    for (enum mesh_file file = 0; file < MESH_FILES; file++)
        if (!world->disk_topics->all[node].is_busy[file] &&
            mesh_persist_is_awaited(core_mesh(world->nodes[node].core), file))
            plan_batch(world, node, file, 0, 0);
}

static void write_batch(struct world *world, uint32_t node, enum mesh_file file)
{
    struct disk_topics *disks = world->disk_topics;
    struct disk *disk = &disks->all[node];
    struct mesh *mesh = core_mesh(world->nodes[node].core);
    bool has_sessions = file == MESH_FILE_SESSIONS, is_dirty = false;
    if (disk->is_full) {
        plan_batch(world, node, file, ROUND_MS * MS, 0);
        return;
    }
    size_t bytes =
        (has_sessions ? mesh_persist_session_changes : mesh_persist_changes)(mesh, disks->room);
    if (bytes > 0)
        append(disk, disks->room, bytes, has_sessions);
    if (bytes >= MESH_PERSIST_PART_BYTES) {
        plan_batch(world, node, file, MS, 0);
        return;
    }
    for (uint32_t i = 0; i < disk->count; i++)
        if (disk->blocks[i].has_sessions == has_sessions && !disk->blocks[i].is_synced)
            disk->blocks[i].is_syncing = is_dirty = true;
    uint64_t most_ns = (disk->is_slow ? SYNC_MOST_MS : FAST_SYNC_MOST_MS) * MS;
    plan_batch(world, node, file,
               is_dirty ? random_below(&world->random[STREAM_DISKS], most_ns) : 0,
               mesh_persist_seal(mesh, file));
}

static void finish_batch(struct world *world, uint32_t node, enum mesh_file file, uint64_t sealed)
{
    struct disk *disk = &world->disk_topics->all[node];
    for (uint32_t i = 0; i < disk->count; i++)
        if (disk->blocks[i].has_sessions == (file == MESH_FILE_SESSIONS))
            disk->blocks[i].is_synced |= disk->blocks[i].is_syncing;
    disk->is_busy[file] = false;
    loop_tell(world, node,
              &(struct mesh_input){.type = MESH_FILE_SYNCED, .amount = file, .number = sealed});
}

void disk_topics_slow_down(struct world *world)
{
    for (uint32_t node = 0; node < world->disk_topics->count; node++)
        world->disk_topics->all[node].is_slow = random_below(&world->random[STREAM_DISKS], 2) == 0;
}

static void advance_round(struct world *world, const struct event_queue_event *event)
{
    struct disk_topics *disks = world->disk_topics;
    struct disk *disk = &disks->all[event->node];
    struct random *random = &world->random[STREAM_DISKS];
    struct mesh *mesh = core_mesh(world->nodes[event->node].core);
    for (uint32_t i = 0; i < event->number && i < disk->count; i++)
        disk->blocks[i].is_synced = true;
    if (event->number != 0)
        return;
    disk_topics_flush(world, event->node);
    if (!disk->is_full)
        durability_note_flush(world, event->node);
    if (!disk->is_full && (random_below(random, REWRITE_ONE_IN) == 0 || disk->is_outdated))
        rewrite(disks, disk, mesh);
    if (disk->count > 0)
        plan(world, event->node, 1 + random_below(random, SYNC_MOST_MS), disk->count);
    plan(world, event->node, ROUND_MS, 0);
    if (world->subject == SUBJECT_DEFAULTS)
        report_storage(world, event->node);
}

void disk_topics_due(struct world *world, const struct event_queue_event *event)
{
    if (event->link == 0)
        advance_round(world, event);
    else if (event->number == 0)
        write_batch(world, event->node, (enum mesh_file)(event->link - 1));
    else
        finish_batch(world, event->node, (enum mesh_file)(event->link - 1), event->number);
}

void disk_topics_cut(struct world *world, uint32_t node)
{
    struct disk *disk = &world->disk_topics->all[node];
    uint32_t kept = 0;
    world_crash(world, node);
    for (uint32_t i = 0; i < disk->count; i++) {
        if (disk->blocks[i].is_synced || random_below(&world->random[STREAM_DISKS], 2) == 0)
            disk->blocks[kept++] = disk->blocks[i];
        else
            free(disk->blocks[i].bytes);
    }
    world_note(world, "%s has lost its power, and %u blocks", world->nodes[node].name,
               disk->count - kept);
    disk->count = kept;
}

void disk_topics_wipe(struct world *world, uint32_t node)
{
    disk_clear(&world->disk_topics->all[node]);
    durability_note_wipe(world, node);
}

void disk_topics_fill(struct world *world, uint32_t node, bool is_full)
{
    world->disk_topics->all[node].is_full = is_full;
}

void disk_topics_on_notice(void *disks, struct world *world, uint32_t node,
                           const struct mesh_notice *notice)
{
    (void)world;
    if (notice->code == NOTICE_TOPICS_OUTDATED)
        ((struct disk_topics *)disks)->all[node].is_outdated = true;
}
