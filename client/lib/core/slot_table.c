/* slot_table.c - slots are allocated in chunks, because the timers in them must not move. */
#include "client/lib/core/slot_table.h"

#include <stdlib.h>

/* Only requests have numbers with this bit. */
#define REQUEST_NUMBER (UINT64_C(1) << 63)

enum {
    SLOTS_CHUNK = 32,
    REQUESTS_MIN = 64,
    WRITING_BITS = 10, /* 8 KiB of buckets; even 65,536 streams have only 64 in each */
    /* More than all handlers, subscriptions and listeners that a new session sends again. */
    SLOTS_RESENT_MAX = 16384,
    GENERATION_MAX = INT32_MAX, /* then 1 again: no number is 0 or has REQUEST_NUMBER */
};

void slot_table_init(struct slot_table *slots, uint32_t max)
{
    *slots = (struct slot_table){.max = max};
}

void slot_table_unlink_child(struct child_link *child)
{
    if (child->parent != nullptr)
        list_remove(&child->parent->children, &child->node);
    child->parent = nullptr;
}

/* Fibonacci hashing, because a node's correlations follow no known pattern. */
static struct slot **writing_bucket(const struct slot_table *slots, uint64_t correlation)
{
    return &slots->writing[correlation * UINT64_C(0x9e3779b97f4a7c15) >> (64 - WRITING_BITS)];
}

bool slot_table_add_writer(struct slot_table *slots, struct slot *slot)
{
    if (slots->writing == nullptr)
        slots->writing = calloc(1U << WRITING_BITS, sizeof(struct slot *));
    slot_table_link_incoming(slot);
    if (slots->writing == nullptr || (slot->writer = calloc(1, sizeof *slot->writer)) == nullptr)
        return false;
    struct slot **bucket = writing_bucket(slots, slot->of.correlation);
    slot->next = *bucket;
    *bucket = slot;
    return true;
}

struct slot *slot_table_find_writing(const struct slot_table *slots, uint64_t correlation,
                                     enum slot_route route)
{
    struct slot *slot = slots->writing == nullptr ? nullptr : *writing_bucket(slots, correlation);
    while (slot != nullptr && (slot->of.correlation != correlation || slot->route != route))
        slot = slot->next;
    return slot;
}

static void remove_writer(const struct slot_table *slots, const struct slot *slot)
{
    struct slot **link = writing_bucket(slots, slot->of.correlation);
    while (*link != slot)
        link = &(*link)->next;
    *link = slot->next;
    free(slot->writer->headers);
    free(slot->writer);
}

/* Separates a slot from its parent or its children, which may belong to other clients, and frees
 * its writer. */
static void unlink_slot(const struct slot_table *slots, struct slot *slot)
{
    slot->is_linked = false;
    if (slot->kind != SLOT_INCOMING) {
        slot_table_unlink_child(&slot->child);
        return;
    }
    while (slot->children.first != nullptr)
        slot_table_unlink_child(CONTAINER_OF(slot->children.first, struct child_link, node));
    if (slot->writer != nullptr)
        remove_writer(slots, slot);
}

void slot_table_clear(struct slot_table *slots, struct timer_heap *timers)
{
    for (uint32_t i = 0; i < slots->chunks_count; i++) {
        for (uint32_t j = 0; j < SLOTS_CHUNK; j++) {
            if (slots->chunks[i][j].is_linked)
                unlink_slot(slots, &slots->chunks[i][j]);
            timer_heap_remove(timers, &slots->chunks[i][j].timer);
        }
        free(slots->chunks[i]);
    }
    timer_heap_release(timers, (size_t)slots->chunks_count * SLOTS_CHUNK);
    free(slots->chunks);
    free(slots->requests);
    free(slots->writing);
    *slots = (struct slot_table){.max = slots->max};
}

static struct slot *slot_at(const struct slot_table *slots, uint32_t index)
{
    return &slots->chunks[index / SLOTS_CHUNK][index % SLOTS_CHUNK];
}

/* Adds a chunk. Returns false without memory. */
static bool add_chunk(struct slot_table *slots, struct timer_heap *timers)
{
    size_t count = (size_t)slots->chunks_count + 1;
    struct slot **chunks = realloc(slots->chunks, count * sizeof *chunks);
    if (chunks == NULL)
        return false;
    slots->chunks = chunks;
    struct slot *chunk = calloc(SLOTS_CHUNK, sizeof *chunk);
    if (chunk == NULL)
        return false;
    if (!timer_heap_reserve(timers, SLOTS_CHUNK)) {
        free(chunk);
        return false;
    }
    uint32_t base = slots->chunks_count * SLOTS_CHUNK;
    slots->chunks[slots->chunks_count++] = chunk;
    for (uint32_t i = SLOTS_CHUNK; i > 0; i--) {
        chunk[i - 1].index = base + i - 1;
        chunk[i - 1].next = slots->first_free;
        slots->first_free = &chunk[i - 1];
    }
    return true;
}

/* Returns whether the slot's message is resent to each new node. A session may begin with all calls
 * still in flight, so these slots may exceed the limit. */
static bool is_resent(enum slot_kind kind)
{
    return kind == SLOT_REGISTRATION || kind == SLOT_SUBSCRIPTION || kind == SLOT_LISTENING;
}

static struct slot **bucket_of(const struct slot_table *slots, uint64_t number)
{
    return &slots->requests[number & (slots->requests_capacity - 1)];
}

static void request_put(struct slot_table *slots, struct slot *slot)
{
    struct slot **bucket = bucket_of(slots, slot->number);
    slot->next = *bucket;
    *bucket = slot;
}

/* Grows the request table if it is full. Returns false without memory. */
static bool requests_reserve(struct slot_table *slots)
{
    struct slot_table larger = *slots;
    if (slots->requests_count < slots->requests_capacity)
        return true;
    larger.requests_capacity =
        slots->requests_capacity == 0 ? REQUESTS_MIN : 2 * slots->requests_capacity;
    larger.requests = calloc(larger.requests_capacity, sizeof(struct slot *));
    if (larger.requests == NULL)
        return false;
    for (uint32_t i = 0; i < slots->requests_capacity; i++) {
        for (struct slot *slot = slots->requests[i], *next; slot != NULL; slot = next) {
            next = slot->next;
            request_put(&larger, slot);
        }
    }
    free(slots->requests);
    slots->requests = larger.requests;
    slots->requests_capacity = larger.requests_capacity;
    return true;
}

static void request_remove(struct slot_table *slots, const struct slot *slot)
{
    struct slot **link = bucket_of(slots, slot->number);
    while (*link != slot)
        link = &(*link)->next;
    *link = slot->next;
    slots->requests_count--;
}

struct slot *slot_table_acquire(struct slot_table *slots, struct timer_heap *timers,
                                struct weft_client *client, enum slot_kind kind,
                                slot_reply_fn *on_reply)
{
    if (slots->used >= (uint64_t)slots->max + (is_resent(kind) ? SLOTS_RESENT_MAX : 0))
        return NULL;
    if ((slots->first_free == NULL && !add_chunk(slots, timers)) ||
        (kind == SLOT_REQUEST && !requests_reserve(slots)))
        return NULL;
    struct slot *slot = slots->first_free;
    slots->first_free = slot->next;
    slots->used++;
    slot->client = client;
    slot->kind = kind;
    slot->on_reply = on_reply;
    slot->route = SLOT_CURRENT;
    slot->generation = slot->generation % GENERATION_MAX + 1;
    slot->number = (uint64_t)slot->generation << 32 | slot->index;
    if (kind == SLOT_REQUEST) {
        slot->number = REQUEST_NUMBER | ++slots->last_request;
        request_put(slots, slot);
        slots->requests_count++;
    }
    return slot;
}

static struct slot *request_find(const struct slot_table *slots, uint64_t number)
{
    struct slot *slot = slots->requests_capacity == 0 ? NULL : *bucket_of(slots, number);
    while (slot != NULL && slot->number != number)
        slot = slot->next;
    return slot;
}

struct slot *slot_table_find(const struct slot_table *slots, uint64_t number, enum slot_kind kind)
{
    uint32_t index = (uint32_t)number;
    if ((number & REQUEST_NUMBER) != 0)
        return kind == SLOT_REQUEST ? request_find(slots, number) : NULL;
    if (index / SLOTS_CHUNK >= slots->chunks_count)
        return NULL;
    struct slot *slot = slot_at(slots, index);
    if (slot->kind != kind || slot->number != number)
        return NULL;
    return slot;
}

struct slot *slot_table_find_any(const struct slot_table *slots, uint64_t number)
{
    uint32_t index = (uint32_t)number;
    enum slot_kind kind = SLOT_REQUEST;
    if ((number & REQUEST_NUMBER) == 0)
        kind = index / SLOTS_CHUNK < slots->chunks_count ? slot_at(slots, index)->kind : SLOT_FREE;
    return kind == SLOT_FREE ? NULL : slot_table_find(slots, number, kind);
}

void slot_table_release(struct slot_table *slots, struct slot *slot)
{
    timer_heap_cancel(&slot->timer);
    if (slot->is_linked)
        unlink_slot(slots, slot);
    if (slot->kind == SLOT_REQUEST)
        request_remove(slots, slot);
    slot->kind = SLOT_FREE;
    slot->next = slots->first_free;
    slots->first_free = slot;
    slots->used--;
}

struct slot *slot_table_next(const struct slot_table *slots, uint32_t *index)
{
    uint32_t end = slots->chunks_count * SLOTS_CHUNK;
    while (slots->used > 0 && *index < end) {
        struct slot *slot = slot_at(slots, (*index)++);
        if (slot->kind != SLOT_FREE)
            return slot;
    }
    return NULL;
}
