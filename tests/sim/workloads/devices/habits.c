#include "tests/sim/workloads/devices/habits.h"

/* Device 0 is the witness: it never leaves, and subscribes to all wills. Device 1 has its name
 * under another principal. With --mqtt, the last two may be twins, which compete for one name.
 * With --control, there are up to three such pairs. */

#include <stdio.h>

#include "tests/sim/checkers/devices/check_control.h"
#include "tests/sim/checkers/devices/checks.h"
#include "tests/sim/workloads/devices/device.h"

enum {
    ATTEMPT_MS = 16000, /* a node answers a login within 10 s */
    GRANT_RETRY_MS = 3000,
    IDLE_MS = 100, /* between timers in quiet */
    LONG_EXPIRY_S = 3600,
    BURST_MOST = 6,
};

/* Observers are anonymous, and have the role. */
static const struct mesh_permission restricted[] = {
    {WORLD_ROLE, "*"},   {"*", "update_topic"}, {"*", "modify_topic"},          {"*", "read:t/**"},
    {"*", "read:$t/**"}, {"*", "read:j/**"},    {"*", "read:*{grant.area}/**"},
};
static const struct mesh_permission unrestricted[] = {{"*", "*"}};

static void draw_slots(struct fleet *fleet, struct device *device)
{
    static const uint8_t levels[] = {0, 1, 1, 2, 2};
    uint32_t percent = 15 + fleet_draw(fleet, 40);
    for (uint32_t i = 0; i < SLOTS; i++) {
        struct slot *slot = &device->slots[i];
        slot->is_wanted = fleet_chance(fleet, i >= SLOT_GROUP ? 40 : percent);
        slot->level = levels[fleet_draw(fleet, sizeof levels)];
        slot->wants_replay = device->protocol == PROTOCOL_MQTT3 || fleet_chance(fleet, 75);
        if (i >= SLOT_GROUP) {
            slot->level = i == SLOT_EXACT_GROUP ? 2 : 1;
            slot->is_wanted &= device->expiry_s == 0 || device->expiry_s == LONG_EXPIRY_S;
        }
    }
    if (device->protocol == PROTOCOL_MQTT3) {
        device->slots[SLOT_JOBS].is_wanted = false;
        device->slots[SLOT_EXACT_GROUP].is_wanted &= !device->slots[SLOT_GROUP].is_wanted;
    }
    if (device->index == 0)
        device->slots[SLOT_STATUS] =
            (struct slot){.is_wanted = true, .level = 2, .wants_replay = true};
}

static void draw_name(struct fleet *fleet, struct device *device)
{
    static const char *const names[DEVICES_MAX] = {"a", "a", "c", "d", "e",
                                                   "f", "g", "h", "i", "j"};
    static const enum protocol protocols[] = {PROTOCOL_NATIVE, PROTOCOL_MQTT3, PROTOCOL_MQTT5,
                                              PROTOCOL_MQTT5};
    device->protocol = protocols[fleet_draw(fleet, 4)];
    device->name = names[device->is_twin ? device->index & ~1u : device->index];
    device->expiry_s = device->index == 0 || fleet_chance(fleet, 75) ? LONG_EXPIRY_S : 0;
    device->has_will = device->index != 0 && !device->is_twin && fleet_chance(fleet, 60);
    device->reuses_ids = device->protocol != PROTOCOL_NATIVE && fleet_chance(fleet, 50);
    if (device->protocol == PROTOCOL_MQTT3)
        return;
    if (device->index != 0 && device->expiry_s > 0 &&
        fleet_chance(fleet, fleet->world->has_splits ? 30 : 12))
        device->expiry_s = 2 + fleet_draw(fleet, 3);
    if (fleet_chance(fleet, 40))
        device->will_delay_s = 1 + fleet_draw(fleet, 5);
}

static void draw_device(struct fleet *fleet, struct device *device)
{
    device->name = "";
    snprintf(device->principal, sizeof device->principal, "u%c",
             '0' + (int)(device->is_twin ? device->index & ~1u : device->index));
    if (fleet->world->subject == SUBJECT_MQTT)
        draw_name(fleet, device);
    device->ungranted_ns = UINT64_MAX;
    device->is_granted = true;
    if (device->is_twin)
        return;
    device->is_steady = device->index == 0 || fleet_chance(fleet, 25);
    /* Its copy on the other side of a split then outlasts the expiry interval. */
    if (fleet->world->has_splits && device->expiry_s > 0 && device->expiry_s < LONG_EXPIRY_S)
        device->is_steady = device->is_steady || device->index % 2 == 1;
    device->is_publisher = device->index == 1 || fleet_chance(fleet, 70);
    device->retained_level = (uint8_t)fleet_draw(fleet, 3);
    if (device->protocol != PROTOCOL_MQTT3) {
        device->skips_own = fleet_chance(fleet, 20);
        device->window = (uint16_t)(fleet_chance(fleet, 50) ? 1 + fleet_draw(fleet, 8) : 0);
    }
    draw_slots(fleet, device);
}

static void draw_settings(struct fleet *fleet)
{
    struct world *world = fleet->world;
    fleet->has_grants = fleet_chance(fleet, 25);
    fleet->pause_ms = 60u << fleet_draw(fleet, 3);
    fleet->churn_percent = 1 + fleet_draw(fleet, 12);
    fleet->vacant = UINT32_MAX;
    if (world->nodes_count > 3 && fleet_chance(fleet, 30))
        fleet->vacant = fleet_draw(fleet, world->nodes_count);
    world->auth_chain = "anonymous,allow";
    world->permissions = fleet->has_grants ? restricted : unrestricted;
    world->permissions_count = fleet->has_grants ? sizeof restricted / sizeof restricted[0] : 1;
    world->copies = fleet_chance(fleet, 20) ? 2 : 1;
    world->inbox_messages = fleet_chance(fleet, 10) ? 16 + fleet_draw(fleet, 32) : 0;
    if (world->has_splits)
        world->copies = fleet_draw(fleet, 3);
    if (world->has_splits && fleet_chance(fleet, 50))
        world->min_members = (world->nodes_count - (world->spare != UINT32_MAX)) / 2 + 1;
    if (world->is_safe && world->copies == 0) /* the checkers take 0 to mean no replicas */
        world->copies = 1;
    world->queue_messages = 0;
    if (world->subject == SUBJECT_EMIT && fleet_chance(fleet, 30))
        world->queue_messages = 200;
    world_note(world, "settings: copies %u, inbox %u, queue %u, grants %d, min_members %u",
               world->copies, world->inbox_messages, world->queue_messages, fleet->has_grants,
               world->min_members);
}

void habits_draw(struct fleet *fleet)
{
    uint32_t pairs = 2 + fleet_draw(fleet, 3);
    bool has_twins = fleet->world->subject == SUBJECT_MQTT && fleet_chance(fleet, 40);
    draw_settings(fleet);
    fleet->count = fleet->world->has_controllers ? DEVICES_MAX : 2 * (pairs + has_twins);
    for (uint32_t i = 0; i < fleet->count; i++) {
        fleet->devices[i].index = i;
        fleet->devices[i].is_twin = i >= 2 * pairs;
        draw_device(fleet, &fleet->devices[i]);
        const struct device *device = &fleet->devices[i];
        world_note(fleet->world, "d%u has protocol %d, expiry %u s, will delay %u s, window %u", i,
                   (int)device->protocol, device->expiry_s, device->will_delay_s, device->window);
        clients_wake_in(fleet->world, fleet->first_line + 2 * i, 1 + fleet_draw(fleet, IDLE_MS));
    }
}

/* ---- actions ---------------------------------------------------------------------------------*/

static bool is_active(const struct fleet *fleet)
{
    return fleet->is_busy || !fleet->clients->is_quiet;
}

/* As a load balancer does, it avoids nodes that fail their health checks. */
static uint32_t draw_node(struct fleet *fleet)
{
    const struct world *world = fleet->world;
    uint32_t start = fleet_draw(fleet, world->nodes_count), found = UINT32_MAX;
    bool is_careless = is_active(fleet) && fleet_chance(fleet, 10);
    for (uint32_t i = 0; i < world->nodes_count; i++) {
        uint32_t node = (start + i) % world->nodes_count;
        const struct world_node *n = &world->nodes[node];
        bool is_healthy = n->core != NULL && n->is_ready && !n->was_told_to_stop &&
                          !world_is_paused(world, node) && !clients_is_unplugged(world, node);
        if (node != world->spare && (is_healthy || (is_careless && n->life > 0)) &&
            (found == UINT32_MAX || found == fleet->vacant))
            found = node;
    }
    return found;
}

static void come(struct fleet *fleet, struct device *device, bool may_discard)
{
    uint32_t node = draw_node(fleet);
    if (node == UINT32_MAX)
        return;
    bool is_fresh = device->must_refresh || (may_discard && fleet_chance(fleet, 6));
    bool is_durable = device->expiry_s > 0;
    if (!is_durable)
        is_fresh = device->protocol == PROTOCOL_MQTT3 || fleet_chance(fleet, 50);
    else if (is_fresh)
        is_durable = device->protocol != PROTOCOL_MQTT3 && fleet_chance(fleet, 70);
    device_connect(fleet, device, node, is_fresh, is_durable);
}

static void publish_some(struct fleet *fleet, struct device *device)
{
    static const uint8_t paths[] = {PATH_A,      PATH_A,          PATH_A,        PATH_B,
                                    PATH_B,      PATH_DOLLAR,     PATH_JOB,      PATH_JOB,
                                    PATH_SECRET, PATH_SECRET_JOB, PATH_OTHER_JOB};
    static const uint8_t levels[] = {0, 1, 1, 2, 2};
    uint32_t burst = fleet_chance(fleet, 25) ? 1 + fleet_draw(fleet, BURST_MOST) : 1;
    for (uint32_t i = 0; i < burst && device->is_publisher; i++) {
        struct entry entry = {.path = paths[fleet_draw(fleet, sizeof paths)],
                              .level = levels[fleet_draw(fleet, sizeof levels)]};
        bool has_options = device->protocol != PROTOCOL_MQTT3;
        entry.has_header = has_options && fleet_chance(fleet, 30);
        entry.retain = entry.path < PATH_SECRET_JOB && fleet_chance(fleet, 25);
        if (entry.retain) { /* at one level, because level 0 may overtake the others */
            entry.level = device->retained_level;
            entry.clears = fleet_chance(fleet, 10);
        } else if (has_options && fleet_chance(fleet, 5)) {
            entry.ttl_ms = 1000 * (1 + fleet_draw(fleet, 2));
        }
        device_publish(fleet, device, entry);
    }
}

static void toggle_slot(struct fleet *fleet, struct device *device)
{
    uint32_t i = fleet_draw(fleet, SLOTS);
    const struct slot *slot = &device->slots[i];
    bool is_fixed = i >= SLOT_JOBS || (i == SLOT_STATUS && device->index == 0);
    if (slot->state == SLOT_NONE && (slot->is_wanted || !is_fixed))
        device_subscribe(fleet, device, i);
    else if (slot->state == SLOT_CONFIRMED && !is_fixed)
        device_unsubscribe(fleet, device, i);
}

static void leave(struct fleet *fleet, struct device *device, bool returns_at_once)
{
    enum ending ending = (enum ending)fleet_draw(fleet, ENDING_BY_NODE);
    if (ending == ENDING_TAKEOVER &&
        (device->name[0] == '\0' || device->is_twin || device_has_old_line(fleet, device) ||
         draw_node(fleet) == UINT32_MAX))
        ending = ENDING_BROKEN;
    device_leave(fleet, device, ending);
    uint32_t choice = returns_at_once || ending == ENDING_TAKEOVER ? 0 : fleet_draw(fleet, 100);
    device->return_ns = fleet->world->now_ns + fleet_draw(fleet, choice < 75 ? 500 : 8000) * MS_NS;
    device->is_asleep = choice >= 88;
    /* A DISCONNECT needs a head start, or the takeover rightly causes the will. */
    if (choice < 30 && (ending != ENDING_CLEAN || !device->has_will))
        come(fleet, device, true);
    if (ending == ENDING_TAKEOVER && device->state == DEVICE_AWAY)
        device->return_ns = 0;
}

static void compete(struct fleet *fleet, struct device *device)
{
    struct device *twin = &fleet->devices[device->index ^ 1];
    if (device->state != DEVICE_AWAY || !is_active(fleet) || !fleet_chance(fleet, 10))
        return;
    come(fleet, device, true);
    device_flush(fleet, device);
    if (twin->state == DEVICE_OPEN && fleet_chance(fleet, 50))
        device_leave(fleet, twin, ENDING_CLEAN);
    if (twin->state == DEVICE_AWAY)
        come(fleet, twin, true);
    device_flush(fleet, twin);
}

static void stall_briefly(struct fleet *fleet, struct device *device)
{
    bool withholds_credit = fleet_chance(fleet, 40);
    device_stall(fleet, device, fleet_draw(fleet, 3000), withholds_credit);
}

static void act(struct fleet *fleet, struct device *device)
{
    uint32_t choice = fleet_draw(fleet, 100);
    bool is_stalled = device->slow_ns == UINT64_MAX || device->lazy_ns == UINT64_MAX;
    if (choice < 60)
        publish_some(fleet, device);
    else if (choice < 64)
        toggle_slot(fleet, device);
    else if (choice < 67 && !is_stalled)
        stall_briefly(fleet, device);
    else if (choice < 69 && fleet->has_grants && device->grant_acked_ns != 0 && !device->is_steady)
        check_access_write(fleet, device, !device->is_granted);
    if (!device->is_steady && fleet_chance(fleet, fleet->churn_percent))
        leave(fleet, device, false);
}

/* A quarter of the clients of a failed node are lost with it. */
static void come_back(struct fleet *fleet, struct device *device)
{
    if (device->ending >= ENDING_BY_NODE && device->return_ns < device->ended_ns) {
        device->return_ns = fleet->world->now_ns + fleet_draw(fleet, 400) * MS_NS;
        device->is_asleep = !device->is_steady && fleet->is_busy && fleet_chance(fleet, 25);
    }
    if (!device->is_asleep && (fleet->world->now_ns >= device->return_ns || !is_active(fleet)))
        come(fleet, device, is_active(fleet) && !device->is_steady);
}

static void give_up(struct fleet *fleet, struct device *device)
{
    check_names_unanswered(fleet, device);
    device->stale_ns = UINT64_MAX;
    device_leave(fleet, device, ENDING_BROKEN);
}

void habits_on_due(void *state, struct world *world, uint32_t line)
{
    struct fleet *fleet = state;
    struct device *device = &fleet->devices[(line - fleet->first_line) / 2];
    fleet_update(fleet);
    holders_poll(fleet);
    check_wills_watch(fleet);
    check_names_watch(fleet, device);
    check_interest_note(fleet, device);
    if (world->now_ns >= device->wake_ns || !is_active(fleet))
        device_wake(fleet, device);
    if (fleet->has_grants && !device->is_twin && device->grant_acked_ns == 0 &&
        (device->revision == 0 || world->now_ns > device->grant_asked_ns + GRANT_RETRY_MS * MS_NS))
        check_access_write(fleet, device, device->is_granted);
    if (device->state == DEVICE_CONNECTING &&
        world->now_ns > device->attempt_ns + ATTEMPT_MS * MS_NS)
        give_up(fleet, device);
    else if (device->is_twin)
        compete(fleet, device);
    else if (device->state == DEVICE_AWAY)
        come_back(fleet, device);
    else if (device->state == DEVICE_OPEN && device->is_steady && device->expiry_s > 0 &&
             !device->is_durable)
        device_leave(fleet, device, ENDING_CLEAN); /* it connected only to discard its session */
    else if (device->state == DEVICE_OPEN && is_active(fleet))
        act(fleet, device);
    device_flush(fleet, device);
    if (is_active(fleet)) /* mostly during a login, when the session may be between two nodes */
        check_control_act(fleet, device, device->attempt_ns == world->now_ns ? 70 : 10);
    clients_wake_in(world, line,
                    1 + fleet_draw(fleet, 2 * (is_active(fleet) ? fleet->pause_ms : IDLE_MS)));
}

void habits_rush(struct fleet *fleet)
{
    fleet_update(fleet);
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct device *device = &fleet->devices[i];
        check_control_act(fleet, device, 60);
        if (device->state != DEVICE_OPEN || device->is_twin)
            continue;
        if (fleet_chance(fleet, 70))
            publish_some(fleet, device);
        if (fleet_chance(fleet, 10))
            toggle_slot(fleet, device);
        if (!device->is_steady && fleet_chance(fleet, 2 * fleet->churn_percent))
            leave(fleet, device, true);
        device_flush(fleet, device);
    }
}

void habits_refresh(struct fleet *fleet, struct device *device)
{
    if (device->state != DEVICE_AWAY)
        device_leave(fleet, device, ENDING_CLEAN);
    device->must_refresh = true;
    device->is_asleep = false;
}
