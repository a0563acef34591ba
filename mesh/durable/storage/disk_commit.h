/* disk_commit.h - holds back the tickets that may commit only once the sessions file has them: all
 * with `topics.fsync: always`, and by default those with a change that no replica confirms.
 * Memory: none; its state is in struct session_file. */
#ifndef WEFT_MESH_DURABLE_STORAGE_DISK_COMMIT_H
#define WEFT_MESH_DURABLE_STORAGE_DISK_COMMIT_H

#include <stdint.h>

struct durable;

/* Lets the ticket commit only once it is on disk, because no replica will confirm it. */
void disk_commit_await(struct durable *durable, uint64_t ticket);

/* Records what is on disk, and requests the fsyncs for which closed tickets wait. */
void disk_commit_track_tickets(struct durable *durable);

/* Returns the last ticket that need not wait for the disk. */
uint64_t disk_commit_last_saved(const struct durable *durable);

#endif
