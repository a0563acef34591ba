/* known_logins.c - maps an address and a principal to two digests: that of the right credentials in
 * the upper half of the value, and that of the first wrong ones, or 0, in the lower half. */
#include "mesh/auth/known_logins.h"

#include "mesh/sessions/sessions.h"

enum {
    ENTRIES_MAX = 65536, /* the default of sessions.max */
    HALF_BITS = 16,
    DIGESTS = 1 << 15,
};

static struct hashmap_key key_of(const struct hashmap *known, const struct claim *claim)
{
    struct span address = properties_fixed(&claim->session->properties, KEY_CLIENT_IP);
    return (struct hashmap_key){.high = pending_logins_address_key(address),
                                .low = hashmap_key_of_bytes(known, claim->principal).low};
}

/* A handler may take a secret from the offered properties too. */
static uint32_t digest_of(const struct hashmap *known, const struct claim *claim)
{
    uint64_t digest = hashmap_key_of_bytes(known, claim->credentials).low ^
                      hashmap_key_of_bytes(known, claim->offered).high;
    return 1 + digest % DIGESTS;
}

bool known_logins_add(struct hashmap *known, const struct claim *claim)
{
    const struct hashmap_key key = key_of(known, claim);
    bool evicts = known->count == ENTRIES_MAX && hashmap_get(known, key) == HASHMAP_NONE;
    /* The hash is salted, so the entry that follows the new one's place is a random choice. */
    for (uint32_t at = hashmap_hash(known, key); evicts && known->count == ENTRIES_MAX; at++)
        (void)hashmap_remove(known, known->cells[at % known->capacity].key);
    (void)hashmap_put(known, key, digest_of(known, claim) << HALF_BITS);
    return evicts;
}

bool known_logins_match(struct hashmap *known, const struct claim *claim)
{
    uint32_t *digests = hashmap_slot(known, key_of(known, claim)), digest = digest_of(known, claim);
    if (digests == NULL || *digests >> HALF_BITS == digest)
        return digests != NULL;
    if ((uint16_t)*digests == 0)
        *digests |= digest;
    else if ((uint16_t)*digests != digest)
        (void)hashmap_remove(known, key_of(known, claim));
    return false;
}

void known_logins_remove(struct hashmap *known, const struct claim *claim)
{
    const struct hashmap_key key = key_of(known, claim);
    if (hashmap_get(known, key) >> HALF_BITS == digest_of(known, claim))
        (void)hashmap_remove(known, key);
}
