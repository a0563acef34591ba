/* known_sessions.h - the sessions that the session listener's callback knows of.
 *
 * A new node reports the sessions that exist, but not those that ended meanwhile. The library asks
 * for each session that the node has not named, until it is named or has ended.
 * Memory: an entry for each session. One for which there is no memory is not followed. */
#ifndef WEFT_CLIENT_LIB_API_KNOWN_SESSIONS_H
#define WEFT_CLIENT_LIB_API_KNOWN_SESSIONS_H

#include "client/lib/core/path_map.h"
#include "client/weft_events.h"

struct known_sessions {
    struct path_map rounds; /* by session id: the round in which it was last named */
    uint32_t round;         /* rises whenever the stream of events restarts or ends */
    struct weft_session_id
        *unnamed; /* those of the current pass; the last one is being asked for */
    size_t unnamed_count;
    uint32_t pause_ms; /* before the next pass */
};

/* Begins a round, and voids the questions in flight. Call it at each reply to LISTEN. */
void known_sessions_restart(struct known_sessions *known);

/* Call it when the node has accepted LISTEN. */
void known_sessions_reconcile(struct weft_client *client);

/* Records an event of the present node. */
void known_sessions_note(struct known_sessions *known, const struct weft_session_event *event);

void known_sessions_clear(struct known_sessions *known);

#endif
