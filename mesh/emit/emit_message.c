/* emit_message.c - records and messages are the content of shared messages. */
#include "mesh/emit/emit_message.h"

#include "common/list.h"
#include "mesh/base/timer_wheel.h"
#include "proto/envelope.h"
#include "proto/kind.h"
#include "proto/path.h"

enum { SHORT_LENGTH_MAX = 253 }; /* of a field whose length takes one byte: proto/schema.h */

static void *allocate(struct shared_pool *pool, size_t bytes)
{
    struct shared_message *shared = shared_message_new(pool, (uint32_t)bytes);
    require_memory(shared);
    return shared->content;
}

static struct shared_message *shared_of(void *record)
{
    return CONTAINER_OF(record, struct shared_message, content);
}

void *emit_message_pool_take(struct shared_pool *pool, size_t bytes)
{
    return memset(allocate(pool, bytes), 0, bytes);
}

void emit_message_pool_release(struct shared_pool *pool, void *record)
{
    shared_message_release(pool, shared_of(record));
}

struct emit_message *emit_message_new(struct shared_pool *pool, const struct emit_delivery *fields,
                                      struct span value, uint8_t level, uint64_t expires_ns)
{
    size_t fields_bytes = schema_measure(&emit_delivery_schema, fields);
    size_t bytes = MESSAGE_HEADER_BYTES + fields_bytes + value.bytes;
    struct emit_message *message = allocate(pool, sizeof *message + bytes);
    *message = (struct emit_message){
        .origin = fields->origin,
        .seq = fields->seq,
        .ttl_ms = fields->ttl_ms,
        .expires_ns = expires_ns,
        .bytes = (uint32_t)bytes,
        .fields_bytes = (uint16_t)fields_bytes,
        /* The path is the first field, after its tag and length. */
        .path_at = MESSAGE_HEADER_BYTES + (fields->path.bytes <= SHORT_LENGTH_MAX ? 2 : 4),
        .path_bytes = (uint16_t)fields->path.bytes,
        .level = level,
        .is_retained = fields->is_retained,
        .is_event = fields->is_event,
    };
    struct writer writer;
    writer_init(&writer, message->encoded, bytes);
    message_encode(&emit_delivery_schema, fields, KIND_DELIVER, 0, 0, value.bytes, &writer);
    writer_span(&writer, value);
    require(!writer.is_bad);
    return message;
}

static bool has_receiver_fields(const struct emit_delivery *fields)
{
    return (fields->position | fields->delivery | fields->age_ms | fields->tag) != 0 ||
           fields->is_redelivery || fields->is_stub || fields->is_group;
}

bool emit_message_parse(struct span encoded, struct emit_delivery *fields, struct span *value)
{
    struct reader reader;
    struct message message;
    enum error error;
    reader_init(&reader, encoded);
    if (!message_next(&reader, &message, &error) || reader.left > 0 ||
        message.kind != KIND_DELIVER ||
        schema_decode(&emit_delivery_schema, message.fields, fields) != ERROR_OK)
        return false;
    *value = message.body;
    return path_parse(fields->path, &fields->path) == ERROR_OK &&
           fields->headers.bytes <= EMIT_HEADERS_BYTES_MAX && fields->ttl_ms <= TOPIC_TTL_MS_MAX &&
           value->bytes <= LARGE_MESSAGE_BYTES_MAX && !fields->is_replay &&
           !has_receiver_fields(fields);
}

struct span emit_message_decode(const struct emit_message *message, struct emit_delivery *fields)
{
    enum error error = schema_decode(&emit_delivery_schema, emit_message_fields(message), fields);
    require(error == ERROR_OK); /* it was encoded here */
    return emit_message_value(message);
}

struct emit_message *emit_message_hold(struct emit_message *message)
{
    (void)shared_message_hold(shared_of(message));
    return message;
}

uint32_t emit_message_references(struct emit_message *message)
{
    return shared_of(message)->references;
}

void emit_message_release(struct shared_pool *pool, struct emit_message *message)
{
    if (message != NULL)
        emit_message_pool_release(pool, message);
}

/* The deadline of a message that is already overdue could precede the start of the monotonic clock.
 * It is therefore one more than the seconds by which it is overdue, far below any clock reading. */
enum { OVERDUE_S_MAX = 10000000 };

uint64_t emit_message_expiry_ns(uint64_t now_ns, uint64_t ttl_ms, uint64_t age_ms)
{
    if (ttl_ms == 0)
        return 0;
    if (age_ms < ttl_ms)
        return now_ns + (ttl_ms - age_ms) * MS_NS;
    return age_ms - ttl_ms < OVERDUE_S_MAX * 1000ULL ? 1 + (age_ms - ttl_ms) / 1000 : OVERDUE_S_MAX;
}

void emit_message_reduce_age(struct emit_message *message, uint64_t dated_ns, uint64_t by_ms)
{
    if (message->expires_ns > OVERDUE_S_MAX)
        message->expires_ns += by_ms * MS_NS;
    else if (message->expires_ns != 0 && message->expires_ns != OVERDUE_S_MAX)
        message->expires_ns = emit_message_expiry_ns(dated_ns, by_ms, message->expires_ns * 1000);
}

uint64_t emit_message_age_ms(const struct emit_message *message, uint64_t now_ns)
{
    if (message->expires_ns <= now_ns)
        return message->ttl_ms;
    return message->ttl_ms - (message->expires_ns - now_ns + MS_NS - 1) / MS_NS;
}
