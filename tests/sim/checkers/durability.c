#include "tests/sim/checkers/durability.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/devices/inspect.h"
#include "tests/sim/checkers/lineage.h"

/* After a partition, the two sides need this time to reconnect and exchange their entries. */
#define RECOVERY_NS (UINT64_C(5000) * 1000000)

/* A node keeps messages without a retention rule for 5 s, which it counts in whole seconds. */
#define GRACE_NS (UINT64_C(4000) * 1000000)

enum { SIDE_BITS = 64 }; /* in larger clusters, nodes share a bit */

struct lineage_process {
    struct world *world;
    uint32_t node;
    uint64_t started_ns, ended_ns;  /* the latter is UINT64_MAX while it runs */
    uint64_t flushed_ns, synced_ns; /* its file has what it had received before then */
    uint64_t apart_ns[SIDE_BITS];   /* until when it served without that node; UINT64_MAX: still */
    uint64_t alone_ns;              /* when it last had no serving peer to confirm its writes */
    uint64_t rules_ns;              /* when it first received a retention rule; UINT64_MAX: never */
    uint64_t unruled_ns; /* when it became ready, if no node on its side had a rule; or 0 */
    struct lineage_index copies;
    struct lineage_process *previous; /* on the same node */
};

struct holder {
    struct lineage_process *process; /* the last one */
    uint64_t era;                    /* of the last view that its process has installed; 0: none */
    uint64_t wiped_ns;               /* when it last lost its files */
    uint64_t wrong_wall_ns;          /* when it last read or wrote them with a wrong wall clock */
    bool has_data;                   /* it has installed a view, and has not lost its data since */
};

struct durability {
    struct promises counts;
    struct lineage lineage;
    bool has_rival_views; /* empty nodes have formed a majority, and no view unites all yet */
    uint32_t count;
    struct holder nodes[];
};

bool durability_has_majority(const struct world *world)
{
    return world->min_members > 1;
}

static bool has_synced_files(const struct world *world)
{
    return world->syncs_always && world->disk_topics != NULL;
}

bool durability_has_synced(const struct world *world, uint32_t node, uint64_t since_ns)
{
    return has_synced_files(world) && node != world->spare && world_is_running(world, node) &&
           world->durability->nodes[node].wiped_ns < since_ns;
}

static bool is_serving(const struct world *world, uint32_t node)
{
    return world_is_running(world, node) && world->nodes[node].is_ready;
}

static bool sees_alive(const struct world *world, uint32_t by, uint32_t of)
{
    const struct view *view = views_at(world->views, by, of);
    return by == of || (view->instance == world->nodes[of].instance &&
                        (view->state == VIEW_ALIVE || view->state == VIEW_SUSPECT));
}

/* ---- partitions ------------------------------------------------------------------------------*/

/* A starting node sequences before it is ready, so false deaths count from its start. */
static bool is_left_out(const struct world *world, uint32_t by, uint32_t of)
{
    const struct view *view = views_at(world->views, by, of);
    if (view->instance == world->nodes[of].instance)
        return view->state == VIEW_DEAD && world_is_running(world, of);
    return by != of && is_serving(world, by) && is_serving(world, of);
}

static bool is_apart(const struct world *world, uint32_t by, uint32_t of)
{
    const struct lineage_process *process = world->durability->nodes[by].process;
    return process != NULL && process->apart_ns[of % SIDE_BITS] >= world->now_ns;
}

static bool has_serving_peer(const struct world *world, uint32_t node)
{
    for (uint32_t of = 0; of < world->nodes_count; of++)
        if (of != node && world->nodes[of].is_ready && sees_alive(world, node, of) &&
            !is_apart(world, node, of))
            return true;
    return false;
}

static void update_sides(const struct world *world, uint32_t node)
{
    struct lineage_process *process = world->durability->nodes[node].process;
    uint64_t *apart_ns = process->apart_ns;
    if (!has_serving_peer(world, node))
        process->alone_ns = world->now_ns;
    for (uint32_t bit = 0; bit < SIDE_BITS; bit++)
        if (apart_ns[bit] == UINT64_MAX)
            apart_ns[bit] = world->now_ns + RECOVERY_NS;
    for (uint32_t of = 0; of < world->nodes_count && world_is_running(world, node); of++)
        if (is_left_out(world, node, of))
            apart_ns[of % SIDE_BITS] = UINT64_MAX;
}

/* Rule 3: a node without data must not complete a majority that leaves out a node with data. */
static bool has_started_apart(const struct durability *durability, const struct world *world,
                              uint32_t node, uint64_t members)
{
    uint32_t holders = 0, reached = 0, candidates = 0;
    for (uint32_t of = 0; of < world->nodes_count; of++) {
        bool has_data = durability->nodes[of].has_data;
        holders += has_data;
        reached += has_data && world_is_running(world, of) && sees_alive(world, node, of);
        candidates += has_data || world_is_running(world, of);
    }
    return !durability->nodes[node].has_data && members < candidates && reached < holders &&
           reached < world->min_members;
}

static void note_view(struct durability *durability, const struct world *world, uint32_t node,
                      uint64_t era, uint64_t members)
{
    uint32_t installed = 0, holders = 0;
    durability->has_rival_views |= has_started_apart(durability, world, node, members);
    durability->nodes[node].has_data = true;
    durability->nodes[node].era = era;
    for (uint32_t of = 0; of < world->nodes_count; of++) {
        installed += durability->nodes[of].era == era;
        holders += durability->nodes[of].has_data;
    }
    if (installed == holders && installed == members)
        durability->has_rival_views = false;
}

/* ---- events ----------------------------------------------------------------------------------*/

/* Returns the node's value or tombstone at the path, or NULL. */
static struct lineage_write *find_current(const struct world *world, uint32_t node,
                                          struct span path)
{
    const struct durability *durability = world->durability;
    const struct topic_version version = inspect_version(core_mesh(world->nodes[node].core), path);
    struct lineage_write *value = lineage_find(&durability->lineage, path, &version, false);
    return value != NULL &&
                   lineage_was_held(value, &durability->nodes[node].process->copies, UINT32_MAX)
               ? value
               : lineage_find(&durability->lineage, path, &version, true);
}

static void describe_writer(const struct world *world, uint32_t node, struct lineage_write *write)
{
    const struct durability *durability = world->durability;
    bool may_diverge = !durability_has_majority(world) || durability->has_rival_views;
    update_sides(world, node);
    for (uint32_t of = 0; of < world->nodes_count && may_diverge; of++) {
        if (is_apart(world, node, of) || is_apart(world, of, node))
            write->other_side |= UINT64_C(1) << of % SIDE_BITS;
        if (world_is_cut(world, node, of) || world_is_cut(world, of, node))
            write->cut_off |= UINT64_C(1) << of % SIDE_BITS;
        if (!sees_alive(world, node, of))
            write->unseen |= UINT64_C(1) << of % SIDE_BITS;
    }
}

static bool knows_rule_holder(const struct world *world, uint32_t node)
{
    for (uint32_t of = 0; of < world->nodes_count; of++)
        if (world_is_running(world, of) && sees_alive(world, node, of) &&
            !is_apart(world, of, node) &&
            world->durability->nodes[of].process->rules_ns != UINT64_MAX)
            return true;
    return false;
}

static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    const struct lineage *lineage = &world->durability->lineage;
    if (notice->code == NOTICE_MEMBER || notice->code == NOTICE_READY)
        update_sides(world, node);
    else if (notice->code == NOTICE_VIEW_INSTALLED || notice->code == NOTICE_VIEW_RECOVERED)
        note_view(state, world, node, notice->values[0], notice->values[1]);
    else
        return;
    if (notice->code == NOTICE_READY && !knows_rule_holder(world, node))
        world->durability->nodes[node].process->unruled_ns = world->now_ns;
    /* A notice leaves the core only after the writes that its event has released. */
    for (uint32_t i = lineage->count; i > 0 && lineage->writes[i - 1]->written_ns == world->now_ns;
         i--)
        if (lineage->writes[i - 1]->writer->node == node)
            describe_writer(world, node, lineage->writes[i - 1]);
}

static bool is_removal(const struct topic_entry *entry)
{
    struct topic_parts parts;
    if (entry->type != TOPIC_ENTRY_FLOOR)
        return entry->type == TOPIC_ENTRY_REMOVED;
    return schema_decode(&topic_parts_schema, entry->parts, &parts) == ERROR_OK && parts.is_removed;
}

static void on_merge(void *state, const struct topic_entry *entry)
{
    struct lineage_process *process = state;
    struct world *world = process->world;
    struct lineage *lineage = &world->durability->lineage;
    struct lineage_write fields = {.version = {entry->term, entry->instance, entry->n},
                                   .is_removal = is_removal(entry),
                                   .written_ns = world->now_ns,
                                   .writer = process};
    struct lineage_write *write =
        lineage_find(lineage, entry->path, &fields.version, fields.is_removal);
    if (entry->type == TOPIC_ENTRY_RULE && process->rules_ns == UINT64_MAX)
        process->rules_ns = world->now_ns;
    if (write == NULL) {
        if (fields.is_removal || entry->type == TOPIC_ENTRY_SET || entry->type == TOPIC_ENTRY_PIECE)
            fields.base = find_current(world, process->node, entry->path);
        describe_writer(world, process->node, &fields);
        write = lineage_add(lineage, entry->path, &fields);
    }
    lineage_add_copy(lineage, write, process, &process->copies, world->now_ns);
    if (world->trace != NULL)
        world_note(world, "n%u %s %.*s at %" PRIu64 ".%" PRIu64 ", entry type %u", process->node,
                   write->writer == process ? "writes" : "merges", (int)entry->path.bytes,
                   (const char *)entry->path.data, entry->term, entry->n, entry->type);
}

struct durability *durability_new(struct world *world)
{
    struct durability *durability =
        calloc(1, sizeof *durability + world->nodes_count * sizeof durability->nodes[0]);
    require(durability != NULL);
    durability->count = world->nodes_count;
    lineage_init(&durability->lineage);
    world_watch(world, (struct world_watcher){.state = durability, .on_notice = on_notice});
    return durability;
}

void durability_destroy(struct durability **durability)
{
    struct lineage_process *process, *previous;
    for (uint32_t node = 0; node < (*durability)->count; node++) {
        for (process = (*durability)->nodes[node].process; process != NULL; process = previous) {
            previous = process->previous;
            if (process->ended_ns == UINT64_MAX)
                inspect_merges(core_mesh(process->world->nodes[node].core), NULL, NULL);
            lineage_index_clear(&process->copies);
            free(process);
        }
    }
    lineage_clear(&(*durability)->lineage);
    free(*durability);
    *durability = NULL;
}

static void note_wall_clock(const struct world *world, uint32_t node)
{
    if (world->disk_topics != NULL && world->nodes[node].wall_offset_ms != 0)
        world->durability->nodes[node].wrong_wall_ns = world->now_ns;
}

void durability_note_start(struct world *world, uint32_t node)
{
    if (world->durability == NULL)
        return;
    struct lineage_process *process = malloc(sizeof *process);
    require(process != NULL);
    *process = (struct lineage_process){.world = world,
                                        .node = node,
                                        .started_ns = world->now_ns,
                                        .ended_ns = UINT64_MAX,
                                        .rules_ns = UINT64_MAX,
                                        .previous = world->durability->nodes[node].process};
    world->durability->nodes[node].process = process;
    note_wall_clock(world, node);
    if (!world_has_devices(world)) /* they have checkers of their own */
        inspect_merges(core_mesh(world->nodes[node].core), on_merge, process);
}

void durability_note_end(struct world *world, uint32_t node)
{
    if (world->durability == NULL)
        return;
    struct holder *holder = &world->durability->nodes[node];
    holder->process->ended_ns = world->now_ns;
    holder->era = 0;
    holder->has_data &= has_synced_files(world) && node != world->spare; /* it does not return */
    for (uint32_t by = 0; by < world->nodes_count; by++)
        if (by == node || is_apart(world, by, node))
            update_sides(world, by);
}

void durability_note_flush(struct world *world, uint32_t node)
{
    if (world->durability == NULL)
        return;
    struct lineage_process *process = world->durability->nodes[node].process;
    process->synced_ns = process->flushed_ns;
    process->flushed_ns = world->now_ns;
    note_wall_clock(world, node);
}

void durability_note_wipe(struct world *world, uint32_t node)
{
    if (world->durability == NULL)
        return;
    world->durability->nodes[node].wiped_ns = world->now_ns;
    world->durability->nodes[node].has_data = false;
}

/* ---- verdicts --------------------------------------------------------------------------------*/

/* Returns whether the file of a process that has ended was read by one that runs now. */
static bool has_returned(const struct world *world, const struct lineage_process *process)
{
    return world->disk_topics != NULL && process->node != world->spare &&
           world_is_running(world, process->node) &&
           world->durability->nodes[process->node].wiped_ns <= process->started_ns;
}

/* Returns a waiver if no copy is left within reach, although the write had as many as its
 * acknowledgement required. */
static enum waiver copies_waiver(const struct world *world, const struct lineage_write *write)
{
    uint32_t lost = 0, needed = durability_has_majority(world) ? world->min_members : 2;
    bool is_cut_off = false;
    for (const struct lineage_copy *copy = write->copies; copy != NULL; copy = copy->next) {
        const struct lineage_process *process = copy->process;
        bool is_running = process->ended_ns == UINT64_MAX;
        bool has_file = !is_running && has_returned(world, process);
        if ((is_running && !world->nodes[process->node].is_apart) ||
            (has_file && copy->since_ns < process->synced_ns))
            return WAIVER_NONE;
        is_cut_off |= is_running;
        lost += !has_file || !world->syncs_always; /* a synced file counts toward no loss */
    }
    if (!durability_has_majority(world) && write->writer->alone_ns >= write->written_ns)
        needed = 1;
    if (lost < needed)
        return WAIVER_NONE;
    return is_cut_off ? WAIVER_PARTITION : WAIVER_BEYOND;
}

/* Returns whether the later write's sequencer lacked the earlier one, which another side held. */
static bool was_hidden(const struct lineage_write *earlier, const struct lineage_write *later)
{
    if (lineage_was_held(earlier, &later->writer->copies, later->number))
        return false;
    for (const struct lineage_copy *copy = earlier->copies; copy != NULL; copy = copy->next)
        if (copy->next_number <= later->number &&
            (later->other_side >> copy->process->node % SIDE_BITS & 1) != 0)
            return true;
    return false;
}

/* Returns whether the later write's sequencer has survived all nodes that held the earlier one, at
 * least two, and had to continue without it. Their files, or a process that has restarted out of
 * its sight, then bring the earlier write back too late. Only a majority rules that out. */
static bool has_outlived_holders(const struct lineage_write *earlier,
                                 const struct lineage_write *later)
{
    bool has_second_node = false;
    if (later->writer->started_ns > earlier->written_ns)
        return false; /* a starting node waits for the files of the others */
    for (const struct lineage_copy *copy = earlier->copies; copy != NULL; copy = copy->next) {
        if (copy->next_number > later->number)
            continue;
        if ((later->unseen >> copy->process->node % SIDE_BITS & 1) == 0)
            return false;
        has_second_node |= copy->process->node != earlier->writer->node;
    }
    return has_second_node;
}

static enum waiver partition_waiver(const struct world *world)
{
    return durability_has_majority(world) ? WAIVER_STARTED_APART : WAIVER_PARTITION;
}

/* Returns a waiver if a node's current value descends from a higher version whose sequencer could
 * not know the write. Nearly all nodes have the same value, whose ancestors are searched once. */
static enum waiver conflict_waiver(const struct world *world, struct span path,
                                   const struct lineage_write *write)
{
    const struct lineage_write *searched = NULL;
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        if (!world_is_running(world, node))
            continue;
        const struct lineage_write *current = find_current(world, node, path);
        if (current == searched)
            continue;
        searched = current;
        for (const struct lineage_write *rival = current;
             rival != NULL && topic_version_compare(&rival->version, &write->version) >= 0;
             rival = rival->base) {
            if (rival->number < write->number ? was_hidden(rival, write) : was_hidden(write, rival))
                return partition_waiver(world);
            if (rival->number > write->number && !durability_has_majority(world) &&
                has_outlived_holders(write, rival))
                return WAIVER_BEYOND;
        }
    }
    return WAIVER_NONE;
}

static enum waiver value_waiver(const struct world *world, struct span path,
                                const struct lineage_write *write)
{
    enum waiver waiver = copies_waiver(world, write);
    return waiver == WAIVER_NONE ? conflict_waiver(world, path, write) : waiver;
}

/* A deadline is copied as the time that is left, so the clock of each holder matters. */
static bool has_wrong_clock(const struct world *world, const struct lineage_write *write)
{
    for (const struct lineage_copy *copy = write->copies; copy != NULL; copy = copy->next) {
        uint32_t node = copy->process->node;
        bool is_restored = copy->since_ns == copy->process->started_ns;
        if (world->nodes[node].clock_wrong_until_ns >= copy->since_ns ||
            (is_restored && world->durability->nodes[node].wrong_wall_ns >= write->written_ns))
            return true;
    }
    return false;
}

/* Returns whether a holder has served without the rule for long enough to discard the message. */
static bool was_unruled(const struct lineage_write *write)
{
    for (const struct lineage_copy *copy = write->copies; copy != NULL; copy = copy->next) {
        const struct lineage_process *process = copy->process;
        if (process->unruled_ns != 0 && (copy->since_ns <= process->unruled_ns ||
                                         copy->since_ns + GRACE_NS <= process->rules_ns))
            return true;
    }
    return false;
}

enum waiver durability_waiver(const struct world *world, enum durability_kind kind,
                              struct span path, const struct topic_version *version)
{
    const struct lineage_write *write =
        lineage_find(&world->durability->lineage, path, version, false);
    if (write == NULL)
        return WAIVER_NONE;
    if (kind == DURABILITY_TTL && has_wrong_clock(world, write))
        return WAIVER_CLOCK;
    if (kind == DURABILITY_VALUE || kind == DURABILITY_TTL)
        return value_waiver(world, path, write);
    enum waiver waiver = copies_waiver(world, write);
    return waiver == WAIVER_NONE && kind == DURABILITY_HISTORY && was_unruled(write)
               ? WAIVER_UNRULED
               : waiver;
}

enum waiver durability_restored_waiver(const struct world *world, struct span path,
                                       const struct topic_version *version)
{
    const struct lineage *lineage = &world->durability->lineage;
    const struct lineage_write *write = lineage_find(lineage, path, version, false);
    if (write == nullptr || write->base == nullptr ||
        world_counter(world, COUNTER_writes_restored) == 0)
        return WAIVER_NONE;
    for (uint32_t i = 0; i < lineage->count; i++) {
        const struct lineage_write *rival = lineage->writes[i];
        if (rival->is_removal && rival->path_hash == write->path_hash &&
            topic_version_compare(&rival->version, &write->base->version) > 0 &&
            topic_version_compare(&rival->version, version) < 0 && was_hidden(rival, write))
            return partition_waiver(world);
    }
    return WAIVER_NONE;
}

enum waiver durability_removal_waiver(const struct world *world, struct span path, uint64_t sent_ns,
                                      uint64_t answered_ns)
{
    const struct lineage *lineage = &world->durability->lineage;
    uint64_t path_hash = topic_path_hash(path);
    enum waiver waiver = WAIVER_NONE;
    for (uint32_t i = 0; i < lineage->count && waiver == WAIVER_NONE; i++) {
        const struct lineage_write *write = lineage->writes[i];
        if (write->is_removal && write->path_hash == path_hash && write->written_ns >= sent_ns &&
            write->written_ns <= answered_ns)
            waiver = value_waiver(world, path, write);
    }
    return waiver;
}

bool durability_were_partitioned(const struct world *world, struct span path,
                                 const struct topic_version *unknown,
                                 const struct topic_version *acknowledged)
{
    const struct lineage *lineage = &world->durability->lineage;
    const struct lineage_write *winner = lineage_find(lineage, path, unknown, false);
    const struct lineage_write *loser = lineage_find(lineage, path, acknowledged, false);
    if (durability_has_majority(world) || winner == NULL || loser == NULL)
        return false;
    if (winner->number < loser->number)
        return was_hidden(winner, loser);
    /* A sequencer that executes a write late after a pause must lose to its successor, so here
     * only a cut in the network counts as a partition. */
    return was_hidden(loser, winner) &&
           (winner->cut_off >> loser->writer->node % SIDE_BITS & 1) != 0;
}

bool durability_is_removal(const struct world *world, struct span path,
                           const struct topic_version *version)
{
    return lineage_find(&world->durability->lineage, path, version, true) != NULL;
}

void durability_count(const struct world *world, enum waiver waiver, bool is_kept)
{
    struct promises *counts = &world->durability->counts;
    enum promise promise = durability_has_majority(world) ? PROMISE_MAJORITY
                           : has_synced_files(world)      ? PROMISE_SYNCED
                                                          : PROMISE_WRITE;
    if (waiver == WAIVER_NONE)
        counts->checked[promise]++;
    else if (is_kept)
        counts->kept[promise][waiver]++;
    else
        counts->excused[promise][waiver]++;
}

const struct promises *durability_counts(const struct durability *durability)
{
    return &durability->counts;
}
