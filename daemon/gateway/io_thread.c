#include "daemon/gateway/io_thread.h"

#include "daemon/base/thread_load.h"
#include "daemon/gateway/frontends.h"
#include "daemon/gateway/mqtt_frontend.h"
#include "daemon/gateway/native.h"
#include "daemon/http/api.h"
#include "daemon/http/sse_frontend.h"
#include "daemon/stream/listener.h"

#include <openssl/ssl.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

enum { YIELD_MESSAGES_MIN = 2 }; /* in an iteration; a lone client must not wait for others' work */

struct io_thread {
    struct io_context io;
    struct stream_watch mail;
    struct listener listeners[GATEWAY_PORTS];
    unsigned listeners_count;
    struct acceptor acceptor;
    struct native_context native;
    struct mqtt_thread mqtt;
    struct http_context http;
    pthread_t thread;
    bool is_stopping; /* the thread ends with this iteration */
    bool is_finished; /* all threads have ended */
};

/* ---- messages ---- */

static void take_stats(struct http_context *http, struct node_stats *stats)
{
    uint64_t now_ns = clock_now_ns();
    free(http->stats);
    http->stats = stats;
    api_sessions_expire(&http->sessions, now_ns);
    idempotency_expire(&http->idempotency, now_ns);
    sse_frontend_heartbeat(http, now_ns);
}

static void take_certificate(struct acceptor *acceptor, struct certificate_message *message)
{
    SSL_CTX_free(acceptor->tls[message->use]);
    acceptor->tls[message->use] = message->pair;
    free(message);
}

static void dispatch_message(struct io_thread *thread, struct thread_message *message)
{
    switch (message->kind) {
    case MESSAGE_FRAME:
    case MESSAGE_DISCONNECT:
    case MESSAGE_FORGOTTEN:
        core_link_dispatch(message);
        break;
    case MESSAGE_STATS:
        take_stats(&thread->http, (struct node_stats *)message);
        break;
    case MESSAGE_TOKENS:
        thread->http.tokens = ((struct tokens_message *)message)->tokens;
        if (thread->io.pool.own == IO_POOL_FIRST)
            api_sessions_renew(&thread->http.sessions);
        free(message);
        break;
    case MESSAGE_CERTIFICATE:
        take_certificate(&thread->acceptor, (struct certificate_message *)message);
        break;
    case MESSAGE_STOP:
        thread->is_stopping = true;
        break;
    case MESSAGE_CONNECTION:
        connection_adopt(&thread->io, message);
        break;
    case MESSAGE_API_CALL:
    case MESSAGE_API_PULL:
    case MESSAGE_API_CANCEL:
    case MESSAGE_API_RETURN:
        if (!thread->is_finished) /* else api_clear frees the call */
            api_dispatch(&thread->http, message);
        break;
    case MESSAGE_OPENED: /* these go to the core */
    case MESSAGE_WRITABLE:
    case MESSAGE_EVENT:
    case MESSAGE_LOST:
        break;
    }
}

static void dispatch_all(struct io_thread *thread, struct mailbox_item *item)
{
    for (unsigned i = 0; item != NULL; i++) {
        struct mailbox_item *next = item->next;
        if (i % CORE_LINK_PREFETCH == 0 && next != NULL)
            core_link_prefetch(item);
        dispatch_message(thread, (struct thread_message *)item);
        item = next;
    }
}

static struct mailbox *mailbox_of(const struct io_thread *thread)
{
    return &thread->io.pool.all[thread->io.pool.own].box;
}

static void on_mail(struct stream_watch *watch)
{
    struct io_thread *thread = CONTAINER_OF(watch, struct io_thread, mail);
    do {
        dispatch_all(thread, mailbox_take(mailbox_of(thread)));
        stream_loop_flush(&thread->io.loop);
        stream_loop_shed(&thread->io.loop);
        native_end_iteration(&thread->native);
        core_link_post(&thread->io);
    } while (!mailbox_may_sleep(mailbox_of(thread)));
}

/* ---- iterations ---- */

/* Does what was deferred, and posts the iteration's messages. Returns when the next iteration is
 * due. */
static uint64_t end_iteration(struct io_thread *thread)
{
    struct io_context *io = &thread->io;
    struct mailbox_item *own = NULL;
    uint64_t wake_ns = UINT64_MAX;
    for (unsigned i = 0; i < thread->listeners_count; i++) {
        listener_on_timer(&thread->listeners[i]);
        wake_ns = clock_earlier(wake_ns, thread->listeners[i].retry_ns);
    }
    mqtt_frontend_run(&thread->mqtt);
    acceptor_run(&thread->acceptor);
    api_sessions_retry(&thread->http.sessions);
    stream_loop_run_deferred(&io->loop);
    while ((own = io_pool_post(&io->pool)) != NULL)
        dispatch_all(thread, own);
    stream_loop_flush(&io->loop);
    native_end_iteration(&thread->native);
    core_link_post(io);
    wake_ns = clock_earlier(wake_ns, stream_loop_wake_ns(&io->loop));
    wake_ns = clock_earlier(wake_ns, mqtt_frontend_wake_ns(&thread->mqtt));
    wake_ns = clock_earlier(wake_ns, acceptor_wake_ns(&thread->acceptor));
    wake_ns = clock_earlier(wake_ns, api_sessions_wake_ns(&thread->http.sessions));
    return clock_earlier(wake_ns, native_wake_ns(&thread->native));
}

static void close_listeners(struct io_thread *thread)
{
    while (thread->listeners_count > 0)
        listener_close(&thread->listeners[--thread->listeners_count]);
}

static void *run_thread(void *argument)
{
    struct io_thread *thread = argument;
    struct core_outbox *to_core = &thread->io.to_core;
    uint64_t wake_ns = 0;
    while (!thread->is_stopping) {
        stream_loop_poll(&thread->io.loop, wake_ns);
        wake_ns = end_iteration(thread);
        /* After several messages, other threads run first, so that the next batch is larger.
         * Otherwise four threads wake for two messages each, at twice the CPU time per request. */
        if (to_core->iteration_count >= YIELD_MESSAGES_MIN)
            sched_yield();
        to_core->iteration_count = 0;
    }
    close_listeners(thread);
    return NULL;
}

static bool spawn_thread(struct io_thread *thread, unsigned index)
{
    char name[THREAD_LOAD_NAME_BYTES];
    if (pthread_create(&thread->thread, NULL, run_thread, thread) != 0)
        return false;
    (void)snprintf(name, sizeof(name), THREAD_LOAD_WEB_PREFIX "%u", index - IO_POOL_FIRST + 1);
    (void)pthread_setname_np(thread->thread, name);
    return true;
}

void io_thread_handle(struct io_thread *thread, const struct epoll_event *events, unsigned count)
{
    stream_loop_handle(&thread->io.loop, events, count);
}

uint64_t io_thread_run(struct io_thread *thread, struct mailbox_item *from_core)
{
    dispatch_all(thread, from_core);
    uint64_t wake_ns = end_iteration(thread);
    connection_publish_waiting(&thread->io);
    return thread->io.to_core.chain.newest != NULL ? 0 : wake_ns;
}

struct mailbox_chain *io_thread_outbox(struct io_thread *thread)
{
    return &thread->io.to_core.chain;
}

/* ---- start and end ---- */

static bool open_listeners(struct io_thread *thread, struct gateway_port ports[GATEWAY_PORTS])
{
    for (unsigned i = 0; i < GATEWAY_PORTS; i++) {
        int fd = ports[i].fd;
        ports[i].fd = -1;
        if (fd >= 0 && !listener_open(&thread->listeners[thread->listeners_count++], &thread->io,
                                      fd, &ports[i].options))
            return false;
    }
    return true;
}

static bool open_loop(struct io_thread *thread, const struct io_thread_setup *setup)
{
    struct io_context *io = &thread->io;
    bool is_inline = setup->index == setup->threads;
    *io = (struct io_context){
        .pool = {.own = setup->index, .count = setup->threads, .all = setup->members},
        .to_core = {.inbox = is_inline ? NULL : setup->core_inbox},
        .counters = setup->counters,
        .fds_max = setup->fds_max,
        .message_bytes_max = setup->message_bytes_max,
        .session_thread = setup->has_inline ? setup->threads : setup->index,
        .frontends = frontends_table,
        .acceptor = &thread->acceptor,
        .http = &thread->http,
        .native = &thread->native,
        .mqtt = &thread->mqtt,
    };
    thread->mail = (struct stream_watch){.fd = mailbox_of(thread)->fd, .readable = on_mail};
    thread->acceptor.io = io;
    for (unsigned i = 0; i < CERTIFICATE_USES; i++) {
        if (setup->pairs[i] != NULL && SSL_CTX_up_ref(setup->pairs[i]) == 1)
            thread->acceptor.tls[i] = setup->pairs[i];
    }
    mqtt_frontend_init(&thread->mqtt, io, setup->mqtt);
    native_init(&thread->native, io);
    thread->http.io = io;
    thread->http.shared = setup->shared;
    thread->http.tokens = *setup->tokens;
    thread->http.stats = setup->stats;
    api_init(&thread->http);
    return stream_loop_init(&io->loop, &connection_stream_handler) &&
           (!is_inline || stream_loop_share(&io->loop, setup->inline_epoll_fd)) &&
           (setup->index != IO_POOL_FIRST || open_listeners(thread, setup->ports)) &&
           stream_loop_watch(&io->loop, &thread->mail) &&
           (is_inline || (setup->stats != NULL && spawn_thread(thread, setup->index)));
}

struct io_thread *io_thread_new(const struct io_thread_setup *setup)
{
    struct io_thread *thread = calloc(1, sizeof(*thread));
    if (thread == NULL)
        free(setup->stats);
    else if (!open_loop(thread, setup))
        io_thread_destroy(&thread);
    return thread;
}

bool io_thread_join(struct io_thread *thread, const struct timespec *deadline)
{
    return pthread_timedjoin_np(thread->thread, NULL, deadline) == 0;
}

void io_thread_finish(struct io_thread *thread)
{
    thread->is_finished = true;
    dispatch_all(thread, mailbox_take(mailbox_of(thread)));
    stream_loop_abort_all(&thread->io.loop);
    api_sessions_close_all(&thread->http.sessions);
    link_frame_free_all(&thread->native.borrowed);
    core_link_post(&thread->io);
}

void io_thread_destroy(struct io_thread **thread)
{
    struct io_thread *self = *thread;
    if (self == NULL)
        return;
    api_clear(&self->http);
    sse_clear_cache(&self->http.sse_cache);
    bytebuf_clear(&self->http.head);
    bytebuf_clear(&self->http.headers);
    bytebuf_clear(&self->http.body);
    free(self->http.stats);
    for (unsigned i = 0; i < CERTIFICATE_USES; i++)
        SSL_CTX_free(self->acceptor.tls[i]);
    close_listeners(self);
    mqtt_frontend_clear(&self->mqtt);
    stream_loop_clear(&self->io.loop);
    free(self);
    *thread = NULL;
}
