/* lost_reports.c - a report is a row of instance, incarnation and time of the loss (u64 each), the
 * state and the length of the name (u8 each), and the name. In a file, a member has the time 0.
 *
 * In the directory, a report is the value of an entry with the kind of names, which earlier
 * releases store without reading. All reports have one path, so that a review finds them, and
 * differ in their pseudo-session. Only the shards of members count. The evidence (u8) follows the
 * row there. Its bit UNSHARED marks a report from a cluster that has had no named sessions. Such a
 * cluster does not depend on wall clocks, so except in a removal, the time is the age of the loss
 * at the last join. A last byte of 1 marks a node that is known to have stopped.
 *
 * An ENDED record is listed while any node is absent, because that one has missed the end and will
 * expect it. It is also listed while a member lists the node as expected. For example, a node that
 * is declared dead and then leaves is unknown to the membership of a joiner, which has taken the
 * report of its loss in between. The joiner lists it, and the others correct it. Finally, it is
 * listed once the node has stranded sessions, so that the warning outlasts a rolling restart.
 *
 * A roster (side_roster.h) takes one or more further entries with that path. Each has the instance
 * 0, which makes it invalid as a report, and then the hashes of names (u32 each). */
#include "mesh/service_base/lost_reports.h"

#include "mesh/topics/topics.h"
#include "proto/entry_letters.h"
#include "proto/envelope.h"

enum {
    ROW_HEAD_BYTES = 26,
    UNSHARED = 0x80,
    ROSTER_NAMES =
        (OWNERSHIP_VALUE_BYTES_MAX - sizeof(uint64_t)) / sizeof(uint32_t), /* per entry */
    /* Only the lowest instances that know of an absence list it, and the higher ones give them time
     * to. Otherwise each half of 300 nodes would replicate 22,500 entries after a partition. */
    LISTERS = 3,
    TURN_MS = 20,
    TURNS_MAX = 50,
    POLL_MS = 1000, /* the directory does not announce that an entry was withdrawn */
    IDLE_MS = 60000,
};

static const uint8_t report_path[9] = {LETTER_ABSENT};

/* ---- rows ---- */

static struct lost_report report_of(const struct lost_node *lost)
{
    return (struct lost_report){lost->node.instance, lost->incarnation,       lost->lost_ms,
                                lost->state,         peers_name(&lost->node), lost->evidence,
                                lost->has_stopped};
}

static size_t encode_row(const struct lost_report *report, struct writer *writer)
{
    if (writer != NULL) {
        writer_u64(writer, report->instance);
        writer_u64(writer, report->incarnation);
        writer_u64(writer, report->lost_ms);
        writer_u8(writer, (uint8_t)report->state);
        writer_u8(writer, (uint8_t)report->name.bytes);
        writer_span(writer, report->name);
    }
    return ROW_HEAD_BYTES + report->name.bytes;
}

static bool decode_row(struct reader *reader, struct lost_report *report)
{
    report->evidence = LOST_UNJUDGED;
    report->has_stopped = false;
    report->instance = reader_u64(reader);
    report->incarnation = reader_u64(reader);
    report->lost_ms = reader_u64(reader);
    uint8_t state = reader_u8(reader);
    report->name = reader_span(reader, reader_u8(reader));
    if (reader->is_bad || state < LOST_EXPECTED || state > LOST_ENDED)
        return false;
    report->state = (enum lost_state)state;
    return report->instance != 0 && report->name.bytes > 0 &&
           report->name.bytes <= NAME_BYTES_MAX && envelope_mesh_name_is_valid(report->name);
}

/* ---- the directory ---- */

static const struct handler *first_entry(const struct service_env *env)
{
    return directory_first_name(env->directory, span_of(report_path, sizeof report_path));
}

static struct directory_entry entry_of(const struct service_env *env, uint64_t instance)
{
    return (struct directory_entry){
        .session = {.instance = env->context->instance, .serial = instance},
        .handler_kind = OWNERSHIP_KIND_NAME,
        .path = span_of(report_path, sizeof report_path)};
}

static bool is_own(const struct service_env *env, const struct handler *entry)
{
    return entry->shard->writer == env->context->instance;
}

static bool has_age(const struct lost_report *report, bool is_shared)
{
    return !is_shared && report->state != LOST_REMOVED;
}

/* Returns whether the entry is a valid report of another member. */
static bool read_entry(const struct service_env *env, const struct handler *entry,
                       struct lost_report *report, bool *is_shared)
{
    struct reader reader;
    reader_init(&reader, handler_index_value(entry));
    if (entry->shard->visibility != SHARD_LIVE || is_own(env, entry) ||
        !decode_row(&reader, report))
        return false;
    unsigned tail = reader.left > 0 ? reader_u8(&reader) : 0;
    if (tail % UNSHARED <= LOST_REFUSING)
        report->evidence = (enum lost_evidence)(tail % UNSHARED);
    *is_shared = (tail & UNSHARED) == 0;
    report->has_stopped = reader.left > 0 && reader_u8(&reader) == 1;
    if (has_age(report, *is_shared)) {
        uint64_t now_ms = shared_clock_ms(env->context);
        report->lost_ms = report->lost_ms < now_ms ? now_ms - report->lost_ms : 0;
    }
    return true;
}

/* Returns when the newest member joined. One that has returned saw the earlier losses itself. */
static uint64_t last_join_ns(const struct service_env *env)
{
    uint64_t last_ns = 0;
    for (const struct node *node = NULL; (node = peers_next(env->peers, node)) != NULL;) {
        if (node->returned_ns == 0 && node->joined_ns > last_ns)
            last_ns = node->joined_ns;
    }
    return last_ns;
}

static uint64_t age_at_last_join_ms(const struct service_env *env, const struct lost_node *lost)
{
    uint64_t join_ns = last_join_ns(env);
    return (lost->age_ns + (join_ns > lost->lost_ns ? join_ns - lost->lost_ns : 0)) / MS_NS;
}

/* What the other members list about one lost node. */
struct tally {
    uint32_t listers; /* lower instances whose report makes this node's unnecessary */
    bool needs_correction;
};

/* Fills in one tally for each record of the table. The shards of crashed nodes can hold thousands
 * of reports, so a pass over them for each record would stall the node. */
static void tally_reports(const struct service_env *env, struct tally tallies[LOST_NODES_MAX])
{
    struct lost_report report;
    bool is_shared;
    for (const struct handler *at = first_entry(env); at != NULL;
         at = handler_index_next_name(at)) {
        if (!read_entry(env, at, &report, &is_shared))
            continue;
        const struct lost_node *lost = lost_nodes_find(env, at->session.serial);
        if (lost == NULL)
            continue;
        struct tally *tally = &tallies[lost - env->lost_nodes->all];
        tally->needs_correction |=
            report.state == LOST_EXPECTED &&
            (lost->state == LOST_ENDED ||
             (lost_node_is_presumed_crashed(lost) && report.evidence == LOST_SILENT));
        tally->listers += at->shard->writer < env->context->instance &&
                          report.state == lost->state && report.incarnation >= lost->incarnation &&
                          report.evidence >= lost->evidence;
    }
}

static bool must_list(const struct service_env *env, const struct lost_node *lost,
                      struct tally tally, bool has_absent)
{
    /* A joiner's results wait for a node that may still run, and later name it (lost_names.h). */
    bool may_run = lost_nodes_is_silent(env, lost) ||
                   (lost_node_is_presumed_running(lost) && lost_nodes_is_expected(env, lost));
    bool is_needed = lost->state == LOST_REMOVED || lost->has_stranded ||
                     (env->lost_nodes->roster.count > 0 && lost_node_is_absent(lost)) ||
                     (may_run && last_join_ns(env) >= lost->lost_ns) ||
                     (env->lost_nodes->is_shared && (lost_nodes_is_expected(env, lost) ||
                                                     (lost->state == LOST_ENDED && has_absent)));
    return (is_needed || tally.needs_correction) && tally.listers < LISTERS &&
           lost->source <= LOST_LEARNED;
}

static uint64_t turn_ns(const struct service_env *env)
{
    uint64_t lower = 0;
    for (const struct node *node = NULL; (node = peers_next(env->peers, node)) != NULL;)
        lower += node->instance < env->context->instance;
    uint64_t turns = lower / LISTERS;
    return env->context->now_ns + (turns < TURNS_MAX ? turns : TURNS_MAX) * TURN_MS * MS_NS;
}

static void list_record(const struct service_env *env, struct lost_node *lost)
{
    struct lost_report report = report_of(lost);
    struct directory_entry entry = entry_of(env, lost->node.instance);
    uint8_t value[ROW_HEAD_BYTES + NAME_BYTES_MAX + 2];
    struct writer writer;
    if (lost->list_ns == 0)
        lost->list_ns = turn_ns(env);
    if (lost->list_ns > env->context->now_ns) {
        lost_nodes_review_at(env, lost->list_ns);
        return;
    }
    if (has_age(&report, env->lost_nodes->is_shared))
        report.lost_ms = age_at_last_join_ms(env, lost);
    writer_init(&writer, value, sizeof value);
    entry.value = span_of(value, encode_row(&report, &writer) + 1 + report.has_stopped);
    writer_u8(&writer, (uint8_t)(report.evidence + (env->lost_nodes->is_shared ? 0U : UNSHARED)));
    writer_u8(&writer, report.has_stopped);
    (void)directory_put(env->directory, &entry); /* without memory, the next review tries again */
}

/* Returns whether the entry is a part of a live node's roster, and starts a reader on its names. */
static bool read_roster(const struct handler *entry, struct reader *names)
{
    reader_init(names, handler_index_value(entry));
    return entry->shard->visibility == SHARD_LIVE && reader_u64(names) == 0 && !names->is_bad;
}

/* Takes the roster of a member that has been one since before this node was ready. Any other comes
 * from another side of a partition that has just ended. */
static void adopt_roster(const struct service_env *env)
{
    struct side_roster *roster = &env->lost_nodes->roster;
    const struct node *source = nullptr;
    struct reader names;
    if (roster->count > 0 && roster->ready_ns != 0)
        return;
    for (const struct handler *at = first_entry(env); at != nullptr;
         at = handler_index_next_name(at)) {
        if (is_own(env, at) || !read_roster(at, &names))
            continue;
        const struct node *lister = peers_find(env->peers, at->shard->writer);
        if (lister == nullptr || (roster->ready_ns != 0 && lister->joined_ns > roster->ready_ns) ||
            (source != nullptr && lister != source))
            continue;
        if (source == nullptr)
            side_roster_clear(roster, &env->context->memory);
        source = lister;
        while (names.left >= sizeof(uint32_t))
            side_roster_add(roster, &env->context->memory, reader_u32(&names));
    }
    /* A serving node in that roster has seen the same losses, and judges them by itself. */
    if (roster->ready_ns != 0 && side_roster_has(roster, span_text(env->context->config->name)))
        side_roster_clear(roster, &env->context->memory);
}

/* Lists the roster unless enough lower instances do. Returns the number of its entries. */
static uint32_t list_roster(const struct service_env *env)
{
    const struct side_roster *roster = &env->lost_nodes->roster;
    uint32_t listers = 0, parts = 0;
    struct reader names;
    for (const struct handler *at = first_entry(env); at != nullptr;
         at = handler_index_next_name(at))
        listers += at->shard->writer < env->context->instance &&
                   at->session.serial == at->shard->writer && read_roster(at, &names);
    if (listers >= LISTERS || roster->ready_ns == 0)
        return 0;
    for (uint32_t at = 0; at < roster->count; parts++) {
        struct directory_entry entry = entry_of(env, env->context->instance + parts);
        uint8_t value[OWNERSHIP_VALUE_BYTES_MAX];
        struct writer writer;
        writer_init(&writer, value, sizeof value);
        writer_u64(&writer, 0);
        for (; at < roster->count && at / ROSTER_NAMES == parts; at++)
            writer_u32(&writer, roster->names[at]);
        entry.value = span_of(value, sizeof value - writer.left);
        (void)directory_put(env->directory, &entry);
    }
    return parts;
}

static void withdraw_entries(const struct service_env *env, uint32_t roster_parts)
{
    const struct handler *next;
    for (const struct handler *at = first_entry(env); at != NULL; at = next) {
        next = handler_index_next_name(at);
        if (!is_own(env, at) || at->session.serial - env->context->instance < roster_parts)
            continue;
        const struct lost_node *lost = lost_nodes_find(env, at->session.serial);
        const struct directory_entry entry = entry_of(env, at->session.serial);
        if (lost == NULL || lost->list_ns == 0)
            directory_delete(env->directory, &entry);
    }
}

void lost_reports_review(const struct service_env *env)
{
    struct lost_nodes *table = env->lost_nodes;
    struct lost_report report;
    uint64_t expected = 0;
    bool has_entries = false, is_shared;
    adopt_roster(env);
    for (const struct handler *at = first_entry(env); at != NULL;
         at = handler_index_next_name(at)) {
        has_entries = has_entries || at->shard->visibility != SHARD_LOST;
        if (!read_entry(env, at, &report, &is_shared))
            continue;
        table->is_shared = table->is_shared || (is_shared && report.state == LOST_EXPECTED);
        lost_nodes_merge(env, &report, LOST_LEARNED);
    }
    lost_nodes_probe_ports(env);
    if (table->roster.count > 0) /* it ends when a member in it has begun to serve */
        lost_nodes_publish(env);
    lost_nodes_expire(env);
    timer_wheel_cancel(env->context->deadlines, &table->review);
    bool has_absent = lost_nodes_any_may_return(env, 0);
    struct tally tallies[LOST_NODES_MAX] = {0};
    tally_reports(env, tallies);
    for (uint32_t i = 0; i < table->count; i++) {
        struct lost_node *lost = &table->all[i];
        expected += lost_nodes_is_expected(env, lost);
        if (must_list(env, lost, tallies[i], has_absent))
            list_record(env, lost);
        else
            lost->list_ns = 0;
    }
    withdraw_entries(env, list_roster(env));
    env->context->counters[COUNTER_nodes_absent] = expected;
    if (has_entries || table->count > 0)
        lost_nodes_review_at(
            env,
            env->context->now_ns +
                (has_entries || expected > 0 || topics_is_on_smaller_side(env->topics) ? POLL_MS
                                                                                       : IDLE_MS) *
                    MS_NS);
}

static void review_due(struct deadline *due)
{
    lost_reports_review(due->owner);
}

void lost_reports_init(struct service_env *env)
{
    env->lost_nodes->review = deadline_make(review_due, env);
}

void lost_reports_clear(const struct service_env *env)
{
    timer_wheel_cancel(env->context->deadlines, &env->lost_nodes->review);
    side_roster_clear(&env->lost_nodes->roster, &env->context->memory);
    lost_nodes_clear(env);
}

void lost_reports_enable(const struct service_env *env)
{
    if (!env->lost_nodes->is_shared && env->lost_nodes->count > 0)
        lost_nodes_review_at(env, env->context->now_ns);
    env->lost_nodes->is_shared = true;
}

void lost_reports_note_entry(const struct service_env *env, const struct handler *handler)
{
    if (span_equal(handler_index_path(handler), span_of(report_path, sizeof report_path)) &&
        !is_own(env, handler))
        lost_nodes_review_at(env, env->context->now_ns);
}

/* ---- the sessions file ---- */

size_t lost_reports_save(const struct service_env *env, struct writer *writer)
{
    const struct node *node = peers_next(env->peers, NULL); /* this node */
    size_t bytes = 0;
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        struct lost_report report = report_of(lost);
        if (lost->source == LOST_FILE_MEMBER)
            report.lost_ms = 0;
        if (lost->source != LOST_UNNAMED &&
            (lost->source == LOST_FILE_MEMBER || lost->state == LOST_REMOVED ||
             lost_nodes_is_expected(env, lost)))
            bytes += encode_row(&report, writer);
    }
    for (uint32_t i = 0; i < LOST_NODES_MAX && (node = peers_next(env->peers, node)) != NULL; i++) {
        const struct lost_report member = {
            .instance = node->instance, .state = LOST_EXPECTED, .name = peers_name(node)};
        bytes += encode_row(&member, writer);
    }
    return bytes;
}

void lost_reports_load(const struct service_env *env, struct span list)
{
    struct lost_report report;
    struct reader reader;
    lost_nodes_clear(env);
    env->lost_nodes->is_shared = env->lost_nodes->has_file_list = true;
    for (reader_init(&reader, list); decode_row(&reader, &report);) {
        /* For a member, the window begins now, because no session expires while its node is down.
         * A removal needs no confirmation, because it cannot affect a later absence. */
        enum lost_source source = report.lost_ms == 0 ? LOST_FILE_MEMBER : LOST_FILE_ABSENT;
        if (report.lost_ms == 0)
            report.lost_ms = shared_clock_ms(env->context);
        lost_nodes_merge(env, &report, report.state == LOST_REMOVED ? LOST_LEARNED : source);
    }
}
