/* command_gather.c - the coordinator of a command.
 *
 * (G1) an invalid filter or argument is refused before any peer gets the command
 * (G2) with an expected count, nothing is applied unless every member replied in the first round
 * (G3) the first round ends before any member releases what it pinned
 * (G4) a requester that matches its own CLOSE is closed after the result, unless a stall has
 *      delayed that beyond the deadline; it then counts as failed
 * (G5) a result by filter is complete only if no member refused, and the last round had no gap */
#include "mesh/commands/command_gather.h"

#include "mesh/commands/command_apply.h"
#include "mesh/commands/command_coverage.h"
#include "mesh/commands/command_jobs.h"
#include "mesh/commands/command_query.h"
#include "mesh/commands/command_trace.h"
#include "mesh/filter/filter.h"
#include "mesh/service_base/authorize.h"
#include "mesh/service_base/caller_filter.h"
#include "mesh/service_base/lost_names.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/peers.h"
#include "mesh/service_base/session_match.h"
#include "mesh/sessions/client_events.h"

/* The replies of all nodes together. One may have RESULT_ROWS_BYTES_MAX of rows, and each has
 * counts and a name. This leaves 24 KiB of a client message for the fields of the result. */
enum { PARTS_BYTES_MAX = 1000 * 1024 };

enum { PAUSE_MS_MAX = 100 }; /* between rounds or attempts; a handover takes a few milliseconds */

/* What a member has reported in the rounds so far. */
struct member_part {
    struct tracked_node tracked;
    uint64_t arrivals; /* where its next round begins */
    uint32_t matched, applied, failed, removed;
    bool has_changed_replicas;
    uint8_t reason_bytes;
    char reason[UINT8_MAX]; /* why sessions failed */
};

bool command_gather_init(struct commands *commands)
{
    commands->pending = records_new(&commands->env.context->memory, sizeof(struct pending_command),
                                    PENDING_COMMANDS_MAX);
    return commands->pending != NULL;
}

void command_gather_clear(struct commands *commands)
{
    struct pending_command *pending = NULL;
    if (commands->pending == NULL)
        return;
    while ((pending = records_next(commands->pending, pending)) != NULL)
        command_gather_release(commands, pending);
    records_destroy(&commands->pending);
}

/* One session must not fill the table that all need. */
static bool has_share(const struct commands *commands, const struct session *session)
{
    const struct pending_command *pending = NULL;
    uint32_t own = 0;
    while ((pending = records_next(commands->pending, pending)) != NULL)
        own += pending->requester == session->slot;
    return own < PENDING_PER_SESSION_MAX;
}

static void refuse_at_limit(struct commands *commands, struct session *session,
                            uint64_t correlation)
{
    static const char why[] =
        "too many commands on this node are waiting for other nodes, or memory.queues is full";
    struct span texts[3] = {command_apply_author(session).principal, {0}, span_text(why)};
    (void)properties_find(&session->properties, subject_key_text(KEY_CLIENT_IP), &texts[1]);
    count(commands->env.context, COUNTER_commands_refused);
    client_events_log(commands->env.sessions, session, NOTICE_COMMAND_REFUSED,
                      (uint64_t[4]){session->id.instance, session->id.serial}, texts);
    commands_refuse(commands, session, correlation, ERROR_LIMIT_REACHED, why);
}

struct pending_command *command_gather_alloc(struct commands *commands, struct session *session,
                                             const struct message *command, const struct node *only,
                                             uint32_t timeout_ms)
{
    struct context *context = commands->env.context;
    struct memory *memory = &context->memory;
    struct pending_command *pending =
        has_share(commands, session) ? records_take(commands->pending) : NULL;
    if (pending == NULL) {
        refuse_at_limit(commands, session, command->correlation);
        return NULL;
    }
    *pending = (struct pending_command){
        .record = pending->record,
        .requester = session->slot,
        .correlation = command->correlation,
        .started_ns = context->now_ns,
        .ends_ns = context->now_ns + timeout_ms * MS_NS,
        .order = ++commands->issued,
        .deadline = deadline_make(commands->on_timeout, commands),
        .fields_bytes = command->fields.bytes,
        .body_bytes = command->body.bytes,
        .fields = memory_new(memory, MEMORY_QUEUES, command->fields.bytes + command->body.bytes),
    };
    if (pending->fields == NULL || !reply_tracker_init(&pending->replies, commands->env.peers, only,
                                                       sizeof(struct member_part))) {
        refuse_at_limit(commands, session, command->correlation);
        command_gather_release(commands, pending);
        return NULL;
    }
    memcpy(pending->fields, command->fields.data, command->fields.bytes);
    if (command->body.bytes > 0)
        memcpy(pending->fields + command->fields.bytes, command->body.data, command->body.bytes);
    random_bytes(&context->random, pending->id, sizeof pending->id);
    context_set_timer(context, &pending->deadline, timeout_ms * MS_NS);
    return pending;
}

void command_gather_release(struct commands *commands, struct pending_command *pending)
{
    struct memory *memory = &commands->env.context->memory;
    timer_wheel_cancel(commands->env.context->deadlines, &pending->deadline);
    memory_free(memory, MEMORY_QUEUES, pending->fields,
                pending->fields_bytes + pending->body_bytes);
    reply_tracker_clear(&pending->replies, memory);
    memory_free(memory, MEMORY_QUEUES, pending->rows, pending->rows_capacity);
    records_release(commands->pending, pending);
}

bool command_gather_pause(struct commands *commands, struct pending_command *pending,
                          uint64_t until_ns)
{
    struct context *context = commands->env.context;
    uint64_t wait_ns = (context->now_ns - pending->started_ns) / 4;
    uint64_t at_ns =
        context->now_ns + (wait_ns < PAUSE_MS_MAX * MS_NS ? wait_ns : PAUSE_MS_MAX * MS_NS);
    if (at_ns >= until_ns)
        return false;
    pending->is_paused = true;
    timer_wheel_set(context->deadlines, &pending->deadline, at_ns);
    return true;
}

void command_gather_decode(const struct pending_command *pending, struct command *command,
                           struct span *body)
{
    struct span fields = span_of(pending->fields, pending->fields_bytes);
    *body = span_of(pending->fields + pending->fields_bytes, pending->body_bytes);
    require(schema_decode(&command_schema, fields, command) == ERROR_OK); /* as when it came */
}

/* Rounds up. The deadline lies whole milliseconds after the start, so the result is never more than
 * the client's timeout: peers count a timeout above REQUEST_TIMEOUT_MS_MAX as a bad message. */
uint32_t command_gather_left_ms(const struct commands *commands,
                                const struct pending_command *pending)
{
    uint64_t now_ns = commands->env.context->now_ns;
    uint64_t left_ns = pending->deadline.at_ns > now_ns ? pending->deadline.at_ns - now_ns : 1;
    return (uint32_t)((left_ns + MS_NS - 1) / MS_NS);
}

/* Discards the replies and changes the number, for another round to the same nodes. */
static void reset_round(struct pending_command *pending)
{
    reply_tracker_reset(&pending->replies);
    records_renumber(pending); /* a duplicate reply to the first round must not count now */
    pending->rows_bytes = 0;
    pending->page = (struct command_page){.limit = pending->page.limit};
    pending->replied = 0;
    pending->matched = pending->applied = pending->failed = 0;
    pending->total = pending->removed = 0;
    pending->first_error = ERROR_OK;
    /* The next round reports these anew. */
    pending->gaps &= (uint8_t) ~(RESULT_GAP_MOVING | RESULT_GAP_SETTLING | RESULT_GAP_UNREACHABLE);
}

/* Reserves `bytes` more for replies. Returns false beyond the limit, or without memory. */
static bool reserve_replies(struct memory *memory, struct pending_command *pending, size_t bytes)
{
    size_t needed = pending->rows_bytes + bytes;
    size_t trimmed_bytes = pending->page.limit > 0 ? RESULT_ROWS_BYTES_MAX : 0;
    if (needed > PARTS_BYTES_MAX + trimmed_bytes)
        return false;
    if (needed <= pending->rows_capacity)
        return true;
    size_t capacity = needed < 4096 ? 4096 : 2 * needed;
    void *block = pending->rows == NULL ? memory_new(memory, MEMORY_QUEUES, capacity)
                                        : memory_resize(memory, MEMORY_QUEUES, pending->rows,
                                                        pending->rows_capacity, capacity);
    if (block == NULL)
        return false;
    pending->rows = block;
    pending->rows_capacity = capacity;
    return true;
}

/* Appends a node's reply and adds its counts. Omits its rows if they exceed a client message. */
static void append_reply(struct commands *commands, struct pending_command *pending,
                         const struct node_answer *reply)
{
    struct node_answer part = *reply;
    struct memory *memory = &commands->env.context->memory;
    size_t bytes = 4 + schema_measure(&node_answer_schema, &part);
    if (!reserve_replies(memory, pending, bytes)) {
        part.rows = (struct span){0};
        bytes = 4 + schema_measure(&node_answer_schema, &part);
        if (!reserve_replies(memory, pending, bytes))
            return; /* nodes_asked counts the node, so the result is marked incomplete */
    }
    struct writer writer;
    writer_init(&writer, pending->rows + pending->rows_bytes, bytes);
    schema_group_encode(&node_answer_schema, &part, &writer);
    require(!writer.is_bad && writer.left == 0);
    pending->rows_bytes += bytes;
    command_page_trim(&pending->page, memory, pending->rows, &pending->rows_bytes);
    pending->matched += part.matched;
    pending->applied += part.applied;
    pending->failed += part.failed;
    pending->total += part.total;
    pending->removed += part.removed;
    if (pending->first_error == ERROR_OK)
        pending->first_error = (enum error)part.code;
    pending->replied += part.code != ERROR_CLUSTER_ROUTING;
}

/* Members release pinned sessions after 5 s. 1 s remains for the second round to reach them. */
enum { FIRST_ROUND_MS_MAX = 4000 };

static uint64_t took_us(const struct commands *commands, const struct pending_command *pending)
{
    return (commands->env.context->now_ns - pending->started_ns) / 1000;
}

/* Notes what a node may have missed, and adds its counts of the earlier rounds to `part`. */
static void note_coverage(struct pending_command *pending, const struct result *result,
                          struct node_answer *part)
{
    struct member_part *member = reply_tracker_find(&pending->replies, part->instance);
    if (pending->phase != COMMAND_APPLY_PINNED) /* that round looks at no new session */
        member->arrivals = result->arrivals;
    if (pending->is_counting) {
        pending->gaps |= (uint8_t)(result->gaps & ~RESULT_GAP_MOVING);
        return;
    }
    pending->gaps |= result->gaps;
    /* A session that left before the command began was at its new node in time. Doubling the time
     * allows for the two clocks. */
    if (result->departed_ms != 0 && result->departed_ms / 2 <= part->took_us / 1000 + 1)
        pending->gaps |= RESULT_GAP_MOVING;
    if (pending->is_follow_up && pending->expect_max > 0 && part->matched > 0) {
        part->code = ERROR_CLUSTER_ROUTING;
        part->text = span_text("matching sessions arrived after they were counted; try again");
        part->matched = 0;
    }
    if (part->code == ERROR_OK && part->text.bytes == 0) {
        part->text = span_of(member->reason, member->reason_bytes);
    } else if (part->code == ERROR_OK && part->text.bytes <= sizeof member->reason) {
        member->reason_bytes = (uint8_t)part->text.bytes;
        memcpy(member->reason, part->text.data, part->text.bytes);
    }
    part->matched = member->matched += part->matched;
    part->applied = member->applied += part->applied;
    part->failed = member->failed += part->failed;
    part->removed = member->removed += part->removed;
    part->has_changed_replicas = member->has_changed_replicas |= result->has_changed_replicas;
}

/* Adds a node's reply, if it is pending. */
static void record_reply(struct commands *commands, struct pending_command *pending,
                         const struct node *node, const struct result *result, struct span rows)
{
    if (!reply_tracker_end(&pending->replies, node->instance, (enum error)result->code))
        return;
    struct node_answer part = {
        .node = peers_name(node),
        .instance = node->instance,
        .code = result->code,
        .text = result->text,
        .matched = result->matched,
        .applied = result->applied,
        .failed = result->failed,
        .total = result->total,
        .removed = result->removed,
        .took_us = took_us(commands, pending),
        .rows = rows,
    };
    if (pending->verb == COMMAND_TRACE && rows.bytes > 0)
        part.rows = command_trace_redact(
            commands, sessions_at(commands->env.sessions, pending->requester), rows);
    if (pending->members != 0)
        note_coverage(pending, result, &part);
    append_reply(commands, pending, &part);
}

static void fail_node(struct commands *commands, struct pending_command *pending,
                      const struct node *node, const char *reason)
{
    struct result result = {.code = ERROR_CLUSTER_ROUTING, .text = span_text(reason)};
    record_reply(commands, pending, node, &result, (struct span){0});
}

/* Runs the command here. The reply comes at once, or through command_gather_local_reply. */
static void run_locally(struct commands *commands, struct pending_command *pending,
                        const struct node *node, const struct command *command,
                        const struct message *message)
{
    struct command_result own;
    bool is_known = true;
    if (command_apply_is_change(command->verb)) {
        is_known = command_jobs_run_local(commands, pending, command, message, &own);
    } else {
        command_query(commands, command, &own);
        command_coverage_report(commands, command, &own.result);
    }
    if (is_known)
        record_reply(commands, pending, node, &own.result, own.rows);
}

/* Sends the command to all nodes of the first round. */
static void send_to_nodes(struct commands *commands, struct pending_command *pending,
                          const struct command *command, const struct message *message)
{
    const struct tracked_node *tracked = NULL;
    while ((tracked = reply_tracker_next(&pending->replies, tracked)) != NULL) {
        const struct node *node = peers_find(commands->env.peers, tracked->instance);
        struct command forwarded;
        commands_prepare(commands, pending, command, &forwarded);
        command_page_prepare(&pending->page, &forwarded);
        if (pending->is_follow_up) {
            forwarded.arrived_after = ((const struct member_part *)tracked)->arrivals;
            forwarded.dry_run = pending->expect_max > 0; /* only counted sessions may change */
        }
        if (tracked->instance == commands->env.context->instance)
            run_locally(commands, pending, node, &forwarded, message);
        else if (!commands_forward(commands, pending, node, &forwarded, message->body))
            fail_node(commands, pending, node, "can't be reached now");
    }
}

/* Makes the members of the first round apply the command to what they pinned. */
static void start_second_round(struct commands *commands, struct pending_command *pending,
                               struct command_result *reply)
{
    struct context *context = commands->env.context;
    struct command command;
    struct span body;
    command_gather_decode(pending, &command, &body);
    struct message message = {
        .fields = span_of(pending->fields, pending->fields_bytes),
        .body = arena_copy(&context->scratch, body), /* may be sent after the release */
    };
    if (body.bytes > 0 && message.body.data == NULL) {
        command_result_refuse(
            reply, ERROR_LIMIT_REACHED,
            "no memory for the second round (memory.queues); nothing was changed anywhere");
        return;
    }
    reset_round(pending);
    pending->phase = COMMAND_APPLY_PINNED;
    pending->is_counting = false;
    timer_wheel_set(context->deadlines, &pending->deadline, pending->ends_ns);
    send_to_nodes(commands, pending, &command, &message); /* all are there: see may_apply */
}

static bool have_all_replied(const struct commands *commands, const struct pending_command *pending)
{
    const struct tracked_node *tracked = NULL;
    while ((tracked = reply_tracker_next(&pending->replies, tracked)) != NULL) {
        if (peers_find(commands->env.peers, tracked->instance) == NULL)
            return false;
    }
    return pending->replied == pending->replies.count;
}

static bool is_still_authorized(const struct commands *commands,
                                const struct pending_command *pending)
{
    struct command command;
    struct strbuf reason;
    struct span body;
    command_gather_decode(pending, &command, &body);
    return authorize_command(
        &commands->env, sessions_at(commands->env.sessions, pending->requester), &command, &reason);
}

/* Sets the error of the first member that refused to count. Its text is written to `errmsg`. */
static void refuse_as_member(const struct pending_command *pending, struct command_result *reply,
                             struct strbuf *errmsg)
{
    struct span rest = span_of(pending->rows, pending->rows_bytes);
    struct node_answer part;
    enum error error;
    strbuf_start(errmsg, "a member could not evaluate the filter; nothing was changed anywhere");
    while (schema_group_next(&node_answer_schema, &rest, &part, &error)) {
        if (part.code == ERROR_OK)
            continue;
        strbuf_add(errmsg, "; ");
        strbuf_add_span(errmsg, part.node);
        strbuf_add(errmsg, ": ");
        strbuf_add_span(errmsg, part.text);
        break;
    }
    reply->result.code = (uint16_t)pending->first_error;
    reply->result.text = strbuf_span(errmsg);
}

/* Returns whether the first round allows the command. If not, sets the error in `reply`, whose text
 * may be in `errmsg`. */
static bool may_apply(const struct commands *commands, const struct pending_command *pending,
                      struct command_result *reply, struct strbuf *errmsg)
{
    if (!have_all_replied(commands, pending))
        command_result_refuse(
            reply, ERROR_CLUSTER_ROUTING,
            "a member did not report how many sessions match; nothing was changed anywhere");
    else if (pending->first_error != ERROR_OK)
        refuse_as_member(pending, reply, errmsg);
    else if (pending->phase == COMMAND_PIN ? pending->gaps != 0
                                           : (pending->gaps & RESULT_GAP_SETTLING) != 0)
        command_result_refuse(reply, ERROR_CLUSTER_ROUTING,
                              "the matches cannot be counted while sessions await adoption or "
                              "failover, or the members change; nothing was changed anywhere");
    else if (pending->matched > pending->expect_max)
        command_result_refuse(reply, ERROR_LIMIT_REACHED,
                              "more sessions match than expected; nothing was changed anywhere");
    else if (!is_still_authorized(commands, pending))
        command_result_refuse(
            reply, ERROR_ACCESS_DENIED,
            "the permission was revoked in the meantime; nothing was changed anywhere");
    return reply->result.code == ERROR_OK;
}

/* Closes a requester that matched its own command, after it has received the result. */
static void close_requester(struct commands *commands, struct session_id requester,
                            struct span reason)
{
    struct session *session = sessions_find(commands->env.sessions, requester);
    if (session == NULL)
        return;
    count(commands->env.context, COUNTER_commands_applied);
    command_apply_close(commands, session, reason);
}

static void close_requester_if_matched(struct commands *commands,
                                       const struct pending_command *pending)
{
    struct command command;
    struct span body;
    if (!pending->closes_requester)
        return;
    command_gather_decode(pending, &command, &body);
    close_requester(commands, sessions_at(commands->env.sessions, pending->requester)->id,
                    command.text);
}

/* A result may be due at the deadline itself, so its timer needs some slack. This is half of the
 * second by which a command may take effect late. */
enum { CLOSE_LATE_MS_MAX = 500 };

/* Counts the requester as failed, in the sums and in this node's reply: see G4. */
static void spare_requester(struct commands *commands, struct pending_command *pending)
{
    const struct context *context = commands->env.context;
    struct span rest = span_of(pending->rows, pending->rows_bytes);
    struct node_answer own;
    enum error error;
    pending->closes_requester = false;
    for (size_t at = 0; schema_group_next(&node_answer_schema, &rest, &own, &error);
         at = pending->rows_bytes - rest.bytes) {
        if (own.instance != context->instance)
            continue;
        memmove(pending->rows + at, rest.data, rest.bytes); /* its encoded length may change */
        pending->rows_bytes = at + rest.bytes;
        pending->matched -= own.matched;
        pending->applied -= own.applied;
        pending->failed -= own.failed;
        pending->replied--;
        append_reply(commands, pending,
                     &(struct node_answer){.node = span_text(context->config->name),
                                           .instance = own.instance,
                                           .text = span_text(COMMAND_GATHER_TOO_LATE),
                                           .matched = own.matched,
                                           .applied = own.applied - 1,
                                           .failed = own.failed + 1,
                                           .took_us = own.took_us});
        return;
    }
}

/* Returns whether a lost node has returned since the command was sent. It no longer counts as
 * silent then, although the command has not reached its sessions. */
static bool has_missed_returned_node(const struct commands *commands,
                                     const struct pending_command *pending)
{
    const struct node *node = NULL;
    if (!lost_nodes_any_since(&commands->env, UINT64_MAX, pending->started_ns))
        return false;
    while ((node = peers_next(commands->env.peers, node)) != NULL) {
        if (reply_tracker_find(&pending->replies, node->instance) == NULL)
            return true;
    }
    return false;
}

/* Explains why a command by filter is incomplete although every member has replied. The sessions
 * that it missed appear as one more node that did not answer, which clients of every release can
 * display. Returns whether there are any. */
static bool append_gap(struct commands *commands, struct pending_command *pending)
{
    if (pending->members == 0 || pending->first_error != ERROR_OK)
        return false;
    uint8_t gaps = pending->gaps;
    const struct node *absent = command_coverage_absent_node(commands, &gaps);
    if (has_missed_returned_node(commands, pending))
        gaps |= RESULT_GAP_STRANDED;
    if (gaps != 0)
        append_reply(
            commands, pending,
            &(struct node_answer){.node = absent != NULL ? peers_name(absent) : span_text("?"),
                                  .instance = absent != NULL ? absent->instance : 0,
                                  .code = ERROR_CLUSTER_ROUTING,
                                  .text = span_text(command_coverage_errmsg(gaps))});
    return gaps != 0;
}

/* Returns how many of the failed sessions are known to have ended. A member gives a reason if one
 * has not. */
static uint32_t count_ended(const struct pending_command *pending)
{
    struct span rest = span_of(pending->rows, pending->rows_bytes);
    struct node_answer part;
    enum error error;
    uint32_t ended = 0;
    while (pending->failed > 0 && schema_group_next(&node_answer_schema, &rest, &part, &error)) {
        const struct member_part *member = reply_tracker_find(&pending->replies, part.instance);
        if (member != NULL && member->arrivals != 0 && part.text.bytes == 0)
            ended += part.failed;
    }
    return ended;
}

/* Sends the result, which may be an error set in `reply`, and releases the command. */
static void send_result(struct commands *commands, struct pending_command *pending,
                        struct command_result *reply)
{
    struct context *context = commands->env.context;
    struct result *result = &reply->result;
    struct lost_names crashed, silent;
    if (pending->closes_requester && context->now_ns > pending->ends_ns + CLOSE_LATE_MS_MAX * MS_NS)
        spare_requester(commands, pending);
    command_page_finish(&pending->page, reply);
    result->node = span_text(context->config->name);
    result->matched = pending->matched;
    result->applied = pending->applied;
    result->failed = pending->failed;
    result->ended = count_ended(pending);
    result->total = pending->total;
    result->removed = pending->removed;
    result->nodes_asked = pending->replies.count + append_gap(commands, pending);
    result->nodes_answered = pending->replied;
    if (command_apply_is_change(pending->verb))
        result->id = span_of(pending->id, sizeof pending->id);
    result->is_complete = pending->replied == result->nodes_asked &&
                          (pending->members == 0 || pending->first_error == ERROR_OK);
    if (pending->members != 0) {
        result->presumed_crashed = lost_names_crashed(&commands->env, &crashed);
        result->silent_nodes = lost_names_silent(&commands->env, &silent);
    }
    if (pending->members != 0 && !result->is_complete)
        count(context, COUNTER_commands_incomplete);
    result->took_us = took_us(commands, pending);
    reply->rows = arena_copy(&context->scratch, span_of(pending->rows, pending->rows_bytes));
    if (reply->rows.data == NULL) { /* the counts are still right */
        bool may_have_run = result->code == ERROR_OK && command_apply_is_change(pending->verb);
        result->code = may_have_run ? ERROR_OUTCOME_UNKNOWN : ERROR_LIMIT_REACHED;
        result->text =
            span_text("executed as counted; no memory for the per-node results (memory.queues)");
    }
    struct session *requester = sessions_at(commands->env.sessions, pending->requester);
    commands_reply(commands, requester, pending->correlation, reply);
    result->presumed_crashed = result->silent_nodes = (struct span){0}; /* of this frame */
    close_requester_if_matched(commands, pending);
    command_gather_release(commands, pending);
}

/* Returns when the current round ends at the latest: see G3. */
static uint64_t round_ends_ns(const struct pending_command *pending)
{
    uint64_t pinned_ns = pending->started_ns + FIRST_ROUND_MS_MAX * MS_NS;
    return pending->phase == COMMAND_PIN && pinned_ns < pending->ends_ns ? pinned_ns
                                                                         : pending->ends_ns;
}

/* Schedules another round if that can close a gap. None begins in the second half of the timeout,
 * where it might not finish, and its counts would be lost. */
static bool plan_round(struct commands *commands, struct pending_command *pending)
{
    uint64_t half_ns = (round_ends_ns(pending) - pending->started_ns) / 2;
    return (pending->gaps & (RESULT_GAP_MOVING | RESULT_GAP_SETTLING)) != 0 &&
           pending->first_error == ERROR_OK &&
           command_gather_pause(commands, pending, pending->started_ns + half_ns);
}

/* Sends the result after the last round, unless the matches were only pinned. */
static void conclude_rounds(struct commands *commands, struct pending_command *pending)
{
    struct command_result reply = {.result = {.code = ERROR_OK}};
    struct strbuf errmsg;
    if (pending->is_counting && pending->expect_max > 0 &&
        may_apply(commands, pending, &reply, &errmsg) && pending->phase == COMMAND_PIN) {
        start_second_round(commands, pending, &reply);
        if (pending->replies.waiting > 0 || plan_round(commands, pending))
            return;
    }
    send_result(commands, pending, &reply);
}

/* Continues once each node has replied or failed. */
static void finish_if_done(struct commands *commands, struct pending_command *pending)
{
    if (pending->replies.waiting == 0 && !pending->is_paused && !plan_round(commands, pending))
        conclude_rounds(commands, pending);
}

/* Tracks the members as they are now. Returns false if the counts so far would be lost. */
static bool update_members(struct commands *commands, struct pending_command *pending)
{
    struct reply_tracker replies;
    uint64_t members = command_coverage_members(commands);
    if (members == pending->members && have_all_replied(commands, pending))
        return true;
    if (!pending->is_counting ||
        !reply_tracker_init(&replies, commands->env.peers, NULL, sizeof(struct member_part)))
        return false;
    reply_tracker_clear(&pending->replies, &commands->env.context->memory);
    pending->replies = replies;
    pending->members = members;
    return true;
}

/* Repeats a round that only counted, or follows up on one that changed sessions. Returns false if
 * that is no longer possible. */
static bool start_next_round(struct commands *commands, struct pending_command *pending)
{
    struct context *context = commands->env.context;
    struct command command;
    struct span body;
    command_gather_decode(pending, &command, &body);
    const struct message message = {.fields = span_of(pending->fields, pending->fields_bytes),
                                    .body = arena_copy(&context->scratch, body)};
    if (context->now_ns >= round_ends_ns(pending) || message.body.bytes < body.bytes ||
        !is_still_authorized(commands, pending) ||
        !caller_filter_narrow(&commands->env,
                              sessions_at(commands->env.sessions, pending->requester),
                              &command.filter) ||
        !update_members(commands, pending))
        return false;
    reset_round(pending);
    if (!pending->is_counting) {
        pending->is_follow_up = true;
        pending->phase = COMMAND_AT_ONCE;
        random_bytes(&context->random, pending->id, sizeof pending->id);
    }
    timer_wheel_set(context->deadlines, &pending->deadline, round_ends_ns(pending));
    send_to_nodes(commands, pending, &command, &message);
    return true;
}

void command_gather_start(struct commands *commands, struct session *session,
                          const struct command *command, const struct message *message,
                          const struct node *only, uint32_t timeout_ms)
{
    struct pending_command *pending =
        command_gather_alloc(commands, session, message, only, timeout_ms);
    if (pending == NULL)
        return;
    bool is_change = command_apply_is_change(command->verb);
    pending->is_to_all = true;
    pending->page = command_page_make(command);
    pending->verb = command->verb;
    pending->expect_max = is_change ? command->expect_max : 0;
    if (pending->expect_max > 0 && !command->dry_run)
        pending->phase = COMMAND_PIN;
    pending->is_counting = !is_change || command->dry_run || pending->expect_max > 0;
    if (is_change || command->verb == COMMAND_LIST_SESSIONS || command->verb == COMMAND_SUBSCRIBERS)
        pending->members = command_coverage_members(commands);
    timer_wheel_set(commands->env.context->deadlines, &pending->deadline, round_ends_ns(pending));
    send_to_nodes(commands, pending, command, message);
    finish_if_done(commands, pending);
}

enum error command_gather_by_filter(struct commands *commands, struct session *requester,
                                    const struct command *command, const struct message *message,
                                    uint32_t timeout_ms)
{
    struct command_effect effect;
    struct strbuf reason;
    if (!session_id_is_none(command->session)) {
        commands_refuse(commands, requester, message->correlation, ERROR_INVALID_ARGUMENT,
                        "the command specifies both a session and a filter; give only one");
        return ERROR_OK;
    }
    if (command_apply_is_change(command->verb)) {
        enum error error = command_apply_read(&effect, command, message->body, &reason);
        if (error == ERROR_INVALID_ARGUMENT)
            commands_refuse_strbuf(commands, requester, message->correlation, error, &reason);
        if (error != ERROR_OK)
            return error == ERROR_INVALID_ARGUMENT ? ERROR_OK : error;
    }
    struct command validated = *command;
    enum filter_use use =
        command_apply_is_change(command->verb) ? FILTER_USE_CHANGE : FILTER_USE_READ;
    enum error error = caller_filter_validate(&commands->env, requester, use, &validated.filter,
                                              message->correlation);
    if (error == ERROR_OK)
        command_gather_start(commands, requester, &validated, message, NULL, timeout_ms);
    else if (error != ERROR_INVALID_FILTER)
        commands_refuse(commands, requester, message->correlation, ERROR_LIMIT_REACHED,
                        "the node lacks the memory or CPU budget for the filter now; try again");
    return ERROR_OK;
}

void command_gather_reply(struct commands *commands, struct pending_command *pending,
                          const struct node *node, const struct result *result, struct span rows)
{
    record_reply(commands, pending, node, result, rows);
    finish_if_done(commands, pending);
}

void command_gather_local_reply(struct commands *commands, uint64_t number,
                                struct session_id closes, const struct command_result *reply)
{
    struct pending_command *pending = records_find(commands->pending, number);
    if (pending != NULL) {
        pending->closes_requester |= !session_id_is_none(closes);
        command_gather_reply(commands, pending,
                             peers_find(commands->env.peers, commands->env.context->instance),
                             &reply->result, reply->rows);
    } else if (!session_id_is_none(closes)) { /* the result was sent at the deadline */
        close_requester(commands, closes, (struct span){0});
    }
}

void command_gather_node_lost(struct commands *commands, struct pending_command *pending,
                              const struct node *node, const char *reason)
{
    fail_node(commands, pending, node, reason);
    finish_if_done(commands, pending);
}

void command_gather_due(struct commands *commands, struct pending_command *pending)
{
    if (pending->is_paused) {
        /* This node's own scan of a further round does not pass the queue of scans. */
        if (filter_pacer_is_overdrawn(filter_engine_pacer(commands->env.filters)) &&
            plan_round(commands, pending))
            return;
        pending->is_paused = false;
        if (start_next_round(commands, pending))
            finish_if_done(commands, pending);
        else
            conclude_rounds(commands, pending);
        return;
    }
    const struct tracked_node *tracked = NULL;
    while ((tracked = reply_tracker_next(&pending->replies, tracked)) != NULL) {
        if (tracked->state == REPLY_PENDING) /* a node that left the mesh failed then */
            fail_node(commands, pending, peers_find(commands->env.peers, tracked->instance),
                      "did not answer in time");
    }
    require(pending->replies.waiting == 0);
    finish_if_done(commands, pending);
}
