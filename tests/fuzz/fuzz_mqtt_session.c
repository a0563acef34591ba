/* fuzz_mqtt_session.c - an MQTT session between a hostile client and a stand-in for the core, which
 * fails some calls and delivers each EMIT back. The first byte sets the size of the input's pieces,
 * and the second which calls fail. Whatever the client sends, the core gets only valid messages,
 * the client only valid packets within its size limit, and the session never waits forever. */
#include "daemon/mqtt/mqtt_requests.h"
#include "daemon/mqtt/mqtt_session.h"
#include "proto/client.h"
#include "proto/emit.h"
#include "proto/kind.h"
#include "proto/selector.h"
#include "proto/value.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct core {
    struct bytebuf frame; /* for the session */
    uint64_t position;
    uint8_t failures, calls;
};

static void ensure(bool holds)
{
    if (!holds)
        abort();
}

static void reply(struct core *core, enum kind kind, uint64_t correlation,
                  const struct schema *schema, const void *fields, struct span body)
{
    struct writer writer;
    size_t bytes = message_measure(schema, fields) + body.bytes;
    if (core->frame.bytes == 0)
        bytebuf_append(&core->frame, "WEFT\1\1\0", ENVELOPE_CLIENT_BYTES);
    ensure(bytebuf_reserve(&core->frame, core->frame.bytes + bytes));
    writer_init(&writer, core->frame.data + core->frame.bytes, bytes);
    message_encode(schema, fields, (uint8_t)kind, 0, correlation, body.bytes, &writer);
    writer_span(&writer, body);
    core->frame.bytes += bytes;
}

static void finish_call(struct core *core, const struct message *message, enum kind success)
{
    static const uint16_t codes[] = {ERROR_ACCESS_DENIED, ERROR_LIMIT_REACHED, ERROR_NO_SUCH_TOPIC};
    const struct client_error error = {.code = codes[core->calls % 3], .text = span_text("no")};
    if ((core->failures >> core->calls++ % 8 & 1) != 0)
        reply(core, KIND_ERROR, message->correlation, &client_error_schema, &error,
              (struct span){0});
    else if ((message->flags & MESSAGE_WANTS_ANSWER) != 0)
        reply(core, success, message->correlation, NULL, NULL, (struct span){0});
}

static void check_emit(const struct emit *emit, struct span value)
{
    ensure(selector_is_path(emit->path) && emit->delivery < EMIT_LEVELS);
    ensure(value_validate(emit->type, value) == NULL && emit->ttl_ms <= EMIT_TTL_MS_MAX);
    ensure(emit->headers.bytes <=
           (emit->retain ? EMIT_RETAINED_HEADERS_BYTES_MAX : EMIT_HEADERS_BYTES_MAX));
}

static void on_hello(struct core *core, const struct message *message)
{
    struct client_hello hello;
    struct emit will;
    enum error error;
    ensure(schema_decode(&client_hello_schema, message->fields, &hello) == ERROR_OK);
    ensure(hello.name.bytes > 0 && hello.window > 0);
    if (schema_group_next(&emit_schema, &hello.will, &will, &error))
        check_emit(&will, hello.will_value);
    ensure(error == ERROR_OK);
    reply(core, KIND_WELCOME, 0, &client_welcome_schema,
          &(struct client_welcome){.is_resumed = !hello.is_fresh}, (struct span){0});
}

static void on_emit(struct core *core, const struct message *message)
{
    struct emit emit;
    ensure(schema_decode(&emit_schema, message->fields, &emit) == ERROR_OK);
    check_emit(&emit, message->body);
    const struct emit_delivery delivery = {.path = emit.path,
                                           .type = emit.type,
                                           .headers = emit.headers,
                                           .ttl_ms = emit.ttl_ms,
                                           .is_retained = emit.retain,
                                           .delivery = emit.delivery,
                                           .position = emit.delivery > 0 ? ++core->position : 0};
    reply(core, KIND_DELIVER, 0, &emit_delivery_schema, &delivery, message->body);
    finish_call(core, message, KIND_EMITTED);
}

/* Sends a call back to the device as a request, and then answers or refuses it. */
static void on_request(struct core *core, const struct message *message)
{
    struct request request;
    ensure(schema_decode(&request_schema, message->fields, &request) == ERROR_OK);
    ensure(selector_is_path(request.path) && selector_is_path(request.response_path));
    ensure(request_validate_headers(request.headers) == NULL);
    const struct response response = {.outcome = core->failures % 2,
                                      .type = request.type,
                                      .message = request.path,
                                      .headers = request.headers};
    reply(core, KIND_REQUEST, 1, &request_schema, &request, message->body);
    if (core->failures % 4 == 3)
        reply(core, KIND_ERROR, message->correlation, &client_error_schema,
              &(struct client_error){.code = ERROR_ACCESS_DENIED}, (struct span){0});
    else
        reply(core, KIND_RESPONSE, message->correlation, &response_schema, &response,
              message->body);
}

static void on_message(struct core *core, const struct message *message)
{
    struct subscription subscription;
    struct emit_ack ack;
    if (message->kind == KIND_HELLO) {
        on_hello(core, message);
    } else if (message->kind == KIND_EMIT) {
        on_emit(core, message);
    } else if (message->kind == KIND_REQUEST) {
        on_request(core, message);
    } else if (message->kind == KIND_RESPONSE) {
        struct response response;
        ensure(schema_decode(&response_schema, message->fields, &response) == ERROR_OK);
        ensure(request_validate_headers(response.headers) == NULL);
        ensure(response.outcome != ERROR_OK ||
               value_validate(response.type, message->body) == NULL);
    } else if (message->kind == KIND_PING) {
        reply(core, KIND_PONG, message->correlation, NULL, NULL, (struct span){0});
    } else if (message->kind == KIND_SUBSCRIBE || message->kind == KIND_UNSUBSCRIBE) {
        ensure(schema_decode(&subscription_schema, message->fields, &subscription) == ERROR_OK);
        ensure(selector_parse(subscription.selector, &subscription.selector) == ERROR_OK);
        finish_call(core, message, KIND_DONE);
    } else if (message->kind == KIND_ACK) {
        ensure(schema_decode(&emit_ack_schema, message->fields, &ack) == ERROR_OK);
        ensure(ack.position + ack.more <= core->position);
        if (ack.is_received)
            reply(core, KIND_DELIVER, 0, &emit_delivery_schema,
                  &(struct emit_delivery){.position = ack.position, .is_stub = true},
                  (struct span){0});
        if ((message->flags & MESSAGE_WANTS_ANSWER) != 0)
            finish_call(core, message, KIND_DONE);
    } else if (message->kind == KIND_COMMAND) {
        finish_call(core, message, KIND_DONE);
    } else {
        ensure(message->kind == KIND_GRANT || message->kind == KIND_GOODBYE);
    }
}

static void check_packets(const struct mqtt_session *session, struct span rest)
{
    while (rest.bytes > 0) {
        struct mqtt_packet packet;
        struct mqtt_publish publish;
        ensure(mqtt_packet_next(rest, &packet) == MQTT_FRAMING_COMPLETE);
        ensure(mqtt_packet_has_valid_header(&packet, MQTT_V5));
        ensure(packet.bytes <= session->packet_bytes_max || packet.bytes == 5); /* a refusal */
        ensure(packet.type != MQTT_PUBLISH ||
               mqtt_packet_decode_publish(&packet, session->version, &publish) == MQTT_SUCCESS);
        rest = span_of(rest.data + packet.bytes, rest.bytes - packet.bytes);
    }
}

/* Exchanges frames until neither side has any. */
static void settle(struct mqtt_session *session, struct core *core)
{
    struct mqtt_context *context = session->context;
    for (;;) {
        struct reader reader;
        struct envelope envelope;
        struct message message;
        enum error error;
        check_packets(session, span_of(context->to_client.data, context->to_client.bytes));
        context->to_client.bytes = core->frame.bytes = 0;
        if (context->to_core.bytes == 0)
            return;
        reader_init(&reader, span_of(context->to_core.data, context->to_core.bytes));
        ensure(envelope_decode(&reader, CHANNEL_CLIENT, &envelope) == ERROR_OK);
        while (message_next(&reader, &message, &error))
            on_message(core, &message);
        ensure(error == ERROR_OK);
        context->to_core.bytes = 0;
        if (core->frame.bytes > 0)
            mqtt_session_from_core(session, span_of(core->frame.data, core->frame.bytes), 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mqtt_context context = {.call_selectors = span_text("c/**"),
                                   .settings = {.packet_bytes_max = 256 * 1024,
                                                .keepalive_max_s = 60,
                                                .receive_max = 4,
                                                .inflight_max = 4,
                                                .aliases_max = 2,
                                                .payloads = MQTT_PAYLOADS_CONTENT_TYPE}};
    if (size < 2)
        return 0;
    mqtt_requests_configure(&context, span_text("r/+"));
    struct core core = {.failures = data[1]};
    struct mqtt_session *session = mqtt_session_new(&context, (struct session_id){1, 1});
    size_t piece = data[0] == 0 ? size : data[0];
    ensure(session != NULL);
    for (size_t at = 2; at < size && session->state != MQTT_ENDED; at += piece) {
        ensure(mqtt_session_wants_input(session));
        mqtt_session_from_client(session,
                                 span_of(data + at, piece < size - at ? piece : size - at));
        settle(session, &core);
    }
    ensure(session->state == MQTT_ENDED ||
           (session->replies.first == session->replies.end && session->requests == NULL &&
            session->unreleased <= session->settings.receive_max));
    mqtt_session_publish_stats(session);
    settle(session, &core);
    mqtt_session_destroy(&session);
    ensure(context.buffered_bytes == 0);
    mqtt_session_clear_context(&context);
    bytebuf_clear(&core.frame);
    return 0;
}
