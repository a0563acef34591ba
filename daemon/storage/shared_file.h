/* shared_file.h - persists the shared configuration on this node's disk:
 *
 *   "WEFTSHD1", the documents as groups of shared_document, and the FNV-1a of all that (u64)
 *
 * The file contains password hashes, so only its owner may read it. It is replaced atomically, and
 * a file that cannot be read is never touched. Reading and writing block on the disk. */
#ifndef WEFT_DAEMON_STORAGE_SHARED_FILE_H
#define WEFT_DAEMON_STORAGE_SHARED_FILE_H

#include "daemon/base/core_input.h"
#include "daemon/base/worker.h"
#include "daemon/storage/disk.h"
#include "proto/span.h"

enum {
    SHARED_FILE_BYTES_MAX = 4 * 1024 * 1024, /* eight documents have 2.7 MB at most */
};

struct shared_file {
    uint8_t *block;
    size_t bytes;
    struct span documents; /* inside the block; empty: there is no file yet */
};

/* Reads the file, if it exists, and checks that its directory is writable. Returns false, with
 * nothing to clear, if the file is damaged, from a later version, or accessible to others. */
bool shared_file_read(const char *path, struct shared_file *file, char errmsg[DISK_ERRMSG_BYTES]);

/* Reads an open file without validating it. Returns false with errno. Clear it either way. */
bool shared_file_load(int fd, struct shared_file *file);

/* Validates `block` and `bytes`, and sets `documents`. path: for the message. */
bool shared_file_validate(struct shared_file *file, const char *path,
                          char errmsg[DISK_ERRMSG_BYTES]);

/* Wipes and frees what was read. */
void shared_file_clear(struct shared_file *file);

/* Replaces the file atomically (write, fsync, rename). Returns false with errno. */
bool shared_file_write(const char *path, struct span documents);

/* Writes the file on a worker thread, because a disk can be slow or full, and retries a failed
 * write every minute. The thread has a copy of the documents, which is wiped afterwards. */

struct shared_writer_job;

struct shared_writer {
    struct worker worker;
    struct shared_writer_job *job; /* NULL: shared.file is not set */
    struct span newest;            /* the documents to persist; borrowed */
    uint64_t number;               /* of their MESH_SHARED */
    bool is_due;                   /* neither persisted nor submitted to the thread */
    uint64_t next_ns;              /* no attempt before */
    uint64_t unsaved_ns;           /* since when the file is behind; 0: it is current */
    bool is_in_progress, is_failing;
    bool is_unsaved; /* set by shared_file_writer_clear: the file lacks the newest documents */
};

/* Starts the thread, which writes to that path: see worker_open. */
bool shared_file_writer_open(struct shared_writer *writer, struct poller *poller, const char *path);

/* Persists these documents as soon as the thread is free, superseding older ones. They must stay
 * valid until the next call. The result is submitted to the core, immediately or later. */
void shared_file_writer_submit(struct shared_writer *writer, struct core_input *core,
                               struct input_batch *batch, uint64_t number, struct span documents);

/* Submits the result of a write to the core, and the gauge shared_file_unsaved_seconds. */
void shared_file_writer_on_complete(struct shared_writer *writer, struct core_input *core,
                                    struct input_batch *batch);

/* Retries a failed write once a minute has passed, and replaces a file that was deleted. */
void shared_file_writer_retry(struct shared_writer *writer, struct core_input *core,
                              struct input_batch *batch);

/* Waits up to 3 s for the thread, then makes a last attempt to write unpersisted documents. Returns
 * false if the thread hangs; the process must then use _exit. */
bool shared_file_writer_clear(struct shared_writer *writer);

#endif
