/* pool_nats.c - connects a pool's callers and workers through a NATS queue group. */
#include "bench/pool_nats.h"

/* Each caller subscribes to a reply subject of its own, and matches responses by their payload.
 * NATS has no error responses, so a worker reports a failure as a payload with the time 0. */

#include <inttypes.h>
#include <stdio.h>

#include "bench/machine.h"
#include "bench/nats_protocol.h"
#include "bench/pool_callers.h"
#include "bench/pool_workers.h"
#include "bench/procs.h"

enum { LINE_BYTES_MAX = 256, DESCRIPTORS_SPARE = 64 };

static void receive_response(struct pool_link *link, const struct nats_protocol_event *message)
{
    struct payload payload;
    if (!payload_read(message->payload, message->payload_bytes, &payload)) {
        link->side->report.tally.checks.corrupt++;
        return;
    }
    struct pool_call *call = pool_callers_find(link, &payload);
    if (call == NULL) /* it has timed out */
        return;
    const struct weft_response response = {
        .outcome = payload.from_ns == 0 && payload.sequence != 0 ? WEFT_HANDLER_ERROR : WEFT_OK,
        .value = weft_binary(message->payload, message->payload_bytes),
        .at_ns = machine_now_ns()};
    pool_callers_on_response(call, &response);
}

static size_t receive(void *owner, const uint8_t *input, size_t bytes)
{
    struct pool_link *link = owner;
    struct nats_protocol_event event;
    struct pool_reply reply = {0};
    size_t used = nats_protocol_receive(&link->socket, input, bytes, &event);
    link->is_ready |= event.kind == NATS_PONG;
    if (event.kind != NATS_MESSAGE)
        return used;
    if (!link->is_worker)
        receive_response(link, &event);
    else if (nats_protocol_reply_subject(&event, reply.subject, sizeof reply.subject))
        pool_workers_on_request(link, &reply, event.payload, event.payload_bytes);
    else
        link->side->report.tally.checks.corrupt++;
    return used;
}

static void on_ended(void *owner, const char *why)
{
    const struct pool_link *link = owner;
    if (link->is_closed || link->side->has_failed)
        return;
    fprintf(stderr, "weftbench: %s: a connection failed: %s\n",
            link->side->worker.settings->servers[link->server], why);
    link->side->has_failed = true;
}

static bool poll_sockets(struct worker *worker, uint64_t until_ns)
{
    const struct pool_side *side = (const void *)worker; /* its first member */
    return sockets_poll(side->sockets, worker->commands, until_ns);
}

static bool prepare(struct pool_side *side, uint32_t links)
{
    if (!procs_reserve_descriptors(links + DESCRIPTORS_SPARE, "the connections"))
        return false;
    side->sockets =
        sockets_new(side->worker.settings, (struct sockets_handler){receive, on_ended, NULL});
    side->worker.poll = poll_sockets;
    return side->sockets != NULL;
}

static void open_link(struct pool_link *link)
{
    struct pool_side *side = link->side;
    char line[LINE_BYTES_MAX];
    nats_protocol_open(side->sockets, &link->socket, link->server, link, side->worker.settings);
    /* The PONG confirms the subscription. */
    int bytes = link->is_worker ? snprintf(line, sizeof line, "SUB %s q 1\r\nPING\r\n", side->path)
                                : snprintf(line, sizeof line, "SUB %s.%" PRIu32 " 1\r\nPING\r\n",
                                           side->path, link->number);
    sockets_write(&link->socket, line, (size_t)bytes);
    snprintf(side->report.nodes[link->server], BENCH_NAME_BYTES, "%s",
             side->worker.settings->servers[link->server]);
}

static void publish(struct pool_link *link, const char *line, const void *payload, size_t bytes)
{
    sockets_write(&link->socket, line, strlen(line));
    sockets_write(&link->socket, payload, bytes);
    sockets_write(&link->socket, "\r\n", 2);
}

static enum weft_error request(struct pool_call *call)
{
    const struct pool_side *side = call->caller->side;
    uint32_t bytes = side->worker.settings->size_bytes;
    char line[LINE_BYTES_MAX];
    snprintf(line, sizeof line, "PUB %s %s.%" PRIu32 " %" PRIu32 "\r\n", side->path, side->path,
             call->caller->number, bytes);
    publish(call->caller, line, side->buffer, bytes);
    return WEFT_OK;
}

static void respond(struct pool_link *link, const struct pool_reply *reply, const void *data,
                    size_t bytes, bool is_failure)
{
    char line[LINE_BYTES_MAX];
    uint8_t failure[PAYLOAD_TIMED_BYTES_MIN];
    struct payload payload;
    if (is_failure && payload_read(data, bytes, &payload)) {
        payload.from_ns = 0;
        payload_write(&payload, failure, sizeof failure);
        data = failure;
        bytes = sizeof failure;
    }
    snprintf(line, sizeof line, "PUB %s %zu\r\n", reply->subject, bytes);
    publish(link, line, data, bytes);
}

static void close_link(struct pool_link *link)
{
    sockets_close(&link->socket, false);
}

const struct pool_driver pool_nats_driver = {.prepare = prepare,
                                             .open = open_link,
                                             .request = request,
                                             .respond = respond,
                                             .close = close_link};
