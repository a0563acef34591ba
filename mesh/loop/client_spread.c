/* client_spread.c - reports how the clients are distributed over the members. */
#include "mesh/loop/client_spread.h"

#include "mesh/directory/directory_shard.h"
#include "mesh/durable/durable_state.h"
#include "mesh/loop/core.h"

#define REBALANCE "`weftctl node rebalance`"

static const struct {
    const char *who, *remedy;
} reasons[STAY_REASONS] = {
    [STAY_NAMED] = {"named or MQTT",
                    "Run " REBALANCE " or set rebalance.auto to true, which makes them reconnect."},
    [STAY_ONE_NODE] = {"with one address", "Give the clients several addresses, run " REBALANCE
                                           ", or set rebalance.auto to true."},
    [STAY_NOT_RESUMABLE] = {"whose sessions end with their connections",
                            "Let the clients reconnect, or restart some of them at other nodes."},
    [STAY_HANDLER] = {"that handle paths", "Start further workers at the other nodes."},
    [STAY_EMITTED] = {"that could miss emitted messages",
                      "Run " REBALANCE ", which moves durable sessions and those that can miss "
                      "only messages of level 0."},
    [STAY_LISTENER] = {"that could miss events", "Run " REBALANCE "."},
    [STAY_EXCLUDED] = {"that match rebalance.exclude",
                       "Narrow that filter, and run " REBALANCE "."},
    [STAY_BUSY] = {"that were always busy", "Run " REBALANCE " when they are less busy."},
    [STAY_UNREACHABLE] = {"that could move but have not reached an emptier node",
                          "Check that the emptier nodes are ready and have room, and that clients "
                          "can reach their advertised addresses and accept their keys. WebSocket "
                          "clients need them among their own addresses."},
};

uint32_t client_spread_count(const struct mesh *mesh, uint64_t instance)
{
    if (instance == mesh->context.instance)
        return sessions_drain_connected(mesh->sessions);
    const struct directory_shard *shard = directory_find_shard(mesh->directory, instance);
    return shard == NULL ? 0 : shard->totals.connected;
}

struct client_spread client_spread_measure(const struct mesh *mesh, bool is_by_zone)
{
    const struct peers *peers = &mesh->services->peers;
    struct client_spread spread = {.own = client_spread_count(mesh, mesh->context.instance)};
    for (const struct node *node = NULL; (node = peers_next(peers, node)) != NULL;) {
        if (is_by_zone && !peers_shares_zone(peers, node))
            continue;
        uint32_t count = client_spread_count(mesh, node->instance);
        if (spread.members++ == 0 || count < spread.fewest) {
            spread.fewest = count;
            spread.emptiest = node;
        }
        spread.most = count > spread.most ? count : spread.most;
        spread.total += count;
    }
    spread.is_even = command_is_balanced(spread.fewest, spread.total, spread.members) &&
                     command_is_balanced(spread.most, spread.total, spread.members);
    return spread;
}

/* Lists the clients that the last round has left here. Returns the remedy for most of them, or NULL
 * if there are none. */
static const char *list_stayers(const uint32_t stayed[STAY_REASONS], struct strbuf *why)
{
    const char *remedy = NULL;
    uint32_t most = 0;
    for (int reason = 0; reason < STAY_REASONS; reason++) {
        if (stayed[reason] == 0)
            continue;
        strbuf_add(why, remedy == NULL ? "the last round has left these clients here: " : ", ");
        strbuf_add_number(why, stayed[reason]);
        strbuf_add(why, " ");
        strbuf_add(why, reasons[reason].who);
        if (stayed[reason] > most) {
            most = stayed[reason];
            remedy = reasons[reason].remedy;
        }
    }
    return remedy;
}

static const char *add_cause(struct strbuf *why, const char *cause, const char *remedy)
{
    strbuf_add(why, cause);
    return remedy;
}

/* Adds the cause of an uneven spread, and returns the remedy. */
static const char *explain_spread(const struct mesh *mesh, const struct client_spread *spread,
                                  bool is_zone_even, struct strbuf *why)
{
    const struct mesh_config *config = mesh->context.config;
    const char *remedy;
    if (mesh->context.counters[COUNTER_rebalance_active] != 0)
        return add_cause(why, "a round is running", "Wait for its end.");
    if (config->rounds == MESH_ROUNDS_NONE)
        return add_cause(why, "rebalance.auto is false", "Run " REBALANCE ".");
    if (config->rounds == MESH_ROUNDS_DEFAULT && is_zone_even)
        return add_cause(why, "default rounds stay within a zone",
                         "Run " REBALANCE " to move clients between zones, or set "
                         "rebalance.by_zone if they are to stay.");
    if (mesh->round.changed_ns != mesh->services->durable->rebalance.changed_ns ||
        (mesh->round.due_ns != 0 && mesh->round.repeats == 0))
        return add_cause(why, "the members have just changed",
                         "A round begins when they have been stable for 30 s.");
    if (config->rounds == MESH_ROUNDS_FULL)
        return add_cause(why,
                         "clients have connected unevenly, return to their nodes or cannot move",
                         "Check the load balancer and rebalance.exclude, and run " REBALANCE ".");
    if ((remedy = list_stayers(mesh->round.stayed, why)) != NULL)
        return remedy;
    if ((uint64_t)spread->own * spread->members <= spread->total)
        return add_cause(why, "the clients of the fuller nodes have not moved",
                         "`weftctl cluster status` and the logs of those nodes have the reasons.");
    return add_cause(why, "clients have connected unevenly since the members last changed",
                     "Run " REBALANCE ".");
}

/* Returns the remedy, or NULL if there is nothing to report. */
static const char *describe_spread(const struct mesh *mesh, bool only_if_fuller, struct strbuf *why)
{
    const struct mesh_config *config = mesh->context.config;
    struct client_spread spread = client_spread_measure(mesh, true);
    bool is_zone_even = spread.is_even;
    if (!config->rebalances_by_zone && (is_zone_even || config->rounds == MESH_ROUNDS_FULL))
        spread = client_spread_measure(mesh, false);
    strbuf_start(why, "");
    if (spread.is_even || (only_if_fuller && (uint64_t)spread.own * spread.members <= spread.total))
        return NULL;
    strbuf_add_span(why, peers_name(spread.emptiest));
    strbuf_add(why, " has ");
    strbuf_add_number(why, spread.fewest);
    strbuf_add(why, " clients, and the fullest node ");
    strbuf_add_number(why, spread.most);
    strbuf_add(why, "; ");
    return explain_spread(mesh, &spread, is_zone_even, why);
}

void client_spread_log(struct mesh *mesh)
{
    struct strbuf why;
    const char *remedy = describe_spread(mesh, false, &why);
    if (remedy != NULL)
        outbox_notice(mesh->context.outbox, NOTICE_CLIENTS_UNEVEN,
                      (uint64_t[4]){client_spread_count(mesh, mesh->context.instance)},
                      (struct span[3]){strbuf_span(&why), span_text(remedy)});
}

void client_spread_describe(void *owner, struct strbuf *why, const char **remedy)
{
    *remedy = describe_spread(owner, true, why);
}
