/* scan_queue.c - recognizes scans, schedules their turns, and refuses those that cannot wait.
 *
 * (Q1) a message that waits, or is refused here, has had no effect
 * (Q2) a turn is due once the debt after the previous one would be repaid. What is charged without
 *      waiting, such as building an index, postpones only the turn after it, and so starves none */
#include "mesh/loop/scan_queue.h"

#include "mesh/commands/command_apply.h"
#include "mesh/loop/core.h"
#include "mesh/node/peer_clock.h"
#include "mesh/requests/responses.h"
#include "mesh/service_base/session_match.h"
#include "mesh/sessions/client_events.h"

enum {
    /* A scan gives up this long before its timeout, or a quarter of a shorter one. The caller then
     * learns that nothing was done, and does not take this node for silent. */
    MARGIN_MS = 250,
    /* A client's pings wait behind its scan, and it leaves a node that is silent for 5 s. */
    PING_MS = 1000,
    POLL_MS_MIN = 10, /* a poll visits every caller */
};

/* What commands and requests have in common. */
struct scan {
    struct session_id caller; /* in a peer's message */
    struct span filter;
    bool lists_all; /* it visits a whole table, whatever the filter */
    bool is_pinned; /* the second round of a command, which only revisits its matches */
    uint32_t timeout_ms;
    uint64_t until_ms;
};

void scan_queue_init(struct scan_queue *queue, struct filter_engine *filters)
{
    *queue = (struct scan_queue){.pacer = filter_engine_pacer(filters)};
}

static bool decode_command(const struct message *message, struct scan *scan)
{
    struct command command;
    if (schema_decode(&command_schema, message->fields, &command) != ERROR_OK)
        return false;
    bool finds = command_apply_is_change(command.verb) || command.verb == COMMAND_LIST_SESSIONS;
    *scan = (struct scan){
        .caller = command.asker,
        .filter = finds ? command.filter : (struct span){0},
        .lists_all = command.verb == COMMAND_ROOMS || command.verb == COMMAND_RECENT ||
                     command.verb == COMMAND_SUBSCRIBERS,
        .is_pinned = command.phase == COMMAND_APPLY_PINNED,
        .timeout_ms = command.timeout_ms > 0 ? command.timeout_ms : COMMANDS_TIMEOUT_DEFAULT_MS,
        .until_ms = command.until_ms,
    };
    return true;
}

/* Returns false if the message is neither a command nor a request, or is malformed. */
static bool decode_call(const struct message *message, struct scan *scan)
{
    struct request request;
    if (message->kind == KIND_COMMAND)
        return decode_command(message, scan);
    if ((message->kind != KIND_REQUEST && message->kind != KIND_REQUESTS) ||
        schema_decode(&request_schema, message->fields, &request) != ERROR_OK)
        return false;
    *scan = (struct scan){
        .caller = request.sender,
        .filter = message->kind == KIND_REQUEST ? request.filter : (struct span){0},
        .timeout_ms = request.timeout_ms,
        .until_ms = request.until_ms,
    };
    return true;
}

/* A second round belongs to a command that has had its turn. If it waited behind later ones, its
 * matches could expire here while other nodes apply it. */
bool scan_queue_find_caller(uint64_t sender, const struct message *message, uint64_t *caller)
{
    struct scan scan;
    if (!decode_call(message, &scan) || scan.is_pinned)
        return false;
    *caller = sender ^ (scan.caller.instance * 3 + scan.caller.serial);
    return true;
}

/* Looks for the operator in the text, because compiling the patterns can take as long as a scan. */
static bool may_have_patterns(struct span text)
{
    static const char word[] = "matches";
    for (size_t at = 0; at + sizeof word - 1 <= text.bytes; at++) {
        size_t same = 0;
        while (word[same] != '\0' && (text.data[at + same] | 0x20) == word[same])
            same++;
        if (word[same] == '\0')
            return true;
    }
    return false;
}

/* Returns whether the call may take long. An invalid filter does not. */
static bool is_costly(const struct service_env *env, const struct scan *scan)
{
    struct diagnostics diagnostics;
    struct filter *filter;
    if (scan->lists_all || may_have_patterns(scan->filter))
        return true;
    if (filter_parse(env->filters, scan->filter, &filter, &diagnostics) != ERROR_OK)
        return false;
    bool is_scan = filter_is_costly(filter) || session_match_needs_scan(env, filter);
    filter_destroy(&filter);
    return is_scan;
}

static void refuse_client(struct services *services, const struct scan_call *call,
                          enum error outcome, const char *why)
{
    uint64_t correlation = call->message->correlation;
    if (call->message->kind == KIND_COMMAND) {
        count(services->env.context, COUNTER_commands_received);
        commands_refuse(&services->commands, call->session, correlation, ERROR_LIMIT_REACHED, why);
    } else {
        count(services->env.context, COUNTER_requests_received);
        tracer_set_call(&services->env.sessions->tracer, call->session, call->message);
        responses_refuse(&services->requests, call->session, correlation, outcome, span_text(why));
        tracer_set_call(&services->env.sessions->tracer, nullptr, nullptr);
    }
}

static void refuse_peer(struct services *services, const struct scan_call *call, const char *why)
{
    const struct node *node = peers_sender(&services->peers, call->sender);
    const struct outgoing spread = {
        .kind = KIND_SPREAD,
        .correlation = call->message->correlation,
        .schema = &spread_schema,
        .fields = &(struct spread){.code = ERROR_LIMIT_REACHED, .text = span_text(why)},
    };
    struct command_result reply;
    command_result_refuse(&reply, ERROR_LIMIT_REACHED, why);
    if (call->message->kind == KIND_COMMAND)
        commands_reply_to_node(&services->commands, node, call->message->correlation, &reply);
    else
        (void)peers_send(&services->peers, node, &spread); /* if not, the request times out */
}

static enum scan_verdict refuse_scan(struct mesh *mesh, const struct scan_call *call,
                                     const struct scan *scan, enum counter counter, const char *why)
{
    struct session_id caller = call->session != NULL ? call->session->id : scan->caller;
    count(&mesh->context, counter);
    client_events_log(mesh->sessions, call->session, NOTICE_SCAN_REFUSED,
                      (uint64_t[4]){caller.instance, caller.serial},
                      (struct span[3]){span_text(why)});
    if (call->session != NULL)
        refuse_client(mesh->services, call, ERROR_OVERLOADED, why);
    else
        refuse_peer(mesh->services, call, why);
    return SCAN_TAKEN;
}

/* Returns how much longer the scan may wait; 0: it must give up. */
static uint32_t patience_ms(const struct mesh *mesh, const struct scan_call *call,
                            const struct scan *scan)
{
    uint32_t timeout_ms =
        scan->timeout_ms > 0 ? scan->timeout_ms : mesh->context.config->request_timeout_ms;
    uint32_t margin_ms = timeout_ms / 4 < MARGIN_MS ? timeout_ms / 4 : MARGIN_MS;
    uint32_t left_ms =
        peer_clock_left_ms(&mesh->context, timeout_ms, call->session != NULL ? 0 : scan->until_ms);
    return left_ms > margin_ms ? left_ms - margin_ms : 0;
}

static enum scan_verdict keep_waiting(struct mesh *mesh, const struct scan_call *call,
                                      bool is_awaited, uint64_t wait_ms)
{
    struct scan_queue *queue = &mesh->backlog.scans;
    struct scan_waiter *waiter = call->waiter;
    uint64_t now_ns = mesh->context.now_ns;
    if (call->is_first) {
        queue->turn_ns = now_ns;
        queue->due_ns = 0;
        queue->poll_ns = now_ns + PING_MS * MS_NS;
    }
    if (!is_awaited) {
        count(&mesh->context, COUNTER_filter_scans_delayed);
        waiter->pinged_ns = now_ns;
    }
    waiter->kind = call->message->kind;
    waiter->correlation = call->message->correlation;
    if (call->session != NULL && now_ns - waiter->pinged_ns >= PING_MS * MS_NS) {
        waiter->pinged_ns = now_ns;
        sessions_send(mesh->sessions, call->session, &(struct outgoing){.kind = KIND_PING});
    }
    uint64_t until_ns = now_ns + (wait_ms > POLL_MS_MIN ? wait_ms : POLL_MS_MIN) * MS_NS;
    if (until_ns < queue->poll_ns)
        queue->poll_ns = until_ns;
    return SCAN_WAIT;
}

enum scan_verdict scan_queue_check(struct mesh *mesh, const struct scan_call *call)
{
    struct scan_queue *queue = &mesh->backlog.scans;
    const struct message *message = call->message;
    bool is_awaited =
        call->waiter->kind == message->kind && call->waiter->correlation == message->correlation;
    bool is_poll = is_awaited && !queue->has_turn; /* it only checks the limits */
    struct scan scan;
    call->waiter->kind = 0;
    if ((call->is_first && filter_pacer_has_credit(queue->pacer)) || !decode_call(message, &scan) ||
        (scan.filter.bytes == 0 && !scan.lists_all) ||
        (call->session == NULL && peers_sender(&mesh->services->peers, call->sender) == NULL))
        return SCAN_RUN;
    /* An index may have been built meanwhile. The call then does not use up the turn. */
    bool is_scan = is_poll || is_costly(&mesh->services->env, &scan);
    if (!is_scan && !is_awaited)
        return SCAN_RUN;
    if (!is_poll && message->kind == KIND_REQUEST && call->source != NULL &&
        call->has_cancel(call->source, message->correlation)) {
        if (call->session != NULL)
            refuse_client(mesh->services, call, ERROR_CANCELLED, "cancelled by the caller");
        return SCAN_TAKEN;
    }
    if (!is_scan)
        return SCAN_RUN;
    uint32_t wait_ms = patience_ms(mesh, call, &scan);
    if (wait_ms == 0)
        return refuse_scan(mesh, call, &scan, COUNTER_filter_scans_expired,
                           "other filters kept the node busy until the timeout; nothing was done "
                           "there; try again, or use a filter that an index serves");
    if (queue->has_turn) {
        queue->has_turn = false;
        queue->turn_ns = mesh->context.now_ns;
        queue->due_ns = 0;
        return SCAN_RUN;
    }
    if (mesh->backlog.has_stop || mesh->stage >= MESH_STOPPING)
        return refuse_scan(mesh, call, &scan, COUNTER_filter_scans_refused,
                           "the node stopped while the filter waited for its turn; nothing was "
                           "done there; try again");
    if (call->is_crowded_out)
        return refuse_scan(mesh, call, &scan, COUNTER_filter_scans_refused,
                           "too many callers wait to scan the node's sessions, or too much input "
                           "waits behind them (memory.queues); nothing was done there; try again");
    return keep_waiting(mesh, call, is_awaited, wait_ms);
}

bool scan_queue_grant_turn(struct scan_queue *queue, uint64_t now_ns)
{
    if (queue->due_ns == 0 && now_ns > queue->turn_ns)
        queue->due_ns = now_ns + filter_pacer_wait_ns(queue->pacer);
    queue->has_turn =
        filter_pacer_has_credit(queue->pacer) || (queue->due_ns != 0 && now_ns >= queue->due_ns);
    return queue->has_turn;
}

bool scan_queue_begin_poll(struct scan_queue *queue, uint64_t now_ns)
{
    if (now_ns < queue->poll_ns)
        return false;
    queue->poll_ns = now_ns + PING_MS * MS_NS;
    return true;
}

uint64_t scan_queue_deadline_ns(const struct scan_queue *queue, bool has_callers)
{
    uint64_t at_ns = filter_pacer_deadline_ns(queue->pacer);
    uint64_t turn_ns = queue->due_ns != 0 ? queue->due_ns : queue->turn_ns + 1000;
    if (has_callers && turn_ns < at_ns)
        at_ns = turn_ns;
    return has_callers && queue->poll_ns < at_ns ? queue->poll_ns : at_ns;
}
