/* shutdown.h - stops a node, on request or because the cluster has refused the node:
 *
 *     MESH_STOP -> [backlog] -> GOODBYE to clients without queued input
 *                               the backlog is processed, for SET_STOPPING_MS at most
 *               -> [no backlog] -> GOODBYE to all clients
 *               -> [peers know that this node sequences no topic] -> leave the membership
 *               -> [the leave is acknowledged] -> MESH_STOPPED
 *
 * Pure subscribers are closed first, so updates held for slow ones proceed and cost little. */
#ifndef WEFT_MESH_LOOP_SHUTDOWN_H
#define WEFT_MESH_LOOP_SHUTDOWN_H

#include "mesh/node/context.h"

/* The limit of one slice. Closing a session takes some 20 us. */
enum { SHUTDOWN_CLOSED_AT_ONCE = 256 };

struct shutdown {
    struct deadline closing;  /* between two slices of closing the sessions .. */
    uint32_t unclosed;        /* .. of which so many remain to be visited */
    struct deadline deadline; /* then the node waits for its peers .. */
    uint64_t ends_ns;         /* .. until this time at most */
    uint32_t at_risk;         /* sessions that no staying member can continue */
    bool is_alone;            /* no member stays */
};

struct mesh;
struct session;

/* Refuses logins from now on. is_stopping: also named ones that have begun, and those that have
 * received WELCOME. */
void shutdown_refuse_clients(struct mesh *mesh, bool is_stopping);

/* Ends the session's requests that wait for a free worker as not executed. If they ended with its
 * connection, its client would have to assume that they ran. is_closing: also those that wait for a
 * moving handler. */
void shutdown_refuse_waiting(struct mesh *mesh, const struct session *session, bool is_closing);

/* Closes the sessions without queued input, and accepts no new ones. */
void shutdown_prepare(struct mesh *mesh);

/* Ends any drain, closes all sessions in slices, and then leaves the mesh. */
void shutdown_begin(struct mesh *mesh);

/* Stops the core once the leave is acknowledged, or the mesh has refused this node. */
void shutdown_update(struct mesh *mesh);

#endif
