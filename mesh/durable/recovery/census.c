#include "mesh/durable/recovery/census.h"

#include "mesh/durable/durable_state.h"
#include "mesh/durable/recovery/peer_sync.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/service_base/lost_nodes.h"

enum {
    /* Censuses begin at least this far apart. Even if sessions expire on all nodes all the time,
     * each node then answers at most 500 probes a second. */
    PAUSE_MS = 20,
    PAUSE_PER_MEMBER_MS = 2,
    RETRY_MS = 100, /* after one that failed; adoptions and gossip take about that long */
};

uint64_t census_next(const struct durable *durable)
{
    return durable->census.started + 1;
}

uint64_t census_request(struct durable *durable)
{
    if (durable->census.wanted <= durable->census.passed)
        durable_request_update(durable);
    return durable->census.wanted = census_next(durable);
}

bool census_has_passed(const struct durable *durable, uint64_t number)
{
    return number <= durable->census.passed;
}

uint64_t census_members(const struct durable *durable)
{
    uint64_t sum = 0;
    for (const struct node *node = NULL; (node = peers_next(durable->env.peers, node)) != NULL;)
        sum += node->instance;
    return sum << 1 | 1;
}

uint64_t census_view(const struct durable *durable)
{
    const struct durable_peer *peer;
    /* A node that has just returned must see the caller's tombstones before they are removed. */
    if (lost_nodes_first_expected(&durable->env) != 0 ||
        !directory_is_synced(durable->env.directory))
        return CENSUS_INCOMPLETE;
    /* An orphan that seems to have been continued still returns if that session ends before the two
     * have been compared. A starting node has not compared its file, and a quorum compares all. */
    if ((durable->node.stage == DURABLE_STARTING || durable->quorum.replicas > 0) &&
        durable->table.orphans.count > durable->table.overflow)
        return CENSUS_INCOMPLETE;
    /* A login that this node holds back has not requested its session yet. That must not expire
     * meanwhile, because its client has returned in time. */
    if (durable->sync.login_held_ns != 0 &&
        durable_now_ns(durable) - durable->sync.login_held_ns < CENSUS_SILENT_MS * MS_NS)
        return CENSUS_INCOMPLETE;
    /* A member that does not acknowledge this node's stream may keep replicas that were dropped
     * here, and would adopt them if this node were lost. One that has asked for a pause is fine. */
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->is_member && durable_now_ns(durable) >= peer->out.pause_ns &&
            peer_stream_is_silent(durable, peer, CENSUS_SILENT_MS))
            return CENSUS_INCOMPLETE;
    }
    return census_members(durable);
}

void census_members_changed(struct durable *durable)
{
    durable->census.view = durable->census.due_ns = 0;
    durable->census.failures = 0;
}

/* Returns this node's view, or 0 while it could not confirm a census itself. */
static uint64_t own_view(const struct durable *durable)
{
    uint64_t view = census_view(durable);
    bool is_settled = view != CENSUS_INCOMPLETE && durable->node.stage != DURABLE_STARTING &&
                      durable->sync.phase == SYNC_DONE && !peer_stream_is_busy(durable);
    return is_settled ? view : 0;
}

static void start_census(struct durable *durable)
{
    struct census *census = &durable->census;
    uint64_t now_ns = durable_now_ns(durable);
    census->view = own_view(durable);
    if (census->view == 0) {
        bool is_absent = lost_nodes_first_expected(&durable->env) != 0;
        census->due_ns = now_ns + (is_absent ? DURABLE_TICK_MS : RETRY_MS) * MS_NS;
        return;
    }
    census->started++;
    census->started_ns = now_ns;
    peer_sync_probe_members(durable);
}

/* Ends the running census once every member has answered, and sets the time of the next step. */
static void count_answers(struct durable *durable)
{
    struct census *census = &durable->census;
    const struct durable_peer *peer;
    bool is_unanimous = true;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (!peer->is_member)
            continue;
        if (!peer_sync_is_current(durable, peer)) {
            census->due_ns = durable_poll_ns(durable, census->started_ns);
            return;
        }
        if (peer->sync.is_busy || peer->sync.view != census->view)
            is_unanimous = false;
    }
    /* In a longer census, a member could have been declared dead after the others had answered, and
     * have returned in time for its own answer. The copies adopted meanwhile would go unnoticed. */
    bool is_timely = durable_now_ns(durable) - census->started_ns < DETECTION_MIN_MS * MS_NS;
    const struct context *context = durable->env.context;
    uint64_t pause_ns = retry_pause_ns(context, RETRY_MS, census->failures++);
    if (is_unanimous && is_timely && own_view(durable) == census->view) {
        census->passed = census->started;
        census->failures = 0;
        pause_ns = PAUSE_MS * MS_NS;
    }
    pause_ns +=
        context_stretch_ns(context, (uint64_t)durable->env.peers->count * PAUSE_PER_MEMBER_MS);
    census->view = 0;
    census->due_ns = census->started_ns + pause_ns;
}

void census_update(struct durable *durable)
{
    struct census *census = &durable->census;
    if (census->wanted <= census->passed)
        return;
    if (durable_now_ns(durable) >= census->due_ns) {
        if (census->view == 0)
            start_census(durable);
        if (census->view != 0)
            count_answers(durable);
    }
    if (census->wanted > census->passed)
        durable_tick_at(durable, census->due_ns);
}
