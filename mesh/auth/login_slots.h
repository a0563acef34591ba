/* login_slots.h - limits the logins that a local authentication handler has at once, to its
 * `concurrency` and to what it can decide in time (handler_pace.h). Only the handler's node sees
 * the logins of all nodes, so it measures, and reports a window to the others with each DECISION.
 *
 *           a slot is free         its login ends            its deadline, if limited
 *     HELD ---------------> SENT ---------------> ABANDONED -------------------------> OVERDUE
 *
 * A login for a full handler is HELD for a moment, and then returned to its node, which tries
 * another handler or sends it again. That is long polling: a free slot is taken at once, by the
 * earliest deadline of any node. A slot is free when the handler has answered, and not when the
 * client has left, because the handler still works on that login.
 * Memory: about 250 bytes of MEMORY_TABLES for each registration that has had a login, and a copy
 * of each held one, whose credentials are wiped. */
#ifndef WEFT_MESH_AUTH_LOGIN_SLOTS_H
#define WEFT_MESH_AUTH_LOGIN_SLOTS_H

#include "mesh/auth/auth.h"
#include "mesh/auth/auth_requests.h"
#include "proto/authentication.h"

/* Sends a login to a local handler, or holds it. Returns NULL if there is no space for it.
 *   origin, number  as in struct auth_request
 *   expire          is called with the request's deadline, at its timeout or when its hold ends */
struct auth_request *login_slots_submit(struct auth *auth, uint64_t origin, uint64_t number,
                                        const struct authenticate *login, struct span properties,
                                        deadline_fn *expire);

/* Ends a request that is HELD or SENT, and passes its slot on.
 *   outcome  OK: the handler has decided, either way. After TIMEOUT and CANCELLED, the request may
 *            remain in the table without a login, until the handler answers. */
void login_slots_end(struct auth *auth, struct auth_request *request, enum error outcome);

/* Frees the slot of a request that the handler has answered, even if its login has ended. */
void login_slots_answered(struct auth *auth, struct auth_request *request);

/* Frees the slots of requests without a login, whose answers are lost with the session's
 * connection. */
void login_slots_connection_lost(struct auth *auth, const struct session *session);

/* Returns the record of a local handler, or NULL if it has had no login. */
struct login_slots *login_slots_find(const struct auth *auth, struct session_id handler,
                                     struct span name);

/* Returns whether a login with that deadline would be held. */
bool login_slots_is_full(const struct auth *auth, const struct login_slots *slots,
                         uint64_t ends_ns);

/* Sets the fields that tell a login's node how to pace the handler. */
void login_slots_report(const struct auth *auth, const struct login_slots *slots,
                        struct decision *decision);

/* Frees all records and copies. Call it before auth_requests_destroy. */
void login_slots_clear(struct auth *auth);

#endif
