/* inbox.h - a session's unacknowledged deliveries, by position. It is plain data: recipient.h sends
 * from it.
 *
 *     first            cursor           next
 *       | sent or skipped  | waiting      |
 *
 * Memory: a ring in MEMORY_INBOXES, and a reference to each message. */
#ifndef WEFT_MESH_EMIT_DELIVERY_INBOX_H
#define WEFT_MESH_EMIT_DELIVERY_INBOX_H

#include "mesh/emit/delivery/marks.h"
#include "mesh/emit/emit_message.h"

/* What all inboxes of a node share. */
struct inbox_store {
    struct shared_pool pool; /* of messages, and of the records of mesh/emit */
    uint64_t entries;        /* of all inboxes */
};

struct inbox_entry {
    struct emit_message *message; /* NULL: a stub, or settled */
    uint64_t tag;                 /* of the subscription, for groups and replay */
    uint64_t group;               /* id of the group; 0: none */
    uint64_t ticket;              /* it is sent once this has committed: see struct emitter */
    uint8_t level;                /* 1 or 2; 0: settled */
    bool is_replay;
    bool is_overdue;      /* it became a stub although the client has not acknowledged it */
    bool was_sent;        /* the client may have it, so it no longer expires */
    bool is_stub_due;     /* it became a stub after it was sent, and the client lacks the stub */
    bool awaits_stub_ack; /* a stub has preceded it, whose ACK must not settle it */
    bool is_reassigned;   /* it is on its way to another member of its group */
    bool is_skipped;      /* the cursor has passed it unsent, as reassigned or withheld */
};

/* What a durable session's inbox has dropped, and its client may not know of; see losses.h. */
struct inbox_drops {
    uint64_t count;
    uint64_t subscriptions; /* the affected ones; the highest bit: `count` is uncertain */
    uint64_t unannounced;   /* those that were confirmed without an absent node */
};

struct inbox {
    struct inbox_entry *ring;
    uint32_t capacity;            /* 0 or a power of two */
    uint32_t base;                /* the low bits of a position that has the first slot */
    uint64_t first, cursor, next; /* positions; the entry at `first` is not settled */
    uint64_t sent;                /* the highest position that the client may have */
    uint64_t unsent;              /* the entries below it were sent or reassigned */
    uint64_t released;            /* the entries below it have no message that was sent */
    uint64_t expires_ns;          /* no unsent message expires earlier; 0: none expires */
    uint32_t count;               /* entries that are not settled */
    uint32_t in_flight;           /* of these, before the cursor */
    uint32_t skipped;             /* of those, with is_skipped; they use no space in the window */
    uint32_t stubs;               /* entries without a message */
    uint32_t stubs_due;           /* entries with is_stub_due */
    uint32_t replays_waiting;     /* entries with is_replay from the cursor on */
    uint64_t bytes;               /* of the messages */
    struct inbox_drops drops;
    struct marks marks; /* of the messages that were addressed to the session */
};

enum { INBOX_MESSAGE_COST = 128 }; /* about what an entry and its message need besides `bytes` */

/* Returns the size that is charged to the tenant. A message counts in each inbox that holds it. */
static inline uint64_t inbox_cost(const struct inbox *inbox)
{
    return inbox->bytes + (uint64_t)(inbox->count - inbox->stubs) * INBOX_MESSAGE_COST;
}

static inline void inbox_note_expiry(struct inbox *inbox, const struct emit_message *message)
{
    if (message->expires_ns != 0 &&
        (inbox->expires_ns == 0 || message->expires_ns < inbox->expires_ns))
        inbox->expires_ns = message->expires_ns;
}

/* Prepares an empty inbox whose first entry gets that position, at least 1. */
void inbox_init(struct inbox *inbox, uint64_t position);

/* Releases everything. The inbox stays usable, and its positions continue. */
void inbox_clear(struct inbox_store *store, struct inbox *inbox);

/* Frees the ring if the inbox is empty. */
void inbox_shrink(struct inbox_store *store, struct inbox *inbox);

/* Copies an entry to a position from `next` on, and takes a reference to its message. The caller
 * enforces the limits, which include the distance from `first`. Amortized O(1). */
struct inbox_entry *inbox_put(struct inbox_store *store, struct inbox *inbox, uint64_t position,
                              const struct inbox_entry *entry);

/* Treats the positions from `next` up to that one as settled. */
void inbox_skip_to(struct inbox_store *store, struct inbox *inbox, uint64_t position);

static inline struct inbox_entry *inbox_slot(const struct inbox *inbox, uint64_t position)
{
    return &inbox->ring[(position - inbox->base) & (inbox->capacity - 1)];
}

/* Returns the entry at any position; NULL if it is settled or out of range. */
static inline struct inbox_entry *inbox_at(const struct inbox *inbox, uint64_t position)
{
    if (position < inbox->first || position >= inbox->next)
        return NULL;
    struct inbox_entry *entry = inbox_slot(inbox, position);
    return entry->level == 0 ? NULL : entry;
}

/* Remove an existing entry, or reduce it to a stub. */
void inbox_settle(struct inbox_store *store, struct inbox *inbox, uint64_t position);
void inbox_make_stub(struct inbox_store *store, struct inbox *inbox, uint64_t position);

/* Reduces an entry that was sent to a stub, which the client gets only on a later connection. */
void inbox_release_message(struct inbox_store *store, struct inbox *inbox,
                           struct inbox_entry *entry);

/* Returns the position after the entries from `from` on that first reach this cost, or `next`. */
uint64_t inbox_slice_end(const struct inbox *inbox, uint64_t from, uint64_t cost);

/* Returns whether the positions from `from` on cost less than that. O(cost). */
bool inbox_rest_is_below(const struct inbox *inbox, uint64_t from, uint64_t cost);

/* Moves the cursor past one position. */
void inbox_advance(struct inbox *inbox);

/* Moves it past an entry that the session may not read yet; see denials.h. */
void inbox_withhold(struct inbox *inbox);

static inline bool inbox_is_withheld(const struct inbox_entry *entry)
{
    return entry->is_skipped && !entry->is_reassigned && entry->message != nullptr;
}

/* Moves the cursor back to the first entry, so that everything is sent again. O(in flight). */
void inbox_rewind(struct inbox *inbox);

void inbox_check(const struct inbox *inbox);

/* Prepares an empty store, whose pool is charged to MEMORY_INBOXES. */
void inbox_store_init(struct inbox_store *store, struct memory *memory);

/* Frees the pool's spare memory, after all messages and records have been released. */
void inbox_store_clear(struct inbox_store *store);

#endif
