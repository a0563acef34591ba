/* query.c - COMMAND and RESULT. All verbs share these messages and use different fields. */
#include "client/lib/core/query.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/client.h"
#include "client/lib/core/last_error.h"
#include "client/lib/core/reactor.h"
#include "client/lib/core/slot_table.h"

/* Stores the `versions` field of a RESULT. */
static void query_store_versions(struct config_versions *current, struct span versions)
{
    struct reader reader;
    reader_init(&reader, versions);
    current->count = 0;
    while (reader.left >= SHARED_VERSION_BYTES && current->count < SHARED_CURRENT_MAX)
        current->list[current->count++] = reader_u64(&reader);
}

static void end_query(struct slot *slot, struct weft_result *result)
{
    struct weft_client *client = slot->client;
    weft_result_fn *callback = slot->of.result;
    void *user = slot->user;
    result->took_us = (reactor_now_ns() - slot->started_ns) / 1000;
    if (slot->route == SLOT_FORMER && slot->is_by_id)
        connection_on_former_write_done(client);
    slot_table_release(&client->slots, slot);
    if (!client->is_destroyed && callback != NULL)
        callback(client, result, user);
}

static void on_reply(struct slot *slot, const struct client_error *reply)
{
    struct weft_result result = {
        .error = (enum weft_error)reply->code,
        .text = client_text(reply->text),
        .line = reply->line,
        .column = reply->column,
    };
    result_coverage_of_result(&slot->client->coverage, &(struct result){.code = reply->code});
    end_query(slot, &result);
}

void query_on_result(struct weft_client *client, const struct message *message)
{
    struct slot *slot = slot_table_find(&client->slots, message->correlation, SLOT_COMMAND);
    struct result decoded;
    if (slot == NULL)
        return;
    if (schema_decode(&result_schema, message->fields, &decoded) != ERROR_OK) {
        calls_end(slot, WEFT_INVALID_MESSAGE);
        return;
    }
    bool is_by_id = decoded.nodes_asked == 0 && !session_id_is_none(decoded.session);
    struct weft_result result = {
        .error = (enum weft_error)decoded.code,
        .text = client_text(decoded.text),
        .session = client_id(decoded.session),
        .node = client_text(decoded.node),
        .matched = decoded.matched,
        .applied = decoded.applied,
        .failed = decoded.failed,
        .total = decoded.total,
        .removed = decoded.removed,
        .nodes_asked = decoded.nodes_asked,
        .nodes_answered = decoded.nodes_answered,
        .is_complete = decoded.is_complete || (is_by_id && decoded.code == ERROR_OK),
        .member_state = (enum weft_member_state)decoded.state,
    };
    query_store_versions(&client->config_versions, decoded.versions);
    result_coverage_of_result(&client->coverage, &decoded);
    if (decoded.id.bytes == sizeof result.id)
        memcpy(result.id, decoded.id.data, sizeof result.id);
    if (decoded.nodes_asked > 0) /* the body has one answer per node instead of rows */
        result.nodes = client_rows(message->body);
    else
        result.rows = client_rows(message->body);
    end_query(slot, &result);
}

enum weft_error query_send(struct weft_client *client, struct call *call, weft_result_fn *callback,
                           uint64_t *number)
{
    struct slot *slot = NULL;
    call->slot_kind = SLOT_COMMAND;
    call->on_reply = on_reply;
    enum weft_error error =
        call->is_by_id ? calls_send_in(client, connection_write_buffer(client), call, &slot)
                       : calls_send(client, call, &slot);
    if (error != WEFT_OK)
        return error;
    slot->of.result = callback;
    slot->is_by_id = call->is_by_id;
    if (number != NULL)
        *number = slot_table_number(slot);
    return WEFT_OK;
}

/* Validates the length and encoding of a command's text fields. */
static enum weft_error check_texts(const struct weft_client *client, const struct command *command)
{
    const struct {
        const char *name;
        struct span text;
        size_t bytes_max;
    } texts[] = {
        {"reason", command->text, TEXT_BYTES_MAX},
        {"list of property keys", command->keys, KEYS_BYTES_MAX},
        {"node name", command->node, NAME_BYTES_MAX},
        {"filter", command->filter, FILTER_BYTES_MAX},
        {"permission", command->permission, NAME_BYTES_MAX},
        {"sort key", command->sort, PROPERTY_KEY_BYTES_MAX},
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        if (texts[i].text.bytes > texts[i].bytes_max)
            return last_error_set(client, WEFT_INVALID_ARGUMENT, "the %s has more than %zu bytes",
                                  texts[i].name, texts[i].bytes_max);
        if (!span_is_text(texts[i].text))
            return last_error_set(client, WEFT_INVALID_ARGUMENT, "the %s is not valid UTF-8",
                                  texts[i].name);
    }
    return WEFT_OK;
}

enum weft_error query_send_command(struct weft_client *client, struct command *command,
                                   struct span body, uint32_t timeout_ms, weft_result_fn *callback,
                                   void *user)
{
    command->timeout_ms = timeout_ms > 0 ? timeout_ms : client->options.request_timeout_ms;
    enum weft_error error = check_texts(client, command);
    if (error != WEFT_OK)
        return error;
    struct call call = {
        .kind = KIND_COMMAND,
        .is_by_id = !session_id_is_none(command->session),
        .schema = &command_schema,
        .fields = command,
        .body = body,
        .timeout_ms = command->timeout_ms,
        .user = user,
    };
    return query_send(client, &call, callback, NULL);
}

bool query_next_row(const struct schema *schema, struct weft_rows *rows, void *row)
{
    struct span rest = span_of(rows->data, rows->bytes);
    enum error error = ERROR_OK;
    bool is_row = schema_group_next(schema, &rest, row, &error);
    rows->data = rest.data;
    rows->bytes = is_row ? rest.bytes : 0;
    return is_row;
}
