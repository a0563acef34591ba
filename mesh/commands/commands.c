/* commands.c - dispatches commands by verb. */
#include "mesh/commands/commands.h"

#include "mesh/commands/command_apply.h"
#include "mesh/commands/command_commit.h"
#include "mesh/commands/command_coverage.h"
#include "mesh/commands/command_dedup.h"
#include "mesh/commands/command_explain.h"
#include "mesh/commands/command_gather.h"
#include "mesh/commands/command_hints.h"
#include "mesh/commands/command_jobs.h"
#include "mesh/commands/command_order.h"
#include "mesh/commands/command_query.h"
#include "mesh/commands/command_trace.h"
#include "mesh/node/peer_clock.h"
#include "mesh/service_base/authorize.h"
#include "mesh/service_base/peers.h"

/* A held command also holds its client's pings, and clients give up on a node that is silent for
 * 5 s. This still outlasts the 2 s for which a silent replica delays results. */
enum { STUCK_MS = 3000 };

void commands_reply(struct commands *commands, struct session *session, uint64_t correlation,
                    const struct command_result *reply)
{
    struct command_result dropped = {.rows = {0}};
    if (!sessions_admit_reply(commands->env.sessions, session, reply->rows.bytes, 0)) {
        command_result_refuse(&dropped, ERROR_OUTCOME_UNKNOWN, SESSIONS_REPLY_DROPPED);
        reply = &dropped;
    }
    struct outgoing message = command_result_message(&reply->result, reply->rows, correlation);
    sessions_send(commands->env.sessions, session, &message);
}

void commands_refuse(struct commands *commands, struct session *session, uint64_t correlation,
                     enum error code, const char *text)
{
    struct command_result reply;
    command_result_refuse(&reply, code, text);
    commands_reply(commands, session, correlation, &reply);
}

void commands_refuse_strbuf(struct commands *commands, struct session *session,
                            uint64_t correlation, enum error code, const struct strbuf *errmsg)
{
    struct command_result reply = {.result = {.code = (uint16_t)code, .text = strbuf_span(errmsg)}};
    commands_reply(commands, session, correlation, &reply);
}

void commands_prepare(const struct commands *commands, const struct pending_command *pending,
                      const struct command *command, struct command *forwarded)
{
    *forwarded = *command;
    forwarded->id = span_of(pending->id, sizeof pending->id);
    forwarded->timeout_ms = command_gather_left_ms(commands, pending);
    struct command_author author =
        command_apply_author(sessions_at(commands->env.sessions, pending->requester));
    forwarded->asker = author.session;
    forwarded->principal = author.principal;
    forwarded->phase = pending->phase;
    forwarded->members = pending->members;
    forwarded->arrived_after = forwarded->issued_ms = 0;
    forwarded->heads = (struct span){0};
    forwarded->expect_max = 0; /* this node adds up the counts */
}

bool commands_forward(struct commands *commands, const struct pending_command *pending,
                      const struct node *node, const struct command *forwarded, struct span body)
{
    struct link *link = peers_link(commands->env.peers, node);
    struct command timed = *forwarded;
    timed.until_ms = peer_clock_until_ms(commands->env.context, link, pending->deadline.at_ns);
    timed.heads = command_order_heads(commands, forwarded);
    struct outgoing message = {
        .kind = KIND_COMMAND,
        .flags = MESSAGE_WANTS_ANSWER,
        .correlation = records_number(pending),
        .schema = &command_schema,
        .fields = &timed,
        .body = body,
    };
    if (link == NULL || send_queue_send(&link->forward, &message) != ERROR_OK)
        return false;
    count(commands->env.context, COUNTER_commands_forwarded);
    return true;
}

/* Returns how many log lines each member may return, so that all fit into one client message. */
static uint32_t log_lines_share(const struct commands *commands, uint32_t limit)
{
    uint32_t members = commands->env.status->members > 0 ? commands->env.status->members : 1;
    uint32_t share = RESULT_ROWS_BYTES_MAX / QUERY_LOG_LINE_BYTES / members;
    if (share == 0)
        return 1;
    return limit == 0 || limit > share ? share : limit;
}

/* Queries one member, if the command names it, or all. */
static void query_members(struct commands *commands, struct session *requester,
                          struct command *command, const struct message *message,
                          uint32_t timeout_ms)
{
    const struct node *only = NULL;
    bool may_be_one = command->verb == COMMAND_COUNTERS || command->verb == COMMAND_SETTINGS ||
                      command->verb == COMMAND_LOG_LINES || command->verb == COMMAND_BACKUP;
    if (may_be_one && command->node.bytes > 0) {
        only = peers_named(commands->env.peers, command->node);
        if (only == NULL) {
            commands_refuse(commands, requester, message->correlation, ERROR_INVALID_ARGUMENT,
                            "no live member has that name; MEMBERS lists them");
            return;
        }
    }
    if (command->verb == COMMAND_LOG_LINES && only == NULL)
        command->limit = log_lines_share(commands, command->limit);
    if (command->verb == COMMAND_STATUS) /* conditions can name any tenant's session */
        command->with_details =
            permissions_allow_somewhere(&requester->permissions, PERMISSION_VIEW_SESSION);
    command_gather_start(commands, requester, command, message, only, timeout_ms);
}

/* Sets the command's timeout to the time that is left. Returns false if a change comes too late. A
 * command that only reads is always in time. */
static bool is_in_time(const struct commands *commands, struct command *command)
{
    if (command->timeout_ms == 0)
        command->timeout_ms = COMMANDS_TIMEOUT_DEFAULT_MS;
    uint32_t left_ms =
        peer_clock_left_ms(commands->env.context, command->timeout_ms, command->until_ms);
    if (left_ms > 0)
        command->timeout_ms = left_ms;
    else if (command->verb == COMMAND_REBALANCE || command->verb == COMMAND_REMOVE_NODE)
        return false;
    return left_ms > 0 || !command_apply_is_change(command->verb);
}

static enum error explain_from_session(struct commands *commands, struct session *session,
                                       const struct command *command, const struct message *message)
{
    struct command_result reply;
    if (command->is_hypothetical)
        command_explain_hypothetical(&commands->env, command, message->body, &reply);
    else if (authorize_is_about_self(session, command))
        command_explain_session(&commands->env, session, command, authorize_may_explain(session),
                                &reply);
    else
        return commands_by_id_from_session(commands, session, command, message,
                                           command->timeout_ms);
    commands_reply(commands, session, message->correlation, &reply);
    return ERROR_OK;
}

static enum error start_diagnosis(struct commands *commands, struct session *session,
                                  const struct command *command, const struct message *message)
{
    const char *invalid = command_trace_validate(command);
    if (invalid != NULL)
        commands_refuse(commands, session, message->correlation, ERROR_INVALID_ARGUMENT, invalid);
    else if (command->filter.bytes > 0)
        return command_gather_by_filter(commands, session, command, message, command->timeout_ms);
    else
        command_gather_start(commands, session, command, message, NULL, command->timeout_ms);
    return ERROR_OK;
}

enum error commands_from_session(struct commands *commands, struct session *session,
                                 const struct message *message)
{
    struct command command;
    struct command_result reply;
    struct strbuf errmsg;
    enum error error = schema_decode(&command_schema, message->fields, &command);
    if (error != ERROR_OK)
        return error;
    count(commands->env.context, COUNTER_commands_received);
    /* Before any lookup, so that a client without permission does not learn what exists. */
    if (!authorize_command(&commands->env, session, &command, &errmsg)) {
        commands_refuse_strbuf(commands, session, message->correlation, ERROR_ACCESS_DENIED,
                               &errmsg);
        return ERROR_OK;
    }
    command.until_ms = 0; /* between nodes only */
    if (!is_in_time(commands, &command)) {
        commands_refuse(commands, session, message->correlation, ERROR_CLUSTER_ROUTING,
                        "the command may have waited longer than its timeout, because this node "
                        "was stalled or the session is rate limited; nothing was done; try again");
        return ERROR_OK;
    }
    uint32_t timeout_ms = command.timeout_ms;
    if (command_apply_is_change(command.verb))
        return command.filter.bytes > 0
                   ? command_gather_by_filter(commands, session, &command, message, timeout_ms)
                   : commands_by_id_from_session(commands, session, &command, message, timeout_ms);
    if (command.verb >= COMMAND_TRACE && command.verb <= COMMAND_SUBSCRIBERS)
        return start_diagnosis(commands, session, &command, message);
    switch (command.verb) {
    case COMMAND_GET_PROPERTIES:
        return commands_by_id_from_session(commands, session, &command, message, timeout_ms);
    case COMMAND_EXPLAIN:
        return explain_from_session(commands, session, &command, message);
    case COMMAND_LIST_SESSIONS:
        return command_gather_by_filter(commands, session, &command, message, timeout_ms);
    case COMMAND_REBALANCE:
    case COMMAND_REMOVE_NODE:
    case COMMAND_STATUS:
    case COMMAND_COUNTERS:
    case COMMAND_BACKUP:
    case COMMAND_HANDLER_STATS:
    case COMMAND_SETTINGS:
    case COMMAND_LOG_LINES:
        query_members(commands, session, &command, message, timeout_ms);
        break;
    case COMMAND_MEMBERS:
    case COMMAND_VERDICTS:
    case COMMAND_GET_SHARED:
    case COMMAND_PUSH_SHARED:
    case COMMAND_ROOM_USERS:
    case COMMAND_ROOMS:
    case COMMAND_SET_GRANTS:
    case COMMAND_GRANTS:
        commands->deferred = (struct deferred_command){.is_open = true,
                                                       .command = command,
                                                       .requester = session->slot,
                                                       .correlation = message->correlation};
        break;
    case COMMAND_HANDLERS:
        command_query(commands, &command, &reply);
        commands_reply(commands, session, message->correlation, &reply);
        break;
    default: /* a number from outside */
        commands_refuse(commands, session, message->correlation, ERROR_VERSION_MISMATCH,
                        "this node does not support the command");
    }
    return ERROR_OK;
}

bool commands_must_wait(const struct commands *commands, const struct session *session)
{
    const struct pending_command *pending = NULL;
    uint64_t own_ns = 0, any_ns = 0;
    uint32_t own = 0, all = records_count(commands->pending);
    while (all >= PENDING_PER_SESSION_MAX &&
           (pending = records_next(commands->pending, pending)) != NULL) {
        any_ns = pending->started_ns > any_ns ? pending->started_ns : any_ns;
        if (pending->requester != session->slot)
            continue;
        own_ns = pending->started_ns > own_ns ? pending->started_ns : own_ns;
        own++;
    }
    if (own < PENDING_PER_SESSION_MAX && all < PENDING_COMMANDS_MAX)
        return false;
    uint64_t progress_ns = own == PENDING_PER_SESSION_MAX ? own_ns : any_ns;
    return commands->env.context->now_ns - progress_ns < STUCK_MS * MS_NS;
}

const struct command *commands_deferred(const struct commands *commands)
{
    return commands->deferred.is_open ? &commands->deferred.command : NULL;
}

void commands_deferred_end(struct commands *commands)
{
    commands->deferred.is_open = false;
}

void commands_deferred_reply(struct commands *commands, struct command_result *reply)
{
    reply->result.node = span_text(commands->env.context->config->name);
    commands_deferred_end(commands);
    commands_reply(commands, sessions_at(commands->env.sessions, commands->deferred.requester),
                   commands->deferred.correlation, reply);
}

void commands_reply_to_node(struct commands *commands, const struct node *node,
                            uint64_t correlation, const struct command_result *reply)
{
    struct outgoing message = command_result_message(&reply->result, reply->rows, correlation);
    /* If it cannot be sent, the requester's node times the command out. */
    (void)peers_send(commands->env.peers, node, &message);
}

void commands_deliver(struct commands *commands, const struct command_origin *origin,
                      struct command_result *reply)
{
    const struct node *node = peers_find(commands->env.peers, origin->instance);
    if (origin->instance != commands->env.context->instance) {
        command_dedup_store(commands->dedup, origin->entry, &reply->result, reply->rows);
        commands_reply_to_node(commands, node, origin->correlation, reply);
        return;
    }
    if (command_hints_reply(commands, origin->correlation, &reply->result))
        return;
    struct pending_command *pending = records_find(commands->pending, origin->correlation);
    if (pending != NULL && !pending->is_to_all)
        commands_by_id_reply(commands, pending, node, reply);
    else
        command_gather_local_reply(commands, origin->correlation, origin->closes, reply);
}

void commands_update(struct commands *commands)
{
    struct command_origin origin;
    struct command_result reply;
    while (command_commit_next(commands, &origin, &reply))
        commands_deliver(commands, &origin, &reply);
}

static void resend_reply(struct commands *commands, const struct node *node, uint64_t correlation,
                         uint32_t entry)
{
    struct outgoing message;
    command_dedup_recall(commands->dedup, entry, &message);
    message.kind = KIND_RESULT;
    message.correlation = correlation;
    message.body = arena_copy(&commands->env.context->scratch, message.body);
    if (message.body.data != NULL)
        (void)peers_send(commands->env.peers, node, &message);
}

bool commands_begin_once(struct commands *commands, const struct node *node, uint64_t correlation,
                         struct span id, size_t reply_bytes, uint32_t *entry)
{
    struct command_result reply;
    switch (command_dedup_begin(commands->dedup, id, reply_bytes, entry)) {
    case COMMAND_DEDUP_FRESH:
        return true;
    case COMMAND_DEDUP_DONE:
        resend_reply(commands, node, correlation, *entry);
        return false;
    case COMMAND_DEDUP_RUNNING:
        return false;
    case COMMAND_DEDUP_FULL:
        command_result_refuse(
            &reply, ERROR_LIMIT_REACHED,
            "16,384 commands are running on this node, or memory.queues is full; nothing was done");
        commands_reply_to_node(commands, node, correlation, &reply);
        return false;
    }
    return false;
}

static command_order_fn run_held;

static enum error run_from_node(struct commands *commands, const struct node *node,
                                const struct message *message, bool may_hold)
{
    struct command command;
    struct command_result reply;
    enum error error = schema_decode(&command_schema, message->fields, &command);
    if (error == ERROR_VERSION_MISMATCH) { /* a newer node: no violation, and it gets the reason */
        command_result_refuse(
            &reply, error,
            "the command has a field that this node does not support; nothing was done");
        commands_reply_to_node(commands, node, message->correlation, &reply);
        return ERROR_OK;
    }
    if (error != ERROR_OK)
        return error;
    if (!is_in_time(commands, &command)) {
        command_result_refuse(
            &reply, ERROR_CLUSTER_ROUTING,
            "the command may have waited longer than its timeout before this node read "
            "it; nothing was done; try again");
        commands_reply_to_node(commands, node, message->correlation, &reply);
        return ERROR_OK;
    }
    if (may_hold && command_apply_is_change(command.verb) &&
        command_order_hold(commands, node, &command, message, run_held))
        return ERROR_OK;
    if (command_apply_is_change(command.verb) && command.filter.bytes > 0)
        return command_jobs_from_node(commands, node, &command, message);
    if (command_apply_is_change(command.verb) || command.verb == COMMAND_GET_PROPERTIES ||
        command.verb == COMMAND_EXPLAIN)
        return commands_by_id_from_node(commands, node, &command, message);
    command_query(commands, &command, &reply);
    command_coverage_report(commands, &command, &reply.result);
    commands_reply_to_node(commands, node, message->correlation, &reply);
    return ERROR_OK;
}

static void run_held(struct commands *commands, const struct node *node,
                     const struct message *message)
{
    (void)run_from_node(commands, node, message, false); /* a malformed one times out */
}

enum error commands_from_node(struct commands *commands, const struct node *node,
                              const struct message *message)
{
    return run_from_node(commands, node, message, true);
}

enum error commands_result_from_node(struct commands *commands, const struct node *node,
                                     const struct message *message)
{
    struct command_result reply = {.rows = message->body};
    enum error error = schema_decode(&result_schema, message->fields, &reply.result);
    if (error != ERROR_OK || command_hints_reply(commands, message->correlation, &reply.result))
        return error;
    struct pending_command *pending = records_find(commands->pending, message->correlation);
    if (pending == NULL)
        return ERROR_OK; /* late: the command has ended */
    if (pending->is_to_all)
        command_gather_reply(commands, pending, node, &reply.result, message->body);
    else
        commands_by_id_reply(commands, pending, node, &reply);
    return ERROR_OK;
}

void commands_node_lost(struct commands *commands, const struct node *node, const char *errmsg)
{
    struct pending_command *pending = NULL;
    while ((pending = records_next(commands->pending, pending)) != NULL) {
        if (pending->is_to_all) {
            command_gather_node_lost(commands, pending, node, errmsg);
        } else if (reply_tracker_end(&pending->replies, node->instance, ERROR_CLUSTER_ROUTING)) {
            commands_by_id_unanswered(commands, pending);
        }
    }
}

void commands_session_ended(struct commands *commands, const struct session *session)
{
    struct pending_command *pending = NULL;
    while ((pending = records_next(commands->pending, pending)) != NULL) {
        if (pending->requester == session->slot)
            command_gather_release(commands, pending);
    }
}

void commands_due(struct deadline *due)
{
    struct commands *commands = due->owner;
    struct pending_command *pending = CONTAINER_OF(due, struct pending_command, deadline);
    if (pending->is_to_all)
        command_gather_due(commands, pending);
    else if (pending->is_paused)
        commands_by_id_resume(commands, pending);
    else
        commands_by_id_unanswered(commands, pending);
}
