/* login_result.h - the principal, roles and properties that a successful authentication grants.
 * Memory: the struct is the caller's and must not move; spans point into its inputs. */
#ifndef WEFT_MESH_SESSIONS_LOGIN_RESULT_H
#define WEFT_MESH_SESSIONS_LOGIN_RESULT_H

#include "mesh/sessions/claims.h"
#include "mesh/sessions/sessions.h"

struct login_result {
    struct property_changes changes; /* always with $Principal and $Roles */
    char roles_text[ROLES_TEXT_BYTES_MAX];
    struct claims claims;
    bool has_too_many_claims; /* the login must be denied */
    /* The login expires in left_ms; negative if it already has. */
    bool has_end;
    int64_t left_ms;
    /* The principal is unchanged: apply only what differs from the previous login. */
    bool is_renewal;
    bool has_password;   /* as in struct session_terms */
    uint64_t credential; /* as in struct session */
};

/* Builds a result from a local decision: the principal, the roles (as for roles_parse) and the
 * offered user properties (groups, may be empty). Returns an error of properties_set_offer with
 * *culprit, or ERROR_INVALID_ARGUMENT for invalid roles. */
enum error login_result_make(struct login_result *login, struct span principal, struct span roles,
                             struct span offered, struct span *culprit);

/* Builds a result from an authentication handler's reply (groups of struct property). The principal
 * defaults to the claimed one and the roles to none. Returns ERROR_INVALID_MESSAGE for invalid
 * groups, keys, values, roles or principal; *login is then unspecified. */
enum error login_result_read(struct login_result *login, struct span groups, struct span claimed);

/* Sets the claims of a result that has none, as claims_from_groups does. Returns
 * ERROR_INVALID_MESSAGE for malformed groups. */
enum error login_result_set_claims(struct login_result *login, struct span groups,
                                   const char *prefix);

struct span login_result_principal(const struct login_result *login);
struct span login_result_roles(const struct login_result *login); /* as from roles_print */

/* Adds the offered properties (groups) whose keys are listed, as in "a,b". Existing entries win;
 * invalid and surplus properties are skipped. */
void login_result_add_offered(struct login_result *login, struct span offered, struct span keys);

/* Applies the result to an OPENING or OPEN session. A new principal loses the properties that a
 * handler granted to the old one, and those that a controller has changed stay as they are. An open
 * session's permissions change at once (sessions_changed). ERROR_LIMIT_REACHED changes nothing. */
enum error login_result_apply(struct sessions *sessions, struct session *session,
                              const struct login_result *login);

#endif
