#include "tests/sim/checkers/devices/check_bound.h"

/* Each attempt of a publisher puts one copy of its message into the cluster. Each failure or merge
 * of a node in the message's scope can add another one, from a replica, a file or a hint. A copy is
 * delivered again only after the connection that received it has ended. So the connections of one
 * subscriber, or of one group, that are open at the same time have together received at most
 *
 *     attempts * (1 + failures + merges + moves)
 *
 * deliveries, and a reconnect allows only those again that the old connection had received.
 * Failures and merges are counted as an operator finds them in the logs. A move is a login of a
 * subscriber: its old and its new node may both have the message, and a group's message may be on
 * its way to another member while the session still holds it. */

#include <stdlib.h>
#include <string.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/devices/checks.h"

enum {
    MERGE_MS = 30000, /* for so long after a merge, a retained message can arrive again */
    LOGIN_MS = 3500,  /* after a login, the former host may still be closing the session */
};

enum cause_kind { CAUSE_FAILURE, CAUSE_MERGE, CAUSE_MOVE };

struct cause {
    uint64_t ns;
    enum cause_kind kind;
    uint32_t subject; /* a node, or the device that has moved */
};

/* What the latest connection of a device has received of one message. */
struct received {
    uint32_t visit;
    uint32_t counts[1 + GROUPS]; /* outside groups, and for each group */
};

struct bound {
    struct cause *causes; /* in the order of time */
    uint32_t causes_count;
    uint32_t absent;                          /* nodes that have failed and not returned, as bits */
    struct received (*received)[DEVICES_MAX]; /* [number of the message] */
    uint32_t capacity;
};

static void add_cause(struct fleet *fleet, enum cause_kind kind, uint32_t subject)
{
    struct bound *bound = fleet->bound;
    struct cause *causes = realloc(bound->causes, (bound->causes_count + 1) * sizeof *causes);
    require(causes != NULL);
    causes[bound->causes_count++] = (struct cause){fleet->world->now_ns, kind, subject};
    bound->causes = causes;
    if (kind == CAUSE_FAILURE)
        bound->absent |= NODE_BIT(subject);
    else if (kind == CAUSE_MERGE)
        bound->absent &= ~NODE_BIT(subject);
}

/* All members log the same failure or return, so only a change counts. */
static void on_notice(void *state, struct world *world, uint32_t by,
                      const struct mesh_notice *notice)
{
    struct fleet *fleet = state;
    (void)by;
    if (notice->code != NOTICE_MEMBER && notice->code != NOTICE_REPLICA_SILENT)
        return;
    uint32_t node = world_node_named(world, notice->texts[0]);
    if (node == UINT32_MAX)
        return;
    enum view_state verdict =
        notice->code == NOTICE_MEMBER ? views_state(notice->texts[1]) : VIEW_DEAD;
    bool is_absent = (fleet->bound->absent & NODE_BIT(node)) != 0;
    if (verdict == VIEW_DEAD && !is_absent)
        add_cause(fleet, CAUSE_FAILURE, node);
    else if (verdict == VIEW_ALIVE && is_absent)
        add_cause(fleet, CAUSE_MERGE, node);
}

static void on_ending(void *state, struct world *world, uint32_t node)
{
    (void)world;
    add_cause(state, CAUSE_FAILURE, node);
}

void check_bound_init(struct fleet *fleet)
{
    fleet->bound = calloc(1, sizeof *fleet->bound);
    require(fleet->bound != NULL);
    world_watch(fleet->world, (struct world_watcher){
                                  .state = fleet, .on_notice = on_notice, .on_ending = on_ending});
}

void check_bound_clear(struct fleet *fleet)
{
    free(fleet->bound->causes);
    free(fleet->bound->received);
    free(fleet->bound);
}

void check_bound_opened(struct fleet *fleet, const struct device *device)
{
    add_cause(fleet, CAUSE_MOVE, device->index);
}

/* Returns the records of all devices for one message. */
static struct received *received_of(struct bound *bound, uint32_t number)
{
    if (number >= bound->capacity) {
        uint32_t capacity = 2 * number;
        void *grown = realloc(bound->received, capacity * sizeof *bound->received);
        require(grown != NULL);
        bound->received = grown;
        memset(bound->received + bound->capacity, 0,
               (capacity - bound->capacity) * sizeof *bound->received);
        bound->capacity = capacity;
    }
    return bound->received[number];
}

/* Counts the failures and merges of these nodes. A failure counts for as long as it lasts. */
static uint32_t count_failures(const struct bound *bound, uint32_t nodes, uint64_t since_ns)
{
    uint32_t count = 0, absent = 0; /* at since_ns */
    for (uint32_t i = 0; i < bound->causes_count; i++) {
        const struct cause *cause = &bound->causes[i];
        if (cause->kind == CAUSE_MOVE || (nodes & NODE_BIT(cause->subject)) == 0)
            continue;
        if (cause->ns >= since_ns)
            count++;
        else if (cause->kind == CAUSE_FAILURE)
            absent |= NODE_BIT(cause->subject);
        else
            absent &= ~NODE_BIT(cause->subject);
    }
    return count + (uint32_t)__builtin_popcount(absent);
}

/* A drain passes messages on before its node has ended, and is counted as a failure from then. */
static uint32_t count_drains(const struct world *world, uint32_t nodes)
{
    uint32_t count = 0;
    for (uint32_t node = 0; node < world->nodes_count; node++)
        count += (nodes & NODE_BIT(node)) != 0 && world->nodes[node].core != NULL &&
                 world->nodes[node].was_told_to_stop;
    return count;
}

static uint32_t count_moves(const struct bound *bound, uint32_t devices, uint64_t since_ns)
{
    uint32_t count = 0;
    for (uint32_t i = bound->causes_count; i > 0 && bound->causes[i - 1].ns >= since_ns; i--) {
        const struct cause *cause = &bound->causes[i - 1];
        count += cause->kind == CAUSE_MOVE && (devices >> cause->subject & 1) != 0;
    }
    return count;
}

/* Counts the causes that concern the message's nodes, or the sessions to which it was sent. */
static uint32_t count_causes(const struct fleet *fleet, const struct device *device,
                             const struct entry *entry, uint8_t group)
{
    uint32_t devices = UINT32_C(1) << device->index;
    uint32_t nodes = scope_of_delivery(fleet, device, entry).nodes;
    if (group != 0)
        devices |= entry->groups[group - SLOT_GROUP].assignees;
    for (uint32_t i = 0; i < fleet->count; i++)
        if ((devices >> i & 1) != 0)
            nodes |= scope_with_replicas(fleet, &fleet->devices[i], entry->sent_ns).nodes;
    if (entry->retain) /* any member can be the path's sequencer, and passes its value on */
        nodes = UINT32_MAX;
    uint64_t since_ns = fleet_before(entry->sent_ns, entry->retain ? MERGE_MS : LOGIN_MS);
    return count_failures(fleet->bound, nodes, since_ns) + count_drains(fleet->world, nodes) +
           count_moves(fleet->bound, devices, fleet_before(entry->sent_ns, LOGIN_MS));
}

void check_bound_received(struct fleet *fleet, const struct device *device,
                          const struct entry *entry, const struct delivery *delivery)
{
    struct received *all = received_of(fleet->bound, entry->number), *own = &all[device->index];
    uint32_t column = delivery->group == 0 ? 0 : 1u + delivery->group - SLOT_GROUP;
    if (own->visit != device->visit)
        *own = (struct received){.visit = device->visit};
    uint32_t count = ++own->counts[column];
    for (uint32_t i = 0; i < fleet->count && delivery->group != 0; i++) {
        const struct device *other = &fleet->devices[i];
        if (other != device && other->state == DEVICE_OPEN && other->visit == all[i].visit)
            count += all[i].counts[column];
    }
    if (count == 1)
        return;
    uint32_t attempts = entry->will != 0 ? 1 : entry->sends;
    uint32_t causes = count_causes(fleet, device, entry, delivery->group);
    fleet_verify(fleet, PROMISE_BOUNDED, count <= attempts * (1 + causes), WAIVER_NONE,
                 "d%u receives m%u at level %u, so %s has it %u times on open connections, after "
                 "%u attempts and %u failures, merges and moves",
                 device->index, entry->number, delivery->level,
                 delivery->group == 0 ? "it" : "its group", count, attempts, causes);
}
