/* session_lifecycle.c - the transitions that combine keepalive, resumption and reauthentication. */
#include "mesh/sessions/session_lifecycle.h"

#include "mesh/sessions/client_events.h"
#include "mesh/sessions/keepalive.h"
#include "mesh/sessions/reauth.h"
#include "mesh/sessions/session_resume.h"
#include "mesh/sessions/session_table.h"

/* Credit until the client's first GRANT: enough for a small program that never sends one. */
enum { FIRST_CREDIT_MESSAGES = 1024, FIRST_CREDIT_BYTES = 1024 * 1024 };

void session_lifecycle_start(struct sessions *sessions, struct session *session)
{
    bool is_mqtt = session->transport == MESH_TRANSPORT_MQTT;
    send_queue_raise_limits(&session->outbound,
                            is_mqtt ? sessions->context->config->mqtt_queue_messages : 0,
                            session->large_bytes_max);
    session_table_update_permissions(sessions, session);
    keepalive_touch(sessions, session); /* waiting for WELCOME does not count as idle time */
    keepalive_heartbeat(sessions, session);
    send_queue_grant(&session->outbound, FIRST_CREDIT_MESSAGES, FIRST_CREDIT_BYTES);
}

void session_lifecycle_open(struct sessions *sessions, struct session *session)
{
    session->phase = SESSION_PHASE_OPEN;
    session_lifecycle_start(sessions, session);
    session_table_link(sessions, session);
}

void session_lifecycle_send_welcome(struct sessions *sessions, struct session *session,
                                    bool is_resumed)
{
    uint8_t token[TOKEN_BYTES];
    session_resume_grant(sessions, session, session->reconnect_ms, token);
    struct client_welcome welcome = {.token = span_of(token, sizeof token),
                                     .is_resumed = is_resumed};
    static const uint8_t none[PROPERTIES_DROPPED_BYTES];
    if (memcmp(sessions_extras(session)->dropped, none, sizeof none) != 0)
        welcome.dropped = span_of(sessions_extras(session)->dropped, sizeof none);
    client_events_connected(sessions, session, is_resumed ? "resumed" : "new");
    sessions_send_welcome(sessions, session, &welcome);
}

void session_lifecycle_welcome(struct sessions *sessions, struct session *session)
{
    require(session->phase == SESSION_PHASE_OPENING);
    sessions->opening--;
    session_lifecycle_open(sessions, session);
    count(sessions->context, COUNTER_sessions_opened);
    sessions_log(sessions, NOTICE_SESSION_OPENED, session, session_table_principal(session));
    session_lifecycle_send_welcome(sessions, session, false);
}

void session_lifecycle_client_lost(struct sessions *sessions, struct session *session)
{
    if (!sessions_drain_has_moved(session))
        client_events_disconnected(sessions, session, CLOSE_REASON_CONNECTION_LOST,
                                   span_text("the client or the network closed the socket"));
    if (sessions_drain_has_moved(session))
        sessions_close(sessions, session, CLOSE_REASON_MOVED, (struct span){0});
    else if (session->reconnect_ms > 0)
        session_resume_wait(sessions, session, session->reconnect_ms);
    else
        sessions_close(sessions, session, CLOSE_REASON_CONNECTION_LOST, (struct span){0});
}

void session_lifecycle_connection_lost(struct sessions *sessions, uint32_t connection)
{
    struct session *session = sessions_of_connection(sessions, connection);
    session_table_forget(sessions, connection);
    if (session == NULL)
        return;
    if (session->phase == SESSION_PHASE_OPENING || session->phase == SESSION_PHASE_ARRIVING) {
        session_table_release(sessions, session, false);
        return;
    }
    session_table_detach(sessions, session);
    session_lifecycle_client_lost(sessions, session);
}

void session_lifecycle_disconnect(struct sessions *sessions, struct session *session,
                                  enum goodbye_cause cause, bool withholds_will, struct span text)
{
    if (sessions_state(session) != SESSION_ACTIVE)
        return;
    static const uint8_t reasons[] = {[GOODBYE_CAUSE_NONE] = CLOSE_REASON_CONNECTION_LOST,
                                      [GOODBYE_CAUSE_REBALANCE] = DISCONNECT_REBALANCED,
                                      [GOODBYE_CAUSE_CONTROLLER] = DISCONNECT_BY_CONTROLLER};
    client_events_disconnected(sessions, session, reasons[cause], text);
    session->leaving.cause = (uint8_t)cause;
    if (session->reconnect_ms > 0) {
        session_table_detach(sessions, session);
        session_table_abort_connection(sessions, session->connection);
        session_lifecycle_client_lost(sessions, session);
        return;
    }
    session->leaving.withholds_will = withholds_will;
    sessions_close(sessions, session, CLOSE_REASON_CONNECTION_LOST, text);
}

void session_lifecycle_due(struct deadline *due)
{
    struct sessions *sessions = due->owner;
    struct session *session = CONTAINER_OF(due, struct session, deadline);
    if (!sessions_is_attached(session)) {
        session_resume_due(sessions, session);
    } else if (sessions->context->now_ns - session->last_seen_ns < SESSION_IDLE_TIMEOUT_NS) {
        keepalive_heartbeat(sessions, session);
    } else {
        struct span why = span_text("nothing was received from the client for 90 s");
        client_events_disconnected(sessions, session, DISCONNECT_KEEPALIVE_TIMEOUT, why);
        session_lifecycle_disconnect(sessions, session, GOODBYE_CAUSE_NONE, false, why);
    }
}
