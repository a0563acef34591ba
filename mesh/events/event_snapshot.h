/* event_snapshot.h - one client's view of the sessions, with their feed, state and properties.
 * Comparing with it reveals missed events, and which sessions a lost node had.
 * Memory: MEMORY_TABLES: 72 bytes per session, 32 to 64 for the map, and the retained properties.
 * It grows by doubling. */
#ifndef WEFT_MESH_EVENTS_EVENT_SNAPSHOT_H
#define WEFT_MESH_EVENTS_EVENT_SNAPSHOT_H

#include "mesh/base/hashmap.h"
#include "proto/event.h"

#define EVENT_SNAPSHOT_NONE UINT32_MAX

/* Properties in all snapshots of a node: 64 bytes for each session that they may have. */
#define EVENT_SNAPSHOT_RETAINED_MAX ((size_t)64 << 20)

/* The last state of the session's node that was delivered to the client. */
enum event_snapshot_reach {
    EVENT_SNAPSHOT_REACHABLE,
    EVENT_SNAPSHOT_UNREACHABLE,
    EVENT_SNAPSHOT_GONE
};

/* The sessions of one feed, in order of delivery. Must not move. */
struct event_snapshot_list {
    uint32_t first, last, count;
};

struct event_snapshot_session {
    struct session_id id;
    struct event_snapshot_list *list; /* of its feed; NULL: free */
    uint64_t properties;              /* a hash of those delivered last */
    uint8_t *retained;                /* their bytes; NULL: none, or beyond the limit */
    uint32_t retained_bytes;
    uint32_t next, previous; /* numbers in the feed's list; next: also in the free list */
    uint32_t seen;           /* the last epoch of the feed that contained it */
    uint32_t hosts;          /* as in the last struct session_item */
    uint8_t state;           /* enum session_state */
    uint8_t reach;           /* enum event_snapshot_reach */
};

struct event_snapshot {
    struct memory *memory;
    struct hashmap by_id;
    struct event_snapshot_session *sessions;
    uint32_t capacity, used, first_free;
    size_t *retained_bytes; /* of the properties in all snapshots of the node */
};

/* retained_bytes: shared by all snapshots of the node. */
void event_snapshot_init(struct event_snapshot *snapshot, struct memory *memory, uint64_t salt,
                         size_t *retained_bytes);
void event_snapshot_clear(struct event_snapshot *snapshot);
void event_snapshot_list_init(struct event_snapshot_list *list);

/* Returns the number of a session, or EVENT_SNAPSHOT_NONE. O(1). */
uint32_t event_snapshot_find(const struct event_snapshot *snapshot, struct session_id id);

/* Returns the record of that number. It is valid until the next event_snapshot_add. */
struct event_snapshot_session *event_snapshot_at(const struct event_snapshot *snapshot,
                                                 uint32_t number);

/* Adds a session, which must be new, at the end of the list. Returns its number, or
 * EVENT_SNAPSHOT_NONE with nothing changed if memory is used up. O(1) on average. */
uint32_t event_snapshot_add(struct event_snapshot *snapshot, struct event_snapshot_list *list,
                            struct session_id id);

/* Moves a session to the end of another list. */
void event_snapshot_move(struct event_snapshot *snapshot, struct event_snapshot_list *list,
                         uint32_t number);

void event_snapshot_remove(struct event_snapshot *snapshot, uint32_t number);

/* Records the delivered properties, and retains a copy within EVENT_SNAPSHOT_RETAINED_MAX. */
void event_snapshot_store(struct event_snapshot *snapshot, uint32_t number, struct span properties);

/* Returns whether these are the properties delivered last. */
bool event_snapshot_is_current(const struct event_snapshot *snapshot, uint32_t number,
                               struct span properties);

/* For checks: returns the bytes of the properties in this snapshot. O(its sessions). */
size_t event_snapshot_retained_bytes(const struct event_snapshot *snapshot);

#endif
