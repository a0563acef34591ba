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

#include "mesh/durable/named_state.h"

enum login_wait {
    LOGIN_AWAITS_NODE,      /* it is new, or this node may be cut off or was stalled */
    LOGIN_AWAITS_LOCAL,     /* the session on this node: its connection, its will or its end */
    LOGIN_AWAITS_HANDOVER,  /* or the end of the session, after a TAKE to its host */
    LOGIN_AWAITS_ADOPTION,  /* of a lost node's session */
    LOGIN_AWAITS_DIRECTORY, /* a barrier, which proves that no member has the name */
    LOGIN_AWAITS_BALLOT,    /* which proves that no majority has a later copy */
    LOGIN_OVER_LIMIT,       /* its session has come, but did not fit */
    LOGIN_ENDED,            /* it was welcomed or refused, and has been freed */
};

/* An authenticated HELLO that waits for its name. */
struct named_login {
    uint32_t slot;
    struct session *session; /* it has ended if the slot's id or phase has changed */
    struct session_id id;
    struct name_key key;
    enum login_wait state;
    uint64_t began_ns;
    uint64_t doubt_ns;                          /* of its first barrier */
    uint64_t taken_from, taken_number, take_ns; /* the last TAKE */
    uint64_t gone_number;                       /* names up to this number have ended */
    bool gone_is_fresh;                         /* .. even if they reappear */
    uint64_t barrier;         /* after which the directory has every earlier login; 0: none */
    uint64_t reserved_number; /* see name_reservation.h; 0: it has no reservation */
    bool has_slot; /* this node hosted the name, so a new session only replaces another */
    struct ballot ballot;
    struct deadline timer;
    struct list_node in_awake;
};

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
