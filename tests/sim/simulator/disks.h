/* disks.h - does the daemon's part for the shared configuration of simulated nodes: derives the
 * rights, and writes documents to a disk that outlives the node's process. Writing takes some
 * milliseconds, and is in vain if the process ends before.
 * Memory: disks_destroy frees all. */
#ifndef WEFT_TESTS_SIM_SIMULATOR_DISKS_H
#define WEFT_TESTS_SIM_SIMULATOR_DISKS_H

#include "mesh/mesh.h"
#include "mesh/shared_config/shared_acl.h"

struct disks;
struct world;
struct event_queue_event;

struct disks *disks_new(uint32_t nodes);
void disks_destroy(struct disks **disks);

/* Returns whether the node takes part. One in four has no shared.file, and does not. */
bool disks_is_shared(const struct world *world, uint32_t node);

/* Configures a node that is about to start: with what its disk has. */
void disks_read(struct world *world, uint32_t node);

/* Carries out MESH_SHARED. disks_next then gives the input that must come next; false: none. */
void disks_judge(struct world *world, uint32_t node, const struct mesh_output *output);
bool disks_next(struct world *world, uint32_t node, struct mesh_input *input);

/* Ends the write that EVENT_WRITTEN stands for, and makes the input that says so. */
void disks_written(struct world *world, const struct event_queue_event *event,
                   struct mesh_input *input);

/* Returns the documents on a node's disk, as groups. */
struct span disks_kept(const struct world *world, uint32_t node);

#endif
