/* block_file.h - the framing of data files and backups, and a reader that skips damage.
 *
 *     file   "WEFTTOP1", "WEFTSES1" or "WEFTBAK1", mark (u64), then blocks
 *     block  mark (u64), bytes (u32), that many bytes of content, sum (u64)
 *
 * The mark is random and constant within a file, so a reader finds the next block after a damaged
 * one, and no topic's value can pass for a block. The sum is the FNV-1a of all that precedes it in
 * the block. Numbers are little-endian.
 *
 * Version 2 ("WEFTTOP2" and so on) differs only in that values and messages may exceed 1 MiB.
 * Readers of version 1 would drop those, so a file is upgraded before it gets the first one.
 * Memory: the caller provides a buffer of BLOCK_FILE_BLOCK_MAX bytes. */
#ifndef WEFT_DAEMON_STORAGE_BLOCK_FILE_H
#define WEFT_DAEMON_STORAGE_BLOCK_FILE_H

#include "mesh/mesh.h"

enum {
    BLOCK_FILE_HEADER_BYTES = 16,
    BLOCK_FILE_CONTENT_AT = 12,
    BLOCK_FILE_CONTENT_MAX = MESH_PERSIST_BYTES_MAX + 1, /* a backup adds the record type */
    BLOCK_FILE_BLOCK_MAX = BLOCK_FILE_CONTENT_AT + BLOCK_FILE_CONTENT_MAX + 8,
    BLOCK_FILE_DESCRIPTION_BYTES = 256,
};

enum block_file_kind {
    BLOCK_FILE_TOPICS, /* also an empty file, and one that ends within the header */
    BLOCK_FILE_SESSIONS,
    BLOCK_FILE_BACKUP,
    BLOCK_FILE_LATER, /* another format version */
    BLOCK_FILE_FOREIGN,
    BLOCK_FILE_UNREADABLE, /* the header cannot be read; see errno */
};

struct block_damage {
    uint64_t bytes;      /* unreadable, except for a torn tail */
    uint64_t first_at;   /* offset of the first of those */
    uint64_t torn_bytes; /* of a last block that ends early, as after an interrupted write */
    int read_error;      /* errno of a read that failed, even if a retry succeeded */
};

struct block_reader {
    int fd;
    uint8_t *block;
    uint64_t bytes; /* the file's size when it was opened; later appends are ignored */
    uint64_t mark;
    struct block_damage damage;
};

/* Receives the content of an intact block. Returns false if it is malformed, which is damage. */
typedef bool block_file_visit_fn(void *user, struct span content);

/* Writes the header of a file of kind TOPICS, SESSIONS or BACKUP. Returns false with errno. */
bool block_file_write_header(int fd, enum block_file_kind kind, uint64_t mark);

/* Returns whether the content of a block of TOPICS or SESSIONS needs version 2. */
bool block_file_needs_upgrade(enum block_file_kind kind, struct span content);

/* Sets version 2 in the header of a regular file, and syncs it. Returns false with errno. */
bool block_file_upgrade(int fd);

/* Frames the content at block + BLOCK_FILE_CONTENT_AT. Returns the block's size. */
size_t block_file_seal(uint8_t *block, uint64_t mark, size_t content_bytes);

/* Reads the header of a regular file. One wrong byte in the format's name counts as damage, and so
 * does a mark that differs from that of an intact first block, which is then used. */
enum block_file_kind block_file_open(struct block_reader *reader, int fd, uint8_t *block);

/* Visits all intact blocks in order, and records the rest in reader->damage. */
void block_file_scan(struct block_reader *reader, block_file_visit_fn *visit, void *user);

/* Describes the unreadable bytes and read errors. Returns false if there are none. */
bool block_file_describe(const struct block_damage *damage,
                         char text[BLOCK_FILE_DESCRIPTION_BYTES]);

#endif
