/* migration.c - session migration and the merge of both nodes' updates.
 *
 * (V1) Each slot records its connection, which replies and CANCEL use.
 * (V2) A callback may destroy the client, which frees struct migration: check both after each.
 * (V3) Writes and commands by ID stay in order: those for the new node wait until the former one
 *      has answered all.
 *
 * A topic that the former node has not updated since MOVE has no recorded version, so its snapshot
 * is delivered again, marked as such. */
#include "client/lib/session/migration.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/api/emit.h"
#include "client/lib/api/subscriptions.h"
#include "client/lib/client.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/slot_table.h"
#include "client/lib/net/servers.h"
#include "client/lib/net/transport.h"
#include "client/lib/session/advertised.h"
#include "client/lib/session/session.h"
#include "client/lib/session/teardown.h"
#include "common/array.h"
#include "proto/path.h"

struct merge_held {
    struct merge_held *next;
    uint64_t seq; /* as in subscriptions_deliver */
    struct message message;
    uint8_t bytes[];
};

static void migration_merge_clear(struct merge *merge)
{
    while (merge->first != NULL) {
        struct merge_held *held = merge->first;
        merge->first = held->next;
        free(held);
    }
    path_map_clear(&merge->topics);
    path_map_clear(&merge->late);
    free(merge->versions);
    *merge = (struct merge){.is_done = true, .has_switched = true, .is_abandoned = true};
}

/* ---- versions ---- */

static struct merge_version *merge_find(const struct merge *merge, struct span path)
{
    uint32_t index = path_map_get(&merge->topics, path);
    return index == 0 ? NULL : &merge->versions[index - 1];
}

/* Returns the topic's versions, new ones if it has none; NULL without memory. */
static struct merge_version *merge_get(struct merge *merge, struct span path)
{
    uint32_t index = path_map_get(&merge->topics, path);
    if (index != 0)
        return &merge->versions[index - 1];
    if (!ARRAY_RESERVE(merge->versions, &merge->capacity, merge->count + 1))
        return NULL;
    merge->versions[merge->count++] = (struct merge_version){.delivered = {.n = 0}};
    (void)path_map_put(&merge->topics, path, merge->count);
    return merge_find(merge, path);
}

/* The path and version in a topic message. */
struct change {
    struct span path;
    struct topic_version version;
    uint64_t live_number; /* of a message that is not replayed; otherwise 0 */
    bool is_snapshot;     /* of a value */
    bool is_removal;
    bool is_message; /* or MISSED */
    bool is_missed;  /* messages are lost, unless the former node still sends them */
    bool is_late;    /* a message that is outside the order of versions */
};

/* Decodes it. Returns false if the message has no version. */
static bool read_change(const struct message *message, struct change *change)
{
    struct topic_update update;
    struct unsubscribed end;
    struct topic_missed missed;
    if (message->kind == KIND_UPDATE &&
        schema_decode(&topic_update_schema, message->fields, &update) == ERROR_OK) {
        *change = (struct change){
            .path = update.path,
            .version = {update.term, update.instance, update.n},
            .is_snapshot = update.is_snapshot && update.number == 0,
            .is_message = update.number > 0,
            .live_number = update.is_snapshot ? 0 : update.number,
            .is_late = update.is_late,
        };
        return true;
    }
    if (message->kind == KIND_MISSED &&
        schema_decode(&topic_missed_schema, message->fields, &missed) == ERROR_OK) {
        *change = (struct change){
            .path = missed.path,
            .version = {missed.term, missed.instance, missed.n},
            .is_message = true,
            .is_missed = missed.count > 0,
        };
        return true;
    }
    if (message->kind == KIND_UNSUBSCRIBED &&
        schema_decode(&unsubscribed_schema, message->fields, &end) == ERROR_OK &&
        end.reason == UNSUBSCRIBED_REMOVED) {
        *change = (struct change){
            .path = end.path, .version = {end.term, end.instance, end.n}, .is_removal = true};
        return true;
    }
    return false;
}

static void record_delivered(struct merge *merge, const struct change *change)
{
    struct merge_version *topic = merge_get(merge, change->path);
    if (topic == NULL)
        return;
    topic->delivered = change->version;
    topic->is_removed = change->is_removal;
    if (topic->wanted.n > 0 && topic_version_compare(&change->version, &topic->wanted) >= 0) {
        topic->wanted.n = 0;
        merge->lagging--;
    }
}

/* Returns whether this version or a later one has been delivered. A value is later than a removal
 * with the same version, which is an expiry on a node that had not received that value. */
static bool was_delivered(const struct merge *merge, const struct change *change)
{
    const struct merge_version *topic = merge_find(merge, change->path);
    if (topic == NULL)
        return false;
    int order = topic_version_compare(&change->version, &topic->delivered);
    bool is_value = !change->is_removal && !change->is_message;
    return order < 0 || (order == 0 && !(is_value && topic->is_removed));
}

/* ---- the new node ---- */

/* Records that the former node has not yet reached the new node's snapshot or message. */
static void record_lag(struct merge *merge, const struct change *change)
{
    struct merge_version *topic =
        change->is_message ? merge_get(merge, change->path) : merge_find(merge, change->path);
    if (topic == NULL || topic->wanted.n > 0 || was_delivered(merge, change))
        return;
    topic->wanted = change->version;
    merge->lagging++;
}

/* Returns false without memory. */
static bool hold_message(struct merge *merge, const struct message *message, uint64_t seq)
{
    size_t fields = message->fields.bytes, body = message->body.bytes;
    struct merge_held *held = malloc(sizeof *held + fields + body + 1);
    if (held == NULL)
        return false;
    *held = (struct merge_held){.seq = seq, .message = *message};
    if (fields > 0)
        memcpy(held->bytes, message->fields.data, fields);
    if (body > 0)
        memcpy(held->bytes + fields, message->body.data, body);
    held->message.fields = span_of(held->bytes, fields);
    held->message.body = span_of(held->bytes + fields, body);
    if (merge->first == NULL)
        merge->first = held;
    else
        merge->last->next = held;
    merge->last = held;
    merge->held_bytes += sizeof *held + fields + body;
    return true;
}

/* Returns whether to deliver a message of the new node. Requested snapshots are redelivered. */
static bool is_new(struct weft_client *client, const struct message *message,
                   bool redelivers_snapshots)
{
    struct merge *merge = &client->migration->merge;
    struct change change;
    if (!read_change(message, &change))
        return true;
    if (change.is_message) { /* the subscribers' cursors drop those that the former node sent */
        if (!was_delivered(merge, &change))
            record_delivered(merge, &change);
        return true;
    }
    if (was_delivered(merge, &change) && !(change.is_snapshot && redelivers_snapshots)) {
        subscriptions_buffer_value(client, message); /* the base for the new node's deltas */
        return false;
    }
    record_delivered(merge, &change);
    return true;
}

static bool accept_from_new(struct weft_client *client, struct merge *merge,
                            const struct message *message)
{
    struct change change;
    bool has_change = read_change(message, &change);
    if (has_change && change.is_snapshot) /* even if dropped, it proves that the topic exists */
        subscriptions_mark_seen(client, change.path);
    /* SNAPSHOTS_SENT says nothing of messages. Those from before the session's arrival come only
     * from the former node, so a gap before the new node's first one reopens the merge. */
    bool has_gap = has_change && change.live_number > 0 && !merge->is_abandoned &&
                   subscriptions_lacks_message(client, change.path, change.live_number - 1);
    if (merge->is_done && !has_gap)
        return is_new(client, message, true);
    merge->is_done = false;
    if (has_change && ((change.is_snapshot && !merge->has_switched) || has_gap ||
                       (change.is_missed && !merge->has_switched &&
                        subscriptions_is_lagging(client, change.path, &change.version))))
        record_lag(merge, &change);
    merge->has_snapshots = merge->has_snapshots || message->kind == KIND_SNAPSHOTS_SENT;
    bool is_held = merge->held_bytes < MERGE_BYTES_MAX &&
                   hold_message(merge, message, client->connection.credit.received_seq);
    migration_merge_advance(client, !is_held);
    return !is_held && !client->is_destroyed && client->migration != NULL &&
           is_new(client, message, true);
}

/* Records a late message. Returns false if the other node has already sent it. */
static bool record_late(struct merge *merge, const struct change *change)
{
    uint8_t bytes[sizeof change->version + PATH_BYTES_MAX];
    memcpy(bytes, &change->version, sizeof change->version);
    memcpy(bytes + sizeof change->version, change->path.data, change->path.bytes);
    struct span key = span_of(bytes, sizeof change->version + change->path.bytes);
    if (path_map_get(&merge->late, key) != 0)
        return false;
    (void)path_map_put(&merge->late, key, 1);
    return true;
}

bool migration_merge_accept(struct weft_client *client, const struct message *message)
{
    const struct migration *migration = client->migration;
    struct merge *merge = &client->migration->merge;
    struct change change;
    bool has_change = read_change(message, &change);
    if (has_change && change.is_missed && change.version.term == 0) /* of emitted messages */
        return true;
    if (has_change && change.is_late)
        return record_late(merge, &change);
    if (migration->scout == NULL && client->reading_from == SLOT_CURRENT)
        return accept_from_new(client, merge, message);
    bool fills_gap = has_change && change.live_number > 0 && !merge->is_abandoned &&
                     !was_delivered(merge, &change) &&
                     subscriptions_lacks_message(client, change.path, change.live_number);
    if (merge->has_switched && !fills_gap)
        return false;
    if (has_change)
        record_delivered(merge, &change);
    /* Drop the former node's other notifications: the new node sends its own. */
    return has_change || migration->scout != NULL;
}

void migration_merge_advance(struct weft_client *client, bool is_over)
{
    struct merge *merge = &client->migration->merge;
    merge->is_abandoned = merge->is_abandoned || is_over;
    if (merge->is_done || (!is_over && (!merge->has_snapshots || merge->lagging > 0)))
        return;
    merge->is_done = merge->has_switched = true;
    /* A callback may destroy the client, which frees what is left. */
    while (!client->is_destroyed && client->migration != NULL && merge->first != NULL) {
        struct merge_held *held = merge->first;
        merge->first = held->next;
        if (is_new(client, &held->message, merge->has_new_subscription))
            subscriptions_deliver(client, &held->message, held->seq);
        free(held);
    }
}

/* ---- after the former connection ---- */

/* Far longer than a program needs for a flow control window of updates. */
#define VERSIONS_KEPT_NS (UINT64_C(30) * 1000000000)

void migration_forget_versions(struct weft_client *client)
{
    if (client->ended_merge != NULL)
        migration_merge_clear(client->ended_merge);
    free(client->ended_merge);
    client->ended_merge = NULL;
}

/* Takes the merge out of the migration. Without memory, duplicates may be delivered. */
static void keep_versions(struct weft_client *client)
{
    struct merge *merge = &client->migration->merge;
    migration_forget_versions(client);
    if (merge->count == 0 || (client->ended_merge = malloc(sizeof *merge)) == NULL)
        return;
    *client->ended_merge = *merge;
    client->ended_merge->ended_ns = client->last_seen_ns;
    *merge = (struct merge){0};
}

bool migration_is_late_duplicate(struct weft_client *client, const struct message *message)
{
    struct merge *merge = client->ended_merge;
    struct change change;
    if (client->last_seen_ns > merge->ended_ns + VERSIONS_KEPT_NS) {
        migration_forget_versions(client);
        return false;
    }
    const struct merge_version *topic =
        read_change(message, &change) && !change.is_message ? merge_find(merge, change.path) : NULL;
    if (topic == NULL)
        return false;
    /* Versions can begin again, as when a topic is created anew. Only those of the same sequence
     * are therefore dropped, and anything else replaces the recorded version. */
    bool is_same_sequence = !change.is_snapshot && change.version.n > 1 &&
                            change.version.term == topic->delivered.term &&
                            change.version.instance == topic->delivered.instance;
    if (!is_same_sequence || !was_delivered(merge, &change)) {
        record_delivered(merge, &change);
        return false;
    }
    subscriptions_buffer_value(client, message); /* the base for the new node's deltas */
    return true;
}

enum { LINGER_MS = 1000 };

/* ---- the search for another node ---- */

static struct weft_client *scout_new(struct weft_client *client)
{
    struct weft_client *scout = calloc(1, sizeof *scout);
    if (scout == NULL || !servers_copy(&scout->servers, &client->servers)) {
        free(scout);
        return NULL;
    }
    scout->context = client->context;
    scout->scouts_for = client;
    scout->timer.fire = client->timer.fire;
    scout->options = client->options;
    scout->options.opened = NULL;
    scout->options.lost = NULL;
    scout->options.closed = NULL;
    scout->keys = client->keys;
    scout->dialer.ca = client->dialer.ca;
    scout->hello = client->hello;
    scout->hello_properties = client->hello_properties;
    scout->has_session = true;
    scout->session = client->session;
    scout->epoch = client->epoch;
    memcpy(scout->token, client->token, sizeof scout->token);
    scout->connection.transport.tcp = -1;
    scout->dialer.begins_anywhere = true;
    send_buffer_init(&scout->connection.buffer, SIZE_MAX);
    if (reactor_add(client->context, scout))
        return scout;
    scout->keys = (struct keys){.count = 0};
    teardown_free(scout);
    return NULL;
}

void migration_detach_scout(struct weft_client *scout)
{
    struct migration *migration = scout->scouts_for->migration;
    scout->keys = (struct keys){.count = 0};
    if (migration != NULL && migration->scout == scout)
        migration->scout = NULL;
}

static void begin_search(struct weft_client *client, bool is_quorum_search)
{
    if (client->options.no_reconnect || !client->has_session || client->is_closing)
        return;
    struct migration *migration = calloc(1, sizeof *migration);
    struct weft_client *scout = migration == NULL ? NULL : scout_new(client);
    if (scout == NULL) {
        free(migration);
        return;
    }
    migration->scout = scout;
    migration->is_quorum_search = is_quorum_search;
    client->migration = migration;
    servers_restart(&scout->servers, true, reactor_random(client->context));
    scout->servers.is_moving = !is_quorum_search;
    if (!is_quorum_search) {
        scout->destination = client->destination;
        client->destination = (struct destination){0};
        destination_begin(scout);
    }
    /* Any address may lead to the session's own node, which would replace the working connection.
     * Nodes refuse to resume from this position. */
    if (is_quorum_search)
        scout->connection.credit.received_seq = UINT64_MAX;
    session_begin(scout);
}

static void end_quorum_search(struct weft_client *client)
{
    if (client->migration != NULL && client->migration->is_quorum_search)
        migration_clear(client);
}

static void end_optional_search(struct weft_client *client)
{
    const struct migration *migration = client->migration;
    if (migration != NULL && migration->scout != NULL && migration->scout->destination.is_optional)
        migration_clear(client);
}

static void migration_begin(struct weft_client *client)
{
    end_quorum_search(client);
    end_optional_search(client);
    if (client->migration == NULL)
        begin_search(client, false);
    else
        client->migration->must_move_again = client->migration->scout == NULL;
}

void migration_on_move(struct weft_client *client, const struct message *message)
{
    struct client_move move;
    if (schema_decode(&client_move_schema, message->fields, &move) != ERROR_OK)
        move = (struct client_move){.is_optional = false};
    if (!move.is_optional) {
        advertised_replace(client, message->body);
        destination_set(client, &move, message->body);
        migration_begin(client);
    } else if (client->migration == NULL) {
        destination_set(client, &move, message->body);
        if (client->destination.is_optional)
            begin_search(client, false);
        destination_clear(&client->destination); /* only a scout may have an optional one */
    }
}

void migration_update_quorum_search(struct weft_client *client)
{
    if (client->wants_quorum_search)
        end_optional_search(client);
    if (!client->wants_quorum_search)
        end_quorum_search(client);
    else if (client->migration == NULL && client->state == CLIENT_OPEN)
        begin_search(client, true);
}

void migration_stop_search(struct weft_client *client)
{
    if (client->migration != NULL && client->migration->scout != NULL)
        migration_clear(client);
    else if (client->migration != NULL)
        client->migration->must_move_again = false; /* the node that asked for it is gone */
}

/* ---- the session moves ---- */

/* Releases the slots that are resent to the new node. All others stay with the former one. */
static void mark_former_slots(struct weft_client *client)
{
    uint32_t at = 0;
    for (struct slot *slot; (slot = slot_table_next(&client->slots, &at)) != NULL;) {
        if (!slot_table_is_call(slot) && slot->kind != SLOT_INCOMING && slot->kind != SLOT_LOGIN) {
            slot_table_release(&client->slots, slot);
        } else if (slot->route == SLOT_CURRENT) {
            slot->route = SLOT_FORMER;
            client->migration->pending_writes +=
                slot->kind == SLOT_TOPIC || (slot->kind == SLOT_COMMAND && slot->is_by_id);
        }
    }
}

static bool is_unsubscribe(void *user, uint8_t kind, uint64_t correlation)
{
    (void)user;
    (void)correlation;
    return kind == KIND_UNSUBSCRIBE;
}

/* Makes the current connection the former one, and leaves a new one without a transport. */
static void retain_former(struct weft_client *client)
{
    struct migration *migration = client->migration;
    migration_forget_versions(client);
    mark_former_slots(client);
    subscriptions_mark_former(&client->subscriptions);
    migration->former = client->connection;
    migration->last_seen_ns = migration->scout->last_seen_ns;
    send_buffer_init(&migration->held, client->options.queue_bytes_max);
    client->connection = (struct connection){0};
    send_buffer_init(&client->connection.buffer, client->options.queue_bytes_max);
    /* The session's replicated state may still have the selector. */
    send_buffer_copy(&client->connection.buffer, &migration->former.buffer, is_unsubscribe, NULL);
}

struct weft_client *migration_on_welcome(struct weft_client *scout,
                                         const struct client_welcome *welcome)
{
    struct weft_client *client = scout->scouts_for;
    struct migration *migration = client->migration;
    struct servers servers = client->servers;
    if (!session_id_equal(welcome->session, client->session) || welcome->epoch == client->epoch ||
        client->is_closing)
        return NULL;
    if (migration->is_quorum_search)
        transport_close(&client->connection.transport, 0);
    else
        retain_former(client);
    client->connection.transport = scout->connection.transport;
    transport_adopt(&client->connection.transport, client);
    client->servers = scout->servers;
    client->dialer = scout->dialer;
    client->last_seen_ns = scout->last_seen_ns;
    scout->servers = servers;
    scout->connection.transport = (struct transport){.state = TRANSPORT_NONE, .tcp = -1};
    if (migration->is_quorum_search)
        migration_clear(client);
    else
        teardown_release(scout);
    client->is_woken = true;
    reactor_make_ready(client->context, client);
    return client;
}

/* ---- the former connection ---- */

bool migration_is_aborted(const struct weft_client *client)
{
    return client->is_destroyed || client->is_closing || client->migration == NULL;
}

void migration_on_former_message(struct weft_client *client, const struct message *message)
{
    struct migration *migration = client->migration;
    struct client_grant grant;
    struct client_goodbye goodbye;
    if (message->kind == KIND_GOODBYE &&
        schema_decode(&client_goodbye_schema, message->fields, &goodbye) == ERROR_OK) {
        migration->is_drained = goodbye.is_drained;
        /* A move that ends in order has no count, and is not a loss. */
        bool has_moved = goodbye.reason == CLOSE_REASON_MOVED;
        send_buffer_acknowledge(&migration->former.buffer,
                                has_moved ? UINT64_MAX : goodbye.received_seq);
    }
    if (message->kind == KIND_PING)
        (void)send_buffer_put(&migration->former.buffer, NULL, NULL, KIND_PONG,
                              message->correlation, (struct span){0});
    else if (message->kind == KIND_GOODBYE || message->kind == KIND_REFUSED)
        migration->is_over = true;
    else if (message->kind == KIND_CREDIT &&
             schema_decode(&client_grant_schema, message->fields, &grant) == ERROR_OK)
        send_buffer_acknowledge(&migration->former.buffer, grant.received_seq);
}

void migration_end_former(struct weft_client *client)
{
    migration_merge_advance(client, true);
    if (migration_is_aborted(client))
        return;
    bool must_move_again = client->migration->must_move_again;
    if (send_buffer_has_unanswered_emits(&client->migration->former.buffer, true))
        emit_note_loss(client);
    if (!client->migration->is_drained)
        emit_subscriptions_note_gap(&client->emit_subscriptions, false);
    send_buffer_append(&client->connection.buffer, &client->migration->held);
    keep_versions(client);
    migration_clear(client);
    handlers_on_former_end(client);
    bases_clear(&client->deltas.former);
    reactor_make_ready(client->context, client);
    inbox_release(client);
    emit_subscriptions_report_gaps(client);
    if (!client->is_destroyed)
        session_end_calls(client, WEFT_SESSION_CLOSED, true);
    if (must_move_again && !client->is_destroyed && client->state == CLIENT_OPEN)
        migration_begin(client);
}

static bool is_call(void *user, uint8_t kind, uint64_t correlation)
{
    (void)user;
    (void)correlation;
    return kind == KIND_REQUEST || kind == KIND_COMMAND || kind == KIND_SET ||
           kind == KIND_REMOVE || kind == KIND_KEEP || kind == KIND_EMIT;
}

void migration_return_unsent(struct weft_client *client)
{
    struct migration *migration = client->migration;
    if (migration != NULL && migration->scout == NULL) {
        send_buffer_filter(&migration->former.buffer, is_call, NULL);
        send_buffer_append(&client->connection.buffer, &migration->former.buffer);
        send_buffer_append(&client->connection.buffer, &migration->held);
    }
    migration_clear(client);
}

/* Leaves no slot with a route to the former connection, which a callback could still use. */
static void lose_former_slots(const struct weft_client *client)
{
    uint32_t at = 0;
    for (struct slot *slot; (slot = slot_table_next(&client->slots, &at)) != NULL;) {
        if (slot->route == SLOT_FORMER)
            slot->route = SLOT_LOST;
    }
}

void migration_clear(struct weft_client *client)
{
    struct migration *migration = client->migration;
    if (migration == NULL)
        return;
    client->migration = NULL;
    if (migration->scout != NULL) {
        teardown_release(migration->scout);
    } else {
        lose_former_slots(client);
        transport_close(&migration->former.transport, LINGER_MS);
        send_buffer_clear(&migration->former.buffer);
        send_buffer_clear(&migration->held);
    }
    migration_merge_clear(&migration->merge);
    free(migration);
}
