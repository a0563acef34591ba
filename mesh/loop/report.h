/* report.h - results that combine several modules: the address list for clients, MEMBERS, VERDICTS,
 * this node's part of STATUS, and statistics. They are built in scratch memory. */
#ifndef WEFT_MESH_LOOP_REPORT_H
#define WEFT_MESH_LOOP_REPORT_H

#include "mesh/loop/core.h"

/* Updates the list of node addresses that sessions send to their clients, if it has changed. */
void report_addresses(struct mesh *mesh);

/* Schedules that update after a change of membership. If a member has joined, connected clients
 * then receive the list. Losses are not announced: a node that is cut off would make its clients
 * forget the very nodes that they need next. */
void report_members_changed(struct mesh *mesh, bool has_joined);

/* Refreshes the node status that the services read. */
void report_status(struct mesh *mesh);

/* Executes a deferred MEMBERS, VERDICTS or room query, if there is one. */
void report_deferred_command(struct mesh *mesh);

/* Implements mesh_get_stats. */
void report_stats(struct mesh *mesh, struct mesh_stats *stats);

/* Refreshes the gauges of the inboxes' limits and losses. Call it about once a second. */
void report_inboxes(struct mesh *mesh);

/* Copies the outbox's totals to the counters. */
void report_totals(struct mesh *mesh);

/* Returns whether an operator has removed that node. `mesh` is a struct mesh. */
bool report_is_removed(const void *mesh, uint64_t instance);

#endif
