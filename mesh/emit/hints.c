/* hints.c - the value of an address is the session, the instance that listed it, its login number,
 * and the key of its name if that was known. */
#include "mesh/emit/hints.h"

#include "mesh/emit/window.h"
#include "mesh/queue/outbox.h"
#include "mesh/sessions/client_events.h"

#define LOG_INTERVAL_NS (60000 * MS_NS)

enum {
    VALUE_BYTES_MAX = 4 * sizeof(uint64_t) + DURABLE_KEY_BYTES,
    RECORD_BYTES = 128, /* the pool's smallest block, which a target takes */
    POOLED_BYTES_MAX = 2048,
    LOGGED_MAX = 1000, /* lines per interval; a lost node may have had 100,000 sessions */
};

struct commit {
    struct window_entry *entry;
    uint64_t ticket;
};

void hints_init(struct emitter *emitter)
{
    hashmap_init_trusted(&emitter->hints.logged, &emitter->env.context->memory, MEMORY_TABLES,
                         emitter->routes.by_session.salt);
}

void hints_clear(struct emitter *emitter)
{
    hashmap_clear(&emitter->hints.logged);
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
    const struct emit_delivery fields = {.path = span_text("$hint"),
                                         .type = VALUE_BINARY,
                                         .origin = emitter->env.context->instance,
                                         .seq = ++emitter->seq,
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
                 uint64_t serial)
{
    /* Another node has acknowledged an adopted hint, which may therefore exceed the limit. */
    uint64_t limit = emitter->env.context->config->hint_memory_max * (serial == 0 ? 1 : 2);
    uint64_t ticket = emitter->hints.bytes >= limit
                          ? 0
                          : emitter->on_hint_added(emitter->owner, target, address, serial);
    if (ticket == 0)
        return false;
    emitter->hints.bytes += RECORD_BYTES;
    emitter->env.context->counters[COUNTER_hints]++;
    emitter->window.bytes -= sizeof *target;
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
    if (emitter->on_hint_removed != NULL)
        emitter->on_hint_removed(emitter->owner, target);
}

void hints_committed(struct emitter *emitter)
{
    const struct commit *commit;
    while ((commit = chain_front(&emitter->hints.committing)) != NULL &&
           commit->ticket <= emitter->committed) {
        window_release(emitter, commit->entry);
        chain_pop(&emitter->chains, &emitter->hints.committing);
    }
}

bool hints_may_log(struct emitter *emitter, struct session_id session, enum hints_loss loss,
                   bool has_messages)
{
    struct hashmap *logged = &emitter->hints.logged;
    const struct hashmap_key key = {.high = session.instance + loss, .low = session.serial};
    if (emit_now_ns(emitter) >= emitter->hints.log_ns) {
        emitter->hints.log_ns = emit_now_ns(emitter) + LOG_INTERVAL_NS;
        hashmap_clear(logged);
    }
    uint32_t before = hashmap_get(logged, key); /* 0: only the end of its window was logged */
    bool is_new = before == HASHMAP_NONE || (before == 0 && has_messages);
    /* Full inboxes get half of the lines, so that one tenant cannot hide other losses. */
    uint32_t limit = loss == HINTS_INBOX_FULL ? LOGGED_MAX / 2 : LOGGED_MAX;
    return is_new && logged->count < limit && hashmap_put(logged, key, has_messages);
}

void hints_note_loss(struct emitter *emitter, struct session_id session, enum hints_loss loss,
                     uint32_t messages)
{
    static const char *const reasons[HINTS_LOSSES] = {
        [HINTS_EXPIRED] = "sessions.hint_window has passed",
        [HINTS_NO_MEMORY] = "memory.hints is full",
        [HINTS_INBOX_FULL] = "the session's inbox is full",
        [HINTS_UNWANTED] = "the session no longer has the subscription or the permission",
        [HINTS_STRANDED] = "this node is leaving, and no staying member has taken its hints",
        [HINTS_UNLISTED] = "this node has no memory for the subscriptions of the restored session",
    };
    struct context *context = emitter->env.context;
    context->counters[COUNTER_hints_dropped] += messages;
    if (messages > 0)
        client_events_dropped_in_transit(emitter->env.sessions,
                                         (struct trace_row){.session = session,
                                                            .reason = span_text("unreachable"),
                                                            .detail = span_text(reasons[loss]),
                                                            .count = messages});
    if (!hints_may_log(emitter, session, loss, messages > 0))
        return;
    const uint64_t values[4] = {session.instance, session.serial, messages};
    const struct span texts[3] = {span_text(reasons[loss])};
    outbox_notice(context->outbox, NOTICE_HINTS_DROPPED, values, texts);
}
