/* op_stream.c - a chunk holds whole operations, so each can be validated by itself. */
#include "mesh/durable/replicas/op_stream.h"

enum {
    CHUNK_BYTES_MIN = 512, /* most chunks hold the changes of one loop iteration */
    PIECE_BYTES = 512 * 1024,
    /* Beyond this, only widely shared messages are remembered, because growing a map of millions
     * stalls the node. The others may be defined twice, which a reader ignores. */
    DEFINED_MAX = 65536,
    ENTRIES_TAG = 11,       /* in durable_op_schema */
    ENTRIES_HEAD_BYTES = 6, /* the tag, 255 and a u32 length: see proto/schema.h */
};

/* ---- writing ---- */

void op_stream_writer_init(struct op_writer *writer, struct memory *memory, uint64_t salt)
{
    *writer = (struct op_writer){.memory = memory};
    hashmap_init_trusted(&writer->defined, memory, MEMORY_INBOXES, salt);
}

static struct op_chunk *unlink_chunk(struct op_writer *writer)
{
    struct op_chunk *chunk = writer->first;
    writer->first = chunk->next;
    if (writer->first == NULL)
        writer->last = NULL;
    writer->bytes -= chunk->bytes;
    writer->bulk_bytes -= chunk->is_bulk ? chunk->bytes : 0;
    writer->popped_bytes += chunk->bytes;
    return chunk;
}

void op_stream_free_chunk(struct memory *memory, struct op_chunk *chunk)
{
    memory_free(memory, MEMORY_INBOXES, chunk, sizeof *chunk + chunk->capacity);
}

void op_stream_writer_clear(struct op_writer *writer)
{
    while (writer->first != NULL)
        op_stream_free_chunk(writer->memory, unlink_chunk(writer));
    hashmap_clear(&writer->defined);
    writer->defined_bytes = 0;
    writer->forgets++;
}

/* Returns a chunk with that much space. Successive chunks grow fourfold. */
static struct op_chunk *reserve(struct op_writer *writer, size_t bytes)
{
    struct op_chunk *last = writer->is_sealed ? NULL : writer->last;
    if (last != NULL && last->is_bulk == writer->is_bulk && last->capacity - last->bytes >= bytes)
        return last;
    size_t capacity = last == NULL ? CHUNK_BYTES_MIN : 4 * (size_t)last->capacity;
    capacity = capacity < OP_CHUNK_BYTES ? capacity : OP_CHUNK_BYTES;
    capacity = capacity > bytes ? capacity : bytes;
    struct op_chunk *chunk = memory_new(writer->memory, MEMORY_INBOXES, sizeof *chunk + capacity);
    require_memory(chunk);
    chunk->capacity = (uint32_t)capacity;
    chunk->is_bulk = writer->is_bulk;
    *(writer->last == NULL ? &writer->first : &writer->last->next) = chunk;
    writer->is_sealed = false;
    return writer->last = chunk;
}

static size_t measure(const struct durable_op *op)
{
    return sizeof(uint32_t) + schema_measure(&durable_op_schema, op);
}

static void encode(const struct durable_op *op, uint8_t *into, size_t bytes)
{
    struct writer out;
    writer_init(&out, into, bytes);
    schema_group_encode(&durable_op_schema, op, &out);
    require(!out.is_bad);
}

static void append(struct op_writer *writer, const struct durable_op *op, size_t bytes)
{
    struct op_chunk *chunk = reserve(writer, bytes);
    encode(op, chunk->data + chunk->bytes, bytes);
    chunk->bytes += (uint32_t)bytes;
    chunk->ticket = chunk->ticket != 0 ? chunk->ticket : writer->ticket;
    writer->bytes += bytes;
    writer->bulk_bytes += writer->is_bulk ? bytes : 0;
}

void op_stream_write(struct op_writer *writer, const struct durable_op *op)
{
    size_t bytes = measure(op);
    bool is_paced = writer->is_bulk && op->type == DURABLE_MESSAGE;
    size_t step = is_paced ? OP_CHUNK_BYTES : PIECE_BYTES;
    if (bytes <= (is_paced ? step : DURABLE_OP_BYTES_MAX)) {
        append(writer, op, bytes);
        return;
    }
    uint8_t *whole = memory_new(writer->memory, MEMORY_INBOXES, bytes);
    require_memory(whole);
    encode(op, whole, bytes);
    /* A file can lose blocks, for example the last pieces of one message and the first pieces of
     * the next. If both have the same size, the remaining offsets fit together, and only a number
     * keeps the reader from joining them into a message that nobody has published. */
    uint64_t number = writer->peer == 0 ? ++writer->split_count : 0;
    for (size_t at = 0; at < bytes; at += step) {
        const struct durable_op piece = {
            .type = DURABLE_PIECE,
            .bytes = span_of(whole + at, bytes - at < step ? bytes - at : step),
            .number = number,
            .offset = (uint32_t)at,
            .total = (uint32_t)bytes,
        };
        append(writer, &piece, measure(&piece));
    }
    memory_free(writer->memory, MEMORY_INBOXES, whole, bytes);
}

uint8_t *op_stream_add_rows(struct op_writer *rows, size_t bytes)
{
    struct op_chunk *chunk = reserve(rows, bytes);
    chunk->bytes += (uint32_t)bytes;
    rows->bytes += bytes;
    return chunk->data + chunk->bytes - bytes;
}

static void add_bytes(struct op_writer *rows, const uint8_t *data, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += PIECE_BYTES) {
        size_t part = bytes - at < PIECE_BYTES ? bytes - at : PIECE_BYTES;
        memcpy(op_stream_add_rows(rows, part), data + at, part);
    }
}

/* Moves all chunks to the writer, as pieces from that offset on. Returns the next offset. */
static uint32_t move_pieces(struct op_writer *writer, struct op_writer *from, uint32_t offset,
                            uint32_t total)
{
    while (from->first != NULL) {
        struct op_chunk *chunk = unlink_chunk(from);
        if (chunk->bytes == 0) {
            op_stream_free_chunk(from->memory, chunk);
            continue;
        }
        chunk->next = NULL;
        chunk->piece.number = writer->split_count;
        chunk->piece.offset = offset;
        chunk->piece.total = total;
        offset += chunk->bytes;
        *(writer->last == NULL ? &writer->first : &writer->last->next) = chunk;
        writer->last = chunk;
        writer->bytes += chunk->bytes;
    }
    writer->is_sealed = true;
    return offset;
}

/* Encodes the operation without entries, and puts the rows between its fields. */
static void splice_rows(struct op_writer *writer, const struct durable_op *op,
                        struct op_writer *rows)
{
    const struct durable_op before = {.type = op->type,
                                      .handle = op->handle,
                                      .age_ms = op->age_ms,
                                      .version = op->version,
                                      .is_whole = op->is_whole,
                                      .transfer = op->transfer,
                                      .rank = op->rank,
                                      .record = op->record};
    size_t bytes = measure(op), head_bytes = measure(&before);
    uint32_t total = (uint32_t)(bytes + ENTRIES_HEAD_BYTES + rows->bytes);
    uint8_t *fields = memory_new(writer->memory, MEMORY_INBOXES, bytes);
    struct op_writer head = {.memory = writer->memory};
    struct writer out;
    require_memory(fields);
    encode(op, fields, bytes);
    writer_init(&out, fields, sizeof total);
    writer_u32(&out, total - (uint32_t)sizeof total);
    add_bytes(&head, fields, head_bytes);
    writer_init(&out, op_stream_add_rows(&head, ENTRIES_HEAD_BYTES), ENTRIES_HEAD_BYTES);
    writer_u8(&out, ENTRIES_TAG);
    writer_u8(&out, UINT8_MAX);
    writer_u32(&out, (uint32_t)rows->bytes);
    add_bytes(rows, fields + head_bytes, bytes - head_bytes);
    memory_free(writer->memory, MEMORY_INBOXES, fields, bytes);
    writer->split_count++;
    (void)move_pieces(writer, rows, move_pieces(writer, &head, 0, total), total);
}

void op_stream_write_joined(struct op_writer *writer, const struct durable_op *op,
                            struct op_writer *rows)
{
    require(writer->peer == 0 && writer->memory == rows->memory && op->entries.bytes == 0);
    if (rows->bytes > DURABLE_OP_BYTES_MAX) {
        splice_rows(writer, op, rows);
        return;
    }
    struct durable_op joined = *op;
    uint8_t *entries = memory_new(writer->memory, MEMORY_INBOXES, rows->bytes);
    require_memory(entries);
    joined.entries = span_of(entries, rows->bytes);
    for (size_t at = 0; rows->first != NULL;) {
        struct op_chunk *chunk = unlink_chunk(rows);
        memcpy(entries + at, chunk->data, chunk->bytes);
        at += chunk->bytes;
        op_stream_free_chunk(rows->memory, chunk);
    }
    op_stream_write(writer, &joined);
    memory_free(writer->memory, MEMORY_INBOXES, entries, joined.entries.bytes);
}

struct op_chunk *op_stream_pop(struct op_writer *writer)
{
    struct op_chunk *chunk = unlink_chunk(writer);
    if (chunk->piece.total == 0)
        return chunk;
    struct op_writer one = {.memory = writer->memory};
    const struct durable_op piece = {.type = DURABLE_PIECE,
                                     .bytes = span_of(chunk->data, chunk->bytes),
                                     .number = chunk->piece.number,
                                     .offset = chunk->piece.offset,
                                     .total = chunk->piece.total};
    append(&one, &piece, measure(&piece));
    op_stream_free_chunk(writer->memory, chunk);
    return one.first;
}

void op_stream_define(struct op_writer *writer, struct session_id id, struct emit_message *message,
                      uint64_t now_ns)
{
    if (hashmap_get(&writer->defined, hashmap_key_of_id(id)) != HASHMAP_NONE)
        return;
    if ((writer->defined.count < DEFINED_MAX || emit_message_references(message) > 2) &&
        !hashmap_put(&writer->defined, hashmap_key_of_id(id), 0))
        require_memory_failed();
    writer->defined_bytes += sizeof *message + message->bytes;
    op_stream_write(writer, &(struct durable_op){.type = DURABLE_MESSAGE,
                                                 .id = id,
                                                 .bytes = emit_message_encoded(message),
                                                 .age_ms = emit_message_age_ms(message, now_ns)});
}

void op_stream_forget(struct op_writer *writer)
{
    if (writer->defined.count == 0)
        return;
    hashmap_clear(&writer->defined);
    writer->defined_bytes = 0;
    writer->forgets++;
    op_stream_write(writer, &(struct durable_op){.type = DURABLE_FORGET});
}

/* ---- reading ---- */

void op_stream_reader_init(struct op_reader *reader, struct inbox_store *store, uint64_t salt)
{
    *reader = (struct op_reader){.store = store};
    hashmap_init_trusted(&reader->defined, store->pool.memory, MEMORY_INBOXES, salt);
}

static void release_messages(struct op_reader *reader)
{
    for (uint32_t i = 0; reader->messages != NULL && i < reader->defined.count; i++)
        emit_message_release(&reader->store->pool, reader->messages[i]);
    hashmap_clear(&reader->defined);
    memory_free(reader->store->pool.memory, MEMORY_INBOXES, reader->messages,
                reader->capacity * sizeof(struct emit_message *));
    reader->messages = NULL;
    reader->capacity = 0;
}

static void release_pieces(struct op_reader *reader)
{
    memory_free(reader->store->pool.memory, MEMORY_INBOXES, reader->pieces,
                reader->pieces_capacity);
    reader->pieces = NULL;
    reader->pieces_bytes = reader->pieces_capacity = 0;
}

void op_stream_reader_clear(struct op_reader *reader)
{
    release_messages(reader);
    release_pieces(reader);
}

struct emit_message *op_stream_message(const struct op_reader *reader, struct session_id id)
{
    uint32_t index = hashmap_get(&reader->defined, hashmap_key_of_id(id));
    return index == HASHMAP_NONE || reader->messages == NULL ? NULL : reader->messages[index];
}

static void read_message(struct op_reader *reader, const struct durable_op *op, uint64_t now_ns,
                         uint64_t delay_ms)
{
    struct emit_delivery fields;
    struct span value;
    uint32_t index = reader->defined.count;
    if (op_stream_message(reader, op->id) != NULL || op->age_ms > TOPIC_TTL_MS_MAX ||
        !emit_message_parse(op->bytes, &fields, &value))
        return;
    if (index == reader->capacity) {
        size_t bytes = index * sizeof(struct emit_message *);
        reader->capacity = index == 0 ? 16 : 2 * index;
        reader->messages =
            memory_resize(reader->store->pool.memory, MEMORY_INBOXES, reader->messages, bytes,
                          reader->capacity * sizeof(struct emit_message *));
        require_memory(reader->messages);
    }
    if (!hashmap_put(&reader->defined, hashmap_key_of_id(op->id), index))
        require_memory_failed();
    reader->messages[index] =
        emit_message_new(&reader->store->pool, &fields, value, EMIT_EXACTLY_ONCE,
                         emit_message_expiry_ns(now_ns, fields.ttl_ms, op->age_ms + delay_ms));
}

/* Adds a piece. Returns true, and replaces *op, if that completes a well-formed operation. */
static bool read_piece(struct op_reader *reader, struct durable_op *op)
{
    if (op->offset != reader->pieces_bytes || op->number != reader->pieces_number)
        release_pieces(reader);
    reader->pieces_number = op->number;
    if (op->offset != reader->pieces_bytes || op->bytes.bytes == 0)
        return false;
    size_t needed = reader->pieces_bytes + op->bytes.bytes;
    if (needed > op->total)
        return false;
    if (needed > reader->pieces_capacity) {
        size_t capacity = 4 * needed < op->total ? 4 * needed : op->total;
        reader->pieces = memory_resize(reader->store->pool.memory, MEMORY_INBOXES, reader->pieces,
                                       reader->pieces_capacity, capacity);
        reader->pieces_capacity = capacity;
    }
    require_memory(reader->pieces);
    memcpy(reader->pieces + reader->pieces_bytes, op->bytes.data, op->bytes.bytes);
    reader->pieces_bytes += op->bytes.bytes;
    struct span whole = span_of(reader->pieces, reader->pieces_bytes);
    enum error error;
    return whole.bytes == op->total && schema_group_next(&durable_op_schema, &whole, op, &error) &&
           (op->type == DURABLE_STATE || op->type == DURABLE_MESSAGE);
}

bool op_stream_read(struct op_reader *reader, struct span *ops, uint64_t now_ns, uint64_t delay_ms,
                    struct durable_op *op)
{
    enum error error;
    while (schema_group_next(&durable_op_schema, ops, op, &error)) {
        /* TENTATIVE describes a block of a file and is not part of the writer's stream. Each piece
         * fills a block, so it stands between the pieces of any operation that is written with
         * `topics.fsync: always`. Any other operation shows that the remaining pieces are lost. */
        if (op->type != DURABLE_PIECE && op->type != DURABLE_TENTATIVE && reader->pieces != NULL)
            release_pieces(reader);
        if (op->type == DURABLE_PIECE && !read_piece(reader, op))
            continue;
        if (op->type == DURABLE_MESSAGE)
            read_message(reader, op, now_ns, delay_ms);
        else if (op->type == DURABLE_FORGET)
            release_messages(reader);
        else
            return true;
    }
    return false;
}
