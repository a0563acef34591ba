/* named.c - the options of a named session. They become part of every HELLO; the session is then
 * continued by its name, never by a token. */
#include <stdlib.h>
#include <string.h>

#include "client/lib/api/emit.h"
#include "client/lib/client.h"
#include "client/lib/core/last_error.h"

static enum weft_error check_is_new(const struct weft_client *client, const char *function)
{
    if (client->state == CLIENT_WAITING && client->node[0] == '\0')
        return WEFT_OK;
    return last_error_set(client, WEFT_INVALID_ARGUMENT, "call %s before the client connects",
                          function);
}

enum weft_error weft_set_name(struct weft_client *client, const char *name, uint32_t expiry_s,
                              bool fresh)
{
    const struct span text = span_text(name);
    enum weft_error error = check_is_new(client, "weft_set_name");
    if (error != WEFT_OK)
        return error;
    if (name == NULL || text.bytes == 0 || text.bytes > SESSION_NAME_BYTES_MAX ||
        !span_is_text(text))
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "a session's name must be 1 to %d bytes of UTF-8",
                              SESSION_NAME_BYTES_MAX);
    char *copy = strdup(name);
    if (copy == NULL)
        return WEFT_OVERLOADED;
    free(client->named.name);
    client->named.name = copy;
    client->hello.name = span_text(copy);
    client->hello.expiry_s = expiry_s;
    client->hello.is_fresh = fresh;
    client->hello.reconnect_ms = 0;
    return WEFT_OK;
}

static enum weft_error store_will(struct weft_client *client, const struct emit_draft *draft,
                                  uint32_t delay_s)
{
    size_t fields_bytes = 4 + schema_measure(&emit_schema, &draft->fields);
    if (fields_bytes > WILL_FIELDS_BYTES_MAX || draft->body.bytes > WILL_VALUE_BYTES_MAX)
        return last_error_set(client, WEFT_INVALID_ARGUMENT,
                              "a will has at most %d KiB of value, and %d KiB of path and headers",
                              WILL_VALUE_BYTES_MAX / 1024, WILL_FIELDS_BYTES_MAX / 1024);
    uint8_t *memory = malloc(fields_bytes + draft->body.bytes);
    if (memory == NULL)
        return WEFT_OVERLOADED;
    struct writer writer;
    writer_init(&writer, memory, fields_bytes + draft->body.bytes);
    schema_group_encode(&emit_schema, &draft->fields, &writer);
    writer_span(&writer, draft->body);
    free(client->named.will);
    client->named.will = memory;
    client->hello.will = span_of(memory, fields_bytes);
    client->hello.will_value = span_of(memory + fields_bytes, draft->body.bytes);
    client->hello.will_delay_s = delay_s;
    return WEFT_OK;
}

enum weft_error weft_set_will(struct weft_client *client, const char *path,
                              const struct weft_value *value,
                              const struct weft_emit_options *options, uint32_t delay_s)
{
    struct emit_draft draft;
    enum weft_error error = check_is_new(client, "weft_set_will");
    if (error == WEFT_OK && client->named.name == NULL)
        error = last_error_set(client, WEFT_INVALID_ARGUMENT,
                               "a will needs a named session: call weft_set_name first");
    if (error != WEFT_OK ||
        (error = emit_init_draft(client, &draft, path, value, options)) != WEFT_OK)
        return error;
    error = store_will(client, &draft, delay_s);
    emit_clear_draft(&draft);
    return error;
}

bool weft_is_resumed(const struct weft_client *client)
{
    return client->named.is_resumed;
}
