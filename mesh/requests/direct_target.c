#include "mesh/requests/direct_target.h"

#include "mesh/sessions/session_terms.h"

enum { MQTT_VERSION_WITH_PROPERTIES = 5 };

bool direct_target_is_for_devices(const struct requests *requests, struct span path)
{
    return selector_list_matches(span_text(requests->env.context->config->mqtt_requests), path);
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
