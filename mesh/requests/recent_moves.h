/* recent_moves.h - lists the sessions that a request to a filter could miss or count twice, because
 * they are changing nodes. Members count at different times, so each reports those that it is
 * handing over, and those that have arrived or left lately. For the latter it keeps the properties.
 * The caller's node addresses them by ID (scatter_follow.h).
 *
 * A member's list does not suffice if its count takes too long, if more sessions move than fit,
 * or during a failover or a partition and shortly after the latter. The request is then
 * incomplete if any session with handlers has left that member during the count, or if a match
 * moves before its turn.
 * Memory: a departure takes about 500 bytes of MEMORY_QUEUES, and all at most a sixteenth of it. */
#ifndef WEFT_MESH_REQUESTS_RECENT_MOVES_H
#define WEFT_MESH_REQUESTS_RECENT_MOVES_H

#include "mesh/requests/moving_handlers.h"
#include "mesh/requests/part_names.h"
#include "mesh/service_base/session_match.h"

enum {
    RECENT_MOVES_MS = 5000,   /* covers a count that takes half as long */
    RECENT_MOVES_MAX = 16384, /* departures, and entries of one report */
};

struct recent_moves {
    struct part_names names;
    const struct service_env *env;
    const struct moving_handlers *handlers;
    /* Returns whether a named session is being handed over, which a higher layer knows. */
    bool (*is_in_handover)(const void *owner, const struct session *session);
    const void *owner;
    struct list pending; /* departures that have not arrived anywhere yet */
    struct list settled; /* the others, oldest first */
    size_t bytes;
    uint64_t unlisted_ns; /* the end of the last move that is not in the lists; 0: none */
    uint64_t missed_ns;   /* likewise, of a session that may have handlers */
    struct deadline poll;
};

/* Also subscribes to the departures of env->sessions. */
void recent_moves_init(struct recent_moves *moves, const struct service_env *env,
                       const struct moving_handlers *handlers);
void recent_moves_clear(struct recent_moves *moves);

/* Remembers a named session without an expiry, if its client is expected to log in again. */
void recent_moves_session_ended(struct recent_moves *moves, const struct session *session);

/* Does what session_match_find does, and also reports the moves within the scope
 * (request_access.h): sets `listed_ms` and `movers`, updates `gaps` and `departed_ms`, and returns
 * the body of SPREAD in *report, in scratch memory. */
bool recent_moves_match(const struct recent_moves *moves, const struct filter *filter,
                        struct span scope, struct matching *matching, struct spread *spread,
                        struct span *report, struct command_result *reply);

/* Makes the result incomplete if the report lacks a move of any session, also one without handlers,
 * such as an MQTT device. */
void recent_moves_report_unlisted(const struct recent_moves *moves, struct spread *spread);

/* Adds the sessions that have left to `names`. */
void recent_moves_recall_names(struct recent_moves *moves);

#endif
