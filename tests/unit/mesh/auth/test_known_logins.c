/* test_known_logins.c - the table of known logins at its limit. */
#include <criterion/criterion.h>

#include "mesh/auth/known_logins.h"
#include "mesh/sessions/sessions.h"

enum { LIMIT = 65536, EXTRA = 100 };

static struct session session;

static struct claim claim_of(const uint32_t *user)
{
    return (struct claim){.session = &session, .principal = span_of(user, sizeof *user)};
}

static bool add_login(struct hashmap *known, uint32_t user)
{
    const struct claim claim = claim_of(&user);
    return known_logins_add(known, &claim);
}

Test(known_logins, a_full_table_forgets_one_login_for_each_new_one)
{
    struct memory memory = {.limit = {[MEMORY_TABLES] = 16 << 20}};
    struct hashmap known;
    uint32_t forgotten = 0, matched = 0;
    hashmap_init(&known, &memory, MEMORY_TABLES, 1);
    for (uint32_t user = 0; user < LIMIT; user++)
        forgotten += add_login(&known, user);
    forgotten += add_login(&known, 0);
    cr_assert_eq(forgotten, 0, "a repeated login needs no space");
    for (uint32_t user = LIMIT; user < LIMIT + EXTRA; user++)
        cr_assert(add_login(&known, user));
    for (uint32_t user = 0; user < LIMIT + EXTRA; user++) {
        const struct claim claim = claim_of(&user);
        matched += known_logins_match(&known, &claim);
    }
    cr_assert_eq(matched, LIMIT);
    hashmap_clear(&known);
}
