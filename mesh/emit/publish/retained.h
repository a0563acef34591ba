/* retained.h - stores retained messages as topic values. The node is the writer: it writes each
 * path in order, and retries until emit.timeout, even after the publisher's session has ended.
 * Memory: a record from the pool of emit_message.h for each path with pending writes. */
#ifndef WEFT_MESH_EMIT_PUBLISH_RETAINED_H
#define WEFT_MESH_EMIT_PUBLISH_RETAINED_H

#include "mesh/emit/state.h"

void retained_init(struct emitter *emitter);
void retained_clear(struct emitter *emitter);

/* Makes a routed entry wait for its write. */
void retained_add(struct emitter *emitter, struct window_entry *entry);

/* Records the outcome of retained_values_write. */
void retained_written(struct emitter *emitter, uint64_t token, enum error code);

/* Returns whether all writes up to this value of retained.write_number have ended. */
bool retained_is_settled(const struct emitter *emitter, uint64_t write_number);

/* Starts writes, and ends the entries of finished ones. */
void retained_update(struct emitter *emitter);

#endif
