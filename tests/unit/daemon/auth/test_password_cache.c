/* test_password_cache.c - the cache accepts only verified passwords, and speeds up no guess. */
#include "daemon/auth/password_cache.h"

#include <criterion/criterion.h>
#include <sodium.h>

Test(password_cache, a_mismatch_suspends_lookups_until_a_queued_login_succeeds)
{
    cr_assert_geq(sodium_init(), 0);
    struct password_cache *cache = password_cache_new();
    struct span ada = span_text("ada"), secret = span_text("secret");
    const struct password_digest right = password_cache_digest(cache, ada, "hash", secret);
    const struct password_digest wrong = password_cache_digest(cache, ada, "hash", ada);
    const struct password_digest changed = password_cache_digest(cache, ada, "other", secret);
    cr_assert_not(password_cache_verify(cache, &right));
    password_cache_add(cache, &right);
    cr_assert_not(password_cache_verify(cache, &changed));
    cr_assert(password_cache_lookup(cache, &right));
    cr_assert_not(password_cache_lookup(cache, &wrong));
    cr_assert_not(password_cache_lookup(cache, &right));
    cr_assert(password_cache_verify(cache, &right));
    cr_assert(password_cache_lookup(cache, &right));
    password_cache_destroy(&cache);
}
