/* test_hashset.c - growth, duplicate keys and lack of memory. */
#include "mesh/base/hashset.h"
#include "proto/hash.h"

#include <criterion/criterion.h>

enum { KEYS = 1000, RECORDS = 5 * KEYS };

static struct memory memory = {.limit[MEMORY_TABLES] = UINT64_MAX};
static struct hashset_link records[RECORDS];
static uint32_t hashes;

static uint32_t hash_record(const struct hashset *set, struct hashset_link *link)
{
    hashes++;
    return (uint32_t)hash_mix(set->salt + (uint64_t)(link - records) % KEYS);
}

Test(hashset, grows_in_small_steps_and_keeps_equal_keys_newest_first)
{
    struct hashset set;
    hashset_init(&set, &memory, MEMORY_TABLES, 7, hash_record);
    for (uint32_t i = 0; i < RECORDS; i++, hashes = 0)
        require(hashset_add(&set, &records[i]) && hashes < 50);
    for (int key = 0; key < KEYS; key++) {
        int expected = RECORDS - KEYS + key;
        const struct hashset_link *link = hashset_chain(&set, hash_record(&set, &records[key]));
        for (; link != NULL; link = link->next)
            expected -= link - records == expected ? KEYS : 0;
        require(expected < 0);
    }
    struct hashset_link *link;
    for (struct hashset_cursor cursor = {0}; (link = hashset_next(&set, &cursor)) != NULL;)
        hashset_remove(&set, link);
    cr_assert_eq(set.count, 0);
    hashset_clear(&set);
    cr_assert_eq(memory.used[MEMORY_TABLES], 0);
}

Test(hashset, refuses_a_record_without_memory)
{
    struct hashset set;
    hashset_init(&set, &memory, MEMORY_TABLES, 7, hash_record);
    memory.limit[MEMORY_TABLES] = 0;
    cr_assert_not(hashset_add(&set, records));
    cr_assert_null(hashset_chain(&set, hash_record(&set, records)));
}

static struct hashset_double_link doubles[RECORDS];

static uint32_t hash_double(const struct hashset *set, struct hashset_link *link)
{
    return hash_record(set, &records[(struct hashset_double_link *)link - doubles]);
}

Test(hashset, double_links_survive_growth_and_need_no_search_for_removal)
{
    struct hashset set;
    hashset_init_doubly_linked(&set, &memory, MEMORY_TABLES, 7, hash_double);
    hashset_clear(&set);
    for (uint32_t i = 0; i < RECORDS; i++)
        require(hashset_add(&set, &doubles[i].link));
    hashes = 0;
    for (uint32_t i = 0; i < RECORDS; i++) {
        struct hashset_double_link *record = &doubles[i * 7 % RECORDS];
        require(*record->previous == &record->link);
        hashset_remove(&set, &record->link);
    }
    cr_assert_eq(hashes, 0);
    cr_assert_null(hashset_next(&set, &(struct hashset_cursor){0}));
    hashset_clear(&set);
}
