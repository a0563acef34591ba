/* mqtt_requests.c - passes requests to an MQTT device, and its responses back. The Correlation Data
 * is text, so that a shell script can copy it: a random token of the connection and the number of
 * the request, as 16 hexadecimal digits each.
 *
 * A device resends an unacknowledged answer after it has reconnected, perhaps to a node where the
 * same number stands for another request. The token prevents that mix-up. It also keeps a publisher
 * from guessing the data, and making the device send a false answer in reply to a message. */
#include "daemon/mqtt/mqtt_requests.h"

#include "daemon/mqtt/mqtt_message.h"
#include "daemon/mqtt/mqtt_outbound.h"
#include "daemon/mqtt/mqtt_output.h"
#include "proto/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { DIGITS = 16, CORRELATION_BYTES = 2 * DIGITS, HEADERS_BYTES_MAX = 160 };

void mqtt_requests_configure(struct mqtt_context *context, struct span selectors)
{
    context->request_selectors = selectors;
    for (; selectors.bytes > 0; (void)span_split(&selectors, ',')) {
        uint8_t first = selectors.data[0];
        if (first == '+' || first == '*')
            memset(context->may_be_request, true, sizeof(context->may_be_request));
        context->may_be_request[first] = true;
    }
}

static struct span format_correlation(const struct mqtt_session *session, uint64_t number,
                                      char text[CORRELATION_BYTES + 1])
{
    snprintf(text, CORRELATION_BYTES + 1, "%016" PRIx64 "%016" PRIx64, session->random.serial,
             number);
    return span_of(text, CORRELATION_BYTES);
}

/* Returns the number of the request; 0 if this connection has not issued the data. */
static uint64_t parse_correlation(const struct mqtt_session *session, struct span data)
{
    char text[CORRELATION_BYTES + 1] = "";
    memcpy(text, data.data, CORRELATION_BYTES);
    uint64_t number = strtoull(text + DIGITS, NULL, 16);
    return span_equal(data, format_correlation(session, number, text)) ? number : 0;
}

static bool send_response(struct mqtt_session *session, uint64_t number, struct response response,
                          struct span value)
{
    return mqtt_output_to_core(session, &(struct mqtt_native){.kind = KIND_RESPONSE,
                                                              .correlation = number,
                                                              .schema = &response_schema,
                                                              .fields = &response,
                                                              .body = value});
}

void mqtt_requests_on_request(struct mqtt_session *session, const struct message *message)
{
    struct request request;
    struct writer writer;
    char text[CORRELATION_BYTES + 1];
    uint8_t headers[HEADERS_BYTES_MAX];
    if (session->version != MQTT_V5 ||
        schema_decode(&request_schema, message->fields, &request) != ERROR_OK)
        return;
    writer_init(&writer, headers, sizeof(headers));
    mqtt_message_add_header(&writer, MQTT_MESSAGE_REPLY, span_text(MQTT_REQUESTS_RESPONSE_TOPIC));
    mqtt_message_add_header(&writer, MQTT_MESSAGE_CORRELATION,
                            format_correlation(session, message->correlation, text));
    const struct emit_delivery delivery = {
        .path = request.path,
        .type = request.type,
        .headers = span_of(headers, sizeof(headers) - writer.left),
        .ttl_ms = request.timeout_ms,
    };
    const struct response refusal = {
        .outcome = ERROR_UNHANDLED,
        .message = span_text("the request exceeds the device's Maximum Packet Size, or its path is "
                             "not a valid topic name")};
    if (mqtt_outbound_write(session, &delivery, request.headers, message->body))
        session->context->counters[MQTT_COUNT_REQUESTS]++;
    else
        (void)send_response(session, message->correlation, refusal, (struct span){0});
}

/* Joins a device's error code and text, and shortens them without splitting a character. */
static struct span format_error(struct span code, struct span headers, char buffer[TEXT_BYTES_MAX])
{
    struct span text;
    (void)mqtt_message_find_header(headers, MQTT_MESSAGE_ERROR_TEXT, &text);
    snprintf(buffer, TEXT_BYTES_MAX, "%.*s%s%.*s", (int)code.bytes, (const char *)code.data,
             text.bytes > 0 ? ": " : "", (int)text.bytes, (const char *)text.data);
    text = span_text(buffer);
    while (!span_is_text(text))
        text.bytes--;
    return text;
}

const char *mqtt_requests_on_answer(struct mqtt_session *session, const struct emit *emit,
                                    struct span payload)
{
    struct span data, error;
    char text[TEXT_BYTES_MAX];
    uint8_t headers[EMIT_HEADERS_BYTES_MAX] __attribute__((uninitialized));
    struct response response = {.type = emit->type};
    if (!mqtt_message_find_header(emit->headers, MQTT_MESSAGE_CORRELATION, &data) ||
        data.bytes != CORRELATION_BYTES)
        return "an answer on " MQTT_REQUESTS_RESPONSE_TOPIC " needs its request's Correlation Data";
    if (mqtt_message_find_header(emit->headers, MQTT_MESSAGE_ERROR, &error)) {
        response = (struct response){.outcome = ERROR_REJECTED,
                                     .message = format_error(error, emit->headers, text)};
        payload = (struct span){0};
        if (mqtt_message_find_header(emit->headers, MQTT_MESSAGE_APP_CODE, &response.app_code) &&
            !request_is_app_code(response.app_code))
            return MQTT_MESSAGE_APP_CODE " must have 1 to 64 ASCII letters, digits, _ . and -";
    }
    response.headers = mqtt_message_user_headers(emit->headers, payload,
                                                 session->settings.packet_bytes_max, headers);
    /* No request has the number 0, so the core counts such an answer as late. */
    bool is_sent = send_response(session, parse_correlation(session, data), response, payload);
    return is_sent ? NULL : "the answer exceeds messages.max_bytes";
}
