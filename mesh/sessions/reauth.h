/* reauth.h - expiry and renewal of a session's login, such as a token refresh.
 *
 *     login ..... 70 to 75 % of its lifetime ..... expiry ..... auth.grace
 *                 RENEW, repeated after the same                the session closes as `expired`
 *                 share of the remaining time                   and is disconnected
 *
 * The client answers RENEW with REAUTHENTICATE. One that logged in with a cookie cannot, so the
 * node disconnects it instead, and it resumes the session with the new cookie.
 *
 * A renewal changes only what differs from the previous login, because an operator may have changed
 * the rest.
 * Memory: MEMORY_PROPERTIES, 80 bytes plus 8 per granted role and property; none if the login does
 * not expire. */
#ifndef WEFT_MESH_SESSIONS_REAUTH_H
#define WEFT_MESH_SESSIONS_REAUTH_H

#include "mesh/sessions/login_result.h"
#include "mesh/sessions/session_open.h"
#include "proto/session_record.h"

/* What a renewal changes. */
struct renewal_changes {
    struct property_set set;
    char roles_text[ROLES_TEXT_BYTES_MAX];
};

/* Computes what a grant changes relative to the previous login; all of it if that is unknown.
 * Returns ERROR_LIMIT_REACHED for too many roles. */
enum error reauth_compare(const struct session *session, const struct login_result *login,
                          struct renewal_changes *changes);

/* Creates the renewal state of a grant, or NULL if it does not expire. False without memory. */
bool reauth_new(struct sessions *sessions, const struct login_result *login,
                struct renewal **renewal);

/* Replaces the session's renewal state, which may be NULL, and schedules the next RENEW. */
void reauth_begin(struct sessions *sessions, struct session *session, struct renewal *renewal);

/* Consumes the client's permit to renew without counting toward login failures. There is one permit
 * per RENEW, valid only for the session's own principal or none. */
bool reauth_consume_permit(struct session *session, struct span principal);

/* Handles a resumption. Returns true if the credentials in HELLO are to be verified as a renewal;
 * otherwise sends any RENEW that became due in the meantime. */
bool reauth_resumed(struct sessions *sessions, const struct opening *opening);

/* Expires the login after delay_ms, without auth.grace, because its credential was revoked. As with
 * an expired token, the client is disconnected and logs in again with its current credentials. */
void reauth_revoke(struct sessions *sessions, struct session *session, uint32_t delay_ms);

/* Copy the expiry and the grant's hashes to and from a session record. `hashes` must outlive the
 * record. Without memory, reauth_read returns false and leaves the old expiry. */
void reauth_write(const struct sessions *sessions, const struct session *session,
                  struct session_record *record, uint8_t hashes[RECORD_GRANT_BYTES_MAX]);
bool reauth_read(struct sessions *sessions, struct session *session,
                 const struct session_record *record);

/* Subtracts the time that another node has held the record; see struct record_answer. */
void reauth_age(const struct context *context, struct session_record *record, uint64_t age_ms);

/* Returns whether the record's login has expired. */
static inline bool reauth_is_expired(const struct session_record *record)
{
    return record->lasts_ms == 1;
}

#endif
