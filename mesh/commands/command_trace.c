/* command_trace.c - each node fills at most its share of the client's message, so that no node's
 * rows displace another's. `total` counts what it had, and the caller reports the difference. */
#include "mesh/commands/command_trace.h"

#include "mesh/base/heapsort.h"
#include "mesh/commands/command_page.h"
#include "mesh/commands/command_subscribers.h"
#include "mesh/commands/session_details.h"
#include "mesh/service_base/session_match.h"
#include "mesh/sessions/client_events.h"
#include "proto/selector.h"

enum {
    RECENT_MAX = 8192,
    /* The estimates for the pacer of filters: examining all recent events, one record of the
     * history of requests, and one subscription. */
    RECENT_NS = 4 * 1000 * 1000,
    REQUEST_RECORD_NS = 512,
    SUBSCRIPTION_NS = 64,
    /* RECENT lists faster successes only on demand, or they would bury the problems. */
    NOTABLE_US = 1000 * 1000,
};

struct trace_query {
    struct commands *commands;
    struct tracer *tracer;
    const struct command *command;
    struct command_result *reply;
    struct trace_selection selection;
    uint32_t limit;
    struct writer rows;
    bool lists_faults; /* SUBSCRIBERS: the first of two passes */
};

/* Rejects what is commonly typed but can never match: names, networks and mapped addresses. */
static bool is_plain_address(struct span address)
{
    struct span host = trace_host(address);
    unsigned dots = 0, colons = 0;
    for (size_t i = 0; i < host.bytes; i++) {
        if (strchr("0123456789abcdef.:", host.data[i]) == NULL)
            return false;
        dots += host.data[i] == '.';
        colons += host.data[i] == ':';
    }
    return colons == 0 ? dots == 3 : dots == 0;
}

static bool is_trace_id(struct span text)
{
    for (size_t i = 0; i < text.bytes; i++) {
        if (strchr("0123456789abcdefABCDEF", text.data[i]) == nullptr)
            return false;
    }
    return text.bytes == TRACE_ID_BYTES;
}

const char *command_trace_validate(const struct command *command)
{
    struct span selector = {0};
    if (command->trace_id.bytes > 0 && !is_trace_id(command->trace_id))
        return "a trace ID has 32 hexadecimal digits";
    if (command->selector.bytes > 0 && selector_parse(command->selector, &selector) != ERROR_OK)
        return "a selector is a path in which `+` matches one segment and a final `**` matches the "
               "path and everything below it";
    if (command->address.bytes > 0 && !is_plain_address(command->address))
        return "give one address as $ClientIP shows it, such as 10.1.4.17 or 2001:db8::7; for a "
               "network, use a filter with `$ClientIP matches`";
    if (command->verb == COMMAND_SUBSCRIBERS && !selector_is_path(selector))
        return "subscribers are listed for the path of one message, which has no wildcards";
    return command->action > TRACE_STOP ? "the action must be 0 or 1" : NULL;
}

static bool parse_selection(struct trace_query *query)
{
    const struct command *command = query->command;
    struct service_env *env = &query->commands->env;
    struct trace_selection *selection = &query->selection;
    selection->name = command->name;
    selection->address = command->address;
    selection->reason = command->reason;
    selection->request = command->request;
    selection->trace_id = command->trace_id;
    selection->only_failed = command->only_failed;
    selection->took_us = command->took_us;
    if (command->selector.bytes > 0)
        require(selector_parse(command->selector, &selection->selector) == ERROR_OK);
    if (command->filter.bytes > 0 &&
        !session_match_parse(env, command->filter, &selection->filter, query->reply))
        return false;
    filter_budget_share(&selection->budget, env->filters, env->context->now_ns);
    return true;
}

/* Allocates space for about that many bytes of rows, within the node's share. */
static bool start_rows(struct trace_query *query, size_t bytes)
{
    const struct service_env *env = &query->commands->env;
    size_t share = RESULT_ROWS_BYTES_MAX / env->peers->count;
    return command_result_start_rows(env->context, bytes < share ? bytes : share, &query->rows,
                                     query->reply);
}

static bool add_row(struct trace_query *query, const struct trace_row *row)
{
    if (4 + schema_measure(&trace_row_schema, row) > query->rows.left)
        return false;
    schema_group_encode(&trace_row_schema, row, &query->rows);
    query->reply->result.matched++;
    return true;
}

/* Charges a scan to the pacer. Returns false, with the error set, if the filter has spent its
 * budget. */
static bool charge_scan(struct trace_query *query, uint64_t estimate_ns)
{
    filter_pacer_charge(filter_engine_pacer(query->commands->env.filters), estimate_ns);
    if (!query->selection.budget.is_spent)
        return true;
    command_result_refuse(query->reply, ERROR_LIMIT_REACHED,
                          "the filter is too expensive; simplify it, starting with its patterns");
    return false;
}

/* ---- TRACE and TOP ---- */

static struct trace *find_trace(const struct trace_query *query)
{
    const struct command *command = query->command;
    struct trace *trace = NULL;
    /* The verb is part of the identity, because TOP needs a weaker permission. */
    do
        trace = tracer_next(query->tracer, trace);
    while (trace != NULL &&
           (trace->number != command->trace || !session_id_equal(trace->caller, command->asker) ||
            trace->is_top != (command->verb == COMMAND_TOP)));
    return trace;
}

static struct trace *start_trace(struct trace_query *query)
{
    static const char why[] = "16 traces and samples are running on this node; stop one";
    const struct command *command = query->command;
    const struct service_env *env = &query->commands->env;
    const struct session *caller = sessions_find(env->sessions, command->asker);
    const uint64_t id[4] = {command->asker.instance, command->asker.serial};
    if (!parse_selection(query))
        return NULL;
    struct trace *trace = tracer_start(query->tracer, &query->selection);
    if (trace == NULL) {
        count(env->context, COUNTER_traces_refused);
        client_events_log(env->sessions, caller, NOTICE_COMMAND_REFUSED, id,
                          (struct span[3]){command->principal, {0}, span_text(why)});
        command_result_refuse(query->reply, ERROR_LIMIT_REACHED, why);
        return NULL;
    }
    query->selection.filter = NULL;
    trace->caller = command->asker;
    trace->number = command->trace;
    trace->is_top = command->verb == COMMAND_TOP;
    trace->wants_payloads = command->with_details;
    query->reply->result.applied = 1;
    if (!trace->is_top && caller != NULL)
        client_events_log(env->sessions, caller, NOTICE_TRACE_STARTED, id,
                          (struct span[3]){command->filter, command->name, command->selector});
    return trace;
}

static void drain_events(struct trace_query *query, struct trace *trace)
{
    const struct trace_entry *entry;
    struct trace_row row;
    if (trace->events.bytes == 0 || !start_rows(query, trace->events.bytes))
        return;
    for (uint32_t at = 0; (entry = trace_buffer_next(&trace->events, &at)) != NULL;) {
        if (!trace_buffer_decode(entry, &row) || !add_row(query, &row))
            count(query->tracer->context, COUNTER_trace_events_lost);
    }
    trace->events.bytes = 0;
}

static void list_top(struct trace_query *query, const struct trace *trace)
{
    uint16_t slots[TOP_TABLES][HEAVY_HITTERS_MAX];
    uint32_t used[TOP_TABLES];
    struct trace_row row;
    if (!start_rows(query, TRACE_BUFFER_BYTES))
        return;
    for (int table = 0; table < TOP_TABLES; table++)
        used[table] = heavy_hitters_rank(&trace->top[table], slots[table]);
    for (uint32_t rank = 0; rank < query->limit && rank < HEAVY_HITTERS_MAX; rank++) {
        for (int table = 0; table < TOP_TABLES; table++) {
            if (rank < used[table] &&
                heavy_hitters_read(&trace->top[table], slots[table][rank], &row))
                (void)add_row(query, &row);
        }
    }
}

static void poll_trace(struct trace_query *query)
{
    bool stops = query->command->action == TRACE_STOP;
    struct trace *trace = find_trace(query);
    if (trace == NULL && !stops)
        trace = start_trace(query);
    if (trace == NULL)
        return;
    query->reply->result.total = trace->matched;
    query->reply->result.failed = trace->skipped;
    if (trace->is_top) {
        list_top(query, trace);
    } else {
        drain_events(query, trace);
        trace->matched = trace->skipped = 0;
    }
    if (stops)
        tracer_stop(query->tracer, trace);
    else
        tracer_renew(query->tracer, trace);
}

/* ---- RECENT ---- */

struct recent_event {
    const struct trace_entry *entry;
    uint32_t order;
};

static int compare_newest_first(const void *left, const void *right, const void *context)
{
    const struct recent_event *a = left, *b = right;
    (void)context;
    if (a->entry->at_ms != b->entry->at_ms)
        return a->entry->at_ms > b->entry->at_ms ? -1 : 1;
    return a->order > b->order ? -1 : 1;
}

static void select_recent(struct trace_query *query, const struct trace_buffer *buffer,
                          struct recent_event *newest, uint32_t limit)
{
    uint32_t *total = &query->reply->result.total;
    const struct trace_entry *entry;
    struct trace_row row;
    for (uint32_t at = 0; (entry = trace_buffer_next(buffer, &at)) != NULL;) {
        const struct recent_event event = {entry, *total};
        if (trace_buffer_decode(entry, &row) &&
            tracer_selects(query->tracer, &query->selection, &row, NULL))
            heapsort_offer(newest, limit, sizeof event, (*total)++, &event, compare_newest_first);
    }
}

/* Returns how many records it has examined. */
static uint32_t select_requests(struct trace_query *query, struct recent_event *newest,
                                uint32_t limit)
{
    const struct trace_selection *selection = &query->selection;
    bool wants_all = selection->took_us > 0 || selection->request != 0 ||
                     selection->trace_id.bytes > 0 || selection->reason.bytes > 0;
    uint32_t *total = &query->reply->result.total, index = 0;
    const struct trace_entry *entry;
    struct trace_row row;
    for (; (entry = request_history_at(query->tracer->history, index)) != nullptr; index++) {
        const struct recent_event event = {entry, *total};
        if (trace_buffer_decode(entry, &row) &&
            (wants_all || row.took_us >= NOTABLE_US ||
             !span_equal(row.event, span_text(TRACE_RESPONSE))) &&
            tracer_selects(query->tracer, &query->selection, &row, nullptr))
            heapsort_offer(newest, limit, sizeof event, (*total)++, &event, compare_newest_first);
    }
    return index;
}

static void list_recent(struct trace_query *query)
{
    uint32_t limit = query->limit < RECENT_MAX ? query->limit : RECENT_MAX;
    struct recent_event *newest =
        arena_new(&query->tracer->context->scratch, limit * sizeof *newest);
    struct trace_row row;
    if (newest == NULL)
        command_result_refuse(query->reply, ERROR_LIMIT_REACHED, "memory.queues is full");
    if (newest == NULL || !charge_scan(query, RECENT_NS))
        return;
    uint64_t examined = select_requests(query, newest, limit);
    /* Within one millisecond, a problem is more often the cause of a disconnect than its result. */
    for (int i = TRACER_RINGS - 1; i >= 0; i--) {
        const struct trace_ring *ring = &query->tracer->rings[i];
        select_recent(query, &ring->halves[ring->newer ^ 1], newest, limit);
        select_recent(query, &ring->halves[ring->newer], newest, limit);
    }
    uint32_t found = query->reply->result.total < limit ? query->reply->result.total : limit;
    size_t bytes = 0;
    heapsort_items(newest, found, sizeof *newest, compare_newest_first, NULL);
    for (uint32_t i = 0; i < found; i++)
        bytes += sizeof *newest[i].entry + newest[i].entry->bytes;
    if (!charge_scan(query, examined * REQUEST_RECORD_NS) || !start_rows(query, bytes))
        return;
    for (uint32_t i = 0; i < found && trace_buffer_decode(newest[i].entry, &row); i++) {
        if (!add_row(query, &row))
            break;
    }
}

/* ---- SUBSCRIBERS ---- */

static void add_subscriber(void *self, const struct trace_row *row)
{
    struct trace_query *query = self;
    bool is_normal = span_equal(row->reason, span_text("receives")) ||
                     span_equal(row->reason, span_text("shared")) ||
                     span_equal(row->reason, span_text("offline"));
    query->reply->result.total += query->lists_faults;
    if (is_normal != query->lists_faults && query->reply->result.matched < query->limit)
        (void)add_row(query, row);
}

static void scan_sessions(struct trace_query *query, const struct subscriber_search *search,
                          bool lists_faults)
{
    struct sessions *sessions = query->commands->env.sessions;
    const struct result *result = &query->reply->result;
    const struct session *session = NULL;
    query->lists_faults = lists_faults;
    while ((lists_faults || (result->matched < query->limit && result->matched < result->total)) &&
           (session = sessions_next(sessions, session)) != NULL) {
        struct trace_row client = {.event = span_text("subscriber")};
        client_events_identify(sessions, session, &client);
        if (!sessions_is_remnant(session) &&
            tracer_selects_client(query->tracer, &query->selection, &client,
                                  session->properties.subject))
            command_subscribers_of_session(search, session, &client);
    }
}

static void list_subscribers(struct trace_query *query)
{
    struct sessions *sessions = query->commands->env.sessions;
    const struct trace_selection *selection = &query->selection;
    const struct subscriber_search search = {.commands = query->commands,
                                             .path = selection->selector,
                                             .includes_others = selection->name.bytes > 0 ||
                                                                selection->address.bytes > 0,
                                             .add = add_subscriber,
                                             .sink = query};
    uint64_t examined = sessions_open(sessions) + sessions->quotas.used[QUOTA_SUBSCRIPTIONS];
    if (!charge_scan(query, examined * SUBSCRIPTION_NS) ||
        !start_rows(query, (size_t)query->limit * 4096))
        return;
    /* Faults come first, or the limit would hide them among thousands of healthy subscribers. */
    scan_sessions(query, &search, true);
    scan_sessions(query, &search, false);
    (void)charge_scan(query, 0);
}

void command_trace_run(struct commands *commands, const struct command *command,
                       struct command_result *reply)
{
    struct trace_query query = {.commands = commands,
                                .tracer = &commands->env.sessions->tracer,
                                .command = command,
                                .reply = reply,
                                .limit =
                                    command->limit == 0 ? QUERY_LIMIT_DEFAULT : command->limit};
    const char *invalid = command_trace_validate(command);
    if (invalid != NULL)
        command_result_refuse(reply, ERROR_INVALID_ARGUMENT, invalid);
    else if (command->verb == COMMAND_TRACE || command->verb == COMMAND_TOP)
        poll_trace(&query);
    else if (parse_selection(&query))
        (command->verb == COMMAND_RECENT ? list_recent : list_subscribers)(&query);
    filter_destroy(&query.selection.filter);
    if (reply->result.code == ERROR_OK)
        reply->rows.bytes -= query.rows.left;
}

struct span command_trace_redact(struct commands *commands, const struct session *requester,
                                 struct span rows)
{
    size_t bytes = rows.bytes;
    struct writer writer;
    uint8_t *copy = arena_new_writer(&commands->env.context->scratch, bytes, &writer);
    struct trace_row row;
    enum error error;
    if (copy == NULL)
        return span_of(NULL, 0);
    while (schema_group_next(&trace_row_schema, &rows, &row, &error)) {
        if (!session_details_may_read(commands, requester, row.path)) {
            row.type = 0;
            row.payload.bytes = 0;
        }
        schema_group_encode(&trace_row_schema, &row, &writer);
    }
    return span_of(copy, writer.is_bad ? 0 : bytes - writer.left);
}
