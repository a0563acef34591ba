/* op_stream.c - a chunk holds whole operations, so each can be validated by itself. */
#include "mesh/durable/op_stream.h"

enum {
    CHUNK_BYTES_MIN = 512, /* most chunks hold the changes of one loop iteration */
    PIECE_BYTES = 512 * 1024,
};

/* ---- writing ---- */

void op_stream_writer_init(struct op_writer *writer, struct memory *memory, uint64_t salt)
{
    *writer = (struct op_writer){.memory = memory};
    hashmap_init_trusted(&writer->defined, memory, MEMORY_INBOXES, salt);
}

struct op_chunk *op_stream_pop(struct op_writer *writer)
{
    struct op_chunk *chunk = writer->first;
    writer->first = chunk->next;
    if (writer->first == NULL)
        writer->last = NULL;
    writer->bytes -= chunk->bytes;
    return chunk;
}

void op_stream_free_chunk(struct memory *memory, struct op_chunk *chunk)
{
    memory_free(memory, MEMORY_INBOXES, chunk, sizeof *chunk + chunk->capacity);
}

void op_stream_writer_clear(struct op_writer *writer)
{
    while (writer->first != NULL)
        op_stream_free_chunk(writer->memory, op_stream_pop(writer));
    hashmap_clear(&writer->defined);
    writer->defined_bytes = 0;
}

/* Returns a chunk with that much space. Successive chunks grow fourfold. */
static struct op_chunk *reserve(struct op_writer *writer, size_t bytes)
{
    struct op_chunk *last = writer->is_sealed ? NULL : writer->last;
    if (last != NULL && last->capacity - last->bytes >= bytes)
        return last;
    size_t capacity = last == NULL ? CHUNK_BYTES_MIN : 4 * (size_t)last->capacity;
    capacity = capacity < OP_CHUNK_BYTES ? capacity : OP_CHUNK_BYTES;
    capacity = capacity > bytes ? capacity : bytes;
    struct op_chunk *chunk = memory_new(writer->memory, MEMORY_INBOXES, sizeof *chunk + capacity);
    require_memory(chunk);
    chunk->capacity = (uint32_t)capacity;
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
}

void op_stream_write(struct op_writer *writer, const struct durable_op *op)
{
    size_t bytes = measure(op);
    if (bytes <= DURABLE_OP_BYTES_MAX) {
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
    for (size_t at = 0; at < bytes; at += PIECE_BYTES) {
        const struct durable_op piece = {
            .type = DURABLE_PIECE,
            .bytes = span_of(whole + at, bytes - at < PIECE_BYTES ? bytes - at : PIECE_BYTES),
            .number = number,
            .offset = (uint32_t)at,
            .total = (uint32_t)bytes,
        };
        append(writer, &piece, measure(&piece));
    }
    memory_free(writer->memory, MEMORY_INBOXES, whole, bytes);
}

void op_stream_define(struct op_writer *writer, struct session_id id,
                      const struct emit_message *message, uint64_t now_ns)
{
    if (hashmap_get(&writer->defined, hashmap_key_of_id(id)) != HASHMAP_NONE)
        return;
    if (!hashmap_put(&writer->defined, hashmap_key_of_id(id), 0))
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
