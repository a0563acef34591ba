/* command_coverage.c - the members' reports, and their explanations. */
#include "mesh/commands/command_coverage.h"

#include "mesh/commands/command_apply.h"
#include "mesh/durable/named_control.h"
#include "mesh/failover/failover.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/session_match.h"
#include "proto/request.h"

/* Requests are far more frequent than commands, so each decodes at most this many replicas, which
 * takes about a millisecond. If there are more, one is assumed to match. */
enum { REQUEST_REPLICAS_MAX = 512 };

uint64_t command_coverage_members(const struct commands *commands)
{
    const struct node *node = NULL;
    uint64_t sum = 0;
    while ((node = peers_next(commands->env.peers, node)) != NULL)
        sum += node->instance;
    return sum == 0 ? 1 : sum;
}

bool command_coverage_has_outdated_copies(const struct commands *commands)
{
    const struct service_env *env = &commands->env;
    uint64_t wait_ns = env->context->config->session_reconnect_ms * MS_NS;
    struct node *node = NULL;
    while ((node = peers_next(env->peers, node)) != NULL) {
        struct session_id id = {0};
        if (node->returned_ns == 0 || env->context->now_ns - node->returned_ns >= wait_ns)
            continue;
        while (directory_next_session_of(env->directory, node->instance, &id)) {
            struct session_location location = directory_locate(env->directory, id);
            if ((location.instance != node->instance && !location.is_host_down) ||
                sessions_find(env->sessions, id) != NULL)
                return true;
        }
        if (directory_is_synced(env->directory))
            node->returned_ns = 0;
    }
    return false;
}

/* Returns whether a different view of the members may hide sessions from the command. This node may
 * hold replicas of a member whose loss only the coordinator knows so far. Views also differ during
 * every join, which must not hold up a listing, so that waits only if sessions are at stake. */
static bool has_disputed_member(const struct commands *commands, const struct command *command)
{
    uint64_t unasked = command_coverage_members(commands) - command->members;
    struct session_id first = {0};
    if (unasked == 0)
        return false;
    return command->verb != COMMAND_LIST_SESSIONS || named_control_may_adopt(commands->durable) ||
           (peers_find(commands->env.peers, unasked) != NULL &&
            directory_next_session_of(commands->env.directory, unasked, &first));
}

void command_coverage_report(const struct commands *commands, const struct command *command,
                             struct result *result)
{
    const struct session_moves *moves = sessions_moves(commands->env.sessions);
    if (command->members == 0)
        return;
    result->arrivals = moves->arrivals;
    result->gaps |= named_control_gaps(commands->durable);
    if (command->phase != COMMAND_PIN) /* expect_max counts only the sessions of live nodes */
        result->gaps |= named_control_lost_gaps(commands->durable, NULL);
    bool only_counts = !command_apply_is_change(command->verb) || command->dry_run ||
                       command->phase == COMMAND_PIN;
    if (only_counts && command_coverage_has_outdated_copies(commands))
        result->gaps |= RESULT_GAP_SETTLING;
    if (has_disputed_member(commands, command) || commands->hints.due > 0)
        result->gaps |= RESULT_GAP_SETTLING;
    if (command->arrived_after == 0 && moves->departed_ns != 0)
        result->departed_ms = (commands->env.context->now_ns - moves->departed_ns) / MS_NS + 1;
    else if (moves->departed > command->arrived_after)
        result->gaps |= RESULT_GAP_MOVING; /* a session has come and gone between two rounds */
}

/* A request has no further round, because it must not be delivered twice. So only sessions with
 * handlers count as moving; otherwise every reconnecting device would make requests fail. */
void command_coverage_of_request(void *self, const struct filter *filter, struct span scope,
                                 struct spread *spread)
{
    struct commands *commands = self;
    struct stranded_command stranded = {
        .filter = filter, .scope = scope, .replicas_max = REQUEST_REPLICAS_MAX};
    uint64_t left_ns = commands->failover->handler_left_ns;
    failover_match_stranded(commands->failover, &stranded);
    spread->gaps =
        (uint8_t)(stranded.gaps | (named_control_gaps(commands->durable) & ~RESULT_GAP_MOVING));
    spread->members = command_coverage_members(commands);
    spread->departed_ms = left_ns == 0 ? 0 : (commands->env.context->now_ns - left_ns) / MS_NS + 1;
}

uint32_t command_coverage_count_stranded(void *self, struct lost_names *keepers)
{
    const struct commands *commands = self;
    return named_control_count_stranded(commands->durable, keepers);
}

const struct node *command_coverage_absent_node(const struct commands *commands, uint8_t *gaps)
{
    const struct node *node = session_match_silent_node(&commands->env);
    if (node != NULL)
        *gaps |= RESULT_GAP_STRANDED;
    if ((*gaps & RESULT_GAP_UNREACHABLE) != 0)
        (void)named_control_lost_gaps(commands->durable, &node);
    return node != NULL && node->name_bytes > 0 ? node : NULL;
}

const char *command_coverage_errmsg(uint8_t gaps)
{
    if ((gaps & RESULT_GAP_UNHOSTED) != 0)
        return "no node has room for some durable sessions, so they were not reached; raise "
               "sessions.max or add a node, and try again";
    if ((gaps & (RESULT_GAP_UNREACHABLE | RESULT_GAP_SETTLING)) == RESULT_GAP_UNREACHABLE)
        return "durable sessions of an absent node were not reached, and may return; start that "
               "node or, if it is lost for good, run `weftctl node remove`, and try again";
    if ((gaps & RESULT_GAP_UNKEPT) != 0)
        return "there is no space to keep more commands for a lost node, which may still run; "
               "start it or, if it is lost for good, run `weftctl node remove`, and try again";
    if ((gaps & RESULT_GAP_STRANDED) != 0)
        return "sessions of a lost node were not reached, and may still continue; try again";
    if ((gaps & RESULT_GAP_UNREPLICATED) != 0)
        return "replicas have not confirmed the changes, so a failover may undo them; try again";
    if ((gaps & RESULT_GAP_SETTLING) != 0)
        return "sessions await adoption or missed commands, or the nodes disagree about the "
               "members; try again";
    return "sessions were changing nodes, and may have been missed; try again";
}
