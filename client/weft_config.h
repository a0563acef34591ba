/* weft_config.h - reads and changes the shared configuration, a text with users and roles that is
 * replicated to every node (docs/operations/shared-configuration.md). See weft.h for the rules on
 * threads, memory, callbacks and errors.
 *
 *     const struct weft_result *result = weft_pull_config_wait(client, 0, 0);
 *     struct weft_rows rows = result->rows;
 *     struct weft_config_row config;
 *     if (result->error == WEFT_OK && weft_next_config(&rows, &config))
 *         printf("%.*s", (int)config.text.bytes, config.text.data);
 *
 * Each push makes a new version, a number that also depends on the text. Usually one version is
 * current. After concurrent pushes there are several, and only the permissions that all of them
 * grant apply, until a push replaces them.
 *
 * All functions need a session with the permission configure. They take:
 *   timeout_ms  how long to wait; 0: the client's request_timeout_ms
 *   callback    gets the one result. A node without shared.file answers WEFT_VERSION_MISMATCH
 * They return the same errors as weft_request. */
#ifndef WEFT_CONFIG_H
#define WEFT_CONFIG_H

#include "weft.h"

#ifdef __cplusplus
extern "C" {
#endif

enum { WEFT_CONFIG_VERSIONS_MAX = 8 }; /* that are current at a time */

struct weft_config_row {
    uint64_t version;
    struct weft_text text;    /* passwords appear as `=` */
    struct weft_rows changes; /* for weft_next_config_change: the newest first */
};

/* What a push changed. */
struct weft_config_change_row {
    uint64_t version;
    uint64_t at_ms;                   /* wall clock of the node that accepted it */
    struct weft_text principal, node; /* the pusher, and the node */
    struct weft_text comment;
    struct weft_text lines; /* removed ones after `-`, added ones after `+`; without passwords */
};

/* Gets a current version: in `rows`, one row for weft_next_config; none if there is no shared
 * configuration yet.
 *   version  which one; 0: the highest */
WEFT_EXPORT enum weft_error weft_pull_config(struct weft_client *client, uint64_t version,
                                             uint32_t timeout_ms, weft_result_fn *callback,
                                             void *user);

/* Replaces versions by a text, which takes effect at once: in `nodes`, an answer of each node. The
 * result's error is WEFT_UNSATISFIED_CONSTRAINT if a version in `replaced` is no longer current,
 * and WEFT_INVALID_ARGUMENT if the text is invalid, with its `line`. Then nothing has changed.
 * After WEFT_TIMEOUT and WEFT_SESSION_CLOSED it may have taken effect.
 *   text      a password that stays as it is can be given as `=`
 *   comment   for the list of changes; NULL: none
 *   replaced  those that you know, count of them; 0: there is none yet */
WEFT_EXPORT enum weft_error weft_push_config(struct weft_client *client, struct weft_text text,
                                             const char *comment, const uint64_t *replaced,
                                             size_t count, uint32_t timeout_ms,
                                             weft_result_fn *callback, void *user);

/* Blocking variants. They never return NULL. */
WEFT_EXPORT const struct weft_result *weft_pull_config_wait(struct weft_client *client,
                                                            uint64_t version, uint32_t timeout_ms);
WEFT_EXPORT const struct weft_result *
weft_push_config_wait(struct weft_client *client, struct weft_text text, const char *comment,
                      const uint64_t *replaced, size_t count, uint32_t timeout_ms);

/* Copies the versions that are current, according to the last result of the calls above: after a
 * push the new one, then the highest first. Returns their number. Call it before any other
 * command. */
WEFT_EXPORT size_t weft_config_versions(const struct weft_client *client,
                                        uint64_t versions[WEFT_CONFIG_VERSIONS_MAX]);

WEFT_EXPORT bool weft_next_config(struct weft_rows *rows, struct weft_config_row *row);
WEFT_EXPORT bool weft_next_config_change(struct weft_rows *rows,
                                         struct weft_config_change_row *row);

#ifdef __cplusplus
}
#endif

#endif
