/* durable_state.h - the list of the parts of struct durable, and the helpers that all modules use.
 *
 *     HELLO -> named_login -> hosting <- adoption <- replica_store <- REPLICATE, or the file
 *                               |  \-> will
 *                               \-> replicator -> state_codec -> REPLICATE, or the file
 *
 * One mechanism moves a session: its state is written to a stream (op_stream.h), and a node that
 * has read it adopts it. That serves failover, handover, restarts and the healing of partitions. If
 * two nodes end up with one name, the directory ranks them (name_index.h), and the lower one sends
 * its inbox to the higher one in the same way.
 *
 * Lower files do not call higher ones. They wake a session, and durable_update advances it. */
#ifndef WEFT_MESH_DURABLE_DURABLE_STATE_H
#define WEFT_MESH_DURABLE_DURABLE_STATE_H

#include "mesh/durable/durable.h"
#include "mesh/durable/host/expiry.h"
#include "mesh/durable/host/login_state.h"
#include "mesh/durable/host/mark_expiry.h"
#include "mesh/durable/host/named_login.h"
#include "mesh/durable/majority/quorum.h"
#include "mesh/durable/majority/routing_lease.h"
#include "mesh/durable/moves/departure.h"
#include "mesh/durable/moves/member_status.h"
#include "mesh/durable/moves/migration.h"
#include "mesh/durable/moves/rebalance.h"
#include "mesh/durable/recovery/adoption.h"
#include "mesh/durable/recovery/census.h"
#include "mesh/durable/recovery/isolation.h"
#include "mesh/durable/recovery/name_tombstones.h"
#include "mesh/durable/recovery/peer_sync.h"
#include "mesh/durable/replicas/hint_queues.h"
#include "mesh/durable/replicas/inbox_copy.h"
#include "mesh/durable/replicas/inbox_stage.h"
#include "mesh/durable/replicas/peer_state.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/durable/replicas/replicator.h"
#include "mesh/durable/settlements.h"
#include "mesh/durable/storage/session_file.h"
#include "mesh/durable/storage/shard_file.h"
#include "mesh/durable/storage/survivors.h"
#include "mesh/durable/storage/tombstone_file.h"
#include "mesh/emit/api/core.h"

/* An offline member looks for a connected one to take its messages. */
enum { STRANDED_MS = 1000 };

/* For outbox_charge: looking at a session, and opening, sending or closing one. */
enum { VISIT_WORK = 8, MOVE_WORK = 500 };

#define PPM UINT64_C(1000000)

enum durable_stage {
    DURABLE_STARTING,
    DURABLE_SERVING,
    DURABLE_LEAVING,
    DURABLE_STOPPING,
    DURABLE_LEFT
};

/* What is due in the next iterations, and the budget of the present one. */
struct durable_work {
    bool has_work;   /* for durable_update */
    bool has_output; /* for durable_flush */
    bool must_push;  /* see durable_push_with_flush */
    bool is_tick_due;
    struct deadline tick;
    uint64_t round; /* of durable_admit_slice, from 1 */
    struct durable_iteration {
        bool has_slice, has_refused;
        uint32_t logins, settlements; /* advanced so far */
        uint32_t entries;             /* see durable_admit_entry */
    } iteration;
};

/* The counters from which all modules draw. */
struct durable_serials {
    uint64_t handles; /* the last one given; they begin at a random number */
    uint64_t ticket;  /* covers the changes since the last flush */
    uint64_t taken;   /* the last ticket that durable_take_ticket has returned */
    uint64_t stop_ticket;
};

/* The stage of this node, and when it has opened, stalled or met lost members again. */
struct durable_node {
    enum durable_stage stage;
    uint64_t restored_ns; /* since when those from the file may be adopted; 0: not yet */
    uint64_t seen_ns;     /* of the last input */
    uint64_t stale_ns;    /* logins that began earlier may have waited out a long stall */
    uint64_t refutations, refuted_ns; /* COUNTER_refutations, and when it last rose */
    uint64_t stalled_ns, resumed_ns;  /* the inputs around the last stall; see will.c */
    uint64_t reunion_ns;              /* when a member that was considered dead last returned */
    uint64_t reunion_census;          /* after it, logins know the copies on all such members */
};

/* Any file may read a part. Only the module whose header declares it writes it, unless its line
 * names the files that do. tests/lint/ownership.py checks that. */
struct durable {
    struct service_env env;  /* written by durable.c */
    struct emitter *emitter; /* written by durable.c */
    struct durable_hooks hooks;
    struct durable_node node;       /* written by durable.c */
    struct durable_work work;       /* written by durable.c */
    struct durable_serials serials; /* written by durable.c */
    struct named_table table;       /* written by named.c */
    struct settlements settlements;

    /* host/ */
    struct named_logins logins;
    struct overdue_sessions overdue;
    struct mark_expiry mark_expiry;

    /* replicas/ */
    struct peer_streams peers;
    struct replicator replicator;
    struct inbox_copies copies;
    struct inbox_stages staging;
    struct hint_queues hints;

    /* moves/ */
    struct own_status status; /* written by member_status.c, rebalance.c */
    struct migration migration;
    struct departure departure;
    struct rebalance rebalance;

    /* recovery/ */
    struct peer_sync sync;
    struct isolation isolation;
    struct adoption adoption;
    struct census census;
    struct name_tombstones tombstones;

    /* majority/ */
    struct quorum quorum;
    struct routing_lease lease;

    /* storage/ */
    struct session_file file; /* written by disk_commit.c */
    struct shard_file shard_file;
    struct tombstone_file tombstone_file;
    struct survivors survived;
    struct session_backup *backup; /* NULL: no cluster backup is running */
};

static inline uint64_t durable_now_ns(const struct durable *durable)
{
    return durable->env.context->now_ns;
}

/* Make the loop call durable_update, or durable_flush, before it waits again. */
static inline void durable_request_update(struct durable *durable)
{
    durable->work.has_work = true;
}

static inline void durable_request_flush(struct durable *durable)
{
    durable->work.has_output = true;
}

/* Returns a number that this process has not used for a session, a stream or a ballot. */
static inline uint64_t durable_new_handle(struct durable *durable)
{
    return ++durable->serials.handles;
}

/* Returns the ticket that covers all changes so far, and requests the flush that closes it. A
 * ticket that nobody has taken stays open, because closing it would cost a tick or an fsync. */
static inline uint64_t durable_take_ticket(struct durable *durable)
{
    durable->work.has_output = true;
    return durable->serials.taken = durable->serials.ticket;
}

/* Makes the next flush send the new directory entries, in one frame with the streams' chunks. */
static inline void durable_push_with_flush(struct durable *durable)
{
    durable->work.must_push = durable->work.has_output = true;
}

/* Returns a clock that continues across restarts with the file, and stands still in between. */
static inline uint64_t durable_run_ms(const struct durable *durable)
{
    return durable->file.run_base_ms +
           (durable_now_ns(durable) - durable->file.run_since_ns) / MS_NS;
}

/* Makes a timer expire at that time or earlier. */
static inline void durable_arm(struct durable *durable, struct deadline *timer, uint64_t at_ns)
{
    if (!timer_wheel_is_set(timer) || timer->at_ns > at_ns)
        timer_wheel_set(durable->env.context->deadlines, timer, at_ns);
}

static inline void durable_tick_at(struct durable *durable, uint64_t at_ns)
{
    durable_arm(durable, &durable->work.tick, at_ns);
}

static inline void durable_tick_in(struct durable *durable, uint64_t ms)
{
    durable_tick_at(durable, durable_now_ns(durable) + ms * MS_NS);
}

/* Returns whether this iteration has done enough work that background tasks should wait. */
static inline bool durable_is_busy(const struct durable *durable)
{
    const struct context *context = durable->env.context;
    return outbox_work(context->outbox) >= context->config->work_budget / 3;
}

/* Returns whether a background task may run a slice now. Each task gets one slice per round. After
 * a failure many tasks run at once, and their slices would add up, so a round extends over further
 * iterations if one is busy. A task that is refused asks again in the next iteration.
 *   last  the round of its last slice; 0: none */
static inline bool durable_admit_slice(struct durable *durable, uint64_t *last)
{
    if (*last == durable->work.round)
        return false;
    if (durable->work.iteration.has_slice && durable_is_busy(durable)) {
        durable->work.iteration.has_refused = true;
        return false;
    }
    *last = durable->work.round;
    durable->work.iteration.has_slice = true;
    return true;
}

static inline uint64_t durable_slice_bytes(const struct durable *durable)
{
    return durable->env.context->config->inbox_slice_bytes;
}

/* Returns whether the inbox from that position on is small enough to be written in one step. */
static inline bool durable_fits_step(const struct durable *durable, const struct inbox *inbox,
                                     uint64_t from)
{
    return inbox_rest_is_below(inbox, from, 2 * durable_slice_bytes(durable));
}

enum { ENTRIES_AT_ONCE = 16384 }; /* about a millisecond of work */

/* Returns whether this iteration may duplicate or free another entry, or else requests the next. */
static inline bool durable_admit_entry(struct durable *durable)
{
    if (durable->work.iteration.entries++ < ENTRIES_AT_ONCE)
        return true;
    durable_tick_in(durable, 0);
    return false;
}

/* Returns whether this node is about to adopt sessions. */
static inline bool durable_is_adopting(const struct durable *durable)
{
    return durable->table.unhosted > durable->table.overflow ||
           durable->adoption.replica_scan.is_running;
}

/* Returns whether the holders of some sessions may differ from their targets. */
static inline bool durable_is_placing(const struct durable *durable)
{
    return durable->replicator.placing.count > 0 || durable->replicator.hosted_scan.is_running;
}

static inline uint32_t durable_replicas_wanted(const struct durable *durable)
{
    return mesh_config_session_replicas(durable->env.context->config);
}

/* Returns whether too few members can take replicas. All buckets have equally many targets. */
static inline bool durable_lacks_replicas(const struct durable *durable)
{
    return durable->replicator.targets[0].count < durable->quorum.replicas;
}

/* Returns whether the routing lease must be requested. A node without messages lets it lapse. */
static inline bool durable_is_lease_due(const struct durable *durable)
{
    const struct emitter *emitter = durable->emitter;
    return durable->quorum.is_majority && durable_now_ns(durable) >= durable->lease.renew_ns &&
           (emitter->window.seq != durable->lease.seq || emitter->window.unrouted.first != NULL);
}

/* Returns whether other members of a quorum would replace this node because of its disk. */
static inline bool durable_is_disk_stalled(const struct durable *durable)
{
    return durable->quorum.replicas > 0 && durable->env.context->config->syncs_always &&
           disk_sync_delay_ns(durable->env.context, MESH_FILE_SESSIONS) >=
               REPLICA_TIMEOUT_MS * MS_NS;
}

/* Returns when to look again at something that has been awaited since then: soon at first. */
static inline uint64_t durable_poll_ns(const struct durable *durable, uint64_t since_ns)
{
    uint64_t now_ns = durable_now_ns(durable), wait_ns = (now_ns - since_ns) / 4 + MS_NS;
    return now_ns + (wait_ns < 100 * MS_NS ? wait_ns : 100 * MS_NS);
}

static inline struct durable_peer *durable_peer_of(const struct durable *durable, uint64_t instance)
{
    uint32_t slot = hashmap_get(&durable->peers.by_instance, (struct hashmap_key){.low = instance});
    return slot == HASHMAP_NONE ? NULL : slots_get(&durable->peers.all, slot);
}

static inline bool durable_is_reachable(const struct durable *durable,
                                        const struct durable_peer *peer)
{
    const struct link *link = links_of_instance(durable->env.context->links, peer->instance);
    return peer->is_member && link != NULL && link->forward_up;
}

#endif
