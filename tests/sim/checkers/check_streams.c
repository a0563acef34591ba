/* check_streams.c - compares what the callers of streams receive with their plans. */
#include "tests/sim/checkers/check_streams.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mesh/base/require.h"
#include "proto/request.h"
#include "proto/response_stream.h"

constexpr uint64_t MS = 1000000;

#define FAIL(check, world, call, format, ...)                                                      \
    fail_unless_forged((check)->faults, world, "streams", "stream %u " format,                     \
                       (call)->plan.number __VA_OPT__(, ) __VA_ARGS__)

static bool is_open(const struct stream_call *call)
{
    return !call->has_ended && !call->is_abandoned;
}

static void say(struct check_streams *check, struct world *world, const struct stream_call *call,
                enum kind kind, const struct schema *schema, const void *fields)
{
    sim_clients_say(check->clients, world, call->caller, kind,
                    sim_clients_correlation(MATTER_STREAM, call->plan.number), schema, fields,
                    kind == KIND_REQUEST ? span_of(&call->plan, sizeof call->plan)
                                         : (struct span){});
}

uint32_t check_streams_call(struct check_streams *check, struct world *world,
                            struct stream_call call)
{
    if (check->count == check->capacity) {
        check->capacity = check->capacity == 0 ? 64 : 2 * check->capacity;
        check->calls = realloc(check->calls, check->capacity * sizeof *check->calls);
        require(check->calls != nullptr);
    }
    call.plan.number = ++check->count;
    call.plan.matter = MATTER_STREAM;
    check->calls[check->count - 1] = call;
    world_note(world, "stream %u: client %u asks for %u pieces of %u bytes, window %u, in %u ms",
               check->count, call.caller, call.plan.pieces, call.plan.piece_bytes, call.window,
               call.timeout_ms);
    const struct request request = {.path = span_text(sim_clients_paths[0]),
                                    .type = VALUE_BINARY,
                                    .timeout_ms = call.timeout_ms,
                                    .is_idempotent = call.is_idempotent,
                                    .window = call.window};
    say(check, world, &call, KIND_REQUEST, &request_schema, &request);
    return call.plan.number;
}

void check_streams_cancel(struct check_streams *check, struct world *world, uint32_t number)
{
    struct stream_call *call = &check->calls[number - 1];
    if (!is_open(call))
        return;
    call->is_cancelled = true;
    say(check, world, call, KIND_CANCEL, nullptr, nullptr);
}

uint32_t check_streams_find_open(struct check_streams *check)
{
    while (check->first_open < check->count && !is_open(&check->calls[check->first_open]))
        check->first_open++;
    return check->first_open < check->count ? check->first_open + 1 : 0;
}

void check_streams_tick(struct check_streams *check, struct world *world)
{
    (void)check_streams_find_open(check);
    for (uint32_t i = check->first_open; i < check->count; i++) {
        struct stream_call *call = &check->calls[i];
        if (!is_open(call) || world->now_ns < call->paused_until_ns ||
            call->offset - call->consumed < (call->window + 1) / 2)
            continue;
        call->consumed = call->offset;
        say(check, world, call, KIND_STREAM_ACK, &stream_ack_schema,
            &(struct stream_ack){call->consumed});
    }
}

void check_streams_abandon(struct check_streams *check, struct world *world, uint32_t client)
{
    for (uint32_t i = check->first_open; i < check->count; i++) {
        if (check->calls[i].caller != client)
            continue;
        if (check->clients->all[client].state == CLIENT_OPEN)
            check_streams_cancel(check, world, i + 1);
        check->calls[i].is_abandoned = true;
    }
}

static void check_pieces(struct check_streams *check, struct world *world, struct stream_call *call,
                         const struct message *message)
{
    struct stream_data data;
    struct span body = message->body, bytes;
    if (schema_decode(&stream_data_schema, message->fields, &data) != ERROR_OK ||
        response_stream_count(data.type, body) == 0 || data.offset != call->offset) {
        FAIL(check, world, call, "gets malformed pieces, or at the wrong offset");
        return;
    }
    if (data.offset >= call->consumed + call->window)
        FAIL(check, world, call, "gets pieces at %" PRIu64 ", beyond its window", data.offset);
    call->offset += response_stream_cost(body.bytes);
    while (response_stream_next(&body, &bytes)) {
        struct stream_piece piece = {};
        memcpy(&piece, bytes.data, bytes.bytes < sizeof piece ? bytes.bytes : sizeof piece);
        call->run = call->received == 0 ? piece.run : call->run;
        if (piece.number != call->plan.number || piece.run != call->run ||
            piece.index != call->received || bytes.bytes != call->plan.piece_bytes)
            FAIL(check, world, call, "gets piece %u of run %u as piece %u of run %u", piece.index,
                 piece.run, call->received, call->run);
        if (++call->received == call->pause_after)
            call->paused_until_ns = world->now_ns + call->pause_ms * MS;
    }
}

static bool may_follow_pieces(const struct stream_call *call, enum error outcome)
{
    return outcome == ERROR_OK || outcome == ERROR_HANDLER_ERROR || outcome == ERROR_HANDLER_LOST ||
           outcome == ERROR_TIMEOUT || outcome == ERROR_OUTCOME_UNKNOWN ||
           (outcome == ERROR_CANCELLED && call->is_cancelled);
}

static void check_end(struct check_streams *check, struct world *world, struct stream_call *call,
                      const struct message *message)
{
    struct response response = {.outcome = ERROR_INVALID_MESSAGE};
    if (message->kind == KIND_ERROR ||
        schema_decode(&response_schema, message->fields, &response) != ERROR_OK)
        FAIL(check, world, call, "gets an ERROR, or a malformed response");
    call->has_ended = true;
    call->outcome = (enum error)response.outcome;
    world_note(world, "stream %u: %s after %u pieces: %.*s", call->plan.number,
               error_name(call->outcome), call->received, (int)response.message.bytes,
               response.message.bytes > 0 ? (const char *)response.message.data : "");
    if (call->outcome == ERROR_OK &&
        (call->received != call->plan.pieces || call->plan.ending != ENDS_WELL ||
         !response.is_stream || response.offset != call->offset))
        FAIL(check, world, call, "looks complete after %u of %u pieces", call->received,
             call->plan.pieces);
    if (call->received > 0 && !may_follow_pieces(call, call->outcome))
        FAIL(check, world, call, "ends with %s after a piece", error_name(call->outcome));
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct check_streams *check = state;
    uint32_t number = (uint32_t)message->correlation;
    if ((message->kind != KIND_STREAM_DATA && message->kind != KIND_RESPONSE &&
         message->kind != KIND_ERROR) ||
        sim_clients_matter(message->correlation) != MATTER_STREAM || number == 0 ||
        number > check->count || check->calls[number - 1].is_abandoned)
        return;
    struct stream_call *call = &check->calls[number - 1];
    if (call->caller != client || call->has_ended)
        FAIL(check, world, call, "gets %s after its end", kind_name(message->kind));
    else if (message->kind == KIND_STREAM_DATA)
        check_pieces(check, world, call, message);
    else
        check_end(check, world, call, message);
}

void check_streams_init(struct check_streams *check, const struct faults *faults,
                        struct sim_clients *clients)
{
    *check = (struct check_streams){.faults = faults, .clients = clients};
    sim_clients_watch(clients, (struct sim_clients_watcher){.state = check, .on_heard = on_heard});
}

void check_streams_clear(struct check_streams *check)
{
    free(check->calls);
}
