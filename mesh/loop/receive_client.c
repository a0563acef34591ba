/* receive_client.c - dispatches the messages of clients. */
#include "mesh/auth/auth.h"
#include "mesh/auth/auth_handlers.h"
#include "mesh/commands/command_apply.h"
#include "mesh/commands/commands.h"
#include "mesh/durable/host/hosting.h"
#include "mesh/durable/recovery/peer_sync.h"
#include "mesh/events/listeners.h"
#include "mesh/failover/failover.h"
#include "mesh/loop/event_pump.h"
#include "mesh/loop/receive.h"
#include "mesh/loop/report.h"
#include "mesh/presence/room_members.h"
#include "mesh/presence/room_watchers.h"
#include "mesh/requests/registrations.h"
#include "mesh/requests/request_batch.h"
#include "mesh/requests/request_packs.h"
#include "mesh/requests/requests.h"
#include "mesh/requests/response_streams.h"
#include "mesh/requests/responses.h"
#include "mesh/sessions/keepalive.h"
#include "mesh/sessions/large_messages.h"
#include "mesh/sessions/message_tap.h"
#include "mesh/sessions/rate_limits.h"
#include "mesh/sessions/session_open.h"
#include "mesh/sessions/session_table.h"
#include "mesh/shared_config/shared_push.h"
#include "mesh/topics/read/pushed_subscriptions.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"
#include "proto/pack.h"

enum { BATCHED_REQUEST_WORK = 2 }; /* 0.2 us, in units of outbox_charge */

/* Returns whether the frame comes from a node that took this port for a gossip port. */
static bool is_from_node(struct span bytes)
{
    struct reader frame;
    struct envelope envelope;
    reader_init(&frame, bytes);
    return envelope_decode(&frame, CHANNEL_GOSSIP, &envelope) == ERROR_OK;
}

/* Refuses a frame that can't be read; none of its messages is handled. */
static void reject_frame(struct mesh *mesh, const struct mesh_input *input, struct session *session,
                         enum framing framing)
{
    admission_bad_frame(mesh->admission, CHANNEL_CLIENT, input->connection, input->address);
    if (session == NULL && is_from_node(input->bytes))
        sessions_refuse(mesh->sessions, input->connection, 0, ERROR_INVALID_MESSAGE,
                        span_text("this is a client port; nodes must connect to the gossip port"));
    else if (session == NULL)
        receive_disconnect(mesh, input);
    else if (framing == FRAMING_TOO_LARGE)
        sessions_close(mesh->sessions, session, CLOSE_REASON_MESSAGE_TOO_LARGE,
                       span_text("a message exceeds messages.max_bytes"));
    else
        sessions_close(mesh->sessions, session, CLOSE_REASON_INVALID_MESSAGE,
                       span_text("a frame could not be parsed"));
}

/* Skips a message of an unknown kind, unless its sender wants a reply. */
static enum error skip_unknown_kind(struct mesh *mesh, const struct message *message)
{
    count(&mesh->context, COUNTER_kinds_unknown);
    return (message->flags & MESSAGE_WANTS_ANSWER) != 0 ? ERROR_VERSION_MISMATCH : ERROR_OK;
}

/* Handles a deferred command for the shared configuration, if there is one. */
static bool handle_shared_command(struct mesh *mesh, struct session *session,
                                  const struct message *message)
{
    const struct command *deferred = commands_deferred(&mesh->services->commands);
    if (deferred == NULL ||
        (deferred->verb != COMMAND_GET_SHARED && deferred->verb != COMMAND_PUSH_SHARED))
        return false;
    struct command command = *deferred;
    commands_deferred_end(&mesh->services->commands);
    shared_push_from_session(mesh->shared, session, message->correlation, &command, message->body);
    return true;
}

/* Handles a deferred command for grants, if there is one. */
static enum error handle_grant_command(struct mesh *mesh, struct session *session,
                                       const struct message *message)
{
    const struct command *deferred = commands_deferred(&mesh->services->commands);
    if (deferred == NULL ||
        (deferred->verb != COMMAND_SET_GRANTS && deferred->verb != COMMAND_GRANTS))
        return ERROR_OK;
    struct command command = *deferred;
    commands_deferred_end(&mesh->services->commands);
    return grants_from_session(&mesh->services->grants, session, &command, message);
}

/* Handles a command. report.c executes those that need several modules. */
static enum error handle_command(struct mesh *mesh, struct session *session,
                                 const struct message *message)
{
    report_status(mesh);
    enum error error = commands_from_session(&mesh->services->commands, session, message);
    if (error == ERROR_OK)
        error = handle_grant_command(mesh, session, message);
    if (!handle_shared_command(mesh, session, message))
        report_deferred_command(mesh);
    return error;
}

static enum error handle_login(struct mesh *mesh, struct session *session,
                               const struct message *message)
{
    if (message->kind == KIND_DECISION)
        return auth_handlers_decision_from_session(&mesh->services->auth, session, message);
    return auth_from_session(&mesh->services->auth, session, message,
                             mesh->address_limit == MESH_LIMIT_FAILURES);
}

/* Handles the registration of a handler, or in a room. */
static enum error handle_registration(struct mesh *mesh, struct session *session,
                                      const struct message *message)
{
    struct registration registration;
    enum error error = schema_decode(&registration_schema, message->fields, &registration);
    if (error != ERROR_OK)
        return error;
    if (registration.kind == HANDLER_ROOM)
        room_members_from_session(&mesh->services->presence, session, message, &registration);
    else
        registrations_from_session(&mesh->services->requests, session, message, &registration);
    return ERROR_OK;
}

static enum error handle_listen(struct mesh *mesh, struct session *session,
                                const struct message *message)
{
    struct listen listen;
    enum error error = schema_decode(&listen_schema, message->fields, &listen);
    if (error == ERROR_OK && listen.what == LISTEN_ROOM)
        room_watchers_from_session(&mesh->services->presence, session, message, &listen);
    else if (error == ERROR_OK)
        listeners_from_session(&mesh->services->events, session, message, &listen);
    return error;
}

static enum error handle_service_message(struct mesh *mesh, struct session *session,
                                         const struct message *message)
{
    if (message->kind == KIND_COMMAND)
        return handle_command(mesh, session, message);
    if (message->kind == KIND_DECISION || message->kind == KIND_REAUTHENTICATE)
        return handle_login(mesh, session, message);
    enum error error = message->kind == KIND_REGISTER || message->kind == KIND_UNREGISTER
                           ? handle_registration(mesh, session, message)
                           : handle_listen(mesh, session, message);
    services_count_registrations(mesh->services, session);
    return error;
}

/* Handles CANCEL and session control. receive_client_held has applied a queued frame's credit. */
static enum error handle_control(struct mesh *mesh, struct session *session,
                                 const struct message *message)
{
    if (message->kind == KIND_CANCEL) {
        requests_cancel_from_session(&mesh->services->requests, session, message->correlation);
        return ERROR_OK;
    }
    if (message->kind == KIND_PONG) {
        if (message->correlation == BRIEF_DRAIN_PING)
            session->leaving.awaits_pong = false;
        else if (message->correlation != HANDLER_SILENCE_PING) /* which overtakes */
            pushed_subscriptions_confirm(mesh->topics, session);
        hosting_confirm_input(mesh->services->durable, session, message->correlation);
    }
    bool is_accepted = message->kind == KIND_CREDIT && mesh->backlog.current != NULL;
    return is_accepted ? ERROR_OK : keepalive_receive(mesh->sessions, session, message);
}

/* Counts a publish, and lets a refusal name the message's path until end_call. */
static void begin_call(struct mesh *mesh, struct session *session, const struct message *message)
{
    tracer_set_call(&mesh->sessions->tracer, session, message);
    if (session != NULL)
        session->stats.received += message->kind == KIND_EMIT || message->kind == KIND_SET;
}

static void end_call(struct mesh *mesh)
{
    tracer_set_call(&mesh->sessions->tracer, nullptr, nullptr);
}

static enum error handle_pubsub(struct mesh *mesh, struct session *session,
                                const struct message *message, bool is_emitted)
{
    begin_call(mesh, session, message);
    enum error error = is_emitted ? emitter_from_session(mesh->services->emitter, session, message)
                                  : topics_from_session(mesh->topics, session, message);
    end_call(mesh);
    return error;
}

/* Returns whether the message acknowledges MQTT deliveries, and so depends on no earlier one. */
static bool may_overtake(const struct session *session, const struct message *message)
{
    return message->kind == KIND_ACK && (message->flags & MESSAGE_WANTS_ANSWER) == 0 &&
           session->transport == MESH_TRANSPORT_MQTT;
}

static enum error handle_ack(struct mesh *mesh, struct session *session,
                             const struct message *message)
{
    bool is_applied = backlog_has_applied_acks(&mesh->backlog) && may_overtake(session, message);
    return is_applied ? ERROR_OK : emitter_from_session(mesh->services->emitter, session, message);
}

static enum error handle_deltas_off(struct mesh *mesh, struct session *session,
                                    const struct message *message)
{
    session->supports_deltas = false;
    sessions_send_done(mesh->sessions, session, message->correlation);
    return ERROR_OK;
}

static enum error dispatch_message(struct mesh *mesh, struct session *session,
                                   const struct message *message)
{
    switch ((enum kind)message->kind) {
    case KIND_REQUEST:
        return requests_from_session(&mesh->services->requests, session, message);
    case KIND_RESPONSE:
        return responses_from_session(&mesh->services->requests, session, message);
    case KIND_STREAM_DATA:
    case KIND_STREAM_ACK:
        return response_streams_from_session(&mesh->services->requests, session, message);
    case KIND_REGISTER:
    case KIND_UNREGISTER:
    case KIND_LISTEN:
    case KIND_UNLISTEN:
    case KIND_COMMAND:
    case KIND_DECISION:
    case KIND_REAUTHENTICATE:
        return handle_service_message(mesh, session, message);
    case KIND_CANCEL:
    case KIND_ERROR:
    case KIND_PING:
    case KIND_PONG:
    case KIND_CREDIT:
    case KIND_GOODBYE:
        return handle_control(mesh, session, message);
    case KIND_EMIT:
    case KIND_SET:
        return handle_pubsub(mesh, session, message, message->kind == KIND_EMIT);
    case KIND_ACK:
        return handle_ack(mesh, session, message);
    case KIND_SUBSCRIBE:
    case KIND_UNSUBSCRIBE:
        return handle_pubsub(mesh, session, message, emitter_is_subscription(message));
    case KIND_REMOVE:
    case KIND_FETCH:
    case KIND_KEEP:
        return topics_from_session(mesh->topics, session, message);
    case KIND_DELTAS_OFF:
        return handle_deltas_off(mesh, session, message);
    case KIND_REQUESTS: /* packs that could not be read */
    case KIND_RESPONSES:
    case KIND_HELLO: /* a second HELLO */
    case KIND_WELCOME:
    case KIND_REFUSED:
    case KIND_MOVE:
    case KIND_RENEW:
    case KIND_PERMISSIONS_CHANGED:
    case KIND_DONE:
    case KIND_EVENT:
    case KIND_RESULT:
    case KIND_SPREAD:
    case KIND_PART:
    case KIND_AUTHENTICATE:
    case KIND_MISSING_TOPIC:
KIND_CASES_OF_FORWARD:
KIND_CASES_OF_GOSSIP:
    case KIND_UPDATE:
    case KIND_UNSUBSCRIBED:
    case KIND_TOPIC:
    case KIND_TOPICS:
    case KIND_SNAPSHOTS_SENT:
    case KIND_MISSED:
    case KIND_EMITTED:
    case KIND_DELIVER:
    case KIND_SUBSCRIPTIONS:
        return ERROR_INVALID_MESSAGE; /* only nodes send these */
    }
    return skip_unknown_kind(mesh, message);
}

/* Returns the open session of a connection, or NULL. */
static struct session *find_open_session(struct mesh *mesh, uint32_t connection)
{
    struct session *session = sessions_of_connection(mesh->sessions, connection);
    return session != NULL && session->phase == SESSION_PHASE_OPEN ? session : NULL;
}

/* Returns the session after a message, if it is still open. */
static struct session *pump_events(struct mesh *mesh, struct session *session, uint32_t connection,
                                   const struct message *message)
{
    return receive_pump(mesh, message) ? find_open_session(mesh, connection) : session;
}

static struct session *process_message(struct mesh *mesh, struct session *session,
                                       uint32_t connection, const struct message *message)
{
    enum error error = dispatch_message(mesh, session, message);
    if (error == ERROR_VERSION_MISMATCH)
        sessions_send_error(mesh->sessions, session, message->correlation, error,
                            span_text(error_description(error)));
    else if (error != ERROR_OK)
        keepalive_violation(mesh->sessions, session, message->correlation, error,
                            span_text(error_description(error)));
    return pump_events(mesh, session, connection, message);
}

static enum scan_verdict check_scan(struct mesh *mesh, struct session *session,
                                    const struct message *message)
{
    return backlog_paces_scans(&mesh->backlog) ? backlog_check_scan(mesh, session, message)
                                               : SCAN_RUN;
}

/* Handles a pack as a whole. If that is not possible, handles its first message alone and tries
 * again: the rest can often follow it. Sets pack_left if one must wait for its turn to scan. */
static struct session *process_pack(struct mesh *mesh, struct session *session, uint32_t connection,
                                    const struct message *pack)
{
    struct message rest = *pack, first;
    bool is_request = pack->kind == KIND_REQUESTS;
    while (session != NULL && rest.body.bytes > 0) {
        if (!is_request &&
            responses_pack(&mesh->services->requests, INFLIGHT_AT_SESSION, session->slot, &rest))
            return pump_events(mesh, session, connection, pack);
        if (is_request && request_packs_from_session(&mesh->services->requests, session, &rest)) {
            session = pump_events(mesh, session, connection, pack);
            continue;
        }
        (void)pack_next(&rest, receive_single_kind(pack->kind), &first);
        enum scan_verdict verdict = check_scan(mesh, session, &first);
        if (verdict == SCAN_WAIT) {
            mesh->backlog.scans.pack_left = 1 + (rest.body.bytes > 0 ? pack_count(&rest) : 0);
            break;
        }
        session = verdict == SCAN_RUN ? process_message(mesh, session, connection, &first)
                                      : pump_events(mesh, session, connection, &first);
    }
    return session;
}

/* Continues the pack at the start of the frame, which has been accepted already. */
static struct session *resume_pack(struct mesh *mesh, struct session *session, uint32_t connection,
                                   struct reader *frame)
{
    struct message rest, done;
    enum error error;
    require(message_next(frame, &rest, &error));
    for (uint32_t left = pack_count(&rest); left > mesh->backlog.scans.pack_left; left--)
        require(pack_next(&rest, KIND_REQUEST, &done));
    mesh->backlog.scans.pack_left = 0;
    return process_pack(mesh, session, connection, &rest);
}

static void count_message(struct mesh *mesh, struct session *session, const struct message *message,
                          uint32_t packed)
{
    count(&mesh->context, COUNTER_client_messages_in);
    keepalive_acknowledge(mesh->sessions, session, message);
    message_tap_received(mesh->sessions, session, message, packed);
}

/* Handles a message. Returns the session if it is still open. */
static struct session *accept_message(struct mesh *mesh, struct session *session,
                                      uint32_t connection, const struct message *message)
{
    uint32_t packed = receive_single_kind(message->kind) != 0 ? pack_count(message) : 0;
    count_message(mesh, session, message, packed);
    if (packed > 0)
        return process_pack(mesh, session, connection, message);
    return process_message(mesh, session, connection, message);
}

/* Adds the requests of a message to a batch. Returns false, and leaves those in *message that it
 * could not add, if there are any. */
static bool add_to_batch(struct request_batch *batch, struct message *message)
{
    struct message rest = *message, first;
    if (message->kind == KIND_REQUEST)
        return request_batch_add(batch, message);
    while (pack_next(&rest, KIND_REQUEST, &first)) {
        if (!request_batch_add(batch, &first))
            return false;
        message->correlation = rest.correlation;
        message->body = rest.body;
    }
    return true;
}

/* Handles an accepted message of requests, together with those that follow it in the frame and need
 * no check of the backlog. Each of them may be refused, so together they stay below the threshold
 * of that check. Clears *may_batch if the frame's further requests are unlikely to gain. */
[[gnu::noinline]] static struct session *accept_batch(struct mesh *mesh, struct session *session,
                                                      uint32_t connection, struct message message,
                                                      struct reader *frame, bool *may_batch)
{
    MEMORY_UNINITIALIZED struct request_batch batch;
    enum error error;
    uint32_t count_max = backlog_must_check(session, &message)
                             ? 0
                             : session->admission_threshold - session->outbound.others;
    uint32_t packed = message.kind == KIND_REQUESTS ? pack_count(&message) : 1;
    *may_batch =
        packed > 0 && request_batch_begin(&batch, &mesh->services->requests, session, &message,
                                          count_max > packed ? count_max : packed);
    if (!*may_batch)
        return accept_message(mesh, session, connection, &message);
    for (struct reader rest = *frame;; *frame = rest) {
        count_message(mesh, session, &message, packed);
        *may_batch = add_to_batch(&batch, &message);
        struct message next;
        if (!*may_batch || session->phase != SESSION_PHASE_OPEN ||
            !message_next(&rest, &next, &error) || (packed = request_batch_fit(&batch, &next)) == 0)
            break;
        message = next;
    }
    request_batch_end(&batch);
    outbox_charge(mesh->context.outbox, batch.count * BATCHED_REQUEST_WORK);
    session = pump_events(mesh, session, connection, &message);
    if (*may_batch || session == nullptr)
        return session;
    return message.kind == KIND_REQUESTS ? process_pack(mesh, session, connection, &message)
                                         : process_message(mesh, session, connection, &message);
}

static inline bool should_batch(const struct mesh *mesh, const struct session *session,
                                const struct message *message, const struct reader *frame)
{
    bool may_be_joined = frame->left > 0 && !backlog_must_check(session, message);
    return (message->kind == KIND_REQUEST || message->kind == KIND_REQUESTS) &&
           (may_be_joined || !pack_is_uniform(message)) && session->supports_packs &&
           !backlog_paces_scans(&mesh->backlog) && request_batch_is_worthwhile(message, *frame);
}

static void handle_hello(struct mesh *mesh, const struct mesh_input *input,
                         const struct message *hello)
{
    count(&mesh->context, COUNTER_client_messages_in);
    report_addresses(mesh);
    if (input->address_limit == MESH_LIMIT_CLIENTS || input->address_limit == MESH_LIMIT_CONNECTS) {
        bool is_rate = input->address_limit == MESH_LIMIT_CONNECTS;
        count(&mesh->context,
              is_rate ? COUNTER_sessions_refused_rate : COUNTER_sessions_refused_address);
        sessions_refuse(mesh->sessions, input->connection, hello->correlation, ERROR_LIMIT_REACHED,
                        is_rate ? span_text("clients from your address connect faster than "
                                            "sessions.connects_per_address allows; try again later")
                                : span_text("your address has reached sessions.per_address on this "
                                            "node; try another node"));
        return;
    }
    struct opening opening;
    opening.owner = input->owner;
    opening.owner_roles = input->owner_roles;
    opening.credentials = input->credentials;
    switch (
        session_open_hello(mesh->sessions, input->connection, input->address, hello, &opening)) {
    case OPENING_ANSWERED:
        break;
    case OPENING_AUTHENTICATES:
        auth_hello(&mesh->services->auth, &opening, input->address_limit == MESH_LIMIT_FAILURES);
        break;
    case OPENING_ARRIVES:
        failover_hello(&mesh->services->failover, &opening);
        break;
    }
    event_pump_run(mesh);
}

/* Refuses a client that sends more before its HELLO is answered. */
static void reject_early_frame(struct mesh *mesh, const struct mesh_input *input,
                               struct session *session)
{
    admission_bad_frame(mesh->admission, CHANNEL_CLIENT, input->connection, input->address);
    auth_abandon(&mesh->services->auth, session);
    failover_abandon(&mesh->services->failover, session);
    sessions_reject(mesh->sessions, session, ERROR_INVALID_MESSAGE,
                    span_text("no message may be sent between HELLO and its response"));
}

/* Returns whether the connection's HELLO was not answered yet, or its session is still
 * elsewhere. */
static bool is_unopened(const struct session *session)
{
    return session != NULL &&
           (session->phase == SESSION_PHASE_OPENING || session->phase == SESSION_PHASE_ARRIVING);
}

/* Opens a session of another node here, if this is the first frame after its WELCOME. */
static bool complete_failover(struct mesh *mesh, const struct mesh_input *input,
                              struct session *session)
{
    struct reader frame;
    struct envelope envelope;
    reader_init(&frame, input->bytes);
    bool is_readable =
        envelope_decode(&frame, CHANNEL_CLIENT, &envelope) == ERROR_OK &&
        receive_validate(frame, mesh->context.config->message_bytes_max) == FRAMING_OK;
    if (!is_readable || !failover_frame(&mesh->services->failover, session))
        return false;
    event_pump_run(mesh);
    return true;
}

/* Checks a new frame and handles its HELLO. Returns false if none of its other messages is to be
 * handled. */
static bool begin_frame(struct mesh *mesh, const struct mesh_input *input, struct reader *frame)
{
    receive_count(mesh, input, COUNTER_client_frames_in, COUNTER_client_bytes_in);
    struct session *session = sessions_of_connection(mesh->sessions, input->connection);
    if (is_unopened(session) && !complete_failover(mesh, input, session)) {
        reject_early_frame(mesh, input, session);
        return false;
    }
    session = find_open_session(mesh, input->connection);
    struct envelope envelope;
    struct message message = {0};
    enum error error;
    reader_init(frame, input->bytes);
    enum error verdict = envelope_decode(frame, CHANNEL_CLIENT, &envelope);
    struct reader first = *frame;
    bool is_hello = message_next(&first, &message, &error) && message.kind == KIND_HELLO;
    if (session == NULL && sessions_is_closing(mesh->sessions, input->connection))
        return false; /* it was in transit when the session ended */
    enum framing framing =
        receive_validate(*frame, session == NULL ? CLIENT_MESSAGE_BYTES_MAX
                                                 : mesh->context.config->message_bytes_max);
    /* HELLO is accepted in any envelope version, because it lists the supported versions. */
    bool is_readable = verdict == ERROR_OK || (verdict == ERROR_VERSION_MISMATCH && is_hello);
    if (!is_readable || framing != FRAMING_OK || (session == NULL && !is_hello)) {
        reject_frame(mesh, input, session, framing);
        return false;
    }
    if (session == NULL) {
        *frame = first;
        mesh->sessions->tracer.address = input->address;
        begin_call(mesh, NULL, &message);
        handle_hello(mesh, input, &message);
        end_call(mesh);
        session = sessions_of_connection(mesh->sessions, input->connection);
        if (is_unopened(session) && frame->left > 0) {
            reject_early_frame(mesh, input,
                               session); /* the rest cannot be queued until the reply */
            return false;
        }
    } else {
        keepalive_touch(mesh->sessions, session);
    }
    return true;
}

static struct session *reject_over_limit(struct mesh *mesh, struct session *session,
                                         uint32_t connection, const struct message *message)
{
    begin_call(mesh, session, message);
    if (emitter_reports_rejection(mesh->services->emitter, session, message))
        rate_limits_reject(mesh->sessions, session, message);
    else
        client_events_call_failed(mesh->sessions, session, ERROR_LIMIT_REACHED,
                                  span_text("the session exceeds its rate limit"));
    end_call(mesh);
    return pump_events(mesh, session, connection, message);
}

/* Accepts as many requests of a pack as the rate limit allows, and rejects the rest. */
static struct session *split_pack(struct mesh *mesh, const struct mesh_input *input,
                                  struct session *session, const struct message *pack)
{
    struct message rest = *pack, first;
    while (session != NULL && pack_next(&rest, KIND_REQUEST, &first)) {
        enum scan_verdict verdict = check_scan(mesh, session, &first);
        mesh->backlog.scans.is_blocked = false; /* over the rate limit, it may not wait */
        if (verdict == SCAN_TAKEN) {
            session = pump_events(mesh, session, input->connection, &first);
            continue;
        }
        bool is_accepted = verdict == SCAN_RUN &&
                           rate_limits_check(mesh->sessions, session, &first, 0) == RATE_ACCEPT;
        session = is_accepted ? process_message(mesh, session, input->connection, &first)
                              : reject_over_limit(mesh, session, input->connection, &first);
    }
    return session;
}

static struct session *apply_rate_limit(struct mesh *mesh, const struct mesh_input *input,
                                        struct session *session, const struct message *message,
                                        enum backlog_verdict verdict)
{
    count_message(mesh, session, message, message->kind == KIND_REQUESTS ? pack_count(message) : 0);
    return verdict == BACKLOG_SPLIT ? split_pack(mesh, input, session, message)
                                    : reject_over_limit(mesh, session, input->connection, message);
}

/* Returns the lowest messages.max_bytes among the live members. */
static uint32_t find_message_limit(const struct mesh *mesh)
{
    uint32_t limit = mesh->context.config->message_bytes_max;
    const struct member *member = NULL;
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        if (member->state < MEMBER_DEAD && member->message_bytes_max != 0 &&
            member->message_bytes_max < limit)
            limit = member->message_bytes_max;
    }
    return limit;
}

/* Checks a message above 1 MiB. Returns true if it has answered it with an error. */
__attribute__((noinline)) static bool refuse_large(struct mesh *mesh, struct session *session,
                                                   const struct message *message)
{
    const char *why =
        large_messages_check(mesh->sessions, session, message, find_message_limit(mesh));
    if (why == NULL)
        return false;
    count(&mesh->context, COUNTER_client_messages_in);
    keepalive_acknowledge(mesh->sessions, session, message);
    if (message->kind == KIND_STREAM_DATA) {
        response_streams_refuse(&mesh->services->requests, session, message->correlation, why);
        return true;
    }
    if (message->kind == KIND_RESPONSE) { /* the error goes to the caller */
        const struct response failure = {.outcome = ERROR_HANDLER_ERROR, .message = span_text(why)};
        struct message failed = {.kind = KIND_RESPONSE, .correlation = message->correlation};
        uint8_t fields[TEXT_BYTES_MAX];
        struct writer writer;
        writer_init(&writer, fields, sizeof fields);
        schema_encode(&response_schema, &failure, &writer);
        failed.fields = span_of(fields, sizeof fields - writer.left);
        (void)responses_from_session(&mesh->services->requests, session, &failed);
        return true;
    }
    begin_call(mesh, session, message);
    /* LIMIT_REACHED would make an MQTT 3.1.1 client reconnect and resend the message forever. */
    sessions_send_error(mesh->sessions, session, message->correlation,
                        session->closes_at_limit ? ERROR_INVALID_ARGUMENT : ERROR_LIMIT_REACHED,
                        span_text(why));
    end_call(mesh);
    return true;
}

/* Refuses a message or a change that a stall may have delayed for as long as a SET may be. By then,
 * its client has probably repeated it at another node, and it would undo the calls that followed.
 * A named session's messages instead wait until this node knows whether the session has moved.
 * Returns true if it has answered. */
__attribute__((noinline)) static bool refuse_stale(struct mesh *mesh, struct session *session,
                                                   const struct message *message)
{
    static const char why[] = "this node was stalled for over 5 s; nothing was done; try again";
    struct command command;
    struct emit emit;
    bool is_change = message->kind == KIND_COMMAND &&
                     schema_decode(&command_schema, message->fields, &command) == ERROR_OK &&
                     command_apply_is_change(command.verb);
    bool is_kept = message->kind == KIND_EMIT && session->terms == NULL &&
                   schema_decode(&emit_schema, message->fields, &emit) == ERROR_OK &&
                   (emit.delivery > 0 || emit.retain);
    if (!is_change && !is_kept)
        return false;
    count(&mesh->context, COUNTER_client_messages_in);
    count(&mesh->context, is_change ? COUNTER_commands_received : COUNTER_emit_refused);
    keepalive_acknowledge(mesh->sessions, session, message);
    begin_call(mesh, session, message);
    if (is_change)
        commands_refuse(&mesh->services->commands, session, message->correlation,
                        ERROR_CLUSTER_ROUTING, why);
    else
        sessions_send_error(mesh->sessions, session, message->correlation, ERROR_CLUSTER_ROUTING,
                            span_text(why));
    end_call(mesh);
    return true;
}

/* Handles messages until the frame, the session or the work budget ends. */
static bool process_messages(struct mesh *mesh, const struct mesh_input *input,
                             struct reader *frame, size_t *read)
{
    struct session *session = find_open_session(mesh, input->connection);
    struct message message;
    enum error error;
    if (mesh->backlog.scans.pack_left > 0) {
        session = resume_pack(mesh, session, input->connection, frame);
        if (mesh->backlog.scans.pack_left > 0)
            return false;
    }
    size_t left = frame->left;
    bool is_stale = input->late_ns >= SET_BEGIN_MS * MS_NS, may_batch = true;
    if (session != NULL)
        rate_limits_advance(&session->rate, context_now_s(&mesh->context));
    for (; session != NULL && message_next(frame, &message, &error); left = frame->left) {
        if ((left - frame->left > CLIENT_MESSAGE_BYTES_MAX &&
             refuse_large(mesh, session, &message)) ||
            (is_stale && refuse_stale(mesh, session, &message))) {
            session = pump_events(mesh, session, input->connection, &message);
            continue;
        }
        enum scan_verdict scan = check_scan(mesh, session, &message);
        if (scan == SCAN_TAKEN) {
            count(&mesh->context, COUNTER_client_messages_in);
            keepalive_acknowledge(mesh->sessions, session, &message);
            session = pump_events(mesh, session, input->connection, &message);
            continue;
        }
        enum backlog_verdict verdict = scan == SCAN_WAIT ? BACKLOG_HOLD
                                       : backlog_must_check(session, &message)
                                           ? backlog_check(mesh, input, session, &message)
                                           : BACKLOG_ACCEPT;
        if (verdict == BACKLOG_ACCEPT && may_batch && should_batch(mesh, session, &message, frame))
            session = accept_batch(mesh, session, input->connection, message, frame, &may_batch);
        else if (verdict == BACKLOG_ACCEPT)
            session = accept_message(mesh, session, input->connection, &message);
        else if (verdict != BACKLOG_HOLD)
            session = apply_rate_limit(mesh, input, session, &message, verdict);
        if (verdict == BACKLOG_HOLD || mesh->backlog.scans.pack_left > 0) {
            *read = input->bytes.bytes - left;
            return false;
        }
        if (session != NULL && !receive_may_continue(mesh, input, frame, read))
            return false;
    }
    return true;
}

bool receive_client_frame(struct mesh *mesh, const struct mesh_input *input, size_t *read)
{
    if (mesh->sessions->is_switching)
        reload_switch_client(mesh, input->connection);
    struct reader frame;
    mesh->address_limit = input->address_limit;
    keepalive_set_transport(mesh->sessions, input->transport);
    if (*read == 0 && !begin_frame(mesh, input, &frame))
        return true;
    if (*read > 0)
        reader_init(&frame, receive_rest(input, *read));
    return process_messages(mesh, input, &frame, read);
}

void receive_client_held(struct mesh *mesh, const struct mesh_input *input, size_t read,
                         bool applies_acks)
{
    struct session *session = find_open_session(mesh, input->connection);
    struct reader frame;
    struct envelope envelope;
    struct message message;
    enum error error;
    if (input->type == MESH_CONNECTION_LOST) {
        if (session == NULL)
            return;
        session->resends_calls = false; /* so calls that were paused for a move must run here */
        emitter_session_hung_up(mesh->services->emitter, session,
                                session->terms != NULL &&
                                    peer_sync_follows_stall(mesh->services->durable));
        return;
    }
    reader_init(&frame, receive_rest(input, read));
    if (read == 0 && envelope_decode(&frame, CHANNEL_CLIENT, &envelope) != ERROR_OK)
        return;
    if (session != NULL)
        keepalive_touch(mesh->sessions, session);
    while (session != NULL && message_next(&frame, &message, &error)) {
        if (message.kind == KIND_GOODBYE) {
            session->resends_calls = false;
            emitter_goodbye_queued(mesh->services->emitter, session);
        }
        if (message.kind == KIND_CREDIT || (applies_acks && may_overtake(session, &message)))
            session = process_message(mesh, session, input->connection, &message);
    }
}
