/* departure.h - decides when a draining node may stop without taking anything with it.
 *
 *     this node                                   staying members
 *     publishes `leaving`                    ->   move their replicas elsewhere
 *     pushes its sessions (migration.h)      ->   host them
 *     CONFIRM                                ->   sync their sessions files
 *     drops the sessions from its own file   <-   CONFIRMED
 *     stops sequencing; CONFIRM              ->   wait for its topic log
 *     leaves                                 <-   CONFIRMED
 *
 * A receiver that leaves later does the same, so simultaneous drains need no coordination. */
#ifndef WEFT_MESH_DURABLE_MOVES_DEPARTURE_H
#define WEFT_MESH_DURABLE_MOVES_DEPARTURE_H

#include "mesh/durable/durable.h"
#include "mesh/emit/api/core.h"
#include "mesh/queue/chain.h"

struct departure {
    bool is_draining;
    bool is_final;    /* the request was sent when nothing was left to hand over */
    bool is_saved;    /* .. and all staying members have answered that they have a file */
    bool is_retired;  /* the request was sent after the node had stopped sequencing */
    uint64_t request; /* the number of the last CONFIRM */
    uint64_t sent_ns;
    /* The handles of sessions that have left this node. They stay in its file until they are in
     * those of others, because a power cut would otherwise lose them, however old they are. */
    struct chain undropped;
    uint32_t undropped_count, covered_count; /* covered: by the request */
    uint32_t slot; /* of durable->table.named, for departure_audit and then departure_trim_file */
    uint32_t at_risk; /* counted by the audit */
};

/* The exchange of CONFIRM with one member. */
struct departure_peer {
    uint64_t confirmed; /* the last request of this node that it has answered */
    bool has_file;
    bool is_departing;             /* it has sent a request of its own */
    uint64_t request, head, batch; /* its own unanswered request; 0: none */
};

struct durable_op;
struct durable_peer;

/* Publishes that this node is leaving. */
void departure_announce(struct durable *durable);

/* Publishes that this node accepts no more clients, unless it is leaving. Its sessions, its
 * replicas and its file are not affected. */
void departure_announce_stop(struct durable *durable);

/* Starts pushing all offline sessions. */
void departure_begin(struct durable *durable);

/* Returns whether any other member is not leaving too. O(members). */
bool departure_has_staying_member(const struct durable *durable);

/* Returns whether sessions need a majority, and too few members are left for one. */
bool departure_cannot_commit(const struct durable *durable);

/* Returns whether too few nodes stay to commit sessions, or one of three or more. Those that leave
 * then keep their files, and stay expected as if they had crashed. O(members). */
bool departure_keeps_files(const struct durable *durable);

/* Advances a drain, and returns whether it may end. has_clients: some are still connected. */
bool departure_advance(struct durable *durable, bool has_clients);

/* Returns whether the staying members have this node's topic log, and requests that otherwise.
 * Without a drain, they must also have synced their sessions files.
 * Call it once the node has stopped sequencing. */
bool departure_confirm_log(struct durable *durable);

/* Returns whether, without a drain, a member whose replicas are here has yet to sync. With
 * `reports`, logs each of them. O(members). */
bool departure_awaits_hosts(const struct durable *durable, bool reports);

/* Visits the next slice of the sessions, and returns true when a pass is complete. With may_wait, a
 * session with work in flight makes the pass start over at the next call. */
bool departure_audit(struct durable *durable, bool may_wait);

/* Decides what stays in the sessions file, after an audit. Returns the number of sessions that no
 * staying member could continue, or whose large inbox no staying quorum has. Returns 0 if there was
 * no drain, or if the whole cluster stops. */
uint32_t departure_finish(struct durable *durable);

/* Drops the next slice of the other sessions from the file. Returns true when none is left. */
bool departure_trim_file(struct durable *durable);

/* Handles DURABLE_CONFIRM and DURABLE_CONFIRMED. */
void departure_receive(struct durable *durable, struct durable_peer *peer,
                       const struct durable_op *op);

/* Answers the requests of leaving members that are fulfilled. O(members). */
void departure_answer(struct durable *durable);

/* Keeps a session that has moved in the file, until departure_advance knows it to be in others. */
static inline void departure_defer_drop(struct departure *departure, struct emitter *emitter,
                                        uint64_t handle)
{
    uint64_t *stored = chain_push(&emitter->chains, &departure->undropped, sizeof *stored);
    require_memory(stored);
    *stored = handle;
    departure->undropped_count++;
}

/* Makes the next departure_audit begin with the first session. */
void departure_restart_audit(struct durable *durable);

void departure_clear(struct durable *durable);

#endif
