/* emitters.c - see emitters.h. */
#include "tests/unit/mesh/emit/emitters.h"

#include <stdio.h>

enum { CORRELATION = 77 };

uint32_t emitters_open_as(uint32_t node, struct client_hello hello)
{
    uint32_t client = cluster_connect(node);
    struct client_welcome welcome;
    hello.version_min = hello.version_max = 1;
    cluster_say(client, KIND_HELLO, 1, &client_hello_schema, &hello, (struct span){0});
    const struct message *message = cluster_find(client, KIND_WELCOME, 1);
    cr_assert_not_null(message);
    cr_assert_eq(schema_decode(&client_welcome_schema, message->fields, &welcome), ERROR_OK);
    cr_assert(welcome.takes_emit);
    cluster_clients[client].session = welcome.session;
    cluster_forget(client);
    return client;
}

uint32_t emitters_open(uint32_t node)
{
    return emitters_open_as(node, (struct client_hello){0});
}

static void send_message(uint32_t client, enum kind kind, const struct schema *schema,
                         const void *fields, struct span body)
{
    static uint8_t frame[CLIENT_MESSAGE_BYTES_MAX];
    const struct envelope envelope = {.version = WIRE_VERSION_MAX, .channel = CHANNEL_CLIENT};
    struct writer writer;
    writer_init(&writer, frame, sizeof frame);
    envelope_encode(&envelope, &writer);
    message_encode(schema, fields, (uint8_t)kind, 0, CORRELATION, body.bytes, &writer);
    writer_span(&writer, body);
    cr_assert(!writer.is_bad);
    cluster_say_bytes(client, frame, sizeof frame - writer.left);
}

void emitters_emit(uint32_t client, struct emit emit, const char *value)
{
    emit.type = emit.type == 0 ? VALUE_STRING : emit.type;
    send_message(client, KIND_EMIT, &emit_schema, &emit, span_text(value));
}

void emitters_ack(uint32_t client, struct emit_ack ack)
{
    send_message(client, KIND_ACK, &emit_ack_schema, &ack, (struct span){0});
}

void emitters_request(uint32_t client, enum kind kind, struct subscription subscription)
{
    subscription.emitted = true;
    send_message(client, kind, &subscription_schema, &subscription, (struct span){0});
}

void emitters_subscribe(uint32_t client, struct subscription subscription)
{
    emitters_request(client, KIND_SUBSCRIBE, subscription);
    for (int ms = 0; ms < 20 && cluster_find(client, KIND_DONE, CORRELATION) == NULL; ms++)
        cluster_wait_ms(1);
    const struct message *done = cluster_find(client, KIND_DONE, CORRELATION);
    cr_assert_not_null(done, "%s", emitters_received(client));
    ((struct message *)(uintptr_t)done)->kind = KIND_PONG;
}

#define TEXT(span) (int)(span).bytes, (span).bytes == 0 ? "" : (const char *)(span).data

static void describe_delivery(FILE *out, const struct message *message)
{
    struct emit_delivery fields;
    cr_assert_eq(schema_decode(&emit_delivery_schema, message->fields, &fields), ERROR_OK);
    if (fields.is_stub) {
        fprintf(out, " stub@%llu", (unsigned long long)fields.position);
        return;
    }
    fprintf(out, " %.*s=%.*s", TEXT(fields.path), TEXT(message->body));
    if (fields.delivery > 0)
        fprintf(out, "/%u@%llu", fields.delivery, (unsigned long long)fields.position);
    fprintf(out, "%s%s%s%s%s", fields.is_replay ? "+replay" : "",
            fields.is_redelivery ? "+again" : "", fields.is_group ? "+group" : "",
            fields.is_retained ? "+retained" : "", fields.headers.bytes > 0 ? "+headers" : "");
}

static void describe(FILE *out, const struct message *message)
{
    struct topic_update update;
    struct topic_missed missed;
    struct emit_result result;
    struct client_error error;
    if (message->kind == KIND_DELIVER) {
        describe_delivery(out, message);
    } else if (message->kind == KIND_UPDATE) {
        cr_assert_eq(schema_decode(&topic_update_schema, message->fields, &update), ERROR_OK);
        fprintf(out, " %.*s:=%.*s%s", TEXT(update.path), TEXT(message->body),
                update.is_emitted ? "+emitted" : "");
    } else if (message->kind == KIND_MISSED) {
        cr_assert_eq(schema_decode(&topic_missed_schema, message->fields, &missed), ERROR_OK);
        fprintf(out, " %.*s-%llu", TEXT(missed.path), (unsigned long long)missed.count);
    } else if (message->kind == KIND_EMITTED) {
        cr_assert_eq(schema_decode(&emit_result_schema, message->fields, &result), ERROR_OK);
        fprintf(out, " ok");
        if (result.dropped > 0)
            fprintf(out, "-%u", result.dropped);
    } else if (message->kind == KIND_ERROR) {
        cr_assert_eq(schema_decode(&client_error_schema, message->fields, &error), ERROR_OK);
        fprintf(out, " %s", error_name(error.code));
    } else if (message->kind == KIND_DONE || message->kind == KIND_SNAPSHOTS_SENT) {
        fprintf(out, message->kind == KIND_DONE ? " done" : " end");
    } else if (message->kind == KIND_UNSUBSCRIBED) {
        fprintf(out, " gone");
    }
}

const char *emitters_received(uint32_t client)
{
    static char text[4096];
    memset(text, 0, sizeof text);
    FILE *out = fmemopen(text, sizeof text - 1, "w");
    cr_assert_not_null(out);
    for (size_t i = 0; i < cluster_clients[client].unacked_count; i++)
        describe(out, &cluster_clients[client].letters[i].message);
    fclose(out);
    cluster_forget(client);
    return text[0] == '\0' ? text : text + 1;
}
