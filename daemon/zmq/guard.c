#include "daemon/zmq/guard.h"

#include <linux/tcp.h>
#include <stdio.h>
#include <string.h>
#include <zmq.h>

#include "common/keyfile.h"
#include "daemon/base/address.h"
#include "daemon/zmq/socket_monitor.h"
#include "daemon/zmq/socket_threads.h"
#include "mesh/mesh.h"

/* Protects libzmq from connections that it would keep forever:
 *
 * - Endless multipart messages. libzmq's size limit counts one part, and its high-water mark whole
 *   messages, so it would buffer them without bound. The guard queries TCP for the bytes received
 *   since the last delivered frame. It inspects each connection once a second (200 at most), and
 *   all of them within a few iterations when the process has grown by 16 MiB. Receiving costs CPU
 *   time, so an idle process inspects rarely, and a CPU timer restores the normal rate.
 * - Descriptor exhaustion, which makes accept spin on a whole core. The last tenth stays free.
 * - Connections that never send anything. They get a third of the descriptors, and the web and
 *   MQTT ports allow another half, so some remain even if all ports are crowded.
 * - A client that sets its routing ID to the ROUTER's next number, which aborts libzmq 4.3.4. main
 *   randomizes the first number, connections with other numbers are closed, and an address may have
 *   only few silent connections, for 5 s. A guess among 2^32 remains.
 *
 * shutdown() makes libzmq drop a connection and free its incomplete messages. The descriptor may
 * have been reused by then, so its peer's address is compared with the accepted one first. A
 * mistaken shutdown would cost one reconnect. */

enum {
    GUARD_INSPECTIONS_PER_S_MAX = 200, /* round robin, unless memory has grown */
    GUARD_INSPECTIONS_MAX = 500,       /* at once; each takes 2 to 3 us */
    GUARD_ACCEPTED_WAIT_MS = 500, /* for a listener that was preempted; the frame is lost then */
    GUARD_SAFE_FRAMES = 4,
    GUARD_SILENT_SHARE = 3,
    GUARD_RSS_STEP_BYTES = 16 * 1024 * 1024,
    /* For the incomplete frames of all connections. A smaller limit per connection would disconnect
     * clients that send 1 MiB over a slow link. */
    GUARD_UNREAD_BYTES_MAX = 256 * 1024 * 1024,
};

#define GUARD_HANDSHAKE_NS CLOCK_S_NS        /* three round trips between continents */
#define GUARD_TCP_STEP_NS (10 * CLOCK_MS_NS) /* exceeds the granularity of TCP's clock */

bool guard_admits(int fd, int fds_max)
{
    return fd < fds_max - fds_max / 10;
}

bool guard_is_silent(enum channel channel, uint64_t silent_ns, bool is_low_on_fds)
{
    return silent_ns >= GUARD_SILENT_NS && (channel == CHANNEL_CLIENT || is_low_on_fds);
}

bool guard_is_router_assigned(uint32_t number, uint32_t first, uint32_t accepted)
{
    uint32_t distance = number - first;
    return distance >= 1 && distance <= accepted;
}

bool guard_is_linger_over(uint64_t waited_ns, bool has_sent, bool is_low_on_fds)
{
    return waited_ns >= GUARD_LINGER_MAX_NS ||
           (is_low_on_fds && has_sent && waited_ns >= GUARD_LINGER_MIN_NS);
}

int64_t guard_frame_bytes_max(const struct guard *guard, enum channel channel)
{
    switch (channel) {
    case CHANNEL_CLIENT:
        return guard->message_bytes_max + FRAME_MARGIN_BYTES;
    case CHANNEL_GOSSIP:
        return GOSSIP_FRAME_BYTES_MAX;
    case CHANNEL_FORWARD:
        return FORWARD_FRAME_BYTES_MAX;
    }
    return 0;
}

bool guard_is_oversized(const struct guard *guard, enum channel channel, uint64_t bytes)
{
    return bytes > (uint64_t)(GUARD_SAFE_FRAMES * guard_frame_bytes_max(guard, channel));
}

bool guard_exceeds_share(uint64_t bytes, uint64_t all_bytes, uint32_t open)
{
    return all_bytes > GUARD_UNREAD_BYTES_MAX && bytes > all_bytes / open;
}

bool guard_init(struct guard *guard, int fds_max)
{
    guard->fds_max = fds_max;
    guard->message_bytes_max = CLIENT_MESSAGE_BYTES_MAX;
    process_open(&guard->process);
    return connection_table_init(&guard->connections, fds_max);
}

void guard_clear(struct guard *guard)
{
    connection_table_clear(&guard->connections);
    for (int i = 0; i < GUARD_CHANNELS; i++) {
        socket_monitor_close(&guard->monitors[i]);
        accept_order_clear(&guard->orders[i]);
    }
    process_cpu_timer_close(&guard->cpu_timer);
    process_close(&guard->process);
}

bool guard_watch(struct guard *guard, void *context, void *socket, enum channel channel,
                 uint16_t port, struct poller *poller)
{
    int events = ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_ACCEPT_FAILED | ZMQ_EVENT_DISCONNECTED |
                 ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH;
    /* With keys, this event leaks damaged connections: see docs/internals/workarounds.md. */
    if (guard->keyring == NULL)
        events |= ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL;
    if (guard->monitors[channel] != NULL) /* left from a port that was in use */
        poller_remove(poller, poller_socket_fd(guard->monitors[channel]));
    socket_monitor_close(&guard->monitors[channel]);
    accept_order_clear(&guard->orders[channel]);
    if (__builtin_popcountll(socket_threads_of(context, channel)) > 1 &&
        !accept_order_init(&guard->orders[channel], port, guard->fds_max))
        return false;
    guard->monitors[channel] = socket_monitor_open(context, socket, events);
    return guard->monitors[channel] != NULL &&
           poller_add(poller, poller_socket_fd(guard->monitors[channel]), POLLER_MONITOR, channel);
}

static void report_eviction(struct guard *guard, const union socket_address *peer,
                            struct core_input *core)
{
    core_input_count(core, COUNTER_connections_refused_address, 1);
    overload_log_add(&guard->evicted, peer,
                     "too many ZeroMQ connections from this address have sent no message");
}

/* Closes a silent connection, and frees its place at once. */
static void evict_silent(struct guard *guard, struct connection *connection,
                         enum address_limits_end end, struct core_input *core)
{
    report_eviction(guard, &connection->peer, core);
    address_limits_closed(connection->source, end);
    connection->source = NULL;
    guard_shut(guard, connection, core);
}

/* Evicts the oldest silent clients of a throttled address until it has a free place, so that one
 * broken device cannot keep the others behind its NAT out. */
static void evict_overdue(struct guard *guard, const struct address_usage *source,
                          const union socket_address *peer, struct core_input *core)
{
    struct list_node *node = fair_queue_group(&guard->connections.silent, peer)->first;
    while (node != NULL && !address_limits_admits(source)) {
        struct connection *at = CONTAINER_OF(node, struct connection, in_silent.in_group);
        node = node->next;
        if (core->now_ns - at->accepted_ns < GUARD_HANDSHAKE_NS)
            return;
        if (at->channel == CHANNEL_CLIENT && at->source == source)
            evict_silent(guard, at, ADDRESS_END_UNUSED, core);
    }
}

/* Keeps silent connections within their share. The address with the most loses its newest, because
 * its older ones are closer to the end of their handshakes, or are the idle links of a peer. */
static void limit_silent(struct guard *guard, struct core_input *core)
{
    const struct fair_queue *silent = &guard->connections.silent;
    if (silent->all.count <= (unsigned)guard->fds_max / GUARD_SILENT_SHARE)
        return;
    struct list_node *newest = fair_queue_largest(silent)->last;
    evict_silent(guard, CONTAINER_OF(newest, struct connection, in_silent.in_group),
                 ADDRESS_END_DROPPED, core);
}

/* Adds a record for a new connection. Returns false if descriptors or memory run out, or if its
 * address has too many silent connections. */
static bool guard_register(struct guard *guard, enum channel channel, int fd,
                           struct core_input *core)
{
    union socket_address peer = {0};
    struct address address;
    char text[ADDRESS_TEXT_BYTES];
    bool is_there = address_of_peer(fd, &peer); /* if not, "disconnected" comes next */
    struct address_usage *source =
        is_there ? address_limits_find(&guard->address_limits, &peer, core->now_ns) : NULL;
    if (address_limits_is_throttled(source))
        evict_overdue(guard, source, &peer, core);
    if (!address_limits_admits(source)) {
        report_eviction(guard, &peer, core);
        return false;
    }
    struct connection *connection = NULL;
    if (guard_admits(fd, guard->fds_max))
        connection = connection_table_accept(&guard->connections, channel, fd, core->now_ns);
    if (connection == NULL) {
        guard->rejected++;
        return false;
    }
    fair_queue_append(&guard->connections.silent, &connection->in_silent, &peer);
    address_of_socket(&peer, &address);
    address_format(&address, text);
    snprintf(connection->address, sizeof(connection->address), "%.63s", text);
    connection->peer = peer;
    connection->source = source;
    address_limits_accepted(source);
    if (channel == CHANNEL_CLIENT) {
        connection->origin = source;
        connection->excess =
            address_limits_client_accepted(&guard->address_limits, source, core->now_ns);
    }
    return true;
}

/* Gives the connection a record, or shuts it. */
static void guard_admit(struct guard *guard, enum channel channel, int fd, struct core_input *core)
{
    if (guard_register(guard, channel, fd, core)) {
        limit_silent(guard, core);
        return;
    }
    core_input_count(core, COUNTER_connections_cut, 1);
    shutdown(fd, SHUT_RDWR);
}

/* Returns whether the descriptor still belongs to the connection that was accepted with it. */
static bool guard_is_open(const struct connection *connection)
{
    union socket_address peer = {0};
    return connection->fd >= 0 && address_of_peer(connection->fd, &peer) &&
           address_socket_equal(&peer, &connection->peer);
}

/* Each port has its own monitor, so the events of a closed connection may be read after another
 * port has reused its descriptor. They must leave the record of that port's connection alone. */
static void guard_accepted(struct guard *guard, enum channel channel, int fd,
                           struct core_input *core)
{
    guard->accepted[channel]++;
    core_input_count(core, COUNTER_connections_accepted, 1);
    const struct connection *other = connection_table_at(&guard->connections, fd);
    if (other == NULL || other->channel == channel || !guard_is_open(other))
        guard_admit(guard, channel, fd, core);
}

/* Returns whether a connection that ended without a frame had a failed handshake. With keys libzmq
 * does not report all of these (guard_watch), so an early end counts as one. */
static bool guard_is_failed_handshake(const struct guard *guard,
                                      const struct connection *connection, uint64_t now_ns)
{
    return guard->keyring != NULL && now_ns - connection->accepted_ns < GUARD_SILENT_NS;
}

static void guard_disconnected(struct guard *guard, enum channel channel, int fd,
                               struct core_input *core)
{
    struct connection *connection = connection_table_at(&guard->connections, fd);
    /* Another thread may report the end of a working connection between a failure and its end. */
    bool is_unrelated = accept_order_unreported_max(&guard->orders[channel]) > 0 &&
                        connection != NULL && connection->channel == channel &&
                        connection->has_number;
    bool has_failed = guard->failed[channel] > 0 && !is_unrelated;
    guard->failed[channel] -= has_failed;
    if (connection == NULL)
        return;
    core_input_count(core, COUNTER_connections_closed, 1);
    if (connection->channel != channel) /* see guard_accepted */
        return;
    if (!connection->has_number) {
        if (!has_failed && guard_is_failed_handshake(guard, connection, core->now_ns)) {
            has_failed = true;
            if (channel == CHANNEL_GOSSIP)
                key_mismatch_failed(&guard->key_mismatch, &connection->peer, core->now_ns);
            core_input_count(core, COUNTER_connections_failed, 1);
        }
        address_limits_closed(connection->source,
                              has_failed ? ADDRESS_END_FAILED : ADDRESS_END_UNUSED);
        connection->source = NULL;
        connection_table_forget(&guard->connections, connection);
        return;
    }
    connection_table_detach(&guard->connections, connection);
    connection->check_ns = core->now_ns + GUARD_CHECK_NS;
    connection_table_mark_busy(&guard->connections, connection);
}

static void guard_handle_event(struct guard *guard, enum channel channel,
                               const struct socket_monitor_event *event, struct core_input *core)
{
    switch (event->event) {
    case ZMQ_EVENT_ACCEPTED:
        guard_accepted(guard, channel, event->value, core);
        if (accept_order_accepted(&guard->orders[channel], event->value))
            guard_disconnected(guard, channel, event->value, core);
        break;
    case ZMQ_EVENT_DISCONNECTED:
        if (accept_order_disconnected(&guard->orders[channel], event->value))
            guard_disconnected(guard, channel, event->value, core);
        break;
    case ZMQ_EVENT_ACCEPT_FAILED:
        core_input_count(core, COUNTER_accept_failures, 1);
        break;
    default: /* one of the three events for a failed handshake; "disconnected" follows at once */
        guard->failed[channel]++;
        core_input_count(core, COUNTER_connections_failed, 1);
    }
}

void guard_drain(struct guard *guard, struct core_input *core)
{
    static const enum channel channels[] = {CHANNEL_GOSSIP, CHANNEL_FORWARD, CHANNEL_CLIENT};
    for (size_t i = 0; i < sizeof(channels) / sizeof(channels[0]); i++) {
        struct socket_monitor_event event;
        void *monitor = guard->monitors[channels[i]];
        while (monitor != NULL && socket_monitor_next(monitor, &event))
            guard_handle_event(guard, channels[i], &event, core);
    }
}

/* This waits as for a mutex: the listener is a thread of this process, and needs only a core to
 * send the event (accept_order.h). The frames of ports with one thread never wait. */
uint32_t guard_await_accepted(struct guard *guard, enum channel channel, int fd,
                              struct core_input *core)
{
    const struct accept_order *order = &guard->orders[channel];
    guard_drain(guard, core);
    for (int ms = 0; ms < GUARD_ACCEPTED_WAIT_MS && accept_order_is_outstanding(order, fd); ms++) {
        zmq_pollitem_t monitor = {.socket = guard->monitors[channel], .events = ZMQ_POLLIN};
        (void)zmq_poll(&monitor, 1, 1);
        guard_drain(guard, core);
    }
    return guard->accepted[channel] + accept_order_unreported_max(order);
}

/* After guard_await_accepted the record exists. But if the connection has ended meanwhile, its
 * descriptor may belong to another one. */
struct connection *guard_first_frame(struct guard *guard, enum channel channel, uint32_t number,
                                     int fd, struct core_input *core)
{
    struct connection *connection = connection_table_at(&guard->connections, fd);
    bool is_its_own =
        connection != NULL && connection->channel == channel && !connection->has_number;
    if (!is_its_own) {
        bool is_newer = connection != NULL && connection->channel == channel &&
                        (int32_t)(number - connection->number) > 0;
        if (channel == CHANNEL_CLIENT && !is_newer) {
            /* It was refused, or closed right after HELLO, so no client would read WELCOME, and the
             * record that counted it against its address is gone. */
            core_input_count(core, COUNTER_connections_cut, 1);
            return NULL;
        }
        connection =
            connection_table_accept(&guard->connections, channel, is_newer ? fd : -1, core->now_ns);
        if (connection == NULL)
            return NULL;
    }
    if (!connection_table_set_number(&guard->connections, connection, number)) {
        guard_shut(guard, connection, core);
        return NULL;
    }
    address_limits_sent_frame(connection->source);
    connection->source = NULL;
    if (connection->fd < 0) {
        connection->check_ns = core->now_ns + GUARD_CHECK_NS;
        connection_table_mark_busy(&guard->connections, connection);
    }
    return connection;
}

void guard_lost(struct guard *guard, struct connection *connection, struct core_input *core)
{
    enum channel channel = connection->channel;
    int fd = !connection->is_shut && guard_is_open(connection) ? connection->fd : -1;
    connection_table_forget(&guard->connections, connection);
    if (fd >= 0)
        guard_admit(guard, channel, fd, core);
}

void guard_shut(struct guard *guard, struct connection *connection, struct core_input *core)
{
    connection->is_shut = true;
    connection->closing_since_ns = 0;
    fair_queue_remove(&connection->in_silent);
    connection_table_set_unread(&guard->connections, connection,
                                0); /* frees its share of the limit */
    core_input_count(core, COUNTER_connections_cut, 1);
    if (guard_is_open(connection) && shutdown(connection->fd, SHUT_RDWR) == 0)
        return; /* the monitor reports "disconnected" next */
    if (connection->has_number && connection->check_ns == 0) {
        connection->check_ns = core->now_ns + GUARD_CHECK_NS;
        connection_table_mark_busy(&guard->connections, connection);
    }
}

void guard_shut_soon(struct guard *guard, struct connection *connection, uint64_t now_ns)
{
    if (connection->is_shut)
        return;
    connection->is_shut = true;
    connection->closing_since_ns = now_ns;
    connection_table_mark_busy(&guard->connections, connection);
}

/* Returns whether TCP has sent something since then and has nothing left to send; also true if that
 * is unknown. TCP's clock has a granularity of a few milliseconds. */
static bool guard_has_sent_since(int fd, uint64_t since_ns, uint64_t now_ns)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    size_t needed = offsetof(struct tcp_info, tcpi_notsent_bytes) + sizeof(info.tcpi_notsent_bytes);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || size < needed)
        return true;
    uint64_t ago_ns = info.tcpi_last_data_sent * CLOCK_MS_NS;
    return ago_ns <= now_ns - since_ns + GUARD_TCP_STEP_NS && info.tcpi_unacked == 0 &&
           info.tcpi_notsent_bytes == 0;
}

static bool has_few_free_fds(const struct guard *guard)
{
    return guard->connections.fds_used > guard->fds_max / 2;
}

/* A short linger time alone is not enough: if thousands of sessions close at once, libzmq's threads
 * lack CPU, and up to a third of the clients would not receive the reason. */
void guard_finish_linger(struct guard *guard, struct connection *connection,
                         struct core_input *core)
{
    uint64_t waited_ns = core->now_ns - connection->closing_since_ns;
    bool is_low_on_fds = has_few_free_fds(guard);
    bool has_sent =
        is_low_on_fds &&
        guard_has_sent_since(connection->fd, connection->closing_since_ns, core->now_ns);
    if (guard_is_linger_over(waited_ns, has_sent, is_low_on_fds))
        guard_shut(guard, connection, core);
}

/* -- inspections -- */

/* Gets the number of bytes that TCP has received. Returns false if it is unknown. */
static bool get_bytes_received(int fd, uint64_t *bytes)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    size_t needed = offsetof(struct tcp_info, tcpi_bytes_received) + sizeof(uint64_t);
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || size < needed)
        return false;
    *bytes = info.tcpi_bytes_received;
    return true;
}

static void guard_inspect_connection(struct guard *guard, struct connection *connection,
                                     struct core_input *core)
{
    uint64_t bytes = 0;
    if (connection->is_shut || !get_bytes_received(connection->fd, &bytes))
        return;
    struct connection_table *all = &guard->connections;
    if (connection->frames != connection->inspected_frames) {
        connection->inspected_frames = connection->frames;
        connection->inspected_bytes = bytes;
    }
    connection_table_set_unread(all, connection, bytes - connection->inspected_bytes);
    bool is_oversized = guard_is_oversized(guard, connection->channel, connection->unread_bytes);
    if (is_oversized)
        core_input_count(core, COUNTER_frames_multipart, 1);
    if (is_oversized || guard_exceeds_share(connection->unread_bytes, all->unread_bytes, all->open))
        guard_shut(guard, connection, core);
}

unsigned guard_inspection_count(unsigned open, unsigned urgent, uint64_t since_ns)
{
    uint64_t a_second = open < GUARD_INSPECTIONS_PER_S_MAX ? open : GUARD_INSPECTIONS_PER_S_MAX;
    if (urgent > 0)
        return urgent < GUARD_INSPECTIONS_MAX ? urgent : GUARD_INSPECTIONS_MAX;
    return (unsigned)(since_ns < CLOCK_S_NS ? a_second * since_ns / CLOCK_S_NS + 1 : a_second);
}

static void guard_inspect_some(struct guard *guard, struct core_input *core)
{
    struct connection_table *connections = &guard->connections;
    uint64_t resident = process_resident_bytes(&guard->process);
    bool has_grown = resident > guard->resident_bytes + GUARD_RSS_STEP_BYTES;
    if (has_grown || resident < guard->resident_bytes)
        guard->resident_bytes = resident;
    if (has_grown)
        guard->urgent = connections->open;
    unsigned inspections = guard_inspection_count(connections->open, guard->urgent,
                                                  core->now_ns - guard->inspected_ns);
    guard->urgent -= inspections < guard->urgent ? inspections : guard->urgent;
    for (int steps = connections->fds_used; steps > 0 && inspections > 0; steps--) {
        if (guard->position >= connections->fds_used)
            guard->position = 0;
        struct connection *connection = connection_table_at(connections, guard->position++);
        if (connection == NULL)
            continue;
        guard_inspect_connection(guard, connection, core);
        inspections--;
    }
}

/* Closes connections that were silent for too long. Returns the next deadline. */
static uint64_t close_silent_connections(struct guard *guard, struct core_input *core)
{
    bool is_low_on_fds = has_few_free_fds(guard);
    for (struct list_node *node = guard->connections.silent.all.first, *next; node != NULL;
         node = next) {
        struct connection *at = CONTAINER_OF(node, struct connection, in_silent.in_all);
        uint64_t silent_ns = core->now_ns - at->accepted_ns;
        next = node->next;
        if (silent_ns < GUARD_SILENT_NS)
            return at->accepted_ns + GUARD_SILENT_NS; /* the list is in order of acceptance */
        if (!at->is_shut && guard_is_silent(at->channel, silent_ns, is_low_on_fds)) {
            core_input_count(core, COUNTER_connections_silent, 1);
            guard_shut(guard, at, core);
        }
    }
    return UINT64_MAX;
}

/* Makes the next inspection due by then, but at least GUARD_INSPECT_NS after the last one. */
static void guard_inspect_by(struct guard *guard, uint64_t by_ns)
{
    uint64_t soonest_ns = guard->inspected_ns + GUARD_INSPECT_NS;
    uint64_t inspect_ns = by_ns > soonest_ns ? by_ns : soonest_ns;
    if (inspect_ns < guard->inspect_ns)
        guard->inspect_ns = inspect_ns;
}

void guard_on_cpu_timer(struct guard *guard)
{
    guard_inspect_by(guard, 0);
}

void guard_inspect(struct guard *guard, struct core_input *core)
{
    uint64_t now_ns = core->now_ns;
    uint64_t early_ns = (guard->inspect_ns - guard->inspected_ns) / 2; /* if awake anyway */
    if (now_ns + early_ns < guard->inspect_ns)
        return;
    guard_inspect_some(guard, core);
    bool may_idle = process_cpu_timer_arm(&guard->cpu_timer, GUARD_CPU_TIME_NS);
    guard->inspected_ns = now_ns;
    guard->inspect_ns = now_ns + (may_idle ? GUARD_INSPECT_IDLE_NS : GUARD_INSPECT_NS);
    guard_inspect_by(guard, close_silent_connections(guard, core));
    if (guard->urgent > 0)
        guard->inspect_ns = now_ns + CLOCK_MS_NS;
}

bool guard_keys_authorize(struct guard *guard, struct connection *connection, const char *user_id,
                          struct core_input *core)
{
    if (guard->keyring == NULL)
        return true;
    if (connection->channel == CHANNEL_GOSSIP)
        key_mismatch_succeeded(&guard->key_mismatch);
    if (user_id != NULL && strlen(user_id) == KEYFILE_KEY_CHARACTERS) {
        snprintf(connection->key, sizeof(connection->key), "%s", user_id);
        if (keyring_accepts(guard->keyring, connection->channel, connection->key,
                            &connection->owner))
            return true;
    }
    core_input_count(core, COUNTER_keys_revoked, 1);
    guard_shut(guard, connection, core);
    return false;
}

static void close_if_revoked(struct guard *guard, struct connection *connection,
                             struct core_input *core)
{
    if (keyring_accepts(guard->keyring, connection->channel, connection->key, &connection->owner) ||
        connection->is_shut)
        return;
    core_input_count(core, COUNTER_keys_revoked, 1);
    if (connection->channel == CHANNEL_CLIENT) /* the core sends the reason, then disconnects */
        core_input_connection(core, MESH_CONNECTION_REVOKED, CHANNEL_CLIENT, connection->number);
    else
        guard_shut(guard, connection, core);
}

void guard_keys_close_revoked(struct guard *guard, const struct keyring *keyring,
                              struct core_input *core)
{
    struct connection_table *connections = &guard->connections;
    guard->keyring = keyring;
    for (uint32_t i = 0; i < connections->capacity; i++) {
        if (connections->by_number[i] != NULL)
            close_if_revoked(guard, connections->by_number[i], core);
    }
}
