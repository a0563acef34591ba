/* eviction.h - keeps messages within `memory.history`, at the expense of the largest paths.
 *
 * Over the limit, a node derives a per-path byte cap at which everything fits, and the sequencers
 * raise the floors of the paths above it. A path with at most an equal share of 15/16 of the limit
 * loses nothing, and every path keeps its newest message. If those do not fit, the least recently
 * changed paths above the cap are forgotten, locally. Paths without a rule hold messages only for
 * their numbers; they are forgotten first, down to a quarter of the limit. */
#ifndef WEFT_MESH_TOPICS_STORE_EVICTION_H
#define WEFT_MESH_TOPICS_STORE_EVICTION_H

#include "mesh/topics/index/history.h"

void eviction_init(struct topics *topics);
void eviction_clear(struct topics *topics);

/* Frees idle histories, and starts a pass if the limit is exceeded. Called between inputs. */
void eviction_advance(struct topics *topics);

#endif
