#include "tests/unit/daemon/mqtt/peers.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { TEXT_BUFFERS = 8, TEXT_BUFFER_BYTES = 2048, FRAME_BYTES = 4096 };

struct mqtt_context peers_context;
struct mqtt_session *peers_session;

static struct bytebuf for_client, for_core;
static size_t client_read, core_read;

void peers_restart(void)
{
    mqtt_session_destroy(&peers_session);
    peers_session = mqtt_session_new(&peers_context, (struct session_id){1, 2});
    cr_assert_not_null(peers_session);
    bytebuf_reset(&for_client);
    bytebuf_reset(&for_core);
    client_read = core_read = 0;
}

void mqtt_peers_init(void)
{
    peers_context = (struct mqtt_context){.settings = MQTT_SETTINGS_DEFAULT};
    peers_restart();
}

void mqtt_peers_clear(void)
{
    mqtt_session_destroy(&peers_session);
    cr_assert_eq(peers_context.buffered_bytes + peers_context.read_ahead_bytes, 0);
    mqtt_session_clear_context(&peers_context);
    bytebuf_clear(&for_client);
    bytebuf_clear(&for_core);
}

static uint8_t *next_buffer(struct writer *writer)
{
    static uint8_t buffers[TEXT_BUFFERS][TEXT_BUFFER_BYTES];
    static unsigned used;
    uint8_t *buffer = buffers[used++ % TEXT_BUFFERS];
    writer_init(writer, buffer, TEXT_BUFFER_BYTES);
    return buffer;
}

struct span peers_bytes(const char *text)
{
    struct writer writer;
    const uint8_t *buffer = next_buffer(&writer);
    while (*text != '\0') {
        if (*text == ' ') {
            text++;
        } else if (*text == '"' || *text == '\'') {
            struct span quoted = span_of(text + 1, strcspn(text + 1, (char[]){*text, '\0'}));
            if (*text == '"')
                mqtt_packet_put_u16(&writer, (uint16_t)quoted.bytes);
            writer_span(&writer, quoted);
            text += quoted.bytes + 2;
        } else {
            writer_u8(&writer, (uint8_t)strtoul((char[]){text[0], text[1], '\0'}, NULL, 16));
            text += 2;
        }
    }
    cr_assert_not(writer.is_bad);
    return span_of(buffer, TEXT_BUFFER_BYTES - writer.left);
}

struct span peers_packet(const char *text)
{
    struct writer writer;
    struct span bytes = peers_bytes(text);
    const uint8_t *buffer = next_buffer(&writer);
    writer_u8(&writer, bytes.data[0]);
    mqtt_packet_put_varint(&writer, bytes.bytes - 1);
    writer_span(&writer, span_of(bytes.data + 1, bytes.bytes - 1));
    return span_of(buffer, TEXT_BUFFER_BYTES - writer.left);
}

static void collect_output(void)
{
    struct bytebuf *frame = &peers_context.to_core;
    bytebuf_append(&for_client, peers_context.to_client.data, peers_context.to_client.bytes);
    if (frame->bytes > 0)
        bytebuf_append(&for_core, frame->data + ENVELOPE_CLIENT_BYTES,
                       frame->bytes - ENVELOPE_CLIENT_BYTES);
    peers_context.to_client.bytes = frame->bytes = 0;
}

void peers_write(struct span bytes)
{
    mqtt_session_from_client(peers_session, bytes);
    collect_output();
}

void mqtt_peers_send(const char *packet)
{
    peers_write(peers_packet(packet));
}

static void send_frame(enum kind kind, uint64_t correlation, const struct schema *schema,
                       const void *fields, struct span body, uint64_t content)
{
    uint8_t frame[FRAME_BYTES];
    struct writer writer;
    writer_init(&writer, frame, sizeof(frame));
    envelope_encode(&(struct envelope){.version = 1, .channel = CHANNEL_CLIENT}, &writer);
    message_encode(schema, fields, (uint8_t)kind, 0, correlation, body.bytes, &writer);
    writer_span(&writer, body);
    cr_assert_not(writer.is_bad);
    mqtt_session_from_core(peers_session, span_of(frame, sizeof(frame) - writer.left), content);
    collect_output();
}

void peers_answer(enum kind kind, uint64_t correlation, const struct schema *schema,
                  const void *fields, const char *body)
{
    send_frame(kind, correlation, schema, fields, peers_bytes(body), 0);
}

void peers_fail(uint64_t correlation, enum error code)
{
    peers_answer(KIND_ERROR, correlation, &client_error_schema,
                 &(struct client_error){.code = (uint16_t)code}, "");
}

void peers_deliver_shared(struct emit_delivery delivery, const char *value, uint64_t content)
{
    send_frame(KIND_DELIVER, 0, &emit_delivery_schema, &delivery, peers_bytes(value), content);
}

void peers_deliver(struct emit_delivery delivery, const char *value)
{
    peers_deliver_shared(delivery, value, 0);
}

static struct span take_packet(struct mqtt_packet *packet)
{
    struct span rest = span_of(for_client.data + client_read, for_client.bytes - client_read);
    cr_assert_eq(mqtt_packet_next(rest, packet), MQTT_FRAMING_COMPLETE, "no packet was sent");
    client_read += packet->bytes;
    return span_of(rest.data, packet->bytes);
}

void peers_open(const char *connect)
{
    struct client_hello hello;
    struct mqtt_packet packet;
    peers_restart();
    mqtt_peers_send(connect);
    (void)peers_take(KIND_HELLO, &client_hello_schema, &hello);
    peers_answer(KIND_WELCOME, 0, &client_welcome_schema,
                 &(struct client_welcome){.version = 1, .expiry_s = hello.expiry_s}, "");
    (void)peers_take(KIND_GRANT, NULL, NULL);
    (void)take_packet(&packet);
    cr_assert(packet.type == MQTT_CONNACK && packet.body.data[1] == MQTT_SUCCESS);
}

void peers_expect(const char *packet)
{
    struct mqtt_packet decoded;
    struct span sent = take_packet(&decoded);
    struct bytebuf text = {.data = NULL};
    bytebuf_reset(&text);
    for (size_t i = 0; i < sent.bytes; i++)
        bytebuf_printf(&text, "%02x ", sent.data[i]);
    cr_assert(span_equal(sent, peers_packet(packet)), "expected %s, got %s", packet, text.data);
    bytebuf_clear(&text);
}

void peers_expect_end(enum mqtt_type type, enum mqtt_reason reason)
{
    struct mqtt_packet packet;
    (void)take_packet(&packet);
    cr_assert_eq(packet.type, type);
    uint8_t code = packet.body.data[type == MQTT_CONNACK];
    cr_assert_eq(code, reason, "expected reason %x, got %x", reason, code);
    cr_assert(peers_session->state == MQTT_ENDED && peers_client_is_idle());
}

struct message peers_take(enum kind kind, const struct schema *schema, void *fields)
{
    struct reader reader;
    struct message message;
    enum error error;
    reader_init(&reader, span_of(for_core.data + core_read, for_core.bytes - core_read));
    cr_assert(message_next(&reader, &message, &error), "no %s was sent", kind_name(kind));
    core_read = for_core.bytes - reader.left;
    cr_assert_eq(message.kind, kind, "expected %s, got %s", kind_name(kind),
                 kind_name(message.kind));
    cr_assert(schema == NULL || schema_decode(schema, message.fields, fields) == ERROR_OK);
    return message;
}

bool peers_client_is_idle(void)
{
    return client_read == for_client.bytes;
}

bool peers_core_is_idle(void)
{
    return core_read == for_core.bytes;
}
