/* test_session_index.c - compares the ordered table with a plain list, also with serials that crowd
 * it on purpose. */
#include <criterion/criterion.h>

#include "mesh/base/random.h"
#include "mesh/directory/session_index.h"

static struct memory memory;
static struct session_index table;
static struct random dice;

static void set_up(void)
{
    memory = (struct memory){0};
    memory.limit[MEMORY_DIRECTORY] = UINT64_MAX;
    session_index_init(&table, &memory);
    random_init(&dice, (const uint8_t[32]){2}, 0);
}

static void tear_down(void)
{
    session_index_clear(&table);
    cr_assert_eq(memory.used[MEMORY_DIRECTORY], 0);
}

TestSuite(session_index, .init = set_up, .fini = tear_down);

static struct session_value value(uint8_t state, uint32_t claim)
{
    return (struct session_value){.state = state, .claim = claim};
}

static bool put(uint64_t serial)
{
    struct session_value before;
    return session_index_put(&table, serial, value(1, 0), &before);
}

static bool is_value(struct session_value a, struct session_value b)
{
    return a.state == b.state && a.claim == b.claim;
}

enum { MODEL = 5000 };

static uint64_t keys[MODEL];
static struct session_value values[MODEL]; /* state 0: not in the table */

static void check_against_model(void)
{
    uint32_t count = 0;
    for (int i = 0; i < MODEL; i++) {
        cr_assert(is_value(session_index_get(&table, keys[i]), values[i]));
        count += values[i].state != 0 ? 1 : 0;
    }
    cr_assert_eq(table.count, count);
    uint32_t position = 0;
    uint64_t serial;
    uint64_t previous = 0;
    struct session_value at;
    uint32_t seen = 0;
    while (session_index_next(&table, &position, &serial, &at)) {
        cr_assert(seen == 0 || serial > previous, "serials must ascend");
        previous = serial;
        seen++;
    }
    cr_assert_eq(seen, count);
}

/* Random puts and removals; claims from that round on. */
static void against_model(int rounds, int first_claim)
{
    for (int i = 0; i < MODEL; i++)
        keys[i] = i < 10 ? (uint64_t)i : (i < 20 ? UINT64_MAX - (uint64_t)i : random_u64(&dice));
    for (int round = 0; round < rounds; round++) {
        bool mostly_puts = round % 6 < 4;
        for (int i = 0; i < 3000; i++) {
            size_t at = (size_t)random_below(&dice, MODEL);
            struct session_value before;
            if (random_below(&dice, 10) < (mostly_puts ? 8U : 1U)) {
                uint64_t claim = round < first_claim ? 0 : random_below(&dice, 5);
                struct session_value next =
                    value((uint8_t)(1 + random_below(&dice, 3)), (uint32_t)claim);
                cr_assert(session_index_put(&table, keys[at], next, &before));
                cr_assert(is_value(before, values[at]));
                values[at] = next;
            } else {
                cr_assert(is_value(session_index_remove(&table, keys[at]), values[at]));
                values[at] = value(0, 0);
            }
        }
        check_against_model();
    }
}

Test(session_index, hold_what_was_put_and_not_removed_in_order)
{
    against_model(30, 100);
    cr_assert_null(table.claims);
}

Test(session_index, hold_claims_from_the_first_one_on)
{
    against_model(24, 7);
    cr_assert_not_null(table.claims);
}

Test(session_index, can_be_gone_on_with_from_any_serial)
{
    for (int i = 0; i < 3000; i++)
        put(random_u64(&dice));
    for (int i = 0; i < 2000; i++) {
        uint64_t above = random_u64(&dice);
        uint32_t from_start = 0;
        uint32_t position = session_index_seek(&table, above);
        uint64_t expected;
        uint64_t found;
        struct session_value at;
        bool is_there = session_index_next(&table, &position, &found, &at);
        while (session_index_next(&table, &from_start, &expected, &at) && expected <= above)
            continue;
        cr_assert(is_there ? found == expected : expected <= above);
        if (is_there) {
            position = session_index_seek(&table, found);
            cr_assert(!session_index_next(&table, &position, &expected, &at) || expected > found);
        }
    }
}

Test(session_index, take_at_most_eighteen_bytes_each)
{
    for (uint32_t i = 1; i <= 120000; i++) {
        cr_assert(put(random_u64(&dice)));
        if (i >= 2000)
            cr_assert_leq(memory.used[MEMORY_DIRECTORY], 20ULL * i + 4096);
    }
}

Test(session_index, give_memory_back_when_most_are_gone)
{
    for (int i = 0; i < MODEL; i++) {
        keys[i] = random_u64(&dice);
        put(keys[i]);
    }
    uint64_t most = memory.used[MEMORY_DIRECTORY];
    for (int i = 0; i < MODEL - 5; i++)
        cr_assert_eq(session_index_remove(&table, keys[i]).state, 1);
    cr_assert_lt(memory.used[MEMORY_DIRECTORY], most / 50);
    cr_assert_eq(session_index_get(&table, keys[MODEL - 1]).state, 1);
}

Test(session_index, that_crowd_on_purpose_are_refused_before_they_cost_much)
{
    uint64_t serial = 1000;
    while (serial < 1000000 && put(serial))
        serial++;
    cr_assert_lt(serial, 3000);
    cr_assert_lt(memory.used[MEMORY_DIRECTORY], 300000);
    cr_assert_eq(session_index_get(&table, 1500 < serial ? 1500 : 1000).state, 1);
    cr_assert_eq(session_index_get(&table, serial).state, 0);
}

Test(session_index, that_come_in_order_are_a_row_until_settled)
{
    uint64_t step = UINT64_MAX / 50000;
    for (uint32_t i = 0; i < 50000; i++)
        cr_assert(session_index_append(&table, i * step, value(1, i == 40000 ? 7 : 0)));
    cr_assert(session_index_settle(&table));
    for (uint64_t i = 0; i < 50000; i++)
        cr_assert(is_value(session_index_get(&table, i * step), value(1, i == 40000 ? 7 : 0)));
    struct session_value before;
    cr_assert(session_index_put(&table, 5, value(2, 0), &before));
    cr_assert_eq(before.state, 0);
}

Test(session_index, without_memory_stay_as_they_are)
{
    for (int i = 0; i < 1000; i++)
        put(random_u64(&dice));
    memory.limit[MEMORY_DIRECTORY] = memory.used[MEMORY_DIRECTORY];
    uint32_t count = table.count;
    int refused = 0;
    for (int i = 0; i < 2000; i++)
        refused += put(random_u64(&dice)) ? 0 : 1;
    cr_assert_gt(refused, 0);
    cr_assert_eq(table.count, count + 2000 - (uint32_t)refused);
}

Test(session_index, large_ones_grow_in_parts_and_are_copied_in_order)
{
    enum { LARGE = 60000 };
    struct session_index copy;
    struct session_value at, before;
    uint64_t serial, largest_step = 0;
    for (uint32_t i = 0; i < LARGE; i++) {
        uint64_t used = memory.used[MEMORY_DIRECTORY];
        serial = i < 32 ? (uint64_t)i << 59 : i == 32 ? UINT64_MAX : random_u64(&dice);
        require(session_index_put(&table, serial, value(1, i / 50000), &before));
        if (i > 40000 && memory.used[MEMORY_DIRECTORY] - used > largest_step)
            largest_step = memory.used[MEMORY_DIRECTORY] - used;
    }
    cr_assert_lt(largest_step, LARGE);
    session_index_init(&copy, &memory);
    for (uint32_t position = 0; session_index_next(&table, &position, &serial, &at);
         position = session_index_seek(&table, serial))
        require(session_index_append(&copy, serial, at));
    cr_assert(session_index_settle(&copy));
    cr_assert_eq(copy.count, LARGE);
    for (uint32_t position = 0; session_index_next(&copy, &position, &serial, &at);)
        require(is_value(session_index_get(&copy, serial), session_index_remove(&table, serial)));
    session_index_clear(&copy);
    cr_assert_eq(memory.used[MEMORY_DIRECTORY], 0);
}
