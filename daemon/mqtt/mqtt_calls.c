/* mqtt_calls.c - turns a device's PUBLISH into a request, and the response into a PUBLISH. */
#include "daemon/mqtt/mqtt_calls.h"

#include "common/list.h"
#include "daemon/mqtt/mqtt_message.h"
#include "daemon/mqtt/mqtt_outbound.h"
#include "daemon/mqtt/mqtt_output.h"
#include "proto/client.h"
#include "proto/device_call.h"

#include <stdlib.h>

/* The Correlation Data, an error's text and codes, and the names of the four headers. */
enum { HEADERS_BYTES_MAX = EMIT_HEADERS_BYTES_MAX + TEXT_BYTES_MAX + 384 };

static_assert((int)EMIT_HEADERS_BYTES_MAX <= (int)REQUEST_HEADERS_BYTES_MAX,
              "the core accepts the user properties of any valid PUBLISH");

/* Where a response goes. */
struct return_address {
    struct span path, data;
    bool has_data; /* Correlation Data can be present and empty */
};

struct open_call {
    struct list_node link;
    uint64_t correlation, reply;
    struct return_address address; /* in `bytes` */
    uint8_t bytes[];
};

struct mqtt_calls {
    struct list open; /* oldest first, which is how most responses arrive */
    size_t bytes;     /* of their addresses */
    uint64_t serials;
};

static size_t measure_address(const struct return_address *address)
{
    return address->path.bytes + address->data.bytes;
}

/* Returns NULL at a limit, or without memory. */
static struct open_call *add_call(struct mqtt_session *session,
                                  const struct return_address *address, uint64_t reply)
{
    size_t bytes = measure_address(address);
    struct writer writer;
    if (session->calls == NULL)
        session->calls = calloc(1, sizeof(*session->calls));
    struct mqtt_calls *calls = session->calls;
    if (calls == NULL || calls->open.count == MQTT_CALLS_MAX ||
        calls->bytes + bytes > MQTT_CALLS_BYTES_MAX)
        return NULL;
    struct open_call *call = calloc(1, sizeof(*call) + bytes);
    if (call == NULL)
        return NULL;
    call->correlation = mqtt_output_call(MQTT_CALL_HANDLER, calls->serials++);
    call->reply = reply;
    call->address = *address;
    call->address.path.data = call->bytes;
    call->address.data.data = call->bytes + address->path.bytes;
    writer_init(&writer, call->bytes, bytes);
    writer_span(&writer, address->path);
    writer_span(&writer, address->data);
    list_append(&calls->open, &call->link);
    calls->bytes += bytes;
    return call;
}

static struct open_call *call_of(struct list_node *link)
{
    return LIST_ITEM(link, struct open_call, link);
}

static struct open_call *find_call(const struct mqtt_calls *calls, uint64_t correlation)
{
    struct open_call *call = calls == NULL ? NULL : call_of(calls->open.first);
    while (call != NULL && call->correlation != correlation)
        call = call_of(call->link.next);
    return call;
}

static void remove_call(struct mqtt_calls *calls, struct open_call *call)
{
    list_remove(&calls->open, &call->link);
    calls->bytes -= measure_address(&call->address);
    free(call);
}

/* Returns false if the packet is too large for the device. */
static bool write_response(struct mqtt_session *session, const struct return_address *address,
                           const struct response *response, struct span value)
{
    uint8_t headers[HEADERS_BYTES_MAX] __attribute__((uninitialized));
    struct writer writer;
    writer_init(&writer, headers, sizeof(headers));
    if (address->has_data)
        mqtt_message_add_header(&writer, MQTT_MESSAGE_CORRELATION, address->data);
    if (response->outcome != ERROR_OK)
        mqtt_message_add_header(&writer, MQTT_MESSAGE_ERROR,
                                span_text(error_name(response->outcome)));
    if (request_is_app_code(response->app_code))
        mqtt_message_add_header(&writer, MQTT_MESSAGE_APP_CODE, response->app_code);
    if (response->message.bytes > 0)
        mqtt_message_add_header(&writer, MQTT_MESSAGE_ERROR_TEXT, response->message);
    const struct emit_delivery delivery = {
        .path = address->path,
        .type = response->type,
        .headers = span_of(headers, sizeof(headers) - writer.left),
    };
    return mqtt_outbound_write(session, &delivery, response->headers, value);
}

/* Publishes an error, without its text, and then its application code, if the device could not
 * receive it otherwise. */
static void write_error(struct mqtt_session *session, const struct return_address *address,
                        struct response error)
{
    const struct span none = {0};
    uint8_t copy[TEXT_BYTES_MAX];
    error.message = mqtt_message_clean_text(error.message, copy);
    if (write_response(session, address, &error, none))
        return;
    error.message = none;
    if (error.app_code.bytes > 0 && write_response(session, address, &error, none))
        return;
    error.app_code = none;
    (void)write_response(session, address, &error, none);
}

const char *mqtt_calls_begin(struct mqtt_session *session, const struct emit *emit,
                             const struct mqtt_publish *publish, uint64_t reply)
{
    /* The headers are in the scratch buffer, which writing an error overwrites. */
    uint8_t copy[EMIT_HEADERS_BYTES_MAX] __attribute__((uninitialized));
    struct span headers =
        span_of(memcpy(copy, emit->headers.data, emit->headers.bytes), emit->headers.bytes);
    struct return_address address;
    (void)mqtt_message_find_header(headers, MQTT_MESSAGE_REPLY, &address.path);
    address.has_data = mqtt_message_find_header(headers, MQTT_MESSAGE_CORRELATION, &address.data);
    const struct open_call *call = add_call(session, &address, reply);
    if (call == NULL) {
        const char *why = "a connection can have 1,024 open calls, with 256 KiB of response topics "
                          "and correlation data";
        write_error(session, &address,
                    (struct response){.outcome = ERROR_OVERLOADED, .message = span_text(why)});
        return why;
    }
    const struct request request = {
        .path = emit->path,
        .type = emit->type,
        .timeout_ms =
            emit->ttl_ms < REQUEST_TIMEOUT_MS_MAX ? (uint32_t)emit->ttl_ms : REQUEST_TIMEOUT_MS_MAX,
        .response_path = call->address.path,
        .headers = mqtt_message_user_headers(headers, publish->payload,
                                             session->settings.packet_bytes_max, copy),
    };
    uint8_t flags = publish->is_duplicate ? DEVICE_CALL_RESENT : 0;
    session->context->counters[MQTT_COUNT_CALLS]++;
    /* It always fits, because MQTT_RESERVED_BYTES leaves space for both paths. */
    (void)mqtt_output_to_core(session, &(struct mqtt_native){.kind = KIND_REQUEST,
                                                             .wants_answer = true,
                                                             .flags = flags,
                                                             .correlation = call->correlation,
                                                             .schema = &request_schema,
                                                             .fields = &request,
                                                             .body = publish->payload});
    return NULL;
}

void mqtt_calls_on_response(struct mqtt_session *session, const struct message *message)
{
    struct open_call *call = find_call(session->calls, message->correlation);
    struct response response;
    if (call == NULL)
        return;
    if (schema_decode(&response_schema, message->fields, &response) != ERROR_OK)
        response = (struct response){.outcome = ERROR_INTERNAL};
    const struct response error = {.outcome = response.outcome,
                                   .message = response.message,
                                   .headers = response.headers,
                                   .app_code = response.app_code};
    const struct response success = {.type = response.type, .headers = response.headers};
    if (response.outcome != ERROR_OK)
        write_error(session, &call->address, error);
    else if (!write_response(session, &call->address, &success, message->body))
        write_error(session, &call->address,
                    (struct response){
                        .outcome = ERROR_OUTCOME_UNKNOWN,
                        .message = span_text("the response exceeds your Maximum Packet Size")});
    remove_call(session->calls, call);
}

uint64_t mqtt_calls_on_refusal(struct mqtt_session *session, uint64_t correlation)
{
    struct open_call *call = find_call(session->calls, correlation);
    if (call == NULL)
        return 0;
    uint64_t reply = call->reply;
    remove_call(session->calls, call);
    return reply;
}

void mqtt_calls_clear(struct mqtt_session *session)
{
    while (session->calls != NULL && session->calls->open.first != NULL)
        remove_call(session->calls, call_of(session->calls->open.first));
    free(session->calls);
    session->calls = NULL;
}
