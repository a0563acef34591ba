#include "daemon/http/json_write.h"

#include <inttypes.h>

void json_write_name(struct bytebuf *out, const char *name)
{
    size_t end = out->bytes;
    while (end > 0 && byte_is_blank((uint8_t)out->data[end - 1])) /* as after "data: " */
        end--;
    if (end > 0 && strchr("{[:", out->data[end - 1]) == NULL)
        bytebuf_append(out, ",", 1);
    if (name != NULL)
        bytebuf_printf(out, "\"%s\":", name);
}

void json_write_key(struct bytebuf *out, struct span key)
{
    json_write_text(out, NULL, key);
    bytebuf_append(out, ":", 1);
}

void json_write_open(struct bytebuf *out, const char *name, char bracket)
{
    json_write_name(out, name);
    bytebuf_append(out, &bracket, 1);
}

void json_write_close(struct bytebuf *out, const char *brackets)
{
    bytebuf_append(out, brackets, strlen(brackets));
}

void json_write_text(struct bytebuf *out, const char *name, struct span text)
{
    size_t from = 0;
    json_write_name(out, name);
    bytebuf_append(out, "\"", 1);
    for (size_t at = 0; at < text.bytes; at++) {
        uint8_t c = text.data[at];
        if (c >= 0x20 && c != '"' && c != '\\' && c != 0x7f)
            continue;
        bytebuf_append(out, text.data + from, at - from);
        bytebuf_printf(out, c == '"' || c == '\\' ? "\\%c" : "\\u%04x", c);
        from = at + 1;
    }
    if (text.bytes > 0) /* an empty span may have no data */
        bytebuf_append(out, text.data + from, text.bytes - from);
    bytebuf_append(out, "\"", 1);
}

void json_write_number(struct bytebuf *out, const char *name, uint64_t number)
{
    json_write_name(out, name);
    bytebuf_printf(out, "%" PRIu64, number);
}

void json_write_bool(struct bytebuf *out, const char *name, bool value)
{
    json_write_name(out, name);
    bytebuf_printf(out, value ? "true" : "false");
}
