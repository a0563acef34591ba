/* query.h - control commands and cluster queries: sends COMMAND, receives RESULT. */
#ifndef WEFT_CLIENT_LIB_CORE_QUERY_H
#define WEFT_CLIENT_LIB_CORE_QUERY_H

#include "client/lib/core/calls.h"
#include "client/lib/core/result_coverage.h"
#include "client/weft.h"
#include "proto/command.h"
#include "proto/shared.h"

/* Ends the command that a RESULT answers. Drops the result if the command has ended. */
void query_on_result(struct weft_client *client, const struct message *message);

/* Sends a call that RESULT, DONE or ERROR answers, and fills in slot_kind and on_reply. Returns the
 * errors of calls_send. Stores the call's correlation number in *number unless that is NULL. */
enum weft_error query_send(struct weft_client *client, struct call *call, weft_result_fn *callback,
                           uint64_t *number);

/* Sends a COMMAND and fills in its timeout_ms. Returns the errors of calls_send, and
 * WEFT_INVALID_ARGUMENT if a field is too long or not UTF-8. */
enum weft_error query_send_command(struct weft_client *client, struct command *command,
                                   struct span body, uint32_t timeout_ms, weft_result_fn *callback,
                                   void *user);

/* Decodes the next row with that schema and advances `rows`. Returns false at the end. */
bool query_next_row(const struct schema *schema, struct weft_rows *rows, void *row);

/* The current versions of the shared configuration, as the last RESULT reported them. */

struct config_versions {
    uint64_t list[SHARED_CURRENT_MAX]; /* the highest first */
    size_t count;
};

#endif
