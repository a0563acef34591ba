#include "daemon/auth/jwt_secret.h"

#include <ctype.h>
#include <fnmatch.h>
#include <string.h>

/* Shell patterns, matched without regard to case. */
static const struct {
    const char *what, *patterns[8];
} lookalikes[] = {
    {"HTML or XML, such as an error page",
     {"<*</[a-z]*>", "<!doctype *", "<[?]xml *", "*<html*>*", "*<a href=*"}},
    {"a URL, not the keys that it serves",
     {"*http://*", "*https://*", "file://*", "*/.well-known/*"}},
    {"a file name, not the file's content",
     {"*.pem", "*.json", "*.jwks", "*.crt", "*.pub", "*/*.key"}},
    {"a JWK inside other text", {"*[\"']kty[\"'\\\\]*", "*{kty:*"}},
    {"a damaged or unsupported public key",
     {"*public key--*", "*certificate--*", "*ssh-* AAAA*", "*ecdsa-sha2-* AAAA*"}},
    {"a publishable API key", {"pk_live_*", "pk_test_*", "sb_publishable_*"}},
    {"a variable that was not expanded", {"${[a-z]*_*}", "$(* *)"}},
};

/* Words from plain-text error responses of proxies and servers. */
static const char *const error_words[] = {
    "error",   "not found", "forbidden",         "unauthorized", "denied",      "invalid",
    "failed",  "moved",     "redirecting",       "unavailable",  "bad gateway", "bad request",
    "timeout", "timed out", "too many requests", "rate limit",
};

/* Returns whether the line is a sentence with that word. */
static bool has_word(const char *line, const char *word)
{
    for (const char *at = line; (at = strcasestr(at, word)) != NULL; at++) {
        char before = at == line ? '\0' : at[-1], after = at[strlen(word)];
        if (!isalnum((unsigned char)before) && !isalnum((unsigned char)after) &&
            (before == ' ' || after == ' ' || after == ':'))
            return true;
    }
    return false;
}

const char *jwt_secret_lookalike(const char *line)
{
    for (size_t i = 0; i < sizeof lookalikes / sizeof lookalikes[0]; i++) {
        for (const char *const *pattern = lookalikes[i].patterns; *pattern != NULL; pattern++) {
            if (fnmatch(*pattern, line, FNM_CASEFOLD) == 0)
                return lookalikes[i].what;
        }
    }
    if (fnmatch("*eyJ*.eyJ*.*", line, 0) == 0)
        return "a token, not the key that signs it";
    for (size_t i = 0; i < sizeof error_words / sizeof error_words[0]; i++) {
        if (has_word(line, error_words[i]))
            return "an error message";
    }
    return NULL;
}
