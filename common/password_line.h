/* password_line.h - the syntax of a mosquitto password file, for weftd and `weftctl migrate`.
 *
 *     NAME:$6$SALT$DIGEST                          SHA-512 of the password and the salt
 *     NAME:$7$ITERATIONS$SALT$DIGEST               PBKDF2 with HMAC-SHA-512
 *     NAME:$argon2id$v=19$m=..,t=..,p=1$SALT$DIGEST
 *
 * Memory: results point into the input. */
#ifndef WEFT_COMMON_PASSWORD_LINE_H
#define WEFT_COMMON_PASSWORD_LINE_H

#include "proto/span.h"

enum {
    PASSWORD_HASH_BYTES_MAX = 256, /* with its NUL; salt and digest have up to 88 characters each */
    PASSWORD_DIGEST_BYTES = 64,
    PASSWORD_MEMORY_KIB_MAX = 256 * 1024, /* libsodium's MODERATE; each check allocates it */
    PASSWORD_PASSES_MAX = 10,
    PASSWORD_ITERATIONS_MAX = 2000000, /* about as slow as the most expensive Argon2id hash */
};

struct password_hash {
    enum { PASSWORD_SHA512, PASSWORD_PBKDF2, PASSWORD_ARGON2ID } scheme;
    uint32_t iterations, memory_kib;
    struct span salt, digest; /* in base64 */
};

/* Splits a line at its first colon, in place, and trims both parts. A name may contain spaces.
 * Returns false and changes nothing without a name and colon, or for weft's own form. */
bool password_line_split(char *line, char **name, char **rest);

/* Returns NULL, or why the hash is malformed or too expensive. The reason never quotes it. */
const char *password_line_parse_hash(const char *text, struct password_hash *hash);

#endif
