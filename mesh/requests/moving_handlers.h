/* moving_handlers.h - keeps a path served while its only handler moves. When a node takes a handler
 * away from its client, in a drain or by a disconnection, it announces each of its paths in the
 * directory. Requests, logins and missing-topic notices for such a path wait at their own node.
 *
 *     handler's node                               caller's node
 *         announces the path, unlists the handler  ->  a request waits
 *         closes the connection when it is idle
 *         the client registers on some node        ->  the request is sent there
 *         withdraws the announcement
 *
 * An announcement ends HANDLER_RETURN_MS after the connection at the latest, and at once if the
 * client itself goes away or unregisters. It also ends with its node, so a draining node stays
 * until its announcements have ended.
 *
 * Direct handlers, which serve requests to a session's ID, are not in the directory, because each
 * of a million clients may have some. Callers could thus not see one return, so the node where it
 * registers again publishes a short-lived answer to its announcement. Their announcements stay in
 * force for HANDLER_RETURN_MS after their node has left, because the default drain disconnects
 * durable sessions only when the node stops, and cannot wait for them.
 * Memory: a record of MEMORY_PROPERTIES for each announcement of this node. */
#ifndef WEFT_MESH_REQUESTS_MOVING_HANDLERS_H
#define WEFT_MESH_REQUESTS_MOVING_HANDLERS_H

#include "mesh/requests/local_handlers.h"
#include "mesh/service_base/service_env.h"

/* One command can disconnect 100,000 sessions, each of which then looks for its announcements. */
enum { MOVING_HANDLERS_BUCKETS = 1024 };

struct moving_handlers {
    const struct service_env *env;
    const struct local_handlers *local;
    struct list own[MOVING_HANDLERS_BUCKETS]; /* the announcements of this node, by session */
    uint32_t count;
    uint64_t serials; /* pseudo-sessions used for them so far */
    uint64_t changes; /* directory_handler_changes at the last update */
    struct deadline poll;
    bool is_due; /* the poll has expired since the last update */
};

void moving_handlers_init(struct moving_handlers *moving, const struct service_env *env,
                          const struct local_handlers *local);
void moving_handlers_clear(struct moving_handlers *moving);

/* Announces the handlers that the directory lists for a local session. Without memory, their paths
 * have no handler during the move. */
void moving_handlers_announce(struct moving_handlers *moving, const struct session *session);

/* Announces the direct handlers of a local session, unless that was done. */
void moving_handlers_announce_direct(struct moving_handlers *moving, struct session *session);

/* Answer the announcements of a direct handler that has registered here, or of all that a session
 * has kept here while it was disconnected. */
void moving_handlers_registered_direct(struct moving_handlers *moving,
                                       const struct session *session, struct span path);
void moving_handlers_resumed(struct moving_handlers *moving, struct session *session);

/* Sends the directory's pending entries. Call it before a request, login or notice is returned to
 * its node. That node waits only if it has both the announcement and the handler's removal, and the
 * reply would otherwise overtake them, because the log is pushed at intervals. */
void moving_handlers_flush(const struct moving_handlers *moving);

/* Handles the end of a session or its connection, while the directory still lists its handlers.
 * They are expected back only if this node has ended it in order to move it. */
void moving_handlers_disconnected(struct moving_handlers *moving, struct session *session);

/* Withdraws an announcement, if there is one, because the client has unregistered. */
void moving_handlers_unregistered(struct moving_handlers *moving, const struct session *session,
                                  enum handler_kind kind, struct span path);

/* Returns the announcement to wait for, or NULL: that of the longest path at or above `path`,
 * unless a connected handler is at least as specific. O(1) while no handler moves. */
const struct handler *moving_handlers_find(const struct moving_handlers *moving,
                                           enum handler_kind kind, struct span path);

/* Returns the session of such a request handler if it is still connected to this node, or NULL. */
struct session *moving_handlers_find_local(const struct moving_handlers *moving, struct span path);

/* Returns whether a request to that session and path must wait. O(1) while no handler moves. */
bool moving_handlers_awaits_direct(const struct moving_handlers *moving, struct session_id session,
                                   struct span path);

/* Returns whether this node has announced a direct handler of the session that has not returned. */
bool moving_handlers_awaits_session(const struct moving_handlers *moving,
                                    struct session_id session);

/* Returns whether that wait has just ended with an answer, not with the announcement's expiry. */
bool moving_handlers_has_returned(const struct moving_handlers *moving, struct session_id session,
                                  struct span path);

/* Returns whether the registration is on a live node, and its client is connected. */
bool moving_handlers_is_connected(const struct handler *handler);

/* Returns true if whatever waits must call moving_handlers_find again. O(1). */
bool moving_handlers_update(struct moving_handlers *moving);

/* Counts and logs a request, login or notice that has waited in vain. */
void moving_handlers_report_timeout(const struct moving_handlers *moving, enum handler_kind kind,
                                    struct span path);

#endif
