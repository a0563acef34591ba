#include "tests/sim/checkers/devices/check_deletions.h"

/* What is owed follows from what the clients have sent and received, and not from the state of any
 * node: a confirmed subscription of a durable session, and an acknowledged message for one, until
 * the client has received the message, or has given up the subscription or the session. */

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "mesh/node/shared_clock.h"
#include "tests/sim/checkers/devices/checks.h"
#include "tests/sim/checkers/devices/inspect.h"
#include "tests/sim/checkers/devices/inventory.h"

enum {
    SILENCE_MS = 5300, /* a client notices the end of its connection this late after a failure */
    TRANSIT_MS = 100,  /* and otherwise this late */
    DESCRIPTION_BYTES = 48,
};

/* What has become of the copies of one item. */
struct fate {
    uint64_t gone_ns;   /* when it last had none; UINT64_MAX: it still has none */
    struct loss loss;   /* why */
    uint64_t passed_ns; /* the latest time at which it reached a copy that has ended with a node */
    uint64_t stamp;     /* of a subscription: the latest in a copy that has ended with its node */
};

struct message_fates {
    struct fate devices[DEVICES_MAX], groups[GROUPS];
};

struct deletions {
    struct inventory *inventory;
    struct fate subscriptions[DEVICES_MAX][SLOTS];
    struct message_fates *messages; /* [number - 1] */
    uint32_t messages_count;
    uint64_t misled_ns; /* when a node last had a wrong wall clock that it must follow */
    uint64_t expired_ns[DEVICES_MAX]; /* when an overdue copy of its session last ended */
    uint64_t hints_dropped[INCIDENTS_NODES_MAX]; /* the counter at the node's last step */
    uint64_t counted_ns[INCIDENTS_NODES_MAX];    /* when it last rose */
};

static bool is_for_group(struct inventory_item item)
{
    return item.number != 0 && item.slot != 0;
}

static struct fate *fate_of(const struct fleet *fleet, struct inventory_item item)
{
    struct deletions *deletions = fleet->deletions;
    if (item.number == 0)
        return &deletions->subscriptions[item.device][item.slot];
    if (item.number > deletions->messages_count) {
        deletions->messages =
            realloc(deletions->messages, fleet->ledger.capacity * sizeof *deletions->messages);
        require(deletions->messages != NULL);
        while (deletions->messages_count < fleet->ledger.capacity)
            deletions->messages[deletions->messages_count++] = (struct message_fates){0};
    }
    struct message_fates *fates = &deletions->messages[item.number - 1];
    return item.slot == 0 ? &fates->devices[item.device] : &fates->groups[item.slot - SLOT_GROUP];
}

static const struct receipt *receipt_of(const struct fleet *fleet, struct inventory_item item)
{
    const struct entry *entry = fleet_entry(fleet, item.number);
    return item.slot == 0 ? &entry->receipts[item.device] : &entry->groups[item.slot - SLOT_GROUP];
}

/* Returns the subscription that the item is, or for which the message is owed. */
static uint32_t slot_of(const struct fleet *fleet, struct inventory_item item)
{
    return item.number == 0 || item.slot != 0 ? item.slot : receipt_of(fleet, item)->slot;
}

static bool is_in_last_session(const struct fleet *fleet, const struct inventory_holding *holding)
{
    const struct device *device = &fleet->devices[holding->item.device];
    return session_id_equal(holding->session, holders_last_session(fleet, device));
}

/* ---- what is owed ----------------------------------------------------------------------------*/

static bool is_owed(const struct fleet *fleet, struct inventory_item item)
{
    const struct device *device = &fleet->devices[item.device];
    const struct slot *slot = &device->slots[slot_of(fleet, item)];
    if (device->belief != BELIEF_HELD)
        return false;
    if (item.number == 0)
        return slot->state == SLOT_CONFIRMED;
    const struct entry *entry = fleet_entry(fleet, item.number);
    const struct receipt *receipt = receipt_of(fleet, item);
    /* A session that replaces a member receives its messages without their group. */
    if (device->forfeited_ns >= entry->sent_ns && entry->receipts[item.device].count > 0)
        return false;
    return receipt->is_owed && receipt->level > 0 && receipt->count == 0 && !receipt->is_merged &&
           entry->acked_ns != 0 && slot->renounced_ns < entry->sent_ns;
}

/* A session that its client has discarded behind a partition stays a member of its groups there.
 * So does a clean one that it has left, which is owed nothing although its successor is durable. */
static bool is_of_discarded_member(const struct fleet *fleet,
                                   const struct inventory_holding *holding)
{
    return is_for_group(holding->item) && !is_in_last_session(fleet, holding) &&
           (holding->is_clean ||
            fleet->devices[holding->item.device].discarded_ns >= fleet->incidents.period_ns);
}

/* Returns whether the client has had no connection for its session's expiry interval. */
static bool may_have_expired(const struct fleet *fleet, const struct device *device)
{
    bool is_open = device->state == DEVICE_OPEN;
    if (is_open && !fleet_has_node_failed(fleet, device->node, device->life))
        return false;
    uint64_t ended_ns = is_open ? fleet->world->now_ns : device->ended_ns;
    bool is_vague = device->ending >= ENDING_BY_NODE || fleet->incidents.disturbed_ns >= ended_ns;
    return fleet->world->now_ns >= fleet_before(ended_ns, is_vague ? SILENCE_MS : TRANSIT_MS) +
                                       device->expiry_s * SECOND_NS;
}

/* Returns whether the message's TTL has passed, or may have by the wrong clock of some node. */
static bool is_outdated(const struct world *world, const struct entry *entry)
{
    if (entry->ttl_ms == 0)
        return false;
    for (uint32_t node = 0; node < world->nodes_count; node++)
        if (world->nodes[node].clock_wrong_until_ns >= entry->sent_ns)
            return true;
    return world->now_ns + TRANSIT_MS * MS_NS >= entry->sent_ns + entry->ttl_ms * MS_NS;
}

/* Returns whether the publisher's node cannot have learned of the subscription. Any copy of the
 * message is then for an earlier subscription or session of the client. */
static bool is_unlearned(const struct entry *entry, const struct receipt *receipt)
{
    return receipt->is_unlisted || ((receipt->unaware & entry->nodes) != 0 && receipt->is_unrouted);
}

/* Returns the reason for which a node may end the item: an expiry, a revocation, or a limit that
 * it has counted since then. */
static enum waiver ending_waiver(const struct fleet *fleet, struct inventory_item item,
                                 uint32_t node, uint64_t since_ns)
{
    const struct device *device = &fleet->devices[item.device];
    if (may_have_expired(fleet, device))
        return WAIVER_EXPIRED;
    if (item.number == 0)
        return WAIVER_NONE;
    const struct entry *entry = fleet_entry(fleet, item.number);
    if (!fleet->world->is_safe && is_unlearned(entry, receipt_of(fleet, item)))
        return WAIVER_UNLEARNED;
    if (is_for_group(item) && check_groups_may_have_left(fleet, item.slot, entry))
        return WAIVER_MEMBER_LEFT;
    if (is_outdated(fleet->world, entry))
        return WAIVER_EXPIRED;
    if (receipt_of(fleet, item)->is_dropped || fleet->deletions->counted_ns[node] >= since_ns)
        return WAIVER_INBOX_FULL;
    return check_access_may_deny(fleet, device, entry) ? WAIVER_REVOKED : WAIVER_NONE;
}

/* Returns whether the node may have lacked a member for all of sessions.hint_window. It then keeps
 * nothing for that member's sessions, and check_hint_window.c requires that it reports the loss. */
static bool is_beyond_hint_window(const struct fleet *fleet, uint32_t node)
{
    uint64_t window_ms = fleet->world->nodes[node].config.hint_window_ms;
    return fleet->incidents.disturbed_ns == UINT64_MAX &&
           fleet->world->now_ns >= fleet->incidents.period_ns + window_ms * MS_NS;
}

/* ---- other copies ----------------------------------------------------------------------------*/

struct search {
    const struct fleet *fleet;
    struct inventory_item item;
    bool is_found;
};

static void match_reassigned(void *state, const struct inspect_message *message)
{
    struct search *search = state;
    char text[LEDGER_TEXT_BYTES];
    uint32_t slot = search->item.slot;
    search->is_found |= ledger_find(&search->fleet->ledger, message->payload) ==
                            fleet_entry(search->fleet, search->item.number) &&
                        message->group == inspect_group(span_text(ledger_group(slot)),
                                                        ledger_selector(0, slot, text));
}

/* Returns whether a session that replaces an assignee has the message, which is then no longer
 * marked as its group's. */
static bool is_with_heir(const struct fleet *fleet, struct inventory_item item)
{
    const struct inventory *inventory = fleet->deletions->inventory;
    for (uint32_t i = 0; i < fleet->count && is_for_group(item); i++) {
        const struct inventory_holding own = {.item = {.number = item.number, .device = (uint8_t)i},
                                              .instance = INVENTORY_NO_COPY};
        if ((receipt_of(fleet, item)->assignees >> i & 1) != 0 &&
            (fleet->devices[i].forfeited_ns >= fleet_entry(fleet, item.number)->sent_ns ||
             inventory_has_other_session(inventory, i)) &&
            inventory_find(inventory, &own) != 0)
            return true;
    }
    return false;
}

/* Returns whether a group's message is on its way to another member. */
static bool is_reassigned(const struct fleet *fleet, struct inventory_item item)
{
    struct search search = {.fleet = fleet, .item = item};
    if (!is_for_group(item))
        return false;
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++)
        if (fleet->world->nodes[node].core != NULL)
            inspect_reassigned(core_mesh(fleet->world->nodes[node].core), match_reassigned,
                               &search);
    return search.is_found;
}

/* Returns whether an item must be on two nodes to count as committed. Until the cluster has been
 * repaired after a failure, one is all that there may be. */
static bool needs_replica(const struct fleet *fleet)
{
    const struct incidents *incidents = &fleet->incidents;
    return fleet->world->copies > 0 && !incidents->is_exposed &&
           incidents->disturbed_ns < incidents->period_ns;
}

static const char *describe(struct inventory_item item, char text[DESCRIPTION_BYTES])
{
    if (item.number == 0)
        snprintf(text, DESCRIPTION_BYTES, "slot %u of d%u", item.slot, item.device);
    else if (item.slot == 0)
        snprintf(text, DESCRIPTION_BYTES, "m%u for d%u", item.number, item.device);
    else
        snprintf(text, DESCRIPTION_BYTES, "m%u for slot %u of d%u", item.number, item.slot,
                 item.device);
    return text;
}

/* Returns whether other copies have the item, and then checks that they are enough. A group's
 * message may be with a member that is not durable, and has no replica. */
static bool verify_copies(struct fleet *fleet, const struct inventory_holding *holding)
{
    char text[DESCRIPTION_BYTES];
    const struct inventory_item item = holding->item;
    uint32_t nodes = inventory_find(fleet->deletions->inventory, holding);
    if (nodes == 0)
        return is_reassigned(fleet, item) || is_with_heir(fleet, item);
    if (__builtin_popcount(nodes) > 1 || is_for_group(item) || !needs_replica(fleet))
        fleet_verify(fleet, PROMISE_DELETION, true, WAIVER_NONE, "it has other copies");
    else
        fleet_verify(fleet, PROMISE_DELETION, false,
                     ending_waiver(fleet, item, holding->node, fleet->world->now_ns),
                     "n%u gives up %s, which n%d has without a replica", holding->node,
                     describe(item, text), __builtin_ctz(nodes));
    return true;
}

/* ---- known defects ---------------------------------------------------------------------------*/

static enum defect defect_of(const struct fleet *fleet, struct inventory_item item)
{
    return item.number != 0 && fleet_entry(fleet, item.number)->receipts[item.device].has_collided
               ? DEFECT_IDENTIFIER
               : DEFECT_NONE;
}

/* Only their clocks order two logins whose nodes know nothing of each other. */
static bool may_be_misordered(const struct fleet *fleet, const struct inventory_holding *holding)
{
    const struct incidents *incidents = &fleet->incidents;
    const struct device *device = &fleet->devices[holding->item.device];
    return fleet->deletions->misled_ns > incidents->period_ns && holding->role == INVENTORY_HOST &&
           (device->fresh_ns >= incidents->period_ns ||
            device->forfeited_ns >= incidents->period_ns) &&
           is_in_last_session(fleet, holding) &&
           (incidents->partition_ns == UINT64_MAX || incidents_overlap(incidents));
}

/* Returns whether the client has used a node whose name another process has too. */
static bool has_used_namesake(const struct fleet *fleet, const struct device *device)
{
    uint32_t nodes = fleet_nodes_of(fleet, device, fleet->world->now_ns);
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++)
        if ((nodes & NODE_BIT(node)) != 0 && world_has_namesake(fleet->world, node))
            return true;
    return false;
}

/* ---- events ----------------------------------------------------------------------------------*/

static const char *const roles[] = {[INVENTORY_HOST] = "its session",
                                    [INVENTORY_REPLICA] = "a replica",
                                    [INVENTORY_FILE] = "a copy from its file",
                                    [INVENTORY_HINTS] = "its hints"};

static void trace(struct fleet *fleet, const struct inventory_holding *holding, const char *verb)
{
    char text[DESCRIPTION_BYTES];
    if (fleet->world->trace != NULL)
        world_note(fleet->world, "n%u %s %s in %s, of session %" PRIx64, holding->node, verb,
                   describe(holding->item, text), roles[holding->role], holding->session.serial);
}

/* Returns whether a subscription stems from an earlier request than the confirmed one, whose copies
 * have all ended with their nodes. The client has ended or replaced that request in between. */
static bool is_earlier_request(const struct fleet *fleet, const struct inventory_holding *holding,
                               const struct fate *fate)
{
    const struct slot *slot = &fleet->devices[holding->item.device].slots[holding->item.slot];
    return slot->state == SLOT_CONFIRMED && holding->stamp < fate->stamp;
}

static void on_added(struct fleet *fleet, const struct inventory_holding *holding)
{
    struct fate *fate = fate_of(fleet, holding->item);
    trace(fleet, holding, "stores");
    /* A subscription in another session under the same name is not the one that was confirmed. */
    if (fate->gone_ns == UINT64_MAX &&
        (holding->item.number != 0 ||
         (is_in_last_session(fleet, holding) && !is_earlier_request(fleet, holding, fate)))) {
        fate->gone_ns = fleet->world->now_ns;
        fate->stamp = 0;
    }
}

/* Once an item is gone, the replicas that repeat its deletion need no verdict of their own. */
static void on_deleted(struct fleet *fleet, const struct inventory_holding *holding)
{
    const struct inventory_item item = holding->item;
    struct fate *fate = fate_of(fleet, item);
    char text[DESCRIPTION_BYTES];
    trace(fleet, holding, "deletes");
    if (holding->is_overdue && item.number == 0)
        fleet->deletions->expired_ns[item.device] = fleet->world->now_ns;
    if (holding->is_clean && is_of_discarded_member(fleet, holding)) /* its replicas follow */
        *fate = (struct fate){.gone_ns = UINT64_MAX, .loss.waiver = WAIVER_MEMBER_LEFT};
    if (fate->gone_ns == UINT64_MAX || !is_owed(fleet, item) ||
        is_of_discarded_member(fleet, holding))
        return;
    fleet_update(fleet);
    if (verify_copies(fleet, holding))
        return;
    fate->gone_ns = UINT64_MAX;
    fate->loss = (struct loss){ending_waiver(fleet, item, holding->node, fleet->world->now_ns),
                               defect_of(fleet, item)};
    if (item.number == 0 && may_be_misordered(fleet, holding))
        fate->loss.defect = DEFECT_CLOCK;
    if (holding->role == INVENTORY_HINTS && is_beyond_hint_window(fleet, holding->node))
        fate->loss.waiver = WAIVER_HINT_WINDOW;
    /* The client had ended this request, and its next one has been lost with a node. */
    if (item.number == 0 && is_earlier_request(fleet, holding, fate) &&
        fleet->devices[item.device].slots[item.slot].renounced_ns >= fleet->incidents.period_ns)
        fate->loss.waiver = WAIVER_BEYOND;
    /* Beyond the window, a session expires although its client uses another one behind the cut. The
     * messages of the one that it uses must be counted. */
    if ((item.number == 0 || !is_in_last_session(fleet, holding)) && holding->is_overdue &&
        is_beyond_hint_window(fleet, holding->node))
        fate->loss.waiver = WAIVER_HINT_WINDOW;
    /* A node counts as ended once another process serves under its name, even if it is only cut
     * off and still serves the client. */
    if (holding->is_overdue && has_used_namesake(fleet, &fleet->devices[item.device]))
        fate->loss.defect = DEFECT_NAMESAKE;
    /* The node cannot know that the copy to which it has passed the item on has ended since. */
    if (fate->loss.waiver == WAIVER_NONE && fate->passed_ns > holding->since_ns)
        fate->loss.waiver = WAIVER_BEYOND;
    losses_report(fleet, PROMISE_DELETION, fate->loss, "n%u deletes the last copy of %s from %s",
                  holding->node, describe(item, text), roles[holding->role]);
}

static void on_lost(struct fleet *fleet, const struct inventory_holding *holding)
{
    struct fate *fate = fate_of(fleet, holding->item);
    struct inventory_holding any = *holding;
    trace(fleet, holding, "ends with");
    if (fate->gone_ns == UINT64_MAX)
        return;
    if (holding->since_ns > fate->passed_ns)
        fate->passed_ns = holding->since_ns;
    if (holding->stamp > fate->stamp)
        fate->stamp = holding->stamp;
    any.instance = INVENTORY_NO_COPY; /* its replicas outlive it */
    if (inventory_find(fleet->deletions->inventory, &any) != 0)
        return;
    fate->gone_ns = UINT64_MAX;
    fate->loss = (struct loss){.waiver = WAIVER_BEYOND};
}

/* Returns why a message that has just been acknowledged may be in no inbox or hint. */
static struct loss loss_of_route(const struct fleet *fleet, const struct inventory_holding *route)
{
    const struct inventory_item item = route->item;
    const struct entry *entry = fleet_entry(fleet, item.number);
    const struct device *device = &fleet->devices[item.device];
    const struct slot *slot = &device->slots[slot_of(fleet, item)];
    const struct fate *own = fate_of(fleet, item);
    const struct fate *subscription =
        &fleet->deletions->subscriptions[item.device][slot_of(fleet, item)];
    enum waiver waiver = ending_waiver(fleet, item, route->node, entry->sent_ns);
    if (waiver != WAIVER_NONE)
        return (struct loss){.waiver = waiver};
    if (own->gone_ns == UINT64_MAX)
        return own->loss;
    /* One that has come back from a file works only after the merge. */
    if (subscription->gone_ns >= entry->sent_ns ||
        (subscription->gone_ns > slot->confirmed_ns &&
         subscription->gone_ns >= fleet->incidents.period_ns))
        return subscription->loss;
    if (is_beyond_hint_window(fleet, route->node))
        return (struct loss){.waiver = WAIVER_HINT_WINDOW};
    /* A login that reaches no copy gets a new session, which has yet to subscribe. */
    if (!fleet->world->is_safe &&
        (device->forfeited_ns >= entry->sent_ns ||
         inventory_has_other_session(fleet->deletions->inventory, item.device)))
        return (struct loss){.waiver = WAIVER_FORFEITED};
    /* As in on_deleted(): the copy that would have stored it has expired before it arrived. */
    if (fleet->deletions->expired_ns[item.device] > fleet->incidents.period_ns &&
        has_used_namesake(fleet, device))
        return (struct loss){.defect = DEFECT_NAMESAKE};
    return (struct loss){.defect = defect_of(fleet, item)};
}

void check_deletions_acknowledged(struct fleet *fleet, const struct entry *entry)
{
    for (uint32_t i = 0; i < fleet->count; i++) {
        const struct inventory_holding route = {
            .item = {.number = entry->number, .device = (uint8_t)i},
            .node = fleet->devices[entry->device].node,
            .instance = INVENTORY_NO_COPY};
        if (is_owed(fleet, route.item) && !verify_copies(fleet, &route))
            losses_report(fleet, PROMISE_DELETION, loss_of_route(fleet, &route),
                          "n%u has acknowledged m%u, which no node has for slot %u of d%u",
                          route.node, entry->number, slot_of(fleet, route.item), i);
    }
}

struct loss check_deletions_loss(const struct fleet *fleet, const struct device *device,
                                 uint32_t slot)
{
    const struct fate *fate = &fleet->deletions->subscriptions[device->index][slot];
    return fate->gone_ns == UINT64_MAX ? fate->loss : (struct loss){0};
}

static void on_ending(void *state, struct world *world, uint32_t node)
{
    const struct fleet *fleet = state;
    (void)world;
    inventory_forget(fleet->deletions->inventory, node, on_lost);
}

/* A node that is stopping closes the sessions that it could not hand over. That is part of its end,
 * and leaves them to their replicas and its file. */
static void on_step(void *state, struct world *world, uint32_t node)
{
    const struct fleet *fleet = state;
    struct deletions *deletions = fleet->deletions;
    const struct core *core = world->nodes[node].core;
    uint64_t dropped = core_counter(core, COUNTER_hints_dropped);
    if (dropped > deletions->hints_dropped[node])
        deletions->counted_ns[node] = world->now_ns;
    deletions->hints_dropped[node] = dropped;
    int64_t error_ms = world->nodes[node].wall_offset_ms;
    if (error_ms != 0 && llabs(error_ms) <= SHARED_CLOCK_STEP_MS_MAX &&
        (error_ms > 0 || !world->nodes[node].is_ready))
        deletions->misled_ns = world->now_ns;
    bool is_stopping = mesh_stage(core_mesh(core)) >= MESH_STOPPING;
    inventory_update(deletions->inventory, node, on_added, is_stopping ? on_lost : on_deleted);
}

void check_deletions_init(struct fleet *fleet)
{
    fleet->deletions = calloc(1, sizeof *fleet->deletions);
    require(fleet->deletions != NULL);
    fleet->deletions->inventory = inventory_new(fleet);
    if (fleet->world->subject == SUBJECT_MQTT) /* only then are there durable sessions */
        world_watch(fleet->world, (struct world_watcher){
                                      .state = fleet, .on_step = on_step, .on_ending = on_ending});
}

void check_deletions_clear(struct fleet *fleet)
{
    inventory_destroy(&fleet->deletions->inventory);
    free(fleet->deletions->messages);
    free(fleet->deletions);
}
