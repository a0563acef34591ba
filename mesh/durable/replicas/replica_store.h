/* replica_store.h - the receiving side of a member's stream: stores its replicas, and dispatches
 * its other operations. */
#ifndef WEFT_MESH_DURABLE_REPLICAS_REPLICA_STORE_H
#define WEFT_MESH_DURABLE_REPLICAS_REPLICA_STORE_H

#include "mesh/durable/durable_state.h"

/* Handles REPLICATE. An error is a protocol violation, and changes nothing. */
enum error replica_store_receive(struct durable *durable, struct durable_peer *peer,
                                 const struct message *message);

#endif
