/* directory_search.h - finds the handlers of a path in the directory's index. */
#ifndef WEFT_MESH_DIRECTORY_DIRECTORY_SEARCH_H
#define WEFT_MESH_DIRECTORY_DIRECTORY_SEARCH_H

#include "mesh/directory/directory.h"
#include "mesh/directory/directory_shard.h"

/* Like directory_find_handlers and directory_next_handler. `random` is used only if there are more
 * registrations than entries. */
size_t directory_search_path(struct directory_index *index, struct random *random,
                             enum handler_kind kind, struct span path,
                             struct handler_entry *entries, size_t max);
bool directory_search_next(struct directory_index *index, uint64_t *cursor, enum handler_kind *kind,
                           struct handler_entry *entry);

/* Describes one registration. */
struct handler_entry directory_search_entry(const struct handler *handler);

/* Implements directory_find_path. */
const struct handler_path *directory_search_nearest(struct directory_index *index, struct span path,
                                                    bool *is_leaf);

#endif
