/* will_state.h - the states of a named session's will. mesh/durable/host/will.h advances them.
 *
 *     a login or an              the connection has ended, and the
 *     adoption                   delay and grace period have passed
 *     ------------> REGISTERED ------------------------------------> EMITTING
 *                       |                                               |  it is answered, or a
 *                       |  it is discarded                              v  takeover stops waiting
 *                       +--------------------------------------------> NONE
 *
 * A will is discarded after a goodbye, without permission, if its client has continued in another
 * copy of the session, or if it comes from an outdated file.
 * A login or an adoption replaces the session's terms, and begins with REGISTERED or NONE.
 *
 * (W1) A will is emitted at most once from these terms, because no transition leads back.
 * (W2) The will of a connected session is never being emitted.
 * (W3) A will that is being emitted stays in the session's record, so that a replica emits it again
 *      if this node fails before it is answered. */
#ifndef WEFT_MESH_SESSIONS_WILL_STATE_H
#define WEFT_MESH_SESSIONS_WILL_STATE_H

#include "mesh/sessions/session_terms.h"

static inline enum will_state will_state_of(const struct session *session)
{
    return session->terms == NULL ? WILL_NONE : (enum will_state)session->terms->will_state;
}

/* The only setter. It stops the process on a transition that the diagram lacks. */
static inline void will_state_set(struct session *session, enum will_state state)
{
    require(state == WILL_NONE || /* (W1) */
            (state == WILL_EMITTING && will_state_of(session) == WILL_REGISTERED));
    session->terms->will_state = (uint8_t)state;
}

#endif
