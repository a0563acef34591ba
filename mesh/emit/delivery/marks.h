/* marks.h - duplicate detection by high-water marks: the highest `seq` seen from each origin node.
 * A message that its publisher has retried through another node comes out of order, and is
 * remembered individually.
 *
 * A mark passes the messages that went to another copy of the session. Their range is a *gap*,
 * through which they are admitted when the copies merge. Each mark has the gap of the session's
 * last move. After a failure, the merge may be many moves away, so those gaps are *listed* and
 * replicated.
 * Memory: three arrays in MEMORY_INBOXES. Zeroed, there are no marks. */
#ifndef WEFT_MESH_EMIT_DELIVERY_MARKS_H
#define WEFT_MESH_EMIT_DELIVERY_MARKS_H

#include "mesh/base/memory.h"

struct context; /* supplies the memory, and counts what the limits displace */

struct mark {
    uint64_t origin, seq;
    uint64_t gap_from,
        gap_to;         /* those in between never came here; gap_to 0: the next one sets it */
    uint64_t retried;   /* the highest among the retries */
    uint64_t changed;   /* marks.changes when `seq` last rose */
    bool is_new;        /* the last marks_admit was true */
    bool was_addressed; /* `seq` has come to this node with a target outside groups */
    uint32_t expires_s; /* for marks_expire; 0: never. A new message from the origin resets it */
};

struct mark_retry {
    uint64_t origin, seq, changed;
};

/* The messages above `from` and below `to` never came here; UINT64_MAX: the next one sets it. */
struct mark_gap {
    uint64_t origin, from, to;
};

enum { MARKS_GAPS_MAX = 256 };

struct mark_gaps {
    uint64_t changed; /* marks.changes when they last did */
    uint32_t count;
    struct mark_gap all[]; /* oldest first */
};

struct marks {
    struct mark_gaps *gaps;     /* NULL: none are listed, not even those of new origins */
    struct mark *all;           /* most recently used first */
    struct mark_retry *retries; /* oldest first */
    uint32_t count, capacity;
    uint32_t retry_count, retry_capacity;
    uint64_t changes;
    /* The session is stored on a majority. Each adoption then reaches a node of every other copy's
     * quorum, which merges at once, so an old gap has no use and is dropped instead of joined. */
    bool drops_gaps;
};

/* Returns whether `seq` is above the origin's mark, which it then becomes. With is_continued, `seq`
 * shares the verdict of the previous call. O(origins), and O(1) for the same origin again. */
bool marks_admit(struct marks *marks, struct context *context, uint64_t origin, uint64_t seq,
                 bool is_continued);

/* Raises the origin's mark, as if everything up to `seq` had come. */
void marks_raise(struct marks *marks, struct context *context, uint64_t origin, uint64_t seq);

/* Adds a retry, has it, or returns the index of the first one that was added after `changes`. */
void marks_add_retry(struct marks *marks, struct context *context, uint64_t origin, uint64_t seq);
bool marks_have_retry(const struct marks *marks, uint64_t origin, uint64_t seq);
uint32_t marks_retries_since(const struct marks *marks, uint64_t changes);

/* Record and test that a message for a group was refused, although the mark has passed it. It is
 * stored as a retry, under an origin that no node has. */
static inline void marks_add_refusal(struct marks *marks, struct context *context, uint64_t origin,
                                     uint64_t seq, uint64_t group)
{
    marks_add_retry(marks, context, origin ^ group, seq);
}

static inline bool marks_have_refusal(const struct marks *marks, uint64_t origin, uint64_t seq,
                                      uint64_t group)
{
    return marks_have_retry(marks, origin ^ group, seq);
}

/* Returns the origin under which a retry records that a group's message has come out of
 * order, for example from another member. */
static inline uint64_t marks_group_origin(uint64_t origin, uint64_t group)
{
    return group == 0 ? origin : ~(origin ^ group);
}

/* Records such an arrival. Arrivals are counted, because a member can get back a message that it
 * has passed on, and a copy of its session that knows only the first arrival then lacks it. */
void marks_add_group_arrival(struct marks *marks, struct context *context, uint64_t origin,
                             uint64_t seq, uint64_t group);

/* Returns whether a message in the inbox of another copy of the session has never come here. */
bool marks_lack_of(const struct marks *marks, const struct marks *other, uint64_t origin,
                   uint64_t seq, uint64_t group);

/* Returns whether a message has come in order, provided that its origin has sent it here. */
bool marks_have_passed(const struct marks *marks, uint64_t origin, uint64_t seq);

/* Returns whether a message has come neither in order nor as a retry. */
bool marks_lack(const struct marks *marks, uint64_t origin, uint64_t seq);

/* Records that the origin may have omitted messages before its next one. */
void marks_open_gap(struct marks *marks, uint64_t origin);

/* Records that another host of the same session may receive the next messages of each origin. */
void marks_open_gaps(struct marks *marks);

/* Lists those gaps, and from now on the one before each new origin's first message. */
void marks_list_gaps(struct marks *marks, struct context *context);

/* Lists only the latter kind, and leaves the gaps of known origins as they are. */
void marks_list_first_gaps(struct marks *marks, struct memory *memory);

/* Opens and lists the gap of one origin. */
void marks_list_gap(struct marks *marks, struct context *context, uint64_t origin);

/* Replaces the listed gaps by at most MARKS_GAPS_MAX others. */
void marks_set_gaps(struct marks *marks, struct memory *memory, const struct mark_gap *gaps,
                    uint32_t count);

/* Adds what that host has received. */
void marks_merge(struct marks *into, struct context *context, const struct marks *from);

/* Precedes the merge of another session of the name. Its marks can pass messages that are on their
 * way to this session alone: those of groups, or those for a subscription that the other lacks. */
void marks_list_overtaken(struct marks *into, struct context *context, const struct marks *from,
                          bool is_for_groups);

/* Returns whether such a message arrives for the first time, and records it. */
bool marks_admit_overtaken(struct marks *marks, struct context *context, uint64_t origin,
                           uint64_t seq, uint64_t group);

/* Returns the origin's record, or NULL. */
struct mark *marks_find(struct marks *marks, uint64_t origin);

/* Removes the marks whose expires_s has passed, with their retries, and frees their memory. */
void marks_expire(struct marks *marks, struct memory *memory, uint32_t now_s);

void marks_clear(struct marks *marks, struct memory *memory);

#endif
