/* weft_auth.h - authentication handlers, reauthentication, token refresh, grants, explanations of
 * permissions, and handlers that create missing topics on demand. See weft.h for the rules on
 * threads, memory, callbacks and errors.
 *
 *     static void decide(struct weft_client *client, const struct weft_login *login, void *user)
 *     {
 *         struct weft_allowance allowance = {.roles = "desk,eu"};
 *         if (is_known(login->principal, login->credentials, login->credentials_bytes))
 *             weft_allow(client, login->responder, &allowance);
 *         else
 *             weft_deny(client, login->responder);
 *     }
 *
 *     weft_authenticate_handler(client, "corporate", decide, NULL, NULL);
 *
 * Credentials are secret. The library wipes those that a callback received after it has returned,
 * and those that you pass in once the node has them. If you copy them, wipe the copy. */
#ifndef WEFT_AUTH_H
#define WEFT_AUTH_H

#include "weft.h"
#include "weft_requests.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- authentication handlers ---- */

/* A client is opening a session on any node of the mesh, or is reauthenticating. Answer once, in
 * the callback or later. */
struct weft_login {
    uint64_t responder;         /* its number, for weft_allow, weft_deny and weft_abstain */
    struct weft_text name;      /* of the handler */
    struct weft_text principal; /* as the client claims; may be empty */
    const void *credentials;
    size_t credentials_bytes;
    struct weft_session_id session; /* the session to be opened */
    struct weft_rows properties;    /* for weft_next_property: those with $ are set by the node, the
                                       others are what the client offers */
    uint32_t timeout_ms;            /* time left to answer */
};

/* What the session gets. All zero: the principal as claimed, no roles and no properties. A property
 * that the client offered is dropped unless you name it here, or the node's auth.client_properties
 * does. */
struct weft_allowance {
    const char *principal;                  /* NULL: as claimed */
    const char *roles;                      /* names joined by ','; NULL: none */
    const struct weft_property *properties; /* also $Country, $Language, $Latitude, $Longitude */
    size_t properties_count;
};

typedef void weft_authenticate_fn(struct weft_client *client, const struct weft_login *login,
                                  void *user);

/* Registers the handler for the step handler:NAME in the nodes' setting auth.chain. The name must
 * be in the chain of this session's node. `registered` and the errors are those of weft_handle. */
WEFT_EXPORT enum weft_error weft_authenticate_handler(struct weft_client *client, const char *name,
                                                      weft_authenticate_fn *callback,
                                                      weft_registered_fn *registered, void *user);

/* Like weft_authenticate_handler, with options (NULL: none). Only `concurrency` applies to logins,
 * so any other option is WEFT_INVALID_ARGUMENT. */
WEFT_EXPORT enum weft_error weft_serve_logins(struct weft_client *client, const char *name,
                                              const struct weft_serve_options *options,
                                              weft_authenticate_fn *callback,
                                              weft_registered_fn *registered, void *user);

/* Blocking variants. They wait until the node replies, for up to the client's request_timeout_ms.
 * After an error there is no handler. */
WEFT_EXPORT enum weft_error weft_authenticate_handler_wait(struct weft_client *client,
                                                           const char *name,
                                                           weft_authenticate_fn *callback,
                                                           void *user);
WEFT_EXPORT enum weft_error weft_serve_logins_wait(struct weft_client *client, const char *name,
                                                   const struct weft_serve_options *options,
                                                   weft_authenticate_fn *callback, void *user);

/* Unregisters that handler. Returns the same as weft_unhandle. */
WEFT_EXPORT enum weft_error weft_authenticate_unhandle(struct weft_client *client,
                                                       const char *name);

/* Answer a login: allow it, deny it, or leave it to the next step of the chain. allowance NULL: all
 * zero. Return WEFT_OK, or WEFT_CANCELLED if the login was answered, has expired or its session is
 * gone. After any other error nothing was sent: WEFT_INVALID_ARGUMENT (a principal, role or
 * property is invalid) or WEFT_LIMIT_REACHED (too many). */
WEFT_EXPORT enum weft_error weft_allow(struct weft_client *client, uint64_t responder,
                                       const struct weft_allowance *allowance);
WEFT_EXPORT enum weft_error weft_deny(struct weft_client *client, uint64_t responder);
WEFT_EXPORT enum weft_error weft_abstain(struct weft_client *client, uint64_t responder);

/* Refuse a login temporarily, so that a reconnecting client keeps trying. No later step of the
 * chain is consulted. Use weft_retry_later if the handler cannot decide now, as when its database
 * is down, and weft_fail_login after an unexpected error, which also counts toward
 * auth.failures_per_address. Return the same as weft_deny. */
WEFT_EXPORT enum weft_error weft_retry_later(struct weft_client *client, uint64_t responder);
WEFT_EXPORT enum weft_error weft_fail_login(struct weft_client *client, uint64_t responder);

/* Allows a login that expires. Before it does, the node requests fresh credentials from the client,
 * which arrive here as another login. If no handler allows that, the session ends. Returns the same
 * as weft_allow. */
WEFT_EXPORT enum weft_error weft_allow_for(struct weft_client *client, uint64_t responder,
                                           const struct weft_allowance *allowance,
                                           uint64_t lasts_ms);

#define WEFT_NO_EXPIRY UINT64_MAX /* as lasts_ms */

/* Like weft_allow_for, and sets the session's claims: the values of *{claim.NAME} in permissions.
 * To give a claim several values, repeat its key. The node drops and logs values that are not one
 * path segment, and denies the login if the claims exceed 4 KiB. */
WEFT_EXPORT enum weft_error weft_allow_claims(struct weft_client *client, uint64_t responder,
                                              const struct weft_allowance *allowance,
                                              const struct weft_property *claims,
                                              size_t claims_count, uint64_t lasts_ms);

/* ---- reauthentication ---- */

/* Reauthenticates the open session, for example as another principal. The result's error is WEFT_OK
 * if the session now has that principal and its roles, or WEFT_ACCESS_DENIED if nothing has
 * changed. A durable client uses these credentials from then on; others open a later new session
 * with the options of weft_new. timeout_ms 0: the client's request_timeout_ms. Returns the same
 * errors as weft_request. */
WEFT_EXPORT enum weft_error weft_reauthenticate(struct weft_client *client, const char *principal,
                                                const void *credentials, size_t credentials_bytes,
                                                uint32_t timeout_ms, weft_result_fn *callback,
                                                void *user);

/* Blocking variant. Never returns NULL. If nothing could be sent, `error` is the error of
 * weft_reauthenticate. */
WEFT_EXPORT const struct weft_result *
weft_reauthenticate_wait(struct weft_client *client, const char *principal, const void *credentials,
                         size_t credentials_bytes, uint32_t timeout_ms);

/* ---- token refresh ----
 * Some credentials expire, such as JWTs. The session continues if the node receives new ones in
 * time. Without weft_watch_credentials the library resends those that it has. */

/* Requests credentials: call weft_give_credentials, now or later. If you have none, do nothing; the
 * callback is called again. */
typedef void weft_credentials_fn(struct weft_client *client, void *user);

/* Sets the callback that is called before each attempt to connect and before the login expires;
 * NULL: none. Call it right after weft_new. An attempt waits for the credentials for up to
 * connect_timeout_ms. If a node denies a reconnect, the callback is called again after 1, 3 and 9 s
 * before the client closes, because it may have supplied a token that had just expired. */
WEFT_EXPORT void weft_watch_credentials(struct weft_client *client, weft_credentials_fn *callback,
                                        void *user);

/* Sets the credentials of this login and all later ones, even if none were requested. Returns
 * WEFT_OK, or WEFT_INVALID_ARGUMENT (more than 16 KiB), WEFT_OVERLOADED (no memory) or
 * WEFT_SESSION_CLOSED. */
WEFT_EXPORT enum weft_error weft_give_credentials(struct weft_client *client,
                                                  const void *credentials,
                                                  size_t credentials_bytes);

/* ---- grants ----
 * A principal's grants are the values of *{grant.NAME} in permissions. Changes apply to its open
 * sessions. These calls take timeout_ms and callback, and return errors, like the commands in
 * weft.h. */

struct weft_grant {
    const char *name;          /* 1 to 64 letters, digits, '_' and '-' */
    const char *const *values; /* each one path segment, without wildcards */
    size_t values_count;
};

/* Everything that is granted to one principal: at most 10,000 values and 256 KiB. */
struct weft_grant_record {
    const char *principal;
    uint64_t revision; /* 1 to 2^52, or the stored one plus 1. The highest revision wins */
    const struct weft_grant *grants; /* none: revokes everything */
    size_t grants_count;
};

/* Replaces the records of 1 to 1000 principals. Needs the permission modify_grants. `applied`
 * counts the records that now hold. `rows` has the principal and stored revision of each one that a
 * higher revision supersedes, for weft_next_grant_record. It is always safe to repeat the call,
 * which weft_set_retry does not do. The result's error is:
 *   WEFT_OK                      every live node has applied the records
 *   WEFT_OUTCOME_UNKNOWN, WEFT_TIMEOUT, WEFT_SESSION_CLOSED  perhaps they were written; repeat it
 *   WEFT_UNSATISFIED_CONSTRAINT  a record has the stored revision, but other content
 *   WEFT_CLUSTER_REPARTITION     too few members are alive, and nothing was written */
WEFT_EXPORT enum weft_error weft_set_grants(struct weft_client *client,
                                            const struct weft_grant_record *records, size_t count,
                                            uint32_t timeout_ms, weft_result_fn *callback,
                                            void *user);

/* Lists records by principal, in `rows`, for weft_next_grant_record. Needs view_session.
 *   principal  only this one; NULL: all
 *   after      only those after this principal: the last of the page before; NULL: from the first
 *   limit      maximum rows, at most 1000; 0: 100. A result also ends after 900 KiB
 * `total` counts all records. is_complete is false if another page follows. */
WEFT_EXPORT enum weft_error weft_grants(struct weft_client *client, const char *principal,
                                        const char *after, uint32_t limit, uint32_t timeout_ms,
                                        weft_result_fn *callback, void *user);

struct weft_grant_record_row {
    struct weft_text principal;
    uint64_t revision;
    struct weft_rows grants; /* for weft_next_grant */
    uint64_t reserved[4];
};

struct weft_grant_row {
    struct weft_text name;
    struct weft_rows values; /* for weft_next_grant_value */
};

/* Read the next row, as the functions in weft_rows.h do. */
WEFT_EXPORT bool weft_next_grant_record(struct weft_rows *rows, struct weft_grant_record_row *row);
WEFT_EXPORT bool weft_next_grant(struct weft_rows *rows, struct weft_grant_row *row);
WEFT_EXPORT bool weft_next_grant_value(struct weft_rows *rows, struct weft_text *value);

/* Either a session, or a hypothetical login that has its principal's real grants. */
struct weft_subject {
    struct weft_session_id session;     /* all zero: the login that the other members describe */
    const char *principal;              /* NULL: anonymous */
    const char *roles;                  /* names joined by ','; NULL: the principal's stored ones */
    const struct weft_property *claims; /* as in weft_allow_claims */
    size_t claims_count;
};

/* Asks whether a subject has a permission, and why. The answer is one row in `rows`, for
 * weft_next_explanation; the result's error is WEFT_OK for both yes and no. Without view_session
 * and view_mesh, a session may only ask about itself, and gets only is_allowed.
 *   permission  its name, such as "read"
 *   path        NULL if the permission has none
 *   subject     NULL: this session */
WEFT_EXPORT enum weft_error weft_explain(struct weft_client *client, const char *permission,
                                         const char *path, const struct weft_subject *subject,
                                         uint32_t timeout_ms, weft_result_fn *callback, void *user);

struct weft_explanation_row {
    bool is_allowed;
    struct weft_text principal;
    struct weft_text roles;   /* joined by ',' */
    struct weft_text details; /* human-readable lines about the entries that were checked */
    uint64_t reserved[4];
};

WEFT_EXPORT bool weft_next_explanation(struct weft_rows *rows, struct weft_explanation_row *row);

/* Blocking variants. They never return NULL. If nothing could be sent, `error` is the asynchronous
 * call's error. */
WEFT_EXPORT const struct weft_result *weft_set_grants_wait(struct weft_client *client,
                                                           const struct weft_grant_record *records,
                                                           size_t count, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_grants_wait(struct weft_client *client,
                                                       const char *principal, const char *after,
                                                       uint32_t limit, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_explain_wait(struct weft_client *client,
                                                        const char *permission, const char *path,
                                                        const struct weft_subject *subject,
                                                        uint32_t timeout_ms);

/* ---- missing topics ---- */

/* A session has subscribed to a selector that matches no topic. The subscription stays active: if
 * you create a matching topic now, the subscriber gets it. */
struct weft_missing {
    struct weft_text selector;
    struct weft_session_id session; /* the subscriber */
    struct weft_rows properties;    /* of the subscriber, for weft_next_property */
    struct weft_text nodes;         /* names of the nodes that passed it on, joined by ',' */
    uint32_t coalesced;             /* notifications suppressed since the last one */
};

typedef void weft_missing_fn(struct weft_client *client, const struct weft_missing *missing,
                             void *user);

/* Registers a handler that is notified of each missing topic whose selector begins at the path or
 * below it. If several handlers in the mesh match, one gets it: a handler with the longest path.
 * `registered` and the errors are those of weft_handle. */
WEFT_EXPORT enum weft_error weft_missing_handler(struct weft_client *client, const char *path,
                                                 weft_missing_fn *callback,
                                                 weft_registered_fn *registered, void *user);

/* Blocking variant. It waits until the node replies, for up to the client's request_timeout_ms.
 * After an error there is no handler. */
WEFT_EXPORT enum weft_error weft_missing_handler_wait(struct weft_client *client, const char *path,
                                                      weft_missing_fn *callback, void *user);

/* Unregisters the handler for that path. Returns the same as weft_unhandle. */
WEFT_EXPORT enum weft_error weft_missing_unhandle(struct weft_client *client, const char *path);

#ifdef __cplusplus
}
#endif

#endif
