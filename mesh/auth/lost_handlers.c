/* lost_handlers.c - an announcement has the handler's name as its path. Its value is one byte of
 * enum source, followed by the value of the handler's registration if that names a principal. */
#include "mesh/auth/lost_handlers.h"

#include "mesh/queue/outbox.h"

/* An announcement outlasts the handler's return by this time. The new registration is in another
 * node's log, so a third node could otherwise see neither of them for a moment. */
#define OVERLAP_NS (1000 * MS_NS)

/* When a node is gone, the others take over only what it announced as the handler's host, because
 * nobody else knew of that. Taking over the rest would prolong it with every restart. */
enum source { SOURCE_OBSERVER, SOURCE_HOST };

enum { MARK_BYTES = sizeof REGISTRATIONS_PRINCIPAL - 1 };

static const struct handler_path *find_registered(const struct lost_handlers *lost, uint8_t kind,
                                                  struct span name)
{
    static const struct handler_path none = {.count = 0};
    const struct handler_path *path = directory_registered_at(lost->env->directory, kind, name);
    return path == NULL ? &none : path;
}

static struct directory_entry make_announcement(const struct lost_handlers *lost,
                                                const struct lost_handler *handler)
{
    return (struct directory_entry){
        .session = {.instance = lost->env->context->instance,
                    .serial = UINT64_MAX - (uint64_t)(handler - lost->all)},
        .handler_kind = OWNERSHIP_KIND_LOST_HANDLER,
        .path = auth_chain_name(&handler->rule),
    };
}

static void announce_handler(struct lost_handlers *lost, struct lost_handler *handler,
                             enum source source, uint64_t for_ns)
{
    struct context *context = lost->env->context;
    struct directory_entry entry = make_announcement(lost, handler);
    handler->value[0] = (uint8_t)source;
    entry.value = span_of(handler->value, handler->value_bytes);
    (void)directory_put(lost->env->directory, &entry); /* without memory, only this node knows */
    context_set_timer(context, &handler->expiry, for_ns);
}

static bool names_principal(struct span registered)
{
    return registered.bytes >= MARK_BYTES && registered.bytes <= MARK_BYTES + PRINCIPAL_BYTES_MAX &&
           memcmp(registered.data, REGISTRATIONS_PRINCIPAL, MARK_BYTES) == 0;
}

static void forget_handler(struct lost_handlers *lost, struct lost_handler *handler)
{
    const struct directory_entry entry = make_announcement(lost, handler);
    timer_wheel_cancel(lost->env->context->deadlines, &handler->expiry);
    directory_delete(lost->env->directory, &entry);
    lost->count--;
}

/* Warns unless another handler serves the step. */
static void warn_if_last(const struct lost_handlers *lost, const struct lost_handler *handler,
                         const char *state, bool denies)
{
    if (handler->others == 0 && !handler->has_returned)
        outbox_notice(lost->env->context->outbox, NOTICE_AUTH_HANDLER_LOST, NULL,
                      (struct span[3]){auth_chain_name(&handler->rule), span_text(state),
                                       span_text(denies ? "denies" : "skipped")});
}

static void expire_handler(struct deadline *due)
{
    struct lost_handlers *lost = due->owner;
    struct lost_handler *handler = CONTAINER_OF(due, struct lost_handler, expiry);
    warn_if_last(lost, handler, "missing",
                 lost->env->context->config->auth_on_missing != MESH_MISSING_ABSTAINS);
    forget_handler(lost, handler);
}

void lost_handlers_clear(struct lost_handlers *lost)
{
    for (uint32_t i = 0; i < LOST_HANDLERS_MAX; i++)
        timer_wheel_cancel(lost->env->context->deadlines, &lost->all[i].expiry);
}

static struct lost_handler *take_entry(struct lost_handlers *lost)
{
    struct lost_handler *oldest = &lost->all[0];
    for (uint32_t i = 0; i < LOST_HANDLERS_MAX; i++) {
        if (!timer_wheel_is_set(&lost->all[i].expiry))
            return &lost->all[i];
        if (lost->all[i].expiry.at_ns < oldest->expiry.at_ns)
            oldest = &lost->all[i];
    }
    forget_handler(lost, oldest);
    return oldest;
}

/* Counts the other live handlers of the same name. *is_back: the handler itself is registered. */
static uint32_t count_others(const struct lost_handlers *lost, const struct lost_handler *handler,
                             bool *is_back)
{
    const struct handler_path *path =
        find_registered(lost, HANDLER_AUTHENTICATION, auth_chain_name(&handler->rule));
    uint32_t others = 0;
    *is_back = false;
    for (uint32_t i = 0; i < path->count; i++) {
        const struct handler *at = path->at[i];
        if (at->shard->visibility != SHARD_LIVE)
            continue;
        bool is_same = session_id_equal(at->session, handler->session);
        *is_back = *is_back || is_same;
        others += !is_same;
    }
    return others;
}

static void remember_handler(struct lost_handlers *lost, const struct auth_chain_rule *rule,
                             struct session_id session, struct span registered, enum source source)
{
    const struct context *context = lost->env->context;
    bool is_back;
    if (context->config->session_reconnect_ms == 0)
        return;
    struct lost_handler *handler = take_entry(lost);
    *handler = (struct lost_handler){
        .expiry = deadline_make(expire_handler, lost), .rule = *rule, .session = session};
    handler->others = count_others(lost, handler, &is_back);
    handler->value_bytes = 1;
    if (names_principal(registered)) {
        memcpy(handler->value + 1, registered.data, registered.bytes);
        handler->value_bytes = (uint16_t)(1 + registered.bytes);
    }
    lost->count++;
    announce_handler(lost, handler, source, context->config->session_reconnect_ms * MS_NS);
}

/* Returns a node's registration with that index among those at the name, or NULL. It looks the name
 * up each time, because the caller changes the directory between calls. */
static const struct handler *find_of_node(const struct lost_handlers *lost, uint8_t kind,
                                          struct span name, uint64_t instance, uint32_t index)
{
    const struct handler_path *path = find_registered(lost, kind, name);
    for (uint32_t i = 0; i < path->count; i++) {
        if (path->at[i]->shard->writer == instance && index-- == 0)
            return path->at[i];
    }
    return NULL;
}

void lost_handlers_node_gone(struct lost_handlers *lost, uint64_t instance)
{
    const struct auth_chain *chain = sessions_chain(lost->env->sessions);
    for (uint32_t step = 0; step < chain->count; step++) {
        const struct auth_chain_rule *rule = &chain->rules[step];
        const struct span name = auth_chain_name(rule);
        const struct handler *at;
        uint32_t i = 0, j = 0;
        if (rule->step != AUTH_STEP_HANDLER)
            continue;
        while ((at = find_of_node(lost, HANDLER_AUTHENTICATION, name, instance, i++)) != NULL)
            remember_handler(lost, rule, at->session, handler_index_value(at), SOURCE_OBSERVER);
        while ((at = find_of_node(lost, OWNERSHIP_KIND_LOST_HANDLER, name, instance, j++)) !=
               NULL) {
            const struct span value = handler_index_value(at);
            if (value.bytes > 0 && value.data[0] == SOURCE_HOST)
                remember_handler(lost, rule, at->session, span_of(value.data + 1, value.bytes - 1),
                                 SOURCE_OBSERVER);
        }
    }
}

void lost_handlers_session_leaving(struct lost_handlers *lost, const struct session *session)
{
    const struct auth_chain *chain = sessions_chain(lost->env->sessions);
    if (!session->has_served)
        return;
    for (uint32_t step = 0; step < chain->count; step++) {
        const struct auth_chain_rule *rule = &chain->rules[step];
        const struct handler *at;
        uint32_t i = 0;
        while (rule->step == AUTH_STEP_HANDLER &&
               (at = find_of_node(lost, HANDLER_AUTHENTICATION, auth_chain_name(rule),
                                  lost->env->context->instance, i++)) != NULL) {
            if (session_id_equal(at->session, session->id))
                remember_handler(lost, rule, at->session, handler_index_value(at), SOURCE_HOST);
        }
    }
}

/* Unlike other sessions, a named one loses its registrations with its connection. */
void lost_handlers_session_ending(struct lost_handlers *lost, const struct session *session)
{
    bool is_deliberate = session->reason == CLOSE_REASON_CLOSED_BY_CLIENT ||
                         session->reason == CLOSE_REASON_CLOSED_BY_CONTROLLER;
    if (session->reason == CLOSE_REASON_MOVED || session->reason == CLOSE_REASON_NODE_STOPPING ||
        (session->terms != NULL && !is_deliberate))
        lost_handlers_session_leaving(lost, session);
}

/* A program that restarts registers under a new session, so an additional handler counts as the
 * lost one's replacement. A handler that was there all along does not: it may yet unregister. */
void lost_handlers_update(struct lost_handlers *lost)
{
    for (uint32_t i = 0; lost->count > 0 && i < LOST_HANDLERS_MAX; i++) {
        struct lost_handler *handler = &lost->all[i];
        bool is_back;
        if (!timer_wheel_is_set(&handler->expiry) || handler->has_returned)
            continue;
        uint32_t others = count_others(lost, handler, &is_back);
        handler->has_returned = is_back || others > handler->others;
        if (handler->has_returned)
            announce_handler(lost, handler, SOURCE_OBSERVER, OVERLAP_NS);
        handler->others = others;
        if (!handler->is_checked)
            warn_if_last(lost, handler, "unreachable",
                         !lost->env->context->config->auth_timeout_abstains);
        handler->is_checked = true;
    }
}

/* Returns whether a live node announces the name, and that principal unless it is NULL. */
static bool is_announced(const struct lost_handlers *lost, struct span name,
                         const struct span *principal)
{
    const struct handler_path *path = find_registered(lost, OWNERSHIP_KIND_LOST_HANDLER, name);
    const size_t skipped = 1 + MARK_BYTES;
    for (uint32_t i = 0; i < path->count; i++) {
        const struct handler *at = path->at[i];
        if (at->shard->visibility == SHARD_LIVE &&
            (principal == NULL ||
             (at->value_bytes >= skipped &&
              span_equal(*principal, span_of(handler_index_value(at).data + skipped,
                                             at->value_bytes - skipped)))))
            return true;
    }
    return false;
}

bool lost_handlers_has(const struct lost_handlers *lost, struct span name)
{
    for (uint32_t i = 0; lost->count > 0 && i < LOST_HANDLERS_MAX; i++) {
        const struct lost_handler *handler = &lost->all[i];
        if (timer_wheel_is_set(&handler->expiry) &&
            span_equal(auth_chain_name(&handler->rule), name))
            return true;
    }
    return is_announced(lost, name, NULL);
}

bool lost_handlers_has_principal(const struct lost_handlers *lost, struct span name,
                                 struct span principal)
{
    const struct handler_path *path = find_registered(lost, HANDLER_AUTHENTICATION, name);
    for (uint32_t i = 0; principal.bytes > 0 && i < path->count; i++) {
        const struct span value = handler_index_value(path->at[i]);
        if (path->at[i]->shard->visibility == SHARD_LIVE && names_principal(value) &&
            span_equal(principal, span_of(value.data + MARK_BYTES, value.bytes - MARK_BYTES)))
            return true;
    }
    return is_announced(lost, name, &principal);
}
