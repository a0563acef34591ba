/* session_index.h - indexes sessions by id, with one table per pair of creating and hosting node. A
 * table is sorted by serial, so that it can be read in chunks while it changes.
 * Memory: MEMORY_DIRECTORY, 9 bytes per slot, or 13 if any session in the table has a claim. That
 * is 12 to 18 bytes per session beyond the first few. */
#ifndef WEFT_MESH_DIRECTORY_SESSION_INDEX_H
#define WEFT_MESH_DIRECTORY_SESSION_INDEX_H

#include "mesh/base/hashmap.h"
#include "mesh/base/memory.h"
#include "mesh/base/slots.h"

struct session_value {
    uint8_t state;  /* 0: there is no such session */
    uint32_t claim; /* 0: hosted by the node that created it */
};

struct session_index {
    struct memory *memory;
    uint64_t *serials;
    uint32_t *claims;  /* NULL while all are 0 */
    uint8_t *states;   /* 0: the slot is empty */
    uint32_t capacity; /* number of home slots; `slots` adds some to spill over. 0: a row */
    uint32_t slots;
    uint32_t count;
    struct session_index *parts; /* of a large table, which has no slots of its own; or NULL */
};

void session_index_init(struct session_index *table, struct memory *memory);
/* Frees all; the table is empty and usable. */
void session_index_clear(struct session_index *table);

/* Returns the value of the serial. O(1). */
struct session_value session_index_get(const struct session_index *table, uint64_t serial);

/* Sets the value of the serial; *before is the old one. O(1) on average. False: no memory, or the
 * serials are crowded on purpose; unchanged then. */
bool session_index_put(struct session_index *table, uint64_t serial, struct session_value value,
                       struct session_value *before);

/* Removes the serial; returns the value it had. */
struct session_value session_index_remove(struct session_index *table, uint64_t serial);

/* Appends a serial above all others to a table that was only appended to. Such a table is a row
 * without gaps, which can only be walked until session_index_settle. Otherwise like
 * session_index_put. */
bool session_index_append(struct session_index *table, uint64_t serial, struct session_value value);

/* Turns a row into a table. False: no memory, or crowded on purpose; it is still a row. */
bool session_index_settle(struct session_index *table);

/* Iterates in ascending order of serials, starting with *position = 0. Returns false at the end.
 * The position is valid until the table changes; session_index_seek finds it again. */
bool session_index_next(const struct session_index *table, uint32_t *position, uint64_t *serial,
                        struct session_value *value);

/* Returns the position of the first serial above this one. */
uint32_t session_index_seek(const struct session_index *table, uint64_t above);

/* The tables by origin, the node that created their sessions. Usually an origin has only its own
 * table, plus one for each node to which its sessions have moved. */

struct directory_shard;

/* The sessions created by one node and hosted by one node. */
struct hosted {
    uint64_t origin;
    struct directory_shard *shard; /* of the host */
    struct hosted *next;           /* of the same origin */
    struct session_index serials;
};

struct origins {
    struct memory *memory;
    struct hashmap map; /* origin -> number of its struct origin */
    struct slots slots;
};

void session_index_origins_init(struct origins *origins, struct memory *memory, uint64_t salt);
void session_index_origins_clear(struct origins *origins); /* all tables must be removed */

/* Adds an empty table of that origin, which session_index_origins_first finds from now on. Returns
 * NULL if out of memory. */
struct hosted *session_index_origins_add(struct origins *origins, uint64_t origin,
                                         struct directory_shard *shard);

/* Removes the table and frees what it holds. O(tables of the origin). */
void session_index_origins_remove(struct origins *origins, struct hosted *hosted);

/* Returns the first table of that origin; others follow by `next`. NULL: none. O(1). */
struct hosted *session_index_origins_first(const struct origins *origins, uint64_t origin);

#endif
