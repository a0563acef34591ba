/* disk.h - file helpers for persistence. All functions may block on the disk. */
#ifndef WEFT_DAEMON_STORAGE_DISK_H
#define WEFT_DAEMON_STORAGE_DISK_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "proto/span.h"

enum { DISK_ERRMSG_BYTES = 768, DISK_PATH_BYTES = 512 };

/* pread, unless a test has replaced it to inject read errors. */
extern ssize_t (*disk_pread)(int fd, void *bytes, size_t count, off_t at);

/* Formats an error message and returns false, for `return disk_fail(..)`. Preserves errno. */
bool disk_fail(char errmsg[DISK_ERRMSG_BYTES], const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* The checksum of the stored formats: 64-bit FNV-1a. */
uint64_t disk_checksum(const uint8_t *bytes, size_t count);

/* Writes the path's directory, with its slash. */
void disk_folder(const char *path, char folder[DISK_PATH_BYTES]);

/* Writes the path of the file itself if `path` is a symbolic link, even a dangling one, so that a
 * rename replaces the file and not the link. Leaves room for a suffix. Returns false with errno. */
bool disk_follow_links(const char *path, char target[DISK_PATH_BYTES]);

/* Returns whether a file can be created in the path's directory. */
bool disk_has_folder(const char *path, char errmsg[DISK_ERRMSG_BYTES]);

/* Writes all bytes. Returns false with errno; some may have been written then. */
bool disk_write(int fd, const uint8_t *bytes, size_t count);

/* Replaces a file atomically and durably, through PATH.new, with mode 600. Returns false with
 * errno. */
bool disk_replace(const char *path, const uint8_t *bytes, size_t count);

/* Syncs the path's directory. Returns false with errno. */
bool disk_sync_folder(const char *path);

/* A sealed file has a magic (seven letters and a version digit), a body, and a checksum of both. */
enum { DISK_MAGIC_BYTES = 8, DISK_SEAL_BYTES = DISK_MAGIC_BYTES + 8 };
enum disk_seal { DISK_SEAL_VALID, DISK_SEAL_FOREIGN, DISK_SEAL_OTHER_VERSION, DISK_SEAL_DAMAGED };

/* Seals the body that is at DISK_MAGIC_BYTES in the block. Returns the size of the file. */
size_t disk_seal(uint8_t *block, const char *magic, size_t body_bytes);

/* Checks a sealed file, and sets *body if it is valid. A truncated file is damaged. */
enum disk_seal disk_unseal(struct span file, const char *magic, struct span *body);

#endif
