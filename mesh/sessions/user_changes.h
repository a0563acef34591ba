/* user_changes.h - what a change of its user means for a session that logged in with a password.
 *
 * Both rules compare the session with mesh_config.users, so they also hold for a session that
 * arrives from a node that has missed the change.
 *
 * A users file or a push may be incomplete by accident. A named session whose user is missing is
 * therefore *suspended*: it loses its connection and its will, but keeps its subscriptions and
 * messages. After auth.users_grace, it expires like any other session.
 *
 *     valid --missing from the file--> suspended --another password--> barred
 *       ^------- the same password --------'
 *
 * Memory: none beyond the session's terms. */
#ifndef WEFT_MESH_SESSIONS_USER_CHANGES_H
#define WEFT_MESH_SESSIONS_USER_CHANGES_H

#include "mesh/sessions/sessions.h"

enum user_status {
    USER_VALID,
    USER_MISSING,
    USER_BARRED, /* banned or deleted: the session must end, without its will */
};

/* Returns the status of a named session's user. A session of that principal that another step has
 * allowed is not deleted with it, so a fleet can move from passwords to certificates. */
enum user_status user_changes_status(const struct context *context, const struct session *session);

/* Begins or ends the suspension of a named session, according to its status. Returns whether that
 * has changed the session's terms. */
bool user_changes_update_suspension(struct context *context, struct session *session,
                                    enum user_status status);

/* Gives the session the roles that a login at this node would give it now. A node that has just
 * started cannot know whether they have changed. A controller's changes prevail. If they exceed a
 * limit together, the client must log in again. */
void user_changes_apply_roles(struct sessions *sessions, struct session *session);

#endif
