/* presence_index.h - indexes the users of each occupied or watched room across all nodes, and
 * tracks which have changed. A user is a principal or an anonymous session; presence_entries.h
 * decides which of its sessions count.
 * Memory: MEMORY_DIRECTORY. */
#ifndef WEFT_MESH_DIRECTORY_PRESENCE_INDEX_H
#define WEFT_MESH_DIRECTORY_PRESENCE_INDEX_H

#include "mesh/base/hashmap.h"
#include "mesh/base/slots.h"
#include "mesh/node/context.h"
#include "proto/room.h"

#define ROOM_NO_FEED UINT32_MAX

struct presence_index;
struct room;

/* Returns the room at a path, or NULL if it is neither occupied nor watched. O(1). */
struct room *presence_index_find(const struct presence_index *rooms, struct span path);

/* About as many as the next walk returns. */
uint32_t presence_index_count(const struct presence_index *rooms);

/* Iterates over the occupied rooms, starting with *cursor = 0. Returns NULL at the end. */
struct room *presence_index_next(const struct presence_index *rooms, uint32_t *cursor);

struct span presence_index_room_path(const struct room *room);
uint32_t presence_index_room_users(const struct room *room); /* how many are in it; O(1) */

/* Iterates over a room's users, starting with *cursor = 0. Returns false at the end. The iteration
 * tolerates changes: it returns every user who was present throughout, some of them twice. In a
 * watched room that includes users who were away meanwhile, unless presence_index_room_next_change
 * has reported that. *user is valid until the directory changes. O(1). */
bool presence_index_room_next_user(const struct room *room, uint32_t *cursor,
                                   struct room_user *user);

/* Starts tracking changes of a room, creating it if needed. `feed` is the caller's id, which
 * presence_index_room_feed returns. Returns NULL if out of memory. O(users). */
struct room *presence_index_watch(struct presence_index *rooms, struct span path, uint32_t feed);
void presence_index_unwatch(struct presence_index *rooms, struct room *room);
uint32_t presence_index_room_feed(const struct room *room); /* ROOM_NO_FEED: it is not watched */

/* Returns the next watched room in which something has changed; NULL: none. A room comes again only
 * after presence_index_room_next_change has returned false for it. O(1). */
struct room *presence_index_next_changed(struct presence_index *rooms);

/* Pops the next user who has changed since last reported, or since watching began; `sessions` is 0
 * for a departure. Returns false if there is none. *user is valid until the next call or directory
 * change. */
bool presence_index_room_next_change(struct room *room, struct room_user *user);

/* A session in a room, as one node reports it. Internal to mesh/directory.
 * Memory: a record of MEMORY_DIRECTORY, to which its registration points. */

struct handler;
struct occupant;

struct presence_entry {
    struct handler *handler;
    struct occupant *occupant;
    struct presence_entry *next, *previous; /* of the occupant */
    uint64_t number;                        /* of the data */
    bool counts;
    /* Used by presence_entries.c: */
    uint8_t state;     /* enum room_state or later */
    bool is_outdated;  /* its node was lost, and another one has had or replaced the session */
    uint32_t grace_ms; /* what remains of rooms.grace after a move, including the current hold */
    uint64_t until_ns; /* it counts until then, though its session has moved; 0: it has not */
};

struct presence_index {
    struct context *context;
    struct slots slots, users; /* struct room, struct occupant */
    struct hashmap by_path, by_user;
    uint32_t entries;
    uint64_t number;     /* the highest of any presence so far */
    struct list changed; /* watched rooms with changes that were not returned yet */
    struct occupant
        *gone; /* what presence_index_room_next_change returned last; freed by the next call */
};

void presence_index_init(struct presence_index *rooms, struct context *context, uint64_t salt);
void presence_index_clear(struct presence_index *rooms); /* all presences must be removed */
void presence_index_check(const struct presence_index *rooms);

/* Puts a session into a room. It does not count yet. NULL: no memory, unchanged. O(1). */
struct presence_entry *presence_index_entry_add(struct presence_index *rooms,
                                                struct handler *handler,
                                                const struct room_entry *entry);
void presence_index_entry_remove(struct presence_index *rooms, struct presence_entry *presence);

/* Sets whether the session is seen in the room. */
void presence_index_entry_count(struct presence_entry *presence, bool counts);

/* Returns whether others see this session's data as the user's. */
bool presence_index_entry_is_newest(const struct presence_entry *presence);

bool presence_index_entry_shares_room(const struct presence_entry *presence,
                                      const struct presence_entry *other);

#endif
