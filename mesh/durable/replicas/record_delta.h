/* record_delta.h - a STATE may omit the leading subscriptions that its receiver has already, so
 * that a session which subscribes to one topic at a time does not send all of them each time. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_RECORD_DELTA_H
#define WEFT_MESH_DURABLE_REPLICAS_RECORD_DELTA_H

#include "mesh/durable/durable_state.h"

/* Returns whether the replica, which may be NULL, has what a valid STATE omits. */
bool record_delta_fits(const struct named *named, const struct durable_op *op);

/* Replaces the replica's record with the completed one of such a STATE. */
void record_delta_apply(struct durable *durable, struct named *named, const struct durable_op *op);

#endif
