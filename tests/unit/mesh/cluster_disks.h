/* cluster_disks.h - the sessions files of test nodes, in memory. Nothing is written unless a test
 * asks for it, so the test decides how far a file lags behind its node at a crash.
 * Memory: cluster_disks_clear frees all. */
#ifndef WEFT_TESTS_UNIT_MESH_CLUSTER_DISKS_H
#define WEFT_TESTS_UNIT_MESH_CLUSTER_DISKS_H

#include "tests/unit/mesh/cluster.h"

/* Lets all nodes persist their sessions. Call it after cluster_begin. */
void cluster_disks_begin(void);
void cluster_disks_clear(void);

/* Appends the node's unsaved changes to its file. Returns whether there were any. */
bool cluster_disks_save(uint32_t node);

/* Appends only their next block. */
bool cluster_disks_save_block(uint32_t node);

/* Replaces the node's file by a dump of all that it has. */
void cluster_disks_compact(uint32_t node);

/* Completes the fsyncs for which a running node waits. Only its sessions are kept. */
void cluster_disks_sync(uint32_t node);

/* Starts a new instance of a crashed node from its file, and lets no time pass.
 *   seed  the node that it joins; itself: none */
void cluster_disks_restore(uint32_t node, uint32_t seed);

#endif
