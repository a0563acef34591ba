/* lifecycle.c - advances a node through its stages, and decides when it is ready. Readiness needs
 * no timer: it is checked after each input, and membership's redial timer expires every second. */
#include "mesh/loop/lifecycle.h"

#include "mesh/durable/named.h"
#include "mesh/loop/core.h"
#include "mesh/loop/report.h"
#include "mesh/loop/services.h"
#include "mesh/sessions/sessions.h"
#include "mesh/shared_config/shared_config.h"

#define FEW_FIRST_NS (UINT64_C(5) * 1000000000) /* nodes that start together are up by then */
#define FEW_INTERVAL_NS (UINT64_C(30) * 1000000000)

#define SEEDS_AWAITED_NS (2000 * MS_NS) /* a running cluster ends the wait for seeds much sooner */

/* Enough to listen for members, and to join and synchronize if one calls. Clients wait several
 * seconds for the answer to HELLO. */
#define HOLD_CLIENTS_NS (1000 * MS_NS)

static void log_synced(struct mesh *mesh)
{
    uint64_t values[4] = {
        directory_handler_count(mesh->directory),
        directory_session_count(mesh->directory),
        topics_count(mesh->topics),
        (mesh->context.now_ns - mesh->joined_ns) / 1000000,
    };
    mesh->synced_topics = topics_count(mesh->topics);
    outbox_notice(mesh->context.outbox, NOTICE_SYNCED, values, NULL);
}

const struct member *lifecycle_blocking_member(const struct mesh *mesh)
{
    const struct member *member = NULL;
    if (mesh->stage != MESH_SYNCING && mesh->stage != MESH_EXPECTING)
        return NULL;
    do
        member = membership_next(mesh->membership, member);
    while (member != NULL && !member->is_link_failed);
    return member;
}

/* Repeats a warning while a failed link holds up the synchronization. */
static void warn_blocked_sync(struct mesh *mesh)
{
    if (mesh->context.now_ns < mesh->slow_next_ns)
        return;
    mesh->slow_next_ns = mesh->context.now_ns + FEW_FIRST_NS;
    const struct member *member = lifecycle_blocking_member(mesh);
    if (member == NULL)
        return;
    const struct span texts[3] = {span_text(member->name), span_text(member->forward_address)};
    outbox_notice(mesh->context.outbox, NOTICE_SYNC_BLOCKED, NULL, texts);
    mesh->slow_next_ns = mesh->context.now_ns + FEW_INTERVAL_NS;
}

/* Returns whether a node with persisted topics has waited long enough for members that may have
 * newer ones. One machine that stays down must not keep the others unready. */
static bool has_waited(const struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    return config->persists_topics &&
           mesh->context.now_ns - mesh->synced_ns >= config->topics_wait_ms * MS_NS;
}

/* Records and returns whether this node lacks a member that may have newer files than its own. If
 * it has no list of them, or had members when it stopped, it also waits while a member does. The
 * node that stopped last does not, because nobody has newer files. */
static bool update_awaiting(struct mesh *mesh)
{
    const struct service_env *env = &mesh->services->env;
    bool may_wait = mesh->context.config->awaits_last_members &&
                    !topics_has_met_serving_member(mesh->topics) &&
                    (mesh->few_next_ns == 0 || !has_waited(mesh));
    bool awaits_own =
        may_wait && last_members_count_awaited(env, mesh->context.now_ns - mesh->started_ns) > 0;
    bool does_member_wait = topics_set_awaiting(mesh->topics, awaits_own);
    return awaits_own || (may_wait && does_member_wait &&
                          (last_members_has_any(env) || !membership_had_cluster(mesh->membership)));
}

/* Repeats a line that names those members. */
static void log_awaited(struct mesh *mesh)
{
    struct strbuf names;
    if (mesh->context.now_ns < mesh->awaited_next_ns)
        return;
    mesh->awaited_next_ns = mesh->context.now_ns + FEW_INTERVAL_NS;
    last_members_name_awaited(&mesh->services->env, &names);
    const struct span texts[3] = {
        strbuf_span(&names),
        span_text(
            "members that were running when the cluster stopped may have newer data; start "
            "them, or start this node with --expect 1 to serve its own, which can undo theirs")};
    const uint64_t values[4] = {mesh->context.config->topics_wait_ms / 1000};
    outbox_notice(mesh->context.outbox, NOTICE_AWAITING_MEMBERS, values, texts);
}

/* Warns if the node becomes ready only because a wait has timed out. One that has met no peer at
 * all has logged ALONE. */
static void warn_if_incomplete(struct mesh *mesh, uint32_t alive)
{
    const char *why = NULL, *seed = membership_silent_seed(mesh->membership);
    if (topics_join_was_cut_off(mesh->topics))
        why = "members were lost before all their topics had arrived";
    else if (alive < mesh->context.config->expect && has_waited(mesh))
        why = "topics.wait has passed with fewer members than expect";
    else if (mesh->awaited_next_ns != 0 && (has_waited(mesh) || alive == 1) &&
             !topics_has_met_serving_member(mesh->topics))
        why = "the wait has ended without the members that were running when it stopped";
    else if (alive > 1 && mesh->context.config->seeds > 0 &&
             membership_lacks_seeds(mesh->membership) &&
             !topics_has_met_serving_member(mesh->topics) &&
             mesh->joined_ns - mesh->started_ns >= SEEDS_AWAITED_NS)
        why = "it has met only starting nodes, and not all seeds have responded";
    if (why == NULL)
        return;
    const struct span texts[3] = {span_text(why), span_text(seed)};
    outbox_notice(mesh->context.outbox, NOTICE_INCOMPLETE, NULL, texts);
}

/* Returns the address of a seed whose refusal keeps this node unready, or NULL. Refusals no longer
 * count once it has found a cluster that serves. */
static const char *refusing_seed(const struct mesh *mesh)
{
    if (membership_alive(mesh->membership) > 1 && topics_has_met_serving_member(mesh->topics))
        return NULL;
    return membership_refusing_seed(mesh->membership);
}

/* Logs what the node is waiting for: the end of an obstacle, or more members. */
static void log_waiting(struct mesh *mesh)
{
    const uint64_t values[4] = {membership_alive(mesh->membership), mesh->context.config->expect};
    const char *seed = refusing_seed(mesh), *why = lifecycle_obstacle(mesh);
    const struct span texts[3] = {span_text(why != NULL ? why : ""),
                                  span_text(seed != NULL ? seed : "")};
    membership_log_failed_seeds(mesh->membership);
    outbox_notice(mesh->context.outbox, why != NULL ? NOTICE_UNREADY : NOTICE_FEW_MEMBERS, values,
                  texts);
}

/* Repeats a warning while the node waits for members. */
static void warn_few_members(struct mesh *mesh)
{
    if (mesh->context.now_ns < mesh->few_next_ns)
        return;
    mesh->few_next_ns = mesh->context.now_ns + FEW_INTERVAL_NS;
    log_waiting(mesh);
}

/* Repeats a warning while a seed keeps answering but refuses the node, as one does that cannot
 * connect back. Such a node never gets beyond JOINING. */
static void warn_refused_join(struct mesh *mesh)
{
    uint64_t now_ns = mesh->context.now_ns;
    if (now_ns - mesh->started_ns < FEW_FIRST_NS || now_ns < mesh->slow_next_ns ||
        refusing_seed(mesh) == NULL)
        return;
    mesh->slow_next_ns = now_ns + FEW_INTERVAL_NS;
    log_waiting(mesh);
}

/* Returns whether this node has restarted with its sessions, and completes a majority that is
 * serving. The others route no messages until those sessions have a host, so it must not wait. */
static bool completes_majority(const struct mesh *mesh, uint32_t alive)
{
    const struct mesh_config *config = mesh->context.config;
    return config->sessions_need_majority && config->syncs_always && alive >= config->min_members &&
           topics_has_met_serving_member(mesh->topics) &&
           durable_has_restored(mesh->services->durable);
}

/* Returns whether this node has neither data nor evidence that its cluster has none. */
static bool is_blank(const struct mesh *mesh)
{
    return !topics_has_met_serving_member(mesh->topics) && topics_is_empty(mesh->topics) &&
           directory_session_count(mesh->directory) == 0 &&
           durable_is_empty(mesh->services->durable);
}

const char *lifecycle_obstacle(const struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    if (mesh->context.withdrawal == WITHDRAWAL_LINKS)
        return "stepped out: links to most members are broken";
    if (mesh->context.withdrawal == WITHDRAWAL_RETURNING)
        return "stepped out: rejoining";
    if (mesh->stage < MESH_READY && refusing_seed(mesh) != NULL)
        return "refused by a seed";
    if (mesh->stage == MESH_EXPECTING && mesh->awaits_members)
        return "waiting for the members that were running when it stopped";
    bool is_strict = mesh->stage == MESH_EXPECTING && config->expects_strictly &&
                     has_waited(mesh) && membership_alive(mesh->membership) < config->expect;
    return is_strict && is_blank(mesh) ? "empty, and no serving member is reachable" : NULL;
}

/* Returns whether this node has the directory, the topics (with histories and grants) and the
 * shared configuration of all members that it knows now. */
static bool has_cluster_state(const struct mesh *mesh)
{
    return directory_is_synced(mesh->directory) && topics_are_synced(mesh->topics) &&
           shared_config_members_are_synced(mesh->shared);
}

/* Moves between SYNCING and EXPECTING. A member that appears late sends the node back. */
static void update_sync_stage(struct mesh *mesh)
{
    bool is_first = mesh->few_next_ns == 0;
    if (is_first && directory_is_synced(mesh->directory))
        topics_joined(mesh->topics); /* not earlier: the session directory comes first */
    bool is_synced = has_cluster_state(mesh);
    if (!is_synced)
        warn_blocked_sync(mesh);
    if (is_synced == (mesh->stage == MESH_EXPECTING))
        return;
    mesh->stage = is_synced ? MESH_EXPECTING : MESH_SYNCING;
    if (is_first) {
        mesh->synced_ns = mesh->context.now_ns;
        mesh->few_next_ns = mesh->context.now_ns + FEW_FIRST_NS;
    }
    if (is_first || (is_synced && topics_count(mesh->topics) != mesh->synced_topics))
        log_synced(mesh);
    report_status(mesh); /* NO_HANDLER may be returned only while it is synchronized */
}

/* Files stay provisional while a silent seed may belong to a cluster that has outlived them. */
static void confirm_files(struct mesh *mesh)
{
    uint64_t wait_ns = mesh->context.config->topics_wait_ms * MS_NS;
    if (mesh->context.now_ns - mesh->synced_ns < wait_ns &&
        !(membership_has_found_seeds(mesh->membership) && topics_are_synced(mesh->topics)))
        return;
    topics_confirm_files(mesh->topics);
    mesh->is_startup_over = true;
}

static void open_if_complete(struct mesh *mesh)
{
    uint32_t alive = membership_alive(mesh->membership);
    if (mesh->awaits_members) {
        log_awaited(mesh);
    } else if ((alive < mesh->context.config->expect && !has_waited(mesh) &&
                !completes_majority(mesh, alive)) ||
               lifecycle_obstacle(mesh) != NULL) {
        warn_few_members(mesh);
    } else if (emitter_is_synced(mesh->services->emitter) && topics_open(mesh->topics) &&
               durable_open(mesh->services->durable, topics_restore_was_outdated(mesh->topics))) {
        mesh->stage = MESH_READY;
        last_members_settle(&mesh->services->env, topics_has_met_serving_member(mesh->topics));
        lost_nodes_publish(&mesh->services->env);
        sessions_set_ready(mesh->sessions, true);
        warn_if_incomplete(mesh, alive);
        membership_set_ready(mesh->membership);
        outbox_notice(mesh->context.outbox, NOTICE_READY, NULL, NULL);
    }
}

void lifecycle_ready_update(struct mesh *mesh)
{
    if (mesh->is_startup_over || context_has_stepped_out(&mesh->context))
        return;
    if (mesh->stage == MESH_JOINING && !membership_awaits_seeds(mesh->membership)) {
        mesh->stage = MESH_SYNCING; /* membership has logged JOINED or ALONE */
        mesh->joined_ns = mesh->context.now_ns;
        mesh->slow_next_ns = mesh->context.now_ns + FEW_FIRST_NS;
        shared_config_members_start(mesh->shared);
    }
    if (mesh->stage == MESH_JOINING)
        warn_refused_join(mesh);
    if (mesh->stage == MESH_SYNCING || mesh->stage == MESH_EXPECTING)
        update_sync_stage(mesh);
    if (mesh->stage < MESH_READY)
        mesh->awaits_members = update_awaiting(mesh);
    if (mesh->stage == MESH_EXPECTING)
        open_if_complete(mesh);
    if (mesh->stage == MESH_READY)
        confirm_files(mesh);
}

bool lifecycle_holds_clients(const struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    if (mesh->stage >= MESH_READY || config->seeds > 0 || mesh->backlog.has_stop)
        return false;
    bool is_waiting_for_members =
        mesh->stage == MESH_EXPECTING &&
        (membership_alive(mesh->membership) < config->expect || mesh->awaits_members);
    return !is_waiting_for_members && mesh->context.now_ns - mesh->started_ns < HOLD_CLIENTS_NS;
}
