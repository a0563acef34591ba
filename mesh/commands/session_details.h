/* session_details.h - a session's statistics, will and grants, as listings show and sort them.
 * Memory: spans point into the session or into scratch memory. */
#ifndef WEFT_MESH_COMMANDS_SESSION_DETAILS_H
#define WEFT_MESH_COMMANDS_SESSION_DETAILS_H

#include "mesh/commands/commands.h"

/* Sets the statistics in a row. O(1). */
void session_details_add_stats(const struct commands *commands, const struct session *session,
                               struct session_row *row);

/* Sets the keepalive, the will and the grants. The row must then pass session_details_redact. */
void session_details_add_terms(struct commands *commands, const struct session *session,
                               struct session_row *row);

/* Removes the will's payload from a result of GET_PROPERTIES unless the requester may read it. */
void session_details_redact(struct commands *commands, const struct session *requester,
                            struct command_result *reply);

/* Returns whether a text from a client is a path that the requester may read. */
bool session_details_may_read(const struct commands *commands, const struct session *requester,
                              struct span path);

/* Returns for how long the oldest message of the inbox or the queue has waited on this node. */
uint64_t session_details_oldest_ms(const struct commands *commands, const struct session *session);

/* Returns the number of a sort key that is not a property, such as $Inbox; -1 for any other. */
int session_details_sort_key(struct span key);

/* Returns the session's value for that key. Higher ones come first. */
uint64_t session_details_metric(const struct commands *commands, const struct session *session,
                                int key);

#endif
