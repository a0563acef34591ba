/* lost_reports.h - passes the records of lost_nodes.h on to nodes that have not seen the loss:
 * through the directory to joiners and to members that were cut off, and through the sessions file
 * to this node's next instance. The file also lists the members, so that after a power cut of all
 * nodes, those that start first expect the others.
 *
 * Until the cluster has had a named session, nothing is stored. Only removals are reported then,
 * and silent nodes once a member has joined after their loss. The smaller side of a partition
 * always reports its absent nodes, and its roster (side_roster.h).
 * Memory: a directory entry for each report. */
#ifndef WEFT_MESH_SERVICE_BASE_LOST_REPORTS_H
#define WEFT_MESH_SERVICE_BASE_LOST_REPORTS_H

#include "mesh/service_base/lost_nodes.h"

void lost_reports_init(struct service_env *env);
void lost_reports_clear(const struct service_env *env);

/* Records that the cluster has named sessions. */
void lost_reports_enable(const struct service_env *env);

/* Schedules a review if a new directory entry with the kind of names is a report. */
void lost_reports_note_entry(const struct service_env *env, const struct handler *handler);

/* Merges the members' reports, and updates this node's own. A timer calls it after every change. */
void lost_reports_review(const struct service_env *env);

/* Writes the list for the sessions file, and returns its size. Without a writer, only measures. */
size_t lost_reports_save(const struct service_env *env, struct writer *writer);

/* Replaces the table of a starting node by such a list, up to its first malformed row. */
void lost_reports_load(const struct service_env *env, struct span list);

#endif
