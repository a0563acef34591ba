/* members.c - invariants:
 * (M1) Each name has one known entry.
 * (M2) The hash covers only live entries, so nodes that agree on the live members have equal
 *      hashes, whatever tombstones they keep.
 * (M3) Every dead or left entry, except this node's own, has exactly one valid tombstone in the
 *      ring.
 * (M4) An entry's peer, if there is one, points back to it. */
#include "mesh/membership/members.h"

#include "mesh/base/heapsort.h"
#include "proto/hash.h"

enum {
    ENTRIES_FIRST = 32,
    PEERS_CHUNK = 32,
    TOMBSTONES_FIRST = 64,
    RANDOM_TRIES =
        32, /* then the table is walked; this hardly happens while most entries are live */
};

#define HOUR_NS UINT64_C(3600000000000)

void members_init(struct members *members, struct context *context, struct descriptors *descriptors)
{
    *members = (struct members){
        .context = context,
        .descriptors = descriptors,
        .self = MEMBER_NONE,
        .peers_free = MEMBER_NONE,
        .changes = 1,
    };
}

void members_clear(struct members *members)
{
    struct memory *memory = &members->context->memory;
    for (uint32_t slot = 0; slot < members->capacity; slot++) {
        if (members->entries[slot].state != MEMBER_UNKNOWN)
            descriptors_drop(members->descriptors, slot);
    }
    memory_free(memory, MEMORY_MEMBERS, members->entries,
                members->capacity * sizeof members->entries[0]);
    for (uint32_t i = 0; i < members->peers_chunks; i++)
        memory_free(memory, MEMORY_MEMBERS, members->peers[i], PEERS_CHUNK * sizeof(struct peer));
    memory_free(memory, MEMORY_MEMBERS, members->peers,
                members->peers_chunks * sizeof members->peers[0]);
    memory_free(memory, MEMORY_MEMBERS, members->tombstones,
                members->tombstones_capacity * sizeof members->tombstones[0]);
}

/* Grows the entries to include this slot. */
static bool entries_reserve(struct members *members, uint32_t slot)
{
    if (slot < members->capacity)
        return true;
    uint32_t capacity = slot + slot / 8 + ENTRIES_FIRST;
    struct member_entry *entries =
        memory_resize(&members->context->memory, MEMORY_MEMBERS, members->entries,
                      members->capacity * sizeof entries[0], capacity * sizeof entries[0]);
    if (entries == NULL)
        return false;
    members->entries = entries;
    members->capacity = capacity;
    return true;
}

uint32_t members_add(struct members *members, const struct member_record *record)
{
    if (!descriptors_is_complete(record))
        return MEMBER_NONE;
    uint32_t slot = descriptors_hold(members->descriptors, record);
    if (slot == MEMBER_NONE)
        return MEMBER_NONE;
    if (!entries_reserve(members, slot)) {
        descriptors_drop(members->descriptors, slot);
        return MEMBER_NONE;
    }
    require(members->entries[slot].state == MEMBER_UNKNOWN);
    return slot;
}

/* Adds a live entry to the hash, or removes it. */
static void hash_toggle(struct members *members, uint32_t slot)
{
    uint64_t instance = descriptors_at(members->descriptors, slot)->instance;
    uint64_t sum = hash_mix(instance ^ hash_mix(members->entries[slot].incarnation));
    members->hash ^= sum;
    members->buckets[instance % VIEW_BUCKETS] ^= sum;
}

static bool is_live(uint8_t state)
{
    return state == MEMBER_ALIVE || state == MEMBER_SUSPECT;
}

/* Adds an entry to the counts and the hash, or removes it. */
static void tally_entry(struct members *members, uint32_t slot, bool adds)
{
    uint8_t state = members->entries[slot].state;
    uint32_t *counter = &members->in_state[state];
    *counter = adds ? *counter + 1 : *counter - 1;
    if (is_live(state))
        hash_toggle(members, slot);
}

static struct tombstone *tombstone_at(const struct members *members, uint32_t n)
{
    return &members->tombstones[(members->tombstones_first + n) % members->tombstones_capacity];
}

static bool tombstone_is_valid(const struct members *members, const struct tombstone *tombstone)
{
    const struct member_entry *entry = &members->entries[tombstone->slot];
    return (entry->state == MEMBER_DEAD || entry->state == MEMBER_LEFT) &&
           entry->deaths == tombstone->deaths;
}

/* Removes the oldest tombstone, and its member if it is still dead. */
static void tombstones_pop(struct members *members)
{
    const struct tombstone oldest = *tombstone_at(members, 0);
    members->tombstones_first = (members->tombstones_first + 1) % members->tombstones_capacity;
    members->tombstones_count--;
    if (tombstone_is_valid(members, &oldest))
        members_remove(members, oldest.slot);
}

static bool tombstones_grow(struct members *members)
{
    uint32_t max = members->context->config->gossip.tombstones_max;
    uint32_t capacity =
        members->tombstones_capacity == 0 ? TOMBSTONES_FIRST : members->tombstones_capacity * 2;
    capacity = capacity < max ? capacity : max;
    if (capacity <= members->tombstones_capacity)
        return false;
    struct memory *memory = &members->context->memory;
    struct tombstone *ring = memory_new(memory, MEMORY_MEMBERS, capacity * sizeof ring[0]);
    if (ring == NULL)
        return false;
    for (uint32_t n = 0; n < members->tombstones_count; n++)
        ring[n] = *tombstone_at(members, n);
    memory_free(memory, MEMORY_MEMBERS, members->tombstones,
                members->tombstones_capacity * sizeof ring[0]);
    members->tombstones = ring;
    members->tombstones_capacity = capacity;
    members->tombstones_first = 0;
    return true;
}

/* Adds a tombstone. If the ring cannot be allocated, the member is removed at once. The death is
 * counted first: the oldest tombstone may be of an earlier death, and must not remove the
 * member. */
static void tombstones_push(struct members *members, uint32_t slot)
{
    uint16_t deaths = ++members->entries[slot].deaths;
    if (members->tombstones_count == members->tombstones_capacity && !tombstones_grow(members)) {
        if (members->tombstones_capacity == 0) {
            members_remove(members, slot);
            return;
        }
        tombstones_pop(members);
    }
    members->tombstones_count++;
    *tombstone_at(members, members->tombstones_count - 1) = (struct tombstone){
        .at_ns = members->context->now_ns,
        .slot = slot,
        .deaths = deaths,
    };
}

void members_set(struct members *members, uint32_t slot, enum member_state state,
                 uint64_t incarnation)
{
    struct member_entry *entry = &members->entries[slot];
    bool was_dead = entry->state == MEMBER_DEAD || entry->state == MEMBER_LEFT;
    if (entry->state != MEMBER_UNKNOWN)
        tally_entry(members, slot, false);
    entry->state = (uint8_t)state;
    entry->incarnation = incarnation;
    tally_entry(members, slot, true);
    members->changes++;
    if (!was_dead && !is_live(entry->state) && slot != members->self)
        tombstones_push(members, slot);
}

static void peer_free(struct members *members, uint32_t number)
{
    struct peer *peer = &members->peers[number / PEERS_CHUNK][number % PEERS_CHUNK];
    *peer = (struct peer){.slot = members->peers_free};
    members->peers_free = number;
}

void members_remove(struct members *members, uint32_t slot)
{
    struct member_entry *entry = &members->entries[slot];
    require(entry->state != MEMBER_UNKNOWN && slot != members->self);
    tally_entry(members, slot, false);
    if (entry->peer != 0)
        peer_free(members, entry->peer - 1);
    *entry = (struct member_entry){.deaths = entry->deaths};
    members->changes++;
    descriptors_drop(members->descriptors, slot);
}

void members_expire(struct members *members)
{
    uint64_t age_ns = members->context->config->gossip.tombstone_h * HOUR_NS;
    while (members->tombstones_count > 0) {
        const struct tombstone *oldest = tombstone_at(members, 0);
        if (tombstone_is_valid(members, oldest) &&
            members->context->now_ns - oldest->at_ns < age_ns)
            return;
        tombstones_pop(members);
    }
}

struct member_entry members_entry(const struct members *members, uint32_t slot)
{
    return slot < members->capacity ? members->entries[slot] : (struct member_entry){0};
}

static bool is_known(const struct members *members, uint32_t slot)
{
    return slot < members->capacity && members->entries[slot].state != MEMBER_UNKNOWN;
}

uint32_t members_find(const struct members *members, uint64_t instance)
{
    uint32_t slot = descriptors_find(members->descriptors, instance);
    return is_known(members, slot) ? slot : MEMBER_NONE;
}

uint32_t members_named(const struct members *members, struct span name)
{
    uint32_t slot = descriptors_named(members->descriptors, name);
    for (; slot != MEMBER_NONE; slot = descriptors_at(members->descriptors, slot)->next_of_name) {
        const char *known = descriptors_at(members->descriptors, slot)->name;
        if (is_known(members, slot) && span_equal(name, span_text(known)))
            return slot;
    }
    return MEMBER_NONE;
}

bool members_is_live(const struct members *members, uint32_t slot)
{
    return slot < members->capacity && is_live(members->entries[slot].state);
}

uint32_t members_live(const struct members *members)
{
    return members->in_state[MEMBER_ALIVE] + members->in_state[MEMBER_SUSPECT];
}

uint32_t members_tombstones(const struct members *members)
{
    return members->in_state[MEMBER_DEAD] + members->in_state[MEMBER_LEFT];
}

const struct descriptor *members_descriptor(const struct members *members, uint32_t slot)
{
    return descriptors_at(members->descriptors, slot);
}

uint32_t members_next(const struct members *members, uint32_t after)
{
    uint32_t slot = after == MEMBER_NONE ? 0 : after + 1;
    while (slot < members->capacity && members->entries[slot].state == MEMBER_UNKNOWN)
        slot++;
    return slot < members->capacity ? slot : MEMBER_NONE;
}

uint32_t members_random(const struct members *members, struct random *random)
{
    if (members_live(members) < 2)
        return MEMBER_NONE;
    uint32_t slot = 0;
    for (int i = 0; i < RANDOM_TRIES; i++) {
        slot = (uint32_t)random_below(random, members->capacity);
        if (slot != members->self && is_live(members->entries[slot].state))
            return slot;
    }
    /* The walk would nearly always end at the member that follows a long run of tombstones. */
    uint64_t skip = members_tombstones(members) > RANDOM_TRIES
                        ? random_below(random, members_live(members) - 1)
                        : 0;
    while (slot == members->self || !is_live(members->entries[slot].state) || skip-- > 0)
        slot = (slot + 1) % members->capacity;
    return slot;
}

/* Starts at a random tombstone and continues with older ones. */
uint32_t members_dead(const struct members *members, struct random *random, uint32_t newest)
{
    uint32_t count = members->tombstones_count;
    uint32_t among = newest < count ? newest : count;
    if (among == 0)
        return MEMBER_NONE;
    uint32_t start = (uint32_t)random_below(random, among);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t back = (start + i) % count;
        const struct tombstone *tombstone = tombstone_at(members, count - 1 - back);
        if (tombstone_is_valid(members, tombstone))
            return tombstone->slot;
    }
    return MEMBER_NONE;
}

static struct peer *peer_at(const struct members *members, uint32_t number)
{
    return &members->peers[number / PEERS_CHUNK][number % PEERS_CHUNK];
}

/* Makes one more chunk of free peers. */
static bool peers_grow(struct members *members)
{
    struct memory *memory = &members->context->memory;
    struct peer *chunk = memory_new(memory, MEMORY_MEMBERS, PEERS_CHUNK * sizeof chunk[0]);
    size_t bytes = members->peers_chunks * sizeof members->peers[0];
    struct peer **peers = chunk == NULL ? NULL
                                        : memory_resize(memory, MEMORY_MEMBERS, members->peers,
                                                        bytes, bytes + sizeof peers[0]);
    if (peers == NULL) {
        memory_free(memory, MEMORY_MEMBERS, chunk, PEERS_CHUNK * sizeof chunk[0]);
        return false;
    }
    members->peers = peers;
    members->peers[members->peers_chunks++] = chunk;
    for (uint32_t i = PEERS_CHUNK; i > 0; i--)
        peer_free(members, (members->peers_chunks - 1) * PEERS_CHUNK + i - 1);
    return true;
}

struct peer *members_peer_if_any(const struct members *members, uint32_t slot)
{
    uint32_t peer = members_entry(members, slot).peer;
    return peer == 0 ? NULL : peer_at(members, peer - 1);
}

struct peer *members_peer(struct members *members, uint32_t slot)
{
    require(is_known(members, slot));
    if (members->entries[slot].peer != 0)
        return peer_at(members, members->entries[slot].peer - 1);
    if (members->peers_free == MEMBER_NONE && !peers_grow(members))
        return NULL;
    uint32_t number = members->peers_free;
    struct peer *peer = peer_at(members, number);
    members->peers_free = peer->slot;
    members->entries[slot].peer = number + 1;
    *peer = (struct peer){.slot = slot};
    return peer;
}

const struct member *members_view(struct members *members, uint32_t slot)
{
    struct peer *peer = members_peer(members, slot);
    if (peer == NULL)
        return NULL;
    const struct descriptor *descriptor = descriptors_at(members->descriptors, slot);
    const struct link *link =
        slot == members->self ? NULL
                              : links_of_instance(members->context->links, descriptor->instance);
    peer->view = (struct member){
        .instance = descriptor->instance,
        .incarnation = members->entries[slot].incarnation,
        .state = (enum member_state)members->entries[slot].state,
        .name = descriptor->name,
        .zone = descriptor->zone,
        .version = descriptor->version,
        .message_bytes_max = descriptor->message_bytes_max,
        .gossip_address = descriptor->gossip_address,
        .forward_address = descriptor->forward_address,
        .client_address = descriptor->client_address,
        .link = link == NULL ? MESH_LINK_NONE : link->number,
        .sessions = peer->sessions,
        .lag_us = peer->lag_us,
        .rtt_us = peer->rtt_us,
        .health = peer->health,
        .safety = peer->safety,
        .forward_up = peer->forward_up,
        .is_link_failed = peer->is_link_failed && members_is_live(members, slot),
        .is_self = slot == members->self,
    };
    return &peer->view;
}

void members_describe(const struct members *members, uint32_t slot, bool is_full,
                      struct member_record *record)
{
    descriptors_describe(members->descriptors, slot, is_full, record);
    record->incarnation = members->entries[slot].incarnation;
    record->state = members->entries[slot].state;
}

void members_check(const struct members *members)
{
    uint32_t counts[MEMBER_LEFT + 1] = {0};
    uint64_t hash = 0;
    for (uint32_t slot = 0; slot < members->capacity; slot++) {
        const struct member_entry *entry = &members->entries[slot];
        require(entry->state <= MEMBER_LEFT);
        counts[entry->state]++;
        if (entry->state == MEMBER_UNKNOWN)
            continue;
        const struct descriptor *descriptor = descriptors_at(members->descriptors, slot);
        require(descriptor->instance != 0);
        require(members_named(members, span_text(descriptor->name)) == slot); /* (M1) */
        if (is_live(entry->state))
            hash ^= hash_mix(descriptor->instance ^ hash_mix(entry->incarnation));
        require(entry->peer == 0 || peer_at(members, entry->peer - 1)->slot == slot); /* (M4) */
    }
    require(hash == members->hash); /* (M2) */
    for (int state = MEMBER_ALIVE; state <= MEMBER_LEFT; state++)
        require(counts[state] == members->in_state[state]);
    uint32_t valid = 0;
    for (uint32_t n = 0; n < members->tombstones_count; n++)
        valid += tombstone_is_valid(members, tombstone_at(members, n)) ? 1 : 0;
    uint8_t self = members->entries[members->self].state;
    require(self == MEMBER_ALIVE || self == MEMBER_LEFT);
    require(valid + (self == MEMBER_LEFT ? 1 : 0) == members_tombstones(members)); /* (M3) */
}

/* The roster uses heapsort: in place, without recursion, and O(n log n) in the worst case. */

void members_roster_clear(struct roster *roster, struct memory *memory)
{
    memory_free(memory, MEMORY_MEMBERS, roster->rows, roster->capacity * sizeof roster->rows[0]);
    *roster = (struct roster){0};
}

static int compare_rows(const void *a, const void *b, const void *context)
{
    const struct roster_row *first = a, *second = b;
    (void)context;
    return strcmp(first->name, second->name);
}

static bool roster_reserve(struct roster *roster, struct memory *memory, uint32_t count)
{
    if (count <= roster->capacity)
        return true;
    members_roster_clear(roster, memory);
    uint32_t capacity = count + count / 4;
    roster->rows = memory_new(memory, MEMORY_MEMBERS, capacity * sizeof roster->rows[0]);
    roster->capacity = roster->rows == NULL ? 0 : capacity;
    return roster->rows != NULL;
}

static bool roster_refresh(struct roster *roster, const struct members *members)
{
    uint32_t known = members_live(members) + members_tombstones(members);
    if (roster->changes == members->changes)
        return true;
    if (!roster_reserve(roster, &members->context->memory, known))
        return false;
    uint32_t count = 1;
    for (uint32_t slot = members_next(members, MEMBER_NONE); slot != MEMBER_NONE;
         slot = members_next(members, slot)) {
        uint32_t index = slot == members->self ? 0 : count++;
        roster->rows[index] = (struct roster_row){members_descriptor(members, slot)->name, slot};
    }
    heapsort_items(roster->rows + 1, count - 1, sizeof *roster->rows, compare_rows, NULL);
    roster->count = count;
    roster->changes = members->changes;
    return true;
}

const struct member *members_roster_next(struct roster *roster, struct members *members,
                                         const struct member *after)
{
    uint32_t index = 0;
    if (after == NULL && !roster_refresh(roster, members))
        return NULL;
    if (after != NULL) {
        uint32_t slot = members_find(members, after->instance);
        const struct peer *peer = slot == MEMBER_NONE ? NULL : members_peer_if_any(members, slot);
        index = peer == NULL ? UINT32_MAX : peer->position + 1;
    }
    if (index >= roster->count ||
        members_entry(members, roster->rows[index].slot).state == MEMBER_UNKNOWN)
        return NULL;
    const struct member *view = members_view(members, roster->rows[index].slot);
    if (view != NULL)
        members_peer(members, roster->rows[index].slot)->position = index;
    return view;
}
