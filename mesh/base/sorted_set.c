/* sorted_set.c - a B+ tree of two levels: an array of leaves, each an array of pointers. Adding a
 * leaf shifts the upper array. With four million records, the most that a node may register, that
 * takes some 20 us once per hundred insertions, so further levels would gain nothing.
 *
 * (S1) No leaf is empty, and `last` is its last record. */
#include "mesh/base/sorted_set.h"

enum { LEAF_RECORDS = 128, LEAF_BYTES = LEAF_RECORDS * sizeof(void *) };

struct sorted_leaf {
    void **records;
    const void *last; /* spares a search one cache miss per leaf */
    uint32_t count;
};

/* In a large set, each comparison misses the cache. Fetching both records that may be compared next
 * overlaps those misses. A record's key may lie in its second cache line. */
__attribute__((always_inline)) static inline void prefetch_record(const void *record)
{
    __builtin_prefetch(record);
    __builtin_prefetch((const void *)((uintptr_t)record + 56));
}

struct sorted_position sorted_set_seek(const struct sorted_set *set,
                                       sorted_set_is_below_fn *is_below, const void *key)
{
    if (set->count == 0 || is_below(set->leaves[set->count - 1].last, key))
        return (struct sorted_position){.leaf = set->count};
    struct sorted_position at = {0};
    for (uint32_t high = set->count - 1; at.leaf < high;) {
        uint32_t middle = at.leaf + (high - at.leaf) / 2;
        prefetch_record(set->leaves[(at.leaf + middle) / 2].last);
        prefetch_record(set->leaves[(middle + 1 + high) / 2].last);
        if (is_below(set->leaves[middle].last, key))
            at.leaf = middle + 1;
        else
            high = middle;
    }
    const struct sorted_leaf *leaf = &set->leaves[at.leaf];
    for (uint32_t i = 0; i < leaf->count; i += 8)
        __builtin_prefetch((const void *)&leaf->records[i]);
    for (uint32_t high = leaf->count - 1; at.index < high;) {
        uint32_t middle = at.index + (high - at.index) / 2;
        prefetch_record(leaf->records[(at.index + middle) / 2]);
        prefetch_record(leaf->records[(middle + 1 + high) / 2]);
        if (is_below(leaf->records[middle], key))
            at.index = middle + 1;
        else
            high = middle;
    }
    return at;
}

void *sorted_set_get(const struct sorted_set *set, struct sorted_position at)
{
    return at.leaf < set->count ? set->leaves[at.leaf].records[at.index] : NULL;
}

struct sorted_position sorted_set_next(const struct sorted_set *set, struct sorted_position at)
{
    if (++at.index < set->leaves[at.leaf].count)
        return at;
    return (struct sorted_position){.leaf = at.leaf + 1};
}

static void move_records(void **to, void *const *from, uint32_t count)
{
    memmove((void *)to, (const void *)from, count * sizeof *to);
}

static void set_count(struct sorted_leaf *leaf, uint32_t count)
{
    leaf->count = count;
    leaf->last = leaf->records[count - 1];
}

static bool reserve_leaf(struct sorted_set *set, struct memory *memory)
{
    if (set->count < set->capacity)
        return true;
    uint32_t capacity = 2 * set->capacity + 1;
    struct sorted_leaf *leaves =
        memory_extend(memory, MEMORY_DIRECTORY, set->leaves, set->capacity * sizeof *leaves,
                      capacity * sizeof *leaves);
    if (leaves == NULL)
        return false;
    set->leaves = leaves;
    set->capacity = capacity;
    return true;
}

static bool add_leaf(struct sorted_set *set, struct memory *memory, uint32_t at)
{
    void *records = memory_new(memory, MEMORY_DIRECTORY, LEAF_BYTES);
    if (records == NULL || !reserve_leaf(set, memory)) {
        memory_free(memory, MEMORY_DIRECTORY, records, LEAF_BYTES);
        return false;
    }
    memmove(set->leaves + at + 1, set->leaves + at, (set->count++ - at) * sizeof *set->leaves);
    set->leaves[at] = (struct sorted_leaf){.records = (void **)records};
    return true;
}

static void remove_leaf(struct sorted_set *set, struct memory *memory, uint32_t at)
{
    memory_free(memory, MEMORY_DIRECTORY, (void *)set->leaves[at].records, LEAF_BYTES);
    memmove(set->leaves + at, set->leaves + at + 1, (--set->count - at) * sizeof *set->leaves);
    if (set->count > 0)
        return;
    memory_free(memory, MEMORY_DIRECTORY, set->leaves, set->capacity * sizeof *set->leaves);
    *set = (struct sorted_set){0};
}

/* Turns *at into the equivalent position in a leaf that is not full. */
static bool make_space(struct sorted_set *set, struct memory *memory, struct sorted_position *at)
{
    enum { HALF = LEAF_RECORDS / 2 };
    if (at->index == 0 && at->leaf > 0 && set->leaves[at->leaf - 1].count < LEAF_RECORDS)
        at->index = set->leaves[--at->leaf].count;
    if (at->leaf == set->count)
        return add_leaf(set, memory, at->leaf);
    if (set->leaves[at->leaf].count < LEAF_RECORDS)
        return true;
    if (!add_leaf(set, memory, at->leaf + 1))
        return false;
    struct sorted_leaf *leaf = &set->leaves[at->leaf];
    move_records(leaf[1].records, leaf->records + HALF, HALF);
    set_count(leaf, HALF);
    set_count(leaf + 1, HALF);
    if (at->index > HALF)
        *at = (struct sorted_position){.leaf = at->leaf + 1, .index = at->index - HALF};
    return true;
}

bool sorted_set_insert(struct sorted_set *set, struct memory *memory, struct sorted_position at,
                       void *record)
{
    if (!make_space(set, memory, &at))
        return false;
    struct sorted_leaf *leaf = &set->leaves[at.leaf];
    move_records(leaf->records + at.index + 1, leaf->records + at.index, leaf->count - at.index);
    leaf->records[at.index] = record;
    set_count(leaf, leaf->count + 1);
    return true;
}

/* Merges a leaf with the next one if they fill at most half of one. */
static void merge_if_sparse(struct sorted_set *set, struct memory *memory, uint32_t at)
{
    struct sorted_leaf *leaf = &set->leaves[at];
    if (at + 1 >= set->count || leaf->count + leaf[1].count > LEAF_RECORDS / 2)
        return;
    move_records(leaf->records + leaf->count, leaf[1].records, leaf[1].count);
    set_count(leaf, leaf->count + leaf[1].count);
    remove_leaf(set, memory, at + 1);
}

void sorted_set_remove(struct sorted_set *set, struct memory *memory, struct sorted_position at)
{
    struct sorted_leaf *leaf = &set->leaves[at.leaf];
    if (leaf->count == 1) {
        remove_leaf(set, memory, at.leaf);
        return;
    }
    move_records(leaf->records + at.index, leaf->records + at.index + 1,
                 leaf->count - at.index - 1);
    set_count(leaf, leaf->count - 1);
    merge_if_sparse(set, memory, at.leaf);
    if (at.leaf > 0)
        merge_if_sparse(set, memory, at.leaf - 1);
}
