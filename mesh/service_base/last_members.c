/* last_members.c - a row of the list is an instance (u64), its state (u8), and its name and gossip
 * address, each after its length (u8). */
#include "mesh/service_base/last_members.h"

#include "mesh/service_base/lost_nodes.h"
#include "proto/envelope.h"

/* These numbers are in files. */
enum row_state : uint8_t {
    ROW_ALIVE = 1,
    ROW_ABSENT = 2,  /* it was lost before, and may have been running */
    ROW_STOPPED = 3, /* its process is known to have ended */
};

enum { ROW_HEAD_BYTES = 11, ROW_STATE_AT = 8 };
enum { ROW_SAW_LEAVE = 0x80 }; /* added to the state; see lost_node.saw_leave */

/* Nodes on one machine are started together, so one that is still not listening after this time is
 * probably left from an earlier experiment. */
constexpr uint64_t LOCAL_WAIT_NS = 15000 * MS_NS;
constexpr uint64_t UNSAVED_LAG_S = 2; /* that counter is rounded, and set once a second */
constexpr uint64_t PROBE_NS = 1000 * MS_NS;

struct row {
    uint64_t instance;
    enum row_state state;
    struct span name, address;
    size_t at; /* its offset in the list */
    bool saw_leave;
};

static_assert(ADDRESS_BYTES_MAX <= UINT8_MAX, "a row has any address");

/* Decodes the row at *at, and advances that. Returns false at the end, or at a malformed row. */
static bool next_row(const struct last_members *last, size_t *at, struct row *row)
{
    struct reader reader;
    if (*at >= last->bytes)
        return false;
    reader_init(&reader, span_of(last->rows + *at, last->bytes - *at));
    row->at = *at;
    row->instance = reader_u64(&reader);
    uint8_t state = reader_u8(&reader);
    row->state = (enum row_state)(state & ~ROW_SAW_LEAVE);
    row->saw_leave = (state & ROW_SAW_LEAVE) != 0;
    row->name = reader_span(&reader, reader_u8(&reader));
    row->address = reader_span(&reader, reader_u8(&reader));
    *at = last->bytes - reader.left;
    return !reader.is_bad && row->instance != 0 && row->name.bytes > 0 &&
           row->name.bytes <= NAME_BYTES_MAX && envelope_mesh_name_is_valid(row->name) &&
           row->address.bytes <= ADDRESS_BYTES_MAX;
}

static size_t encode_row(struct writer *writer, const struct node *node, uint8_t state)
{
    const struct span address = span_text(node->gossip_address);
    if (writer != nullptr) {
        writer_u64(writer, node->instance);
        writer_u8(writer, state);
        writer_u8(writer, node->name_bytes);
        writer_span(writer, peers_name(node));
        writer_u8(writer, (uint8_t)address.bytes);
        writer_span(writer, address);
    }
    return ROW_HEAD_BYTES + node->name_bytes + address.bytes;
}

static uint64_t unsaved_s(const struct service_env *env)
{
    return env->context->counters[COUNTER_topics_file_unsaved_seconds];
}

/* Returns whether a former member may have writes that this node's failing disk lacks. The node is
 * then not the last with all data, even if it stops last. */
static bool has_unsaved_writes(const struct service_env *env, const struct lost_node *lost)
{
    return unsaved_s(env) > 0 && lost->state != LOST_REMOVED && lost->source <= LOST_LEARNED &&
           env->context->now_ns - lost->lost_ns <= (unsaved_s(env) + UNSAVED_LAG_S) * 1000 * MS_NS;
}

/* Writes the present list, and returns its size. Without a writer, only measures. */
static size_t encode_list(const struct service_env *env, struct writer *writer)
{
    size_t bytes = 0;
    for (const struct node *node = peers_next(env->peers, nullptr); /* this node */
         (node = peers_next(env->peers, node)) != nullptr;)
        bytes += encode_row(writer, node, ROW_ALIVE);
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        if (has_unsaved_writes(env, &env->lost_nodes->all[i]))
            bytes += encode_row(writer, &env->lost_nodes->all[i].node, ROW_ALIVE);
    }
    for (uint32_t i = 0; i < env->lost_nodes->count; i++) {
        const struct lost_node *lost = &env->lost_nodes->all[i];
        uint8_t state = lost->has_stopped ? ROW_STOPPED : ROW_ABSENT;
        if (lost->state == LOST_EXPECTED && lost->source != LOST_UNNAMED &&
            !has_unsaved_writes(env, lost))
            bytes +=
                encode_row(writer, &lost->node, lost->saw_leave ? state | ROW_SAW_LEAVE : state);
    }
    return bytes;
}

void last_members_clear(const struct service_env *env)
{
    struct last_members *last = env->last_members;
    memory_free(&env->context->memory, MEMORY_MEMBERS, last->rows, last->bytes);
    last->rows = nullptr;
    last->bytes = 0;
}

/* Replaces the list by uninitialized rows of that size. */
static void resize(const struct service_env *env, size_t bytes)
{
    struct last_members *last = env->last_members;
    last->changes += bytes > 0 || last->bytes > 0;
    last_members_clear(env);
    if (bytes == 0)
        return;
    last->rows = memory_new(&env->context->memory, MEMORY_MEMBERS, bytes);
    last->bytes = last->rows == nullptr ? 0 : bytes; /* without memory, nobody is awaited */
}

void last_members_load(const struct service_env *env, struct span list)
{
    struct last_members *last = env->last_members;
    resize(env, list.bytes);
    if (last->bytes > 0)
        memcpy(last->rows, list.data, list.bytes);
    last->seen = UINT64_MAX;
}

struct span last_members_save(const struct service_env *env)
{
    struct last_members *last = env->last_members;
    const struct mesh_config *config = env->context->config;
    if (last->state == LAST_MEMBERS_CURRENT &&
        (last->seen != env->lost_nodes->changes || last->is_unsaved != (unsaved_s(env) > 0))) {
        struct writer writer;
        bool is_used = config->awaits_last_members || config->requires_larger_side;
        last->seen = env->lost_nodes->changes;
        last->is_unsaved = unsaved_s(env) > 0;
        resize(env, is_used && config->persists_topics ? encode_list(env, nullptr) : 0);
        writer_init(&writer, last->rows, last->bytes);
        if (last->bytes > 0)
            (void)encode_list(env, &writer);
    }
    return span_of(last->rows, last->bytes);
}

void last_members_fix(const struct service_env *env)
{
    struct last_members *last = env->last_members;
    struct row row;
    (void)last_members_save(env);
    for (size_t at = 0; last->state == LAST_MEMBERS_CURRENT && next_row(last, &at, &row);) {
        if (row.state != ROW_ALIVE)
            continue;
        last->rows[row.at + ROW_STATE_AT] |= ROW_SAW_LEAVE;
        last->changes++;
    }
    last->state = LAST_MEMBERS_FIXED;
}

/* ---- starting ---- */

/* A node can return under another name, as in a new container, or at another address. */
static bool has_returned(const struct service_env *env, const struct row *row)
{
    for (const struct node *node = nullptr; (node = peers_next(env->peers, node)) != nullptr;) {
        if (span_equal(peers_name(node), row->name) ||
            (row->address.bytes > 0 && span_equal(span_text(node->gossip_address), row->address)))
            return true;
    }
    return false;
}

static bool is_awaited(const struct service_env *env, const struct row *row)
{
    return row->state == ROW_ALIVE && !has_returned(env, row);
}

static bool is_port_vacant(const struct service_env *env, const struct row *row)
{
    struct node node = {};
    peers_set_address(&node, row->address);
    return lost_nodes_is_port_vacant(env, &node);
}

bool last_members_has_any(const struct service_env *env)
{
    struct row row;
    size_t at = 0;
    return next_row(env->last_members, &at, &row) && row.state == ROW_ALIVE;
}

uint32_t last_members_count_awaited(const struct service_env *env, uint64_t running_ns)
{
    struct last_members *last = env->last_members;
    uint64_t now_ns = env->context->now_ns;
    bool probes = running_ns >= LOCAL_WAIT_NS && now_ns - last->probed_ns >= PROBE_NS;
    struct row row;
    if (last->state != LAST_MEMBERS_RESTORED)
        return 0;
    if (!probes && last->seen == env->lost_nodes->changes)
        return last->awaited;
    last->seen = env->lost_nodes->changes;
    last->awaited = 0;
    if (probes)
        last->probed_ns = now_ns;
    for (size_t at = 0; next_row(last, &at, &row);) {
        if (!is_awaited(env, &row))
            continue;
        if (probes && is_port_vacant(env, &row))
            last->rows[row.at + ROW_STATE_AT] = ROW_STOPPED;
        else
            last->awaited++;
    }
    return last->awaited;
}

void last_members_name_awaited(const struct service_env *env, struct strbuf *names)
{
    struct row row;
    strbuf_start(names, "");
    for (size_t at = 0; next_row(env->last_members, &at, &row);) {
        if (!is_awaited(env, &row))
            continue;
        strbuf_add(names, names->bytes > 0 ? "," : "");
        strbuf_add_span(names, row.name);
    }
}

void last_members_settle(const struct service_env *env, bool has_joined_cluster)
{
    struct last_members *last = env->last_members;
    struct row row;
    if (last->state != LAST_MEMBERS_RESTORED)
        return;
    for (size_t at = 0; next_row(last, &at, &row);) {
        bool has_stopped =
            row.state == ROW_STOPPED || has_returned(env, &row) || is_port_vacant(env, &row);
        const struct lost_report report = {.instance = row.instance,
                                           .lost_ms = shared_clock_ms(env->context),
                                           .state = LOST_EXPECTED,
                                           .name = row.name};
        if (!has_stopped && !has_joined_cluster && lost_nodes_find(env, row.instance) == nullptr)
            lost_nodes_merge(env, &report, LOST_LEARNED);
        lost_nodes_recall(env, row.instance, row.address, has_stopped,
                          row.saw_leave && !has_joined_cluster);
    }
    last->state = LAST_MEMBERS_CURRENT;
    last->seen = UINT64_MAX;
}
