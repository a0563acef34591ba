/* marks.c - a move-to-front list, whose last mark gives way when it is full. */
#include "mesh/emit/delivery/marks.h"

#include <string.h>

#include "mesh/node/context.h"
#include "mesh/node/fixed_limits.h"

/* Each restart of a node is a new origin. The marks of departed ones expire
 * (mesh/durable/host/mark_expiry.h), so this only has to exceed the nodes that emit at the same
 * time. */
enum { MARKS_MAX = 1024 };

/* A retry is needed until its original can no longer come, which is a matter of seconds. */
enum { RETRIES_MAX = 4096 };

static uint32_t find_origin(const struct marks *marks, uint64_t origin)
{
    uint32_t at = 0;
    while (at < marks->count && marks->all[at].origin != origin)
        at++;
    return at;
}

static uint32_t add_origin(struct marks *marks, struct context *context, uint64_t origin)
{
    if (marks->count == marks->capacity && marks->capacity < MARKS_MAX) {
        uint32_t capacity = marks->capacity == 0 ? 2 : 2 * marks->capacity;
        marks->all =
            memory_resize(&context->memory, MEMORY_INBOXES, marks->all,
                          marks->capacity * sizeof *marks->all, capacity * sizeof *marks->all);
        require_memory(marks->all);
        marks->capacity = capacity;
    }
    if (marks->count < marks->capacity)
        marks->count++;
    else
        fixed_limits_report(context, FIXED_LIMIT_ORIGINS, (struct span){0});
    marks->all[marks->count - 1] = (struct mark){.origin = origin};
    return marks->count - 1;
}

/* ---- listed gaps ---- */

/* Each adoption adds one, and so does each return of that origin. */
enum { GAPS_OF_ORIGIN_MAX = 4, GAPS_BEFORE_DROP = 16 };

struct gap_list {
    bool drops_gaps;
    uint32_t count;
    struct mark_gap all[MARKS_GAPS_MAX];
};

static size_t gaps_bytes(uint32_t count)
{
    return sizeof(struct mark_gaps) + count * sizeof(struct mark_gap);
}

static uint32_t count_gaps(const struct marks *marks)
{
    return marks->gaps == NULL ? 0 : marks->gaps->count;
}

void marks_set_gaps(struct marks *marks, struct memory *memory, const struct mark_gap *gaps,
                    uint32_t count)
{
    memory_free(memory, MEMORY_INBOXES, marks->gaps, gaps_bytes(count_gaps(marks)));
    marks->gaps = memory_new(memory, MEMORY_INBOXES, gaps_bytes(count));
    require_memory(marks->gaps);
    marks->gaps->changed = ++marks->changes;
    marks->gaps->count = count;
    memcpy(marks->gaps->all, gaps, count * sizeof *gaps);
}

/* Joins the gap at that index with the next one of its origin, which may be `added`. Returns false
 * if the origin has no other. */
static bool join_gap(struct gap_list *list, uint32_t at, struct mark_gap *added)
{
    const struct mark_gap gap = list->all[at];
    uint32_t next = at + 1;
    while (next < list->count && list->all[next].origin != gap.origin)
        next++;
    struct mark_gap *into = next < list->count ? &list->all[next] : added;
    if (into->origin != gap.origin)
        return false;
    into->from = gap.from < into->from ? gap.from : into->from;
    into->to = gap.to > into->to ? gap.to : into->to;
    return true;
}

/* Appends a gap unless it is empty. At a limit, two gaps of one origin are joined. A merge may then
 * repeat the messages between them, whereas dropping a gap would lose those inside it. The oldest
 * gives way only with drops_gaps, or when each gap has another origin. */
static void add_gap(struct gap_list *list, struct context *context, struct mark_gap gap)
{
    uint32_t oldest = 0, others = 0;
    if (gap.from >= gap.to || gap.from + 1 == gap.to)
        return;
    for (uint32_t at = 0; at < list->count; at++) {
        if (list->all[at].origin == gap.origin &&
            (others++ == 0 || (list->drops_gaps && list->all[at].from < list->all[oldest].from)))
            oldest = at;
    }
    if (others >= (list->drops_gaps ? GAPS_BEFORE_DROP : GAPS_OF_ORIGIN_MAX) ||
        list->count == MARKS_GAPS_MAX) {
        while (!list->drops_gaps && oldest < list->count && !join_gap(list, oldest, &gap))
            oldest++;
        bool is_joined = !list->drops_gaps && oldest < list->count;
        fixed_limits_report(context, is_joined ? FIXED_LIMIT_GAPS_JOINED : FIXED_LIMIT_GAPS_DROPPED,
                            (struct span){0});
        oldest = oldest < list->count ? oldest : 0;
        memmove(&list->all[oldest], &list->all[oldest + 1], (--list->count - oldest) * sizeof gap);
    }
    list->all[list->count++] = gap;
}

/* The gaps of marks_list_overtaken have an origin that no node has, so that hints and later merges
 * ignore them. This function is its own inverse. */
static uint64_t overtaken_origin(uint64_t origin, bool is_for_groups)
{
    return ~origin ^ is_for_groups;
}

/* Returns whether the node whose messages a gap lacks still has a mark. */
static bool has_sender(const struct marks *marks, const struct mark_gap *gap)
{
    return find_origin(marks, gap->origin) < marks->count ||
           find_origin(marks, overtaken_origin(gap->origin, false)) < marks->count ||
           find_origin(marks, overtaken_origin(gap->origin, true)) < marks->count;
}

/* Copies the gaps that have an end, or with `all` every one, of the origins that have a mark. */
static void copy_gaps(const struct marks *marks, bool all, struct gap_list *list)
{
    list->count = 0;
    list->drops_gaps = marks->drops_gaps;
    for (uint32_t at = 0; at < count_gaps(marks); at++) {
        const struct mark_gap *gap = &marks->gaps->all[at];
        if ((all || gap->to != UINT64_MAX) && has_sender(marks, gap))
            list->all[list->count++] = *gap;
    }
}

void marks_list_gaps(struct marks *marks, struct context *context)
{
    struct gap_list list MEMORY_UNINITIALIZED;
    copy_gaps(marks, false, &list);
    for (uint32_t at = 0; at < marks->count; at++) {
        if (marks->all[at].seq != 0)
            add_gap(&list, context,
                    (struct mark_gap){marks->all[at].origin, marks->all[at].seq, UINT64_MAX});
    }
    marks_set_gaps(marks, &context->memory, list.all, list.count);
}

void marks_list_first_gaps(struct marks *marks, struct memory *memory)
{
    static const struct mark_gap none;
    if (marks->gaps == NULL)
        marks_set_gaps(marks, memory, &none, 0);
}

/* Ends a listed gap at the first message after it. Not inlined, because of its stack frame. */
__attribute__((noinline)) static void close_gap(struct marks *marks, struct context *context,
                                                const struct mark *mark, uint64_t seq)
{
    struct gap_list list MEMORY_UNINITIALIZED;
    for (uint32_t at = 0; at < marks->gaps->count; at++) {
        struct mark_gap *gap = &marks->gaps->all[at];
        if (gap->origin == mark->origin && gap->to == UINT64_MAX) {
            gap->to = seq;
            marks->gaps->changed = ++marks->changes;
            return;
        }
    }
    if (mark->seq != 0)
        return;
    copy_gaps(marks, true, &list);
    add_gap(&list, context, (struct mark_gap){mark->origin, 0, seq});
    marks_set_gaps(marks, &context->memory, list.all, list.count);
}

static bool is_in_listed_gap(const struct marks *marks, uint64_t origin, uint64_t seq)
{
    for (uint32_t at = 0; at < count_gaps(marks); at++) {
        const struct mark_gap *gap = &marks->gaps->all[at];
        if (gap->origin == origin && seq > gap->from && seq < gap->to)
            return true;
    }
    return false;
}

static uint64_t seq_of(const struct marks *marks, uint64_t origin)
{
    uint32_t at = find_origin(marks, origin);
    return at == marks->count ? 0 : marks->all[at].seq;
}

static void add_overlap(struct gap_list *list, struct context *context, struct mark_gap gap,
                        uint64_t from, uint64_t to)
{
    gap.from = from > gap.from ? from : gap.from;
    gap.to = to < gap.to ? to : gap.to;
    add_gap(list, context, gap);
}

/* Keeps what both copies lack, which a third one may still bring. */
static void intersect_gaps(struct marks *into, struct context *context, const struct marks *from)
{
    struct gap_list list MEMORY_UNINITIALIZED;
    list.count = 0;
    list.drops_gaps = into->drops_gaps;
    for (uint32_t i = 0; i < count_gaps(from); i++) {
        const struct mark_gap other = from->gaps->all[i];
        if (other.to == UINT64_MAX)
            continue;
        for (uint32_t at = 0; at < count_gaps(into); at++) {
            const struct mark_gap *own = &into->gaps->all[at];
            if (own->origin == other.origin && own->to != UINT64_MAX)
                add_overlap(&list, context, other, own->from, own->to);
        }
        add_overlap(&list, context, other, seq_of(into, other.origin), UINT64_MAX);
    }
    for (uint32_t at = 0; at < count_gaps(into); at++) {
        const struct mark_gap own = into->gaps->all[at];
        add_overlap(&list, context, own, seq_of(from, own.origin), UINT64_MAX);
    }
    marks_set_gaps(into, &context->memory, list.all, list.count);
}

/* ---- marks ---- */

bool marks_admit(struct marks *marks, struct context *context, uint64_t origin, uint64_t seq,
                 bool is_continued)
{
    uint32_t at = find_origin(marks, origin);
    if (at == marks->count)
        at = add_origin(marks, context, origin);
    struct mark mark = marks->all[at];
    mark.is_new = seq > mark.seq || (is_continued && seq == mark.seq && mark.is_new);
    if (seq > mark.seq) {
        if (mark.gap_to == 0 && marks->gaps != NULL)
            close_gap(marks, context, &marks->all[at], seq);
        mark.seq = seq;
        mark.was_addressed = false;
        mark.expires_s = 0;
        mark.gap_to = mark.gap_to == 0 ? seq : mark.gap_to;
        mark.changed = ++marks->changes;
    }
    if (at > 0)
        memmove(marks->all + 1, marks->all, at * sizeof mark);
    marks->all[0] = mark;
    return mark.is_new;
}

static struct mark *get_mark(struct marks *marks, struct context *context, uint64_t origin)
{
    uint32_t at = find_origin(marks, origin);
    if (at == marks->count)
        at = add_origin(marks, context, origin);
    return &marks->all[at];
}

void marks_raise(struct marks *marks, struct context *context, uint64_t origin, uint64_t seq)
{
    struct mark *mark = get_mark(marks, context, origin);
    mark->gap_from = seq > mark->gap_from ? seq : mark->gap_from;
    if (seq <= mark->seq)
        return;
    mark->seq = seq;
    mark->was_addressed = false;
    mark->expires_s = 0;
    mark->changed = ++marks->changes;
}

bool marks_have_retry(const struct marks *marks, uint64_t origin, uint64_t seq)
{
    uint32_t at = marks->retry_count == 0 ? marks->count : find_origin(marks, origin);
    if (at == marks->count || seq > marks->all[at].retried)
        return false;
    for (at = marks->retry_count; at-- > 0;) {
        if (marks->retries[at].seq == seq && marks->retries[at].origin == origin)
            return true;
    }
    return false;
}

void marks_add_retry(struct marks *marks, struct context *context, uint64_t origin, uint64_t seq)
{
    const size_t bytes = sizeof *marks->retries;
    if (marks_have_retry(marks, origin, seq))
        return;
    if (marks->retry_count == RETRIES_MAX) {
        fixed_limits_report(context, FIXED_LIMIT_RETRIES, (struct span){0});
        marks->retry_count = RETRIES_MAX / 2;
        memcpy(marks->retries, marks->retries + marks->retry_count, marks->retry_count * bytes);
    } else if (marks->retry_count == marks->retry_capacity) {
        uint32_t capacity = marks->retry_capacity == 0 ? 2 : 2 * marks->retry_capacity;
        marks->retries = memory_resize(&context->memory, MEMORY_INBOXES, marks->retries,
                                       marks->retry_capacity * bytes, capacity * bytes);
        require_memory(marks->retries);
        marks->retry_capacity = capacity;
    }
    struct mark *mark = get_mark(marks, context, origin);
    mark->expires_s = 0;
    mark->retried = seq > mark->retried ? seq : mark->retried;
    marks->retries[marks->retry_count++] = (struct mark_retry){origin, seq, ++marks->changes};
}

uint32_t marks_retries_since(const struct marks *marks, uint64_t changes)
{
    uint32_t at = marks->retry_count;
    while (at > 0 && marks->retries[at - 1].changed > changes)
        at--;
    return at;
}

bool marks_have_passed(const struct marks *marks, uint64_t origin, uint64_t seq)
{
    uint32_t at = find_origin(marks, origin);
    if (at == marks->count)
        return false;
    const struct mark *mark = &marks->all[at];
    return seq <= mark->seq && (seq <= mark->gap_from || seq >= mark->gap_to) &&
           !is_in_listed_gap(marks, origin, seq);
}

bool marks_lack(const struct marks *marks, uint64_t origin, uint64_t seq)
{
    return !marks_have_passed(marks, origin, seq) && !marks_have_retry(marks, origin, seq);
}

/* Each arrival is a retry, with the number of earlier ones in the top bits of its seq. */
enum { ARRIVAL_SHIFT = 60, ARRIVALS_MAX = 15 };

static uint64_t count_arrivals(const struct marks *marks, uint64_t group_origin, uint64_t seq)
{
    uint64_t arrivals = 0;
    while (arrivals < ARRIVALS_MAX &&
           marks_have_retry(marks, group_origin, seq | arrivals << ARRIVAL_SHIFT))
        arrivals++;
    return arrivals;
}

void marks_add_group_arrival(struct marks *marks, struct context *context, uint64_t origin,
                             uint64_t seq, uint64_t group)
{
    uint64_t group_origin = marks_group_origin(origin, group);
    uint64_t earlier = count_arrivals(marks, group_origin, seq);
    marks_add_retry(marks, context, group_origin, seq | earlier << ARRIVAL_SHIFT);
}

/* The mark may have passed a group's message while that was with another member. */
bool marks_lack_of(const struct marks *marks, const struct marks *other, uint64_t origin,
                   uint64_t seq, uint64_t group)
{
    uint64_t group_origin = marks_group_origin(origin, group);
    uint64_t arrivals = group == 0 ? 0 : count_arrivals(other, group_origin, seq);
    uint64_t own = group == 0 ? 0 : count_arrivals(marks, group_origin, seq);
    if (arrivals > 0 || own > 0) /* a retry here stands for the first attempt there */
        return own < arrivals;
    /* It has also passed one that was refused here. A merge copies refusals, so one that the other
     * copy has too may have been followed by the message. */
    return marks_lack(marks, origin, seq) ||
           (group != 0 && marks_have_refusal(marks, origin, seq, group) &&
            !marks_have_refusal(other, origin, seq, group));
}

static void open_gap(struct mark *mark)
{
    mark->gap_from = mark->seq;
    mark->gap_to = 0;
}

void marks_open_gap(struct marks *marks, uint64_t origin)
{
    uint32_t at = find_origin(marks, origin);
    if (at < marks->count)
        open_gap(&marks->all[at]);
}

void marks_list_gap(struct marks *marks, struct context *context, uint64_t origin)
{
    struct gap_list list MEMORY_UNINITIALIZED;
    uint64_t seq = seq_of(marks, origin);
    copy_gaps(marks, true, &list);
    if (seq != 0 && !is_in_listed_gap(marks, origin, UINT64_MAX - 1))
        add_gap(&list, context, (struct mark_gap){origin, seq, UINT64_MAX});
    marks_set_gaps(marks, &context->memory, list.all, list.count);
    marks_open_gap(marks, origin);
}

void marks_open_gaps(struct marks *marks)
{
    for (uint32_t at = 0; at < marks->count; at++)
        open_gap(&marks->all[at]);
}

void marks_merge(struct marks *into, struct context *context, const struct marks *from)
{
    if (into->gaps != NULL || from->gaps != NULL)
        intersect_gaps(into, context, from);
    for (uint32_t at = 0; at < from->count; at++)
        marks_raise(into, context, from->all[at].origin, from->all[at].seq);
    for (uint32_t at = 0; at < from->retry_count; at++)
        marks_add_retry(into, context, from->retries[at].origin, from->retries[at].seq);
}

void marks_list_overtaken(struct marks *into, struct context *context, const struct marks *from,
                          bool is_for_groups)
{
    struct gap_list list MEMORY_UNINITIALIZED;
    copy_gaps(into, true, &list);
    for (uint32_t at = 0; at < from->count; at++) {
        const struct mark *other = &from->all[at];
        add_gap(&list, context,
                (struct mark_gap){overtaken_origin(other->origin, is_for_groups),
                                  get_mark(into, context, other->origin)->seq, other->seq + 1});
    }
    marks_set_gaps(into, &context->memory, list.all, list.count);
}

bool marks_admit_overtaken(struct marks *marks, struct context *context, uint64_t origin,
                           uint64_t seq, uint64_t group)
{
    origin = overtaken_origin(origin, group != 0);
    if (!is_in_listed_gap(marks, origin, seq) || marks_have_retry(marks, origin ^ group, seq))
        return false;
    marks_add_retry(marks, context, origin ^ group, seq);
    return true;
}

struct mark *marks_find(struct marks *marks, uint64_t origin)
{
    uint32_t at = find_origin(marks, origin);
    return at < marks->count ? &marks->all[at] : NULL;
}

/* Returns an array with the least capacity that doubling would have reached for `count` items. */
static void *shrink_array(struct memory *memory, void *items, size_t item_bytes, uint32_t count,
                          uint32_t *capacity)
{
    uint32_t needed = count == 0 ? 0 : 2;
    while (needed < count)
        needed *= 2;
    if (needed == *capacity)
        return items;
    void *smaller = NULL;
    if (needed > 0) {
        smaller = memory_new(memory, MEMORY_INBOXES, needed * item_bytes);
        if (smaller == NULL)
            return items;
        memcpy(smaller, items, count * item_bytes);
    }
    memory_free(memory, MEMORY_INBOXES, items, *capacity * item_bytes);
    *capacity = needed;
    return smaller;
}

void marks_expire(struct marks *marks, struct memory *memory, uint32_t now_s)
{
    uint32_t kept = 0;
    for (uint32_t at = 0; at < marks->count; at++) {
        if (marks->all[at].expires_s == 0 || marks->all[at].expires_s > now_s)
            marks->all[kept++] = marks->all[at];
    }
    if (kept == marks->count)
        return;
    marks->count = kept;
    kept = 0;
    for (uint32_t at = 0; at < marks->retry_count; at++) {
        if (find_origin(marks, marks->retries[at].origin) < marks->count)
            marks->retries[kept++] = marks->retries[at];
    }
    marks->retry_count = kept;
    if (marks->gaps != NULL) {
        struct gap_list list MEMORY_UNINITIALIZED;
        copy_gaps(marks, true, &list);
        marks_set_gaps(marks, memory, list.all, list.count);
    }
    marks->all =
        shrink_array(memory, marks->all, sizeof *marks->all, marks->count, &marks->capacity);
    marks->retries = shrink_array(memory, marks->retries, sizeof *marks->retries,
                                  marks->retry_count, &marks->retry_capacity);
}

void marks_clear(struct marks *marks, struct memory *memory)
{
    memory_free(memory, MEMORY_INBOXES, marks->all, marks->capacity * sizeof *marks->all);
    memory_free(memory, MEMORY_INBOXES, marks->retries,
                marks->retry_capacity * sizeof *marks->retries);
    memory_free(memory, MEMORY_INBOXES, marks->gaps, gaps_bytes(count_gaps(marks)));
    *marks = (struct marks){0};
}
