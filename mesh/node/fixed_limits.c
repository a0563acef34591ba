/* fixed_limits.c - reports that a node has reached a limit that no setting raises. */
#include "mesh/node/fixed_limits.h"

#include "mesh/node/context.h"

static const struct {
    enum counter counter;
    const char *why;
} limits[FIXED_LIMITS] = {
    [FIXED_LIMIT_GAPS_JOINED] = {COUNTER_dedup_gaps_joined,
                                 "a session has been through more failovers than it can tell "
                                 "apart; if an old copy of it returns, messages can repeat"},
    [FIXED_LIMIT_GAPS_DROPPED] =
        {COUNTER_dedup_gaps_dropped,
         "a session has forgotten which messages it missed in its oldest failover; a copy that "
         "returns from that time can no longer deliver them"},
    [FIXED_LIMIT_RETRIES] = {COUNTER_dedup_retries_trimmed,
                             "the older half of 4,096 retried messages was forgotten; one of them "
                             "can repeat if another attempt is still on its way"},
    [FIXED_LIMIT_ORIGINS] = {COUNTER_dedup_origins_evicted,
                             "duplicates are detected for 1,024 origins, and one was forgotten; "
                             "its messages can repeat"},
    [FIXED_LIMIT_SESSION_ENDS] =
        {COUNTER_session_ends_unrecorded,
         "this node has 65,536 records of ended sessions, or no memory for another; other nodes "
         "can wait for the failover of a session that has ended"},
    [FIXED_LIMIT_TOPIC_SEARCH] =
        {COUNTER_topic_searches_abandoned,
         "no topic matched within 16,384 steps, so a missing-topic handler can be notified "
         "although one exists; begin the selector with a longer fixed path"},
    [FIXED_LIMIT_FILTER_INDEXES] =
        {COUNTER_filter_indexes_refused,
         "filters use more property keys than can be indexed (16 keys, 128 MiB), so those with "
         "this key test every session; select sessions by fewer different keys"},
    [FIXED_LIMIT_COMMAND_PAUSE] =
        {COUNTER_command_pauses_expired,
         "this node has waited 5 s for a close or a removal of roles that it missed, and delivers "
         "data again; the affected sessions can receive it until the command has run"},
    [FIXED_LIMIT_COMMAND_ORDER] =
        {COUNTER_commands_unordered,
         "this node lags behind the topic writes, and has run a close or an unsubscription without "
         "those that came before it; the affected sessions can lack their last values"},
};

void fixed_limits_report(struct context *context, enum fixed_limit limit, struct span selector)
{
    enum counter counter = limits[limit].counter;
    count(context, counter);
    if (!log_limiter_admit(&context->logged_limits, (uint64_t)limit + 1, context->now_ns))
        return;
    const struct span texts[3] = {span_text(counters_name(counter)), selector,
                                  span_text(limits[limit].why)};
    outbox_notice(context->outbox, NOTICE_FIXED_LIMIT, (uint64_t[4]){context->counters[counter]},
                  texts);
}
