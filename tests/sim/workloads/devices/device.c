#include "tests/sim/workloads/devices/device.h"

#include <inttypes.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/devices/check_bound.h"
#include "tests/sim/checkers/devices/check_deletions.h"
#include "tests/sim/checkers/devices/checks.h"
#include "tests/sim/checkers/devices/session_copies.h"
#include "tests/sim/workloads/devices/dialect.h"

enum {
    ID_MAX = 0xFEFF,
    SPLIT_PERCENT = 10,
    SILENT_MS = 6000 /* a client notices a silent host after 5 s */
};

static const struct dialect *dialect_of(const struct device *device)
{
    return device->protocol == PROTOCOL_NATIVE ? &dialect_native : &dialect_mqtt;
}

static uint32_t line_of(const struct fleet *fleet, const struct device *device, uint32_t which)
{
    return fleet->first_line + 2 * device->index + which;
}

bool device_has_old_line(const struct fleet *fleet, const struct device *device)
{
    return fleet->world->clients->lines[line_of(fleet, device, !device->line)].connection != 0;
}

void device_flush(struct fleet *fleet, struct device *device)
{
    uint32_t bytes = (uint32_t)(FLEET_OUTPUT_BYTES - fleet->writer.left), first = 0;
    uint32_t line = line_of(fleet, device, device->line);
    require(!fleet->writer.is_bad);
    if (bytes == 0)
        return;
    if (device->protocol != PROTOCOL_NATIVE && fleet_chance(fleet, SPLIT_PERCENT))
        first = fleet_draw(fleet, bytes);
    if (first > 0)
        clients_send(fleet->world, line, fleet->output, first, 0);
    clients_send(fleet->world, line, fleet->output + first, bytes - first, 0);
    writer_init(&fleet->writer, fleet->output, FLEET_OUTPUT_BYTES);
}

static void flush_if_full(struct fleet *fleet, struct device *device)
{
    if (fleet->writer.left < FLEET_OUTPUT_BYTES / 2)
        device_flush(fleet, device);
}

/* ---- publishing ------------------------------------------------------------------------------*/

static struct inflight *find_inflight(struct device *device, uint16_t id)
{
    for (uint32_t i = 0; i < device->inflight_count; i++)
        if (device->inflight[i].id == id)
            return &device->inflight[i];
    return NULL;
}

static void remove_inflight(struct device *device, struct inflight *inflight)
{
    size_t behind = (size_t)(&device->inflight[--device->inflight_count] - inflight);
    memmove(inflight, inflight + 1, behind * sizeof *inflight);
}

static uint16_t next_id(struct device *device)
{
    uint16_t id = device->reuses_ids ? 0 : device->last_id;
    do
        id = (uint16_t)(id % ID_MAX + 1);
    while (find_inflight(device, id) != NULL);
    return device->last_id = id;
}

static void send_entry(struct fleet *fleet, struct device *device, struct entry *entry, uint16_t id)
{
    char path[LEDGER_TEXT_BYTES];
    if (fleet->world->trace != NULL)
        world_note(fleet->world, "d%u publishes m%u to %s at n%u: level %u, id %u%s%s, ttl %u",
                   device->index, entry->number, (const char *)ledger_path(entry, path).data,
                   device->node, entry->level, id, entry->retain ? ", retained" : "",
                   entry->sends > 0 ? ", again" : "", entry->ttl_ms);
    check_deliveries_sent(fleet, entry, device->node);
    dialect_of(device)->publish(fleet, device, entry, id);
    flush_if_full(fleet, device);
}

void device_publish(struct fleet *fleet, struct device *device, struct entry entry)
{
    uint16_t id = 0;
    if (device->state != DEVICE_OPEN || device->inflight_count == FLEET_INFLIGHT_MAX)
        return;
    entry.device = (uint8_t)device->index;
    entry.session = device->session;
    entry.visit = device->visit;
    entry.sent_ns = fleet->world->now_ns;
    entry.state = entry.level == 0 ? ENTRY_ACCEPTED : ENTRY_PENDING;
    /* A minority refuses to store a value, and level 0 has no answer that would report it. */
    if (entry.level == 0 && entry.retain &&
        !fleet_has_node_failed(fleet, device->node, device->life) &&
        mesh_lacks_members(core_mesh(fleet->world->nodes[device->node].core)))
        entry.state = ENTRY_ABANDONED;
    struct entry *added = ledger_add(&fleet->ledger, entry);
    if (entry.level > 0) {
        id = next_id(device);
        device->inflight[device->inflight_count++] = (struct inflight){added->number, id, false};
    }
    if (entry.retain)
        device->latest[entry.path] = added->number;
    send_entry(fleet, device, added, id);
}

static void abandon(struct fleet *fleet, struct device *device, struct entry *entry)
{
    entry->state = ENTRY_ABANDONED;
    if (entry->retain)
        device->raced_ns[entry->path] = fleet->world->now_ns;
}

static void handle_answer(struct fleet *fleet, struct device *device, const struct reply *reply)
{
    struct inflight *inflight = find_inflight(device, reply->id);
    if (reply->code != 0)
        check_names_failed(fleet, device, "an error for a publish", reply->code);
    if (reply->id == 0 && reply->code != 0)
        return; /* of a level 0 message */
    bool is_expected =
        inflight != NULL && inflight->is_releasing == (reply->kind == REPLY_RELEASED);
    fleet_verify(fleet, PROMISE_SERVICE, is_expected, WAIVER_NONE,
                 "d%u receives an answer for the identifier %u, which awaits none", device->index,
                 reply->id);
    if (!is_expected)
        return;
    struct entry *entry = fleet_entry(fleet, inflight->number);
    world_note(fleet->world, "d%u: m%u is %s, code %u", device->index, entry->number,
               inflight->is_releasing ? "released" : "answered", reply->code);
    if (reply->kind == REPLY_ANSWER && reply->code != 0) {
        abandon(fleet, device, entry);
    } else if (reply->kind == REPLY_ANSWER) {
        entry->state = ENTRY_ACCEPTED;
        entry->acked_ns = fleet->world->now_ns;
        holders_note_answer(fleet, entry);
        check_deletions_acknowledged(fleet, entry);
        entry->may_be_dropped = reply->may_be_dropped || entry->sends > 1;
        inflight->is_releasing = entry->level == 2;
        if (inflight->is_releasing) {
            dialect_of(device)->release(fleet, device, inflight);
            return;
        }
    }
    remove_inflight(device, inflight);
}

static void resend_inflight(struct fleet *fleet, struct device *device)
{
    for (uint32_t i = 0; i < device->inflight_count; i++) {
        const struct inflight *inflight = &device->inflight[i];
        if (inflight->is_releasing)
            dialect_of(device)->release(fleet, device, inflight);
        else
            send_entry(fleet, device, fleet_entry(fleet, inflight->number), inflight->id);
    }
}

/* Level 0 messages just before the end of a connection may never have reached the node. */
static void abandon_unanswered(struct fleet *fleet, struct device *device)
{
    bool has_failed = fleet_has_node_failed(fleet, device->node, device->life);
    uint64_t since_ns = fleet_before(fleet->world->now_ns, has_failed ? SILENT_MS : 1000);
    for (uint32_t number = fleet->ledger.count; number > fleet->ledger.settled; number--) {
        struct entry *entry = fleet_entry(fleet, number);
        if (entry->will != 0 || entry->device != device->index)
            continue;
        if (entry->sent_ns < since_ns)
            return;
        if (entry->level == 0)
            abandon(fleet, device, entry);
    }
}

/* ---- subscribing -----------------------------------------------------------------------------*/

void device_subscribe(struct fleet *fleet, struct device *device, uint32_t slot)
{
    world_note(fleet->world, "d%u subscribes slot %u at level %u", device->index, slot,
               device->slots[slot].level);
    device->slots[slot].is_repeated = device->slots[slot].state == SLOT_ASKED;
    device->slots[slot].state = SLOT_ASKED;
    device->slots[slot].asked_ns = device->changed_ns = fleet->world->now_ns;
    check_interest_note(fleet, device);
    dialect_of(device)->subscribe(fleet, device, slot, false);
}

void device_unsubscribe(struct fleet *fleet, struct device *device, uint32_t slot)
{
    world_note(fleet->world, "d%u unsubscribes slot %u", device->index, slot);
    device->slots[slot].state = SLOT_LEAVING;
    device->slots[slot].renounced_ns = fleet->world->now_ns;
    device->slots[slot].withdrawn_ns = device->changed_ns = fleet->world->now_ns;
    dialect_of(device)->subscribe(fleet, device, slot, true);
}

static void handle_subscribed(struct fleet *fleet, struct device *device, const struct reply *reply)
{
    bool is_leaving = reply->kind == REPLY_UNSUBSCRIBED;
    bool is_expected = reply->id < SLOTS &&
                       device->slots[reply->id].state == (is_leaving ? SLOT_LEAVING : SLOT_ASKED);
    fleet_verify(fleet, PROMISE_SERVICE, is_expected, WAIVER_NONE,
                 "d%u receives an answer for slot %u, which awaits none", device->index, reply->id);
    if (!is_expected)
        return;
    struct slot *slot = &device->slots[reply->id];
    world_note(fleet->world, "d%u: slot %u is answered, code %u", device->index, reply->id,
               reply->code);
    device->changed_ns = fleet->world->now_ns;
    bool may_fail = is_leaving ? reply->code == ERROR_NO_SUCH_TOPIC /* it was repeated */
                               : reply->id == SLOT_SECRET_GROUP && fleet->has_grants;
    if (reply->code != 0 && !may_fail)
        check_names_failed(fleet, device, "an error for a subscription", reply->code);
    if (!is_leaving && reply->code != 0 && slot->is_repeated) {
        device_unsubscribe(fleet, device, reply->id); /* the first request may have succeeded */
        return;
    }
    if (is_leaving || reply->code != 0) {
        slot->state = SLOT_NONE;
        slot->ended_ns = fleet->world->now_ns;
        return;
    }
    slot->state = SLOT_CONFIRMED;
    slot->confirmed_ns = fleet->world->now_ns;
    slot->visit = device->visit;
    slot->unaware = incidents_unaware_of(&fleet->incidents, device->node);
    slot->skipped = incidents_skipped_by(&fleet->incidents, device->node);
}

/* ---- receiving -------------------------------------------------------------------------------*/

static void acknowledge(struct fleet *fleet, struct device *device, uint64_t position,
                        enum ack_kind kind)
{
    struct held_ack ack = {position, kind};
    if (device->lazy_ns != UINT64_MAX) {
        dialect_of(device)->acknowledge(fleet, device, ack);
        flush_if_full(fleet, device);
        return;
    }
    require(device->held_count < FLEET_HELD_MAX);
    device->held[device->held_count++] = ack;
    uint32_t deliveries = 0; /* a resumed session may have more stubs than a new window allows */
    for (uint32_t i = 0; i < device->held_count; i++)
        deliveries += device->held[i].kind != ACK_COMPLETE;
    fleet_verify(fleet, PROMISE_WINDOW, device->window == 0 || deliveries <= device->window,
                 WAIVER_NONE, "d%u has more than %u unacknowledged deliveries", device->index,
                 device->window);
}

void device_stall(struct fleet *fleet, struct device *device, uint32_t ms, bool withholds_credit)
{
    world_note(fleet->world, "d%u withholds %s for %u ms", device->index,
               withholds_credit ? "credit" : "acknowledgements", ms);
    device->wake_ns = fleet->world->now_ns + ms * MS_NS;
    if (withholds_credit && dialect_of(device)->give_credit != NULL) {
        device->slow_ns = UINT64_MAX;
        dialect_of(device)->give_credit(fleet, device);
    } else {
        device->lazy_ns = UINT64_MAX;
    }
}

void device_wake(struct fleet *fleet, struct device *device)
{
    bool is_open = device->state == DEVICE_OPEN;
    if (device->lazy_ns == UINT64_MAX)
        device->lazy_ns = fleet->world->now_ns + SECOND_NS;
    for (uint32_t i = 0; i < device->held_count && is_open; i++)
        acknowledge(fleet, device, device->held[i].position, device->held[i].kind);
    device->held_count = 0;
    if (device->slow_ns != UINT64_MAX)
        return;
    device->slow_ns = fleet->world->now_ns + SECOND_NS; /* its queue has drained by then */
    if (is_open)
        dialect_of(device)->give_credit(fleet, device);
}

static struct unreleased *find_unreleased(struct device *device, uint64_t position)
{
    for (uint32_t i = 0; i < device->unreleased_count; i++)
        if (device->unreleased[i].position == position)
            return &device->unreleased[i];
    return NULL;
}

/* Returns false for a level 2 delivery that a client must take for a repeat. */
static bool admit(struct fleet *fleet, struct device *device, const struct delivery *delivery,
                  uint32_t number)
{
    const struct unreleased *known = find_unreleased(device, delivery->position);
    if (known == NULL) {
        require(device->unreleased_count < FLEET_HELD_MAX);
        device->unreleased[device->unreleased_count++] =
            (struct unreleased){delivery->position, number};
        return true;
    }
    /* A node releases a position before its first use, but a redelivery must not be released. The
     * sides of a partition use different positions, unless a lost node has returned from a file. */
    struct scope scope = scope_of_session(fleet, device, device->session_ns);
    fleet_verify(fleet, PROMISE_ONCE, known->number == number,
                 delivery->is_redelivery && !fleet->world->is_safe && scope_is_damaged(fleet, scope)
                     ? scope_split_waiver(fleet, scope)
                     : WAIVER_NONE,
                 "d%u receives m%u at position %" PRIu64 ", where m%u awaits its release",
                 device->index, number, delivery->position, known->number);
    if (known->number != number && number != 0)
        fleet_entry(fleet, number)->receipts[device->index].has_collided = true;
    return false;
}

static void handle_delivery(struct fleet *fleet, struct device *device,
                            const struct delivery *delivery)
{
    const struct entry *entry = ledger_find(&fleet->ledger, delivery->payload);
    uint32_t number = entry == NULL ? 0 : entry->number;
    world_note(fleet->world, "d%u receives m%u at n%u: level %u, position %" PRIu64 "%s%s%s",
               device->index, number, device->node, delivery->level, delivery->position,
               delivery->is_replay ? ", replay" : "", delivery->is_redelivery ? ", again" : "",
               delivery->group != 0 ? ", for a group" : "");
    if (delivery->level < 2 || admit(fleet, device, delivery, number))
        check_deliveries_received(fleet, device, delivery);
    if (delivery->level > 0)
        acknowledge(fleet, device, delivery->position,
                    delivery->level == 1 ? ACK_SETTLE : ACK_RECEIVED);
}

static void handle_release(struct fleet *fleet, struct device *device, uint64_t position)
{
    struct unreleased *known = find_unreleased(device, position);
    world_note(fleet->world, "d%u: position %" PRIu64 " is released", device->index, position);
    if (known != NULL)
        *known = device->unreleased[--device->unreleased_count];
    acknowledge(fleet, device, position, ACK_COMPLETE);
}

/* ---- connections -----------------------------------------------------------------------------*/

static void end_session(struct fleet *fleet, struct device *device)
{
    uint64_t now_ns = fleet->world->now_ns;
    check_groups_left(fleet, device, true);
    for (uint32_t i = 0; i < device->inflight_count; i++)
        if (!device->inflight[i].is_releasing)
            abandon(fleet, device, fleet_entry(fleet, device->inflight[i].number));
    for (uint32_t i = 0; i < SLOTS; i++) {
        struct slot *slot = &device->slots[i];
        if (slot->state != SLOT_NONE)
            slot->withdrawn_ns = slot->ended_ns = now_ns;
        if (device->forfeited_ns != now_ns)
            slot->renounced_ns = now_ns;
        slot->state = SLOT_NONE;
    }
    device->inflight_count = device->unreleased_count = 0;
    memset(device->newest, 0, sizeof device->newest);
    device->belief = BELIEF_NONE;
}

void device_connect(struct fleet *fleet, struct device *device, uint32_t node, bool is_fresh,
                    bool is_durable)
{
    struct world *world = fleet->world;
    require(device->state == DEVICE_AWAY);
    session_copies_sample(fleet);
    if (is_fresh && device->belief != BELIEF_NONE) {
        end_session(fleet, device);
        device->must_refresh = true;
    }
    device->state = DEVICE_CONNECTING;
    device->left_ns[device->node] = world->now_ns;
    device->node = node;
    device->life = world->nodes[node].life;
    device->visit++;
    device->is_fresh = is_fresh;
    if (is_fresh)
        device->fresh_ns = fleet->world->now_ns;
    device->is_durable = is_durable;
    device->former_attempt_ns = device->attempt_ns;
    device->attempt_ns = world->now_ns;
    device->received = device->granted = 0;
    const struct entry *will = check_wills_attempt(fleet, device);
    uint32_t line = line_of(fleet, device, device->line);
    clients_connect(world, line, node);
    if (!clients_is_unplugged(world, node))
        incidents_note_login(&fleet->incidents, node);
    uint32_t connection = world->clients->lines[line].connection;
    world->connections.diallers[connection - 1].is_mqtt = device->protocol != PROTOCOL_NATIVE;
    world_note(world, "d%u connects to n%u on connection %u%s%s, will m%u", device->index, node,
               connection, is_fresh ? ", fresh" : "", is_durable ? ", durable" : "",
               will == NULL ? 0 : will->number);
    dialect_of(device)->connect(fleet, device, will);
}

static void repeat_subscriptions(struct fleet *fleet, struct device *device, bool is_resumed)
{
    for (uint32_t i = 0; i < SLOTS; i++) {
        const struct slot *slot = &device->slots[i];
        if (slot->state == SLOT_LEAVING)
            device_unsubscribe(fleet, device, i);
        else if (slot->state == SLOT_ASKED || (!is_resumed && slot->is_wanted))
            device_subscribe(fleet, device, i);
    }
}

static void handle_accepted(struct fleet *fleet, struct device *device, bool is_resumed)
{
    uint64_t now_ns = fleet->world->now_ns;
    world_note(fleet->world, "d%u is accepted at n%u%s", device->index, device->node,
               is_resumed ? ", session present" : "");
    /* Its session has expired, and an unanswered attempt has opened the one that is present. */
    if (is_resumed && device->belief == BELIEF_HELD &&
        device->former_attempt_ns > device->ended_ns + device->expiry_s * SECOND_NS &&
        holders_has_other_session(fleet, device))
        is_resumed = false;
    if (check_names_opened(fleet, device, is_resumed))
        device->forfeited_ns = now_ns;
    if (is_resumed && now_ns > device->ended_ns + device->expiry_s * SECOND_NS)
        device->lapsed_ns = now_ns;
    check_wills_opened(fleet, device, is_resumed);
    check_bound_opened(fleet, device);
    if (device->must_refresh)
        device->discarded_ns = now_ns;
    if (is_resumed && device->belief != BELIEF_HELD && device->is_discard_unsure) {
        device->state = DEVICE_OPEN;
        device->must_refresh = true; /* the session that it discarded is back */
        device_leave(fleet, device, ENDING_CLEAN);
        return;
    }
    /* A session that only an unanswered attempt opened is empty. */
    is_resumed = is_resumed && device->belief == BELIEF_HELD;
    if (!is_resumed) {
        end_session(fleet, device);
        device->session++;
        device->session_ns = device->attempt_ns;
        device->changed_ns = now_ns;
    }
    for (uint32_t i = 0; i < DEVICES_MAX; i++)
        device->newest[i] = (struct newest){.queued = device->newest[i].queued};
    device->belief = device->is_durable ? BELIEF_HELD : BELIEF_NONE;
    device->state = DEVICE_OPEN;
    device->opened_ns = now_ns;
    device->must_refresh = false;
    holders_sample(fleet);
    if (dialect_of(device)->give_credit != NULL)
        dialect_of(device)->give_credit(fleet, device);
    resend_inflight(fleet, device);
    repeat_subscriptions(fleet, device, is_resumed);
    if (device->has_will)
        device_publish(fleet, device,
                       (struct entry){.path = PATH_STATUS, .level = 1, .retain = true});
}

void device_close_old_line(struct fleet *fleet, const struct device *device)
{
    if (!device_has_old_line(fleet, device))
        return;
    clients_hang_up(fleet->world, line_of(fleet, device, !device->line));
    check_groups_hung_up(fleet, device);
}

static void end_attempt(struct fleet *fleet, struct device *device)
{
    if (device->belief == BELIEF_NONE && device->is_durable)
        device->belief = BELIEF_UNSURE;
    device_close_old_line(fleet, device);
}

void device_leave(struct fleet *fleet, struct device *device, enum ending ending)
{
    struct world *world = fleet->world;
    uint32_t line = line_of(fleet, device, device->line);
    bool was_open = device->state == DEVICE_OPEN;
    world_note(world, "d%u leaves n%u: ending %d", device->index, device->node, (int)ending);
    if (was_open && (ending == ENDING_CLEAN || ending == ENDING_WITH_WILL))
        dialect_of(device)->disconnect(fleet, device, ending == ENDING_WITH_WILL);
    device_flush(fleet, device);
    check_wills_ended(fleet, device, ending);
    if (ending == ENDING_TAKEOVER)
        device->line = !device->line;
    else if (ending == ENDING_BROKEN)
        clients_break(world, line, (enum line_break)fleet_draw(fleet, LINE_BREAKS));
    else
        clients_hang_up(world, line);
    device->state = DEVICE_AWAY;
    device->ending = ending;
    device_wake(fleet, device);
    if (!was_open) {
        end_attempt(fleet, device);
        return;
    }
    device->ended_ns = world->now_ns;
    abandon_unanswered(fleet, device);
    check_groups_left(fleet, device, false);
    if (!device->is_durable)
        end_session(fleet, device);
}

static void handle_closed(struct fleet *fleet, struct device *device, const struct reply *reply)
{
    if (device->is_twin)
        check_names_replaced(fleet, device);
    else
        check_names_failed(fleet, device,
                           device->state == DEVICE_OPEN ? "a disconnect" : "a refusal",
                           reply->code);
    device_leave(fleet, device, reply->is_replaced ? ENDING_REPLACED : ENDING_BY_NODE);
}

static void handle(struct fleet *fleet, struct device *device, const struct reply *reply)
{
    bool is_greeting = reply->kind == REPLY_ACCEPTED || reply->kind == REPLY_REFUSED;
    bool is_in_place = reply->kind == REPLY_CLOSED || is_greeting != (device->state == DEVICE_OPEN);
    switch (is_in_place ? reply->kind : REPLY_MALFORMED) {
    case REPLY_ACCEPTED:
        handle_accepted(fleet, device, reply->is_resumed);
        return;
    case REPLY_REFUSED:
    case REPLY_CLOSED:
        world_note(fleet->world, "d%u is turned away: code %u", device->index, reply->code);
        handle_closed(fleet, device, reply);
        return;
    case REPLY_ANSWER:
    case REPLY_RELEASED:
        handle_answer(fleet, device, reply);
        return;
    case REPLY_SUBSCRIBED:
    case REPLY_UNSUBSCRIBED:
        handle_subscribed(fleet, device, reply);
        return;
    case REPLY_DELIVERY:
        handle_delivery(fleet, device, &reply->delivery);
        return;
    case REPLY_RELEASE:
        handle_release(fleet, device, reply->delivery.position);
        return;
    case REPLY_MALFORMED:
        fleet_verify(fleet, PROMISE_SERVICE, false, WAIVER_NONE,
                     "d%u receives something malformed or misplaced: reply %d, code %u",
                     device->index, (int)reply->kind, reply->code);
        return;
    }
}

/* Returns the device whose current connection this is, or NULL. */
static struct device *device_at(struct fleet *fleet, uint32_t line)
{
    struct device *device = &fleet->devices[(line - fleet->first_line) / 2];
    fleet_update(fleet);
    return line == line_of(fleet, device, device->line) ? device : NULL;
}

void device_on_frame(void *state, struct world *world, uint32_t line, struct span frame)
{
    struct device *device = device_at(state, line);
    (void)world;
    if (device == NULL)
        return;
    dialect_of(device)->decode(state, device, frame, handle);
    device_flush(state, device);
}

void device_on_lost(void *state, struct world *world, uint32_t line)
{
    struct device *device = device_at(state, line);
    (void)world;
    if (device != NULL)
        handle_closed(state, device, &(struct reply){.kind = REPLY_CLOSED});
}
