/* request_recovery.h - retries or fails requests after a timeout, or the loss of a session,
 * connection, link or node. A request that never left its queue is rerouted. One that may have been
 * delivered fails with HANDLER_LOST, unless it is idempotent. */
#ifndef WEFT_MESH_REQUESTS_REQUEST_RECOVERY_H
#define WEFT_MESH_REQUESTS_REQUEST_RECOVERY_H

#include "mesh/requests/requests.h"

/* Handles a session's end, after the directory has removed it: cancels its own requests, and
 * reroutes or fails those that it was to serve. */
void request_recovery_session(struct requests *requests, struct session *session);

/* Handles the connection loss of a surviving session. Requests that another handler can serve move
 * there, and the others wait for the client. They fail if the client announced an immediate return
 * and is_overdue. */
void request_recovery_connection(struct requests *requests, struct session *session,
                                 bool is_overdue);

/* Handles a resume, after which the queue holds the unreceived messages again. Requests that were
 * withdrawn meanwhile are replaced by CANCELs, and unsent ones for a handler with a concurrency are
 * routed again. */
void request_recovery_returned(struct requests *requests, struct session *session);

/* Handles a link loss: requests sent on it may be lost. Those from the node's callers continue,
 * unless the node itself is lost, which also frees its slot in the peer table. */
void request_recovery_link(struct requests *requests, struct node *node, bool is_node_lost);

/* Routes the waiting requests whose moving handler has returned or gone, oldest first. */
void request_recovery_moves(struct requests *requests);

/* Ends a request that has timed out. */
void request_recovery_due(struct deadline *due);

/* Fails the unsent requests to a session that it is no longer permitted to receive. */
void request_recovery_permissions(struct requests *requests, struct session *session);

#endif
