/* receive_peer.c - dispatches the messages of other nodes. */
#include "mesh/auth/auth_handlers.h"
#include "mesh/commands/command_hints.h"
#include "mesh/events/listeners.h"
#include "mesh/failover/failover.h"
#include "mesh/failover/session_replicas.h"
#include "mesh/failover/session_replicator.h"
#include "mesh/loop/event_pump.h"
#include "mesh/loop/receive.h"
#include "mesh/loop/report.h"
#include "mesh/membership/join_accept.h"
#include "mesh/requests/forwarded.h"
#include "mesh/requests/handler_slots.h"
#include "mesh/requests/missing_topics.h"
#include "mesh/requests/request_scheduler.h"
#include "mesh/requests/requests.h"
#include "mesh/requests/response_streams.h"
#include "mesh/requests/responses.h"
#include "mesh/requests/scatter.h"
#include "mesh/shared_config/shared_config.h"
#include "mesh/write_timeouts.h"
#include "proto/kind.h"
#include "proto/pack.h"

/* Skips an unsupported message, with an ERROR if the sender wants a reply. */
static enum error reject_kind(struct mesh *mesh, uint64_t sender, const struct message *message)
{
    if ((message->flags & MESSAGE_WANTS_ANSWER) == 0)
        return ERROR_OK;
    struct client_error fields = {
        .code = ERROR_VERSION_MISMATCH,
        .text = span_text("a node does not support that message kind; it may run an older version"),
    };
    struct outgoing reply = {
        .kind = KIND_ERROR,
        .correlation = message->correlation,
        .schema = &client_error_schema,
        .fields = &fields,
    };
    (void)links_send(mesh->context.links, sender, &reply);
    return ERROR_OK;
}

/* Does the same with an unknown kind, which a newer node may send. */
static enum error skip_unknown_kind(struct mesh *mesh, uint64_t sender,
                                    const struct message *message)
{
    count(&mesh->context, COUNTER_kinds_unknown);
    return reject_kind(mesh, sender, message);
}

/* Dispatches a message about sessions or their requests. Only members may send these. */
static enum error dispatch_service_message(struct mesh *mesh, uint64_t sender,
                                           const struct message *message)
{
    struct services *services = mesh->services;
    struct node *node = peers_sender(&services->peers, sender);
    if (node == NULL) { /* not a member, or declared dead: no reply could be sent */
        count(&mesh->context, COUNTER_frames_not_ours);
        return ERROR_OK;
    }
    switch (message->kind) {
    case KIND_REQUEST:
        return forwarded_request(&services->requests, node, message);
    case KIND_RESPONSE:
        return responses_from_node(&services->requests, node, message);
    case KIND_STREAM_DATA:
    case KIND_STREAM_ACK:
        return response_streams_from_node(&services->requests, node, message);
    case KIND_EMIT_FORWARD:
    case KIND_EMIT_ACK:
    case KIND_BARRIER:
    case KIND_BARRIER_DONE:
        return emitter_from_node(services->emitter, node, message);
    case KIND_REPLICATE:
    case KIND_REPLICATED:
        return durable_from_node(services->durable, sender, message);
    case KIND_OFFER:
        return request_scheduler_offer(&services->requests, node, message);
    case KIND_OFFER_DECLINED:
    case KIND_OFFER_WANTED:
        return handler_slots_from_node(&services->requests, node, message);
    case KIND_SERVED:
        return request_reports_from_node(&services->requests, node, message);
    case KIND_SPREAD:
        return scatter_spread_from_node(&services->requests, node, message);
    case KIND_PART:
        return scatter_part_from_node(&services->requests, node, message);
    case KIND_RESULT:
        return commands_result_from_node(&services->commands, node, message);
    case KIND_COMMAND:
        report_status(mesh);
        return commands_from_node(&services->commands, node, message);
    case KIND_LISTEN:
    case KIND_EVENT:
        return listeners_from_node(&services->events, sender, message);
    case KIND_AUTHENTICATE:
        return auth_handlers_from_node(&services->auth, node, message);
    case KIND_DECISION:
        return auth_handlers_decision_from_node(&services->auth, node, message);
    case KIND_MISSING_TOPIC:
        return missing_topics_from_node(&services->requests, node, message);
    case KIND_TAKE:
        return failover_take_from_node(&services->failover, node, message);
    case KIND_RECORD:
        return failover_record_from_node(&services->failover, node, message);
    case KIND_COPY:
        session_replicator_from_node(&services->failover, node, message);
        return session_replicas_from_node(&services->failover, node, message);
    case KIND_GRANTS_CHECK:
    case KIND_GRANTS_CHECKED:
        return grant_confirm_from_node(&services->grants, node, message);
    case KIND_CANCEL:
        requests_cancel_from_node(&services->requests, node, message->correlation);
        return ERROR_OK;
    default:
        return skip_unknown_kind(mesh, sender, message);
    }
}

/* Handles a pack as a whole, or else its messages singly. Once the first responses have been
 * handled, the rest may still answer a whole pack. */
static enum error process_pack(struct mesh *mesh, uint64_t sender, const struct message *pack)
{
    struct message rest = *pack, first;
    bool is_request = pack->kind == KIND_REQUESTS;
    enum error error = pack_count(pack) > 0 ? ERROR_OK : ERROR_INVALID_MESSAGE;
    while (error == ERROR_OK && rest.body.bytes > 0) {
        const struct node *node = peers_sender(&mesh->services->peers, sender);
        if (node != NULL && (is_request ? rest.body.bytes == pack->body.bytes &&
                                              forwarded_pack(&mesh->services->requests, node, &rest)
                                        : responses_pack(&mesh->services->requests,
                                                         INFLIGHT_AT_NODE, node->slot, &rest)))
            break;
        (void)pack_next(&rest, receive_single_kind(pack->kind), &first);
        error = dispatch_service_message(mesh, sender, &first);
        (void)event_pump_run_if_pending(mesh);
    }
    return error;
}

static enum error dispatch_log_message(struct mesh *mesh, uint64_t sender,
                                       const struct message *message)
{
    if (topics_is_log_message(message))
        return topics_from_node(mesh->topics, sender, message);
    return directory_receive(mesh->directory, sender, message);
}

/* A result without a correlation announces that its sender retires. It does that after it has
 * closed its sessions, so the announcement also matters to session_lookup.h. */
static enum error dispatch_topic_result(struct mesh *mesh, uint64_t sender,
                                        const struct message *message)
{
    enum error error = topics_from_node(mesh->topics, sender, message);
    struct node *node =
        message->correlation == 0 ? peers_find(&mesh->services->peers, sender) : NULL;
    if (node != NULL)
        node->is_retired = topics_has_retired(mesh->topics, sender);
    return error;
}

/* Handles a shared-configuration message, or the ERROR of a node that does not support a request.
 * If no module claims the ERROR, the request times out. */
static enum error dispatch_shared_message(struct mesh *mesh, uint64_t sender,
                                          const struct message *message)
{
    if (message->kind != KIND_ERROR && shared_config_is_on(mesh->shared))
        return shared_config_members_from_node(mesh->shared, sender, message);
    if (message->kind != KIND_ERROR)
        return reject_kind(mesh, sender, message);
    if (!shared_config_members_error_from_node(mesh->shared, sender, message))
        failover_error_from_node(&mesh->services->failover, sender, message);
    return ERROR_OK;
}

static enum error dispatch_forward_message(struct mesh *mesh, uint64_t sender,
                                           const struct message *message)
{
    switch (message->kind) {
    case KIND_LOG_ENTRIES:
    case KIND_LOG_PULL:
    case KIND_LOG_SNAPSHOT:
    case KIND_LOG_HEADS:
        return dispatch_log_message(mesh, sender, message);
    case KIND_REQUESTS:
    case KIND_RESPONSES:
        return process_pack(mesh, sender, message);
    case KIND_RESULT:
        return message->correlation == 0
                   ? command_hints_notice_from_node(&mesh->services->commands, sender, message)
                   : dispatch_service_message(mesh, sender, message);
    case KIND_LINK_TEST:
        step_out_receive_test(mesh, sender, message);
        return ERROR_OK;
    case KIND_LOG_COLLECT:
    case KIND_LOG_COLLECTED:
    case KIND_LOG_GATHER:
    case KIND_LOG_VIEW:
    case KIND_GRANTS_SUSPEND:
    case KIND_SET:
    case KIND_REMOVE:
        return topics_from_node(mesh->topics, sender, message);
    case KIND_TOPIC:
        return dispatch_topic_result(mesh, sender, message);
    case KIND_SHARED_HEADS:
    case KIND_SHARED_PULL:
    case KIND_SHARED_DOCUMENT:
    case KIND_ERROR:
        return dispatch_shared_message(mesh, sender, message);
KIND_CASES_OF_CLIENT:
KIND_CASES_OF_GOSSIP:
        return ERROR_INVALID_MESSAGE; /* nodes do not send these on the forward channel */
    default:
        return dispatch_service_message(mesh, sender, message);
    }
}

static enum error dispatch_gossip_message(struct mesh *mesh, const struct mesh_input *input,
                                          const struct envelope *envelope,
                                          const struct message *message)
{
    unsigned kind = message->kind;
    const struct survey_origin origin = {envelope->sender, message->correlation, input->connection,
                                         false};
    if (kind == KIND_JOIN || (kind >= KIND_SWIM_PING && kind <= KIND_SWIM_SYNC))
        return membership_receive(mesh->membership, envelope, input->connection, input->address,
                                  message);
    if (kind == KIND_LINK_SURVEY)
        return step_out_receive_survey(mesh, &origin, message->fields);
    if (kind < KIND_JOIN)
        return ERROR_INVALID_MESSAGE;
    count(&mesh->context, COUNTER_kinds_unknown);
    return ERROR_OK;
}

/* Returns whether the frame's key belongs to its sender. A JOIN under another node's key is
 * refused, and a member that uses one is disconnected. Only members may use the forward channel. */
static bool authorize_key(struct mesh *mesh, const struct mesh_input *input,
                          const struct envelope *envelope, const struct message *message)
{
    enum key_name_verdict verdict =
        join_accept_verify_key_name(mesh->membership, envelope->sender, message, input->owner);
    if (verdict == KEY_NAME_MATCHES ||
        (verdict == KEY_NAME_UNKNOWN && input->channel == CHANNEL_GOSSIP))
        return true;
    if (verdict == KEY_NAME_UNKNOWN) {
        count(&mesh->context, COUNTER_frames_not_ours);
        return false;
    }
    count(&mesh->context, COUNTER_frames_wrong_owner);
    if (message->kind == KIND_JOIN)
        join_accept_refuse_key_mismatch(mesh->membership, envelope, input->connection, input->owner,
                                        input->address, message);
    else
        join_accept_log_key_mismatch(mesh->membership, input->owner, input->address);
    receive_disconnect(mesh, input);
    return false;
}

/* Returns whether the kind is dropped from a non-member, whose sender would then wait in vain. */
static bool needs_member(unsigned kind)
{
    switch (kind) {
    case KIND_REQUEST:
    case KIND_REQUESTS:
    case KIND_SPREAD:
    case KIND_COMMAND:
    case KIND_LISTEN:
    case KIND_AUTHENTICATE:
    case KIND_MISSING_TOPIC:
    case KIND_TAKE:
    case KIND_COPY:
    case KIND_SET:
    case KIND_REMOVE:
    case KIND_EMIT_FORWARD:
    case KIND_REPLICATE:
        return true;
    default:
        return false;
    }
}

/* Returns whether to hold a message until its sender is known: peers may learn of a new node before
 * it learns of them. Messages from a member declared dead are dropped instead, because others may
 * have taken over and its SETs would overwrite later ones. */
static bool must_await_sender(struct mesh *mesh, const struct mesh_input *input, uint64_t sender,
                              const struct message *message)
{
    return needs_member(message->kind) && peers_sender(&mesh->services->peers, sender) == NULL &&
           membership_find(mesh->membership, sender) == NULL &&
           backlog_may_wait(mesh, input, SET_SENDER_MS);
}

/* Acts on the envelope of a valid frame, unless it has come under another node's key. */
static void note_frame(struct mesh *mesh, const struct mesh_input *input,
                       const struct envelope *envelope)
{
    static const struct message nameless;
    if (join_accept_verify_key_name(mesh->membership, envelope->sender, &nameless, input->owner) ==
            KEY_NAME_MATCHES &&
        links_note_frame(mesh->context.links, envelope, input->connection))
        services_replies_lost(mesh->services, envelope->sender);
}

/* Handles the messages of a frame. They have one sender, so the key is checked only for the first,
 * and for each JOIN, which names its sender again. */
static bool process_messages(struct mesh *mesh, const struct mesh_input *input,
                             const struct envelope *envelope, struct reader frame, size_t *read)
{
    bool is_gossip = input->channel == CHANNEL_GOSSIP;
    struct message message;
    enum error error;
    if (*read == 0 && receive_validate(frame, SIZE_MAX) != FRAMING_OK) {
        admission_bad_frame(mesh->admission, input->channel, input->connection, input->address);
        return true;
    }
    if (*read == 0)
        note_frame(mesh, input, envelope);
    bool is_authorized = input->owner.bytes == 0;
    size_t left = frame.left;
    for (; message_next(&frame, &message, &error); left = frame.left) {
        if (!is_gossip && must_await_sender(mesh, input, envelope->sender, &message)) {
            *read = input->bytes.bytes - left;
            return false;
        }
        if ((!is_authorized || message.kind == KIND_JOIN) &&
            !authorize_key(mesh, input, envelope, &message))
            return true;
        is_authorized = true;
        if (!is_gossip &&
            backlog_defer_message(mesh, input, envelope->sender, &message,
                                  input->bytes.bytes - left, input->bytes.bytes - frame.left))
            continue;
        enum scan_verdict verdict =
            !is_gossip && backlog_paces_scans(&mesh->backlog)
                ? backlog_check_call(mesh, input, envelope->sender, &message,
                                     input->bytes.bytes - left, input->bytes.bytes - frame.left)
                : SCAN_RUN;
        if (verdict == SCAN_WAIT) {
            *read = input->bytes.bytes - left;
            return false;
        }
        if (verdict == SCAN_TAKEN)
            continue;
        count(&mesh->context, is_gossip ? COUNTER_gossip_messages_in : COUNTER_forward_messages_in);
        if (envelope->receiver == 0 && message.kind != KIND_JOIN)
            error = ERROR_INVALID_MESSAGE;
        else if (is_gossip)
            error = dispatch_gossip_message(mesh, input, envelope, &message);
        else
            error = dispatch_forward_message(mesh, envelope->sender, &message);
        if (error != ERROR_OK)
            admission_record_violation(mesh->admission, input->channel, input->connection);
        (void)receive_pump(mesh, &message);
        if (!receive_may_continue(mesh, input, &frame, read))
            return false;
    }
    return true;
}

/* Handles a JOIN that is not meant for this node: membership refuses it with the reason. */
static void refuse_foreign_join(struct mesh *mesh, const struct mesh_input *input,
                                const struct envelope *envelope, struct reader frame)
{
    struct message message;
    enum error error;
    if (input->channel == CHANNEL_GOSSIP && message_next(&frame, &message, &error) &&
        message.kind == KIND_JOIN && authorize_key(mesh, input, envelope, &message))
        (void)membership_receive(mesh->membership, envelope, input->connection, input->address,
                                 &message);
}

static bool is_join(struct reader frame)
{
    struct message message;
    enum error error;
    return message_next(&frame, &message, &error) && message.kind == KIND_JOIN;
}

/* Supersedes the sender's earlier forward connections, unless the frame will be rejected. Returns
 * false if this connection is one of them. */
static bool admit_reconnection(struct mesh *mesh, const struct mesh_input *input,
                               const struct envelope *envelope, struct reader frame)
{
    struct message first;
    enum error error;
    if (receive_validate(frame, SIZE_MAX) == FRAMING_OK && message_next(&frame, &first, &error) &&
        join_accept_verify_key_name(mesh->membership, envelope->sender, &first, input->owner) ==
            KEY_NAME_MATCHES)
        admission_supersede(mesh->admission, envelope->sender);
    return !admission_drop_if_superseded(mesh->admission, input->connection);
}

/* Handles the rest of a frame that was checked when it came. A deferred update is never dropped,
 * because it is ordered by sender and later messages have been handled. */
static bool resume_frame(struct mesh *mesh, const struct mesh_input *input, size_t *read)
{
    struct reader frame;
    struct envelope envelope;
    if (!backlog_is_processing_deferred(&mesh->backlog) &&
        admission_drop_if_superseded(mesh->admission, input->connection))
        return true;
    reader_init(&frame, input->bytes);
    require(envelope_decode(&frame, input->channel, &envelope) == ERROR_OK);
    reader_init(&frame, receive_rest(input, *read));
    return process_messages(mesh, input, &envelope, frame, read);
}

bool receive_peer_frame(struct mesh *mesh, const struct mesh_input *input, size_t *read)
{
    if (*read > 0)
        return resume_frame(mesh, input, read);
    bool is_gossip = input->channel == CHANNEL_GOSSIP;
    receive_count(mesh, input, is_gossip ? COUNTER_gossip_frames_in : COUNTER_forward_frames_in,
                  is_gossip ? COUNTER_gossip_bytes_in : COUNTER_forward_bytes_in);
    struct reader frame;
    struct envelope envelope;
    reader_init(&frame, input->bytes);
    switch (admission_check(mesh->admission, input->channel, input->connection, input->address,
                            &frame, &envelope)) {
    case ADMISSION_RECONNECTED:
        if (admit_reconnection(mesh, input, &envelope, frame))
            return process_messages(mesh, input, &envelope, frame, read);
        receive_disconnect(mesh, input);
        break;
    case ADMISSION_ACCEPTED:
        return process_messages(mesh, input, &envelope, frame, read);
    case ADMISSION_OTHER_VERSION:
    case ADMISSION_WRONG_MESH:
        refuse_foreign_join(mesh, input, &envelope, frame);
        break;
    case ADMISSION_NOT_OURS:
        if (is_gossip && is_join(frame))
            refuse_foreign_join(mesh, input, &envelope, frame);
        else if (is_gossip)
            membership_misaddressed(mesh->membership, &envelope, input->connection);
        break;
    case ADMISSION_SUPERSEDED:
    case ADMISSION_IMPOSTOR: /* the real peer connects again, and is then accepted */
        receive_disconnect(mesh, input);
        break;
    case ADMISSION_BAD:
    case ADMISSION_BANNED:
    case ADMISSION_FULL:
        break; /* counted by admission */
    }
    return true;
}

void receive_peer_link_frame(struct mesh *mesh, const struct mesh_input *input)
{
    struct context *context = &mesh->context;
    receive_count(mesh, input, COUNTER_gossip_frames_in, COUNTER_gossip_bytes_in);
    struct reader frame;
    struct envelope envelope;
    struct message message;
    reader_init(&frame, input->bytes);
    enum error error = envelope_decode(&frame, CHANNEL_GOSSIP, &envelope);
    bool is_ours = (error == ERROR_OK || error == ERROR_VERSION_MISMATCH) &&
                   envelope.mesh == context->mesh_hash && envelope.receiver == context->instance;
    if (!is_ours || receive_validate(frame, SIZE_MAX) != FRAMING_OK) {
        count(context, COUNTER_gossip_frames_bad);
        return;
    }
    while (message_next(&frame, &message, &error)) {
        count(context, COUNTER_gossip_messages_in);
        if (join_accept_verify_key_name(mesh->membership, envelope.sender, &message,
                                        input->owner) == KEY_NAME_MISMATCH) {
            count(context, COUNTER_frames_wrong_owner);
            continue;
        }
        const struct survey_origin origin = {envelope.sender, message.correlation, 0, true};
        error = message.kind == KIND_LINK_SURVEY
                    ? step_out_receive_survey(mesh, &origin, message.fields)
                    : membership_receive_answer(mesh->membership, &envelope, input->link, &message);
        if (error != ERROR_OK)
            count(context, COUNTER_gossip_frames_bad);
        event_pump_run(mesh);
    }
}
