/* jwt_keys.h - parses JWT verification keys in all common formats.
 *
 *     -----BEGIN PUBLIC KEY-----      PEM, also certificates; several, concatenated
 *     {"keys": [{"kty": "RSA", ..     a JWK Set, as providers publish it; one JWK, or a list
 *     MIIBIjANBgkqhkiG9w0BAQ..        the inside of a PEM block alone
 *     ssh-ed25519 AAAAC3Nz.. name     OpenSSH
 *     LS0tLS1CRUdJTiBQVUJM..          a PEM or JSON file in base64
 *     one line with a secret          of 32 bytes at least, unless jwt_secret.h recognizes it
 *
 * A key's type determines its family of algorithms, so no token can choose another one.
 * Memory: the keys are on the heap, secrets are wiped. */
#ifndef WEFT_DAEMON_AUTH_JWT_KEYS_H
#define WEFT_DAEMON_AUTH_JWT_KEYS_H

#include <openssl/types.h>
#include <stdint.h>

#include "daemon/auth/jwt_algorithm.h"

enum {
    JWT_KEYS_MAX = 64,
    JWT_KEYS_FILE_BYTES_MAX = 256 * 1024,
    JWT_KEYS_ERRMSG_BYTES = 256,
    JWT_KEYS_KID_BYTES_MAX = 255,
    JWT_KEYS_SECRET_BYTES_MIN =
        32, /* a hash's width (RFC 7518, 3.2); shorter ones can be guessed */
    JWT_KEYS_RSA_BITS_MIN = 2048,
    JWT_KEYS_RSA_BITS_MAX =
        8192, /* a signature takes 0.4 ms; with twice the bits four times that */
};

struct jwt_key {
    uint32_t algorithms;                  /* the set that it may verify; not empty */
    char kid[JWT_KEYS_KID_BYTES_MAX + 1]; /* empty: it has none */
    EVP_PKEY *public_key;                 /* NULL: it is a secret */
    uint8_t *secret;
    size_t secret_bytes;
    uint64_t fingerprint; /* see revocation.h */
};

struct jwt_keys {
    uint32_t algorithms; /* the accepted set, which clearing keeps; 0: JWT_ALGORITHMS_DEFAULT */
    struct jwt_key list[JWT_KEYS_MAX];
    uint32_t count;
    uint32_t left_out; /* keys that are damaged, or for other uses or algorithms */
};

/* Adds the keys of a NUL-terminated text. Returns false if it has no usable key, is malformed or
 * truncated, or holds a private key; the keys must then be cleared. `errmsg` completes a sentence
 * that begins with the file's name, and never shows its content. */
bool jwt_keys_read(struct jwt_keys *keys, struct span text, char errmsg[JWT_KEYS_ERRMSG_BYTES]);

/* Adds the public keys of a JWK Set that a provider publishes, and overwrites the text, which is
 * followed by a NUL. Secrets and private keys are skipped, because anyone could sign with them. A
 * set without usable keys is valid. Otherwise like jwt_keys_read. */
bool jwt_keys_read_published(struct jwt_keys *keys, char *text, size_t bytes,
                             char errmsg[JWT_KEYS_ERRMSG_BYTES]);

/* Adds one public key from the base64 body of a PEM block. Returns false if it is invalid or the
 * table is full. */
bool jwt_keys_add_base64(struct jwt_keys *keys, struct span kid, struct span word,
                         char errmsg[JWT_KEYS_ERRMSG_BYTES]);

/* Returns whether a key is symmetric, so that whoever reads it can sign tokens. */
bool jwt_keys_have_secret(const struct jwt_keys *keys);

void jwt_keys_clear(struct jwt_keys *keys);

#endif
