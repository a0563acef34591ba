#include "tests/sim/checkers/devices/scope.h"

void scope_add_nodes(struct scope *scope, const struct fleet *fleet, uint32_t nodes)
{
    scope->nodes |= nodes;
    scope->has_lost_node |= incidents_any_lost(&fleet->incidents, nodes, scope->since_ns) ||
                            (fleet->incidents.unsynced & nodes) != 0;
}

struct scope scope_of_nodes(const struct fleet *fleet, uint32_t nodes, uint64_t since_ns)
{
    struct scope scope = {.since_ns = since_ns};
    scope_add_nodes(&scope, fleet, nodes);
    return scope;
}

void scope_add_session(struct scope *scope, const struct fleet *fleet, const struct device *device)
{
    scope->nodes |= fleet_nodes_of(fleet, device, scope->since_ns);
    scope->has_lost_node |= device->orphaned_ns >= scope->since_ns;
}

struct scope scope_of_session(const struct fleet *fleet, const struct device *device,
                              uint64_t since_ns)
{
    struct scope scope = {.since_ns = since_ns};
    scope_add_session(&scope, fleet, device);
    return scope;
}

struct scope scope_with_replicas(const struct fleet *fleet, const struct device *device,
                                 uint64_t since_ns)
{
    struct scope scope =
        scope_of_nodes(fleet, holders_of_session(fleet, device, since_ns), since_ns);
    scope_add_session(&scope, fleet, device);
    return scope;
}

struct scope scope_of_delivery(const struct fleet *fleet, const struct device *device,
                               const struct entry *entry)
{
    struct scope scope = scope_of_nodes(fleet, fleet_origins(fleet, entry), entry->sent_ns);
    scope_add_session(&scope, fleet, &fleet->devices[entry->device]);
    scope_add_session(&scope, fleet, device);
    return scope;
}

/* Returns the nodes that were apart from one in the scope, and may have adopted its sessions. */
static uint32_t find_other_side(const struct fleet *fleet, struct scope scope)
{
    uint32_t nodes = 0;
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++)
        if (incidents_any_apart(&fleet->incidents, scope.nodes, node, scope.since_ns))
            nodes |= NODE_BIT(node);
    return nodes;
}

bool scope_is_damaged(const struct fleet *fleet, struct scope scope)
{
    return fleet->incidents.damaged_ns >= scope.since_ns &&
           (scope.has_lost_node ||
            incidents_any_lost(&fleet->incidents, find_other_side(fleet, scope), scope.since_ns));
}

/* A round's partition has two sides, and concerns a scope that spans both. The sessions of a lost
 * node may have continued on either. A storm has no sides: a node that declares another dead adopts
 * its sessions, and may still reach every other node. */
static bool is_partitioned(const struct fleet *fleet, struct scope scope)
{
    if (fleet->incidents.partition_ns < scope.since_ns)
        return false;
    uint32_t rivals = fleet->incidents.tangled_ns >= scope.since_ns ? UINT32_MAX : scope.nodes;
    return scope.has_lost_node || (find_other_side(fleet, scope) & rivals) != 0;
}

enum waiver scope_split_waiver(const struct fleet *fleet, struct scope scope)
{
    if (fleet->incidents.beyond_ns >= scope.since_ns && scope.has_lost_node)
        return WAIVER_BEYOND;
    return is_partitioned(fleet, scope) ? WAIVER_PARTITION : WAIVER_NONE;
}

enum waiver scope_overlap_waiver(const struct fleet *fleet, struct scope scope)
{
    return fleet->incidents.beyond_ns >= scope.since_ns ? scope_split_waiver(fleet, scope)
                                                        : WAIVER_NONE;
}

enum waiver scope_division_waiver(const struct fleet *fleet, struct scope scope)
{
    return fleet->incidents.divided_ns >= scope.since_ns ? scope_split_waiver(fleet, scope)
                                                         : scope_overlap_waiver(fleet, scope);
}

enum waiver scope_impairment_waiver(const struct fleet *fleet, struct scope scope)
{
    enum waiver waiver = scope_split_waiver(fleet, scope);
    if (waiver == WAIVER_NONE &&
        incidents_any_impaired(&fleet->incidents, scope.nodes, scope.since_ns))
        return WAIVER_IMPAIRED;
    return waiver;
}

enum waiver scope_trouble_waiver(const struct fleet *fleet, struct scope scope)
{
    if (fleet->incidents.disturbed_ns < scope.since_ns)
        return WAIVER_NONE;
    enum waiver waiver = scope_impairment_waiver(fleet, scope);
    return waiver == WAIVER_NONE && scope.has_lost_node ? WAIVER_NODE_LOST : waiver;
}
