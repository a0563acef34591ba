#include "daemon/storage/block_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/storage/disk.h"
#include "proto/durable.h"
#include "proto/message.h"
#include "proto/reader.h"
#include "proto/topic_entry.h"
#include "proto/writer.h"

enum {
    MAGIC_BYTES = 8, /* the format's name and its version */
    MARK_BYTES = 8,
    SUM_BYTES = 8,
    TOPICS_HEAD_BYTES = 16, /* the terms before a block's entries */
    FRAME_BYTES = BLOCK_FILE_CONTENT_AT + SUM_BYTES,
    READ_ATTEMPTS = 3, /* errors of network storage often pass */
    PAGE_BYTES = 4096, /* the unit in which reads fail */
    SEARCH_BYTES = 16 * PAGE_BYTES,
};

static const char *const magics[] = {
    [BLOCK_FILE_TOPICS] = "WEFTTOP1",
    [BLOCK_FILE_SESSIONS] = "WEFTSES1",
    [BLOCK_FILE_BACKUP] = "WEFTBAK1",
};

/* ---- writing ---- */

bool block_file_write_header(int fd, enum block_file_kind kind, uint64_t mark)
{
    uint8_t header[BLOCK_FILE_HEADER_BYTES];
    struct writer writer;
    writer_init(&writer, header, sizeof(header));
    writer_span(&writer, span_of(magics[kind], MAGIC_BYTES));
    writer_u64(&writer, mark);
    return disk_write(fd, header, sizeof(header));
}

/* A message that is split into pieces is always large. The first piece begins with the length of
 * the operation, and then its type. */
static bool is_large_message(const struct durable_op *op)
{
    enum { TYPE_BYTES_MAX = 16 };
    uint8_t type[TYPE_BYTES_MAX];
    struct writer writer;
    struct reader reader;
    struct message message;
    enum error error;
    reader_init(&reader, op->bytes);
    if (op->type == DURABLE_MESSAGE)
        return message_next(&reader, &message, &error) &&
               message.body.bytes > TOPIC_VALUE_BYTES_MAX;
    if (op->type != DURABLE_PIECE || op->offset != 0)
        return false;
    writer_init(&writer, type, sizeof type);
    schema_encode(&durable_op_schema, &(struct durable_op){.type = DURABLE_MESSAGE}, &writer);
    size_t bytes = sizeof type - writer.left;
    (void)reader_u32(&reader);
    return span_equal(reader_span(&reader, bytes), span_of(type, bytes));
}

static bool has_large_message(struct span content)
{
    enum { PIECE_BYTES_MIN = 256 * 1024 }; /* of a first piece; most blocks are smaller */
    struct durable_block block;
    struct durable_op op;
    enum error error;
    if (content.bytes < PIECE_BYTES_MIN || !durable_block_decode(content, &block))
        return false;
    while (schema_group_next(&durable_op_schema, &block.ops, &op, &error)) {
        if (is_large_message(&op))
            return true;
    }
    return false;
}

static bool has_large_value(struct span content)
{
    struct topic_entry entry;
    enum error error;
    if (content.bytes <= TOPIC_VALUE_BYTES_MAX)
        return false;
    struct span rest = span_of(content.data + TOPICS_HEAD_BYTES, content.bytes - TOPICS_HEAD_BYTES);
    while (topic_entry_next(&rest, &entry, &error)) {
        if (entry.value.bytes > TOPIC_VALUE_BYTES_MAX)
            return true;
    }
    return false;
}

bool block_file_needs_upgrade(enum block_file_kind kind, struct span content)
{
    return kind == BLOCK_FILE_SESSIONS ? has_large_message(content) : has_large_value(content);
}

bool block_file_upgrade(int fd)
{
    int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags & ~O_APPEND) != 0) /* or pwrite would append */
        return false;
    bool is_written = pwrite(fd, "2", 1, MAGIC_BYTES - 1) == 1;
    return fcntl(fd, F_SETFL, flags) == 0 && is_written && fdatasync(fd) == 0;
}

static void write_block_head(uint8_t *block, uint64_t mark, size_t content_bytes)
{
    struct writer writer;
    writer_init(&writer, block, BLOCK_FILE_CONTENT_AT);
    writer_u64(&writer, mark);
    writer_u32(&writer, (uint32_t)content_bytes);
}

size_t block_file_seal(uint8_t *block, uint64_t mark, size_t content_bytes)
{
    struct writer writer;
    size_t sum_at = BLOCK_FILE_CONTENT_AT + content_bytes;
    write_block_head(block, mark, content_bytes);
    writer_init(&writer, block + sum_at, SUM_BYTES);
    writer_u64(&writer, disk_checksum(block, sum_at));
    return sum_at + SUM_BYTES;
}

/* ---- reading ---- */

static uint64_t u64_at(const uint8_t *bytes)
{
    struct reader reader;
    reader_init(&reader, span_of(bytes, sizeof(uint64_t)));
    return reader_u64(&reader);
}

static size_t content_bytes_of(const uint8_t *block)
{
    struct reader reader;
    reader_init(&reader, span_of(block + MARK_BYTES, sizeof(uint32_t)));
    return reader_u32(&reader);
}

static bool has_valid_sum(const uint8_t *block, size_t content_bytes)
{
    size_t sum_at = BLOCK_FILE_CONTENT_AT + content_bytes;
    return u64_at(block + sum_at) == disk_checksum(block, sum_at);
}

/* Returns the number of bytes read, which is lower at the end and before an unreadable page. */
static size_t read_bytes(struct block_reader *reader, uint64_t at, uint8_t *into, size_t wanted)
{
    size_t done = 0;
    uint64_t left = at < reader->bytes ? reader->bytes - at : 0;
    size_t count = wanted < left ? wanted : (size_t)left;
    for (int failures = 0; done < count && failures < READ_ATTEMPTS;) {
        ssize_t got = disk_pread(reader->fd, into + done, count - done, (off_t)(at + done));
        if (got == 0)
            break;
        if (got > 0) {
            done += (size_t)got;
        } else if (errno != EINTR) {
            reader->damage.read_error = errno;
            failures++;
        }
    }
    return done;
}

/* Reads the block at that offset, whatever its mark. Returns its size, or 0 if it is not intact. */
static size_t read_block(struct block_reader *reader, uint64_t at)
{
    uint8_t *block = reader->block;
    if (read_bytes(reader, at, block, BLOCK_FILE_CONTENT_AT) < BLOCK_FILE_CONTENT_AT)
        return 0;
    size_t bytes = content_bytes_of(block), rest = bytes + SUM_BYTES;
    if (bytes > BLOCK_FILE_CONTENT_MAX ||
        read_bytes(reader, at + BLOCK_FILE_CONTENT_AT, block + BLOCK_FILE_CONTENT_AT, rest) < rest)
        return 0;
    return has_valid_sum(block, bytes) ? FRAME_BYTES + bytes : 0;
}

/* Returns the first offset from `at` on where a block may begin, or the file's size. */
static uint64_t find_block(struct block_reader *reader, uint64_t at)
{
    uint8_t head[BLOCK_FILE_CONTENT_AT];
    write_block_head(head, reader->mark, 0);
    while (at < reader->bytes) {
        size_t got = read_bytes(reader, at, reader->block, SEARCH_BYTES);
        const uint8_t *found = memmem(reader->block, got, head, MARK_BYTES);
        if (found != NULL)
            return at + (uint64_t)(found - reader->block);
        if (got == SEARCH_BYTES)
            at += got - (MARK_BYTES - 1);
        else
            at = ((at + got) / PAGE_BYTES + 1) * PAGE_BYTES;
    }
    return reader->bytes;
}

static void add_damage(struct block_damage *damage, uint64_t at, uint64_t bytes)
{
    if (damage->bytes == 0)
        damage->first_at = at;
    damage->bytes += bytes;
}

static enum block_file_kind identify_magic(const uint8_t *header, size_t bytes, bool *is_damaged)
{
    const size_t version_at = MAGIC_BYTES - 1;
    for (enum block_file_kind kind = BLOCK_FILE_TOPICS; kind <= BLOCK_FILE_BACKUP; kind++) {
        unsigned wrong = 0;
        for (size_t i = 0; i < bytes && i < MAGIC_BYTES; i++)
            wrong += header[i] != (uint8_t)magics[kind][i];
        bool is_upgraded = header[version_at] == '2';
        wrong -= is_upgraded;
        if (wrong == 0)
            return kind;
        if (wrong > 1 || bytes < MAGIC_BYTES)
            continue;
        *is_damaged = true;
        bool is_later = !is_upgraded && header[version_at] >= '2' && header[version_at] <= '9';
        return is_later ? BLOCK_FILE_LATER : kind;
    }
    return BLOCK_FILE_FOREIGN;
}

enum block_file_kind block_file_open(struct block_reader *reader, int fd, uint8_t *block)
{
    uint8_t header[BLOCK_FILE_HEADER_BYTES] = {0};
    struct stat status;
    bool is_damaged = false;
    *reader = (struct block_reader){.fd = fd, .block = block};
    if (fstat(fd, &status) != 0)
        return BLOCK_FILE_UNREADABLE;
    reader->bytes = (uint64_t)status.st_size;
    size_t got = read_bytes(reader, 0, header, sizeof(header));
    if (got < sizeof(header) && got < reader->bytes) {
        errno = reader->damage.read_error != 0 ? reader->damage.read_error : EIO;
        return BLOCK_FILE_UNREADABLE;
    }
    enum block_file_kind kind = identify_magic(header, got, &is_damaged);
    reader->mark = u64_at(header + MAGIC_BYTES);
    if (kind <= BLOCK_FILE_BACKUP && read_block(reader, sizeof(header)) > 0 &&
        u64_at(block) != reader->mark) {
        reader->mark = u64_at(block);
        is_damaged = true;
    }
    if (is_damaged)
        add_damage(&reader->damage, 0, got);
    return kind;
}

/* Returns whether the bytes from `at` to the end are the beginning of one block. A whole block with
 * a wrong length looks similar, but its checksum holds with the right length. */
static bool is_torn(struct block_reader *reader, uint64_t at)
{
    uint8_t *block = reader->block;
    uint64_t left = reader->bytes - at;
    if (left >= BLOCK_FILE_BLOCK_MAX || read_bytes(reader, at, block, (size_t)left) < left)
        return false;
    if (left < FRAME_BYTES)
        return true;
    size_t declared = content_bytes_of(block), present = (size_t)left - FRAME_BYTES;
    if (u64_at(block) != reader->mark || declared <= present || declared > BLOCK_FILE_CONTENT_MAX)
        return false;
    write_block_head(block, reader->mark, present);
    return !has_valid_sum(block, present);
}

void block_file_scan(struct block_reader *reader, block_file_visit_fn *visit, void *user)
{
    uint64_t at = BLOCK_FILE_HEADER_BYTES;
    if (reader->bytes < at && reader->damage.bytes == 0)
        reader->damage.torn_bytes = reader->bytes;
    while (at < reader->bytes) {
        size_t bytes = read_block(reader, at);
        if (bytes > 0 && u64_at(reader->block) == reader->mark) {
            if (!visit(user, span_of(reader->block + BLOCK_FILE_CONTENT_AT, bytes - FRAME_BYTES)))
                add_damage(&reader->damage, at, bytes);
            at += bytes;
            continue;
        }
        uint64_t next = find_block(reader, at + 1);
        if (next == reader->bytes && is_torn(reader, at))
            reader->damage.torn_bytes = next - at;
        else
            add_damage(&reader->damage, at, next - at);
        at = next;
    }
}

bool block_file_describe(const struct block_damage *damage, char text[BLOCK_FILE_DESCRIPTION_BYTES])
{
    const char *cause = damage->read_error != 0 ? strerror(damage->read_error)
                        : damage->first_at == 0 ? "wrong header"
                                                : "invalid block";
    if (damage->bytes > 0)
        snprintf(text, BLOCK_FILE_DESCRIPTION_BYTES,
                 "%" PRIu64 " bytes are unreadable, the first at offset %" PRIu64 " (%.100s)",
                 damage->bytes, damage->first_at, cause);
    else if (damage->read_error != 0)
        snprintf(text, BLOCK_FILE_DESCRIPTION_BYTES,
                 "a read failed (%.100s), but succeeded when it was repeated", cause);
    return damage->bytes > 0 || damage->read_error != 0;
}
