/* auth_handlers.h - delegates logins to authentication handlers, preferably local ones, and
 * validates their decisions. If the handler or its node is lost first, one other handler is
 * tried. */
#ifndef WEFT_MESH_AUTH_AUTH_HANDLERS_H
#define WEFT_MESH_AUTH_AUTH_HANDLERS_H

#include "mesh/auth/auth.h"
#include "mesh/auth/auth_requests.h"

enum authenticator_outcome {
    AUTHENTICATOR_PENDING,     /* the login waits; auth.h gets the decision */
    AUTHENTICATOR_MISSING,     /* no handler has that name */
    AUTHENTICATOR_LOST,        /* all are disconnected, unreachable or in lost_handlers.h */
    AUTHENTICATOR_MOVING,      /* as LOST, but the login may wait (moving_handlers.h) */
    AUTHENTICATOR_UNAVAILABLE, /* a handler was chosen, but it has not decided */
};

/* Sends the login to a handler of that name, other than the one it tried last. */
enum authenticator_outcome auth_handlers_request(struct auth *auth, struct login *login,
                                                 struct span name);

/* Returns whether a connected handler has that name. */
bool auth_handlers_is_available(struct auth *auth, struct span name);

/* Returns whether the principal is that of any step's lost handler. Any step counts, because two
 * handlers that were lost together must not wait for each other. */
bool auth_handlers_is_lost_principal(const struct auth *auth, struct span principal);

/* Lets a login wait for a moving handler instead of failing. It does so only after the later steps,
 * which admit the handler's own program (AU5). Returns false if it must not wait. */
bool auth_handlers_await(struct auth *auth, struct login *login);

/* Repeat the step for one waiting login, or all, if its handler is back or the wait is over. */
void auth_handlers_resume(struct auth *auth, struct login *login);
void auth_handlers_resume_waiting(struct auth *auth);

/* Ends a login's request to a local handler. */
void auth_handlers_withdraw(struct auth *auth, const struct login *login);

/* Handles AUTHENTICATE from the login's node: sends it to a local handler, or replies LOST. An
 * error is a protocol violation. */
enum error auth_handlers_from_node(struct auth *auth, struct node *node,
                                   const struct message *message);

/* Handle DECISION from a handler or its node. Late ones are counted and ignored. After an error the
 * message is malformed and the request stays open. */
enum error auth_handlers_decision_from_session(struct auth *auth, const struct session *session,
                                               const struct message *message);
enum error auth_handlers_decision_from_node(struct auth *auth, const struct node *node,
                                            const struct message *message);

/* Moves a disconnected session's requests to other handlers. Without one, they wait for its
 * client. */
void auth_handlers_connection_lost(struct auth *auth, const struct session *session);

/* Moves the requests of a session (NULL: of all) to other handlers if it has lost
 * `authenticate`. */
void auth_handlers_permissions_changed(struct auth *auth, const struct session *session);

/* Handle the loss of a local session, a link or a node. */
void auth_handlers_session_ended(struct auth *auth, const struct session *session);
void auth_handlers_link_lost(struct auth *auth, uint64_t instance);
void auth_handlers_node_gone(struct auth *auth, uint64_t instance);

#endif
