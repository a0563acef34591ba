/* terms.h - iterates over the terms of a valid filter, with their positions in its text, which the
 * compiled program does not keep. Private to mesh/filter. */
#ifndef WEFT_MESH_FILTER_TERMS_H
#define WEFT_MESH_FILTER_TERMS_H

#include "mesh/filter/lexer.h"

enum term_operator { TERM_OTHER, TERM_IS, TERM_NE, TERM_IN, TERM_MATCHES };

/* The token next to a term, by rising precedence. TERM_EDGE is a parenthesis or the text's end. */
enum term_neighbor { TERM_EDGE, TERM_OR, TERM_AND, TERM_NOT };

struct term {
    size_t at, end;  /* byte offsets in the text */
    struct span key; /* empty for `all` and `hasRoles` */
    enum term_operator comparison;
    enum term_neighbor before, after;
    bool is_negated; /* by an odd number of `not` and `ne`, so an absent key favors a match */
};

struct terms {
    struct lexer lexer;
    struct token token; /* the next one */
    uint32_t depth;
    bool is_negated[FILTER_NESTING_MAX + 1]; /* each open parenthesis; 0 is the whole filter */
};

static inline bool terms_compares_values(const struct term *term)
{
    return term->comparison != TERM_OTHER && term->comparison != TERM_MATCHES;
}

/* Starts at the first term of a text that filter_parse has accepted. */
void terms_start(struct terms *terms, struct span text);

/* Reads the next term. Returns false at the end. */
bool terms_next(struct terms *terms, struct term *term);

/* Consumes the text of terms up to their next string, and returns that without its quotes, but with
 * its escapes. Returns false if there is none. */
bool terms_next_value(struct span *text, struct span *value);

#endif
