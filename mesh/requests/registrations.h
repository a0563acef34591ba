/* registrations.h - validates and authorizes handler registrations, and publishes them in the
 * directory. They end with their session (directory_session_closed). */
#ifndef WEFT_MESH_REQUESTS_REGISTRATIONS_H
#define WEFT_MESH_REQUESTS_REGISTRATIONS_H

#include "mesh/requests/requests.h"

/* An authentication handler's value is this prefix and its session's principal, by which other
 * nodes recognize its program after this node is lost. */
#define REGISTRATIONS_PRINCIPAL "$Principal="

/* Handles REGISTER or UNREGISTER from a local session, and replies DONE or ERROR, except to an
 * update. */
void registrations_from_session(struct requests *requests, struct session *session,
                                const struct message *message,
                                const struct registration *registration);

/* Sends the DONE of each registration that all nodes know of by now. */
void registrations_update(struct requests *requests);

/* Revokes the registrations that the session is no longer permitted to have, and notifies its
 * client. O(its registrations). */
void registrations_permissions_changed(struct requests *requests, struct session *session);

#endif
