/* session_candidates.c - looks up the sessions that can match a filter in the indexes. The cost of
 * a term is the number of sessions that its index lists. Candidates are sorted by their position
 * among the open sessions, which removes the duplicates of an `or`, and gives the same order as a
 * scan. */
#include "mesh/service_base/session_candidates.h"

#include "mesh/base/heapsort.h"
#include "mesh/sessions/session_table.h"

/* Fewer items than this are sorted faster by comparison than by digits. */
enum { RADIX_ITEMS_MIN = 128, RADIX_BITS = 8 };

/* An item is a session's slot, and above it its position among the open sessions. */
enum { SLOT_BITS = 21 };

enum term_source {
    SOURCE_NOBODY, /* no session can have the key */
    SOURCE_IDS,
    SOURCE_PRINCIPALS,
    SOURCE_PROPERTY,
};

static enum term_source source_of(const struct filter_pins *pins)
{
    if (pins->key == KEY_SESSION_ID)
        return SOURCE_IDS;
    if (pins->key == KEY_PRINCIPAL)
        return SOURCE_PRINCIPALS;
    bool may_exist = pins->key != KEY_USER || (pins->key_text.data[0] != '$' &&
                                               pins->key_text.bytes <= PROPERTY_KEY_BYTES_MAX);
    return may_exist ? SOURCE_PROPERTY : SOURCE_NOBODY;
}

static uint64_t cost_now(const void *self, const struct filter_pins *pins)
{
    const struct sessions *sessions = self;
    const struct property_index *index = NULL;
    enum term_source source = source_of(pins);
    uint64_t cost = 0;
    if (source == SOURCE_NOBODY || source == SOURCE_IDS)
        return source == SOURCE_IDS ? pins->count : 0;
    if (source == SOURCE_PROPERTY &&
        (index = property_index_find(sessions, pins->key_text)) == NULL)
        return FILTER_PINS_UNUSABLE;
    for (uint32_t i = 0; i < pins->count; i++) {
        struct span value = filter_pins_value(pins, i);
        cost += index != NULL ? property_index_count(index, value)
                              : session_table_principals_count(sessions, value);
    }
    return cost;
}

/* Assumes that the values of a key without an index are unique. If its index proves otherwise, the
 * next filter asks for another operand of the `and`. */
static uint64_t cost_at_best(const void *self, const struct filter_pins *pins)
{
    uint64_t cost = cost_now(self, pins);
    return cost == FILTER_PINS_UNUSABLE ? pins->count : cost;
}

/* The terms of an `or` can list the same sessions many times. */
static bool is_scan_cheaper(const struct sessions *sessions, uint64_t candidates)
{
    return candidates > 2 * (uint64_t)sessions_open(sessions) + FILTER_TERMS_MAX;
}

static uint64_t cost_by_values(const void *self, const struct filter_pins *pins)
{
    return cost_now(self, pins) == FILTER_PINS_UNUSABLE ? FILTER_PINS_UNUSABLE : pins->count;
}

/* Finds the cover with the fewest values, and sets its real cost. It may have only two terms, for
 * which is_scan_cheaper is false whatever they list. */
static bool cover_by_values(const struct sessions *sessions, const struct filter *filter,
                            struct filter_cover *cover)
{
    if (!filter_pins_cover(filter, cost_by_values, sessions, cover) || cover->count > 2)
        return false;
    cover->cost = 0;
    for (uint32_t i = 0; i < cover->count; i++) {
        const struct filter_pins pins = filter_pins_at(cover, i);
        cover->cost += cost_now(sessions, &pins);
    }
    return true;
}

uint64_t session_candidates_estimate(const struct service_env *env, const struct filter *filter)
{
    struct filter_cover cover MEMORY_UNINITIALIZED;
    if (!filter_pins_cover(filter, cost_now, env->sessions, &cover) ||
        is_scan_cheaper(env->sessions, cover.cost))
        return UINT64_MAX;
    return cover.cost;
}

/* Notes one use of each of the cover's property keys, unless there are more than can have an index.
 * Returns whether a session can change one of them. */
static bool note_uses(struct service_env *env, const struct filter_cover *cover)
{
    struct span keys[PROPERTY_INDEXES_MAX] MEMORY_UNINITIALIZED;
    size_t keys_count = 0;
    bool can_change = false;
    for (uint32_t i = 0; i < cover->count; i++) {
        const struct filter_pins pins = filter_pins_at(cover, i);
        if (source_of(&pins) != SOURCE_PROPERTY)
            continue;
        if (!span_insert(keys, &keys_count, PROPERTY_INDEXES_MAX, pins.key_text))
            return true;
        can_change = can_change || pins.key != KEY_NAME;
    }
    for (size_t i = 0; i < keys_count; i++)
        property_index_note_use(env->sessions, keys[i], env->filters);
    return can_change;
}

void session_candidates_want_indexes(struct service_env *env, const struct filter *filter)
{
    struct filter_cover cover MEMORY_UNINITIALIZED;
    if (filter_pins_cover(filter, cost_at_best, env->sessions, &cover))
        (void)note_uses(env, &cover);
}

/* Parses an id as it is printed. */
static bool parse_id(struct span text, struct session_id *id)
{
    enum { HALF = 16 };
    return text.bytes == 2 * HALF + 1 && text.data[HALF] == '-' &&
           span_parse_hex(span_of(text.data, HALF), &id->instance) &&
           span_parse_hex(span_of(text.data + HALF + 1, HALF), &id->serial);
}

static void add_slots(struct sessions *sessions, const struct filter_pins *pins,
                      struct session_candidates *candidates)
{
    enum term_source source = source_of(pins);
    const struct property_index *index = property_index_find(sessions, pins->key_text);
    for (uint32_t i = 0; i < pins->count; i++) {
        struct span value = filter_pins_value(pins, i);
        const struct session *session = NULL;
        struct session_id id;
        switch (source) {
        case SOURCE_NOBODY:
            return;
        case SOURCE_IDS:
            if (parse_id(value, &id) && (session = sessions_find(sessions, id)) != NULL)
                candidates->items[candidates->count++] = session->slot;
            break;
        case SOURCE_PRINCIPALS:
            while ((session = session_table_principals_next(sessions, value, session)) != NULL)
                candidates->items[candidates->count++] = session->slot;
            break;
        case SOURCE_PROPERTY:
            candidates->count +=
                property_index_lookup(index, value, candidates->items + candidates->count);
            break;
        }
    }
}

static int compare_items(const void *a, const void *b, const void *context)
{
    uint64_t first = *(const uint64_t *)a, second = *(const uint64_t *)b;
    (void)context;
    return (first > second) - (first < second);
}

/* Sorts by position (LSD radix sort). There must be space for `count` more items after them. */
static void sort_by_digits(uint64_t *items, uint32_t count, uint64_t position_max)
{
    enum { DIGITS = 1 << RADIX_BITS };
    uint64_t *from = items, *to = items + count;
    for (unsigned shift = SLOT_BITS; position_max > 0; shift += RADIX_BITS) {
        uint32_t starts[DIGITS + 1] = {0};
        for (uint32_t i = 0; i < count; i++)
            starts[(from[i] >> shift) % DIGITS + 1]++;
        for (unsigned digit = 1; digit < DIGITS; digit++)
            starts[digit] += starts[digit - 1];
        for (uint32_t i = 0; i < count; i++)
            to[starts[(from[i] >> shift) % DIGITS]++] = from[i];
        uint64_t *sorted = to;
        to = from;
        from = sorted;
        position_max >>= RADIX_BITS;
    }
    if (from != items)
        memcpy(items, from, count * sizeof *items);
}

/* Turns slots into sorted, distinct items. An index mostly lists its sessions in order already. */
static void sort_slots(const struct sessions *sessions, struct session_candidates *candidates)
{
    uint64_t *items = candidates->items;
    bool is_sorted = true;
    uint32_t kept = 0;
    require(sessions->capacity <= UINT32_C(1) << SLOT_BITS);
    for (uint32_t i = 0; i < candidates->count; i++) {
        items[i] |= sessions->positions[items[i]] << SLOT_BITS;
        is_sorted = is_sorted && (i == 0 || items[i - 1] <= items[i]);
    }
    if (!is_sorted && candidates->count >= RADIX_ITEMS_MIN)
        sort_by_digits(items, candidates->count, sessions->last_position);
    else if (!is_sorted)
        heapsort_items(items, candidates->count, sizeof *items, compare_items, NULL);
    for (uint32_t i = 0; i < candidates->count; i++) {
        if (kept == 0 || items[kept - 1] != items[i])
            items[kept++] = items[i];
    }
    candidates->count = kept;
}

bool session_candidates_find(struct service_env *env, const struct filter *filter,
                             uint64_t arrived_since_ns, bool ignores_counts,
                             struct session_candidates *candidates)
{
    struct sessions *sessions = env->sessions;
    struct filter_cover cover MEMORY_UNINITIALIZED;
    *candidates = (struct session_candidates){.items = candidates->few};
    if (ignores_counts ? !cover_by_values(sessions, filter, &cover)
                       : !filter_pins_cover(filter, cost_now, sessions, &cover))
        return false;
    bool adds_arrivals = note_uses(env, &cover) && arrived_since_ns != 0;
    if (is_scan_cheaper(sessions, cover.cost))
        return false;
    uint32_t most = (uint32_t)cover.cost + (adds_arrivals ? sessions->changed.count : 0);
    uint32_t capacity = most < RADIX_ITEMS_MIN ? most : 2 * most;
    if (capacity > SESSION_CANDIDATES_INLINE) {
        uint64_t *items =
            memory_new(&env->context->memory, MEMORY_QUEUES, capacity * sizeof *items);
        if (items == NULL)
            return false;
        candidates->items = items;
        candidates->capacity = capacity;
    }
    for (uint32_t i = 0; i < cover.count; i++) {
        const struct filter_pins pins = filter_pins_at(&cover, i);
        add_slots(sessions, &pins, candidates);
    }
    if (adds_arrivals)
        candidates->count += session_table_changed_arrivals(sessions, arrived_since_ns,
                                                            candidates->items + candidates->count);
    require(candidates->count <= most);
    sort_slots(sessions, candidates);
    return true;
}

struct session *session_candidates_at(struct service_env *env,
                                      const struct session_candidates *candidates, uint32_t i)
{
    return &env->sessions->slots[candidates->items[i] & ((UINT32_C(1) << SLOT_BITS) - 1)];
}

void session_candidates_clear(struct service_env *env, struct session_candidates *candidates)
{
    if (candidates->items != candidates->few)
        memory_free(&env->context->memory, MEMORY_QUEUES, candidates->items,
                    candidates->capacity * sizeof *candidates->items);
    *candidates = (struct session_candidates){.items = candidates->few};
}
