/* failover.h - session failover: resumes another node's session when its client connects here. It
 * finds the newest record, replies to HELLO, and claims the session after the client's next frame.
 * Without its client, a node takes only a session that a draining node offers (session_offers.h).
 *
 *     HELLO -> QUERYING the owner or the replica nodes -> WELCOMED -> frame -> OPEN
 *                  \-> REFUSED                                    \-> 5 s: disconnect
 *
 * Memory: a record per pending HELLO, touched as used; the session's record is in MEMORY_QUEUES. */
#ifndef WEFT_MESH_FAILOVER_FAILOVER_H
#define WEFT_MESH_FAILOVER_FAILOVER_H

#include "mesh/filter/filter.h"
#include "mesh/service_base/service_env.h"
#include "mesh/service_base/session_match.h"
#include "mesh/sessions/session_resume.h"

struct failover {
    struct service_env env;
    struct emitter *emitter;
    struct arrivals *arrivals;
    struct session_replicator *replicator;
    struct session_replicas *replicas;
    uint64_t handler_left_ns; /* when a session with handlers last moved away; 0: none has */
    bool has_given_offline;   /* a member has accepted an offer of this node */
};

struct arrivals *failover_new(struct context *context);
void failover_destroy(struct arrivals **arrivals);

/* Handles HELLO after OPENING_ARRIVES. */
void failover_hello(struct failover *failover, const struct opening *opening);

/* Handles TAKE, which requests a record or offers a session. */
enum error failover_take_from_node(struct failover *failover, const struct node *node,
                                   const struct message *message);

/* Handles the client's next frame. Returns false if it came before WELCOME. Otherwise the events
 * that follow open the session or close its connection. */
bool failover_frame(struct failover *failover, struct session *session);

/* Handles SESSION_EVENT_ARRIVED: claims and opens the session. Without memory, closes the
 * connection and returns false. */
bool failover_open(struct failover *failover, struct session *session);

/* Handle RECORD, and ERROR from a node that does not support TAKE. */
enum error failover_record_from_node(struct failover *failover, const struct node *node,
                                     const struct message *message);
void failover_error_from_node(struct failover *failover, uint64_t instance,
                              const struct message *message);

/* Follows a moved session that stays here for its old connection: it receives each change of roles
 * and properties, and ends if it is closed there. Idempotent; call it again, as the table may be
 * full. */
void failover_follow(struct failover *failover, struct session *session);

/* What a command by filter does with the sessions of lost nodes, which exist only as replicas. */
struct stranded_command {
    const struct filter *filter;
    struct span scope; /* of a request: only sessions within it match (request_access.h) */
    struct filter_budget budget;
    uint32_t replicas, replicas_max; /* tested so far; beyond a maximum above 0, all match */
    /* If not NULL, it receives the matches, for session_replicas_edit. */
    struct matching *to_edit;
    bool changes;   /* it is no listing, count or request */
    bool is_pinned; /* the command must spare the sessions that its first round has not counted */
    bool revokes;   /* a replica would undo the command, so it is dropped unless edited */
    struct span roles; /* groups of role; if not empty, only those that have one of them */
    bool closes;       /* they also get a tombstone .. */
    struct span text;  /* .. with this text */
    uint8_t gaps;      /* the result: bits of enum result_gap .. */
    bool has_reached;  /* .. and whether it has closed or listed one that awaits its client */
};

/* Ends or lists the matching sessions of lost nodes, or reports that the command misses them. Fills
 * in the budget. O(replicas) while there are such sessions, and once after each loss. */
void failover_match_stranded(struct failover *failover, struct stranded_command *command);

/* Records that this node stalled or was declared dead, so its replicas may be stale. */
void failover_held_dead(struct failover *failover);

/* Forgets the arrival of a session that ends, or of an ARRIVING one that loses its connection. */
void failover_abandon(struct failover *failover, struct session *session);

/* Refuses the pending HELLOs because the node leaves; with `all`, also those after WELCOME. */
void failover_stop(struct failover *failover, bool all);

void failover_check(const struct failover *failover);

#endif
