/* delta.c - the search is that of rsync and xdelta: it indexes the base in aligned blocks, scans
 * the value with a rolling hash, and extends each verified match in both directions. It finds
 * common runs of two blocks or more, unless their blocks collide in the index. */
#include "proto/delta.h"

#include "proto/reader.h"
#include "proto/topic.h"

enum {
    BLOCK_BYTES = 32,
    SEARCH_BYTES_MIN = 256, /* a search of less could save only a few headers' worth */
    STRIDE_BYTES = 64,      /* compared at once, for memcmp's vector code */
    VARINT_BYTES_MAX = 4,
    VARINT_BITS = 7,
    VARINT_MORE = 0x80,
};

#define HASH_FACTOR UINT32_C(2654435769) /* odd, with well-mixed upper bits */

static struct span slice(struct span whole, size_t from, size_t to)
{
    return from == to ? span_of(NULL, 0) : span_of(&whole.data[from], to - from);
}

static size_t common_prefix(struct span a, struct span b)
{
    size_t max = a.bytes < b.bytes ? a.bytes : b.bytes, same = 0;
    while (max - same >= STRIDE_BYTES && memcmp(&a.data[same], &b.data[same], STRIDE_BYTES) == 0)
        same += STRIDE_BYTES;
    while (same < max && a.data[same] == b.data[same])
        same++;
    return same;
}

static size_t common_suffix(struct span a, struct span b)
{
    size_t max = a.bytes < b.bytes ? a.bytes : b.bytes, same = 0;
    while (max - same >= STRIDE_BYTES &&
           memcmp(&a.data[a.bytes - same - STRIDE_BYTES], &b.data[b.bytes - same - STRIDE_BYTES],
                  STRIDE_BYTES) == 0)
        same += STRIDE_BYTES;
    while (same < max && a.data[a.bytes - same - 1] == b.data[b.bytes - same - 1])
        same++;
    return same;
}

struct delta_diff delta_trim(struct span base, struct span value)
{
    size_t prefix = common_prefix(base, value);
    size_t suffix =
        common_suffix(slice(base, prefix, base.bytes), slice(value, prefix, value.bytes));
    return (struct delta_diff){
        .base = base, .value = value, .prefix_bytes = prefix, .suffix_bytes = suffix};
}

static struct span middle_of(const struct delta_diff *diff, struct span whole)
{
    return slice(whole, diff->prefix_bytes, whole.bytes - diff->suffix_bytes);
}

size_t delta_index_slots(const struct delta_diff *diff)
{
    size_t blocks = middle_of(diff, diff->base).bytes / BLOCK_BYTES;
    return middle_of(diff, diff->value).bytes > SEARCH_BYTES_MIN ? 2 * blocks : 0;
}

static void write_varint(struct writer *writer, size_t number)
{
    for (; number >= VARINT_MORE; number >>= VARINT_BITS)
        writer_u8(writer, (uint8_t)(number | VARINT_MORE));
    writer_u8(writer, (uint8_t)number);
}

static size_t read_varint(struct reader *reader)
{
    size_t number = 0;
    for (unsigned i = 0; i < VARINT_BYTES_MAX; i++) {
        size_t byte = reader_u8(reader);
        number |= (byte & (VARINT_MORE - 1)) << (i * VARINT_BITS);
        if (byte < VARINT_MORE)
            return number;
    }
    reader->is_bad = true;
    return 0;
}

static void write_copy(struct writer *writer, size_t offset, size_t bytes)
{
    if (bytes == 0)
        return;
    write_varint(writer, 2 * bytes + 1);
    write_varint(writer, offset);
}

static void write_insert(struct writer *writer, struct span literal)
{
    if (literal.bytes == 0)
        return;
    write_varint(writer, 2 * literal.bytes);
    writer_span(writer, literal);
}

static uint32_t hash_block(struct span bytes, size_t at)
{
    uint32_t hash = 0;
    for (size_t i = at; i < at + BLOCK_BYTES; i++)
        hash = (hash + bytes.data[i]) * HASH_FACTOR;
    return hash;
}

static size_t slot_of(uint32_t hash, size_t slots)
{
    return (size_t)((uint64_t)hash * slots >> 32);
}

/* Stores each block's offset plus 1. Of equal blocks the first wins, whose match extends furthest
 * through a repetitive base. */
static void index_blocks(struct span base, uint32_t *index, size_t slots)
{
    for (size_t at = 0; at + BLOCK_BYTES <= base.bytes; at += BLOCK_BYTES) {
        size_t slot = slot_of(hash_block(base, at), slots);
        if (index[slot] == 0)
            index[slot] = (uint32_t)at + 1;
    }
}

/* Writes the value's middle up to the end of its last match, and returns the rest. Stops early once
 * the unmatched bytes exceed the writer's space. */
static struct span write_matches(const struct delta_diff *diff, uint32_t *index, size_t slots,
                                 struct writer *writer)
{
    const struct span base = middle_of(diff, diff->base);
    struct span rest = middle_of(diff, diff->value);
    uint32_t hash = 0, oldest_factor = 1;
    for (int i = 0; i < BLOCK_BYTES; i++)
        oldest_factor *= HASH_FACTOR;
    index_blocks(base, index, slots);
    size_t at = 0;
    while (at + BLOCK_BYTES <= rest.bytes && at <= writer->left && !writer->is_bad) {
        hash = at == 0
                   ? hash_block(rest, 0)
                   : (hash - rest.data[at - 1] * oldest_factor + rest.data[at + BLOCK_BYTES - 1]) *
                         HASH_FACTOR;
        size_t found = index[slot_of(hash, slots)];
        if (found == 0 || memcmp(&base.data[found - 1], &rest.data[at], BLOCK_BYTES) != 0) {
            at++;
            continue;
        }
        size_t offset = found - 1;
        size_t before = common_suffix(slice(base, 0, offset), slice(rest, 0, at));
        size_t after = common_prefix(slice(base, offset, base.bytes), slice(rest, at, rest.bytes));
        write_insert(writer, slice(rest, 0, at - before));
        write_copy(writer, diff->prefix_bytes + offset - before, before + after);
        rest = slice(rest, at + after, rest.bytes);
        at = 0;
    }
    return rest;
}

bool delta_encode(const struct delta_diff *diff, uint32_t *index, struct writer *writer)
{
    size_t slots = index == NULL ? 0 : delta_index_slots(diff);
    write_varint(writer, diff->base.bytes);
    write_varint(writer, diff->value.bytes);
    write_copy(writer, 0, diff->prefix_bytes);
    write_insert(writer, slots == 0 ? middle_of(diff, diff->value)
                                    : write_matches(diff, index, slots, writer));
    write_copy(writer, diff->base.bytes - diff->suffix_bytes, diff->suffix_bytes);
    return !writer->is_bad;
}

size_t delta_value_bytes(struct span delta)
{
    struct reader reader;
    reader_init(&reader, delta);
    (void)read_varint(&reader);
    size_t bytes = read_varint(&reader);
    return reader.is_bad || bytes > TOPIC_VALUE_BYTES_MAX ? 0 : bytes;
}

bool delta_apply(struct span base, struct span delta, struct writer *writer)
{
    struct reader reader;
    reader_init(&reader, delta);
    size_t base_bytes = read_varint(&reader), missing = read_varint(&reader);
    if (base_bytes != base.bytes || missing > TOPIC_VALUE_BYTES_MAX)
        return false;
    while (reader.left > 0 && !reader.is_bad) {
        size_t instruction = read_varint(&reader), bytes = instruction / 2;
        bool is_copy = instruction % 2 == 1;
        size_t offset = is_copy ? read_varint(&reader) : 0;
        if (bytes == 0 || bytes > missing || (is_copy && offset + bytes > base.bytes))
            return false;
        writer_span(writer,
                    is_copy ? slice(base, offset, offset + bytes) : reader_span(&reader, bytes));
        missing -= bytes;
    }
    return missing == 0 && !reader.is_bad && !writer->is_bad;
}
