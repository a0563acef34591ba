/* session_named.h - the transitions of a named session, whose slot and id outlive a connection.
 * mesh/durable decides when they happen.
 *
 *     OPEN -sessions_close-> ENDED -sessions_free-> FREE
 *      ^                       \-park-> OPEN, offline <-restore- a record from another node
 *      +---------------resume---------------/
 *
 * Other modules treat the end of a connection as the end of the session, so a resumed session has
 * no handlers, listeners, rooms or pending calls. */
#ifndef WEFT_MESH_SESSIONS_SESSION_NAMED_H
#define WEFT_MESH_SESSIONS_SESSION_NAMED_H

#include "mesh/sessions/session_terms.h"
#include "proto/durable.h"

/* Completes SESSION_EVENT_ENDED instead of sessions_free: ends the connection with GOODBYE, and
 * leaves the session open and offline. It keeps the roles and claims of its last login. */
void session_named_park(struct sessions *sessions, struct session *session);

/* Gives an offline session the connection, properties and terms of an OPENING one, frees that, and
 * queues WELCOME. A controller's changes prevail over the login. Returns false, and leaves the
 * session unchanged, at the limit of roles, properties or memory.
 *   is_present  WELCOME reports the session as resumed rather than new */
bool session_named_resume(struct sessions *sessions, struct session *session, struct session *login,
                          bool is_present);

/* Opens an offline session with a record's id, properties and overrides, and these terms. Returns
 * NULL if the id is in use, the properties are invalid, or the table or memory is full. The caller
 * registers it in the directory, or calls session_named_discard at once. */
struct session *session_named_restore(struct sessions *sessions,
                                      const struct durable_record *record,
                                      const struct client_hello *terms);
void session_named_discard(struct sessions *sessions, struct session *session);

/* Replaces the properties and terms of an offline session by those of a newer record. Returns
 * false, and changes nothing, if the properties are invalid or memory is full. */
bool session_named_update(struct sessions *sessions, struct session *session,
                          const struct durable_record *record, const struct client_hello *terms);

/* Takes over what controllers have changed in another copy of the session. If the changes of both
 * exceed a limit, it closes the session, which must not continue with a role that was removed. */
void session_named_merge(struct sessions *sessions, struct session *session,
                         const struct durable_record *record);

#endif
