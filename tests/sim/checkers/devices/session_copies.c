#include "tests/sim/checkers/devices/session_copies.h"

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/devices/inspect.h"

enum {
    NODES_MAX = INCIDENTS_NODES_MAX,
    RECONNECT_MS = 3000, /* a link needs up to two more SYNs after its fault has ended */
    RELEASE_MS = 500, /* a lost node's last frames may still release the copy that it took over */
};

struct last_session {
    uint8_t key[DURABLE_KEY_BYTES];
    struct session_id id;
    uint64_t held_ns[NODES_MAX];     /* UINT64_MAX: the last sample showed a copy there */
    uint64_t assigned_ns[NODES_MAX]; /* its host assumed a copy on that absent node */
    uint64_t lost_ns;                /* when a copy last ended with its process */
    uint32_t lingering;              /* the nodes whose process had a copy, and is leaving */
    bool is_destroyed;
    enum waiver forfeited; /* why an unanswered login could open another session */
    uint32_t traced;       /* the nodes that the trace has last shown */
};

struct session_copies {
    struct last_session sessions[DEVICES_MAX];
    uint64_t unreachable_ns[NODES_MAX][NODES_MAX];
    uint64_t unready_ns[NODES_MAX];
    uint32_t ended_lives[NODES_MAX]; /* of processes that are ending, or linger after leaving */
};

static bool is_stalled(const struct world *world, uint32_t node)
{
    return world_is_paused(world, node) || clients_is_unplugged(world, node) ||
           world->nodes[node].slow_until_ns >= world->now_ns;
}

static bool is_obstructed(const struct world *world, uint32_t from, uint32_t to)
{
    const struct view *view = views_at(world->views, from, to);
    if (from == to)
        return is_stalled(world, from);
    /* A node that is still joining does not know all members yet, and is unknown to them. */
    bool is_excluded = view->instance == world->nodes[to].instance
                           ? view->state == VIEW_DEAD
                           : world->nodes[from].is_ready && world->nodes[to].is_ready;
    return is_excluded || is_stalled(world, from) || world_is_cut(world, from, to) ||
           world_is_held(world, from, to) || world->nodes[from].uplink_bytes_per_s != 0 ||
           world->network.stall_permille != 0 ||
           world->network.jitter_ns > network_calm().jitter_ns;
}

static void sample_links(struct fleet *fleet, uint32_t from)
{
    const struct world *world = fleet->world;
    struct session_copies *copies = fleet->session_copies;
    if (!world->nodes[from].is_ready || mesh_lacks_members(core_mesh(world->nodes[from].core)))
        copies->unready_ns[from] = UINT64_MAX;
    else if (copies->unready_ns[from] == UINT64_MAX)
        copies->unready_ns[from] = world->now_ns;
    for (uint32_t to = 0; to < world->nodes_count; to++)
        if (world_is_running(world, to) && is_obstructed(world, from, to))
            copies->unreachable_ns[from][to] = copies->unreachable_ns[to][from] =
                world->now_ns + RECONNECT_MS * MS_NS;
}

static void identify_session(struct fleet *fleet, const struct device *device)
{
    const struct world_node *n = &fleet->world->nodes[device->node];
    struct last_session *last = &fleet->session_copies->sessions[device->index];
    struct inspect_session session;
    if (n->life != device->life || n->was_told_to_stop)
        last->lost_ns = fleet->world->now_ns;
    if (n->core == NULL || n->life != device->life)
        return;
    for (uint32_t cursor = 0; inspect_next_session(core_mesh(n->core), &cursor, &session);) {
        if (!session.is_hosted || !span_equal(session.key, span_of(last->key, sizeof last->key)))
            continue;
        if (!session_id_equal(last->id, session.id))
            memset(last->held_ns, 0, sizeof last->held_ns);
        last->id = session.id;
        last->is_destroyed = false;
        last->forfeited = WAIVER_NONE;
    }
}

static void sample_sessions(struct fleet *fleet, uint32_t node)
{
    const struct world *world = fleet->world;
    const struct mesh *mesh = core_mesh(world->nodes[node].core);
    struct inspect_session session;
    for (uint32_t cursor = 0; inspect_next_session(mesh, &cursor, &session);) {
        uint64_t absent = inspect_absent_copy(&session);
        for (uint32_t i = 0; i < fleet->count; i++) {
            struct last_session *last = &fleet->session_copies->sessions[i];
            if (!session_id_equal(session.id, last->id) || session.is_released ||
                inspect_is_substitute(mesh, &session))
                continue;
            last->held_ns[node] = UINT64_MAX;
            last->is_destroyed &= !session.is_hosted; /* a file has brought it back */
            for (uint32_t other = 0; other < world->nodes_count && absent != 0; other++)
                if (world->nodes[other].instance == absent)
                    last->assigned_ns[other] = world->now_ns;
        }
    }
}

static void drop_copies(struct fleet *fleet, uint32_t node)
{
    fleet->session_copies->unready_ns[node] = UINT64_MAX;
    fleet->session_copies->ended_lives[node] = fleet->world->nodes[node].life;
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct last_session *last = &fleet->session_copies->sessions[i];
        if (last->held_ns[node] >= fleet->world->now_ns) {
            last->lost_ns = fleet->world->now_ns;
            last->lingering |= NODE_BIT(node);
        }
        last->held_ns[node] = 0;
    }
}

/* A stopping node's copy no longer counts, but its frames can release another one until it ends. */
static void note_lingering(struct fleet *fleet, uint32_t node, bool is_lingering)
{
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct last_session *last = &fleet->session_copies->sessions[i];
        if (!is_lingering)
            last->lingering &= ~NODE_BIT(node);
        else if ((last->lingering & NODE_BIT(node)) != 0)
            last->lost_ns = fleet->world->now_ns;
    }
}

static void note_destroyed(struct fleet *fleet)
{
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct last_session *last = &fleet->session_copies->sessions[i];
        uint32_t nodes = incidents_nodes_since(last->held_ns, UINT64_MAX);
        last->is_destroyed |=
            nodes == 0 && last->lost_ns >= fleet_before(fleet->world->now_ns, RELEASE_MS);
        if (nodes != last->traced)
            world_note(fleet->world, "d%u has copies on the nodes %#x", i, nodes);
        last->traced = nodes;
    }
}

/* A login may get a new session only if it could reach no copy of the old one. */
static enum waiver absence_waiver(const struct fleet *fleet, const struct device *device)
{
    const struct last_session *last = &fleet->session_copies->sessions[device->index];
    uint32_t copies = incidents_nodes_since(last->held_ns, device->attempt_ns + 1);
    uint32_t unreachable = session_copies_unreachable(fleet, device->node, device->attempt_ns);
    uint32_t starting = 0; /* they have not continued the sessions in their files yet */
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++)
        if (session_copies_was_unready(fleet, node, device->attempt_ns))
            starting |= NODE_BIT(node);
    if ((copies & (~(unreachable | starting) | NODE_BIT(device->node))) != 0)
        return WAIVER_NONE;
    if ((copies & unreachable) != 0)
        return WAIVER_PARTITION;
    bool is_lost = copies != 0 || last->is_destroyed;
    return is_lost && fleet->incidents.beyond_ns >= device->opened_ns ? WAIVER_BEYOND : WAIVER_NONE;
}

/* A login's WELCOME can be lost, so only a later one reveals the session that it has opened. */
static void note_substitute(struct fleet *fleet, const struct device *device)
{
    const struct core *core = fleet->world->nodes[device->node].core;
    struct last_session *last = &fleet->session_copies->sessions[device->index];
    struct inspect_session session;
    for (uint32_t cursor = 0;
         core != NULL && inspect_next_session(core_mesh(core), &cursor, &session);)
        if (session.is_hosted && !session_id_equal(session.id, last->id) &&
            span_equal(session.key, span_of(last->key, sizeof last->key)))
            last->forfeited = absence_waiver(fleet, device);
}

void session_copies_sample(struct fleet *fleet)
{
    struct session_copies *copies = fleet->session_copies;
    for (uint32_t i = 0; i < fleet->count; i++)
        if (fleet->devices[i].state == DEVICE_OPEN)
            identify_session(fleet, &fleet->devices[i]);
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++) {
        const struct world_node *n = &fleet->world->nodes[node];
        for (uint32_t i = 0; i < fleet->count; i++)
            if (copies->sessions[i].held_ns[node] == UINT64_MAX)
                copies->sessions[i].held_ns[node] = fleet->world->now_ns;
        note_lingering(fleet, node, n->core != NULL && n->life == copies->ended_lives[node]);
        if (n->core == NULL || n->life == copies->ended_lives[node])
            continue;
        sample_sessions(fleet, node);
        sample_links(fleet, node);
        if (mesh_stage(core_mesh(n->core)) >= MESH_STOPPING)
            drop_copies(fleet, node);
    }
    note_destroyed(fleet);
    for (uint32_t i = 0; i < fleet->count; i++)
        if (fleet->devices[i].state == DEVICE_CONNECTING &&
            copies->sessions[i].forfeited == WAIVER_NONE)
            note_substitute(fleet, &fleet->devices[i]);
}

static void on_ending(void *state, struct world *world, uint32_t node)
{
    (void)world;
    session_copies_sample(state);
    drop_copies(state, node);
    note_destroyed(state);
}

void session_copies_init(struct fleet *fleet)
{
    struct session_copies *copies = fleet->session_copies = calloc(1, sizeof *copies);
    require(copies != NULL);
    for (uint32_t i = 0; i < fleet->count; i++)
        inspect_name_key(fleet->devices[i].principal, fleet->devices[i].name,
                         copies->sessions[i].key);
    world_watch(fleet->world, (struct world_watcher){.state = fleet, .on_ending = on_ending});
}

void session_copies_clear(struct fleet *fleet)
{
    free(fleet->session_copies);
}

enum waiver session_copies_waiver(const struct fleet *fleet, const struct device *device)
{
    enum waiver earlier = fleet->session_copies->sessions[device->index].forfeited;
    if (fleet->world->is_safe)
        return WAIVER_NONE;
    return earlier != WAIVER_NONE ? earlier : absence_waiver(fleet, device);
}

uint32_t session_copies_assigned(const struct fleet *fleet, const struct device *device,
                                 uint64_t since_ns)
{
    return incidents_nodes_since(fleet->session_copies->sessions[device->index].assigned_ns,
                                 since_ns);
}

uint32_t session_copies_unreachable(const struct fleet *fleet, uint32_t node, uint64_t since_ns)
{
    return incidents_nodes_since(fleet->session_copies->unreachable_ns[node], since_ns);
}

bool session_copies_was_unready(const struct fleet *fleet, uint32_t node, uint64_t since_ns)
{
    return !fleet->world->nodes[node].is_ready ||
           fleet->session_copies->unready_ns[node] >= since_ns;
}
