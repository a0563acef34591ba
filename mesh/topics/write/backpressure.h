/* backpressure.h - delays writes whose subscribers cannot keep up.
 * Batching makes an update so cheap that one publisher can outrun thousands of subscribers that
 * read at full speed. Only writes to their topics wait; mesh/loop/backlog.h holds them
 * meanwhile. */
#ifndef WEFT_MESH_TOPICS_WRITE_BACKPRESSURE_H
#define WEFT_MESH_TOPICS_WRITE_BACKPRESSURE_H

#include "mesh/topics/internal.h"

/* Return whether a SET, or a LOG_ENTRIES of this stream, should wait. See topics_must_wait. */
bool backpressure_delays_set(struct topics *topics, const struct session *session,
                             const struct message *message, uint64_t waited_ns);
bool backpressure_delays_entries(struct topics *topics, const struct message *message,
                                 uint64_t waited_ns);

#endif
