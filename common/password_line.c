#include "common/password_line.h"

#include <stdlib.h>

#define BASE64 "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

enum { SALT_BYTES_MIN = 8, ARGON2_DIGEST_BYTES_MIN = 16, ARGON2_MEMORY_KIB_MIN = 8 };

static char *trim_blanks(char *text)
{
    size_t bytes = strlen(text);
    while (bytes > 0 && byte_is_blank((uint8_t)text[bytes - 1]))
        text[--bytes] = '\0';
    return text + strspn(text, " \t");
}

/* Returns whether the second word begins like weft's hashes. The principal may then have colons. */
static bool has_own_form(const char *line)
{
    line += strcspn(line, " \t");
    line += strspn(line, " \t\"");
    return strncmp(line, "$argon2", strlen("$argon2")) == 0;
}

bool password_line_split(char *line, char **name, char **rest)
{
    char *colon = strchr(line, ':');
    if (colon == NULL || colon == line + strspn(line, " \t") || has_own_form(line))
        return false;
    *colon = '\0';
    *name = trim_blanks(line);
    *rest = trim_blanks(colon + 1);
    return true;
}

/* Consumes `mark` and the number after it. Saturates at UINT32_MAX. */
static bool parse_number(const char **text, const char *mark, uint32_t *number)
{
    size_t bytes = strlen(mark);
    if (strncmp(*text, mark, bytes) != 0 || (*text)[bytes] < '0' || (*text)[bytes] > '9')
        return false;
    char *end;
    unsigned long long value = strtoull(*text + bytes, &end, 10);
    *number = value > UINT32_MAX ? UINT32_MAX : (uint32_t)value;
    *text = end;
    return true;
}

/* Consumes a dollar sign and the base64 after it. Returns its decoded size; 0 if it is invalid. */
static size_t parse_base64(const char **text, struct span *digits)
{
    if (**text != '$')
        return 0;
    *digits = span_of(*text + 1, strspn(*text + 1, BASE64));
    *text += 1 + digits->bytes;
    *text += strspn(*text, "=");
    return digits->bytes % 4 == 1 ? 0 : digits->bytes * 3 / 4;
}

/* Consumes the scheme and its costs. */
static const char *parse_scheme(const char **text, struct password_hash *hash)
{
    uint32_t lanes = 0;
    *hash = (struct password_hash){.scheme = PASSWORD_SHA512, .iterations = 1};
    if (strncmp(*text, "$6$", 3) == 0) {
        *text += 2;
        return NULL;
    }
    if (parse_number(text, "$7$", &hash->iterations)) {
        hash->scheme = PASSWORD_PBKDF2;
        return hash->iterations > PASSWORD_ITERATIONS_MAX
                   ? "this hash is too expensive to verify: at most 2000000 iterations"
                   : NULL;
    }
    hash->scheme = PASSWORD_ARGON2ID;
    if (!parse_number(text, "$argon2id$v=19$m=", &hash->memory_kib) ||
        !parse_number(text, ",t=", &hash->iterations) || !parse_number(text, ",p=", &lanes))
        return "the password is not a $6$, $7$ or $argon2id$ hash; `mosquitto_passwd -U FILE` "
               "hashes plain ones";
    if (hash->memory_kib > PASSWORD_MEMORY_KIB_MAX || hash->iterations > PASSWORD_PASSES_MAX ||
        lanes != 1)
        return "this hash is too expensive to verify: m must be at most 262144, t at most 10, and "
               "p 1";
    return NULL;
}

const char *password_line_parse_hash(const char *text, struct password_hash *hash)
{
    const char *rest = text, *errmsg = parse_scheme(&rest, hash);
    if (errmsg != NULL)
        return errmsg;
    size_t salt_bytes = parse_base64(&rest, &hash->salt);
    size_t digest_bytes = parse_base64(&rest, &hash->digest);
    bool fits_scheme =
        hash->scheme == PASSWORD_ARGON2ID
            ? digest_bytes >= ARGON2_DIGEST_BYTES_MIN && hash->memory_kib >= ARGON2_MEMORY_KIB_MIN
            : digest_bytes == PASSWORD_DIGEST_BYTES;
    if (!fits_scheme || salt_bytes < SALT_BYTES_MIN || hash->iterations == 0 || *rest != '\0' ||
        rest - text >= PASSWORD_HASH_BYTES_MAX)
        return "the hash is damaged; `weftctl passwd` generates a new one";
    return NULL;
}
