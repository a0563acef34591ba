/* migration.c - chooses offline sessions and their receivers, and paces the pushes.
 *
 * A cursor circles over the sessions, so one that is busy or was refused needs no state of its own:
 * the next pass finds it again. */
#include "mesh/durable/moves/migration.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/moves/handover.h"
#include "mesh/durable/named.h"
#include "mesh/durable/replicas/inbox_copy.h"
#include "mesh/durable/replicas/replicator.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_overrides.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"

enum {
    PUSHING_BYTES_MAX = 4 * 1024 * 1024,
    PUSHED_AT_ONCE = 64, /* about five milliseconds of work for the receiver */
    VISITED_AT_ONCE = 2048,
    STEP_MS = 2,
    PASS_PAUSE_MS = 50,
    PACE_MS = 2,                       /* 500 sessions per second, unless they are urgent */
    IDLE_PASS_PAUSE_MS = 1000,         /* between passes that are not urgent */
    PACE_PAUSE_MS = PASS_PAUSE_MS / 2, /* while the pushes are ahead of PACE_MS */
    /* Shedding, in capacity ratios. With node A at 0.85 and node B at 0.60, A sheds to B until they
     * are at about 0.78 and 0.68. B would have to pass A by 0.2 before a session moved back. */
    HIGH_PPM = 800000,      /* above this a node sheds, and is no longer a preferred receiver */
    GAP_START_PPM = 200000, /* it begins with a member that is so much emptier .. */
    GAP_STOP_PPM = 100000,  /* .. and stops at this difference */
    NEARLY_EMPTY_SHARE = 4, /* an inbox of at most the mean size divided by this frees no memory */
};

enum push_reason { PUSH_NONE, PUSH_REBALANCE, PUSH_SHED, PUSH_EXCESS, PUSH_DRAIN };

enum push_outcome {
    PUSH_SENT,
    PUSH_TOO_LARGE, /* the session stays, because it would make the receiver the fuller node */
    PUSH_COPYING,   /* its inbox is being copied ahead of it; try the same session again */
};

static bool is_urgent(enum push_reason reason)
{
    return reason >= PUSH_EXCESS;
}

/* ---- receivers ---- */

static uint64_t load_of(const struct durable *durable, const struct durable_peer *peer)
{
    uint64_t published = (uint64_t)peer->status.capacity_permille * 1000;
    bool is_recent = durable_now_ns(durable) < peer->push.expected_until_ns;
    return is_recent && peer->push.expected_ppm > published ? peer->push.expected_ppm : published;
}

/* Returns the capacity that so many sessions and bytes take, where the limit is sessions_max. */
static uint64_t cost_of(const struct durable *durable, uint64_t sessions, uint64_t bytes,
                        uint32_t sessions_max)
{
    const struct mesh_config *config = durable->env.context->config;
    uint64_t of_table = sessions * PPM / (sessions_max > 0 ? sessions_max : config->sessions_max);
    uint64_t of_memory = bytes * PPM / config->inbox_memory_max;
    return of_table > of_memory ? of_table : of_memory;
}

/* Returns this node's capacity ratio once the running pushes have completed. */
static uint64_t own_load(const struct durable *durable)
{
    uint64_t now = member_status_capacity_ppm(durable);
    uint64_t leaving = cost_of(durable, durable->migration.count, durable->migration.bytes, 0);
    return now > leaving ? now - leaving : 0;
}

static bool can_receive(const struct durable *durable, const struct durable_peer *peer,
                        enum push_reason reason)
{
    if (!member_status_is_staying(peer) || peer->status.is_full || peer->out.has_failed ||
        !durable_is_reachable(durable, peer) ||
        durable_now_ns(durable) < peer->push.refused_until_ns)
        return false;
    if (peer->status.state != STATUS_SERVING)
        return false;
    if (reason == PUSH_REBALANCE)
        return peer->push.quota > 0 && load_of(durable, peer) < HIGH_PPM;
    return reason != PUSH_SHED ||
           (peer->push.is_shed_to && load_of(durable, peer) + GAP_STOP_PPM < own_load(durable));
}

/* Returns the emptiest member that can receive, or NULL. */
static struct durable_peer *find_emptiest(const struct durable *durable, enum push_reason reason)
{
    struct durable_peer *peer, *best = NULL;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (can_receive(durable, peer, reason) &&
            (best == NULL || load_of(durable, peer) < load_of(durable, best)))
            best = peer;
    }
    return best;
}

/* Prefers a holder, which has the inbox already, and then a member that has a part of it. */
static struct durable_peer *choose_receiver(const struct durable *durable,
                                            const struct named *named, enum push_reason reason)
{
    for (uint32_t i = 0; i < named->host.holder_count; i++) {
        struct durable_peer *peer = named->host.holders[i].peer;
        if (can_receive(durable, peer, reason) && load_of(durable, peer) < HIGH_PPM)
            return peer;
    }
    struct durable_peer *peer;
    for (uint32_t slot = 0;
         named->walks != NULL && (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (inbox_copy_exists(named, peer) && can_receive(durable, peer, reason))
            return peer;
    }
    return find_emptiest(durable, reason);
}

/* Starts and stops shedding to each member. The two thresholds keep sessions from moving back. */
static void update_shedding(struct durable *durable)
{
    struct durable_peer *peer;
    uint64_t own = own_load(durable);
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        uint64_t load = load_of(durable, peer);
        peer->push.is_shed_to = peer->push.is_shed_to
                                    ? load + GAP_STOP_PPM < own
                                    : own > HIGH_PPM && load + GAP_START_PPM <= own;
    }
}

/* Returns the most pressing reason for which some member can receive a session. */
static enum push_reason find_reason(const struct durable *durable)
{
    enum push_reason reason = PUSH_REBALANCE;
    if (durable->node.stage == DURABLE_STARTING || durable->node.stage >= DURABLE_STOPPING ||
        durable->env.context->counters[COUNTER_sessions_offline] == 0 ||
        named_commit_is_blocked(durable))
        return PUSH_NONE;
    if (durable->departure.is_draining)
        reason = PUSH_DRAIN;
    else if (session_capacity_hosted(durable->env.sessions) >
             durable->env.context->config->sessions_max + durable->migration.count)
        reason = PUSH_EXCESS;
    else if (durable_now_ns(durable) < durable->migration.paused_ns)
        return PUSH_NONE;
    else if (find_emptiest(durable, PUSH_SHED) != NULL)
        return PUSH_SHED;
    return find_emptiest(durable, reason) != NULL ? reason : PUSH_NONE;
}

/* ---- sessions ---- */

/* Returns whether the session is offline and durable, and nothing else is about to happen to it. */
static bool is_idle(const struct durable *durable, const struct named *named)
{
    const struct session *session = named->session;
    const struct hosted_part *host = &named->host;
    if (session == NULL || !session->is_durable || session->is_retired)
        return false;
    bool is_claimed = host->taker.instance != 0 || host->contested_ns != 0;
    bool is_busy = host_state_awaits_answers(durable, named) ||
                   list_has(&durable->table.awake, &host->in_awake);
    return host_state_is_at_rest(durable, named) && !is_claimed && !is_busy;
}

/* Returns whether shedding the session is worthwhile. Where only memory is scarce, a nearly empty
 * inbox frees none, fits everywhere, and would be passed from one full node to the next. */
static bool relieves_node(const struct durable *durable, const struct named *named)
{
    const struct sessions *sessions = durable->env.sessions;
    uint64_t hosted = session_capacity_hosted(sessions), of_table = cost_of(durable, hosted, 0, 0);
    return of_table > HIGH_PPM || of_table >= member_status_capacity_ppm(durable) ||
           named->session->quota.used[QUOTA_INBOX_BYTES] * hosted >
               sessions->quotas.used[QUOTA_INBOX_BYTES] / NEARLY_EMPTY_SHARE;
}

static bool may_push(const struct durable *durable, const struct named *named,
                     enum push_reason reason)
{
    if (!is_idle(durable, named) || (reason == PUSH_SHED && !relieves_node(durable, named)))
        return false;
    const struct hosted_part *host = &named->host;
    const struct session_terms *terms = named->session->terms;
    uint64_t offline_ns =
        durable_now_ns(durable) + (uint64_t)terms->expiry_s * 1000 * MS_NS - host->expires_ns;
    if (host->name.is_served && offline_ns < PUSH_RETURN_MS * MS_NS)
        return false;
    if (window_has_group_messages(durable->emitter, named_recipient(durable, named)))
        return false; /* they would have no replica */
    /* While a will is withheld, its client is expected back. */
    return is_urgent(reason) || (named_recipient(durable, named)->emitting == 0 &&
                                 !(terms->will_state != WILL_NONE && host->grace_ns != 0));
}

/* Starts the handover of a session to the best receiver, which must exist for that reason. */
static enum push_outcome try_push(struct durable *durable, struct named *named,
                                  enum push_reason reason)
{
    struct migration *migration = &durable->migration;
    struct durable_peer *peer = choose_receiver(durable, named, reason);
    uint64_t bytes = named_inbox(durable, named)->bytes;
    require(peer != NULL);
    uint64_t load = load_of(durable, peer) + cost_of(durable, 1, bytes, peer->status.sessions_max);
    if (reason == PUSH_SHED && load + cost_of(durable, 1, bytes, 0) > own_load(durable))
        return PUSH_TOO_LARGE;
    if (!replicator_prepare_transfer(durable, named, peer->instance, DURABLE_HANDOVER))
        return PUSH_COPYING;
    peer->push.expected_ppm = load;
    peer->push.expected_until_ns = durable_now_ns(durable) + PUSH_STATUS_MS * MS_NS;
    if (reason == PUSH_REBALANCE) {
        peer->push.quota--;
        member_status_count_push(durable);
    }
    if (!is_urgent(reason))
        migration->paced_ns += PACE_MS * MS_NS;
    migration->pushes[migration->count].handle = named->handle;
    migration->pushes[migration->count++].bytes = bytes;
    migration->bytes += bytes;
    outbox_charge(durable->env.context->outbox, MOVE_WORK);
    handover_send(durable, named, peer->instance, DURABLE_HANDOVER);
    return PUSH_SENT;
}

static void complete_pushes(struct durable *durable)
{
    struct migration *migration = &durable->migration;
    for (uint32_t i = migration->count; i-- > 0;) {
        const struct named *named = named_find_handle(durable, migration->pushes[i].handle);
        if (named == NULL || host_state_is_released(durable, named))
            count(durable->env.context, COUNTER_sessions_migrated);
        else if (host_state_is_frozen(durable, named))
            continue;
        migration->bytes -= migration->pushes[i].bytes;
        migration->pushes[i] = migration->pushes[--migration->count];
    }
}

/* Continues the pass over the sessions. Returns the pause before the next step. */
static uint64_t push_some(struct durable *durable, enum push_reason reason)
{
    struct migration *migration = &durable->migration;
    uint64_t now_ns = durable_now_ns(durable);
    uint32_t limit = migration->count + PUSHED_AT_ONCE;
    if (!durable_admit_slice(durable, &migration->round))
        return 0;
    if (migration->paced_ns + PASS_PAUSE_MS * MS_NS < now_ns)
        migration->paced_ns = now_ns - PASS_PAUSE_MS * MS_NS;
    directory_push(durable->env.directory); /* receivers rank a session against its entry here */
    for (uint32_t left = VISITED_AT_ONCE; left > 0 && reason != PUSH_NONE; left--) {
        if (migration->count == limit || migration->count == MIGRATION_PUSHES_MAX ||
            migration->bytes >= PUSHING_BYTES_MAX)
            break;
        if (!is_urgent(reason) && migration->paced_ns > now_ns)
            return PACE_PAUSE_MS;
        struct named *named = slots_next(&durable->table.named, &migration->cursor);
        if (named == NULL) {
            migration->cursor = 0;
            return is_urgent(reason) ? PASS_PAUSE_MS : IDLE_PASS_PAUSE_MS;
        }
        if (may_push(durable, named, reason)) {
            if (try_push(durable, named, reason) == PUSH_COPYING) {
                migration->cursor = named->slot;
                break;
            }
            reason = find_reason(durable);
        }
    }
    return STEP_MS;
}

void migration_update(struct durable *durable)
{
    struct migration *migration = &durable->migration;
    complete_pushes(durable);
    update_shedding(durable);
    enum push_reason reason = find_reason(durable);
    if (reason != PUSH_NONE)
        member_status_review_in(durable, push_some(durable, reason));
    if (migration->count > 0 || durable->departure.is_draining)
        member_status_review_in(durable, PASS_PAUSE_MS);
}
