/* marks.h - duplicate detection by high-water marks: the highest `seq` seen from each origin node.
 * A message that its publisher has retried through another node comes out of order, and is
 * remembered individually.
 * Memory: two arrays in MEMORY_INBOXES. Zeroed, there are no marks. */
#ifndef WEFT_MESH_EMIT_MARKS_H
#define WEFT_MESH_EMIT_MARKS_H

#include "mesh/base/memory.h"

struct mark {
    uint64_t origin, seq;
    uint64_t gap_from,
        gap_to;         /* those in between never came here; gap_to 0: the next one sets it */
    uint64_t retried;   /* the highest among the retries */
    uint64_t changed;   /* marks.changes when `seq` last rose */
    bool is_new;        /* the last marks_admit was true */
    uint32_t expires_s; /* for marks_expire; 0: never. A new message from the origin resets it */
};

struct mark_retry {
    uint64_t origin, seq, changed;
};

struct marks {
    struct mark *all;           /* most recently used first */
    struct mark_retry *retries; /* oldest first */
    uint32_t count, capacity;
    uint32_t retry_count, retry_capacity;
    uint64_t changes;
};

/* Returns whether `seq` is above the origin's mark, which it then becomes. With is_continued, `seq`
 * shares the verdict of the previous call. O(origins), and O(1) for the same origin again. */
bool marks_admit(struct marks *marks, struct memory *memory, uint64_t origin, uint64_t seq,
                 bool is_continued);

/* Raises the origin's mark, as if everything up to `seq` had come. */
void marks_raise(struct marks *marks, struct memory *memory, uint64_t origin, uint64_t seq);

/* Adds a retry, has it, or returns the index of the first one that was added after `changes`. */
void marks_add_retry(struct marks *marks, struct memory *memory, uint64_t origin, uint64_t seq);
bool marks_have_retry(const struct marks *marks, uint64_t origin, uint64_t seq);
uint32_t marks_retries_since(const struct marks *marks, uint64_t changes);

/* Record and test that a message for a group was refused, although the mark has passed it. It is
 * stored as a retry, under an origin that no node has. */
static inline void marks_add_refusal(struct marks *marks, struct memory *memory, uint64_t origin,
                                     uint64_t seq, uint64_t group)
{
    marks_add_retry(marks, memory, origin ^ group, seq);
}

static inline bool marks_have_refusal(const struct marks *marks, uint64_t origin, uint64_t seq,
                                      uint64_t group)
{
    return marks_have_retry(marks, origin ^ group, seq);
}

/* Returns whether a message has come neither in order nor as a retry. */
bool marks_lack(const struct marks *marks, uint64_t origin, uint64_t seq);

/* Records that the origin may have omitted messages before its next one. */
void marks_open_gap(struct marks *marks, uint64_t origin);

/* Records that another host of the same session may receive the next messages of each origin. */
void marks_open_gaps(struct marks *marks);

/* Adds what that host has received. */
void marks_merge(struct marks *into, struct memory *memory, const struct marks *from);

/* Returns the origin's record, or NULL. */
struct mark *marks_find(struct marks *marks, uint64_t origin);

/* Removes the marks whose expires_s has passed, with their retries, and frees their memory. */
void marks_expire(struct marks *marks, struct memory *memory, uint32_t now_s);

void marks_clear(struct marks *marks, struct memory *memory);

#endif
