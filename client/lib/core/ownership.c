/* ownership.c - decides which process keeps a context's connections after fork(). Fork handlers
 * count the forks, so the check before each call is one comparison. A claim is a compare-and-swap
 * in shared memory, which succeeds in exactly one process. */
#include "client/lib/core/ownership.h"

#include <pthread.h>
#include <sys/mman.h>

#include "client/lib/client.h"
#include "client/lib/net/escrow.h"

atomic_uint ownership_forks;

/* A child's is one more than its parent's. Unlike a PID, it differs across PID namespaces too. */
static unsigned generation;
static bool has_handlers;

static void after_fork_in_parent(void)
{
    atomic_fetch_add(&ownership_forks, 1);
    escrow_after_fork_in_parent();
}

static void after_fork_in_child(void)
{
    atomic_fetch_add(&ownership_forks, 1);
    generation++;
    escrow_after_fork_in_child();
}

static void install_handlers(void)
{
    has_handlers =
        pthread_atfork(escrow_before_fork, after_fork_in_parent, after_fork_in_child) == 0;
}

bool ownership_init(struct ownership *ownership)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, install_handlers);
    void *page =
        mmap(NULL, sizeof(atomic_uint), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    *ownership = (struct ownership){.shared_claims = page == MAP_FAILED ? NULL : page,
                                    .forks = atomic_load(&ownership_forks),
                                    .generation = generation};
    return has_handlers && page != MAP_FAILED;
}

void ownership_clear(struct ownership *ownership)
{
    if (ownership->shared_claims != NULL)
        (void)munmap(ownership->shared_claims, sizeof(atomic_uint));
    ownership->shared_claims = NULL;
}

bool ownership_is_inherited(const struct ownership *ownership)
{
    return ownership->generation != generation;
}

/* Returns whether the client has nothing that two processes could confuse: no connection, no
 * session, no queued call, and no producer ID for retries. */
static bool is_unused(const struct weft_client *client)
{
    return client->state == CLIENT_WAITING && client->dialer.parked_count == 0 &&
           session_id_is_none(client->session) && client->write_retry == NULL &&
           client->until_complete.first == NULL && send_buffer_is_empty(&client->connection.buffer);
}

/* Drops the client's sockets. Its next poll closes it, and runs the callbacks. */
static void disown_client(struct weft_client *client)
{
    transport_abandon(&client->connection.transport);
    if (client->migration != NULL)
        transport_abandon(&client->migration->former.transport);
    dialer_abandon_parked(client);
    timer_heap_cancel(&client->timer);
    client->is_disowned = client->is_closing = true;
    dialer_set_failure(client, "the connection belongs to another process since fork(); create a "
                               "client in each process");
    reactor_make_ready(client->context, client);
}

void ownership_renounce(struct weft_context *context)
{
    if (ownership_is_inherited(&context->ownership)) {
        resolver_after_fork(context->resolver);
        context->zmq = NULL; /* libzmq cannot free it without its threads */
    }
    escrow_renounce(context->epoll);
    resolver_destroy(&context->resolver);
    ownership_clear(&context->ownership);
    (void)ownership_init(&context->ownership);
    (void)reactor_open_descriptors(context);
    for (struct list_node *node = context->clients.first; node != NULL; node = node->next) {
        struct weft_client *client = CONTAINER_OF(node, struct weft_client, link);
        if (client->state != CLIENT_CLOSED && !is_unused(client))
            disown_client(client);
    }
    reactor_set_awake(context, true); /* the next iteration arms the new clock */
}

void ownership_claim(struct weft_context *context)
{
    struct ownership *own = &context->ownership;
    unsigned expected = own->claims, forks = atomic_load(&ownership_forks);
    bool is_child = ownership_is_inherited(own);
    /* CURVE connections are served by libzmq's threads, which stay in the parent. */
    bool is_transferable = context->zmq == NULL && own->shared_claims != NULL;
    if (is_child && !is_transferable) {
        ownership_renounce(context);
        return;
    }
    if (own->shared_claims != NULL &&
        !atomic_compare_exchange_strong(own->shared_claims, &expected, own->claims + 1)) {
        ownership_renounce(context);
        return;
    }
    own->claims++;
    own->forks = forks;
    own->generation = generation;
    escrow_claim(context->epoll);
    if (is_child)
        resolver_after_fork(context->resolver);
}
