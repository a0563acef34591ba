/* quorum.c - tickets commit in order, so one can hold back all changes that lost a replica. */
#include "mesh/durable/majority/quorum.h"

#include "mesh/durable/durable_state.h"
#include "mesh/durable/replicas/hint_queues.h"
#include "mesh/durable/replicas/replicator.h"

void quorum_configure(struct durable *durable)
{
    const struct context *context = durable->env.context;
    uint32_t others = context->config->min_members - 1;
    uint32_t wanted = mesh_config_session_replicas(context->config);
    uint32_t required = wanted < others ? wanted : others;
    bool is_majority = required > 0 && required == others;
    if (required == durable->quorum.replicas && is_majority == durable->quorum.is_majority)
        return;
    durable->quorum.replicas = required;
    durable->quorum.is_majority = is_majority;
    durable->quorum.is_repairing = required > 0;
    routing_lease_reset(&durable->lease);
    commit_gate_reset_lease(&durable->emitter->gate, is_majority);
    replicator_choose_targets(durable);
}

void quorum_update(struct durable *durable)
{
    if (durable_lacks_replicas(durable) || durable->replicator.hosted_scan.is_running)
        return;
    /* The scan has queued the waiting sessions, so this ticket's flush sends the last of them. */
    hint_queues_resend(durable);
    durable->quorum.is_repairing = false;
    durable->quorum.ticket = durable_take_ticket(durable);
}
