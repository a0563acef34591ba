/* marks.h - duplicate detection by high-water marks: the highest `seq` seen from each origin node.
 * Memory: an array in MEMORY_INBOXES. Zeroed, there are no marks. */
#ifndef WEFT_MESH_EMIT_MARKS_H
#define WEFT_MESH_EMIT_MARKS_H

#include "mesh/base/memory.h"

struct mark {
    uint64_t origin, seq;
    bool is_new; /* the last marks_admit was true */
};

/* Most recently used first. */
struct marks {
    struct mark *all;
    uint32_t count, capacity;
};

/* Returns whether `seq` is above the origin's mark, which it then becomes. With is_continued, `seq`
 * shares the verdict of the previous call. O(origins), and O(1) for the same origin again. */
bool marks_admit(struct marks *marks, struct memory *memory, uint64_t origin, uint64_t seq,
                 bool is_continued);

/* Returns the origin's mark; 0: none. */
uint64_t marks_get(const struct marks *marks, uint64_t origin);

void marks_clear(struct marks *marks, struct memory *memory);

#endif
