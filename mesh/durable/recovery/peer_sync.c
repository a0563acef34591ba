/* peer_sync.c - probes and their answers travel in REPLICATE and REPLICATED. */
#include "mesh/durable/recovery/peer_sync.h"

#include "mesh/durable/named.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/service_base/lost_nodes.h"

enum { POLL_MS = 20 };

void peer_sync_probe(struct durable *durable, struct durable_peer *peer)
{
    peer->sync.probe = ++durable->sync.probe;
    retry_reset(&peer->out.ping);
    peer_stream_activate(durable, peer);
}

void peer_sync_begin(struct durable *durable, bool may_be_dead)
{
    struct durable_peer *peer;
    durable->sync.may_be_dead =
        may_be_dead || (durable->sync.phase == SYNC_PROBING && durable->sync.may_be_dead);
    durable->sync.phase = SYNC_PROBING;
    durable->sync.began_ns = durable_now_ns(durable);
    durable_request_update(durable);
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (!peer->is_member)
            continue;
        peer->sync.is_awaited = true;
        peer->out.progress_ns = durable->sync.began_ns; /* it is not to blame for a stall here */
        peer_sync_probe(durable, peer);
    }
}

static void rejoin(struct durable *durable)
{
    struct durable_peer *peer;
    peer_sync_begin(durable, true);
    durable->sync.rejoined_ns = durable_now_ns(durable);
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (!peer->is_member && durable->table.by_key.count > 0)
            peer->sync.is_awaited = true; /* it is probed when it joins */
    }
}

void peer_sync_min_members_changed(struct durable *durable, bool lacks_members)
{
    durable->sync.lacks_members = lacks_members;
    if (!lacks_members && durable->node.stage != DURABLE_STARTING)
        rejoin(durable);
}

void peer_sync_note_disk_stall(struct durable *durable)
{
    durable->sync.rejoined_ns = durable_now_ns(durable);
}

void peer_sync_note_held_login(struct durable *durable)
{
    durable->sync.login_held_ns = durable_now_ns(durable);
}

/* A running cluster keeps its shared clock if a node joins with a wrong wall clock. Nodes that
 * start together cannot tell which of theirs is right, and agree on the latest. */
static void merge_clock(struct durable *durable, const struct durable_peer *peer,
                        const struct durable_ack *ack)
{
    struct context *context = durable->env.context;
    bool is_joining =
        durable->status.own.state == STATUS_STARTING && context->clock.state != SHARED_CLOCK_JOINED;
    if (ack->is_established && is_joining && shared_clock_join(context, ack->clock_ms))
        lost_nodes_forget_learned(&durable->env);
    else if (ack->is_established || is_joining || peer->status.state != STATUS_STARTING)
        shared_clock_advance(context, ack->clock_ms);
}

void peer_sync_answered(struct durable *durable, struct durable_peer *peer,
                        const struct durable_ack *ack)
{
    if (ack->probe == 0 || ack->probe != peer->sync.probe)
        return;
    bool is_first = peer->sync.answered != ack->probe;
    if (!is_first && !peer->sync.is_busy)
        return;
    peer->sync.answered = ack->probe;
    peer->sync.answered_ns = durable_now_ns(durable);
    peer->sync.head = ack->head;
    peer->sync.view = ack->view;
    peer->sync.is_busy = ack->is_busy;
    merge_clock(durable, peer, ack);
    if (ack->is_established &&
        durable_now_ns(durable) - durable->node.restored_ns < SYNC_ANSWER_MS * MS_NS)
        durable->sync.has_joined_established = true;
    directory_log_head(durable->env.directory, peer->instance, ack->head);
}

bool peer_sync_is_current(const struct durable *durable, const struct durable_peer *peer)
{
    return peer->is_member && peer->sync.answered == peer->sync.probe &&
           directory_has_log(durable->env.directory, peer->instance, peer->sync.head);
}

bool peer_sync_follows_stall(const struct durable *durable)
{
    return durable->node.resumed_ns != 0 &&
           durable_now_ns(durable) < durable->node.resumed_ns + STALL_BACKLOG_MS * MS_NS;
}

void peer_sync_probe_members(struct durable *durable)
{
    struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->is_member)
            peer_sync_probe(durable, peer);
    }
}

void peer_sync_exchange_clocks(struct durable *durable)
{
    bool is_starting = durable->status.own.state == STATUS_STARTING;
    if (durable->env.lost_nodes->is_shared &&
        (!durable->sync.has_sent_clock ||
         (!is_starting && shared_clock_take_step(durable->env.context)))) {
        durable->sync.has_sent_clock = true;
        peer_sync_probe_members(durable);
    }
}

void peer_sync_begin_serving(struct durable *durable)
{
    /* Members have not taken the clock of a starting node, and may be far behind it. */
    durable->sync.has_sent_clock &= durable->sync.has_joined_established;
    peer_sync_exchange_clocks(durable);
}

void peer_sync_await_answers(struct durable *durable)
{
    durable->sync.lacks_answers = true;
}

void peer_sync_waive_answers(struct durable *durable)
{
    durable->sync.lacks_answers = false;
}

void peer_sync_count_answers(struct durable *durable)
{
    const struct durable_peer *peer;
    uint32_t members = 1;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;)
        members += peer->is_member && peer->sync.answered == peer->sync.probe;
    durable->sync.lacks_answers = members < durable->env.context->config->min_members;
}

/* Returns whether this node and the peer are starting together, from files. No directory lists the
 * sessions in the peer's file until it has adopted them. If this node became ready first, it would
 * acknowledge messages without keeping them for those sessions, even as hints. */
static bool awaits_file_of(const struct durable *durable, const struct durable_peer *peer)
{
    const struct mesh_config *config = durable->env.context->config;
    bool starts_from_file = config->persists_topics && durable->status.own.state == STATUS_STARTING;
    bool is_peer_starting = peer->is_member && peer->status.state == STATUS_STARTING;
    return starts_from_file && is_peer_starting &&
           durable_now_ns(durable) - durable->node.restored_ns < config->topics_wait_ms * MS_NS;
}

static bool awaits_any_file(const struct durable *durable)
{
    const struct durable_peer *peer;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (peer->sync.is_awaited && awaits_file_of(durable, peer))
            return true;
    }
    return false;
}

/* Returns whether the phase still waits for the peer. Once it is overdue, silent ones are given
 * up. */
static bool waits_for(const struct durable *durable, struct durable_peer *peer, bool is_overdue)
{
    bool is_probing = durable->sync.phase == SYNC_PROBING;
    bool is_absent = is_probing && durable->sync.may_be_dead ? peer->is_gone
                                                             : !durable_is_reachable(durable, peer);
    if (!peer->sync.is_awaited)
        return false;
    bool is_current = peer_sync_is_current(durable, peer);
    bool may_answer = !is_current && !is_absent && !is_overdue;
    if (awaits_file_of(durable, peer) && (!is_current || peer->sync.is_busy))
        return !is_probing || may_answer;
    if (is_absent || (is_current ? !peer->sync.is_busy : is_overdue))
        peer->sync.is_awaited = false;
    return peer->sync.is_awaited && (!is_current || !is_probing);
}

static bool waits_for_any(struct durable *durable, bool is_overdue)
{
    struct durable_peer *peer;
    bool waits = false;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;)
        waits = waits_for(durable, peer, is_overdue) || waits;
    return waits;
}

static void finish(struct durable *durable)
{
    struct durable_peer *peer;
    struct named_login *login;
    durable->sync.phase = SYNC_DONE;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;)
        peer->sync.is_awaited = false;
    for (uint32_t slot = 0; (login = slots_next(&durable->logins.all, &slot)) != NULL;)
        named_wake_login(durable, &login->key);
}

void peer_sync_update(struct durable *durable)
{
    uint64_t waited_ms = (durable_now_ns(durable) - durable->sync.began_ns) / MS_NS;
    if (durable->sync.phase == SYNC_PROBING) {
        if (!waits_for_any(durable, waited_ms >= (durable->sync.may_be_dead ? SYNC_REJOIN_MS
                                                                            : SYNC_ANSWER_MS))) {
            durable->sync.phase = SYNC_SETTLING;
            adoption_restart_review(&durable->adoption);
            durable_request_update(durable);
            named_wake_all(durable);
        }
    } else if (durable->sync.lacks_members ||
               (!waits_for_any(durable, false) && !durable_is_adopting(durable)) ||
               (waited_ms >= SYNC_SETTLING_MS && !awaits_any_file(durable))) {
        finish(durable);
        return;
    }
    durable_tick_in(durable, (uint64_t)POLL_MS * context_stretch(durable->env.context));
}
