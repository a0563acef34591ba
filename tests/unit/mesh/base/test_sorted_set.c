/* test_sorted_set.c - compares the set with an array of flags. */
#include "mesh/base/sorted_set.h"
#include "proto/hash.h"

#include <criterion/criterion.h>

enum { RECORDS = 5000 };

static struct memory memory = {.limit[MEMORY_DIRECTORY] = UINT64_MAX};
static struct sorted_set set;
static bool is_member[RECORDS]; /* the records, ordered by address */

static bool is_below(const void *record, const void *key)
{
    return (const bool *)record < (const bool *)key;
}

static void set_member(uint64_t i, bool is_wanted)
{
    struct sorted_position at = sorted_set_seek(&set, is_below, &is_member[i]);
    require((sorted_set_get(&set, at) == &is_member[i]) == is_member[i]);
    if (is_wanted == is_member[i])
        return;
    if (!is_wanted)
        sorted_set_remove(&set, &memory, at);
    is_member[i] = is_wanted && sorted_set_insert(&set, &memory, at, &is_member[i]);
}

static void check_order(void)
{
    struct sorted_position at = {0};
    for (uint32_t i = 0; i < RECORDS; i++) {
        if (is_member[i]) {
            require(sorted_set_get(&set, at) == &is_member[i]);
            at = sorted_set_next(&set, at);
        }
    }
    cr_assert_null(sorted_set_get(&set, at));
}

static void remove_all(void)
{
    for (uint32_t i = 0; i < RECORDS; i++)
        set_member(i, false);
    cr_assert_eq(memory.used[MEMORY_DIRECTORY], 0);
}

Test(sorted_set, stays_in_order_while_it_grows_shrinks_and_lacks_memory, .fini = remove_all)
{
    for (uint64_t round = 0, step = 0; round < 12; round++) {
        memory.limit[MEMORY_DIRECTORY] = round % 3 == 0 ? round * 2000 : UINT64_MAX;
        for (uint32_t i = 0; i < 3 * RECORDS; i++, step++)
            set_member(hash_mix(step) % RECORDS, (step % 16 == 0) == (round % 2 == 1));
        check_order();
    }
}

Test(sorted_set, is_dense_after_appends_and_releases_sparse_leaves, .fini = remove_all)
{
    for (uint32_t i = 0; i < RECORDS; i++)
        set_member(i, true);
    cr_assert_lt(memory.used[MEMORY_DIRECTORY], (uint64_t)9 * RECORDS);
    for (uint32_t i = 0; i < RECORDS; i++)
        set_member(i, i % 100 == 0);
    check_order();
    cr_assert_eq(set.count, 1);
}
