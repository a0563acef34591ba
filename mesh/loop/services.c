/* services.c - the order of initialization and notification of the services. */
#include "mesh/loop/services.h"

#include "mesh/auth/auth_handlers.h"
#include "mesh/commands/command_commit.h"
#include "mesh/commands/command_coverage.h"
#include "mesh/commands/command_dedup.h"
#include "mesh/commands/command_hints.h"
#include "mesh/commands/command_jobs.h"
#include "mesh/commands/command_order.h"
#include "mesh/durable/moves/departure.h"
#include "mesh/durable/named_control.h"
#include "mesh/events/event_sender.h"
#include "mesh/events/event_subscriptions.h"
#include "mesh/events/listeners.h"
#include "mesh/failover/session_replicas.h"
#include "mesh/failover/session_replicator.h"
#include "mesh/filter/filter.h"
#include "mesh/presence/room_members.h"
#include "mesh/presence/room_watchers.h"
#include "mesh/requests/adaptive_limit.h"
#include "mesh/requests/handler_slots.h"
#include "mesh/requests/inflight.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/requests/missing_topics.h"
#include "mesh/requests/registrations.h"
#include "mesh/requests/request_recovery.h"
#include "mesh/requests/request_scheduler.h"
#include "mesh/requests/request_trace.h"
#include "mesh/requests/response_streams.h"
#include "mesh/requests/scatter.h"
#include "mesh/requests/scatter_local.h"
#include "mesh/service_base/lost_reports.h"
#include "mesh/service_base/peers.h"
#include "mesh/sessions/restoration.h"

static void distribute_env(struct services *services)
{
    services->requests.env = services->commands.env = services->auth.env = services->env;
    services->failover.env = services->presence.env = services->events.env = services->env;
    services->grants.env = services->env;
    services->auth.lost.env = &services->env;
}

static bool is_in_handover(const void *self, const struct session *session)
{
    const struct services *services = self;
    return named_control_is_moving(services->durable, session);
}

static void track_handlers(struct services *services)
{
    struct requests *requests = &services->requests;
    struct memory *memory = &services->env.context->memory;
    requests->route_cache = memory_new(memory, MEMORY_TABLES, sizeof(struct route_cache));
    requests->metrics = memory_new(memory, MEMORY_TABLES, sizeof(struct request_metrics));
    services->commands.next_login_queue = auth_handlers_next_queue;
    services->commands.auth = &services->auth;
    handler_health_init(&requests->health, &requests->env);
    handler_failures_init(&requests->failures, &requests->env);
    keyed_init(&requests->splits, &requests->env.context->memory, requests->env.context->instance);
    requests->on_limit_review = adaptive_limit_review;
    handler_slots_init(requests);
    request_trace_init(requests);
    stream_backlog_init(&requests->backlogs, &requests->env);
    request_queues_init(requests, request_scheduler_poll);
}

static void track_moves(struct services *services)
{
    struct requests *requests = &services->requests;
    moving_handlers_init(&requests->moving, &services->env, requests->local_handlers);
    recent_moves_init(&requests->recent, &services->env, &requests->moving);
    requests->recent.is_in_handover = is_in_handover;
    requests->recent.owner = services;
}

/* Requests to filters report what they miss as commands do, which are in a higher layer. */
static void connect_coverage(struct requests *requests, struct commands *commands)
{
    requests->report_gaps = command_coverage_of_request;
    requests->count_stranded = command_coverage_count_stranded;
    requests->gaps_owner = commands;
}

struct services *services_new(struct context *context, struct sessions *sessions,
                              struct directory *directory, struct topics *topics)
{
    struct services *services = memory_new(&context->memory, MEMORY_TABLES, sizeof *services);
    if (services == NULL)
        return NULL;
    services->env = (struct service_env){.context = context,
                                         .sessions = sessions,
                                         .directory = directory,
                                         .topics = topics,
                                         .peers = &services->peers,
                                         .lost_nodes = &services->lost_nodes,
                                         .last_members = &services->last_members,
                                         .tombstones = &services->tombstones,
                                         .status = &services->status};
    struct requests *requests = &services->requests;
    struct commands *commands = &services->commands;
    struct failover *failover = &services->failover;
    struct auth *auth = &services->auth;
    auth->requests = commands->requests = requests;
    commands->failover = failover;
    connect_coverage(requests, commands);
    requests->is_subscribed = emitter_is_subscribed;
    requests->device_handler.kind = HANDLER_DIRECT;
    tombstones_init(&services->env);
    lost_reports_init(&services->env);
    commands->on_timeout = commands_due;
    requests->on_timeout = request_recovery_due;
    distribute_env(services);
    /* Requests from other nodes have a table of the same size, so that neither kind can crowd out
     * the other. */
    uint32_t inflight_max = context->config->requests_in_flight_max;
    bool is_ok = peers_init(&services->peers, context) && command_gather_init(commands) &&
                 command_jobs_init(commands) && listeners_init(&services->events) &&
                 event_subscriptions_init(&services->events) &&
                 event_sender_init(&services->events) && room_watchers_init(&services->presence) &&
                 scatter_init(requests) && scatter_local_init(requests) &&
                 grant_confirm_init(&services->grants) && handler_silence_init(requests);
    commands->dedup = command_dedup_new(context);
    auth->logins = pending_logins_new(context, sessions);
    auth->pending = auth_requests_new(context, sessions_capacity(sessions));
    requests->missing = missing_topics_new(requests);
    track_handlers(services);
    services->env.filters = filter_engine_new(&context->memory);
    distribute_env(services); /* again, now with the filter engine */
    requests->table = inflight_new(context, inflight_max, inflight_max, sessions_capacity(sessions),
                                   context->config->gossip.members_max + 1,
                                   scatter_table_capacity(context->config));
    requests->local_handlers = local_handlers_new(context, sessions_capacity(sessions));
    track_moves(services);
    services->presence.members = room_members_new(context, sessions_capacity(sessions));
    failover->arrivals = failover_new(context);
    failover->replicator = session_replicator_new(context, failover);
    failover->replicas = session_replicas_new(context, failover);
    commands->emitter = services->emitter = is_ok ? emitter_new(&services->env) : NULL;
    requests->emitter = failover->emitter = services->emitter;
    if (services->emitter != NULL)
        commands->durable = services->durable = durable_new(&services->env, services->emitter);
    returning_clients_init(&auth->returning, &services->env, services->durable);
    hashmap_init(&auth->known, &context->memory, MEMORY_TABLES, auth->returning.by_key.salt);
    hashmap_init(&auth->denied, &context->memory, MEMORY_TABLES, auth->returning.by_key.salt);
    if (services->durable == NULL || requests->local_handlers == NULL ||
        requests->route_cache == NULL || services->env.filters == NULL || commands->dedup == NULL ||
        requests->table == NULL || auth->logins == NULL || auth->pending == NULL ||
        requests->missing == NULL || requests->metrics == NULL ||
        services->presence.members == NULL || failover->arrivals == NULL ||
        failover->replicator == NULL || failover->replicas == NULL)
        services_destroy(&services);
    return services;
}

void services_destroy(struct services **services)
{
    struct services *self = *services;
    if (self == NULL)
        return;
    durable_destroy(&self->durable);
    emitter_destroy(&self->emitter);
    request_queues_clear(&self->requests);
    handler_slots_clear(&self->requests);
    response_streams_clear(&self->requests);
    inflight_destroy(&self->requests.table);
    memory_free(&self->env.context->memory, MEMORY_TABLES, self->requests.route_cache,
                sizeof(struct route_cache));
    memory_free(&self->env.context->memory, MEMORY_TABLES, self->requests.metrics,
                sizeof(struct request_metrics));
    scatter_clear(&self->requests);
    scatter_local_clear(&self->requests);
    local_handlers_destroy(&self->requests.local_handlers);
    pending_logins_destroy(&self->auth.logins);
    auth_handlers_clear(&self->auth);
    auth_requests_destroy(&self->auth.pending);
    lost_handlers_clear(&self->auth.lost);
    returning_clients_clear(&self->auth.returning);
    hashmap_clear(&self->auth.known);
    hashmap_clear(&self->auth.denied);
    missing_topics_destroy(&self->requests.missing);
    recent_moves_clear(&self->requests.recent);
    moving_handlers_clear(&self->requests.moving);
    handler_health_clear(&self->requests.health);
    handler_failures_clear(&self->requests.failures);
    keyed_clear(&self->requests.splits);
    handler_silence_clear(&self->requests);
    room_members_destroy(&self->presence.members);
    failover_destroy(&self->failover.arrivals);
    session_replicator_destroy(&self->failover.replicator);
    session_replicas_destroy(&self->failover.replicas);
    command_gather_clear(&self->commands);
    command_jobs_clear(&self->commands);
    command_commit_clear(&self->commands);
    command_hints_clear(&self->commands);
    command_order_clear(&self->commands);
    tombstones_clear(&self->env);
    lost_reports_clear(&self->env);
    last_members_clear(&self->env);
    grant_confirm_clear(&self->grants);
    listeners_clear(&self->events);
    event_subscriptions_clear(&self->events);
    event_sender_clear(&self->events);
    room_watchers_clear(&self->presence);
    command_dedup_destroy(&self->commands.dedup);
    filter_engine_destroy(&self->env.filters);
    peers_clear(&self->peers);
    memory_free(&self->env.context->memory, MEMORY_TABLES, self, sizeof *self);
    *services = NULL;
}

void services_node_joined(struct services *services, uint64_t instance, struct span name,
                          struct span zone)
{
    /* The table is as large as that of membership, so it cannot be full. Without memory the node is
     * never selected; requests that need it end with CLUSTER_ROUTING. */
    if (peers_joined(&services->peers, instance, name, zone)) {
        const struct node *node = peers_find(&services->peers, instance);
        emitter_node_joined(services->emitter, node);
        durable_node_joined(services->durable, instance);
        listeners_notify(&services->events, EVENT_MEMBER_JOINED, node);
    }
    grant_confirm_node_joined(&services->grants, instance);
    lost_nodes_returned(&services->env, instance);
    missing_topics_review(&services->requests);
    event_subscriptions_node_joined(&services->events, instance);
    session_replicator_members_changed(&services->failover);
}

void services_node_suspected(struct services *services, uint64_t instance, bool is_suspected)
{
    struct node *node = peers_find(&services->peers, instance);
    if (node == NULL)
        return;
    node->is_suspected = is_suspected;
    listeners_notify(&services->events,
                     is_suspected ? EVENT_MEMBER_SUSPECTED : EVENT_MEMBER_REFUTED, node);
}

void services_node_gone(struct services *services, uint64_t instance, uint64_t incarnation,
                        enum event_member event_type)
{
    struct node *node = peers_find(&services->peers, instance);
    bool keeps_file =
        event_type == EVENT_MEMBER_LEFT && node != NULL && departure_keeps_files(services->durable);
    bool has_stopped = event_type != EVENT_MEMBER_FAILED;
    lost_nodes_gone(&services->env, instance, incarnation, has_stopped, keeps_file);
    event_subscriptions_node_gone(&services->events, instance);
    durable_node_gone(services->durable, instance, has_stopped);
    if (node == NULL || instance == services->env.context->instance)
        return;
    listeners_notify(&services->events, event_type, node);
    emitter_node_gone(services->emitter, node);
    commands_node_lost(&services->commands, node, "was lost before it answered");
    request_recovery_link(&services->requests, node, true); /* frees the node's slot */
    auth_handlers_node_gone(&services->auth, instance);
    session_replicator_members_changed(&services->failover);
}

void services_replies_lost(struct services *services, uint64_t instance)
{
    struct node *node = peers_find(&services->peers, instance);
    if (node == NULL)
        return;
    commands_node_lost(&services->commands, node, "lost its connection before it answered");
    request_recovery_link(&services->requests, node, false);
    auth_handlers_link_lost(&services->auth, instance);
}

void services_link_lost(struct services *services, uint64_t instance)
{
    if (peers_find(&services->peers, instance) == NULL)
        return;
    emitter_link_lost(services->emitter);
    services_replies_lost(services, instance);
    event_sender_link_lost(&services->events, instance);
    session_replicator_link_lost(&services->failover, instance);
}

void services_session_opened(struct services *services, struct session *session)
{
    room_members_session_opened(&services->presence, session);
    event_sender_session_opened(&services->events, session);
    session_replicator_changed(&services->failover, session, session->epoch > 0);
}

/* Updates the replicas and a pending handover. A revoked role must not return after a failover. */
static void replicate_change(struct services *services, struct session *session, unsigned changes)
{
    if (!sessions_drain_has_moved(session))
        session_replicator_changed(&services->failover, session,
                                   (changes & SESSION_CHANGED_ROLES) != 0);
    session_replicator_handover_changed(&services->failover, session);
}

void services_session_moved(struct services *services, struct session *session)
{
    session->reason = CLOSE_REASON_MOVED; /* suppresses the `closed` event */
    listeners_session_ended(&services->events, session);
    room_watchers_session_ended(&services->presence, session);
    event_sender_session_ended(&services->events, session);
    session_replicator_ended(&services->failover, session);
}

void services_count_registrations(struct services *services, struct session *session)
{
    restoration_set_registrations(
        services->env.sessions, session,
        local_handlers_count_of(services->requests.local_handlers, session->slot) +
            listeners_count_of(&services->events, session) +
            room_members_count_of(&services->presence, session) +
            room_watchers_count_of(&services->presence, session));
}

uint32_t services_in_flight(const struct services *services, const struct session *session)
{
    struct inflight_table *table = services->requests.table;
    uint32_t count = inflight_of_session(table, session->slot) + session->operations;
    const struct inflight *inflight =
        inflight_first(table, INFLIGHT_HANDLER, INFLIGHT_AT_SESSION, session->slot);
    const struct pending_command *pending = NULL;
    while (inflight != NULL) {
        uint32_t next = inflight->ends[INFLIGHT_HANDLER].next;
        count += inflight->left;
        inflight = next == INFLIGHT_NONE ? NULL : inflight_at(table, next);
    }
    while ((pending = records_next(services->commands.pending, pending)) != NULL)
        count += pending->requester == session->slot;
    count +=
        stream_backlog_exists(&services->requests.backlogs, INFLIGHT_AT_SESSION, session->slot);
    count += scatter_table_count_of(&services->requests, session->slot);
    count += auth_requests_count(services->auth.pending, session->slot);
    return count + emitter_in_flight(services->emitter, session) +
           grant_confirm_in_flight(&services->grants, session);
}

struct session_work services_work_of(const struct services *services, const struct session *session)
{
    struct inflight_table *table = services->requests.table;
    struct session_work work = {.oldest_request_ns = services->env.context->now_ns,
                                .is_serving =
                                    auth_requests_count(services->auth.pending, session->slot) > 0};
    for (enum inflight_side side = 0; side < INFLIGHT_SIDES; side++) {
        const struct inflight *at = inflight_first(table, side, INFLIGHT_AT_SESSION, session->slot);
        while (at != NULL) {
            uint32_t next = at->ends[side].next;
            work.is_serving |= side == INFLIGHT_HANDLER;
            work.is_serving_direct |= side == INFLIGHT_HANDLER && at->is_to_session;
            if (at->begun_ns < work.oldest_request_ns)
                work.oldest_request_ns = at->begun_ns;
            at = next == INFLIGHT_NONE ? NULL : inflight_at(table, next);
        }
    }
    for (const struct scatter *at = NULL;
         (at = scatter_table_next_of(&services->requests, session->slot, at)) != NULL;) {
        if (at->started_ns < work.oldest_request_ns)
            work.oldest_request_ns = at->started_ns;
    }
    return work;
}

void services_session_changed(struct services *services, struct session *session, unsigned changes)
{
    const unsigned of_record =
        SESSION_CHANGED_PROPERTIES | SESSION_CHANGED_ROLES | SESSION_CHANGED_RECORD;
    const unsigned of_events =
        SESSION_CHANGED_PROPERTIES | SESSION_CHANGED_ROLES | SESSION_CHANGED_STATE;
    bool is_away = sessions_state(session) == SESSION_DISCONNECTED;
    bool is_here = !sessions_drain_has_moved(session);
    if (is_here)
        room_members_session_changed(&services->presence, session, changes);
    if ((changes & of_events) != 0 && is_here)
        event_sender_session_changed(&services->events, session, changes & of_events);
    if ((changes & of_record) != 0 && sessions_state(session) != SESSION_CLOSED)
        replicate_change(services, session, changes);
    emitter_session_changed(services->emitter, session, changes);
    if (session->terms != NULL)
        durable_session_changed(services->durable, session, changes);
    if ((changes & SESSION_CHANGED_BACK) != 0) {
        request_recovery_returned(&services->requests, session);
        moving_handlers_resumed(&services->requests.moving, session);
    }
    if ((changes & SESSION_CHANGED_LOSSY) != 0)
        room_watchers_session_lossy(&services->presence, session);
    /* A named session has reported the end of its connection before it went offline. */
    if (is_away && (changes & SESSION_CHANGED_STATE) != 0 && session->terms == NULL)
        moving_handlers_disconnected(&services->requests.moving, session);
    if (is_away && (changes & (SESSION_CHANGED_STATE | SESSION_CHANGED_AWAY)) != 0) {
        request_recovery_connection(&services->requests, session,
                                    (changes & SESSION_CHANGED_AWAY) != 0);
        auth_handlers_connection_lost(&services->auth, session);
    }
}

void services_update(struct services *services)
{
    if (moving_handlers_update(&services->requests.moving)) {
        request_recovery_moves(&services->requests);
        auth_handlers_resume_waiting(&services->auth);
    }
    request_scheduler_update(&services->requests);
    route_cache_reset(services->requests.route_cache);
    if (services->auth.lost.count > 0)
        lost_handlers_update(&services->auth.lost);
    registrations_update(&services->requests);
    event_subscriptions_update(&services->events);
    event_sender_update(&services->events);
    room_watchers_update(&services->presence);
    session_replicator_update(&services->failover);
    if (services->commands.hints.handoffs.count > 0)
        command_hints_update(&services->commands);
    if (services->commands.held.count > 0)
        commands_update(&services->commands);
}

static void end_session(struct services *services, struct session *session, bool is_final)
{
    listeners_session_ended(&services->events, session);
    room_watchers_session_ended(&services->presence, session);
    if (is_final)
        event_sender_session_ended(&services->events, session);
    commands_session_ended(&services->commands, session);
    scatter_session_ended(&services->requests, session);
    auth_abandon(&services->auth, session);
    auth_handlers_session_ended(&services->auth, session);
    failover_abandon(&services->failover, session);
    session_replicator_handover_ended(&services->failover, session);
    session_replicator_ended(&services->failover, session);
    request_recovery_session(&services->requests, session);
    local_handlers_session_ended(services->requests.local_handlers, session->slot);
    room_members_session_ended(&services->presence, session);
}

void services_session_ended(struct services *services, struct session *session)
{
    /* A lost node that it came from may still list it, and lookups would find it unreachable. */
    if (sessions_extras(session)->arrived != 0 &&
        session->reason == CLOSE_REASON_CLOSED_BY_CLIENT &&
        directory_locate(services->env.directory, session->id).is_host_down)
        tombstones_note_end(&services->env, session->id);
    recent_moves_session_ended(&services->requests.recent, session);
    end_session(services, session, true);
}

void services_connection_ended(struct services *services, struct session *session)
{
    end_session(services, session, false);
}

void services_permissions_changed(struct services *services, struct session *session)
{
    missing_topics_review(&services->requests);
    emitter_permissions_changed(services->emitter, session);
    response_streams_recheck(&services->requests, session);
    registrations_permissions_changed(&services->requests, session);
    request_recovery_permissions(&services->requests, session);
    listeners_permissions_changed(&services->events, session);
    room_members_permissions_changed(&services->presence, session);
    room_watchers_permissions_changed(&services->presence, session);
}

void services_check(const struct services *services)
{
    const uint64_t *counters = services->env.context->counters;
    uint64_t outcomes = (uint64_t)inflight_own(services->requests.table) +
                        records_count(services->requests.scatters);
    for (int i = COUNTER_requests_ok; i <= COUNTER_requests_other; i++)
        outcomes += counters[i];
    require(outcomes == counters[COUNTER_requests_received]);
    require(!services->commands.deferred.is_open);
    inflight_check(services->requests.table);
    emitter_check(services->emitter);
    durable_check(services->durable);
    scatter_table_check(&services->requests);
    scatter_local_check(&services->requests);
    local_handlers_check(services->requests.local_handlers);
    auth_check(&services->auth);
    auth_requests_check(services->auth.pending);
    event_subscriptions_check(&services->events);
    event_sender_check(&services->events);
    room_watchers_check(&services->presence);
    command_dedup_check(services->commands.dedup);
    command_jobs_check(&services->commands);
    records_check(services->commands.pending);
    records_check(services->grants.pending);
    failover_check(&services->failover);
    session_replicator_check(&services->failover);
    session_replicas_check(&services->failover);
}
