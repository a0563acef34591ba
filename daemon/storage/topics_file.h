/* topics_file.h - persistence of topics: an append-only file with background compaction.
 *
 * Each block holds what mesh_persist_changes wrote; block_file.h has the framing. The sessions file
 * beside it works in the same way, with mesh_persist_session_changes and a thread of its own.
 *
 * A thread appends what has changed, and syncs: once a second, or as soon as it is free if the core
 * waits for the disk. When more than half is outdated, or topics.purge demands it, it also writes
 * everything into FILE.new, which then replaces the file. Until then changes go into both, so FILE
 * alone is always complete.
 *
 * Bytes that the node could not use are never truncated or replaced before quarantine.h has kept
 * them. If that fails, FILE stays and only grows.
 * Memory: one block. */
#ifndef WEFT_DAEMON_STORAGE_TOPICS_FILE_H
#define WEFT_DAEMON_STORAGE_TOPICS_FILE_H

#include "daemon/base/core_input.h"
#include "daemon/base/worker.h"
#include "daemon/config/config.h"
#include "daemon/storage/quarantine.h"

#define TOPICS_FILE_SESSIONS_SUFFIX ".sessions"

struct topics_job;

/* Identifies a file's content, because the file only grows. Zero for an empty file. */
struct topics_file_end {
    uint64_t mark, bytes;
};

struct topics_file {
    const char *path;       /* NULL: topics.file is not set */
    struct topics_job *job; /* the thread's while `is_in_progress` */
    struct worker worker;
    bool is_restored;
    bool is_in_progress;
    bool is_unsynced;          /* the disk may lack changes that were written */
    bool is_batch_open;        /* the changes of this round need another block */
    bool has_sync_failed;      /* written changes may be lost until the next compaction */
    bool is_failing;           /* the file lacks changes because of an error */
    bool is_rewriting;         /* FILE.new is being written */
    bool is_dumped;            /* it has every part of mesh_persist_all */
    bool must_rewrite;         /* the file is incomplete or damaged */
    bool has_stale_times;      /* the wall clock was stepped after parts of it were written */
    int64_t wall_offset_ms;    /* from the monotonic clock, as the file's times assume it */
    bool syncs_always;         /* topics.fsync */
    uint64_t sealed, reported; /* the last batch of the core; the last one known to it */
    uint64_t syncs;            /* of changes, since the start */
    uint32_t cursor;           /* of mesh_persist_all */
    enum quarantine_reason quarantine; /* why the next compaction keeps the old file */
    uint32_t copies;                   /* as quarantine_count last returned */
    uint32_t sync_delay_ms;            /* topics.fsync_delay */
    uint32_t purge_ms;                 /* topics.purge */
    uint64_t purge_ns;                 /* when that requires a compaction; UINT64_MAX: never */
    uint64_t content_bytes;            /* the core's topics and messages in the previous round */
    uint64_t batch_ns;                 /* when this round began */
    uint64_t saved_ns;                 /* all changes before it are on disk */
    uint64_t round_ns;                 /* when changes are written next */
    uint64_t synced_ns;                /* time of the last sync */
    uint64_t part_ns;                  /* when the next part of FILE.new is written */
    uint64_t wake_ns;                  /* no call of topics_file_persist is needed before */
    uint64_t whole_bytes;              /* file size after the last compaction */
    uint64_t failed_ns;                /* since when writes fail; 0: they succeed */
    uint64_t next_log_ns;              /* when that is logged again */
    /* As topics_file_restore found the file, or topics_file_flush left it: */
    struct topics_file_end end;
    bool is_complete; /* nothing is known to be damaged or unwritten */
    bool is_unsaved;  /* set by topics_file_flush: the disk lacks acknowledged changes */
};

/* Validates the header of topics.file, if set. With is_run, also creates the file if necessary and
 * locks it against other nodes. A configuration check only warns about a missing directory. */
bool topics_file_open(struct topics_file *file, struct config *config, bool is_run,
                      struct config_error *error);

/* Does the same for the sessions file. */
bool topics_file_open_sessions(struct topics_file *file, struct config *config, bool is_run,
                               struct config_error *error);

/* Starts the thread. Call it before any port is open: see worker_open. */
bool topics_file_start(struct topics_file *file, struct poller *poller);

/* Restores the file's topics into the core. Call it before the core's first input. */
void topics_file_restore(struct topics_file *file, struct core_input *core, struct logger *logger);

/* Submits the next block to the thread if it is free and a write is due. Call it each iteration. */
void topics_file_persist(struct topics_file *file, struct core_input *core, struct logger *logger);

/* Makes the next round due at once if the core waits for it. */
void topics_file_after_pull(struct topics_file *file, const struct mesh *mesh);

/* Handles the core's notice that the file was outdated: keeps a backup and writes a new file. */
void topics_file_on_notice(struct topics_file *file, const struct mesh_notice *notice);

/* Handles the result of a write. */
void topics_file_on_complete(struct topics_file *file, struct core_input *core,
                             struct logger *logger);

/* Returns the gauge topics_file_unsaved_seconds. */
uint64_t topics_file_unsaved_s(const struct topics_file *file, uint64_t now_ns);

/* Logs a disk that is too slow, which returns no error that could be logged. */
void topics_file_log_stall(struct topics_file *file, struct logger *logger, uint64_t now_ns);

/* Returns the gauge topics_file_copies. It includes a copy that is due. */
uint32_t topics_file_copies(const struct topics_file *file);

/* Writes the remaining changes and stops the thread. mesh may be NULL. Returns false if the thread
 * hangs; the process must then use _exit. */
bool topics_file_flush(struct topics_file *file, struct mesh *mesh, struct logger *logger);

/* Closes and unlocks a flushed file. */
void topics_file_close(struct topics_file *file);

#endif
