/* message_tap.c - one function per direction describes a message as a row. */
#include "mesh/sessions/message_tap.h"

#include "proto/emit.h"
#include "proto/pack.h"
#include "proto/selector.h"

/* A fan-out sends a message in a few nanoseconds, and examining it takes a hundred or more. This
 * many per period cost a few percent of the node's time. */
enum { EXAMINED_MAX = 20000, PERIOD_MS = 100 };

union fields {
    struct emit emit;
    struct topic_set set;
    struct subscription subscription;
    struct emit_delivery delivery;
    struct topic_update update;
    struct emit_result emitted;
    struct topic_result written;
    struct unsubscribed unsubscribed;
    struct result result;
};

static bool decode_as(const struct message *message, unsigned kind, const struct schema *schema,
                      union fields *fields)
{
    return message->kind == kind && schema_decode(schema, message->fields, fields) == ERROR_OK;
}

/* type: 0 if the body must not or cannot be shown. */
static struct trace_row row_of(const char *event, struct span path, uint8_t type, struct span body)
{
    struct trace_row row = {
        .event = span_text(event), .path = path, .type = type, .bytes = body.bytes};
    if (selector_parse(path, &path) == ERROR_OK)
        row.path = path;
    if (type != 0)
        row.payload = body;
    if (row.payload.bytes <= TRACE_PAYLOAD_BYTES_MAX)
        return row;
    row.payload.bytes = TRACE_PAYLOAD_BYTES_MAX;
    for (int i = 0; i < 3 && (body.data[row.payload.bytes] & 0xC0) == 0x80; i++)
        row.payload.bytes--; /* to the start of a UTF-8 character */
    return row;
}

/* Requests have no payload here, because no permission lets a third party read them. */
static void trace_deliveries(struct sessions *sessions, const struct message *message)
{
    struct tracer *tracer = &sessions->tracer;
    struct request request;
    struct message rest = *message, first = *message;
    if (schema_decode(&request_schema, message->fields, &request) != ERROR_OK)
        return;
    struct trace_row row = row_of(TRACE_DELIVER_REQUEST, request.path, 0, message->body);
    struct span traceparent = trace_find_parent(request.headers);
    if (trace_is_valid_parent(traceparent))
        row.traceparent = traceparent;
    row.count = 1;
    client_events_identify(sessions, tracer->receiver, &row);
    uint32_t count = message->kind == KIND_REQUESTS ? pack_count(message) : 1;
    for (uint32_t i = 0; i < count; i++, tracer->examined++) {
        if (message->kind == KIND_REQUESTS)
            (void)pack_next(&rest, KIND_REQUEST, &first);
        row.path = first.path.bytes > 0 ? first.path : request.path;
        row.bytes = first.body.bytes;
        row.request =
            tracer->identify_delivery(tracer->requests, tracer->receiver, first.correlation);
        tracer_offer(tracer, &row, tracer->receiver->properties.subject);
    }
}

/* A request gets its event where it gets its ID: in request_trace.c, or in client_events.c. */
static bool describe_received(const struct message *message, struct trace_row *row)
{
    union fields in;
    if (decode_as(message, KIND_EMIT, &emit_schema, &in)) {
        *row = row_of("publish", in.emit.path, in.emit.type, message->body);
        row->delivery = in.emit.delivery;
        row->reason = span_text(in.emit.retain ? "retain" : "");
    } else if (decode_as(message, KIND_SET, &topic_set_schema, &in)) {
        struct span value = message->body;
        if (in.set.expected_bytes > 0 && in.set.expected_bytes <= value.bytes)
            value =
                span_of(value.data + in.set.expected_bytes, value.bytes - in.set.expected_bytes);
        *row = row_of("publish", in.set.path, in.set.type, value);
        row->reason = span_text(in.set.mode == TOPIC_SET_MESSAGE ? "message" : "value");
    } else if (decode_as(message, KIND_SUBSCRIBE, &subscription_schema, &in) ||
               decode_as(message, KIND_UNSUBSCRIBE, &subscription_schema, &in)) {
        *row = row_of(message->kind == KIND_SUBSCRIBE ? "subscribe" : "unsubscribe",
                      in.subscription.selector, 0, span_of(NULL, 0));
        row->delivery = in.subscription.delivery;
        row->group = in.subscription.group;
    } else {
        return false;
    }
    return true;
}

static const char *explain_unsubscribed(uint8_t reason)
{
    switch (reason) {
#define UNSUBSCRIBED_CASE(number, name, text)                                                      \
    case (number):                                                                                 \
        return (text);
        UNSUBSCRIBED_LIST(UNSUBSCRIBED_CASE)
#undef UNSUBSCRIBED_CASE
    default:
        return "";
    }
}

static bool describe_sent(const struct message *message, struct trace_row *row)
{
    union fields out;
    if (decode_as(message, KIND_DELIVER, &emit_delivery_schema, &out) && !out.delivery.is_stub) {
        *row = row_of("deliver", out.delivery.path, out.delivery.type, message->body);
        row->delivery = out.delivery.delivery;
        row->position = out.delivery.position;
        row->reason = span_text(out.delivery.is_redelivery ? "redelivery"
                                : out.delivery.is_replay   ? "retained"
                                : out.delivery.is_group    ? "shared"
                                                           : "");
    } else if (decode_as(message, KIND_UPDATE, &topic_update_schema, &out)) {
        bool is_delta = out.update.base_term != 0 || out.update.from != 0;
        *row = row_of("deliver", out.update.path, is_delta ? 0 : out.update.type, message->body);
        row->reason = span_text(is_delta ? "delta" : out.update.number != 0 ? "message" : "value");
    } else if (decode_as(message, KIND_EMITTED, &emit_result_schema, &out)) {
        *row = (struct trace_row){.event = span_text("confirm")};
        if (out.emitted.dropped > 0)
            row->detail = span_text("subscribers with a full inbox have lost the message");
    } else if (decode_as(message, KIND_TOPIC, &topic_result_schema, &out) &&
               out.written.code == ERROR_OK) {
        *row = (struct trace_row){.event = span_text("confirm")};
    } else if (decode_as(message, KIND_UNSUBSCRIBED, &unsubscribed_schema, &out)) {
        const struct unsubscribed *end = &out.unsubscribed;
        *row = row_of("unsubscribed", end->path.bytes > 0 ? end->path : end->selector, 0,
                      message->body);
        row->reason = span_text(explain_unsubscribed(end->reason));
    } else if (decode_as(message, KIND_RESULT, &result_schema, &out) &&
               out.result.code != ERROR_OK) {
        /* Other texts can quote the shared configuration. */
        *row = (struct trace_row){.event = span_text(TRACE_CALL_FAILED),
                                  .reason = span_text(error_name(out.result.code))};
        if (out.result.code == ERROR_ACCESS_DENIED)
            row->detail = out.result.text;
    } else {
        return false;
    }
    return true;
}

void message_tap_trace(struct sessions *sessions, const struct session *session,
                       const struct message *message)
{
    struct trace_row row;
    if (describe_received(message, &row))
        client_events_trace(sessions, session, row);
}

void message_tap_output(struct sessions *sessions, struct mesh_output *output)
{
    struct tracer *tracer = &sessions->tracer;
    struct trace_row client = {.at_ms = 0};
    struct trace *trace = NULL;
    tracer->receiver = NULL;
    if (output->type != MESH_REPLY || output->channel != CHANNEL_CLIENT)
        return;
    const struct session *session = sessions_of_connection(sessions, output->connection);
    if (session == NULL || session->phase != SESSION_PHASE_OPEN)
        return;
    if (sessions->context->now_ns >= tracer->period_ends_ns) {
        tracer->period_ends_ns = sessions->context->now_ns + PERIOD_MS * MS_NS;
        tracer->examined = 0;
    }
    client_events_identify(sessions, session, &client);
    while ((trace = tracer_next(tracer, trace)) != NULL) {
        if (trace->is_top || tracer_selects_only_ends(&trace->selection))
            continue;
        if (!tracer_selects_client(tracer, &trace->selection, &client, session->properties.subject))
            trace->skipped += trace->selection.budget.is_spent;
        else if (tracer->examined >= EXAMINED_MAX)
            trace->skipped++;
        else
            tracer->receiver = session;
    }
    tracer->frame_bytes = output->bytes;
    if (tracer->receiver != NULL)
        output->content = 0; /* or the daemon would reuse an equal frame, and write none */
}

void message_tap_frame(struct sessions *sessions, const void *frame)
{
    struct tracer *tracer = &sessions->tracer;
    struct reader reader;
    struct message message;
    struct trace_row row;
    enum error error;
    if (tracer->receiver == NULL || frame == NULL)
        return;
    reader_init(&reader, span_of(frame, tracer->frame_bytes));
    (void)reader_take(&reader, ENVELOPE_CLIENT_BYTES);
    for (; message_next(&reader, &message, &error); tracer->examined++) {
        if (message.kind == KIND_REQUEST || message.kind == KIND_REQUESTS)
            trace_deliveries(sessions, &message);
        else if (describe_sent(&message, &row))
            client_events_trace(sessions, tracer->receiver, row);
    }
}
