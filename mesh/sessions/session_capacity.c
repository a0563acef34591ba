/* session_capacity.c - slots are interchangeable, so each kind of spare slot is only a count. */
#include "mesh/sessions/session_capacity.h"

#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_table.h"

uint32_t session_capacity_hosted(const struct sessions *sessions)
{
    return sessions->taken - sessions->opening - sessions->operators;
}

bool session_capacity_has_memory(const struct sessions *sessions)
{
    const struct context *context = sessions->context;
    return context->memory.used[MEMORY_PROPERTIES] < context->config->property_memory_max;
}

bool session_capacity_has_room(const struct sessions *sessions)
{
    return session_capacity_hosted(sessions) < sessions->limit &&
           session_capacity_has_memory(sessions);
}

bool session_capacity_has_transit(const struct sessions *sessions)
{
    const struct context *context = sessions->context;
    return session_capacity_hosted(sessions) < sessions->limit + SPARE_TRANSIT_SLOTS &&
           context->memory.used[MEMORY_PROPERTIES] < context->config->property_memory_max / 4 * 5;
}

/* Where every client has every permission, the application that has filled the node would also take
 * the operators' slots. Half of them are therefore left to weftctl, and other anonymous clients get
 * none. Neither does a named session, which would keep its slot while it is offline. */
static bool may_take_operator_slot(struct sessions *sessions, struct session *login)
{
    bool is_weftctl =
        span_equal(properties_fixed(&login->properties, KEY_CLIENT_TYPE), span_text("cli"));
    if (login->terms != NULL || (!is_weftctl && session_table_principal(login).bytes == 0) ||
        sessions->operators >= (is_weftctl ? SPARE_OPERATOR_SLOTS : SPARE_OPERATOR_SLOTS / 2))
        return false;
    session_table_update_permissions(sessions, login);
    return sessions_is_permitted(sessions, login, PERMISSION_MODIFY_SESSION, (struct span){0});
}

const char *session_capacity_report(struct sessions *sessions, const struct session *login,
                                    struct span principal, struct span address)
{
    static const char why[] = "memory.properties is full; try another node";
    count(sessions->context, COUNTER_sessions_refused_full);
    if (!session_capacity_has_memory(sessions)) {
        if (quotas_may_log(&sessions->quotas, NULL, span_text(why)))
            client_events_log(sessions, login, NOTICE_LIMIT_REACHED, (uint64_t[4]){0},
                              (struct span[3]){principal, address, span_text(why)});
        return why;
    }
    client_events_log(sessions, login, NOTICE_SESSIONS_FULL,
                      (uint64_t[4]){sessions->limit, sessions->disconnected},
                      (struct span[3]){principal, address});
    return "this node has reached sessions.max; try another node";
}

bool session_capacity_admit(struct sessions *sessions, struct session *login)
{
    if (session_capacity_has_room(sessions))
        return true;
    if (may_take_operator_slot(sessions, login)) {
        login->has_operator_slot = true;
        sessions->operators++;
        return true;
    }
    const char *errmsg =
        session_capacity_report(sessions, login, session_table_principal(login),
                                properties_fixed(&login->properties, KEY_CLIENT_IP));
    sessions_reject(sessions, login, ERROR_LIMIT_REACHED, span_text(errmsg));
    return false;
}
