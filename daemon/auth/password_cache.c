/* password_cache.c - a set-associative table with FIFO replacement, large enough for USERS_MAX. */
#include "daemon/auth/password_cache.h"

#include <sodium.h>
#include <sys/mman.h>

#include "daemon/auth/users.h"

enum { SETS = 16384, WAYS = 16 };

struct entry {
    struct password_digest digest;
    bool has_mismatched;
};

struct password_cache {
    struct entry sets[SETS][WAYS]; /* newest first */
    uint8_t key[crypto_generichash_KEYBYTES];
};

struct password_cache *password_cache_new(void)
{
    struct password_cache *cache =
        mmap(NULL, sizeof *cache, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (cache == MAP_FAILED)
        return NULL;
    (void)madvise(cache, sizeof *cache, MADV_DONTDUMP);
    (void)madvise(cache, sizeof *cache, MADV_NOHUGEPAGE);
    (void)mlock(cache->key, sizeof cache->key); /* digests in swap are useless without it */
    randombytes_buf(cache->key, sizeof cache->key);
    return cache;
}

void password_cache_destroy(struct password_cache **cache)
{
    if (*cache == NULL)
        return;
    sodium_memzero((*cache)->key, sizeof(*cache)->key);
    (void)munmap(*cache, sizeof **cache);
    *cache = NULL;
}

struct password_digest password_cache_digest(const struct password_cache *cache,
                                             struct span principal, const char *hash,
                                             struct span password)
{
    const struct span parts[] = {principal, span_text(hash), password};
    struct password_digest digest = {.user = users_fingerprint(principal, span_text(hash))};
    crypto_generichash_state state;
    crypto_generichash_init(&state, cache->key, sizeof cache->key, sizeof digest.bytes);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        crypto_generichash_update(&state, (const uint8_t *)&parts[i].bytes, sizeof parts[i].bytes);
        if (parts[i].bytes > 0)
            crypto_generichash_update(&state, parts[i].data, parts[i].bytes);
    }
    crypto_generichash_final(&state, digest.bytes, sizeof digest.bytes);
    sodium_memzero(&state, sizeof state);
    return digest;
}

static struct entry *find_entry(struct password_cache *cache, uint64_t user)
{
    struct entry *set = cache->sets[user % SETS];
    for (size_t i = 0; i < WAYS; i++) {
        if (set[i].digest.user == user)
            return &set[i];
    }
    return NULL;
}

void password_cache_add(struct password_cache *cache, const struct password_digest *digest)
{
    struct entry *entry = find_entry(cache, digest->user);
    if (entry == NULL) {
        entry = cache->sets[digest->user % SETS];
        memmove(entry + 1, entry, (WAYS - 1) * sizeof *entry);
    }
    *entry = (struct entry){.digest = *digest};
}

bool password_cache_verify(struct password_cache *cache, const struct password_digest *digest)
{
    struct entry *entry = find_entry(cache, digest->user);
    if (entry == NULL)
        return false;
    entry->has_mismatched =
        sodium_memcmp(entry->digest.bytes, digest->bytes, sizeof digest->bytes) != 0;
    return !entry->has_mismatched;
}

bool password_cache_lookup(struct password_cache *cache, const struct password_digest *digest)
{
    const struct entry *entry = find_entry(cache, digest->user);
    return entry != NULL && !entry->has_mismatched && password_cache_verify(cache, digest);
}
