/* terms.c - iterates over the terms in the text of a valid filter. */
#include "mesh/filter/terms.h"

#include "mesh/base/require.h"

static void advance(struct terms *terms)
{
    require(lexer_next(&terms->lexer, &terms->token));
}

void terms_start(struct terms *terms, struct span text)
{
    *terms = (struct terms){.lexer = {.text = text}};
    advance(terms);
}

static enum term_neighbor neighbor_of(const struct token *token)
{
    if (lexer_is_word(token, "or"))
        return TERM_OR;
    if (lexer_is_word(token, "and"))
        return TERM_AND;
    return lexer_is_word(token, "not") ? TERM_NOT : TERM_EDGE;
}

static enum term_operator operator_of(const struct token *token)
{
    if (lexer_is_word(token, "is") || lexer_is_word(token, "eq"))
        return TERM_IS;
    if (lexer_is_word(token, "ne"))
        return TERM_NE;
    return lexer_is_word(token, "in") ? TERM_IN : TERM_MATCHES;
}

/* Skips the operators and parentheses before a term. */
static void take_context(struct terms *terms, struct term *term)
{
    const struct token *token = &terms->token;
    for (; token->kind == TOKEN_CLOSE; advance(terms))
        terms->depth--;
    term->is_negated = terms->is_negated[terms->depth];
    for (; token->kind == TOKEN_OPEN || neighbor_of(token) != TERM_EDGE; advance(terms)) {
        term->before = neighbor_of(token);
        if (term->before == TERM_NOT)
            term->is_negated = !term->is_negated;
        else if (token->kind == TOKEN_OPEN)
            terms->is_negated[++terms->depth] = term->is_negated;
    }
}

static void take_token(struct terms *terms, struct term *term)
{
    term->end = terms->token.at + terms->token.text.bytes;
    advance(terms);
}

bool terms_next(struct terms *terms, struct term *term)
{
    const struct token *token = &terms->token;
    *term = (struct term){.before = TERM_EDGE};
    take_context(terms, term);
    if (token->kind == TOKEN_END)
        return false;
    const struct token first = *token;
    term->at = first.at;
    take_token(terms, term);
    if (lexer_is_word(&first, "has")) {
        term->key = token->text;
        take_token(terms, term);
    } else if (!lexer_is_word(&first, "all") && !lexer_is_word(&first, "hasroles")) {
        term->key = first.text;
        term->comparison = operator_of(token);
        term->is_negated = term->is_negated != (term->comparison == TERM_NE);
        take_token(terms, term);
    }
    while (token->kind != TOKEN_WORD && token->kind != TOKEN_CLOSE && token->kind != TOKEN_END)
        take_token(terms, term);
    term->after = neighbor_of(token);
    return true;
}

bool terms_next_value(struct span *text, struct span *value)
{
    struct lexer lexer = {.text = *text};
    struct token token;
    do
        require(lexer_next(&lexer, &token));
    while (token.kind != TOKEN_STRING && token.kind != TOKEN_END);
    if (token.kind == TOKEN_END)
        return false;
    *value = span_of(token.text.data + 1, token.text.bytes - 2);
    *text = span_of(text->data + lexer.at, text->bytes - lexer.at);
    return true;
}
