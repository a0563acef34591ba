/* subscriptions.h - what mesh/emit offers for the subscriptions of durable sessions: encoding,
 * restoring and merging them, and waiting until all nodes route by them. */
#ifndef WEFT_MESH_EMIT_API_SUBSCRIPTIONS_H
#define WEFT_MESH_EMIT_API_SUBSCRIPTIONS_H

#include "mesh/emit/routing/interest_index.h"           /* matching a path; listed interests */
#include "mesh/emit/subscriptions/barrier_requests.h"   /* requesting and polling a barrier */
#include "mesh/emit/subscriptions/cancellations.h"      /* those that the client has ended */
#include "mesh/emit/subscriptions/emit_subscriptions.h" /* records and directory entries */
#include "mesh/emit/subscriptions/replay.h"             /* resuming the replay of current values */

#endif
