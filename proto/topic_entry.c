/* topic_entry.c - encodes and decodes entries of the topics log. */
#include "proto/topic_entry.h"

#include "proto/client.h"
#include "proto/compiled.h"
#include "proto/emit.h"

enum { LENGTH_BYTES = 4, CREATOR_BYTES = 16, PARTS_LENGTH_BYTES = 2, HAS_AT = 2 };

enum { HAS_CREATOR = 1, HAS_PARTS = 2 }; /* bits of a SET's `has` */

FIELDS(topic_parts) = {
    FIELD(topic_parts, 1, type, UINT, OPTIONAL, UINT8_MAX),
    FIELD(topic_parts, 2, number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 3, at_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 4, principal, TEXT, OPTIONAL, PRINCIPAL_BYTES_MAX),
    FIELD(topic_parts, 5, session, ID, OPTIONAL, 0),
    FIELD(topic_parts, 6, last, UINT, OPTIONAL, UINT32_MAX),
    FIELD(topic_parts, 7, age_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 8, authors, BOOL, OPTIONAL, 0),
    FIELD(topic_parts, 9, is_removed, BOOL, OPTIONAL, 0),
    FIELD(topic_parts, 10, from, UINT, OPTIONAL, UINT32_MAX),
    FIELD(topic_parts, 11, producer, ID, OPTIONAL, 0),
    FIELD(topic_parts, 12, seq, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 13, is_retry, BOOL, OPTIONAL, 0),
    FIELD(topic_parts, 14, is_unknown, BOOL, OPTIONAL, 0),
    FIELD(topic_parts, 15, settled, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 16, is_keyed, BOOL, OPTIONAL, 0),
    FIELD(topic_parts, 17, ttl_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 18, amends_term, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 19, amends_instance, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 20, amends_n, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 21, is_erased, BOOL, OPTIONAL, 0),
    FIELD(topic_parts, 22, amended_ms, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 24, removal_term, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 25, removal_instance, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_parts, 26, is_emitted, BOOL, OPTIONAL, 0),
    FIELD(topic_parts, 27, delivery, UINT, OPTIONAL, UINT8_MAX),
    FIELD(topic_parts, 28, headers, GROUPS, OPTIONAL, EMIT_RETAINED_HEADERS_BYTES_MAX),
    FIELD(topic_parts, 30, is_uncounted, BOOL, OPTIONAL, 0),
    FIELD(topic_parts, 31, published_ms, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA_COMPILED(topic_parts); /* several times for each message */

FIELDS(topic_receipt) = {
    FIELD(topic_receipt, 1, producer, ID, REQUIRED, 0),
    FIELD(topic_receipt, 2, seq, UINT, REQUIRED, UINT64_MAX),
    FIELD(topic_receipt, 3, settled, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_receipt, 4, is_keyed, BOOL, OPTIONAL, 0),
    FIELD(topic_receipt, 5, path_hash, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_receipt, 6, position, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_receipt, 7, term, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_receipt, 8, instance, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_receipt, 9, n, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_receipt, 10, number, UINT, OPTIONAL, UINT64_MAX),
    FIELD(topic_receipt, 11, age_ms, UINT, OPTIONAL, UINT64_MAX),
};
SCHEMA(topic_receipt);

void topic_entry_identify(struct topic_parts *parts, const struct topic_set *set)
{
    if (session_id_is_none(set->producer))
        return;
    parts->producer = set->producer;
    parts->seq = set->seq;
    parts->settled = set->settled;
    parts->is_keyed = set->key.bytes > 0;
    parts->is_retry = set->age_ms != 0 && set->mode == TOPIC_SET_MESSAGE;
}

bool topic_entry_receipt(const struct topic_entry *entry, struct topic_receipt *receipt)
{
    if (!entry->is_identified || entry->type == TOPIC_ENTRY_STUB)
        return false;
    struct topic_parts parts;
    if (schema_decode(&topic_parts_schema, entry->parts, &parts) != ERROR_OK)
        return false;
    bool is_restored = entry->type == TOPIC_ENTRY_RECEIPT;
    *receipt = (struct topic_receipt){.producer = parts.producer,
                                      .seq = parts.seq,
                                      .settled = parts.settled,
                                      .is_keyed = parts.is_keyed,
                                      .path_hash = is_restored ? 0 : topic_path_hash(entry->path),
                                      .position = entry->position,
                                      .term = entry->term,
                                      .instance = entry->instance,
                                      .n = entry->n,
                                      .number = parts.number,
                                      .age_ms = parts.age_ms};
    return true;
}

void topic_entry_store(const struct topic_entry *entry, uint8_t *copy)
{
    if (entry->transient_bytes == 0) {
        memcpy(copy, entry->rest.data, entry->rest.bytes);
        return;
    }
    struct reader reader;
    struct writer writer;
    size_t bytes = topic_entry_stored_bytes(entry);
    reader_init(&reader, entry->rest);
    writer_init(&writer, copy, bytes);
    writer_span(&writer, reader_span(&reader, HAS_AT));
    writer_u8(&writer, reader_u8(&reader) & (uint8_t)~HAS_PARTS);
    writer_span(&writer, reader_span(&reader, bytes - entry->value.bytes - HAS_AT - 1));
    writer_span(&writer, entry->value);
}

static bool has_parts(uint8_t type)
{
    return type > TOPIC_ENTRY_SERVING && type < TOPIC_ENTRY_TYPES;
}

static bool is_made(const struct topic_entry *entry)
{
    return entry->rest.bytes == 0 && (entry->type == TOPIC_ENTRY_SET || has_parts(entry->type));
}

static size_t made_measure(const struct topic_entry *entry)
{
    size_t parts_bytes = entry->type != TOPIC_ENTRY_SET || entry->parts.bytes > 0
                             ? PARTS_LENGTH_BYTES + entry->parts.bytes
                             : 0;
    size_t creator = session_id_is_none(entry->creator) ? 0 : (size_t)CREATOR_BYTES;
    size_t set_bytes = entry->type == TOPIC_ENTRY_SET ? 3 + creator : 0;
    return set_bytes + parts_bytes + entry->value.bytes;
}

size_t topic_entry_measure(const struct topic_entry *entry)
{
    return TOPIC_ENTRY_HEAD_BYTES + entry->path.bytes +
           (is_made(entry) ? made_measure(entry) : entry->rest.bytes);
}

static void parts_encode(const struct topic_entry *entry, struct writer *writer)
{
    if (entry->parts.bytes > TOPIC_PARTS_BYTES_MAX)
        writer->is_bad = true;
    writer_u16(writer, (uint16_t)entry->parts.bytes);
    writer_span(writer, entry->parts);
}

static void set_encode(const struct topic_entry *entry, struct writer *writer)
{
    bool has_creator = !session_id_is_none(entry->creator);
    writer_u8(writer, entry->value_type);
    writer_u8(writer, entry->policy);
    writer_u8(writer, (uint8_t)((has_creator ? HAS_CREATOR : 0) |
                                (entry->parts.bytes > 0 ? HAS_PARTS : 0)));
    if (has_creator) {
        writer_u64(writer, entry->creator.instance);
        writer_u64(writer, entry->creator.serial);
    }
    if (entry->parts.bytes > 0)
        parts_encode(entry, writer);
    writer_span(writer, entry->value);
}

void topic_entry_encode(const struct topic_entry *entry, struct writer *writer)
{
    size_t bytes = topic_entry_measure(entry);
    if (entry->path.bytes > PATH_BYTES_MAX || bytes > TOPIC_ENTRY_BYTES_MAX)
        writer->is_bad = true;
    writer_u32(writer, (uint32_t)(bytes - LENGTH_BYTES));
    writer_u8(writer, entry->type);
    writer_u64(writer, entry->position);
    writer_u64(writer, entry->term);
    writer_u64(writer, entry->instance);
    writer_u64(writer, entry->n);
    writer_u16(writer, (uint16_t)entry->path.bytes);
    writer_span(writer, entry->path);
    if (!is_made(entry)) {
        writer_span(writer, entry->rest);
    } else if (entry->type == TOPIC_ENTRY_SET) {
        set_encode(entry, writer);
    } else {
        parts_encode(entry, writer);
        writer_span(writer, entry->value);
    }
}

/* Reads the parts, which are not longer than allowed. */
static bool parts_read(struct topic_entry *entry, struct reader *reader)
{
    entry->parts = reader_span(reader, reader_u16(reader));
    return entry->parts.bytes <= TOPIC_PARTS_BYTES_MAX;
}

/* A SET's parts are opaque, except for the identity of the write, its time and the TTL. */
static void set_parts_decode(struct topic_entry *entry)
{
    struct topic_parts parts;
    if (schema_decode(&topic_parts_schema, entry->parts, &parts) != ERROR_OK)
        return;
    const struct topic_parts known = {.at_ms = parts.at_ms,
                                      .producer = parts.producer,
                                      .seq = parts.seq,
                                      .settled = parts.settled,
                                      .is_keyed = parts.is_keyed,
                                      .is_unknown = parts.is_unknown,
                                      .ttl_ms = parts.ttl_ms,
                                      .published_ms = parts.published_ms};
    entry->is_identified = !session_id_is_none(parts.producer);
    entry->ttl_ms = parts.ttl_ms;
    entry->is_emitted = parts.is_emitted;
    entry->is_retry = parts.is_retry;
    entry->written_ms = parts.published_ms;
    entry->is_dated = parts.published_ms != 0;
    entry->is_unconfirmed = entry->is_dated && parts.is_unknown;
    if ((entry->is_identified || entry->ttl_ms != 0 || entry->is_dated) &&
        schema_measure(&topic_parts_schema, &known) == entry->parts.bytes)
        entry->transient_bytes = (uint16_t)(PARTS_LENGTH_BYTES + entry->parts.bytes);
}

static bool set_decode(struct topic_entry *entry)
{
    struct reader reader;
    reader_init(&reader, entry->rest);
    entry->value_type = reader_u8(&reader);
    entry->policy = reader_u8(&reader);
    uint8_t has = reader_u8(&reader);
    if ((has & HAS_CREATOR) != 0) {
        entry->creator.instance = reader_u64(&reader);
        entry->creator.serial = reader_u64(&reader);
    }
    bool is_valid =
        has <= (HAS_CREATOR | HAS_PARTS) &&
        ((has & HAS_CREATOR) == 0 || !session_id_is_none(entry->creator)) &&
        ((has & HAS_PARTS) == 0 || (parts_read(entry, &reader) && entry->parts.bytes > 0));
    entry->value = reader_rest(&reader);
    if (entry->parts.bytes > 0)
        set_parts_decode(entry);
    return !reader.is_bad && is_valid && entry->value.bytes <= LARGE_MESSAGE_BYTES_MAX;
}

bool topic_entry_stored_parts(struct span rest, size_t value_at, struct topic_parts *parts)
{
    struct topic_entry entry = {.rest = span_of(rest.data, value_at)};
    return value_at > HAS_AT + 1 && set_decode(&entry) && entry.parts.bytes > 0 &&
           schema_decode(&topic_parts_schema, entry.parts, parts) == ERROR_OK;
}

/* Decodes what follows the path in the types from MESSAGE on. */
static bool parts_decode(struct topic_entry *entry)
{
    struct reader reader;
    struct topic_parts parts;
    reader_init(&reader, entry->rest);
    if (!parts_read(entry, &reader) || reader.is_bad ||
        schema_decode(&topic_parts_schema, entry->parts, &parts) != ERROR_OK)
        return false;
    entry->value = reader_rest(&reader);
    entry->value_type = parts.type;
    entry->from = parts.from;
    entry->base_n = parts.number;
    if (entry->type == TOPIC_ENTRY_PIECE) {
        entry->ttl_ms = parts.ttl_ms;
        entry->written_ms = parts.published_ms;
        entry->is_dated = parts.published_ms != 0;
        entry->is_unconfirmed = entry->is_dated && parts.is_unknown;
    }
    entry->is_identified = !session_id_is_none(parts.producer);
    entry->is_erased = parts.is_erased;
    if (entry->type == TOPIC_ENTRY_AMENDMENT && (parts.number == 0 || parts.amends_term == 0 ||
                                                 (parts.is_erased && entry->value.bytes > 0)))
        return false;
    return entry->value.bytes <= LARGE_MESSAGE_BYTES_MAX &&
           (entry->type != TOPIC_ENTRY_MESSAGE || parts.number > 0) &&
           (entry->type != TOPIC_ENTRY_STUB || entry->value.bytes == 0);
}

/* Returns whether the entry has what its type requires. Decodes the part of a SET. */
static bool is_well_formed(struct topic_entry *entry)
{
    bool has_path = entry->path.bytes > 0 && entry->path.bytes <= PATH_BYTES_MAX;
    bool has_version = entry->term > 0 && entry->instance > 0 && entry->n > 0;
    if (entry->type == 0 || entry->position == 0)
        return false;
    if (entry->type == TOPIC_ENTRY_SERVING)
        return entry->path.bytes == 0 && entry->rest.bytes == 0;
    if (!has_path || !has_version)
        return false;
    if (entry->type >= TOPIC_ENTRY_TYPES)
        return true;
    if (!span_is_text(entry->path))
        return false;
    if (has_parts(entry->type))
        return parts_decode(entry);
    if (entry->type == TOPIC_ENTRY_SET)
        return set_decode(entry);
    entry->is_dated = entry->n >= TOPIC_REMOVAL_MS_MIN;
    entry->written_ms = entry->is_dated ? entry->n : 0;
    return entry->rest.bytes == 0;
}

bool topic_entry_next(struct span *rest, struct topic_entry *entry, enum error *error)
{
    *error = ERROR_OK;
    if (rest->bytes == 0)
        return false;
    struct reader outer;
    struct reader reader;
    reader_init(&outer, *rest);
    reader_init(&reader, reader_span(&outer, reader_u32(&outer)));
    *entry = (struct topic_entry){.type = reader_u8(&reader)};
    entry->position = reader_u64(&reader);
    entry->term = reader_u64(&reader);
    entry->instance = reader_u64(&reader);
    entry->n = reader_u64(&reader);
    entry->path = reader_span(&reader, reader_u16(&reader));
    entry->rest = reader_rest(&reader);
    if (outer.is_bad || reader.is_bad || !is_well_formed(entry)) {
        *error = ERROR_INVALID_MESSAGE;
        return false;
    }
    size_t taken = rest->bytes - reader_rest(&outer).bytes;
    if (taken > TOPIC_ENTRY_BYTES_MAX) {
        *error = ERROR_INVALID_MESSAGE;
        return false;
    }
    *rest = span_of(rest->data + taken, rest->bytes - taken);
    return true;
}
