/* command_apply.h - parses a mutating command, applies it to one local session, and writes the
 * audit log. commands.h and command_jobs.h select the sessions.
 * Memory: the caller owns struct command_effect, which must not move; its spans are the
 * message's. */
#ifndef WEFT_MESH_COMMANDS_COMMAND_APPLY_H
#define WEFT_MESH_COMMANDS_COMMAND_APPLY_H

#include "mesh/commands/command_gather.h"
#include "mesh/commands/commands.h"
#include "mesh/filter/roles.h"
#include "mesh/node/context.h"
#include "mesh/sessions/properties.h"
#include "proto/command.h"

struct command_effect {
    uint8_t verb;
    struct span text; /* CLOSE, DISCONNECT */
    bool fire_will;
    bool is_conflated;
    struct property_changes properties;
    struct roles add, remove;
    struct span selector; /* SUBSCRIBE, UNSUBSCRIBE */
    uint64_t issued_ms;   /* not 0: it is a hint's, and loses to changes since that time */
};

/* Returns whether commands with this verb change sessions. */
bool command_apply_is_change(uint8_t verb);

/* Reads such a command. Returns ERROR_OK; ERROR_INVALID_ARGUMENT with errmsg set; or
 * ERROR_INVALID_MESSAGE if the groups are malformed. */
enum error command_apply_read(struct command_effect *effect, const struct command *command,
                              struct span body, struct strbuf *errmsg);

/* Applies the effect to an open session. Returns ERROR_OK, or an error with nothing
 * changed. Adds conflated updates to *removed. A closed session keeps its slot until the pump
 * runs. */
enum error command_apply(struct commands *commands, const struct command_effect *effect,
                         struct session *session, uint32_t *removed);

/* Applies a struct command_effect other than a close to the draft of a replica. Returns false if
 * the session cannot take it. */
struct session_draft;
bool command_apply_to_draft(struct session_draft *draft, const void *change);

/* Returns the explanation for an error of command_apply. */
const char *command_apply_errmsg(uint8_t verb, enum error error);

/* Closes a session for a controller, and leaves a tombstone if it could be resumed. */
void command_apply_close(struct commands *commands, struct session *session, struct span text);

/* Returns about how many bytes applying it copies, so that a slice of many sessions can end. */
size_t command_apply_weight(const struct command_effect *effect, const struct session *session);

/* Encodes the present values of the properties that would change, as groups in scratch memory;
 * empty for other verbs. Returns false if memory is used up. */
bool command_apply_previous(struct commands *commands, const struct command_effect *effect,
                            const struct session *session, struct span *previous);

/* The issuer of a command. Its principal is empty if it is anonymous or has ended. */
struct command_author {
    struct session_id session;
    struct span principal;
};

/* Return the author: a session here, or the one that another node names. */
struct command_author command_apply_author(const struct session *session);
struct command_author command_apply_remote_author(const struct command *command);

/* Log a close, a disconnect or a role change of one local session, or of all that matched. Ignore
 * other verbs. */
void command_apply_audit_one(struct commands *commands, const struct command_author *author,
                             const struct command_effect *effect, const struct session *session);
void command_apply_audit_matching(struct commands *commands, const struct command_author *author,
                                  const struct command_effect *effect, struct span filter,
                                  uint32_t applied);

/* Returns whether the change has its effect only once all members have learned of it, because it
 * subscribes an MQTT session to emitted messages. */
bool command_apply_needs_barrier(const struct command_effect *effect,
                                 const struct session *session);

#endif
