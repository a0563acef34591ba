/* restoration.h - lets a session restore what it held before a move, outside of its limits.
 *
 * A client sends REGISTER, LISTEN and SUBSCRIBE again at each node, and nothing marks these as
 * repetitions. The session's record therefore says how much it held, and the client cannot raise
 * that. For RESTORATION_MS after a move or the end of a named session's connection:
 *
 *     quotas         what the session lacks is reserved: it counts against the other sessions of
 *                    its tenant, and the session itself may take it even beyond the quota
 *     rate limits    as many of these messages as it held are not charged
 *
 * Permissions, and the limits of the node itself, apply as always. A session without any rate limit
 * or quota only has its registrations counted.
 * Memory: none of its own; see struct session_restoration. */
#ifndef WEFT_MESH_SESSIONS_RESTORATION_H
#define WEFT_MESH_SESSIONS_RESTORATION_H

#include "mesh/session_timeouts.h"
#include "mesh/sessions/quotas.h"

enum {
    /* A client can move at will, and each subscription costs a snapshot. Restorations are therefore
     * exempt from rate limits in a burst of this many, which outlasts overlapping drains, and then
     * once per RESTORATION_MS. */
    RESTORATIONS_BURST = 5,
};

/* Reads the holdings from a struct session_record or durable_record. */
#define RESTORATION_HOLDINGS_OF(record)                                                            \
    ((struct session_holdings){(record).held_subscriptions, (record).held_registrations,           \
                               (record).restored_ms})

/* Returns whether a rate limit or a quota applies to the session. */
static inline bool restoration_applies(const struct session *session)
{
    return session->admission_threshold == 0 || quotas_apply(session);
}

/* Returns what the session holds or has reserved, for its record. */
struct session_holdings restoration_holdings(const struct session *session);

/* Reserves what the session lacks of these holdings. Call it when it has come from another node,
 * and when it has lost its registrations and subscriptions with its connection. */
void restoration_reserve(struct sessions *sessions, struct session *session,
                         struct session_holdings holdings);

/* Exempts the messages with which a client that has just connected restores its holdings. */
void restoration_begin(struct sessions *sessions, struct session *session);

/* Records how many handlers, listeners, rooms and watched rooms the session has now. */
void restoration_set_registrations(struct sessions *sessions, struct session *session,
                                   uint32_t registrations);

#endif
