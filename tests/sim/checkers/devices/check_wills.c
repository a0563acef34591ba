#include "tests/sim/checkers/devices/checks.h"

/* Each attempt to connect has a will of its own. From how its connection ended and when its client
 * returned, the will is required, forbidden, or optional where the two are too close to call. A
 * required will is then owed to subscribers like an acknowledged message. */

#include <stdlib.h>

#include "mesh/base/require.h"

enum {
    MARGIN_MS = 300,
    ADOPTION_MS = 8000,       /* from a node's loss to the start of the grace period, at most */
    PUBLISHING_MS = 1000,     /* from when it is due until it survives its node */
    ABSENCE_REPORT_MS = 2000, /* from the end of a partition until a node acts on it */
    CLOCK_ERROR_PERCENT = 6,
    NOTICED_MS = 1000, /* the shortest keepalive; no client gives up on a shorter freeze */
    BACKLOG_MS = 1000 * (100 + CLOCK_ERROR_PERCENT) / 100, /* a node reads it after a freeze */
    FREEZE_GRACE_MS = FLEET_GRACE_MS * (100 + CLOCK_ERROR_PERCENT) / 100 + 1000, /* at most */
};

static struct will *will_at(const struct fleet *fleet, uint32_t record)
{
    return &fleet->wills[record - 1];
}

static bool awaits_return(const struct fleet *fleet, const struct will *will,
                          const struct device *device)
{
    return will->was_open && will->ended_ns != 0 && will->returned_ns == 0 &&
           fleet_entry(fleet, will->number)->device == device->index;
}

static void note_attempt(struct fleet *fleet, const struct device *device)
{
    if (fleet->world->nodes[device->node].core == NULL ||
        clients_is_unplugged(fleet->world, device->node))
        return;
    for (uint32_t i = fleet->wills_settled; i < fleet->wills_count; i++) {
        struct will *will = &fleet->wills[i];
        if (!awaits_return(fleet, will, device))
            continue;
        if (will->attempted_ns == 0)
            will->attempted_ns = fleet->world->now_ns;
        will->has_attempted_fresh |= device->is_fresh;
        will->successors |= NODE_BIT(device->node);
    }
}

const struct entry *check_wills_attempt(struct fleet *fleet, struct device *device)
{
    if (!device->has_will)
        return NULL;
    note_attempt(fleet, device);
    if (fleet->wills_count == fleet->wills_capacity) {
        fleet->wills_capacity = fleet->wills_capacity == 0 ? 256 : 2 * fleet->wills_capacity;
        fleet->wills = realloc(fleet->wills, fleet->wills_capacity * sizeof *fleet->wills);
        require(fleet->wills != NULL);
    }
    device->will = ++fleet->wills_count;
    const struct entry *entry =
        ledger_add(&fleet->ledger, (struct entry){.device = (uint8_t)device->index,
                                                  .path = PATH_STATUS,
                                                  .level = (uint8_t)fleet_draw(fleet, 3),
                                                  .retain = true,
                                                  .will = device->will,
                                                  .visit = device->visit,
                                                  .may_be_dropped = true,
                                                  .sent_ns = fleet->world->now_ns});
    uint32_t delay_s =
        device->will_delay_s < device->expiry_s ? device->will_delay_s : device->expiry_s;
    *will_at(fleet, device->will) =
        (struct will){.number = entry->number,
                      .node = device->node,
                      .life = device->life,
                      .hosts = NODE_BIT(device->node),
                      .holders = NODE_BIT(device->node),
                      .delay_ms = device->is_durable ? delay_s * 1000 : 0};
    return entry;
}

void check_wills_opened(struct fleet *fleet, const struct device *device, bool is_resumed)
{
    for (uint32_t i = fleet->wills_settled; i < fleet->wills_count; i++) {
        struct will *will = &fleet->wills[i];
        if (!awaits_return(fleet, will, device))
            continue;
        will->returned_ns = fleet->world->now_ns;
        will->has_returned_fresh = !is_resumed;
    }
    if (device->will != 0)
        will_at(fleet, device->will)->was_open = true;
}

/* A will is protected if a round freezes the node of its open connection. After other freezes, and
 * in storms, the client may get a grace period, but cannot rely on it. */
static void note_freeze(const struct fleet *fleet, struct will *will)
{
    const struct world *world = fleet->world;
    uint64_t pending_ns = (FLEET_HALF_OPEN_MS + will->delay_ms + MARGIN_MS) * MS_NS;
    const struct core *core = world->nodes[will->node].core;
    /* The return of a majority restarts the grace period, as the start of a freeze does. */
    if (core != NULL && mesh_lacks_members(core_mesh(core)) && will->seen_ns == 0 &&
        !will->is_protected)
        will->frozen_ns = world->now_ns;
    if (!world_is_paused(world, will->node) || will->is_protected ||
        (will->ended_ns != 0 && world->now_ns > will->ended_ns + pending_ns))
        return;
    will->frozen_ns = world->now_ns;
    will->is_protected = fleet->incidents.is_scripted && will->was_open && will->ended_ns == 0 &&
                         world->nodes[will->node].paused_until_ns >=
                             world->now_ns + (NOTICED_MS + MARGIN_MS) * MS_NS;
}

/* Returns whether a freeze may have given the will a grace period. */
static bool may_have_grace(const struct will *will)
{
    return will->frozen_ns != 0 && will->ended_ns < will->frozen_ns + FREEZE_GRACE_MS * MS_NS;
}

/* Returns until when a protected will must not be published, or 0. A client that asks for its will
 * gets it. */
static uint64_t protected_until_ns(const struct fleet *fleet, const struct will *will)
{
    const struct incidents *incidents = &fleet->incidents;
    if (!will->is_protected || will->ending == ENDING_WITH_WILL ||
        incidents->loss_ns >= will->frozen_ns ||
        incidents_any_impaired(incidents, ~NODE_BIT(will->node), will->frozen_ns) ||
        incidents->onset_ns > will->frozen_ns)
        return 0;
    uint64_t grace_ms = FLEET_GRACE_MS * (100 - CLOCK_ERROR_PERCENT) / 100 - MARGIN_MS;
    return will->frozen_ns + grace_ms * MS_NS;
}

void check_wills_watch(struct fleet *fleet)
{
    uint64_t now_ns = fleet->world->now_ns;
    for (uint32_t i = fleet->wills_settled; i < fleet->wills_count; i++) {
        struct will *will = &fleet->wills[i];
        if (will->verdict != WILL_OPEN)
            continue;
        if (will->failed_ns == 0 && fleet_has_node_failed(fleet, will->node, will->life))
            will->failed_ns = now_ns;
        note_freeze(fleet, will);
        uint64_t risk_ns = (FLEET_HALF_OPEN_MS + will->delay_ms + PUBLISHING_MS) * MS_NS;
        if (will->ended_ns != 0 && !will->is_orphaned && now_ns < will->ended_ns + risk_ns)
            will->is_vague |=
                will->failed_ns != 0 ||
                incidents_any_lost(&fleet->incidents, will->successors, will->ended_ns);
    }
}

void check_wills_ended(struct fleet *fleet, struct device *device, enum ending ending)
{
    uint64_t now_ns = fleet->world->now_ns;
    if (device->will == 0)
        return;
    check_wills_watch(fleet);
    struct will *will = will_at(fleet, device->will);
    struct entry *entry = fleet_entry(fleet, will->number);
    const struct world_node *node = &fleet->world->nodes[will->node];
    device->will = 0;
    will->ended_ns = now_ns;
    will->ending = ending;
    /* The node cannot tell this connection from one that was abandoned during its freeze. */
    if (!will->is_protected && node->paused_until_ns != 0 && now_ns >= node->paused_until_ns &&
        now_ns < node->paused_until_ns + BACKLOG_MS * MS_NS)
        will->frozen_ns = node->paused_until_ns;
    /* With a quorum or a failed link, a node that closes a connection because of a failure grants
     * the period too. */
    bool has_failed_link = node->core != NULL && core_counter(node->core, COUNTER_links_failed) > 0;
    if (!will->is_protected && (fleet->world->min_members > 1 || has_failed_link) &&
        ending == ENDING_BY_NODE)
        will->frozen_ns = now_ns;
    /* So does one that makes a client reconnect when a partition has ended. */
    uint64_t revived_ns = fleet->incidents.revived_ns[will->node];
    if (!will->is_protected && ending == ENDING_BY_NODE && revived_ns != 0 &&
        now_ns < revived_ns + ABSENCE_REPORT_MS * MS_NS)
        will->frozen_ns = now_ns;
    if (!will->was_open) { /* the session may have been opened, or a takeover left half done */
        device->raced_ns[PATH_STATUS] = now_ns;
        for (uint32_t i = fleet->wills_settled; i < fleet->wills_count; i++)
            if (awaits_return(fleet, &fleet->wills[i], device) && !fleet->wills[i].is_orphaned)
                fleet->wills[i].is_vague = true;
        return;
    }
    if (clients_is_unplugged(fleet->world, will->node))
        will->replugged_ns = fleet->world->clients->replugged_ns;
    bool is_gone = node->core == NULL || node->life != will->life || will->replugged_ns != 0;
    will->is_orphaned = will->failed_ns != 0 && (is_gone || ending == ENDING_BY_NODE);
    entry->sent_ns = fleet_before(will->failed_ns != 0 ? will->failed_ns : now_ns, 100);
    device->latest[PATH_STATUS] = entry->number;
    check_deliveries_sent(fleet, entry, UINT32_MAX);
}

/* ---- verdicts --------------------------------------------------------------------------------*/

/* A partition concerns a will if it separates the will's node from one that has had a replica of
 * it, from another one that its client has used, or from a witness. */
static struct scope scope_of_will(const struct fleet *fleet, const struct will *will)
{
    struct scope scope =
        scope_of_delivery(fleet, &fleet->devices[0], fleet_entry(fleet, will->number));
    for (uint32_t i = 0; i < fleet->count; i++)
        if ((will->witnesses >> i & 1) != 0)
            scope_add_session(&scope, fleet, &fleet->devices[i]);
    scope.nodes |= will->holders;
    return scope;
}

static enum waiver will_waiver(const struct fleet *fleet, const struct will *will)
{
    const struct entry *entry = fleet_entry(fleet, will->number);
    enum waiver waiver = scope_division_waiver(fleet, scope_of_will(fleet, will));
    uint32_t nodes = will->successors | (will->is_orphaned ? 0 : NODE_BIT(will->node));
    if (waiver != WAIVER_NONE)
        return waiver;
    /* A login may not reach the owner, or be late. A link may lose a will of level 0. */
    if ((will->successors != 0 || entry->level == 0) &&
        incidents_any_impaired(&fleet->incidents, nodes, entry->sent_ns))
        return WAIVER_IMPAIRED;
    return fleet->devices[entry->device].stale_ns >= entry->sent_ns ? WAIVER_RETRIED : WAIVER_NONE;
}

static uint64_t earliest_ns(const struct will *will)
{
    uint64_t wait_ms = will->is_orphaned ? FLEET_GRACE_MS : will->delay_ms;
    uint64_t from_ns = will->is_orphaned ? will->failed_ns : will->ended_ns;
    uint64_t due_ns = from_ns + wait_ms * (100 - CLOCK_ERROR_PERCENT) / 100 * MS_NS;
    /* A node that returns before its client has seen the connection end, and grants no grace. */
    if (will->replugged_ns != 0 && will->replugged_ns < due_ns)
        due_ns = will->replugged_ns;
    return fleet_before(due_ns, MARGIN_MS);
}

static uint64_t latest_ns(const struct fleet *fleet, const struct will *will)
{
    uint64_t loss_ns = fleet->incidents.loss_ns;
    uint64_t due_ns = will->ended_ns + (FLEET_HALF_OPEN_MS + will->delay_ms + MARGIN_MS) * MS_NS;
    uint64_t grace_ns = may_have_grace(will) ? will->frozen_ns + FREEZE_GRACE_MS * MS_NS : 0;
    if (!will->is_orphaned)
        return due_ns > grace_ns ? due_ns : grace_ns;
    return (loss_ns > will->ended_ns ? loss_ns : will->ended_ns) +
           (ADOPTION_MS + FLEET_GRACE_MS) * MS_NS;
}

static enum will_verdict decide(const struct fleet *fleet, const struct will *will)
{
    if (!will->was_open || will->is_vague)
        return WILL_OPTIONAL;
    if (!will->is_orphaned && will->ending == ENDING_CLEAN)
        return WILL_FORBIDDEN;
    if (will->returned_ns != 0 && will->returned_ns < protected_until_ns(fleet, will))
        return WILL_FORBIDDEN;
    bool is_due_at_once = !will->is_orphaned && (will->delay_ms == 0 || will->has_returned_fresh);
    if (is_due_at_once &&
        (!may_have_grace(will) ||
         (will->ending == ENDING_WITH_WILL && will->delay_ms == 0 && will->attempted_ns == 0)))
        return WILL_REQUIRED;
    if (!is_due_at_once && will->returned_ns != 0 && will->returned_ns < earliest_ns(will))
        return WILL_FORBIDDEN;
    uint64_t away_until_ns = will->attempted_ns != 0 ? will->attempted_ns : fleet->world->now_ns;
    if (away_until_ns > latest_ns(fleet, will) ||
        (will->seen_ns != 0 && will->seen_ns < away_until_ns))
        return WILL_REQUIRED;
    return will->attempted_ns == 0 ? WILL_OPEN : WILL_OPTIONAL;
}

static void verify_published(struct fleet *fleet, const struct will *will)
{
    enum waiver waiver = will_waiver(fleet, will);
    uint64_t protected_ns = protected_until_ns(fleet, will);
    bool is_back = will->returned_ns != 0 && will->returned_ns < protected_ns;
    if (protected_ns > will->ended_ns) /* one freeze excuses nothing, even if it is a long one */
        fleet_verify(
            fleet, PROMISE_NO_WILL,
            will->seen_ns == 0 || (!is_back && will->seen_ns >= protected_ns), WAIVER_NONE,
            "the will m%u is published at %.3f s; its node froze at %.3f s, and the client "
            "returned at %.3f s",
            will->number, (double)will->seen_ns / 1e9, (double)will->frozen_ns / 1e9,
            (double)will->returned_ns / 1e9);
    if (will->verdict == WILL_FORBIDDEN) {
        fleet_verify(fleet, PROMISE_NO_WILL, will->seen_ns == 0, waiver,
                     "the will m%u is published at %.3f s; its connection ended at %.3f s (ending "
                     "%d, node failed at %.3f s), and the client returned at %.3f s",
                     will->number, (double)will->seen_ns / 1e9, (double)will->ended_ns / 1e9,
                     (int)will->ending, (double)will->failed_ns / 1e9,
                     (double)will->returned_ns / 1e9);
        return;
    }
    if (!will->was_open || will->is_vague || will->seen_ns == 0)
        return;
    bool may_be_early = will->has_attempted_fresh && !will->is_orphaned;
    fleet_verify(fleet, PROMISE_WILL,
                 !will->is_repeated && (may_be_early || will->seen_ns >= earliest_ns(will)), waiver,
                 "the will m%u is published %s", will->number,
                 will->is_repeated ? "twice" : "early");
    if (waiver == WAIVER_NONE) /* a node that returns delivers the retained values that it missed */
        waiver = scope_split_waiver(fleet, scope_of_will(fleet, will));
    fleet_verify(fleet, PROMISE_ONLINE, !will->has_overtaken, waiver,
                 "the will m%u follows a message of its client's next connection", will->number);
}

void check_wills_received(struct fleet *fleet, const struct device *device,
                          const struct entry *entry, bool is_repeat)
{
    struct will *will = will_at(fleet, entry->will);
    uint32_t newest = device->newest[entry->device].queued;
    bool is_first = entry->receipts[device->index].count == 0;
    bool overtakes = is_first && newest != 0 && fleet_entry(fleet, newest)->visit > entry->visit;
    /* When a partition ends, a node delivers its recent retained values again, because it cannot
     * tell which came from the other side. That includes a will that others have received. */
    if (overtakes && entry->receipts[device->index].is_merged && will->seen_ns != 0 &&
        fleet->incidents.revived_ns[device->node] >= will->seen_ns &&
        fleet->incidents.divided_ns >= will->seen_ns) {
        fleet_verify(fleet, PROMISE_ONLINE, false, WAIVER_PARTITION,
                     "d%u receives the stored will m%u late", device->index, entry->number);
        return;
    }
    bool is_news = will->seen_ns == 0 || is_repeat || overtakes;
    if (will->seen_ns == 0)
        will->seen_ns = fleet->world->now_ns;
    if (is_repeat || overtakes)
        will->witnesses |= UINT32_C(1) << device->index;
    will->is_repeated |= is_repeat;
    will->has_overtaken |= overtakes;
    if (will->verdict != WILL_OPEN && is_news)
        verify_published(fleet, will);
}

/* After a partition, a client whose will was published is made to reconnect. */
static void settle_open(struct fleet *fleet, const struct will *will)
{
    fleet_verify(fleet, PROMISE_NO_WILL, will->seen_ns == 0,
                 scope_overlap_waiver(fleet, scope_of_will(fleet, will)),
                 "the will m%u was published at %.3f s, and its connection is still open",
                 will->number, (double)will->seen_ns / 1e9);
}

/* The witness subscribes to all wills at level 2, and never leaves. */
static void settle_required(struct fleet *fleet, const struct will *will)
{
    const struct entry *entry = fleet_entry(fleet, will->number);
    const struct receipt *witness = &entry->receipts[0];
    enum waiver waiver = will_waiver(fleet, will);
    if (!witness->was_owed ||
        fleet->devices[0].slots[witness->slot].withdrawn_ns >= entry->sent_ns ||
        (witness->level == 0 && fleet->devices[0].ended_ns >= entry->sent_ns))
        return;
    if (waiver == WAIVER_NONE && (witness->skipped & will->hosts) != 0)
        waiver = WAIVER_BARRIER;
    if (waiver == WAIVER_NONE && witness->is_dropped)
        waiver = WAIVER_INBOX_FULL;
    fleet_verify(fleet, PROMISE_WILL, will->seen_ns != 0, waiver,
                 "the will m%u of d%u is missing; its connection ended at %.3f s (ending %d, node "
                 "failed at %.3f s)",
                 will->number, entry->device, (double)will->ended_ns / 1e9, (int)will->ending,
                 (double)will->failed_ns / 1e9);
}

static void conclude(struct fleet *fleet, struct will *will, enum will_verdict verdict)
{
    struct entry *entry = fleet_entry(fleet, will->number);
    bool is_sure = verdict == WILL_REQUIRED && will_waiver(fleet, will) == WAIVER_NONE;
    entry->state = is_sure ? ENTRY_ACCEPTED : ENTRY_ABANDONED;
    will->verdict = verdict;
    if (will_waiver(fleet, will) == WAIVER_IMPAIRED) /* it may be stored after "online" */
        fleet->devices[entry->device].raced_ns[PATH_STATUS] = fleet->world->now_ns;
    if (fleet->is_trial)
        will->verdict = WILL_OPEN;
    else
        verify_published(fleet, will);
}

void check_wills_settle(struct fleet *fleet)
{
    for (uint32_t i = fleet->wills_settled; i < fleet->wills_count; i++) {
        struct will *will = &fleet->wills[i];
        if (will->verdict == WILL_OPEN && will->ended_ns == 0) {
            settle_open(fleet, will);
            if (!fleet->is_trial) /* former replicas are gone, and samples add the current ones */
                will->hosts = will->holders = NODE_BIT(will->node);
        } else if (will->verdict == WILL_OPEN) {
            enum will_verdict verdict = decide(fleet, will);
            fleet->lacks |= fleet->is_trial && verdict == WILL_OPEN &&
                            fleet->incidents.beyond_ns < will->ended_ns &&
                            fleet->incidents.divided_ns < will->ended_ns;
            if (verdict == WILL_REQUIRED)
                settle_required(fleet, will);
            if (verdict != WILL_OPEN)
                conclude(fleet, will, verdict);
        }
        if (will->verdict != WILL_OPEN && i == fleet->wills_settled)
            fleet->wills_settled++;
    }
}
