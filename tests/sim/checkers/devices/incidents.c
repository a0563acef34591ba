#include "tests/sim/checkers/devices/incidents.h"

/* In a storm, any fault other than the end of a process impairs all nodes until the period ends,
 * because its delays outlast it. Together with a loss, that counts as two failures only if a
 * running node was declared dead, joined meanwhile, or was given up as a replica. */

void incidents_init(struct incidents *incidents, const struct faults *faults)
{
    *incidents = (struct incidents){.faults = faults, .period_ns = 1, .is_exposed = true};
}

void incidents_impair(struct incidents *incidents, const struct world *world, uint32_t nodes)
{
    if (incidents->impaired == 0)
        incidents->onset_ns = world->now_ns;
    incidents->impaired |= nodes;
    incidents->disturbed_ns = UINT64_MAX;
    for (uint32_t node = 0; node < INCIDENTS_NODES_MAX; node++)
        if ((nodes & NODE_BIT(node)) != 0)
            incidents->impaired_ns[node] = UINT64_MAX;
}

static void note_strikes(struct incidents *incidents, const struct world *world)
{
    const uint64_t *struck = faults_struck(incidents->faults);
    uint64_t strikes = 0;
    for (int fault = 0; fault < FAULTS; fault++)
        if (fault != FAULT_CRASH && fault != FAULT_STOP && fault != FAULT_RESTART &&
            fault != FAULT_VANISH && fault != FAULT_WALL && fault != FAULT_REPEAT)
            strikes += struck[fault];
    if (strikes != incidents->strikes)
        incidents_impair(incidents, world, UINT32_MAX);
    incidents->strikes = strikes;
}

static void note_loss(struct incidents *incidents, struct world *world, uint32_t node)
{
    const struct world_node *n = &world->nodes[node];
    bool has_ended = incidents->lives[node] != 0 && incidents->lives[node] != n->life;
    if (has_ended || (n->core != NULL && n->was_told_to_stop)) {
        incidents->lost_ns[node] = incidents->loss_ns = world->now_ns;
        incidents->disturbed_ns = UINT64_MAX;
        incidents->has_loss = true;
    }
    /* A process lingers after it has left the cluster, but its sessions are out of reach. */
    bool has_left = has_ended || (n->core != NULL && n->was_told_to_stop &&
                                  mesh_stage(core_mesh(n->core)) >= MESH_STOPPING);
    if ((has_left && world->copies == 0) ||
        (has_ended && incidents->is_exposed && !incidents->is_scripted))
        incidents->beyond_ns = UINT64_MAX;
    incidents->is_exposed |= has_ended;
    incidents->unrepaired |= has_ended ? NODE_BIT(node) : 0;
    if (has_ended && (uint32_t)__builtin_popcount(incidents->unrepaired) >= world->min_members)
        incidents->majority_lost_ns = UINT64_MAX;
    incidents->lives[node] = n->core != NULL ? n->life : 0;
    if (n->core != NULL && !n->is_ready)
        incidents->joining_ns = world->now_ns;
    if (n->core != NULL && !n->is_ready && (incidents->impaired & ~NODE_BIT(node)) != 0)
        incidents->unsynced |= NODE_BIT(node);
}

static bool is_unknown(const struct world *world, uint32_t by, uint32_t of)
{
    return views_at(world->views, by, of)->instance != world->nodes[of].instance;
}

/* A joining node is briefly unknown to members that it already knows. That is no partition. */
static bool is_apart(const struct incidents *incidents, const struct world *world, uint32_t by,
                     uint32_t of)
{
    if (by == of || !world_is_running(world, by) || !world_is_running(world, of))
        return false;
    if (!is_unknown(world, by, of))
        return views_at(world->views, by, of)->state == VIEW_DEAD;
    return world->nodes[by].is_ready && world->nodes[of].is_ready &&
           !world->nodes[by].was_told_to_stop && !world->nodes[of].was_told_to_stop &&
           (is_unknown(world, of, by) || incidents->impaired != 0);
}

static void note_partitions(struct incidents *incidents, const struct world *world)
{
    for (uint32_t by = 0; by < world->nodes_count; by++) {
        for (uint32_t of = 0; of < world->nodes_count; of++) {
            if (!is_apart(incidents, world, by, of))
                continue;
            incidents->apart_ns[by][of] = incidents->apart_ns[of][by] = UINT64_MAX;
            incidents->partition_ns = incidents->disturbed_ns = UINT64_MAX;
            incidents->split_seen_ns = world->now_ns;
            if (!incidents->is_scripted)
                incidents->tangled_ns = UINT64_MAX;
            if (incidents->unplugged == 0)
                incidents->divided_ns = UINT64_MAX;
        }
    }
}

void incidents_note_bridged(struct incidents *incidents, uint32_t node, uint32_t other)
{
    incidents->bridged = NODE_BIT(node) | NODE_BIT(other);
    incidents->apart_ns[node][other] = incidents->apart_ns[other][node] = UINT64_MAX;
    incidents->partition_ns = incidents->divided_ns = incidents->tangled_ns = UINT64_MAX;
}

/* A node that has just returned may serve the client as one side of a partition. */
void incidents_note_login(struct incidents *incidents, uint32_t node)
{
    if (incidents->unplugged != NODE_BIT(node))
        return;
    incidents->unplugged = 0;
    if (incidents->partition_ns == UINT64_MAX)
        incidents->divided_ns = UINT64_MAX;
}

void incidents_note_silence(struct incidents *incidents, const struct world *world,
                            struct span name)
{
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if (world_is_running(world, node) && span_equal(name, span_text(world->nodes[node].name)))
            incidents->has_silent_replica = true;
}

bool incidents_are_repaired(struct world *world)
{
    uint32_t ready = 0;
    if (!world_agrees(world))
        return false;
    for (uint32_t node = 0; node < world->nodes_count; node++) {
        const struct world_node *n = &world->nodes[node];
        if (n->core != NULL &&
            (!n->is_ready || n->was_told_to_stop || core_counter(n->core, COUNTER_copies_due) > 0 ||
             (world->copies > 0 && core_counter(n->core, COUNTER_sessions_unreplicated) > 0)))
            return false;
        ready += n->core != NULL;
    }
    return ready >= 2;
}

/* Majority writes survive a further loss only once the survivors have installed their view. */
static bool are_views_installed(const struct world *world)
{
    for (uint32_t node = 0; world->min_members > 1 && node < world->nodes_count; node++)
        if (world->nodes[node].core != NULL &&
            core_counter(world->nodes[node].core, COUNTER_view_quorum) == 0)
            return false;
    return true;
}

void incidents_update(struct incidents *incidents, struct world *world)
{
    note_strikes(incidents, world);
    for (uint32_t node = 0; node < world->nodes_count; node++)
        note_loss(incidents, world, node);
    if (!world_agrees(world) || world->spare != UINT32_MAX)
        note_partitions(incidents, world);
    if ((incidents->is_exposed || incidents->unrepaired != 0) && incidents_are_repaired(world)) {
        incidents->is_exposed = false;
        if (are_views_installed(world))
            incidents->unrepaired = 0;
    }
    bool is_weakened = incidents->has_silent_replica || incidents->unsynced != 0;
    if (!incidents->is_scripted &&
        (incidents->partition_ns == UINT64_MAX || (incidents->has_loss && is_weakened)))
        incidents->beyond_ns = UINT64_MAX;
    /* A node that joins in a storm may form a cluster of its own, like one that has lost all. */
    if (incidents->beyond_ns == UINT64_MAX && (!incidents->is_scripted || world->copies == 0) &&
        (incidents->has_loss || incidents->unsynced != 0))
        incidents->damaged_ns = UINT64_MAX;
}

static void close_record(uint64_t *record, uint64_t now_ns)
{
    if (*record == UINT64_MAX)
        *record = now_ns;
}

void incidents_end_period(struct incidents *incidents, struct world *world)
{
    incidents_update(incidents, world);
    uint64_t end_ns = world->now_ns - 1;
    close_record(&incidents->disturbed_ns, end_ns);
    close_record(&incidents->partition_ns, end_ns);
    close_record(&incidents->divided_ns, end_ns);
    close_record(&incidents->tangled_ns, end_ns);
    close_record(&incidents->beyond_ns, end_ns);
    close_record(&incidents->damaged_ns, end_ns);
    close_record(&incidents->majority_lost_ns, end_ns);
    for (uint32_t node = 0; node < INCIDENTS_NODES_MAX; node++) {
        close_record(&incidents->impaired_ns[node], end_ns);
        for (uint32_t other = 0; other < INCIDENTS_NODES_MAX; other++)
            close_record(&incidents->apart_ns[node][other], end_ns);
    }
    incidents->impaired = incidents->unsynced = incidents->unplugged = incidents->bridged = 0;
    incidents->has_loss = incidents->has_silent_replica = false;
    incidents->period_ns = world->now_ns;
}

/* ---- queries ---------------------------------------------------------------------------------*/

uint32_t incidents_nodes_since(const uint64_t records[INCIDENTS_NODES_MAX], uint64_t since_ns)
{
    uint32_t nodes = 0;
    for (uint32_t node = 0; node < INCIDENTS_NODES_MAX; node++)
        if (records[node] != 0 && records[node] >= since_ns)
            nodes |= NODE_BIT(node);
    return nodes;
}

bool incidents_overlap(const struct incidents *incidents)
{
    return incidents->beyond_ns == UINT64_MAX ||
           (!incidents->is_scripted && incidents->has_loss && incidents->impaired != 0);
}

bool incidents_any_impaired(const struct incidents *incidents, uint32_t nodes, uint64_t since_ns)
{
    return (incidents_nodes_since(incidents->impaired_ns, since_ns) & nodes) != 0;
}

bool incidents_any_lost(const struct incidents *incidents, uint32_t nodes, uint64_t since_ns)
{
    return (incidents_nodes_since(incidents->lost_ns, since_ns) & nodes) != 0;
}

bool incidents_any_apart(const struct incidents *incidents, uint32_t nodes, uint32_t other,
                         uint64_t since_ns)
{
    return (incidents_nodes_since(incidents->apart_ns[other], since_ns) & nodes) != 0;
}

uint32_t incidents_skipped_by(const struct incidents *incidents, uint32_t node)
{
    return (incidents->impaired & NODE_BIT(node)) != 0 ? UINT32_MAX : incidents->impaired;
}

uint32_t incidents_unaware_of(const struct incidents *incidents, uint32_t node)
{
    return incidents_nodes_since(incidents->apart_ns[node], UINT64_MAX);
}
