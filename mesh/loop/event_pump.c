/* event_pump.c - the order in which modules receive member and session events. */
#include "mesh/loop/event_pump.h"

#include "mesh/auth/auth_handlers.h"
#include "mesh/commands/command_hints.h"
#include "mesh/emit/publish/system_events.h"
#include "mesh/emit/publish/window.h"
#include "mesh/failover/session_replicator.h"
#include "mesh/loop/drain_progress.h"
#include "mesh/loop/report.h"
#include "mesh/presence/room_members.h"
#include "mesh/requests/missing_topics.h"
#include "mesh/sessions/restoration.h"
#include "mesh/sessions/session_capacity.h"
#include "mesh/sessions/session_grants.h"
#include "mesh/sessions/session_import.h"
#include "mesh/sessions/session_lifecycle.h"
#include "mesh/sessions/session_named.h"
#include "mesh/sessions/session_table.h"
#include "mesh/shared_config/shared_push.h"

static void on_named_opened(void *self, struct session *session)
{
    const struct mesh *mesh = self;
    services_session_opened(mesh->services, session);
    system_events_update(mesh->services->emitter, session);
}

static bool has_input(void *self, const struct session *session)
{
    struct mesh *mesh = self;
    return backlog_has(&mesh->backlog, CHANNEL_CLIENT, session->connection);
}

void event_pump_init(struct mesh *mesh)
{
    durable_set_hooks(mesh->services->durable,
                      (struct durable_hooks){mesh, on_named_opened, has_input});
}

void event_pump_link_lost(struct mesh *mesh, uint64_t instance)
{
    topics_link_lost(mesh->topics, instance); /* first: it inspects what has left the queue */
    services_link_lost(mesh->services, instance);
}

/* Redials a member, so that callers that need it fail instead of waiting. */
static void redial_member(struct mesh *mesh, uint64_t instance, bool includes_gossip)
{
    struct link *link = links_of_instance(mesh->context.links, instance);
    if (link == NULL)
        return;
    if (includes_gossip)
        links_redial(mesh->context.links, link, CHANNEL_GOSSIP);
    if (links_redial(mesh->context.links, link, CHANNEL_FORWARD))
        event_pump_link_lost(mesh, instance);
}

static void dispatch_member_event(struct mesh *mesh, const struct member_event *event)
{
    const struct member *member = membership_find(mesh->membership, event->instance);
    uint64_t incarnation = member == NULL ? 0 : member->incarnation;
    uint32_t alive = membership_alive(mesh->membership); /* without this node once it has left */
    mesh->context.peers = alive > 0 ? alive - 1 : 0;
    switch (event->kind) {
    case MEMBER_EVENT_JOINED:
        if (member == NULL)
            break; /* one frame reported both its join and its replacement: REPLACED is next */
        features_member_joined(&mesh->context.features, event->instance,
                               span_text(member->version));
        command_hints_announce(&mesh->services->commands, event->instance);
        directory_member_joined(mesh->directory, event->instance);
        topics_member_joined(mesh->topics, event->instance);
        services_node_joined(mesh->services, event->instance, span_text(member->name),
                             span_text(member->zone));
        if (peers_find(&mesh->services->peers, event->instance) != NULL)
            peers_set_address(peers_find(&mesh->services->peers, event->instance),
                              span_text(member->gossip_address));
        shared_config_members_joined(mesh->shared, event->instance);
        report_members_changed(mesh, true);
        break;
    case MEMBER_EVENT_SUSPECTED: /* a suspected member is still served and used */
    case MEMBER_EVENT_REFUTED:
        services_node_suspected(mesh->services, event->instance,
                                event->kind == MEMBER_EVENT_SUSPECTED);
        break;
    case MEMBER_EVENT_FAILED:
        features_member_gone(&mesh->context.features, event->instance);
        directory_member_failed(mesh->directory, event->instance);
        topics_member_lost(mesh->topics, event->instance, false);
        services_node_gone(mesh->services, event->instance, incarnation, EVENT_MEMBER_FAILED);
        shared_config_members_gone(mesh->shared, event->instance);
        report_members_changed(mesh, false);
        break;
    case MEMBER_EVENT_LEFT:
    case MEMBER_EVENT_REPLACED:
        features_member_gone(&mesh->context.features, event->instance);
        directory_member_gone(mesh->directory, event->instance);
        topics_member_lost(mesh->topics, event->instance, true);
        services_node_gone(mesh->services, event->instance, incarnation,
                           event->kind == MEMBER_EVENT_LEFT ? EVENT_MEMBER_LEFT
                                                            : EVENT_MEMBER_REPLACED);
        shared_config_members_gone(mesh->shared, event->instance);
        report_members_changed(mesh, false);
        break;
    case MEMBER_EVENT_HELD_DEAD:
        topics_declared_dead(mesh->topics);
        window_withdraw_abandoned(mesh->services->emitter);
        failover_held_dead(&mesh->services->failover);
        durable_held_dead(mesh->services->durable);
        break;
    case MEMBER_EVENT_SILENT:
    case MEMBER_EVENT_STALLED:
        redial_member(mesh, event->instance, event->kind == MEMBER_EVENT_SILENT);
        break;
    case MEMBER_EVENT_LOG_HEAD:
        directory_log_head(mesh->directory, event->instance, event->log_head);
        break;
    }
}

static void open_session(struct mesh *mesh, struct session *session)
{
    if (!session_capacity_admit(mesh->sessions, session))
        return;
    const char *errmsg = quotas_admit_session(&mesh->sessions->quotas, session);
    if (errmsg != NULL) {
        sessions_reject(mesh->sessions, session, ERROR_LIMIT_REACHED, span_text(errmsg));
        return;
    }
    enum error error = directory_session_opened(mesh->directory, session->id);
    if (error == ERROR_OK) {
        session_lifecycle_welcome(mesh->sessions, session);
        services_session_opened(mesh->services, session);
    } else {
        sessions_reject(mesh->sessions, session, ERROR_LIMIT_REACHED,
                        span_text("the session directory is full; try another node"));
    }
}

void event_pump_permissions_changed(struct mesh *mesh, struct session *session)
{
    services_permissions_changed(mesh->services, session);
    topics_permissions_changed(mesh->topics, session);
}

static void dispatch_session_change(struct mesh *mesh, struct session *session, unsigned changes)
{
    enum session_state state = sessions_state(session);
    if ((changes & SESSION_CHANGED_STATE) != 0 && state != SESSION_CLOSED)
        directory_session_changed(mesh->directory, session->id, state);
    if ((changes & (SESSION_CHANGED_ROLES | SESSION_CHANGED_GRANTS)) != 0 &&
        state != SESSION_CLOSED) {
        event_pump_permissions_changed(mesh, session);
        auth_handlers_permissions_changed(&mesh->services->auth, session);
    }
    services_session_changed(mesh->services, session, changes);
}

/* Removes a session's handlers, listener and rooms from the directory. */
static void remove_registrations(struct directory *directory, struct session_id id)
{
    struct handler_cursor cursor = {0};
    enum handler_kind kind;
    struct span path;
    while (directory_handler_of_session(directory, id, &cursor, &kind, &path)) {
        if ((unsigned)kind < OWNERSHIP_KIND_NODE_INTEREST)
            (void)directory_handler_unregistered(directory, kind, path, id);
    }
}

/* A named session may continue offline. All that only a connected client can use ends. */
static void end_session(struct mesh *mesh, struct session *session)
{
    lost_handlers_session_ending(&mesh->services->auth.lost, session);
    moving_handlers_disconnected(&mesh->services->requests.moving, session);
    if (session->terms != NULL)
        room_members_connection_ending(&mesh->services->presence, session);
    bool continues =
        session->terms != NULL && durable_session_ended(mesh->services->durable, session);
    const struct session_holdings holdings = restoration_holdings(session);
    if (continues) {
        remove_registrations(mesh->directory, session->id);
        services_connection_ended(mesh->services, session);
    } else {
        if (session->reason == CLOSE_REASON_MOVED ||
            !session_import_continues_elsewhere(mesh->sessions, session))
            directory_session_closed(mesh->directory, session->id);
        emitter_session_ended(mesh->services->emitter, session);
        services_session_ended(mesh->services, session);
    }
    topics_session_ended(mesh->topics, session);
    shared_push_session_ended(mesh->shared, session);
    if (continues) {
        restoration_reserve(mesh->sessions, session, holdings);
        session_named_park(mesh->sessions, session);
    } else {
        sessions_free(mesh->sessions, session);
    }
}

/* Updates the directory first, so that no request is routed to a session that has just ended. */
static void dispatch_session_event(struct mesh *mesh, const struct session_event *event)
{
    struct session *session = event->session;
    system_events_update(mesh->services->emitter, session);
    switch (event->kind) {
    case SESSION_EVENT_OPENING:
        if (session->terms != NULL)
            durable_login(mesh->services->durable, session);
        else if (session_grants_refusal(mesh->sessions, session) != NULL)
            sessions_reject(mesh->sessions, session, ERROR_NOT_READY,
                            span_text(session_grants_refusal(mesh->sessions, session)));
        else
            open_session(mesh, session);
        break;
    case SESSION_EVENT_ARRIVED:
        if (failover_open(&mesh->services->failover, session))
            services_session_opened(mesh->services, session);
        break;
    case SESSION_EVENT_CHANGED:
        dispatch_session_change(mesh, session, event->changes);
        break;
    case SESSION_EVENT_ENDED:
        end_session(mesh, session);
        break;
    }
}

/* Closes the sessions that another node has claimed, for example after a partition has healed. */
static void close_lost_sessions(struct mesh *mesh)
{
    struct session_id id;
    uint64_t winner;
    while (directory_next_lost(mesh->directory, &id, &winner)) {
        struct session *session = sessions_find(mesh->sessions, id);
        if (session == NULL || session->terms != NULL) /* mesh/durable ranks those by name */
            continue;
        /* It has ended there already. That ends it here too if its client was just moving there,
         * but an old claim from behind a partition must not end a session that is in use. */
        if (directory_locate(mesh->directory, id).instance == mesh->context.instance &&
            (sessions_extras(session)->handover.instance != winner ||
             sessions_extras(session)->handover.until_ns <= mesh->context.now_ns))
            continue;
        session_replicator_handover_claimed(&mesh->services->failover, session);
        auth_session_moved(&mesh->services->auth, session);
        if (!drain_progress_retain(mesh, session))
            sessions_close(mesh->sessions, session, CLOSE_REASON_MOVED,
                           span_text("the session has moved to another node"));
    }
}

static bool has_events(const struct mesh *mesh)
{
    return membership_has_event(mesh->membership) || directory_has_lost(mesh->directory) ||
           sessions_has_event(mesh->sessions) || durable_has_work(mesh->services->durable);
}

void event_pump_dispatch(struct mesh *mesh)
{
    struct member_event member;
    struct session_event session;
    while (has_events(mesh)) {
        while (membership_next_event(mesh->membership, &member))
            dispatch_member_event(mesh, &member);
        close_lost_sessions(mesh);
        while (sessions_next_event(mesh->sessions, &session))
            dispatch_session_event(mesh, &session);
        if (durable_has_work(mesh->services->durable))
            durable_update(mesh->services->durable);
    }
}

static bool dispatch_if_pending(struct mesh *mesh)
{
    if (!has_events(mesh))
        return false;
    event_pump_dispatch(mesh);
    return true;
}

/* Notifies missing-topic handlers of subscriptions that match no topic. */
static void notify_missing_topics(struct mesh *mesh)
{
    struct topics_missing missing;
    while (topics_next_missing(mesh->topics, &missing)) {
        const struct session *session = sessions_find(mesh->sessions, missing.session);
        if (session != NULL)
            missing_topics_subscribed(&mesh->services->requests, session, missing.selector);
    }
}

void event_pump_run(struct mesh *mesh)
{
    event_pump_dispatch(mesh);
    if (mesh->services->lost_nodes.published != mesh->services->lost_nodes.changes)
        lost_nodes_publish(&mesh->services->env);
    services_update(mesh->services);
    topics_advance(mesh->topics);
    notify_missing_topics(mesh);
    do {
        emitter_update(mesh->services->emitter);
    } while (dispatch_if_pending(mesh)); /* a session may have ended because of what it was sent */
    lifecycle_ready_update(mesh);
    step_out_update(mesh);
    if (context_min_members(&mesh->context) > 1)
        minority_update(mesh);
    membership_publish(mesh->membership, sessions_open(mesh->sessions), mesh->lag_us,
                       directory_log_version(mesh->directory));
    shutdown_update(mesh);
}

bool event_pump_run_if_pending(struct mesh *mesh)
{
    if (!has_events(mesh))
        return false;
    event_pump_run(mesh);
    return true;
}
