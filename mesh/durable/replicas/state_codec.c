/* state_codec.c - each part of STATE is packed into one buffer, which is measured first. */
#include "mesh/durable/replicas/state_codec.h"

#include "mesh/durable/name_index.h"
#include "mesh/durable/named.h"
#include "mesh/durable/replicas/inbox_stage.h"
#include "mesh/durable/replicas/record_delta.h"
#include "mesh/emit/api/publishing.h"
#include "mesh/emit/api/subscriptions.h"
#include "mesh/service_base/lost_nodes.h"
#include "mesh/sessions/large_messages.h"
#include "mesh/sessions/restoration.h"
#include "mesh/sessions/session_terms.h"

enum {
    SMALL_BYTES = 2048, /* most changes fit, and then need no allocation */
    SPAN_MAX = 1 << 24, /* positions of one inbox; it bounds the ring that a peer can cause */
    RING_KEPT = 8,      /* entries; an empty replica frees a larger ring */
};

static_assert(SPAN_MAX >= SETTING_INBOX_MESSAGES_MAX + 2 * EMIT_POSITIONS_SPAN,
              "a copy holds the largest inbox, with the positions that a merge adds");
static_assert(SPAN_MAX <= UINT32_MAX / (DURABLE_ENTRY_BYTES + DURABLE_RANGE_BYTES),
              "the size of a STATE fits into its pieces");

/* Streams hold the messages of large inboxes for a while, even of those that are refused. */
#define IN_TRANSIT_BYTES (UINT64_C(64) << 20)
#define POSITION_MAX (UINT64_C(1) << 62)

struct state_cursor state_codec_cursor(const struct durable *durable, struct named *named)
{
    const struct inbox *inbox = named_inbox(durable, named);
    return (struct state_cursor){.record = named->record_count,
                                 .keys = named->keys_count,
                                 .marks = inbox->marks.changes,
                                 .position = inbox->next};
}

/* ---- writing ---- */

static uint64_t left_ms(const struct durable *durable, uint64_t at_ns)
{
    uint64_t now_ns = durable_now_ns(durable);
    uint64_t ms = at_ns > now_ns ? (at_ns - now_ns + MS_NS - 1) / MS_NS : 0;
    return ms < UINT32_MAX ? ms : UINT32_MAX;
}

/* Keeps a limit that has run out distinct from none, which is 0. */
static uint64_t at_least_one(uint64_t ms)
{
    return ms > 0 ? ms : 1;
}

/* Returns what was written since the writer had `left` bytes at `from`. */
static struct span written(const struct writer *writer, const struct writer *before)
{
    require(!writer->is_bad);
    return span_of(before->next, before->left - writer->left);
}

static struct durable_record describe(const struct durable *durable, const struct named *named)
{
    const struct hosted_part *host = &named->host;
    const struct session_terms *terms = named->session->terms;
    const struct session_holdings holdings = restoration_holdings(named->session);
    const struct recipient *recipient = named_recipient(durable, named);
    bool has_revision = !host->name.is_served && durable->env.context->config->min_members > 1;
    return (struct durable_record){
        .session = named->id,
        .epoch = named->session->epoch,
        .key = name_key_span(&named->key),
        .number = host->name.number,
        .fresh_number = host->name.fresh_number,
        .first_number = host->first_number,
        .is_fresh = host->name.is_fresh,
        .is_connected = host->life == HOST_CONNECTED,
        .has_password = terms->has_password,
        .missing_password = terms->missing_password,
        .missing_ms = left_ms(durable, terms->missing_until_ns),
        .expiry_s = terms->expiry_s,
        .will_delay_s = terms->will_delay_s,
        .keepalive_s = terms->keepalive_s,
        .window = named->session->window,
        .will = terms->will_state != WILL_NONE ? terms->will : (struct span){0},
        .will_value = terms->will_state != WILL_NONE ? terms->will_value : (struct span){0},
        .expires_in_ms = left_ms(durable, host->expires_ns),
        .will_in_ms = left_ms(durable, host->will_ns),
        .grace_ms = left_ms(durable, host->grace_ns),
        .will_limit_ms =
            terms->will_limit_ns == 0 ? 0 : at_least_one(left_ms(durable, terms->will_limit_ns)),
        .placement = durable->replicator.placement,
        .absent_copy = host->absent_copy,
        .absent_ms = lost_nodes_left_ms(&durable->env, host->absent_copy),
        .is_substitute = host->is_substitute,
        .must_release = named_must_release(durable, named),
        .releases_until =
            recipient->inbox.first < recipient->releases_until ? recipient->releases_until : 0,
        .foreign_from = recipient->foreign.from,
        .foreign_end = recipient->foreign.end,
        .may_be_outdated = recipient->may_be_outdated,
        .overrides = sessions_extras(named->session)->overrides,
        .pushed = sessions_extras(named->session)->pushed,
        .held_subscriptions = holdings.subscriptions,
        .held_registrations = holdings.registrations,
        .restored_ms = holdings.tat_ms,
        .served_number = has_revision ? host->revision.number : 0,
        .served_version = has_revision ? host->revision.version : 0,
    };
}

static const struct property_keys all_keys = {.has_all_fixed = true, .has_all_user = true};

/* Returns an upper bound of what write_record needs: the nested parts are written twice. */
static size_t measure_record(const struct durable *durable, const struct named *named,
                             uint32_t kept_bytes)
{
    const struct session *session = named->session;
    size_t nested =
        properties_measure(&session->properties, &all_keys) +
        emit_subscriptions_measure_from(durable->emitter, session, kept_bytes) +
        (size_t)cancellations_count(named_recipient(durable, named)) * DURABLE_CANCELLATION_BYTES +
        DURABLE_NODES_MAX * sizeof(uint64_t);
    return 2 * nested + sessions_extras(session)->overrides.bytes +
           sessions_extras(session)->pushed.bytes + session->terms->will.bytes +
           session->terms->will_value.bytes + 472;
}

static struct span write_record(const struct durable *durable, const struct named *named,
                                uint32_t kept_bytes, struct writer *writer)
{
    struct durable_record record = describe(durable, named);
    struct writer before = *writer;
    properties_encode(&named->session->properties, &all_keys, writer);
    record.properties = written(writer, &before);
    before = *writer;
    emit_subscriptions_encode_from(durable->emitter, named->session, kept_bytes, writer);
    record.subscriptions = written(writer, &before);
    before = *writer;
    cancellations_encode(named_recipient(durable, named), writer);
    record.cancellations = written(writer, &before);
    before = *writer;
    writer_u64(writer, durable->env.context->instance);
    /* A restarted node discards a session from its file if a listed holder is running. The
     * successor of a holder may never get the session, so it is listed only once it has a copy. */
    for (uint32_t i = 0; i < named->host.holder_count && !named->host.is_only_copy; i++) {
        if (named->host.is_unreplicated || named_has_copy(durable, &named->host.holders[i]))
            writer_u64(writer, named->host.holders[i].peer->instance);
    }
    record.nodes = written(writer, &before);
    before = *writer;
    schema_group_encode(&durable_record_schema, &record, writer);
    return written(writer, &before);
}

struct span state_codec_encode_record(const struct durable *durable, const struct named *named)
{
    size_t bytes = measure_record(durable, named, 0);
    void *buffer = arena_new(&durable->env.context->scratch, bytes);
    struct writer writer;
    if (buffer == NULL)
        return (struct span){0};
    writer_init(&writer, buffer, bytes);
    return write_record(durable, named, 0, &writer);
}

/* A row without key and origin continues the one before. Releases store those that they do not
 * know, and skip them. */
struct intent_row {
    uint64_t key, origin, value;
    uint8_t flag;
};

enum { INTENT_ROWS = 2, CHOICE_ROWS = 3 };

static void write_row(struct writer *writer, struct intent_row row)
{
    writer_u64(writer, row.key);
    writer_u64(writer, row.origin);
    writer_u64(writer, row.value);
    writer_u8(writer, row.flag);
}

static size_t measure_intents(const struct recipient *recipient)
{
    size_t rows = 0;
    for (struct list_node *at = recipient->keys.first; at != NULL; at = at->next)
        rows += INTENT_ROWS + (size_t)CHOICE_ROWS *
                                  CONTAINER_OF(at, struct window_key, of_recipient)->choices.count;
    return rows * DURABLE_INTENT_BYTES;
}

static struct span write_intents(const struct recipient *recipient, struct writer *writer)
{
    const struct writer before = *writer;
    for (struct list_node *at = recipient->keys.first; at != NULL; at = at->next) {
        const struct window_key *key = CONTAINER_OF(at, struct window_key, of_recipient);
        write_row(writer,
                  (struct intent_row){key->key, key->origin, key->seq, key->has_served_groups});
        write_row(writer, (struct intent_row){0, 0, key->digest, key->may_be_released});
        for (struct list_node *next = key->choices.first; next != NULL; next = next->next) {
            const struct window_choice *choice = CONTAINER_OF(next, struct window_choice, of_key);
            write_row(writer, (struct intent_row){0, 0, choice->group, choice->level});
            write_row(writer, (struct intent_row){.value = choice->member.instance});
            write_row(writer, (struct intent_row){.value = choice->member.serial});
        }
    }
    return written(writer, &before);
}

static bool has_new_gaps(const struct marks *marks, uint64_t since)
{
    return marks->gaps != NULL && marks->gaps->changed > since;
}

/* A row of zeros ends the list, so that an empty one differs from none. */
static struct span write_gaps(const struct mark_gaps *gaps, struct writer *writer)
{
    static const struct mark_gap end;
    const struct writer before = *writer;
    for (uint32_t i = 0; i <= gaps->count; i++) {
        const struct mark_gap *gap = i < gaps->count ? &gaps->all[i] : &end;
        writer_u64(writer, gap->origin);
        writer_u64(writer, gap->from);
        writer_u64(writer, gap->to);
    }
    return written(writer, &before);
}

static void write_marks(const struct marks *marks, uint64_t since, struct writer *writer,
                        struct durable_op *op)
{
    struct writer before = *writer;
    for (uint32_t i = 0; i < marks->count; i++) {
        if (marks->all[i].changed > since) {
            writer_u64(writer, marks->all[i].origin);
            writer_u64(writer, marks->all[i].seq);
        }
    }
    op->marks = written(writer, &before);
    before = *writer;
    for (uint32_t i = marks_retries_since(marks, since); i < marks->retry_count; i++) {
        writer_u64(writer, marks->retries[i].origin);
        writer_u64(writer, marks->retries[i].seq);
    }
    op->retries = written(writer, &before);
    if (has_new_gaps(marks, since))
        op->gaps = write_gaps(marks->gaps, writer);
}

struct span state_codec_write_entries(struct durable *durable, struct named *named, uint64_t from,
                                      uint64_t end, struct op_writer *stream, struct writer *writer)
{
    const struct inbox *inbox = named_inbox(durable, named);
    const struct writer before = *writer;
    for (uint64_t position = from; position < end; position++) {
        const struct inbox_entry *entry = inbox_at(inbox, position);
        struct session_id id = {0};
        if (entry == NULL)
            continue;
        if (entry->message != NULL) {
            id.instance = entry->message->origin;
            id.serial = id.instance != 0 ? entry->message->seq : durable_new_handle(durable);
            op_stream_define(stream, id, entry->message, durable_now_ns(durable));
        }
        writer_u64(writer, position);
        writer_u64(writer, id.instance);
        writer_u64(writer, id.serial);
        writer_u64(writer, entry->tag);
        writer_u64(writer, entry->group);
        writer_u8(writer, entry->level);
        writer_u8(writer, entry->is_replay);
    }
    return written(writer, &before);
}

/* Writes the runs of entries and of stubs; writer NULL: only counts them. The scan ends with the
 * last hole or stub, so the entries that wait behind the window cost nothing. */
static size_t write_ranges(const struct inbox *inbox, struct writer *writer)
{
    uint32_t left = inbox->count, stubs = inbox->stubs;
    size_t ranges = 0;
    for (uint64_t at = inbox->first; left > 0; ranges++) {
        const struct inbox_entry *first;
        while ((first = inbox_at(inbox, at)) == NULL)
            at++;
        bool are_stubs = first->message == NULL;
        uint32_t count = stubs == 0 && inbox->next - at == left ? left : 1;
        const struct inbox_entry *next;
        while ((next = inbox_at(inbox, at + count)) != NULL && (next->message == NULL) == are_stubs)
            count++;
        if (writer != NULL) {
            writer_u64(writer, at);
            writer_u32(writer, count);
            writer_u8(writer, are_stubs);
        }
        at += count;
        left -= count;
        stubs -= are_stubs ? count : 0;
    }
    return ranges;
}

static void write_parts(struct durable *durable, struct named *named,
                        const struct state_cursor *since, struct writer *writer,
                        struct durable_op *op)
{
    const struct inbox *inbox = named_inbox(durable, named);
    bool is_hosted = named->session != NULL;
    if (since->record != named->record_count) {
        op->kept_bytes = since->kept_bytes;
        op->record = is_hosted ? write_record(durable, named, op->kept_bytes, writer)
                               : named->replica.record;
        op->age_ms = is_hosted ? 0 : durable_run_ms(durable) - named->replica.record_ms;
    }
    if (op->has_intents)
        op->intents = is_hosted ? write_intents(named_recipient(durable, named), writer)
                                : named->replica.intents;
    write_marks(&inbox->marks, since->marks, writer, op);
    const struct writer before = *writer;
    (void)write_ranges(inbox, writer);
    op->ranges = written(writer, &before);
}

void state_codec_write(struct durable *durable, struct named *named, struct op_writer *writer,
                       const struct state_cursor *since, uint8_t rank,
                       enum durable_transfer transfer)
{
    state_codec_write_rest(durable, named, writer, since, rank, transfer, (struct state_prefix){0});
}

void state_codec_write_rest(struct durable *durable, struct named *named, struct op_writer *writer,
                            const struct state_cursor *since, uint8_t rank,
                            enum durable_transfer transfer, struct state_prefix prefix)
{
    const struct inbox *inbox = named_inbox(durable, named);
    struct durable_op op = {.type = DURABLE_STATE,
                            .handle = named->handle,
                            .version = named->version,
                            .is_whole = since->record == 0,
                            .transfer = (uint8_t)transfer,
                            .rank = rank,
                            .last = inbox->next - 1,
                            .sent = inbox->sent,
                            .dropped = inbox->drops.count,
                            .dropped_for = inbox->drops.subscriptions,
                            .unannounced = inbox->drops.unannounced,
                            .stage = prefix.stage,
                            .kept_stage = prefix.kept_stage,
                            .has_intents = since->keys != named->keys_count};
    if (transfer != DURABLE_STAYS && named->session != NULL && durable->quorum.replicas > 0)
        op.handle |= TRANSFER_HANDLE_BIT;
    uint64_t from = since->position > inbox->first ? since->position : inbox->first;
    size_t marks = inbox->marks.count + inbox->marks.retry_count -
                   marks_retries_since(&inbox->marks, since->marks);
    size_t bytes = (inbox->next - from) * DURABLE_ENTRY_BYTES + marks * DURABLE_MARK_BYTES +
                   write_ranges(inbox, NULL) * DURABLE_RANGE_BYTES;
    if (named->session != NULL && since->record != named->record_count)
        bytes += measure_record(durable, named, since->kept_bytes);
    if (named->session != NULL && op.has_intents)
        bytes += measure_intents(named_recipient(durable, named));
    if (has_new_gaps(&inbox->marks, since->marks))
        bytes += ((size_t)inbox->marks.gaps->count + 1) * DURABLE_GAP_BYTES;

    struct memory *memory = &durable->env.context->memory;
    uint8_t small[SMALL_BYTES] MEMORY_UNINITIALIZED;
    uint8_t *buffer = bytes <= sizeof small ? small : memory_new(memory, MEMORY_INBOXES, bytes);
    struct writer parts;
    require_memory(buffer);
    writer_init(&parts, buffer, bytes);
    write_parts(durable, named, since, &parts, &op);
    op.entries = state_codec_write_entries(durable, named, from, inbox->next, writer, &parts);
    if (prefix.rows != NULL)
        op_stream_write_joined(writer, &op, prefix.rows);
    else
        op_stream_write(writer, &op);
    if (buffer != small)
        memory_free(memory, MEMORY_INBOXES, buffer, bytes);
}

/* ---- reading ---- */

static bool parse_key(struct span bytes, struct name_key *key)
{
    if (bytes.bytes != sizeof key->bytes)
        return false;
    memcpy(key->bytes, bytes.data, bytes.bytes);
    return key->bytes[0] == DURABLE_LETTER_NAME || name_index_is_queue(key);
}

static bool decode_record(struct span group, struct durable_record *record, struct name_key *key)
{
    enum error error;
    if (!schema_group_next(&durable_record_schema, &group, record, &error) || group.bytes > 0)
        return false;
    bool has_identity = parse_key(record->key, key) && !session_id_is_none(record->session);
    bool is_in_range = record->epoch < UINT32_MAX && record->number < POSITION_MAX;
    return has_identity && is_in_range && record->nodes.bytes % sizeof(uint64_t) == 0;
}

static bool are_ranges_valid(const struct durable_op *op)
{
    struct reader reader;
    uint64_t end = 1;
    reader_init(&reader, op->ranges);
    while (reader.left > 0 && !reader.is_bad) {
        uint64_t first = reader_u64(&reader), count = reader_u32(&reader);
        (void)reader_u8(&reader);
        if (first < end || first > op->last || count > op->last - first + 1)
            return false;
        end = first + count;
    }
    return !reader.is_bad;
}

static bool has_whole_rows(const struct durable_op *op)
{
    return op->entries.bytes % DURABLE_ENTRY_BYTES == 0 &&
           op->marks.bytes % DURABLE_MARK_BYTES == 0 &&
           op->retries.bytes % DURABLE_MARK_BYTES == 0 && op->gaps.bytes % DURABLE_GAP_BYTES == 0 &&
           op->intents.bytes % DURABLE_INTENT_BYTES == 0;
}

bool state_codec_is_valid(const struct durable_op *op)
{
    struct durable_record record;
    struct name_key key;
    bool is_in_range =
        op->last < POSITION_MAX && op->age_ms < POSITION_MAX && op->version < POSITION_MAX;
    return is_in_range && has_whole_rows(op) && are_ranges_valid(op) &&
           (op->record.bytes == 0 ? !op->is_whole : decode_record(op->record, &record, &key));
}

bool state_codec_lacks_entries(const struct named *named, const struct op_reader *stream,
                               const struct durable_op *op)
{
    uint64_t next = op->is_whole || named == NULL ? 1 : named->replica.inbox.next;
    uint64_t listed = 0, carried = 0;
    struct reader reader;
    for (reader_init(&reader, op->ranges); reader.left > 0;) {
        uint64_t first = reader_u64(&reader), end = first + reader_u32(&reader);
        (void)reader_u8(&reader);
        if (end > next)
            listed += end - (first > next ? first : next);
    }
    for (reader_init(&reader, op->entries); reader.left > 0;) {
        uint64_t position = reader_u64(&reader);
        struct session_id id = {.instance = reader_u64(&reader)};
        id.serial = reader_u64(&reader);
        (void)reader_span(&reader, DURABLE_ENTRY_BYTES - 3 * sizeof(uint64_t));
        if (position >= next && (session_id_is_none(id) || op_stream_message(stream, id) != NULL))
            carried++;
    }
    return carried < listed;
}

/* Settles the entries from *at up to `end`, or reduces them to stubs. */
static void reduce(struct inbox_store *store, struct inbox *inbox, uint64_t at, uint64_t end,
                   bool leaves_stubs)
{
    for (at = at > inbox->first ? at : inbox->first; at < end && at < inbox->next; at++) {
        if (inbox_at(inbox, at) == NULL)
            continue;
        if (leaves_stubs)
            inbox_make_stub(store, inbox, at);
        else
            inbox_settle(store, inbox, at);
    }
}

static void apply_ranges(struct inbox_store *store, struct inbox *inbox,
                         const struct durable_op *op)
{
    struct reader reader;
    uint64_t end = 0;
    reader_init(&reader, op->ranges);
    while (reader.left > 0) {
        uint64_t first = reader_u64(&reader);
        reduce(store, inbox, end, first, false);
        end = first + reader_u32(&reader);
        if (reader_u8(&reader) != 0)
            reduce(store, inbox, first, end, true);
    }
    reduce(store, inbox, end, op->last + 1, false);
}

bool state_codec_is_small(const struct durable *durable, uint64_t bytes)
{
    enum { SHARE = 1024, BYTES_MIN = 8192 }; /* a few messages are small under any limit */
    return bytes < BYTES_MIN || bytes < durable->env.context->config->inbox_memory_max / SHARE;
}

/* A replica may exceed memory.inboxes further than its host, so that a full host is replicated.
 * A session whose client waits here may double it, because that client will empty the inbox.
 * Small inboxes get more still, so that another tenant's large ones lose their replicas first.
 * Hint queues have their own budget, so that full inboxes leave none without a replica. */
static bool has_space(const struct durable *durable, const struct inbox *inbox, size_t bytes)
{
    const struct named *named =
        (const void *)((const char *)inbox - offsetof(struct named, replica.inbox));
    const struct context *context = durable->env.context;
    if (name_index_is_queue(&named->key) &&
        durable->emitter->hints.replica_bytes >=
            context->config->hint_memory_max * (1 + context->config->copies_number))
        return false;
    uint64_t hints = durable->emitter->hints.bytes + durable->emitter->hints.replica_bytes;
    uint64_t limit = context->config->inbox_memory_max;
    uint64_t used = context->memory.used[MEMORY_INBOXES] - durable->emitter->store.pool.spare_bytes;
    if (name_index_is_queue(&named->key))
        limit += context->config->hint_memory_max; /* replica_bytes lags by one review */
    uint64_t excess = limit / 4 * 3;
    if (state_codec_is_small(durable, inbox->bytes + bytes))
        excess = limit + IN_TRANSIT_BYTES;
    else if (used > limit && named_find_login(durable, &named->key) != NULL)
        excess = limit;
    return used < limit + excess + durable->emitter->window.bytes + hints +
                      durable->staging.discarded_bytes;
}

/* A host that needs this replica could commit nothing after a refusal, not even the logins of
 * the clients that would empty its inboxes. Its own limits bound what it sends. An offer must
 * fit too, because its orphan stays until it is accepted. */
static bool must_accept(const struct durable *durable, const struct durable_op *op)
{
    return op->transfer != DURABLE_HANDOVER && durable->quorum.replicas > 0;
}

static uint32_t apply_entries(struct durable *durable, struct inbox *inbox,
                              const struct op_reader *stream, const struct durable_op *op)
{
    struct reader reader;
    uint32_t omitted = 0;
    bool is_required = op->type == DURABLE_SLICE || must_accept(durable, op);
    reader_init(&reader, op->entries);
    while (reader.left > 0) {
        uint64_t position = reader_u64(&reader);
        struct session_id id = {.instance = reader_u64(&reader)};
        id.serial = reader_u64(&reader);
        struct inbox_entry entry = {.message = op_stream_message(stream, id)};
        entry.tag = reader_u64(&reader);
        entry.group = reader_u64(&reader);
        entry.level = reader_u8(&reader);
        entry.is_replay = reader_u8(&reader) != 0;
        entry.was_sent = entry.message == NULL;
        if (position < inbox->next)
            continue;
        bool is_malformed = position > op->last || entry.level == 0 || entry.level >= EMIT_LEVELS;
        bool lacks_message = entry.message == NULL && !session_id_is_none(id);
        bool is_in_span = inbox->count == 0 || position - inbox->first < SPAN_MAX;
        bool fits = is_in_span &&
                    (is_required ||
                     has_space(durable, inbox, entry.message == NULL ? 0 : entry.message->bytes));
        if (is_malformed || lacks_message || !fits)
            omitted++;
        else
            (void)inbox_put(&durable->emitter->store, inbox, position, &entry);
    }
    /* Its next host must not reuse the positions that were settled before they were written. */
    if (inbox->next <= op->last && (inbox->count == 0 || op->last - inbox->first < SPAN_MAX))
        inbox_skip_to(&durable->emitter->store, inbox, op->last + 1);
    return omitted;
}

/* A stage may be about to replace a stale replica, so only its STATE applies has_space. */
static bool has_space_for_stage(const struct durable *durable)
{
    const struct context *context = durable->env.context;
    const struct emitter *emitter = durable->emitter;
    return durable->quorum.replicas > 0 ||
           context->memory.used[MEMORY_INBOXES] <
               3 * context->config->inbox_memory_max + IN_TRANSIT_BYTES + emitter->window.bytes +
                   emitter->hints.bytes + emitter->hints.replica_bytes;
}

/* Adds the entries of a slice that refers to a replica. Returns false if that lacks them. */
static bool share_entries(struct durable *durable, const struct durable_peer *peer,
                          struct inbox_stage *stage, const struct durable_op *op)
{
    const struct named *named = named_find_replica(durable, peer, op->handle);
    if (named == NULL || named_is_stale(&named->replica) || named->replica.inbox.next <= op->last ||
        (stage->inbox.count > 0 && op->last - stage->inbox.first >= SPAN_MAX))
        return false;
    const struct inbox *inbox = &named->replica.inbox;
    uint64_t at = stage->inbox.next > inbox->first ? stage->inbox.next : inbox->first;
    for (at = at > op->number ? at : op->number; at <= op->last; at++)
        inbox_stage_share(durable, stage, inbox, at);
    return true;
}

bool state_codec_apply_slice(struct durable *durable, const struct durable_peer *peer,
                             const struct durable_op *op)
{
    if (op->last >= POSITION_MAX || op->entries.bytes % DURABLE_ENTRY_BYTES != 0)
        return false;
    struct inbox_stage *stage = op->is_whole ? inbox_stage_new(durable, peer->instance, op->stage)
                                             : inbox_stage_find(durable, peer->instance, op->stage);
    if (stage == NULL)
        return true;
    stage->stream = peer->in.stream;
    reduce(&durable->emitter->store, &stage->inbox, 0, op->number, false);
    if (op->number == 0 || !has_space_for_stage(durable) ||
        (op->handle != 0 && !share_entries(durable, peer, stage, op)) ||
        apply_entries(durable, &stage->inbox, &peer->in.ops, op) > 0)
        inbox_stage_drop(durable, peer->instance, op->stage);
    else
        inbox_stage_charge(durable, stage);
    return true;
}

/* Empties a replica's inbox for a whole STATE, and gives it the entries that were sent ahead.
 * Returns false if those are missing or do not fit. */
static bool replace_inbox(struct durable *durable, struct named *named, const struct durable_op *op)
{
    struct replica_part *replica = &named->replica;
    inbox_stage_discard(durable, &replica->inbox);
    inbox_init(&replica->inbox, 1);
    named_restart_walks(named);
    return op->stage == 0 ||
           (replica->source != NULL &&
            inbox_stage_take(durable, replica->source->instance, op->stage, &replica->inbox) &&
            (must_accept(durable, op) || has_space(durable, &replica->inbox, 0)));
}

static void apply_gaps(struct memory *memory, struct marks *marks, struct span rows)
{
    struct mark_gap gaps[MARKS_GAPS_MAX] MEMORY_UNINITIALIZED;
    struct reader reader;
    uint32_t count = 0;
    reader_init(&reader, rows);
    do {
        gaps[count].origin = reader_u64(&reader);
        gaps[count].from = reader_u64(&reader);
        gaps[count].to = reader_u64(&reader);
    } while (gaps[count].origin != 0 && ++count < MARKS_GAPS_MAX);
    marks_set_gaps(marks, memory, gaps, count);
}

static void apply_marks(struct context *context, struct marks *marks, const struct durable_op *op)
{
    struct reader reader;
    if (op->gaps.bytes > 0)
        apply_gaps(&context->memory, marks, op->gaps);
    for (reader_init(&reader, op->marks); reader.left > 0;) {
        uint64_t origin = reader_u64(&reader);
        marks_raise(marks, context, origin, reader_u64(&reader));
    }
    for (reader_init(&reader, op->retries); reader.left > 0;) {
        uint64_t origin = reader_u64(&reader);
        marks_add_retry(marks, context, origin, reader_u64(&reader));
    }
}

uint32_t state_codec_apply(struct durable *durable, struct named *named,
                           const struct op_reader *reader, const struct durable_op *op)
{
    struct replica_part *replica = &named->replica;
    struct inbox_store *store = &durable->emitter->store;
    struct durable_record record;
    bool is_complete = !op->is_whole || replace_inbox(durable, named, op);
    if (op->record.bytes > 0) {
        struct name_key key;
        require(decode_record(op->record, &record, &key));
        named_set_key(durable, named, &key);
        named->id = record.session;
        named->record_count++;
        if (op->kept_bytes > 0)
            record_delta_apply(durable, named, op);
        else
            named_keep(durable, &replica->record, op->record);
        replica->record_ms = durable_run_ms(durable) - op->age_ms;
        replica->rank = op->rank;
    }
    if (op->has_intents || op->is_whole) {
        named->keys_count++;
        named_keep(durable, &replica->intents, op->intents);
    }
    if (name_index_is_queue(&named->key) && hint_queues_add_replica(&durable->hints, replica))
        durable_tick_in(durable, 0); /* until a review has measured it, it counts as an inbox */
    replica->adopted_ticket = replica->queue_bytes = 0;
    named->version = op->version;
    replica->inbox.sent = op->sent;
    replica->inbox.drops = (struct inbox_drops){op->dropped, op->dropped_for, op->unannounced};
    apply_ranges(store, &replica->inbox, op);
    uint32_t omitted = apply_entries(durable, &replica->inbox, reader, op);
    apply_marks(durable->env.context, &replica->inbox.marks, op);
    /* A new session names no origin, so a fleet that connects causes no sweeps. */
    if (op->is_whole &&
        (replica->inbox.marks.count > 0 || replica->inbox.count > 0 || replica->intents.bytes > 0))
        mark_expiry_request_sweep(durable);
    if (replica->inbox.capacity > RING_KEPT)
        inbox_shrink(store, &replica->inbox);
    named_mark_unsaved(durable, named);
    return omitted + !is_complete;
}

static uint64_t reduced(uint64_t left_ms, uint64_t age_ms)
{
    return left_ms > age_ms ? left_ms - age_ms : 0;
}

struct durable_record state_codec_record(const struct durable *durable, const struct named *named)
{
    struct durable_record record;
    struct name_key key;
    uint64_t age_ms = durable_run_ms(durable) - named->replica.record_ms;
    require(decode_record(named->replica.record, &record, &key));
    record.expires_in_ms = reduced(record.expires_in_ms, age_ms);
    record.will_in_ms = reduced(record.will_in_ms, age_ms);
    record.grace_ms = reduced(record.grace_ms, age_ms);
    record.absent_ms = reduced(record.absent_ms, age_ms);
    if (record.will_limit_ms != 0)
        record.will_limit_ms = at_least_one(reduced(record.will_limit_ms, age_ms));
    return record;
}

/* Reads the next row, if it has a key or else if it continues one. */
static bool read_row(struct reader *reader, bool has_key, struct intent_row *row)
{
    struct reader next = *reader;
    row->key = reader_u64(&next);
    row->origin = reader_u64(&next);
    row->value = reader_u64(&next);
    row->flag = reader_u8(&next);
    if (next.is_bad || (row->key != 0) != has_key)
        return false;
    *reader = next;
    return true;
}

void state_codec_restore_intents(struct durable *durable, struct recipient *recipient,
                                 struct span intents, bool is_handover)
{
    struct emitter *emitter = durable->emitter;
    struct intent_row row, instance, serial;
    struct reader reader;
    for (reader_init(&reader, intents);
         read_row(&reader, false, &row) || read_row(&reader, true, &row);) {
        struct window_key *added =
            row.key == 0 || window_find_key(emitter, recipient, row.key) != NULL
                ? NULL
                : window_add_key(emitter, recipient, row.key);
        if (added == NULL)
            continue;
        added->origin = row.origin;
        added->seq = row.value;
        added->has_served_groups = row.flag != 0;
        added->connection = recipient->connection - 1;
        bool is_continued = read_row(&reader, false, &row);
        added->digest = is_continued ? row.value : 0;
        added->may_be_released = !is_handover || (is_continued && row.flag != 0);
        while (read_row(&reader, false, &row) && read_row(&reader, false, &instance) &&
               read_row(&reader, false, &serial))
            window_add_choice(
                emitter, added,
                (struct window_choice){.group = row.value,
                                       .member = {instance.value, serial.value},
                                       .level = emit_lower_level(row.flag, EMIT_EXACTLY_ONCE)});
    }
}
