/* command_trace.h - this node's part of TRACE, RECENT, TOP and SUBSCRIBERS.
 * Memory: rows are in scratch memory. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_TRACE_H
#define WEFT_MESH_COMMANDS_COMMAND_TRACE_H

#include "mesh/commands/commands.h"

/* Returns what is wrong with one of these commands apart from its filter; NULL: nothing. */
const char *command_trace_validate(const struct command *command);

void command_trace_run(struct commands *commands, const struct command *command,
                       struct command_result *reply);

/* Returns a node's rows of TRACE without the payloads that the requester may not read. Only its own
 * node knows its permissions. Returns no rows without memory. */
struct span command_trace_redact(struct commands *commands, const struct session *requester,
                                 struct span rows);

#endif
