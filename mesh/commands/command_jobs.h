/* command_jobs.h - this node's part of mutating commands by filter. The coordinator
 * (command_gather.h) may be on any node.
 *
 *     COMMAND apply          -> find the sessions that match -> change them in slices -> RESULT
 *     COMMAND pin            -> find and remember them       -> RESULT: how many match
 *     COMMAND apply pinned   -> change those that still match, in slices -> RESULT
 *
 * Memory: a fixed table; session ids and copies of commands are in MEMORY_QUEUES. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_JOBS_H
#define WEFT_MESH_COMMANDS_COMMAND_JOBS_H

#include "mesh/commands/command_gather.h"
#include "mesh/commands/commands.h"

/* Running or pinned jobs; operators issue far fewer in 5 s. More fail with LIMIT_REACHED. */
enum { COMMAND_JOBS_MAX = 256 };

bool command_jobs_init(struct commands *commands); /* false: no memory */
void command_jobs_clear(struct commands *commands);

/* Starts another node's command, once per command id. An error means a malformed message. */
enum error command_jobs_from_node(struct commands *commands, const struct node *node,
                                  const struct command *command, const struct message *message);

/* Starts a command that this node coordinates; `command` and `message` are as peers get them.
 * Returns true if *reply is the result, false if command_gather_local_reply gets it later. */
bool command_jobs_run_local(struct commands *commands, struct pending_command *pending,
                            const struct command *command, const struct message *message,
                            struct command_result *reply);

/* Runs a hint of this node on its own sessions. command_hints_reply gets the result, under the
 * message's correlation. */
void command_jobs_run_hint(struct commands *commands, const struct command *hint,
                           const struct message *message);

void command_jobs_check(const struct commands *commands);

#endif
