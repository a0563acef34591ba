#include "tests/sim/workloads/concern.h"

/* With --emit, native devices publish and subscribe without names. With --mqtt, they have names,
 * durable sessions and wills, and most speak MQTT. Observers ask the nodes what they store. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/devices/check_bound.h"
#include "tests/sim/checkers/devices/check_control.h"
#include "tests/sim/checkers/devices/check_deletions.h"
#include "tests/sim/checkers/devices/check_hint_window.h"
#include "tests/sim/checkers/devices/checks.h"
#include "tests/sim/checkers/devices/name_trace.h"
#include "tests/sim/simulator/disk_topics.h"
#include "tests/sim/workloads/devices/device.h"
#include "tests/sim/workloads/devices/front_ends.h"
#include "tests/sim/workloads/devices/habits.h"
#include "tests/sim/workloads/devices/rounds.h"

enum { FILES_PERCENT = 40 };

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    bool is_answer = sim_clients_matter(message->correlation) == MATTER_DEVICES;
    uint32_t question = is_answer ? (uint32_t)message->correlation >> QUESTION_SHIFT : 0;
    (void)world;
    if (question == QUESTION_GRANT)
        check_access_heard(state, message);
    else if (question == QUESTION_NAMES)
        check_names_heard(state, message);
    else if (question == QUESTION_CONTROL)
        check_control_heard(state, message);
    else
        check_retained_heard(state, client, message);
}

static void on_refused(void *state, struct span principal, struct span value)
{
    struct fleet *fleet = state;
    struct entry *entry = ledger_find(&fleet->ledger, value);
    if (entry == NULL || fleet->world->inbox_messages == 0) /* the default is never reached */
        return;
    for (uint32_t i = 0; principal.bytes == 0 && i < GROUPS; i++)
        entry->groups[i].is_dropped = true;
    for (uint32_t i = 0; i < fleet->count; i++)
        entry->receipts[i].is_dropped |=
            span_equal(principal, span_text(fleet->devices[i].principal));
}

/* A node may be held dead for only a moment. */
static void on_notice(void *state, struct world *world, uint32_t node,
                      const struct mesh_notice *notice)
{
    struct fleet *fleet = state;
    if (notice->code == NOTICE_MEMBER && span_equal(notice->texts[2], span_text("alive again")))
        fleet->incidents.revived_ns[node] = world->now_ns;
    if (notice->code == NOTICE_REPLICA_SILENT)
        incidents_note_silence(&fleet->incidents, world, notice->texts[0]);
    if (world->nodes[node].core != NULL) /* it logs before it has a client or a member */
        mesh_observe_messages(core_mesh(world->nodes[node].core), on_refused, check_groups_assigned,
                              state);
    if (notice->code == NOTICE_SESSION_OPENED)
        check_groups_opened(fleet, notice);
    if (notice->code == NOTICE_MEMBER || notice->code == NOTICE_READY) {
        fleet_update(fleet);
        holders_sample(fleet);
    }
}

static void on_forward(void *state, struct world *world, uint32_t node,
                       const struct envelope *envelope, const struct message *message)
{
    if (message->kind == KIND_EMIT_FORWARD)
        holders_note_forward(state, node);
    check_interest_forwarded(state, world, node, envelope, message);
}

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    if (!world_has_devices(world))
        return NULL;
    struct fleet *fleet = calloc(1, sizeof *fleet);
    require(fleet != NULL && world->nodes_count <= INCIDENTS_NODES_MAX);
    fleet->world = world;
    fleet->clients = clients;
    writer_init(&fleet->writer, fleet->output, FLEET_OUTPUT_BYTES);
    incidents_init(&fleet->incidents, faults);
    fleet->first_line = clients_add_guests(world, 2 * DEVICES_MAX,
                                           (struct clients_owner){.state = fleet,
                                                                  .on_frame = device_on_frame,
                                                                  .on_lost = device_on_lost,
                                                                  .on_due = habits_on_due});
    habits_draw(fleet);
    holders_init(fleet);
    check_bound_init(fleet);
    check_control_init(fleet);
    check_hint_window_init(fleet);
    check_deletions_init(fleet);
    fleet->name_trace = name_trace_new(fleet);
    world->front_ends = front_ends_new(world->nodes_count);
    if (world->subject == SUBJECT_MQTT &&
        (fleet_chance(fleet, FILES_PERCENT) || world->syncs_always))
        world->disk_topics = disk_topics_new(world->nodes_count);
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = fleet, .on_heard = on_heard});
    world_watch(world, (struct world_watcher){.state = fleet,
                                              .on_notice = on_notice,
                                              .on_forward = on_forward,
                                              .on_ending = holders_on_ending});
    return fleet;
}

static void destroy(void *state)
{
    struct fleet *fleet = state;
    if (fleet == NULL)
        return;
    front_ends_destroy(&fleet->world->front_ends);
    check_bound_clear(fleet);
    check_control_clear(fleet);
    check_hint_window_clear(fleet);
    check_deletions_clear(fleet);
    name_trace_destroy(&fleet->name_trace);
    holders_clear(fleet);
    ledger_clear(&fleet->ledger);
    free(fleet->wills);
    free(fleet->logins);
    free(fleet);
}

static void probe(void *state, struct world *world)
{
    (void)world;
    rounds_play(state);
}

static void count(const void *state, struct tally *tally)
{
    const struct fleet *fleet = state;
    if (fleet != NULL)
        promises_add(&tally->promises, &fleet->promises);
}

const struct concern workload_devices = {
    .subjects = SUBJECT_BIT(SUBJECT_EMIT) | SUBJECT_BIT(SUBJECT_MQTT),
    .create = create,
    .destroy = destroy,
    .probe = probe,
    .count = count,
};
