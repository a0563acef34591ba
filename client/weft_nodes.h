/* weft_nodes.h - reads the settings and recent log lines of nodes. See weft.h for the rules on
 * threads, memory, callbacks and errors.
 *
 * All functions here take:
 *   node        the name of one node, or NULL for every node. An unknown name is
 *               WEFT_INVALID_ARGUMENT
 *   timeout_ms  how long to wait; 0: the client's request_timeout_ms
 *   callback    gets the one result: in `nodes`, an answer of each node
 * They return the same errors as weft_request. */
#ifndef WEFT_NODES_H
#define WEFT_NODES_H

#include "weft.h"

#ifdef __cplusplus
extern "C" {
#endif

/* ---- settings ---- */

struct weft_setting_row {
    struct weft_text name, value; /* as in the operator's file, such as memory.topics and 1GiB */
    struct weft_text from;        /* where it was set: default, file, shared, env or flag */
};

/* Queries the effective settings, without secrets: rows for weft_next_setting. The session needs
 * the permission view_mesh. */
WEFT_EXPORT enum weft_error weft_settings(struct weft_client *client, const char *node,
                                          uint32_t timeout_ms, weft_result_fn *callback,
                                          void *user);
WEFT_EXPORT const struct weft_result *weft_settings_wait(struct weft_client *client,
                                                         const char *node, uint32_t timeout_ms);
WEFT_EXPORT bool weft_next_setting(struct weft_rows *rows, struct weft_setting_row *row);

/* ---- rebalancing ---- */

enum weft_rebalance_action { WEFT_REBALANCE_QUERY, WEFT_REBALANCE_START, WEFT_REBALANCE_STOP };

/* Starts, stops or queries a rebalancing round, without waiting for its end. Each node returns rows
 * for weft_next_counter: `state` (0 idle, 1 running, 2 balanced, 3 stalled, 4 stopped), `serving`,
 * `clients`, `offline`, `evicted`, `migrated` and `zone` (equal among nodes that are balanced
 * together). The session needs the permission modify_session.
 *   rate  clients per second in the cluster; 0: the setting rebalance.rate */
WEFT_EXPORT enum weft_error weft_rebalance(struct weft_client *client,
                                           enum weft_rebalance_action action, uint32_t rate,
                                           uint32_t timeout_ms, weft_result_fn *callback,
                                           void *user);
WEFT_EXPORT const struct weft_result *weft_rebalance_wait(struct weft_client *client,
                                                          enum weft_rebalance_action action,
                                                          uint32_t rate, uint32_t timeout_ms);

/* ---- log lines ---- */

struct weft_log_line_row {
    uint64_t number; /* counts the node's lines from 1, to detect duplicates */
    uint64_t at_ms;  /* wall clock of that node */
    uint8_t level;   /* 0 error, 1 warn, 2 info */
    struct weft_text event;
    struct weft_text fields; /* a JSON object, such as {"by":"ana","sessions":12} */
};

/* Queries the last lines of the log, oldest first: rows for weft_next_log_line. A node keeps 256,
 * without those of level debug. If more than six nodes are queried, each returns fewer. The session
 * needs the permissions view_mesh and view_session.
 *   age_ms  maximum age of a line; 0: all */
WEFT_EXPORT enum weft_error weft_log_lines(struct weft_client *client, const char *node,
                                           uint64_t age_ms, uint32_t timeout_ms,
                                           weft_result_fn *callback, void *user);
WEFT_EXPORT const struct weft_result *weft_log_lines_wait(struct weft_client *client,
                                                          const char *node, uint64_t age_ms,
                                                          uint32_t timeout_ms);
WEFT_EXPORT bool weft_next_log_line(struct weft_rows *rows, struct weft_log_line_row *row);

#ifdef __cplusplus
}
#endif

#endif
