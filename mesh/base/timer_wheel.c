/* timer_wheel.c - a hierarchical timing wheel (Varghese and Lauck 1987) of eight
 * levels with 64 slots. Level 0 holds single ticks, and each higher level 64 times as much.
 * Together they cover all 64-bit nanoseconds, so no entry is ever too far away.
 *
 * An entry is on the level of the highest 6-bit digit in which its tick differs from `current`.
 * When `current` reaches a slot on a higher level, the slot's entries move down; on level 0 they
 * are due. Each entry moves at most once a level.
 * A word has one bit for each slot of a level. So the next entry is found by looking at eight
 * words, even if time jumps by years.
 *
 * (D1) `current` is the last tick whose entries were made due; every entry in a slot is later
 * (D2) a slot's bit is set exactly if the slot holds an entry
 * (D3) on its level, a slot in use lies after the digit of `current`: nothing wraps around
 * (D4) slots keep the order of setting; entries of one tick are always in the same slot
 *
 * The slot `cascading` is exempt from D1, D3 and D4. `current` stands still until it is empty.
 *
 * Flexible entries (timer_wheel_set_flexible) are in a list of their own.
 * (D5) `flexible_ns` is not later than the latest time of any of them */
#include "mesh/base/timer_wheel.h"

#include "mesh/base/require.h"

enum {
    TICK_BITS = 20, /* 1.05 ms: too short to matter for a timeout or a probe */
    DIGIT_BITS = 6, /* 64 slots a level, so that one word has their bits */
    SLOTS = 64,
    LEVELS = 8, /* 48 bits of ticks; 64-bit nanoseconds have 44 */
    SLOT_DUE = LEVELS * SLOTS,
    SLOT_FLEXIBLE,
    SCAN_MAX = 8, /* entries searched in a slot; five are always set */
};

#define TICK_MAX (UINT64_MAX >> TICK_BITS)

/* Each list is circular, around a sentinel whose `at_ns` holds the list's slot number. */
struct timer_wheel {
    uint64_t current; /* in ticks */
    uint64_t bits[LEVELS];
    struct deadline slots[LEVELS * SLOTS];
    struct deadline due, due_bulk;
    struct deadline flexible;
    uint64_t flexible_ns;       /* UINT64_MAX: there are none */
    uint64_t polled_ns;         /* time of the last poll */
    struct deadline *cascading; /* a slot whose entries have not all moved down yet, or NULL */
    uint32_t moves_left;        /* until a poll returns NULL */
};

size_t timer_wheel_bytes(void)
{
    return sizeof(struct timer_wheel);
}

static void ring_init(struct deadline *ring, uint32_t slot)
{
    ring->next = ring;
    ring->previous = ring;
    ring->at_ns = slot;
}

void timer_wheel_init(struct timer_wheel *wheel, uint64_t now_ns)
{
    memset(wheel, 0, sizeof *wheel);
    wheel->current = now_ns >> TICK_BITS;
    for (uint32_t i = 0; i < LEVELS * SLOTS; i++)
        ring_init(&wheel->slots[i], i);
    ring_init(&wheel->due, SLOT_DUE);
    ring_init(&wheel->due_bulk, SLOT_DUE);
    wheel->moves_left = TIMER_WHEEL_CASCADE_MAX;
    ring_init(&wheel->flexible, SLOT_FLEXIBLE);
    wheel->flexible_ns = UINT64_MAX;
    wheel->polled_ns = now_ns;
}

static void ring_append(struct deadline *ring, struct deadline *entry)
{
    entry->next = ring;
    entry->previous = ring->previous;
    ring->previous->next = entry;
    ring->previous = entry;
}

/* Returns the first tick at which the time has passed. Rounds up, so that nothing is early. */
static uint64_t tick_of(uint64_t at_ns)
{
    uint64_t tick = at_ns >> TICK_BITS;
    bool is_between = (at_ns & ((UINT64_C(1) << TICK_BITS) - 1)) != 0;
    return is_between && tick < TICK_MAX ? tick + 1 : tick;
}

/* Puts an entry where its tick belongs, which is not before `current`. */
static void entry_insert(struct timer_wheel *wheel, struct deadline *entry, uint64_t tick)
{
    uint64_t differing = tick ^ wheel->current;
    if (differing == 0) {
        ring_append(entry->is_bulk ? &wheel->due_bulk : &wheel->due, entry);
        return;
    }
    unsigned level = (63 - (unsigned)__builtin_clzll(differing)) / DIGIT_BITS;
    unsigned slot = (unsigned)(tick >> (level * DIGIT_BITS)) % SLOTS;
    ring_append(&wheel->slots[level * SLOTS + slot], entry);
    wheel->bits[level] |= UINT64_C(1) << slot;
}

void timer_wheel_set(struct timer_wheel *wheel, struct deadline *entry, uint64_t at_ns)
{
    timer_wheel_cancel(wheel, entry);
    entry->at_ns = at_ns;
    /* At the earliest the next tick: a caller that always sets an entry to "now" must not keep the
     * loop over timer_wheel_next_due from ending. */
    uint64_t tick = tick_of(at_ns);
    entry_insert(wheel, entry, tick > wheel->current ? tick : wheel->current + 1);
}

void timer_wheel_set_flexible(struct timer_wheel *wheel, struct deadline *entry, uint64_t at_ns)
{
    if (at_ns < wheel->polled_ns + 2 * TIMER_WHEEL_EARLY_NS) {
        timer_wheel_set(wheel, entry,
                        at_ns); /* as a flexible entry it would be due at once, again and again */
        return;
    }
    timer_wheel_cancel(wheel, entry);
    entry->at_ns = at_ns < UINT64_MAX - TIMER_WHEEL_LATE_NS ? at_ns + TIMER_WHEEL_LATE_NS : at_ns;
    ring_append(&wheel->flexible, entry);
    if (entry->at_ns < wheel->flexible_ns)
        wheel->flexible_ns = entry->at_ns;
}

void timer_wheel_cancel(struct timer_wheel *wheel, struct deadline *entry)
{
    if (entry->next == NULL)
        return;
    struct deadline *before = entry->previous;
    entry->next->previous = before;
    before->next = entry->next;
    bool was_last = before->next == before;
    if (was_last && before->at_ns < SLOT_DUE)
        wheel->bits[before->at_ns / SLOTS] &= ~(UINT64_C(1) << before->at_ns % SLOTS);
    entry->next = NULL;
    entry->previous = NULL;
}

bool timer_wheel_is_set(const struct deadline *entry)
{
    return entry->next != NULL;
}

/* Finds the slot that is reached first. Returns SLOT_DUE if all are empty. By (D3) lower levels
 * come before higher ones, and lower bits before higher ones. */
static uint32_t slot_first(const struct timer_wheel *wheel, uint64_t *tick)
{
    for (unsigned level = 0; level < LEVELS; level++) {
        if (wheel->bits[level] == 0)
            continue;
        unsigned slot = (unsigned)__builtin_ctzll(wheel->bits[level]);
        unsigned above = (level + 1) * DIGIT_BITS;
        *tick = (wheel->current >> above << above) | (uint64_t)slot << (level * DIGIT_BITS);
        return level * SLOTS + slot;
    }
    return SLOT_DUE;
}

/* Takes entries from a slot that `current` has reached. They are due, or move to a lower level. A
 * slot that covers hours may hold the expiry timers of all sessions, so it can take many calls. */
static void slot_cascade(struct timer_wheel *wheel, struct deadline *ring)
{
    for (; wheel->moves_left > 0 && ring->next != ring; wheel->moves_left--) {
        struct deadline *entry = ring->next;
        timer_wheel_cancel(wheel, entry);
        uint64_t tick = tick_of(entry->at_ns);
        entry_insert(wheel, entry, tick > wheel->current ? tick : wheel->current);
    }
    wheel->cascading = ring->next != ring ? ring : NULL;
}

/* Expires the flexible entries that are within their slack. They follow the exact ones, because a
 * node measures its own stalls by the lateness of the first entry. */
static void flexible_expire(struct timer_wheel *wheel, uint64_t now_ns)
{
    uint64_t until_ns = now_ns + TIMER_WHEEL_EARLY_NS + TIMER_WHEEL_LATE_NS;
    struct deadline *entry = wheel->flexible.next;
    if (until_ns < wheel->flexible_ns)
        return;
    wheel->flexible_ns = UINT64_MAX;
    while (entry != &wheel->flexible) {
        struct deadline *next = entry->next;
        if (entry->at_ns <= until_ns) {
            timer_wheel_cancel(wheel, entry);
            entry->at_ns = entry->at_ns < now_ns ? entry->at_ns
                                                 : now_ns; /* so that it does not count as late */
            ring_append(&wheel->due, entry);
        } else if (entry->at_ns < wheel->flexible_ns) {
            wheel->flexible_ns = entry->at_ns;
        }
        entry = next;
    }
}

struct deadline *timer_wheel_next_due(struct timer_wheel *wheel, uint64_t now_ns)
{
    uint64_t now = now_ns >> TICK_BITS;
    uint64_t tick = 0;
    uint32_t slot;
    wheel->polled_ns = now_ns;
    if (wheel->cascading != NULL)
        slot_cascade(wheel, wheel->cascading);
    while (wheel->due.next == &wheel->due && wheel->cascading == NULL &&
           (slot = slot_first(wheel, &tick)) != SLOT_DUE && tick <= now) {
        require(tick > wheel->current);
        wheel->current = tick;
        slot_cascade(wheel, &wheel->slots[slot]);
    }
    if (wheel->due.next == &wheel->due && wheel->cascading == NULL) {
        if (wheel->current < now)
            wheel->current = now;
        flexible_expire(wheel, now_ns);
    }
    struct deadline *entry =
        wheel->due.next != &wheel->due ? wheel->due.next : wheel->due_bulk.next;
    if (entry == &wheel->due_bulk || wheel->cascading != NULL) {
        wheel->moves_left = TIMER_WHEEL_CASCADE_MAX;
        return NULL;
    }
    timer_wheel_cancel(wheel, entry);
    return entry;
}

/* Returns the earliest tick in a slot that begins at `start`, or `start` if the slot has many
 * entries. A slot of a higher level covers a long time; without this scan a sleeping thread would
 * wake needlessly at its start and at that of each slot below. */
static uint64_t slot_earliest(const struct deadline *ring, uint64_t start)
{
    const struct deadline *entry = ring->next;
    uint64_t earliest = UINT64_MAX;
    for (int scanned = 0; entry != ring; scanned++, entry = entry->next) {
        if (scanned == SCAN_MAX)
            return start;
        uint64_t tick = tick_of(entry->at_ns);
        earliest = tick < earliest ? tick : earliest;
    }
    return earliest < start ? start : earliest;
}

uint64_t timer_wheel_earliest_ns(const struct timer_wheel *wheel)
{
    uint64_t tick = 0;
    if (wheel->due.next != &wheel->due || wheel->due_bulk.next != &wheel->due_bulk ||
        wheel->cascading != NULL)
        return wheel->current << TICK_BITS;
    uint32_t slot = slot_first(wheel, &tick);
    uint64_t first_ns =
        slot == SLOT_DUE ? UINT64_MAX : slot_earliest(&wheel->slots[slot], tick) << TICK_BITS;
    return first_ns < wheel->flexible_ns ? first_ns : wheel->flexible_ns;
}
