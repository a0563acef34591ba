/* cluster.c - the nodes, links and virtual clock of the test cluster. */
#include "tests/unit/mesh/cluster.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "mesh/requests/handler_silence.h"
#include "proto/pack.h"
#include "tests/unit/mesh/cluster_files.h"

#define MS_NS UINT64_C(1000000)

enum { LISTEN_MS = 301 }; /* with one step of the timer wheel */
enum { STEPS_CHECKED_ALL = 1000, STEPS_CHECKED_ONE_IN = 20 };

struct cluster_event {
    struct cluster_event *next;
    uint32_t node;
    struct mesh_input input;
    uint8_t bytes[];
};

struct cluster_node cluster_nodes[CLUSTER_NODES];
struct cluster_client cluster_clients[CLUSTER_CLIENTS];
enum mesh_address_limit cluster_excess;
const char *cluster_address;
bool cluster_repeats;
bool cluster_takes_packs, cluster_takes_paths;
bool cluster_takes_pieces;
const char *cluster_owners[CLUSTER_NODES];
const char *cluster_client_owner;
enum mesh_transport cluster_transport;
const char *cluster_cookie;
uint64_t cluster_now_ns, cluster_wall_ms, cluster_hash;
cluster_tap_fn *cluster_tap;
struct cluster_check cluster_checks[64];
size_t cluster_checks_count;

static uint32_t clients_count, steps[CLUSTER_NODES];
static struct cluster_event *first_event, **events_end = &first_event;
static struct cluster_event *first_kept, **kept_end = &first_kept;

/* The first node is "a" at h:10, h:11 and h:12, the second "b" at h:20, and so on. */
static char names[CLUSTER_NODES][2], client_addresses[CLUSTER_NODES][16];
static char gossip_addresses[CLUSTER_NODES][16], forward_addresses[CLUSTER_NODES][16];

static void mix(const void *bytes, size_t count)
{
    const uint8_t *next = bytes;
    for (size_t i = 0; i < count; i++)
        cluster_hash = (cluster_hash ^ next[i]) * UINT64_C(0x100000001b3);
}

static void post(uint32_t node, const struct mesh_input *input, const void *bytes, size_t count)
{
    struct cluster_event *event = malloc(sizeof *event + count);
    cr_assert_not_null(event);
    event->next = NULL;
    event->node = node;
    event->input = *input;
    if (count > 0)
        memcpy(event->bytes, bytes, count);
    event->input.bytes = span_of(event->bytes, count);
    *events_end = event;
    events_end = &event->next;
}

static void check_password(uint32_t node, const struct mesh_output *output)
{
    cr_assert_lt(cluster_checks_count, sizeof cluster_checks / sizeof cluster_checks[0]);
    struct cluster_check *check = &cluster_checks[cluster_checks_count++];
    *check = (struct cluster_check){
        .node = node, .is_token = output->type == MESH_CHECK_TOKEN, .number = output->number};
    cr_assert_lt(output->principal.bytes, sizeof check->principal);
    cr_assert_lt(output->credentials.bytes, sizeof check->credentials);
    snprintf(check->principal, sizeof check->principal, "%.*s", (int)output->principal.bytes,
             (const char *)output->principal.data);
    snprintf(check->credentials, sizeof check->credentials, "%.*s", (int)output->credentials.bytes,
             (const char *)output->credentials.data);
}

static void answer_check(size_t index, struct mesh_input *input, struct span bytes)
{
    cr_assert_lt(index, cluster_checks_count);
    struct cluster_check check = cluster_checks[index];
    cr_assert_eq(check.is_token, input->type == MESH_TOKEN_CHECKED);
    input->number = check.number;
    memmove(&cluster_checks[index], &cluster_checks[index + 1],
            (--cluster_checks_count - index) * sizeof check);
    post(check.node, input, bytes.data, bytes.bytes);
    cluster_settle();
}

void cluster_check(size_t index, enum mesh_password password, const char *roles)
{
    struct mesh_input input = {.type = MESH_PASSWORD_CHECKED, .password = password};
    answer_check(index, &input, span_text(roles));
}

void cluster_check_credential(size_t index, uint64_t credential)
{
    struct mesh_input input = {
        .type = MESH_PASSWORD_CHECKED, .password = MESH_PASSWORD_VALID, .credential = credential};
    answer_check(index, &input, (struct span){0});
}

void cluster_check_token(size_t index, enum mesh_password token, struct span bytes, int64_t left_ms)
{
    struct mesh_input input = {
        .type = MESH_TOKEN_CHECKED, .password = token, .amount = (uint64_t)left_ms};
    answer_check(index, &input, bytes);
}

void cluster_begin(void)
{
    cluster_checks_count = 0;
    cluster_repeats = false;
    cluster_takes_packs = cluster_takes_paths = false;
    cluster_takes_pieces = false;
    memset(cluster_nodes, 0, sizeof cluster_nodes);
    memset(cluster_owners, 0, sizeof cluster_owners);
    cluster_client_owner = NULL;
    cluster_transport = MESH_TRANSPORT_ZMQ;
    cluster_cookie = NULL;
    cluster_address = "127.0.0.9";
    cluster_tap = NULL;
    memset(cluster_clients, 0,
           clients_count * sizeof cluster_clients[0]); /* clearing all of them takes too long */
    clients_count = 0;
    cluster_now_ns = 1000 * MS_NS;
    cluster_wall_ms = 1700000000000;
    cluster_hash = 1;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        struct mesh_config *config = &cluster_nodes[i].config;
        mesh_config_defaults(config);
        names[i][0] = (char)('a' + i);
        snprintf(client_addresses[i], sizeof client_addresses[i], "h:%u0", i + 1);
        snprintf(gossip_addresses[i], sizeof gossip_addresses[i], "h:%u1", i + 1);
        snprintf(forward_addresses[i], sizeof forward_addresses[i], "h:%u2", i + 1);
        config->name = names[i];
        config->client_address = client_addresses[i];
        config->gossip_address = gossip_addresses[i];
        config->forward_address = forward_addresses[i];
        config->random_seed[0] = (uint8_t)(i + 1);
        config->seeds = i == 0 ? 0 : 1;
        config->sessions_max = 8;
        config->audits_recovery = true;
        config->requests_in_flight_max = 8;
        config->gossip.members_max = 16;
    }
}

static uint32_t node_at(struct span address)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        if (span_equal(address, span_text(gossip_addresses[i])) ||
            span_equal(address, span_text(forward_addresses[i])))
            return i;
    }
    return CLUSTER_NODES;
}

/* Makes a connection's number at the other end, which says what dialled: node, link, channel.
 * A later forward connection has a higher number, as in the daemon, even if its link's is lower. */
static uint32_t connection_of(uint32_t node, uint32_t link, enum channel channel)
{
    uint32_t reconnections = channel == CHANNEL_FORWARD ? cluster_nodes[node].reconnections : 0;
    uint32_t opening = channel == CHANNEL_FORWARD ? cluster_nodes[node].links[link].opening : 0;
    return opening << 20 | (node + 1) << 16 | reconnections << 10 | link << 4 | (uint32_t)channel;
}

uint32_t cluster_forward_connection(uint32_t from, uint32_t to)
{
    const struct cluster_link *links = cluster_nodes[from].links;
    uint32_t link = 0;
    while (!links[link].is_open[CHANNEL_FORWARD] || links[link].to[CHANNEL_FORWARD] != to)
        cr_assert_lt(++link, CLUSTER_LINKS);
    return connection_of(from, link, CHANNEL_FORWARD);
}

static bool is_connected(uint32_t from, uint32_t to)
{
    return !cluster_nodes[from].is_cut_off && !cluster_nodes[to].is_cut_off;
}

static void link_open(uint32_t from, const struct mesh_output *output)
{
    uint32_t to = node_at(output->address);
    cr_assert_lt(output->link, CLUSTER_LINKS);
    if (to == CLUSTER_NODES)
        return;
    cluster_nodes[from].links[output->link].to[output->channel] = to;
    cluster_nodes[from].links[output->link].is_open[output->channel] = true;
    if (output->channel == CHANNEL_FORWARD)
        cluster_nodes[from].links[output->link].opening = ++cluster_nodes[from].openings;
    struct mesh_input up = {
        .type = MESH_LINK_UP,
        .channel = output->channel,
        .link = output->link,
    };
    if (cluster_nodes[to].mesh != NULL && is_connected(from, to))
        post(from, &up, NULL, 0);
}

static void probe_port(uint32_t from, uint32_t link)
{
    const struct mesh_input refused = {.type = MESH_LINK_REFUSED, .link = link};
    cr_assert_lt(link, CLUSTER_LINKS);
    uint32_t to = cluster_nodes[from].links[link].to[CHANNEL_GOSSIP];
    bool is_closed =
        cluster_nodes[to].mesh == NULL ? is_connected(from, to) : cluster_nodes[to].is_cut_off;
    if (cluster_nodes[to].is_refusing && is_closed)
        post(from, &refused, NULL, 0);
}

static void letter_take(struct cluster_client *client, const struct message *message)
{
    if (client->discards)
        return;
    cr_assert_lt(client->unacked_count, CLUSTER_INBOX);
    struct unacked_message *letter = &client->letters[client->unacked_count++];
    struct writer writer;
    letter->message = *message;
    size_t bytes = message->fields.bytes + message->body.bytes + message->path.bytes;
    letter->bytes = malloc(bytes + 1);
    writer_init(&writer, letter->bytes, bytes);
    writer_span(&writer, message->fields);
    writer_span(&writer, message->body);
    letter->message.path.data = writer.next;
    writer_span(&writer, message->path);
    letter->message.fields.data = letter->bytes;
    letter->message.body.data = letter->bytes + message->fields.bytes;
}

static void answer_ping(const struct cluster_client *client, uint64_t correlation)
{
    const struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    const struct mesh_input input = {.type = MESH_FRAME,
                                     .channel = CHANNEL_CLIENT,
                                     .connection = (uint32_t)(client - cluster_clients),
                                     .transport = cluster_transport};
    uint8_t frame[ENVELOPE_CLIENT_BYTES + MESSAGE_HEADER_BYTES];
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    message_encode(nullptr, nullptr, KIND_PONG, 0, correlation, 0, &writer);
    post(client->node, &input, frame, sizeof frame);
}

static void unacked_take(struct cluster_client *client, struct span frame)
{
    struct reader reader;
    struct envelope envelope;
    struct message message, first;
    enum error error;
    reader_init(&reader, frame);
    cr_assert_eq(envelope_decode(&reader, CHANNEL_CLIENT, &envelope), ERROR_OK);
    while (message_next(&reader, &message, &error)) {
        bool asks = message.kind == KIND_REQUESTS, is_pack = asks || message.kind == KIND_RESPONSES;
        client->packs += is_pack;
        if (message.kind == KIND_PING && message.correlation == HANDLER_SILENCE_PING &&
            !client->is_frozen)
            answer_ping(client, message.correlation);
        else if (!is_pack)
            letter_take(client, &message);
        while (is_pack && pack_next(&message, asks ? KIND_REQUEST : KIND_RESPONSE, &first))
            letter_take(client, &first);
    }
    cr_assert_eq(error, ERROR_OK);
}

static void tap_frame(uint32_t from, uint32_t to, struct span frame)
{
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error;
    reader_init(&reader, frame);
    cr_assert_eq(envelope_decode(&reader, CHANNEL_FORWARD, &envelope), ERROR_OK);
    while (message_next(&reader, &message, &error))
        cluster_tap(from, to, &message);
    cr_assert_eq(error, ERROR_OK);
}

static void send_frame(uint32_t from, const struct mesh_output *output)
{
    uint8_t *frame = malloc(output->bytes);
    cr_assert_not_null(frame);
    mesh_write_output(cluster_nodes[from].mesh, frame);
    mix(frame, output->bytes);
    struct mesh_input input = {
        .type = MESH_FRAME,
        .channel = output->channel,
        .owner = span_text(cluster_owners[from]),
    };
    if (output->type == MESH_SEND) {
        const struct cluster_link *link = &cluster_nodes[from].links[output->link];
        input.connection = connection_of(from, output->link, output->channel);
        input.address = span_text("h");
        if (cluster_tap != NULL && output->channel == CHANNEL_FORWARD)
            tap_frame(from, link->to[CHANNEL_FORWARD], span_of(frame, output->bytes));
        if (cluster_nodes[link->to[output->channel]].mesh != NULL &&
            link->is_open[output->channel] && is_connected(from, link->to[output->channel])) {
            post(link->to[output->channel], &input, frame, output->bytes);
            if (cluster_repeats && output->channel == CHANNEL_FORWARD)
                post(link->to[output->channel], &input, frame, output->bytes);
        }
    } else if (output->channel == CHANNEL_CLIENT) {
        unacked_take(&cluster_clients[output->connection], span_of(frame, output->bytes));
    } else {
        uint32_t to = (output->connection >> 16 & 0xf) - 1;
        input.type = MESH_LINK_FRAME;
        input.link = output->connection >> 4 & 0xfff;
        if (to < CLUSTER_NODES && cluster_nodes[to].mesh != NULL && is_connected(from, to))
            post(to, &input, frame, output->bytes);
    }
    free(frame);
}

static void keep_texts(struct cluster_node *self, const struct span texts[3])
{
    size_t used = 0;
    for (int i = 0; i < 3; i++)
        used += (size_t)snprintf(self->said + used, sizeof self->said - used, "%s%.*s",
                                 i > 0 ? "|" : "", (int)texts[i].bytes,
                                 texts[i].bytes > 0 ? (const char *)texts[i].data : "");
}

static void carry_out(uint32_t node, const struct mesh_output *output)
{
    struct cluster_node *self = &cluster_nodes[node];
    struct mesh_input input = {.channel = output->channel, .connection = output->connection};
    uint32_t order = output->type;
    mix(&order, sizeof order);
    switch (output->type) {
    case MESH_SEND:
    case MESH_REPLY:
        send_frame(node, output);
        break;
    case MESH_OPEN_LINK:
        link_open(node, output);
        break;
    case MESH_CLOSE_LINK:
        self->links[output->link].is_open[output->channel] = false;
        break;
    case MESH_PROBE_REFUSED:
        probe_port(node, output->link);
        break;
    case MESH_DISCONNECT:
        if (output->channel == CHANNEL_CLIENT)
            cluster_clients[output->connection].is_cut = true;
        input.type = MESH_CONNECTION_LOST;
        post(node, &input, NULL, 0);
        break;
    case MESH_RESOLVE_SEED:
        input.type = MESH_SEED_RESOLVED;
        input.seed = output->seed;
        post(node, &input, gossip_addresses[self->seed], strlen(gossip_addresses[self->seed]));
        break;
    case MESH_CHECK_PASSWORD:
    case MESH_CHECK_TOKEN:
        check_password(node, output);
        break;
    case MESH_LOGIN_FAILED:
        self->logins_failed++;
        break;
    case MESH_SHARED:
        cluster_files_judge(node, output, post);
        break;
    case MESH_WIPE:
        self->wipes++;
        break;
    case MESH_NOTICE:
        if (self->notices_count < sizeof self->notices / sizeof self->notices[0])
            self->notices[self->notices_count++] = output->notice.code;
        keep_texts(self, output->notice.texts);
        break;
    case MESH_STOPPED:
        self->is_stopped = true;
        self->stopped_with = output->notice.code;
        break;
    }
}

static void tell(uint32_t node, struct mesh_input input)
{
    struct mesh_output output;
    input.now_ns = cluster_now_ns + cluster_nodes[node].ahead_ns;
    input.wall_ms =
        cluster_wall_ms + cluster_now_ns / MS_NS + (uint64_t)cluster_nodes[node].wall_offset_ms;
    mesh_receive(cluster_nodes[node].mesh, &input);
    if (cluster_nodes[node].stops_before_pull) {
        cluster_nodes[node].stops_before_pull = false;
        cluster_stop(node);
        return;
    }
    while (mesh_next_output(cluster_nodes[node].mesh, &output))
        carry_out(node, &output);
    /* Counted for each node: two nodes that take turns must both be checked. */
    if (steps[node]++ < STEPS_CHECKED_ALL || steps[node] % STEPS_CHECKED_ONE_IN == 0)
        mesh_check(cluster_nodes[node].mesh);
}

/* Says whether its node reads nothing now, or the connection's frames wait in TCP. */
static bool must_wait(const struct cluster_event *event)
{
    const struct mesh_input *input = &event->input;
    uint32_t from = event->node;
    if (input->type == MESH_FRAME && input->channel != CHANNEL_CLIENT)
        from = (input->connection >> 16 & 0xf) - 1;
    else if (input->type == MESH_LINK_FRAME)
        from = cluster_nodes[event->node].links[input->link].to[input->channel];
    return cluster_nodes[event->node].is_standing ||
           (cluster_nodes[from].waits_to[event->node] >> input->channel & 1) != 0;
}

static void keep(struct cluster_event *event)
{
    event->next = NULL;
    *kept_end = event;
    kept_end = &event->next;
}

void cluster_release(void)
{
    cr_assert_null(first_event);
    if (first_kept == NULL)
        return;
    first_event = first_kept;
    events_end = kept_end;
    first_kept = NULL;
    kept_end = &first_kept;
    cluster_settle();
}

static void end_holds(void)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        memset(cluster_nodes[i].waits_to, 0, sizeof cluster_nodes[i].waits_to);
}

void cluster_release_all(void)
{
    end_holds();
    cluster_release();
}

void cluster_drop_held(void)
{
    end_holds();
    while (first_kept != NULL) {
        struct cluster_event *event = first_kept;
        first_kept = event->next;
        free(event);
    }
    kept_end = &first_kept;
}

void cluster_hold(uint32_t from, uint32_t to, enum channel channel)
{
    cluster_nodes[from].waits_to[to] |= (uint8_t)(1 << channel);
}

void cluster_keep_all_in(void)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        cluster_nodes[i].config.steps_out = false;
}

void cluster_stop(uint32_t node)
{
    cluster_nodes[node].is_standing = true;
    cluster_nodes[node].stood_since_ns = cluster_now_ns;
}

void cluster_go_on(uint32_t node, bool did_clock_run)
{
    struct cluster_node *self = &cluster_nodes[node];
    uint64_t stood_ns = cluster_now_ns - self->stood_since_ns;
    for (struct cluster_event *at = first_kept; did_clock_run && at != NULL; at = at->next) {
        if (at->node == node && at->input.type == MESH_FRAME && at->input.channel != CHANNEL_GOSSIP)
            at->input.late_ns = stood_ns;
    }
    if (!did_clock_run)
        self->ahead_ns -= stood_ns;
    self->is_standing = false;
    cluster_release();
    tell(node, (struct mesh_input){.type = MESH_TICK});
    cluster_settle();
}

void cluster_settle(void)
{
    while (first_event != NULL) {
        struct cluster_event *event = first_event;
        first_event = event->next;
        if (first_event == NULL)
            events_end = &first_event;
        if (must_wait(event)) {
            keep(event);
            continue;
        }
        if (cluster_nodes[event->node].mesh != NULL)
            tell(event->node, event->input);
        free(event);
    }
}

/* Returns a node's deadline, by the cluster's clock. */
static uint64_t deadline_of(uint32_t node)
{
    const struct cluster_node *self = &cluster_nodes[node];
    uint64_t at =
        self->mesh == NULL || self->is_standing ? UINT64_MAX : mesh_deadline_ns(self->mesh);
    return at == UINT64_MAX ? at : at - self->ahead_ns;
}

static uint64_t next_deadline(void)
{
    uint64_t next = UINT64_MAX;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        uint64_t at = deadline_of(i);
        next = at < next ? at : next;
    }
    return next;
}

static void tick_all(void)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        if (deadline_of(i) <= cluster_now_ns)
            tell(i, (struct mesh_input){.type = MESH_TICK});
    }
    cluster_settle();
}

void cluster_wait_ms(uint64_t ms)
{
    uint64_t until_ns = cluster_now_ns + ms * MS_NS;
    cluster_settle();
    for (;;) {
        uint64_t next = next_deadline();
        if (next > until_ns)
            break;
        /* At least the wheel's step, so that an early deadline cannot stop time. */
        cluster_now_ns = next > cluster_now_ns + MS_NS ? next : cluster_now_ns + MS_NS;
        tick_all();
    }
    if (cluster_now_ns < until_ns)
        cluster_now_ns = until_ns;
}

void cluster_launch(uint32_t node)
{
    cluster_nodes[node].is_refusing = false;
    cluster_nodes[node].mesh = mesh_new(&cluster_nodes[node].config);
    cr_assert_not_null(cluster_nodes[node].mesh);
    tell(node, (struct mesh_input){.type = MESH_TICK});
    cluster_settle();
}

void cluster_start(uint32_t node)
{
    cluster_launch(node);
    if (cluster_nodes[node].config.seeds == 0)
        cluster_wait_ms(LISTEN_MS);
}

void cluster_end(void)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        if (cluster_nodes[i].mesh != NULL)
            mesh_check(cluster_nodes[i].mesh);
        mesh_destroy(&cluster_nodes[i].mesh);
        cluster_nodes[i].is_standing = false;
        memset(cluster_nodes[i].waits_to, 0, sizeof cluster_nodes[i].waits_to);
    }
    cluster_settle();
    cluster_release();
    for (uint32_t i = 0; i < clients_count; i++)
        cluster_forget(i);
}

void cluster_pair(void)
{
    cluster_begin();
    cluster_start(0);
    cluster_start(1);
    cluster_wait_ms(5000);
    cr_assert(cluster_heard(0, NOTICE_READY));
    cr_assert(cluster_heard(1, NOTICE_READY));
}

static void links_break(uint32_t from, uint32_t to, enum channel channel, enum mesh_input_type fact)
{
    for (uint32_t i = 0; i < CLUSTER_LINKS; i++) {
        struct cluster_link *link = &cluster_nodes[from].links[i];
        struct mesh_input input = {.type = fact, .channel = channel, .link = i};
        if (link->to[channel] != to || !link->is_open[channel] || cluster_nodes[from].mesh == NULL)
            continue;
        tell(from, input);
    }
}

void cluster_crash(uint32_t node)
{
    mesh_destroy(&cluster_nodes[node].mesh);
    cluster_nodes[node].is_refusing = false;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        links_break(i, node, CHANNEL_GOSSIP, MESH_LINK_LOST);
        links_break(i, node, CHANNEL_FORWARD, MESH_LINK_LOST);
    }
    cluster_settle();
}

void cluster_refuse(uint32_t node)
{
    cr_assert(cluster_nodes[node].mesh == NULL || cluster_nodes[node].is_cut_off);
    cluster_nodes[node].is_refusing = true;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++)
        links_break(i, node, CHANNEL_GOSSIP, MESH_LINK_REFUSED);
    cluster_settle();
}

void cluster_break_forward(uint32_t from, uint32_t to)
{
    links_break(from, to, CHANNEL_FORWARD, MESH_LINK_LOST);
    cluster_settle();
}

void cluster_mend_forward(uint32_t from, uint32_t to)
{
    links_break(from, to, CHANNEL_FORWARD, MESH_LINK_UP);
    cluster_settle();
}

void cluster_clog_forward(uint32_t from, uint32_t to)
{
    links_break(from, to, CHANNEL_FORWARD, MESH_LINK_FULL);
    cluster_settle();
}

/* Gives an input for each link between the node and the others, in both directions. */
static void links_tell(uint32_t node, enum mesh_input_type fact)
{
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        for (int channel = CHANNEL_GOSSIP; i != node && channel <= CHANNEL_FORWARD; channel++) {
            links_break(i, node, (enum channel)channel, fact);
            links_break(node, i, (enum channel)channel, fact);
        }
    }
    cluster_settle();
}

void cluster_cut_off(uint32_t node)
{
    cluster_nodes[node].is_cut_off = true;
    links_tell(node, MESH_LINK_LOST);
}

void cluster_heal(uint32_t node)
{
    cluster_nodes[node].is_cut_off = false;
    links_tell(node, MESH_LINK_UP);
}

uint32_t cluster_connect(uint32_t node)
{
    cr_assert_lt(clients_count, CLUSTER_CLIENTS);
    cluster_clients[clients_count].node = node;
    return clients_count++;
}

void cluster_say_bytes(uint32_t client, const void *bytes, size_t bytes_count)
{
    struct mesh_input input = {
        .type = MESH_FRAME,
        .channel = CHANNEL_CLIENT,
        .connection = client,
        .address = span_text(cluster_address),
        .address_limit = cluster_excess,
        .owner = span_text(cluster_client_owner),
        .transport = cluster_transport,
        .credentials = span_text(cluster_cookie),
    };
    post(cluster_clients[client].node, &input, bytes, bytes_count);
    cluster_settle();
}

void cluster_tell(uint32_t client, enum mesh_input_type fact)
{
    struct mesh_input input = {.type = fact, .channel = CHANNEL_CLIENT, .connection = client};
    post(cluster_clients[client].node, &input, NULL, 0);
    cluster_settle();
}

void cluster_disconnect(uint32_t client)
{
    cluster_tell(client, MESH_CONNECTION_LOST);
}

void cluster_say(uint32_t client, enum kind kind, uint64_t correlation, const struct schema *schema,
                 const void *fields, struct span body)
{
    struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    size_t bytes = ENVELOPE_CLIENT_BYTES + message_measure(schema, fields) + body.bytes;
    uint8_t *frame = malloc(bytes);
    cr_assert_not_null(frame);
    struct writer writer;
    writer_init(&writer, frame, bytes);
    envelope_encode(&envelope, &writer);
    message_encode(schema, fields, (uint8_t)kind, MESSAGE_WANTS_ANSWER, correlation, body.bytes,
                   &writer);
    writer_span(&writer, body);
    cr_assert(!writer.is_bad && writer.left == 0);
    cluster_say_bytes(client, frame, bytes);
    free(frame);
}

uint64_t cluster_count(uint32_t node, enum counter counter)
{
    return mesh_counter(cluster_nodes[node].mesh, counter);
}

bool cluster_heard(uint32_t node, enum mesh_notice_code code)
{
    for (size_t i = 0; i < cluster_nodes[node].notices_count; i++) {
        if (cluster_nodes[node].notices[i] == code)
            return true;
    }
    return false;
}

const char *cluster_said(uint32_t node, enum mesh_notice_code code)
{
    const struct cluster_node *self = &cluster_nodes[node];
    cr_assert_gt(self->notices_count, 0);
    cr_assert_eq(self->notices[self->notices_count - 1], code, "the last was %d",
                 (int)self->notices[self->notices_count - 1]);
    return self->said;
}
