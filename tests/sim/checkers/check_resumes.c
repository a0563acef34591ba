#include "tests/sim/checkers/check_resumes.h"

/* A session's numbered messages are only counted: which one it is, is seen in what it says. What a
 * node sends is written down by number, also what never arrives. What it sends again under a number
 * must be the same, and so must be what the client hears under it. Only a request may be a CANCEL
 * of itself then: it went to another handler, or was told as lost. */

#include <inttypes.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/client.h"
#include "tests/sim/simulator/clocks.h"

static const uint64_t MS = 1000000;

enum {
    DRIFT_PERCENT = 6, /* of clocks, and a little more */
    LATE_MS = 1000,
    SENT_FIRST = 64,
};

struct check_resumes_of {
    uint32_t first_connection, connection; /* of its session; its last */
    bool is_gone;                          /* the node knows of its end */
    uint64_t gone_ns;                      /* by the node's clock */
    bool may_be_merged;                    /* what its session sends again */
    struct sent {
        uint64_t hash, request; /* request: its number; 0: it is none */
    } * sent;                   /* its session's numbered messages */
    uint64_t sent_count, sent_capacity, next;
};

static void on_received(void *state, struct world *world, uint32_t client,
                        const struct message *message);
static void on_called(void *state, struct world *world, uint32_t client);
static void on_gone(void *state, struct world *world, uint32_t connection);
static void on_client(void *state, struct world *world, uint32_t connection,
                      const struct message *message);

void check_resumes_init(struct check_resumes *check, struct world *world,
                        const struct faults *faults, struct workload *workload)
{
    struct sim_clients *clients = workload_clients(workload);
    *check = (struct check_resumes){.clients = clients,
                                    .workload = workload,
                                    .faults = faults,
                                    .by_client = calloc(clients->count, sizeof *check->by_client)};
    require(check->by_client != NULL);
    world_watch(world, (struct world_watcher){.state = check, .on_client = on_client});
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check,
                                                            .on_received = on_received,
                                                            .on_called = on_called,
                                                            .on_gone = on_gone});
}

void check_resumes_clear(struct check_resumes *check)
{
    for (uint32_t client = 0; client < check->clients->count; client++)
        free(check->by_client[client].sent);
    free(check->by_client);
}

static void on_called(void *state, struct world *world, uint32_t client)
{
    struct check_resumes *check = state;
    uint32_t connection = world->clients->lines[client].connection;
    free(check->by_client[client].sent);
    check->by_client[client] =
        (struct check_resumes_of){.first_connection = connection, .connection = connection};
}

static void on_gone(void *state, struct world *world, uint32_t connection)
{
    struct check_resumes *check = state;
    for (uint32_t client = 0; client < check->clients->count; client++) {
        struct check_resumes_of *of = &check->by_client[client];
        if (of->connection != connection)
            continue;
        of->is_gone = true;
        of->gone_ns =
            clocks_read_ns(&world->nodes[check->clients->all[client].node].clock, world->now_ns);
    }
}

/* Fails the world if the session was neither closed nor out of time by any clock. */
static void judge_refusal(struct check_resumes *check, struct world *world, uint32_t client)
{
    const struct sim_client *record = &check->clients->all[client];
    const struct world_node *node = &world->nodes[record->node];
    uint64_t apart_ms = (world->now_ns - record->apart_ns) / MS;
    bool is_late = apart_ms * (100 + DRIFT_PERCENT) / 100 >= record->reconnect_ms;
    bool is_over =
        is_late || node->life != record->life || node->was_told_to_stop || node->has_stopped ||
        node->stepped_out == node->instance ||
        workload_explains_end(check->workload, client, CLOSE_REASON_CLOSED_BY_CONTROLLER) ||
        workload_explains_end(check->workload, client, CLOSE_REASON_QUEUE_LIMIT_REACHED);
    check->expired += is_late && record->dialled == record->node;
    if (record->dialled == record->node && !is_over && !faults_can_forge(check->faults))
        world_fail(world, "resumes",
                   "client %u comes back to %s after %" PRIu64 " of %u ms: refused", client,
                   node->name, apart_ms, record->reconnect_ms);
}

static void judge_welcome(struct check_resumes *check, struct world *world, uint32_t client,
                          const struct message *message)
{
    const struct sim_client *record = &check->clients->all[client];
    struct check_resumes_of *of = &check->by_client[client];
    const struct world_node *node = &world->nodes[record->dialled];
    struct client_welcome welcome;
    if (schema_decode(&client_welcome_schema, message->fields, &welcome) != ERROR_OK)
        return; /* clients say so */
    if (record->dialled == record->node && node->life == record->life) {
        /* A slow node learns late that a client returned in time. */
        uint64_t waited_ns = clocks_read_ns(&node->clock, world->now_ns) - of->gone_ns;
        bool is_slow = node->slow_until_ns >= world->now_ns;
        if (of->is_gone && !is_slow && waited_ns > (record->reconnect_ms + LATE_MS) * MS)
            world_fail(world, "resumes", "%s has waited for client %u for %" PRIu64 " of %u ms",
                       node->name, client, waited_ns / MS, record->reconnect_ms);
        /* No client is so slow that its node cannot hold the unread messages, unless the node
         * has room for a few only. */
        bool may_lose = world->queue_messages > 0 && !welcome.recovered &&
                        welcome.resumed_seq > record->received;
        /* With equal numbers, `recovered` only says that no request to the session has ended. */
        if (welcome.resumed_seq != record->received && !may_lose)
            world_fail(world, "resumes",
                       "client %u has received %" PRIu64 " messages, %s goes on behind %" PRIu64,
                       client, record->received, node->name, welcome.resumed_seq);
    }
    of->connection = world->clients->lines[client].connection;
    of->is_gone = false;
}

static uint64_t hash_of(const struct message *message)
{
    uint64_t hash = message->correlation * 64 + message->kind;
    for (size_t i = 0; i < message->fields.bytes; i++)
        hash = (hash ^ message->fields.data[i]) * UINT64_C(0x100000001b3);
    for (size_t i = 0; i < message->body.bytes; i++)
        hash = (hash ^ message->body.data[i]) * UINT64_C(0x100000001b3);
    return hash | 1;
}

/* Where something merged, all that lies behind has come forward: it is not sent again under its old
 * number, also when nothing may merge any more by then. */
static void judge_sent(struct check_resumes_of *of, struct world *world, uint32_t client,
                       const struct message *message)
{
    uint64_t hash = hash_of(message), at = of->next++;
    bool is_request = message->kind == KIND_REQUEST || message->kind == KIND_REQUESTS;
    bool is_another = at < of->sent_count && of->sent[at].hash != hash;
    bool is_taken = is_another && message->kind == KIND_CANCEL && message->correlation != 0 &&
                    of->sent[at].request == message->correlation;
    if (is_another && !is_taken && !of->may_be_merged)
        world_fail(world, "resumes", "client %u is sent %s %" PRIu64 " instead of what was lost",
                   client, kind_name(message->kind), message->correlation);
    of->sent[at] = (struct sent){hash, is_request ? message->correlation : 0};
    if ((is_another && !is_taken) || of->next > of->sent_count)
        of->sent_count = of->next;
}

static void on_client(void *state, struct world *world, uint32_t connection,
                      const struct message *message)
{
    struct check_resumes *check = state;
    uint32_t client = connections_dialler(&world->connections, connection)->node;
    struct check_resumes_of *of = &check->by_client[client];
    struct client_welcome welcome;
    if (check->clients->all[client].can_move)
        return; /* its former node may not know yet that it is elsewhere: check_takeovers.c */
    if (check->clients->all[client].reconnect_ms == 0 || connection < of->first_connection)
        return;
    if (message->kind == KIND_WELCOME &&
        schema_decode(&client_welcome_schema, message->fields, &welcome) == ERROR_OK) {
        of->next = welcome.resumed_seq;
        of->may_be_merged = false;
        of->sent_count = welcome.recovered ? of->sent_count : of->next;
    }
    if (!kind_is_numbered(message->kind))
        return;
    if (of->next == of->sent_capacity) {
        of->sent_capacity = of->sent_capacity == 0 ? SENT_FIRST : 2 * of->sent_capacity;
        of->sent = realloc(of->sent, of->sent_capacity * sizeof *of->sent);
        require(of->sent != NULL);
    }
    of->may_be_merged |= check->clients->all[client].may_conflate;
    judge_sent(of, world, client, message);
}

static void on_received(void *state, struct world *world, uint32_t client,
                        const struct message *message)
{
    struct check_resumes *check = state;
    const struct check_resumes_of *of = &check->by_client[client];
    const struct sim_client *record = &check->clients->all[client];
    bool is_resuming = record->state == CLIENT_RESUMING;
    if (record->can_move)
        return;
    if (is_resuming && message->kind == KIND_REFUSED)
        judge_refusal(check, world, client);
    else if (is_resuming && message->kind == KIND_WELCOME)
        judge_welcome(check, world, client, message);
    if (record->reconnect_ms == 0 || !kind_is_numbered(message->kind))
        return;
    uint64_t number = record->received; /* this one included */
    if (number > of->sent_count || of->sent[number - 1].hash != hash_of(message))
        world_fail(world, "resumes",
                   "client %u hears %s %" PRIu64 " as number %" PRIu64 ", which was another",
                   client, kind_name(message->kind), message->correlation, number);
}
