/* compiled.h - the codec for one field, and its unrolling over whole tables. Private to proto/.
 *
 * schema.c interprets any table with these functions. Hot messages use SCHEMA_COMPILED instead of
 * SCHEMA, so that the compiler unrolls the table with constant types, widths and offsets. */
#ifndef WEFT_PROTO_COMPILED_H
#define WEFT_PROTO_COMPILED_H

#include "proto/field.h"

enum {
    ROW_TAG_MASK = 0x7f,
    ROW_MUST_UNDERSTAND = 0x80,
    ROW_LENGTH_IS_U16 = 254,
    ROW_LENGTH_IS_U32 = 255,
    ROW_ID_BYTES = 16,
    ROW_NO_TAG = -1, /* after the last field */
};

/* Always inlined: only then is a row a constant. */
#define ROW_INLINE static inline __attribute__((always_inline))

/* One copy of the loop's body for each row. */
#ifdef __clang__
#define ROW_UNROLL _Pragma("unroll")
#else
#define ROW_UNROLL _Pragma("GCC unroll 32")
#endif

/* ---- members of the struct ---- */

/* Returns the integer of `width` bytes at a struct's member. */
ROW_INLINE uint64_t row_load(const uint8_t *member, uint8_t width)
{
    uint16_t u16;
    uint32_t u32;
    uint64_t u64;
    switch (width) {
    case 1:
        return *member;
    case 2:
        memcpy(&u16, member, sizeof u16);
        return u16;
    case 4:
        memcpy(&u32, member, sizeof u32);
        return u32;
    default: /* 8; a test restricts every table to 1, 2, 4 or 8 */
        memcpy(&u64, member, sizeof u64);
        return u64;
    }
}

ROW_INLINE void row_set(uint8_t *member, uint8_t width, uint64_t value)
{
    uint16_t u16 = (uint16_t)value;
    uint32_t u32 = (uint32_t)value;
    switch (width) {
    case 1:
        *member = (uint8_t)value;
        break;
    case 2:
        memcpy(member, &u16, sizeof u16);
        break;
    case 4:
        memcpy(member, &u32, sizeof u32);
        break;
    default: /* 8 */
        memcpy(member, &value, sizeof value);
        break;
    }
}

ROW_INLINE struct span row_run(const uint8_t *member)
{
    struct span run;
    memcpy(&run, member, sizeof run);
    return run;
}

ROW_INLINE struct session_id row_id(const uint8_t *member)
{
    struct session_id id;
    memcpy(&id, member, sizeof id);
    return id;
}

/* Returns whether a field is omitted: it is zero or empty, and not required. */
ROW_INLINE bool row_is_left_out(const struct field *field, bool is_zero)
{
    return is_zero && field->need != FIELD_REQUIRED;
}

/* ---- encoding ---- */

/* Returns the number of bytes of an integer on the wire. */
ROW_INLINE size_t row_uint_bytes(uint64_t value)
{
    return value <= UINT8_MAX ? 1 : value <= UINT16_MAX ? 2 : value <= UINT32_MAX ? 4 : 8;
}

/* Returns the length of one field on the wire with tag and length, or 0 if it is left out. */
ROW_INLINE size_t row_measure(const struct field *field, const uint8_t *member)
{
    uint64_t number;
    size_t bytes = 0;
    switch (field->type) {
    case FIELD_UINT:
        number = row_load(member, field->width);
        return row_is_left_out(field, number == 0) ? 0 : 2 + row_uint_bytes(number);
    case FIELD_BOOL:
        return row_is_left_out(field, *member == 0) ? 0 : 3;
    case FIELD_ID:
        return row_is_left_out(field, session_id_is_none(row_id(member))) ? 0 : 2 + ROW_ID_BYTES;
    case FIELD_TEXT:
    case FIELD_BYTES:
    case FIELD_GROUPS:
        bytes = row_run(member).bytes;
        break;
    }
    size_t length_bytes = bytes < ROW_LENGTH_IS_U16 ? 1 : bytes <= UINT16_MAX ? 3 : 5;
    return row_is_left_out(field, bytes == 0) ? 0 : 1 + length_bytes + bytes;
}

ROW_INLINE uint8_t row_tag(const struct field *field)
{
    unsigned mark = field->need == FIELD_MUST_UNDERSTAND ? ROW_MUST_UNDERSTAND : 0;
    return (uint8_t)(field->tag | mark);
}

/* Returns an integer whose bytes in memory start with the lowest, as on the wire. */
ROW_INLINE uint64_t row_little_endian(uint64_t number)
{
    return WRITER_IS_LITTLE ? number : __builtin_bswap64(number);
}

/* Each length has its own branch, so that the copy becomes a single store. */
ROW_INLINE void row_uint_encode(const struct field *field, uint64_t number, struct writer *writer)
{
    uint64_t wire = row_little_endian(number);
    if (number <= UINT8_MAX)
        writer_tagged(writer, row_tag(field), &wire, 1);
    else if (number <= UINT16_MAX)
        writer_tagged(writer, row_tag(field), &wire, 2);
    else if (number <= UINT32_MAX)
        writer_tagged(writer, row_tag(field), &wire, 4);
    else
        writer_tagged(writer, row_tag(field), &wire, 8);
}

/* Writes a run whose length does not fit in one byte. This function is not inlined, so it takes the
 * writer by value: a pointer would force the caller to keep its writer in memory. */
static inline struct writer row_long_run_encode(const struct field *field, struct span run,
                                                struct writer writer)
{
    writer_u8(&writer, row_tag(field));
    if (run.bytes <= UINT16_MAX) {
        writer_u8(&writer, ROW_LENGTH_IS_U16);
        writer_u16(&writer, (uint16_t)run.bytes);
    } else if (run.bytes <= UINT32_MAX) {
        writer_u8(&writer, ROW_LENGTH_IS_U32);
        writer_u32(&writer, (uint32_t)run.bytes);
    } else {
        writer.is_bad = true;
    }
    writer_span(&writer, run);
    return writer;
}

ROW_INLINE void row_run_encode(const struct field *field, struct span run, struct writer *writer)
{
    if (run.bytes >= ROW_LENGTH_IS_U16)
        *writer = row_long_run_encode(field, run, *writer);
    else
        writer_tagged(writer, row_tag(field), run.data, run.bytes);
}

ROW_INLINE void row_id_encode(const struct field *field, struct session_id id,
                              struct writer *writer)
{
    const uint64_t wire[2] = {row_little_endian(id.instance), row_little_endian(id.serial)};
    writer_tagged(writer, row_tag(field), wire, ROW_ID_BYTES);
}

ROW_INLINE void row_encode(const struct field *field, const uint8_t *member, struct writer *writer)
{
    uint64_t number;
    struct span run;
    struct session_id id;
    switch (field->type) {
    case FIELD_UINT:
    case FIELD_BOOL:
        number = row_load(member, field->width);
        if (!row_is_left_out(field, number == 0))
            row_uint_encode(field, number, writer);
        break;
    case FIELD_ID:
        id = row_id(member);
        if (!row_is_left_out(field, session_id_is_none(id)))
            row_id_encode(field, id, writer);
        break;
    case FIELD_TEXT:
    case FIELD_BYTES:
    case FIELD_GROUPS:
        run = row_run(member);
        if (!row_is_left_out(field, run.bytes == 0))
            row_run_encode(field, run, writer);
        break;
    }
}

/* ---- decoding ---- */

/* Returns the little-endian integer in 1 to 8 bytes. */
ROW_INLINE uint64_t row_read(const uint8_t *data, size_t bytes)
{
    uint64_t wire = 0;
    memcpy(&wire, data, bytes);
    return row_little_endian(wire);
}

/* Reads the integer in a run of 1, 2, 4 or 8 bytes. Returns false for any other length. */
ROW_INLINE bool row_uint_decode(struct span run, uint64_t *value)
{
    if (run.bytes == 1)
        *value = run.data[0];
    else if (run.bytes == 2)
        *value = row_read(run.data, 2);
    else if (run.bytes == 4)
        *value = row_read(run.data, 4);
    else if (run.bytes == 8)
        *value = row_read(run.data, 8);
    else
        return false;
    return true;
}

/* Stores a field's bytes in the struct. Returns false if the field may not have this value. */
ROW_INLINE bool row_store(const struct field *field, struct span run, void *message)
{
    uint8_t *member = writer_member(message, field->offset);
    uint64_t number = 0;
    struct session_id id;
    switch (field->type) {
    case FIELD_UINT:
        if (!row_uint_decode(run, &number) || number > field->max)
            return false;
        row_set(member, field->width, number);
        return true;
    case FIELD_BOOL:
        if (run.bytes != 1 || run.data[0] > 1)
            return false;
        row_set(member, sizeof(bool), run.data[0]);
        return true;
    case FIELD_ID:
        if (run.bytes != ROW_ID_BYTES)
            return false;
        id.instance = row_read(run.data, 8);
        id.serial = row_read(&run.data[8], 8);
        memcpy(member, &id, sizeof id);
        return true;
    case FIELD_TEXT:
        if (!span_is_text(run))
            return false;
        break;
    case FIELD_BYTES:
    case FIELD_GROUPS:
        break;
    }
    if (run.bytes > field->max)
        return false;
    memcpy(member, &run, sizeof run);
    return true;
}

/* ---- a whole table ---- */

ROW_INLINE size_t compiled_measure(const struct field *fields, size_t count, const void *message)
{
    size_t total = 0;
    ROW_UNROLL
    for (size_t i = 0; i < count; i++)
        total += row_measure(&fields[i], reader_member(message, fields[i].offset));
    return total;
}

ROW_INLINE void compiled_encode(const struct field *fields, size_t count, const void *message,
                                struct writer *writer)
{
    /* A local copy stays in registers. Copying it whole would stall on the stores before. */
    struct writer to = {writer->next, writer->left, writer->is_bad};
    ROW_UNROLL
    for (size_t i = 0; i < count; i++)
        row_encode(&fields[i], reader_member(message, fields[i].offset), &to);
    writer->next = to.next;
    writer->left = to.left;
    writer->is_bad = to.is_bad;
}

/* Fast path for fields exactly as schema_encode writes them: known, in order, and with one-byte
 * lengths. Returns false for anything else, which schema.c then decodes. The struct must be
 * zeroed. */
ROW_INLINE bool compiled_decode(const struct field *fields, size_t count, struct span from,
                                void *message)
{
    struct reader reader;
    reader_init(&reader, from);
    int tag = reader.left > 0 ? reader_u8(&reader) : ROW_NO_TAG;
    ROW_UNROLL
    for (size_t i = 0; i < count; i++) {
        if (tag != row_tag(&fields[i])) {
            if (fields[i].need == FIELD_REQUIRED)
                return false;
            continue;
        }
        size_t bytes = reader_u8(&reader);
        if (bytes == 0 || bytes >= ROW_LENGTH_IS_U16)
            return false;
        struct span run = reader_span(&reader, bytes);
        if (reader.is_bad || !row_store(&fields[i], run, message))
            return false;
        tag = reader.left > 0 ? reader_u8(&reader) : ROW_NO_TAG;
    }
    return tag == ROW_NO_TAG;
}

/* SCHEMA_COMPILED(struct's name): as SCHEMA, with straight code for that table. */
#define SCHEMA_COMPILED(of)                                                                        \
    static size_t of##_measure(const void *message)                                                \
    {                                                                                              \
        return compiled_measure(of##_fields, sizeof of##_fields / sizeof of##_fields[0], message); \
    }                                                                                              \
    static void of##_encode(const void *message, struct writer *writer)                            \
    {                                                                                              \
        compiled_encode(of##_fields, sizeof of##_fields / sizeof of##_fields[0], message, writer); \
    }                                                                                              \
    static bool of##_decode(struct span fields, void *message)                                     \
    {                                                                                              \
        return compiled_decode(of##_fields, sizeof of##_fields / sizeof of##_fields[0], fields,    \
                               message);                                                           \
    }                                                                                              \
    static const struct schema_code of##_code = {of##_measure, of##_encode, of##_decode};          \
    const struct schema of##_schema = {                                                            \
        .name = #of,                                                                               \
        .fields = of##_fields,                                                                     \
        .fields_count = sizeof of##_fields / sizeof of##_fields[0],                                \
        .struct_bytes = sizeof(struct of),                                                         \
        .code = &of##_code,                                                                        \
    }

#endif
