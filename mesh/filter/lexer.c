/* lexer.c - words, quoted strings and punctuation of the filter language. */
#include "mesh/filter/lexer.h"

#include "proto/command.h"

/* Returns the offset of the first NUL or invalid UTF-8 character, which must exist. */
static size_t bad_character(struct span text)
{
    size_t at = 0, bytes;
    while ((bytes = span_character_bytes(span_of(text.data + at, text.bytes - at))) > 0)
        at += bytes;
    return at;
}

bool lexer_start(struct lexer *lexer, struct span text, struct diagnostics *diagnostics)
{
    *lexer = (struct lexer){.text = text, .diagnostics = diagnostics};
    struct strbuf *message;
    if (text.bytes > FILTER_BYTES_MAX) {
        message = filter_diagnostics_add(diagnostics, text, FILTER_BYTES_MAX);
    } else if (!span_is_text(text)) {
        message = filter_diagnostics_add(diagnostics, text, bad_character(text));
        if (message != NULL)
            strbuf_start(message, "a filter must be UTF-8 text without NUL characters");
        return false;
    } else {
        return true;
    }
    if (message != NULL) {
        strbuf_start(message, "a filter has at most ");
        strbuf_add_number(message, FILTER_BYTES_MAX);
        strbuf_add(message, " bytes, and this one has ");
        strbuf_add_number(message, text.bytes);
    }
    return false;
}

/* Returns the kind of a token of one character; TOKEN_WORD for any other. */
static enum token_kind mark_kind(uint8_t byte)
{
    switch (byte) {
    case '(':
        return TOKEN_OPEN;
    case ')':
        return TOKEN_CLOSE;
    case '[':
        return TOKEN_LIST_OPEN;
    case ']':
        return TOKEN_LIST_CLOSE;
    case ',':
        return TOKEN_COMMA;
    case '\'':
    case '"':
        return TOKEN_STRING;
    default:
        return TOKEN_WORD;
    }
}

static size_t word_bytes(struct span text, size_t at)
{
    size_t end = at;
    while (end < text.bytes && !byte_is_blank(text.data[end]) &&
           mark_kind(text.data[end]) == TOKEN_WORD)
        end++;
    return end - at;
}

static bool escape_refuse(struct lexer *lexer, size_t at)
{
    struct strbuf *message = filter_diagnostics_add(lexer->diagnostics, lexer->text, at);
    if (message != NULL)
        strbuf_start(message,
                     "expected ', \" or \\ after the backslash: there are no other escapes");
    return false;
}

static bool string_refuse(struct lexer *lexer, size_t at)
{
    struct strbuf *message = filter_diagnostics_add(lexer->diagnostics, lexer->text, at);
    if (message != NULL)
        strbuf_start(message, "unterminated string: the closing quote is missing");
    return false;
}

/* Measures a string token; *bytes includes both quotes. */
static bool string_measure(struct lexer *lexer, size_t at, size_t *bytes)
{
    static const char escaped[] = {'\'', '"', '\\'};
    struct span text = lexer->text;
    size_t end = at + 1;
    while (end < text.bytes && text.data[end] != text.data[at]) {
        if (text.data[end] != '\\') {
            end++;
        } else if (end + 1 == text.bytes) {
            break;
        } else if (memchr(escaped, text.data[end + 1], sizeof escaped) == NULL) {
            return escape_refuse(lexer, end);
        } else {
            end += 2;
        }
    }
    if (end >= text.bytes || text.data[end] != text.data[at])
        return string_refuse(lexer, at);
    *bytes = end + 1 - at;
    return true;
}

bool lexer_next(struct lexer *lexer, struct token *token)
{
    while (lexer->at < lexer->text.bytes && byte_is_blank(lexer->text.data[lexer->at]))
        lexer->at++;
    size_t at = lexer->at, bytes = 1;
    *token = (struct token){.kind = TOKEN_END, .at = at};
    if (at == lexer->text.bytes)
        return true;
    token->kind = mark_kind(lexer->text.data[at]);
    if (token->kind == TOKEN_WORD)
        bytes = word_bytes(lexer->text, at);
    else if (token->kind == TOKEN_STRING && !string_measure(lexer, at, &bytes))
        return false;
    token->text = span_of(lexer->text.data + at, bytes);
    lexer->at += bytes;
    return true;
}

size_t lexer_unquote(const struct token *token, uint8_t *out)
{
    size_t count = 0;
    for (size_t i = 1; i + 1 < token->text.bytes; i++) {
        if (token->text.data[i] == '\\')
            i++;
        out[count++] = token->text.data[i];
    }
    return count;
}

bool lexer_is_word(const struct token *token, const char *keyword)
{
    if (token->kind != TOKEN_WORD || token->text.bytes != strlen(keyword))
        return false;
    for (size_t i = 0; i < token->text.bytes; i++) {
        uint8_t byte = token->text.data[i];
        if (byte >= 'A' && byte <= 'Z')
            byte = (uint8_t)(byte + ('a' - 'A'));
        if (byte != (uint8_t)keyword[i])
            return false;
    }
    return true;
}
