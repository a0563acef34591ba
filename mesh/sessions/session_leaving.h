/* session_leaving.h - the only setter of enum session_leaving, whose diagram is in sessions.h.
 * Memory: a session that leaves takes its extras (session_extras.h) for the clock. */
#ifndef WEFT_MESH_SESSIONS_SESSION_LEAVING_H
#define WEFT_MESH_SESSIONS_SESSION_LEAVING_H

#include "mesh/sessions/session_extras.h"
#include "mesh/sessions/session_table.h"

/* Sets the state. Each one but SESSION_STAYS has a timeout, so this also starts its clock. */
static inline void session_leaving_set(struct sessions *sessions, struct session *session,
                                       enum session_leaving state)
{
    session->leaving.state = state;
    if (state != SESSION_STAYS)
        session_extras_edit(sessions, session)->leaving_since_ns = sessions->context->now_ns;
}

#endif
