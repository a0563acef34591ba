#include "tests/sim/checkers/devices/checks.h"

#include <string.h>

#include "proto/command.h"
#include "tests/sim/checkers/devices/check_control.h"
#include "tests/sim/checkers/devices/session_copies.h"
#include "tests/sim/checkers/listings.h"
#include "tests/sim/workloads/movers.h"

enum {
    SILENCE_MS = 5300, /* a client notices a silent host this late */
    EXPIRY_MARGIN_MS = FLEET_HALF_OPEN_MS + 1500,
    CLOSE_MS = 3000,     /* nothing waits for the end of a session to be replicated */
    ADOPTION_MS = 10000, /* a login waits this long after the loss of its session's node */
    ROWS_MAX = 1000,
};

/* Returns whether a lost node has lacked a ready successor at any time since then. */
static bool was_node_missing(const struct fleet *fleet, uint64_t since_ns)
{
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++)
        if (fleet->incidents.lost_ns[node] != 0 &&
            session_copies_was_unready(fleet, node, since_ns))
            return true;
    return false;
}

/* A session does not expire while a node is absent or silent, because that one might have a copy
 * that its client is using. */
static enum waiver expiry_waiver(const struct fleet *fleet, const struct device *device)
{
    if (holders_vanished(fleet, device, fleet_before(device->attempt_ns, EXPIRY_MARGIN_MS)) != 0)
        return WAIVER_NODE_LOST;
    uint64_t due_ns = fleet_before(device->ended_ns + device->expiry_s * SECOND_NS, SILENCE_MS);
    if (was_node_missing(fleet, due_ns))
        return WAIVER_NODE_LOST;
    enum waiver waiver = scope_trouble_waiver(
        fleet, scope_of_nodes(fleet, NODE_BIT(fleet->world->nodes_count) - 1,
                              due_ns > device->ended_ns ? due_ns : device->ended_ns));
    if (waiver != WAIVER_NONE)
        return waiver;
    /* An adopter starts the expiry again. */
    struct scope scope = scope_of_nodes(
        fleet, scope_with_replicas(fleet, device, device->session_ns).nodes, device->ended_ns);
    scope_add_nodes(&scope, fleet, session_copies_assigned(fleet, device, device->ended_ns));
    scope_add_session(&scope, fleet, device);
    return scope_trouble_waiver(fleet, scope);
}

static bool verify_held(struct fleet *fleet, const struct device *device, bool is_resumed)
{
    uint64_t expiry_ns = device->expiry_s * SECOND_NS;
    uint64_t left_ns =
        fleet_before(device->ended_ns, device->ending >= ENDING_BY_NODE ||
                                               fleet->incidents.disturbed_ns >= device->ended_ns
                                           ? SILENCE_MS
                                           : 100);
    if (device->attempt_ns > device->ended_ns + expiry_ns + EXPIRY_MARGIN_MS * MS_NS) {
        fleet_verify(fleet, PROMISE_PRESENT, !is_resumed, expiry_waiver(fleet, device),
                     "d%u resumes a session that expired %u s after %.3f s", device->index,
                     device->expiry_s, (double)device->ended_ns / 1e9);
        return false;
    }
    if (fleet->world->now_ns >= left_ns + expiry_ns)
        return false;
    fleet_verify(fleet, PROMISE_PRESENT, is_resumed, session_copies_waiver(fleet, device),
                 "d%u has lost the session that it left at %.3f s, and gets a new one at n%u",
                 device->index, (double)device->ended_ns / 1e9, device->node);
    return !is_resumed;
}

bool check_names_opened(struct fleet *fleet, const struct device *device, bool is_resumed)
{
    if (device->is_fresh) {
        fleet_verify(fleet, PROMISE_PRESENT, !is_resumed, WAIVER_NONE,
                     "d%u asks for a fresh session, and resumes one", device->index);
        return false;
    }
    if (device->is_twin || device->name[0] == '\0' || device->belief == BELIEF_UNSURE)
        return false;
    if (device->belief == BELIEF_HELD)
        return verify_held(fleet, device, is_resumed);
    /* A copy of the discarded session may survive a failure at that moment, but no later one. */
    uint64_t since_ns = device->discarded_ns;
    enum waiver waiver =
        since_ns == 0 ? WAIVER_NONE
                      : scope_split_waiver(fleet, scope_with_replicas(fleet, device, since_ns));
    /* Once the cluster has been whole again, a tombstone has ended all other copies. */
    if (waiver == WAIVER_PARTITION && since_ns < fleet->incidents.period_ns &&
        !fleet->world->outlasts_hints && fleet->incidents.partition_ns < fleet->incidents.period_ns)
        waiver = WAIVER_NONE;
    else if (waiver == WAIVER_NONE && device->is_discard_unsure)
        waiver = scope_trouble_waiver(
            fleet, scope_with_replicas(fleet, device, fleet_before(since_ns, SILENCE_MS)));
    fleet_verify(fleet, PROMISE_PRESENT, !is_resumed, waiver,
                 "d%u resumes a session that it discarded at %.3f s", device->index,
                 (double)since_ns / 1e9);
    return false;
}

void check_names_watch(struct fleet *fleet, struct device *device)
{
    if (device->discarded_ns != 0 && fleet->world->now_ns < device->discarded_ns + CLOSE_MS * MS_NS)
        device->is_discard_unsure = fleet->incidents.disturbed_ns >= device->discarded_ns;
}

/* Returns whether the losses of this period may have left fewer than writes.min_members nodes. */
static bool may_lack_members(const struct fleet *fleet)
{
    const struct incidents *incidents = &fleet->incidents;
    uint32_t left = 0;
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++)
        left += world_is_running(fleet->world, node) &&
                !incidents_any_lost(incidents, NODE_BIT(node), incidents->period_ns);
    return fleet->world->min_members > 1 && left < fleet->world->min_members;
}

/* Returns whether all of a node's members have ended without its knowledge. It takes longer to
 * detect that alone than a write waits for its sequencer. */
static bool has_only_lost_members(const struct world *world, uint32_t node)
{
    uint32_t lost = 0;
    for (uint32_t of = 0; of < world->nodes_count; of++) {
        const struct view *view = views_at(world->views, node, of);
        if (of == node || (view->state != VIEW_ALIVE && view->state != VIEW_SUSPECT))
            continue;
        if (world_is_running(world, of) && view->instance == world->nodes[of].instance)
            return false;
        lost++;
    }
    return lost > 1;
}

/* A login depends on its own node, and on those that have a session of its name. */
static enum waiver login_waiver(const struct fleet *fleet, const struct device *device)
{
    uint32_t nodes = holders_of_session(fleet, device, device->attempt_ns) | NODE_BIT(device->node);
    return (session_copies_unreachable(fleet, device->node, device->attempt_ns) & nodes) != 0 ||
                   session_copies_was_unready(fleet, device->node, device->attempt_ns)
               ? WAIVER_IMPAIRED
               : WAIVER_NONE;
}

/* The previous session's will and messages may hold a login up until any member has them. */
static bool may_refuse(const struct fleet *fleet, const struct device *device)
{
    uint64_t since_ns = fleet_before(device->attempt_ns, ADOPTION_MS);
    return login_waiver(fleet, device) != WAIVER_NONE ||
           (holders_of_session(fleet, device, device->attempt_ns) & fleet->incidents.bridged) !=
               0 ||
           session_copies_unreachable(fleet, device->node, device->attempt_ns) != 0 ||
           incidents_any_lost(&fleet->incidents, holders_of_session(fleet, device, since_ns),
                              since_ns);
}

void check_names_unanswered(struct fleet *fleet, const struct device *device)
{
    fleet_verify(fleet, PROMISE_SERVICE, false, login_waiver(fleet, device),
                 "the login of d%u at n%u has no answer", device->index, device->node);
}

void check_names_failed(struct fleet *fleet, const struct device *device, const char *what,
                        unsigned code)
{
    const struct incidents *incidents = &fleet->incidents;
    uint64_t since_ns = incidents->period_ns;
    /* The loss of another node must not disturb an open connection. */
    bool has_cause = fleet_has_node_failed(fleet, device->node, device->life) ||
                     device->stale_ns >= since_ns || device->slow_ns >= device->attempt_ns ||
                     may_lack_members(fleet) || has_only_lost_members(fleet->world, device->node) ||
                     (device->state == DEVICE_OPEN
                          ? incidents->impaired != 0 ||
                                scope_split_waiver(
                                    fleet, scope_of_session(fleet, device, since_ns)) != WAIVER_NONE
                          : may_refuse(fleet, device));
    fleet_verify(fleet, PROMISE_SERVICE, has_cause, WAIVER_NONE,
                 "d%u gets %s with code %u from n%u, which nothing explains", device->index, what,
                 code, device->node);
}

/* Of two connections under one name, the later one replaces the earlier one, not also itself. */
void check_names_replaced(struct fleet *fleet, const struct device *device)
{
    const struct device *twin = &fleet->devices[device->index ^ 1];
    bool are_both_gone = twin->state == DEVICE_AWAY && twin->ending == ENDING_REPLACED &&
                         twin->ended_ns >= device->attempt_ns &&
                         twin->opened_ns >= twin->attempt_ns && device->state == DEVICE_OPEN;
    if (fleet_has_node_failed(fleet, device->node, device->life) ||
        mesh_lacks_members(
            core_mesh(fleet->world->nodes[device->node].core)) || /* it sends all away */
        check_control_may_have_closed(fleet, device))
        return;
    struct scope scope = scope_of_session(fleet, device, device->attempt_ns);
    scope_add_session(&scope, fleet, twin);
    fleet_verify(fleet, PROMISE_UNIQUE, !are_both_gone, scope_impairment_waiver(fleet, scope),
                 "d%u and d%u have one name, and both connections are closed", device->index,
                 twin->index);
}

/* ---- when a period ends ----------------------------------------------------------------------*/

void check_names_ask(struct fleet *fleet)
{
    const struct command command = {.verb = COMMAND_LIST_SESSIONS,
                                    .filter = span_text("all"),
                                    .keys = span_text("$Principal,$Name"),
                                    .limit = ROWS_MAX};
    uint32_t observer = movers_draw_node(fleet->world, UINT32_MAX);
    memset(fleet->hosts, 0, sizeof fleet->hosts);
    fleet->unanswered++;
    if (observer != UINT32_MAX)
        fleet_ask(fleet, observer, KIND_COMMAND, QUESTION_NAMES << QUESTION_SHIFT | fleet->question,
                  &command_schema, &command, (struct span){0});
}

static void count_row(struct fleet *fleet, struct span properties)
{
    struct span name = {0}, principal = {0};
    struct property property;
    enum error error;
    while (schema_group_next(&property_schema, &properties, &property, &error))
        *(span_equal(property.key, span_text("$Name")) ? &name : &principal) = property.value;
    for (uint32_t i = 0; i < fleet->count; i++)
        fleet->hosts[i] += span_equal(name, span_text(fleet->devices[i].name)) &&
                           span_equal(principal, span_text(fleet->devices[i].principal));
}

void check_names_heard(struct fleet *fleet, const struct message *message)
{
    struct span body = message->body;
    struct result result;
    struct node_answer part;
    struct session_row row;
    enum error error;
    if (message->kind != KIND_RESULT || (message->correlation & QUESTION_MASK) != fleet->question ||
        schema_decode(&result_schema, message->fields, &result) != ERROR_OK ||
        !listings_has_all_running(fleet->world, &result, body))
        return;
    fleet->unanswered--;
    while (schema_group_next(&node_answer_schema, &body, &part, &error))
        while (schema_group_next(&session_row_schema, &part.rows, &row, &error))
            count_row(fleet, row.properties);
}

void check_names_settle(struct fleet *fleet)
{
    for (uint32_t i = 0; i < fleet->count; i++) {
        const struct device *device = &fleet->devices[i];
        const struct client_line *lines = &fleet->world->clients->lines[fleet->first_line + 2 * i];
        if (device->name[0] == '\0')
            continue;
        bool is_open = device->state == DEVICE_OPEN;
        bool has_rival = lines[!device->line].connection != 0 ||
                         (device->is_twin && fleet->devices[i ^ 1].state == DEVICE_OPEN);
        fleet_verify(fleet, PROMISE_UNIQUE, !is_open || !has_rival, WAIVER_NONE,
                     "the name of d%u has two connections", i);
        fleet_verify(fleet, PROMISE_UNIQUE, is_open ? fleet->hosts[i] == 1 : fleet->hosts[i] <= 1,
                     WAIVER_NONE, "the name of d%u has %u sessions", i, fleet->hosts[i]);
    }
}
