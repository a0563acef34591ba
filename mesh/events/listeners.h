/* listeners.h - dispatches LISTEN, UNLISTEN and EVENT, and sends member events to local sessions.
 * Session events go through event_subscriptions.h and event_sender.h.
 * Memory: one record per session slot, touched as used. */
#ifndef WEFT_MESH_EVENTS_LISTENERS_H
#define WEFT_MESH_EVENTS_LISTENERS_H

#include "mesh/events/events.h"

bool listeners_init(struct event_service *events); /* false: no memory */
void listeners_clear(struct event_service *events);

/* Handles a local session's LISTEN or UNLISTEN, except for rooms, and replies DONE or ERROR. A new
 * listener to members first gets an event for each current one. */
void listeners_from_session(struct event_service *events, struct session *session,
                            const struct message *message, const struct listen *listen);

/* Handles LISTEN or EVENT about sessions from another node. An error is a protocol violation. */
enum error listeners_from_node(struct event_service *events, uint64_t instance,
                               const struct message *message);

/* Sends a member event to every listener. */
void listeners_notify(struct event_service *events, enum event_member type,
                      const struct node *node);

/* Forgets what the session listened to, if anything. */
void listeners_session_ended(struct event_service *events, const struct session *session);

/* Ends each LISTEN that the session is no longer permitted, with ERROR and no further events. */
void listeners_permissions_changed(struct event_service *events, struct session *session);

/* Returns how many listeners the session has: to members, and to sessions. */
uint32_t listeners_count_of(struct event_service *events, const struct session *session);

#endif
