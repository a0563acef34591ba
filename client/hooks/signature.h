/* signature.h - Standard Webhooks signatures: HMAC-SHA256 over the id, timestamp and body.
 * Memory: secrets are in the caller's struct; the caller wipes it. */
#ifndef WEFT_CLIENT_HOOKS_SIGNATURE_H
#define WEFT_CLIENT_HOOKS_SIGNATURE_H

#include <stddef.h>
#include <stdint.h>

#include "common/text_file.h"

enum {
    SIGNATURE_SECRETS_MAX = 4,
    SIGNATURE_KEY_BYTES_MAX = 64,
    SIGNATURE_TEXT_BYTES = SIGNATURE_SECRETS_MAX * 48, /* "v1,", 44 letters and a space each */
    SIGNATURE_SECRET_BYTES = 6 + 44 + 1,               /* "whsec_", 32 bytes in base64, NUL */
};

struct signature_secrets {
    struct {
        uint8_t bytes[SIGNATURE_KEY_BYTES_MAX];
        size_t count;
    } list[SIGNATURE_SECRETS_MAX];
    size_t count;
};

/* Loads a file with one secret per line: whsec_ and base64. The file must not be world-readable. On
 * error returns false, with a message that names the file in `errmsg`. */
bool signature_load(const char *path, struct signature_secrets *secrets,
                    char errmsg[TEXT_FILE_ERRMSG_BYTES]);

/* Writes the value of the header webhook-signature: one signature for each secret. */
void signature_write(const struct signature_secrets *secrets, const char *id, uint64_t time_s,
                     const char *body, size_t bytes, char text[SIGNATURE_TEXT_BYTES]);

/* Generates a random secret. */
void signature_new_secret(char text[SIGNATURE_SECRET_BYTES]);

#endif
