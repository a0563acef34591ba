/* listeners.c - a session that reads its member events too slowly is closed when its queue is full;
 * the others do not wait for it.
 *
 * (N1) a session is in the list at most once, and only while it is open
 * (N2) a listener first gets the current members, then each change; both come from the peer
 *      table */
#include "mesh/events/listeners.h"

#include "mesh/base/strbuf.h"
#include "mesh/events/event_sender.h"
#include "mesh/events/event_subscriptions.h"
#include "mesh/service_base/authorize.h"
#include "mesh/service_base/peers.h"

struct listener {
    struct list_node link; /* in events->listening */
    uint64_t correlation;  /* LISTEN's */
    uint64_t sequence;     /* of its last event */
};

bool listeners_init(struct event_service *events)
{
    uint32_t capacity = sessions_capacity(events->env.sessions);
    events->listeners = memory_new(&events->env.context->memory, MEMORY_TABLES,
                                   capacity * sizeof *events->listeners);
    return events->listeners != NULL;
}

void listeners_clear(struct event_service *events)
{
    memory_free(&events->env.context->memory, MEMORY_TABLES, events->listeners,
                sessions_capacity(events->env.sessions) * sizeof *events->listeners);
    events->listeners = NULL;
}

static void send_event(struct event_service *events, uint32_t slot, enum event_member type,
                       const struct node *node)
{
    struct listener *listener = &events->listeners[slot];
    struct event event = {
        .what = LISTEN_MEMBER,
        .event = (uint8_t)type,
        .node = peers_name(node),
        .zone = peers_zone(node),
        .instance = node->instance,
        .sequence = ++listener->sequence,
    };
    struct outgoing message = {
        .kind = KIND_EVENT,
        .correlation = listener->correlation,
        .schema = &event_schema,
        .fields = &event,
        .consumes_credit = true,
    };
    sessions_send(events->env.sessions, sessions_at(events->env.sessions, slot), &message);
}

void listeners_notify(struct event_service *events, enum event_member type, const struct node *node)
{
    for (struct list_node *at = events->listening.first; at != NULL; at = at->next)
        send_event(events, (uint32_t)(CONTAINER_OF(at, struct listener, link) - events->listeners),
                   type, node);
}

static void send_members(struct event_service *events, uint32_t slot)
{
    const struct node *node = NULL;
    while ((node = peers_next(events->env.peers, node)) != NULL) {
        send_event(events, slot, EVENT_MEMBER_JOINED, node);
        if (node->is_suspected)
            send_event(events, slot, EVENT_MEMBER_SUSPECTED, node);
    }
}

static void add_listener(struct event_service *events, uint32_t slot, uint64_t correlation)
{
    struct listener *listener = &events->listeners[slot];
    *listener = (struct listener){.correlation = correlation};
    list_prepend(&events->listening, &listener->link);
}

static void remove_listener(struct event_service *events, const struct session *session)
{
    list_remove(&events->listening, &events->listeners[session->slot].link);
}

static void deny_listen(struct event_service *events, struct session *session, uint64_t correlation,
                        enum permission permission)
{
    struct strbuf text;
    permissions_format_denied(&text, permission, (struct span){0});
    sessions_send_error(events->env.sessions, session, correlation, ERROR_ACCESS_DENIED,
                        strbuf_span(&text));
}

static bool may_listen(const struct event_service *events, const struct session *session,
                       enum listen_what what)
{
    return sessions_is_permitted(events->env.sessions, session, authorize_of_listen((uint8_t)what),
                                 (struct span){0});
}

void listeners_permissions_changed(struct event_service *events, struct session *session)
{
    const struct listener *listener = &events->listeners[session->slot];
    const struct event_subscription *subscription = event_subscriptions_find(events, session);
    if (list_has(&events->listening, &listener->link) &&
        !may_listen(events, session, LISTEN_MEMBER)) {
        deny_listen(events, session, listener->correlation, authorize_of_listen(LISTEN_MEMBER));
        remove_listener(events, session);
    }
    if (subscription != NULL && !may_listen(events, session, LISTEN_SESSION)) {
        deny_listen(events, session, subscription->correlation,
                    authorize_of_listen(LISTEN_SESSION));
        event_subscriptions_forget(events, session);
    }
}

void listeners_session_ended(struct event_service *events, const struct session *session)
{
    remove_listener(events, session);
    event_subscriptions_forget(events, session);
}

static void listen_to_members(struct event_service *events, struct session *session,
                              uint64_t correlation)
{
    remove_listener(events, session); /* a second LISTEN replaces the first */
    sessions_send_done(events->env.sessions, session, correlation);
    add_listener(events, session->slot, correlation);
    send_members(events, session->slot);
}

static void stop_listening(struct event_service *events, struct session *session,
                           enum listen_what what, uint64_t correlation)
{
    if (what == LISTEN_SESSION)
        event_subscriptions_forget(events, session);
    else
        remove_listener(events, session);
    sessions_send_done(events->env.sessions, session, correlation);
}

void listeners_from_session(struct event_service *events, struct session *session,
                            const struct message *message, const struct listen *listen)
{
    bool is_known = listen->what == LISTEN_SESSION || listen->what == LISTEN_MEMBER;
    bool is_denied = is_known && message->kind == KIND_LISTEN &&
                     !may_listen(events, session, (enum listen_what)listen->what);
    if (is_denied)
        deny_listen(events, session, message->correlation, authorize_of_listen(listen->what));
    else if (!is_known)
        sessions_send_error(events->env.sessions, session, message->correlation,
                            ERROR_INVALID_ARGUMENT,
                            span_text("this version supports events of sessions (what 1), members "
                                      "(what 2) or a room (what 4)"));
    else if (message->kind == KIND_UNLISTEN)
        stop_listening(events, session, (enum listen_what)listen->what, message->correlation);
    else if (listen->what == LISTEN_SESSION)
        event_subscriptions_listen(events, session, message->correlation, listen);
    else
        listen_to_members(events, session, message->correlation);
}

enum error listeners_from_node(struct event_service *events, uint64_t instance,
                               const struct message *message)
{
    struct listen listen;
    struct event event;
    enum error error;
    if (message->kind == KIND_EVENT) {
        error = schema_decode(&event_schema, message->fields, &event);
        return error != ERROR_OK
                   ? error
                   : event_subscriptions_event(events, instance, &event, message->body);
    }
    error = schema_decode(&listen_schema, message->fields, &listen);
    if (error == ERROR_OK && (listen.what != LISTEN_SESSION || listen.epoch == 0))
        error = ERROR_INVALID_MESSAGE;
    if (error == ERROR_OK)
        event_sender_listen(events, instance, &listen);
    return error;
}

uint32_t listeners_count_of(struct event_service *events, const struct session *session)
{
    return (uint32_t)list_has(&events->listening, &events->listeners[session->slot].link) +
           (uint32_t)event_subscriptions_has(events, session);
}
