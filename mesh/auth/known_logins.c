/* known_logins.c - maps an address and a principal to two digests: that of the right credentials in
 * the upper half of the value, and that of the first wrong ones, or 0, in the lower half.
 *
 * `denied` has a key for each address, principal and credentials that were denied, and one for each
 * address that has been blocked, whose value is the second at which its repetitions may resume. */
#include "mesh/auth/known_logins.h"

#include "mesh/sessions/sessions.h"

enum {
    ENTRIES_MAX = 65536, /* the default of sessions.max */
    HALF_BITS = 16,
    DIGESTS = 1 << 15,
    /* The address regains a third of its allowance meanwhile. Repetitions then use that up at once,
     * so other logins find it blocked for about one second in twenty. */
    REPEAT_PAUSE_S = 20,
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

/* Has as few bits of the credentials as a known login, so that it cannot confirm a guess either. */
static struct hashmap_key denial_key_of(const struct hashmap *denied, const struct claim *claim)
{
    struct hashmap_key key = key_of(denied, claim);
    key.low ^= digest_of(denied, claim);
    return key;
}

/* Returns whether another entry had to go. */
static bool put_entry(struct hashmap *map, struct hashmap_key key, uint32_t value)
{
    bool evicts = map->count == ENTRIES_MAX && hashmap_get(map, key) == HASHMAP_NONE;
    /* The hash is salted, so the entry that follows the new one's place is a random choice. */
    for (uint32_t at = hashmap_hash(map, key); evicts && map->count == ENTRIES_MAX; at++)
        (void)hashmap_remove(map, map->cells[at % map->capacity].key);
    (void)hashmap_put(map, key, value);
    return evicts;
}

bool known_logins_add(struct hashmap *known, const struct claim *claim)
{
    return put_entry(known, key_of(known, claim), digest_of(known, claim) << HALF_BITS);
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

bool known_logins_add_denial(struct hashmap *denied, const struct claim *claim)
{
    return put_entry(denied, denial_key_of(denied, claim), 0);
}

bool known_logins_must_wait(struct hashmap *denied, const struct claim *claim, bool is_blocked,
                            uint32_t now_s)
{
    const struct hashmap_key address = {.high = key_of(denied, claim).high};
    if (is_blocked) {
        (void)put_entry(denied, address, now_s + REPEAT_PAUSE_S);
        return true;
    }
    const uint32_t *until_s = hashmap_slot(denied, address);
    return until_s != NULL && now_s < *until_s &&
           hashmap_get(denied, denial_key_of(denied, claim)) != HASHMAP_NONE;
}
