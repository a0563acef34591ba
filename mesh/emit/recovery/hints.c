/* hints.c - the value of an address is the session, the instance that listed it, its login number,
 * and the key and client of its name if that was known. */
#include "mesh/emit/recovery/hints.h"

#include "mesh/emit/publish/window.h"
#include "mesh/emit/state.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/client_events.h"

#define LOG_INTERVAL_NS (60000 * MS_NS)

enum {
    VALUE_BYTES_MAX = 4 * sizeof(uint64_t) + DURABLE_KEY_BYTES + DURABLE_CLIENT_BYTES_MAX,
    RECORD_BYTES = 128, /* the pool's smallest block, which a target takes */
    POOLED_BYTES_MAX = 2048,
    LOGGED_MAX = 1000, /* sessions per interval; a lost node may have had 100,000 */
    FLUSH_MS = 10000,
};

/* One session's losses for one reason, in the current interval. */
struct tally {
    struct session_id session; /* none: all that are beyond LOGGED_MAX */
    enum hints_loss loss;
    uint64_t messages; /* since its last line */
    size_t client_bytes;
    uint8_t client[];
};

static const char *const reasons[HINTS_LOSSES] = {
    [HINTS_EXPIRED] = "sessions.hint_window has passed",
    [HINTS_NO_MEMORY] = "memory.hints is full",
    [HINTS_INBOX_FULL] = "the session's inbox is full",
    [HINTS_UNWANTED] = "the session no longer has the subscription or the permission",
    [HINTS_STRANDED] = "this node is leaving, and no staying member has taken its hints",
    [HINTS_UNLISTED] = "this node has no memory for the subscriptions of the restored session",
    [HINTS_UNKNOWN] =
        "this node accepted messages before it knew of the session, which may lack them",
    [HINTS_UNCONFIRMED] =
        "the session has expired while a node was absent, at sessions.hint_window or a limit",
};

struct commit {
    struct window_entry *entry;
    uint64_t ticket;
};

void hints_init(struct emitter *emitter)
{
    hashmap_init_trusted(&emitter->hints.logged, &emitter->env.context->memory, MEMORY_TABLES,
                         emitter->routes.by_session.salt);
    slots_init(&emitter->hints.tallies, &emitter->env.context->memory);
}

static void free_tallies(struct emitter *emitter)
{
    struct tally *tally;
    for (uint32_t slot = 0; (tally = slots_next(&emitter->hints.tallies, &slot)) != NULL;) {
        slots_remove(&emitter->hints.tallies, slot - 1);
        memory_free(&emitter->env.context->memory, MEMORY_TABLES, tally,
                    sizeof *tally + tally->client_bytes);
    }
    hashmap_clear(&emitter->hints.logged);
}

void hints_clear(struct emitter *emitter)
{
    free_tallies(emitter);
    slots_clear(&emitter->hints.tallies);
    chain_clear(&emitter->chains, &emitter->hints.committing);
}

struct emit_message *hints_encode_address(struct emitter *emitter,
                                          const struct listed_name *addressee, uint64_t expires_ns)
{
    uint8_t value[VALUE_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, value, sizeof value);
    writer_u64(&writer, addressee->session.instance);
    writer_u64(&writer, addressee->session.serial);
    writer_u64(&writer, addressee->instance);
    writer_u64(&writer, addressee->name.number);
    writer_span(&writer, addressee->key);
    writer_span(&writer, addressee->name.client);
    const struct emit_delivery fields = {.path = span_text("$hint"),
                                         .type = VALUE_BINARY,
                                         .origin = emitter->env.context->instance,
                                         .seq = window_next_seq(emitter),
                                         .ttl_ms = (expires_ns - emit_now_ns(emitter)) / MS_NS + 1};
    return emit_message_new(&emitter->store.pool, &fields,
                            span_of(value, sizeof value - writer.left), EMIT_AT_LEAST_ONCE,
                            expires_ns);
}

struct listed_name hints_decode_address(const struct emit_message *address)
{
    struct listed_name addressee = {0};
    struct reader reader;
    reader_init(&reader, emit_message_value(address));
    addressee.session.instance = reader_u64(&reader);
    addressee.session.serial = reader_u64(&reader);
    addressee.instance = reader_u64(&reader);
    addressee.name.number = reader_u64(&reader);
    if (reader.left >= DURABLE_KEY_BYTES)
        addressee.key = reader_span(&reader, DURABLE_KEY_BYTES);
    if (addressee.key.bytes > 0 && reader.left <= DURABLE_CLIENT_BYTES_MAX)
        addressee.name.client = reader_span(&reader, reader.left);
    if (reader.is_bad || address->expires_ns == 0)
        return (struct listed_name){0};
    return addressee;
}

size_t hints_measure(const struct emit_message *message)
{
    size_t bytes = sizeof(struct shared_message) + sizeof *message + message->bytes;
    size_t block = RECORD_BYTES;
    while (block < bytes && block < POOLED_BYTES_MAX)
        block *= 2;
    return block > bytes ? block : bytes;
}

void hints_charge(struct emitter *emitter, struct emit_message *message)
{
    if (message->hints++ == 0)
        emitter->hints.bytes += hints_measure(message);
}

void hints_discharge(struct emitter *emitter, struct emit_message *message)
{
    if (--message->hints == 0)
        emitter->hints.bytes -= hints_measure(message);
}

bool hints_store(struct emitter *emitter, struct target *target, struct emit_message *address,
                 uint64_t serial, enum hints_share share)
{
    uint64_t limit = emitter->env.context->config->hint_memory_max * share / 100;
    uint64_t ticket =
        emitter->hints.bytes >= limit
            ? 0
            : emitter->hints.on_hint_added(emitter->hooks.owner, target, address, serial);
    if (ticket == 0)
        return false;
    emitter->hints.bytes += RECORD_BYTES;
    emitter->env.context->counters[COUNTER_hints]++;
    window_discharge_target(emitter);
    target->route->hints++;
    if (target->entry == NULL)
        return true;
    struct commit *commit =
        chain_push(&emitter->chains, &emitter->hints.committing, sizeof *commit);
    require_memory(commit);
    *commit = (struct commit){.entry = target->entry, .ticket = ticket};
    target->entry = NULL;
    return true;
}

void hints_remove(struct emitter *emitter, const struct target *target)
{
    emitter->hints.bytes -= RECORD_BYTES;
    emitter->env.context->counters[COUNTER_hints]--;
    target->route->hints--;
    if (emitter->hints.on_hint_removed != NULL)
        emitter->hints.on_hint_removed(emitter->hooks.owner, target);
}

void hints_committed(struct emitter *emitter)
{
    const struct commit *commit;
    while ((commit = chain_front(&emitter->hints.committing)) != NULL &&
           commit->ticket <= emitter->gate.committed) {
        window_release(emitter, commit->entry);
        chain_pop(&emitter->chains, &emitter->hints.committing);
    }
}

/* ---- losses ---- */

static void log_tally(const struct emitter *emitter, struct tally *tally)
{
    struct mesh_notice notice = {
        .code = NOTICE_HINTS_DROPPED,
        .values = {tally->session.instance, tally->session.serial, tally->messages},
        .texts = {span_text(reasons[tally->loss])}};
    const uint8_t *zero = memchr(tally->client, 0, tally->client_bytes);
    if (zero != NULL) {
        notice.client[0] = span_of(tally->client, (size_t)(zero - tally->client));
        notice.client[1] = span_of(zero + 1, tally->client_bytes - notice.client[0].bytes - 1);
    }
    outbox_add_notice(emitter->env.context->outbox, &notice);
    tally->messages = 0;
}

void hints_flush_losses(struct emitter *emitter)
{
    struct tally *tally;
    for (uint32_t slot = 0; (tally = slots_next(&emitter->hints.tallies, &slot)) != NULL;) {
        if (tally->messages > 0)
            log_tally(emitter, tally);
    }
}

static void flush_losses(struct deadline *due)
{
    hints_flush_losses(due->owner);
}

static void advance_interval(struct emitter *emitter)
{
    if (emit_now_ns(emitter) < emitter->hints.log_ns)
        return;
    emitter->hints.log_ns = emit_now_ns(emitter) + LOG_INTERVAL_NS;
    hints_flush_losses(emitter);
    free_tallies(emitter);
}

static struct hashmap_key key_of(struct session_id session, enum hints_loss loss)
{
    return (struct hashmap_key){.high = session.instance + loss, .low = session.serial};
}

/* Full inboxes get half of the lines, so that one tenant cannot hide other losses. */
static bool has_room(const struct emitter *emitter, enum hints_loss loss)
{
    return emitter->hints.logged.count < (loss == HINTS_INBOX_FULL ? LOGGED_MAX / 2 : LOGGED_MAX);
}

bool hints_may_log_inbox(struct emitter *emitter, struct session_id session)
{
    const struct hashmap_key key = key_of(session, HINTS_LOSSES); /* it needs no tally */
    advance_interval(emitter);
    return hashmap_get(&emitter->hints.logged, key) == HASHMAP_NONE &&
           has_room(emitter, HINTS_INBOX_FULL) && hashmap_put(&emitter->hints.logged, key, 0);
}

/* The address of a session's hints still names the client when the directory no longer does. */
static struct span find_client(const struct emitter *emitter, struct session_id session)
{
    const struct route *route = emit_route_of(emitter, session);
    struct span client = session_names_find_client(emitter->env.directory, session);
    if (client.bytes == 0 && route != NULL && route->address != NULL)
        client = hints_decode_address(route->address).name.client;
    return client;
}

static struct tally *find_tally(const struct emitter *emitter, struct session_id session,
                                enum hints_loss loss)
{
    uint32_t slot = hashmap_get(&emitter->hints.logged, key_of(session, loss));
    return slot == HASHMAP_NONE ? NULL : slots_get(&emitter->hints.tallies, slot);
}

/* Logs the first loss of an interval. Without memory, only the counter has it. */
static void begin_tally(struct emitter *emitter, struct session_id session, enum hints_loss loss,
                        uint32_t messages)
{
    struct memory *memory = &emitter->env.context->memory;
    const struct span client = find_client(emitter, session);
    struct tally *tally = memory_new(memory, MEMORY_TABLES, sizeof *tally + client.bytes);
    uint32_t slot;
    if (tally == NULL ||
        !hashmap_reserve(&emitter->hints.logged, emitter->hints.logged.count + 1) ||
        !slots_add(&emitter->hints.tallies, tally, &slot)) {
        memory_free(memory, MEMORY_TABLES, tally, sizeof *tally + client.bytes);
        return;
    }
    require(hashmap_put(&emitter->hints.logged, key_of(session, loss), slot));
    *tally = (struct tally){
        .session = session, .loss = loss, .messages = messages, .client_bytes = client.bytes};
    if (client.bytes > 0)
        memcpy(tally->client, client.data, client.bytes);
    log_tally(emitter, tally);
}

void hints_note_loss(struct emitter *emitter, struct session_id session, enum hints_loss loss,
                     uint32_t messages)
{
    emitter->env.context->counters[COUNTER_hints_dropped] += messages;
    emitter->hints.dropped_ns = emit_now_ns(emitter);
    if (messages == 0)
        count(emitter->env.context, COUNTER_hint_gaps);
    else
        client_events_dropped_in_transit(emitter->env.sessions,
                                         (struct trace_row){.session = session,
                                                            .reason = span_text("unreachable"),
                                                            .detail = span_text(reasons[loss]),
                                                            .count = messages});
    advance_interval(emitter);
    if (!has_room(emitter, loss) && find_tally(emitter, session, loss) == NULL)
        session = (struct session_id){0};
    struct tally *tally = find_tally(emitter, session, loss);
    if (tally == NULL) {
        begin_tally(emitter, session, loss, messages);
    } else if (messages > 0) {
        tally->messages += messages;
        emit_wake_in(emitter, EMIT_TIMER_LOSSES, flush_losses, FLUSH_MS);
    }
}

void hints_attach_queues(struct emitter *emitter, hints_add_fn *add, hints_remove_fn *remove)
{
    emitter->hints.on_hint_added = add;
    emitter->hints.on_hint_removed = remove;
}

void hints_detach_queues(struct emitter *emitter)
{
    emitter->hints.on_hint_removed = NULL;
}
