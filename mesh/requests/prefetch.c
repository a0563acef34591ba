/* prefetch.c - derives the depth from the round trip and the service time, by Little's law. */
#include "mesh/requests/prefetch.h"

enum {
    IDLE_SHARE_MIN = 16,     /* a worker that idles for less of a job's time gets nothing ahead */
    DEPTH_PER_SLOT_MAX = 32, /* for jobs that take next to no time */
    OUTLIER_US = 1000,       /* a round trip counts as at most twice the estimate, plus this */
};

/* Shorter silences are mostly the scheduling of the worker's process. */
constexpr uint64_t STALL_NS_MIN = 10 * MS_NS;

/* A worker that keeps a request so long after its recall has a handler that blocks. */
constexpr uint64_t BLOCKED_NS = 200 * MS_NS;
constexpr uint64_t PAUSE_NS = 600'000 * MS_NS;

static uint32_t smooth(uint32_t mean_us, uint64_t sample_us)
{
    uint64_t most_us = mean_us == 0 ? INT32_MAX : UINT64_C(2) * mean_us + OUTLIER_US;
    sample_us = sample_us < most_us ? sample_us : most_us;
    return (uint32_t)(mean_us == 0 ? sample_us + 1 : (UINT64_C(7) * mean_us + sample_us + 7) / 8);
}

/* A request with an affinity key has no other worker, and would lose its place among its caller's
 * requests. A nested one is recalled anyway, because the running jobs may wait for it. */
static void recall_requests(struct deadline *due)
{
    struct requests *requests = due->owner;
    struct handler_tuning *tuning = CONTAINER_OF(due, struct handler_tuning, prefetch.stall);
    const struct local_handler *handler =
        local_handlers_of_number(requests->local_handlers, tuning->handler);
    struct session *session = sessions_at(requests->env.sessions, handler->session);
    const struct inflight *at =
        inflight_first(requests->table, INFLIGHT_HANDLER, INFLIGHT_AT_SESSION, handler->session);
    tuning->prefetch.depth = 0;
    while (at != nullptr) {
        uint32_t next = at->ends[INFLIGHT_HANDLER].next;
        if (at->is_prefetched && at->local_handler == tuning->handler &&
            (at->selection.affinity == 0 || at->chain.lineage != 0))
            (void)send_queue_send(&session->outbound,
                                  &(struct outgoing){.kind = KIND_CANCEL,
                                                     .correlation = inflight_number(at),
                                                     .schema = &cancel_schema,
                                                     .fields = &(struct cancel){.is_recall = true},
                                                     .consumes_credit = true});
        at = next == INFLIGHT_NONE ? nullptr : inflight_at(requests->table, next);
    }
}

static uint64_t stall_ns(const struct handler_tuning *tuning)
{
    uint64_t job_us = tuning->jobs.estimate.typical_us;
    return STALL_NS_MIN + 1000 * (2 * job_us + tuning->prefetch.round_trip_us);
}

static void expect_answer(struct requests *requests, struct handler_tuning *tuning)
{
    struct deadline *stall = &tuning->prefetch.stall;
    stall->expire = recall_requests;
    stall->owner = requests;
    context_set_timer(requests->env.context, stall, stall_ns(tuning));
}

void prefetch_ended(struct local_handler *handler, const struct inflight *inflight, uint32_t run_us,
                    uint64_t now_ns)
{
    struct handler_tuning *tuning = handler->tuning;
    if (!inflight->is_prefetched || inflight->selection.affinity != 0 ||
        now_ns - inflight->handed_ns < run_us * UINT64_C(1000) + 2 * stall_ns(tuning) + BLOCKED_NS)
        return;
    tuning->prefetch.paused_ns = now_ns + PAUSE_NS;
    tuning->prefetch.depth = 0;
}

bool prefetch_begin(struct requests *requests, struct local_handler *handler,
                    struct inflight *inflight, const struct payload *payload)
{
    if (handler->tuning == nullptr || handler->concurrency == 0 ||
        handler->in_flight + handler->reserved < handler->concurrency ||
        !sessions_is_attached(sessions_at(requests->env.sessions, handler->session)) ||
        (inflight->copy == nullptr && !inflight_copy(requests->table, inflight, payload)))
        return false;
    if (!timer_wheel_is_set(&handler->tuning->prefetch.stall))
        expect_answer(requests, handler->tuning);
    count(requests->env.context, COUNTER_requests_prefetched);
    return true;
}

/* Covers the idle time and a quarter more, because round trips vary. */
static uint32_t depth_of(const struct local_handler *handler)
{
    const struct prefetch *prefetch = &handler->tuning->prefetch;
    const struct service_time service = handler->tuning->jobs.estimate;
    uint64_t job_us = service.typical_us;
    uint64_t idle_us =
        prefetch->round_trip_us + (uint64_t)(handler->waiting_count > 0 ? prefetch->offer_us : 0);
    if (job_us == 0 || idle_us * IDLE_SHARE_MIN < job_us + service.deviation_us)
        return 0;
    uint64_t depth = (handler->concurrency * (idle_us + idle_us / 4) + job_us - 1) / job_us;
    uint64_t most = (uint64_t)handler->concurrency * DEPTH_PER_SLOT_MAX;
    return (uint32_t)(depth < most ? depth : most);
}

void prefetch_answered(struct requests *requests, struct local_handler *handler,
                       const struct inflight *inflight, const struct response *response,
                       uint64_t took_ns)
{
    struct prefetch *prefetch = &handler->tuning->prefetch;
    uint64_t held_us = (uint64_t)response->run_us + response->wait_us, took_us = took_ns / 1000;
    uint64_t round_trip_us = took_us > held_us ? took_us - held_us : 0;
    /* While a handler blocks, a request waits in the socket, where its library cannot measure that.
     * Taking it for a longer round trip would raise the depth, and so the wait, without end. */
    if (!inflight->is_prefetched || round_trip_us < prefetch->round_trip_us)
        prefetch->round_trip_us = smooth(prefetch->round_trip_us, round_trip_us);
    prefetch->depth = requests->env.context->now_ns < prefetch->paused_ns ? 0 : depth_of(handler);
    if (handler->in_flight + handler->reserved > handler->concurrency)
        expect_answer(requests, handler->tuning);
    else
        timer_wheel_cancel(requests->env.context->deadlines, &prefetch->stall);
}

void prefetch_offer_taken(struct local_handler *handler, uint64_t took_ns)
{
    if (handler->tuning != nullptr)
        handler->tuning->prefetch.offer_us =
            smooth(handler->tuning->prefetch.offer_us, took_ns / 1000);
}
