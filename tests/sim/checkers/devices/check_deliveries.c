#include "tests/sim/checkers/devices/checks.h"

/* A message is owed to each subscription that was confirmed when it was first sent. The debt is due
 * once the publisher has its acknowledgement, and is void if the subscriber gives up the
 * subscription or the session first. */

#include <inttypes.h>

#include "tests/sim/checkers/devices/check_bound.h"
#include "tests/sim/checkers/devices/check_control.h"
#include "tests/sim/checkers/devices/check_hint_window.h"
#include "tests/sim/checkers/devices/session_copies.h"

enum {
    WILL_MARGIN_MS = 100, /* a node may publish a will before its client notices the end */
    TTL_MARGIN_MS = 500,
    HINT_MS = 9500,   /* a route without progress has hints after this, at the earliest */
    LOGIN_MS = 3500,  /* from a new session to its WELCOME: a barrier, and a silent replica */
    MERGE_MS = 30000, /* after a partition, nodes deliver the retained values that they pull */
};

static bool is_skipped_own(const struct device *device, const struct entry *entry)
{
    return device->skips_own && entry->device == device->index;
}

static void record_debt(struct fleet *fleet, const struct device *device, struct entry *entry)
{
    struct receipt *receipt = &entry->receipts[device->index];
    uint64_t before_ns = fleet_before(fleet->world->now_ns, entry->will != 0 ? WILL_MARGIN_MS : 0);
    for (uint32_t i = 0; i < SLOT_GROUP && !is_skipped_own(device, entry); i++) {
        const struct slot *slot = &device->slots[i];
        uint8_t level = slot->level < entry->level ? slot->level : entry->level;
        if (slot->state != SLOT_CONFIRMED || slot->confirmed_ns > before_ns ||
            !ledger_matches(device->index, i, entry) ||
            (level == 0 && (device->state != DEVICE_OPEN || device->opened_ns > before_ns)) ||
            (receipt->is_owed && level <= receipt->level))
            continue;
        receipt->is_owed = receipt->was_owed = true;
        receipt->slot = (uint8_t)i;
        receipt->level = level;
        receipt->confirmed_ns = slot->confirmed_ns;
    }
}

void check_deliveries_sent(struct fleet *fleet, struct entry *entry, uint32_t node)
{
    uint32_t nodes = node == UINT32_MAX ? UINT32_MAX : NODE_BIT(node);
    entry->nodes |= node == UINT32_MAX ? 0 : nodes;
    entry->sends++;
    if (entry->sends > 1 && entry->retain)
        fleet->devices[entry->device].raced_ns[entry->path] = fleet->world->now_ns;
    for (uint32_t i = 0; i < fleet->count && !entry->clears; i++) {
        struct receipt *receipt = &entry->receipts[i];
        if (entry->sends == 1)
            record_debt(fleet, &fleet->devices[i], entry);
        const struct slot *slot = &fleet->devices[i].slots[receipt->slot];
        receipt->skipped |= slot->level == 0 ? slot->skipped & nodes : 0;
        receipt->unaware |= slot->unaware & nodes;
    }
    holders_note_sent(fleet, entry);
    check_groups_sent(fleet, entry, node);
}

/* ---- on receipt ------------------------------------------------------------------------------*/

static bool has_subscription(const struct device *device, const struct entry *entry,
                             const struct delivery *delivery)
{
    for (uint32_t i = 0; i < SLOTS; i++) {
        const struct slot *slot = &device->slots[i];
        bool is_for_it = delivery->group != 0 ? i == delivery->group : i < SLOT_GROUP;
        /* What waits in the inbox outlasts its subscription. */
        uint64_t since_ns = delivery->is_replay ? device->session_ns : entry->sent_ns;
        if (is_for_it && ledger_matches(device->index, i, entry) &&
            (slot->state != SLOT_NONE || slot->ended_ns >= since_ns) &&
            (!delivery->is_replay || slot->wants_replay) && delivery->level <= slot->level)
            return true;
    }
    return false;
}

/* A message from before the session began may come from the inbox of the previous one. */
static struct scope scope_of_unwanted(const struct fleet *fleet, const struct device *device,
                                      const struct entry *entry)
{
    struct scope scope = scope_of_delivery(fleet, device, entry);
    if (entry->sent_ns < device->session_ns)
        scope_add_nodes(&scope, fleet, holders_of_session(fleet, device, entry->sent_ns));
    return scope;
}

static void verify_intact(struct fleet *fleet, const struct device *device,
                          const struct entry *entry, const struct delivery *delivery)
{
    char text[LEDGER_TEXT_BYTES];
    struct span path = ledger_path(entry, text);
    struct scope scope = scope_of_unwanted(fleet, device, entry);
    scope.since_ns = device->session_ns;
    scope_add_session(&scope, fleet, device);
    bool has_header = entry->has_header && device->protocol != PROTOCOL_MQTT3;
    fleet_verify(fleet, PROMISE_WANTED,
                 span_equal(delivery->path, path) && delivery->level <= entry->level &&
                     (!delivery->is_replay || entry->retain) &&
                     span_equal(delivery->header, has_header ? path : span_text("")),
                 WAIVER_NONE, "d%u receives m%u with another path, level, flag or header",
                 device->index, entry->number);
    fleet_verify(fleet, PROMISE_WANTED, has_subscription(device, entry, delivery),
                 scope_split_waiver(fleet, scope),
                 "d%u receives m%u at level %u, which none of its subscriptions allows",
                 device->index, entry->number, delivery->level);
}

static void verify_wanted(struct fleet *fleet, const struct device *device,
                          const struct entry *entry, const struct delivery *delivery)
{
    const struct receipt *receipt = &entry->receipts[device->index];
    uint64_t now_ns = fleet->world->now_ns;
    struct scope scope = scope_of_unwanted(fleet, device, entry);
    enum waiver waiver = scope_split_waiver(fleet, scope);
    bool has_moved = delivery->level == 0 && (entry->nodes & ~NODE_BIT(device->node)) != 0;
    if (is_skipped_own(device, entry) && entry->session == device->session && entry->will == 0)
        fleet_verify(fleet, PROMISE_WANTED, false, has_moved ? WAIVER_MOVED : waiver,
                     "d%u receives its own m%u", device->index, entry->number);
    if (entry->acked_ns != 0 && entry->acked_ns < device->session_ns && entry->sends == 1)
        fleet_verify(fleet, PROMISE_WANTED, false, waiver,
                     "d%u receives m%u, which is older than its session", device->index,
                     entry->number);
    if (receipt->is_owed && device->slots[receipt->slot].withdrawn_ns < entry->sent_ns)
        fleet_verify(fleet, PROMISE_WANTED, delivery->level >= receipt->level, waiver,
                     "d%u receives m%u at level %u instead of %u", device->index, entry->number,
                     delivery->level, receipt->level);
    if (entry->ttl_ms != 0 && entry->acked_ns != 0 && !delivery->is_redelivery &&
        device->slow_ns < entry->sent_ns)
        fleet_verify(fleet, PROMISE_WANTED,
                     now_ns < entry->acked_ns + (entry->ttl_ms + TTL_MARGIN_MS) * MS_NS,
                     scope_impairment_waiver(fleet, scope),
                     "d%u receives m%u after its ttl of %u ms", device->index, entry->number,
                     entry->ttl_ms);
}

/* A resent message may be delivered late if its first copy rightly was not. */
static enum waiver order_waiver(const struct fleet *fleet, const struct device *device,
                                const struct entry *entry)
{
    const struct receipt *receipt = &entry->receipts[device->index];
    bool may_have_missed = !receipt->was_owed || receipt->unaware != 0 || receipt->level == 0 ||
                           entry->ttl_ms != 0 || receipt->is_dropped ||
                           device->slots[receipt->slot].withdrawn_ns >= entry->sent_ns ||
                           check_access_may_deny(fleet, device, entry);
    if (entry->sends > 1 && may_have_missed)
        return WAIVER_RETRIED;
    struct scope scope = scope_of_delivery(fleet, device, entry);
    /* One cut link is a partition too. Its hints stay behind when their publisher changes nodes. */
    if (entry->acked_ns >= entry->sent_ns + HINT_MS * MS_NS && !fleet->incidents.is_scripted &&
        entry->nodes != NODE_BIT(fleet->devices[entry->device].node) &&
        scope_impairment_waiver(fleet, scope) == WAIVER_IMPAIRED)
        return WAIVER_PARTITION;
    /* The client can resume its discarded session on a node that has yet to notice a cut. */
    if (entry->sent_ns < device->session_ns && device->is_discard_unsure &&
        device->opened_ns > device->discarded_ns)
        return scope_impairment_waiver(fleet, scope_of_unwanted(fleet, device, entry));
    /* A cut-off replica can bring back the inbox of an ended session, behind newer messages. */
    bool is_ordered = receipt->level > 0 && entry->sent_ns >= device->session_ns;
    return is_ordered ? scope_division_waiver(fleet, scope)
                      : scope_split_waiver(fleet, scope_of_unwanted(fleet, device, entry));
}

/* Checks a message against the newest one of a class that it must not follow. */
static void verify_order(struct fleet *fleet, const struct device *device,
                         const struct entry *entry, uint32_t newest, bool spans_connections)
{
    if (newest == 0)
        return;
    const struct entry *other = fleet_entry(fleet, newest);
    /* While a role is undefined, a message that is denied waits, and readable ones overtake it. */
    if (!ledger_is_secret(other) && check_access_may_deny(fleet, device, entry) &&
        check_control_may_have_labeled(fleet, device))
        return;
    /* `visit` is that of its first attempt, but it may have come by another node's connection. */
    bool has_moved = !spans_connections && (other->nodes & ~entry->nodes) != 0;
    if (spans_connections ? other->session == entry->session : other->visit == entry->visit)
        fleet_verify(fleet, PROMISE_ORDER, newest < entry->number,
                     has_moved ? WAIVER_RETRIED : order_waiver(fleet, device, entry),
                     "d%u receives m%u of d%u after m%u", device->index, entry->number,
                     entry->device, newest);
}

static void raise_to(uint32_t *newest, uint32_t number)
{
    *newest = number > *newest ? number : *newest;
}

/* Returns whether no failover, move or stalled window can have delayed the message. */
static bool is_undisturbed(const struct fleet *fleet, const struct device *device,
                           const struct entry *entry)
{
    uint64_t since_ns = fleet_before(entry->sent_ns, LOGIN_MS);
    return entry->sends == 1 && device->opened_ns < since_ns && device->slow_ns < since_ns &&
           device->lazy_ns < since_ns && fleet->incidents.disturbed_ns < since_ns;
}

/* A retained message that needs a grant arrives as a value once suspended grants are back. */
static bool may_follow_suspension(const struct fleet *fleet, const struct entry *entry)
{
    return entry->retain && ledger_is_secret(entry) &&
           fleet->incidents.disturbed_ns >= entry->sent_ns;
}

/* Level 0 may overtake only such delayed messages, and is ordered while both connections last. */
static void verify_first(struct fleet *fleet, struct device *device, const struct entry *entry,
                         const struct delivery *delivery)
{
    struct newest *newest = &device->newest[entry->device];
    if (delivery->level > 0) {
        verify_order(fleet, device, entry, newest->queued, true);
        if (is_undisturbed(fleet, device, entry))
            verify_order(fleet, device, entry, newest->any, false);
        raise_to(&newest->queued, entry->number);
    } else if (device->opened_ns < entry->sent_ns && !may_follow_suspension(fleet, entry)) {
        verify_order(fleet, device, entry, entry->level == 0 ? newest->any : newest->acked, false);
    }
    raise_to(&newest->any, entry->number);
    if (entry->level > 0)
        raise_to(&newest->acked, entry->number);
}

/* At level 1, only a publisher's retry or the subscriber's reconnect explains a repeat. */
static void verify_repeat(struct fleet *fleet, const struct device *device,
                          const struct entry *entry, const struct delivery *delivery)
{
    const struct receipt *receipt = &entry->receipts[device->index];
    /* An unplugged node holds back a level 2 message that its publisher may retry. */
    bool is_held = delivery->level == 2 && entry->sends > 1 && receipt->position != 0 &&
                   entry->session == fleet->devices[entry->device].session;
    struct scope scope = scope_of_delivery(fleet, device, entry);
    enum waiver waiver = (is_held ? scope_division_waiver : scope_split_waiver)(fleet, scope);
    bool is_resumed = delivery->level == 1 && receipt->visit != device->visit &&
                      delivery->is_redelivery && delivery->position == receipt->position;
    bool is_safe = fleet->world->is_safe && delivery->level == 2 && device->is_durable;
    if (is_safe || (entry->level == 0 && !entry->retain))
        waiver = WAIVER_NONE;
    /* The level 0 copy can also be the first, if a later subscription takes the addressed one. That
     * one is refused and repeated until the former host has closed the session, after WELCOME. */
    bool has_moved = delivery->level == 0
                         ? device->opened_ns >= entry->sent_ns
                         : receipt->position == 0 && receipt->level == 0 &&
                               device->opened_ns + LOGIN_MS * MS_NS >= entry->sent_ns;
    if (has_moved && device->is_durable)
        waiver = WAIVER_MOVED; /* level 0 is deduplicated per node .. */
    else if (delivery->level > 0 && receipt->position == 0 && entry->sends > 1)
        waiver = WAIVER_RETRIED; /* .. and apart from the inbox */
    fleet_verify(fleet, PROMISE_ONCE,
                 receipt->count == 0 || is_resumed || (entry->level == 1 && entry->sends > 1),
                 waiver,
                 "d%u receives m%u again at level %u: position %" PRIu64 " after %" PRIu64
                 "; it was sent %u times",
                 device->index, entry->number, delivery->level, delivery->position,
                 receipt->position, entry->sends);
}

/* A merged value arrives at level 0, apart from its message and in addition to it. A node
 * cannot distinguish the end of a partition from the delayed frames of a crashed member. */
static bool may_be_merged(const struct fleet *fleet, const struct device *device,
                          const struct entry *entry, const struct delivery *delivery)
{
    uint64_t since_ns = fleet_before(fleet->world->now_ns, MERGE_MS);
    uint64_t revived_ns = fleet->incidents.revived_ns[device->node];
    return entry->retain && delivery->level == 0 &&
           (fleet->incidents.partition_ns >= since_ns ||
            (revived_ns >= since_ns && revived_ns >= entry->sent_ns));
}

static void receive_live(struct fleet *fleet, struct device *device, struct entry *entry,
                         const struct delivery *delivery)
{
    struct receipt *receipt = &entry->receipts[device->index];
    bool is_repeat = receipt->count > 0 && receipt->session == device->session;
    if (may_be_merged(fleet, device, entry, delivery)) {
        fleet_verify(fleet, PROMISE_ONCE, !is_repeat, WAIVER_PARTITION,
                     "d%u receives the retained m%u again", device->index, entry->number);
        /* Only its first copy has an order. */
        bool is_first = !receipt->is_merged;
        receipt->is_merged = true;
        if (entry->will != 0 && is_first)
            check_wills_received(fleet, device, entry, false);
        return;
    }
    if (entry->will != 0) {
        check_wills_received(fleet, device, entry,
                             is_repeat && !(delivery->level == 1 && delivery->is_redelivery));
    } else {
        if (is_repeat || receipt->count == 0)
            verify_repeat(fleet, device, entry, delivery);
        if (receipt->count == 0)
            verify_first(fleet, device, entry, delivery);
        if (!is_repeat)
            verify_wanted(fleet, device, entry, delivery);
    }
    if (delivery->level > 0 && entry->will == 0 && entry->sent_ns < device->opened_ns)
        device->backlog_ns = fleet->world->now_ns;
    receipt->count++;
    receipt->session = device->session;
    receipt->visit = device->visit;
    receipt->position = delivery->position;
}

void check_deliveries_received(struct fleet *fleet, struct device *device,
                               const struct delivery *delivery)
{
    if (delivery->payload.bytes == 0) {
        check_retained_cleared(fleet, device, delivery->path);
        return;
    }
    struct entry *entry = ledger_find(&fleet->ledger, delivery->payload);
    if (entry == NULL || delivery->group >= SLOTS ||
        (delivery->group != 0 && delivery->group < SLOT_GROUP)) {
        fleet_verify(fleet, PROMISE_WANTED, false, WAIVER_NONE,
                     "d%u receives a message that nobody has published", device->index);
        return;
    }
    verify_intact(fleet, device, entry, delivery);
    check_access_received(fleet, device, entry, delivery);
    if (!delivery->is_replay)
        check_bound_received(fleet, device, entry, delivery);
    if (delivery->group != 0) {
        check_groups_received(fleet, device, entry, delivery);
        return;
    }
    if (!delivery->is_replay)
        receive_live(fleet, device, entry, delivery);
    if (entry->retain)
        check_retained_received(fleet, device, entry, delivery);
}

/* ---- when a period ends ----------------------------------------------------------------------*/

/* A node commits all its sessions in one order, so any silent member can delay a delivery. After
 * a long absence, a message can also expire behind those that have waited for the client. */
static bool may_have_expired(const struct fleet *fleet, const struct device *device,
                             const struct entry *entry)
{
    uint64_t since_ns = entry->sent_ns;
    return entry->ttl_ms != 0 &&
           (device->opened_ns >= since_ns || device->slow_ns >= since_ns ||
            device->lazy_ns >= since_ns || fleet->incidents.disturbed_ns >= since_ns ||
            device->backlog_ns + TTL_MARGIN_MS * MS_NS >= since_ns + entry->ttl_ms * MS_NS);
}

/* Returns whether the message's last copy ended with a node, or whether it never had one because
 * its subscription was destroyed or its session unknown. */
static bool has_no_copy(const struct fleet *fleet, const struct device *device,
                        const struct entry *entry)
{
    const struct receipt *receipt = &entry->receipts[device->index];
    if (receipt->copies != COPIES_UNSEEN)
        return receipt->copies == COPIES_DESTROYED && !fleet_syncs_files(fleet);
    return receipt->is_unlisted || device->slots[receipt->slot].destroyed_ns >= entry->sent_ns;
}

static enum waiver partition_waiver(const struct fleet *fleet, const struct device *device,
                                    const struct entry *entry)
{
    const struct incidents *incidents = &fleet->incidents;
    uint64_t since_ns = entry->sent_ns;
    uint32_t nodes = fleet_origins(fleet, entry);
    bool is_cut_off = incidents_any_apart(incidents, nodes, device->node, since_ns);
    const struct receipt *receipt = &entry->receipts[device->index];
    if (!device->is_durable)
        return is_cut_off ? WAIVER_PARTITION : WAIVER_NONE;
    struct scope scope = scope_of_nodes(fleet, nodes, since_ns);
    scope_add_session(&scope, fleet, device);
    if (scope_is_damaged(fleet, scope) &&
        (has_no_copy(fleet, device, entry) || receipt->has_collided))
        return WAIVER_BEYOND;
    /* A file can bring back a session that has expired with its inbox, and so can a node that has
     * been absent for longer than the hint window. */
    if (((scope_is_damaged(fleet, scope) && fleet->world->disk_topics != NULL) ||
         (fleet->world->outlasts_hints && incidents->partition_ns >= since_ns)) &&
        device->lapsed_ns >= since_ns)
        return WAIVER_EXPIRED;
    if (incidents->partition_ns < since_ns)
        return WAIVER_NONE;
    if ((receipt->unaware & nodes) != 0 && (receipt->is_unrouted || receipt->level == 0))
        return WAIVER_UNLEARNED;
    return receipt->has_collided ? WAIVER_PARTITION : WAIVER_NONE;
}

static enum waiver loss_waiver(const struct fleet *fleet, const struct device *device,
                               const struct entry *entry)
{
    const struct receipt *receipt = &entry->receipts[device->index];
    if (receipt->level == 0) {
        uint32_t nodes = entry->nodes | NODE_BIT(device->node);
        enum waiver trouble = scope_split_waiver(fleet, scope_of_delivery(fleet, device, entry));
        if (trouble == WAIVER_NONE)
            trouble = scope_trouble_waiver(fleet, scope_of_nodes(fleet, nodes, entry->sent_ns));
        if (trouble != WAIVER_NONE)
            return trouble;
        if (device->slow_ns >= entry->sent_ns)
            return WAIVER_SLOW;
        /* Its node may have read it only after becoming a minority, which refuses to retain. */
        if (entry->level == 0 && entry->retain && entry->will == 0 &&
            session_copies_was_unready(fleet, fleet->devices[entry->device].node, entry->sent_ns))
            return WAIVER_NODE_LOST;
    }
    bool is_safe = fleet->world->is_safe && device->is_durable && receipt->level > 0;
    enum waiver waiver = is_safe ? WAIVER_NONE : partition_waiver(fleet, device, entry);
    if (waiver != WAIVER_NONE)
        return waiver;
    if (!is_safe && (receipt->skipped & fleet_origins(fleet, entry)) != 0)
        return WAIVER_BARRIER;
    /* A new session inherits what was acknowledged before its login, but no subscription. */
    if (!is_safe && device->forfeited_ns >= entry->sent_ns &&
        (entry->will != 0 || entry->acked_ns + LOGIN_MS * MS_NS >= device->forfeited_ns ||
         device->stale_ns >= entry->sent_ns))
        return WAIVER_FORFEITED;
    /* The answer cannot count what is dropped when two inboxes are merged. */
    if (receipt->is_dropped &&
        (entry->may_be_dropped || fleet->incidents.disturbed_ns >= entry->sent_ns))
        return WAIVER_INBOX_FULL;
    if (check_access_may_deny(fleet, device, entry))
        return WAIVER_REVOKED;
    return may_have_expired(fleet, device, entry) ? WAIVER_EXPIRED : WAIVER_NONE;
}

/* Returns whether the debt is decided. That of an absent subscriber waits for its return. */
static bool settle_receipt(struct fleet *fleet, const struct device *device,
                           const struct entry *entry)
{
    const struct receipt *receipt = &entry->receipts[device->index];
    bool is_gone = device->slots[receipt->slot].renounced_ns >= entry->sent_ns ||
                   (receipt->level == 0 && device->ended_ns >= entry->sent_ns);
    bool has_it = receipt->count > 0 || receipt->is_merged;
    if (!has_it && is_gone)
        return true;
    if (!has_it && device->state != DEVICE_OPEN)
        return false;
    enum promise promise = receipt->level == 0  ? PROMISE_UNACKED
                           : device->is_durable ? PROMISE_DURABLE
                                                : PROMISE_CONNECTED;
    enum waiver waiver = loss_waiver(fleet, device, entry);
    if (!has_it && waiver == WAIVER_NONE && promise == PROMISE_DURABLE)
        waiver = check_hint_window_excuse(fleet, UINT32_C(1) << device->index, entry);
    fleet_verify(fleet, promise, has_it, waiver,
                 "d%u lacks m%u of d%u at level %u, sent at %.3f s and acknowledged at %.3f s",
                 device->index, entry->number, entry->device, receipt->level,
                 (double)entry->sent_ns / 1e9, (double)entry->acked_ns / 1e9);
    return true;
}

static bool settle_entry(struct fleet *fleet, struct entry *entry)
{
    if (entry->state != ENTRY_ACCEPTED)
        return entry->state == ENTRY_ABANDONED;
    bool is_settled = check_groups_settle(fleet, entry);
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct receipt *receipt = &entry->receipts[i];
        if (receipt->is_owed && !settle_receipt(fleet, &fleet->devices[i], entry))
            is_settled = false;
        else if (!fleet->is_trial)
            receipt->is_owed = false;
    }
    return is_settled;
}

void check_deliveries_settle(struct fleet *fleet)
{
    struct ledger *ledger = &fleet->ledger;
    check_hint_window_settle(fleet);
    for (uint32_t i = ledger->settled; i < ledger->count && !fleet->lacks; i++) {
        struct entry *entry = &ledger->entries[i];
        bool is_settled = settle_entry(fleet, entry);
        if (is_settled && i == ledger->settled && !fleet->is_trial)
            ledger->settled++;
    }
}
