/* reactor.h - the state that the clients of a context share: ready list, timers, clock, epoll
 * descriptor and ZeroMQ context. context.c runs the event loop on it. There is no lock, so each
 * thread needs its own context. */
#ifndef WEFT_CLIENT_LIB_CORE_REACTOR_H
#define WEFT_CLIENT_LIB_CORE_REACTOR_H

#include "client/lib/api/bases.h"
#include "client/lib/core/app_code.h"
#include "client/lib/core/dial_limiter.h"
#include "client/lib/core/ownership.h"
#include "client/lib/core/task_queue.h"
#include "client/lib/core/timer_heap.h"
#include "common/list.h"
#include "proto/field_cache.h"

enum { LAST_ERROR_BYTES = 256, LIVENESS_NODES = 8 };

/* How long callbacks may keep a client from its socket before it reads ahead (read_ahead.h). */
enum { REACTOR_STALL_NS = 2000000 };

/* Keepalive state that the clients of a context share for one node. */
struct node_liveness {
    uint64_t name;         /* its hash */
    uint64_t last_seen_ns; /* last frame received by any client */
    uint64_t pinged_ns;    /* last PING sent by any client */
};

/* What the running callback's request, response or part has beyond its public struct. */
struct received {
    struct span headers, affinity;
    struct weft_client *client; /* only of a request */
    uint64_t responder;
};

struct weft_context {
    struct ownership ownership;
    void *zmq;                 /* NULL until a client dials with CURVE keys */
    struct resolver *resolver; /* NULL until a server has a name */
    int epoll;                 /* the descriptor that programs poll */
    int wake;                  /* eventfd: a client has work, and progress is not running */
    int clock;                 /* timerfd: the next timer is due */
    bool is_awake;
    bool is_progressing;
    bool is_doomed;     /* a callback destroyed its owner: freed when progress ends */
    uint64_t armed_ns;  /* what the clock is set to; UINT64_MAX: off */
    uint64_t recent_ns; /* time of the frame or timer being handled; 0: unknown */
    struct timer_heap timers;
    struct list clients;
    uint32_t clients_count, clients_max;
    struct dial_limiter dial_limiter;
    struct node_liveness liveness[LIVENESS_NODES];
    struct list ready;           /* clients with work to do */
    struct list destroyed;       /* destroyed in a callback: freed when progress ends */
    struct weft_client *polling; /* the client being polled */
    struct weft_context *outer;  /* reactor_running before this progress call */
    uint64_t random;             /* xorshift state */
    /* Fields of the last message in each direction. Consecutive requests mostly differ only in
     * their value, so their fields are encoded and decoded once. Shared, as they take 1.6 KiB. */
    struct field_cache sent_request, received_response;
    struct field_cache received_request, sent_response;
    struct received received; /* empty between callbacks */
    uint64_t hold_until_ns;   /* messages are batched until then; 0: none wait */
    uint64_t delay_ns;        /* how long callbacks have delayed the current frame */
    uint64_t stalled_ns;      /* when a frame or task last took over REACTOR_STALL_NS */
    struct task_queue tasks;
    struct bases_scratch scratch;
    struct tls_ca *cas;                /* loaded for wss:// */
    char last_error[LAST_ERROR_BYTES]; /* see last_error.h */
    struct app_code app_code; /* apart from `received`, which is written for every request */
};

/* The context whose progress call this thread is in, or the innermost one; else NULL. */
extern thread_local struct weft_context *reactor_running;

/* Decides the owner if the process has forked. Call it before using the context's descriptors or
 * accepting a call, and again after a callback, which may fork. */
static inline void reactor_claim(struct weft_context *context)
{
    if (ownership_is_undecided(&context->ownership))
        ownership_claim(context);
}

/* Creates the epoll, wake and clock descriptors. Existing ones are replaced under the same numbers,
 * which the program may have stored. Returns false if descriptors have run out. */
bool reactor_open_descriptors(struct weft_context *context);

/* Returns the ZeroMQ context. The first call creates it; returns NULL if that fails. */
void *reactor_zmq(struct weft_context *context);

/* Returns the time of the monotonic clock. */
uint64_t reactor_now_ns(void);

/* Returns the time at an eighth of the cost. In a callback it is when the callback's frame was read
 * or its timer was due, unless the kernel's coarse clock has ticked since: every 1 to 10 ms. */
uint64_t reactor_recent_ns(const struct weft_context *context);

/* Returns the context's resolver. The first call makes it; returns NULL if that fails. */
struct resolver *reactor_resolver(struct weft_context *context);

/* Returns 64 random bits, for load spreading and jitter; not for secrets. */
uint64_t reactor_random(struct weft_context *context);

/* Adds a client and reserves its timer. Returns false if the context is full. */
bool reactor_add(struct weft_context *context, struct weft_client *client);

/* Stops counting a destroyed client against clients_max while it closes gracefully. */
void reactor_uncount(struct weft_context *context, struct weft_client *client);

/* Removes a client and its timer. */
void reactor_remove(struct weft_context *context, struct weft_client *client);

/* Schedules the client to be polled in this progress call or the next. */
void reactor_make_ready(struct weft_context *context, struct weft_client *client);

/* Call the first after reading a frame, and the second between its callbacks. They flush queued
 * messages once callbacks have run for about 1 ms, since the next one may be slow, too. */
void reactor_before_callbacks(struct weft_context *context, uint64_t now_ns);
void reactor_after_callback(struct weft_context *context);

/* Returns the time between two callbacks of a frame, to within a tick, without reading a clock. */
static inline uint64_t reactor_callback_ns(const struct weft_context *context)
{
    return context->recent_ns + context->delay_ns;
}

/* Sets a timer, and arms the timerfd if necessary. */
void reactor_set_timer(struct weft_context *context, struct timer *timer, uint64_t due_ns);

/* Sets the client's own timer. */
void reactor_set_client_timer(struct weft_client *client, uint64_t due_ns);

/* Sets the timerfd if the next timer is due earlier than it is set for. */
void reactor_arm_clock(struct weft_context *context);

/* Adds a descriptor to epoll, which then reports `owner`. Returns false on failure. */
bool reactor_watch(const struct weft_context *context, int fd, const void *owner);

/* Signal and drain the eventfd. Any thread may signal it. */
void reactor_raise_wake(const struct weft_context *context);
void reactor_lower_wake(const struct weft_context *context);

/* Sets whether the application's descriptor is readable. It stays readable while tasks wait. */
void reactor_set_awake(struct weft_context *context, bool is_awake);

#endif
