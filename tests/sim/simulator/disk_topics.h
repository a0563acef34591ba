/* disk_topics.h - does the daemon's part for topics on the disk: once a second a node writes what
 * has changed, and some time later the disk has it. What it does not have yet is lost with the
 * power, in parts: later blocks may be there without earlier ones.
 * With --defaults, a node also has the daemon's state file, and learns that its disk is full.
 * Memory: disk_topics_destroy frees all. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_DISK_TOPICS_H
#define WEFT_TESTS_SIM_SIMULATOR_DISK_TOPICS_H

#include "mesh/mesh.h"

struct disk_topics;
struct world;
struct event_queue_event;

struct disk_topics *disk_topics_new(uint32_t nodes);
void disk_topics_destroy(struct disk_topics **disks);

/* Gives a node that has just been created what its disk has, and plans its first write. */
void disk_topics_read(struct world *world, uint32_t node, const struct mesh_input *clocks);

/* Handles EVENT_SAVE: the node writes, or its disk has what was written. */
void disk_topics_due(struct world *world, const struct event_queue_event *event);

/* Starts to write the files for which the core waits. */
void disk_topics_after_pull(struct world *world, uint32_t node);

/* Makes about half of the disks slow until their nodes restart. A power cut is then likely to fall
 * between a premature acknowledgement and its fsync. */
void disk_topics_slow_down(struct world *world);

/* Writes what has changed of topics and named sessions, as a node does before it exits. */
void disk_topics_flush(struct world *world, uint32_t node);

/* Writes and syncs all files of a node that has stopped gracefully, unless its disk is full. */
void disk_topics_close(struct world *world, uint32_t node);

/* Ends a node as a power cut does. */
void disk_topics_cut(struct world *world, uint32_t node);

/* Gives a stopped node an empty disk. */
void disk_topics_wipe(struct world *world, uint32_t node);

/* Makes a disk full, or no longer: the node can write nothing then. */
void disk_topics_fill(struct world *world, uint32_t node, bool is_full);

/* A watcher's callback: schedules a new file if the node reports that the old one is outdated. */
void disk_topics_on_notice(void *disks, struct world *world, uint32_t node,
                           const struct mesh_notice *notice);

#endif
