/* adaptive_limit.c - chooses the limit by Little's law: it is what the handler answers in a quarter
 * of the timeout. That keeps the worker busy, and leaves the rest of the time for waiting.
 *
 * Latency alone never lowers the limit, because jobs may simply be long. Only expired requests
 * do. */
#include "mesh/requests/adaptive_limit.h"

#include "mesh/queue/outbox.h"
#include "mesh/requests/handler_listing.h"

constexpr uint64_t UNUSED_NS = 10'000 * MS_NS;  /* a limit ends if it is not reached so long */
constexpr uint64_t FUTILE_NS = 600'000 * MS_NS; /* the pause after one that did not help */
constexpr uint64_t REVIEW_NS_MIN = 100 * MS_NS;

enum {
    /* An answer in order adds one point, and any other subtracts ORDER_PENALTY. The handler has a
     * queue if the points are within one such slip of what its answers could have given. With
     * answers in random order, that hardly ever happens. */
    ORDER_MIN = 5,
    ORDER_MAX = 16,
    ORDER_PENALTY = 3,
    EXPIRED_MIN = 4,     /* before a limit begins */
    ENDED_MIN = 4,       /* before it is adapted */
    ANSWERED_MAX = 4096, /* the rate rests on at most so many answers, and so stays recent */
};

static void begin_period(struct adaptive_limit *limit, uint64_t now_ns)
{
    limit->begun_ns = now_ns;
    limit->answered = limit->expired = 0;
    limit->sum_ns = 0;
}

/* The caller's node has the same deadline, so its CANCEL can come just before the timeout here. */
static bool has_expired(const struct inflight *inflight, enum error outcome, uint64_t now_ns)
{
    return outcome == ERROR_TIMEOUT ||
           (outcome == ERROR_CANCELLED &&
            now_ns + (inflight->deadline.at_ns - inflight->handed_ns) / 16 >=
                inflight->deadline.at_ns);
}

/* A caller whose timeout is below the handler's usual latency shows nothing about its load. */
static bool shows_overload(const struct adaptive_limit *limit, const struct inflight *inflight,
                           enum error outcome, uint64_t now_ns)
{
    return has_expired(inflight, outcome, now_ns) &&
           now_ns - inflight->handed_ns >= limit->latency_ns - limit->latency_ns / 4;
}

static bool is_answer(enum error outcome)
{
    return outcome == ERROR_OK || outcome == ERROR_REJECTED;
}

/* ---- unlimited ---- */

/* In a queue, about as many requests have ended as the handler had received before this one. */
static bool is_in_order(const struct local_handler *handler, const struct inflight *inflight)
{
    int32_t lead = (int32_t)(inflight->sequence + inflight->left - (uint32_t)handler->ended);
    return (lead < 0 ? -(int64_t)lead : lead) <= handler->in_flight / 8 + 1;
}

static void watch_answer(const struct local_handler *handler, const struct inflight *inflight,
                         uint64_t now_ns)
{
    struct adaptive_limit *limit = &handler->tuning->limit;
    if (limit->order_max < ORDER_MAX)
        limit->order_max++;
    if (is_in_order(handler, inflight))
        limit->order = limit->order < ORDER_MAX ? (uint8_t)(limit->order + 1) : ORDER_MAX;
    else
        limit->order = limit->order > ORDER_PENALTY ? (uint8_t)(limit->order - ORDER_PENALTY) : 0;
    if (limit->order == 0 || limit->answered == 0)
        begin_period(limit, now_ns);
    if (limit->answered >= ANSWERED_MAX) {
        limit->answered /= 2;
        limit->expired /= 2;
        limit->begun_ns += (now_ns - limit->begun_ns) / 2;
    }
    limit->answered += inflight->left;
    limit->latency_ns = now_ns - inflight->handed_ns + 1;
    if (limit->base_ns == 0 || limit->latency_ns < limit->base_ns)
        limit->base_ns = limit->latency_ns;
}

static void set_review(struct requests *requests, struct adaptive_limit *limit, uint64_t delay_ns)
{
    limit->review.expire = requests->on_limit_review;
    limit->review.owner = requests;
    context_set_timer(requests->env.context, &limit->review, delay_ns);
}

void adaptive_limit_watch(struct requests *requests, struct local_handler *handler,
                          const struct inflight *inflight, enum error outcome)
{
    uint64_t now_ns = requests->env.context->now_ns;
    if (handler->kind != HANDLER_REQUEST || !local_handlers_tune(requests->local_handlers, handler))
        return;
    struct adaptive_limit *limit = &handler->tuning->limit;
    if (!handler->has_backlog) {
        handler->has_backlog = true;
        limit->base_ns = limit->answered = limit->expired = limit->order = limit->order_max = 0;
    }
    if (is_answer(outcome)) {
        watch_answer(handler, inflight, now_ns);
        return;
    }
    uint64_t timeout_ns = now_ns - inflight->handed_ns;
    if (limit->order < ORDER_MIN || limit->order + ORDER_PENALTY < limit->order_max ||
        limit->latency_ns < 2 * limit->base_ns || limit->latency_ns < timeout_ns / 2 ||
        !shows_overload(limit, inflight, outcome, now_ns))
        return;
    limit->expired += inflight->left;
    limit->timeout_ns = timeout_ns;
    /* The directory must not change here, because the caller may point into it. */
    if (limit->expired >= EXPIRED_MIN && now_ns >= limit->paused_ns &&
        !timer_wheel_is_set(&limit->review))
        set_review(requests, limit, 0);
}

/* ---- limited ---- */

void adaptive_limit_count(struct requests *requests, struct local_handler *handler,
                          const struct inflight *inflight, enum error outcome)
{
    struct adaptive_limit *limit = &handler->tuning->limit;
    uint64_t now_ns = requests->env.context->now_ns;
    if (handler->in_flight + handler->reserved + inflight->left >= handler->concurrency)
        limit->binding_ns = now_ns;
    if (inflight->handed_ns < limit->changed_ns) /* it has waited in the former, longer queue */
        return;
    if (is_answer(outcome)) {
        limit->answered += inflight->left;
        limit->sum_ns += (now_ns - inflight->handed_ns) * inflight->left;
    } else if (shows_overload(limit, inflight, outcome, now_ns)) {
        limit->expired += inflight->left;
    }
}

/* Returns how many requests the handler answers in the time that each may spend there. */
static uint64_t sustainable_limit(const struct adaptive_limit *limit, uint64_t now_ns)
{
    uint64_t target_ns = limit->timeout_ns / 4, least_ns = limit->base_ns + limit->base_ns / 4;
    target_ns = target_ns > least_ns ? target_ns : least_ns;
    return limit->answered * (target_ns / 1000) / ((now_ns - limit->begun_ns) / 1000 + 1) + 1;
}

static void set_limit(struct requests *requests, struct local_handler *handler, uint64_t value)
{
    struct adaptive_limit *limit = &handler->tuning->limit;
    bool is_switched = handler->has_adaptive_limit != (value > 0);
    if (is_switched || value < handler->concurrency)
        limit->changed_ns = requests->env.context->now_ns;
    handler->concurrency =
        (uint16_t)(value < REGISTRATION_CONCURRENCY_MAX ? value : REGISTRATION_CONCURRENCY_MAX);
    handler->has_adaptive_limit = value > 0;
    local_handlers_set_due(requests->local_handlers, handler);
    if (!is_switched) /* other nodes only need to know that they must wait for offers */
        return;
    handler->has_backlog = false;
    handler->tuning->jobs = (struct service_window){};
    limit->base_ns = limit->latency_ns = 0;
    limit->binding_ns = limit->changed_ns;
    handler_listing_update(requests, handler);
    if (value == 0)
        return;
    count(requests->env.context, COUNTER_handlers_limited);
    outbox_notice(requests->env.context->outbox, NOTICE_HANDLER_LIMITED,
                  (uint64_t[4]){handler->concurrency},
                  (struct span[3]){local_handlers_path(handler),
                                   span_text("requests expire in the queue of a handler without a "
                                             "concurrency, so this node has given it one")});
}

/* Returns the limit for the next period, or 0 to end it. */
static uint64_t adapt_limit(const struct local_handler *handler, uint64_t now_ns)
{
    struct adaptive_limit *limit = &handler->tuning->limit;
    uint64_t value = handler->concurrency, ended = (uint64_t)limit->answered + limit->expired;
    if (limit->expired > limit->answered) { /* the jobs have become much longer, or never end */
        uint64_t useful = limit->sum_ns / (now_ns - limit->begun_ns), quarter = (value + 2) / 4;
        limit->base_ns = limit->latency_ns = 0;
        limit->paused_ns = value == 1 ? now_ns + FUTILE_NS : 0;
        return useful > quarter && useful < value ? useful : quarter;
    }
    limit->latency_ns = limit->sum_ns / limit->answered + 1;
    if (limit->base_ns == 0 || limit->latency_ns < limit->base_ns)
        limit->base_ns = limit->latency_ns;
    bool has_queue = limit->latency_ns > limit->base_ns + limit->base_ns / 8;
    if (limit->expired * UINT64_C(8) > ended)
        return has_queue ? value - value / 4 : value;
    bool has_room = !has_queue || limit->latency_ns < limit->timeout_ns / 4;
    return has_room && limit->binding_ns >= limit->begun_ns ? value + value / 4 + 1 : value;
}

void adaptive_limit_review(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct handler_tuning *tuning = CONTAINER_OF(due, struct handler_tuning, limit.review);
    struct local_handler *handler =
        local_handlers_of_number(requests->local_handlers, tuning->handler);
    struct adaptive_limit *limit = &tuning->limit;
    uint64_t now_ns = requests->env.context->now_ns;
    if (!handler->has_adaptive_limit) {
        if (handler->keys_bytes <= REGISTRATION_POOL_KEYS_BYTES_MAX)
            set_limit(requests, handler, sustainable_limit(limit, now_ns));
        begin_period(limit, now_ns);
    } else if (now_ns - limit->binding_ns >= UNUSED_NS &&
               handler->in_flight < handler->concurrency) {
        set_limit(requests, handler, 0);
    } else if (limit->answered + limit->expired >= ENDED_MIN) {
        set_limit(requests, handler, adapt_limit(handler, now_ns));
        begin_period(limit, now_ns);
    }
    if (handler->has_adaptive_limit)
        set_review(requests, limit, limit->timeout_ns / 2 + REVIEW_NS_MIN);
}
