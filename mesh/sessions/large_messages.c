#include "mesh/sessions/large_messages.h"

#include "mesh/sessions/client_events.h"
#include "mesh/sessions/session_table.h"
#include "proto/emit.h"
#include "proto/kind.h"

uint32_t large_messages_capacity(const struct mesh_config *config)
{
    uint32_t queue = config->session_queue_bytes, inbox = config->inbox_bytes;
    return (queue < inbox ? queue : inbox) / 4;
}

static void log_message(struct sessions *sessions, const struct session *session, const char *why)
{
    struct context *context = sessions->context;
    count(context, COUNTER_messages_too_large);
    if (!log_limiter_admit(&sessions->congested, ~session->id.serial, context->now_ns))
        return;
    struct span address = properties_fixed(&session->properties, KEY_CLIENT_IP);
    const uint64_t values[4] = {session->id.instance, session->id.serial};
    const struct span texts[3] = {session_table_principal(session), address, span_text(why)};
    client_events_log(sessions, session, NOTICE_MESSAGE_TOO_LARGE, values, texts);
}

const char *large_messages_check(struct sessions *sessions, const struct session *session,
                                 const struct message *message, uint32_t cluster_bytes_max)
{
    size_t bytes = MESSAGE_HEADER_BYTES + message->fields.bytes + message->body.bytes;
    const char *why = NULL;
    if (message->kind != KIND_EMIT && message->kind != KIND_SET && message->kind != KIND_REQUEST &&
        message->kind != KIND_RESPONSE && message->kind != KIND_STREAM_DATA)
        why = "only values, messages, requests and responses may exceed 1 MiB";
    else if (bytes > cluster_bytes_max)
        why = "the message exceeds the lowest messages.max_bytes among the cluster's members";
    if (why != NULL)
        log_message(sessions, session, why);
    return why;
}

static const char *describe_limit(const struct session *session)
{
    return session->large_bytes_max == 0
               ? "a message for this client exceeds 1 MiB; upgrade its library"
               : "a stored message is too large for this node's queues; raise messages.max_bytes";
}

void large_messages_report(struct sessions *sessions, const struct session *session)
{
    log_message(sessions, session, describe_limit(session));
}

/* A message of a history moves the client's cursor, so that it is not replayed again. */
static struct topic_missed missed_of(const struct outgoing *message)
{
    struct topic_update update;
    struct emit_delivery delivery;
    if (message->kind == KIND_DELIVER) {
        require(schema_decode(&emit_delivery_schema, message->encoded_fields, &delivery) ==
                ERROR_OK);
        return (struct topic_missed){.path = delivery.path, .count = 1};
    }
    if (message->schema != NULL)
        update = *(const struct topic_update *)message->fields;
    else
        require(schema_decode(&topic_update_schema, message->encoded_fields, &update) == ERROR_OK);
    if (update.number == 0 || update.is_late)
        return (struct topic_missed){.path = update.path, .count = 1};
    return (struct topic_missed){.path = update.path,
                                 .count = 1,
                                 .term = update.term,
                                 .instance = update.instance,
                                 .n = update.n,
                                 .number = update.number};
}

/* A page of this size has a single row. */
static bool page_fits(const struct session *session, struct span page)
{
    struct topic_row row;
    enum error error;
    return schema_group_next(&topic_row_schema, &page, &row, &error) &&
           large_messages_fits(session, row.value.bytes);
}

const struct outgoing *large_messages_replace(struct sessions *sessions,
                                              const struct session *session,
                                              const struct outgoing *message,
                                              struct large_substitute *substitute)
{
    if (message->kind == KIND_UPDATE || message->kind == KIND_DELIVER) {
        substitute->missed = missed_of(message);
        client_events_dropped(
            sessions, &sessions->slots[session->slot],
            (struct drop){.reason = DROP_TOO_LARGE, .path = substitute->missed.path});
        substitute->message = (struct outgoing){
            .kind = KIND_MISSED, .schema = &topic_missed_schema, .fields = &substitute->missed};
    } else if (message->kind == KIND_TOPICS && !page_fits(session, message->body)) {
        substitute->rows = (struct topic_rows){.code = ERROR_LIMIT_REACHED,
                                               .text = span_text(describe_limit(session))};
        substitute->message = (struct outgoing){.kind = KIND_TOPICS,
                                                .correlation = message->correlation,
                                                .schema = &topic_rows_schema,
                                                .fields = &substitute->rows};
    } else {
        return message;
    }
    large_messages_report(sessions, session);
    return &substitute->message;
}
