/* session_lifecycle.h - opens sessions, and handles their timers and lost connections. */
#ifndef WEFT_MESH_SESSIONS_SESSION_LIFECYCLE_H
#define WEFT_MESH_SESSIONS_SESSION_LIFECYCLE_H

#include "proto/client.h"

struct deadline;
struct session;
struct sessions;

/* Opens a session that has its id and properties: lookups find it, and its client has credit. */
void session_lifecycle_open(struct sessions *sessions, struct session *session);

/* For a new connection of an open session: sets its permissions, heartbeat and first credit, and
 * queues WELCOME. */
void session_lifecycle_start(struct sessions *sessions, struct session *session);
void session_lifecycle_send_welcome(struct sessions *sessions, struct session *session,
                                    bool is_resumed);

/* Completes SESSION_EVENT_OPENING: opens the session and sends WELCOME. */
void session_lifecycle_welcome(struct sessions *sessions, struct session *session);

/* Handles a lost connection: an open session awaits resumption or closes, and any other is dropped
 * along with its authentication. */
void session_lifecycle_connection_lost(struct sessions *sessions, uint32_t connection);

/* Starts the reconnect timeout of a detached session, or closes it: with `moved` if its client
 * already uses another node. */
void session_lifecycle_client_lost(struct sessions *sessions, struct session *session);

/* Ends an open session's connection, if it has one, in such a way that its client reconnects. The
 * session continues if it would outlive a lost connection. */
void session_lifecycle_disconnect(struct sessions *sessions, struct session *session,
                                  enum goodbye_cause cause, bool withholds_will, struct span text);

/* Handles a session's timer: its heartbeat, or its reconnect timeout. */
void session_lifecycle_due(struct deadline *due);

#endif
