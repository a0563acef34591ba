#include "tests/unit/client/node_emit.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/request.h"
#include "tests/unit/client/node.h"

#define TEXT(span) (int)(span).bytes, (span).bytes == 0 ? "" : (const char *)(span).data

__attribute__((format(printf, 3, 4))) static void log_if(struct node *node, bool is_wanted,
                                                         const char *format, ...)
{
    size_t used = strlen(node->emit.log);
    va_list arguments;
    va_start(arguments, format);
    if (is_wanted)
        (void)vsnprintf(node->emit.log + used, sizeof node->emit.log - used, format, arguments);
    va_end(arguments);
}

static void log_emit(struct node *node, struct emit emit, struct span body)
{
    struct emit_header header;
    enum error error;
    log_if(node, true, "%.*s %.*s", TEXT(emit.path), TEXT(body));
    log_if(node, emit.delivery > 0, " delivery=%u", emit.delivery);
    log_if(node, emit.ttl_ms > 0, " ttl=%" PRIu64, emit.ttl_ms);
    log_if(node, emit.retain, emit.clears ? " clears" : " retain");
    while (schema_group_next(&emit_header_schema, &emit.headers, &header, &error))
        log_if(node, true, " %.*s:%.*s", TEXT(header.name), TEXT(header.value));
}

void node_emit_welcome(struct node *node, const struct client_hello *hello,
                       struct client_welcome *welcome)
{
    struct span groups = hello->will;
    struct emit will;
    enum error error;
    welcome->takes_deltas = hello->takes_deltas;
    if (hello->name.bytes == 0)
        return;
    welcome->is_resumed = node->emit.has_durable && !hello->is_fresh;
    log_if(node, true, "HELLO %.*s expiry=%u", TEXT(hello->name), hello->expiry_s);
    log_if(node, hello->is_fresh, " fresh");
    log_if(node, hello->token.bytes > 0 || hello->reconnect_ms > 0, " token");
    if (schema_group_next(&emit_schema, &groups, &will, &error)) {
        log_if(node, true, " ping=%u delay=%u will=", hello->ping_interval_s, hello->will_delay_s);
        log_emit(node, will, hello->will_value);
    }
    log_if(node, true, ";");
}

static void answer(struct node *node, int session, uint64_t correlation, enum error code)
{
    const struct client_error error = {.code = (uint16_t)code, .text = span_text("not here")};
    if (code == ERROR_OK)
        node_say(node, session, NULL, NULL, KIND_DONE, correlation, (struct span){0});
    else
        node_say(node, session, &client_error_schema, &error, KIND_ERROR, correlation,
                 (struct span){0});
}

static void receive_emit(struct node *node, int session, const struct message *message)
{
    struct emit emit;
    const struct emit_result result = {.dropped = node->emit.dropped};
    bool wants_answer = (message->flags & MESSAGE_WANTS_ANSWER) != 0;
    if (schema_decode(&emit_schema, message->fields, &emit) != ERROR_OK)
        abort();
    int index = node->emit.emits_count++ % NODE_EMITS;
    node->emit.emits[index].correlation = message->correlation;
    node->emit.emits[index].key = emit.key;
    node->emit.emits[index].seq = emit.seq;
    node->emit.emits[index].after = emit.after;
    log_if(node, true, "EMIT ");
    log_emit(node, emit, message->body);
    log_if(node, true, wants_answer ? ";" : " unanswered;");
    if (span_equal(emit.path, span_text("forbidden")))
        answer(node, session, message->correlation, ERROR_ACCESS_DENIED);
    else if (wants_answer && !node->emit.is_slow)
        node_say(node, session, &emit_result_schema, &result, KIND_EMITTED, message->correlation,
                 (struct span){0});
}

static void receive_ack(struct node *node, const struct message *message)
{
    struct emit_ack ack;
    if (schema_decode(&emit_ack_schema, message->fields, &ack) != ERROR_OK)
        abort();
    if (ack.key != 0)
        node->emit.released = ack.key;
    log_if(node, ack.key != 0, "RELEASE;");
    log_if(node, ack.unread_from != 0, "UNREAD %" PRIu64 ";", ack.unread_from);
    log_if(node, ack.is_declined, "DECLINED %" PRIu64 "+%u;", ack.position, ack.more);
    for (uint64_t i = 0; ack.position != 0 && !ack.is_declined && i <= ack.more; i++)
        log_if(node, true, "%s %" PRIu64 ";", ack.is_received ? "RECEIVED" : "ACK",
               ack.position + i);
}

static bool receive_subscription(struct node *node, int session, const struct message *message)
{
    struct subscription fields;
    bool is_end = message->kind == KIND_UNSUBSCRIBE;
    if (schema_decode(&subscription_schema, message->fields, &fields) != ERROR_OK ||
        !fields.emitted)
        return false;
    node->emit.tag = fields.tag;
    log_if(node, true, "%s %.*s", is_end ? "UNSUBSCRIBE" : "SUBSCRIBE", TEXT(fields.selector));
    log_if(node, fields.group.bytes > 0, " group=%.*s", TEXT(fields.group));
    log_if(node, fields.delivery > 0, " delivery=%u", fields.delivery);
    log_if(node, fields.replay > 0, " replay=%u", fields.replay);
    log_if(node, true, fields.skip_own ? " skip_own;" : ";");
    if (!is_end || !node->emit.is_slow)
        answer(node, session, message->correlation,
               span_equal(fields.selector, span_text("forbidden")) ? ERROR_ACCESS_DENIED
                                                                   : ERROR_OK);
    return true;
}

bool node_emit_receive(struct node *node, int session, const struct message *message)
{
    struct client_goodbye goodbye;
    if (message->kind == KIND_SUBSCRIBE || message->kind == KIND_UNSUBSCRIBE)
        return receive_subscription(node, session, message);
    if (message->kind == KIND_EMIT) {
        receive_emit(node, session, message);
    } else if (message->kind == KIND_ACK) {
        receive_ack(node, message);
    } else if (message->kind == KIND_DELTAS_OFF) {
        log_if(node, true, "DELTAS_OFF;");
        node->emit.correlation = message->correlation;
        if (!node->emit.is_slow)
            answer(node, session, message->correlation, ERROR_OK);
    } else {
        if (message->kind == KIND_GOODBYE &&
            schema_decode(&client_goodbye_schema, message->fields, &goodbye) == ERROR_OK)
            log_if(node, true, goodbye.detach ? "DETACH;" : "GOODBYE;");
        return false;
    }
    return true;
}

void node_emit_deliver(struct node *node, const char *path, const char *value,
                       struct emit_delivery fields)
{
    fields.path = span_text(path);
    fields.type = VALUE_STRING;
    node_say(node, node->sessions_count - 1, &emit_delivery_schema, &fields, KIND_DELIVER, 0,
             span_text(value));
}
