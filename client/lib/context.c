/* context.c - creates and destroys contexts, and runs their event loop.
 *
 * libzmq's descriptors are edge-triggered, but programs need a level-triggered one. The context
 * therefore exposes an epoll descriptor over four kinds:
 *   - sockets: their client goes to the ready list, and its poll ends with transport_check;
 *   - a timerfd for the next timer;
 *   - an eventfd, raised while the ready list is not empty and progress is not running;
 *   - the resolver's, which puts all resolving clients on the ready list.
 * Idle clients cost nothing per iteration. */
#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <unistd.h>
#include <zmq.h>

#include "client/lib/client.h"
#include "client/lib/client_dispatch.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/task_queue.h"
#include "client/lib/core/timer_heap.h"
#include "client/lib/net/resolver.h"
#include "client/lib/net/tls.h"
#include "client/lib/session/teardown.h"
#include "client/lib/wait.h"

enum {
    CLIENTS_DEFAULT = 1024,
    CLIENTS_MAX = 10000, /* with SOCKETS_PER_CLIENT, below libzmq's 65535 sockets */
    EVENTS_AT_ONCE = 256,
    PASSES_MAX = 8, /* over the ready list, then control returns to the program */

};

static void close_descriptor(int fd)
{
    if (fd >= 0)
        (void)close(fd);
}

struct weft_context *weft_context_new(uint32_t clients_max)
{
    struct weft_context *context = calloc(1, sizeof *context);
    if (context == NULL)
        return NULL;
    context->clients_max = clients_max == 0 ? CLIENTS_DEFAULT : clients_max;
    if (context->clients_max > CLIENTS_MAX)
        context->clients_max = CLIENTS_MAX;
    context->epoll = context->wake = context->clock = -1;
    if (getrandom(&context->random, sizeof context->random, GRND_NONBLOCK) < 0)
        context->random = reactor_now_ns();
    context->random |= 1;
    if (!ownership_init(&context->ownership) || !reactor_open_descriptors(context))
        weft_context_destroy(&context);
    return context;
}

int weft_context_fd(const struct weft_context *context)
{
    return context->epoll;
}

static void wake_resolving(struct weft_context *context)
{
    resolver_on_readable(context->resolver);
    for (struct list_node *node = context->clients.first; node != NULL; node = node->next) {
        struct weft_client *client = CONTAINER_OF(node, struct weft_client, link);
        if (client->state == CLIENT_RESOLVING || client->dialer.parked_count > 0)
            reactor_make_ready(context, client);
    }
}

/* Puts clients with events on the ready list. Blocks for up to timeout_ms if that is empty. */
static void poll_events(struct weft_context *context, int timeout_ms)
{
    struct epoll_event events[EVENTS_AT_ONCE];
    int wait_ms = context->ready.first == NULL ? timeout_ms : 0;
    int count = epoll_wait(context->epoll, events, EVENTS_AT_ONCE, wait_ms);
    for (int i = 0; i < count; i++) {
        struct weft_client *client = events[i].data.ptr;
        if (events[i].data.ptr == &context->tasks && !context->is_awake)
            reactor_lower_wake(context); /* another thread raised it */
        if (client == NULL || events[i].data.ptr == &context->tasks)
            continue;
        if (events[i].data.ptr == context->resolver) {
            wake_resolving(context);
            continue;
        }
        client->is_woken = true;
        reactor_make_ready(context, client);
    }
}

static void fire_timers(struct weft_context *context)
{
    uint64_t now_ns = reactor_now_ns();
    reactor_claim(context);
    reactor_before_callbacks(context, now_ns);
    if (now_ns >= context->armed_ns) {
        uint64_t times;
        (void)!read(context->clock, &times, sizeof times);
        context->armed_ns = UINT64_MAX;
    }
    for (;;) {
        struct timer *timer = timer_heap_pop_due(&context->timers, now_ns);
        if (timer == NULL)
            return;
        timer->fire(timer, now_ns);
        reactor_claim(context);
        reactor_after_callback(context);
    }
}

/* Polls each client that is on the ready list now, once. */
static int poll_ready_clients(struct weft_context *context)
{
    int polls = 0;
    const struct list_node *last = context->ready.last;
    int polls_max = (int)context->clients_count + 1; /* in case the last one is destroyed */
    while (context->ready.first != NULL && polls < polls_max) {
        struct list_node *node = context->ready.first;
        struct weft_client *client = CONTAINER_OF(node, struct weft_client, ready_link);
        list_remove(&context->ready, node);
        client->is_ready = false;
        context->polling = client;
        client_dispatch_poll(client);
        context->polling = NULL;
        polls++;
        if (node == last)
            break;
    }
    return polls;
}

/* Runs the posted tasks. Those posted meanwhile wait for the next iteration. */
static int run_tasks(struct weft_context *context)
{
    int calls = 0;
    if (!task_queue_has_pending(&context->tasks))
        return 0;
    task_queue_collect(&context->tasks);
    reactor_before_callbacks(context, reactor_now_ns());
    while (task_queue_run_next(&context->tasks)) {
        calls++;
        reactor_after_callback(context);
    }
    return calls;
}

static void free_destroyed(struct weft_context *context)
{
    while (context->destroyed.first != NULL) {
        struct list_node *node = context->destroyed.first;
        list_remove(&context->destroyed, node);
        teardown_free(CONTAINER_OF(node, struct weft_client, link));
    }
}

static void end_iteration(struct weft_context *context)
{
    reactor_arm_clock(context);
    context->recent_ns = context->hold_until_ns = context->delay_ns = 0;
    context->is_progressing = false;
    reactor_running = context->outer;
    context->polling = NULL;
    free_destroyed(context);
    reactor_set_awake(context, context->ready.first != NULL);
}

/* Ends a progress call. Frees the context if a callback has destroyed the client that owns it. */
static void end_progress(struct weft_context *context)
{
    end_iteration(context);
    if (context->is_doomed)
        weft_context_destroy(&context);
}

/* Guard of a running progress call. context is NULL after a normal return. */
struct run {
    struct weft_context *context;
};

/* Cleanup handler for an exception thrown by a callback: abandons blocking calls, and reschedules
 * the interrupted client for the rest of its frame. */
static void unwind_progress(struct run *run)
{
    struct weft_context *context = run->context;
    if (context == NULL)
        return;
    for (struct list_node *node = context->clients.first; node != NULL; node = node->next) {
        struct weft_client *client = CONTAINER_OF(node, struct weft_client, link);
        if (client->is_gone != NULL)
            wait_abandon(client);
    }
    if (context->polling != NULL && !context->polling->is_destroyed) {
        context->polling->is_woken = true;
        reactor_make_ready(context, context->polling);
    }
    context->received = (struct received){0};
    app_code_clear(&context->app_code);
    end_progress(context);
}

/* Runs one iteration of the loop. The caller calls end_iteration. */
static int run_iteration(struct weft_context *context, int timeout_ms)
{
    reactor_claim(context);
    context->is_progressing = true;
    context->outer = reactor_running;
    reactor_running = context;
    poll_events(context, timeout_ms);
    int polls = run_tasks(context);
    /* Answers are read before deadlines are tested: the process may have been suspended. */
    polls += poll_ready_clients(context);
    fire_timers(context);
    for (int pass = 1; pass < PASSES_MAX && context->ready.first != NULL; pass++)
        polls += poll_ready_clients(context);
    return polls;
}

static int run_progress(struct weft_context *context, int timeout_ms)
{
    if (context->is_progressing)
        return 0;
    __attribute__((cleanup(unwind_progress))) struct run run = {context};
    int polls = run_iteration(context, timeout_ms);
    run.context = NULL;
    end_progress(context);
    return polls;
}

/* Destroys the remaining clients. A scout precedes its client in the list. */
static void destroy_clients(struct weft_context *context)
{
    for (struct list_node *node = context->clients.first, *next; node != NULL; node = next) {
        struct weft_client *client = CONTAINER_OF(node, struct weft_client, link);
        next = node->next;
        client->owns_context = false;
        if (!client->is_destroyed)
            weft_destroy(&client);
    }
}

void weft_context_destroy(struct weft_context **context_in)
{
    struct weft_context *context = context_in == NULL ? NULL : *context_in;
    if (context == NULL)
        return;
    *context_in = NULL;
    context->is_doomed = false;
    if (ownership_is_inherited(&context->ownership))
        ownership_renounce(context);
    reactor_claim(context);
    destroy_clients(context);
    while (context->clients.first != NULL) { /* closing clients, each with a deadline */
        (void)run_iteration(context, -1);
        end_iteration(context);
    }
    while (context->zmq != NULL && zmq_ctx_term(context->zmq) != 0 && errno == EINTR)
        continue; /* a signal interrupted it */
    resolver_destroy(&context->resolver);
    tls_ca_clear(&context->cas);
    task_queue_drop(&context->tasks, NULL);
    close_descriptor(context->epoll);
    close_descriptor(context->wake);
    close_descriptor(context->clock);
    ownership_clear(&context->ownership);
    timer_heap_clear(&context->timers);
    free(context->scratch.data);
    free(context);
}

enum weft_error weft_post(struct weft_client *client, weft_posted_fn *callback, void *user)
{
    if (callback != NULL && !task_queue_add(&client->context->tasks, client, callback, user))
        return WEFT_OVERLOADED;
    reactor_raise_wake(client->context);
    return WEFT_OK;
}

int weft_context_progress(struct weft_context *context)
{
    return run_progress(context, 0);
}

int weft_context_run(struct weft_context *context, int timeout_ms)
{
    return run_progress(context, timeout_ms);
}
