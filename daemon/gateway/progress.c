/* progress.c - reports the progress of large transfers to a WebSocket client. */
#include "daemon/gateway/progress.h"

#include "proto/client.h"
#include "proto/envelope.h"
#include "proto/kind.h"

enum {
    INPUT_STEP_BYTES = 8 * 1024, /* so that small messages rarely cost a reading of the clock */
    SHORT_HEADER_BYTES = 2,      /* of a WebSocket frame below 126 bytes */
    PONG_BYTES_MAX = 64,
};

void progress_init(struct progress *progress, struct span frame)
{
    struct reader reader;
    struct envelope envelope;
    struct message message;
    struct client_hello hello;
    enum error error;
    reader_init(&reader, frame);
    *progress = (struct progress){
        .is_wanted = envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK &&
                     message_next(&reader, &message, &error) && message.kind == KIND_HELLO &&
                     schema_decode(&client_hello_schema, message.fields, &hello) == ERROR_OK &&
                     hello.takes_progress,
    };
}

static void send_pong(struct client_connection *connection, uint32_t next_bytes)
{
    const struct envelope envelope = {.version = WIRE_VERSION_MIN, .channel = CHANNEL_CLIENT};
    const struct client_pong pong = {.next_bytes = next_bytes};
    uint8_t frame[SHORT_HEADER_BYTES + PONG_BYTES_MAX];
    struct writer writer;
    if (connection->websocket.is_closing)
        return;
    writer_init(&writer, frame + SHORT_HEADER_BYTES, PONG_BYTES_MAX);
    envelope_encode(&envelope, &writer);
    message_encode(&client_pong_schema, &pong, KIND_PONG, 0, 0, 0, &writer);
    size_t bytes = PONG_BYTES_MAX - writer.left;
    (void)ws_frame_encode(frame, WS_BINARY, bytes, NULL);
    stream_write(&connection->stream, span_of(frame, SHORT_HEADER_BYTES + bytes));
}

void progress_announce(const struct progress *progress, struct client_connection *connection,
                       uint32_t frame_bytes)
{
    if (progress->is_wanted)
        send_pong(connection, frame_bytes);
}

void progress_note_input(struct progress *progress, struct client_connection *connection,
                         size_t bytes)
{
    size_t input_bytes = progress->input_bytes + bytes;
    progress->input_bytes = (uint16_t)(input_bytes % INPUT_STEP_BYTES);
    /* Reports must not pile up for a client that reads nothing. */
    if (input_bytes < INPUT_STEP_BYTES || stream_is_blocked(&connection->stream))
        return;
    uint32_t now_s = (uint32_t)(clock_now_ns() / CLOCK_S_NS);
    if (now_s != progress->reported_s)
        send_pong(connection, 0);
    progress->reported_s = now_s;
}
