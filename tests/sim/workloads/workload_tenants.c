#include "tests/sim/workloads/concern.h"

/* With --tenants, each seed draws small limits. After the first storm, a noisy tenant exhausts them
 * on two nodes, and one of these crashes. A quiet tenant must lose no message (I88), and still log
 * in, subscribe and store (I89). The noisy one gets exactly its quotas (I90), and keeps its
 * subscriptions on a node where it has none left (I91). Each run must reach each limit. */

#include <stdio.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/emit.h"
#include "proto/topic.h"
#include "tests/sim/workloads/speech.h"

enum {
    KIB = 1024,
    ANSWER_MS = 30000, /* a login may wait for a failure to be detected */
    VALUE_BYTES = 4 * KIB,
    EMPTY_SESSION = 1,   /* gets no messages, because a full node may refuse a large inbox */
    ATTEMPTS_MAX = 2000, /* far beyond every limit that is drawn */
};

/* DEVICE is the connection of whichever durable session is online. */
enum guest { READER, WRITER, DEVICE, GUESTS };

struct tenant_work {
    struct world *world;
    const struct sim_clients *clients;
    struct mesh_quota quota;
    struct mesh_prefix_quota prefix;
    uint64_t inbox_memory, subscription_memory;
    bool drops_oldest, has_run;
    uint32_t first_line;
    uint64_t correlation; /* of the last call */
    bool is_answered;
    unsigned code;
    uint32_t sent, received[GUESTS]; /* messages without a value */
};

static void send_message(struct tenant_work *work, enum guest guest, const struct saying *saying)
{
    static uint8_t frame[SPEECH_FRAME_BYTES];
    struct sim_client unnumbered = {0};
    struct writer writer;
    speech_begin(&writer, frame);
    speech_write(&writer, &unnumbered, saying);
    clients_send(work->world, work->first_line + guest, frame, sizeof frame - writer.left, 0);
}

static void receive_message(struct tenant_work *work, enum guest guest,
                            const struct message *message)
{
    struct emit_delivery delivery;
    struct client_refused refused;
    struct client_error error;
    if (message->kind == KIND_DELIVER) {
        require(schema_decode(&emit_delivery_schema, message->fields, &delivery) == ERROR_OK);
        const struct emit_ack ack = {.position = delivery.position};
        work->received[guest] += !delivery.is_stub && message->body.bytes == 0;
        send_message(
            work, guest,
            &(struct saying){.kind = KIND_ACK, .schema = &emit_ack_schema, .fields = &ack});
    } else if (message->correlation == work->correlation) {
        work->is_answered = true;
        work->code = ERROR_OK;
        if (message->kind == KIND_REFUSED &&
            schema_decode(&client_refused_schema, message->fields, &refused) == ERROR_OK)
            work->code = refused.code;
        if (message->kind == KIND_ERROR &&
            schema_decode(&client_error_schema, message->fields, &error) == ERROR_OK)
            work->code = error.code;
    }
}

static void on_frame(void *state, struct world *world, uint32_t line, struct span frame)
{
    struct tenant_work *work = state;
    struct reader reader;
    struct envelope envelope;
    struct message message;
    enum error error;
    (void)world;
    reader_init(&reader, frame);
    require(envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK);
    while (message_next(&reader, &message, &error))
        receive_message(work, (enum guest)(line - work->first_line), &message);
}

/* A lost connection shows as a call without an answer. */
static void ignore_line(void *state, struct world *world, uint32_t line)
{
    (void)state, (void)world, (void)line;
}

static void expect(struct tenant_work *work, bool holds, const char *check, const char *promise)
{
    if (!holds && !world_has_failed(work->world))
        world_fail(work->world, check, "expected that %s; the last call returned %s", promise,
                   error_name(work->code));
}

/* Makes a call, waits for its answer, and returns whether it has succeeded. */
static bool call(struct tenant_work *work, enum guest guest, struct saying saying)
{
    saying.correlation = ++work->correlation;
    work->is_answered = false;
    work->code = ERROR_TIMEOUT;
    send_message(work, guest, &saying);
    for (uint32_t ms = 0; ms < ANSWER_MS && !work->is_answered && !world_has_failed(work->world);
         ms++)
        world_run_ms(work->world, 1);
    expect(work, work->is_answered, "tenants", "each call is answered");
    return work->code == ERROR_OK;
}

static bool log_in(struct tenant_work *work, enum guest guest, uint32_t node, const char *tenant,
                   const char *name)
{
    const struct client_hello hello = {.version_min = WIRE_VERSION_MIN,
                                       .version_max = WIRE_VERSION_MAX,
                                       .principal = span_text(tenant),
                                       .name = span_text(name),
                                       .expiry_s = guest == DEVICE ? 3600 : 0};
    const struct client_grant credit = {.messages_limit = 1 << 20, .bytes_limit = 1 << 30};
    clients_hang_up(work->world, work->first_line + guest);
    clients_connect(work->world, work->first_line + guest, node);
    work->received[guest] = 0;
    if (!call(
            work, guest,
            (struct saying){.kind = KIND_HELLO, .schema = &client_hello_schema, .fields = &hello}))
        return false;
    send_message(
        work, guest,
        &(struct saying){.kind = KIND_GRANT, .schema = &client_grant_schema, .fields = &credit});
    return true;
}

static bool subscribe(struct tenant_work *work, enum guest guest, const char *selector)
{
    const struct subscription fields = {
        .selector = span_text(selector), .emitted = true, .delivery = EMIT_AT_LEAST_ONCE};
    return call(
        work, guest,
        (struct saying){.kind = KIND_SUBSCRIBE, .schema = &subscription_schema, .fields = &fields});
}

static bool publish(struct tenant_work *work, const char *path, size_t bytes, bool retains)
{
    static const uint8_t value[VALUE_BYTES];
    const struct emit fields = {.path = span_text(path),
                                .type = VALUE_BINARY,
                                .delivery = EMIT_AT_LEAST_ONCE,
                                .retain = retains};
    return call(work, WRITER,
                (struct saying){KIND_EMIT, 0, &emit_schema, &fields, span_of(value, bytes), 0, 0});
}

/* Returns a path of the noisy tenant, which also names its session. Valid until the next call. */
static const char *noisy_path(uint32_t node, uint32_t number)
{
    static char text[64];
    snprintf(text, sizeof text, "tenants/noisy/%u/%u", node, number);
    return text;
}

static void exhaust_sessions(struct tenant_work *work, uint32_t node)
{
    uint32_t sessions = 0;
    for (; sessions <= work->quota.limits.sessions &&
           log_in(work, DEVICE, node, "noisy", noisy_path(node, sessions));
         sessions++)
        expect(work, subscribe(work, DEVICE, noisy_path(node, sessions)), "quotas",
               "a tenant subscribes within its quota");
    expect(work, sessions == work->quota.limits.sessions && work->code == ERROR_LIMIT_REACHED,
           "quotas", "a tenant gets exactly its quota of sessions");
}

/* Fills the inboxes of these sessions, while the quiet tenant publishes too. The node may then move
 * some of them to emptier nodes, which frees their quota, so quotas are checked before. */
static void exhaust_inboxes(struct tenant_work *work, uint32_t node)
{
    uint64_t dropped = world_counter(work->world, COUNTER_emit_dropped_inbox);
    clients_hang_up(work->world, work->first_line + DEVICE);
    for (uint32_t i = 0; i < work->quota.limits.sessions; i++) {
        for (uint64_t bytes = 0; i != EMPTY_SESSION && bytes < work->inbox_memory / 2;
             bytes += VALUE_BYTES)
            (void)publish(work, noisy_path(node, i), VALUE_BYTES, false);
        expect(work, publish(work, "tenants/quiet/a", 0, false), "neighbors", "a publish succeeds");
        work->sent++;
    }
    expect(work, world_counter(work->world, COUNTER_emit_dropped_inbox) > dropped, "tenants",
           "the inboxes reach a limit");
}

static void exhaust_subscriptions(struct tenant_work *work, uint32_t node)
{
    uint32_t held = work->quota.limits.sessions, quota = work->quota.limits.subscriptions;
    expect(work, log_in(work, DEVICE, node, "noisy", noisy_path(node, 0)), "quotas",
           "a session resumes at the quota");
    while (held < ATTEMPTS_MAX && subscribe(work, DEVICE, noisy_path(node, held)))
        held++;
    expect(work, work->code == ERROR_LIMIT_REACHED && (quota == 0 || held == quota), "quotas",
           "subscriptions end at the quota or at memory.subscriptions");
}

static void exhaust_store(struct tenant_work *work)
{
    uint32_t stored = 0;
    while (stored < ATTEMPTS_MAX &&
           publish(work, noisy_path(UINT32_MAX, stored), VALUE_BYTES, true))
        stored++;
    expect(work, stored > 0 && stored < ATTEMPTS_MAX, "quotas", "values end at topics.quotas");
}

static void check_failover(struct tenant_work *work, uint32_t lost, uint32_t survivor)
{
    struct world *world = work->world;
    world_run_ms(world, 1000);
    world_crash(world, lost);
    bool is_back = log_in(work, DEVICE, survivor, "quiet", "offline");
    world_run_ms(world, 1000);
    expect(work, is_back && work->received[DEVICE] == work->sent, "neighbors",
           "an offline session of the quiet tenant has lost nothing");
    is_back = log_in(work, DEVICE, survivor, "noisy", noisy_path(lost, EMPTY_SESSION));
    world_run_ms(world, 1000);
    expect(work, is_back && subscribe(work, DEVICE, noisy_path(lost, EMPTY_SESSION)), "restored",
           "a session repeats its subscription on a node where it can make no new one");
    world_start(world, lost);
    expect(work, world_run_until(world, world_agrees, 60000), "tenants", "the node rejoins");
    /* The survivor is above its quota, and may have refused the replica of a large inbox. */
    for (uint32_t ms = 0; ms < ANSWER_MS && !sim_clients_is_present(work->clients, world, lost);
         ms += 10)
        world_run_ms(world, 10);
}

static void close_session(struct tenant_work *work, enum guest guest)
{
    send_message(work, guest, &(struct saying){.kind = KIND_GOODBYE});
    world_run_ms(work->world, 100);
    clients_hang_up(work->world, work->first_line + guest);
}

/* Ends all sessions of this workload, because the checker of the directory counts sessions. */
static void end_sessions(struct tenant_work *work, const uint32_t nodes[2])
{
    close_session(work, WRITER);
    for (uint32_t i = 0; i < 2 * work->quota.limits.sessions; i++) {
        /* A node at twice its memory.inboxes refers the client to another one. */
        bool is_back = false;
        for (uint32_t node = 0; node < work->world->nodes_count && !is_back; node++)
            is_back = node != work->world->spare &&
                      sim_clients_is_present(work->clients, work->world, node) &&
                      log_in(work, WRITER, node, "noisy", noisy_path(nodes[i % 2], i / 2));
        expect(work, is_back, "restored", "each session resumes at some node");
        close_session(work, WRITER);
    }
    (void)log_in(work, WRITER, nodes[1], "quiet", "offline");
    close_session(work, WRITER);
    close_session(work, READER);
    clients_hang_up(work->world, work->first_line + DEVICE);
}

static void probe(void *state, struct world *world)
{
    struct tenant_work *work = state;
    uint32_t nodes[2], found = 0;
    for (uint32_t node = 0; node < world->nodes_count && found < 2; node++) {
        if (node != world->spare && sim_clients_is_present(work->clients, world, node))
            nodes[found++] = node;
    }
    if (work->has_run || found < 2)
        return;
    work->has_run = true;
    expect(work,
           log_in(work, WRITER, nodes[1], "backend", "") &&
               log_in(work, READER, nodes[0], "quiet", "") &&
               subscribe(work, READER, "tenants/quiet/+") &&
               log_in(work, DEVICE, nodes[0], "quiet", "offline") &&
               subscribe(work, DEVICE, "tenants/quiet/+"),
           "tenants", "an idle cluster serves");
    for (uint32_t i = 0; i < 2; i++)
        exhaust_sessions(work, nodes[i]);
    for (uint32_t i = 0; i < 2; i++)
        exhaust_subscriptions(work, nodes[i]);
    for (uint32_t i = 0; i < 2; i++)
        exhaust_inboxes(work, nodes[i]);
    exhaust_store(work);
    expect(work, work->received[READER] == work->sent, "neighbors",
           "a subscriber that keeps up has lost nothing");
    for (uint32_t i = 0; i < 2; i++)
        expect(work,
               log_in(work, READER, nodes[i], "quiet", "") &&
                   subscribe(work, READER, "tenants/quiet/+/+") &&
                   publish(work, "tenants/quiet/b/c", VALUE_BYTES, true),
               "admission", "the quiet tenant logs in, subscribes and stores");
    check_failover(work, nodes[0], nodes[1]);
    end_sessions(work, nodes);
}

static void set_limits(void *state, struct mesh_config *config)
{
    const struct tenant_work *work = state;
    config->quotas = &work->quota;
    config->prefix_quotas = &work->prefix;
    config->quotas_count = config->prefix_quotas_count = 1;
    config->inbox_memory_max = work->inbox_memory;
    config->subscription_memory_max = work->subscription_memory;
    config->inbox_drops_oldest = work->drops_oldest;
}

static void *create(struct world *world, const struct faults *faults, struct sim_clients *clients)
{
    struct tenant_work *work = calloc(1, sizeof *work);
    struct random *random = &world->random[STREAM_LOGINS];
    (void)faults;
    require(work != NULL);
    if (world->subject != SUBJECT_TENANTS)
        return work;
    *work = (struct tenant_work){
        .world = world, .clients = clients, .quota = {.role = "*", .claim = ""}};
    struct mesh_quota_limits *limits = &work->quota.limits;
    work->inbox_memory = (256 + random_below(random, 256)) * KIB;
    work->subscription_memory = (256 + random_below(random, 128)) * KIB;
    work->drops_oldest = random_below(random, 2) == 0;
    work->prefix.prefix = span_text("tenants/+");
    work->prefix.bytes = (16 + random_below(random, 48)) * KIB;
    limits->sessions = 8 + (uint32_t)random_below(random, 6);
    if (random_below(random, 2) == 0)
        limits->subscriptions = 16 + (uint32_t)random_below(random, 32);
    if (random_below(random, 3) == 0)
        limits->inbox_bytes = work->inbox_memory / 3;
    world->auth_chain = "anonymous,allow";
    world->set_limits = set_limits;
    world->limits_state = work;
    work->first_line = clients_add_guests(
        world, GUESTS,
        (struct clients_owner){
            .state = work, .on_frame = on_frame, .on_lost = ignore_line, .on_due = ignore_line});
    return work;
}

const struct concern workload_tenants = {
    .subjects = SUBJECT_BIT(SUBJECT_TENANTS),
    .create = create,
    .destroy = free,
    .probe = probe,
};
