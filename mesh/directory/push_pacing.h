/* push_pacing.h - spaces out what a node of a large cluster sends to all others about its sessions.
 *
 * After a loss, every node adopts and resumes sessions at once. At the pace of log.c, those pushes
 * and barriers would keep overloaded nodes busy, and delay the verdicts and logins behind them. */
#ifndef WEFT_MESH_DIRECTORY_PUSH_PACING_H
#define WEFT_MESH_DIRECTORY_PUSH_PACING_H

#include "mesh/replication/log.h"
#include "proto/directory_entry.h"

/* Returns the pause between two barriers, and between two pushes of a failover's entries. It is the
 * usual interval between pushes, multiplied by the square of the stretch. */
uint64_t push_pacing_pause_ns(const struct context *context);

/* Schedules the push of an entry that is about to be appended, unless log_append is to do that. */
void push_pacing_schedule(struct log *log, const struct directory_entry *entry);

#endif
