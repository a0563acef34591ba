/* large_messages.h - messages above 1 MiB: which ones a node accepts, and what a client receives in
 * place of one that it cannot take.
 *
 * A node announces its own messages.max_bytes, and checks each large message against the lowest one
 * among the members. Clients therefore need not reconnect when that changes. Stored messages can
 * exceed both limits, so the check for the receiver is separate. */
#ifndef WEFT_MESH_SESSIONS_LARGE_MESSAGES_H
#define WEFT_MESH_SESSIONS_LARGE_MESSAGES_H

#include "mesh/sessions/sessions.h"

/* Returns whether the session can receive a value or emitted message of that size. */
static inline bool large_messages_fits(const struct session *session, size_t value_bytes)
{
    return value_bytes <= TOPIC_VALUE_BYTES_MAX || value_bytes <= session->large_bytes_max;
}

/* Returns the largest value for a client with `takes_large`. Replays fill three quarters of a
 * queue, so it must fit into the last one. */
uint32_t large_messages_capacity(const struct mesh_config *config);

/* Returns why a message above 1 MiB is refused, and counts and logs it; NULL: it is not. */
const char *large_messages_check(struct sessions *sessions, const struct session *session,
                                 const struct message *message, uint32_t cluster_bytes_max);

/* Counts and logs a message that the session cannot receive. */
void large_messages_report(struct sessions *sessions, const struct session *session);

struct large_substitute {
    struct outgoing message;
    struct topic_missed missed;
    struct topic_rows rows;
};

/* Returns what to send for a message whose body fails large_messages_fits: MISSED for an UPDATE or
 * DELIVER, and an error for a page with such a value. Any other message is returned as it is. */
const struct outgoing *large_messages_replace(struct sessions *sessions,
                                              const struct session *session,
                                              const struct outgoing *message,
                                              struct large_substitute *substitute);

#endif
