/* inbox.c - a ring indexed by position. Slots outside first .. next are undefined, so that
 * growing a large ring touches no new pages. */
#include "mesh/emit/delivery/inbox.h"

enum { CAPACITY_MIN = 8 };

void inbox_init(struct inbox *inbox, uint64_t position)
{
    *inbox = (struct inbox){.first = position, .cursor = position, .next = position};
}

void inbox_shrink(struct inbox_store *store, struct inbox *inbox)
{
    if (inbox->count > 0)
        return;
    memory_free(store->pool.memory, MEMORY_INBOXES, inbox->ring,
                inbox->capacity * sizeof *inbox->ring);
    inbox->ring = NULL;
    inbox->capacity = 0;
}

void inbox_clear(struct inbox_store *store, struct inbox *inbox)
{
    while (inbox->count > 0)
        inbox_settle(store, inbox, inbox->first);
    inbox_shrink(store, inbox);
    inbox->drops = (struct inbox_drops){0};
    marks_clear(&inbox->marks, store->pool.memory);
}

static void grow_ring(struct memory *memory, struct inbox *inbox, uint64_t span)
{
    uint32_t capacity = inbox->capacity == 0 ? CAPACITY_MIN : inbox->capacity;
    require(span <= UINT32_MAX / 2);
    while (capacity < span)
        capacity *= 2;
    struct inbox_entry *ring =
        memory_extend(memory, MEMORY_INBOXES, inbox->ring, inbox->capacity * sizeof *ring,
                      capacity * sizeof *ring);
    require_memory(ring);
    uint32_t head = (uint32_t)(inbox->first - inbox->base) & (inbox->capacity - 1);
    uint64_t end = head + (inbox->next - inbox->first);
    /* If the entries wrap around, the smaller of their two parts moves. */
    if (end > inbox->capacity && end - inbox->capacity <= inbox->capacity - head) {
        memcpy(ring + inbox->capacity, ring, (end - inbox->capacity) * sizeof *ring);
    } else if (end > inbox->capacity) {
        uint32_t moved = inbox->capacity - head;
        memcpy(ring + capacity - moved, ring + head, moved * sizeof *ring);
        head = capacity - moved;
    }
    inbox->base = (uint32_t)inbox->first - head;
    inbox->ring = ring;
    inbox->capacity = capacity;
}

/* Marks the positions from `next` up to that one as settled. The ring has space for them. */
static void add_holes(struct inbox *inbox, uint64_t position)
{
    for (; inbox->next < position; inbox->next++)
        inbox_slot(inbox, inbox->next)->level = 0;
}

struct inbox_entry *inbox_put(struct inbox_store *store, struct inbox *inbox, uint64_t position,
                              const struct inbox_entry *entry)
{
    require(position >= inbox->next && entry->level > 0 && !entry->is_stub_due);
    if (inbox->count == 0) {
        inbox->first = inbox->cursor = inbox->next = position;
        inbox->base = (uint32_t)position;
    }
    if (position - inbox->first >= inbox->capacity)
        grow_ring(store->pool.memory, inbox, position - inbox->first + 1);
    add_holes(inbox, position);
    struct inbox_entry *stored = inbox_slot(inbox, position);
    *stored = *entry;
    stored->is_skipped = false;
    inbox->next = position + 1;
    inbox->count++;
    inbox->stubs += entry->message == NULL;
    inbox->replays_waiting += entry->is_replay;
    store->entries++;
    if (entry->message != NULL) {
        inbox->bytes += emit_message_hold(entry->message)->bytes;
        inbox_note_expiry(inbox, entry->message);
    }
    return stored;
}

void inbox_skip_to(struct inbox_store *store, struct inbox *inbox, uint64_t position)
{
    require(position >= inbox->next);
    if (inbox->count == 0)
        inbox->first = inbox->cursor = inbox->next = position;
    else if (position - inbox->first > inbox->capacity)
        grow_ring(store->pool.memory, inbox, position - inbox->first);
    add_holes(inbox, position);
}

void inbox_release_message(struct inbox_store *store, struct inbox *inbox,
                           struct inbox_entry *entry)
{
    if (entry->message == NULL)
        return;
    inbox->bytes -= entry->message->bytes;
    emit_message_release(&store->pool, entry->message);
    entry->message = NULL;
    inbox->stubs++;
}

void inbox_settle(struct inbox_store *store, struct inbox *inbox, uint64_t position)
{
    struct inbox_entry *entry = inbox_at(inbox, position);
    require(entry != NULL);
    inbox_release_message(store, inbox, entry);
    inbox->stubs--;
    inbox->in_flight -= position < inbox->cursor;
    inbox->skipped -= entry->is_skipped;
    inbox->replays_waiting -= entry->is_replay && position >= inbox->cursor;
    inbox->stubs_due -= entry->is_stub_due;
    *entry = (struct inbox_entry){0};
    store->entries--;
    inbox->count--;

    while (inbox->first < inbox->next && inbox_at(inbox, inbox->first) == NULL)
        inbox->first++;
    if (inbox->cursor < inbox->first)
        inbox->cursor = inbox->first;
}

void inbox_make_stub(struct inbox_store *store, struct inbox *inbox, uint64_t position)
{
    struct inbox_entry *entry = inbox_at(inbox, position);
    require(entry != NULL);
    inbox_release_message(store, inbox, entry);
    entry->was_sent = true;
    if (position < inbox->cursor && !entry->is_stub_due) {
        entry->is_stub_due = true;
        inbox->stubs_due++;
    }
}

/* Returns the position of the entry that reaches the cost, or `next`. */
static uint64_t find_cost(const struct inbox *inbox, uint64_t from, uint64_t cost)
{
    uint64_t at = from > inbox->first ? from : inbox->first;
    for (uint64_t sum = 0; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        sum += entry == NULL ? 1 : INBOX_MESSAGE_COST;
        sum += entry == NULL || entry->message == NULL ? 0 : entry->message->bytes;
        if (sum >= cost)
            break;
    }
    return at;
}

uint64_t inbox_slice_end(const struct inbox *inbox, uint64_t from, uint64_t cost)
{
    uint64_t at = find_cost(inbox, from, cost);
    return at < inbox->next ? at + 1 : inbox->next;
}

bool inbox_rest_is_below(const struct inbox *inbox, uint64_t from, uint64_t cost)
{
    return inbox_cost(inbox) < cost || find_cost(inbox, from, cost) >= inbox->next;
}

void inbox_advance(struct inbox *inbox)
{
    struct inbox_entry *entry = inbox_at(inbox, inbox->cursor++);
    if (entry == NULL)
        return;
    entry->is_skipped = entry->is_reassigned;
    inbox->skipped += entry->is_skipped;
    inbox->in_flight++;
    inbox->replays_waiting -= entry->is_replay;
}

void inbox_withhold(struct inbox *inbox)
{
    struct inbox_entry *entry = inbox_at(inbox, inbox->cursor);
    require(entry != nullptr && !entry->is_reassigned);
    inbox_advance(inbox);
    entry->is_skipped = true;
    inbox->skipped++;
}

void inbox_rewind(struct inbox *inbox)
{
    while (inbox->cursor > inbox->first) {
        struct inbox_entry *entry = inbox_at(inbox, --inbox->cursor);
        if (entry == NULL)
            continue;
        entry->is_stub_due = entry->is_skipped = false;
        inbox->replays_waiting += entry->is_replay;
    }
    inbox->in_flight = inbox->skipped = inbox->stubs_due = 0;
}

void inbox_check(const struct inbox *inbox)
{
    struct inbox sum = {0};
    require(inbox->first <= inbox->cursor && inbox->cursor <= inbox->next);
    require(inbox->first == inbox->next || inbox_at(inbox, inbox->first) != NULL);
    for (uint64_t at = inbox->first; at < inbox->next; at++) {
        const struct inbox_entry *entry = inbox_at(inbox, at);
        if (entry == NULL)
            continue;
        sum.count++;
        sum.stubs += entry->message == NULL;
        sum.in_flight += at < inbox->cursor;
        sum.skipped += entry->is_skipped;
        sum.stubs_due += entry->is_stub_due;
        sum.replays_waiting += entry->is_replay && at >= inbox->cursor;
        sum.bytes += entry->message == NULL ? 0 : entry->message->bytes;
    }
    require(sum.count == inbox->count && sum.in_flight == inbox->in_flight);
    require(sum.stubs_due == inbox->stubs_due && sum.replays_waiting == inbox->replays_waiting);
    require(sum.bytes == inbox->bytes && sum.stubs == inbox->stubs);
    require(sum.skipped == inbox->skipped);
}

void inbox_store_init(struct inbox_store *store, struct memory *memory)
{
    shared_message_pool_init(&store->pool, memory);
    store->pool.kind = MEMORY_INBOXES;
}

void inbox_store_clear(struct inbox_store *store)
{
    shared_message_pool_trim(&store->pool);
}
