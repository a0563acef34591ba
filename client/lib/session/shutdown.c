/* shutdown.c - shuts a worker down gracefully. The reply to UNREGISTER follows all requests that
 * the node has sent, so none waits in the socket or among the frames read ahead once it has been
 * dispatched. */
#include "client/lib/session/shutdown.h"

#include "client/lib/api/concurrency.h"
#include "client/lib/api/handlers.h"
#include "client/lib/api/receipts.h"
#include "client/lib/client.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/send_buffer.h"

static bool holds_requests(const struct weft_client *client)
{
    uint32_t at = 0;
    for (const struct slot *slot; (slot = slot_table_next(&client->slots, &at)) != NULL;) {
        if ((slot->kind == SLOT_INCOMING || slot->kind == SLOT_LOGIN) &&
            !concurrency_is_cancelled(slot))
            return true;
    }
    return false;
}

static bool is_finished(const struct weft_client *client)
{
    /* The former node of a move may still send requests, and closing would drop their responses. */
    if (client->migration != NULL && client->migration->scout == NULL)
        return false;
    if (receipts_has_work(client))
        return false;
    if (client->state == CLIENT_OPEN)
        return handlers_are_drained(&client->handlers) && !holds_requests(client);
    /* Without a connection, only responses are worth waiting for the session to resume. A node
     * acknowledges late, so those sent before the shutdown began are presumed to have arrived. */
    bool has_responses =
        client->has_session &&
        send_buffer_has_responses(&client->connection.buffer, client->shutdown.was_open);
    return !has_responses && !holds_requests(client);
}

static bool is_draining(const struct weft_client *client)
{
    return client->shutdown.state == SHUTDOWN_DRAINING && client_accepts_calls(client);
}

static void end_drain(struct weft_client *client, enum shutdown_state state)
{
    client->shutdown.state = state;
    timer_heap_cancel(&client->shutdown.limit);
    weft_detach(client);
}

static void on_limit(struct timer *timer, uint64_t now_ns)
{
    struct weft_client *client = CONTAINER_OF(timer, struct weft_client, shutdown.limit);
    (void)now_ns;
    if (is_draining(client))
        end_drain(client, is_finished(client) ? SHUTDOWN_FINISHED : SHUTDOWN_EXPIRED);
}

/* Sets the time limit, unless an earlier one is set. Returns false without memory. */
static bool set_limit(struct weft_client *client, uint64_t due_ns)
{
    struct shutdown *shutdown = &client->shutdown;
    if (!shutdown->has_timer && !timer_heap_reserve(&client->context->timers, 1))
        return false;
    shutdown->has_timer = true;
    shutdown->limit.fire = on_limit;
    if (!shutdown->limit.is_set || due_ns < shutdown->limit.due_ns)
        reactor_set_timer(client->context, &shutdown->limit, due_ns);
    return true;
}

void weft_shutdown(struct weft_client *client, int timeout_ms)
{
    struct shutdown *shutdown = &client->shutdown;
    if (!client_accepts_calls(client)) {
        bool is_unfinished = shutdown->has_lost_requests || holds_requests(client);
        if (shutdown->state == SHUTDOWN_NONE)
            shutdown->state = is_unfinished ? SHUTDOWN_EXPIRED : SHUTDOWN_FINISHED;
        return;
    }
    if (shutdown->state == SHUTDOWN_NONE) {
        shutdown->state = SHUTDOWN_DRAINING;
        shutdown->was_open = client->state == CLIENT_OPEN;
        handlers_drain(client);
    }
    if (timeout_ms >= 0 &&
        !set_limit(client, reactor_now_ns() + client_ms_to_ns((uint64_t)timeout_ms)))
        end_drain(client, SHUTDOWN_EXPIRED);
    reactor_make_ready(client->context, client);
}

void shutdown_advance(struct weft_client *client)
{
    if (is_draining(client) && is_finished(client))
        end_drain(client, SHUTDOWN_FINISHED);
}

void shutdown_check_limit(struct weft_client *client, uint64_t now_ns)
{
    const struct timer *limit = &client->shutdown.limit;
    if (limit->is_set && now_ns >= limit->due_ns && is_draining(client))
        end_drain(client, SHUTDOWN_EXPIRED);
}

void shutdown_clear(struct weft_client *client)
{
    if (!client->shutdown.has_timer)
        return;
    timer_heap_remove(&client->context->timers, &client->shutdown.limit);
    timer_heap_release(&client->context->timers, 1);
    client->shutdown.has_timer = false;
}
