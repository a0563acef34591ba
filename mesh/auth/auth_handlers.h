/* auth_handlers.h - delegates logins to authentication handlers, preferably local ones, and
 * validates their decisions. A login waits in handler_queue.h until a handler is free. If the
 * handler or its node is lost first, or it answers "retry later", one other handler is tried. */
#ifndef WEFT_MESH_AUTH_AUTH_HANDLERS_H
#define WEFT_MESH_AUTH_AUTH_HANDLERS_H

#include "mesh/auth/auth.h"
#include "mesh/auth/auth_requests.h"
#include "proto/command.h"

/* Sends the login to a handler of that name, other than the one it tried last, or queues it. */
enum authenticator_outcome auth_handlers_request(struct auth *auth, struct login *login,
                                                 struct span name);

/* Describes the next step at which logins have waited, from *step = 0 until false. `self` is the
 * struct auth. */
bool auth_handlers_next_queue(const void *self, uint32_t *step, struct handler_row *row);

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

/* Takes a login out of its queue, or stops waiting for its handler. Accepts any state. */
void auth_handlers_withdraw(struct auth *auth, struct login *login);

/* Returns whether the handlers of any step have had no time for a login in the last seconds. */
bool auth_handlers_are_overloaded(const struct auth *auth);

/* Releases what the handlers' slots and queues hold. Call it before auth_requests_destroy. */
void auth_handlers_clear(struct auth *auth);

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
