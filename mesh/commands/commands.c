/* commands.c - dispatches commands by verb, and executes those by session id. */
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
#include "mesh/commands/session_details.h"
#include "mesh/durable/named_control.h"
#include "mesh/node/links.h"
#include "mesh/node/peer_clock.h"
#include "mesh/service_base/authorize.h"
#include "mesh/service_base/peers.h"
#include "mesh/service_base/session_lookup.h"
#include "mesh/service_base/tombstones.h"

/* A held command also holds its client's pings, and clients give up on a node that is silent for
 * 5 s. This still outlasts the 2 s for which a silent replica delays results. */
enum { STUCK_MS = 3000 };

void commands_prepare(const struct commands *commands, const struct pending_command *pending,
                      const struct command *command, struct command *forwarded)
{
    *forwarded = *command;
    forwarded->id = span_of(pending->id, sizeof pending->id);
    forwarded->timeout_ms = command_gather_left_ms(commands, pending);
    const struct session *requester = sessions_at(commands->env.sessions, pending->requester);
    struct command_author author = command_apply_author(requester);
    forwarded->asker = author.session;
    forwarded->principal = author.principal;
    forwarded->phase = pending->phase;
    forwarded->members = pending->members;
    forwarded->arrived_after = forwarded->issued_ms = 0;
    forwarded->heads = (struct span){0};
    forwarded->expect_max = 0; /* this node adds up the counts */
    forwarded->with_clients =
        command->verb == COMMAND_HANDLER_STATS &&
        permissions_allow_somewhere(&requester->permissions, PERMISSION_VIEW_SESSION);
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

void commands_deliver(struct commands *commands, const struct command_origin *origin,
                      struct command_result *reply)
{
    const struct node *node = peers_find(commands->env.peers, origin->instance);
    if (origin->instance != commands->env.context->instance) {
        if (origin->is_early)
            command_order_report(reply);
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

static void resume_by_id(struct commands *commands, struct pending_command *pending);

void commands_due(struct deadline *due)
{
    struct commands *commands = due->owner;
    struct pending_command *pending = CONTAINER_OF(due, struct pending_command, deadline);
    if (pending->is_to_all)
        command_gather_due(commands, pending);
    else if (pending->is_paused)
        resume_by_id(commands, pending);
    else
        commands_by_id_unanswered(commands, pending);
}

/* Commands by id run locally, or go to the node that session_lookup.h finds.
 *
 * (C1) a local session is never looked up elsewhere, unless it is changing nodes
 * (C2) NO_SUCH_SESSION is returned only after the whole lookup
 * (C3) a result is queued before the session is closed, so a session that closes itself gets it
 * (C4) an invalid command is refused before any peer gets it
 * (C5) a change that was sent and has no result ends with OUTCOME_UNKNOWN
 * (C6) one requester's changes of a session take effect in order, also when they are retried */

/* Enough for a result without rows, with any of our texts. */
enum { REPLY_BYTES = 512 };

static void make_not_found(struct command_result *reply, enum error code)
{
    command_result_refuse(reply, code, session_lookup_errmsg(code));
}

/* Returns the session if a command can run on it here and now. */
static struct session *find_settled(const struct commands *commands, struct session_id id)
{
    struct session *session = session_lookup_local(&commands->env, id);
    return session == NULL || named_control_is_moving(commands->durable, session) ? NULL : session;
}

static void make_success(struct commands *commands, const struct command_effect *effect,
                         const struct session *session, struct command_result *reply)
{
    *reply = (struct command_result){
        .result = {.session = session->id,
                   .node = span_text(commands->env.context->config->name),
                   .matched = 1,
                   .applied = 1},
    };
    if (!command_apply_previous(commands, effect, session, &reply->rows))
        command_result_refuse(reply, ERROR_LIMIT_REACHED,
                              "no memory for the response (memory.queues)");
}

/* Applies a change other than a close (see C3). On failure, sets the error in `reply`. */
static bool apply_change(struct commands *commands, const struct command_effect *effect,
                         struct session *session, struct command_result *reply)
{
    enum error error = reply->result.code != ERROR_OK || effect->verb == COMMAND_CLOSE
                           ? ERROR_OK
                           : command_apply(commands, effect, session, &reply->result.removed);
    if (error != ERROR_OK)
        command_result_refuse(reply, error, command_apply_errmsg(effect->verb, error));
    return reply->result.code == ERROR_OK;
}

/* Closes the session, after its result was queued. */
static void apply_close(struct commands *commands, const struct command_effect *effect,
                        struct session *session, const struct command_result *reply)
{
    uint32_t removed = 0;
    if (effect->verb != COMMAND_CLOSE || reply->result.code != ERROR_OK)
        return;
    (void)command_apply(commands, effect, session, &removed);
    directory_push(commands->env.directory); /* the tombstone precedes all other news of the end */
}

/* Answers a query about a local session, for a requester that is authorized for all of it. */
static void query_by_id(struct commands *commands, const struct session *session,
                        const struct command *command, struct command_result *reply)
{
    if (command->verb == COMMAND_EXPLAIN)
        command_explain_session(&commands->env, session, command, true, reply);
    else
        command_query_session(commands, session, command, reply);
}

static void read_local(struct commands *commands, struct session *requester,
                       const struct session *session, const struct command *command,
                       uint64_t correlation)
{
    struct command_result reply;
    query_by_id(commands, session, command, &reply);
    if (command->verb == COMMAND_GET_PROPERTIES)
        session_details_redact(commands, requester, &reply);
    commands_reply(commands, requester, correlation, &reply);
}

/* Applies a local requester's change, except for a close. */
static void change_local(struct commands *commands, const struct session *requester,
                         struct session *session, const struct command_effect *effect,
                         struct command_result *reply)
{
    make_success(commands, effect, session, reply);
    if (apply_change(commands, effect, session, reply)) {
        /* Not earlier: a change of the requester itself moves its principal in memory. */
        struct command_author author = command_apply_author(requester);
        command_apply_audit_one(commands, &author, effect, session);
    }
}

/* Iterates over the requester's other commands for the same session, from NULL to NULL. */
static struct pending_command *next_sibling(const struct commands *commands,
                                            const struct pending_command *pending,
                                            struct pending_command *other)
{
    do
        other = records_next(commands->pending, other);
    while (other != NULL && (other == pending || other->requester != pending->requester ||
                             !session_id_equal(other->session, pending->session)));
    return other;
}

/* Returns whether running the command on that node now keeps the order (C6). */
static bool has_turn(const struct commands *commands, const struct pending_command *pending,
                     uint64_t instance)
{
    struct pending_command *other = NULL;
    while ((other = next_sibling(commands, pending, other)) != NULL) {
        bool is_earlier = other->order < pending->order;
        if (other->is_paused ? is_earlier
                             : !is_earlier || other->replies.nodes->instance != instance)
            return false;
    }
    return true;
}

static void finish_by_id(struct commands *commands, struct pending_command *pending,
                         struct command_result *reply)
{
    struct pending_command *other = NULL;
    bool has_changed = reply->result.applied > 0 || reply->result.code == ERROR_OUTCOME_UNKNOWN;
    while (has_changed && (other = next_sibling(commands, pending, other)) != NULL)
        other->is_overtaken |= other->order < pending->order;
    struct session *requester = sessions_at(commands->env.sessions, pending->requester);
    if (pending->verb == COMMAND_GET_PROPERTIES)
        session_details_redact(commands, requester, reply);
    reply->result.owner = 0;
    reply->result.took_us = (commands->env.context->now_ns - pending->started_ns) / 1000;
    commands_reply(commands, requester, pending->correlation, reply);
    command_gather_release(commands, pending);
}

/* Keeps a change for the lost nodes, which may have a session that no member knows or awaits. Its
 * controller does not repeat it after NO_SUCH_SESSION. Returns false without space. */
static bool keep_for_lost_nodes(struct commands *commands, const struct pending_command *pending)
{
    struct command command, forwarded;
    struct span body;
    if (!command_apply_is_change(pending->verb) || pending->is_overtaken ||
        tombstones_has_ended(&commands->env, pending->session))
        return true;
    command_gather_decode(pending, &command, &body);
    commands_prepare(commands, pending, &command, &forwarded);
    return command_hints_keep_by_id(commands, &forwarded, body);
}

/* Ends a command whose lookup has found no node to try. */
static void finish_not_found(struct commands *commands, struct pending_command *pending,
                             enum error code)
{
    struct command_result reply;
    if (code == ERROR_NO_SUCH_SESSION && !keep_for_lost_nodes(commands, pending))
        code = ERROR_CLUSTER_ROUTING;
    make_not_found(&reply, code);
    if (code == ERROR_CLUSTER_ROUTING && session_lookup_is_gone(&commands->env, pending->session)) {
        reply.result.is_gone = true;
        reply.result.text = span_text("the session's node has been lost for longer than "
                                      "sessions.reconnect; try again if that node returns");
    }
    finish_by_id(commands, pending, &reply);
}

/* Ends a command without a result from the session's node. is_sent: that node may have it. */
static void fail_by_id(struct commands *commands, struct pending_command *pending, bool is_sent)
{
    struct command_result reply;
    struct strbuf text;
    uint64_t instance = pending->replies.waiting == 0 ? 0 : pending->replies.nodes->instance;
    const struct node *node = peers_find(commands->env.peers, instance);
    const struct link *link = links_of_instance(commands->env.context->links, instance);
    if (is_sent && command_apply_is_change(pending->verb))
        command_result_refuse(&reply, ERROR_OUTCOME_UNKNOWN,
                              "the session's node did not reply; it may have executed the command");
    else
        make_not_found(&reply, ERROR_CLUSTER_ROUTING);
    if (node != NULL && link != NULL && !link->forward_up) {
        links_format_unreachable(&text, "no answer", peers_name(node), "which hosts the session");
        reply.result.text = strbuf_span(&text);
    }
    finish_by_id(commands, pending, &reply);
}

void commands_by_id_unanswered(struct commands *commands, struct pending_command *pending)
{
    fail_by_id(commands, pending, true);
}

static void pause_by_id(struct commands *commands, struct pending_command *pending)
{
    if (!command_gather_pause(commands, pending, pending->ends_ns))
        fail_by_id(commands, pending, false);
}

/* Runs a pending command on a local session. */
static void run_by_id(struct commands *commands, struct pending_command *pending,
                      struct session *session, const struct command *command, struct span body)
{
    const struct command_origin origin = {.instance = commands->env.context->instance,
                                          .correlation = records_number(pending)};
    struct commit_needs needs = command_commit_begin(commands, command->timeout_ms);
    struct command_effect effect;
    struct command_result reply;
    struct strbuf errmsg;
    if (command_apply_is_change(command->verb)) {
        require(command_apply_read(&effect, command, body, &errmsg) == ERROR_OK); /* as before */
        command_commit_note(commands, &needs, &effect, session);
        change_local(commands, sessions_at(commands->env.sessions, pending->requester), session,
                     &effect, &reply);
        apply_close(commands, &effect, session, &reply);
    } else {
        query_by_id(commands, session, command, &reply);
    }
    if (!command_commit_hold(commands, &needs, &origin, &reply))
        finish_by_id(commands, pending, &reply);
}

/* Runs the command here, sends it to the session's node, or pauses it. */
static void attempt_by_id(struct commands *commands, struct pending_command *pending,
                          const struct command *command, struct span body)
{
    const struct service_env *env = &commands->env;
    struct session *here = find_settled(commands, pending->session);
    const struct node *node =
        peers_find(env->peers, here != NULL ? env->context->instance : pending->hint);
    struct command forwarded;
    enum error code = ERROR_CLUSTER_ROUTING;
    if (node == NULL)
        node = session_lookup_node(env, pending->session, &code);
    if (node == NULL && session_lookup_local(env, pending->session) == NULL) {
        finish_not_found(commands, pending, code);
        return;
    }
    if (node == NULL || !has_turn(commands, pending, node->instance)) {
        pause_by_id(commands, pending);
        return;
    }
    commands_prepare(commands, pending, command, &forwarded);
    pending->replies.nodes->instance = node->instance;
    reply_tracker_reset(&pending->replies);
    if (here != NULL)
        run_by_id(commands, pending, here, &forwarded, body);
    else if (!commands_forward(commands, pending, node, &forwarded, body))
        fail_by_id(commands, pending, false);
}

/* Checks the permission again. Without it, ends the command and returns false. */
static bool reauthorize(struct commands *commands, struct pending_command *pending)
{
    struct command command;
    struct strbuf errmsg;
    struct span body;
    command_gather_decode(pending, &command, &body);
    if (authorize_command(&commands->env, sessions_at(commands->env.sessions, pending->requester),
                          &command, &errmsg))
        return true;
    struct command_result reply = {
        .result = {.code = ERROR_ACCESS_DENIED, .text = strbuf_span(&errmsg)}};
    finish_by_id(commands, pending, &reply);
    return false;
}

static void retry_by_id(struct commands *commands, struct pending_command *pending)
{
    struct context *context = commands->env.context;
    struct command command;
    struct span body;
    command_gather_decode(pending, &command, &body);
    /* The command may be released before the pull ends. */
    struct span copy = arena_copy(&context->scratch, body);
    if (copy.data == NULL || pending->is_overtaken || context->now_ns >= pending->ends_ns)
        fail_by_id(commands, pending, false);
    else
        attempt_by_id(commands, pending, &command, copy);
}

/* Ends a pause. The command gets a new id, because a node repeats its MOVED for the old one. */
static void resume_by_id(struct commands *commands, struct pending_command *pending)
{
    struct context *context = commands->env.context;
    pending->is_paused = false;
    random_bytes(&context->random, pending->id, sizeof pending->id);
    records_renumber(pending);
    timer_wheel_set(context->deadlines, &pending->deadline, pending->ends_ns);
    if (reauthorize(commands, pending))
        retry_by_id(commands, pending);
}

static void start_by_id(struct commands *commands, struct session *requester,
                        const struct command *command, const struct message *message,
                        uint32_t timeout_ms)
{
    struct pending_command *pending = command_gather_alloc(
        commands, requester, message, peers_next(commands->env.peers, NULL), timeout_ms);
    if (pending == NULL)
        return;
    pending->verb = command->verb;
    pending->session = command->session;
    attempt_by_id(commands, pending, command, message->body);
}

/* Returns what is wrong with the command, whichever session it names. NULL: nothing. */
static const char *validate_by_id(const struct command *command)
{
    if (session_id_is_none(command->session))
        return "the command specifies no session: it needs an id or a filter";
    if (command->filter.bytes > 0)
        return "the command specifies both a session and a filter; give only one";
    if (command->dry_run || command->expect_max > 0)
        return "dry_run and expect_max require a filter";
    return NULL;
}

enum error commands_by_id_from_session(struct commands *commands, struct session *requester,
                                       const struct command *command, const struct message *message,
                                       uint32_t timeout_ms)
{
    struct command_effect effect;
    struct strbuf errmsg;
    const char *invalid = validate_by_id(command);
    if (command->verb == COMMAND_DISCONNECT && session_id_equal(command->session, requester->id))
        invalid = "a session cannot disconnect itself, because it would not receive the result";
    if (invalid != NULL) {
        commands_refuse(commands, requester, message->correlation, ERROR_INVALID_ARGUMENT, invalid);
        return ERROR_OK;
    }
    bool is_change = command_apply_is_change(command->verb);
    if (is_change) {
        enum error error = command_apply_read(&effect, command, message->body, &errmsg);
        if (error == ERROR_INVALID_ARGUMENT)
            commands_refuse_strbuf(commands, requester, message->correlation, error, &errmsg);
        if (error != ERROR_OK)
            return error == ERROR_INVALID_ARGUMENT ? ERROR_OK : error;
    }
    bool closes_self =
        command->verb == COMMAND_CLOSE && session_id_equal(command->session, requester->id);
    struct session *here = closes_self ? session_lookup_local(&commands->env, requester->id)
                                       : find_settled(commands, command->session);
    if (here == NULL || (is_change && !closes_self && command_commit_may_wait(commands, here))) {
        start_by_id(commands, requester, command, message, timeout_ms);
    } else if (is_change) {
        struct command_result reply;
        change_local(commands, requester, here, &effect, &reply);
        commands_reply(commands, requester, message->correlation, &reply);
        apply_close(commands, &effect, here, &reply);
    } else {
        read_local(commands, requester, here, command, message->correlation);
    }
    return ERROR_OK;
}

/* Builds the MOVED result, with the owner that this node knows, or 0. */
static void make_moved(const struct commands *commands, struct session_id id,
                       struct command_result *reply)
{
    make_not_found(reply, ERROR_MOVED);
    reply->result.owner = session_lookup_owner(&commands->env, id);
    if (session_lookup_local(&commands->env, id) != NULL)
        reply->result.gaps = RESULT_GAP_MOVING;
}

/* Applies a change for another node, once for each command id. */
static enum error change_from_node(struct commands *commands, const struct node *node,
                                   const struct command *command, const struct message *message,
                                   struct session *session)
{
    struct command_effect effect;
    struct strbuf errmsg;
    struct command_result reply;
    struct command_origin origin = {.instance = node->instance,
                                    .correlation = message->correlation,
                                    .is_early = command_order_is_early(commands, command)};
    struct commit_needs needs = command_commit_begin(commands, command->timeout_ms);
    if (command->id.bytes != COMMAND_ID_BYTES ||
        command_apply_read(&effect, command, message->body, &errmsg) != ERROR_OK)
        return ERROR_INVALID_MESSAGE; /* that node has checked the same */
    if (session == NULL)
        make_moved(commands, command->session, &reply);
    else
        make_success(commands, &effect, session, &reply);
    size_t bytes = schema_measure(&result_schema, &reply.result) + reply.rows.bytes;
    if (!commands_begin_once(commands, node, message->correlation, command->id,
                             bytes < REPLY_BYTES ? REPLY_BYTES : bytes, &origin.entry))
        return ERROR_OK;
    struct command_author author = command_apply_remote_author(command);
    if (session != NULL) {
        command_commit_note(commands, &needs, &effect, session);
        if (apply_change(commands, &effect, session, &reply))
            command_apply_audit_one(commands, &author, &effect, session);
        apply_close(commands, &effect, session, &reply);
    }
    if (!command_commit_hold(commands, &needs, &origin, &reply))
        commands_deliver(commands, &origin, &reply);
    return ERROR_OK;
}

enum error commands_by_id_from_node(struct commands *commands, const struct node *node,
                                    const struct command *command, const struct message *message)
{
    struct command_result reply;
    struct session *session = find_settled(commands, command->session);
    if (validate_by_id(command) != NULL)
        return ERROR_INVALID_MESSAGE;
    if (command_apply_is_change(command->verb))
        return change_from_node(commands, node, command, message, session);
    if (session != NULL)
        query_by_id(commands, session, command, &reply);
    else
        make_moved(commands, command->session, &reply);
    commands_reply_to_node(commands, node, message->correlation, &reply);
    return ERROR_OK;
}

/* Tries the owner that `previous` named, or else the node in the session id. Starts over if the
 * session is still on its way, or has come here. */
static void handle_moved(struct commands *commands, struct pending_command *pending,
                         const struct node *previous, const struct result *moved)
{
    enum error code;
    if (!reauthorize(commands, pending))
        return;
    if (moved->gaps != 0 || session_lookup_local(&commands->env, pending->session) != NULL) {
        pending->is_redirected = false;
        pending->hint = 0;
        pause_by_id(commands, pending);
        return;
    }
    const struct node *node = session_lookup_next(&commands->env, pending->session, previous,
                                                  moved->owner, pending->is_redirected, &code);
    if (node == NULL) {
        finish_not_found(commands, pending, code);
        return;
    }
    pending->is_redirected = true;
    pending->hint = node->instance;
    retry_by_id(commands, pending);
}

void commands_by_id_reply(struct commands *commands, struct pending_command *pending,
                          const struct node *node, struct command_result *reply)
{
    if (!reply_tracker_end(&pending->replies, node->instance, (enum error)reply->result.code))
        return;
    if (reply->result.code == ERROR_MOVED)
        handle_moved(commands, pending, node, &reply->result);
    else
        finish_by_id(commands, pending, reply);
}
