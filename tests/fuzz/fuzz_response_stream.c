/* fuzz_response_stream.c - runs a script of a node's messages and a program's calls against both
 * sides of libweft's streams. The client never connects: its frames are dispatched directly.
 *
 * Whatever the script does, the caller must get a prefix of the pieces that were sent in sequence,
 * and one end, which is OK only if they are all there. A handler must keep to its window. */
#include <stdlib.h>

#include "client/lib/client.h"
#include "client/lib/client_dispatch.h"
#include "proto/response_stream.h"

enum { INCOMING = 7, FRAME_BYTES = 1024 };

enum step {
    STEP_DATA,
    STEP_LOST_DATA,
    STEP_END,
    STEP_RAW,
    STEP_PAUSE,
    STEP_RESUME,
    STEP_CANCEL,
    STEP_POLL,
    STEP_REQUEST,
    STEP_WRITE,
    STEP_ACK,
    STEP_FINISH,
    STEPS,
};

static struct {
    struct reader script;
    struct weft_client *client;
    uint64_t stream, offset, sent, received;
    bool is_open, is_honest; /* the latter: the node has sent nothing arbitrary */
    uint64_t responder;
} run;

static void check(bool condition)
{
    if (!condition)
        __builtin_trap();
}

static struct span take_bytes(void)
{
    size_t bytes = reader_u8(&run.script);
    return reader_span(&run.script, bytes < run.script.left ? bytes : run.script.left);
}

static void receive(const struct schema *schema, const void *fields, uint8_t kind,
                    uint64_t correlation, struct span body)
{
    uint8_t frame[FRAME_BYTES];
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&(struct envelope){.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT},
                    &writer);
    if (schema == nullptr)
        message_forward(kind, 0, correlation, *(const struct span *)fields, body.bytes, &writer);
    else
        message_encode(schema, fields, kind, 0, correlation, body.bytes, &writer);
    writer_span(&writer, body);
    (void)client_dispatch_frame(run.client, span_of(frame, sizeof frame - writer.left));
}

/* ---- the caller ---- */

static void on_piece(struct weft_client *client, const struct weft_piece *piece, void *)
{
    const uint8_t *bytes = piece->value.data;
    check(run.is_open && piece->index == run.received++);
    for (size_t i = 0; i < piece->value.bytes; i++)
        check(bytes[i] == (uint8_t)piece->index || !run.is_honest);
    if (piece->value.bytes % 3 == 1)
        (void)weft_stream_pause(client, piece->stream);
    else if (piece->value.bytes == 62)
        (void)weft_cancel(client, piece->stream);
}

static void on_end(struct weft_client *, const struct weft_stream_result *result, void *)
{
    check(run.is_open && result->pieces == run.received);
    check(result->outcome != WEFT_OK || !run.is_honest || run.received == run.sent);
    check(result->outcome == WEFT_OK || run.received == 0 || result->is_incomplete);
    check(!result->is_incomplete || weft_may_have_run(result->outcome));
    run.is_open = false;
}

static void open_stream(void)
{
    const struct weft_stream_options options = {.window_bytes = 16U * reader_u8(&run.script)};
    run.offset = run.sent = run.received = 0;
    run.is_open = run.is_honest = true;
    check(weft_stream(run.client, "a", nullptr, &options, on_piece, on_end, nullptr, &run.stream) ==
          WEFT_OK);
}

/* Sends up to four pieces, whose bytes are their index. A lost message only advances the count. */
static void send_pieces(bool is_lost)
{
    const struct stream_data data = {.type = VALUE_BINARY, .offset = run.offset};
    uint8_t body[4 * (STREAM_LENGTH_BYTES + 64)];
    struct writer writer;
    if (run.offset == UINT64_MAX)
        return;
    writer_init(&writer, body, sizeof body);
    for (unsigned count = 1 + reader_u8(&run.script) % 4U; count > 0; count--, run.sent++) {
        uint32_t bytes = reader_u8(&run.script) % 64U;
        writer_u32(&writer, bytes);
        while (bytes-- > 0)
            writer_u8(&writer, (uint8_t)run.sent);
    }
    run.offset += response_stream_cost(sizeof body - writer.left);
    if (!is_lost)
        receive(&stream_data_schema, &data, KIND_STREAM_DATA, run.stream,
                span_of(body, sizeof body - writer.left));
}

static void send_end(void)
{
    const struct response response = {
        .outcome = reader_u8(&run.script) % 12U, .is_stream = true, .offset = run.offset};
    run.offset = UINT64_MAX;
    receive(&response_schema, &response, KIND_RESPONSE, run.stream, (struct span){});
}

static void send_raw(void)
{
    static const uint8_t kinds[] = {KIND_STREAM_DATA, KIND_RESPONSE, KIND_ERROR, KIND_STREAM_ACK,
                                    KIND_CANCEL};
    unsigned choice = reader_u8(&run.script) % sizeof kinds;
    const struct span fields = take_bytes();
    run.is_honest = run.is_honest && choice >= 3;
    receive(nullptr, &fields, kinds[choice], choice < 3 ? run.stream : INCOMING, take_bytes());
}

/* ---- the handler ---- */

static void write_piece(struct weft_client *client, uint64_t responder, enum weft_error, void *)
{
    const struct slot *slot = slot_table_find(&client->slots, responder, SLOT_INCOMING);
    const struct stream_writer *writer = slot == nullptr ? nullptr : slot_table_writer(slot);
    bool is_full = writer != nullptr && writer->offset >= writer->consumed + slot->window_bytes;
    const struct span bytes = take_bytes();
    const struct weft_value value = {.type = (enum weft_value_type)(1 + bytes.bytes % 5),
                                     .data = bytes.data,
                                     .bytes = bytes.bytes};
    check(weft_stream_write(client, responder, &value, write_piece, nullptr) != WEFT_OK ||
          !is_full);
}

static void on_request(struct weft_client *, const struct weft_incoming *incoming, void *)
{
    run.responder = incoming->responder;
}

static void take_step(enum step step)
{
    struct request request = {.path = span_text("a"), .type = VALUE_BINARY};
    struct stream_ack ack;
    switch (step) {
    case STEP_DATA:
    case STEP_LOST_DATA:
        send_pieces(step == STEP_LOST_DATA);
        break;
    case STEP_END:
        send_end();
        break;
    case STEP_RAW:
        send_raw();
        break;
    case STEP_PAUSE:
        (void)weft_stream_pause(run.client, run.stream);
        break;
    case STEP_RESUME:
        (void)weft_stream_resume(run.client, run.stream);
        break;
    case STEP_CANCEL:
        (void)weft_cancel(run.client, run.stream);
        break;
    case STEP_POLL:
        stream_reader_poll(run.client);
        break;
    case STEP_REQUEST:
        request.window = 4U * reader_u8(&run.script);
        receive(&request_schema, &request, KIND_REQUEST, INCOMING, (struct span){});
        break;
    case STEP_WRITE:
        write_piece(run.client, run.responder, WEFT_OK, nullptr);
        break;
    case STEP_ACK:
        ack.consumed = reader_u16(&run.script);
        receive(&stream_ack_schema, &ack, KIND_STREAM_ACK, INCOMING, (struct span){});
        break;
    case STEP_FINISH:
    case STEPS:
        (void)weft_stream_end(run.client, run.responder, nullptr);
        break;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    run = (typeof(run)){.client = weft_new(&(struct weft_options){.servers = "127.0.0.1:1"})};
    if (run.client == nullptr)
        abort();
    reader_init(&run.script, span_of(data, size));
    check(weft_handle(run.client, "a", on_request, nullptr, nullptr) == WEFT_OK);
    run.client->state = CLIENT_OPEN;
    run.client->connection.caught_up_ns = UINT64_MAX / 2; /* there is no socket to read ahead */
    while (run.script.left > 0 && !run.script.is_bad) {
        /* Without a transport, nothing may be flushed. */
        run.client->context->hold_until_ns = UINT64_MAX;
        if (!run.is_open)
            open_stream();
        take_step((enum step)(reader_u8(&run.script) % STEPS));
    }
    (void)weft_cancel(run.client, run.stream);
    stream_reader_poll(run.client);
    check(!run.is_open);
    run.client->state = CLIENT_WAITING;
    weft_destroy(&run.client);
    return 0;
}
