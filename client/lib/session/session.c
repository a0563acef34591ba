/* session.c - the session state machine.
 *
 *     WAITING -> RESOLVING -> DIALING -> [HELLO] -> GREETING -> [WELCOME] -> OPEN
 *        ^           |           |                     |                     |
 *        +-----------+-----------+---- [reconnect] ----+---------------------+
 *     any -> CLOSED: a permanent refusal, GOODBYE, or weft_close (from OPEN perhaps via CLOSING)
 *
 * A client with a durable session or a will may also reconnect from CLOSING, and its next WELCOME
 * leads there again: see "graceful close" below.
 *
 * (H1) A callback may destroy the client: check is_destroyed after each one.
 * (H2) On a new session or a failover, calls already sent end with SESSION_CLOSED; not
 *      HANDLER_LOST, because the caller's node is lost. Unsent calls, and those that a stopping
 *      node did not handle, are sent now: see forget_node.
 * (H3) WELCOME with another epoch means that another node has taken over the session. It commits
 *      only if a frame follows soon, so one is sent before any callback, which may be slow. */
#include "client/lib/session/session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/api/credentials.h"
#include "client/lib/api/emit.h"
#include "client/lib/api/events.h"
#include "client/lib/api/handlers.h"
#include "client/lib/api/stream_reader.h"
#include "client/lib/api/stream_writer.h"
#include "client/lib/api/subscriptions.h"
#include "client/lib/api/write_retry.h"
#include "client/lib/client.h"
#include "client/lib/core/calls.h"
#include "client/lib/core/connection.h"
#include "client/lib/core/dial_limiter.h"
#include "client/lib/core/dialer.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/send_buffer.h"
#include "client/lib/core/slot_table.h"
#include "client/lib/core/timer_heap.h"
#include "client/lib/net/servers.h"
#include "client/lib/net/transport.h"
#include "client/lib/session/advertised.h"
#include "client/lib/session/keepalive.h"
#include "client/lib/session/migration.h"
#include "client/lib/session/teardown.h"

enum {
    RESUMES_MAX = 5, /* consecutive, at a node that drops the connection */
    GOODBYE_LINGER_MS = 1000,
};

/* Sets the timer of the next client queued in the dial limiter, if any. */
static void wake_next(struct weft_context *context)
{
    uint64_t retry_ns = 0;
    struct timer *timer = dial_limiter_next(&context->dial_limiter, &retry_ns);
    if (timer != NULL)
        reactor_set_timer(context, timer, retry_ns);
}

static void leave_queue(struct weft_client *client)
{
    dial_limiter_release(&client->context->dial_limiter, &client->dial_ticket);
    wake_next(client->context);
}

static void end_close(struct weft_client *client);
static void on_closing_timer(struct weft_client *client);
static void enter_closing(struct weft_client *client);

static void close_permanently(struct weft_client *client, enum weft_close_reason reason,
                              enum weft_error error)
{
    client->state = CLIENT_CLOSED;
    leave_queue(client);
    client->close_reason = reason;
    client->close_error = error;
    timer_heap_cancel(&client->timer);
    migration_clear(client);
    dialer_drop_parked(client);
    transport_close(&client->connection.transport, GOODBYE_LINGER_MS);
    send_buffer_clear(&client->connection.buffer);
    session_end_calls(
        client, reason == WEFT_CLOSED_BY_CLIENT ? WEFT_CANCELLED : WEFT_SESSION_CLOSED, false);
    if (client->is_destroyed || client->options.closed == NULL)
        return;
    const struct weft_closed closed = {reason, error, client_text(span_text(client->failure))};
    client->options.closed(client, &closed, client->options.user);
}

static bool has_been_open(const struct weft_client *client)
{
    return !session_id_is_none(client->session);
}

/* Closes the connection and dials the next server. Calls `lost` if that was the last attempt in
 * progress at this one. */
static void try_next_server(struct weft_client *client)
{
    bool has_failed = !dialer_is_pending(client);
    if (client->dialer.parked_count > 0)
        reactor_make_ready(client->context, client); /* one may have a result already */
    client->state = CLIENT_WAITING;
    timer_heap_cancel(&client->timer);
    migration_stop_search(client);
    transport_close(&client->connection.transport, 0);
    session_begin(client); /* first: the callback may throw */
    if (has_failed && client->options.lost != NULL)
        client->options.lost(client, client_text(span_text(client->failure)), client->options.user);
}

/* Drops the connection and tries the server's next address or, after `lost`, the next server. */
static void reconnect(struct weft_client *client, bool is_stopping)
{
    if (dialer_retry(client))
        return;
    if (client->state == CLIENT_OPEN || client->state == CLIENT_CLOSING) {
        servers_restart(&client->servers, is_stopping, reactor_random(client->context));
        if (client->options.no_reconnect) {
            close_permanently(client, WEFT_CLOSED_CONNECTION_LOST, WEFT_SESSION_CLOSED);
            return;
        }
        if (is_stopping)
            destination_begin(client);
    }
    try_next_server(client);
}

void weft_begin_anywhere(struct weft_client *client)
{
    if (client == NULL || client->state != CLIENT_WAITING || client->node[0] != '\0')
        return;
    client->dialer.begins_anywhere = true;
    servers_shuffle(&client->servers, reactor_random(client->context));
    session_begin(client);
}

void session_begin(struct weft_client *client)
{
    uint32_t wait_ms = 0;
    leave_queue(client);
    (void)servers_next(&client->servers, reactor_random(client->context), &wait_ms);
    client->state = CLIENT_WAITING;
    credentials_expire(client);
    reactor_set_client_timer(client, reactor_now_ns() + client_ms_to_ns(wait_ms));
}

/* Leaves a node after a keepalive timeout. It is tried last, as a hung process still accepts. */
static void fail_over(struct weft_client *client)
{
    dialer_set_failure(client, "%s at %s has sent nothing for %u ms", client->node,
                       servers_current(&client->servers),
                       (unsigned)((reactor_now_ns() - client->last_seen_ns) / 1000000U));
    reconnect(client, true);
}

/* Dials the chosen server, unless too many clients of the context do so now. */
static void dial_server(struct weft_client *client)
{
    struct weft_context *context = client->context;
    /* A program may give up its first connect when `lost` was called once per server. The next
     * round therefore waits for the parked attempts, whose results restart the timer. */
    if (!has_been_open(client) && client->servers.current == 0 && client->dialer.parked_count > 0)
        return;
    enum destination_step step = destination_advance(client);
    if (step == DESTINATION_STAY)
        migration_clear(client->scouts_for);
    else if (step == DESTINATION_SEARCH)
        session_begin(client);
    if (step != DESTINATION_DIAL)
        return;
    enum credentials_state state = credentials_prepare(client);
    if (state == CREDENTIALS_LATE) {
        dialer_set_failure(client, "the program provided no credentials within %u ms",
                           client->options.connect_timeout_ms);
        reconnect(client, false);
    }
    if (state != CREDENTIALS_READY)
        return;
    bool may_dial = dial_limiter_acquire(&context->dial_limiter, &client->dial_ticket,
                                         &client->timer, reactor_now_ns());
    wake_next(context);
    if (may_dial && !dialer_begin(client))
        reconnect(client, false);
}

void session_on_timer(struct weft_client *client)
{
    if (client->closing.is_begun && reactor_now_ns() >= client->closing.until_ns) {
        end_close(client);
        return;
    }
    switch (client->state) {
    case CLIENT_WAITING:
        dial_server(client);
        break;
    case CLIENT_RESOLVING:
    case CLIENT_DIALING:
    case CLIENT_GREETING:
        if (dialer_on_timer(client))
            reconnect(client, false);
        break;
    case CLIENT_OPEN:
        if (keepalive_on_timer(client))
            fail_over(client);
        break;
    case CLIENT_CLOSING:
        on_closing_timer(client);
        break;
    case CLIENT_CLOSED:
        break;
    }
}

void session_on_resolved(struct weft_client *client)
{
    if (!dialer_on_resolved(client))
        reconnect(client, false);
}

void session_poll_parked(struct weft_client *client)
{
    bool was_waiting = client->state == CLIENT_WAITING;
    if (!dialer_unpark(client))
        return;
    if (was_waiting) { /* for the dial limiter or the program, which would set the timer */
        leave_queue(client);
        credentials_expire(client);
    }
    reactor_make_ready(client->context, client); /* the other attempts have not been polled */
}

void session_on_connection_lost(struct weft_client *client)
{
    const char *address = servers_current(&client->servers),
               *reason = client->connection.transport.reason;
    bool retries_same_node =
        client->state == CLIENT_GREETING && client->has_session && client->resumes++ < RESUMES_MAX;
    if (client->state == CLIENT_DIALING)
        dialer_report_refusal(client);
    else if (reason != NULL)
        dialer_set_failure(client, "%s %s", address, reason);
    else if (client->state == CLIENT_GREETING)
        dialer_set_failure(client, "%s closed the connection before opening a session", address);
    else
        dialer_set_failure(client, "the connection to %s at %s was lost", client->node, address);
    if (!retries_same_node) {
        reconnect(client, false);
        return;
    }
    /* The node is alive, and only it can resume the session without loss. */
    dialer_drop_parked(client);
    client->servers.next = client->servers.current;
    try_next_server(client);
}

void session_send_hello(struct weft_client *client)
{
    struct client_hello hello = client->hello;
    credentials_fill_hello(client, &hello);
    hello.takes_addresses = !client->options.no_reconnect;
    destination_fill_hello(client, &hello);
    keepalive_fill_hello(client, &hello);
    if (client->named.name != NULL)
        hello.previous = client->session;
    if (client->has_session) {
        hello.session = client->session;
        hello.token = span_of(client->token, sizeof client->token);
        hello.epoch = client->epoch;
        hello.received_seq = client->connection.credit.received_seq;
    }
    /* HELLO has its own frame, because the client's send buffer waits for WELCOME. */
    struct send_buffer buffer;
    send_buffer_init(&buffer, SIZE_MAX);
    (void)send_buffer_put(&buffer, &client_hello_schema, &hello, KIND_HELLO, 1,
                          client->hello_properties);
    (void)send_buffer_flush(&buffer, &client->connection.transport);
    send_buffer_clear(&buffer);
    client->state = CLIENT_GREETING;
}

void weft_detach(struct weft_client *client)
{
    if (client->state == CLIENT_CLOSED)
        return;
    client->is_closing = true;
    reactor_make_ready(client->context, client);
}

void weft_close(struct weft_client *client)
{
    if (!client->is_closing)
        client->named.is_discarded = true;
    weft_detach(client);
}

/* ---- messages of the node ---- */

/* Returns the slot of a call, or NULL if the message is none. */
static struct slot *call_of(const struct weft_client *client, uint8_t kind, uint64_t correlation)
{
    bool is_call = kind == KIND_REQUEST || kind == KIND_CANCEL || kind == KIND_COMMAND ||
                   kind == KIND_SET || kind == KIND_REMOVE || kind == KIND_FETCH ||
                   kind == KIND_KEEP || kind == KIND_EMIT;
    return is_call ? slot_table_find_any(&client->slots, correlation) : NULL;
}

/* Keeps unsent calls and marks them as current. Drops replies, and what is resent to each node. */
static bool keep_unsent(void *user, uint8_t kind, uint64_t correlation)
{
    struct slot *slot = call_of(user, kind, correlation);
    if (slot == NULL || (kind == KIND_CANCEL && slot->route == SLOT_LOST))
        return kind == KIND_UNSUBSCRIBE ||
               ((kind == KIND_EMIT || kind == KIND_ACK) && correlation == SEND_BUFFER_UNANSWERED);
    slot->route = SLOT_CURRENT;
    return true;
}

/* Keeps calls that are not lost, and UNSUBSCRIBE: the next node may not know that the last one got
 * it. */
static bool keep_valid(void *user, uint8_t kind, uint64_t correlation)
{
    const struct slot *slot = call_of(user, kind, correlation);
    return slot == NULL ? kind == KIND_UNSUBSCRIBE : slot->route != SLOT_LOST;
}

/* Drops the state tied to the last node. Calls sent to it and requests received from it are marked
 * lost. Unsent calls stay in the send buffer for the next node. */
static void forget_node(struct weft_client *client)
{
    uint32_t at = 0;
    for (struct slot *slot; (slot = slot_table_next(&client->slots, &at)) != NULL;)
        slot->route = slot->route == SLOT_CURRENT ? SLOT_LOST : slot->route;
    send_buffer_filter(&client->connection.buffer, keep_unsent, client);
    if (client->connection.buffer.unacked_first != NULL) {
        struct send_buffer unsent = {0};
        send_buffer_append(&unsent, &client->connection.buffer);
        send_buffer_rewind(&client->connection.buffer, client->connection.buffer.unacked_seq);
        send_buffer_filter(&client->connection.buffer, keep_valid, client);
        send_buffer_append(&client->connection.buffer, &unsent);
    }
    client->connection.credit = (struct client_credit){0};
}

static void copy_text(char *to, size_t capacity, struct span text)
{
    (void)snprintf(to, capacity, "%.*s", (int)text.bytes, (const char *)text.data);
}

/* Begins a new session, or continues this one at another node, which numbers messages from 0. */
static void begin_session(struct weft_client *client, const struct client_welcome *welcome,
                          bool is_own)
{
    if (send_buffer_has_unanswered_emits(&client->connection.buffer, false))
        emit_note_loss(client);
    /* Repeating an old UNSUBSCRIBE would interrupt a durable subscription that was made again. */
    if (client->named.name != NULL)
        send_buffer_retain_unacked(&client->connection.buffer, false);
    forget_node(client);
    bool has_token = welcome->token.bytes == TOKEN_BYTES;
    if (has_token)
        memcpy(client->token, welcome->token.data, TOKEN_BYTES);
    client->session = welcome->session;
    client->epoch = welcome->epoch;
    if (!is_own) {
        credentials_store_dropped(client, welcome->dropped);
        credentials_forget_login(client);
    }
    client->has_session =
        (has_token || is_own) && welcome->reconnect_ms > 0 && client->named.name == NULL;
    send_buffer_retain_unacked(&client->connection.buffer,
                               client->has_session || welcome->acknowledges);
}

/* Drops the requests and commands that have timed out. A node would count their time anew. */
static bool keep_unexpired(void *user, uint8_t kind, uint64_t correlation)
{
    return (kind != KIND_REQUEST && kind != KIND_COMMAND) ||
           call_of(user, kind, correlation) != NULL;
}

/* Resumes the session: each side sends again what the other has not received. */
static void resume_session(struct weft_client *client, const struct client_welcome *welcome)
{
    client->connection.credit.received_seq = welcome->resumed_seq;
    send_buffer_rewind(&client->connection.buffer, welcome->received_seq);
    send_buffer_filter(&client->connection.buffer, keep_unexpired, client);
}

/* Stores the node's limits. Call it before queued messages are reframed. */
static void learn_limits(struct weft_client *client, const struct client_welcome *welcome)
{
    client->message_bytes_max = CLIENT_MESSAGE_BYTES_MAX;
    if (welcome->message_bytes_max > 0 && welcome->message_bytes_max <= LARGE_MESSAGE_BYTES_MAX)
        client->message_bytes_max = welcome->message_bytes_max;
    client->connection.buffer.message_bytes_max = client->message_bytes_max;
    client->connection.buffer.makes_packs = welcome->takes_packs;
    client->connection.buffer.mixes_paths = welcome->takes_paths;
}

static void mark_open(struct weft_client *client, const struct client_welcome *welcome)
{
    client->state = CLIENT_OPEN;
    copy_text(client->node, sizeof client->node, welcome->node);
    dialer_on_success(client);
    destination_clear(&client->destination);
    credentials_accepted(&client->credentials);
    credentials_set_principal(client, welcome->principal);
    client->named.is_resumed = welcome->is_resumed;
    client->hello.is_fresh = false;
    client->resumes = 0;
    client->servers.rounds = 0;
    client->failure[0] = '\0';
    client->refusal = WEFT_OK;
    client->connection.credit.bytes = UINT32_MAX; /* the first grant is due at once */
}

/* Restores at the node what it may lack. Runs no callback. */
static void restore_state(struct weft_client *client, const struct client_welcome *welcome,
                          bool is_same_node, bool has_moved)
{
    bool has_gap = !has_moved && !(is_same_node && welcome->recovered);
    concurrency_on_open(client, is_same_node);
    if (!is_same_node) {
        handlers_register_all(client);
        events_resubscribe(client);
    } else if (has_gap) {
        events_restart(client);
        stream_reader_on_gap(client);
        stream_writer_on_gap(client);
    }
    deltas_on_open(client, welcome->takes_deltas, has_moved, has_gap);
    if (has_moved)
        client->inbox.former_generation = client->inbox.generation;
    inbox_on_open(&client->inbox, is_same_node, is_same_node || welcome->is_resumed);
    if (has_gap)
        emit_subscriptions_note_gap(&client->emit_subscriptions,
                                    is_same_node || welcome->is_resumed);
    if (has_moved || has_gap) {
        bool has_failed_over = client->named.name == NULL && !is_same_node && welcome->epoch > 0;
        subscriptions_renew(client, has_failed_over || welcome->is_resumed);
        emit_subscriptions_renew(client, has_moved             ? EMIT_RENEW_MOVED
                                         : welcome->is_resumed ? EMIT_RENEW_RESUMED
                                                               : EMIT_RENEW_AFTER_GAP);
    }
    write_retry_on_open(client);
}

void session_on_welcome(struct weft_client *client, const struct message *message)
{
    struct client_welcome welcome;
    if (schema_decode(&client_welcome_schema, message->fields, &welcome) != ERROR_OK ||
        welcome.version < WIRE_VERSION_MIN || welcome.version > WIRE_VERSION_MAX) {
        dialer_set_failure(client, "%s sent a malformed WELCOME",
                           servers_current(&client->servers));
        reconnect(client, false);
        return;
    }
    dial_limiter_connected(&client->context->dial_limiter, &client->dial_ticket,
                           client->last_seen_ns);
    wake_next(client->context);
    dialer_drop_parked(client);
    bool has_moved = client->scouts_for != NULL;
    if (has_moved) {
        struct weft_client *moved = migration_on_welcome(client, &welcome);
        if (moved == NULL) {
            reconnect(client, false);
            return;
        }
        client = moved;
        has_moved = client->migration != NULL; /* a quorum search ends in a failover */
    }
    bool is_resumed = client->has_session && session_id_equal(client->session, welcome.session);
    bool is_same_node = is_resumed && welcome.epoch == client->epoch;
    learn_limits(client, &welcome);
    if (is_same_node)
        resume_session(client, &welcome);
    else
        begin_session(client, &welcome, is_resumed);
    mark_open(client, &welcome);
    if (client->closing.is_begun) {
        inbox_on_open(&client->inbox, false, welcome.is_resumed);
        enter_closing(client);
        return;
    }
    const char *address = servers_current(&client->servers);
    const struct weft_opened opened = {
        .session = client_id(welcome.session),
        .node = client_text(welcome.node),
        .mesh = client_text(welcome.mesh),
        .address = client_text(span_text(address)),
        .is_resumed = is_resumed || welcome.is_resumed,
        .is_recovered = has_moved || (is_same_node && welcome.recovered),
    };
    restore_state(client, &welcome, is_same_node, has_moved);
    if (is_resumed && !is_same_node) {
        connection_grant(client, &client->connection);
        (void)send_buffer_flush(&client->connection.buffer, &client->connection.transport);
    }
    advertised_replace(client, message->body);
    keepalive_begin(client); /* its timeout depends on the number of servers */
    if (client->options.opened != NULL)
        client->options.opened(client, &opened, client->options.user);
    if (client->is_destroyed)
        return;
    if (!is_same_node)
        session_end_calls(client, WEFT_SESSION_CLOSED, true);
}

/* Returns whether another node, or this one later, may accept the client. */
static bool is_transient(unsigned code)
{
    return code == ERROR_NOT_READY || code == ERROR_LIMIT_REACHED || code == ERROR_OVERLOADED ||
           code == ERROR_CLUSTER_ROUTING || code == ERROR_CLUSTER_REPARTITION ||
           code == ERROR_INTERNAL || code == ERROR_LEAVING || code == ERROR_MOVED;
}

/* Returns the pause before a denied login is repeated, or 0 if the denial is final. A retry delay
 * means that no authentication handler could decide. */
static uint32_t denied_pause_ms(struct weft_client *client, uint32_t retry_after_ms)
{
    if (retry_after_ms == 0)
        return credentials_denied(&client->credentials);
    client->retry_ns = reactor_now_ns() + client_ms_to_ns(retry_after_ms);
    if (!has_been_open(client))
        return 0;
    uint64_t pause_ms = retry_after_ms + reactor_random(client->context) % retry_after_ms;
    return pause_ms < UINT32_MAX ? (uint32_t)pause_ms : UINT32_MAX;
}

/* Continues the search, because the session is where it was. If a majority has no replica of it,
 * the client can write only in a new session, so it leaves its node as if that had failed. */
static void on_scout_refused(struct weft_client *scout, const struct client_refused *refusal)
{
    struct weft_client *client = scout->scouts_for;
    if (client->wants_quorum_search && !client->is_closing &&
        refusal->code == ERROR_NO_SUCH_SESSION && write_retry_names_min_members(refusal->text)) {
        dialer_set_failure(client, "%s is cut off from the majority", client->node);
        reconnect(client, true);
    } else {
        reconnect(scout, false);
    }
}

void session_on_refused(struct weft_client *client, const struct message *message)
{
    struct client_refused refusal;
    if (schema_decode(&client_refused_schema, message->fields, &refusal) != ERROR_OK)
        refusal = (struct client_refused){.code = ERROR_INTERNAL};
    dialer_set_failure(client, "%s: %s: %.*s", servers_current(&client->servers),
                       error_name(refusal.code), (int)refusal.text.bytes,
                       (const char *)refusal.text.data);
    client->refusal = (enum weft_error)refusal.code;
    /* Only add addresses within a round: one that was removed and added would be tried twice. */
    advertised_add(client, message->body);
    if (client->scouts_for != NULL) {
        on_scout_refused(client, &refusal);
        return;
    }
    if (refusal.reason != CLOSE_REASON_NONE) { /* it was closed while the client was away */
        client->has_session = false;
        dialer_set_failure(client, "%.*s", (int)refusal.text.bytes,
                           (const char *)refusal.text.data);
        close_permanently(client, (enum weft_close_reason)refusal.reason, WEFT_SESSION_CLOSED);
    } else if (client->has_session && refusal.code == ERROR_NO_SUCH_SESSION) {
        client->has_session = false; /* it cannot be resumed: open a new one at this node */
        client->servers.next = client->servers.current;
        dialer_on_success(client);
        dialer_drop_parked(client);
        transport_close(&client->connection.transport, 0);
        session_begin(client);
    } else if (client->state == CLIENT_OPEN || is_transient(refusal.code)) {
        reconnect(client, refusal.code == ERROR_LEAVING);
    } else if (refusal.code == ERROR_ACCESS_DENIED &&
               (client->servers.pause_min_ms = denied_pause_ms(client, refusal.retry_after_ms)) >
                   0) {
        dialer_drop_parked(client);
        try_next_server(client);
    } else {
        close_permanently(client, WEFT_CLOSED_ACCESS_DENIED, (enum weft_error)refusal.code);
    }
}

void session_on_goodbye(struct weft_client *client, const struct message *message)
{
    struct client_goodbye decoded;
    if (schema_decode(&client_goodbye_schema, message->fields, &decoded) != ERROR_OK)
        decoded = (struct client_goodbye){.reason = CLOSE_REASON_INTERNAL_ERROR};
    if (client->scouts_for != NULL) {
        reconnect(client, false);
        return;
    }
    if (decoded.reason == CLOSE_REASON_NODE_STOPPING) {
        /* A node that keeps running sends its clients away with the same reason. */
        bool is_stopping = decoded.cause == GOODBYE_CAUSE_NONE && decoded.text.bytes == 0;
        dialer_set_failure(client, "%s at %s %s%s%.*s", client->node,
                           servers_current(&client->servers),
                           is_stopping ? "is stopping" : "closed the connection",
                           decoded.text.bytes > 0 ? ": " : "", (int)decoded.text.bytes,
                           (const char *)decoded.text.data);
        /* Only a node that always sends the count lets a client without a token retain calls.
         * Before WELCOME, they are those of the previous node, which may have executed them. */
        bool has_count =
            decoded.received_seq > 0 || (!client->has_session && client->state == CLIENT_OPEN);
        if (has_count && client->connection.buffer.retains_unacked)
            send_buffer_rewind(&client->connection.buffer,
                               decoded.received_seq); /* the rest goes to the next node */
        reconnect(client, true);
        return;
    }
    client->has_session = false;
    dialer_set_failure(client, "%.*s", (int)decoded.text.bytes, (const char *)decoded.text.data);
    /* After MOVED another client has the session, so open a new one. A durable one outlives the
     * connection of a slow reader, and any named one is reopened by its name. */
    bool continues =
        decoded.reason == CLOSE_REASON_MOVED ||
        (decoded.reason == CLOSE_REASON_QUEUE_LIMIT_REACHED && client->hello.expiry_s > 0) ||
        (decoded.reason == CLOSE_REASON_CONNECTION_LOST && client->named.name != NULL);
    if (continues && !client->options.no_reconnect)
        reconnect(client, false);
    else
        close_permanently(client, (enum weft_close_reason)decoded.reason, WEFT_SESSION_CLOSED);
}

void session_on_invalid_frame(struct weft_client *client)
{
    dialer_set_failure(client, "%s sent a malformed frame", servers_current(&client->servers));
    reconnect(client, false);
}

/* ---- graceful close ----
 * A destroyed client closes the same way. Only its context references it then; end_close frees
 * it. */

enum {
    POLL_MS = 50, /* interval of the progress check */
    /* A node that accepts nothing for this long is hung or gone. Programs wait for this on exit.
     * TCP needs up to half of it to retransmit a lost packet. */
    STALL_MS = 1000,
    /* If the node's kernel has everything, only its GOODBYE is missing. Nothing is lost without it,
     * unless a proxy is in between. */
    QUIET_MS = 250,
    LONGEST_MS = 10000, /* for 10 MB on a network of 1 MB/s */
    /* For a client that must_confirm: until it leaves a silent node, and to reach another, which
     * may wait 3 s for the session's record. */
    SILENT_MS = 2000,
    RETURN_MS = 5000,
    STUBS_MS = 2000, /* for the node to repeat the deliveries whose ACKs it has missed */
};

/* Returns whether the node's kernel has all that was queued. libzmq does not report whether its
 * thread has sent a frame yet. */
static bool is_flushed(const struct connection *connection, const struct traffic *traffic)
{
    const struct send_buffer *buffer = &connection->buffer;
    bool is_acknowledged = buffer->retains_unacked && buffer->unacked_first == NULL;
    return send_buffer_is_empty(buffer) &&
           (is_acknowledged || (!traffic->is_sending && !connection->transport.is_unanswered));
}

/* Returns whether a lost GOODBYE would count as a crash, so that the client reconnects for it. */
static bool must_confirm(const struct weft_client *client)
{
    return (client->hello.expiry_s > 0 || client->named.will != NULL) && has_been_open(client) &&
           !client->options.no_reconnect;
}

/* Queues the pending ACK, and GOODBYE once that is due. */
static void send_goodbye(struct weft_client *client)
{
    const struct client_goodbye goodbye = {.reason = CLOSE_REASON_CLOSED_BY_CLIENT,
                                           .detach = client->hello.expiry_s > 0 &&
                                                     !client->named.is_discarded};
    struct session_close *closing = &client->closing;
    client_flush_acks(client);
    uint64_t now_ns = reactor_now_ns();
    bool may_wait =
        now_ns < closing->goodbye_ns && now_ns + client_ms_to_ns(QUIET_MS) < closing->until_ns;
    if (closing->goodbye_ns == 0 || (must_confirm(client) && client->inbox.owed > 0 && may_wait))
        return;
    closing->goodbye_ns = 0;
    closing->idle_ms = 0;
    inbox_decline_unread(client, goodbye.detach);
    (void)send_buffer_put(&client->connection.buffer, &client_goodbye_schema, &goodbye,
                          KIND_GOODBYE, 0, (struct span){0});
}

static void enter_closing(struct weft_client *client)
{
    uint64_t now_ns = reactor_now_ns();
    client->state = CLIENT_CLOSING;
    client->closing.goodbye_ns = now_ns + client_ms_to_ns(STUBS_MS);
    client->closing.seen = transport_traffic(&client->connection.transport);
    reactor_set_client_timer(client, now_ns + client_ms_to_ns(POLL_MS));
    reactor_make_ready(client->context, client);
}

/* Sends what is queued in an open session. Returns whether the connection can be closed now. */
static bool flush_for_close(struct weft_client *client)
{
    struct connection *connection = &client->connection;
    struct session_close *closing = &client->closing;
    client_flush_acks(client);
    migration_return_unsent(client);
    write_retry_flush(client);
    enter_closing(client);
    bool waits = closing->ignores_idle || must_confirm(client) || client->inbox.last_job != 0 ||
                 !is_flushed(connection, &closing->seen);
    send_goodbye(client);
    (void)send_buffer_flush(&connection->buffer, &connection->transport);
    closing->is_delivered = !waits && send_buffer_is_empty(&connection->buffer);
    return closing->is_delivered;
}

/* Limits the time in which a closing client reconnects. */
static void limit_return(struct weft_client *client)
{
    uint64_t until_ns = reactor_now_ns() + client_ms_to_ns(RETURN_MS);
    if (until_ns < client->closing.until_ns && !client->closing.ignores_idle)
        client->closing.until_ns = until_ns;
}

void session_close(struct weft_client *client)
{
    if (client->is_disowned) {
        if (client->closing.is_begun)
            end_close(client);
        else
            close_permanently(client, WEFT_CLOSED_CONNECTION_LOST, WEFT_SESSION_CLOSED);
        return;
    }
    client->failure[0] = '\0';
    client->refusal = WEFT_OK;
    client->is_closing = client->closing.is_begun = true;
    client->options.lost = NULL;
    client->credentials.provider = NULL; /* the last credentials must do */
    if (client->closing.until_ns == 0)
        client->closing.until_ns = reactor_now_ns() + client_ms_to_ns(LONGEST_MS);
    if (client->state == CLIENT_OPEN ? flush_for_close(client) : !must_confirm(client)) {
        close_permanently(client, WEFT_CLOSED_BY_CLIENT, WEFT_SESSION_CLOSED);
        return;
    }
    if (client->state == CLIENT_CLOSING) {
        leave_queue(client);
    } else {
        limit_return(client);
        client->servers.rounds = 0; /* the backoff may be longer than the limit */
        reactor_set_client_timer(client,
                                 client->state == CLIENT_WAITING ? 0 : client->timer.due_ns);
        reactor_make_ready(client->context, client);
    }
    session_end_calls(client, WEFT_CANCELLED, false);
}

static void end_close(struct weft_client *client)
{
    struct connection *connection = &client->connection;
    bool is_destroyed = client->is_destroyed;
    if (!send_buffer_is_empty(&connection->buffer) || connection->transport.state == TRANSPORT_FULL)
        transport_close(&connection->transport, 0);
    close_permanently(client, WEFT_CLOSED_BY_CLIENT, WEFT_SESSION_CLOSED);
    if (!is_destroyed)
        return;
    reactor_remove(client->context, client);
    teardown_free_deferred(client->context, client);
}

/* Handles the end of a closing client's connection. */
static void on_closing_lost(struct weft_client *client)
{
    if (client->closing.is_final || !must_confirm(client)) {
        end_close(client);
        return;
    }
    limit_return(client);
    reconnect(client, true);
}

/* Returns whether the message ends the connection. */
static bool is_last_message(struct weft_client *client, const struct message *message)
{
    struct session_close *closing = &client->closing;
    struct client_goodbye goodbye;
    struct client_refused refusal;
    if (message->kind == KIND_GOODBYE &&
        schema_decode(&client_goodbye_schema, message->fields, &goodbye) == ERROR_OK) {
        closing->is_delivered = goodbye.reason == CLOSE_REASON_CLOSED_BY_CLIENT;
        closing->is_final = goodbye.reason != CLOSE_REASON_NODE_STOPPING &&
                            goodbye.reason != CLOSE_REASON_CONNECTION_LOST &&
                            goodbye.reason != CLOSE_REASON_QUEUE_LIMIT_REACHED;
    } else if (message->kind == KIND_REFUSED &&
               schema_decode(&client_refused_schema, message->fields, &refusal) == ERROR_OK) {
        closing->is_final = !is_transient(refusal.code);
    } else if (message->kind == KIND_WELCOME && client->state == CLIENT_GREETING) {
        session_on_welcome(client, message);
    } else if (message->kind == KIND_DELIVER && closing->goodbye_ns != 0) {
        inbox_on_deliver(client, message);
    }
    connection_count(&client->connection, message);
    return message->kind == KIND_GOODBYE || message->kind == KIND_REFUSED;
}

static bool is_last_frame(struct weft_client *client, struct span frame)
{
    struct reader reader;
    struct envelope envelope;
    struct message message;
    reader_init(&reader, frame);
    enum error error = envelope_decode(&reader, CHANNEL_CLIENT, &envelope);
    while (error == ERROR_OK && message_next(&reader, &message, &error)) {
        if (is_last_message(client, &message))
            return true;
    }
    return error != ERROR_OK;
}

/* Reads and discards the node's frames. Returns whether the last one has arrived. */
static bool drain_frames(struct weft_client *client)
{
    bool is_over = false;
    zmq_msg_t frame;
    (void)zmq_msg_init(&frame);
    for (int i = 0; i < POLL_FRAMES_MAX && !is_over &&
                    transport_receive(&client->connection.transport, &frame);
         i++) {
        client->closing.idle_ms = 0;
        is_over = is_last_frame(client, span_of(zmq_msg_data(&frame), zmq_msg_size(&frame)));
        explicit_bzero(zmq_msg_data(&frame), zmq_msg_size(&frame)); /* it may have credentials */
    }
    (void)zmq_msg_close(&frame);
    return is_over;
}

void session_close_poll(struct weft_client *client)
{
    struct connection *connection = &client->connection;
    struct transport *transport = &connection->transport;
    bool is_over = drain_frames(client);
    bool is_open = client->state == CLIENT_CLOSING;
    if (is_open) {
        connection_grant(client, connection);
        send_goodbye(client);
        (void)send_buffer_flush(&connection->buffer, transport);
    }
    transport_check(transport);
    if (is_over || transport->state == TRANSPORT_LOST)
        on_closing_lost(client);
    else if (transport->has_more || (is_open && transport->state == TRANSPORT_UP &&
                                     !send_buffer_is_empty(&connection->buffer)))
        reactor_make_ready(client->context, client);
}

static void on_closing_timer(struct weft_client *client)
{
    struct session_close *closing = &client->closing;
    struct traffic traffic = transport_traffic(&client->connection.transport);
    /* Idle time counts polls, not wall time, so a stall of this process does not end the wait. */
    closing->idle_ms =
        traffic_has_progressed(&closing->seen, &traffic) ? 0 : closing->idle_ms + POLL_MS;
    closing->seen = traffic;
    uint32_t idle_max_ms = is_flushed(&client->connection, &traffic) ? QUIET_MS : STALL_MS;
    if (closing->idle_ms >= (must_confirm(client) ? SILENT_MS : idle_max_ms) &&
        !closing->ignores_idle && closing->goodbye_ns == 0) {
        on_closing_lost(client);
        return;
    }
    reactor_set_client_timer(client, reactor_now_ns() + client_ms_to_ns(POLL_MS));
    reactor_make_ready(client->context, client); /* GOODBYE may be due */
}

void session_end_calls(struct weft_client *client, enum weft_error outcome, bool only_lost)
{
    uint32_t at = 0;
    bool was_destroyed = client->is_destroyed;
    for (struct slot *slot; (slot = slot_table_next(&client->slots, &at)) != NULL;) {
        if (only_lost && slot->route != SLOT_LOST)
            continue;
        if (slot_table_is_call(slot))
            calls_end(slot, outcome);
        else if (slot->kind == SLOT_INCOMING || slot->kind == SLOT_LOGIN)
            handlers_cancel_slot(slot);
        else
            slot_table_release(&client->slots, slot);
        if (client->is_destroyed && !was_destroyed)
            return;
        reactor_after_callback(client->context);
    }
    if (only_lost)
        return;
    calls_retry_end_all(client, outcome);
    until_complete_end_all(client, outcome);
    write_retry_end_all(client, outcome);
}
