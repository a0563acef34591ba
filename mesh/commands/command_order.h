/* command_order.h - keeps a command from overtaking the writes that its caller has completed.
 *
 * A write reaches a subscriber's node from its sequencer, and a command from its caller's node, so
 * a close that follows "your login has expired" could arrive first. A write is acknowledged only
 * when its caller's node has it. A command that can end a delivery therefore carries that node's
 * heads of the topic logs, and its receiver holds it until it has as much. Later commands of the
 * same caller wait behind it. A close must work even on a node that lags far behind, so the wait
 * ends after half of the command's timeout, or after COMMAND_ORDER_WAIT_MS. The command then runs,
 * and its result is OUTCOME_UNKNOWN, which is the error that does not deny the execution.
 * Memory: a copy of each held command, in MEMORY_QUEUES. Without it, the command is not held. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_ORDER_H
#define WEFT_MESH_COMMANDS_COMMAND_ORDER_H

#include "mesh/commands/commands.h"

enum { COMMAND_ORDER_WAIT_MS = 4000 }; /* the other members keep pinned sessions for 5 s */

/* Executes a member's command whose wait is over. */
typedef void command_order_fn(struct commands *commands, const struct node *node,
                              const struct message *message);

/* Returns the `heads` with which to forward a command, in scratch memory. O(members). */
struct span command_order_heads(struct commands *commands, const struct command *command);

/* Holds a member's change if it must wait, and returns whether it does. `run` gets it later, unless
 * that member is lost meanwhile. */
bool command_order_hold(struct commands *commands, const struct node *node,
                        const struct command *command, const struct message *message,
                        command_order_fn *run);

/* Returns whether a member's command would overtake writes if it ran now. */
bool command_order_is_early(const struct commands *commands, const struct command *command);

/* Turns the result of such a command into an error, if it has changed a session. */
void command_order_report(struct command_result *reply);

void command_order_clear(struct commands *commands);

#endif
