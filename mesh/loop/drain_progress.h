/* drain_progress.h - records how far a drain has come. It takes no steps itself, so the event pump
 * and the shutdown can call it while drain.c is calling them. */
#ifndef WEFT_MESH_LOOP_DRAIN_PROGRESS_H
#define WEFT_MESH_LOOP_DRAIN_PROGRESS_H

#include "mesh/sessions/sessions.h"

struct mesh;

/* Retains a session that another node has claimed while its client still uses this node. Returns
 * false if it must be closed. */
bool drain_progress_retain(struct mesh *mesh, struct session *session);

/* Ends the drain, if there is one, and counts and logs its outcome. */
void drain_progress_end(struct mesh *mesh);

#endif
