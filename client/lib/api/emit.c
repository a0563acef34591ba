/* emit.c - emits messages. With a callback, EMIT is a topic write, so it shares their order during
 * a migration and their retries. Without one, it takes neither a slot nor a timer. */
#include "client/lib/api/emit.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/api/hints.h"
#include "client/lib/api/topics.h"
#include "client/lib/client.h"
#include "client/lib/core/arguments.h"
#include "client/lib/core/headers.h"
#include "client/lib/core/last_error.h"

static enum weft_error encode_headers(const struct weft_client *client, struct emit_draft *draft,
                                      const struct weft_emit_options *options)
{
    size_t bytes = 0;
    size_t limit = options->retain ? EMIT_RETAINED_HEADERS_BYTES_MAX : EMIT_HEADERS_BYTES_MAX;
    enum weft_error error =
        headers_measure(client, options->headers, options->headers_count, &bytes);
    if (error != WEFT_OK)
        return error;
    if (bytes > limit)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the headers exceed %zu KiB, the limit %s retain", limit / 1024,
                              options->retain ? "with" : "without");
    if (bytes > sizeof draft->headers && (draft->memory = malloc(bytes)) == NULL)
        return WEFT_OVERLOADED;
    draft->fields.headers =
        headers_write(options->headers, options->headers_count,
                      draft->memory == NULL ? draft->headers : draft->memory, bytes);
    return WEFT_OK;
}

/* ---- emitting ---- */

enum weft_error emit_init_draft(const struct weft_client *client, struct emit_draft *draft,
                                const char *path, const struct weft_value *value,
                                const struct weft_emit_options *options)
{
    static const struct weft_emit_options defaults;
    if (options == NULL)
        options = &defaults;
    draft->memory = NULL;
    draft->fields = (struct emit){.delivery = (uint8_t)options->delivery,
                                  .ttl_ms = options->ttl_ms,
                                  .retain = options->retain,
                                  .clears = options->retain && value == NULL};
    if (!arguments_normalize_path(path, &draft->fields.path))
        return last_error_path(client, path);
    if (memcmp(options->reserved, defaults.reserved, sizeof defaults.reserved) != 0)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "the reserved emit options are not 0; zero the struct first");
    if ((unsigned)options->delivery >= EMIT_LEVELS)
        return last_error_set(client, WEFT_INVALID_ARGUMENT, "delivery must be 0, 1 or 2");
    if (options->ttl_ms != 0 &&
        (options->ttl_ms < EMIT_TTL_MS_MIN || options->ttl_ms > EMIT_TTL_MS_MAX))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "a TTL of %" PRIu64 " ms is not from 1 s to 10 years",
                              options->ttl_ms);
    enum weft_error error =
        calls_value_check(client, value, draft->number, &draft->fields.type, &draft->body);
    if (error != WEFT_OK)
        return error;
    if (draft->body.bytes > LARGE_MESSAGE_BYTES_MAX)
        return WEFT_LIMIT_REACHED;
    return options->headers_count == 0 ? WEFT_OK : encode_headers(client, draft, options);
}

void emit_clear_draft(struct emit_draft *draft)
{
    free(draft->memory);
}

static enum weft_error send_unanswered(struct weft_client *client, const struct emit_draft *draft)
{
    struct send_buffer *buffer = connection_write_buffer(client);
    size_t bytes = message_measure(&emit_schema, &draft->fields) + draft->body.bytes;
    enum weft_error error = calls_check(client, bytes);
    if (error != WEFT_OK)
        return error;
    if (!send_buffer_has_space(buffer, bytes) ||
        !send_buffer_put(buffer, &emit_schema, &draft->fields, KIND_EMIT, SEND_BUFFER_UNANSWERED,
                         draft->body))
        return WEFT_OVERLOADED;
    reactor_make_ready(client->context, client);
    return WEFT_OK;
}

static void on_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_topic_result result = {.error = (enum weft_error)reply->code,
                                       .text = client_text(reply->text)};
    topics_end_write(slot, &result);
}

static enum weft_error send_draft(struct weft_client *client, const struct emit_draft *draft,
                                  uint32_t timeout_ms, weft_topic_result_fn *callback, void *user)
{
    if (callback == NULL && draft->fields.delivery == EMIT_AT_MOST_ONCE)
        return send_unanswered(client, draft);
    struct call call = {
        .kind = KIND_EMIT,
        .schema = &emit_schema,
        .fields = &draft->fields,
        .body = draft->body,
        .timeout_ms = timeout_ms,
        .on_reply = on_reply,
        .user = user,
    };
    return topics_send_write(client, &call, callback);
}

static enum weft_error send_message(struct weft_client *client, const char *path,
                                    const struct weft_value *value,
                                    const struct weft_emit_options *options, bool with_sender,
                                    weft_topic_result_fn *callback, void *user)
{
    struct emit_draft draft;
    enum weft_error error = emit_init_draft(client, &draft, path, value, options);
    if (error != WEFT_OK)
        return error;
    draft.fields.with_sender = with_sender;
    error = send_draft(client, &draft, options == NULL ? 0 : options->timeout_ms, callback, user);
    emit_clear_draft(&draft);
    return error;
}

enum weft_error weft_emit(struct weft_client *client, const char *path,
                          const struct weft_value *value, const struct weft_emit_options *options,
                          weft_topic_result_fn *callback, void *user)
{
    return send_message(client, path, value, options, false, callback, user);
}

enum weft_error weft_emit_with_sender(struct weft_client *client, const char *path,
                                      const struct weft_value *value,
                                      const struct weft_emit_options *options,
                                      weft_topic_result_fn *callback, void *user)
{
    return send_message(client, path, value, options, true, callback, user);
}

/* ---- results ---- */

void emit_on_result(struct weft_client *client, const struct message *message)
{
    struct slot *slot = slot_table_find(&client->slots, message->correlation, SLOT_TOPIC);
    struct emit_result decoded;
    if (slot == NULL)
        return;
    if (schema_decode(&emit_result_schema, message->fields, &decoded) != ERROR_OK) {
        calls_end(slot, WEFT_INVALID_MESSAGE);
        return;
    }
    struct weft_topic_result result = {.dropped = decoded.dropped};
    topics_end_write(slot, &result);
}

void emit_on_refusal(struct weft_client *client, const struct client_error *reply)
{
    char message[TEXT_BYTES_MAX + 128];
    const struct weft_text text = client_text(reply->text);
    (void)snprintf(message, sizeof message, "an emitted message was refused: %s: %.*s",
                   weft_error_name((enum weft_error)reply->code), (int)text.bytes,
                   text.bytes == 0 ? "" : text.data);
    hints_report(client, message);
}

void emit_note_loss(struct weft_client *client)
{
    if (!client->closing.has_lost_emits)
        hints_report(client, "emitted messages of level 0 may be lost: the connection ended before "
                             "the node confirmed them");
    client->closing.has_lost_emits = true;
}
