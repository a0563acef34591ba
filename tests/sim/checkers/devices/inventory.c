#include "tests/sim/checkers/devices/inventory.h"

/* Most steps change no copy, so a copy is read only if its range of positions, its number of
 * entries or its revision differs from the mirror's. */

#include <stdlib.h>

#include "mesh/base/require.h"
#include "tests/sim/checkers/devices/holders.h"
#include "tests/sim/checkers/devices/inspect.h"

enum { NO_DEVICE = DEVICES_MAX };

struct mirrored_entry {
    uint64_t position, since_ns;
    struct inventory_item item; /* without a number, it is no message of the ledger */
};

struct mirror {
    bool is_used, is_clean;
    struct inspect_copy copy; /* as last read; its pointers are no longer valid */
    uint8_t device;
    uint64_t subscribed_ns[SLOTS]; /* 0: it lacks that subscription */
    uint64_t stamps[SLOTS];
    uint64_t expires_ns; /* by the clock of its node, before the present step; 0: it is in use */
    struct mirrored_entry *entries;
    uint32_t count, capacity;
};

struct node_mirrors {
    uint64_t instance, clock_ns;
    struct mirror *all; /* by slot */
    uint32_t count;
};

struct inventory {
    struct fleet *fleet;
    uint8_t keys[DEVICES_MAX][DURABLE_KEY_BYTES];
    uint64_t groups[SLOTS];
    struct node_mirrors nodes[INCIDENTS_NODES_MAX];
    struct inventory_holding *deleted; /* in this step */
    uint32_t deleted_count, deleted_capacity;
};

struct inventory *inventory_new(struct fleet *fleet)
{
    char text[LEDGER_TEXT_BYTES];
    struct inventory *inventory = calloc(1, sizeof *inventory);
    require(inventory != NULL);
    inventory->fleet = fleet;
    for (uint32_t i = 0; i < fleet->count; i++)
        inspect_name_key(fleet->devices[i].principal, fleet->devices[i].name, inventory->keys[i]);
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS; slot++)
        inventory->groups[slot] =
            inspect_group(span_text(ledger_group(slot)), ledger_selector(0, slot, text));
    return inventory;
}

void inventory_destroy(struct inventory **inventory)
{
    for (uint32_t node = 0; node < INCIDENTS_NODES_MAX; node++) {
        struct node_mirrors *mirrors = &(*inventory)->nodes[node];
        for (uint32_t slot = 0; slot < mirrors->count; slot++)
            free(mirrors->all[slot].entries);
        free(mirrors->all);
    }
    free((*inventory)->deleted);
    free(*inventory);
    *inventory = NULL;
}

/* Returns the array with room for one more element. */
static void *reserve(void *array, uint32_t count, uint32_t *capacity, size_t element_bytes)
{
    if (count < *capacity)
        return array;
    *capacity = *capacity == 0 ? 16 : 2 * *capacity;
    array = realloc(array, *capacity * element_bytes);
    require(array != NULL);
    return array;
}

/* A hint lacks the key if its node did not know the session's name. */
static uint8_t find_device(const struct inventory *inventory, struct span key, struct session_id id)
{
    const struct fleet *fleet = inventory->fleet;
    for (uint32_t i = 0; i < fleet->count; i++)
        if (span_equal(key, span_of(inventory->keys[i], DURABLE_KEY_BYTES)))
            return (uint8_t)i;
    for (uint32_t i = 0; i < fleet->logins_count && key.bytes == 0; i++)
        if (session_id_equal(fleet->logins[i].session, id))
            return (uint8_t)fleet->logins[i].device;
    return NO_DEVICE;
}

static struct inventory_item item_of(const struct inventory *inventory,
                                     const struct inspect_entry *entry)
{
    const struct entry *known = ledger_find(&inventory->fleet->ledger, entry->message.payload);
    struct inventory_item item = {.device =
                                      find_device(inventory, entry->message.key, entry->addressee)};
    if (known != NULL && item.device != NO_DEVICE)
        item.number = known->number;
    for (uint32_t slot = SLOT_GROUP; slot < SLOTS; slot++)
        if (entry->message.group == inventory->groups[slot])
            item.slot = (uint8_t)slot;
    return item;
}

static struct inventory_holding holding_of(const struct inventory *inventory, uint32_t node,
                                           const struct mirror *mirror, struct inventory_item item,
                                           uint64_t since_ns)
{
    const struct inspect_copy *copy = &mirror->copy;
    enum inventory_role role = copy->source != 0         ? INVENTORY_REPLICA
                               : copy->is_queue          ? INVENTORY_HINTS
                               : copy->session.is_hosted ? INVENTORY_HOST
                                                         : INVENTORY_FILE;
    return (struct inventory_holding){.item = item,
                                      .node = node,
                                      .role = role,
                                      .session = copy->session.id,
                                      .is_clean = mirror->is_clean,
                                      .is_overdue =
                                          mirror->expires_ns != 0 &&
                                          mirror->expires_ns <= inventory->nodes[node].clock_ns,
                                      .instance = inventory->nodes[node].instance,
                                      .handle = copy->handle,
                                      .stamp = item.number == 0 ? mirror->stamps[item.slot] : 0,
                                      .since_ns = since_ns};
}

static void note_deleted(struct inventory *inventory, uint32_t node, const struct mirror *mirror,
                         struct inventory_item item, uint64_t since_ns)
{
    inventory->deleted = reserve(inventory->deleted, inventory->deleted_count,
                                 &inventory->deleted_capacity, sizeof *inventory->deleted);
    inventory->deleted[inventory->deleted_count++] =
        holding_of(inventory, node, mirror, item, since_ns);
}

static void report_deleted(struct inventory *inventory, inventory_fn *on_deleted)
{
    for (uint32_t i = 0; i < inventory->deleted_count; i++)
        on_deleted(inventory->fleet, &inventory->deleted[i]);
    inventory->deleted_count = 0;
}

static struct inventory_item subscription_of(const struct mirror *mirror, uint32_t slot)
{
    return (struct inventory_item){.device = mirror->device, .slot = (uint8_t)slot};
}

static void empty_mirror(struct inventory *inventory, uint32_t node, struct mirror *mirror)
{
    if (!mirror->is_used)
        return;
    for (uint32_t slot = 0; slot < SLOTS; slot++)
        if (mirror->subscribed_ns[slot] != 0)
            note_deleted(inventory, node, mirror, subscription_of(mirror, slot),
                         mirror->subscribed_ns[slot]);
    for (uint32_t i = 0; i < mirror->count; i++)
        if (mirror->entries[i].item.number != 0)
            note_deleted(inventory, node, mirror, mirror->entries[i].item,
                         mirror->entries[i].since_ns);
    *mirror = (struct mirror){.entries = mirror->entries, .capacity = mirror->capacity};
}

/* ---- reading a node --------------------------------------------------------------------------*/

struct reading {
    struct inventory *inventory;
    uint32_t node;
    const struct mesh *mesh;
    uint64_t now_ns;
    inventory_fn *on_added;
};

static void report_added(const struct reading *reading, const struct mirror *mirror,
                         struct inventory_item item)
{
    const struct inventory_holding holding =
        holding_of(reading->inventory, reading->node, mirror, item, reading->now_ns);
    reading->on_added(reading->inventory->fleet, &holding);
}

static void read_subscriptions(const struct reading *reading, struct mirror *mirror)
{
    char text[LEDGER_TEXT_BYTES];
    for (uint32_t slot = 0; slot < SLOTS && mirror->device != NO_DEVICE; slot++) {
        uint64_t stamp, *since_ns = &mirror->subscribed_ns[slot];
        bool is_held = inspect_is_subscribed(reading->mesh, &mirror->copy.session,
                                             span_text(ledger_group(slot)),
                                             ledger_selector(mirror->device, slot, text), &stamp);
        if (is_held)
            mirror->stamps[slot] = stamp;
        if (is_held && *since_ns == 0) {
            *since_ns = reading->now_ns;
            report_added(reading, mirror, subscription_of(mirror, slot));
        } else if (!is_held && *since_ns != 0) {
            note_deleted(reading->inventory, reading->node, mirror, subscription_of(mirror, slot),
                         *since_ns);
            *since_ns = 0;
        }
    }
}

static void read_new_entries(const struct reading *reading, struct mirror *mirror, uint64_t from)
{
    const struct inspect_copy *copy = &mirror->copy;
    struct inspect_entry entry;
    for (uint64_t at = from > copy->first ? from : copy->first; at < copy->next; at++) {
        if (!inspect_position(reading->mesh, copy, at, &entry))
            continue;
        const struct inventory_item item = item_of(reading->inventory, &entry);
        mirror->entries =
            reserve(mirror->entries, mirror->count, &mirror->capacity, sizeof *mirror->entries);
        mirror->entries[mirror->count++] = (struct mirrored_entry){at, reading->now_ns, item};
        if (item.number != 0)
            report_added(reading, mirror, item);
    }
}

/* Returns whether the step has moved the entry to the end of its inbox, as a compaction does. */
static bool has_moved(const struct reading *reading, const struct mirror *mirror, uint32_t at)
{
    const struct inventory_item item = mirror->entries[at].item;
    for (uint32_t i = mirror->count - 1; i > at && mirror->entries[i].since_ns == reading->now_ns;
         i--) {
        const struct inventory_item other = mirror->entries[i].item;
        if (other.number == item.number && other.device == item.device && other.slot == item.slot)
            return true;
    }
    return false;
}

static void remove_deleted_entries(const struct reading *reading, struct mirror *mirror)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < mirror->count; i++) {
        const struct mirrored_entry entry = mirror->entries[i];
        if (inspect_position(reading->mesh, &mirror->copy, entry.position, NULL))
            mirror->entries[kept++] = entry;
        else if (entry.item.number != 0 && !has_moved(reading, mirror, i))
            note_deleted(reading->inventory, reading->node, mirror, entry.item, entry.since_ns);
    }
    mirror->count = kept;
}

/* Returns whether positions below `next` hold other messages than before. With a majority, a merge
 * can continue from the other copy's inbox. */
static bool is_renumbered(const struct reading *reading, const struct mirror *mirror, uint64_t next)
{
    struct inspect_entry entry;
    uint32_t i = 0;
    for (uint64_t at = mirror->copy.first; at < next && at < mirror->copy.next; at++) {
        while (i < mirror->count && mirror->entries[i].position < at)
            i++;
        if (inspect_position(reading->mesh, &mirror->copy, at, &entry) &&
            (i == mirror->count || mirror->entries[i].position != at ||
             mirror->entries[i].item.number != item_of(reading->inventory, &entry).number))
            return true;
    }
    return false;
}

/* Returns false if the copy has entries at positions that it had passed before, as a replica can
 * that was written anew. */
static bool read_changes(const struct reading *reading, struct mirror *mirror,
                         const struct inspect_copy *copy)
{
    uint64_t next = mirror->copy.next;
    bool is_revised = !mirror->is_used || mirror->copy.revision != copy->revision;
    if (!is_revised && next == copy->next && mirror->count == copy->entries)
        return true;
    if (is_revised) {
        mirror->device = find_device(reading->inventory, copy->session.key, copy->session.id);
        mirror->is_clean = inspect_is_clean(reading->mesh, &copy->session);
    }
    mirror->is_used = true;
    mirror->copy = *copy;
    if (is_revised)
        read_subscriptions(reading, mirror);
    if (is_revised && reading->inventory->fleet->world->min_members > 1 &&
        is_renumbered(reading, mirror, next)) {
        for (uint32_t i = 0; i < mirror->count; i++)
            mirror->entries[i].position = 0; /* it has moved, or it is gone */
        next = 0;
    }
    read_new_entries(reading, mirror, next);
    if (mirror->count != copy->entries)
        remove_deleted_entries(reading, mirror);
    return mirror->count == copy->entries;
}

static void read_copy(const struct reading *reading, struct mirror *mirror,
                      const struct inspect_copy *copy)
{
    bool is_same = mirror->copy.handle == copy->handle &&
                   mirror->copy.session.is_hosted == copy->session.is_hosted;
    if (is_same && read_changes(reading, mirror, copy))
        return;
    empty_mirror(reading->inventory, reading->node, mirror);
    bool is_complete = read_changes(reading, mirror, copy);
    require(is_complete);
}

static struct mirror *get_mirror(struct node_mirrors *mirrors, uint32_t slot)
{
    if (slot >= mirrors->count) {
        mirrors->all = realloc(mirrors->all, (slot + 1) * sizeof *mirrors->all);
        require(mirrors->all != NULL);
        while (mirrors->count <= slot)
            mirrors->all[mirrors->count++] = (struct mirror){0};
    }
    return &mirrors->all[slot];
}

void inventory_update(struct inventory *inventory, uint32_t node, inventory_fn *on_added,
                      inventory_fn *on_deleted)
{
    const struct world *world = inventory->fleet->world;
    const struct reading reading = {inventory, node, core_mesh(world->nodes[node].core),
                                    world->now_ns, on_added};
    struct node_mirrors *mirrors = &inventory->nodes[node];
    struct inspect_copy copy;
    uint32_t slot = 0;
    mirrors->instance = world->nodes[node].instance;
    mirrors->clock_ns = clocks_read_ns(&world->nodes[node].clock, world->now_ns);
    for (uint32_t cursor = 0; inspect_next_copy(reading.mesh, &cursor, &copy);) {
        /* A former host never uses a released session again, so that is as good as deleted. */
        if (copy.session.is_hosted && copy.session.is_released)
            continue;
        read_copy(&reading, get_mirror(mirrors, copy.slot), &copy);
        mirrors->all[copy.slot].expires_ns = copy.expires_ns;
        for (; slot < copy.slot; slot++)
            empty_mirror(inventory, node, &mirrors->all[slot]);
        slot++;
    }
    for (; slot < mirrors->count; slot++)
        empty_mirror(inventory, node, &mirrors->all[slot]);
    report_deleted(inventory, on_deleted);
}

void inventory_forget(struct inventory *inventory, uint32_t node, inventory_fn *on_lost)
{
    for (uint32_t slot = 0; slot < inventory->nodes[node].count; slot++)
        empty_mirror(inventory, node, &inventory->nodes[node].all[slot]);
    report_deleted(inventory, on_lost);
}

/* ---- queries ---------------------------------------------------------------------------------*/

static bool holds(const struct fleet *fleet, const struct mirror *mirror,
                  const struct inventory_holding *holding)
{
    const struct inventory_item item = holding->item;
    const struct session_id id = mirror->copy.session.id;
    if (!mirror->is_used ||
        (mirror->copy.source == holding->instance && mirror->copy.source_handle == holding->handle))
        return false;
    if (item.number == 0) {
        const struct device *device = &fleet->devices[item.device];
        bool is_merged =
            mirror->copy.session.is_hosted &&
            (mirror->subscribed_ns[item.slot] > device->slots[item.slot].confirmed_ns ||
             mirror->stamps[item.slot] == holding->stamp);
        return mirror->device == item.device && mirror->subscribed_ns[item.slot] != 0 &&
               (is_merged || session_id_equal(id, holding->session) ||
                session_id_equal(id, holders_last_session(fleet, device)));
    }
    if (item.slot == 0 && mirror->device != item.device && !mirror->copy.is_queue)
        return false;
    for (uint32_t i = mirror->count; i-- > 0;) {
        const struct inventory_item other = mirror->entries[i].item;
        /* A session that replaces a member inherits its messages without their group. */
        if (other.number == item.number &&
            (other.slot == 0 ? other.device == item.device : other.slot == item.slot))
            return true;
    }
    return false;
}

uint32_t inventory_find(const struct inventory *inventory, const struct inventory_holding *holding)
{
    uint32_t nodes = 0;
    for (uint32_t node = 0; node < inventory->fleet->world->nodes_count; node++) {
        const struct node_mirrors *mirrors = &inventory->nodes[node];
        for (uint32_t slot = 0; slot < mirrors->count && (nodes & NODE_BIT(node)) == 0; slot++)
            if (holds(inventory->fleet, &mirrors->all[slot], holding))
                nodes |= NODE_BIT(node);
    }
    return nodes;
}

bool inventory_has_other_session(const struct inventory *inventory, uint32_t device)
{
    const struct fleet *fleet = inventory->fleet;
    const struct session_id last = holders_last_session(fleet, &fleet->devices[device]);
    for (uint32_t node = 0; node < fleet->world->nodes_count; node++) {
        const struct node_mirrors *mirrors = &inventory->nodes[node];
        for (uint32_t slot = 0; slot < mirrors->count; slot++) {
            const struct mirror *mirror = &mirrors->all[slot];
            if (mirror->copy.session.is_hosted && mirror->device == device &&
                !session_id_equal(mirror->copy.session.id, last))
                return true;
        }
    }
    return false;
}
