#include "tests/sim/checkers/devices/checks.h"

/* Each path has one publisher, so its last retained message is the value, unless an earlier one was
 * left unanswered on another connection. Observers fetch the values from every node. They also
 * subscribe as released clients do, and must see retained messages only, as updates. */

#include <string.h>

#include "proto/topic.h"
#include "tests/sim/checkers/devices/session_copies.h"

enum {
    ROWS_MAX = DEVICES_MAX * PATHS,
    RACE_MS = 35000 /* a node retries an unanswered write until emit.timeout */,
    REJOIN_MS = 4000 /* for links and logs, after a partition */
};

static bool has_raced(const struct fleet *fleet, const struct entry *entry)
{
    uint64_t since_ns = fleet_before(entry->sent_ns, RACE_MS);
    return fleet->devices[entry->device].raced_ns[entry->path] >= since_ns &&
           fleet->incidents.disturbed_ns >= since_ns;
}

static uint64_t newest_request_ns(const struct device *device, const struct entry *entry)
{
    uint64_t asked_ns = 0;
    for (uint32_t i = 0; i < SLOT_GROUP; i++)
        if (ledger_matches(device->index, i, entry) && device->slots[i].asked_ns > asked_ns)
            asked_ns = device->slots[i].asked_ns;
    return asked_ns;
}

/* Returns the scope of the nodes that published and sequenced a value. It includes the sequencers
 * just before, because a write waits until their successor has collected their logs. */
static struct scope scope_of_value(const struct fleet *fleet, const struct entry *entry)
{
    uint64_t before_ns = fleet_before(entry->sent_ns, RACE_MS);
    uint32_t nodes = fleet_origins(fleet, entry);
    nodes |= holders_sequencers(fleet, entry, nodes, entry->sent_ns);
    nodes |= holders_sequencers(fleet, entry, nodes, before_ns);
    struct scope scope = scope_of_nodes(fleet, nodes, before_ns);
    scope.since_ns = entry->sent_ns;
    return scope;
}

void check_retained_received(struct fleet *fleet, struct device *device, struct entry *entry,
                             const struct delivery *delivery)
{
    uint32_t *newest = &device->newest[entry->device].retained[entry->path];
    entry->receipts[device->index].is_replayed |= delivery->is_replay;
    if (entry->will != 0)
        return;
    if (!delivery->is_replay) {
        device->newest[entry->device].live_ns[entry->path] = fleet->world->now_ns;
        *newest = entry->number > *newest ? entry->number : *newest;
        return;
    }
    if (*newest == 0 || delivery->is_redelivery)
        return;
    const struct entry *newer = fleet_entry(fleet, *newest);
    struct scope scope = scope_of_value(fleet, newer);
    scope_add_nodes(&scope, fleet, NODE_BIT(device->node) | holders_last_sequencer(fleet, newer));
    enum waiver waiver = scope_trouble_waiver(fleet, scope);
    /* A barrier waits for an unanswered write for a second, and failover may take longer. */
    bool is_stored = newer->acked_ns != 0 && newer->acked_ns < newest_request_ns(device, entry);
    if (waiver == WAIVER_NODE_LOST)
        waiver = is_stored ? WAIVER_NONE : WAIVER_BARRIER;
    if (waiver == WAIVER_NONE && (newer->state == ENTRY_ABANDONED || has_raced(fleet, newer) ||
                                  (newer->level == 0 && newer->visit != entry->visit)))
        waiver = WAIVER_CONCURRENT;
    fleet_verify(fleet, PROMISE_NEWEST, entry->number >= *newest, waiver,
                 "d%u is replayed m%u after it has received m%u", device->index, entry->number,
                 *newest);
}

/* A message that clears has no payload to identify it, so the path's last one stands for it. */
void check_retained_cleared(const struct fleet *fleet, struct device *device, struct span path)
{
    char text[LEDGER_TEXT_BYTES];
    for (uint32_t number = fleet->ledger.count; number > 0; number--) {
        const struct entry *entry = fleet_entry(fleet, number);
        if (entry->clears && span_equal(path, ledger_path(entry, text))) {
            device->newest[entry->device].cleared[entry->path] = number;
            device->newest[entry->device].live_ns[entry->path] = fleet->world->now_ns;
            return;
        }
    }
}

/* ---- observers -------------------------------------------------------------------------------*/

void check_retained_ask(struct fleet *fleet)
{
    const struct topic_fetch fetch = {.selector = span_text("**"), .limit = ROWS_MAX};
    const struct subscription subscription = {.selector = span_text("t/+/a")};
    memset(fleet->stored, 0, sizeof fleet->stored);
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++) {
        if (!world_is_running(fleet->world, node))
            continue;
        fleet->unanswered++;
        fleet_ask(fleet, node, KIND_FETCH, QUESTION_VALUES << QUESTION_SHIFT | fleet->question,
                  &topic_fetch_schema, &fetch, (struct span){0});
        if (node == 0)
            fleet_ask(fleet, node, KIND_SUBSCRIBE, QUESTION_WATCH << QUESTION_SHIFT,
                      &subscription_schema, &subscription, (struct span){0});
    }
}

static const struct entry *retained_entry(struct fleet *fleet, struct span value)
{
    const struct entry *entry = ledger_find(&fleet->ledger, value);
    fleet_verify(fleet, PROMISE_WANTED, entry != NULL && entry->retain, WAIVER_NONE,
                 "an observer sees a value that nobody has retained");
    return entry;
}

void check_retained_heard(struct fleet *fleet, uint32_t observer, const struct message *message)
{
    struct span rows = message->body;
    struct topic_row row;
    enum error error;
    if (message->kind == KIND_UPDATE)
        (void)retained_entry(fleet, message->body);
    if (message->kind == KIND_DELIVER)
        fleet_verify(fleet, PROMISE_WANTED, false, WAIVER_NONE,
                     "an ordinary subscription receives an emitted message");
    if (message->kind != KIND_TOPICS || (message->correlation & QUESTION_MASK) != fleet->question)
        return;
    fleet->unanswered--;
    while (schema_group_next(&topic_row_schema, &rows, &row, &error)) {
        const struct entry *entry = retained_entry(fleet, row.value);
        if (entry != NULL)
            fleet->stored[observer][entry->device][entry->path] = entry->number;
    }
}

/* ---- when a period ends ----------------------------------------------------------------------*/

static bool has_majority_writes(const struct world *world)
{
    return world->min_members > (world->nodes_count - (world->spare != UINT32_MAX)) / 2;
}

/* Returns whether a majority has restarted without its data before the cluster was repaired. */
static bool has_lost_majority(const struct fleet *fleet, uint64_t since_ns)
{
    const struct incidents *incidents = &fleet->incidents;
    return incidents->majority_lost_ns >= since_ns && incidents->damaged_ns >= since_ns &&
           !fleet_syncs_files(fleet);
}

/* Returns whether nodes that had all started without their data during a partition have formed a
 * majority, and have written the value below a version that only the other side had. */
static bool is_of_new_majority(const struct fleet *fleet, const struct entry *latest)
{
    uint32_t started = fleet->incidents.unsynced;
    return (uint32_t)__builtin_popcount(started) >= fleet->world->min_members &&
           (latest->nodes & started) != 0 && !fleet_syncs_files(fleet) &&
           topic_version_compare(&latest->previous, &latest->answered) > 0;
}

/* A value is lost with its last copy, or to that of a rival sequencer which it never reached. */
static enum waiver failure_waiver(const struct fleet *fleet, const struct entry *latest)
{
    const struct incidents *incidents = &fleet->incidents;
    bool is_acked = latest->level > 0 && latest->will == 0;
    if (is_acked && has_majority_writes(fleet->world) && !has_lost_majority(fleet, latest->sent_ns))
        return is_of_new_majority(fleet, latest) ? WAIVER_STARTED_APART : WAIVER_NONE;
    /* A node that the others restart without counts as partitioned, and its file as a rival. */
    if (incidents->beyond_ns >= latest->sent_ns &&
        (holders_is_restored(fleet, latest) ||
         (holders_is_rolled_back(fleet, latest) && !fleet_syncs_files(fleet))))
        return WAIVER_BEYOND;
    struct scope scope = scope_of_value(fleet, latest);
    scope.since_ns = fleet_before(latest->sent_ns, REJOIN_MS);
    scope_add_nodes(&scope, fleet, holders_last_sequencer(fleet, latest));
    enum waiver waiver = scope_split_waiver(fleet, scope);
    if (!is_acked)
        return waiver;
    bool is_split =
        incidents->tangled_ns >= latest->sent_ns || incidents->split_seen_ns >= scope.since_ns;
    if (waiver == WAIVER_NONE || !is_split)
        return WAIVER_NONE;
    return has_majority_writes(fleet->world) ? WAIVER_BEYOND : WAIVER_PARTITION;
}

/* Returns whether the stored value can be an attempt with an unknown outcome that was executed
 * after the latest message had been sent. A removal, which is value 0, cannot be identified. */
static bool is_late_write(const struct fleet *fleet, const struct entry *latest, uint32_t value)
{
    const struct entry *stored =
        value == 0 || value == UINT32_MAX ? NULL : fleet_entry(fleet, value);
    /* A removal that finds no topic writes nothing, so it does not supersede an unacknowledged
     * value that only the other side of a partition holds. */
    if (latest->clears && latest->answered.instance == 0 && stored != NULL &&
        stored->acked_ns == 0 && fleet->incidents.split_seen_ns >= latest->sent_ns)
        return true;
    return has_raced(fleet, latest) && holders_is_rewritten(fleet, latest) &&
           (stored == NULL || stored->acked_ns == 0 || stored->sends > 1);
}

/* Returns whether a published will has lost its sequencer, and its client has logged in at another
 * node. The write is then not repeated, because it could replace that client's next value. */
static bool is_withdrawn_will(const struct fleet *fleet, const struct entry *latest)
{
    if (latest->will == 0)
        return false;
    const struct will *will = &fleet->wills[latest->will - 1];
    uint32_t sequencers = holders_sequencers(fleet, latest, will->hosts, latest->sent_ns);
    return will->seen_ns != 0 && will->returned_ns != 0 &&
           (will->successors & ~NODE_BIT(will->node)) != 0 &&
           incidents_any_lost(&fleet->incidents, sequencers, fleet->incidents.period_ns);
}

/* Returns whether the latest message must prevail over the stored one although a split was between
 * them. That requires its time, which a clear does not record. */
static bool is_ordered_by_time(const struct fleet *fleet, const struct entry *latest,
                               uint32_t value)
{
    const struct incidents *incidents = &fleet->incidents;
    if (value == UINT32_MAX || incidents->has_loss || latest->will != 0 ||
        latest->sent_ns < incidents->sides_ns || latest->acked_ns == 0 ||
        latest->acked_ns > incidents->sides_end_ns)
        return false;
    for (uint32_t number = 1; number <= latest->number; number++) {
        const struct entry *entry = fleet_entry(fleet, number);
        if (entry->clears && entry->device == latest->device && entry->path == latest->path &&
            entry->sent_ns >= incidents->period_ns)
            return false;
    }
    return true;
}

static enum waiver storage_waiver(const struct fleet *fleet, const struct entry *latest,
                                  uint32_t value)
{
    enum waiver waiver = failure_waiver(fleet, latest);
    if (waiver != WAIVER_NONE && !is_ordered_by_time(fleet, latest, value))
        return waiver;
    if (is_late_write(fleet, latest, value) || is_withdrawn_will(fleet, latest) ||
        (latest->level == 0 &&
         fleet->devices[latest->device].opened_ns >= fleet->incidents.period_ns))
        return WAIVER_CONCURRENT;
    if (latest->level > 0)
        return WAIVER_NONE;
    waiver = scope_trouble_waiver(fleet, scope_of_nodes(fleet, latest->nodes, latest->sent_ns));
    /* Its node may have read it only after becoming a minority, which refuses it. */
    if (waiver == WAIVER_NONE && latest->will == 0 &&
        session_copies_was_unready(fleet, fleet->devices[latest->device].node, latest->sent_ns))
        return WAIVER_NODE_LOST;
    return waiver;
}

static bool has_later(const struct device *device, const struct entry *value)
{
    const struct newest *newest = &device->newest[value->device];
    return newest->retained[value->path] > value->number ||
           newest->cleared[value->path] > value->number;
}

/* Returns the nodes of a clear that a device has received. It was the path's last one, or an
 * earlier one of this period that was never answered. */
static uint32_t nodes_of_clear(const struct fleet *fleet, const struct entry *last)
{
    uint32_t nodes = last->nodes;
    for (uint32_t number = 1; number < last->number; number++) {
        const struct entry *entry = fleet_entry(fleet, number);
        if (entry->clears && entry->device == last->device && entry->path == last->path &&
            entry->acked_ns == 0 && entry->sent_ns >= fleet->incidents.period_ns)
            nodes |= entry->nodes;
    }
    return nodes;
}

/* A live message supersedes the replay of its path, even an older one that a cut link has held up.
 * Returns the nodes that may have published such a message. */
static uint32_t find_superseding(const struct fleet *fleet, const struct device *device,
                                 const struct slot *slot, const struct entry *value)
{
    const struct newest *newest = &device->newest[value->device];
    uint32_t retained = newest->retained[value->path], cleared = newest->cleared[value->path];
    if (newest->live_ns[value->path] < slot->asked_ns)
        return 0;
    return (retained == 0 ? 0 : fleet_entry(fleet, retained)->nodes) |
           (cleared == 0 ? 0 : nodes_of_clear(fleet, fleet_entry(fleet, cleared)));
}

/* Does the same for the path's earlier wills that were published after the request. */
static uint32_t find_superseding_wills(const struct fleet *fleet, const struct device *device,
                                       const struct slot *slot, const struct entry *value)
{
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < fleet->wills_count; i++) {
        const struct entry *will = fleet_entry(fleet, fleet->wills[i].number);
        if (will->retain && will->device == value->device && will->path == value->path &&
            will->number < value->number && will->receipts[device->index].count > 0 &&
            fleet->wills[i].seen_ns >= slot->asked_ns)
            nodes |= fleet->wills[i].hosts;
    }
    return nodes;
}

/* Returns whether a message that had waited for the session's move has superseded the replay of a
 * level 0 value. That value's own message did not wait, and so does not follow it. */
static bool is_superseded_after_move(const struct fleet *fleet, const struct device *device,
                                     const struct slot *slot, const struct entry *value)
{
    const struct newest *newest = &device->newest[value->device];
    if (value->level > 0 || !device->is_durable || newest->retained[value->path] == 0 ||
        newest->live_ns[value->path] < slot->asked_ns)
        return false;
    const struct entry *live = fleet_entry(fleet, newest->retained[value->path]);
    return live->level > 0 && live->sent_ns < device->opened_ns &&
           (live->acked_ns == 0 || live->acked_ns >= slot->asked_ns);
}

static enum waiver replay_waiver(const struct fleet *fleet, const struct device *device,
                                 const struct slot *slot, const struct entry *value)
{
    uint64_t since_ns = fleet->incidents.period_ns;
    bool is_replayed = value->acked_ns != 0 && value->acked_ns < slot->asked_ns;
    uint32_t nodes = fleet_origins(fleet, value) | NODE_BIT(device->node);
    struct scope scope = scope_of_nodes(fleet, nodes, since_ns);
    enum waiver waiver = scope_overlap_waiver(fleet, scope);
    if (waiver != WAIVER_NONE)
        return waiver;
    uint32_t awaited = scope_of_value(fleet, value).nodes | holders_last_sequencer(fleet, value) |
                       find_superseding(fleet, device, slot, value) |
                       find_superseding_wills(fleet, device, slot, value);
    if ((slot->skipped & (nodes | awaited)) != 0 || (fleet->incidents.unsynced & nodes) != 0)
        return WAIVER_BARRIER;
    if (check_access_may_deny(fleet, device, value))
        return WAIVER_REVOKED;
    if (value->receipts[device->index].is_dropped)
        return WAIVER_INBOX_FULL;
    if (value->number != fleet->devices[value->device].latest[value->path] &&
        has_later(device, value))
        return WAIVER_CONCURRENT;
    if (is_superseded_after_move(fleet, device, slot, value))
        return WAIVER_MOVED;
    if (is_replayed)
        return WAIVER_NONE;
    if (value->state != ENTRY_ACCEPTED || value->level == 0 || slot->level == 0)
        return scope_trouble_waiver(fleet, scope);
    return WAIVER_NONE;
}

/* A subscription that was made on this connection has had the value, replayed or live. */
static void verify_subscriber(struct fleet *fleet, const struct device *device,
                              const struct entry *value)
{
    const struct receipt *receipt = &value->receipts[device->index];
    uint64_t since_ns = fleet->incidents.period_ns;
    if (device->state != DEVICE_OPEN || (device->skips_own && value->device == device->index))
        return;
    for (uint32_t i = 0; i < SLOT_GROUP; i++) {
        const struct slot *slot = &device->slots[i];
        if (slot->state != SLOT_CONFIRMED || slot->visit != device->visit || !slot->wants_replay ||
            !ledger_matches(device->index, i, value) ||
            (slot->confirmed_ns < since_ns && value->sent_ns < since_ns))
            continue;
        bool has_it = receipt->is_replayed || receipt->is_merged || receipt->count > 0;
        fleet_verify(fleet, PROMISE_REPLAY, has_it, replay_waiver(fleet, device, slot, value),
                     "d%u lacks the stored m%u for slot %u, confirmed at %.3f s", device->index,
                     value->number, i, (double)slot->confirmed_ns / 1e9);
    }
}

static void settle_path(struct fleet *fleet, const struct device *publisher, uint32_t path)
{
    struct entry *latest = fleet_entry(fleet, publisher->latest[path]);
    uint32_t value = UINT32_MAX;
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++) {
        uint32_t stored = fleet->stored[node][publisher->index][path];
        if (!world_is_running(fleet->world, node))
            continue;
        if (value != UINT32_MAX)
            fleet_verify(fleet, PROMISE_STORED, stored == value, WAIVER_NONE,
                         "n%u stores m%u, and another node m%u", node, stored, value);
        value = stored;
    }
    bool is_stored = value == (latest->clears ? 0 : latest->number);
    if (latest->state == ENTRY_ACCEPTED && !latest->is_displaced)
        fleet_verify(fleet, PROMISE_STORED, is_stored, storage_waiver(fleet, latest, value),
                     "m%u is stored instead of m%u%s", value, latest->number,
                     latest->clears ? ", which clears" : "");
    latest->is_displaced |= !is_stored && latest->state == ENTRY_ACCEPTED && !fleet->is_trial;
    for (uint32_t i = 0; i < fleet->count && value != 0 && value != UINT32_MAX; i++)
        verify_subscriber(fleet, &fleet->devices[i], fleet_entry(fleet, value));
}

void check_retained_settle(struct fleet *fleet)
{
    for (uint32_t i = 0; i < fleet->count; i++)
        for (uint32_t path = 0; path < PATHS; path++)
            if (fleet->devices[i].latest[path] != 0)
                settle_path(fleet, &fleet->devices[i], path);
}
