/* sim_streamers.c - produces the streams that the requests describe. */
#include "tests/sim/workloads/streams/sim_streamers.h"

#include "proto/request.h"
#include "proto/response_stream.h"

constexpr uint64_t MS = 1000000;

enum { PIECE_BYTES_MAX = 96 * 1024 };

static void send_pieces(struct sim_streamers *streamers, struct world *world, uint32_t client,
                        struct streamer_job *job)
{
    static uint8_t body[PIECE_BYTES_MAX + STREAM_LENGTH_BYTES];
    static const uint8_t filler[PIECE_BYTES_MAX];
    const struct stream_data data = {.type = VALUE_BINARY, .offset = job->offset};
    size_t bytes = 0;
    struct writer writer;
    writer_init(&writer, body, sizeof body);
    do {
        const struct stream_piece piece = {job->plan.number, job->run, job->sent++};
        writer_u32(&writer, job->plan.piece_bytes);
        writer_span(&writer, span_of(&piece, sizeof piece));
        writer_span(&writer, span_of(filler, job->plan.piece_bytes - sizeof piece));
        bytes = sizeof body - writer.left;
    } while (job->plan.interval_ms == 0 && job->sent < job->plan.pieces &&
             job->offset + bytes < job->consumed + job->window &&
             bytes + STREAM_LENGTH_BYTES + job->plan.piece_bytes <= STREAM_BATCH_BYTES_MAX);
    job->offset += response_stream_cost(bytes);
    job->due_ns = world->now_ns + job->plan.interval_ms * MS;
    sim_clients_say(streamers->clients, world, client, KIND_STREAM_DATA, job->correlation,
                    &stream_data_schema, &data, span_of(body, bytes));
}

/* Returns true if the job has ended. */
static bool run_job(struct sim_streamers *streamers, struct world *world, uint32_t client,
                    struct streamer_job *job)
{
    static const uint16_t outcomes[] = {[ENDS_WELL] = ERROR_OK,
                                        [ENDS_FAILING] = ERROR_HANDLER_ERROR,
                                        [ENDS_REJECTING] = ERROR_REJECTED};
    job->is_cancelled |= job->sent == 0 && world->now_ns >= job->deadline_ns;
    while (!job->is_cancelled && job->sent < job->plan.pieces && job->due_ns <= world->now_ns &&
           job->offset < job->consumed + job->window)
        send_pieces(streamers, world, client, job);
    if (!job->is_cancelled && (job->sent < job->plan.pieces || job->plan.ending >= ENDS_NEVER))
        return false;
    const struct response response = {.outcome = job->is_cancelled ? ERROR_HANDLER_ERROR
                                                                   : outcomes[job->plan.ending],
                                      .is_stream = true,
                                      .offset = job->offset};
    sim_clients_say(streamers->clients, world, client, KIND_RESPONSE, job->correlation,
                    &response_schema, &response, (struct span){});
    return true;
}

void sim_streamers_tick(struct sim_streamers *streamers, struct world *world)
{
    for (uint32_t i = 0; i < STREAMERS; i++) {
        struct streamer *worker = &streamers->all[i];
        uint32_t client = streamers->clients->observers + i;
        for (uint32_t at = 0;
             at < worker->count && streamers->clients->all[client].state == CLIENT_OPEN;) {
            if (!run_job(streamers, world, client, &worker->jobs[at]))
                at++;
            else if (worker->count > 0) /* else its session has just ended */
                worker->jobs[at] = worker->jobs[--worker->count];
        }
    }
}

static void add_job(struct sim_streamers *streamers, struct world *world, struct streamer *worker,
                    const struct message *message)
{
    struct request request;
    struct streamer_job job = {.correlation = message->correlation, .run = ++streamers->runs};
    if (worker->count == STREAMER_JOBS_MAX || message->body.bytes != sizeof job.plan ||
        request_read(message, &request) != ERROR_OK)
        return;
    memcpy(&job.plan, message->body.data, sizeof job.plan);
    if (job.plan.piece_bytes < sizeof(struct stream_piece) ||
        job.plan.piece_bytes > PIECE_BYTES_MAX) /* a corrupted frame */
        return;
    job.window = request.window;
    job.deadline_ns = world->now_ns + request.timeout_ms * MS;
    job.due_ns = world->now_ns + job.plan.interval_ms * MS;
    worker->jobs[worker->count++] = job;
}

static void on_heard(void *state, struct world *world, uint32_t client,
                     const struct message *message)
{
    struct sim_streamers *streamers = state;
    uint32_t index = client - streamers->clients->observers;
    struct stream_ack ack;
    if (index >= STREAMERS)
        return;
    struct streamer *worker = &streamers->all[index];
    if (message->kind == KIND_REQUEST)
        add_job(streamers, world, worker, message);
    for (struct streamer_job *job = worker->jobs; job < worker->jobs + worker->count; job++) {
        if (job->correlation != message->correlation)
            continue;
        job->is_cancelled |= message->kind == KIND_CANCEL;
        if (message->kind == KIND_STREAM_ACK &&
            schema_decode(&stream_ack_schema, message->fields, &ack) == ERROR_OK)
            job->consumed = ack.consumed;
    }
}

void sim_streamers_init(struct sim_streamers *streamers, struct sim_clients *clients)
{
    streamers->clients = clients;
    sim_clients_watch(clients,
                      (struct sim_clients_watcher){.state = streamers, .on_heard = on_heard});
}
