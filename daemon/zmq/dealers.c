/* A link is up or lost when its monitor reports it. POLLOUT is 0 both for a full link and for one
 * that is down. The core must not mistake a full link for a lost one, because only a lost link
 * restarts its sequence numbers.
 *
 *     [open] -> dialling -- HANDSHAKE_SUCCEEDED --> up -- DISCONNECTED --> dialling
 *                                                   up -- EAGAIN --> full -- POLLOUT --> up
 *
 * With ZMQ_IMMEDIATE, a link that is down accepts no frames. A forward DEALER is polled only while
 * it refuses frames; a gossip DEALER always, for the reply to JOIN. A send may consume the wakeup
 * for an earlier reply, so a polled link is checked after each send, and if a reply waits, the next
 * sweep reads it. An idle node has nothing to sweep.
 *
 * With keys a link tries the keys that its peer may have, one after the other: those of its name
 * and the cluster keys, or all keys if the name is not known. A peer with another key ends the
 * handshake. The key that matched is tried first next time. If none matched, or the peer refuses
 * our key, the link backs off.
 *
 * Without keys, a link to a peer that requires them fails with a protocol error only if this side
 * reads the other's greeting first. Otherwise it sees a closed connection, as it would from a proxy
 * whose backend is down. A probe tells the two apart. With keys, libzmq does not report whether the
 * peer had sent its greeting before it closed, so a wrong key needs the same probe. */
#include "daemon/zmq/dealers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <zmq.h>

#include "daemon/auth/keyring.h"
#include "daemon/base/poller.h"
#include "daemon/zmq/curve.h"
#include "daemon/zmq/socket_monitor.h"
#include "daemon/zmq/socket_options.h"
#include "daemon/zmq/socket_threads.h"

enum {
    DEALERS_BUDGET = 16, /* replies read from one link at a time */

    /* TCP keepalive for firewalls, which drop idle connections after 4 minutes or more. Membership
     * detects lost nodes much faster, so a shorter interval would only cost bytes. */
    DEALERS_KEEPALIVE_S = 120,
};

/* Between two rounds of keys: short enough to reach a node soon after a key was added, and long
 * enough to stay below the peer's limit of failed handshakes. */
#define DEALERS_BACKOFF_NS (2 * CLOCK_S_NS)

/* A handshake with a frozen peer fails too, but only after ZMQ_HANDSHAKE_IVL. */
#define DEALERS_REJECTED_NS (4 * CLOCK_S_NS)

/* The peer counts each probe as a failed handshake, so its result is reused for this long. */
#define DEALERS_GREETED_NS (30 * CLOCK_S_NS)

struct dealer {
    uint32_t link;
    enum channel channel;
    uint32_t redial_ms;
    void *socket; /* NULL: could not be opened yet */
    void *monitor;
    bool is_up;
    bool is_polled;
    bool is_due;         /* for the next sweep */
    bool is_client_port; /* the peer's port is not a gossip port; logged once */
    bool is_probed;      /* for the peer's greeting */
    bool has_pending;
    zmq_msg_t pending;
    struct address address;
    char name[NAME_BYTES_MAX + 1]; /* of the node; empty: not known */
    const struct keyfile *server;  /* the key being tried, or that matched; NULL: none is known */
    const struct keyfile *first_tried; /* the first one of this round of keys */
    uint64_t dialed_ns;
    uint64_t backoff_until_ns; /* not dialed before */
};

void dealers_init(struct dealers *dealers, void *context, struct poller *poller,
                  struct port_probe *probe, struct logger *logger, const char *host)
{
    *dealers =
        (struct dealers){.context = context, .poller = poller, .probe = probe, .logger = logger};
    if (!address_is_any(host))
        snprintf(dealers->source, sizeof(dealers->source), "%s", host);
}

static uint32_t dealers_number(uint32_t link, enum channel channel)
{
    return link * 2 + (channel == CHANNEL_FORWARD);
}

static struct dealer *dealers_find(const struct dealers *dealers, uint32_t number)
{
    return number < dealers->capacity ? dealers->table[number] : NULL;
}

/* -- opening -- */

static bool set_socket_options(void *socket, enum channel channel, bool is_v6)
{
    int64_t bytes_max = GOSSIP_FRAME_BYTES_MAX + 64; /* replies only; encryption adds 33 */
    return socket_options_set(socket, ZMQ_IMMEDIATE, 1) &&
           socket_options_set(socket, ZMQ_SNDHWM, 64) &&
           socket_options_set(socket, ZMQ_RCVHWM, 1) &&
           socket_options_set(socket, ZMQ_LINGER, channel == CHANNEL_FORWARD ? 1000 : 0) &&
           socket_options_set(socket, ZMQ_HANDSHAKE_IVL, 5000) &&
           socket_options_set(socket, ZMQ_CONNECT_TIMEOUT, 3000) &&
           socket_options_set(socket, ZMQ_TCP_KEEPALIVE, 1) &&
           socket_options_set(socket, ZMQ_TCP_KEEPALIVE_IDLE, DEALERS_KEEPALIVE_S) &&
           socket_options_set(socket, ZMQ_TCP_KEEPALIVE_INTVL, 5) &&
           socket_options_set(socket, ZMQ_TCP_KEEPALIVE_CNT, 3) &&
           socket_options_set(socket, ZMQ_TCP_MAXRT, 15000) &&
           socket_options_set(socket, ZMQ_IPV6, is_v6) &&
           zmq_setsockopt(socket, ZMQ_MAXMSGSIZE, &bytes_max, sizeof(bytes_max)) == 0;
}

/* libzmq adds a jitter of up to the interval itself, and backs off only with a maximum. */
static bool set_reconnect_interval(void *socket, uint32_t redial_ms)
{
    int interval_ms = redial_ms == 0 ? 100 : (int)(redial_ms / 3 * 2 + 1);
    return socket_options_set(socket, ZMQ_RECONNECT_IVL, interval_ms) &&
           socket_options_set(socket, ZMQ_RECONNECT_IVL_MAX, redial_ms == 0 ? 1000 : 0);
}

static bool dealers_connect(const struct dealers *dealers, const struct dealer *dealer)
{
    char peer[ADDRESS_TEXT_BYTES], endpoint[2 * ADDRESS_TEXT_BYTES + 16];
    bool is_v6 = address_is_v6(dealer->address.host);
    address_format(&dealer->address, peer);
    const char *source = dealers->source;
    if (source[0] == '\0' || address_is_v6(source) != is_v6)
        snprintf(endpoint, sizeof(endpoint), "tcp://%s", peer);
    else
        snprintf(endpoint, sizeof(endpoint), is_v6 ? "tcp://[%s]:0;%s" : "tcp://%s:0;%s", source,
                 peer);
    return TEMP_FAILURE_RETRY(zmq_connect(dealer->socket, endpoint)) == 0;
}

/* Marks a link for the next sweep. */
static void dealers_mark_due(struct dealers *dealers, struct dealer *dealer)
{
    dealer->is_due = true;
    dealers->has_due = true;
}

static bool dealers_poll(struct dealers *dealers, struct dealer *dealer)
{
    if (!dealer->is_polled)
        dealer->is_polled = poller_add(dealers->poller, poller_socket_fd(dealer->socket),
                                       POLLER_LINK, dealers_number(dealer->link, dealer->channel));
    return dealer->is_polled;
}

static void dealers_unpoll(struct dealers *dealers, struct dealer *dealer)
{
    if (dealer->is_polled)
        poller_remove(dealers->poller, poller_socket_fd(dealer->socket));
    dealer->is_polled = false;
}

static void dealers_hang_up(struct dealers *dealers, struct dealer *dealer)
{
    if (dealer->has_pending)
        zmq_msg_close(&dealer->pending);
    dealer->has_pending = false;
    dealer->is_up = false;
    if (dealer->monitor != NULL)
        poller_remove(dealers->poller, poller_socket_fd(dealer->monitor));
    if (dealer->socket != NULL) {
        dealers_unpoll(dealers, dealer);
        socket_monitor_stop(dealer->socket);
        zmq_close(dealer->socket);
    }
    dealer->socket = NULL;
    socket_monitor_close(&dealer->monitor);
}

static bool dealers_dial(struct dealers *dealers, struct dealer *dealer)
{
    int events = ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED |
                 ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH;
    if (dealers->keyring == NULL) /* as in guard_watch */
        events |= ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL;
    uint32_t number = dealers_number(dealer->link, dealer->channel);
    dealer->dialed_ns = clock_now_ns();
    dealer->socket = zmq_socket(dealers->context, ZMQ_DEALER);
    if (dealer->socket == NULL) {
        dealers_mark_due(dealers, dealer);
        return false;
    }
    dealer->monitor = socket_monitor_open(dealers->context, dealer->socket, events);
    if (dealer->monitor != NULL &&
        set_socket_options(dealer->socket, dealer->channel, address_is_v6(dealer->address.host)) &&
        socket_threads_assign(dealer->socket,
                              socket_threads_of(dealers->context, dealer->channel)) &&
        set_reconnect_interval(dealer->socket, dealer->redial_ms) &&
        (dealer->server == NULL ||
         curve_dial(dealer->socket, dealers->keyring, dealer->server->public_key)) &&
        poller_add(dealers->poller, poller_socket_fd(dealer->monitor), POLLER_LINK_MONITOR,
                   number) &&
        (dealer->channel == CHANNEL_FORWARD || dealers_poll(dealers, dealer)) &&
        dealers_connect(dealers, dealer))
        return true;
    int saved_errno = errno;
    dealers_hang_up(dealers, dealer);
    dealers_mark_due(dealers, dealer);
    errno = saved_errno;
    return false;
}

static void dealers_log(struct dealers *dealers, const struct dealer *dealer, const char *event,
                        const char *errmsg)
{
    char peer[ADDRESS_TEXT_BYTES];
    address_format(&dealer->address, peer);
    LOGGER_LOG(dealers->logger, LOGGER_WARN, event, "address", peer, "why", errmsg);
}

/* Grows the table to hold that index. Returns false without memory. */
static bool dealers_grow(struct dealers *dealers, uint32_t number)
{
    if (number < dealers->capacity)
        return true;
    uint32_t capacity = dealers->capacity > 0 ? dealers->capacity : 32;
    while (capacity <= number)
        capacity *= 2;
    struct dealer **table = realloc(dealers->table, capacity * sizeof(*table));
    if (table == NULL)
        return false;
    memset(table + dealers->capacity, 0, (capacity - dealers->capacity) * sizeof(*table));
    dealers->table = table;
    dealers->capacity = capacity;
    return true;
}

/* -- keys -- */

static bool may_have_key(const struct dealer *dealer, const struct keyfile *key)
{
    return dealer->name[0] == '\0' || key->name[0] == '\0' || strcmp(key->name, dealer->name) == 0;
}

/* Returns the key to try after that one, or the first one after NULL. NULL: there are no more. */
static const struct keyfile *dealers_key_after(const struct dealers *dealers,
                                               const struct dealer *dealer,
                                               const struct keyfile *after)
{
    const struct keystore *peers = &dealers->keyring->peers;
    for (size_t i = after == NULL ? 0 : (size_t)(after - peers->list) + 1; i < peers->count; i++) {
        if (may_have_key(dealer, &peers->list[i]))
            return &peers->list[i];
    }
    return NULL;
}

static struct dealers_history *dealers_history_of(struct dealers *dealers,
                                                  const struct dealer *dealer)
{
    char text[ADDRESS_TEXT_BYTES];
    address_format(&dealer->address, text);
    uint64_t hash = envelope_mesh_name_hash(span_text(text));
    struct dealers_history *history = &dealers->history[hash % DEALERS_HISTORY];
    if (history->address != hash)
        *history = (struct dealers_history){.address = hash};
    return history;
}

/* Logs a warning at most once a minute for each address, because dialing retries forever. */
static void dealers_warn(struct dealers *dealers, const struct dealer *dealer, const char *errmsg)
{
    struct dealers_history *history = dealers_history_of(dealers, dealer);
    uint64_t now_ns = clock_now_ns();
    if (now_ns < history->quiet_until_ns)
        return;
    history->quiet_until_ns = now_ns + 60 * CLOCK_S_NS;
    dealers_log(dealers, dealer, "link-failed", errmsg);
}

/* Returns the key to begin with: the one tried last at that address, or the first. */
static const struct keyfile *dealers_key_first(struct dealers *dealers, const struct dealer *dealer)
{
    const struct keyfile *last =
        keystore_find(&dealers->keyring->peers, dealers_history_of(dealers, dealer)->key);
    bool is_match = last != NULL && may_have_key(dealer, last);
    return is_match ? last : dealers_key_after(dealers, dealer, NULL);
}

static void dealers_set_key(struct dealers *dealers, struct dealer *dealer,
                            const struct keyfile *server)
{
    dealer->server = server;
    if (server != NULL)
        memcpy(dealers_history_of(dealers, dealer)->key, server->public_key, KEYFILE_KEY_BYTES);
}

/* Dials, unless no key is known for the peer. Then the link waits for another keyring. */
static bool dealers_start(struct dealers *dealers, struct dealer *dealer)
{
    if (dealers->keyring != NULL && dealer->server == NULL)
        dealers_set_key(dealers, dealer, dealers_key_first(dealers, dealer));
    dealer->first_tried = dealer->server;
    if (dealers->keyring == NULL || dealer->server != NULL)
        return dealers_dial(dealers, dealer);
    dealers_warn(dealers, dealer, "curve.peers has no key for that node");
    return true;
}

static const char *explain_mismatch(const struct keyring *keyring, bool is_refused)
{
    if (keyring == NULL)
        return "no handshake: it requires keys (curve.key_file), or is not a weft node";
    if (keyring->own.name[0] == '\0')
        return is_refused ? "it rejects our cluster key: add the key to its curve.cluster_keys"
                          : "it does not have our cluster key: compare `own` in the log event "
                            "`keys` of both nodes";
    return is_refused
               ? "it rejects our key: is the key in its curve.peers, and is this its gossip port?"
               : "it does not have the key that curve.peers lists for it";
}

static void probe_greeting(struct dealers *dealers, struct dealer *dealer, struct core_input *core)
{
    char peer[ADDRESS_TEXT_BYTES];
    dealer->is_probed = true;
    address_format(&dealer->address, peer);
    port_probe_start(dealers->probe, core, dealers_number(dealer->link, dealer->channel),
                     span_text(peer),
                     dealers->keyring == NULL ? PORT_PROBE_KEYS : PORT_PROBE_GREETING);
}

static void report_rejection(struct dealers *dealers, const struct dealer *dealer, bool is_refused,
                             struct core_input *core)
{
    dealers_warn(dealers, dealer, explain_mismatch(dealers->keyring, is_refused));
    core_input_link(core, MESH_LINK_REJECTED, dealer->channel, dealer->link);
}

/* Tries the next key after a failed handshake, or backs off. is_refused: the peer refused our
 * key. */
static void dealers_handshake_failed(struct dealers *dealers, struct dealer *dealer,
                                     bool is_refused, struct core_input *core)
{
    const struct keyfile *next = dealers_key_after(dealers, dealer, dealer->server);
    dealers_hang_up(dealers, dealer);
    if (!is_refused)
        dealers_set_key(dealers, dealer,
                        next != NULL ? next : dealers_key_after(dealers, dealer, NULL));
    if (!is_refused && dealer->server != dealer->first_tried) {
        dealers_dial(dealers, dealer);
        return;
    }
    dealer->backoff_until_ns = core->now_ns + DEALERS_BACKOFF_NS;
    dealers_mark_due(dealers, dealer);
    if (!is_refused && core->now_ns >= dealer->dialed_ns + DEALERS_REJECTED_NS)
        return;
    if (is_refused || core->now_ns < dealers_history_of(dealers, dealer)->greets_until_ns)
        report_rejection(dealers, dealer, is_refused, core);
    else
        probe_greeting(dealers, dealer, core);
}

static bool dealers_find_key(const struct keyring *keyring, const struct dealer *dealer,
                             const struct keyfile **server)
{
    *server = keystore_find(&keyring->peers, dealer->server->public_key);
    return *server != NULL && strcmp((*server)->name, dealer->server->name) == 0;
}

static void on_link_lost(struct dealers *dealers, struct dealer *dealer, struct core_input *core);

void dealers_set_keyring(struct dealers *dealers, const struct keyring *keyring,
                         struct core_input *core)
{
    dealers->keyring = keyring;
    for (uint32_t i = 0; i < dealers->capacity; i++) {
        struct dealer *dealer = dealers->table[i];
        const struct keyfile *server = NULL;
        if (dealer == NULL || dealer->address.port == 0)
            continue;
        bool is_kept = dealer->server != NULL && dealers_find_key(keyring, dealer, &server);
        if (is_kept && dealer->is_up) {
            dealer->server = dealer->first_tried = server; /* the old keyring will be freed */
            continue;
        }
        if (dealer->is_up)
            core_input_count(core, COUNTER_keys_revoked, 1);
        on_link_lost(dealers, dealer, core);
        dealers_hang_up(dealers, dealer);
        dealer->server = is_kept ? server : NULL;
        dealer->backoff_until_ns = 0;
        dealers_history_of(dealers, dealer)->quiet_until_ns = 0;
        dealers_start(dealers, dealer);
    }
}

bool dealers_open(struct dealers *dealers, uint32_t link, enum channel channel, struct span address,
                  struct span name, uint32_t redial_ms)
{
    char text[ADDRESS_TEXT_BYTES];
    uint32_t number = dealers_number(link, channel);
    dealers_close(dealers, link, channel);
    if (link >= DEALERS_LINKS_MAX || !dealers_grow(dealers, number))
        return link >= DEALERS_LINKS_MAX;
    struct dealer *dealer = calloc(1, sizeof(*dealer));
    if (dealer == NULL)
        return false;
    *dealer = (struct dealer){.link = link, .channel = channel, .redial_ms = redial_ms};
    snprintf(dealer->name, sizeof(dealer->name), "%.*s", (int)name.bytes,
             name.bytes == 0 ? "" : (const char *)name.data);
    dealers->table[number] = dealer;
    snprintf(text, sizeof(text), "%.*s", (int)address.bytes, (const char *)address.data);
    bool is_address = address_parse(text, 0, &dealer->address) && dealer->address.port != 0 &&
                      address_is_numeric(dealer->address.host);
    if (!is_address) /* sent by a peer; the link stays down, as if the port were closed */
        dealers_log(dealers, dealer, "link-failed", "not a numeric address and a port");
    else if (!dealers_start(dealers, dealer))
        dealers_log(dealers, dealer, "link-failed", zmq_strerror(errno));
    return true;
}

void dealers_close(struct dealers *dealers, uint32_t link, enum channel channel)
{
    struct dealer *dealer = dealers_find(dealers, dealers_number(link, channel));
    if (dealer == NULL)
        return;
    if (dealer->socket != NULL)
        socket_options_set(dealer->socket, ZMQ_LINGER, 0);
    dealers_hang_up(dealers, dealer);
    dealers->table[dealers_number(link, channel)] = NULL;
    free(dealer);
}

void dealers_clear(struct dealers *dealers)
{
    for (uint32_t i = 0; i < dealers->capacity; i++) {
        if (dealers->table[i] == NULL)
            continue;
        dealers_hang_up(dealers, dealers->table[i]);
        free(dealers->table[i]);
    }
    free(dealers->table);
    *dealers = (struct dealers){0};
}

/* -- sending -- */

/* Sends a frame. A DEALER notices free space lazily, so a refused send polls it and retries. */
static bool try_send(struct dealer *dealer, zmq_msg_t *frame)
{
    long sent = TEMP_FAILURE_RETRY(zmq_msg_send(frame, dealer->socket, ZMQ_DONTWAIT));
    if (sent < 0 && (poller_socket_events(dealer->socket) & ZMQ_POLLOUT) != 0)
        sent = TEMP_FAILURE_RETRY(zmq_msg_send(frame, dealer->socket, ZMQ_DONTWAIT));
    return sent >= 0;
}

static void hold_pending_frame(struct dealers *dealers, struct dealer *dealer, zmq_msg_t *frame,
                               struct core_input *core)
{
    zmq_msg_init(&dealer->pending);
    zmq_msg_move(&dealer->pending, frame);
    dealer->has_pending = true;
    dealers_poll(dealers, dealer);
    core_input_count(core, COUNTER_sends_refused, 1);
    core_input_link(core, MESH_LINK_FULL, dealer->channel, dealer->link);
}

/* Returns whether a link that has just sent something needs the next sweep: see above. */
static bool dealers_has_more(const struct dealer *dealer)
{
    return dealer->has_pending || (poller_socket_events(dealer->socket) & ZMQ_POLLIN) != 0;
}

bool dealers_send(struct dealers *dealers, struct core_input *core,
                  const struct mesh_output *output)
{
    zmq_msg_t frame;
    if (zmq_msg_init_size(&frame, output->bytes) != 0)
        return false;
    mesh_write_output(core->mesh, zmq_msg_data(&frame));
    struct dealer *dealer = dealers_find(dealers, dealers_number(output->link, output->channel));
    if (dealer == NULL || !dealer->is_up || dealer->has_pending)
        core_input_count(core, COUNTER_sends_refused, 1);
    else if (!try_send(dealer, &frame))
        hold_pending_frame(dealers, dealer, &frame, core);
    if (dealer != NULL && dealer->is_polled && dealers_has_more(dealer))
        dealers_mark_due(dealers, dealer);
    zmq_msg_close(&frame);
    return true;
}

static void dealers_retry(struct dealers *dealers, struct dealer *dealer, struct core_input *core)
{
    if (!dealer->has_pending)
        return;
    if (!try_send(dealer, &dealer->pending)) {
        dealers_mark_due(dealers, dealer);
        return;
    }
    zmq_msg_close(&dealer->pending);
    dealer->has_pending = false;
    if (dealer->channel == CHANNEL_FORWARD)
        dealers_unpoll(dealers, dealer);
    core_input_link(core, MESH_LINK_WRITABLE, dealer->channel, dealer->link);
}

/* -- receiving -- */

/* Returns false if the reply comes from a client port, because the seed has the wrong port. */
static bool dealers_is_gossip(struct dealers *dealers, struct dealer *dealer, struct span frame)
{
    struct reader reader;
    struct envelope envelope;
    reader_init(&reader, frame);
    bool is_client = envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK;
    if (is_client && !dealer->is_client_port)
        dealers_log(dealers, dealer, "refused",
                    "this is a client port; gossip is usually the next one, as in HOST:7311");
    dealer->is_client_port = is_client;
    return !is_client;
}

static void dealers_receive(struct dealers *dealers, struct dealer *dealer, struct core_input *core,
                            struct input_batch *batch)
{
    bool is_part = false;
    for (int budget = DEALERS_BUDGET; budget > 0; budget--) {
        zmq_msg_t *frame = core_input_batch_add(batch);
        if (frame == NULL ||
            TEMP_FAILURE_RETRY(zmq_msg_recv(frame, dealer->socket, ZMQ_DONTWAIT)) < 0)
            return;
        struct span bytes = span_of(zmq_msg_data(frame), zmq_msg_size(frame));
        if (is_part || zmq_msg_more(frame))
            core_input_count(core, COUNTER_frames_multipart, 1);
        else if (dealers_is_gossip(dealers, dealer, bytes))
            core_input_link_reply(core, dealer->link, bytes, dealer->server);
        is_part = zmq_msg_more(frame) != 0;
    }
    dealers_mark_due(dealers, dealer); /* there may be more */
}

static void dealers_handle_events(struct dealers *dealers, struct dealer *dealer,
                                  struct core_input *core, struct input_batch *batch)
{
    if (dealer->socket == NULL)
        return;
    int events = poller_socket_events(dealer->socket);
    if (dealer->channel == CHANNEL_GOSSIP && (events & ZMQ_POLLIN) != 0)
        dealers_receive(dealers, dealer, core, batch);
    if ((events & ZMQ_POLLOUT) != 0)
        dealers_retry(dealers, dealer, core);
}

void dealers_on_ready(struct dealers *dealers, struct core_input *core, struct input_batch *batch,
                      uint32_t number)
{
    struct dealer *dealer = dealers_find(dealers, number);
    if (dealer != NULL)
        dealers_handle_events(dealers, dealer, core, batch);
}

static void on_link_lost(struct dealers *dealers, struct dealer *dealer, struct core_input *core)
{
    if (!dealer->is_up)
        return;
    dealer->is_up = false;
    if (dealer->has_pending)
        zmq_msg_close(&dealer->pending);
    dealer->has_pending = false;
    if (dealer->channel == CHANNEL_FORWARD)
        dealers_unpoll(dealers, dealer);
    core_input_link(core, MESH_LINK_LOST, dealer->channel, dealer->link);
}

void dealers_on_probe(struct dealers *dealers, struct core_input *core, uint32_t slot)
{
    uint32_t number = 0;
    if (!port_probe_on_ready(dealers->probe, core, slot, &number))
        return;
    const struct dealer *dealer = dealers_find(dealers, number);
    if (dealer == NULL || !dealer->is_probed || dealer->is_up)
        return;
    dealers_history_of(dealers, dealer)->greets_until_ns = core->now_ns + DEALERS_GREETED_NS;
    report_rejection(dealers, dealer, false, core);
}

void dealers_on_monitor(struct dealers *dealers, struct core_input *core, uint32_t number)
{
    struct dealer *dealer = dealers_find(dealers, number);
    struct socket_monitor_event event;
    while (dealer != NULL && dealer->monitor != NULL &&
           socket_monitor_next(dealer->monitor, &event)) {
        bool is_handshaking = !dealer->is_up && event.event != ZMQ_EVENT_HANDSHAKE_SUCCEEDED;
        if (event.event == ZMQ_EVENT_DISCONNECTED)
            on_link_lost(dealers, dealer, core);
        if (event.event == ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL)
            report_rejection(dealers, dealer, false, core);
        /* One probe is enough, because the core opens a new link for each attempt to join. */
        if (event.event == ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL && dealers->keyring == NULL &&
            !dealer->is_probed && dealer->channel == CHANNEL_GOSSIP)
            probe_greeting(dealers, dealer, core);
        if (is_handshaking && dealers->keyring != NULL) {
            dealers_handshake_failed(dealers, dealer,
                                     event.event == ZMQ_EVENT_HANDSHAKE_FAILED_AUTH, core);
            return;
        }
        if (event.event != ZMQ_EVENT_HANDSHAKE_SUCCEEDED || dealer->is_up)
            continue;
        dealer->is_up = true;
        dealer->first_tried = dealer->server; /* the peer may restart with any of the others */
        core_input_link(core, MESH_LINK_UP, dealer->channel, dealer->link);
    }
}

uint64_t dealers_sweep_ns(const struct dealers *dealers)
{
    return dealers->has_due ? dealers->sweep_ns : UINT64_MAX;
}

void dealers_sweep(struct dealers *dealers, struct core_input *core, struct input_batch *batch)
{
    if (core->now_ns < dealers_sweep_ns(dealers))
        return;
    dealers->sweep_ns = core->now_ns + DEALERS_SWEEP_NS;
    dealers->has_due = false;
    for (uint32_t i = 0; i < dealers->capacity; i++) {
        struct dealer *dealer = dealers->table[i];
        if (dealer == NULL || !dealer->is_due)
            continue;
        dealer->is_due = false;
        if (core->now_ns < dealer->backoff_until_ns)
            dealers_mark_due(dealers, dealer);
        else if (dealer->socket == NULL && dealer->address.port != 0)
            dealers_start(dealers, dealer);
        else
            dealers_handle_events(dealers, dealer, core, batch);
    }
}
