#include "mesh/emit/publish/system_events.h"

#include "mesh/base/strbuf.h"
#include "mesh/emit/publish/window.h"
#include "mesh/sessions/session_terms.h"
#include "proto/path.h"
#include "proto/trace.h"

enum {
    LEVEL_BYTES_MAX = 255,
    EVENT_BYTES_MAX = 4096, /* a name and a principal take 1,536 bytes each if all are escaped */
};

/* Returns the host of HOST:PORT or [HOST]:PORT. */
static struct span host_of(struct span address)
{
    size_t end = address.bytes;
    while (end > 0 && address.data[end - 1] != ':')
        end--;
    if (end < 3)
        return address;
    return address.data[0] == '[' ? span_of(address.data + 1, end - 3)
                                  : span_of(address.data, end - 1);
}

static void put_escape(struct writer *writer, const char *prefix, uint8_t byte)
{
    static const char digits[] = "0123456789ABCDEF";
    writer_span(writer, span_text(prefix));
    writer_u8(writer, (uint8_t)digits[byte >> 4]);
    writer_u8(writer, (uint8_t)digits[byte & 15]);
}

/* Writes a name as one level of a path: percent-encoded, and cut between characters if too long. */
static void put_level(struct writer *writer, struct span name)
{
    size_t before = writer->left;
    for (size_t i = 0; i < name.bytes; i++) {
        uint8_t byte = name.data[i];
        if ((byte & 0xc0) != 0x80 && before - writer->left > LEVEL_BYTES_MAX - 4)
            return;
        if (byte < ' ' || strchr("/+#*%", byte) != NULL)
            put_escape(writer, "%", byte);
        else
            writer_u8(writer, byte);
    }
}

static void put_text(struct writer *writer, const char *lead, struct span text)
{
    writer_span(writer, span_text(lead));
    writer_u8(writer, '"');
    for (size_t i = 0; i < text.bytes; i++) {
        if (text.data[i] < ' ' || text.data[i] == '"' || text.data[i] == '\\')
            put_escape(writer, "\\u00", text.data[i]);
        else
            writer_u8(writer, text.data[i]);
    }
    writer_u8(writer, '"');
}

static void put_number(struct writer *writer, const char *lead, uint64_t number)
{
    struct strbuf text;
    strbuf_start(&text, lead);
    strbuf_add_number(&text, number);
    writer_span(writer, strbuf_span(&text));
}

/* Returns EMQX's name of the reason if it has one. */
static const char *reason_of(const struct session *session)
{
    if (session->stats.disconnect_reason == DISCONNECT_KEEPALIVE_TIMEOUT)
        return trace_reason_name(DISCONNECT_KEEPALIVE_TIMEOUT);
    /* The node ends these connections as if they were lost, which must not look like a network
     * failure to the operator who has caused it. */
    if (session->stats.disconnect_reason == DISCONNECT_BY_CONTROLLER)
        return "kicked";
    if (session->stats.disconnect_reason == DISCONNECT_REBALANCED)
        return trace_reason_name(DISCONNECT_REBALANCED);
    switch ((unsigned)session->reason) {
    case CLOSE_REASON_CLOSED_BY_CLIENT:
        return "normal";
    case CLOSE_REASON_CLOSED_BY_CONTROLLER:
        return "kicked";
    case CLOSE_REASON_CONNECTION_LOST:
        return "tcp_closed";
    case CLOSE_REASON_REPLACED:
    case CLOSE_REASON_MOVED:
        return "takenover";
    case CLOSE_REASON_ACCESS_DENIED:
    case CLOSE_REASON_EXPIRED:
        return "not_authorized";
    default:
        return error_close_reason_name(session->reason);
    }
}

static void put_event(struct writer *writer, const struct session *session, uint64_t wall_ms)
{
    enum { VERSION_MQISDP = 3 }; /* MQTT 3.1 has another protocol name in CONNECT */
    uint8_t version = session->terms->mqtt_version;
    put_text(writer, "{\"clientid\":", properties_fixed(&session->properties, KEY_NAME));
    put_text(writer, ",\"username\":", properties_fixed(&session->properties, KEY_PRINCIPAL));
    put_text(writer,
             ",\"ipaddress\":", host_of(properties_fixed(&session->properties, KEY_CLIENT_IP)));
    put_text(writer, ",\"proto_name\":", span_text(version == VERSION_MQISDP ? "MQIsdp" : "MQTT"));
    put_number(writer, ",\"proto_ver\":", version);
    put_number(writer, ",\"connected_at\":", session->connected_event_ms);
    if (sessions_state(session) == SESSION_ACTIVE) {
        put_number(writer, ",\"expiry_interval\":", session->terms->expiry_s);
        writer_span(writer, span_text(",\"clean_start\":"));
        writer_span(writer, span_text(session->terms->is_fresh ? "true" : "false"));
    } else {
        put_number(writer, ",\"disconnected_at\":", wall_ms);
        put_text(writer, ",\"reason\":", span_text(reason_of(session)));
    }
    put_number(writer, ",\"ts\":", wall_ms);
    writer_u8(writer, '}');
}

/* Emits at level 1, so that a persistent subscriber also learns what happened in its absence. */
static void emit_event(struct emitter *emitter, const struct session *session, struct span path)
{
    struct context *context = emitter->env.context;
    uint8_t value[EVENT_BYTES_MAX];
    struct writer writer;
    writer_init(&writer, value, sizeof value);
    put_event(&writer, session, context->wall_ms);
    if (writer.is_bad || emitter->window.bytes >= EMIT_WINDOW_BYTES_MAX) {
        count(context, COUNTER_emit_refused);
        return;
    }
    const struct emit_delivery fields = {.path = path,
                                         .type = VALUE_JSON,
                                         .origin = context->instance,
                                         .seq = window_next_seq(emitter),
                                         .is_event = true};
    struct emit_message *message =
        emit_message_new(&emitter->store.pool, &fields, span_of(value, sizeof value - writer.left),
                         EMIT_AT_LEAST_ONCE, 0);
    struct window_entry *entry = window_add(emitter, message, fields.seq);
    emit_message_release(&emitter->store.pool, message);
    entry->is_answered = true;
    window_enqueue(emitter, entry);
    count(context, COUNTER_emit_accepted);
}

void system_events_update(struct emitter *emitter, struct session *session)
{
    const struct context *context = emitter->env.context;
    bool is_connected = sessions_state(session) == SESSION_ACTIVE;
    uint8_t bytes[PATH_BYTES_MAX] MEMORY_UNINITIALIZED;
    struct writer writer;
    if (session->transport != MESH_TRANSPORT_MQTT || session->terms == NULL ||
        is_connected == (session->connected_event_ms != 0))
        return;
    if (is_connected)
        session->connected_event_ms = context->wall_ms;
    writer_init(&writer, bytes, sizeof bytes);
    writer_span(&writer, span_text(EMIT_SYSTEM_PREFIX));
    put_level(&writer, span_text(context->config->name));
    writer_span(&writer, span_text("/clients/"));
    put_level(&writer, properties_fixed(&session->properties, KEY_NAME));
    writer_span(&writer, span_text(is_connected ? "/connected" : "/disconnected"));
    struct span path = span_of(bytes, sizeof bytes - writer.left);
    if (path_parse(path, &path) == ERROR_OK && interest_index_match(&emitter->index, path) != NULL)
        emit_event(emitter, session, path);
    if (!is_connected)
        session->connected_event_ms = 0;
}
