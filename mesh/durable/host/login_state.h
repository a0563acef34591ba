/* login_state.h - what an authenticated HELLO with a session name is waiting for.
 *
 *     AWAITS_NODE --+-- this node has the name --> AWAITS_LOCAL ------------+
 *                   |                                  ^                    |
 *                   +-- a member has it -------> AWAITS_HANDOVER            v
 *                   +-- a lost node had it ----> AWAITS_ADOPTION      AWAITS_BALLOT --> ENDED
 *                   |                                  v                    ^
 *                   +-- nobody has it ---------> AWAITS_DIRECTORY ----------+
 *
 * These are the usual paths: after a handover or an adoption, the session is either here or has
 * ended. A name can move at any time, so each poll derives the state anew, and any waiting state
 * can follow any other, or end with a refusal. Only a majority has ballots.
 *
 * (L1) A login whose session has arrived, but does not fit, is OVER_LIMIT until it is refused. If
 *      it waited again, it would request the same handover over and over.
 * (L2) A login has a reservation only with a barrier that carries it, and not while it waits for
 *      the name's host. Two logins would otherwise wait for each other (name_reservation.h). */
#ifndef WEFT_MESH_DURABLE_HOST_LOGIN_STATE_H
#define WEFT_MESH_DURABLE_HOST_LOGIN_STATE_H

#include "mesh/durable/durable_state.h"

/* The only setter. */
static inline void login_state_set(struct named_login *login, enum login_wait state)
{
    require(state != LOGIN_ENDED);
    require(login->state != LOGIN_OVER_LIMIT || state == LOGIN_OVER_LIMIT); /* (L1) */
    login->state = state;
}

/* Asserts the combinations that can occur between two inputs. */
static inline void login_state_check(const struct named_login *login)
{
    bool awaits_host = login->state == LOGIN_AWAITS_LOCAL || login->state == LOGIN_AWAITS_HANDOVER;
    require(login->reserved_number == 0 || (login->barrier != 0 && !awaits_host)); /* (L2) */
    require(login->state != LOGIN_AWAITS_DIRECTORY || login->barrier != 0);
    require(login->state != LOGIN_AWAITS_LOCAL || login->has_slot);
}

#endif
