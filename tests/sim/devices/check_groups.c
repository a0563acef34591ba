#include "tests/sim/devices/checks.h"

/* A message is owed to each group that had a confirmed member when it was sent. Which member was
 * chosen is not visible, so the waivers depend on what happened to any of them. An anchor is a
 * member that has been connected ever since: it can always take over. */

#include "tests/sim/devices/device.h"

enum { LINGER_MS = 3000, UNDETECTED_MS = 5000, ADOPTION_MS = 12000 };

static bool is_member(const struct device *device, uint32_t slot)
{
    return device->slots[slot].state == SLOT_CONFIRMED;
}

void check_groups_sent(struct fleet *fleet, struct entry *entry, uint32_t node)
{
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS && entry->will == 0; slot++) {
        struct receipt *receipt = &entry->groups[slot - SLOT_GROUP];
        bool has_member = false, is_known = false;
        for (uint32_t i = 0; i < fleet->count && ledger_matches(0, slot, entry); i++) {
            const struct slot *membership = &fleet->devices[i].slots[slot];
            if (!is_member(&fleet->devices[i], slot))
                continue;
            has_member = true;
            is_known |= (membership->unaware & NODE_BIT(node)) == 0;
            receipt->level = membership->level < entry->level ? membership->level : entry->level;
        }
        if (entry->sends == 1)
            receipt->is_owed = has_member && receipt->level > 0;
        receipt->unaware |= is_known ? 0 : NODE_BIT(node);
    }
}

static void note_leaving(const struct fleet *fleet, struct group *group, bool ends_session)
{
    uint64_t now_ns = fleet->world->now_ns;
    group->churn_ns = now_ns + LINGER_MS * MS_NS;
    if (!ends_session)
        return;
    bool is_adopted = fleet->incidents.disturbed_ns == UINT64_MAX;
    uint64_t ghost_ns = now_ns + (is_adopted ? FLEET_GRACE_MS + ADOPTION_MS : LINGER_MS) * MS_NS;
    group->left_ns = group->churn_ns;
    group->ghost_ns = ghost_ns > group->ghost_ns ? ghost_ns : group->ghost_ns;
}

void check_groups_left(struct fleet *fleet, const struct device *device, bool ends_session)
{
    uint32_t bit = UINT32_C(1) << device->index;
    bool has_earlier_line = device->ending != ENDING_TAKEOVER && device_has_old_line(fleet, device);
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS; slot++) {
        struct group *group = &fleet->groups[slot - SLOT_GROUP];
        if (!ends_session && !has_earlier_line)
            group->unread &= ~bit;
        if (device->slots[slot].state == SLOT_NONE)
            continue;
        note_leaving(fleet, group, ends_session);
        if (ends_session && device->ending == ENDING_TAKEOVER)
            group->unread |= bit;
    }
}

void check_groups_hung_up(struct fleet *fleet, const struct device *device)
{
    uint32_t bit = UINT32_C(1) << device->index;
    for (uint32_t i = 0; i < SLOTS - SLOT_GROUP; i++) {
        if ((fleet->groups[i].unread & bit) != 0)
            note_leaving(fleet, &fleet->groups[i], true);
        fleet->groups[i].unread &= ~bit;
    }
}

/* Returns the scope of the message, its publisher and all members. */
static struct scope scope_of_group(const struct fleet *fleet, uint32_t slot,
                                   const struct entry *entry)
{
    struct scope scope = scope_of_nodes(fleet, entry->nodes, entry->sent_ns);
    for (uint32_t i = 0; i < fleet->count; i++) {
        if (i == entry->device || fleet->devices[i].slots[slot].is_wanted)
            scope_add_session(&scope, fleet, &fleet->devices[i]);
    }
    return scope;
}

void check_groups_received(struct fleet *fleet, const struct device *device, struct entry *entry,
                           const struct delivery *delivery)
{
    struct receipt *receipt = &entry->groups[delivery->group - SLOT_GROUP];
    const struct group *group = &fleet->groups[delivery->group - SLOT_GROUP];
    uint64_t since_ns = entry->sent_ns;
    bool has_cause =
        delivery->level == 1 && (entry->sends > 1 || group->churn_ns >= since_ns ||
                                 fleet->incidents.loss_ns >= fleet_before(since_ns, LINGER_MS));
    struct scope scope = scope_of_group(fleet, delivery->group, entry);
    /* A replica of a member's inbox may have had the message when it was cut off. */
    for (uint32_t i = 0; i < fleet->count; i++)
        if (fleet->devices[i].slots[delivery->group].is_wanted)
            scope.nodes |= holders_of_session(fleet, &fleet->devices[i], since_ns);
    enum waiver waiver = scope_split_waiver(fleet, scope);
    if (entry->level == 0)
        waiver = WAIVER_NONE;
    else if (waiver == WAIVER_NONE && scope.has_lost_node &&
             fleet->incidents.loss_ns >= fleet_before(since_ns, UNDETECTED_MS))
        waiver = WAIVER_NODE_LOST; /* the publisher's, or one that was passing the message on */
    else if (waiver == WAIVER_NONE && delivery->level == 1 && entry->path == PATH_SECRET_JOB &&
             fleet->has_grants)
        waiver = WAIVER_REVOKED;
    fleet_verify(fleet, PROMISE_MEMBER, receipt->count == 0 || has_cause, waiver,
                 "d%u receives m%u for slot %u at level %u, which d%u has received", device->index,
                 entry->number, delivery->group, delivery->level, receipt->device);
    receipt->count++;
    receipt->device = (uint8_t)device->index;
}

struct roll {
    bool has_anchor, has_absent, has_laggard, may_deny, has_forfeited, are_durable;
    bool has_unknown; /* a membership was destroyed, or unknown to the publisher's node */
};

static struct roll call_roll(const struct fleet *fleet, uint32_t slot, const struct entry *entry)
{
    struct roll roll = {.are_durable = true};
    uint64_t since_ns = entry->sent_ns;
    for (uint32_t i = 0; i < fleet->count; i++) {
        const struct device *device = &fleet->devices[i];
        if (!device->slots[slot].is_wanted)
            continue;
        bool may_deny = check_access_may_deny(fleet, device, entry);
        roll.are_durable &= device->is_durable && !entry->receipts[i].has_collided;
        roll.has_unknown |=
            entry->receipts[i].is_unlisted || device->slots[slot].destroyed_ns >= since_ns;
        roll.may_deny |= may_deny;
        roll.has_forfeited |= device->forfeited_ns >= since_ns;
        roll.has_absent |= device->state != DEVICE_OPEN && device->slots[slot].state != SLOT_NONE;
        roll.has_laggard |= device->state != DEVICE_OPEN || device->opened_ns >= since_ns ||
                            device->slow_ns >= since_ns || device->lazy_ns >= since_ns;
        roll.has_anchor |=
            is_member(device, slot) && device->state == DEVICE_OPEN && !may_deny &&
            device->opened_ns < since_ns && device->slots[slot].confirmed_ns < since_ns &&
            device->slots[slot].unaware == 0 &&
            !incidents_any_apart(&fleet->incidents, UINT32_MAX, device->node, since_ns);
    }
    return roll;
}

/* Returns whether a node was lost on which a member's broken connection may still have been open
 * when the message was sent. */
static bool has_lost_half_open(const struct fleet *fleet, uint32_t slot, uint64_t sent_ns)
{
    uint64_t since_ns = fleet_before(sent_ns, FLEET_HALF_OPEN_MS);
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < fleet->count; i++) {
        if (fleet->devices[i].slots[slot].is_wanted)
            nodes |= fleet_nodes_of(fleet, &fleet->devices[i], since_ns);
    }
    return incidents_any_lost(&fleet->incidents, nodes, sent_ns);
}

static enum waiver loss_waiver(const struct fleet *fleet, uint32_t slot, const struct entry *entry,
                               struct roll roll)
{
    const struct receipt *receipt = &entry->groups[slot - SLOT_GROUP];
    const struct group *group = &fleet->groups[slot - SLOT_GROUP];
    uint64_t since_ns = entry->sent_ns;
    struct scope scope = scope_of_group(fleet, slot, entry);
    bool has_no_copy = receipt->copies == COPIES_UNSEEN
                           ? roll.has_unknown
                           : receipt->copies == COPIES_DESTROYED && !fleet_syncs_files(fleet);
    /* In a partition, only durable members keep messages, and only if their sessions last. */
    bool is_kept = roll.are_durable && group->ghost_ns < fleet->incidents.onset_ns &&
                   !(scope_is_damaged(fleet, scope) && has_no_copy);
    enum waiver waiver = is_kept ? WAIVER_NONE : scope_split_waiver(fleet, scope);
    if (waiver != WAIVER_NONE)
        return waiver;
    if (receipt->unaware != 0)
        return WAIVER_UNLEARNED;
    if (roll.has_forfeited)
        return WAIVER_FORFEITED;
    if (fleet->world->subject == SUBJECT_EMIT &&
        (scope.has_lost_node || has_lost_half_open(fleet, slot, since_ns)) &&
        group->left_ns >= since_ns &&
        fleet->incidents.loss_ns >= fleet_before(since_ns, UNDETECTED_MS))
        return WAIVER_NODE_LOST; /* a member without a name has no replica */
    if (receipt->is_dropped)
        return WAIVER_INBOX_FULL;
    if (entry->ttl_ms != 0 && (roll.has_laggard || fleet->incidents.disturbed_ns >= since_ns))
        return WAIVER_EXPIRED;
    if (roll.may_deny && !roll.has_anchor)
        return WAIVER_REVOKED;
    bool may_be_gone = (receipt->level == 2 && group->left_ns >= since_ns) ||
                       (!roll.has_anchor && group->ghost_ns >= since_ns);
    return may_be_gone ? WAIVER_MEMBER_LEFT : WAIVER_NONE;
}

bool check_groups_settle(struct fleet *fleet, struct entry *entry)
{
    bool is_settled = true;
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS; slot++) {
        struct receipt *receipt = &entry->groups[slot - SLOT_GROUP];
        if (!receipt->is_owed)
            continue;
        struct roll roll = call_roll(fleet, slot, entry);
        if (receipt->count == 0 && roll.has_absent && (receipt->level == 2 || !roll.has_anchor)) {
            is_settled = false; /* it may wait in that member's inbox */
            continue;
        }
        fleet_verify(fleet, PROMISE_GROUP, receipt->count > 0,
                     loss_waiver(fleet, slot, entry, roll),
                     "no member of slot %u has m%u at level %u, sent at %.3f s", slot,
                     entry->number, receipt->level, (double)entry->sent_ns / 1e9);
        receipt->is_owed = fleet->is_trial;
    }
    return is_settled;
}
