#include "tests/sim/checkers/devices/holders.h"

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/devices/inspect.h"
#include "tests/sim/checkers/devices/session_copies.h"

enum {
    NODES_MAX = INCIDENTS_NODES_MAX,
    UNSAVED_MS = 2000, /* what a crash may cost a file without fsync */
    SAMPLE_MS = 250,   /* logins, membership changes and losses cause further samples */
};

struct process {
    uint64_t instance;
    uint32_t node;
};

/* Records are UINT64_MAX until a sample shows that their condition has ended. */
struct holders {
    uint64_t sampled_ns;
    uint8_t keys[DEVICES_MAX][DURABLE_KEY_BYTES];
    char paths[DEVICES_MAX][PATHS][LEDGER_TEXT_BYTES];
    struct session_id sessions[DEVICES_MAX]; /* of the last connection */
    uint64_t held_ns[DEVICES_MAX][NODES_MAX];
    uint64_t vanished_ns[DEVICES_MAX][NODES_MAX];
    uint64_t lacked_grant_ns[DEVICES_MAX][NODES_MAX];
    uint64_t suspended_ns[NODES_MAX];
    uint64_t sequencer_ns[DEVICES_MAX][PATHS][NODES_MAX][NODES_MAX]; /* [..][by][of] */
    struct topic_version destroyed[DEVICES_MAX][PATHS]; /* the newest that ended with a node */
    uint32_t lives[NODES_MAX];
    struct process *ended;
    uint32_t ended_count;
};

void holders_init(struct fleet *fleet)
{
    struct holders *holders = fleet->holders = calloc(1, sizeof *holders);
    require(holders != NULL);
    session_copies_init(fleet);
    for (uint32_t i = 0; i < fleet->count; i++) {
        inspect_name_key(fleet->devices[i].principal, fleet->devices[i].name, holders->keys[i]);
        for (uint32_t path = 0; path < PATHS; path++)
            (void)ledger_path(&(struct entry){.device = (uint8_t)i, .path = (uint8_t)path},
                              holders->paths[i][path]);
    }
}

void holders_clear(struct fleet *fleet)
{
    session_copies_clear(fleet);
    free(fleet->holders->ended);
    free(fleet->holders);
}

/* Returns NULL if the node is down. */
static const struct mesh *mesh_of(const struct fleet *fleet, uint32_t node)
{
    const struct core *core = fleet->world->nodes[node].core;
    return core == NULL ? NULL : core_mesh(core);
}

static struct span key_of(const struct fleet *fleet, uint32_t device)
{
    return span_of(fleet->holders->keys[device], DURABLE_KEY_BYTES);
}

static struct span path_of(const struct fleet *fleet, const struct entry *entry)
{
    return span_text(fleet->holders->paths[entry->device][entry->path]);
}

/* Returns the node on which an instance runs or ran, as a bit. */
static uint32_t find_node(const struct fleet *fleet, uint64_t instance)
{
    for (uint32_t node = 0; node < fleet->world->nodes_count && instance != 0; node++)
        if (fleet->world->nodes[node].instance == instance)
            return NODE_BIT(node);
    for (uint32_t i = 0; i < fleet->holders->ended_count; i++)
        if (fleet->holders->ended[i].instance == instance)
            return NODE_BIT(fleet->holders->ended[i].node);
    return 0;
}

static struct topic_version newest_version(const struct fleet *fleet, const struct entry *entry,
                                           uint32_t nodes)
{
    struct topic_version newest = {0};
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++) {
        if ((nodes & NODE_BIT(node)) == 0 || mesh_of(fleet, node) == NULL)
            continue;
        struct topic_version version = inspect_version(mesh_of(fleet, node), path_of(fleet, entry));
        if (topic_version_compare(&version, &newest) > 0)
            newest = version;
    }
    return newest;
}

static bool has_slot(const struct mesh *mesh, const struct inspect_session *session,
                     uint32_t device, uint32_t slot)
{
    char text[LEDGER_TEXT_BYTES];
    uint64_t stamp;
    return inspect_is_subscribed(mesh, session, span_text(ledger_group(slot)),
                                 ledger_selector(device, slot, text), &stamp);
}

struct marking {
    struct fleet *fleet;
    enum copies copies;
    uint64_t unsaved_ns; /* messages that were acknowledged since then are skipped; 0: none */
};

static void mark_message(void *state, const struct inspect_message *message)
{
    const struct marking *marking = state;
    struct entry *entry = ledger_find(&marking->fleet->ledger, message->payload);
    char text[LEDGER_TEXT_BYTES];
    if (entry == NULL || (marking->unsaved_ns != 0 && entry->acked_ns >= marking->unsaved_ns))
        return;
    for (uint32_t i = 0; i < marking->fleet->count && message->group == 0; i++)
        if (span_equal(message->key, key_of(marking->fleet, i)))
            entry->receipts[i].copies = marking->copies;
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS && message->group != 0; slot++)
        if (message->group ==
            inspect_group(span_text(ledger_group(slot)), ledger_selector(0, slot, text)))
            entry->groups[slot - SLOT_GROUP].copies = marking->copies;
}

/* Returns whether the node knows a matching subscription that the client has not ended. */
static bool is_routed(const struct fleet *fleet, const struct mesh *mesh, const struct entry *entry,
                      uint32_t device, bool is_latest)
{
    char text[LEDGER_TEXT_BYTES];
    for (uint32_t slot = 0; slot < SLOT_GROUP; slot++) {
        bool is_wanted = slot == entry->receipts[device].slot ||
                         fleet->devices[device].slots[slot].state == SLOT_CONFIRMED;
        if (is_wanted && ledger_matches(device, slot, entry) &&
            inspect_routes_to(mesh, ledger_selector(device, slot, text),
                              fleet->holders->sessions[device], is_latest))
            return true;
    }
    return false;
}

/* Records the sessions to which the node could not address the message now. */
static void note_unknown_sessions(struct fleet *fleet, struct entry *entry, uint32_t node)
{
    const struct mesh *mesh = mesh_of(fleet, node);
    for (uint32_t i = 0; i < fleet->count && mesh != NULL; i++) {
        struct receipt *receipt = &entry->receipts[i];
        struct session_id id = fleet->holders->sessions[i];
        if ((fleet->incidents.unsynced & NODE_BIT(node)) != 0)
            receipt->is_unlisted |= !inspect_knows_session(mesh, key_of(fleet, i), id) ||
                                    (receipt->is_owed && !is_routed(fleet, mesh, entry, i, false));
        if (receipt->is_owed && fleet->incidents.partition_ns == UINT64_MAX)
            receipt->is_unrouted |= !is_routed(fleet, mesh, entry, i, true);
    }
}

/* ---- samples ---------------------------------------------------------------------------------*/

static void update_record(const struct fleet *fleet, uint64_t *record, bool applies)
{
    if (applies)
        *record = UINT64_MAX;
    else if (*record == UINT64_MAX)
        *record = fleet->world->now_ns;
}

static void sample_will(struct fleet *fleet, uint32_t node, const struct inspect_session *session)
{
    struct entry *entry = ledger_find(&fleet->ledger, inspect_will(mesh_of(fleet, node), session));
    if (entry == NULL || entry->will == 0)
        return;
    struct will *will = &fleet->wills[entry->will - 1];
    will->holders |= NODE_BIT(node);
    if (session->is_hosted) {
        will->hosts |= NODE_BIT(node);
        if (will->ended_ns != 0)
            note_unknown_sessions(fleet, entry, node);
    }
}

static void sample_hosted(struct fleet *fleet, uint32_t node, struct device *device,
                          const struct inspect_session *session)
{
    struct session_id *id = &fleet->holders->sessions[device->index];
    bool is_used = device->state == DEVICE_OPEN && device->node == node &&
                   device->life == fleet->world->nodes[node].life;
    if (is_used)
        *id = session->id;
    if (!session_id_equal(session->id, *id))
        return;
    /* A destroyed subscription returns from a file, or when its client subscribes again. It stays
     * lost if the client has resumed an older file's copy. */
    for (uint32_t i = 0; i < SLOTS && (is_used || device->state != DEVICE_OPEN); i++)
        if (device->slots[i].destroyed_ns == UINT64_MAX &&
            has_slot(mesh_of(fleet, node), session, device->index, i))
            device->slots[i].destroyed_ns = fleet->world->now_ns;
}

static void sample_sessions(struct fleet *fleet, uint32_t node)
{
    const struct mesh *mesh = mesh_of(fleet, node);
    struct inspect_session session;
    bool holds[DEVICES_MAX] = {false};
    for (uint32_t cursor = 0; mesh != NULL && inspect_next_session(mesh, &cursor, &session);) {
        for (uint32_t i = 0; i < fleet->count; i++) {
            if (!span_equal(session.key, key_of(fleet, i)))
                continue;
            holds[i] = true;
            if (fleet->devices[i].has_will)
                sample_will(fleet, node, &session);
            if (session.is_hosted)
                sample_hosted(fleet, node, &fleet->devices[i], &session);
        }
    }
    for (uint32_t i = 0; i < fleet->count; i++) {
        uint64_t *held_ns = &fleet->holders->held_ns[i][node];
        uint64_t *vanished_ns = &fleet->holders->vanished_ns[i][node];
        update_record(fleet, vanished_ns,
                      fleet->world->nodes[node].has_vanished &&
                          (*held_ns == UINT64_MAX || *vanished_ns == UINT64_MAX));
        update_record(fleet, held_ns, holds[i]);
    }
}

static void sample_sequencer(struct fleet *fleet, uint32_t by, uint32_t device, uint32_t path)
{
    struct holders *holders = fleet->holders;
    const struct mesh *mesh = mesh_of(fleet, by);
    struct span text = span_text(holders->paths[device][path]);
    uint32_t sequencer = mesh == NULL ? 0 : find_node(fleet, inspect_sequencer(mesh, text));
    for (uint32_t of = 0; of < fleet->world->nodes_count; of++)
        update_record(fleet, &holders->sequencer_ns[device][path][by][of],
                      sequencer == NODE_BIT(of));
}

static void sample_grants(struct fleet *fleet, uint32_t node)
{
    const struct mesh *mesh = mesh_of(fleet, node);
    update_record(fleet, &fleet->holders->suspended_ns[node],
                  mesh != NULL && inspect_suspends_grants(mesh));
    for (uint32_t i = 0; i < fleet->count; i++) {
        const struct device *device = &fleet->devices[i];
        update_record(fleet, &fleet->holders->lacked_grant_ns[i][node],
                      mesh != NULL && inspect_grant(mesh, device->principal) < device->revision);
    }
}

/* The first sample of a process shows the messages that its file has kept. If it had given up a
 * replica, the file may not show that yet, and its latest messages then look uncommitted. */
static void sample_file(struct fleet *fleet, uint32_t node)
{
    struct marking marking = {.fleet = fleet, .copies = COPIES_SURVIVED};
    if (fleet->incidents.has_silent_replica && !fleet_syncs_files(fleet))
        marking.unsaved_ns = fleet_before(fleet->incidents.lost_ns[node], UNSAVED_MS);
    uint32_t life = fleet->world->nodes[node].life;
    if (mesh_of(fleet, node) != NULL && fleet->holders->lives[node] != life)
        inspect_messages(mesh_of(fleet, node), mark_message, &marking);
    fleet->holders->lives[node] = life;
}

void holders_sample(struct fleet *fleet)
{
    fleet->holders->sampled_ns = fleet->world->now_ns;
    session_copies_sample(fleet);
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++) {
        sample_file(fleet, node);
        sample_sessions(fleet, node);
        if (fleet->has_grants)
            sample_grants(fleet, node);
        for (uint32_t i = 0; i < fleet->count; i++)
            for (uint32_t path = 0; path < PATHS; path++)
                if (fleet->devices[i].latest[path] != 0)
                    sample_sequencer(fleet, node, i, path);
    }
}

void holders_poll(struct fleet *fleet)
{
    if (fleet->world->now_ns >= fleet->holders->sampled_ns + SAMPLE_MS * MS_NS)
        holders_sample(fleet);
}

void holders_note_forward(struct fleet *fleet, uint32_t node)
{
    struct inspect_session session;
    for (uint32_t cursor = 0; inspect_next_session(mesh_of(fleet, node), &cursor, &session);)
        if (session.is_hosted)
            sample_will(fleet, node, &session);
}

void holders_note_sent(struct fleet *fleet, struct entry *entry)
{
    note_unknown_sessions(fleet, entry, fleet->devices[entry->device].node);
    if (!entry->retain)
        return;
    if (entry->sends == 1)
        entry->previous = newest_version(fleet, entry, UINT32_MAX);
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++)
        sample_sequencer(fleet, node, entry->device, entry->path);
}

void holders_note_answer(struct fleet *fleet, struct entry *entry)
{
    uint32_t node = fleet->devices[entry->device].node;
    note_unknown_sessions(fleet, entry, node);
    if (entry->retain)
        entry->answered = newest_version(fleet, entry, NODE_BIT(node));
}

/* ---- losses ----------------------------------------------------------------------------------*/

static void mark_left_behind(void *state, const struct inspect_message *message)
{
    const struct fleet *fleet = state;
    struct entry *entry = ledger_find(&fleet->ledger, message->payload);
    char text[LEDGER_TEXT_BYTES];
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS && entry != NULL; slot++) {
        uint64_t id = inspect_group(span_text(ledger_group(slot)), ledger_selector(0, slot, text));
        if (message->group == 0 || message->group == id)
            entry->groups[slot - SLOT_GROUP].is_stranded = true;
    }
}

/* Marks the ending node's messages as destroyed, and then those of all others as surviving. */
static void note_lost_messages(struct fleet *fleet, uint32_t ending)
{
    struct marking marking = {.fleet = fleet, .copies = COPIES_DESTROYED};
    inspect_messages(mesh_of(fleet, ending), mark_message, &marking);
    marking.copies = COPIES_SURVIVED;
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++)
        if (node != ending && mesh_of(fleet, node) != NULL)
            inspect_messages(mesh_of(fleet, node), mark_message, &marking);
}

/* Returns the nodes with a copy of the device's session that has the subscription. */
static uint32_t find_subscription(const struct fleet *fleet, uint32_t device, uint32_t slot)
{
    struct inspect_session session;
    uint32_t nodes = 0;
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++) {
        const struct mesh *mesh = mesh_of(fleet, node);
        for (uint32_t cursor = 0; mesh != NULL && inspect_next_session(mesh, &cursor, &session);)
            if (session_id_equal(session.id, fleet->holders->sessions[device]) &&
                has_slot(mesh, &session, device, slot))
                nodes |= NODE_BIT(node);
    }
    return nodes;
}

static void raise_version(struct topic_version *version, const struct topic_version *other)
{
    if (topic_version_compare(other, version) > 0)
        *version = *other;
}

static void note_lost_value(struct fleet *fleet, struct entry *entry, uint32_t ending)
{
    struct topic_version own = newest_version(fleet, entry, NODE_BIT(ending));
    bool is_shared = false;
    if (own.term == 0)
        return;
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++) {
        struct topic_version other = newest_version(fleet, entry, NODE_BIT(node));
        is_shared |= node != ending && topic_version_compare(&other, &own) == 0;
    }
    if (is_shared)
        return;
    raise_version(&entry->destroyed, &own);
    raise_version(&fleet->holders->destroyed[entry->device][entry->path], &own);
}

void holders_on_ending(void *state, struct world *world, uint32_t node)
{
    struct fleet *fleet = state;
    struct holders *holders = fleet->holders;
    struct process *ended = realloc(holders->ended, (holders->ended_count + 1) * sizeof *ended);
    require(ended != NULL);
    ended[holders->ended_count++] = (struct process){world->nodes[node].instance, node};
    holders->ended = ended;
    holders_sample(fleet);
    note_lost_messages(fleet, node);
    inspect_left_behind(mesh_of(fleet, node), mark_left_behind, fleet);
    for (uint32_t i = 0; i < fleet->count; i++) {
        struct device *device = &fleet->devices[i];
        for (uint32_t slot = 0; slot < SLOTS; slot++)
            if (device->slots[slot].state != SLOT_NONE &&
                find_subscription(fleet, i, slot) == NODE_BIT(node))
                device->slots[slot].destroyed_ns = UINT64_MAX;
        for (uint32_t path = 0; path < PATHS; path++)
            if (device->latest[path] != 0)
                note_lost_value(fleet, fleet_entry(fleet, device->latest[path]), node);
    }
}

/* ---- queries ---------------------------------------------------------------------------------*/

uint32_t holders_of_session(const struct fleet *fleet, const struct device *device,
                            uint64_t since_ns)
{
    return incidents_nodes_since(fleet->holders->held_ns[device->index], since_ns);
}

struct session_id holders_last_session(const struct fleet *fleet, const struct device *device)
{
    return fleet->holders->sessions[device->index];
}

bool holders_has_other_session(const struct fleet *fleet, const struct device *device)
{
    const struct mesh *mesh = mesh_of(fleet, device->node);
    struct inspect_session session;
    for (uint32_t cursor = 0; mesh != NULL && inspect_next_session(mesh, &cursor, &session);)
        if (session.is_hosted && span_equal(session.key, key_of(fleet, device->index)))
            return !session_id_equal(session.id, fleet->holders->sessions[device->index]);
    return false;
}

uint32_t holders_vanished(const struct fleet *fleet, const struct device *device, uint64_t since_ns)
{
    return incidents_nodes_since(fleet->holders->vanished_ns[device->index], since_ns);
}

uint32_t holders_sequencers(const struct fleet *fleet, const struct entry *entry, uint32_t origins,
                            uint64_t since_ns)
{
    uint32_t nodes = 0;
    for (uint32_t by = 0; by < fleet->world->nodes_count; by++)
        if ((origins & NODE_BIT(by)) != 0)
            nodes |= incidents_nodes_since(
                fleet->holders->sequencer_ns[entry->device][entry->path][by], since_ns);
    return nodes;
}

uint32_t holders_last_sequencer(const struct fleet *fleet, const struct entry *entry)
{
    return find_node(fleet, newest_version(fleet, entry, UINT32_MAX).instance);
}

bool holders_is_rewritten(const struct fleet *fleet, const struct entry *entry)
{
    struct topic_version version = newest_version(fleet, entry, UINT32_MAX);
    return topic_version_compare(&version, &entry->previous) > 0;
}

bool holders_is_restored(const struct fleet *fleet, const struct entry *entry)
{
    const struct topic_version *destroyed = &fleet->holders->destroyed[entry->device][entry->path];
    struct topic_version version = newest_version(fleet, entry, UINT32_MAX);
    return fleet->world->disk_topics != NULL && topic_version_compare(&version, destroyed) <= 0 &&
           topic_version_compare(&version, &entry->answered) > 0;
}

bool holders_is_rolled_back(const struct fleet *fleet, const struct entry *entry)
{
    struct topic_version version = newest_version(fleet, entry, UINT32_MAX);
    return topic_version_compare(&version, &entry->destroyed) < 0;
}

uint32_t holders_lacking_grant(const struct fleet *fleet, const struct device *device,
                               uint64_t since_ns)
{
    return incidents_nodes_since(fleet->holders->lacked_grant_ns[device->index], since_ns);
}

uint32_t holders_suspending_grants(const struct fleet *fleet, uint64_t since_ns)
{
    return incidents_nodes_since(fleet->holders->suspended_ns, since_ns);
}
