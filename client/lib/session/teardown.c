/* teardown.c - client destruction. */
#include "client/lib/session/teardown.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/api/concurrency.h"
#include "client/lib/api/credentials.h"
#include "client/lib/api/events.h"
#include "client/lib/api/handlers.h"
#include "client/lib/api/rooms.h"
#include "client/lib/api/subscriptions.h"
#include "client/lib/api/write_retry.h"
#include "client/lib/client.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/send_buffer.h"
#include "client/lib/core/slot_table.h"
#include "client/lib/core/task_queue.h"
#include "client/lib/net/servers.h"
#include "client/lib/session/migration.h"
#include "client/lib/session/session.h"
#include "client/lib/session/shutdown.h"

void teardown_free(struct weft_client *client)
{
    send_buffer_clear(&client->connection.buffer);
    destination_clear(&client->destination);
    servers_clear(&client->servers);
    servers_keys_clear(&client->keys);
    handlers_clear(&client->handlers);
    stream_reader_clear(&client->streams);
    events_clear(client);
    subscriptions_clear(&client->subscriptions);
    deltas_clear(&client->deltas);
    emit_subscriptions_clear(&client->emit_subscriptions);
    inbox_clear(&client->inbox);
    free(client->named.name);
    free(client->named.will);
    free(client->wait_result.memory);
    free(client->dropped);
    result_coverage_clear(&client->coverage);
    free(client->pending.data);
    credentials_clear(&client->credentials);
    if (client->hello_memory != NULL) /* it has the credentials */
        explicit_bzero(client->hello_memory, client->hello_bytes);
    free(client->hello_memory);
    free(client);
}

void teardown_free_deferred(struct weft_context *context, struct weft_client *client)
{
    if (!context->is_progressing) {
        teardown_free(client);
        return;
    }
    list_prepend(&context->destroyed, &client->link);
}

void teardown_release(struct weft_client *client)
{
    struct weft_context *context = client->context;
    client->is_destroyed = true; /* no callback from here on */
    if (client->scouts_for != NULL)
        migration_detach_scout(client);
    if (client->is_gone != NULL)
        *client->is_gone = true;
    receipts_clear(client);
    if (client->state != CLIENT_CLOSED && !client->closing.is_begun)
        session_close(client);
    concurrency_clear(client);
    slot_table_clear(&client->slots, &context->timers);
    calls_retry_clear(client);
    until_complete_clear(client);
    write_retry_clear(client);
    deltas_stop(client);
    backlog_clear(client);
    migration_forget_versions(client);
    rooms_clear(client);
    shutdown_clear(client);
    task_queue_drop(&context->tasks, client);
    if (client->state != CLIENT_CLOSED) {
        reactor_uncount(context, client);
    } else {
        reactor_remove(context, client);
        teardown_free_deferred(context, client);
    }
}
