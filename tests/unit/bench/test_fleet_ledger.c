/* test_fleet_ledger.c - only an acknowledged message that has not arrived counts as missing. */
#include <criterion/criterion.h>

#include "bench/fleet_ledger.h"

Test(fleet_ledger, neither_a_duplicate_nor_an_early_message_hides_a_loss)
{
    struct fleet_ledger ledger = {.acknowledged = 2};
    cr_assert(fleet_ledger_admit(&ledger, 2));
    cr_assert(!fleet_ledger_admit(&ledger, 2));
    cr_assert(fleet_ledger_admit(&ledger, 3));
    cr_assert_eq(fleet_ledger_missing(&ledger), 1);
    cr_assert(fleet_ledger_admit(&ledger, 1));
    cr_assert_eq(fleet_ledger_missing(&ledger), 0);
    ledger.acknowledged = 100;
    cr_assert(fleet_ledger_admit(&ledger, 100));
    cr_assert(!fleet_ledger_admit(&ledger, 3));
    cr_assert_eq(fleet_ledger_missing(&ledger), 96);
}
