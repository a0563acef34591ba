/* advice.c - finds likely mistakes in a valid filter. A key is a near miss of a fixed key if it
 * differs by at most one edit, or by two from a long one. Case, `_` and `-` are ignored. Keys
 * without a $ are never near misses, because `name` or `country` may well be an application's own.
 * They get a warning only if they are spelled exactly like a fixed key. */
#include "mesh/filter/advice.h"

#include "mesh/filter/terms.h"

enum {
    FOLDED_BYTES_MAX = 16, /* the longest fixed key and two edits fit */
    LONG_KEY_BYTES = 8,    /* without the $. With 7, $Counter would be taken for $Country */
    QUOTED_BYTES_MAX = 48, /* of a key in a message */
};

/* A key in lower case, without its $ and separators. */
struct folded_key {
    size_t bytes;
    uint8_t text[FOLDED_BYTES_MAX];
};

/* Returns false if the key is too long to resemble a fixed one. */
static bool fold_key(struct span key, struct folded_key *folded)
{
    *folded = (struct folded_key){.bytes = 0};
    for (size_t i = 1; i < key.bytes; i++) {
        uint8_t byte = key.data[i];
        if (byte == '_' || byte == '-')
            continue;
        if (folded->bytes == FOLDED_BYTES_MAX)
            return false;
        folded->text[folded->bytes++] = byte >= 'A' && byte <= 'Z' ? byte | 0x20 : byte;
    }
    return true;
}

static size_t smaller(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Counts insertions, deletions, substitutions and swaps of neighbors (optimal string alignment). */
static size_t edit_distance(const struct folded_key *a, const struct folded_key *b)
{
    uint8_t edits[FOLDED_BYTES_MAX + 1][FOLDED_BYTES_MAX + 1] = {{0}};
    for (size_t i = 0; i <= a->bytes; i++) {
        for (size_t j = 0; j <= b->bytes; j++) {
            size_t best = i + j;
            if (i > 0 && j > 0)
                best = smaller(smaller(edits[i - 1][j], edits[i][j - 1]) + 1,
                               (size_t)edits[i - 1][j - 1] + (a->text[i - 1] != b->text[j - 1]));
            if (i > 1 && j > 1 && a->text[i - 1] == b->text[j - 2] &&
                a->text[i - 2] == b->text[j - 1])
                best = smaller(best, (size_t)edits[i - 2][j - 2] + 1);
            edits[i][j] = (uint8_t)best;
        }
    }
    return edits[a->bytes][b->bytes];
}

/* Returns the fixed key of which this one is a near miss, or KEY_USER. */
static enum key find_intended_key(struct span key)
{
    struct folded_key typed, fixed;
    if (!fold_key(key, &typed))
        return KEY_USER;
    if (span_equal(span_of(typed.text, typed.bytes), span_text("clientid")))
        return KEY_NAME; /* MQTT's term for it, although $ClientIP is nearer */
    for (unsigned i = 0; i < KEYS; i++) {
        (void)fold_key(subject_key_text((enum key)i), &fixed);
        size_t allowed = fixed.bytes >= LONG_KEY_BYTES ? 2 : 1;
        if (typed.bytes <= fixed.bytes + allowed && fixed.bytes <= typed.bytes + allowed &&
            edit_distance(&typed, &fixed) <= allowed)
            return (enum key)i;
    }
    return KEY_USER;
}

static bool has_unknown_key(const struct term *term)
{
    return term->key.bytes > 0 && term->key.data[0] == '$' && subject_key_of(term->key) == KEY_USER;
}

static void describe_unknown_key(struct strbuf *message, struct span key, const char *consequence)
{
    enum key intended = find_intended_key(key);
    struct span quoted = span_truncated(key, QUOTED_BYTES_MAX);
    strbuf_start(message, "no session has the key ");
    strbuf_add_span(message, quoted);
    strbuf_add(message, quoted.bytes < key.bytes ? "..." : "");
    strbuf_add(message, consequence);
    if (intended == KEY_USER) {
        strbuf_add(message, "; only weft's fixed keys begin with $");
        return;
    }
    strbuf_add(message, "; did you mean ");
    strbuf_add_span(message, subject_key_text(intended));
    strbuf_add(message, "?");
}

bool advice_find_negated_typo(struct span text, struct diagnostics *errors)
{
    struct terms terms;
    struct term term;
    errors->count = 0;
    terms_start(&terms, text);
    while (terms_next(&terms, &term)) {
        if (term.is_negated && has_unknown_key(&term) && find_intended_key(term.key) != KEY_USER) {
            describe_unknown_key(filter_diagnostics_add(errors, text, term.at), term.key,
                                 ", so negating it spares none, and the change is refused");
            return true;
        }
    }
    return false;
}

static bool has_byte(struct span text, char byte)
{
    return text.bytes > 0 && memchr(text.data, byte, text.bytes) != NULL;
}

/* Returns a warning about the values that a term compares its key with, or NULL. */
static const char *check_values(const struct term *term, struct span text)
{
    enum key key = terms_compares_values(term) ? subject_key_of(term->key) : KEY_USER;
    struct span rest = span_of(text.data + term->at, term->end - term->at), value;
    while (terms_next_value(&rest, &value)) {
        if (key == KEY_ROLES && span_trimmed(value).bytes > 0 && !has_byte(value, '"'))
            return "without inner quotes, a value of $Roles means no roles at all; write hasRoles "
                   "'admin' for one role, or '\"admin\"' for the exact set";
        if (key == KEY_CLIENT_IP && (has_byte(value, '/') || has_byte(value, '*')))
            return "$ClientIP is compared with single addresses; for a network, use matches";
    }
    return NULL;
}

static bool lacks_dollar(struct span key)
{
    for (unsigned i = 0; i < KEYS; i++) {
        struct span fixed = subject_key_text((enum key)i);
        if (span_equal(key, span_of(fixed.data + 1, fixed.bytes - 1)))
            return true;
    }
    return false;
}

static void describe_missing_dollar(struct strbuf *message, struct span key)
{
    strbuf_start(message, "");
    strbuf_add_span(message, key);
    strbuf_add(message, " is an application's property; did you mean $");
    strbuf_add_span(message, key);
    strbuf_add(message, "?");
}

void advice_list_warnings(struct span text, struct diagnostics *warnings)
{
    struct terms terms;
    struct term term;
    warnings->count = 0;
    terms_start(&terms, text);
    while (warnings->count < DIAGNOSTICS_MAX && terms_next(&terms, &term)) {
        const char *warning = check_values(&term, text);
        if (warning != NULL)
            strbuf_start(filter_diagnostics_add(warnings, text, term.at), warning);
        else if (has_unknown_key(&term))
            describe_unknown_key(filter_diagnostics_add(warnings, text, term.at), term.key, "");
        else if (lacks_dollar(term.key))
            describe_missing_dollar(filter_diagnostics_add(warnings, text, term.at), term.key);
    }
}
