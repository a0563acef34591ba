#include "daemon/http/json_slice.h"

#include <string.h>

#include "common/utf8.h"
#include "proto/word.h"

static struct span skip_bytes(struct span text, size_t bytes)
{
    return span_of(text.data + bytes, text.bytes - bytes);
}

static struct span skip_blanks(struct span text)
{
    while (text.bytes > 0 && byte_is_blank(*text.data))
        text = skip_bytes(text, 1);
    return text;
}

char json_slice_first_char(struct span json)
{
    json = skip_blanks(json);
    return json.bytes == 0 ? '\0' : (char)*json.data;
}

/* Returns the length of the string at the start, with its quotes. */
static size_t string_bytes(struct span text)
{
    size_t at = 1;
    while (at + 8 <= text.bytes) {
        const uint64_t word = word_load(text.data + at);
        const uint64_t special = (word_equal(word, '"') | word_equal(word, '\\')) & ~word;
        if (special == 0) {
            at += 8;
            continue;
        }
        at += word_first(special);
        if (text.data[at] == '"')
            return at + 1;
        at += 2;
    }
    while (at < text.bytes && text.data[at] != '"')
        at += text.data[at] == '\\' ? 2 : 1;
    return at < text.bytes ? at + 1 : text.bytes;
}

/* Returns the length of the value at the start. */
static size_t value_bytes(struct span text)
{
    size_t at = 0, depth = 0;
    while (at < text.bytes) {
        uint8_t c = text.data[at];
        bool is_end = c == '}' || c == ']';
        if (depth == 0 && (c == ',' || is_end || byte_is_blank(c)))
            break;
        depth += c == '{' || c == '[';
        depth -= is_end;
        at += c == '"' ? string_bytes(skip_bytes(text, at)) : 1;
        if (depth == 0 && (c == '"' || is_end))
            break;
    }
    return at;
}

bool json_slice_next_element(struct span *rest, struct span *value)
{
    struct span text = skip_blanks(*rest);
    if (text.bytes > 0 && (*text.data == '{' || *text.data == '[' || *text.data == ','))
        text = skip_blanks(skip_bytes(text, 1));
    if (text.bytes == 0 || *text.data == '}' || *text.data == ']')
        return false;
    *value = span_of(text.data, value_bytes(text));
    *rest = skip_blanks(skip_bytes(text, value->bytes));
    return true;
}

bool json_slice_next_member(struct span *rest, struct span *name, struct span *value)
{
    struct span string;
    if (!json_slice_next_element(rest, &string))
        return false;
    *name = span_of(string.data + 1, string.bytes - 2);
    struct span text = skip_blanks(skip_bytes(*rest, 1)); /* the colon */
    *value = span_of(text.data, value_bytes(text));
    *rest = skip_bytes(text, value->bytes);
    return true;
}

static unsigned parse_hex4(const uint8_t *digits)
{
    unsigned number = 0;
    for (size_t i = 0; i < 4; i++)
        number = number << 4 | ((digits[i] & 0xfU) + (digits[i] > '9' ? 9 : 0));
    return number;
}

/* Decodes \uXXXX or a surrogate pair, after the backslash. Returns the bytes consumed; 0 for an
 * unpaired surrogate. */
static size_t take_unicode(struct span text, uint8_t **to)
{
    unsigned character = parse_hex4(text.data + 1);
    size_t taken = 5;
    if (character >= 0xdc00 && character < 0xe000)
        return 0;
    if (character >= 0xd800 && character < 0xdc00) {
        if (text.bytes < 11 || text.data[5] != '\\' || text.data[6] != 'u')
            return 0;
        unsigned low = parse_hex4(text.data + 7);
        if (low < 0xdc00 || low >= 0xe000)
            return 0;
        character = 0x10000 + ((character - 0xd800) << 10) + (low - 0xdc00);
        taken = 11;
    }
    *to += utf8_encode(*to, character);
    return taken;
}

/* Copies the text before the next backslash, or up to eight bytes of it, and returns how many. It
 * may write as many bytes as the text has. */
static size_t copy_plain(struct span text, uint8_t *to)
{
    if (text.bytes < 8) {
        *to = *text.data;
        return 1;
    }
    const uint64_t word = word_load(text.data), backslashes = word_equal(word, '\\') & ~word;
    memcpy(to, text.data, 8);
    return backslashes == 0 ? 8 : word_first(backslashes);
}

bool json_slice_text(struct span string, uint8_t *text, struct span *decoded)
{
    static const uint8_t meanings[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                          ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
    struct span rest = span_of(string.data + 1, string.bytes - 2);
    uint8_t *to = text;
    while (rest.bytes > 0) {
        size_t taken = 1;
        if (*rest.data != '\\') {
            taken = copy_plain(rest, to);
            to += taken;
        } else {
            rest = skip_bytes(rest, 1);
            if (*rest.data == 'u')
                taken = take_unicode(rest, &to);
            else
                *to++ = meanings[*rest.data];
        }
        if (taken == 0)
            return false;
        rest = skip_bytes(rest, taken);
    }
    *decoded = span_of(text, (size_t)(to - text));
    return true;
}

bool json_slice_take_text(struct span value, uint8_t **texts, struct span *text)
{
    if (*value.data != '"' || !json_slice_text(value, *texts, text) || !span_is_text(*text))
        return false;
    *texts += text->bytes;
    return true;
}

void json_slice_join_lines(struct bytebuf *out, size_t from)
{
    for (const char *kind = "\n\r"; *kind != '\0' && from < out->bytes; kind++) {
        const char *end = out->data + out->bytes;
        for (char *at = out->data + from; (at = memchr(at, *kind, (size_t)(end - at))) != nullptr;)
            *at++ = ' '; /* strings have none */
    }
}
