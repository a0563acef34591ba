/* durable_check.c - checks the invariants that hold between two inputs. Only tests call it. */
#include "mesh/durable/durable.h"

#include "mesh/durable/host/host_state.h"
#include "mesh/durable/host/login_state.h"
#include "mesh/durable/replicas/replica_state.h"

void durable_check(const struct durable *durable)
{
    const struct named *named;
    const struct named_login *login;
    uint32_t hosted = 0, unreplicated = 0, offline = 0, unhosted = 0, overdue = 0;
    for (uint32_t slot = 0; (named = slots_next(&durable->table.named, &slot)) != NULL;) {
        if (named->session == NULL) {
            inbox_check(&named->replica.inbox);
            replica_state_check(durable, &named->replica);
            unhosted += named->replica.state == REPLICA_ORPHANED;
            continue;
        }
        const struct hosted_part *host = &named->host;
        host_state_check(durable, named);
        require(durable->table.by_slot[named->session->slot] == named);
        for (uint32_t i = 0; i < host->holder_count && !durable->replicator.hosted_scan.is_running;
             i++)
            require(host->holders[i].peer->is_member && !host->holders[i].peer->out.has_failed);
        hosted++;
        offline += host->life != HOST_CONNECTED;
        unreplicated += host->is_unreplicated;
        overdue += host->overdue.since_ns != 0;
    }
    for (uint32_t slot = 0; (login = slots_next(&durable->logins.all, &slot)) != NULL;)
        login_state_check(login);
    require(hosted == durable->table.by_key.count &&
            durable->table.named.count == durable->table.by_handle.count);
    require(unreplicated == durable->table.unreplicated && unhosted == durable->table.unhosted);
    require(offline == durable->env.context->counters[COUNTER_sessions_offline]);
    require(overdue == durable->env.context->counters[COUNTER_sessions_overdue]);
}
