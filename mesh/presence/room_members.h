/* room_members.h - the presence of local sessions. A session is in the rooms that its client has
 * entered, and in rooms.everyone if it has a principal. The directory replicates the entries
 * (mesh/directory/presence_entries.h).
 *
 *     HERE -> AWAY   for rooms.grace, the connection has been lost or a PING unanswered
 *     AWAY -> HERE   the client is back
 *     any -> left    UNREGISTER, the session's end, or a lost permission
 *
 * Memory: a record per session slot in MEMORY_TABLES, touched as used. */
#ifndef WEFT_MESH_PRESENCE_ROOM_MEMBERS_H
#define WEFT_MESH_PRESENCE_ROOM_MEMBERS_H

#include "mesh/presence/presence.h"

struct room_members;

/* Limits per session; see docs/concepts/presence.md. */
enum {
    ROOM_MEMBER_BYTES_MAX = 490, /* of room, principal and data together: an entry has 512 bytes */
    ROOM_MEMBER_CHANGES_MAX = 64 /* burst; then one per second */
};

struct room_members *room_members_new(struct context *context, uint32_t sessions_max);
void room_members_destroy(struct room_members **members);

/* Handles REGISTER or UNREGISTER of kind HANDLER_ROOM, and replies DONE or ERROR. */
void room_members_from_session(struct presence *presence, struct session *session,
                               const struct message *message,
                               const struct registration *registration);

/* Adds a new session to rooms.everyone, if it is permitted. */
void room_members_session_opened(struct presence *presence, struct session *session);

/* Handles changes of a session: bits of enum session_change. O(1) for those in no room. */
void room_members_session_changed(struct presence *presence, struct session *session,
                                  unsigned changes);

/* Removes the session from the rooms that it is no longer permitted in, and notifies its client. */
void room_members_permissions_changed(struct presence *presence, struct session *session);

/* Records the new rooms.everyone. room_members_permissions_changed moves a session to it. */
void room_members_reconfigured(struct presence *presence);

/* Handles the end of a named session's connection, while the directory still has its entries. If
 * its client is expected back, it stays in its rooms for ENTRIES_MOVE_MS. */
void room_members_connection_ending(struct presence *presence, const struct session *session);

void room_members_session_ended(struct presence *presence, const struct session *session);

/* Returns how many rooms the session's client has entered. */
uint32_t room_members_count_of(struct presence *presence, const struct session *session);

#endif
