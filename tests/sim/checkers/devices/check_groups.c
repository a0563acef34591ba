#include "tests/sim/checkers/devices/checks.h"

/* A message is owed to each group that had a confirmed member when it was sent. Only what has
 * happened to its publisher and its assignees, the members that a node has chosen for it, can
 * excuse a loss or a repeat. If none was chosen, every member needs an excuse. An anchor is a
 * member that has been connected ever since: it can always take over. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/devices/check_hint_window.h"
#include "tests/sim/checkers/devices/inspect.h"
#include "tests/sim/workloads/devices/device.h"

#define DEVICE_BIT(index) (UINT32_C(1) << (index))

enum { LINGER_MS = 3000, UNDETECTED_MS = 5000, ADOPTION_MS = 12000 };

static bool is_member(const struct device *device, uint32_t slot)
{
    return device->slots[slot].state == SLOT_CONFIRMED;
}

void check_groups_sent(struct fleet *fleet, struct entry *entry, uint32_t node)
{
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS && entry->will == 0; slot++) {
        struct receipt *receipt = &entry->groups[slot - SLOT_GROUP];
        bool has_member = false;
        uint32_t known = 0;
        for (uint32_t i = 0; i < fleet->count && ledger_matches(0, slot, entry); i++) {
            const struct slot *membership = &fleet->devices[i].slots[slot];
            if (!is_member(&fleet->devices[i], slot))
                continue;
            has_member = true;
            known |= (membership->unaware & NODE_BIT(node)) == 0 ? DEVICE_BIT(i) : 0;
            receipt->level = membership->level < entry->level ? membership->level : entry->level;
        }
        if (entry->sends == 1)
            receipt->is_owed = has_member && receipt->level > 0;
        receipt->candidates = entry->sends == 1 ? known : receipt->candidates & known;
    }
}

void check_groups_opened(struct fleet *fleet, const struct mesh_notice *notice)
{
    const struct session_id session = {.instance = notice->values[0], .serial = notice->values[1]};
    for (uint32_t i = 0; i < fleet->count; i++) {
        if (!span_equal(notice->texts[0], span_text(fleet->devices[i].principal)))
            continue;
        struct device_login *logins =
            realloc(fleet->logins, (fleet->logins_count + 1) * sizeof *logins);
        require(logins != NULL);
        logins[fleet->logins_count++] = (struct device_login){session, i};
        fleet->logins = logins;
    }
}

void check_groups_assigned(void *state, struct session_id member, uint64_t group, struct span value,
                           bool is_reassigned)
{
    const struct fleet *fleet = state;
    struct entry *entry = ledger_find(&fleet->ledger, value);
    char text[LEDGER_TEXT_BYTES];
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS && entry != NULL; slot++) {
        if (group != inspect_group(span_text(ledger_group(slot)), ledger_selector(0, slot, text)))
            continue;
        entry->groups[slot - SLOT_GROUP].was_reassigned |= is_reassigned;
        for (uint32_t i = 0; i < fleet->logins_count; i++)
            if (session_id_equal(fleet->logins[i].session, member))
                entry->groups[slot - SLOT_GROUP].assignees |= DEVICE_BIT(fleet->logins[i].device);
    }
}

static void note_leaving(const struct fleet *fleet, struct member_history *member,
                         bool ends_session)
{
    uint64_t now_ns = fleet->world->now_ns;
    member->churn_ns = now_ns + LINGER_MS * MS_NS;
    if (!ends_session)
        return;
    bool is_adopted = fleet->incidents.disturbed_ns == UINT64_MAX;
    uint64_t ghost_ns = now_ns + (is_adopted ? FLEET_GRACE_MS + ADOPTION_MS : LINGER_MS) * MS_NS;
    member->left_ns = member->churn_ns;
    member->ghost_ns = ghost_ns > member->ghost_ns ? ghost_ns : member->ghost_ns;
}

void check_groups_left(struct fleet *fleet, const struct device *device, bool ends_session)
{
    bool has_earlier_line = device->ending != ENDING_TAKEOVER && device_has_old_line(fleet, device);
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS; slot++) {
        struct member_history *member = &fleet->members[slot - SLOT_GROUP][device->index];
        if (!ends_session && !has_earlier_line)
            member->is_unread = false;
        if (device->slots[slot].state == SLOT_NONE)
            continue;
        note_leaving(fleet, member, ends_session);
        if (ends_session && device->ending == ENDING_TAKEOVER)
            member->is_unread = true;
    }
}

void check_groups_hung_up(struct fleet *fleet, const struct device *device)
{
    for (uint32_t i = 0; i < GROUPS; i++) {
        struct member_history *member = &fleet->members[i][device->index];
        if (member->is_unread)
            note_leaving(fleet, member, true);
        member->is_unread = false;
    }
}

void check_groups_received(struct fleet *fleet, const struct device *device, struct entry *entry,
                           const struct delivery *delivery)
{
    struct receipt *receipt = &entry->groups[delivery->group - SLOT_GROUP];
    uint64_t since_ns = entry->sent_ns;
    struct scope scope = scope_of_delivery(fleet, device, entry);
    const struct device *publisher = &fleet->devices[entry->device];
    bool has_churn = false;
    /* A durable publisher's retry goes to the same member, which recognizes it if it is durable. */
    bool is_tracked = delivery->level == 2 && publisher->is_durable && entry->will == 0 &&
                      publisher->session == entry->session && !receipt->was_reassigned &&
                      !receipt->is_stranded;
    for (uint32_t i = 0; i < fleet->count; i++) {
        if ((receipt->assignees & DEVICE_BIT(i)) == 0)
            continue;
        has_churn |= fleet->members[delivery->group - SLOT_GROUP][i].churn_ns >= since_ns;
        is_tracked &= fleet->devices[i].is_durable;
        scope_add_session(&scope, fleet, &fleet->devices[i]);
        /* A replica of its inbox may have had the message when it was cut off. */
        scope.nodes |= holders_of_session(fleet, &fleet->devices[i], since_ns);
    }
    bool has_cause =
        delivery->level == 1 &&
        (entry->sends > 1 || has_churn ||
         incidents_any_lost(&fleet->incidents, scope.nodes, fleet_before(since_ns, LINGER_MS)));
    enum waiver waiver = scope_split_waiver(fleet, scope);
    if (entry->level == 0)
        waiver = WAIVER_NONE;
    else if (waiver == WAIVER_NONE && scope.has_lost_node && !is_tracked &&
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

static bool has_anchor(const struct fleet *fleet, uint32_t slot, const struct entry *entry)
{
    uint64_t since_ns = entry->sent_ns;
    for (uint32_t i = 0; i < fleet->count; i++) {
        const struct device *device = &fleet->devices[i];
        if (is_member(device, slot) && device->state == DEVICE_OPEN &&
            !check_access_may_deny(fleet, device, entry) && device->opened_ns < since_ns &&
            device->slots[slot].confirmed_ns < since_ns && device->slots[slot].unaware == 0 &&
            !incidents_any_apart(&fleet->incidents, UINT32_MAX, device->node, since_ns))
            return true;
    }
    return false;
}

/* In a partition, a member keeps messages only if it is durable, and its session lasts. */
static enum waiver split_waiver(const struct fleet *fleet, uint32_t slot, const struct entry *entry,
                                const struct device *device)
{
    enum copies copies = entry->groups[slot - SLOT_GROUP].copies;
    const struct receipt *own = &entry->receipts[device->index];
    struct scope scope = scope_of_delivery(fleet, device, entry);
    bool has_no_copy = copies == COPIES_UNSEEN
                           ? own->is_unlisted || device->slots[slot].destroyed_ns >= entry->sent_ns
                           : copies == COPIES_DESTROYED && !fleet_syncs_files(fleet);
    bool is_kept =
        device->is_durable && !own->has_collided &&
        fleet->members[slot - SLOT_GROUP][device->index].ghost_ns < fleet->incidents.onset_ns &&
        (fleet->world->is_safe || !(scope_is_damaged(fleet, scope) && has_no_copy));
    return is_kept ? WAIVER_NONE : scope_split_waiver(fleet, scope);
}

/* Returns whether a node was lost on which the member's connection, even a broken one, may have
 * been open when the message was sent. */
static bool has_lost_host(const struct fleet *fleet, const struct device *device, uint64_t sent_ns)
{
    uint32_t nodes = fleet_nodes_of(fleet, device, fleet_before(sent_ns, FLEET_HALF_OPEN_MS));
    return (device->orphaned_ns >= sent_ns ||
            incidents_any_lost(&fleet->incidents, nodes, sent_ns)) &&
           fleet->incidents.loss_ns >= fleet_before(sent_ns, UNDETECTED_MS);
}

/* Returns why this member may neither have received the message nor have passed it on. */
static enum waiver member_waiver(const struct fleet *fleet, uint32_t slot,
                                 const struct entry *entry, const struct device *device)
{
    const struct member_history *member = &fleet->members[slot - SLOT_GROUP][device->index];
    uint64_t since_ns = entry->sent_ns;
    enum waiver waiver = split_waiver(fleet, slot, entry, device);
    if (waiver != WAIVER_NONE)
        return waiver;
    if (device->forfeited_ns >= since_ns)
        return WAIVER_FORFEITED;
    if (fleet->world->subject == SUBJECT_EMIT && member->left_ns >= since_ns &&
        has_lost_host(fleet, device, since_ns))
        return WAIVER_NODE_LOST; /* a member without a name has no replica */
    if (entry->ttl_ms != 0 &&
        (device->state != DEVICE_OPEN || device->opened_ns >= since_ns ||
         member->churn_ns >= since_ns || device->slow_ns >= since_ns ||
         device->lazy_ns >= since_ns || fleet->incidents.disturbed_ns >= since_ns))
        return WAIVER_EXPIRED;
    if (entry->groups[slot - SLOT_GROUP].level == 2 && member->left_ns >= since_ns)
        return WAIVER_MEMBER_LEFT;
    if (has_anchor(fleet, slot, entry))
        return WAIVER_NONE;
    if (check_access_may_deny(fleet, device, entry))
        return WAIVER_REVOKED;
    return member->ghost_ns >= since_ns ? WAIVER_MEMBER_LEFT : WAIVER_NONE;
}

bool check_groups_may_have_left(const struct fleet *fleet, uint32_t slot, const struct entry *entry)
{
    const struct receipt *receipt = &entry->groups[slot - SLOT_GROUP];
    for (uint32_t i = 0; i < fleet->count && receipt->level == 2; i++)
        if ((receipt->assignees & DEVICE_BIT(i)) != 0 &&
            fleet->members[slot - SLOT_GROUP][i].left_ns >= entry->sent_ns)
            return true;
    return false;
}

static enum waiver loss_waiver(const struct fleet *fleet, uint32_t slot, const struct entry *entry)
{
    const struct receipt *receipt = &entry->groups[slot - SLOT_GROUP];
    if (receipt->is_stranded)
        return WAIVER_NODE_LOST;
    enum waiver waiver = receipt->is_dropped ? WAIVER_INBOX_FULL : WAIVER_NONE;
    for (uint32_t i = 0; i < fleet->count && waiver == WAIVER_NONE; i++)
        if ((receipt->assignees & DEVICE_BIT(i)) != 0)
            waiver = member_waiver(fleet, slot, entry, &fleet->devices[i]);
    if (waiver != WAIVER_NONE || (receipt->assignees != 0 && entry->sends == 1))
        return waiver;
    /* The attempt that was acknowledged may have found no member. */
    waiver = WAIVER_UNLEARNED;
    for (uint32_t i = 0; i < fleet->count && waiver != WAIVER_NONE; i++)
        if ((receipt->candidates & DEVICE_BIT(i)) != 0)
            waiver = member_waiver(fleet, slot, entry, &fleet->devices[i]);
    return waiver;
}

/* Returns whether the message may wait in the inbox of an assignee that is offline. */
static bool may_be_waiting(const struct fleet *fleet, uint32_t slot, const struct entry *entry)
{
    const struct receipt *receipt = &entry->groups[slot - SLOT_GROUP];
    for (uint32_t i = 0; i < fleet->count; i++) {
        const struct device *device = &fleet->devices[i];
        if ((receipt->assignees & DEVICE_BIT(i)) != 0 && device->state != DEVICE_OPEN &&
            device->slots[slot].state != SLOT_NONE)
            return receipt->level == 2 || !has_anchor(fleet, slot, entry);
    }
    return false;
}

bool check_groups_settle(struct fleet *fleet, struct entry *entry)
{
    bool is_settled = true;
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS; slot++) {
        struct receipt *receipt = &entry->groups[slot - SLOT_GROUP];
        if (!receipt->is_owed)
            continue;
        if (receipt->count == 0 && may_be_waiting(fleet, slot, entry)) {
            is_settled = false;
            continue;
        }
        enum waiver waiver = loss_waiver(fleet, slot, entry);
        if (receipt->count == 0 && waiver == WAIVER_NONE)
            waiver = check_hint_window_excuse(
                fleet, receipt->assignees != 0 ? receipt->assignees : receipt->candidates, entry);
        fleet_verify(
            fleet, PROMISE_GROUP, receipt->count > 0, waiver,
            "no member of slot %u has m%u at level %u, sent at %.3f s; assignees %#x of %#x", slot,
            entry->number, receipt->level, (double)entry->sent_ns / 1e9, receipt->assignees,
            receipt->candidates);
        receipt->is_owed = fleet->is_trial;
    }
    return is_settled;
}
