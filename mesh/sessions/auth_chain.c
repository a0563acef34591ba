/* auth_chain.c - the steps of the authentication chain, and recognition of JWT credentials. */
#include "mesh/sessions/auth_chain.h"

#define HANDLER_PREFIX "handler:"

static const char *const names[] = {
    [AUTH_STEP_ANONYMOUS] = "anonymous",
    [AUTH_STEP_ALLOW] = "allow",
    [AUTH_STEP_DENY] = "deny",
    [AUTH_STEP_USERS] = "users",
    [AUTH_STEP_CURVE] = "curve",
    [AUTH_STEP_JWT] = "jwt",
    [AUTH_STEP_CERTIFICATE] = "certificate",
};

enum { NAMES = sizeof names / sizeof names[0], PREFIX_BYTES = sizeof HANDLER_PREFIX - 1 };

/* A handler's name is registered as a one-segment path, and appears in lists and logs. */
static bool is_valid_name(struct span name)
{
    if (name.bytes == 0 || name.bytes > AUTH_CHAIN_NAME_BYTES_MAX || !span_is_text(name))
        return false;
    for (size_t i = 0; i < name.bytes; i++) {
        if (name.data[i] <= ' ' || name.data[i] == 127 || name.data[i] == '/' ||
            name.data[i] == '"')
            return false;
    }
    return true;
}

static bool parse_rule(struct auth_chain_rule *rule, struct span text)
{
    *rule = (struct auth_chain_rule){.step = 0};
    if (text.bytes > PREFIX_BYTES && memcmp(text.data, HANDLER_PREFIX, PREFIX_BYTES) == 0) {
        struct span name = span_of(text.data + PREFIX_BYTES, text.bytes - PREFIX_BYTES);
        if (!is_valid_name(name))
            return false;
        rule->step = AUTH_STEP_HANDLER;
        rule->name_bytes = (uint8_t)name.bytes;
        memcpy(rule->name, name.data, name.bytes);
        return true;
    }
    while (rule->step < NAMES && !span_equal(text, span_text(names[rule->step])))
        rule->step++;
    return rule->step < NAMES;
}

/* The steps `curve` and `certificate` must precede all asynchronous steps, because the key's owner
 * is known only while HELLO is processed. */
static bool is_allowed_position(const struct auth_chain *chain, const struct auth_chain_rule *rule)
{
    return (rule->step != AUTH_STEP_CURVE && rule->step != AUTH_STEP_CERTIFICATE) ||
           (!auth_chain_has(chain, AUTH_STEP_USERS) && !auth_chain_has(chain, AUTH_STEP_JWT) &&
            !auth_chain_has(chain, AUTH_STEP_HANDLER));
}

bool auth_chain_parse(struct auth_chain *chain, struct span text, struct strbuf *errmsg)
{
    *chain = (struct auth_chain){.count = 0};
    while (text.bytes > 0) {
        struct span name = span_split(&text, ',');
        struct auth_chain_rule rule;
        if (parse_rule(&rule, name) && is_allowed_position(chain, &rule) &&
            chain->count < AUTH_CHAIN_STEPS_MAX) {
            chain->rules[chain->count++] = rule;
            continue;
        }
        strbuf_start(errmsg, "step ");
        strbuf_add_span(errmsg, name);
        strbuf_add(errmsg, ": valid steps are curve and certificate (before those that check "
                           "credentials), users, jwt, handler:NAME (1 to 64 bytes without spaces, "
                           "quotes, commas and /), anonymous, allow and deny, at most 16");
        return false;
    }
    return true;
}

/* Returns whether the text has the shape of a JWT: three base64url parts separated by dots, the
 * first of which encodes an opening brace. The last part may be empty. */
static bool is_token(struct span text)
{
    unsigned dots = 0;
    if (text.bytes < 2 || text.data[0] != 'e' || (text.data[1] != 'y' && text.data[1] != 'w'))
        return false;
    for (size_t i = 0; i < text.bytes; i++) {
        uint8_t c = text.data[i];
        bool is_word = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                       c == '-' || c == '_';
        if (!is_word && c != '.')
            return false;
        dots += c == '.';
    }
    return dots == 2;
}

/* Removes white space and one pair of double quotes around the text. */
static struct span unquote(struct span text)
{
    text = span_trimmed(text);
    if (text.bytes >= 2 && text.data[0] == '"' && text.data[text.bytes - 1] == '"')
        return span_trimmed(span_of(text.data + 1, text.bytes - 2));
    return text;
}

struct span auth_chain_token(struct span credentials)
{
    static const char scheme[] = "bearer";
    const size_t bytes = sizeof scheme - 1;
    struct span text = unquote(credentials);
    bool has_scheme = text.bytes > bytes && byte_is_blank(text.data[bytes]);
    for (size_t i = 0; has_scheme && i < bytes; i++)
        has_scheme = (text.data[i] | 0x20) == scheme[i];
    return has_scheme ? unquote(span_of(text.data + bytes, text.bytes - bytes)) : text;
}

/* Returns whether the text has the usual start of a token's header, and a dot after it. */
static bool has_token_fragment(struct span text)
{
    for (size_t i = 0; i + 3 < text.bytes; i++) {
        if (memcmp(&text.data[i], "eyJ", 3) == 0)
            return memchr(&text.data[i], '.', text.bytes - i) != NULL;
    }
    return false;
}

/* Returns whether the step `jwt` comes before the rule at `at`. */
static bool follows_jwt(const struct auth_chain *chain, uint32_t at)
{
    for (uint32_t i = 0; i < at; i++) {
        if (chain->rules[i].step == AUTH_STEP_JWT)
            return true;
    }
    return false;
}

enum auth_chain_verdict auth_chain_evaluate(const struct auth_chain *chain,
                                            const struct auth_chain_input *proof, uint32_t *at)
{
    struct span principal = proof->principal, owner = proof->owner;
    for (; *at < chain->count; ++*at) {
        switch ((enum auth_chain_step)chain->rules[*at].step) {
        case AUTH_STEP_ANONYMOUS:
            if (principal.bytes > 0 || proof->needs_verification)
                break; /* abstains */
            /* A user whose token was truncated or wrapped must not silently become a guest. */
            if (follows_jwt(chain, *at) && has_token_fragment(proof->credentials))
                return AUTH_CHAIN_DENIED;
            return AUTH_CHAIN_ALLOWED;
        case AUTH_STEP_ALLOW:
            return AUTH_CHAIN_ALLOWED;
        case AUTH_STEP_DENY:
            return AUTH_CHAIN_DENIED;
        case AUTH_STEP_USERS:
            if (principal.bytes > 0)
                return AUTH_CHAIN_DEFERRED;
            break; /* no key has an empty owner */
        case AUTH_STEP_JWT:
            if (is_token(auth_chain_token(proof->credentials)))
                return AUTH_CHAIN_DEFERRED;
            break;
        case AUTH_STEP_CURVE:
        case AUTH_STEP_CERTIFICATE:
            if (proof->is_certified == (chain->rules[*at].step == AUTH_STEP_CERTIFICATE) &&
                owner.bytes > 0 && (principal.bytes == 0 || span_equal(principal, owner)))
                return AUTH_CHAIN_ALLOWED;
            break; /* a principal other than the key's owner needs other credentials */
        case AUTH_STEP_HANDLER:
            return AUTH_CHAIN_DEFERRED;
        }
    }
    return AUTH_CHAIN_DENIED;
}

struct span auth_chain_name(const struct auth_chain_rule *rule)
{
    return span_of(rule->name, rule->name_bytes);
}

void auth_chain_format_step(const struct auth_chain *chain, uint32_t at, struct strbuf *step)
{
    const struct auth_chain_rule *rule = at < chain->count ? &chain->rules[at] : NULL;
    if (rule == NULL || rule->step != AUTH_STEP_HANDLER) {
        strbuf_start(step, rule == NULL ? "end" : names[rule->step]);
        return;
    }
    strbuf_start(step, HANDLER_PREFIX);
    strbuf_add_span(step, auth_chain_name(rule));
}

bool auth_chain_has_handler(const struct auth_chain *chain, struct span name)
{
    for (uint32_t i = 0; i < chain->count; i++) {
        const struct auth_chain_rule *rule = &chain->rules[i];
        if (rule->step == AUTH_STEP_HANDLER && span_equal(auth_chain_name(rule), name))
            return true;
    }
    return false;
}

bool auth_chain_has(const struct auth_chain *chain, enum auth_chain_step step)
{
    for (uint32_t i = 0; i < chain->count; i++) {
        if (chain->rules[i].step == step)
            return true;
    }
    return false;
}
