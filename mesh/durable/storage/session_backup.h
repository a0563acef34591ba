/* session_backup.h - encodes the hosted sessions for a cluster backup, while they keep moving.
 *
 * Members are read one after the other, so a session or message could move from an unread member to
 * one that has been read, and be missed by both. A session is therefore copied early if it, or one
 * of its messages, leaves before the walk has reached it.
 * Memory: at most 64 MiB of such copies, outside memory.inboxes so that no message is dropped. */
#ifndef WEFT_MESH_DURABLE_STORAGE_SESSION_BACKUP_H
#define WEFT_MESH_DURABLE_STORAGE_SESSION_BACKUP_H

#include "mesh/durable/durable_state.h"

struct session_backup {
    struct memory memory;
    struct op_writer ops;
    struct state_draft draft; /* of the session at `cursor` */
    struct hashmap preserved; /* the handles of the sessions that were copied early */
    uint32_t cursor;          /* the next slot of the walk */
    uint32_t sessions;        /* encoded so far */
    bool is_walked, has_overflowed;
};

/* Start and stop preserving sessions. The struct must not move in between. */
void session_backup_begin(struct durable *durable, struct session_backup *backup);
void session_backup_end(struct durable *durable);

/* Copies a hosted session or a hint queue if a backup still needs it. Call it before the session,
 * or a message that its client has not consumed, is left to another node or inbox. */
void session_backup_preserve(struct durable *durable, struct named *named);

/* Encodes the next block, as in the sessions file, into MESH_PERSIST_BYTES_MAX bytes. Returns its
 * size, or 0 at the end. */
size_t session_backup_next(struct durable *durable, uint8_t *block);

#endif
