/* session_index.c - an ordered hash table (Amble, Knuth 1974). Serials are unpredictable, so they
 * are their own hash. The home slot is serial * capacity / 2^64, which grows with the serial, and
 * linear probing keeps the order. So the occupied slots are sorted by serial. A snapshot can be
 * read by ranges of serials while the table changes, and continued at another node.
 *
 *     home(serial) .. slot:  no empty slot between, no greater serial before
 *
 * Filling a table in order would crowd the lowest slots. So a snapshot is first kept as a row
 * (capacity 0), and becomes a table when its size is known.
 *
 * Probing does not wrap around: some slots after the last home take what spills over. A node could
 * choose serials that crowd a few slots. So a run longer than CROWD_MAX makes the table grow, and
 * below 1/8 full it is refused.
 *
 * Resizing copies all slots. A large table is therefore split by the serials' highest bits into
 * parts that resize separately. A part stores its serials shifted, without those bits.
 *
 * (T1) occupied slots ascend strictly by serial
 * (T2) between a serial's home and its slot no slot is empty; slot >= home */
#include "mesh/directory/session_index.h"

#include "mesh/base/require.h"

enum {
    SPLIT_COUNT = 32768, /* so many sessions are copied in about a millisecond */
    PART_BITS = 4,
    PARTS = 1 << PART_BITS,
    SLOT_BITS = 31 - PART_BITS, /* a position has the part above these */
    CAPACITY_MIN = 16,
    SPILL_MAX = 256, /* slots after the last home */
    CROWD_MAX = 200, /* 10^5 random serials reach it at about 2/3 full, and grow a little early */
};

#define CAPACITY_MAX (UINT32_C(1) << (SLOT_BITS - 2))

void session_index_init(struct session_index *table, struct memory *memory)
{
    *table = (struct session_index){.memory = memory};
}

static size_t bytes_of(uint32_t slots)
{
    return slots * (sizeof(uint64_t) + sizeof(uint8_t));
}

static void table_clear(struct session_index *table)
{
    memory_free(table->memory, MEMORY_DIRECTORY, table->serials, bytes_of(table->slots));
    memory_free(table->memory, MEMORY_DIRECTORY, table->claims, table->slots * sizeof(uint32_t));
    session_index_init(table, table->memory);
}

static bool claims_make(struct session_index *table)
{
    table->claims = memory_new(table->memory, MEMORY_DIRECTORY, table->slots * sizeof(uint32_t));
    return table->claims != NULL;
}

/* Allocates empty slots. Returns false if out of memory. */
static bool slots_make(struct session_index *table, uint32_t capacity, uint32_t slots,
                       bool has_claims)
{
    table->capacity = capacity;
    table->slots = slots;
    table->serials = memory_new(table->memory, MEMORY_DIRECTORY, bytes_of(slots));
    if (table->serials == NULL || (has_claims && !claims_make(table))) {
        table_clear(table);
        return false;
    }
    table->states = (uint8_t *)(table->serials + slots);
    return true;
}

static struct session_value value_at(const struct session_index *table, uint32_t slot)
{
    return (struct session_value){.state = table->states[slot],
                                  .claim = table->claims == NULL ? 0 : table->claims[slot]};
}

static void set_at(struct session_index *table, uint32_t slot, uint64_t serial,
                   struct session_value value)
{
    table->serials[slot] = serial;
    table->states[slot] = value.state;
    if (table->claims != NULL)
        table->claims[slot] = value.claim;
}

/* Moves a run of slots. */
static void shift_slots(struct session_index *table, uint32_t from, uint32_t to, uint32_t slots)
{
    memmove(table->serials + to, table->serials + from, slots * sizeof table->serials[0]);
    memmove(table->states + to, table->states + from, slots);
    if (table->claims != NULL)
        memmove(table->claims + to, table->claims + from, slots * sizeof table->claims[0]);
}

/* Returns the slot of the serial in an otherwise empty table: its high bits, scaled. */
static uint32_t home_of(const struct session_index *table, uint64_t serial)
{
    uint64_t high = (serial >> 32) * table->capacity;
    uint64_t low = (serial & UINT32_MAX) * table->capacity >> 32;
    return (uint32_t)((high + low) >> 32);
}

/* Returns the slot of the serial, or the one where it belongs. */
static uint32_t slot_of(const struct session_index *table, uint64_t serial)
{
    uint32_t slot = home_of(table, serial);
    while (slot < table->slots && table->states[slot] != 0 && table->serials[slot] < serial)
        slot++;
    return slot;
}

static bool is_at(const struct session_index *table, uint32_t slot, uint64_t serial)
{
    return slot < table->slots && table->states[slot] != 0 && table->serials[slot] == serial;
}

static struct session_value table_get(const struct session_index *table, uint64_t serial)
{
    if (table->count == 0)
        return (struct session_value){0};
    uint32_t slot = slot_of(table, serial);
    return is_at(table, slot, serial) ? value_at(table, slot) : (struct session_value){0};
}

/* Copies all into empty slots, in order. In a row they follow each other. In a table each is at its
 * home or after the one before. False: they do not fit. */
static bool fill_slots(struct session_index *table, const struct session_index *from)
{
    uint32_t next_free = 0;
    for (uint32_t slot = 0; slot < from->slots; slot++) {
        if (from->states[slot] == 0)
            continue;
        uint32_t home = home_of(table, from->serials[slot]);
        uint32_t to = home > next_free ? home : next_free;
        if (to >= table->slots)
            return false;
        set_at(table, to, from->serials[slot], value_at(from, slot));
        table->count++;
        next_free = to + 1;
    }
    return true;
}

/* Moves all into other slots. False: no memory, or they do not fit; unchanged then. */
static bool table_rebuild(struct session_index *table, uint32_t capacity, uint32_t slots,
                          bool has_claims)
{
    struct session_index next = {.memory = table->memory};
    if (!slots_make(&next, capacity, slots, has_claims))
        return false;
    if (!fill_slots(&next, table)) {
        table_clear(&next);
        return false;
    }
    table_clear(table);
    *table = next;
    return true;
}

static bool table_resize(struct session_index *table, uint32_t capacity, bool has_claims)
{
    uint32_t spill = capacity < SPILL_MAX ? capacity : SPILL_MAX;
    return table_rebuild(table, capacity, capacity + spill, has_claims);
}

static bool table_grow(struct session_index *table)
{
    if (table->capacity == 0)
        return table_resize(table, CAPACITY_MIN, table->claims != NULL);
    if (table->capacity > CAPACITY_MAX)
        return false;
    return table_resize(table, table->capacity + table->capacity / 2, table->claims != NULL);
}

static bool row_append(struct session_index *table, uint64_t serial, struct session_value value)
{
    require(value.state != 0 && table->capacity == 0);
    require(table->count == 0 || table->serials[table->count - 1] < serial);
    bool has_claims = table->claims != NULL || value.claim != 0;
    bool is_full = table->count == table->slots;
    uint32_t slots = table->slots + (is_full ? table->slots / 2 + CAPACITY_MIN : 0);
    bool fits = !is_full && has_claims == (table->claims != NULL);
    if (!fits && (slots > CAPACITY_MAX || !table_rebuild(table, 0, slots, has_claims)))
        return false;
    set_at(table, table->count, serial, value);
    table->count++;
    return true;
}

static bool row_settle(struct session_index *table)
{
    if (table->capacity != 0 || table->count == 0)
        return true;
    uint32_t capacity = table->count + table->count / 2;
    if (capacity < CAPACITY_MIN)
        capacity = CAPACITY_MIN;
    bool has_claims = table->claims != NULL;
    return table_resize(table, capacity, has_claims) ||
           table_resize(table, 2 * capacity, has_claims);
}

/* Returns the first empty slot from this one on; `slots` if a crowd or the end is in the way. */
static uint32_t empty_from(const struct session_index *table, uint32_t slot)
{
    uint32_t end = table->slots - slot < CROWD_MAX ? table->slots : slot + CROWD_MAX;
    while (slot < end && table->states[slot] != 0)
        slot++;
    return slot < end ? slot : table->slots;
}

/* Inserts the serial at its slot. Returns false if the table must grow. */
static bool table_insert(struct session_index *table, uint64_t serial, struct session_value value)
{
    if (table->count >= table->capacity / 4 * 3)
        return false;
    uint32_t slot = slot_of(table, serial);
    uint32_t empty = slot < table->slots ? empty_from(table, slot) : table->slots;
    if (empty >= table->slots || slot - home_of(table, serial) > CROWD_MAX)
        return false;
    shift_slots(table, slot, slot + 1, empty - slot);
    set_at(table, slot, serial, value);
    table->count++;
    return true;
}

static bool table_put(struct session_index *table, uint64_t serial, struct session_value value,
                      struct session_value *before)
{
    require(value.state != 0 && (table->capacity > 0 || table->count == 0));
    *before = (struct session_value){0};
    if (value.claim != 0 && table->claims == NULL &&
        !(table->capacity == 0 ? table_resize(table, CAPACITY_MIN, true) : claims_make(table)))
        return false;
    uint32_t slot = slot_of(table, serial);
    if (is_at(table, slot, serial)) {
        *before = value_at(table, slot);
        set_at(table, slot, serial, value);
        return true;
    }
    while (!table_insert(table, serial, value)) {
        bool is_crowded = table->capacity > CAPACITY_MIN && table->count < table->capacity / 8;
        if (is_crowded || !table_grow(table))
            return false;
    }
    return true;
}

/* Makes a table smaller that is mostly empty; if out of memory it stays large. */
static void table_shrink(struct session_index *table)
{
    if (table->count == 0)
        table_clear(table);
    else if (table->capacity > CAPACITY_MIN && table->count < table->capacity / 8)
        (void)table_resize(table, table->capacity / 2, table->claims != NULL);
}

static struct session_value table_remove(struct session_index *table, uint64_t serial)
{
    uint32_t slot = table->count == 0 ? 0 : slot_of(table, serial);
    if (table->count == 0 || !is_at(table, slot, serial))
        return (struct session_value){0};
    struct session_value before = value_at(table, slot);
    uint32_t end = slot + 1;
    while (end < table->slots && table->states[end] != 0 &&
           home_of(table, table->serials[end]) < end)
        end++;
    shift_slots(table, slot + 1, slot, end - slot - 1);
    table->states[end - 1] = 0;
    table->count--;
    table_shrink(table);
    return before;
}

static bool table_next(const struct session_index *table, uint32_t *position, uint64_t *serial,
                       struct session_value *value)
{
    while (*position < table->slots && table->states[*position] == 0)
        (*position)++;
    if (*position >= table->slots)
        return false;
    *serial = table->serials[*position];
    *value = value_at(table, *position);
    (*position)++;
    return true;
}

static uint32_t table_seek(const struct session_index *table, uint64_t above)
{
    if (table->count == 0)
        return 0;
    uint32_t slot = slot_of(table, above);
    return is_at(table, slot, above) ? slot + 1 : slot;
}

/* ---- tables that may have parts ---- */

static uint32_t part_of(uint64_t serial)
{
    return (uint32_t)(serial >> (64 - PART_BITS));
}

void session_index_clear(struct session_index *table)
{
    for (uint32_t i = 0; table->parts != NULL && i < PARTS; i++)
        table_clear(&table->parts[i]);
    memory_free(table->memory, MEMORY_DIRECTORY, table->parts, PARTS * sizeof *table->parts);
    table_clear(table);
}

static bool settle_parts(struct session_index *table, uint32_t below)
{
    uint32_t i = 0;
    while (i < below && row_settle(&table->parts[i]))
        i++;
    return i == below;
}

/* The parts before the serial's are complete, so they need not all settle at the end. */
static bool append_to_part(struct session_index *table, uint64_t serial, struct session_value value)
{
    struct session_index *part = &table->parts[part_of(serial)];
    if ((part->count == 0 && !settle_parts(table, part_of(serial))) ||
        !row_append(part, serial << PART_BITS, value))
        return false;
    table->count++;
    return true;
}

/* Without memory, the table stays whole. */
static void split_if_large(struct session_index *table)
{
    if (table->parts != NULL || table->count != SPLIT_COUNT)
        return;
    struct session_index split = {
        .memory = table->memory,
        .parts = memory_new(table->memory, MEMORY_DIRECTORY, PARTS * sizeof *split.parts)};
    struct session_value value;
    uint64_t serial;
    bool fits = split.parts != NULL;
    for (uint32_t i = 0; fits && i < PARTS; i++)
        session_index_init(&split.parts[i], table->memory);
    for (uint32_t at = 0; fits && table_next(table, &at, &serial, &value);)
        fits = append_to_part(&split, serial, value);
    if (fits && (table->capacity == 0 || settle_parts(&split, PARTS))) {
        table_clear(table);
        *table = split;
    } else {
        session_index_clear(&split);
    }
}

struct session_value session_index_get(const struct session_index *table, uint64_t serial)
{
    return table->parts == NULL ? table_get(table, serial)
                                : table_get(&table->parts[part_of(serial)], serial << PART_BITS);
}

bool session_index_put(struct session_index *table, uint64_t serial, struct session_value value,
                       struct session_value *before)
{
    split_if_large(table);
    if (table->parts == NULL)
        return table_put(table, serial, value, before);
    bool is_put = table_put(&table->parts[part_of(serial)], serial << PART_BITS, value, before);
    table->count += is_put && before->state == 0;
    return is_put;
}

struct session_value session_index_remove(struct session_index *table, uint64_t serial)
{
    if (table->parts == NULL)
        return table_remove(table, serial);
    struct session_value before = table_remove(&table->parts[part_of(serial)], serial << PART_BITS);
    if (before.state != 0 && --table->count == 0)
        session_index_clear(table);
    return before;
}

bool session_index_append(struct session_index *table, uint64_t serial, struct session_value value)
{
    split_if_large(table);
    return table->parts == NULL ? row_append(table, serial, value)
                                : append_to_part(table, serial, value);
}

bool session_index_settle(struct session_index *table)
{
    return table->parts == NULL ? row_settle(table) : settle_parts(table, PARTS);
}

bool session_index_next(const struct session_index *table, uint32_t *position, uint64_t *serial,
                        struct session_value *value)
{
    if (table->parts == NULL)
        return table_next(table, position, serial, value);
    uint32_t slot = *position % (UINT32_C(1) << SLOT_BITS);
    for (uint32_t part = *position >> SLOT_BITS; part < PARTS; part++, slot = 0) {
        if (table_next(&table->parts[part], &slot, serial, value)) {
            *serial = (uint64_t)part << (64 - PART_BITS) | *serial >> PART_BITS;
            *position = part << SLOT_BITS | slot;
            return true;
        }
    }
    return false;
}

uint32_t session_index_seek(const struct session_index *table, uint64_t above)
{
    uint32_t part = part_of(above);
    return table->parts == NULL
               ? table_seek(table, above)
               : part << SLOT_BITS | table_seek(&table->parts[part], above << PART_BITS);
}

/* ---- origins ---- */

struct origin {
    struct hosted *first;
    uint32_t number;
};

void session_index_origins_init(struct origins *origins, struct memory *memory, uint64_t salt)
{
    *origins = (struct origins){.memory = memory};
    hashmap_init(&origins->map, memory, MEMORY_DIRECTORY, salt);
    slots_init(&origins->slots, memory);
}

void session_index_origins_clear(struct origins *origins)
{
    require(origins->slots.count == 0);
    hashmap_clear(&origins->map);
    slots_clear(&origins->slots);
}

static struct hashmap_key key_of(uint64_t instance)
{
    return (struct hashmap_key){.high = instance};
}

static struct origin *origin_find(const struct origins *origins, uint64_t instance)
{
    uint32_t number = hashmap_get(&origins->map, key_of(instance));
    return number == HASHMAP_NONE ? NULL : slots_get(&origins->slots, number);
}

static struct origin *origin_add(struct origins *origins, uint64_t instance)
{
    struct origin *origin = memory_new(origins->memory, MEMORY_DIRECTORY, sizeof *origin);
    if (origin == NULL)
        return NULL;
    if (!slots_add(&origins->slots, origin, &origin->number)) {
        memory_free(origins->memory, MEMORY_DIRECTORY, origin, sizeof *origin);
        return NULL;
    }
    if (!hashmap_put(&origins->map, key_of(instance), origin->number)) {
        slots_remove(&origins->slots, origin->number);
        memory_free(origins->memory, MEMORY_DIRECTORY, origin, sizeof *origin);
        return NULL;
    }
    return origin;
}

struct hosted *session_index_origins_add(struct origins *origins, uint64_t instance,
                                         struct directory_shard *shard)
{
    struct hosted *hosted = memory_new(origins->memory, MEMORY_DIRECTORY, sizeof *hosted);
    if (hosted == NULL)
        return NULL;
    struct origin *origin = origin_find(origins, instance);
    if (origin == NULL)
        origin = origin_add(origins, instance);
    if (origin == NULL) {
        memory_free(origins->memory, MEMORY_DIRECTORY, hosted, sizeof *hosted);
        return NULL;
    }
    *hosted = (struct hosted){.origin = instance, .shard = shard, .next = origin->first};
    session_index_init(&hosted->serials, origins->memory);
    origin->first = hosted;
    return hosted;
}

void session_index_origins_remove(struct origins *origins, struct hosted *hosted)
{
    struct origin *origin = origin_find(origins, hosted->origin);
    require(origin != NULL);
    struct hosted **link = &origin->first;
    while (*link != hosted) {
        require(*link != NULL);
        link = &(*link)->next;
    }
    *link = hosted->next;
    if (origin->first == NULL) {
        hashmap_remove(&origins->map, key_of(hosted->origin));
        slots_remove(&origins->slots, origin->number);
        memory_free(origins->memory, MEMORY_DIRECTORY, origin, sizeof *origin);
    }
    session_index_clear(&hosted->serials);
    memory_free(origins->memory, MEMORY_DIRECTORY, hosted, sizeof *hosted);
}

struct hosted *session_index_origins_first(const struct origins *origins, uint64_t instance)
{
    const struct origin *origin = origin_find(origins, instance);
    return origin == NULL ? NULL : origin->first;
}
