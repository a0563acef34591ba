/* weft_control.h - controls sessions anywhere in the mesh: one by its id, or all that match a
 * filter. An id and a filter are never the same argument, so that a mistyped id cannot act as a
 * filter. See weft.h for the rules on threads, memory, callbacks and errors.
 *
 *     struct weft_matching trial = {.filter = "tier is 'trial'"};
 *     weft_set_until_complete(client, true);
 *     const struct weft_result *result = weft_close_matching_wait(client, &trial, "bye", 0);
 *     if (result->error == WEFT_OK)
 *         printf("%u closed\n", result->applied);
 *
 * All functions here take:
 *   timeout_ms  how long to wait; 0: the client's request_timeout_ms
 *   callback    gets the one result; its error is WEFT_TIMEOUT or WEFT_SESSION_CLOSED if none came,
 *               and WEFT_OUTCOME_UNKNOWN if the session's node did not confirm a change by id
 * They return the same errors as weft_request. */
#ifndef WEFT_CONTROL_H
#define WEFT_CONTROL_H

#include "weft.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- one session ---- */

/* Lists one page of the sessions of the whole mesh: those with the lowest ids above `after`, which
 * is zero for the first page. The result's `session` is the next page's `after`, and zero after the
 * last page. `limit` is for all nodes together; the rest is as in weft_list_sessions. */
WEFT_EXPORT enum weft_error weft_list_sessions_after(struct weft_client *client, const char *filter,
                                                     const char *keys, struct weft_session_id after,
                                                     uint32_t limit, uint32_t timeout_ms,
                                                     weft_result_fn *callback, void *user);

/* Gets a session with its properties, what it subscribes to, and the rooms that it is in: one row
 * in `rows`, for weft_next_session, and the same row for weft_next_subscriptions.
 *   keys           as in weft_get_properties
 *   selectors_max  maximum selectors; 0: no selectors or rooms */
WEFT_EXPORT enum weft_error weft_get_session(struct weft_client *client,
                                             struct weft_session_id session, const char *keys,
                                             uint32_t selectors_max, uint32_t timeout_ms,
                                             weft_result_fn *callback, void *user);

struct weft_subscriptions_row {
    struct weft_rows selectors; /* for weft_next_selector */
    struct weft_rows rooms;     /* for weft_next_room of <weft_rooms.h>, without `users` */
    uint32_t selectors_total;   /* with those that are not in `selectors` */
    uint64_t reserved[4];
};

WEFT_EXPORT bool weft_next_subscriptions(struct weft_rows *rows,
                                         struct weft_subscriptions_row *row);
WEFT_EXPORT bool weft_next_selector(struct weft_rows *rows, struct weft_text *selector);

/* Sets properties of a session; value NULL removes one. Of keys with $, only $Country, $Language,
 * $Latitude and $Longitude can be set; others are ignored. `rows` has the previous value of each
 * property that changed, for weft_next_property. */
WEFT_EXPORT enum weft_error weft_set_properties(struct weft_client *client,
                                                struct weft_session_id session,
                                                const struct weft_property *properties,
                                                size_t count, uint32_t timeout_ms,
                                                weft_result_fn *callback, void *user);

/* Adds and removes roles: names joined by ',', or NULL for none. Adding a role that the session
 * has, or removing one that it lacks, is no error. Naming no role, or the same one twice, is
 * WEFT_INVALID_ARGUMENT. */
WEFT_EXPORT enum weft_error weft_change_roles(struct weft_client *client,
                                              struct weft_session_id session, const char *add,
                                              const char *remove, uint32_t timeout_ms,
                                              weft_result_fn *callback, void *user);

/* Enables or disables conflation of the topic updates queued for the session. The result's
 * `removed` is the number of queued updates that were conflated immediately. */
WEFT_EXPORT enum weft_error weft_set_conflated(struct weft_client *client,
                                               struct weft_session_id session, bool is_conflated,
                                               uint32_t timeout_ms, weft_result_fn *callback,
                                               void *user);

/* Subscribe the session to a selector (<weft_topics.h>), or unsubscribe it, on behalf of its
 * client. The session's own permissions decide what it may read. Its client receives the values,
 * and is notified if the subscription ends. */
WEFT_EXPORT enum weft_error weft_subscribe_session(struct weft_client *client,
                                                   struct weft_session_id session,
                                                   const char *selector, uint32_t timeout_ms,
                                                   weft_result_fn *callback, void *user);
WEFT_EXPORT enum weft_error weft_unsubscribe_session(struct weft_client *client,
                                                     struct weft_session_id session,
                                                     const char *selector, uint32_t timeout_ms,
                                                     weft_result_fn *callback, void *user);

/* ---- all sessions that match a filter ----
 * `nodes` in the result has what each node did, for weft_next_node. is_complete is true if every
 * live member answered. With WEFT_INVALID_FILTER, line and column locate the error. */

struct weft_matching {
    const char *filter;
    bool dry_run; /* count the sessions that match, change nothing */
    /* If more sessions match in the whole mesh, nothing is changed: WEFT_LIMIT_REACHED. Likewise if
     * a member does not report its count: WEFT_CLUSTER_ROUTING. 0 means no limit, so if a dry run
     * found none, keep dry_run instead of passing on its count. */
    uint32_t expect_max;
};

/* Turns on or off whether the changes by filter that are called from now on are repeated until they
 * are complete. Their timeout then covers all attempts, and `error` alone is the verdict:
 * - WEFT_OK: every matching session has the change, or has ended. `applied` is the sum of all
 *   attempts for a close, and otherwise the largest count of one. `nodes` is of the last attempt.
 *   A node that has been silent for longer than sessions.reconnect is no longer waited for, and
 *   weft_silent_nodes names it. Its sessions get the change if it returns.
 * - WEFT_TIMEOUT: sessions may have been missed, and `text` has the last reason.
 * - Another error cannot be resolved by repeating; weft_may_have_run applies to all attempts.
 * A repeated close spares the caller's own session.
 * While it is on, weft_disconnect_matching and expect_max return WEFT_INVALID_ARGUMENT. */
WEFT_EXPORT void weft_set_until_complete(struct weft_client *client, bool is_on);

/* Returns the recently lost nodes that a command or listing by filter took for crashed because they
 * refuse connections, joined by ',', or "". Behind a rejecting firewall, such a node may still have
 * sessions that the command has missed. The next result with `nodes` replaces the text, so call
 * this in the callback if several commands are pending. */
WEFT_EXPORT const char *weft_presumed_crashed(const struct weft_client *client);

/* Returns the lost nodes that may only be frozen or cut off, joined by ',', or "". The last
 * command, listing or request by filter has missed their sessions, even if it is complete. The next
 * result with `nodes`, or end of such a request, replaces the text. */
WEFT_EXPORT const char *weft_silent_nodes(const struct weft_client *client);

/* Return the absent nodes that have the only copies of durable sessions, joined by ',', or "", and
 * the number of those sessions, which is 0 without view_session. The last request to a filter has
 * no parts for them, even with WEFT_OK, and it is unknown which of them match. The end of the next
 * one replaces both, so call these in the callback `end`. */
WEFT_EXPORT const char *weft_stranded_nodes(const struct weft_client *client);
WEFT_EXPORT uint32_t weft_stranded_sessions(const struct weft_client *client);

/* End the connection of one session, or of all others that match, so that their clients reconnect.
 * A session continues if it would outlive a lost connection. Unless fires_will, its will is
 * withheld for at least two minutes, and discarded if the client returns. */
WEFT_EXPORT enum weft_error weft_disconnect_session(struct weft_client *client,
                                                    struct weft_session_id session,
                                                    const char *reason, bool fires_will,
                                                    uint32_t timeout_ms, weft_result_fn *callback,
                                                    void *user);
WEFT_EXPORT enum weft_error weft_disconnect_matching(struct weft_client *client,
                                                     const struct weft_matching *matching,
                                                     const char *reason, bool fires_will,
                                                     uint32_t timeout_ms, weft_result_fn *callback,
                                                     void *user);

/* Close, change or subscribe all sessions that match. The other arguments are those of the function
 * for one session. */
WEFT_EXPORT enum weft_error weft_close_matching(struct weft_client *client,
                                                const struct weft_matching *matching,
                                                const char *reason, uint32_t timeout_ms,
                                                weft_result_fn *callback, void *user);
WEFT_EXPORT enum weft_error weft_set_properties_matching(struct weft_client *client,
                                                         const struct weft_matching *matching,
                                                         const struct weft_property *properties,
                                                         size_t count, uint32_t timeout_ms,
                                                         weft_result_fn *callback, void *user);
WEFT_EXPORT enum weft_error weft_change_roles_matching(struct weft_client *client,
                                                       const struct weft_matching *matching,
                                                       const char *add, const char *remove,
                                                       uint32_t timeout_ms,
                                                       weft_result_fn *callback, void *user);
WEFT_EXPORT enum weft_error weft_set_conflated_matching(struct weft_client *client,
                                                        const struct weft_matching *matching,
                                                        bool is_conflated, uint32_t timeout_ms,
                                                        weft_result_fn *callback, void *user);

WEFT_EXPORT enum weft_error weft_subscribe_matching(struct weft_client *client,
                                                    const struct weft_matching *matching,
                                                    const char *selector, uint32_t timeout_ms,
                                                    weft_result_fn *callback, void *user);
WEFT_EXPORT enum weft_error weft_unsubscribe_matching(struct weft_client *client,
                                                      const struct weft_matching *matching,
                                                      const char *selector, uint32_t timeout_ms,
                                                      weft_result_fn *callback, void *user);

/* ---- blocking variants ----
 * They never return NULL. If the command could not be sent, `error` is the error of the
 * asynchronous call. */

WEFT_EXPORT const struct weft_result *
weft_list_sessions_after_wait(struct weft_client *client, const char *filter, const char *keys,
                              struct weft_session_id after, uint32_t limit, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_get_session_wait(struct weft_client *client, struct weft_session_id session, const char *keys,
                      uint32_t selectors_max, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_set_properties_wait(struct weft_client *client, struct weft_session_id session,
                         const struct weft_property *properties, size_t count, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_change_roles_wait(struct weft_client *client,
                                                             struct weft_session_id session,
                                                             const char *add, const char *remove,
                                                             uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_set_conflated_wait(struct weft_client *client,
                                                              struct weft_session_id session,
                                                              bool is_conflated,
                                                              uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_subscribe_session_wait(struct weft_client *client,
                                                                  struct weft_session_id session,
                                                                  const char *selector,
                                                                  uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_unsubscribe_session_wait(struct weft_client *client,
                                                                    struct weft_session_id session,
                                                                    const char *selector,
                                                                    uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_disconnect_session_wait(struct weft_client *client, struct weft_session_id session,
                             const char *reason, bool fires_will, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_disconnect_matching_wait(struct weft_client *client, const struct weft_matching *matching,
                              const char *reason, bool fires_will, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *weft_close_matching_wait(struct weft_client *client,
                                                               const struct weft_matching *matching,
                                                               const char *reason,
                                                               uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_set_properties_matching_wait(struct weft_client *client, const struct weft_matching *matching,
                                  const struct weft_property *properties, size_t count,
                                  uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_change_roles_matching_wait(struct weft_client *client, const struct weft_matching *matching,
                                const char *add, const char *remove, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_set_conflated_matching_wait(struct weft_client *client, const struct weft_matching *matching,
                                 bool is_conflated, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_subscribe_matching_wait(struct weft_client *client, const struct weft_matching *matching,
                             const char *selector, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_unsubscribe_matching_wait(struct weft_client *client, const struct weft_matching *matching,
                               const char *selector, uint32_t timeout_ms);

#ifdef __cplusplus
}
#endif

#endif
