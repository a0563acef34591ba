/* command_query.h - read-only commands on this node's view: sessions, status, counters, handlers.
 * Memory: rows are in scratch memory, or in the session's own. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_QUERY_H
#define WEFT_MESH_COMMANDS_COMMAND_QUERY_H

#include "mesh/commands/command_page.h"
#include "mesh/commands/commands.h"
#include "mesh/log_lines.h"

enum {
    QUERY_LOG_LINE_BYTES = LOG_LINE_FIELDS_BYTES + LOG_LINE_EVENT_BYTES_MAX + 64, /* a row */
};

/* Executes a read-only command other than GET_PROPERTIES. Rows beyond RESULT_ROWS_BYTES_MAX are
 * omitted, but counted in `total`. */
void command_query(struct commands *commands, const struct command *command,
                   struct command_result *reply);

/* Executes GET_PROPERTIES for a local session. */
void command_query_session(struct commands *commands, const struct session *session,
                           const struct command *command, struct command_result *reply);

#endif
