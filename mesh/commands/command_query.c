/* command_query.c - rows are measured first, then written into a block of exactly that size. */
#include "mesh/commands/command_query.h"

#include "mesh/base/heapsort.h"
#include "mesh/commands/command_trace.h"
#include "mesh/commands/handler_load.h"
#include "mesh/commands/session_details.h"
#include "mesh/durable/durable.h"
#include "mesh/durable/moves/rebalance.h"
#include "mesh/emit/subscriptions/emit_subscriptions.h"
#include "mesh/failover/session_replicator.h"
#include "mesh/filter/filter.h"
#include "mesh/node/disk_sync.h"
#include "mesh/queue/fanout.h"
#include "mesh/requests/handler_value.h"
#include "mesh/requests/local_handlers.h"
#include "mesh/requests/request_queues.h"
#include "mesh/requests/requests.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/service_base/session_match.h"
#include "mesh/topics/index/subscription_index.h"
#include "mesh/topics/read/pushed_subscriptions.h"
#include "mesh/topics/topics.h"
#include "proto/room.h"
#include "proto/topic.h"

struct rows {
    const struct schema *schema;
    bool is_writing;
    size_t bytes; /* measured so far */
    uint32_t shown;
    struct writer writer;
};

/* Measures or writes a row. Returns false if it does not fit; it is then left out. */
static bool rows_add(struct rows *rows, const void *row)
{
    if (rows->is_writing) {
        schema_group_encode(rows->schema, row, &rows->writer);
        return true;
    }
    size_t bytes = 4 + schema_measure(rows->schema, row);
    if (rows->bytes + bytes > RESULT_ROWS_BYTES_MAX)
        return false;
    rows->bytes += bytes;
    rows->shown++;
    return true;
}

/* Ends measuring and allocates the block. Without memory, sets the error in `reply`. */
static bool rows_start_writing(struct commands *commands, struct rows *rows,
                               struct command_result *reply)
{
    rows->is_writing =
        command_result_start_rows(commands->env.context, rows->bytes, &rows->writer, reply);
    return rows->is_writing;
}

static struct span own_name(const struct commands *commands)
{
    return span_text(commands->env.context->config->name);
}

/* Encodes the requested properties; while measuring, only the length is valid. False: no memory. */
static bool pick_properties(struct commands *commands, const struct session *session,
                            const struct property_keys *keys, bool is_writing, struct span *picked)
{
    size_t bytes = properties_measure(&session->properties, keys);
    *picked = span_of(session->properties.subject, bytes);
    if (!is_writing)
        return true;
    struct writer writer;
    void *memory = arena_new_writer(&commands->env.context->scratch, bytes, &writer);
    if (memory == NULL)
        return false;
    properties_encode(&session->properties, keys, &writer);
    *picked = span_of(memory, bytes);
    return true;
}

/* Of one session's selectors in a row: its properties and rooms need the rest. */
enum { SELECTORS_BYTES_MAX = 128 * 1024 };

/* Extends the row's selectors by the subscriptions with `emitted`, which are encoded behind them,
 * and counts all. Nothing is added after a selector that was left out. */
static void pick_emitted(struct span groups, uint32_t picked, uint32_t limit,
                         struct session_row *row)
{
    struct subscription subscription;
    enum error error;
    while (schema_group_next(&subscription_schema, &groups, &subscription, &error)) {
        size_t bytes = (size_t)(groups.data - row->selectors.data);
        if (picked == row->selectors_total && picked < limit && bytes <= SELECTORS_BYTES_MAX) {
            row->selectors.bytes = bytes;
            picked++;
        }
        row->selectors_total++;
    }
}

struct selector_cursor {
    const struct subscription_entry *at;
    bool is_in_record;
    struct span pushed;
};

/* Iterates over the session's selectors, including the pushed ones that await its next login. */
static bool next_selector(const struct topics *topics, const struct session *session,
                          struct selector_cursor *cursor, struct span *selector)
{
    if (!cursor->is_in_record && topics_next_selector(topics, session, &cursor->at, selector))
        return true;
    cursor->is_in_record = true;
    while (pushed_subscriptions_next(&cursor->pushed, selector)) {
        if (!topics_is_subscribed(topics, session, *selector))
            return true;
    }
    return false;
}

/* Writes the first selectors of the session, at most `limit`, into the row, and counts all. */
static void pick_selectors(struct commands *commands, const struct session *session, uint32_t limit,
                           struct session_row *row)
{
    struct subscription subscription = {.selector = {0}};
    struct selector_cursor at = {.pushed = sessions_extras(session)->pushed};
    uint32_t picked = 0;
    size_t bytes = 0;
    while (next_selector(commands->env.topics, session, &at, &subscription.selector)) {
        size_t more = 4 + schema_measure(&subscription_schema, &subscription);
        bool is_picked = picked == row->selectors_total && picked < limit;
        if (is_picked && bytes + more <= SELECTORS_BYTES_MAX) {
            bytes += more;
            picked++;
        }
        row->selectors_total++;
    }
    size_t emitted_bytes = emit_subscriptions_measure(commands->emitter, session);
    struct writer writer;
    uint8_t *memory =
        arena_new_writer(&commands->env.context->scratch, bytes + emitted_bytes, &writer);
    if (memory == NULL)
        return;
    at = (struct selector_cursor){.pushed = sessions_extras(session)->pushed};
    for (uint32_t i = 0;
         i < picked && next_selector(commands->env.topics, session, &at, &subscription.selector);
         i++)
        schema_group_encode(&subscription_schema, &subscription, &writer);
    row->selectors = span_of(memory, bytes);
    emit_subscriptions_encode(commands->emitter, session, &writer);
    pick_emitted(span_of(memory + bytes, emitted_bytes), picked, limit, row);
}

/* Writes the rooms that the session is in into the row. */
static void pick_rooms(struct commands *commands, const struct session *session,
                       struct session_row *row)
{
    const struct presence_entries *entries = directory_entries(commands->env.directory);
    struct room_entry entry;
    uint32_t cursor = 0;
    size_t bytes = 0;
    while (presence_entries_of_session(entries, session->id, &cursor, &entry))
        bytes += 4 + schema_measure(&room_row_schema, &(struct room_row){.room = entry.room});
    struct writer writer;
    void *memory = arena_new_writer(&commands->env.context->scratch, bytes, &writer);
    if (memory == NULL)
        return;
    cursor = 0;
    while (presence_entries_of_session(entries, session->id, &cursor, &entry))
        schema_group_encode(&room_row_schema, &(struct room_row){.room = entry.room}, &writer);
    row->rooms = span_of(memory, bytes);
}

/* `row` may have selectors and rooms already. */
static bool add_session_row(struct commands *commands, const struct session *session,
                            const struct property_keys *keys, struct session_row row,
                            struct rows *rows)
{
    fanout_catch_up((struct send_queue *)(uintptr_t)&session->outbound);
    row.id = session->id;
    row.state = (uint8_t)sessions_state(session);
    row.node = own_name(commands);
    row.is_conflated = session->outbound.merging != MERGING_OFF;
    row.queue_messages = session->outbound.messages;
    row.queue_bytes = session->outbound.bytes;
    row.conflated_total = send_queue_congestion(&session->outbound)->conflated_total;
    row.lag_ms = send_queue_lag_ms(&session->outbound);
    row.epoch = session->epoch;
    row.copies = session_replicator_count(commands->failover, session);
    durable_describe(commands->durable, session, &row);
    session_details_add_stats(commands, session, &row);
    if (!pick_properties(commands, session, keys, rows->is_writing, &row.properties))
        row.properties = (struct span){0};
    return rows_add(rows, &row);
}

/* Adds the rows of these open sessions, in order, as many as fit. */
static void write_session_rows(struct commands *commands, const struct command *command,
                               const struct session_id *ids, uint32_t count,
                               struct command_result *reply)
{
    const struct session_row nothing = {.lag_ms = 0};
    struct property_keys keys;
    struct rows rows = {.schema = &session_row_schema};
    if (properties_keys_parse(&keys, command->keys) != ERROR_OK) {
        command_result_refuse(reply, ERROR_INVALID_ARGUMENT,
                              "more property keys than a session can have");
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (!add_session_row(commands, sessions_find(commands->env.sessions, ids[i]), &keys,
                             nothing, &rows))
            break;
    }
    if (!rows_start_writing(commands, &rows, reply))
        return;
    for (uint32_t i = 0; i < rows.shown; i++)
        add_session_row(commands, sessions_find(commands->env.sessions, ids[i]), &keys, nothing,
                        &rows);
    /* If memory ran out meanwhile, rows lack their properties, and the end of the block is
     * unused. */
    reply->rows.bytes -= rows.writer.left;
}

void command_query_session(struct commands *commands, const struct session *session,
                           const struct command *command, struct command_result *reply)
{
    struct property_keys keys;
    struct rows rows = {.schema = &session_row_schema};
    *reply = (struct command_result){
        .result = {.session = session->id, .node = own_name(commands), .matched = 1, .total = 1},
    };
    if (properties_keys_parse(&keys, command->keys) != ERROR_OK) {
        command_result_refuse(reply, ERROR_INVALID_ARGUMENT,
                              "more property keys than a session can have");
        return;
    }
    struct session_row row = {.lag_ms = 0};
    if (command->with_details)
        session_details_add_terms(commands, session, &row);
    if (command->limit > 0) {
        pick_selectors(commands, session, command->limit, &row);
        pick_rooms(commands, session, &row);
    }
    add_session_row(commands, session, &keys, row, &rows);
    if (!rows_start_writing(commands, &rows, reply))
        return;
    add_session_row(commands, session, &keys, row, &rows);
    reply->rows.bytes -= rows.writer.left;
}

static struct span join_expected(const struct service_env *env,
                                 uint8_t text[EXPECTED_NAMES_BYTES_MAX])
{
    struct writer writer;
    writer_init(&writer, text, EXPECTED_NAMES_BYTES_MAX);
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        if (!lost_nodes_is_expected(env, lost) || lost->node.name_bytes >= writer.left)
            continue;
        if (writer.left < EXPECTED_NAMES_BYTES_MAX)
            writer_u8(&writer, ',');
        writer_span(&writer, peers_name(&lost->node));
    }
    return span_of(text, EXPECTED_NAMES_BYTES_MAX - writer.left);
}

static void query_status(struct commands *commands, const struct command *command,
                         struct command_result *reply)
{
    const struct mesh_config *config = commands->env.context->config;
    struct rows rows = {.schema = &status_row_schema};
    uint8_t expected[EXPECTED_NAMES_BYTES_MAX], conditions[CONDITIONS_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, conditions, sizeof conditions);
    if (commands->write_conditions != NULL)
        commands->write_conditions(commands->conditions_owner, &writer, command->with_details);
    struct strbuf uneven = {0};
    const char *remedy = NULL;
    if (commands->describe_spread != NULL)
        commands->describe_spread(commands->conditions_owner, &uneven, &remedy);
    struct status_row row = {
        .is_ready = commands->env.status->is_ready &&
                    !disk_sync_is_failing(commands->env.context) &&
                    topics_has_min_members(commands->env.topics),
        .members = commands->env.status->members,
        .sessions = directory_session_count(commands->env.directory),
        .handlers = directory_handler_count(commands->env.directory),
        .sessions_here = sessions_open(commands->env.sessions),
        .members_hash = commands->env.status->members_hash,
        .directory_hash = directory_content_hash(commands->env.directory),
        .topics_hash = commands->env.status->topics_hash,
        .behind = directory_lag(commands->env.directory) + commands->env.status->topics_behind,
        .topics = commands->env.status->topics,
        .topics_full = commands->env.status->topics_full,
        .shared_versions = commands->env.status->shared_versions,
        .shared_is_refused = commands->env.status->shared_is_refused,
        .rights_hash = permissions_hash(config->permissions, config->permissions_count),
        .min_members = config->min_members,
        .syncs_always = config->syncs_always,
        .copies_due = session_replicator_waiting(commands->failover),
        .named_due = durable_sessions_due(commands->durable),
        .hints = commands->env.context->counters[COUNTER_hints],
        .overdue = (uint32_t)commands->env.context->counters[COUNTER_sessions_overdue],
        .expected = join_expected(&commands->env, expected),
        .links_failed = (uint32_t)commands->env.context->counters[COUNTER_links_failed],
        .wall_ms = commands->env.context->wall_ms,
        .everyone = span_text(config->rooms_everyone),
        .reports_conditions = commands->write_conditions != NULL,
        .conditions = span_of(conditions, sizeof conditions - writer.left),
        .uneven = strbuf_span(&uneven),
        .uneven_remedy = span_text(remedy),
    };
    rows_add(&rows, &row);
    if (rows_start_writing(commands, &rows, reply))
        rows_add(&rows, &row);
}

static void run_rebalance(struct commands *commands, const struct command *command,
                          struct command_result *reply)
{
    if (command->action > REBALANCE_STOP) {
        command_result_refuse(reply, ERROR_INVALID_ARGUMENT, "the action must be 0, 1 or 2");
        return;
    }
    const struct member_status status =
        rebalance_command(commands->durable, command->action, command->limit);
    const struct counter_row values[] = {
        {span_text("state"), status.round_state},
        {span_text("serving"), status.state == STATUS_SERVING},
        {span_text("clients"), status.counts[LOAD_CLIENTS]},
        {span_text("offline"), status.counts[LOAD_OFFLINE]},
        {span_text("evicted"), status.moved[LOAD_CLIENTS]},
        {span_text("migrated"), status.moved[LOAD_OFFLINE]},
        {span_text("zone"), rebalance_zone_number(commands->durable)},
    };
    struct rows rows = {.schema = &counter_row_schema};
    do {
        for (size_t i = 0; i < sizeof values / sizeof values[0]; i++)
            rows_add(&rows, &values[i]);
    } while (!rows.is_writing && rows_start_writing(commands, &rows, reply));
}

static void remove_node(const struct service_env *env, const struct command *command,
                        struct command_result *reply)
{
    bool is_changed;
    if (peers_named(env->peers, command->node) != NULL) {
        command_result_refuse(reply, ERROR_UNSATISFIED_CONSTRAINT,
                              "this node has not declared that member dead; nothing was removed");
        return;
    }
    reply->result.matched = lost_nodes_remove(env, command->node, command->dry_run, &is_changed);
    reply->result.applied = is_changed;
    if (is_changed)
        outbox_notice(env->context->outbox, NOTICE_NODE_REMOVED, NULL,
                      (struct span[3]){command->node, command->principal});
}

static void add_counter_rows(const struct commands *commands, struct rows *rows)
{
    for (int i = 0; i < COUNTERS; i++) {
        struct counter_row row = {
            .name = span_text(counters_name((enum counter)i)),
            .value = commands->env.context->counters[i],
        };
        rows_add(rows, &row);
    }
}

static void query_counters(struct commands *commands, struct command_result *reply)
{
    struct rows rows = {.schema = &counter_row_schema};
    commands->env.context->counters[COUNTER_copies_due] =
        session_replicator_waiting(commands->failover);
    add_counter_rows(commands, &rows);
    if (rows_start_writing(commands, &rows, reply))
        add_counter_rows(commands, &rows);
}

static void add_setting_rows(const struct mesh_config *config, struct rows *rows)
{
    for (uint32_t i = 0; i < config->settings_count; i++) {
        struct setting_row row = {
            .name = span_text(config->settings[i].name),
            .value = span_text(config->settings[i].value),
            .from = span_text(config->settings[i].from),
        };
        rows_add(rows, &row);
    }
}

static void query_settings(struct commands *commands, struct command_result *reply)
{
    struct rows rows = {.schema = &setting_row_schema};
    add_setting_rows(commands->env.context->config, &rows);
    if (rows_start_writing(commands, &rows, reply))
        add_setting_rows(commands->env.context->config, &rows);
}

/* Adds the newest lines: as many as the command allows, and none that is older. */
static void add_log_rows(const struct context *context, const struct command *command,
                         struct rows *rows)
{
    const struct log_lines *log = context->config->log_lines;
    uint64_t count = log == NULL ? 0 : log->count, age_ms = command->age_ms;
    bool is_limited = command->limit > 0 && command->limit < LOG_LINES_MAX;
    uint64_t max_rows = is_limited ? command->limit : LOG_LINES_MAX;
    for (uint64_t i = count > max_rows ? count - max_rows : 0; i < count; i++) {
        const struct log_line *line = &log->lines[i % LOG_LINES_MAX];
        struct log_line_row row = {
            .number = i + 1,
            .at_ms = line->wall_ms,
            .level = line->level,
            .event = span_text(line->event),
            .fields = span_of(line->fields, line->fields_bytes),
        };
        if (age_ms == 0 || age_ms > context->wall_ms || line->wall_ms >= context->wall_ms - age_ms)
            rows_add(rows, &row);
    }
}

static void query_log_lines(struct commands *commands, const struct command *command,
                            struct command_result *reply)
{
    struct rows rows = {.schema = &log_line_row_schema};
    add_log_rows(commands->env.context, command, &rows);
    if (rows_start_writing(commands, &rows, reply))
        add_log_rows(commands->env.context, command, &rows);
}

/* Adds up to max_rows handlers of the whole mesh, as many as fit. */
static void add_handler_rows(const struct commands *commands, struct rows *rows, uint32_t max_rows)
{
    uint64_t cursor = 0;
    uint32_t added = 0;
    enum handler_kind kind;
    struct handler_entry entry;
    while (added < max_rows &&
           directory_next_handler(commands->env.directory, &cursor, &kind, &entry)) {
        const struct node *node = peers_find(commands->env.peers, entry.instance);
        uint64_t share = kind == HANDLER_REQUEST ? handler_value_decode(entry.value).share : 0;
        struct handler_row row = {
            .kind = (uint8_t)kind,
            .path = entry.path,
            .node = node == NULL ? span_text("?") : peers_name(node),
            .session = entry.session,
            .state = (uint8_t)entry.state,
            .is_silent = kind == HANDLER_REQUEST && entry.state == SESSION_ACTIVE &&
                         handler_value_is_silent(entry.value),
            .has_share = share != 0,
            .share = share != 0 ? handler_value_parts(share) : 0,
        };
        if (!rows_add(rows, &row))
            break;
        added++;
    }
}

static void query_handlers(struct commands *commands, struct command_result *reply)
{
    struct rows rows = {.schema = &handler_row_schema};
    add_handler_rows(commands, &rows, UINT32_MAX);
    reply->result.total = directory_handler_count(commands->env.directory);
    reply->result.matched = reply->result.total;
    reply->result.is_complete =
        commands->env.status->is_synced && directory_lag(commands->env.directory) == 0;
    if (rows_start_writing(commands, &rows, reply))
        add_handler_rows(commands, &rows, rows.shown);
}

/* Writes the last error of a handler, such as "REJECTED: out of stock". */
static struct span last_error_of(const struct local_handler *local_handler, struct strbuf *text)
{
    if (local_handler->last_error == ERROR_OK)
        return (struct span){0};
    strbuf_start(text, error_name((enum error)local_handler->last_error));
    if (local_handler->last_bytes > 0)
        strbuf_add(text, ": ");
    strbuf_add_span(text, span_of(local_handler->last_errmsg, local_handler->last_bytes));
    return strbuf_span(text);
}

/* The rows of HANDLER_STATS: all are counted, and the first ones are added, as many as fit. */
struct stats_rows {
    struct rows rows;
    uint32_t total;
};

static void offer_stats_row(struct stats_rows *stats, const struct handler_row *row)
{
    struct rows *rows = &stats->rows;
    if (rows->is_writing ? stats->total < rows->shown : stats->total == rows->shown)
        rows_add(rows, row);
    stats->total++;
}

static void add_registration_rows(const struct commands *commands, const struct command *command,
                                  struct stats_rows *stats)
{
    const struct local_handler *local_handler = NULL;
    while ((local_handler =
                local_handlers_next(commands->requests->local_handlers, local_handler)) != NULL) {
        if (command->with_details && !handler_load_is_worker(local_handler->kind))
            continue;
        if (stats->total > stats->rows.shown) { /* the result is full */
            stats->total++;
            continue;
        }
        struct strbuf text;
        const struct session *session = sessions_at(commands->env.sessions, local_handler->session);
        struct handler_row row = {
            .kind = local_handler->kind,
            .path = local_handlers_path(local_handler),
            .node = own_name(commands),
            .session = session->id,
            .state = (uint8_t)sessions_state(session),
            .in_flight = local_handler->in_flight,
            .requests = local_handler->requests,
            .errors = local_handler->errors,
            .mean_us = local_handlers_mean_us(local_handler),
            .p99_us = local_handlers_p99_us(local_handler),
            .last_error = last_error_of(local_handler, &text),
            .concurrency = local_handler->concurrency,
            .reserved = local_handler->reserved,
            .refused = local_handler->refused,
            .is_silent = local_handler->is_silent && sessions_is_attached(session),
            .has_share = local_handler->has_share,
            .share = local_handler->share,
            .version = local_handlers_version(local_handler),
        };
        if (command->with_clients) {
            (void)properties_find(&session->properties, span_text("$Principal"), &row.principal);
            (void)properties_find(&session->properties, span_text("$ClientIP"), &row.address);
        }
        offer_stats_row(stats, &row);
    }
}

static void add_queue_rows(const struct commands *commands, struct stats_rows *stats)
{
    struct queue_cursor cursor = {0};
    struct handler_row row;
    while (handler_load_next_queue(commands, &cursor, &row))
        offer_stats_row(stats, &row);
}

/* Each node judges workers by its own callers' outcomes, so a worker's node may not know that it
 * fails. */
static void add_avoided_rows(const struct commands *commands, struct stats_rows *stats)
{
    const struct handler_failures *failures = &commands->requests->failures;
    uint64_t cursor = 0;
    enum handler_kind kind;
    struct handler_entry entry;
    while (failures->suspects > 0 &&
           directory_next_handler(commands->env.directory, &cursor, &kind, &entry)) {
        const struct handler_row row = {.subject = HANDLER_ROW_AVOIDED,
                                        .kind = (uint8_t)kind,
                                        .path = entry.path,
                                        .session = entry.session};
        if (handler_failures_is_failing(failures, entry.session,
                                        handler_failures_path_key(kind, entry.path)))
            offer_stats_row(stats, &row);
    }
}

static void query_handler_stats(struct commands *commands, const struct command *command,
                                struct command_result *reply)
{
    struct stats_rows stats = {.rows = {.schema = &handler_row_schema}};
    do {
        stats.total = 0;
        if (command->with_details) {
            add_queue_rows(commands, &stats);
            add_avoided_rows(commands, &stats);
        }
        add_registration_rows(commands, command, &stats);
        reply->result.total = reply->result.matched = stats.total;
    } while (!stats.rows.is_writing && rows_start_writing(commands, &stats.rows, reply));
}

/* A listing sorts only one page: a heap holds the first sessions so far, with the last on top. */

/* Even the shortest rows do not fit into a result beyond this number. */
enum { PAGE_MAX = 16384 };

/* The pacer's estimate for sorting one session. */
enum { SORT_NS = 100 };

struct candidate {
    uint64_t metric; /* 0 unless sorted by one */
    struct span value;
    uint32_t age; /* index among the matches: the oldest session first */
};

/* Orders by descending metric, or bytewise by value; then by age. */
static bool sorts_after(const struct candidate *a, const struct candidate *b)
{
    if (a->metric != b->metric)
        return a->metric < b->metric;
    size_t shorter = a->value.bytes < b->value.bytes ? a->value.bytes : b->value.bytes;
    int order = shorter == 0 ? 0 : memcmp(a->value.data, b->value.data, shorter);
    if (order != 0)
        return order > 0;
    if (a->value.bytes != b->value.bytes)
        return a->value.bytes > b->value.bytes;
    return a->age > b->age;
}

static int compare_candidates(const void *a, const void *b, const void *context)
{
    (void)context;
    return sorts_after(a, b) ? 1 : -1;
}

/* Puts the page's sessions to the front of `ids`, in order. Returns false if memory is used up. */
static bool order_by(struct commands *commands, struct span key, struct matching *matching,
                     uint32_t max_rows)
{
    struct arena *scratch = &commands->env.context->scratch;
    struct candidate *heap = arena_new(scratch, max_rows * sizeof *heap);
    struct session_id *page = arena_new(scratch, max_rows * sizeof *page);
    if (heap == NULL || page == NULL)
        return false;
    filter_pacer_charge(filter_engine_pacer(commands->env.filters),
                        (uint64_t)matching->count * SORT_NS);
    int metric = session_details_sort_key(key);
    for (uint32_t i = 0; i < matching->count; i++) {
        const struct session *session = sessions_find(commands->env.sessions, matching->ids[i]);
        struct candidate next = {.age = i};
        if (metric >= 0)
            next.metric = session_details_metric(commands, session, metric);
        else
            (void)properties_find(&session->properties, key, &next.value);
        heapsort_offer(heap, max_rows, sizeof next, i, &next, compare_candidates);
    }
    heapsort_items(heap, max_rows, sizeof *heap, compare_candidates, NULL);
    for (uint32_t i = 0; i < max_rows; i++)
        page[i] = matching->ids[heap[i].age];
    memcpy(matching->ids, page, max_rows * sizeof *page);
    return true;
}

/* Executes LIST_SESSIONS: the first `limit` matches in the requested order; `total` counts all. */
static void query_sessions(struct commands *commands, const struct command *command,
                           struct command_result *reply)
{
    struct filter *filter = NULL;
    struct matching matching = {0};
    uint32_t limit = command->limit == 0 ? QUERY_LIMIT_DEFAULT : command->limit;
    bool is_found = session_match_parse(&commands->env, command->filter, &filter, reply) &&
                    session_match_find(&commands->env, filter, &matching, reply);
    struct stranded_command stranded = {.filter = filter};
    if (is_found)
        failover_match_stranded(commands->failover, &stranded);
    filter_destroy(&filter);
    if (is_found) {
        reply->result.gaps = stranded.gaps;
        command_page_skip(command, &matching);
        uint32_t max_rows = limit < matching.count ? limit : matching.count;
        max_rows = max_rows < PAGE_MAX ? max_rows : PAGE_MAX;
        reply->result.total = reply->result.matched = matching.count;
        bool is_sorted = command->sort.bytes > 0 && max_rows > 0;
        if (is_sorted && !order_by(commands, command->sort, &matching, max_rows))
            command_result_refuse(reply, ERROR_LIMIT_REACHED, "no memory to sort (memory.queues)");
        else
            write_session_rows(commands, command, matching.ids, max_rows, reply);
    }
    session_match_clear(&commands->env, &matching);
}

void command_query(struct commands *commands, const struct command *command,
                   struct command_result *reply)
{
    *reply = (struct command_result){.result = {.node = own_name(commands)}};
    switch (command->verb) {
    case COMMAND_LIST_SESSIONS:
        query_sessions(commands, command, reply);
        break;
    case COMMAND_TRACE:
    case COMMAND_RECENT:
    case COMMAND_TOP:
    case COMMAND_SUBSCRIBERS:
        command_trace_run(commands, command, reply);
        break;
    case COMMAND_STATUS:
        query_status(commands, command, reply);
        break;
    case COMMAND_REBALANCE:
        run_rebalance(commands, command, reply);
        break;
    case COMMAND_REMOVE_NODE:
        remove_node(&commands->env, command, reply);
        break;
    case COMMAND_BACKUP:
        commands->on_backup(commands->backup_owner, command, reply);
        break;
    case COMMAND_COUNTERS:
        durable_report(commands->durable);
        query_counters(commands, reply);
        break;
    case COMMAND_HANDLERS:
        query_handlers(commands, reply);
        break;
    case COMMAND_HANDLER_STATS:
        query_handler_stats(commands, command, reply);
        break;
    case COMMAND_SETTINGS:
        query_settings(commands, reply);
        break;
    case COMMAND_LOG_LINES:
        query_log_lines(commands, command, reply);
        break;
    default: /* a number from outside */
        command_result_refuse(reply, ERROR_VERSION_MISMATCH,
                              "this node does not support the command");
        break;
    }
}
