/* cursors.h - the last message delivered to a watcher on each path, for recovery after a reconnect.
 * Memory: a table, and for each path its text and about 100 bytes. */
#ifndef WEFT_CLIENT_LIB_API_CURSORS_H
#define WEFT_CLIENT_LIB_API_CURSORS_H

#include "client/lib/core/path_map.h"
#include "proto/topic.h"

/* Paths beyond this limit, or without memory, have no cursor: after a reconnect all their retained
 * messages are delivered again. */
enum { CURSORS_MAX = 256 * 1024 };

/* Limit for the cursors in one SUBSCRIBE. The node resends the messages of the paths that do not
 * fit, and cursors_advance drops them. */
enum { CURSORS_BYTES_MAX = 256 * 1024 };

struct cursor {
    const struct path_entry *topic; /* its path */
    struct topic_version version;
    uint64_t number;
    bool is_former;  /* delivered by the former node, so the new one may send a duplicate */
    bool is_revoked; /* access was revoked after it, so the node replays earlier messages */
};

struct cursors {
    struct path_map paths; /* each value is an index into items, from 1 */
    struct cursor *items;
    size_t capacity;
    uint32_t count;
    bool has_skipped; /* the last cursors_advance passed a gap that was not reported */
};

void cursors_clear(struct cursors *cursors);

void cursors_drop(struct cursors *cursors, struct span path);

/* Drops the paths that match the selector, unless `stays` (may be NULL) returns true. */
void cursors_drop_matching(struct cursors *cursors, struct span selector,
                           bool (*stays)(struct span path, void *user), void *user);

/* Returns the path's cursor, or NULL. */
struct cursor *cursors_find(const struct cursors *cursors, struct span path);

/* Records a message. Returns false if the watcher already has it. */
bool cursors_advance(struct cursors *cursors, const struct topic_update *message, bool is_former);

/* Returns how many messages before this replayed one were lost while access was revoked. */
uint64_t cursors_lost_before(const struct cursors *cursors, const struct topic_update *message);

/* Applies MISSED. Returns how many messages the watcher has lost. */
uint64_t cursors_on_missed(struct cursors *cursors, const struct topic_missed *missed,
                           bool is_former);

/* Encodes the cursors of matching paths for SUBSCRIBE. The caller frees the result. Returns NULL if
 * there are none, or without memory. */
uint8_t *cursors_encode(const struct cursors *cursors, struct span selector, size_t bytes_max,
                        size_t *bytes);

#endif
