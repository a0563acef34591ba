/* parser.c - an operator-precedence parser with an explicit stack of one level per open
 * parenthesis, so that no input causes recursion.
 *
 *     a level:  either or ... or both and ... and [not ... operand]
 *
 * `either` is the part to the left of the last `or`, and `both` the part between that and the last
 * `and`. A parenthesis is printed at once, and removed when it closes if precedence does not need
 * it. That depends on what precedes it, what it contains, and whether `and` follows.
 *
 * The first syntax error stops the parser. Invalid regular expressions do not, so that all of them
 * are reported together. */
#include "mesh/filter/parser.h"

#include "mesh/filter/client_ip.h"
#include "mesh/filter/lexer.h"
#include "mesh/filter/roles.h"

/* The canonical text has lower-case keywords (except hasRoles), `is` for `eq`, single quotes,
 * bracketed lists and single spaces. No filter of FILTER_BYTES_MAX overflows its buffer; one that
 * did would be rejected as too long. */

static void print_span(struct program_builder *builder, struct span words)
{
    if (words.bytes > PROGRAM_CANONICAL_MAX - builder->canonical_bytes) {
        builder->canonical_bytes = PROGRAM_CANONICAL_MAX;
        return;
    }
    if (words.bytes > 0)
        memcpy(&builder->canonical[builder->canonical_bytes], words.data, words.bytes);
    builder->canonical_bytes += (uint32_t)words.bytes;
}

static void print_text(struct program_builder *builder, const char *words)
{
    print_span(builder, span_text(words));
}

/* Adds a string in single quotes, with \' and \\. */
static void print_quoted(struct program_builder *builder, struct span value)
{
    size_t from = 0;
    print_text(builder, "'");
    for (size_t i = 0; i < value.bytes; i++) {
        if (value.data[i] != '\'' && value.data[i] != '\\')
            continue;
        print_span(builder, span_of(value.data + from, i - from));
        print_text(builder, "\\");
        from = i;
    }
    print_span(builder, span_of(value.data + from, value.bytes - from));
    print_text(builder, "'");
}

/* Removes a redundant parenthesis. O(bytes after it). */
static void unprint_byte(struct program_builder *builder, uint32_t at)
{
    memmove(&builder->canonical[at], &builder->canonical[at + 1],
            builder->canonical_bytes - at - 1);
    builder->canonical_bytes--;
}

/* The weakest operator in a level. */
enum level_kind { LEVEL_SINGLE, LEVEL_AND, LEVEL_OR };

struct level {
    struct program_part either, both;
    bool has_either, has_both;
    enum level_kind kind;
    uint32_t nots;    /* before its parenthesis; in the innermost level, before the operand */
    uint32_t open_at; /* where its parenthesis is in the canonical text */
};

struct parser {
    struct program_builder *builder;
    struct patterns *patterns;
    struct diagnostics *diagnostics;
    struct lexer lexer;
    struct token token;
    uint32_t nesting;   /* parentheses and nots around the current position */
    uint32_t innermost; /* the current level */
    struct level levels[FILTER_NESTING_MAX + 1];
    bool is_out_of_memory;
    struct strbuf surplus; /* absorbs surplus diagnostics; never read */
};

enum { FOUND_BYTES_MAX = 48 }; /* of the text that a diagnostic quotes */

static struct strbuf *add_diagnostic(struct parser *parser, size_t at)
{
    struct strbuf *message = filter_diagnostics_add(parser->diagnostics, parser->lexer.text, at);
    return message != NULL ? message : &parser->surplus;
}

static bool advance(struct parser *parser)
{
    return lexer_next(&parser->lexer, &parser->token);
}

static void add_found(struct strbuf *message, const struct token *token)
{
    struct span found = span_truncated(token->text, FOUND_BYTES_MAX);
    if (token->kind == TOKEN_END) {
        strbuf_add(message, "the end of the filter");
        return;
    }
    strbuf_add_span(message, found);
    if (found.bytes < token->text.bytes)
        strbuf_add(message, "...");
}

/* Reports that something else was expected. Always returns false. */
static bool report_expected(struct parser *parser, const char *expected)
{
    struct strbuf *message = add_diagnostic(parser, parser->token.at);
    strbuf_start(message, "expected ");
    strbuf_add(message, expected);
    strbuf_add(message, ", found ");
    add_found(message, &parser->token);
    return false;
}

/* Counts one more parenthesis or `not`. Returns false with a diagnostic if there are too many. */
static bool nest(struct parser *parser)
{
    if (parser->nesting < FILTER_NESTING_MAX) {
        parser->nesting++;
        return true;
    }
    struct strbuf *message = add_diagnostic(parser, parser->token.at);
    strbuf_start(message, "a term can be nested in at most ");
    strbuf_add_number(message, FILTER_NESTING_MAX);
    strbuf_add(message, " parentheses and nots");
    return false;
}

/* Returns where the next string is written. */
static uint8_t *strings_end(struct parser *parser)
{
    return &parser->builder->strings[parser->builder->strings_bytes];
}

/* Writes a role as in a set of roles: " and \ escaped, ' not. Returns its bytes. */
static uint32_t role_write(const struct token *token, uint8_t *out)
{
    uint32_t count = 0;
    for (size_t i = 1; i + 1 < token->text.bytes; i++) {
        if (token->text.data[i] == '\\')
            i++;
        if (token->text.data[i] == '"' || token->text.data[i] == '\\')
            out[count++] = '\\';
        out[count++] = token->text.data[i];
    }
    return count;
}

/* Brings a value that $Roles is compared with into canonical form. A text with too many roles stays
 * as it is, and equals no session's. */
static uint32_t role_text_write(uint8_t *out, uint32_t bytes)
{
    struct role_set roles;
    if (!roles_set_parse(&roles, span_of(out, bytes)))
        return bytes;
    uint32_t canonical = (uint32_t)roles_set_measure(&roles);
    roles_set_write(&roles, out + bytes);
    memmove(out, out + bytes, canonical);
    return canonical;
}

/* Respells an address as $ClientIP has it, which is at most twice as long as its token. */
static uint32_t address_write(uint8_t *out, uint32_t bytes)
{
    struct client_ip address;
    if (!client_ip_parse(span_of(out, bytes), &address))
        return bytes;
    memcpy(out, address.text, address.bytes);
    return address.bytes;
}

/* Takes a string as the next value of the last step. */
static bool take_value(struct parser *parser, const char *expected)
{
    struct program_builder *builder = parser->builder;
    const struct program_step *step = &builder->steps[builder->steps_count - 1];
    if (parser->token.kind != TOKEN_STRING)
        return report_expected(parser, expected);
    uint8_t *out = strings_end(parser);
    uint32_t bytes = (uint32_t)lexer_unquote(&parser->token, out);
    print_quoted(builder, span_of(out, bytes));
    if (step->test == PROGRAM_HAS_ROLES)
        bytes = role_write(&parser->token, out);
    else if (step->key == KEY_ROLES)
        bytes = role_text_write(out, bytes);
    else if (step->key == KEY_CLIENT_IP)
        bytes = address_write(out, bytes);
    program_value_add(builder, bytes);
    return advance(parser);
}

/* set = "[" string { "," string } "]" */
static bool take_set(struct parser *parser)
{
    if (parser->token.kind != TOKEN_LIST_OPEN)
        return report_expected(parser, "a list such as ['a', 'b']");
    print_text(parser->builder, "[");
    if (!advance(parser) || !take_value(parser, "a quoted string"))
        return false;
    while (parser->token.kind == TOKEN_COMMA) {
        print_text(parser->builder, ", ");
        if (!advance(parser) || !take_value(parser, "a quoted string"))
            return false;
    }
    if (parser->token.kind != TOKEN_LIST_CLOSE)
        return report_expected(parser, ", or ]");
    print_text(parser->builder, "]");
    program_values_sort(parser->builder);
    return advance(parser);
}

/* roles = "[" rolelist "]" | rolelist ; rolelist = string { [ "," ] string } */
static bool take_roles(struct parser *parser)
{
    bool has_bracket = parser->token.kind == TOKEN_LIST_OPEN;
    print_text(parser->builder, "[");
    if (has_bracket && !advance(parser))
        return false;
    if (!take_value(parser, has_bracket ? "a role in quotes" : "a role in quotes, or ["))
        return false;
    while (parser->token.kind == TOKEN_COMMA || parser->token.kind == TOKEN_STRING) {
        print_text(parser->builder, ", ");
        if (parser->token.kind == TOKEN_COMMA && !advance(parser))
            return false;
        if (!take_value(parser, "a role in quotes"))
            return false;
    }
    if (has_bracket && parser->token.kind != TOKEN_LIST_CLOSE)
        return report_expected(parser, "a role in quotes, or ]");
    print_text(parser->builder, "]");
    program_values_sort(parser->builder);
    return !has_bracket || advance(parser);
}

/* Compiles a pattern for the last test. Reports an invalid one and returns true, so that parsing
 * continues. Returns false without memory, or if the patterns are too large. */
static bool pattern_add(struct parser *parser, size_t at, struct span text)
{
    struct program_builder *builder = parser->builder;
    struct strbuf reason;
    struct pattern *pattern = regex_new(parser->patterns, text, &reason);
    if (pattern == NULL && reason.bytes == 0) {
        parser->is_out_of_memory = true;
        return false;
    }
    if (pattern == NULL) {
        struct strbuf *message = add_diagnostic(parser, at);
        strbuf_start(message, "invalid regular expression: ");
        strbuf_add_span(message, strbuf_span(&reason));
        return true;
    }
    builder->steps[builder->steps_count - 1].first = builder->patterns_count;
    builder->patterns[builder->patterns_count++] = pattern;
    builder->patterns_bytes += regex_bytes(pattern);
    if (builder->patterns_bytes <= FILTER_PATTERN_BYTES_MAX)
        return true;
    struct strbuf *message = add_diagnostic(parser, at);
    strbuf_start(message, "the regular expressions of one filter have at most ");
    strbuf_add_number(message, FILTER_PATTERN_BYTES_MAX);
    strbuf_add(message, " bytes when compiled");
    return false;
}

static bool take_pattern(struct parser *parser)
{
    if (parser->token.kind != TOKEN_STRING)
        return report_expected(parser, "a quoted regular expression");
    size_t at = parser->token.at;
    uint8_t *out = strings_end(parser); /* the program does not keep the text */
    struct span text = span_of(out, lexer_unquote(&parser->token, out));
    print_quoted(parser->builder, text);
    return pattern_add(parser, at, text) && advance(parser);
}

/* Adds a test, and prints the beginning of its text. */
static void step_begin(struct parser *parser, enum program_test test, const char *words,
                       struct span key, const char *operator)
{
    print_text(parser->builder, words);
    print_span(parser->builder, key);
    print_text(parser->builder, operator);
    (void)program_step_add(parser->builder, test, key);
}

/* key ( is | eq | ne | in | matches ) ..; sets *is_ne if the exits must be exchanged. */
static bool take_comparison(struct parser *parser, bool *is_ne)
{
    struct span key = parser->token.text;
    if (!advance(parser))
        return false;
    const struct token *token = &parser->token;
    *is_ne = lexer_is_word(token, "ne");
    if (*is_ne || lexer_is_word(token, "is") || lexer_is_word(token, "eq")) {
        step_begin(parser, PROGRAM_IS, "", key, *is_ne ? " ne " : " is ");
        return advance(parser) && take_value(parser, "a quoted string");
    }
    if (lexer_is_word(token, "in")) {
        step_begin(parser, PROGRAM_IN, "", key, " in ");
        return advance(parser) && take_set(parser);
    }
    if (lexer_is_word(token, "matches")) {
        step_begin(parser, PROGRAM_MATCHES, "", key, " matches ");
        return advance(parser) && take_pattern(parser);
    }
    return report_expected(parser, "is, eq, ne, in or matches after a key");
}

static bool take_has(struct parser *parser)
{
    if (!advance(parser))
        return false;
    if (parser->token.kind != TOKEN_WORD)
        return report_expected(parser, "a key without quotes");
    step_begin(parser, PROGRAM_HAS, "has ", parser->token.text, "");
    return advance(parser);
}

static bool take_term(struct parser *parser, bool *is_ne)
{
    const struct token *token = &parser->token;
    static const struct span no_key = {0};
    *is_ne = false;
    if (token->kind != TOKEN_WORD || lexer_is_word(token, "and") || lexer_is_word(token, "or"))
        return report_expected(parser, "a term such as tier is 'gold', or all for every session");
    if (parser->builder->steps_count == FILTER_TERMS_MAX) {
        struct strbuf *message = add_diagnostic(parser, token->at);
        strbuf_start(message, "a filter has at most ");
        strbuf_add_number(message, FILTER_TERMS_MAX);
        strbuf_add(message, " terms");
        return false;
    }
    if (lexer_is_word(token, "all")) {
        step_begin(parser, PROGRAM_ALL, "all", no_key, "");
        return advance(parser);
    }
    if (lexer_is_word(token, "has"))
        return take_has(parser);
    if (lexer_is_word(token, "hasroles")) {
        step_begin(parser, PROGRAM_HAS_ROLES, "hasRoles ", no_key, "");
        return advance(parser) && take_roles(parser);
    }
    return take_comparison(parser, is_ne);
}

static struct level *level_innermost(struct parser *parser)
{
    return &parser->levels[parser->innermost];
}

/* Adds a finished operand to the innermost level, and applies the nots before it. */
static void operand_done(struct parser *parser, struct program_part part)
{
    struct level *level = level_innermost(parser);
    if (level->nots % 2 == 1)
        part = program_not(part);
    parser->nesting -= level->nots;
    level->nots = 0;
    level->both = level->has_both ? program_join(parser->builder, level->both, part) : part;
    level->has_both = true;
}

static bool level_open(struct parser *parser)
{
    if (!nest(parser))
        return false;
    parser->levels[++parser->innermost] =
        (struct level){.open_at = parser->builder->canonical_bytes};
    print_text(parser->builder, "(");
    return advance(parser);
}

/* Ends the part on the left of an `or`, or a whole level, and returns it. */
static struct program_part level_part(struct parser *parser, struct level *level)
{
    struct program_part part = level->both;
    if (level->has_either)
        part = program_join(parser->builder, level->either, part);
    level->has_both = false;
    return part;
}

/* Returns whether a closed parenthesis is needed; the token after it was read. */
static bool level_needs_parenthesis(const struct parser *parser, const struct level *level,
                                    const struct level *outer)
{
    if (level->kind == LEVEL_OR && (outer->has_both || lexer_is_word(&parser->token, "and")))
        return true;
    return level->kind != LEVEL_SINGLE && outer->nots > 0;
}

static bool level_close(struct parser *parser)
{
    struct level *level = level_innermost(parser);
    if (parser->innermost == 0)
        return report_expected(parser, "and, or, or the end of the filter");
    struct level *outer = &parser->levels[parser->innermost - 1];
    struct program_part part = level_part(parser, level);
    if (!advance(parser))
        return false;
    if (level_needs_parenthesis(parser, level, outer)) {
        print_text(parser->builder, ")");
    } else {
        unprint_byte(parser->builder, level->open_at);
        if (level->kind > outer->kind)
            outer->kind = level->kind;
    }
    parser->innermost--;
    parser->nesting--;
    operand_done(parser, part);
    return true;
}

/* { "(" | not } term */
static bool take_operand(struct parser *parser)
{
    bool is_ne;
    for (;;) {
        bool is_not = lexer_is_word(&parser->token, "not");
        if (is_not) {
            if (!nest(parser))
                return false;
            level_innermost(parser)->nots++;
            print_text(parser->builder, "not ");
        } else if (parser->token.kind != TOKEN_OPEN) {
            break;
        }
        if (is_not ? !advance(parser) : !level_open(parser))
            return false;
    }
    if (!take_term(parser, &is_ne))
        return false;
    struct program_part part = program_part_of_step(parser->builder);
    operand_done(parser, is_ne ? program_not(part) : part);
    return true;
}

static bool take_operator(struct parser *parser, bool is_and)
{
    struct level *level = level_innermost(parser);
    enum level_kind kind = is_and ? LEVEL_AND : LEVEL_OR;
    if (kind > level->kind)
        level->kind = kind;
    print_text(parser->builder, is_and ? " and " : " or ");
    if (is_and) {
        program_right_of_and(parser->builder, &level->both);
    } else {
        level->either = level_part(parser, level);
        level->has_either = true;
        program_right_of_or(parser->builder, &level->either);
    }
    return advance(parser);
}

/* { ")" } ( and | or | end ); *is_end */
static bool take_after_operand(struct parser *parser, bool *is_end)
{
    *is_end = false;
    while (parser->token.kind == TOKEN_CLOSE) {
        if (!level_close(parser))
            return false;
    }
    bool is_and = lexer_is_word(&parser->token, "and");
    if (is_and || lexer_is_word(&parser->token, "or"))
        return take_operator(parser, is_and);
    if (parser->innermost > 0)
        return report_expected(parser, "and, or, or )");
    if (parser->token.kind != TOKEN_END)
        return report_expected(parser, "and, or, or the end of the filter");
    *is_end = true;
    return true;
}

static bool take_filter(struct parser *parser)
{
    bool is_end = false;
    if (!advance(parser))
        return false;
    if (parser->token.kind == TOKEN_END) {
        strbuf_start(add_diagnostic(parser, parser->token.at),
                     "the filter is empty; use all to match every session");
        return false;
    }
    while (!is_end) {
        if (!take_operand(parser) || !take_after_operand(parser, &is_end))
            return false;
    }
    program_end(parser->builder, level_part(parser, &parser->levels[0]));
    if (parser->builder->canonical_bytes <= FILTER_BYTES_MAX)
        return true;
    struct strbuf *message = add_diagnostic(parser, parser->token.at);
    strbuf_start(message, "the canonical form of a filter has at most ");
    strbuf_add_number(message, FILTER_BYTES_MAX);
    strbuf_add(message, " bytes, and this one is longer");
    return false;
}

enum error parser_run(struct program_builder *builder, struct patterns *patterns, struct span text,
                      struct diagnostics *diagnostics)
{
    struct parser parser = {.builder = builder, .patterns = patterns, .diagnostics = diagnostics};
    if (lexer_start(&parser.lexer, text, diagnostics))
        (void)take_filter(&parser);
    if (parser.is_out_of_memory)
        return ERROR_LIMIT_REACHED;
    return diagnostics->count == 0 ? ERROR_OK : ERROR_INVALID_FILTER;
}
