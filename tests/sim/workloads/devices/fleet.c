#include "tests/sim/workloads/devices/fleet.h"

#include <stdarg.h>
#include <stdio.h>

uint32_t fleet_draw(struct fleet *fleet, uint32_t below)
{
    return (uint32_t)random_below(&fleet->world->random[STREAM_DEVICES], below);
}

void fleet_update(struct fleet *fleet)
{
    struct incidents *incidents = &fleet->incidents;
    uint64_t now_ns = fleet->world->now_ns;
    incidents_update(incidents, fleet->world);
    if (incidents->loss_ns < now_ns && incidents->unsynced == 0)
        return;
    for (uint32_t i = 0; i < fleet->count; i++) {
        uint32_t nodes = fleet_nodes_of(fleet, &fleet->devices[i], now_ns);
        if (incidents_any_lost(incidents, nodes, now_ns) || (incidents->unsynced & nodes) != 0)
            fleet->devices[i].orphaned_ns = UINT64_MAX;
    }
}

void fleet_verify(struct fleet *fleet, enum promise promise, bool is_kept, enum waiver waiver,
                  const char *format, ...)
{
    char line[256];
    va_list arguments;
    if (faults_can_forge(fleet->incidents.faults))
        return;
    if (fleet->is_trial) {
        fleet->lacks |= !is_kept && waiver == WAIVER_NONE;
        return;
    }
    if (is_kept) {
        if (waiver == WAIVER_NONE)
            fleet->promises.checked[promise]++;
        else
            fleet->promises.kept[promise][waiver]++;
        return;
    }
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    if (waiver == WAIVER_NONE) {
        world_fail(fleet->world, promises_name(promise), "%s", line);
        return;
    }
    fleet->promises.excused[promise][waiver]++;
    world_note(fleet->world, "excused (%s): %s", promises_waiver_name(waiver), line);
}

uint32_t fleet_nodes_of(const struct fleet *fleet, const struct device *device, uint64_t since_ns)
{
    uint32_t nodes = 0;
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++) {
        if (node == device->node || device->left_ns[node] >= since_ns ||
            device->left_ns[node] >= fleet->incidents.period_ns)
            nodes |= NODE_BIT(node);
    }
    return nodes;
}

bool fleet_is_unsettled(const struct fleet *fleet, const struct device *device)
{
    const struct incidents *incidents = &fleet->incidents;
    return incidents->partition_ns == UINT64_MAX && device->changed_ns >= incidents->onset_ns &&
           device->attempt_ns >= incidents->onset_ns;
}

bool fleet_has_node_failed(const struct fleet *fleet, uint32_t node, uint32_t life)
{
    const struct world_node *n = &fleet->world->nodes[node];
    return n->core == NULL || n->life != life || n->was_told_to_stop ||
           clients_is_unplugged(fleet->world, node);
}

void fleet_ask(struct fleet *fleet, uint32_t observer, enum kind kind, uint32_t number,
               const struct schema *schema, const void *fields, struct span body)
{
    if (fleet->clients->all[observer].state == CLIENT_OPEN)
        sim_clients_say(fleet->clients, fleet->world, observer, kind,
                        sim_clients_correlation(MATTER_DEVICES, number), schema, fields, body);
}
