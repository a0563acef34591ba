#include "bench/ledger.h"

#include <criterion/criterion.h>

static struct ledger ledger;

static void clear(void)
{
    ledger_clear(&ledger);
}

TestSuite(ledger, .fini = clear);

Test(ledger, counts_only_accepted_messages_as_missing)
{
    cr_assert(ledger_init(&ledger, SHAPE_PAIRS, 2, 2));
    ledger_accept(&ledger, 1, 1);
    ledger_accept(&ledger, 1, 1000);
    cr_assert_eq(ledger_admit(&ledger, 1, 1, 1), TALLY_FRESH);
    cr_assert_eq(ledger_admit(&ledger, 1, 1, 2), TALLY_FRESH, "its outcome was unknown");
    cr_assert_eq(ledger_missing(&ledger), 1);
    cr_assert_eq(ledger_admit(&ledger, 1, 1, 1000), TALLY_FRESH);
    cr_assert_eq(ledger_admit(&ledger, 1, 1, 3), TALLY_REORDERED);
    cr_assert_eq(ledger_admit(&ledger, 1, 1, 1), TALLY_DUPLICATE);
    cr_assert_eq(ledger_missing(&ledger), 0);
}

Test(ledger, a_fanout_needs_every_subscriber)
{
    cr_assert(ledger_init(&ledger, SHAPE_FANOUT, 2, 3));
    ledger_accept(&ledger, 1, 1);
    cr_assert_eq(ledger_admit(&ledger, 1, 2, 1), TALLY_FRESH);
    cr_assert_eq(ledger_admit(&ledger, 1, 0, 1), TALLY_FRESH);
    cr_assert_eq(ledger_admit(&ledger, 0, 1, 1), TALLY_FRESH);
    cr_assert_eq(ledger_missing(&ledger), 1);
}

Test(ledger, a_group_needs_one_member_and_has_an_order_per_member)
{
    cr_assert(ledger_init(&ledger, SHAPE_SHARED, 1, 2));
    ledger_accept(&ledger, 0, 1);
    cr_assert_eq(ledger_admit(&ledger, 0, 1, 3), TALLY_FRESH);
    cr_assert_eq(ledger_admit(&ledger, 0, 0, 1), TALLY_FRESH);
    cr_assert_eq(ledger_admit(&ledger, 0, 1, 1), TALLY_DUPLICATE);
    cr_assert_eq(ledger_admit(&ledger, 0, 1, 2), TALLY_REORDERED);
    cr_assert_eq(ledger_missing(&ledger), 0);
}
