/* strbuf.c - fixed-size string builder. */
#include "mesh/base/strbuf.h"

void strbuf_start(struct strbuf *buf, const char *text)
{
    buf->bytes = 0;
    strbuf_add(buf, text);
}

void strbuf_add(struct strbuf *buf, const char *text)
{
    strbuf_add_span(buf, span_text(text));
}

void strbuf_add_span(struct strbuf *buf, struct span text)
{
    text = span_truncated(text, STRBUF_BYTES - buf->bytes);
    if (text.bytes > 0)
        memcpy(buf->text + buf->bytes, text.data, text.bytes);
    buf->bytes += text.bytes;
}

void strbuf_add_number(struct strbuf *buf, uint64_t number)
{
    char digits[20];
    size_t first = sizeof digits;
    do {
        digits[--first] = (char)('0' + number % 10);
        number /= 10;
    } while (number > 0);
    strbuf_add_span(buf, span_of(digits + first, sizeof digits - first));
}

static void append_hex(struct strbuf *buf, uint64_t number)
{
    char digits[16];
    for (size_t i = 0; i < sizeof digits; i++)
        digits[i] = "0123456789abcdef"[(number >> (60 - 4 * i)) & 15];
    strbuf_add_span(buf, span_of(digits, sizeof digits));
}

void strbuf_add_id(struct strbuf *buf, struct session_id id)
{
    append_hex(buf, id.instance);
    strbuf_add(buf, "-");
    append_hex(buf, id.serial);
}

struct span strbuf_span(const struct strbuf *buf)
{
    return span_of(buf->text, buf->bytes);
}
