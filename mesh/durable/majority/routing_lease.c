/* routing_lease.c - a lease counts from its request, whose time the grant repeats. */
#include "mesh/durable/majority/routing_lease.h"

#include "mesh/durable/durable_state.h"
#include "mesh/durable/replicas/peer_stream.h"
#include "mesh/emit/api/subscriptions.h"

enum { RETRY_MS = 50, POLL_MS = 2 };

static bool has_unmerged_orphans(const struct durable *durable)
{
    return durable->table.orphans.count > durable->table.overflow ||
           durable->adoption.replica_scan.is_running;
}

static void request_lease(struct durable *durable)
{
    struct routing_lease *lease = &durable->lease;
    const struct durable_op request = {.type = DURABLE_LEASE,
                                       .handle = durable_now_ns(durable),
                                       .number = census_members(durable),
                                       .is_fresh = lease->barrier == 0};
    const struct durable_peer *peer;
    lease->seq = durable->emitter->window.seq;
    uint64_t pause_ns = retry_pause_ns(durable->env.context, RETRY_MS, 0);
    uint64_t longest_ns = ROUTING_LEASE_MS / 4 * MS_NS; /* a lease must be renewed in time */
    lease->renew_ns = durable_now_ns(durable) + (pause_ns < longest_ns ? pause_ns : longest_ns);
    if (durable->sync.lacks_members || (request.is_fresh && has_unmerged_orphans(durable)))
        return;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;) {
        if (durable_is_reachable(durable, peer))
            peer_stream_send(durable, peer->instance, &request);
    }
}

void routing_lease_update(struct durable *durable)
{
    struct routing_lease *lease = &durable->lease;
    struct emitter *emitter = durable->emitter;
    if (durable->sync.lacks_members) {
        lease->barrier = 0;
        lease->requested_ns = durable_now_ns(durable);
        commit_gate_reset_lease(&emitter->gate, true);
    }
    if (durable_is_lease_due(durable))
        request_lease(durable);
    if (lease->barrier != 0 && barrier_has_passed(emitter, lease->barrier))
        commit_gate_extend_lease(&emitter->gate, lease->requested_ns + ROUTING_LEASE_MS * MS_NS);
    else if (lease->barrier != 0)
        durable_tick_in(durable, POLL_MS);
    if (emitter->window.unrouted.first != NULL || emitter->gate.lease_ns < lease->renew_ns) {
        if (lease->renew_ns > durable_now_ns(durable))
            durable_tick_at(durable, lease->renew_ns);
    }
}

void routing_lease_receive(struct durable *durable, struct durable_peer *peer,
                           const struct durable_op *op)
{
    struct routing_lease *lease = &durable->lease;
    uint32_t grants = 0;
    if (op->type == DURABLE_LEASE) {
        struct emit_peer *holder = emit_peer_of(durable->emitter, peer->instance);
        if (op->number == census_members(durable) &&
            !(op->is_fresh && has_unmerged_orphans(durable)) && holder != NULL) {
            holder->barrier.leased_until_ns = durable_now_ns(durable) + ROUTING_LEASE_MS * MS_NS;
            peer_stream_send(durable, peer->instance,
                             &(struct durable_op){.type = DURABLE_LEASED, .handle = op->handle});
        }
        return;
    }
    if (op->handle <= lease->requested_ns || op->handle > durable_now_ns(durable))
        return;
    peer->lease_ns = op->handle;
    for (uint32_t slot = 0; (peer = slots_next(&durable->peers.all, &slot)) != NULL;)
        grants += peer->is_member && peer->lease_ns >= op->handle;
    if (grants < durable->quorum.replicas)
        return;
    lease->requested_ns = op->handle;
    lease->renew_ns = op->handle + ROUTING_LEASE_MS / 3 * MS_NS;
    if (lease->barrier == 0)
        lease->barrier = barrier_request(durable->emitter);
}
