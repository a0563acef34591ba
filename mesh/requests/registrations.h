/* registrations.h - validates and authorizes handler registrations, and publishes them in the
 * directory. They end with their session (directory_session_closed). */
#ifndef WEFT_MESH_REQUESTS_REGISTRATIONS_H
#define WEFT_MESH_REQUESTS_REGISTRATIONS_H

#include "mesh/requests/requests.h"

/* A request handler's directory value is its property keys, after this prefix if it requests
 * sharing. Older nodes read the prefix as the key of a property that no session has. */
#define REGISTRATIONS_SHARED "$Shared,"

/* An authentication handler's value is this prefix and its session's principal, by which other
 * nodes recognize its program after this node is lost. Older nodes ignore the value. */
#define REGISTRATIONS_PRINCIPAL "$Principal="

static inline bool registrations_is_shared(struct span value)
{
    size_t bytes = sizeof REGISTRATIONS_SHARED - 1;
    return value.bytes >= bytes && memcmp(value.data, REGISTRATIONS_SHARED, bytes) == 0;
}

/* Returns the keys in such a value. */
static inline struct span registrations_keys(struct span value)
{
    size_t mark = registrations_is_shared(value) ? sizeof REGISTRATIONS_SHARED - 1 : 0;
    return span_of(value.data + mark, value.bytes - mark);
}

/* Handles REGISTER or UNREGISTER from a local session, and replies DONE or ERROR. */
void registrations_from_session(struct requests *requests, struct session *session,
                                const struct message *message,
                                const struct registration *registration);

/* Sends the DONE of each registration that all nodes know of by now. */
void registrations_update(struct requests *requests);

/* Revokes the registrations that the session is no longer permitted to have, and notifies its
 * client. O(its registrations). */
void registrations_permissions_changed(struct requests *requests, struct session *session);

#endif
