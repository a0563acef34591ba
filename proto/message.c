/* message.c - message headers, and iteration over a frame. */
#include "proto/message.h"

#include "proto/word.h"

void message_encode(const struct schema *schema, const void *fields, uint8_t kind, uint8_t flags,
                    uint64_t correlation, size_t body_bytes, struct writer *writer)
{
    /* The header holds the length of the fields, so it is reserved now and written after them.
     * Copying the writer whole would stall on the stores that have just filled it in. */
    struct writer header = {.next = writer->next, .left = MESSAGE_HEADER_BYTES};
    (void)writer_claim(writer, MESSAGE_HEADER_BYTES);
    size_t before = writer->left;
    if (schema != NULL)
        schema_encode(schema, fields, writer);
    size_t fields_bytes = before - writer->left;
    if (fields_bytes > MESSAGE_FIELDS_BYTES_MAX || body_bytes > UINT32_MAX)
        writer->is_bad = true;
    if (!writer->is_bad)
        message_header_encode(kind, flags, correlation, fields_bytes, body_bytes, &header);
}

size_t message_measure(const struct schema *schema, const void *fields)
{
    return MESSAGE_HEADER_BYTES + (schema == NULL ? 0 : schema_measure(schema, fields));
}

/* Return the lengths in the first word of a header. */
static inline size_t fields_bytes_of(uint64_t first)
{
    return (uint16_t)(first >> MESSAGE_FIELDS_BYTES_BIT);
}

static inline size_t body_bytes_of(uint64_t first)
{
    return (size_t)(first >> MESSAGE_BODY_BYTES_BIT);
}

/* Reads header and fields. Returns the length of the body that follows. */
static inline size_t head_decode(struct reader *frame, struct message *message)
{
    struct reader header;
    const uint8_t *bytes = reader_take(frame, MESSAGE_HEADER_BYTES);
    if (bytes == NULL) {
        *message = (struct message){.kind = 0};
        return 0;
    }
    reader_init(&header, span_of(bytes, MESSAGE_HEADER_BYTES));
    uint64_t first = reader_u64(&header);
    message->kind = (uint8_t)first;
    message->flags = (uint8_t)(first >> MESSAGE_FLAGS_BIT);
    message->correlation = reader_u64(&header);
    message->fields = reader_span(frame, fields_bytes_of(first));
    message->path = (struct span){};
    return body_bytes_of(first);
}

bool message_of_parts(struct span head, struct span body, struct message *message)
{
    struct reader reader;
    reader_init(&reader, head);
    size_t body_bytes = head_decode(&reader, message);
    message->body = body;
    return !reader.is_bad && reader.left == 0 && body_bytes == body.bytes;
}

/* Handles the end of a frame. A truncated message is decoded as far as it goes. */
static __attribute__((noinline)) bool next_at_end(struct reader *frame, struct message *message,
                                                  enum error *error)
{
    if (!frame->is_bad && frame->left == 0)
        return false;
    size_t body_bytes = head_decode(frame, message);
    message->body = reader_span(frame, body_bytes);
    *error = ERROR_INVALID_MESSAGE;
    return false;
}

bool message_next(struct reader *frame, struct message *message, enum error *error)
{
    const struct span rest = span_of(frame->next, frame->left);
    *error = ERROR_OK;
    if (frame->is_bad || frame->left < MESSAGE_HEADER_BYTES)
        return next_at_end(frame, message, error);
    uint64_t first = word_load(rest.data);
    size_t fields_bytes = fields_bytes_of(first), body_bytes = body_bytes_of(first);
    size_t head_bytes = MESSAGE_HEADER_BYTES + fields_bytes;
    if ((uint64_t)head_bytes + body_bytes > frame->left)
        return next_at_end(frame, message, error);
    (void)reader_advance(frame, head_bytes + body_bytes);
    message->kind = (uint8_t)first;
    message->flags = (uint8_t)(first >> MESSAGE_FLAGS_BIT);
    message->correlation = word_load(&rest.data[sizeof first]);
    message->fields =
        span_of(fields_bytes > 0 ? &rest.data[MESSAGE_HEADER_BYTES] : NULL, fields_bytes);
    message->body = span_of(body_bytes > 0 ? &rest.data[head_bytes] : NULL, body_bytes);
    message->path = (struct span){};
    return true;
}

bool message_skip(struct reader *frame, size_t *bytes, enum error *error)
{
    struct reader rest = *frame;
    *error = ERROR_OK;
    if (!rest.is_bad && rest.left == 0)
        return false;
    uint64_t first = reader_u64(&rest);
    *bytes = MESSAGE_HEADER_BYTES + fields_bytes_of(first) + body_bytes_of(first);
    if (reader_take(frame, *bytes) != NULL)
        return true;
    *error = ERROR_INVALID_MESSAGE;
    return false;
}
