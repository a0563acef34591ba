/* shared_history.h - gives a new shared document its ancestors, version and change log.
 * Memory: temporary MEMORY_QUEUES; the result is as from shared_documents_copy. */
#ifndef WEFT_MESH_SHARED_CONFIG_SHARED_HISTORY_H
#define WEFT_MESH_SHARED_CONFIG_SHARED_HISTORY_H

#include "mesh/shared_config/shared_documents.h"

struct shared_draft {
    struct span text; /* with its hashes */
    const struct shared_held *replaced[SHARED_CURRENT_MAX];
    size_t replaced_count;
};

/* Returns the draft's document, whose log begins with `change` under the new version. Returns NULL
 * without memory. */
struct shared_held *shared_history_extend(struct memory *memory, const struct shared_draft *draft,
                                          struct shared_change change);

#endif
