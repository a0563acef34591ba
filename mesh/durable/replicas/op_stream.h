/* op_stream.h - encodes operations (proto/durable.h) into chunks, and decodes them again. A stream
 * carries each message once, however many inboxes hold it, and splits operations that are too
 * large.
 * Memory: MEMORY_INBOXES. The callers pace what they write, so allocation does not fail. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_OP_STREAM_H
#define WEFT_MESH_DURABLE_REPLICAS_OP_STREAM_H

#include "mesh/base/hashmap.h"
#include "mesh/emit/api/inboxes.h"
#include "proto/durable.h"

enum { OP_CHUNK_BYTES = 64 * 1024 }; /* a chunk is larger only for a single operation */

struct op_chunk {
    struct op_chunk *next;
    uint64_t ticket; /* that waits for its acknowledgment; 0: none */
    uint64_t sent_ns;
    struct {
        uint64_t number;
        uint32_t offset, total; /* total 0: `data` has whole operations */
    } piece;                    /* see op_stream_write_joined */
    bool is_bulk;
    uint32_t bytes, capacity;
    uint8_t data[];
};

struct op_writer {
    struct memory *memory;
    uint64_t peer; /* that reads it; 0: a file */
    struct op_chunk *first, *last;
    bool is_sealed;  /* `last` takes no more */
    uint64_t ticket; /* of what is written from now on */
    bool
        is_bulk; /* what is written from now on is paced, so messages are split into small pieces */
    uint64_t bytes, bulk_bytes;
    uint64_t popped_bytes;  /* in total */
    uint64_t forgets;       /* counts the times that `defined` was emptied */
    struct hashmap defined; /* the ids of the messages since the last FORGET */
    uint64_t defined_bytes;
    uint64_t split_count; /* operations that were written to a file in pieces */
};

struct op_reader {
    struct inbox_store *store;
    struct hashmap defined; /* from an id to its index in `messages` */
    struct emit_message **messages;
    uint32_t capacity;
    uint8_t *pieces; /* of the operation that is being reassembled, or was returned last */
    size_t pieces_bytes, pieces_capacity;
    uint64_t pieces_number; /* as in the last piece */
};

void op_stream_writer_init(struct op_writer *writer, struct memory *memory, uint64_t salt);

/* Frees all chunks and forgets all messages. The writer stays usable. */
void op_stream_writer_clear(struct op_writer *writer);

void op_stream_write(struct op_writer *writer, const struct durable_op *op);

/* Appends space for packed rows to a writer that holds nothing else, and returns it. */
uint8_t *op_stream_add_rows(struct op_writer *rows, size_t bytes);

/* Writes a STATE to a file, with those rows as its entries, and empties `rows`. Many rows are not
 * copied now: each of their chunks becomes a PIECE when it is popped. */
void op_stream_write_joined(struct op_writer *writer, const struct durable_op *op,
                            struct op_writer *rows);

/* Writes MESSAGE, unless the reader has that id already. */
void op_stream_define(struct op_writer *writer, struct session_id id, struct emit_message *message,
                      uint64_t now_ns);

/* Lets the reader release the messages that were defined. */
void op_stream_forget(struct op_writer *writer);

/* Unlinks the oldest chunk, which the caller frees. */
struct op_chunk *op_stream_pop(struct op_writer *writer);
void op_stream_free_chunk(struct memory *memory, struct op_chunk *chunk);

void op_stream_reader_init(struct op_reader *reader, struct inbox_store *store, uint64_t salt);
void op_stream_reader_clear(struct op_reader *reader); /* it stays usable */

/* Decodes the next operation of valid groups, and handles MESSAGE, FORGET and PIECE itself. It
 * skips malformed messages and pieces without their predecessor. Returns false at the end. The
 * result is valid until the next call.
 *   delay_ms  how long ago the groups were written */
bool op_stream_read(struct op_reader *reader, struct span *ops, uint64_t now_ns, uint64_t delay_ms,
                    struct durable_op *op);

/* Returns a defined message, or NULL. */
struct emit_message *op_stream_message(const struct op_reader *reader, struct session_id id);

#endif
