/* password_cache.h - remembers verified passwords, so that a reconnect needs no Argon2id hash.
 * An entry is a BLAKE2b digest of the principal, its stored hash and the password, under a random
 * key of this process. Once the user's hash is changed or removed, nothing matches it any more.
 * Memory: 8 MiB for 262,144 entries, touched as used and excluded from core dumps. */
#ifndef WEFT_DAEMON_AUTH_PASSWORD_CACHE_H
#define WEFT_DAEMON_AUTH_PASSWORD_CACHE_H

#include "proto/span.h"

struct password_cache;

struct password_digest {
    uint64_t user; /* users_fingerprint */
    uint8_t bytes[16];
};

/* Returns NULL without memory. */
struct password_cache *password_cache_new(void);
void password_cache_destroy(struct password_cache **cache);

struct password_digest password_cache_digest(const struct password_cache *cache,
                                             struct span principal, const char *hash,
                                             struct span password);

/* Adds a verified password. It may replace that of another user. */
void password_cache_add(struct password_cache *cache, const struct password_digest *digest);

/* Returns whether the password was verified before. The caller must hash it otherwise. */
bool password_cache_verify(struct password_cache *cache, const struct password_digest *digest);

/* Does the same for a login that has not waited for its turn. Its client could leave as soon as no
 * immediate reply comes, and thus test passwords without the cost of a hash or a counted failure.
 * After one mismatch, lookups of that user therefore fail until password_cache_verify succeeds. */
bool password_cache_lookup(struct password_cache *cache, const struct password_digest *digest);

#endif
