/* handler_queue.c - decides which login is next, and which handler has room for it. */
#include "mesh/auth/handler_queue.h"

#include "mesh/auth/handler_pace.h"

/* For so long after a handler's node has returned a login, other handlers are preferred. */
#define CROWDED_NS (100 * MS_NS)

/* Longer than the retry delay of a login that was shed, so that it spans the waves of a storm. */
#define OVERLOADED_NS (5000 * MS_NS)

struct handler_window *handler_queue_find_window(struct handler_windows *windows, uint32_t rule,
                                                 struct session_id handler, uint64_t instance)
{
    for (uint32_t i = 0; i < windows->count; i++) {
        struct handler_window *window = &windows->all[i];
        if (session_id_equal(window->handler, handler) && window->instance == instance &&
            window->rule == rule)
            return window;
    }
    return NULL;
}

static struct handler_window *take_window(struct handler_windows *windows)
{
    struct handler_window *oldest = NULL;
    if (windows->count < HANDLER_WINDOWS_MAX)
        return &windows->all[windows->count++];
    for (uint32_t i = 0; i < HANDLER_WINDOWS_MAX; i++) {
        struct handler_window *window = &windows->all[i];
        if (window->sent == 0 && (oldest == NULL || window->used_ns < oldest->used_ns))
            oldest = window;
    }
    return oldest;
}

struct handler_window *handler_queue_open_window(struct handler_windows *windows,
                                                 const struct login *login,
                                                 const struct context *context)
{
    static const struct handler_pace unknown = {0};
    uint64_t timeout_ns = context->config->auth_step_timeout_ms * MS_NS;
    struct handler_window *window =
        handler_queue_find_window(windows, login->rule, login->handler, login->node);
    if (window == NULL && (window = take_window(windows)) != NULL) {
        uint64_t patience_ns = handler_pace_patience_ns(&unknown, timeout_ns, context->now_ns);
        *window = (struct handler_window){.handler = login->handler,
                                          .instance = login->node,
                                          .rule = login->rule,
                                          .size = HANDLER_PACE_FIRST_LIMIT,
                                          .patience_ms = (uint32_t)(patience_ns / MS_NS + 1)};
    }
    if (window != NULL)
        window->used_ns = context->now_ns;
    return window;
}

void handler_queue_apply_report(struct handler_window *window, const struct decision *report,
                                uint64_t now_ns)
{
    if (report->window == 0)
        return;
    window->size = report->window;
    window->concurrency = report->concurrency;
    window->latency_ms = report->latency_ms;
    window->patience_ms = report->patience_ms;
    if (!report->is_returned)
        return;
    /* One login that polls is enough to learn of a free slot. */
    window->returned_ns = now_ns;
    if (window->size > window->sent + 1)
        window->size = window->sent + 1;
}

bool handler_queue_has_room(const struct handler_window *window, const struct login *login,
                            const struct context *context)
{
    uint64_t now_ns = context->now_ns;
    uint64_t began_ns = login->step_ends_ns - context->config->auth_step_timeout_ms * MS_NS;
    if (window == NULL || window->sent == 0)
        return true; /* only a login can show that an idle handler has become faster */
    if ((window->concurrency > 0 && window->sent >= window->concurrency) ||
        now_ns + window->latency_ms * MS_NS > login->step_ends_ns)
        return false;
    return window->sent < window->size ||
           (window->patience_ms > 0 && now_ns >= began_ns + window->patience_ms * MS_NS);
}

bool handler_queue_is_crowded(const struct handler_window *window, uint64_t now_ns)
{
    return window != NULL && window->returned_ns != 0 && now_ns - window->returned_ns < CROWDED_NS;
}

bool handler_queue_is_overloaded(const struct handler_queue *queue, uint64_t now_ns)
{
    return queue->shed_ns != 0 && now_ns - queue->shed_ns < OVERLOADED_NS;
}

/* Under lasting overload, every login would be sent at the last moment, and about half of them
 * would time out. A third of the spare time is then kept as a margin. */
bool handler_queue_is_too_late(const struct handler_queue *queue, const struct login *login,
                               const struct context *context)
{
    uint64_t timeout_ns = context->config->auth_step_timeout_ms * MS_NS;
    uint64_t most_ns = timeout_ns - timeout_ns / 32; /* a new login is never too late */
    uint64_t needs_ns = queue->latency_ns < most_ns ? queue->latency_ns : most_ns;
    if (handler_queue_is_overloaded(queue, context->now_ns))
        needs_ns += (timeout_ns - needs_ns) / 3;
    return context->now_ns + needs_ns >= login->step_ends_ns;
}

/* Guests that may be a handler's program get every second turn, so that neither they nor the others
 * can be starved. */
static bool precedes(const struct handler_queue *queue, const struct pending_logins *logins,
                     const struct login *a, const struct login *b)
{
    if (a->may_be_program != b->may_be_program)
        return a->may_be_program != queue->served_guest;
    uint64_t rank_a = pending_logins_rank(logins, a), rank_b = pending_logins_rank(logins, b);
    return rank_a != rank_b ? rank_a > rank_b : a->step_ends_ns < b->step_ends_ns;
}

struct login *handler_queue_next(const struct handler_queue *queue,
                                 const struct pending_logins *logins, const struct context *context,
                                 enum handler_queue_pick pick)
{
    struct login *best = NULL;
    for (struct list_node *at = queue->waiting.first; at != NULL; at = at->next) {
        struct login *login = CONTAINER_OF(at, struct login, link);
        if ((pick != HANDLER_QUEUE_ANY && login->tries > 0) ||
            handler_queue_is_too_late(queue, login, context))
            continue;
        if (best == NULL || (pick == HANDLER_QUEUE_OLDEST ? login->step_ends_ns < best->step_ends_ns
                                                          : precedes(queue, logins, login, best)))
            best = login;
    }
    return best;
}
