#include "daemon/http/json_write.h"

#include <inttypes.h>

#include "proto/word.h"

/* Text is escaped in chunks, so that the space for the worst case stays small. */
enum { CHUNK_BYTES = 1024, ESCAPE_BYTES_MAX = 6 };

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

/* Copies text with JSON's escapes, and returns the end of the copy. */
static char *escape_text(struct span text, char *to)
{
    static const char hex[] = "0123456789abcdef";
    for (size_t at = 0; at < text.bytes;) {
        if (at + 8 <= text.bytes) {
            const uint64_t word = word_load(text.data + at);
            const uint64_t special = (word_below(word, 0x20) | word_equal(word, '"') |
                                      word_equal(word, '\\') | word_equal(word, 0x7f)) &
                                     ~word;
            const size_t plain = special == 0 ? 8 : word_first(special);
            memcpy(to, text.data + at, 8);
            at += plain;
            to += plain;
            if (special == 0)
                continue;
        }
        const uint8_t c = text.data[at++];
        if (c < 0x20 || c == 0x7f) {
            const char escape[ESCAPE_BYTES_MAX] = {'\\', 'u', '0', '0', hex[c >> 4], hex[c & 15]};
            memcpy(to, escape, sizeof escape);
            to += sizeof escape;
            continue;
        }
        if (c == '"' || c == '\\')
            *to++ = '\\';
        *to++ = (char)c;
    }
    return to;
}

void json_write_text(struct bytebuf *out, const char *name, struct span text)
{
    json_write_name(out, name);
    bytebuf_append(out, "\"", 1);
    for (size_t at = 0; at < text.bytes; at += CHUNK_BYTES) {
        const size_t bytes = text.bytes - at < CHUNK_BYTES ? text.bytes - at : CHUNK_BYTES;
        if (out->has_failed || !bytebuf_reserve(out, out->bytes + ESCAPE_BYTES_MAX * bytes + 1))
            return;
        const char *end = escape_text(span_of(text.data + at, bytes), out->data + out->bytes);
        out->bytes = (size_t)(end - out->data);
    }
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
