/* dissemination.c - one list per class and send count, so "least sent first" needs no sorting:
 *
 *   put -> [class][0] -> sent -> [class][1] -> ... -> [class][sends] -> retired
 *
 * An update that was just sent moves to the end of the next list, where the same pass meets it
 * again. Each update therefore records its last frame. */
#include "mesh/membership/dissemination.h"

#include "mesh/base/require.h"

enum {
    UPDATES_INITIAL = 16,
    UPDATES_MAX = 1 << 17, /* members and tombstones */
    METADATA_SHARE_PERCENT = 25,
    JOIN_SHARE_PERCENT = 15,
};

void dissemination_init(struct dissemination *queue, struct memory *memory, uint64_t salt)
{
    *queue = (struct dissemination){.memory = memory, .first_free = UPDATE_NONE};
    for (uint32_t class = 0; class < UPDATE_CLASSES; class ++) {
        for (uint32_t sends = 0; sends < UPDATE_SENDS_MAX; sends++)
            queue->first[class][sends] = queue->last[class][sends] = UPDATE_NONE;
    }
    hashmap_init(&queue->by_slot, memory, MEMORY_MEMBERS, salt);
}

void dissemination_clear(struct dissemination *queue)
{
    memory_free(queue->memory, MEMORY_MEMBERS, queue->updates,
                queue->capacity * sizeof queue->updates[0]);
    hashmap_clear(&queue->by_slot);
}

static void update_link(struct dissemination *queue, uint32_t number)
{
    struct gossip_update *update = &queue->updates[number];
    uint32_t *first = &queue->first[update->class][update->sends];
    uint32_t *last = &queue->last[update->class][update->sends];
    update->next = UPDATE_NONE;
    update->previous = *last;
    if (*last == UPDATE_NONE)
        *first = number;
    else
        queue->updates[*last].next = number;
    *last = number;
}

static void update_unlink(struct dissemination *queue, uint32_t number)
{
    const struct gossip_update *update = &queue->updates[number];
    if (update->previous == UPDATE_NONE)
        queue->first[update->class][update->sends] = update->next;
    else
        queue->updates[update->previous].next = update->next;
    if (update->next == UPDATE_NONE)
        queue->last[update->class][update->sends] = update->previous;
    else
        queue->updates[update->next].previous = update->previous;
}

static bool updates_grow(struct dissemination *queue)
{
    uint32_t capacity = queue->capacity == 0 ? UPDATES_INITIAL : queue->capacity * 2;
    if (capacity > UPDATES_MAX)
        return false;
    struct gossip_update *grown = memory_resize(queue->memory, MEMORY_MEMBERS, queue->updates,
                                                queue->capacity * sizeof queue->updates[0],
                                                capacity * sizeof queue->updates[0]);
    if (grown == NULL)
        return false;
    queue->updates = grown;
    for (uint32_t number = capacity; number > queue->capacity; number--) {
        queue->updates[number - 1].next = queue->first_free;
        queue->first_free = number - 1;
    }
    queue->capacity = capacity;
    return true;
}

/* Allocates an update for a member that has none. Returns UPDATE_NONE if full. */
static uint32_t update_new(struct dissemination *queue, uint32_t slot)
{
    if (queue->first_free == UPDATE_NONE && !updates_grow(queue))
        return UPDATE_NONE;
    uint32_t number = queue->first_free;
    if (!hashmap_put(&queue->by_slot, hashmap_key_of_number(slot), number))
        return UPDATE_NONE;
    queue->first_free = queue->updates[number].next;
    queue->updates[number] = (struct gossip_update){.slot = slot};
    queue->count++;
    return number;
}

void dissemination_put(struct dissemination *queue, uint32_t slot, enum update_class class,
                       bool is_full)
{
    uint32_t number = hashmap_get(&queue->by_slot, hashmap_key_of_number(slot));
    if (number != HASHMAP_NONE)
        update_unlink(queue, number);
    else
        number = update_new(queue, slot);
    if (number == UPDATE_NONE)
        return;
    struct gossip_update *update = &queue->updates[number];
    update->class = (uint8_t) class;
    update->sends = 0;
    update->is_full |= is_full;
    update_link(queue, number);
}

static void update_free(struct dissemination *queue, uint32_t number)
{
    hashmap_remove(&queue->by_slot, hashmap_key_of_number(queue->updates[number].slot));
    queue->updates[number] = (struct gossip_update){.next = queue->first_free};
    queue->first_free = number;
    queue->count--;
}

void dissemination_remove(struct dissemination *queue, uint32_t slot)
{
    uint32_t number = hashmap_get(&queue->by_slot, hashmap_key_of_number(slot));
    if (number == HASHMAP_NONE)
        return;
    update_unlink(queue, number);
    update_free(queue, number);
}

bool dissemination_is_empty(const struct dissemination *queue)
{
    return queue->count == 0;
}

uint32_t dissemination_sends(uint32_t resend, uint32_t members)
{
    uint32_t digits =
        2; /* ceil(log10(members + 1)), at least 2: a few members meet each other too often */
    for (uint64_t power = 100; power < (uint64_t)members + 1; power *= 10)
        digits++;
    uint64_t sends = (uint64_t)resend * digits;
    return sends < UPDATE_SENDS_MAX ? (uint32_t)sends : UPDATE_SENDS_MAX - 1;
}

/* Returns the class of a pass: urgent, metadata and join with their own shares. The rest goes to
 * join, metadata and urgent, so that a join larger than its share gets through a flood. */
static enum update_class pass_class(uint32_t pass)
{
    return (enum update_class)(pass < UPDATE_CLASSES ? pass : 2 * UPDATE_CLASSES - 1 - pass);
}

static void pass_start(const struct dissemination *queue, struct dissemination_frame *frame)
{
    frame->sends = 0;
    if (frame->pass < 2 * UPDATE_CLASSES)
        frame->next = queue->first[pass_class(frame->pass)][0];
}

void dissemination_start(struct dissemination *queue, struct dissemination_frame *frame,
                         size_t bytes)
{
    queue->frame++;
    *frame = (struct dissemination_frame){0};
    frame->left[UPDATE_METADATA] = bytes * METADATA_SHARE_PERCENT / 100;
    frame->left[UPDATE_JOIN] = bytes * JOIN_SHARE_PERCENT / 100;
    frame->left[UPDATE_URGENT] = bytes - frame->left[UPDATE_METADATA] - frame->left[UPDATE_JOIN];
    pass_start(queue, frame);
}

const struct gossip_update *dissemination_offer(const struct dissemination *queue,
                                                struct dissemination_frame *frame)
{
    while (queue->count > 0 && frame->pass < 2 * UPDATE_CLASSES) {
        while (frame->next != UPDATE_NONE) {
            const struct gossip_update *update = &queue->updates[frame->next];
            frame->next = update->next;
            if (update->frame != queue->frame)
                return update;
        }
        if (++frame->sends < UPDATE_SENDS_MAX) {
            frame->next = queue->first[pass_class(frame->pass)][frame->sends];
        } else {
            frame->pass++;
            pass_start(queue, frame);
        }
    }
    return NULL;
}

bool dissemination_fits(const struct dissemination_frame *frame, size_t bytes)
{
    if (frame->pass < UPDATE_CLASSES)
        return bytes <= frame->left[pass_class(frame->pass)];
    return bytes <=
           frame->left[UPDATE_URGENT] + frame->left[UPDATE_METADATA] + frame->left[UPDATE_JOIN];
}

/* Takes the bytes from the class's own share, and what is missing from the others'. */
static void share_take(struct dissemination_frame *frame, size_t bytes)
{
    for (uint32_t i = 0; i < UPDATE_CLASSES && bytes > 0; i++) {
        size_t *left = &frame->left[((uint32_t)pass_class(frame->pass) + i) % UPDATE_CLASSES];
        size_t taken = bytes < *left ? bytes : *left;
        *left -= taken;
        bytes -= taken;
    }
    require(bytes == 0);
}

void dissemination_accept(struct dissemination *queue, struct dissemination_frame *frame,
                          uint32_t slot, size_t bytes, uint32_t sends_max)
{
    uint32_t number = hashmap_get(&queue->by_slot, hashmap_key_of_number(slot));
    require(number != HASHMAP_NONE);
    share_take(frame, bytes);
    update_unlink(queue, number);
    struct gossip_update *update = &queue->updates[number];
    update->frame = queue->frame;
    update->sends++;
    if (update->sends >= sends_max)
        update_free(queue, number);
    else
        update_link(queue, number);
}

void dissemination_reject(struct dissemination_frame *frame)
{
    frame->next = UPDATE_NONE;
    frame->sends = UPDATE_SENDS_MAX;
}
