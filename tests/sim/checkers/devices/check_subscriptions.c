#include "tests/sim/checkers/devices/check_subscriptions.h"

/* The probe wakes all devices, publishes, and empties the groups. That would change the rest of the
 * run, and with it what each recorded seed reproduces. It therefore runs in a child process, whose
 * world is discarded. If it fails there, the parent repeats it to get the report and the trace. */

#include <errno.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mesh/base/require.h"
#include "proto/emit.h"
#include "tests/sim/checkers/devices/check_deletions.h"
#include "tests/sim/checkers/devices/checks.h"
#include "tests/sim/workloads/devices/device.h"

enum {
    STEP_MS = 5,
    READY_MS = 45000,    /* as long as a period may take to settle */
    DELIVERY_MS = 15000, /* a route may wait 10 s for a session that moves */
    RELEASE_MS = 100,    /* level 2 messages take room in an inbox until they are released */
    GRANT_MS = 1000,     /* a suspended membership needs a moment to spread again */
};

struct probe {
    struct fleet *fleet;
    bool (*is_ready)(const struct fleet *);
    uint32_t lacking[DEVICES_MAX]; /* slots that have had their verdict, as bits */
};

static void await_devices(const struct probe *probe)
{
    struct world *world = probe->fleet->world;
    for (uint32_t ms = 0; ms < READY_MS && !probe->is_ready(probe->fleet); ms += STEP_MS)
        world_run_ms(world, STEP_MS);
    if (!probe->is_ready(probe->fleet) && !world_has_failed(world))
        world_fail(world, promises_name(PROMISE_PROBE), "in quiet, a device is not served");
}

static void prepare_devices(const struct probe *probe)
{
    struct fleet *fleet = probe->fleet;
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct device *device = &fleet->devices[i];
        device->is_asleep = false;
        if (fleet->has_grants && !device->is_twin)
            check_access_write(fleet, device, true);
    }
    await_devices(probe);
    if (fleet->has_grants)
        world_run_ms(fleet->world, GRANT_MS);
}

/* Publishes through the node's observer, and returns the message's number. */
static uint32_t publish(struct fleet *fleet, uint32_t node, struct entry draft)
{
    char text[LEDGER_TEXT_BYTES];
    draft.sent_ns = fleet->world->now_ns;
    const struct entry *entry = ledger_add(&fleet->ledger, draft);
    const struct emit emit = {.path = ledger_path(entry, text),
                              .type = VALUE_STRING,
                              .delivery = entry->level,
                              .key = entry->level == 2 ? entry->number : 0};
    world_note(fleet->world, "the probe publishes m%u to %s at n%u", entry->number, text, node);
    fleet_ask(fleet, node, KIND_EMIT, 0, &emit_schema, &emit, ledger_payload(entry));
    return entry->number;
}

static bool is_probed(const struct probe *probe, uint32_t device, uint32_t slot)
{
    return probe->fleet->devices[device].slots[slot].state == SLOT_CONFIRMED &&
           (probe->lacking[device] >> slot & 1) == 0;
}

static bool is_lost(const struct probe *probe, uint32_t device, uint32_t slot)
{
    struct loss loss = check_deletions_loss(probe->fleet, &probe->fleet->devices[device], slot);
    return loss.waiver != WAIVER_NONE || loss.defect != DEFECT_NONE;
}

static void verify(struct probe *probe, uint32_t device, uint32_t slot, bool is_kept,
                   uint32_t number, uint32_t node)
{
    struct fleet *fleet = probe->fleet;
    struct loss loss = check_deletions_loss(fleet, &fleet->devices[device], slot);
    if (fleet_entry(fleet, number)->receipts[device].has_collided)
        loss.defect = DEFECT_IDENTIFIER;
    if (fleet->world->is_safe && loss.waiver == WAIVER_BEYOND)
        loss.waiver = WAIVER_NONE;
    fleet->is_trial = false;
    if (is_kept)
        fleet_verify(fleet, PROMISE_PROBE, true, WAIVER_NONE, "it was delivered");
    else
        losses_report(fleet, PROMISE_PROBE, loss,
                      "in a whole cluster, slot %u of d%u at n%u does not receive m%u from n%u",
                      slot, device, fleet->devices[device].node, number, node);
    fleet->is_trial = true;
    probe->lacking[device] |= is_kept ? 0 : UINT32_C(1) << slot;
}

/* ---- subscriptions outside groups ------------------------------------------------------------*/

/* Returns whether all messages from `first` on have arrived. Unless `is_final`, it gives no
 * verdicts, and does not wait for subscriptions that are known to be lost. */
static bool review_messages(struct probe *probe, uint32_t first, uint32_t last, uint32_t node,
                            bool is_final)
{
    const struct fleet *fleet = probe->fleet;
    for (uint32_t number = first; number <= last; number++) {
        const struct entry *entry = fleet_entry(fleet, number);
        for (uint32_t i = 0; i < fleet->count; i++) {
            const struct receipt *receipt = &entry->receipts[i];
            for (uint32_t slot = 0; slot < SLOT_GROUP; slot++) {
                if (!is_probed(probe, i, slot) || !ledger_matches(i, slot, entry))
                    continue;
                /* Only level 0 has no position. It may stem from an overlapping subscription. */
                bool has_it = receipt->count > 0 &&
                              (receipt->position != 0 || fleet->devices[i].slots[slot].level == 0);
                if (is_final)
                    verify(probe, i, slot, has_it, number, node);
                else if (!has_it && !is_lost(probe, i, slot))
                    return false;
            }
        }
    }
    return true;
}

/* A node's messages are fewer than the smallest inbox holds. */
static void probe_node(struct probe *probe, uint32_t node)
{
    static const uint8_t paths[] = {PATH_A,      PATH_B,      PATH_STATUS,
                                    PATH_DOLLAR, PATH_SECRET, PATH_JOB};
    struct fleet *fleet = probe->fleet;
    uint32_t first = fleet->ledger.count + 1;
    for (size_t i = 0; i < sizeof paths; i++)
        (void)publish(fleet, node, (struct entry){.path = paths[i], .level = 2});
    for (uint32_t i = 0; i < fleet->count; i++)
        if (is_probed(probe, i, SLOT_NEIGHBOR))
            (void)publish(fleet, node,
                          (struct entry){.device = (uint8_t)(i ^ 1), .path = PATH_B, .level = 2});
    uint32_t last = fleet->ledger.count, ms = 0;
    do
        world_run_ms(fleet->world, STEP_MS);
    while (!review_messages(probe, first, last, node, false) && (ms += STEP_MS) < DELIVERY_MS);
    if (!world_has_failed(fleet->world))
        (void)review_messages(probe, first, last, node, true);
    world_run_ms(fleet->world, RELEASE_MS);
}

/* ---- groups ----------------------------------------------------------------------------------*/

static uint32_t next_node(const struct world *world, uint32_t node)
{
    do
        node = (node + 1) % world->nodes_count;
    while (!world_is_running(world, node));
    return node;
}

/* Returns whether the group has a member left; with is_intact, one that is not known to be lost. */
static bool has_member(const struct probe *probe, uint32_t slot, bool is_intact)
{
    for (uint32_t i = 0; i < probe->fleet->count; i++)
        if (is_probed(probe, i, slot) && !(is_intact && is_lost(probe, i, slot)))
            return true;
    return false;
}

static const struct receipt *await_member(const struct probe *probe, uint32_t slot, uint32_t number)
{
    const struct fleet *fleet = probe->fleet;
    for (uint32_t ms = STEP_MS;; ms += STEP_MS) {
        world_run_ms(fleet->world, STEP_MS);
        const struct receipt *receipt = &fleet_entry(fleet, number)->groups[slot - SLOT_GROUP];
        if (receipt->count > 0 || ms >= DELIVERY_MS || !has_member(probe, slot, true))
            return receipt;
    }
}

/* A group's message reaches only one member. That one leaves the group, until none is left. */
static void probe_group(struct probe *probe, uint32_t slot)
{
    static const uint8_t paths[SLOTS] = {[SLOT_GROUP] = PATH_JOB,
                                         [SLOT_EXACT_GROUP] = PATH_OTHER_JOB,
                                         [SLOT_SECRET_GROUP] = PATH_SECRET_JOB};
    struct fleet *fleet = probe->fleet;
    uint32_t node = slot, number = 0;
    for (uint32_t left = fleet->count; left > 0 && has_member(probe, slot, false); left--) {
        node = next_node(fleet->world, node);
        number = publish(fleet, node, (struct entry){.path = paths[slot], .level = 1});
        const struct receipt *receipt = await_member(probe, slot, number);
        if (receipt->count == 0)
            break;
        struct device *member = &fleet->devices[receipt->device];
        verify(probe, member->index, slot, true, number, node);
        device_unsubscribe(fleet, member, slot);
        device_flush(fleet, member);
        await_devices(probe);
    }
    for (uint32_t i = 0; i < fleet->count && !world_has_failed(fleet->world); i++)
        if (is_probed(probe, i, slot))
            verify(probe, i, slot, false, number, node);
}

/* ---- the child process -----------------------------------------------------------------------*/

/* The other checkers do not expect these messages, so they run on trial. */
static void run_probe(struct probe *probe)
{
    struct fleet *fleet = probe->fleet;
    struct world *world = fleet->world;
    world_note(world, "the probe begins");
    fleet->is_trial = true;
    prepare_devices(probe);
    for (uint32_t node = 0; node < world->nodes_count && !world_has_failed(world); node++)
        if (world_is_running(world, node))
            probe_node(probe, node);
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS && !world_has_failed(world); slot++)
        probe_group(probe, slot);
    fleet->is_trial = false;
}

static _Noreturn void run_child(struct probe *probe, struct promises *shared)
{
    (void)close(STDOUT_FILENO);
    (void)close(STDERR_FILENO);
    probe->fleet->world->trace = NULL;
    run_probe(probe);
    *shared = probe->fleet->promises;
    _exit(world_has_failed(probe->fleet->world));
}

void check_subscriptions_probe(struct fleet *fleet, bool (*is_ready)(const struct fleet *))
{
    struct probe probe = {.fleet = fleet, .is_ready = is_ready};
    int status = -1;
    if (world_has_failed(fleet->world) || faults_can_forge(fleet->incidents.faults))
        return;
    struct promises *shared =
        mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(shared != MAP_FAILED);
    pid_t child = fork();
    if (child == 0)
        run_child(&probe, shared);
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        continue;
    if (status == 0)
        fleet->promises = *shared;
    else
        run_probe(&probe);
    if (status != 0 && !world_has_failed(fleet->world))
        world_fail(fleet->world, promises_name(PROMISE_PROBE),
                   "the probe's process could not start or was killed: status %d", status);
    (void)munmap(shared, sizeof *shared);
}
