/* report.c - encodes members, verdicts and statistics. */
#include "mesh/loop/report.h"

#include "mesh/commands/commands.h"
#include "mesh/directory/presence_index.h"
#include "mesh/failover/session_replicator.h"
#include "mesh/presence/room_listings.h"

enum {
    /* As many addresses as a client can use when its node is lost. Those of 300 nodes fit. */
    ADDRESSES_BYTES_MAX = 64 * 1024,
    /* Announcements are paced, so that a join does not delay requests: 100,000 sessions take 4 s,
     * or longer if the list has more than 1 KiB. */
    ANNOUNCE_STEP_MS = 10,
    ANNOUNCE_STEP_SESSIONS = 256,
    ANNOUNCE_STEP_BYTES = 256 * 1024,
};

static bool is_live(const struct member *member)
{
    return member->state == MEMBER_ALIVE || member->state == MEMBER_SUSPECT;
}

static struct node_address address_of(const struct member *member)
{
    return (struct node_address){
        .node = span_text(member->name),
        .address = span_text(member->client_address),
    };
}

static bool has_address(const struct member *member)
{
    return is_live(member) && member->client_address[0] != '\0';
}

/* Returns the bytes of all addresses that fit. This node's comes first. */
static size_t measure_addresses(const struct mesh *mesh)
{
    const struct member *member = NULL;
    size_t bytes = 0;
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        struct node_address address = address_of(member);
        size_t more = 4 + schema_measure(&node_address_schema, &address);
        if (has_address(member) && bytes + more <= ADDRESSES_BYTES_MAX)
            bytes += more;
    }
    return bytes;
}

void report_addresses(struct mesh *mesh)
{
    if (!mesh->has_new_addresses)
        return;
    size_t bytes = measure_addresses(mesh), own_bytes = 0;
    struct writer writer;
    void *groups = arena_new_writer(&mesh->context.scratch, bytes, &writer);
    if (groups == NULL)
        return; /* most old addresses are still valid; the next HELLO retries */
    const struct member *member = NULL;
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        struct node_address address = address_of(member);
        if (has_address(member) &&
            4 + schema_measure(&node_address_schema, &address) <= writer.left)
            schema_group_encode(&node_address_schema, &address, &writer);
        if (member->is_self)
            own_bytes = bytes - writer.left;
    }
    struct span encoded = span_of(groups, bytes - writer.left);
    if (sessions_set_addresses(mesh->sessions, encoded, own_bytes) == ERROR_OK)
        mesh->has_new_addresses = false;
}

static void schedule_announcement(struct mesh *mesh)
{
    context_set_timer(&mesh->context, &mesh->announcement.deadline, ANNOUNCE_STEP_MS * MS_NS);
}

static void announce_addresses(struct deadline *due)
{
    struct mesh *mesh = due->owner;
    struct announcement *sweep = &mesh->announcement;
    size_t bytes = 0;
    report_addresses(mesh);
    for (int i = 0; i < ANNOUNCE_STEP_SESSIONS && bytes < ANNOUNCE_STEP_BYTES && sweep->left > 0;
         i++, sweep->left--) {
        sweep->slot = (sweep->slot + 1) % sweep->slots;
        bytes += sessions_send_addresses(mesh->sessions, sessions_at(mesh->sessions, sweep->slot));
    }
    if (sweep->left > 0)
        schedule_announcement(mesh);
}

void report_members_changed(struct mesh *mesh, bool has_joined)
{
    struct announcement *sweep = &mesh->announcement;
    mesh->has_new_addresses = true;
    if (has_joined) /* it continues where it is, so that frequent joins starve no session */
        sweep->left = sweep->slots = sessions_used(mesh->sessions);
    if (timer_wheel_is_set(&sweep->deadline) || sessions_used(mesh->sessions) == 0)
        return;
    sweep->deadline = deadline_make(announce_addresses, mesh);
    schedule_announcement(mesh);
}

void report_status(struct mesh *mesh)
{
    struct node_status status = {
        .is_synced = mesh->stage > MESH_SYNCING,
        .is_ready = mesh->stage == MESH_READY,
        .members = membership_alive(mesh->membership),
        .members_hash = membership_hash(mesh->membership),
        .topics = topics_count(mesh->topics),
        .topics_full = topics_full_percent(mesh->topics),
        .topics_hash = topics_hash(mesh->topics),
        .topics_behind = topics_behind(mesh->topics),
    };
    status.shared_versions = shared_config_versions(mesh->shared, &status.shared_is_refused);
    mesh->services->status = status;
}

bool report_is_removed(const void *mesh, uint64_t instance)
{
    return lost_nodes_is_removed(&((const struct mesh *)mesh)->services->env, instance);
}

/* A removed member is shown as one that has left, which every client and alert knows to ignore. For
 * gossip it stays dead, because a member that has left could never return. */
static enum member_state state_of(const struct mesh *mesh, const struct member *member)
{
    return member->state == MEMBER_DEAD && report_is_removed(mesh, member->instance)
               ? MEMBER_LEFT
               : member->state;
}

static struct member_row row_of(const struct mesh *mesh, const struct member *member)
{
    return (struct member_row){
        .name = span_text(member->name),
        .zone = span_text(member->zone),
        .version = span_text(member->version),
        .address = span_text(member->gossip_address),
        .instance = member->instance,
        .incarnation = member->incarnation,
        .state = (uint8_t)state_of(mesh, member),
        .sessions = member->sessions,
        .lag_us = member->lag_us,
        .rtt_us = member->rtt_us,
        .is_self = member->is_self,
        .is_link_failed = member->is_link_failed,
    };
}

static void list_members(struct mesh *mesh, bool includes_gone, struct command_result *reply)
{
    size_t bytes = 0;
    uint32_t total = 0;
    struct writer writer;
    const struct member *member = NULL;
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        struct member_row row = row_of(mesh, member);
        if (includes_gone || is_live(member)) {
            bytes += 4 + schema_measure(&member_row_schema, &row);
            total++;
        }
    }
    reply->result.matched = reply->result.total = total;
    if (!command_result_start_rows(&mesh->context, bytes, &writer, reply))
        return;
    while ((member = membership_next(mesh->membership, member)) != NULL) {
        struct member_row row = row_of(mesh, member);
        bool fits = 4 + schema_measure(&member_row_schema, &row) <= writer.left;
        if (fits && (includes_gone || is_live(member)))
            schema_group_encode(&member_row_schema, &row, &writer);
    }
    reply->rows.bytes -= writer.left;
}

static struct span name_of(const struct mesh *mesh, uint64_t instance)
{
    const struct member *member = membership_find(mesh->membership, instance);
    return span_text(member == NULL ? "?" : member->name);
}

/* Joins the names of a verdict's helpers with ','. */
static struct span join_helpers(const struct mesh *mesh, const struct member_verdict *verdict,
                                uint8_t text[VERDICT_HELPERS_BYTES_MAX])
{
    struct writer writer;
    writer_init(&writer, text, VERDICT_HELPERS_BYTES_MAX);
    for (uint32_t i = 0; i < verdict->helpers_count && i < VERDICT_HELPERS_MAX; i++) {
        if (i > 0)
            writer_u8(&writer, ',');
        writer_span(&writer, name_of(mesh, verdict->helpers[i]));
    }
    return span_of(text, VERDICT_HELPERS_BYTES_MAX - writer.left);
}

static struct verdict_row verdict_row_of(const struct mesh *mesh,
                                         const struct member_verdict *verdict,
                                         uint8_t helpers[VERDICT_HELPERS_BYTES_MAX])
{
    return (struct verdict_row){
        .at_ms = verdict->at_ms,
        .by = name_of(mesh, verdict->by),
        .event = span_text(membership_verdict_name(verdict->event)),
        .helpers = join_helpers(mesh, verdict, helpers),
        .rtt_us = verdict->rtt_us,
        .confirmations = verdict->confirmations,
        .incarnation = verdict->incarnation,
    };
}

static void list_verdicts(struct mesh *mesh, struct span name, struct command_result *reply)
{
    uint8_t helpers[VERDICT_HELPERS_BYTES_MAX];
    const struct member_verdict *verdict;
    struct writer writer;
    size_t bytes = 0;
    uint32_t count = 0;
    const struct member *member = membership_named(mesh->membership, name);
    if (member == NULL) {
        command_result_refuse(
            reply, ERROR_INVALID_ARGUMENT,
            "no member of that name is known; MEMBERS with includes_gone lists them");
        return;
    }
    reply->result.state = (uint8_t)state_of(mesh, member);
    uint64_t instance = member->instance; /* `member` is valid only until the next one is read */
    while ((verdict = membership_verdict(mesh->membership, instance, count)) != NULL) {
        struct verdict_row row = verdict_row_of(mesh, verdict, helpers);
        bytes += 4 + schema_measure(&verdict_row_schema, &row);
        count++;
    }
    reply->result.matched = reply->result.total = count;
    if (!command_result_start_rows(&mesh->context, bytes, &writer, reply))
        return;
    for (uint32_t i = 0; i < count; i++) {
        struct verdict_row row =
            verdict_row_of(mesh, membership_verdict(mesh->membership, instance, i), helpers);
        schema_group_encode(&verdict_row_schema, &row, &writer);
    }
    reply->rows.bytes -= writer.left;
}

void report_deferred_command(struct mesh *mesh)
{
    const struct command *command = commands_deferred(&mesh->services->commands);
    struct command_result reply = {0};
    if (command == NULL)
        return;
    if (command->verb == COMMAND_VERDICTS)
        list_verdicts(mesh, command->node, &reply);
    else if (command->verb == COMMAND_ROOM_USERS || command->verb == COMMAND_ROOMS)
        room_listings_query(
            &mesh->services->presence,
            sessions_at(mesh->sessions, mesh->services->commands.deferred.requester), command,
            &reply);
    else
        list_members(mesh, command->includes_gone, &reply);
    commands_deferred_reply(&mesh->services->commands, &reply);
}

void report_inboxes(struct mesh *mesh)
{
    struct context *context = &mesh->context;
    uint64_t *counters = context->counters;
    uint64_t drops = counters[COUNTER_emit_dropped_inbox] + counters[COUNTER_hints_dropped];
    if (drops != mesh->drops)
        mesh->dropped_ns = context->now_ns;
    mesh->drops = drops;
    if (drops > 0)
        counters[COUNTER_emit_drop_age_seconds] =
            1 + (context->now_ns - mesh->dropped_ns) / (1000 * MS_NS);
    counters[COUNTER_session_inbox_messages_max] = context->config->inbox_messages;
    counters[COUNTER_session_inbox_bytes_max] = context->config->inbox_bytes;
}

void report_totals(struct mesh *mesh)
{
    const struct outbox_totals *totals = outbox_totals(mesh->context.outbox);
    uint64_t *counters = mesh->context.counters;
    counters[COUNTER_client_frames_out] = totals->frames[CHANNEL_CLIENT];
    counters[COUNTER_client_messages_out] = totals->messages[CHANNEL_CLIENT];
    counters[COUNTER_client_bytes_out] = totals->bytes[CHANNEL_CLIENT];
    counters[COUNTER_gossip_frames_out] = totals->frames[CHANNEL_GOSSIP];
    counters[COUNTER_gossip_messages_out] = totals->messages[CHANNEL_GOSSIP];
    counters[COUNTER_gossip_bytes_out] = totals->bytes[CHANNEL_GOSSIP];
    counters[COUNTER_forward_frames_out] = totals->frames[CHANNEL_FORWARD];
    counters[COUNTER_forward_messages_out] = totals->messages[CHANNEL_FORWARD];
    counters[COUNTER_forward_bytes_out] = totals->bytes[CHANNEL_FORWARD];
    const struct outbox_overflow *relief = outbox_overflow(mesh->context.outbox);
    counters[COUNTER_clients_slow] = relief->full;
    counters[COUNTER_updates_merged] = relief->merged;
    counters[COUNTER_queues_extended] = relief->extended;
    emitter_report(mesh->services->emitter);
    counters[COUNTER_subscriptions_ended] = relief->ended;
    counters[COUNTER_filter_scan_ms] = mesh->backlog.scans.pacer->charged_ns / MS_NS;
    counters[COUNTER_queues_given_up] = relief->evicted;
}

/* -- statistics -- */

static void fill_memory_stats(const struct memory *memory, struct mesh_stats *stats)
{
    static const char *const kinds[] = {
        [MEMORY_TABLES] = "tables",
        [MEMORY_QUEUES] = "queues",
        [MEMORY_PROPERTIES] = "properties",
        [MEMORY_DIRECTORY] = "directory",
        [MEMORY_MEMBERS] = "members",
        [MEMORY_TOPICS] = "topics",
        [MEMORY_REPLICAS] = "copies",
        [MEMORY_INBOXES] = "inboxes",
        [MEMORY_SUBSCRIPTIONS] = "subscriptions",
    };
    static_assert(sizeof kinds / sizeof kinds[0] == STATS_MEMORY_KINDS, "all kinds are told");
    for (int kind = 0; kind < MEMORY_KINDS; kind++)
        stats->memory[kind] = (struct mesh_memory_stats){
            .kind = kinds[kind],
            .used = memory->used[kind],
            .limit = memory->limit[kind],
        };
}

/* Returns rows of members that have not left. Empty: there is no memory. */
static struct span encode_member_rows(struct mesh *mesh)
{
    struct writer writer;
    size_t bytes = 0;
    uint32_t count = 0, written = 0;
    const struct member *member = NULL;
    while (count < STATS_MEMBERS_MAX &&
           (member = membership_next(mesh->membership, member)) != NULL) {
        struct member_row row = row_of(mesh, member);
        if (row.state == MEMBER_LEFT)
            continue;
        bytes += 4 + schema_measure(&member_row_schema, &row);
        count++;
    }
    void *rows = arena_new_writer(&mesh->context.scratch, bytes, &writer);
    if (rows == NULL)
        return (struct span){0};
    member = NULL;
    while (written < count && (member = membership_next(mesh->membership, member)) != NULL) {
        struct member_row row = row_of(mesh, member);
        if (row.state == MEMBER_LEFT)
            continue;
        schema_group_encode(&member_row_schema, &row, &writer);
        written++;
    }
    return span_of(rows, bytes - writer.left);
}

void report_stats(struct mesh *mesh, struct mesh_stats *stats)
{
    struct context *context = &mesh->context;
    context->counters[COUNTER_copies_due] = session_replicator_waiting(&mesh->services->failover);
    durable_report(mesh->services->durable);
    sync_progress_update(mesh);
    *stats = (struct mesh_stats){
        .stage = mesh->stage,
        .obstacle = lifecycle_obstacle(mesh),
        .lacks_members =
            !topics_has_min_members(mesh->topics) || context->withdrawal != WITHDRAWAL_NONE,
        .is_disk_failing = disk_sync_is_failing(&mesh->context),
        .expect = context->config->expect,
        .sessions = sessions_open(mesh->sessions),
        .directory_sessions = directory_session_count(mesh->directory),
        .directory_handlers = directory_handler_count(mesh->directory),
        .rooms = presence_index_count(directory_rooms(mesh->directory)),
        .topics = topics_count(mesh->topics),
        .behind = directory_lag(mesh->directory) + topics_behind(mesh->topics),
        .sync = mesh->sync.stats,
        .member_rows = encode_member_rows(mesh),
        .has_public_paths = mesh_config_has_public_paths(context->config),
    };
    const struct member *blocking = lifecycle_blocking_member(mesh);
    if (blocking != NULL)
        memcpy(stats->blocked_by, blocking->name, strlen(blocking->name));
    for (int state = MEMBER_ALIVE; state <= MEMBER_LEFT; state++)
        stats->members[state] = membership_in_state(mesh->membership, (enum member_state)state);
    for (uint32_t i = 0; i < mesh->services->lost_nodes.count; i++) {
        const struct member *member =
            membership_find(mesh->membership, mesh->services->lost_nodes.all[i].node.instance);
        if (member != NULL && state_of(mesh, member) != member->state) {
            stats->members[MEMBER_DEAD]--;
            stats->members[MEMBER_LEFT]++;
        }
    }
    for (unsigned i = 0; i < STATS_CONDITIONS; i++)
        stats->conditions[i] = mesh->conditions.all[i].state == CONDITION_ACTIVE;
    fill_memory_stats(&context->memory, stats);
    memcpy(stats->counters, context->counters, sizeof stats->counters);
}
