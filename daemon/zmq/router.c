#include "daemon/zmq/router.h"

#include <errno.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "daemon/auth/address_limits.h"
#include "daemon/base/clock.h"
#include "daemon/base/held_output.h"
#include "daemon/zmq/connection_table.h"
#include "daemon/zmq/curve.h"
#include "daemon/zmq/socket_monitor.h"
#include "daemon/zmq/socket_options.h"
#include "daemon/zmq/socket_threads.h"
#include "proto/kind.h"

/* The monitor's "disconnected" is only a hint, because earlier frames are still delivered. The
 * router therefore sends the client a PING 100 ms later, which a mandatory ROUTER refuses if the
 * connection no longer exists, and only then reports the loss to the core. Nothing is sent on a
 * peer's connection; it counts as gone once the socket is drained. */

enum {
    ROUTING_ID_BYTES = 5,
    CHECKS_MAX = 20,
    TRACKED_BYTES = 32 * 1024,
    CLIENT_KEEPALIVE_S = 15,
    PEER_KEEPALIVE_S = 600, /* frees connections of lost hosts; peers keep links alive */
};

#define PENDING_TIMEOUT_NS (10 * CLOCK_S_NS) /* a pipe that is full this long counts as lost */

enum send_result { SEND_OK, SEND_FULL, SEND_GONE };

/* -- opening -- */

/* The client socket does not linger. With a linger time, libzmq 4.3 keeps a timer for each ending
 * connection and searches them linearly: after 10,000 disconnects, a new client waits twice as
 * long. Nothing can be delivered on a lost connection anyway. */
static bool set_socket_options(void *socket, const struct guard *guard, enum channel channel,
                               bool is_v6)
{
    bool is_client = channel == CHANNEL_CLIENT;
    int64_t bytes_max = guard_frame_bytes_max(guard, channel) + 64; /* encryption adds 33 */
    return socket_options_set(socket, ZMQ_ROUTER_MANDATORY, is_client) &&
           socket_options_set(socket, ZMQ_ROUTER_HANDOVER, 0) &&
           socket_options_set(socket, ZMQ_SNDHWM, 64) &&
           socket_options_set(socket, ZMQ_RCVHWM, 64) &&
           socket_options_set(socket, ZMQ_LINGER, channel == CHANNEL_FORWARD ? 1000 : 0) &&
           socket_options_set(socket, ZMQ_BACKLOG, is_client ? 4096 : 1024) &&
           socket_options_set(socket, ZMQ_HANDSHAKE_IVL, 5000) &&
           socket_options_set(socket, ZMQ_TCP_KEEPALIVE, 1) &&
           socket_options_set(socket, ZMQ_TCP_KEEPALIVE_IDLE,
                              is_client ? CLIENT_KEEPALIVE_S : PEER_KEEPALIVE_S) &&
           socket_options_set(socket, ZMQ_TCP_KEEPALIVE_INTVL, 5) &&
           socket_options_set(socket, ZMQ_TCP_KEEPALIVE_CNT, 3) &&
           socket_options_set(socket, ZMQ_TCP_MAXRT, is_client ? 30000 : 15000) &&
           socket_options_set(socket, ZMQ_IPV6, is_v6) &&
           zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &bytes_max, sizeof(bytes_max)) == 0;
}

static bool bind_with_retry(void *socket, const struct address *address, uint64_t timeout_ns)
{
    char endpoint[ADDRESS_TEXT_BYTES + 8] = "tcp://", *text = endpoint + 6;
    address_format(address, text);
    if (address_is_any(address->host))
        snprintf(text, ADDRESS_TEXT_BYTES, "*:%u", (unsigned)address->port);
    uint64_t until_ns = clock_now_ns() + timeout_ns;
    while (zmq_bind(socket, endpoint) != 0) {
        bool is_in_use = errno == EADDRINUSE;
        if (errno != EINTR && (!is_in_use || clock_now_ns() >= until_ns))
            return false;
        usleep(50000);
    }
    return true;
}

static bool decode_routing_id(zmq_msg_t *id, uint32_t *number)
{
    const uint8_t *bytes = zmq_msg_data(id);
    if (zmq_msg_size(id) != ROUTING_ID_BYTES || bytes[0] != 0)
        return false;
    *number = (uint32_t)bytes[1] << 24 | (uint32_t)bytes[2] << 16 | (uint32_t)bytes[3] << 8 |
              (uint32_t)bytes[4];
    return true;
}

/* Learns the ROUTER's first number through an inproc connection, before the port opens. */
static bool learn_first_number(struct router *router, void *context)
{
    char endpoint[32];
    zmq_msg_t id;
    void *dealer = zmq_socket(context, ZMQ_DEALER);
    bool is_learnt = false;
    snprintf(endpoint, sizeof(endpoint), "inproc://inbox-%d", (int)router->channel);
    zmq_msg_init(&id);
    if (dealer != NULL && socket_options_set(dealer, ZMQ_LINGER, 0) &&
        socket_options_set(router->socket, ZMQ_RCVTIMEO, 1000) &&
        TEMP_FAILURE_RETRY(zmq_bind(router->socket, endpoint)) == 0 &&
        TEMP_FAILURE_RETRY(zmq_connect(dealer, endpoint)) == 0 &&
        TEMP_FAILURE_RETRY(zmq_send(dealer, "", 0, 0)) == 0)
        is_learnt = TEMP_FAILURE_RETRY(zmq_msg_recv(&id, router->socket, 0)) >= 0 &&
                    decode_routing_id(&id, &router->first) &&
                    TEMP_FAILURE_RETRY(zmq_msg_recv(&id, router->socket, 0)) >= 0 &&
                    TEMP_FAILURE_RETRY(zmq_unbind(router->socket, endpoint)) == 0;
    int saved_errno = errno;
    zmq_msg_close(&id);
    if (dealer != NULL)
        zmq_close(dealer);
    errno = saved_errno;
    return is_learnt;
}

bool router_open(struct router *router, void *context, enum channel channel,
                 const struct address *address, uint64_t timeout_ns, struct guard *guard,
                 struct poller *poller)
{
    *router = (struct router){.socket = zmq_socket(context, ZMQ_ROUTER), .channel = channel};
    if (router->socket == NULL)
        return false;
    if (set_socket_options(router->socket, guard, channel, address_is_v6(address->host)) &&
        socket_threads_assign(router->socket, socket_threads_of(context, channel)) &&
        (guard->keyring == NULL || curve_serve(router->socket, guard->keyring, channel)) &&
        guard_watch(guard, context, router->socket, channel, address->port, poller) &&
        learn_first_number(router, context) &&
        bind_with_retry(router->socket, address, timeout_ns) &&
        poller_add(poller, poller_socket_fd(router->socket), POLLER_ROUTER, channel))
        return true;
    int saved_errno = errno;
    router_close(router, poller);
    errno = saved_errno;
    return false;
}

void router_close(struct router *router, struct poller *poller)
{
    if (router->socket == NULL)
        return;
    if (router->common_content != 0)
        zmq_msg_close(&router->common);
    router->common_content = 0;
    poller_remove(poller, poller_socket_fd(router->socket));
    socket_monitor_stop(router->socket);
    /* Lets the last frames leave. main.c limits the total time; see set_socket_options. */
    if (router->channel == CHANNEL_CLIENT)
        (void)socket_options_set(router->socket, ZMQ_LINGER, -1);
    zmq_close(router->socket);
    router->socket = NULL;
}

/* -- receiving -- */

static void encode_routing_id(uint32_t number, uint8_t bytes[ROUTING_ID_BYTES])
{
    bytes[0] = 0;
    for (unsigned i = 0; i < 4; i++)
        bytes[1 + i] = (uint8_t)(number >> (24 - 8 * i));
}

/* Drops all further parts of a message, which libzmq delivers together. Returns whether there were
 * any. */
static bool drop_extra_parts(struct router *router, zmq_msg_t *frame)
{
    bool is_multipart = zmq_msg_more(frame) != 0;
    zmq_msg_t part;
    zmq_msg_init(&part);
    for (bool more = is_multipart; more; more = zmq_msg_more(&part) != 0) {
        if (TEMP_FAILURE_RETRY(zmq_msg_recv(&part, router->socket, ZMQ_DONTWAIT)) < 0)
            break;
    }
    zmq_msg_close(&part);
    return is_multipart;
}

/* Disconnects a client that set its own routing ID. It has no number, only a descriptor. */
static void reject_routing_id(struct guard *guard, zmq_msg_t *frame, struct core_input *core)
{
    core_input_count(core, COUNTER_frames_routing_id, 1);
    struct connection *connection =
        connection_table_at(&guard->connections, zmq_msg_get(frame, ZMQ_SRCFD));
    if (connection != NULL && !connection->is_shut && !connection->has_number)
        guard_shut(guard, connection, core);
}

static struct connection *find_sender(struct router *router, struct guard *guard, uint32_t number,
                                      zmq_msg_t *frame, struct core_input *core)
{
    struct connection *connection =
        connection_table_find(&guard->connections, router->channel, number);
    if (connection != NULL)
        return connection;
    int fd = zmq_msg_get(frame, ZMQ_SRCFD);
    uint32_t accepted = guard_await_accepted(guard, router->channel, fd, core);
    if (!guard_is_router_assigned(number, router->first, accepted)) {
        reject_routing_id(guard, frame, core);
        return NULL;
    }
    connection = guard_first_frame(guard, router->channel, number, fd, core);
    bool is_accepted =
        connection != NULL &&
        guard_keys_authorize(guard, connection, zmq_msg_gets(frame, "User-Id"), core);
    return is_accepted ? connection : NULL;
}

static void receive_frame(struct router *router, struct guard *guard, zmq_msg_t *id,
                          zmq_msg_t *frame, struct core_input *core)
{
    uint32_t number = 0;
    bool is_multipart = drop_extra_parts(router, frame);
    if (!decode_routing_id(id, &number)) {
        (void)guard_await_accepted(guard, router->channel, zmq_msg_get(frame, ZMQ_SRCFD), core);
        reject_routing_id(guard, frame, core);
        return;
    }
    struct connection *connection = find_sender(router, guard, number, frame, core);
    if (connection == NULL || connection->is_shut)
        return;
    connection->frames++;
    if (is_multipart) {
        core_input_count(core, COUNTER_frames_multipart, 1);
        guard_shut(guard, connection, core);
        return;
    }
    enum mesh_address_limit excess = connection->excess;
    if (address_limits_is_login_blocked(&guard->address_limits, connection->origin, core->now_ns) &&
        excess == MESH_LIMIT_NONE)
        excess = MESH_LIMIT_FAILURES;
    core_input_frame(core, router->channel, number, span_text(connection->address),
                     span_of(zmq_msg_data(frame), zmq_msg_size(frame)), excess, connection->owner);
}

void router_drain(struct router *router, struct guard *guard, struct core_input *core,
                  struct input_batch *batch)
{
    zmq_msg_t id;
    zmq_msg_init(&id);
    router->is_ready = true;
    size_t bytes = 0;
    uint64_t end_ns = UINT64_MAX;
    for (unsigned budget = ROUTER_BUDGET; budget > 0 && bytes < ROUTER_BUDGET_BYTES; budget--) {
        if (batch->count == BATCH_FRAMES || mesh_is_full(core->mesh, router->channel))
            break;
        if (zmq_msg_recv(&id, router->socket, ZMQ_DONTWAIT) < 0) {
            router->is_ready = errno == EINTR;
            break;
        }
        zmq_msg_t *frame = core_input_batch_add(batch);
        if (!zmq_msg_more(&id) ||
            TEMP_FAILURE_RETRY(zmq_msg_recv(frame, router->socket, ZMQ_DONTWAIT)) < 0)
            continue;
        bytes += zmq_msg_size(frame);
        core_input_read_clock(core);
        end_ns = clock_earlier(end_ns, core->now_ns + ROUTER_BUDGET_NS);
        receive_frame(router, guard, &id, frame, core);
        if (clock_now_ns() >= end_ns)
            break;
    }
    zmq_msg_close(&id);
}

/* -- held output --
 *
 * libzmq does not report how much a pipe holds, but it calls back when it frees a frame, and it
 * frees them in order. So after every TRACKED_BYTES a frame is tracked, and its charge also covers
 * the untracked frames before it. That costs libzmq an allocation, so it applies only to large
 * frames and to sockets that lag. */

struct tracked_frame {
    zmq_msg_t frame;
    struct pipe_usage *usage;
    size_t bytes, charged_bytes;
    struct tracked_frame *next; /* in `spare_frames` */
};

/* Used records, because a pipelining client often lags for a moment. Any thread pushes, but only
 * the core's thread pops, so the head cannot leave and return between its load and its exchange. */
static struct tracked_frame *_Atomic spare_frames;

/* Returns whether the frame is worth sharing. One for a single client is if it has one message. */
static bool is_large_output(const struct mesh_output *output)
{
    return output->bytes >= TRACKED_BYTES &&
           (output->content != 0 || output->bytes > CLIENT_FRAME_BYTES_AIM);
}

/* Returns whether the socket has unsent bytes, or too small a buffer for the frame. */
static bool may_block(int fd, size_t frame_bytes)
{
    int bytes = 0;
    socklen_t size = sizeof(bytes);
    if (ioctl(fd, SIOCOUTQNSD, &bytes) == 0 && bytes > 0)
        return true;
    return frame_bytes >= TRACKED_BYTES &&
           getsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, &size) == 0 &&
           frame_bytes > (size_t)bytes / 2;
}

/* Returns whether the next frame must be tracked. If not, it begins a new count. */
static bool must_track(struct connection *connection, const struct mesh_output *output)
{
    if (is_large_output(output) || may_block(connection->fd, output->bytes))
        return true;
    connection->untracked_bytes = 0;
    return false;
}

/* Runs on any thread. */
static void free_tracked(void *data, void *hint)
{
    struct tracked_frame *tracked = hint;
    (void)data;
    zmq_msg_close(&tracked->frame);
    held_output_release(tracked->charged_bytes);
    tracked->usage->bytes -= tracked->bytes;
    connection_table_release_usage(tracked->usage);
    tracked->next = spare_frames;
    while (!atomic_compare_exchange_weak(&spare_frames, &tracked->next, tracked))
        continue;
}

/* Replaces the frame by one that holds a charge while it exists. Returns false without memory. */
static bool track_frame(zmq_msg_t *frame, struct pipe_usage *usage, size_t bytes,
                        size_t charged_bytes)
{
    struct tracked_frame *tracked = spare_frames;
    while (tracked != NULL && !atomic_compare_exchange_weak(&spare_frames, &tracked, tracked->next))
        continue;
    if (tracked == NULL && (tracked = malloc(sizeof(*tracked))) == NULL)
        return false;
    *tracked =
        (struct tracked_frame){.usage = usage, .bytes = bytes, .charged_bytes = charged_bytes};
    zmq_msg_init(&tracked->frame);
    zmq_msg_move(&tracked->frame, frame);
    held_output_charge(charged_bytes);
    usage->references++;
    usage->bytes += bytes;
    if (zmq_msg_init_data(frame, zmq_msg_data(&tracked->frame), zmq_msg_size(&tracked->frame),
                          free_tracked, tracked) == 0)
        return true;
    free_tracked(NULL, tracked);
    zmq_msg_init(frame);
    return false;
}

/* Returns the bytes of the connection's tracked frames, and notes whether some have left. */
static size_t measure_pipe(struct connection *connection, uint64_t now_ns)
{
    size_t bytes = connection->usage == NULL ? 0 : connection->usage->bytes;
    if (bytes < connection->known_bytes || bytes == 0)
        connection->progress_ns = now_ns;
    connection->known_bytes = bytes;
    return bytes;
}

/* Closes the connections that held_output.h cannot afford. libzmq frees their frames later. */
static void shed_connections(struct guard *guard, struct core_input *core)
{
    uint64_t leaving_bytes = 0;
    for (struct list_node *node = guard->connections.busy.last; /* the oldest */
         node != NULL && held_output_is_overdue(0, leaving_bytes); node = node->previous) {
        struct connection *at = CONTAINER_OF(node, struct connection, in_busy);
        size_t bytes = measure_pipe(at, core->now_ns);
        bool is_gone = at->fd < 0 || (at->is_shut && at->closing_since_ns == 0);
        if (!is_gone && bytes > 0 && held_output_is_overdue(at->progress_ns, leaving_bytes)) {
            overload_log_add(&guard->evicted, &at->peer, HELD_OUTPUT_WHY);
            guard_shut(guard, at, core);
            is_gone = true;
        }
        leaving_bytes += is_gone ? bytes : 0;
    }
}

/* -- sending -- */

/* Sends the routing ID and the frame. If the ROUTER accepts the first, it accepts both. */
static enum send_result send_frame(struct router *router, uint32_t number, zmq_msg_t *frame)
{
    uint8_t id[ROUTING_ID_BYTES];
    encode_routing_id(number, id);
    router->has_sent = true;
    if (TEMP_FAILURE_RETRY(zmq_send(router->socket, id, sizeof(id), ZMQ_SNDMORE | ZMQ_DONTWAIT)) <
        0)
        return errno == EHOSTUNREACH ? SEND_GONE : SEND_FULL;
    bool is_sent = TEMP_FAILURE_RETRY(zmq_msg_send(frame, router->socket, ZMQ_DONTWAIT)) >= 0;
    return is_sent ? SEND_OK : SEND_GONE;
}

static void on_connection_lost(struct router *router, struct guard *guard,
                               struct connection *connection, struct core_input *core)
{
    uint32_t number = connection->number;
    guard_lost(guard, connection, core);
    core_input_connection(core, MESH_CONNECTION_LOST, router->channel, number);
}

static void hold_pending_frame(struct guard *guard, struct connection *connection, zmq_msg_t *frame,
                               struct core_input *core)
{
    zmq_msg_init(&connection->pending);
    zmq_msg_move(&connection->pending, frame);
    connection->has_pending = true;
    connection->pending_since_ns = core->now_ns;
    connection_table_mark_busy(&guard->connections, connection);
    core_input_count(core, COUNTER_sends_refused, 1);
    core_input_connection(core, MESH_CONNECTION_FULL, connection->channel, connection->number);
}

static bool build_ping(zmq_msg_t *frame)
{
    if (zmq_msg_init_size(frame, ENVELOPE_CLIENT_BYTES + MESSAGE_HEADER_BYTES) != 0)
        return false;
    struct envelope envelope = {.version = WIRE_VERSION_MIN, .channel = CHANNEL_CLIENT};
    struct writer writer;
    writer_init(&writer, zmq_msg_data(frame), zmq_msg_size(frame));
    envelope_encode(&envelope, &writer);
    message_encode(NULL, NULL, KIND_PING, 0, 0, 0, &writer);
    return !writer.is_bad;
}

/* Sends a frame, or holds it if the connection is full. For a full connection, the core only
 * produces frames of an ended session: normally just the goodbye, which is held as the second.
 * Beyond that, all frames are dropped, because a client must not see a gap. The caller need not
 * close the frame. */
__attribute__((always_inline)) static inline void
send_or_hold(struct router *router, struct guard *guard, struct connection *connection,
             zmq_msg_t *frame, struct core_input *core)
{
    if (connection->has_last) {
        core_input_count(core, COUNTER_sends_refused, 1);
        guard_shut_soon(guard, connection, core->now_ns);
        zmq_msg_close(frame);
        return;
    }
    if (connection->has_pending) {
        zmq_msg_init(&connection->last);
        zmq_msg_move(&connection->last, frame);
        connection->has_last = true;
        return;
    }
    enum send_result sent = send_frame(router, connection->number, frame);
    if (sent == SEND_FULL) {
        hold_pending_frame(guard, connection, frame, core);
    } else if (sent == SEND_GONE) {
        zmq_msg_close(frame);
        on_connection_lost(router, guard, connection, core);
    }
}

/* With CURVE, libzmq frees a frame as soon as it has encrypted it, and then holds a copy that no
 * other connection shares. It takes the next frame only when that copy has left, so a PING behind
 * the frame carries the copy's charge. */
static void track_ciphertext(struct router *router, struct connection *connection, size_t bytes)
{
    zmq_msg_t ping;
    if (!build_ping(&ping))
        return;
    if (track_frame(&ping, connection->usage, bytes, bytes)) {
        connection->known_bytes += bytes;
        (void)send_frame(router, connection->number, &ping);
    }
    zmq_msg_close(&ping);
}

/* Works like send_or_hold, and charges the output. Returns false without memory. */
__attribute__((noinline)) static bool send_tracked(struct router *router, struct guard *guard,
                                                   struct connection *connection, zmq_msg_t *frame,
                                                   bool is_large, struct core_input *core)
{
    size_t frame_bytes = zmq_msg_size(frame), bytes = connection->untracked_bytes;
    if (connection->usage == NULL && (connection->usage = calloc(1, sizeof(struct pipe_usage))))
        connection->usage->references = 1;
    connection->untracked_bytes = 0;
    (void)measure_pipe(connection, core->now_ns);
    if (connection->usage == NULL || frame_bytes == 0 ||
        !track_frame(frame, connection->usage, bytes, is_large ? bytes - frame_bytes : bytes)) {
        zmq_msg_close(frame);
        return false;
    }
    connection->known_bytes += bytes;
    connection_table_mark_busy(&guard->connections, connection);
    if (!connection->is_throttled && held_output_is_tight()) {
        connection->is_throttled = true;
        core_input_connection(core, MESH_CONNECTION_FULL, connection->channel, connection->number);
    }
    send_or_hold(router, guard, connection, frame, core);
    if (frame_bytes >= TRACKED_BYTES && guard->keyring != NULL && !connection->has_pending &&
        connection->usage != NULL)
        track_ciphertext(router, connection, frame_bytes);
    if (held_output_is_overdue(core->now_ns, 0))
        shed_connections(guard, core);
    return true;
}

static void free_chunk(void *data, void *chunk)
{
    (void)data;
    held_output_free(chunk);
}

/* Builds a frame in a chunk, which has its own charge. Returns false without memory. */
__attribute__((noinline)) static bool build_large_frame(struct core_input *core, size_t bytes,
                                                        zmq_msg_t *frame)
{
    struct held_chunk *chunk = held_output_new(bytes);
    if (chunk == NULL)
        return false;
    mesh_write_output(core->mesh, chunk->data);
    chunk = held_output_share(chunk);
    if (zmq_msg_init_data(frame, chunk->data, bytes, free_chunk, chunk) != 0) {
        held_output_free(chunk);
        zmq_msg_init(frame); /* the output is written, so it is left to send_tracked to fail */
    }
    return true;
}

/* Builds the frame. Content for many clients is reference-counted by libzmq instead of copied.
 * Returns false without memory. */
static bool build_frame(struct router *router, struct core_input *core,
                        const struct mesh_output *output, zmq_msg_t *frame)
{
    if (output->content != 0 && output->content == router->common_content) {
        mesh_write_output(core->mesh, NULL);
        zmq_msg_init(frame);
        return zmq_msg_copy(frame, &router->common) == 0;
    }
    if (is_large_output(output)) {
        if (!build_large_frame(core, output->bytes, frame))
            return false;
    } else if (zmq_msg_init_size(frame, output->bytes) == 0) {
        mesh_write_output(core->mesh, zmq_msg_data(frame));
    } else {
        return false;
    }
    if (output->content == 0)
        return true;
    if (router->common_content == 0)
        zmq_msg_init(&router->common);
    router->common_content = output->content;
    return zmq_msg_copy(&router->common, frame) == 0;
}

bool router_reply(struct router *router, struct guard *guard, struct core_input *core,
                  const struct mesh_output *output)
{
    zmq_msg_t frame;
    if (!build_frame(router, core, output, &frame))
        return false;
    struct connection *connection =
        connection_table_find(&guard->connections, router->channel, output->connection);
    if (connection == NULL || connection->is_shut) {
        core_input_count(core, COUNTER_sends_refused, 1);
        zmq_msg_close(&frame);
        return true;
    }
    connection->untracked_bytes += output->bytes;
    if (connection->untracked_bytes < TRACKED_BYTES || !must_track(connection, output))
        send_or_hold(router, guard, connection, &frame, core);
    else if (!send_tracked(router, guard, connection, &frame, is_large_output(output), core))
        guard_shut(guard, connection, core);
    return true;
}

void router_check_missed(struct router *router)
{
    if (!router->has_sent)
        return;
    router->has_sent = false;
    if ((poller_socket_events(router->socket) & ZMQ_POLLIN) != 0)
        router->is_ready = true;
}

/* -- busy connections -- */

static bool is_connection_gone(struct router *router, const struct connection *connection)
{
    if (router->channel != CHANNEL_CLIENT)
        return !router->is_ready;
    zmq_msg_t ping;
    if (!build_ping(&ping))
        return false;
    bool is_gone = send_frame(router, connection->number, &ping) == SEND_GONE;
    zmq_msg_close(&ping);
    return is_gone;
}

/* Checks whether a closed connection is gone. Returns true if so; its record is forgotten then. */
static bool confirm_disconnect(struct router *router, struct guard *guard,
                               struct connection *connection, struct core_input *core)
{
    if (connection->check_ns == 0 || core->now_ns < connection->check_ns)
        return false;
    if (is_connection_gone(router, connection)) {
        on_connection_lost(router, guard, connection, core);
        return true;
    }
    bool is_enough = ++connection->checks >= CHECKS_MAX;
    connection->check_ns = is_enough ? 0 : core->now_ns + GUARD_CHECK_NS;
    return false;
}

/* Sends the pending frames. Returns true if the connection is gone and was forgotten. */
static bool retry_pending(struct router *router, struct guard *guard, struct connection *connection,
                          struct core_input *core)
{
    if (!connection->has_pending)
        return false;
    enum send_result sent = send_frame(router, connection->number, &connection->pending);
    if (sent == SEND_OK && connection->has_last) {
        zmq_msg_move(&connection->pending, &connection->last);
        zmq_msg_close(&connection->last);
        connection->has_last = false;
        sent = send_frame(router, connection->number, &connection->pending);
    }
    if (sent == SEND_GONE) {
        on_connection_lost(router, guard, connection, core);
        return true;
    }
    if (sent == SEND_OK) {
        zmq_msg_close(&connection->pending);
        connection->has_pending = false;
        connection->is_throttled = true; /* until router_serve_busy has checked the memory */
    } else if (core->now_ns - connection->pending_since_ns > PENDING_TIMEOUT_NS &&
               !connection->is_shut) {
        guard_shut(guard, connection, core);
    }
    return false;
}

void router_serve_busy(struct router routers[GUARD_CHANNELS], struct guard *guard,
                       struct core_input *core)
{
    shed_connections(guard, core);
    for (struct list_node *node = guard->connections.busy.first, *next; node != NULL; node = next) {
        struct connection *at = CONTAINER_OF(node, struct connection, in_busy);
        struct router *router = &routers[at->channel];
        next = node->next;
        if (at->closing_since_ns != 0)
            guard_finish_linger(guard, at, core);
        if (confirm_disconnect(router, guard, at, core) || retry_pending(router, guard, at, core))
            continue;
        bool is_empty = measure_pipe(at, core->now_ns) == 0;
        if (at->is_throttled && !at->has_pending && (is_empty || !held_output_is_tight())) {
            at->is_throttled = false;
            core_input_connection(core, MESH_CONNECTION_WRITABLE, at->channel, at->number);
        }
        if (at->closing_since_ns == 0 && at->check_ns == 0 && !at->has_pending && is_empty)
            connection_table_mark_idle(&guard->connections, at);
    }
}
