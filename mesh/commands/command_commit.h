/* command_commit.h - holds the result of a change until the session's replicas have the change, so
 * that the loss of this node cannot undo what was reported as done.
 *
 *     change -> the records are sent -> their ticket commits (mesh/durable) -> wills -> RESULT
 *
 * A result also waits briefly for the wills that its command has caused, because a retained will
 * would otherwise overwrite what the controller writes next. It never fails for them.
 * In the same stage, the subscription of an MQTT session waits for a barrier, as SUBACK does.
 *
 * The records of unnamed sessions are not acknowledged, so a fence follows them on each link.
 * Memory: MEMORY_QUEUES for each held result. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_COMMIT_H
#define WEFT_MESH_COMMANDS_COMMAND_COMMIT_H

#include "mesh/commands/command_apply.h"

/* What a command's result waits for. */
struct commit_needs {
    uint64_t since_ns, until_ns;
    uint64_t buckets;              /* of the changed unnamed sessions, a bit for each */
    uint32_t wills_from, wills_to; /* a range of slots that covers the sessions with wills */
    bool needs_ticket;             /* replicas or the disk must confirm */
    bool needs_barrier;            /* all members must confirm a subscription */
};

/* Returns the needs of a command that begins now, and has changed nothing yet. */
struct commit_needs command_commit_begin(const struct commands *commands, uint32_t timeout_ms);

/* Returns whether a change of the session may have to wait. */
bool command_commit_may_wait(const struct commands *commands, const struct session *session);

/* Adds a session that is about to be changed or closed. */
void command_commit_note(struct commands *commands, struct commit_needs *needs,
                         const struct command_effect *effect, const struct session *session);

/* Adds the sessions that a filter has not found because they have just ended. A failure could bring
 * them back without the change, until their end has committed. */
void command_commit_note_ended(const struct commands *commands, struct commit_needs *needs);

/* Copies the result, whose text must be static, and returns true if it has to wait. Otherwise the
 * caller sends it now; without memory, it has then been marked as unconfirmed. */
bool command_commit_hold(struct commands *commands, const struct commit_needs *needs,
                         const struct command_origin *origin, struct command_result *reply);

/* Pops a result that has committed, or that is overdue and marked so. Returns false if there is
 * none. Call it after the sessions' events have been dispatched. */
bool command_commit_next(struct commands *commands, struct command_origin *origin,
                         struct command_result *reply);

void command_commit_clear(struct commands *commands);

#endif
