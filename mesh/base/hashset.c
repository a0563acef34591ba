/* hashset.c - linear hashing (Litwin 1980). The table grows by splitting one bucket per added
 * record, and its segments never move, so no operation depends on the size of the set. */
#include "mesh/base/hashset.h"

static size_t segment_bytes(int segment)
{
    return sizeof(struct hashset_link *) << (segment + HASHSET_FIRST_BITS);
}

void hashset_init(struct hashset *set, struct memory *memory, enum memory_kind kind, uint64_t salt,
                  hashset_hash_fn *hash)
{
    *set = (struct hashset){.memory = memory, .kind = kind, .salt = salt, .hash = hash};
}

void hashset_init_doubly_linked(struct hashset *set, struct memory *memory, enum memory_kind kind,
                                uint64_t salt, hashset_hash_fn *hash)
{
    hashset_init(set, memory, kind, salt, hash);
    set->is_doubly_linked = true;
}

void hashset_clear(struct hashset *set)
{
    for (int i = 0; i < HASHSET_SEGMENTS; i++) {
        memory_free(set->memory, set->kind, (void *)set->segments[i], segment_bytes(i));
        set->segments[i] = NULL;
    }
    set->count = set->buckets = set->mask = 0;
}

static struct hashset_double_link *double_link_of(struct hashset_link *link)
{
    return (struct hashset_double_link *)link;
}

/* Makes a bucket or a `next` pointer lead to the link, which may be NULL. */
static void attach_link(const struct hashset *set, struct hashset_link **at,
                        struct hashset_link *link)
{
    *at = link;
    if (set->is_doubly_linked && link != NULL)
        double_link_of(link)->previous = at;
}

static bool reserve_bucket(struct hashset *set)
{
    int segment =
        31 - __builtin_clz(set->buckets + (1U << HASHSET_FIRST_BITS)) - HASHSET_FIRST_BITS;
    if (segment >= HASHSET_SEGMENTS)
        return false;
    if (set->segments[segment] == NULL)
        set->segments[segment] =
            (struct hashset_link **)memory_new(set->memory, set->kind, segment_bytes(segment));
    return set->segments[segment] != NULL;
}

/* Adds a bucket, and moves its records there without changing their order. */
static void split_bucket(struct hashset *set)
{
    uint32_t added = set->buckets++;
    if (added == 0)
        return;
    if (added > set->mask)
        set->mask = 2 * set->mask + 1;
    struct hashset_link **from = hashset_bucket(set, added & set->mask >> 1);
    struct hashset_link **to = hashset_bucket(set, added);
    for (struct hashset_link *link = *from; link != NULL; link = *from) {
        if ((set->hash(set, link) & set->mask) != added) {
            from = &link->next;
            continue;
        }
        attach_link(set, from, link->next);
        attach_link(set, to, link);
        to = &link->next;
    }
    *to = NULL;
}

bool hashset_add(struct hashset *set, struct hashset_link *link)
{
    if (set->count == set->buckets) {
        if (!reserve_bucket(set))
            return false;
        split_bucket(set);
    }
    struct hashset_link **bucket = hashset_bucket(set, set->hash(set, link));
    attach_link(set, &link->next, *bucket);
    attach_link(set, bucket, link);
    set->count++;
    return true;
}

void hashset_remove(struct hashset *set, struct hashset_link *link)
{
    struct hashset_link **at = set->is_doubly_linked ? double_link_of(link)->previous
                                                     : hashset_bucket(set, set->hash(set, link));
    while (*at != link)
        at = &(*at)->next;
    attach_link(set, at, link->next);
    set->count--;
}

void *hashset_next(const struct hashset *set, struct hashset_cursor *cursor)
{
    while (cursor->next == NULL && cursor->bucket < set->buckets)
        cursor->next = *hashset_bucket(set, cursor->bucket++);
    struct hashset_link *link = cursor->next;
    if (link != NULL)
        cursor->next = link->next;
    return link;
}
