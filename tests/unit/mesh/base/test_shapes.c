/* test_shapes.c - who may introduce a wildcard shape. */
#include <criterion/criterion.h>

#include "mesh/base/shapes.h"

enum { SEGMENTS = 12, UNCOMMON = 1 << (SEGMENTS - 1) };

static struct memory memory = {.limit = {[MEMORY_SUBSCRIPTIONS] = UINT64_MAX}};
static struct shapes shapes;

/* Returns a selector with a `+` for each set bit. */
static struct span selector_of(uint32_t wildcards)
{
    static char text[2 * SEGMENTS];
    for (size_t i = 0; i < SEGMENTS; i++) {
        text[2 * i] = (wildcards >> i & 1) != 0 ? '+' : 'a';
        text[2 * i + 1] = '/';
    }
    return span_of(text, sizeof text - 1);
}

/* Introduces shapes until one is refused, and returns how many. */
static uint32_t take_all(uint64_t session, uint64_t tenant)
{
    const struct shape_owner owner = {session, tenant};
    uint32_t before = shapes.count;
    while (shapes_admit(&shapes, owner, selector_of(UNCOMMON + 1 + shapes.count)))
        cr_assert(shapes_add(&shapes, &memory, owner, selector_of(UNCOMMON + 1 + shapes.count)));
    return shapes.count - before;
}

static void remove_all(void)
{
    while (shapes.count > 0)
        shapes_remove(&shapes, &memory, selector_of(UNCOMMON + shapes.count));
    cr_assert_eq(memory.used[MEMORY_SUBSCRIPTIONS], 0);
}

TestSuite(shapes, .fini = remove_all);

Test(shapes, one_tenant_leaves_some_for_the_next)
{
    for (uint64_t session = 0; session < SHAPES_SHARED / SHAPES_OF_SESSION_MAX; session++)
        cr_assert_eq(take_all(session, 1), SHAPES_OF_SESSION_MAX);
    cr_assert_eq(take_all(100, 1), 0);
    cr_assert_eq(take_all(101, 2), SHAPES_OF_TENANT);
    shapes_remove(&shapes, &memory, selector_of(UNCOMMON + shapes.count));
    cr_assert_eq(take_all(102, 2), 1);
}

Test(shapes, a_full_table_takes_common_known_and_restored_ones)
{
    const struct shape_owner owner = {1, 1};
    for (uint64_t tenant = 1; take_all(tenant, tenant) > 0; tenant++)
        continue;
    cr_assert_eq(shapes.count, SHAPES_MAX);
    for (uint32_t wildcards = 0; wildcards < 1 << SHAPES_COMMON_SEGMENTS; wildcards++)
        cr_assert(shapes_admit(&shapes, owner, selector_of(wildcards)));
    cr_assert(shapes_admit(&shapes, owner, selector_of(UNCOMMON)));
    cr_assert(shapes_admit(&shapes, owner, selector_of(UNCOMMON + SHAPES_MAX)));
    cr_assert(shapes_add(&shapes, &memory, owner, selector_of(UNCOMMON + SHAPES_MAX + 1)));
}
