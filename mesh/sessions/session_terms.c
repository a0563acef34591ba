#include "mesh/sessions/session_terms.h"

#include "mesh/sessions/session_table.h"
#include "mesh/sessions/will_state.h"

static uint32_t grant_expiry(const struct sessions *sessions, uint32_t requested_s)
{
    uint32_t limit_s = sessions->context->config->session_expiry_max_ms / 1000;
    return requested_s < limit_s ? requested_s : limit_s;
}

bool session_terms_set(struct sessions *sessions, struct session *session,
                       const struct client_hello *hello)
{
    size_t bytes = hello->will.bytes + hello->will_value.bytes;
    struct session_terms *terms =
        memory_new(&sessions->context->memory, MEMORY_PROPERTIES, sizeof *terms + bytes);
    if (terms == NULL)
        return false;
    struct writer writer;
    writer_init(&writer, terms->bytes, bytes);
    writer_span(&writer, hello->will);
    writer_span(&writer, hello->will_value);
    terms->expiry_s = grant_expiry(sessions, hello->expiry_s);
    terms->will_delay_s = hello->will_delay_s;
    if (hello->will.bytes > 0)
        terms->keepalive_s = hello->keepalive_s > 0 ? hello->keepalive_s : hello->ping_interval_s;
    terms->previous = hello->previous;
    terms->mqtt_version = hello->mqtt_version & 0x7f;
    terms->is_old_bridge = hello->mqtt_version > 0x7f && terms->mqtt_version < 5;
    terms->is_fresh = hello->is_fresh;
    terms->will_state = hello->will.bytes > 0 ? WILL_REGISTERED : WILL_NONE;
    terms->will = span_of(terms->bytes, hello->will.bytes);
    terms->will_value = span_of(terms->bytes + hello->will.bytes, hello->will_value.bytes);
    session->terms = terms;
    session->is_durable = terms->expiry_s > 0;
    session->reconnect_ms = 0; /* it is resumed by name, never by token */
    return true;
}

void session_terms_goodbye(const struct sessions *sessions, struct session *session,
                           const struct client_goodbye *goodbye)
{
    struct session_terms *terms = session->terms;
    terms->detaches = goodbye->detach;
    if (!goodbye->fire_will)
        will_state_set(session, WILL_NONE);
    if (goodbye->detach && goodbye->expiry_s > 0 && terms->expiry_s > 0)
        terms->expiry_s = grant_expiry(sessions, goodbye->expiry_s);
}

struct span session_terms_name(const struct session *session)
{
    return properties_fixed(&session->properties, KEY_NAME);
}

bool session_terms_is_certified(const struct session *session)
{
    struct span roles;
    return properties_find(&session->properties, subject_key_text(KEY_ROLES), &roles) &&
           roles_text_has(roles, span_text(AUTH_CHAIN_CERTIFICATE_ROLE));
}
