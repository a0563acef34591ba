#include "tests/sim/checkers/devices/checks.h"

/* A revocation is acknowledged once every connected node enforces it. After that, only what was
 * already in the session's outbound queue may arrive. */

#include "proto/command.h"
#include "proto/grant.h"
#include "tests/sim/workloads/movers.h"

enum { BODY_BYTES = 128, DEVICE_BITS = 4, IN_TRANSIT_MS = 20 };

void check_access_write(struct fleet *fleet, struct device *device, bool is_granted)
{
    uint8_t values[BODY_BYTES], lists[BODY_BYTES], body[BODY_BYTES];
    uint32_t observer = movers_draw_node(fleet->world, UINT32_MAX);
    struct writer writer;
    if (observer == UINT32_MAX)
        return;
    /* A revoked member has left its group, so this is like a subscription across a partition. */
    if (is_granted && !device->is_granted && device->state == DEVICE_OPEN)
        device->slots[SLOT_SECRET_GROUP].unaware |=
            incidents_unaware_of(&fleet->incidents, device->node);
    device->is_granted = is_granted;
    device->revision++;
    device->grant_node = observer;
    device->grant_asked_ns = fleet->world->now_ns;
    device->grant_acked_ns = 0;
    device->ungranted_ns = UINT64_MAX;
    world_note(fleet->world, "d%u is %s", device->index, is_granted ? "granted" : "revoked");
    writer_init(&writer, values, BODY_BYTES);
    schema_group_encode(&grant_value_schema,
                        &(struct grant_value){span_text(is_granted ? "x" : "y")}, &writer);
    struct grant_list list = {span_text("area"), span_of(values, BODY_BYTES - writer.left)};
    writer_init(&writer, lists, BODY_BYTES);
    schema_group_encode(&grant_list_schema, &list, &writer);
    struct grant_record record = {span_text(device->principal), device->revision,
                                  span_of(lists, BODY_BYTES - writer.left)};
    writer_init(&writer, body, BODY_BYTES);
    schema_group_encode(&grant_record_schema, &record, &writer);
    fleet_ask(fleet, observer, KIND_COMMAND,
              QUESTION_GRANT << QUESTION_SHIFT | device->revision << DEVICE_BITS | device->index,
              &command_schema, &(struct command){.verb = COMMAND_SET_GRANTS},
              span_of(body, BODY_BYTES - writer.left));
}

void check_access_heard(struct fleet *fleet, const struct message *message)
{
    uint32_t number = (uint32_t)message->correlation & QUESTION_MASK;
    struct device *device = &fleet->devices[number % (1 << DEVICE_BITS) % DEVICES_MAX];
    struct result result;
    if (message->kind != KIND_RESULT || number >> DEVICE_BITS != device->revision ||
        schema_decode(&result_schema, message->fields, &result) != ERROR_OK ||
        result.code != ERROR_OK)
        return;
    world_note(fleet->world, "d%u: its grant record is acknowledged", device->index);
    device->grant_acked_ns = fleet->world->now_ns;
    holders_sample(fleet);
    if (device->is_granted) /* a suspended membership needs a moment to spread again */
        device->ungranted_ns = fleet->world->now_ns + SECOND_NS;
}

/* Returns the waiver for nodes that do not enforce the device's latest record. It needs a failure
 * that involves them or the node that wrote the record. */
static enum waiver grant_waiver(const struct fleet *fleet, const struct device *device,
                                uint32_t nodes)
{
    if (nodes == 0)
        return WAIVER_NONE;
    nodes |= NODE_BIT(device->grant_node);
    return scope_split_waiver(fleet, scope_of_nodes(fleet, nodes, device->grant_asked_ns));
}

bool check_access_may_deny(const struct fleet *fleet, const struct device *device,
                           const struct entry *entry)
{
    uint64_t since_ns = entry->sent_ns;
    if (!fleet->has_grants || !ledger_is_secret(entry))
        return false;
    if (device->ungranted_ns >= since_ns)
        return true;
    uint32_t nodes = scope_with_replicas(fleet, device, since_ns).nodes;
    if (grant_waiver(fleet, device, nodes & holders_lacking_grant(fleet, device, since_ns)) !=
        WAIVER_NONE)
        return true;
    /* A node suspends grants while it is cut off or lacks members, and only an inbox keeps messages
     * meanwhile. */
    bool may_lack_members =
        fleet->world->min_members > 1 && fleet->incidents.disturbed_ns >= since_ns;
    bool has_inbox = device->is_durable && entry->receipts[device->index].level > 0;
    return !has_inbox && (nodes & holders_suspending_grants(fleet, since_ns)) != 0 &&
           (may_lack_members || fleet->incidents.partition_ns >= since_ns ||
            fleet->incidents.beyond_ns >= since_ns);
}

void check_access_received(struct fleet *fleet, const struct device *device,
                           const struct entry *entry, const struct delivery *delivery)
{
    uint64_t revoked_ns = device->grant_acked_ns;
    if (!fleet->has_grants || !ledger_is_secret(entry))
        return;
    /* A group's level 0 message has no inbox, so it is queued behind a WELCOME that is held. */
    uint64_t released_ns =
        delivery->level == 0 && delivery->group != 0 && device->opened_ns > revoked_ns
            ? device->opened_ns
            : revoked_ns;
    bool may_be_queued =
        entry->sent_ns < revoked_ns &&
        (fleet->world->now_ns < released_ns + IN_TRANSIT_MS * MS_NS ||
         device->slow_ns >= revoked_ns ||
         incidents_any_impaired(&fleet->incidents, NODE_BIT(device->node), revoked_ns));
    /* Every node has a revocation of an earlier period, so no partition hides it. */
    bool is_known = revoked_ns < fleet->incidents.period_ns &&
                    fleet->incidents.damaged_ns < device->grant_asked_ns;
    uint32_t lacking = holders_lacking_grant(
        fleet, device, entry->sent_ns > revoked_ns ? entry->sent_ns : revoked_ns);
    fleet_verify(fleet, PROMISE_ACCESS, device->is_granted || revoked_ns == 0 || may_be_queued,
                 is_known ? WAIVER_NONE
                          : grant_waiver(fleet, device, lacking & NODE_BIT(device->node)),
                 "d%u receives m%u, although its grant was revoked at %.3f s", device->index,
                 entry->number, (double)revoked_ns / 1e9);
}
