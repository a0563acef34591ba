/* marks.c - a move-to-front list, whose last mark gives way when it is full. */
#include "mesh/emit/marks.h"

#include <string.h>

/* Each restart of a node is a new origin. A mark is needed only while its origin may retransmit,
 * so this exceeds the nodes that emit to one receiver at the same time. */
enum { MARKS_MAX = 1024 };

static uint32_t find_origin(const struct marks *marks, uint64_t origin)
{
    uint32_t at = 0;
    while (at < marks->count && marks->all[at].origin != origin)
        at++;
    return at;
}

static uint32_t add_origin(struct marks *marks, struct memory *memory, uint64_t origin)
{
    if (marks->count == marks->capacity && marks->capacity < MARKS_MAX) {
        uint32_t capacity = marks->capacity == 0 ? 2 : 2 * marks->capacity;
        marks->all =
            memory_resize(memory, MEMORY_INBOXES, marks->all, marks->capacity * sizeof *marks->all,
                          capacity * sizeof *marks->all);
        require_memory(marks->all);
        marks->capacity = capacity;
    }
    marks->count += marks->count < marks->capacity;
    marks->all[marks->count - 1] = (struct mark){.origin = origin};
    return marks->count - 1;
}

bool marks_admit(struct marks *marks, struct memory *memory, uint64_t origin, uint64_t seq,
                 bool is_continued)
{
    uint32_t at = find_origin(marks, origin);
    if (at == marks->count)
        at = add_origin(marks, memory, origin);
    struct mark mark = marks->all[at];
    mark.is_new = seq > mark.seq || (is_continued && seq == mark.seq && mark.is_new);
    mark.seq = seq > mark.seq ? seq : mark.seq;
    if (at > 0)
        memmove(marks->all + 1, marks->all, at * sizeof mark);
    marks->all[0] = mark;
    return mark.is_new;
}

uint64_t marks_get(const struct marks *marks, uint64_t origin)
{
    uint32_t at = find_origin(marks, origin);
    return at < marks->count ? marks->all[at].seq : 0;
}

void marks_clear(struct marks *marks, struct memory *memory)
{
    memory_free(memory, MEMORY_INBOXES, marks->all, marks->capacity * sizeof *marks->all);
    *marks = (struct marks){0};
}
