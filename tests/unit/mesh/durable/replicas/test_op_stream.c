/* test_op_stream.c - operations that are split into pieces, as a file returns them. */
#include <criterion/criterion.h>

#include "mesh/durable/replicas/op_stream.h"

enum { LARGE_BYTES = DURABLE_OP_BYTES_MAX + 1, PIECES = 3 };

static struct memory memory;
static struct inbox_store store;
static struct op_writer writer;
static struct op_reader reader;
static uint8_t content[LARGE_BYTES];

static void begin(void)
{
    memory = (struct memory){.limit[MEMORY_INBOXES] = UINT64_MAX};
    store = (struct inbox_store){.pool.memory = &memory};
    op_stream_writer_init(&writer, &memory, 1);
    op_stream_reader_init(&reader, &store, 1);
}

static void end(void)
{
    op_stream_writer_clear(&writer);
    op_stream_reader_clear(&reader);
}

TestSuite(op_stream, .init = begin, .fini = end);

/* Writes a STATE of PIECES pieces, whose entries consist of its handle. */
static void write_large(uint8_t handle)
{
    memset(content, handle, sizeof content);
    op_stream_write(&writer, &(struct durable_op){.type = DURABLE_STATE,
                                                  .handle = handle,
                                                  .entries = span_of(content, sizeof content)});
}

/* Reads the next piece. Returns the handle of the intact STATE that it completes, or 0. */
static uint64_t read_piece(void)
{
    struct op_chunk *chunk = op_stream_pop(&writer);
    struct span ops = span_of(chunk->data, chunk->bytes);
    struct durable_op op;
    bool is_complete = op_stream_read(&reader, &ops, 0, 0, &op);
    op_stream_free_chunk(&memory, chunk);
    if (!is_complete)
        return 0;
    memset(content, (int)op.handle, sizeof content);
    cr_assert(span_equal(op.entries, span_of(content, sizeof content)));
    return op.handle;
}

static void read_empty_op(enum durable_op_type type)
{
    uint8_t bytes[16];
    struct writer out;
    struct durable_op op = {.type = (uint8_t)type};
    writer_init(&out, bytes, sizeof bytes);
    schema_group_encode(&durable_op_schema, &op, &out);
    struct span ops = span_of(bytes, sizeof bytes - out.left);
    cr_assert(op_stream_read(&reader, &ops, 0, 0, &op) && op.type == type);
}

Test(op_stream, joins_pieces_whose_blocks_are_tentative)
{
    write_large(7);
    for (int i = 1; i <= PIECES; i++) {
        read_empty_op(DURABLE_TENTATIVE);
        cr_assert_eq(read_piece(), i == PIECES ? 7 : 0);
    }
}

Test(op_stream, abandons_pieces_that_another_operation_interrupts)
{
    write_large(7);
    cr_assert_eq(read_piece(), 0);
    read_empty_op(DURABLE_DROP);
    for (int i = 1; i < PIECES; i++)
        cr_assert_eq(read_piece(), 0);
}

Test(op_stream, does_not_join_the_pieces_of_two_operations_across_lost_blocks)
{
    for (uint8_t handle = 7; handle <= 9; handle++)
        write_large(handle);
    cr_assert_eq(read_piece(), 0);
    for (int i = 0; i < PIECES; i++) /* the rest of the first one, and the start of the second */
        op_stream_free_chunk(&memory, op_stream_pop(&writer));
    for (int i = 1; i < 2 * PIECES; i++)
        cr_assert_eq(read_piece(), i == 2 * PIECES - 1 ? 9 : 0);
}
