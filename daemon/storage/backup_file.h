/* backup_file.h - writes backups, for both weftd and weftctl, and the files of a restore.
 *
 * A backup has the framing of block_file.h. Each block begins with its record type (u8):
 *
 *     1 SHARED    the next piece of shared.file
 *     2 TOPICS    the content of one block of topics.file
 *     3 END       the number of blocks before it (u64), and when it was taken (u64, Unix ms)
 *     4 SESSIONS  the content of one block of the sessions file
 *
 * Without END, a backup that was truncated between two blocks would look complete.
 * Memory: one block, inside the struct. */
#ifndef WEFT_DAEMON_STORAGE_BACKUP_FILE_H
#define WEFT_DAEMON_STORAGE_BACKUP_FILE_H

#include "daemon/storage/block_file.h"
#include "daemon/storage/disk.h"
#include "proto/backup.h"

enum { BACKUP_FILE_END_BYTES = 16 };

struct backup_file {
    int fd; /* -1: none, and records are discarded */
    enum block_file_kind kind;
    uint64_t mark, blocks;
    bool is_upgradable; /* it has version 1, and is no pipe, whose header cannot be changed */
    int reason;         /* errno of the first failure */
    char target[DISK_PATH_BYTES], temporary[DISK_PATH_BYTES + 16]; /* empty: nothing is replaced */
    uint8_t block[BLOCK_FILE_BLOCK_MAX];
};

/* Returns why a backup must not be written to that path, worded to follow it, or NULL. Only an
 * empty file or another backup is replaced, so that a typo destroys no data. */
const char *backup_file_check_path(struct backup_file *file, const char *path);

/* Starts a backup in a temporary file beside the path; "-" is standard output. Returns false with
 * errno. backup_file_commit or backup_file_discard must follow a success. */
bool backup_file_create(struct backup_file *file, const char *path);

/* Starts a file of any kind on a descriptor that stays the caller's. */
void backup_file_begin(struct backup_file *file, int fd, enum block_file_kind kind);

/* Appends a record of at most MESH_PERSIST_BYTES_MAX bytes. A failure sets `reason`. */
void backup_file_write(struct backup_file *file, enum backup_record type, struct span content);

/* Appends the content of shared.file, in pieces. */
void backup_file_write_shared(struct backup_file *file, struct span content);

/* Appends END, syncs the file, reads it back, and renames it. A much larger earlier backup is kept
 * under another name, with a warning on stderr. Returns false with errno. */
bool backup_file_commit(struct backup_file *file);

/* Removes the temporary file. */
void backup_file_discard(struct backup_file *file);

/* Returns whether a node has locked the open file. A starting node waits for this brief lock. */
bool backup_file_is_in_use(int fd);

#endif
