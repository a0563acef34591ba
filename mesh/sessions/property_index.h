/* property_index.h - hash indexes from the values of a property to the open sessions that have
 * them. A key gets an index when filters keep needing one, and loses it when they no longer do.
 *
 *     unknown -> wanted      a filter needs it
 *     wanted -> building     a filter needs it again within a minute
 *     building -> ready      a timer has added all sessions, in slices
 *     ready -> unknown       unused for ten minutes, or for one if another key needs its place
 *
 * Memory: MEMORY_TABLES, 16 to 20 bytes per slot and index. An index is allocated at its full size,
 * so updating it cannot fail. */
#ifndef WEFT_MESH_SESSIONS_PROPERTY_INDEX_H
#define WEFT_MESH_SESSIONS_PROPERTY_INDEX_H

#include "mesh/base/hashmap.h"
#include "mesh/base/timer_wheel.h"
#include "proto/span.h"

enum {
    PROPERTY_INDEXES_MAX = 16, /* each costs every login and change of properties one hash */
    PROPERTY_INDEXES_BYTES_MAX = 128 * 1024 * 1024, /* 8 indexes at the highest sessions.max */
    PROPERTY_INDEXES_WANTED_MAX = 64,
};

struct filter_engine;
struct property_index;
struct session;
struct sessions;

struct property_indexes {
    struct property_index *all[PROPERTY_INDEXES_MAX]; /* the oldest first */
    uint32_t count;
    struct wanted_key {
        struct hashmap_key digest;
        uint64_t until_ns; /* a second use before this time builds the index */
    } wanted[PROPERTY_INDEXES_WANTED_MAX];
    struct filter_engine *filters; /* whose budget pays for building */
    struct deadline timer;         /* the next slice, or the next check for unused indexes */
};

void property_index_init(struct sessions *sessions);
void property_index_clear(struct sessions *sessions);

/* Adds an open session to all indexes, or moves it after a change of its properties. O(indexes). */
void property_index_update(struct sessions *sessions, const struct session *session);
void property_index_remove(struct sessions *sessions, const struct session *session);

/* Records that a filter has used the key's index, or would have if it were ready. This can build
 * an index, and drop another. */
void property_index_note_use(struct sessions *sessions, struct span key,
                             struct filter_engine *filters);

/* Returns the key's index if it is ready, or NULL. It is valid until property_index_note_use, or
 * the next timer. */
const struct property_index *property_index_find(const struct sessions *sessions, struct span key);

/* Returns an upper bound, usually exact, for the number of sessions with the value. O(1). */
uint32_t property_index_count(const struct property_index *index, struct span value);

/* Stores the slots of those sessions, and returns their number, at most property_index_count.
 * Rarely, one of them has another value. */
uint32_t property_index_lookup(const struct property_index *index, struct span value,
                               uint64_t *slots);

void property_index_check(const struct sessions *sessions);

#endif
