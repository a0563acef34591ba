#include "daemon/http/api_values.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/http/json_base64.h"
#include "daemon/http/json_slice.h"
#include "daemon/http/json_write.h"
#include "proto/value.h"

/* Puts an integer or a double into the message. */
static const char *put_number(struct span text, uint8_t type, struct api_message *message)
{
    char copied[64], *end = copied;
    if (text.bytes == 0 || text.bytes >= sizeof copied || memchr(text.data, 0, text.bytes) != NULL)
        return "the value is not a number of that type";
    memcpy(copied, text.data, text.bytes);
    copied[text.bytes] = '\0';
    errno = 0;
    if (type == VALUE_DOUBLE) {
        double number = strtod(copied, &end);
        errno = isfinite(number) ? 0 : ERANGE; /* one near 0 may be inexact */
        memcpy(message->number, &number, sizeof number);
    } else {
        int64_t number = strtoll(copied, &end, 10);
        memcpy(message->number, &number, sizeof number);
    }
    if (end == copied || *end != '\0' || errno != 0)
        return "the value is not a number of that type";
    message->body = span_of(message->number, sizeof message->number);
    return NULL;
}

static const char *put_bytes(struct span text, struct api_message *message)
{
    return json_base64_decode(text, message->memory, &message->body)
               ? NULL
               : "a binary value must be a base64 string";
}

const char *api_values_encode(const struct api_params *params, uint8_t *type,
                              struct api_message *message)
{
    static const char *const types[] = {NULL, "json", "string", "binary", "int64", "double"};
    struct span text = params->value;
    bool is_whole_body = params->value_type != 0;
    if (!is_whole_body && text.bytes == 0) { /* an erasure, a clearing emit, or a request */
        *type = VALUE_BINARY;
        message->body = text;
        return NULL;
    }
    bool is_string = text.bytes > 0 && *text.data == '"';
    *type = is_whole_body ? (uint8_t)params->value_type : is_string ? VALUE_STRING : VALUE_JSON;
    if (api_params_have(params, PARAM_TYPE)) {
        *type = VALUE_JSON;
        while (*type <= VALUE_DOUBLE && !span_equal(params->type, span_text(types[*type])))
            (*type)++;
    }
    if (*type > VALUE_DOUBLE)
        return "type must be json, string, binary, int64 or double";
    message->body = text;
    if (is_whole_body && *type >= VALUE_INT64)
        return put_number(span_trimmed(text), *type, message);
    if (is_whole_body)
        return value_validate(*type, text);
    if (*type == VALUE_JSON)
        return NULL;
    if (!is_string)
        return *type >= VALUE_INT64 ? put_number(text, *type, message)
                                    : "a value of this type must be a string";
    message->memory = malloc(text.bytes + 1);
    if (message->memory == NULL)
        return "the node has no memory for the value";
    if (!json_slice_text(text, message->memory, &text))
        return "the value contains an unpaired surrogate";
    message->body = text;
    if (*type == VALUE_STRING)
        return NULL;
    return *type == VALUE_BINARY ? put_bytes(text, message) : put_number(text, *type, message);
}

/* The core does not validate handlers'
 * responses or presence data, and invalid JSON or text could alter the whole response. */
void api_values_add(struct bytebuf *out, const char *name, unsigned type, struct span body)
{
    if ((type == VALUE_JSON || type == VALUE_STRING) && value_validate(type, body) != NULL)
        type = VALUE_BINARY;
    json_write_name(out, name);
    if (type == VALUE_JSON) {
        bytebuf_append(out, body.data, body.bytes);
    } else if (type == VALUE_STRING) {
        json_write_text(out, NULL, body);
    } else if (type == VALUE_INT64 && body.bytes == 8) {
        int64_t number;
        memcpy(&number, body.data, sizeof number);
        bytebuf_printf(out, "%" PRId64, number);
    } else if (type == VALUE_DOUBLE && body.bytes == 8) {
        double number;
        memcpy(&number, body.data, sizeof number);
        bytebuf_printf(out, isfinite(number) ? "%.17g" : "null", number);
    } else {
        json_base64_write(out, body);
        json_write_text(out, "type", span_text("binary"));
    }
}

void api_values_add_session(struct bytebuf *out, const char *name, struct session_id id)
{
    json_write_name(out, name);
    bytebuf_printf(out, "\"%016" PRIx64 "-%016" PRIx64 "\"", id.instance, id.serial);
}

void api_values_add_nodes(struct bytebuf *out, const char *name, struct span nodes)
{
    if (nodes.bytes == 0)
        return;
    json_write_open(out, name, '[');
    for (size_t start = 0, end = 0; end <= nodes.bytes; end++) {
        if (end < nodes.bytes && nodes.data[end] != ',')
            continue;
        json_write_text(out, NULL, span_of(nodes.data + start, end - start));
        start = end + 1;
    }
    json_write_close(out, "]");
}
