/* backup.h - `weftd --backup`, `--verify` and `--restore`, which work on a node's files without
 * starting or contacting a node. backup_file.h has the format.
 * Memory: four blocks and the shared file, whatever the number of topics. */
#ifndef WEFT_DAEMON_STORAGE_BACKUP_H
#define WEFT_DAEMON_STORAGE_BACKUP_H

#include "daemon/config/options.h"
#include "daemon/storage/disk.h"

/* The values are weftd's exit codes. */
enum backup_result {
    BACKUP_OK = 0,
    BACKUP_FAILED = 1,  /* damage, or an I/O error */
    BACKUP_REFUSED = 2, /* wrong arguments or settings; nothing was changed */
};

enum { BACKUP_REPORT_BYTES = 3 * DISK_ERRMSG_BYTES };

/* Each of these three writes a summary or the error into `report`. */

/* Copies topics.file, its sessions file and shared.file into a backup, which replaces an earlier
 * one atomically. The path "-" is standard output. Fails if a file is damaged, or if it is stale
 * and that is not accepted. */
enum backup_result backup_create(const struct config *config, const char *path, bool accepts_stale,
                                 char report[BACKUP_REPORT_BYTES]);

/* Checks all of a backup, a topics file, a sessions file or a shared file. */
enum backup_result backup_verify(const char *path, char report[BACKUP_REPORT_BYTES]);

/* Creates topics.file and shared.file from a backup or a topics file, unless they have data. What
 * is readable of a damaged backup is left in FILE.partial. shard: "I/N", or NULL for all
 * sessions. */
enum backup_result backup_restore(const struct config *config, const char *path, const char *shard,
                                  char report[BACKUP_REPORT_BYTES]);

/* Runs the action of the command line and prints its report. Returns the exit code. */
int backup_run(const struct options *options, struct config *config);

#endif
