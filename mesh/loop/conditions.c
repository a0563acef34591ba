/* conditions.c - lists and evaluates the conditions that warn of data loss. A new condition needs a
 * test and a row here, an alert in examples/monitoring/alerts.yml, and a section in
 * docs/operations/monitoring.md. */
#include "mesh/loop/conditions.h"

#include "mesh/durable/named_control.h"
#include "mesh/emit/delivery/inbox_limits.h"
#include "mesh/emit/delivery/inbox_watch.h"
#include "mesh/emit/recovery/lost_hosts.h"
#include "mesh/loop/core.h"
#include "mesh/membership/old_nodes.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "proto/gossip.h"

enum {
    RECENT_MS = 300000,       /* a loss is reported for several scrapes and checks */
    HANDLER_SETTLE_MS = 5000, /* for a handler to fail over, or for its program to restart */
    NODE_RESTART_MS = 60000,  /* for a node to restart, or for an operator to reload all nodes */
    HANDLERS_EXAMINED = 64,
    LOGINS_PERIOD_MS = 10000,
    LOGINS_PERIODS = 3,     /* a failover, or a storm that the handlers absorb, is over sooner */
    LOGINS_ONE_OUT_OF = 10, /* so that a few clients on which a handler fails raise nothing */
};

static void add_number(struct strbuf *detail, const char *before, uint64_t number,
                       const char *after)
{
    strbuf_add(detail, before);
    strbuf_add_number(detail, number);
    strbuf_add(detail, after);
}

static bool is_recent(const struct mesh *mesh, uint64_t at_ns)
{
    return at_ns != 0 && mesh->context.now_ns - at_ns < RECENT_MS * MS_NS;
}

/* ---- messages ---- */

static void add_session(struct strbuf *detail, const struct session *session)
{
    if (session == NULL)
        strbuf_add(detail, "a session");
    else if (session_terms_name(session).bytes > 0)
        strbuf_add_span(detail, session_terms_name(session));
    else
        strbuf_add_id(detail, session->id);
}

static bool is_inbox_nearly_full(struct mesh *mesh, struct strbuf *detail)
{
    const uint64_t *counters = mesh->context.counters;
    if (!mesh->services->emitter->watch.is_inbox_nearly_full)
        return false;
    strbuf_add(detail, "the inbox of ");
    add_session(detail, inbox_watch_fullest(mesh->services->emitter));
    add_number(detail, " is ", counters[COUNTER_inbox_fullest_permille] / 10, "% full");
    if (counters[COUNTER_inboxes_nearly_full] > 1)
        add_number(detail, ", the fullest of ", counters[COUNTER_inboxes_nearly_full], "");
    return true;
}

static bool is_quota_nearly_full(struct mesh *mesh, struct strbuf *detail)
{
    uint64_t permille;
    const struct session *session = inbox_watch_fullest_tenant(mesh->services->emitter, &permille);
    if (session == NULL)
        return false;
    add_number(detail, "inboxes use ", permille / 10, "% of the quota of the tenant of ");
    add_session(detail, session);
    if (session_table_principal(session).bytes > 0) {
        strbuf_add(detail, ", whose principal is ");
        strbuf_add_span(detail, session_table_principal(session));
    }
    return true;
}

static bool is_inbox_memory_nearly_full(struct mesh *mesh, struct strbuf *detail)
{
    const struct emitter *emitter = mesh->services->emitter;
    add_number(detail, "inboxes use ", inbox_limits_memory_permille(emitter) / 10,
               "% of memory.inboxes");
    return emitter->watch.is_memory_nearly_full;
}

static bool has_dropped_messages(struct mesh *mesh, struct strbuf *detail)
{
    const uint64_t *counters = mesh->context.counters;
    struct conditions *conditions = &mesh->conditions;
    uint64_t drops = counters[COUNTER_emit_dropped_inbox] - counters[COUNTER_emit_dropped_dormant] +
                     counters[COUNTER_hints_dropped];
    if (!is_recent(mesh, conditions->dropped_ns))
        conditions->earlier_drops = conditions->drops;
    if (drops != conditions->drops)
        conditions->dropped_ns = mesh->context.now_ns;
    conditions->drops = drops;
    add_number(detail, "acknowledged messages were dropped: ", drops - conditions->earlier_drops,
               "");
    add_number(detail, ", the last ",
               (mesh->context.now_ns - conditions->dropped_ns) / (1000 * MS_NS), " s ago");
    return is_recent(mesh, conditions->dropped_ns);
}

/* ---- sessions ---- */

/* Iterates over the lost nodes with durable sessions that no member is known to have continued. */
static struct lost_host *next_host(const struct mesh *mesh, struct lost_host *host)
{
    do {
        host = lost_hosts_at(host == NULL ? mesh->services->emitter->lost.hosts.first
                                          : host->link.next);
    } while (host != NULL &&
             (host->is_settled || host->is_given_up || (host->is_counted && host->missing == 0)));
    return host;
}

static void add_host(struct strbuf *detail, const char *heading, const struct lost_host *host,
                     const struct node *node, bool has_only_replicas)
{
    strbuf_add(detail, detail->bytes == 0 ? heading : ", ");
    strbuf_add_span(detail, peers_name(node));
    if (host->is_counted && has_only_replicas)
        add_number(detail, " (replicas of up to ", host->missing, ")");
    else if (host->is_counted)
        add_number(detail, " (", host->missing, ")");
}

/* Returns the node that may have the host's sessions, or NULL. It also preserves two facts that
 * lost_nodes.h would forget: a removal once the name is reused, and a graceful departure once its
 * witnesses have restarted. */
static const struct node *track_keeper(const struct service_env *env, struct lost_host *host)
{
    const struct node *keeper = named_control_find_keeper(env, host);
    struct lost_node *lost = lost_nodes_find(env, host->instance);
    bool is_witness = host->node.instance != 0;
    host->is_given_up = keeper == NULL && lost_nodes_is_removed(env, host->instance);
    if (lost == NULL || lost->state != LOST_ENDED || !host->is_counted)
        return keeper;
    if (!lost->has_stranded && (host->is_offered || !is_witness)) {
        lost->has_stranded = true;
        lost_nodes_review_at(env, env->context->now_ns);
    }
    return is_witness ? keeper : &lost->node;
}

/* Also records the end of their hint window, after which the cluster forgets such sessions. */
static bool has_stranded_sessions(struct mesh *mesh, struct strbuf *detail)
{
    const struct mesh_config *config = mesh->context.config;
    const char *heading =
        config->sessions_need_majority && mesh->services->peers.count < config->min_members
            ? "below writes.min_members, no replica can continue the durable sessions of "
            : "durable sessions exist only on nodes that are gone: ";
    struct conditions *conditions = &mesh->conditions;
    if (conditions->gives_up_ns != 0 && mesh->context.now_ns >= conditions->gives_up_ns) {
        if (!is_recent(mesh, conditions->given_up_ns)) /* a later list lacks the first node */
            conditions->given_up = conditions->stranded;
        conditions->given_up_ns = conditions->gives_up_ns;
    }
    conditions->gives_up_ns = 0;
    strbuf_start(&conditions->stranded, "");
    for (struct lost_host *host = NULL; (host = next_host(mesh, host)) != NULL;) {
        const struct node *keeper = track_keeper(&mesh->services->env, host);
        uint64_t until_ns = host->lost_ns + LOST_ORPHANED_MS * MS_NS;
        until_ns = host->until_ns > until_ns ? host->until_ns : until_ns;
        if (keeper == NULL)
            continue;
        bool has_only_replicas = keeper->instance != host->instance;
        add_host(detail, heading, host, keeper, has_only_replicas);
        add_host(&conditions->stranded, "sessions.hint_window has ended with sessions stranded on ",
                 host, keeper, has_only_replicas);
        if (conditions->gives_up_ns == 0 || until_ns < conditions->gives_up_ns)
            conditions->gives_up_ns = until_ns;
    }
    /* A client's new session lacks the queued messages, which are still in that node's file. */
    for (uint32_t i = 0; i < mesh->services->lost_nodes.count; i++) {
        const struct lost_node *lost = &mesh->services->lost_nodes.all[i];
        if (lost->replaced == 0 || lost->state == LOST_REMOVED)
            continue;
        strbuf_add(detail, detail->bytes == 0 ? heading : ", ");
        strbuf_add_span(detail, peers_name(&lost->node));
        add_number(detail, " (", lost->replaced, " whose clients have new sessions)");
    }
    return detail->bytes > 0;
}

/* The sessions of a removed node do not count, because an operator has accepted their loss. */
static bool has_lost_sessions(struct mesh *mesh, struct strbuf *detail)
{
    const struct service_env *env = &mesh->services->env;
    for (struct lost_host *host = NULL; (host = next_host(mesh, host)) != NULL;) {
        const struct node *successor = peers_named(env->peers, peers_name(&host->node));
        if (successor != NULL && is_recent(mesh, successor->joined_ns) &&
            named_control_find_keeper(env, host) == NULL)
            add_host(detail, "nodes have returned without their durable sessions: ", host,
                     successor, false);
    }
    if (detail->bytes == 0 && is_recent(mesh, mesh->conditions.given_up_ns))
        *detail = mesh->conditions.given_up;
    return detail->bytes > 0;
}

/* ---- the size of the cluster ---- */

/* Includes the absent nodes, which may be serving on the other side of a partition. */
static uint32_t count_nodes(const struct mesh *mesh)
{
    const struct service_env *env = &mesh->services->env;
    uint32_t nodes = env->peers->count;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++)
        nodes += lost_nodes_is_expected(env, &env->lost_nodes->all[i]);
    return nodes;
}

static void add_size(const struct mesh *mesh, struct strbuf *detail, const char *setting,
                     uint32_t value, uint32_t nodes)
{
    strbuf_add(detail, setting);
    add_number(detail, " is ", value, "");
    add_number(detail, " with ", nodes, nodes == 1 ? " node" : " nodes");
    if (nodes > mesh->services->peers.count)
        add_number(detail, " (", nodes - mesh->services->peers.count, " absent)");
}

static bool is_quorum_too_small(struct mesh *mesh, struct strbuf *detail)
{
    uint32_t quorum = mesh->context.config->min_members, nodes = count_nodes(mesh);
    add_size(mesh, detail, "writes.min_members", quorum, nodes);
    strbuf_add(detail, ", so a partition can lose acknowledged writes");
    return quorum > 1 && quorum <= nodes / 2;
}

static bool is_on_smaller_side(struct mesh *mesh, struct strbuf *detail)
{
    const struct lost_nodes *lost = &mesh->services->lost_nodes;
    if (!topics_is_on_smaller_side(mesh->topics))
        return false;
    for (uint32_t i = 0; i < lost->count; i++) {
        if (!lost_node_is_absent(&lost->all[i]))
            continue;
        strbuf_add(detail, detail->bytes == 0 ? "the larger side may be with " : ", ");
        strbuf_add_span(detail, peers_name(&lost->all[i].node));
    }
    return true;
}

static bool is_expect_too_high(struct mesh *mesh, struct strbuf *detail)
{
    uint32_t expect = mesh->context.config->expect, nodes = count_nodes(mesh);
    add_size(mesh, detail, "expect", expect, nodes);
    strbuf_add(detail, ", so backups fail, and a restarted node waits for the others");
    return expect > nodes;
}

/* After a full shutdown, `expect` nodes would serve without the sessions in the others' files. */
static bool is_expect_too_low(struct mesh *mesh, struct strbuf *detail)
{
    const struct mesh_config *config = mesh->context.config;
    uint32_t members = mesh->services->peers.count;
    add_size(mesh, detail, "expect", config->expect, members);
    strbuf_add(detail, ", so a restart of all nodes can lose messages for durable sessions");
    return config->persists_topics && config->expect > 1 && config->expect < members;
}

/* ---- configuration ---- */

static bool is_config_invalid(struct mesh *mesh, struct strbuf *detail)
{
    strbuf_add(detail, "the last reload of the configuration or of a certificate has failed, so "
                       "the node may not start again");
    return mesh->context.counters[COUNTER_config_errors] > 0;
}

static uint8_t own_safety(const struct mesh *mesh)
{
    const struct mesh_config *config = mesh->context.config;
    return (
        uint8_t)(GOSSIP_SAFETY_REPORTED | (config->min_members > 1 ? GOSSIP_SAFETY_QUORUM : 0) |
                 (config->sessions_need_majority ? GOSSIP_SAFETY_SESSIONS : 0) |
                 (config->persists_topics ? GOSSIP_SAFETY_FILE : 0) |
                 (mesh_config_requires_logins(config) ? GOSSIP_SAFETY_LOGINS : GOSSIP_SAFETY_OPEN));
}

/* Describes a setting that only some of the reporting members have. All nodes name the same member
 * without it, so that a check prints one note. */
static void add_difference(const struct mesh *mesh, struct strbuf *detail, enum gossip_safety bit,
                           const char *setting)
{
    const struct peers *peers = &mesh->services->peers;
    const struct node *lacking = NULL;
    uint32_t reporting = 0, having = 0;
    for (const struct node *node = NULL; (node = peers_next(peers, node)) != NULL;) {
        const struct member *member = membership_find(mesh->membership, node->instance);
        if (member == NULL || member->safety == 0)
            continue;
        reporting++;
        if ((member->safety & bit) != 0)
            having++;
        else if (lacking == NULL || node->instance < lacking->instance)
            lacking = node;
    }
    if (having == 0 || lacking == NULL)
        return;
    strbuf_add(detail, detail->bytes == 0 ? "" : "; ");
    strbuf_add(detail, setting);
    add_number(detail, " on ", having, "");
    add_number(detail, " of ", reporting, " nodes, but not on ");
    strbuf_add_span(detail, peers_name(lacking));
    if (reporting - having > 1)
        add_number(detail, " and ", reporting - having - 1, " more");
}

static bool do_settings_differ(struct mesh *mesh, struct strbuf *detail)
{
    add_difference(mesh, detail, GOSSIP_SAFETY_QUORUM, "writes.min_members is above 1");
    add_difference(mesh, detail, GOSSIP_SAFETY_SESSIONS, "sessions.safety is majority");
    add_difference(mesh, detail, GOSSIP_SAFETY_FILE, "topics.file is set");
    return detail->bytes > 0;
}

static bool is_node_too_old(struct mesh *mesh, struct strbuf *detail)
{
    const struct old_nodes *old = old_nodes_running(mesh->membership);
    if (old != NULL)
        strbuf_add_span(detail, strbuf_span(&old->reason));
    return old != NULL;
}

/* ---- logins ---- */

/* Unlike a login's selection of a handler, this starts no trial of an unresponsive one. */
static bool is_handler_connected(const struct mesh *mesh, struct span name)
{
    struct handler_entry entries[HANDLERS_EXAMINED];
    size_t found = directory_find_handlers(mesh->directory, HANDLER_AUTHENTICATION, name, entries,
                                           HANDLERS_EXAMINED);
    for (size_t i = 0; i < found; i++) {
        if (entries[i].state == SESSION_ACTIVE)
            return true;
    }
    return false;
}

/* auth.on_missing makes no difference: a skipped step either locks the handler's users out too, or
 * lets a later step admit those whom the handler would deny. */
static bool is_auth_handler_missing(struct mesh *mesh, struct strbuf *detail)
{
    const struct auth_chain *chain = sessions_chain(mesh->sessions);
    for (uint32_t i = 0; i < chain->count; i++) {
        const struct auth_chain_rule *rule = &chain->rules[i];
        if (rule->step != AUTH_STEP_HANDLER || is_handler_connected(mesh, auth_chain_name(rule)))
            continue;
        strbuf_add(detail, detail->bytes == 0 ? "no program decides the logins of " : ", ");
        strbuf_add(detail, "handler:");
        strbuf_add_span(detail, auth_chain_name(rule));
    }
    return detail->bytes > 0;
}

static bool are_logins_refused(struct mesh *mesh, struct strbuf *detail)
{
    struct refused_logins *logins = &mesh->conditions.logins;
    if (mesh->context.now_ns - logins->began_ns >= LOGINS_PERIOD_MS * MS_NS) {
        logins->began_ns = mesh->context.now_ns;
        logins->last_begun = mesh->context.counters[COUNTER_authentications_begun] - logins->begun;
        logins->last_refused = mesh->services->auth.refused_for_now - logins->refused;
        logins->begun += logins->last_begun;
        logins->refused += logins->last_refused;
        bool are_many = logins->last_refused > 0 &&
                        logins->last_refused * LOGINS_ONE_OUT_OF >= logins->last_begun;
        logins->periods = are_many ? logins->periods + 1 : 0;
    }
    add_number(detail, "logins were refused for a temporary reason: ", logins->last_refused, "");
    add_number(detail, " in ", LOGINS_PERIOD_MS / 1000, " s");
    return logins->periods >= LOGINS_PERIODS;
}

/* ---- the list ---- */

struct condition_type {
    const char *name, *summary;
    const char *remedy; /* up to 255 bytes; it names no log event, because scripts count those */
    /* Returns whether the condition holds. If so, it has described the case in `detail`. */
    bool (*holds)(struct mesh *mesh, struct strbuf *detail);
    bool is_critical;   /* data or logins are affected already */
    bool names_session; /* so its detail requires view_session */
    uint32_t settle_ms; /* it is pending for this long */
    uint32_t quiet_ms;  /* it is not logged for this long, because routine work passes through it */
};

static const struct condition_type types[] = {
    {"inbox-nearly-full", "An inbox is nearly full",
     "Start or speed up its client, or raise inbox_messages or inbox_bytes for its role in limits, "
     "and reload.",
     .holds = is_inbox_nearly_full, .names_session = true},
    {"messages-dropped", "Acknowledged messages are dropped",
     "Find the sessions with `weftctl events --past`, or look for a group whose members are all "
     "full. Bring their clients or nodes back or raise the limit, and resend what they need.",
     .holds = has_dropped_messages, .is_critical = true},
    {"sessions-stranded", "Durable sessions are stranded",
     "Keep the volumes of those nodes and start them again, or give the sessions up with `weftctl "
     "node remove NAME`.",
     .holds = has_stranded_sessions, .is_critical = true, .settle_ms = LOST_OFFER_MS},
    {"sessions-lost", "Durable sessions were lost",
     "Start their node with its former files if those still exist; otherwise the clients must "
     "subscribe again, and their queued messages must be resent.",
     .holds = has_lost_sessions, .is_critical = true, .settle_ms = LOST_OFFER_MS},
    {"quorum-too-small", "The write quorum is no majority",
     "Raise writes.min_members as `weftctl cluster plan --nodes N` describes, or run `weftctl node "
     "remove NAME` for an absent node that is gone for good.",
     .holds = is_quorum_too_small},
    {"expect-too-high", "The cluster has fewer nodes than expected",
     "Start the missing nodes, or run `weftctl cluster expect N`. With majority writes or without "
     "shared.file, follow `weftctl cluster plan --nodes N`.",
     .holds = is_expect_too_high, .quiet_ms = NODE_RESTART_MS},
    {"expect-too-low", "The cluster has more nodes than expected",
     "Run `weftctl cluster expect N`. With majority writes or without shared.file, follow `weftctl "
     "cluster plan --nodes N`.",
     .holds = is_expect_too_low, .quiet_ms = NODE_RESTART_MS},
    {"auth-handler-missing", "An authentication handler is missing",
     "Start the handler's program, preferably on two nodes, or remove its step from auth.chain.",
     .holds = is_auth_handler_missing, .is_critical = true, .settle_ms = HANDLER_SETTLE_MS},
    {"logins-refused", "Logins keep being refused",
     "Find the reason with `weftctl events --past`. Repair the authentication handlers or their "
     "database, or add handlers, auth.threads or nodes if they are overloaded.",
     .holds = are_logins_refused, .is_critical = true},
    {"inbox-quota-nearly-full", "A tenant's inboxes are near its quota",
     "Start or speed up the tenant's clients, close its abandoned sessions, or raise inbox_bytes "
     "in quotas, and reload.",
     .holds = is_quota_nearly_full, .names_session = true},
    {"inbox-memory-nearly-full", "The memory for inboxes is nearly full",
     "Start or speed up the clients with the longest inboxes, close abandoned sessions, raise "
     "memory.inboxes, or add nodes.",
     .holds = is_inbox_memory_nearly_full},
    {"config-invalid", "The configuration cannot be loaded",
     "Correct the error that the node has logged, and reload before you restart it.",
     .holds = is_config_invalid},
    {"safety-settings-differ", "Only some nodes have a safety setting",
     "Give all nodes the same settings. writes.min_members and sessions.safety take effect with a "
     "reload, and topics.file with a restart.",
     .holds = do_settings_differ, .quiet_ms = NODE_RESTART_MS},
    {"node-too-old", "A node's release is too old for this cluster",
     "Stop that node now. It may be serving clients apart, or ordering writes that this node "
     "lacks.",
     .holds = is_node_too_old},
    {"smaller-side", "Conditional writes and appends are refused",
     "Restore the connection to those nodes, or start them. For a machine that is gone for good, "
     "run `weftctl node remove NAME`.",
     .holds = is_on_smaller_side, .is_critical = true},
};
static_assert(sizeof types / sizeof types[0] == STATS_CONDITIONS, "each one has a gauge");

const char *conditions_name(unsigned number)
{
    return types[number].name;
}

static bool has_lasted(const struct mesh *mesh, const struct condition *condition, uint32_t ms)
{
    return mesh->context.now_ns - condition->since_ns >= ms * MS_NS;
}

/* A node that starts or stops knows too little about the cluster, so it has no conditions. */
static struct condition *evaluate_condition(struct mesh *mesh, unsigned number,
                                            struct strbuf *detail)
{
    struct condition *condition = &mesh->conditions.all[number];
    strbuf_start(detail, "");
    if (condition->state == CONDITION_CLEAR)
        condition->since_ns = mesh->context.now_ns;
    if (mesh->stage != MESH_READY || !types[number].holds(mesh, detail))
        condition->state = CONDITION_CLEAR;
    else if (has_lasted(mesh, condition, types[number].settle_ms))
        condition->state = CONDITION_ACTIVE;
    else
        condition->state = CONDITION_PENDING;
    return condition;
}

/* Evaluates afresh, so that a check right after a change does not pass on the state before it. */
static void write_conditions(void *owner, struct writer *writer, bool names_sessions)
{
    static_assert(STATS_CONDITIONS * (STRBUF_BYTES + 512) <= CONDITIONS_BYTES_MAX, "all fit");
    for (unsigned i = 0; i < STATS_CONDITIONS; i++) {
        struct strbuf detail;
        enum condition_state state = evaluate_condition(owner, i, &detail)->state;
        if (types[i].names_session && !names_sessions)
            strbuf_start(&detail, "the permission view_session shows which session");
        const struct condition_row row = {.name = span_text(types[i].name),
                                          .summary = span_text(types[i].summary),
                                          .detail = strbuf_span(&detail),
                                          .remedy = span_text(types[i].remedy),
                                          .is_critical = types[i].is_critical,
                                          .is_pending = state == CONDITION_PENDING};
        if (state != CONDITION_CLEAR)
            schema_group_encode(&condition_row_schema, &row, writer);
    }
}

void conditions_review(struct mesh *mesh)
{
    mesh->services->commands.write_conditions = write_conditions;
    mesh->services->commands.conditions_owner = mesh;
    membership_publish_safety(mesh->membership, own_safety(mesh));
    for (unsigned i = 0; i < STATS_CONDITIONS; i++) {
        struct strbuf detail;
        struct condition *condition = evaluate_condition(mesh, i, &detail);
        bool is_raised =
            condition->state == CONDITION_ACTIVE && has_lasted(mesh, condition, types[i].quiet_ms);
        if (is_raised == condition->is_logged || mesh->stage != MESH_READY)
            continue;
        condition->is_logged = is_raised;
        outbox_notice(mesh->context.outbox,
                      is_raised ? NOTICE_CONDITION_RAISED : NOTICE_CONDITION_CLEARED, NULL,
                      (struct span[3]){span_text(types[i].name), strbuf_span(&detail),
                                       span_text(types[i].remedy)});
    }
}
