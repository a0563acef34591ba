#include "daemon/gateway/mqtt_frontend.h"

#include "daemon/gateway/frontends.h"
#include "daemon/gateway/native.h"
#include "daemon/http/http_access.h"
#include "daemon/http/http_server.h"
#include "daemon/http/pages.h"
#include "daemon/mqtt/mqtt_read_ahead.h"
#include "daemon/mqtt/mqtt_requests.h"
#include "daemon/mqtt/mqtt_session.h"
#include "daemon/stream/websocket.h"

#include <sodium.h>
#include <stdlib.h>

enum {
    /* For the incomplete packets of all threads, and again for what they read ahead. */
    BUFFERED_BYTES_MAX = 256 * 1024 * 1024,
    /* Replies to a client that does not read, such as PINGRESP. Then it is not read either. */
    UNREAD_BYTES_MAX = 16 * 1024,
    /* Subscribers that process each message in their read loop pause for longer than browsers. */
    STALL_S = 60,
    STATS_TICKS = 40,    /* 10 s */
    PINGRESP_TICKS = 20, /* 5 s; some clients wait only 10 s, whatever their keepalive */
    /* How long input waits for SUBACK: up to 1 s, as long as the core waits for a silent member. */
    HOLD_TICKS = 4,
};

#define TICK_NS (250 * CLOCK_MS_NS)
#define CONNECT_NS (15 * CLOCK_S_NS) /* microcontrollers need seconds for a TLS handshake */
/* A login that takes longer is abandoned when its client closes. A quicker one completes, because
 * scripts shut down their sending side and then read CONNACK. */
#define SLOW_LOGIN_NS (250 * CLOCK_MS_NS)
#define BLOCKED_NS (15 * CLOCK_S_NS) /* the core waits 30 s for the response to its PING */

struct mqtt_client {
    struct core_link link; /* must be first; it opens with the first frame */
    struct mqtt_session *session;
    struct mqtt_thread *thread;
    uint64_t input_ns;    /* of the client's last input, the last reply, or the end of a pause */
    uint64_t output_tick; /* the first tick after its last output */
    uint32_t unread_bytes;
    uint32_t throttled_ticks; /* since it was throttled, or last got a PINGRESP for that */
    uint8_t held_ticks;       /* since its input began to wait for SUBACK */
    bool is_paused;           /* its input is not handled; its socket may still be read ahead */
    bool was_unread;          /* its read-ahead has been full since it was throttled */
    bool is_websocket, is_counted, is_congested, is_watching, is_login_slow;
    struct list *slot; /* NULL: it has no keepalive */
    struct list_node in_slot, in_congested, in_throttled, in_held, in_replaced, in_watchers;
};

static struct client_connection *connection_of(const struct mqtt_client *client)
{
    return CONTAINER_OF(client->link.stream, struct client_connection, stream);
}

/* ---- statistics ---- */

static void publish_counters(struct mqtt_thread *thread)
{
    for (size_t i = 0; i < MQTT_COUNTERS; i++) {
        if (thread->context.counters[i] != 0)
            atomic_fetch_add(&thread->shared->counters[i], thread->context.counters[i]);
        thread->context.counters[i] = 0;
    }
}

static void refresh_stats(struct mqtt_thread *thread)
{
    publish_counters(thread);
    thread->context.stats = mqtt_shared_stats(thread->shared);
}

static void on_incident(struct mqtt_session *session, enum mqtt_incident incident,
                        enum mqtt_reason reason, struct span why)
{
    const struct mqtt_client *client = session->user;
    mqtt_shared_add_incident(client->thread->shared, incident, reason, &connection_of(client)->peer,
                             why);
}

static void on_trace(struct mqtt_session *session, const struct trace_row *row)
{
    struct mqtt_client *client = session->user;
    core_link_report(client->thread->io, client->link.io == NULL ? NULL : &client->link,
                     &connection_of(client)->peer, *row);
}

/* ---- keepalive ---- */

static uint64_t expiry_ns(const struct mqtt_client *client)
{
    return client->input_ns + client->session->keepalive_s * (3 * CLOCK_S_NS / 2);
}

static void schedule_client(struct mqtt_client *client)
{
    struct mqtt_thread *thread = client->thread;
    uint64_t tick = expiry_ns(client) / TICK_NS + 1, last = thread->tick + MQTT_FRONTEND_SLOTS - 2;
    tick = tick < thread->tick ? thread->tick : tick > last ? last : tick;
    client->slot = &thread->slots[tick % MQTT_FRONTEND_SLOTS];
    list_append(client->slot, &client->in_slot);
}

/* Returns how long a client may neither send nor accept anything. TCP reports a slow reader's
 * progress only in steps of many kilobytes, so it gets as much time as its keepalive allows. */
static uint32_t stall_limit_s(const struct mqtt_session *session)
{
    uint32_t limit_s = (session->keepalive_s == 0 ? UINT16_MAX : session->keepalive_s) * 3U / 2;
    return limit_s > STALL_S ? limit_s : STALL_S;
}

/* ---- outputs ---- */

/* Frees the client. The core then treats its connection as lost, unless it has sent DISCONNECT. */
static void release_client(struct mqtt_client *client)
{
    struct mqtt_thread *thread = client->thread;
    connection_of(client)->application_state = NULL;
    stream_set_stall(client->link.stream, STALL_S); /* for the remaining output */
    if (thread != NULL) {
        if (client->slot != NULL)
            list_remove(client->slot, &client->in_slot);
        list_remove(&thread->congested, &client->in_congested);
        list_remove(&thread->replaced, &client->in_replaced);
        list_remove(&thread->throttled, &client->in_throttled);
        list_remove(&thread->held, &client->in_held);
        list_remove(&thread->watchers, &client->in_watchers);
        thread->clients--;
        atomic_fetch_sub(&thread->shared->clients, client->is_counted);
    }
    mqtt_session_destroy(&client->session);
    if (client->link.io != NULL) {
        core_link_close(&client->link);
        return;
    }
    free(client->link.cookie);
    free(client);
}

static void close_client(struct mqtt_client *client)
{
    struct client_connection *connection = connection_of(client);
    bool is_websocket = client->is_websocket;
    release_client(client);
    stream_resume(&connection->stream);
    if (is_websocket)
        websocket_close(connection, WS_CLOSE_NORMAL, "");
    else
        stream_close(&connection->stream);
}

static void on_core_output(struct core_link *link);

/* Returns false without memory. */
static bool send_to_core(struct mqtt_client *client, struct bytebuf *output)
{
    struct link_frame *frame = link_frame_new(output->bytes);
    if (frame != NULL)
        memcpy(frame->data, output->data, output->bytes);
    if (client->link.io == NULL) { /* this is its HELLO */
        sodium_memzero(output->data, output->bytes);
        connection_establish(connection_of(client));
        stream_set_timeout(client->link.stream, SLOW_LOGIN_NS);
        core_link_open(&client->link, client->thread->io, on_core_output);
    }
    output->bytes = 0;
    if (frame != NULL)
        core_link_send(&client->link, frame);
    return frame != NULL;
}

/* Returns false without memory. */
static bool send_to_client(struct mqtt_client *client, struct bytebuf *output)
{
    struct span packets = span_of(output->data, output->bytes);
    struct bytebuf *message = &client->thread->message;
    uint8_t header[LINK_FRONT_BYTES];
    client->thread->context.counters[MQTT_COUNT_BYTES_SENT] += packets.bytes;
    client->output_tick = client->thread->tick;
    output->bytes = 0;
    if (!client->is_websocket) {
        stream_write(client->link.stream, packets);
        return true;
    }
    bytebuf_reset(message);
    /* Paho C 1.3.12 stalls on a WebSocket message with several packets. */
    for (struct mqtt_packet packet; mqtt_packet_next(packets, &packet) == MQTT_FRAMING_COMPLETE;) {
        bytebuf_append(message, header, ws_frame_encode(header, WS_BINARY, packet.bytes, NULL));
        bytebuf_append(message, packets.data, packet.bytes);
        packets = span_of(packets.data + packet.bytes, packets.bytes - packet.bytes);
    }
    if (!message->has_failed && !connection_of(client)->websocket.is_closing)
        stream_write(client->link.stream, span_of(message->data, message->bytes));
    return !message->has_failed;
}

/* Returns a thread's share of BUFFERED_BYTES_MAX. */
static size_t budget_bytes(const struct mqtt_thread *thread)
{
    const struct io_pool *pool = &thread->io->pool;
    size_t budget = BUFFERED_BYTES_MAX / (pool->own == pool->count ? 1 : pool->count);
    size_t least = 4 * (size_t)thread->io->message_bytes_max;
    return budget > least ? budget : least;
}

/* Reads the socket of a paused client while its read-ahead has space. */
static void update_read_ahead(struct mqtt_client *client)
{
    struct mqtt_thread *thread = client->thread;
    enum mqtt_read_ahead_state state = mqtt_read_ahead_state(client->session);
    if (state == MQTT_READ_AHEAD_OPEN && thread->context.read_ahead_bytes >= budget_bytes(thread))
        state = MQTT_READ_AHEAD_FULL;
    if (state == MQTT_READ_AHEAD_FULL && !client->was_unread) {
        client->was_unread = true;
        thread->context.counters[MQTT_COUNT_READ_AHEAD_FULL]++;
        on_incident(client->session, MQTT_INCIDENT_UNREAD, MQTT_QUOTA_EXCEEDED,
                    span_text("its backlog exceeds mqtt.receive_max or 32 MiB, or those of all "
                              "clients 256 MiB; lower its window, or raise its rate limit"));
    }
    if (state == MQTT_READ_AHEAD_OPEN && !client->is_congested &&
        client->unread_bytes <= UNREAD_BYTES_MAX)
        stream_resume(client->link.stream);
    else
        stream_pause(client->link.stream);
}

static void update_reading(struct mqtt_client *client)
{
    bool wants_input = mqtt_session_wants_input(client->session) ||
                       (client->is_login_slow && mqtt_session_is_only_waiting(client->session));
    bool must_pause =
        !wants_input || client->is_congested || client->unread_bytes > UNREAD_BYTES_MAX;
    if (!wants_input && client->session->is_held &&
        !list_has(&client->thread->held, &client->in_held))
        list_append(&client->thread->held, &client->in_held);
    if (must_pause && client->is_paused)
        update_read_ahead(client);
    if (must_pause == client->is_paused)
        return;
    client->is_paused = must_pause;
    if (must_pause) {
        stream_pause(client->link.stream);
        if (client->session->keepalive_s > 0 &&
            !list_has(&client->thread->throttled, &client->in_throttled))
            list_append(&client->thread->throttled, &client->in_throttled);
        return;
    }
    client->held_ticks = 0;
    client->input_ns = clock_now_ns();
    stream_resume(client->link.stream);
}

/* Sends the session's outputs and follows its state. Returns false if the client was freed. */
static bool finish_call(struct mqtt_client *client)
{
    struct mqtt_thread *thread = client->thread;
    struct mqtt_context *context = &thread->context;
    const struct mqtt_session *session = client->session;
    bool is_sent = context->to_core.bytes == 0 || send_to_core(client, &context->to_core);
    if (context->to_client.bytes > 0 && !send_to_client(client, &context->to_client))
        is_sent = false;
    if (session->state == MQTT_ENDED || !is_sent) {
        close_client(client);
        return false;
    }
    update_reading(client);
    if (!client->is_counted && session->state == MQTT_OPEN) {
        client->is_counted = true;
        client->input_ns = clock_now_ns(); /* the keepalive starts with CONNACK */
        stream_set_timeout(client->link.stream, 0);
        stream_set_stall(client->link.stream, stall_limit_s(session));
        atomic_fetch_add(&thread->shared->clients, 1);
        if (session->keepalive_s > 0)
            schedule_client(client);
    }
    if (session->has_stats && !client->is_watching) {
        client->is_watching = true;
        list_append(&thread->watchers, &client->in_watchers);
    }
    return true;
}

/* ---- inputs ---- */

static void on_core_output(struct core_link *link)
{
    struct mqtt_client *client = (struct mqtt_client *)link;
    while (link->waiting.first != NULL && !stream_is_blocked(link->stream)) {
        struct link_frame *frame = link_frame_dequeue(&link->waiting);
        uint32_t acknowledged = client->session->replies.first;
        if (client->is_watching)
            refresh_stats(client->thread);
        mqtt_session_from_core(client->session, link_frame_bytes(frame),
                               frame->payload != NULL ? frame->payload->id : 0);
        /* MQTT.js sends no PINGREQ while it receives acknowledgments, and a rate limit can spread
         * those of one burst over more than its keepalive. */
        if (client->session->replies.first != acknowledged)
            client->input_ns = clock_now_ns();
        if (client->session->input_ping != 0 &&
            !list_has(&client->thread->replaced, &client->in_replaced))
            list_append(&client->thread->replaced, &client->in_replaced);
        core_link_consumed(link, frame->bytes);
        link_frame_free(frame);
        if (!finish_call(client))
            return;
    }
    if (stream_is_blocked(link->stream) && link->is_disconnected && link->stream->stall_s > STALL_S)
        stream_set_stall(link->stream, STALL_S);
    if (stream_is_blocked(link->stream) && link->stream->deadline_ns == 0)
        stream_set_timeout(link->stream, BLOCKED_NS);
    if (link->waiting.first != NULL)
        return;
    if (link->is_disconnected) {
        mqtt_session_close(client->session,
                           client->is_counted ? MQTT_UNSPECIFIED_ERROR : MQTT_SERVER_UNAVAILABLE,
                           "the node has ended the session");
        (void)finish_call(client);
    } else if (!stream_is_blocked(link->stream)) {
        core_link_drained(link);
    }
}

/* Returns whether incomplete packets use too much memory, and this client more than its share. */
static bool exceeds_memory(const struct mqtt_client *client)
{
    const struct mqtt_thread *thread = client->thread;
    size_t bytes = client->session->input.capacity;
    if (bytes == 0)
        return false;
    size_t budget = budget_bytes(thread);
    return thread->context.buffered_bytes > budget && bytes > budget / thread->clients;
}

static size_t on_input(struct client_connection *connection, uint8_t *data, size_t bytes,
                       bool is_last)
{
    struct mqtt_client *client = connection->application_state;
    (void)is_last;
    if (client == NULL)
        return bytes;
    struct mqtt_thread *thread = client->thread;
    client->input_ns = clock_now_ns();
    thread->context.counters[MQTT_COUNT_BYTES_RECEIVED] += bytes;
    mqtt_session_from_client(client->session, span_of(data, bytes));
    if (exceeds_memory(client)) {
        atomic_fetch_add(&thread->shared->listener_counters.evicted, 1);
        mqtt_session_close(client->session, MQTT_SERVER_BUSY,
                           "incomplete packets use too much of the node's memory");
    }
    if (stream_is_blocked(&connection->stream)) {
        client->unread_bytes += (uint32_t)thread->context.to_client.bytes;
        if (!client->link.is_disconnected)
            stream_set_stall(&connection->stream, stall_limit_s(client->session));
    }
    if (!client->is_congested && core_link_is_congested(thread->io)) {
        client->is_congested = true;
        list_append(&thread->congested, &client->in_congested);
    }
    (void)finish_call(client);
    return bytes;
}

static void on_writable(struct client_connection *connection)
{
    struct mqtt_client *client = connection->application_state;
    if (client == NULL || client->link.io == NULL)
        return;
    client->unread_bytes = 0;
    update_reading(client);
    on_core_output(&client->link);
}

static void on_timeout(struct client_connection *connection)
{
    struct mqtt_client *client = connection->application_state;
    if (client == NULL || client->link.io == NULL) { /* CONNECT has not arrived */
        connection_evict(connection);
        return;
    }
    if (client->is_counted) {
        if (stream_is_blocked(&connection->stream))
            stream_set_timeout(&connection->stream, BLOCKED_NS);
        mqtt_session_keep_alive(client->session);
        (void)finish_call(client);
        return;
    }
    client->is_login_slow = true;
    update_reading(client);
}

/* ---- opening and closing ---- */

/* Returns false without memory. proof: as for core_link_init. */
static bool create_client(struct client_connection *connection, struct span proof)
{
    struct mqtt_client *client = calloc(1, sizeof(*client));
    if (client == NULL ||
        !core_link_init(&client->link, MESH_TRANSPORT_MQTT, &connection->peer, proof)) {
        free(client);
        connection_evict(connection);
        return false;
    }
    client->link.stream = &connection->stream;
    client->link.is_certified = connection->application == NULL;
    client->is_websocket = connection->application != NULL;
    connection->application_state = client;
    return true;
}

/* The client has arrived on the thread that serves it. */
static void on_moved(struct client_connection *connection)
{
    struct mqtt_client *client = connection->application_state;
    struct mqtt_thread *thread = connection_io(connection)->mqtt;
    struct session_id random;
    if (client == NULL) /* it was upgraded only to be refused */
        return;
    if (!thread->is_ticking)
        thread->tick = clock_now_ns() / TICK_NS + 1;
    thread->is_ticking = true;
    thread->clients++;
    thread->context.settings = mqtt_shared_settings(thread->shared);
    randombytes_buf(&random, sizeof(random));
    client->thread = thread;
    client->session = mqtt_session_new(&thread->context, random);
    if (client->session == NULL) {
        release_client(client);
        connection_evict(connection);
        return;
    }
    client->session->user = client;
    stream_set_stall(&connection->stream, STALL_S);
    connection_wait(connection);
    stream_set_timeout(&connection->stream, CONNECT_NS);
}

static void on_close(struct client_connection *connection)
{
    if (connection->application_state != NULL)
        release_client(connection->application_state);
}

static void on_accepted(struct client_connection *connection, struct http_request *request)
{
    struct mqtt_shared *shared = connection_io(connection)->mqtt->shared;
    (void)request;
    if (shared->needs_proxy && !connection->listener->has_tls && !connection->is_local &&
        !connection->has_proxy_header) {
        atomic_fetch_add(&shared->listener_counters.refused, 1);
        mqtt_shared_add_incident(shared, MQTT_INCIDENT_CLOSED, MQTT_NOT_AUTHORIZED,
                                 &connection->peer,
                                 span_text("mqtt.port is not encrypted, so it accepts clients only "
                                           "through the proxies in mqtt.proxies"));
        stream_abort(&connection->stream);
    } else if (!connection_admits_session(connection)) {
        connection_evict(connection);
    }
    stream_set_timeout(&connection->stream, CONNECT_NS);
}

/* The first plaintext shows that a TLS handshake is complete. Only then may the connection move to
 * the core's thread. */
static size_t on_stream_input(struct client_connection *connection, uint8_t *data, size_t bytes,
                              bool is_last)
{
    if (connection->application_state == NULL) {
        char name[PRINCIPAL_BYTES_MAX];
        const struct tls *tls = connection->stream.tls;
        size_t name_bytes = tls == NULL ? 0 : tls_client_name(tls, name, sizeof(name));
        if (create_client(connection, span_of(name, name_bytes)))
            connection_move(connection, connection_io(connection)->session_thread);
        if (!connection->stream.is_attached)
            return 0;
    }
    return on_input(connection, data, bytes, is_last);
}

/* MQTT's own WebSocket ports accept any origin, as other brokers do. They ignore cookies, so a page
 * of another site cannot act as the browser's user. */
static void upgrade_on_own_port(struct client_connection *connection,
                                const struct http_request *request)
{
    connection->peer = http_access_client_address(connection, request);
    if (!connection_admits_session(connection))
        connection_evict(connection);
    else if (create_client(connection, (struct span){0}))
        http_server_upgrade(connection, connection_io(connection)->session_thread);
}

static void on_handshake(struct client_connection *connection, struct http_request *request)
{
    struct io_context *io = connection_io(connection);
    if (strcmp(connection->listener->name, FRONTENDS_MQTT_WEBSOCKET) == 0) {
        upgrade_on_own_port(connection, request);
        return;
    }
    if (!atomic_load(&io->mqtt->shared->takes_websockets)) { /* like any unknown subprotocol */
        connection->application = &pages_frontend;
        pages_frontend.open(connection, request);
        return;
    }
    if (!native_admit_websocket(connection, request))
        return;
    connection->peer = http_access_client_address(connection, request);
    struct span cookie = http_access_cookie(connection, request);
    if (create_client(connection, cookie.bytes <= PASSWORD_BYTES_MAX ? cookie : (struct span){0}))
        http_server_upgrade(connection, io->session_thread);
}

const struct frontend mqtt_frontend = {
    .open = on_accepted,
    .receive = on_stream_input,
    .writable = on_writable,
    .timeout = on_timeout,
    .moved = on_moved,
    .close = on_close,
};

const struct frontend mqtt_frontend_websocket = {
    .open = on_handshake,
    .receive = on_input,
    .writable = on_writable,
    .timeout = on_timeout,
    .moved = on_moved,
    .close = on_close,
};

/* ---- the thread ---- */

void mqtt_frontend_init(struct mqtt_thread *thread, struct io_context *io,
                        struct mqtt_shared *shared)
{
    *thread = (struct mqtt_thread){
        .context = {.report = on_incident, .trace = on_trace}, .io = io, .shared = shared};
    mqtt_requests_configure(&thread->context, span_text(shared->request_selectors));
    thread->context.call_selectors = span_text(shared->call_selectors);
}

void mqtt_frontend_clear(struct mqtt_thread *thread)
{
    mqtt_session_clear_context(&thread->context);
    bytebuf_clear(&thread->message);
}

/* Time in which the node did not read does not count [MQTT-3.1.2-22]. */
static void check_keepalives(struct list *slot, uint64_t now_ns)
{
    while (slot->first != NULL) {
        struct mqtt_client *client = CONTAINER_OF(slot->first, struct mqtt_client, in_slot);
        list_remove(slot, &client->in_slot);
        client->slot = NULL;
        if (client->is_paused ||
            (now_ns >= expiry_ns(client) && stream_has_input(client->link.stream)))
            client->input_ns = now_ns;
        if (now_ns < expiry_ns(client)) {
            schedule_client(client);
            continue;
        }
        mqtt_session_close(client->session, MQTT_KEEP_ALIVE_TIMEOUT,
                           "nothing was received for 1.5 keepalive intervals");
        (void)finish_call(client);
    }
}

/* Returns how long a client must have been throttled to get PINGRESP. One that awaits no
 * acknowledgment gets it late: if it has closed its socket, any packet makes it discard what it has
 * yet to send. */
static uint32_t pingresp_ticks(const struct mqtt_session *session)
{
    uint32_t ticks = (uint32_t)(session->keepalive_s * CLOCK_S_NS / 2 / TICK_NS);
    return session->replies.first != session->replies.end && ticks > PINGRESP_TICKS ? PINGRESP_TICKS
                                                                                    : ticks;
}

/* Paho for Java disconnects at a PINGRESP that it has not requested. It has requested one by the
 * time it has received nothing for a whole keepalive. */
static bool is_ping_due(const struct mqtt_client *client)
{
    return client->thread->tick - client->output_tick >
           client->session->keepalive_s * CLOCK_S_NS / TICK_NS;
}

/* Keeps a client connected that has been throttled for a while. One that awaits acknowledgments is
 * read ahead, because they keep is_ping_due false. Otherwise, or beyond the read-ahead, a PINGREQ
 * can be behind any amount of messages, even in the client's own buffers. It is answered unseen. */
static void answer_throttled(struct mqtt_client *client)
{
    struct mqtt_session *session = client->session;
    if (session->read_ahead == NULL && session->replies.first != session->replies.end &&
        !mqtt_session_wants_input(session)) {
        mqtt_session_read_ahead(session);
    } else if (client->link.stream->is_paused && is_ping_due(client)) {
        client->throttled_ticks = 0;
        mqtt_session_answer_unread_ping(session);
    }
    (void)finish_call(client);
}

static void answer_unread_pings(struct mqtt_thread *thread)
{
    for (struct list_node *at = thread->throttled.first, *next; at != NULL; at = next) {
        struct mqtt_client *client = CONTAINER_OF(at, struct mqtt_client, in_throttled);
        const struct stream *stream = client->link.stream;
        next = at->next;
        if (!client->is_paused && !stream->has_resumed && !stream->is_readable) {
            list_remove(&thread->throttled, at);
            client->throttled_ticks = 0;
            client->was_unread = false;
        } else if (client->is_counted && !stream_is_blocked(stream) &&
                   ++client->throttled_ticks >= pingresp_ticks(client->session) &&
                   client->is_paused) {
            answer_throttled(client);
        }
    }
}

/* Limits the wait for SUBACK. The limit covers all input that was read before the pause, so that
 * alternating SUBSCRIBE and PUBLISH packets do not add up their waits. */
static void release_overdue_holds(struct mqtt_thread *thread)
{
    for (struct list_node *at = thread->held.first, *next; at != NULL; at = next) {
        struct mqtt_client *client = CONTAINER_OF(at, struct mqtt_client, in_held);
        next = at->next;
        if (client->session->is_held && ++client->held_ticks < HOLD_TICKS)
            continue;
        list_remove(&thread->held, at);
        client->held_ticks = 0;
        mqtt_session_release_hold(client->session);
        (void)finish_call(client);
    }
}

static void publish_stats(struct mqtt_thread *thread)
{
    for (struct list_node *at = thread->watchers.first, *next; at != NULL; at = next) {
        struct mqtt_client *client = CONTAINER_OF(at, struct mqtt_client, in_watchers);
        next = at->next;
        mqtt_session_publish_stats(client->session);
        (void)finish_call(client);
    }
}

/* Lets takeovers proceed whose old connections have been read to the end. This runs between reads,
 * because during one, further TLS records or WebSocket frames can be in the stream's buffers. */
static void confirm_inputs(struct mqtt_thread *thread)
{
    for (struct list_node *at = thread->replaced.first, *next; at != NULL; at = next) {
        struct mqtt_client *client = CONTAINER_OF(at, struct mqtt_client, in_replaced);
        const struct stream *stream = client->link.stream;
        next = at->next;
        if (!client->link.is_disconnected &&
            (client->is_paused || stream->has_resumed || stream_has_input(stream)))
            continue;
        list_remove(&thread->replaced, at);
        mqtt_session_confirm_input(client->session);
        (void)finish_call(client);
    }
}

void mqtt_frontend_run(struct mqtt_thread *thread)
{
    if (!thread->is_ticking)
        return;
    while (thread->congested.first != NULL && !core_link_is_congested(thread->io)) {
        struct mqtt_client *client =
            CONTAINER_OF(thread->congested.first, struct mqtt_client, in_congested);
        list_remove(&thread->congested, &client->in_congested);
        client->is_congested = false;
        update_reading(client);
    }
    confirm_inputs(thread);
    uint64_t now_ns = clock_now_ns();
    while (thread->is_ticking && now_ns >= thread->tick * TICK_NS) {
        uint64_t tick = thread->tick++;
        check_keepalives(&thread->slots[tick % MQTT_FRONTEND_SLOTS], now_ns);
        if (now_ns < thread->tick * TICK_NS) /* a stall of this thread counts as one tick */
            release_overdue_holds(thread);
        answer_unread_pings(thread);
        if (tick % STATS_TICKS == 0)
            publish_stats(thread);
        publish_counters(thread);
        thread->is_ticking = thread->clients > 0;
    }
}

uint64_t mqtt_frontend_wake_ns(const struct mqtt_thread *thread)
{
    if (thread->congested.first != NULL || thread->replaced.first != NULL)
        return clock_now_ns() + CLOCK_MS_NS;
    return thread->is_ticking ? thread->tick * TICK_NS : UINT64_MAX;
}
