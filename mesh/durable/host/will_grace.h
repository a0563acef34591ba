/* will_grace.h - how long a will waits for a client that has lost its connection through a failure
 * of the cluster. An explicit sessions.will_grace applies to every client alike. By default, the
 * period has two parts: the time to notice the loss, and the time to reconnect. */
#ifndef WEFT_MESH_DURABLE_HOST_WILL_GRACE_H
#define WEFT_MESH_DURABLE_HOST_WILL_GRACE_H

#include "mesh/mesh_config.h"
#include "mesh/session_timeouts.h"

/* Returns the period for a client that knows of the loss, as after its node has disconnected it. */
static inline uint32_t will_grace_ms(const struct mesh_config *config)
{
    return config->will_grace_ms == MESH_WILL_GRACE_AUTO ? WILL_RECONNECT_MS
                                                         : config->will_grace_ms;
}

/* Returns how much longer it is for a client whose node has fallen silent. Such a client sends a
 * ping after up to one keepalive interval, and waits up to another one for the answer. */
static inline uint32_t will_grace_detection_ms(const struct mesh_config *config,
                                               uint16_t keepalive_s)
{
    return config->will_grace_ms == MESH_WILL_GRACE_AUTO ? 2000U * keepalive_s : 0;
}

#endif
