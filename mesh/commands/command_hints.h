/* command_hints.h - hinted handoff for changes and closes that a lost node has missed.
 *
 * A command succeeds without a node that refuses connections, or that has been silent for
 * sessions.reconnect. That node may still be running, and replicas do not cover its sessions: some
 * have none, some have opened since, and replicas expire. Every member therefore keeps the command
 * itself as a *hint*. If the same process returns, it receives the hints one at a time:
 *
 *     each member                                  returned node
 *     COMMAND with issued_ms and age_ms    ---->   runs it once for each id
 *                                          <----   RESULT
 *     runs it on the sessions that have come from other nodes since the return
 *
 * A hint must not act on a state that its controller never meant:
 *
 * (H1) It spares the sessions that have started since, and loses to a later change of the same key.
 * (H2) It spares a session if a later change concerns what its filter tests. Otherwise "close the
 *      expired sessions" would also close those that were marked as expired afterwards.
 * (H3) It waits until the copies of a session have merged, because an outdated copy may still match
 *      a filter that the session had stopped matching before the command.
 * (H4) A node takes new hints from one member at a time. Members date a command by their own
 *      clocks, so the dates of two members may contradict the order of two commands.
 *
 * A hint that closes sessions or removes roles is a *revocation*. Data that is newer than the
 * command must not overtake it, but the hint cannot simply go first, because of (H3):
 *
 * (H5) While a member has a revocation for a node, it sends a notice ahead of all else on each
 *      connection to it. That node then *pauses*: it holds the topic changes, emitted messages and
 *      requests of all peers in its backlog, until each such member has reported the end, or has
 *      sent no notice for COMMAND_HINTS_PAUSE_MS. The directory, barriers and copies of sessions
 *      go on, because (H3) waits for them.
 *
 * Memory: up to COMMAND_HINTS_BYTES_MAX of MEMORY_TABLES. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_HINTS_H
#define WEFT_MESH_COMMANDS_COMMAND_HINTS_H

#include "mesh/commands/commands.h"
#include "proto/kind.h"

enum { COMMAND_HINTS_BYTES_MAX = 32 * 1024 * 1024 }; /* about 150,000 ordinary commands */

/* Writes that the paused node sequences wait as long, and must begin within 5 s. */
enum { COMMAND_HINTS_PAUSE_MS = 5000 };

void command_hints_clear(struct commands *commands);

/* Keeps a change by filter, in the form that members receive, for the lost nodes that do not make
 * its result incomplete. Returns false if there is such a node, but no space. */
bool command_hints_keep(struct commands *commands, const struct command *command, struct span body);

/* Does the same for a change by id whose session no member has. */
bool command_hints_keep_by_id(struct commands *commands, const struct command *command,
                              struct span body);

/* Starts the handoff to nodes that have returned, and frees the hints of those that have ended. */
void command_hints_update(struct commands *commands);

/* (H5) Sends the notice if a revocation is kept for that node. Call it when the node becomes a
 * member, and when the link to it comes up. */
void command_hints_announce(struct commands *commands, uint64_t instance);

/* Handles such a notice, which is a RESULT without a correlation. Its sender need not be a member,
 * because topic logs are accepted from other nodes too. An error is a protocol violation. */
enum error command_hints_notice_from_node(struct commands *commands, uint64_t sender,
                                          const struct message *message);

static inline bool command_hints_is_paused(const struct commands *commands)
{
    return commands->hints.pauses.count > 0;
}

/* Returns whether a pause holds peers' messages of this kind, besides those of topics. The last
 * three must keep their order with the requests. */
static inline bool command_hints_pauses_kind(unsigned kind)
{
    return kind == KIND_EMIT_FORWARD || kind == KIND_REQUEST || kind == KIND_REQUESTS ||
           kind == KIND_MISSING_TOPIC || kind == KIND_AUTHENTICATE || kind == KIND_CANCEL ||
           kind == KIND_SPREAD || kind == KIND_PART;
}

/* Handles a result. Returns false if the correlation is not that of a hint. */
bool command_hints_reply(struct commands *commands, uint64_t correlation,
                         const struct result *result);

/* Returns whether this node can run a member's hint now. The member repeats it otherwise. */
bool command_hints_admit(struct commands *commands, const struct node *node,
                         const struct command *hint);

struct filter;
struct matching;

/* Removes the matches that a hint spares. */
void command_hints_spare(const struct commands *commands, const struct command *hint,
                         const struct filter *filter, struct matching *matching);

#endif
