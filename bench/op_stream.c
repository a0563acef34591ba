/* op_stream.c - runs the workload `stream`. With --check, each piece is a payload whose sequence
 * combines that of its call with its index, so a caller notices any piece that is out of place. */
#include "bench/op_stream.h"

#include <stdio.h>
#include <stdlib.h>

#include "bench/machine.h"
#include "bench/payload.h"
#include "bench/requesters.h"
#include "bench/responders.h"
#include "client/weft_streams.h"

static uint64_t piece_sequence(const struct bench_settings *settings, uint64_t call, uint64_t index)
{
    return call * settings->pieces + index;
}

/* ---- the caller ---- */

static void verify_piece(const struct call *call, const struct weft_piece *piece)
{
    const struct requesters *requesters = call->requester->requesters;
    const struct bench_settings *settings = requesters->settings;
    struct bench_checks *checks = &requesters->tally->checks;
    struct payload payload;
    if (!payload_read(piece->value.data, piece->value.bytes, &payload) ||
        payload.run != settings->seed || payload.sender != call->requester->number ||
        payload.sequence / settings->pieces != call->sequence)
        checks->corrupt++;
    else if (payload.sequence != piece_sequence(settings, call->sequence, piece->index))
        checks->reordered++;
}

static void on_piece(struct weft_client *, const struct weft_piece *piece, void *user)
{
    struct call *call = user;
    const struct requesters *requesters = call->requester->requesters;
    if (piece->index == 0 && call->is_measured)
        histogram_add(&requesters->tally->first_piece, machine_now_ns() - call->from_ns);
    call->piece_bytes += piece->value.bytes;
    if (requesters->settings->checks)
        verify_piece(call, piece);
}

/* Counts the pieces of a stream that claims to be complete. */
static void count_pieces(const struct call *call, uint64_t pieces)
{
    const struct requesters *requesters = call->requester->requesters;
    const struct bench_settings *settings = requesters->settings;
    struct tally *tally = requesters->tally;
    if (call->is_measured) {
        tally->pieces += pieces;
        tally->piece_bytes += call->piece_bytes;
    }
    if (settings->path != nullptr)
        return;
    if (pieces < settings->pieces)
        tally->checks.lost += settings->pieces - pieces;
    else
        tally->checks.duplicate += pieces - settings->pieces;
    requesters_mark_answered(call, call->node, 1);
}

static void on_end(struct weft_client *, const struct weft_stream_result *result, void *user)
{
    static bool is_printed;
    struct call *call = user;
    if (result->outcome == WEFT_OK) {
        count_pieces(call, result->pieces);
    } else if (!is_printed && (result->is_incomplete || result->outcome <= WEFT_HANDLER_ERROR)) {
        fprintf(stderr, "weftbench: a stream ended with %s: %.*s\n",
                weft_error_name(result->outcome), (int)result->message.bytes, result->message.data);
        is_printed = true;
    }
    requesters_complete(call, result->outcome, machine_now_ns());
}

static enum weft_error open_stream(struct call *call, const char *path,
                                   const struct weft_value *value)
{
    const struct bench_settings *settings = call->requester->requesters->settings;
    const struct weft_stream_options options = {
        .total_timeout_ms = settings->timeout_ms, /* a run waits no longer for its last calls */
        .window_bytes = settings->window_bytes,
    };
    return weft_stream(call->requester->client, path, value, &options, on_piece, on_end, call,
                       nullptr);
}

/* The request is small, because --size is that of the pieces. */
static enum weft_error send_built_in(struct call *call, const struct weft_value *)
{
    const struct requesters *requesters = call->requester->requesters;
    const struct payload payload = {.run = requesters->settings->seed,
                                    .sender = call->requester->number,
                                    .sequence = call->sequence};
    uint8_t bytes[PAYLOAD_BYTES_MIN];
    payload_write(&payload, bytes, sizeof bytes);
    const struct weft_value value = weft_binary(bytes, sizeof bytes);
    return open_stream(call, requesters->paths[call->node], &value);
}

static enum weft_error send_external(struct call *call, const struct weft_value *payload)
{
    const struct bench_settings *settings = call->requester->requesters->settings;
    return open_stream(call, settings->path,
                       settings->payload_file != nullptr ? &settings->payload : payload);
}

/* ---- the handler ---- */

struct production {
    const struct bench_settings *settings;
    struct payload request;
    uint64_t next; /* the index of the piece */
    bool is_ready; /* `bytes` has that piece already */
    uint8_t bytes[];
};

static void produce(struct weft_client *client, uint64_t responder, enum weft_error error,
                    void *user)
{
    struct production *production = user;
    const struct bench_settings *settings = production->settings;
    const struct weft_value value = weft_binary(production->bytes, settings->size_bytes);
    struct payload payload = production->request;
    while (error == WEFT_OK && production->next < settings->pieces) {
        payload.sequence = piece_sequence(settings, production->request.sequence, production->next);
        if (!production->is_ready)
            payload_write(&payload, production->bytes, settings->size_bytes);
        error = weft_stream_write(client, responder, &value, produce, production);
        production->next += error == WEFT_OK;
        production->is_ready = error != WEFT_OK || !settings->checks;
    }
    if (error == WEFT_OVERLOADED)
        return;
    (void)weft_stream_end(client, responder, nullptr);
    free(production);
}

static void on_request(struct weft_client *client, const struct weft_incoming *incoming, void *user)
{
    struct responder *responder = user;
    const struct bench_settings *settings = responder->responders->settings;
    struct production *production = malloc(sizeof *production + settings->size_bytes);
    if (production == nullptr) {
        (void)weft_fail(client, incoming->responder, "out of memory");
        return;
    }
    *production = (struct production){.settings = settings};
    (void)payload_read(incoming->value.data, incoming->value.bytes, &production->request);
    if (responder->callers != nullptr)
        responders_verify(responder, &incoming->value, settings->handlers == 1);
    produce(client, incoming->responder, WEFT_OK, production);
}

static enum weft_error serve(struct responder *responder)
{
    char path[REQUESTERS_PATH_BYTES];
    requesters_path(responder->responders->settings, responder->path, path);
    return weft_handle(responder->client, path, on_request, responders_on_registered, responder);
}

const struct operation op_stream_built_in = {
    .probes = PROBES_PER_PAIR, .send = send_built_in, .serve = serve};
const struct operation op_stream_external = {.probes = PROBES_PER_NODE, .send = send_external};
