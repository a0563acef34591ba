#include "mesh/requests/direct_target.h"

#include "mesh/session_timeouts.h"
#include "mesh/sessions/session_terms.h"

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
    if (session->is_connection_lost) {
        strbuf_start(text, error_description(ERROR_OFFLINE));
        return ERROR_OFFLINE;
    }
    if (session->terms->mqtt_version < MQTT_VERSION_WITH_PROPERTIES)
        return explain_unhandled(text, "the device needs MQTT 5 to receive requests on ", path);
    if (!requests->is_subscribed(requests->emitter, session, path))
        return explain_unhandled(text, "the device is not subscribed to, or may not read, ", path);
    if (direct_target_is_leaving(requests, session)) {
        strbuf_start(text, "the device is moving to another node; try again");
        return ERROR_OFFLINE;
    }
    return ERROR_OK;
}

enum error direct_target_find(struct requests *requests, const struct session *session,
                              struct span path, struct local_handler **handler, struct strbuf *text)
{
    *handler = local_handlers_find(requests->local_handlers, session->slot, HANDLER_DIRECT, path);
    if (*handler != NULL)
        return ERROR_OK;
    if (!is_device(session))
        return explain_unhandled(text, "the session does not listen on ", path);
    *handler = &requests->device_handler;
    return check_device(requests, session, path, text);
}
