/* reactor.c - clock, ready list, wake-ups and batching delay of a context. */
#include "client/lib/core/reactor.h"

#include <fcntl.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#include "client/lib/client.h"
#include "client/lib/core/send_buffer.h"
#include "client/lib/net/resolver.h"

/* How long callbacks may delay queued messages. A frame costs as much as hundreds of small
 * messages, so fast callbacks should fill it. Half of this would split busy clients' frames. */
enum { HOLD_NS = 1000000 };

enum {
    SOCKETS_PER_CLIENT = 6, /* 3 while it dials, and 3 of the last attempt that are still closing */
    SOCKETS_SPARE = 64,
};

thread_local struct weft_context *reactor_running;

uint64_t reactor_now_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000000U + (uint64_t)now.tv_nsec;
}

/* Returns the time of the kernel's last tick. */
static uint64_t tick_ns(void)
{
    struct timespec tick;
    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &tick);
    return (uint64_t)tick.tv_sec * 1000000000U + (uint64_t)tick.tv_nsec;
}

uint64_t reactor_recent_ns(const struct weft_context *context)
{
    return tick_ns() < context->recent_ns ? context->recent_ns : reactor_now_ns();
}

uint64_t reactor_random(struct weft_context *context)
{
    context->random ^= context->random << 13;
    context->random ^= context->random >> 7;
    context->random ^= context->random << 17;
    return context->random;
}

bool reactor_watch(const struct weft_context *context, int fd, const void *owner)
{
    struct epoll_event event = {.events = EPOLLIN};
    memcpy(&event.data.ptr, &owner, sizeof owner);
    return fd >= 0 && epoll_ctl(context->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

/* Moves a new descriptor to the number *fd, if that is open. After a failure, *fd is -1. */
static void replace_descriptor(int *fd, int created)
{
    bool is_moved = *fd >= 0 && created >= 0 && dup3(created, *fd, O_CLOEXEC) >= 0;
    int unused = is_moved ? created : *fd;
    if (unused >= 0)
        (void)close(unused);
    if (!is_moved)
        *fd = created;
}

bool reactor_open_descriptors(struct weft_context *context)
{
    replace_descriptor(&context->epoll, epoll_create1(EPOLL_CLOEXEC));
    replace_descriptor(&context->wake, eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    replace_descriptor(&context->clock,
                       timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
    context->is_awake = false;
    context->armed_ns = UINT64_MAX;
    return context->epoll >= 0 && reactor_watch(context, context->wake, &context->tasks) &&
           reactor_watch(context, context->clock, NULL);
}

void *reactor_zmq(struct weft_context *context)
{
    if (context->zmq == NULL && (context->zmq = zmq_ctx_new()) != NULL) {
        (void)zmq_ctx_set(context->zmq, ZMQ_BLOCKY, 0);
        (void)zmq_ctx_set(context->zmq, ZMQ_MAX_SOCKETS,
                          (int)context->clients_max * SOCKETS_PER_CLIENT + SOCKETS_SPARE);
    }
    return context->zmq;
}

struct resolver *reactor_resolver(struct weft_context *context)
{
    if (context->resolver != NULL)
        return context->resolver;
    struct resolver *resolver = resolver_new();
    if (resolver != NULL && !reactor_watch(context, resolver_fd(resolver), resolver))
        resolver_destroy(&resolver);
    context->resolver = resolver;
    return resolver;
}

bool reactor_add(struct weft_context *context, struct weft_client *client)
{
    reactor_claim(context);
    client->is_counted = client->scouts_for == NULL;
    bool is_full = context->clients_count >= context->clients_max && client->is_counted;
    if (is_full || !timer_heap_reserve(&context->timers, 1))
        return false;
    list_prepend(&context->clients, &client->link);
    context->clients_count += client->is_counted;
    return true;
}

void reactor_uncount(struct weft_context *context, struct weft_client *client)
{
    context->clients_count -= client->is_counted;
    client->is_counted = false;
}

void reactor_remove(struct weft_context *context, struct weft_client *client)
{
    list_remove(&context->ready, &client->ready_link);
    client->is_ready = false;
    timer_heap_remove(&context->timers, &client->timer);
    timer_heap_release(&context->timers, 1);
    list_remove(&context->clients, &client->link);
    reactor_uncount(context, client);
}

void reactor_raise_wake(const struct weft_context *context)
{
    uint64_t count = 1;
    (void)!write(context->wake, &count, sizeof count);
}

void reactor_lower_wake(const struct weft_context *context)
{
    uint64_t count;
    (void)!read(context->wake, &count, sizeof count);
}

void reactor_set_awake(struct weft_context *context, bool is_awake)
{
    if (context->is_awake == is_awake)
        return;
    context->is_awake = is_awake;
    if (is_awake) {
        reactor_raise_wake(context);
        return;
    }
    reactor_lower_wake(context);
    /* The drain may have consumed another thread's wake-up. */
    if (task_queue_has_pending(&context->tasks))
        reactor_raise_wake(context);
}

void reactor_make_ready(struct weft_context *context, struct weft_client *client)
{
    if (client->is_ready)
        return;
    client->is_ready = true;
    list_append(&context->ready, &client->ready_link);
    if (!context->is_progressing)
        reactor_set_awake(context, true);
}

/* Flushes all clients with queued messages. They are on the ready list, so each is polled later,
 * which ends with transport_check. */
static void send_waiting(struct weft_context *context, uint64_t now_ns)
{
    reactor_claim(context);
    context->hold_until_ns = now_ns + HOLD_NS;
    for (struct list_node *node = context->ready.first; node != NULL; node = node->next) {
        struct weft_client *client = CONTAINER_OF(node, struct weft_client, ready_link);
        if (client->state == CLIENT_OPEN && !client->is_closing)
            (void)send_buffer_flush(&client->connection.buffer, &client->connection.transport);
        if (client->migration != NULL && !client->is_closing)
            (void)send_buffer_flush(&client->migration->former.buffer,
                                    &client->migration->former.transport);
    }
}

void reactor_before_callbacks(struct weft_context *context, uint64_t now_ns)
{
    if (context->recent_ns != 0 && now_ns > context->recent_ns + REACTOR_STALL_NS)
        context->stalled_ns = now_ns;
    context->recent_ns = now_ns;
    context->delay_ns = 0;
    if (context->hold_until_ns == 0)
        context->hold_until_ns = now_ns + HOLD_NS;
    else if (now_ns >= context->hold_until_ns)
        send_waiting(context, now_ns);
}

void reactor_after_callback(struct weft_context *context)
{
    if (tick_ns() < context->hold_until_ns)
        return;
    uint64_t now_ns = reactor_now_ns();
    context->delay_ns = now_ns - context->recent_ns;
    send_waiting(context, now_ns);
}

void reactor_arm_clock(struct weft_context *context)
{
    reactor_claim(context);
    uint64_t due_ns = timer_heap_next_ns(&context->timers);
    if (due_ns >= context->armed_ns) /* an early wake-up is cheaper than rearming */
        return;
    struct itimerspec at = {
        .it_value = {.tv_sec = (time_t)(due_ns / 1000000000U),
                     .tv_nsec = (long)(due_ns % 1000000000U)},
    };
    if (timerfd_settime(context->clock, TFD_TIMER_ABSTIME, &at, NULL) == 0)
        context->armed_ns = due_ns;
}

void reactor_set_timer(struct weft_context *context, struct timer *timer, uint64_t due_ns)
{
    timer_heap_set(&context->timers, timer, due_ns);
    if (!context->is_progressing)
        reactor_arm_clock(context);
}

void reactor_set_client_timer(struct weft_client *client, uint64_t due_ns)
{
    if (client->closing.is_begun && due_ns > client->closing.until_ns)
        due_ns = client->closing.until_ns;
    reactor_set_timer(client->context, &client->timer, due_ns);
}
