/* expiry_index.c - a heap instead of the timer wheel, so that a million values with one deadline
 * are handled in slices.
 *
 * (E1) A value is in the heap, at `expiry_at`, if and only if its `expires_ns` is not 0.
 * (E2) While the heap has items and clients are admitted, the timer is set. */
#include "mesh/topics/index/expiry_index.h"

enum { CAPACITY_MIN = 64 };

void expiry_index_clear(struct topics *topics)
{
    struct expiry *expiry = &topics->expiry;
    require(expiry->count == 0);
    timer_wheel_cancel(topics->context->deadlines, &expiry->timer);
    memory_free(&topics->context->memory, MEMORY_TOPICS, expiry->heap,
                expiry->capacity * sizeof expiry->heap[0]);
    expiry->heap = NULL;
    expiry->capacity = 0;
}

static bool resize_heap(struct topics *topics, uint32_t capacity)
{
    struct expiry *expiry = &topics->expiry;
    struct expiry_item *heap =
        memory_resize(&topics->context->memory, MEMORY_TOPICS, expiry->heap,
                      expiry->capacity * sizeof heap[0], capacity * sizeof heap[0]);
    if (heap == NULL)
        return false;
    expiry->heap = heap;
    expiry->capacity = capacity;
    return true;
}

bool expiry_index_reserve(struct topics *topics)
{
    const struct expiry *expiry = &topics->expiry;
    return expiry->count < expiry->capacity ||
           resize_heap(topics, expiry->capacity == 0 ? CAPACITY_MIN : 2 * expiry->capacity);
}

static void put_item(struct expiry *expiry, uint32_t at, struct expiry_item item)
{
    expiry->heap[at] = item;
    item.topic->expiry_at = at;
}

/* Fills the hole at `at` with the item, and restores the heap order. */
static void sift_item(struct expiry *expiry, uint32_t at, struct expiry_item item)
{
    const struct expiry_item *heap = expiry->heap;
    for (; at > 0 && heap[(at - 1) / 2].check_ns > item.check_ns; at = (at - 1) / 2)
        put_item(expiry, at, heap[(at - 1) / 2]);
    for (uint32_t child; (child = 2 * at + 1) < expiry->count; at = child) {
        if (child + 1 < expiry->count && heap[child + 1].check_ns < heap[child].check_ns)
            child++;
        if (heap[child].check_ns >= item.check_ns)
            break;
        put_item(expiry, at, heap[child]);
    }
    put_item(expiry, at, item);
}

void expiry_index_schedule(struct topics *topics)
{
    struct expiry *expiry = &topics->expiry;
    if (expiry->count == 0 || !topics->sequencers.is_open)
        return;
    uint64_t first_ns = expiry->heap[0].check_ns;
    timer_wheel_set(topics->context->deadlines, &expiry->timer,
                    first_ns > expiry->resume_ns ? first_ns : expiry->resume_ns);
}

void expiry_index_add(struct topics *topics, struct topic *topic, uint64_t ttl_ms)
{
    struct expiry *expiry = &topics->expiry;
    require(expiry->count < expiry->capacity && topic->expires_ns == 0);
    topic->expires_ns =
        topics->context->now_ns + (ttl_ms < TOPIC_TTL_MS_MAX ? ttl_ms : TOPIC_TTL_MS_MAX) * MS_NS;
    expiry->awaited += topic->expires_ns <= expiry->awaited_ns ? 1 : 0;
    sift_item(expiry, expiry->count++,
              (struct expiry_item){.check_ns = topic->expires_ns, .topic = topic});
    if (topic->expiry_at == 0)
        expiry_index_schedule(topics);
}

void expiry_index_remove(struct topics *topics, struct topic *topic)
{
    struct expiry *expiry = &topics->expiry;
    if (topic->expires_ns <= expiry->awaited_ns) {
        expiry->awaited--;
        expiry->progress_ns = topics->context->now_ns;
    }
    topic->expires_ns = 0;
    if (topic->expiry_at != --expiry->count)
        sift_item(expiry, topic->expiry_at, expiry->heap[expiry->count]);
    if (expiry->capacity > CAPACITY_MIN && expiry->count < expiry->capacity / 4)
        (void)resize_heap(topics, expiry->capacity / 2); /* on failure it stays large */
}

uint64_t expiry_index_left_ms(const struct topics *topics, const struct topic *topic)
{
    uint64_t now_ns = topics->context->now_ns;
    if (!expiry_index_has(topic))
        return 0;
    return topic->expires_ns <= now_ns ? 1 : (topic->expires_ns - now_ns + MS_NS - 1) / MS_NS;
}

struct topic *expiry_index_next_due(const struct topics *topics)
{
    const struct expiry *expiry = &topics->expiry;
    bool is_due = expiry->count > 0 && expiry->heap[0].check_ns <= topics->context->now_ns;
    return is_due ? expiry->heap[0].topic : NULL;
}

void expiry_index_postpone(struct topics *topics, struct topic *topic, uint64_t check_ns)
{
    sift_item(&topics->expiry, topic->expiry_at,
              (struct expiry_item){.check_ns = check_ns, .topic = topic});
}

void expiry_index_await(struct topics *topics, uint64_t until_ns)
{
    struct expiry *expiry = &topics->expiry;
    expiry->awaited_ns = until_ns;
    expiry->progress_ns = topics->context->now_ns;
    expiry->awaited = 0;
    for (uint32_t i = 0; i < expiry->count; i++)
        expiry->awaited += expiry->heap[i].topic->expires_ns <= until_ns ? 1 : 0;
}

void expiry_index_check(const struct topics *topics)
{
    const struct expiry *expiry = &topics->expiry;
    uint32_t awaited = 0;
    for (uint32_t i = 0; i < expiry->count; i++) {
        const struct expiry_item *item = &expiry->heap[i];
        require(expiry_index_has(item->topic) && item->topic->expiry_at == i);
        require(item->check_ns >= item->topic->expires_ns);
        require(i == 0 || expiry->heap[(i - 1) / 2].check_ns <= item->check_ns);
        awaited += item->topic->expires_ns <= expiry->awaited_ns ? 1 : 0;
    }
    require(awaited == expiry->awaited);
    require(expiry->count == 0 || !topics->sequencers.is_open ||
            timer_wheel_is_set(&expiry->timer));
}
