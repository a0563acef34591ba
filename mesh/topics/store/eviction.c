/* eviction.c - a pass measures all histories at once, and then evicts in slices, in LRU order. The
 * cap is that of max-min fairness ("water filling"), read from a histogram of the paths' sizes. */
#include "mesh/topics/store/eviction.h"

#include "common/loglinear.h"
#include "mesh/topics/index/log_writers.h"
#include "mesh/topics/index/sequencer_map.h"
#include "mesh/topics/store/history_merge.h"
#include "mesh/topics/store/history_store.h"

/* Without a retention rule, a path's last message stays this long to preserve its number. */
#define IDLE_TTL_NS (UINT64_C(24) * 3600 * 1000 * MS_NS)

/* Between passes while the history does not grow: other sequencers have yet to do their part. */
#define PAUSE_NS (1000 * MS_NS)

#define LOG_INTERVAL_NS (60000 * MS_NS)

enum {
    /* Fractions of the limit: */
    HEADROOM = 16, /* a pass frees this much, so that not every message needs a floor */
    GROWTH = 32,   /* this much growth starts the next pass without a pause */
    UNRULED = 4,   /* paths without a rule may keep this much */
    OVERDRAFT = 4, /* beyond the limit by this much, a node stops waiting for other sequencers */

    SIZE_BITS = 5, /* the cap is at most 6% lower than necessary */
    SIZE_BUCKETS = LOGLINEAR_BUCKETS(SIZE_BITS, 36),
    SLICE_WORK = 4096, /* histories visited, or messages evicted: about a millisecond */
    FLOOR_WORK = 8,
};

/* A path needs max(min(bytes, cap), least) bytes at a cap, where `least` is the cost of its newest
 * message. That is least + min(bytes, cap) - min(least, cap), so sizes are added to the buckets and
 * the costs subtracted. The unsigned sums wrap around, and the totals are right. */
struct sizes {
    struct {
        uint64_t count, bytes;
    } buckets[SIZE_BUCKETS];
    uint64_t least_bytes;
    uint64_t unruled_bytes; /* of paths without a rule, which are in no bucket */
    uint32_t paths;
};

static deadline_fn continue_eviction;

void eviction_init(struct topics *topics)
{
    topics->eviction.timer = deadline_make(continue_eviction, topics);
}

void eviction_clear(struct topics *topics)
{
    timer_wheel_cancel(topics->context->deadlines, &topics->eviction.timer);
}

static uint64_t limit_of(const struct topics *topics)
{
    return topics->context->config->history_memory_max;
}

static bool is_overdrawn(const struct topics *topics)
{
    return topics->histories.bytes > limit_of(topics) + limit_of(topics) / OVERDRAFT;
}

/* A joiner may still lack the rule. */
static bool is_unruled(const struct topics *topics, const struct history *history)
{
    return !history->retains && sequencer_map_is_synced(topics);
}

static void add_history(struct sizes *sizes, const struct history *history)
{
    uint64_t least = history_store_cost(history->newest);
    uint32_t high = loglinear_bucket(SIZE_BITS, SIZE_BUCKETS, history->bytes);
    uint32_t low = loglinear_bucket(SIZE_BITS, SIZE_BUCKETS, least);
    sizes->buckets[high].count++;
    sizes->buckets[high].bytes += history->bytes;
    sizes->buckets[low].count--;
    sizes->buckets[low].bytes -= least;
    sizes->least_bytes += least;
    sizes->paths++;
}

/* Returns the highest cap at which the paths need at most `target` bytes, but at least an equal
 * share. *needed is about what they need at that cap. */
static uint64_t find_cap(const struct sizes *sizes, uint64_t target, uint64_t *needed)
{
    uint64_t share = target / (sizes->paths == 0 ? 1 : sizes->paths);
    uint64_t below = sizes->least_bytes, above = 0, found = share;
    for (uint32_t i = 0; i < SIZE_BUCKETS; i++) {
        below += sizes->buckets[i].bytes;
        above -= sizes->buckets[i].count;
        uint64_t cap = loglinear_top(SIZE_BITS, i), bytes = below + above * cap;
        if (cap > share && bytes > target)
            break;
        found = cap > share ? cap : share;
        *needed = below + above * found;
    }
    return found;
}

static void begin_pass(struct topics *topics)
{
    struct eviction *eviction = &topics->eviction;
    struct sizes sizes = {0};
    uint64_t limit = limit_of(topics), target = limit - limit / HEADROOM, needed = 0;
    for (const struct history *at = topics->histories.oldest; at != NULL; at = at->newer) {
        if (is_unruled(topics, at))
            sizes.unruled_bytes += at->bytes;
        else if (at->newest != NULL)
            add_history(&sizes, at);
    }
    uint64_t excess = topics->histories.bytes - target;
    uint64_t spare =
        sizes.unruled_bytes > limit / UNRULED ? sizes.unruled_bytes - limit / UNRULED : 0;
    eviction->unruled_excess = spare < excess ? spare : excess;
    uint64_t unruled = sizes.unruled_bytes - eviction->unruled_excess;
    eviction->cap = find_cap(&sizes, target - unruled, &needed);
    needed += unruled;
    eviction->ruled_excess = needed > limit ? needed - target : 0;
    eviction->visits = 2 * topics->histories.count; /* changed histories are visited again */
    topics->histories.next_evicted = topics->histories.oldest;
}

/* Frees a history. A file from before its removal could bring the messages back. */
static void forget_history(struct topics *topics, struct history *history)
{
    if (history->removal.term > topics->persist.forgotten)
        log_writers_forget_removal(topics, history->removal.term);
    history_store_destroy(topics, history);
}

/* Forgets a history, and deducts `bytes` from what remains to be freed. Returns the work done. */
static uint32_t evict_path(struct topics *topics, struct history *history, uint64_t *excess,
                           uint64_t bytes)
{
    uint32_t messages = history->count;
    *excess -= bytes < *excess ? bytes : *excess;
    topics->context->counters[COUNTER_history_evicted] += history->retains ? messages : 0;
    count(topics->context, COUNTER_history_paths_forgotten);
    topics->eviction.has_evicted = true;
    history_store_destroy(topics, history);
    return messages + FLOOR_WORK;
}

/* Evicts a path's oldest delivered messages down to the cap. Returns the work done. */
static uint32_t evict_messages(struct topics *topics, struct history *history)
{
    uint64_t hash = history->head->path_hash, bytes = history->bytes;
    uint32_t messages = 0;
    const struct topic *last = NULL;
    bool is_own = sequencer_map_find(topics, hash) == topics->own.instance &&
                  !sequencer_map_must_wait(topics, hash);
    if (!is_own && !is_overdrawn(topics))
        return 1;
    for (const struct topic *at = history->oldest;
         at != history->newest && bytes > topics->eviction.cap &&
         topic_version_compare(&at->version, &history->delivered.version) <= 0;
         at = at->newer_message) {
        if (history_is_stub(at))
            continue;
        bytes -= history_store_cost(at);
        messages++;
        last = at;
    }
    if (last == NULL)
        return 1;
    if (!is_own || !history_merge_raise_floor(topics, history, &last->version, last->number))
        history_store_trim_until(topics, history, last);
    topics->context->counters[COUNTER_history_evicted] += messages;
    topics->eviction.has_evicted = true;
    return messages + FLOOR_WORK;
}

static uint32_t visit_history(struct topics *topics, struct history *history)
{
    struct eviction *eviction = &topics->eviction;
    if (history->newest == NULL)
        return 1;
    bool is_delivered =
        topic_version_compare(&history->newest->version, &history->delivered.version) <= 0;
    if (is_unruled(topics, history))
        return eviction->unruled_excess == 0 || !is_delivered
                   ? 1
                   : evict_path(topics, history, &eviction->unruled_excess, history->bytes);
    if (history->bytes <= eviction->cap)
        return 1;
    uint64_t least = history_store_cost(history->newest);
    if (eviction->ruled_excess > 0 && least > eviction->cap && is_delivered)
        return evict_path(topics, history, &eviction->ruled_excess, least);
    return evict_messages(topics, history);
}

static void log_eviction(struct topics *topics)
{
    struct context *context = topics->context;
    struct eviction *eviction = &topics->eviction;
    if (!eviction->has_evicted ||
        (eviction->logged_ns != 0 && context->now_ns - eviction->logged_ns < LOG_INTERVAL_NS))
        return;
    eviction->logged_ns = context->now_ns;
    eviction->has_evicted = false;
    const uint64_t values[4] = {context->counters[COUNTER_history_evicted],
                                context->counters[COUNTER_history_paths_forgotten], eviction->cap,
                                limit_of(topics)};
    outbox_notice(context->outbox, NOTICE_HISTORY_EVICTED, values, NULL);
}

static void run_slice(struct topics *topics)
{
    struct context *context = topics->context;
    struct eviction *eviction = &topics->eviction;
    struct histories *all = &topics->histories;
    for (uint32_t work = 0; work < SLICE_WORK && all->next_evicted != NULL;) {
        struct history *history = all->next_evicted;
        all->next_evicted = --eviction->visits == 0 ? NULL : history->newer;
        work += visit_history(topics, history);
    }
    bool is_done = all->next_evicted == NULL;
    eviction->resume_bytes = is_done ? all->bytes + limit_of(topics) / GROWTH : UINT64_MAX;
    context_set_timer(context, &eviction->timer, is_done ? PAUSE_NS : 0);
    if (is_done)
        log_eviction(topics);
}

/* Continues a pass, or permits the next one. */
static void continue_eviction(struct deadline *due)
{
    struct topics *topics = due->owner;
    if (topics->eviction.resume_bytes == UINT64_MAX)
        run_slice(topics);
    else
        topics->eviction.resume_bytes = 0;
}

static bool is_idle(const struct topics *topics, const struct history *history)
{
    return topics->context->now_ns - history->changed_ns > IDLE_TTL_NS;
}

void eviction_advance(struct topics *topics)
{
    struct history *history;
    while ((history = topics->histories.oldest) != NULL && is_idle(topics, history)) {
        if (history->retains && history->count > 0) {
            history_store_touch(topics, history); /* the next call examines the next one */
            break;
        }
        forget_history(topics, history);
    }
    uint64_t bytes = topics->histories.bytes;
    if (bytes > limit_of(topics) && bytes > topics->eviction.resume_bytes &&
        (sequencer_map_is_synced(topics) || is_overdrawn(topics))) {
        begin_pass(topics);
        run_slice(topics);
    }
    topics->context->counters[COUNTER_history_bytes] = topics->histories.bytes;
    topics->context->counters[COUNTER_history_bytes_max] = limit_of(topics);
}
