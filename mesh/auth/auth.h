/* auth.h - authentication: decides whether a client may open a session, and as which principal. It
 * evaluates the rules of auth.chain (mesh/sessions/auth_chain.h) in order.
 *
 *     HELLO, REAUTHENTICATE -> [next rule] -+-> allowed -> WELCOME, DONE
 *                                ^          +-> denied  -> REFUSED, ERROR
 *                                |          +-> pending: the daemon, or auth_handlers.h
 *                                +-- abstains, or times out if auth.on_timeout is abstain --+
 *
 * It fails closed: without an explicit "allow" a client is denied. The daemon verifies a few
 * passwords and tokens at a time; other logins are queued, and cost nothing once their client is
 * gone.
 * Memory: see pending_logins.h. */
#ifndef WEFT_MESH_AUTH_AUTH_H
#define WEFT_MESH_AUTH_AUTH_H

#include "mesh/auth/handler_queue.h"
#include "mesh/auth/lost_handlers.h"
#include "mesh/auth/pending_logins.h"
#include "mesh/auth/returning_clients.h"
#include "mesh/service_base/service_env.h"
#include "mesh/sessions/login_result.h"
#include "mesh/sessions/session_open.h"
#include "proto/span.h"

/* The result of asking the handlers of a step. */
enum authenticator_outcome {
    AUTHENTICATOR_PENDING,     /* the login waits for a handler or its decision */
    AUTHENTICATOR_MISSING,     /* no handler has that name */
    AUTHENTICATOR_LOST,        /* all are disconnected, unreachable or in lost_handlers.h */
    AUTHENTICATOR_MOVING,      /* as LOST, but the login may wait (moving_handlers.h) */
    AUTHENTICATOR_UNAVAILABLE, /* a handler was chosen, but it has not decided */
    AUTHENTICATOR_OVERLOADED,  /* none was free in time */
};

struct auth {
    struct service_env env;
    struct requests *requests; /* selects handlers and keeps their statistics */
    struct pending_logins *logins;
    struct auth_requests *pending;
    struct list slots; /* see login_slots.h */
    struct handler_queue queues[AUTH_CHAIN_STEPS_MAX];
    struct handler_windows windows;
    struct deadline tick;     /* set while a login is in one of the queues */
    uint64_t refused_for_now; /* logins whose clients were asked to retry, for conditions.h */
    struct lost_handlers lost;
    struct returning_clients returning;
    struct hashmap known, denied; /* see known_logins.h */
    uint64_t password_logged_ns;  /* when PASSWORD_UNCHECKED was last logged; 0: never */
};

/* Handles the daemon's one reply to MESH_CHECK_PASSWORD. For a valid password:
 *   roles       in the format of roles_parse; if they are malformed, the client is denied
 *   credential  the fingerprint of the user's line: see mesh_config.revoked */
void auth_password_checked(struct auth *auth, uint64_t number, enum mesh_password password,
                           struct span roles, uint64_t credential);

/* Handles the reply to MESH_CHECK_TOKEN.
 *   bytes       groups of struct property for a valid token, with its claims under
 *               CLAIMS_KEY_PREFIX; else the reason
 *   left_ms     its remaining lifetime; below 0: it has expired, but within auth.grace
 *   credential  the fingerprint of its signing key */
void auth_token_checked(struct auth *auth, uint64_t number, enum mesh_password token,
                        struct span bytes, int64_t left_ms, uint64_t credential);

/* Timeout of all rules together: longer than any client waits for a session. */
#define AUTHENTICATION_NS (UINT64_C(30000) * 1000000)

/* Handles HELLO after OPENING_AUTHENTICATES. is_limited: the address has too many failed logins, so
 * neither the password file nor a handler is consulted, except for a known login. */
void auth_hello(struct auth *auth, const struct opening *opening, bool is_limited);

/* Handles REAUTHENTICATE from an open session. Returns an error if the message is malformed. */
enum error auth_from_session(struct auth *auth, struct session *session,
                             const struct message *message, bool is_limited);

/* Drops a session's pending login without a reply, when it ends or its connection is lost. */
void auth_abandon(struct auth *auth, struct session *session);

/* Refuses the pending login of a moved session, because its grant would not reach the new node. */
void auth_session_moved(struct auth *auth, struct session *session);

/* Restarts all logins, because the chain or its files have changed. */
void auth_reconfigured(struct auth *auth);

/* Follows the chain from the login's present rule. */
void auth_continue(struct auth *auth, struct login *login);

/* Refuses all logins, because the node stops. */
void auth_stop(struct auth *auth);

/* Handles the timeout of a login's current rule, or of the whole login. */
void auth_due(struct auth *auth, struct login *login);

/* Report a rule's outcome, which ends the login or continues the chain. not_checked: there was no
 * memory, and the client is refused for now. lost: the handler is gone, and another is tried. */
void auth_allowed(struct auth *auth, struct login *login, struct login_result *result);
void auth_denied(struct auth *auth, struct login *login, uint8_t retry); /* enum decision_retry */
void auth_abstained(struct auth *auth, struct login *login);
void auth_not_checked(struct auth *auth, struct login *login);
void auth_lost(struct auth *auth, struct login *login);

/* Applies auth.on_missing or auth.on_timeout to a rule without a decision. */
void auth_undecided(struct auth *auth, struct login *login, enum authenticator_outcome outcome);

/* Checks the counters: begun = allowed + denied + refused + abandoned + waiting. */
void auth_check(const struct auth *auth);

#endif
