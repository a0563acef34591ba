/* hosting.h - moves a named session through its life on its node (host_state.h).
 *
 * An ending session has no subscriptions. It keeps its name until its will, and the messages that
 * it passes to other members of its groups, have been acknowledged. */
#ifndef WEFT_MESH_DURABLE_HOST_HOSTING_H
#define WEFT_MESH_DURABLE_HOST_HOSTING_H

#include "mesh/durable/durable_state.h"

/* Records a login whose WELCOME is queued, and holds that until the replicas and the directories
 * have it.
 *   barrier  that has carried its reservation to all members; 0: it needs a new one */
void hosting_connected(struct durable *durable, struct named *named, uint64_t barrier);

/* Implements durable_session_ended. */
bool hosting_disconnected(struct durable *durable, struct named *named);

/* Starts the end of an offline session. */
void hosting_end(struct durable *durable, struct named *named, enum close_reason reason);

/* Records that a client waits for the session at that node. The request lapses unless repeated. */
void hosting_request(struct durable *durable, struct named *named, uint64_t instance,
                     bool is_fresh);

/* Handles DURABLE_OUSTED. */
void hosting_ousted(struct durable *durable, struct named *named, uint64_t version);

/* Does whatever is due for a session that was woken. */
void hosting_advance(struct durable *durable, struct named *named);

/* Handles a PONG, which may confirm that the core has a connection's input before a takeover. */
void hosting_confirm_input(struct durable *durable, const struct session *session,
                           uint64_t correlation);

#endif
