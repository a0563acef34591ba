/* inboxes.h - what mesh/emit offers for the inboxes of durable sessions: reading them for replicas,
 * filling them after an adoption or a merge, and stopping and resuming their delivery. */
#ifndef WEFT_MESH_EMIT_API_INBOXES_H
#define WEFT_MESH_EMIT_API_INBOXES_H

#include "mesh/emit/delivery/following.h"    /* leaving and joining shared batches */
#include "mesh/emit/delivery/inbox.h"        /* entries by position; replicas use the same type */
#include "mesh/emit/delivery/inbox_limits.h" /* admission of merged entries; exempt copies */
#include "mesh/emit/delivery/losses.h"       /* the drops that a client has yet to learn of */
#include "mesh/emit/delivery/marks.h"        /* duplicate detection, which moves with an inbox */
#include "mesh/emit/delivery/recipient.h"    /* appending, settling, reassigning and waking */
#include "mesh/emit/delivery/releases.h"     /* level 2 positions of other copies */
#include "mesh/emit/routing/groups.h"        /* whether a group has another member */

#endif
