/* room_watchers.h - sends presence lists and changes to the sessions that watch a room. Its local
 * watchers share one feed, which reads the changes from presence_index.h and encodes them once. A
 * list is sent in parts:
 *
 *     LISTEN -> WAITING -> [a list begins] -> LISTING -> [the last part] -> SYNCED
 *                 ^ \-> COUNTED: the room is too large for names              |
 *                 +--- its queue is full, or messages were lost --------------+
 *
 * Memory: MEMORY_TABLES, with a block per watched room and per watcher. */
#ifndef WEFT_MESH_PRESENCE_ROOM_WATCHERS_H
#define WEFT_MESH_PRESENCE_ROOM_WATCHERS_H

#include "mesh/presence/presence.h"

enum {
    WATCHED_ROOMS_MAX = 256, /* of a session */
    /* Of a node: their names may take 80 MB of the directory's memory, and watchers as much of the
     * tables'. */
    WATCHED_ROOMS_OF_NODE_MAX = 1 << 16,
    WATCHERS_OF_NODE_MAX = 1 << 20,
};

bool room_watchers_init(struct presence *presence); /* false: no memory */
void room_watchers_clear(struct presence *presence);

/* Handles LISTEN or UNLISTEN for a room, and replies DONE or ERROR. A second LISTEN replaces the
 * first, and the list is sent again. */
void room_watchers_from_session(struct presence *presence, struct session *session,
                                const struct message *message, const struct listen *listen);

/* Schedules notifications for changed rooms. Called after each input; O(1) if none has changed. */
void room_watchers_update(struct presence *presence);

/* Ends what the session may not watch any more: it gets ERROR, and no event after it. */
void room_watchers_permissions_changed(struct presence *presence, struct session *session);

/* Resends the lists to a resumed client that has lost messages. */
void room_watchers_session_lossy(struct presence *presence, const struct session *session);

void room_watchers_session_ended(struct presence *presence, const struct session *session);
void room_watchers_check(const struct presence *presence);

/* Returns how many rooms the session watches. */
uint32_t room_watchers_count_of(const struct presence *presence, const struct session *session);

#endif
