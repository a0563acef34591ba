/* push_pacing.c - paces the directory updates of a large cluster. Entries of handlers, rooms and
 * new sessions are pushed at the usual interval, and those pushes also carry the delayed
 * entries. */
#include "mesh/directory/push_pacing.h"

enum { PAUSE_MS_MAX = 800 }; /* a failover waits a second for a claim */

static uint64_t usual_pause_ns(const struct context *context)
{
    return context_stretch_ns(context, context->peers + 1) / 2;
}

uint64_t push_pacing_pause_ns(const struct context *context)
{
    uint64_t pause_ns = usual_pause_ns(context) * context_stretch(context);
    return pause_ns < PAUSE_MS_MAX * MS_NS ? pause_ns : PAUSE_MS_MAX * MS_NS;
}

static bool is_of_failover(const struct directory_entry *entry)
{
    if (entry->type == OWNERSHIP_HANDLER_REGISTERED || entry->type == OWNERSHIP_HANDLER_REMOVED)
        return entry->handler_kind == OWNERSHIP_KIND_NAME ||
               entry->handler_kind == OWNERSHIP_KIND_SESSION_INTEREST;
    return entry->type != OWNERSHIP_SESSION_OPENED;
}

void push_pacing_schedule(struct log *log, const struct directory_entry *entry)
{
    const struct context *context = log->context;
    bool is_scheduled = timer_wheel_is_set(&log->push);
    /* A new session waits at least for the timers, so that it shares a frame with its barrier. */
    bool is_deferred = is_of_failover(entry) || entry->type == OWNERSHIP_SESSION_OPENED;
    if (!context_is_large(context) || !(is_scheduled || is_deferred))
        return;
    uint64_t pause_ns = usual_pause_ns(context);
    if (is_of_failover(entry) && push_pacing_pause_ns(context) > pause_ns)
        pause_ns = push_pacing_pause_ns(context);
    uint64_t at_ns = log->pushed_at_ns + pause_ns;
    at_ns = at_ns > context->now_ns ? at_ns : context->now_ns;
    if (!is_scheduled || at_ns < log->push.at_ns)
        timer_wheel_set(context->deadlines, &log->push, at_ns);
}
