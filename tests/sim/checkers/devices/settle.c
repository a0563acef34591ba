#include "tests/sim/checkers/devices/settle.h"

#include "tests/sim/checkers/devices/check_control.h"
#include "tests/sim/checkers/devices/check_subscriptions.h"
#include "tests/sim/checkers/devices/checks.h"
#include "tests/sim/workloads/devices/device.h"
#include "tests/sim/workloads/devices/habits.h"

enum {
    STEP_MS = 200,
    ANSWER_MS = 20,
    CALM_MS = 600,    /* for repeats to show */
    MERGE_MS = 5000,  /* the same after a partition or several failures */
    LIMIT_MS = 45000, /* above emit.timeout, and above a will's grace period after an adoption */
};

/* Returns what a device is still waiting for, or NULL. */
static const char *wait_of(const struct fleet *fleet, const struct device *device)
{
    if (device->state == DEVICE_AWAY && (device->is_asleep || device->is_twin))
        return NULL;
    if (device->state != DEVICE_OPEN || fleet_has_node_failed(fleet, device->node, device->life))
        return "a connection";
    if (device->inflight_count > 0)
        return "an answer to a publish";
    for (uint32_t i = 0; i < SLOTS; i++)
        if (device->slots[i].state == SLOT_ASKED || device->slots[i].state == SLOT_LEAVING)
            return "an answer to a subscription";
    if (fleet->has_grants && !device->is_twin && device->grant_acked_ns == 0)
        return "its grant";
    return NULL;
}

static bool are_all_served(const struct fleet *fleet)
{
    for (uint32_t i = 0; i < fleet->count; i++)
        if (wait_of(fleet, &fleet->devices[i]) != NULL)
            return false;
    return true;
}

static void verify_served(struct fleet *fleet)
{
    for (uint32_t i = 0; i < fleet->count; i++) {
        const struct device *device = &fleet->devices[i];
        const char *what = wait_of(fleet, device);
        fleet_verify(fleet, PROMISE_SERVICE, what == NULL, WAIVER_NONE,
                     "in quiet, d%u at n%u still waits for %s", i, device->node,
                     what == NULL ? "" : what);
    }
}

static void verify_all(struct fleet *fleet, bool is_trial)
{
    fleet->is_trial = is_trial;
    fleet->lacks = false;
    verify_served(fleet);
    fleet_verify(fleet, PROMISE_SERVICE, fleet->unanswered == 0 && world_agrees(fleet->world),
                 WAIVER_NONE, "in quiet, nodes disagree, or an observer has no answer");
    check_wills_settle(fleet);
    check_deliveries_settle(fleet);
    check_retained_settle(fleet);
    check_names_settle(fleet);
    check_control_settle(fleet);
    fleet->is_trial = false;
}

static bool is_complete(struct fleet *fleet)
{
    fleet->question++;
    fleet->unanswered = 0;
    check_retained_ask(fleet);
    check_names_ask(fleet);
    check_control_ask(fleet);
    world_run_ms(fleet->world, ANSWER_MS);
    fleet_update(fleet);
    verify_all(fleet, true);
    return !fleet->lacks;
}

/* The calm must last: a device that returns late causes traffic of its own. */
static void await_calm(struct fleet *fleet, uint32_t calm_ms)
{
    struct world *world = fleet->world;
    uint32_t served_ms = 0;
    for (uint32_t ms = 0; ms < LIMIT_MS && !world_has_failed(world); ms += STEP_MS) {
        world_run_ms(world, STEP_MS);
        served_ms = are_all_served(fleet) ? served_ms + STEP_MS : 0;
        if (served_ms >= calm_ms && is_complete(fleet))
            return;
    }
    (void)is_complete(fleet);
}

/* A session that may have lost changes is replaced, so that the next period is strict again. */
static bool refresh_damaged(struct fleet *fleet)
{
    bool is_any = false, is_beyond = incidents_overlap(&fleet->incidents);
    bool rewrites_grants = fleet->has_grants && is_beyond;
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct device *device = &fleet->devices[i];
        if (rewrites_grants && !device->is_twin)
            check_access_write(fleet, device, device->is_granted);
        if (device->name[0] == '\0' || device->is_twin ||
            !(is_beyond || fleet_is_unsettled(fleet, device) ||
              device->forfeited_ns >= fleet->incidents.period_ns))
            continue;
        habits_refresh(fleet, device);
        is_any = true;
    }
    return is_any || rewrites_grants;
}

void settle_period(struct fleet *fleet, bool wakes_all)
{
    struct world *world = fleet->world;
    fleet->is_busy = false;
    fleet_update(fleet);
    bool is_split =
        incidents_overlap(&fleet->incidents) || fleet->incidents.partition_ns == UINT64_MAX;
    world_note(world, "the period settles");
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct device *device = &fleet->devices[i];
        device->is_asleep &= !wakes_all && !is_split;
        /* Stands in for the keepalive: a login behind a cut link may have ended before it could
         * replace the old connection, and no other login follows. */
        if (device->state == DEVICE_AWAY && device->is_asleep &&
            fleet->incidents.disturbed_ns >= fleet->incidents.period_ns)
            device_close_old_line(fleet, device);
    }
    await_calm(fleet, is_split ? MERGE_MS : CALM_MS);
    if (world_has_failed(world))
        return;
    verify_all(fleet, false);
    /* Only these periods discard sessions. What others have damaged lasts until the last one. */
    if (is_split || wakes_all)
        check_subscriptions_probe(fleet, are_all_served);
    if (refresh_damaged(fleet)) {
        await_calm(fleet, CALM_MS);
        verify_all(fleet, false);
    }
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct device *device = &fleet->devices[i];
        /* Until its client returns, an adopted session may be on any node. */
        if (device->orphaned_ns == UINT64_MAX && device->state == DEVICE_OPEN)
            device->orphaned_ns = world->now_ns - 1;
        if (device->stale_ns == UINT64_MAX)
            device->stale_ns = world->now_ns - 1;
        for (uint32_t slot = 0; slot < SLOTS; slot++)
            device->slots[slot].skipped = device->slots[slot].unaware = 0;
    }
    incidents_end_period(&fleet->incidents, world);
    world_note(world, "the period ends");
}
