/* shared_versions.h - versions of shared documents, and lists of them (8 bytes each,
 * little-endian). A version prints as 17-9c41aa02: a count of pushes and a hash. */
#ifndef WEFT_MESH_SHARED_CONFIG_SHARED_VERSIONS_H
#define WEFT_MESH_SHARED_CONFIG_SHARED_VERSIONS_H

#include "proto/shared.h"

enum { SHARED_VERSION_PRINTED_BYTES = 20 }; /* with its NUL */

/* Returns the version that a document with this content has. O(bytes). */
uint64_t shared_versions_make(struct span ancestors, struct span text);

/* Return the length of a list, and the version at an index. */
static inline size_t shared_versions_count(struct span versions)
{
    return versions.bytes / SHARED_VERSION_BYTES;
}
uint64_t shared_versions_at(struct span versions, size_t index);

/* Returns whether the list contains the version. O(versions). */
bool shared_versions_have(struct span versions, uint64_t version);

/* Returns how many versions of an ascending list are lower than this one. O(log versions). */
size_t shared_versions_rank(struct span ascending, uint64_t version);

/* Return whether the list consists of whole versions in strictly ascending or descending order. */
bool shared_versions_ascend(struct span versions);
bool shared_versions_descend(struct span versions);

/* Formats the version and returns `printed`. Version 0 is "0". */
const char *shared_versions_print(uint64_t version, char printed[SHARED_VERSION_PRINTED_BYTES]);

/* Parses a printed version. Returns false if it is malformed. */
bool shared_versions_read(struct span printed, uint64_t *version);

#endif
