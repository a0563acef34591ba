/* client_moves.h - chooses and moves the clients that a rebalancing round evicts from this node.
 * Each goes through the same steps as in a drain (drain.h), but one that cannot move stays.
 * An invited client receives an optional MOVE, and nothing happens to it unless it follows. */
#ifndef WEFT_MESH_LOOP_CLIENT_MOVES_H
#define WEFT_MESH_LOOP_CLIENT_MOVES_H

#include "mesh/durable/moves/rebalance.h"
#include "mesh/filter/filter.h"

enum { CLIENT_MOVES_MAX = 1024 }; /* at once; 100 per second if clients need 10 s to reconnect */

struct client_moves {
    struct begun_move {
        struct session_id session;
        uint64_t began_ns;
        uint64_t receiver; /* of an invitation, until default_round.c has seen the client arrive */
    } all[CLIENT_MOVES_MAX];
    uint32_t count;
    uint32_t moving[LOAD_KINDS]; /* of those, the connected and the offline ones */
    uint32_t turn;               /* chooses among the receivers */
    uint32_t cursor;             /* the next session slot */
    bool has_skipped; /* this pass has left out a session that held a request, so another follows */
    uint64_t began_ns; /* of the round */
    uint64_t arrivals; /* from other nodes, before the round */
    struct deadline deadline;
};

/* rebalance.exclude, for one slice of sessions. */
struct exclusion {
    struct filter *filter; /* NULL: it is not set */
    struct filter_budget budget;
};

struct mesh;

void client_moves_init(struct mesh *mesh);

/* Returns whether the session has a handler that keeps it on this node. */
bool client_moves_has_fixed_handler(const struct mesh *mesh, const struct session *session,
                                    bool keeps_id);

/* Returns whether a move would cost the session more than level 0 messages. */
bool client_moves_would_lose(const struct mesh *mesh, const struct session *session);

/* Returns whether a request would hold up the session's move now. */
bool client_moves_holds_request(const struct mesh *mesh, const struct session *session);

/* Parses the filter. Returns false, with nothing to end, if memory is short. */
bool client_moves_exclusion_begin(struct mesh *mesh, struct exclusion *exclusion);
void client_moves_exclusion_end(struct exclusion *exclusion);

/* Also returns true if the budget runs out, which must end the slice. */
bool client_moves_is_excluded(struct exclusion *exclusion, const struct session *session);

/* Invites an unnamed client that takes any node. Fewer than CLIENT_MOVES_MAX must be moving. */
void client_moves_invite(struct mesh *mesh, struct session *session, uint64_t receiver);

/* Returns whether an invitation is so recent that its client is probably still on its way. */
bool client_moves_is_expected(const struct mesh *mesh, const struct begun_move *move);

#endif
