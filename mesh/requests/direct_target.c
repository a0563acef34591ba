/* direct_target.c - decides whether a local session can receive a request addressed to it. */
#include "mesh/requests/direct_target.h"

#include "mesh/service_base/request_access.h"
#include "mesh/session_timeouts.h"
#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_table.h"
#include "mesh/sessions/session_terms.h"
#include "proto/hash.h"

enum {
    MQTT_VERSION_WITH_PROPERTIES = 5,
    SEARCHED_MAX = 256, /* entries of a moving device, because each new request searches them */
};

bool direct_target_is_for_devices(const struct requests *requests, struct span path)
{
    return selector_list_matches(span_text(requests->env.context->config->mqtt_requests), path);
}

static bool has_request_before(struct inflight_table *table, const struct session *session,
                               enum inflight_side side, uint64_t at_ns)
{
    const struct inflight *at = inflight_first(table, side, INFLIGHT_AT_SESSION, session->slot);
    for (uint32_t i = 0; at != NULL && i < SEARCHED_MAX; i++) {
        if (at->begun_ns <= at_ns)
            return true;
        at = at->ends[side].next == INFLIGHT_NONE ? NULL : inflight_at(table, at->ends[side].next);
    }
    return false;
}

/* A device is disconnected when nothing is in flight, which never happens if its requests or calls
 * overlap. Unlike those of a library (drain.c), they cannot wait for its next node. They are
 * still accepted while one from before the move is running, which may depend on them. */
bool direct_target_is_leaving(const struct requests *requests, const struct session *session)
{
    uint64_t since_ns = sessions_extras(session)->leaving_since_ns;
    return session->leaving.state == SESSION_UNLISTED &&
           requests->env.context->now_ns - since_ns >= BUSY_DIRECT_MS * MS_NS &&
           !has_request_before(requests->table, session, INFLIGHT_CALLER, since_ns) &&
           !has_request_before(requests->table, session, INFLIGHT_HANDLER, since_ns);
}

/* A session that was restored from a file or a replica has only the property. */
static bool is_device(const struct session *session)
{
    return session->terms != NULL &&
           span_equal(properties_fixed(&session->properties, KEY_TRANSPORT), span_text("mqtt"));
}

static enum error explain_unhandled(struct strbuf *text, const char *why, struct span path)
{
    strbuf_start(text, why);
    strbuf_add_span(text, path);
    return ERROR_UNHANDLED;
}

static enum error check_device(const struct requests *requests, const struct session *session,
                               struct span path, struct strbuf *text)
{
    if (!direct_target_is_for_devices(requests, path))
        return explain_unhandled(text, "mqtt.requests on the device's node does not include ",
                                 path);
    if (!sessions_is_attached(session)) {
        strbuf_start(text, error_description(ERROR_OFFLINE));
        return ERROR_OFFLINE;
    }
    if (session->terms->mqtt_version < MQTT_VERSION_WITH_PROPERTIES)
        return explain_unhandled(text, "the device needs MQTT 5 to receive requests on ", path);
    if (!requests->is_subscribed(requests->emitter, session, path))
        return explain_unhandled(text, "the device is not subscribed to ", path);
    if (direct_target_is_leaving(requests, session)) {
        strbuf_start(text, "the device is moving to another node; try again");
        return ERROR_OFFLINE;
    }
    return ERROR_OK;
}

/* Counts and logs a session that may not read the path, if it would otherwise get the request. The
 * limit is per set of roles, because a fleet of devices has a principal each. Devices that
 * subscribe with a wildcard must not hide a client that has registered for another tenant's
 * path. */
static void report_denied(struct requests *requests, const struct session *session,
                          struct span path)
{
    struct context *context = requests->env.context;
    struct strbuf why;
    bool has_handler =
        local_handlers_find(requests->local_handlers, session->slot, HANDLER_DIRECT, path) != NULL;
    if (!has_handler && !(is_device(session) && direct_target_is_for_devices(requests, path) &&
                          requests->is_subscribed(requests->emitter, session, path)))
        return;
    count(context, COUNTER_request_recipients_denied);
    uint64_t source = hash_fnv1a(HASH_FNV1A_SEED + has_handler,
                                 properties_fixed(&session->properties, KEY_ROLES));
    if (!log_limiter_admit(&requests->denied_recipients, source | 1, context->now_ns))
        return;
    (void)sessions_format_denied(requests->env.sessions, session, PERMISSION_READ_TOPIC, path,
                                 &why);
    client_events_log(requests->env.sessions, session, NOTICE_RECIPIENT_DENIED,
                      (uint64_t[4]){session->id.instance, session->id.serial},
                      (struct span[3]){session_table_principal(session), path, strbuf_span(&why)});
}

bool direct_target_authorize(struct requests *requests, const struct session *session,
                             struct span path)
{
    if (request_access_may_receive(&requests->env, session, path))
        return true;
    report_denied(requests, session, path);
    return false;
}

enum error direct_target_find(struct requests *requests, const struct session *session,
                              struct span path, struct local_handler **handler, struct strbuf *text)
{
    if (!direct_target_authorize(requests, session, path))
        return explain_unhandled(text, "the session lacks the permission read_topic for ", path);
    *handler = local_handlers_find(requests->local_handlers, session->slot, HANDLER_DIRECT, path);
    if (*handler != NULL)
        return ERROR_OK;
    if (!is_device(session))
        return explain_unhandled(text, "the session does not listen on ", path);
    *handler = &requests->device_handler;
    return check_device(requests, session, path, text);
}

bool direct_target_is_hidden(const struct requests *requests, const struct inflight *inflight,
                             const struct payload *payload, const struct session *session)
{
    const struct service_env *env = &requests->env;
    const struct inflight_end *caller = &inflight->ends[INFLIGHT_CALLER];
    if (request_access_may_receive(env, session, payload->path))
        return false;
    if (caller->end_type != INFLIGHT_AT_SESSION)
        return request_access_scope(env, payload->path, payload->properties).bytes > 0;
    return !sessions_is_permitted(env->sessions, sessions_at(env->sessions, caller->slot),
                                  PERMISSION_VIEW_SESSION, (struct span){0});
}
