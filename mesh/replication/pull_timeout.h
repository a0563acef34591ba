/* pull_timeout.h - decides when the answer to a pull is overdue. libzmq delivers only whole frames,
 * so a large answer on a slow link looks like silence. The sender announces such an answer, and the
 * timeout grows with its size. It also doubles with each repeat, and for a source whose answers
 * turn out to be late. That covers answers that wait behind other data.
 * Memory: the state is part of the link to the source. */
#ifndef WEFT_MESH_REPLICATION_PULL_TIMEOUT_H
#define WEFT_MESH_REPLICATION_PULL_TIMEOUT_H

#include "mesh/node/context.h"

enum { ANNOUNCED_BYTES_MIN = 16 * 1024 }; /* less arrives within the first timeout on any link */

/* Returns when to check again on a pull that was sent at that time, or 0 if it is overdue. */
uint64_t pull_timeout_check(struct context *context, uint64_t source, uint64_t sent_ns,
                            uint32_t repeats);

/* Records that data has arrived for a pull that was repeated needlessly. */
void pull_timeout_was_short(struct context *context, uint64_t source, size_t bytes);

/* Record that the source has announced an answer, that one has arrived, and that the source has
 * reconnected, which loses what was under way. */
void pull_timeout_announced(struct context *context, uint64_t source, uint64_t bytes);
void pull_timeout_answered(struct context *context, uint64_t source, uint64_t sent_ns);
void pull_timeout_reset(struct context *context, uint64_t source);

/* Returns whether announced data is still on its way. pull_timeout_arrived ends that. */
bool pull_timeout_is_expected(const struct context *context, uint64_t source);
void pull_timeout_arrived(struct context *context, uint64_t source);

#endif
