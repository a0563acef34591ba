/* test_req_report.c - the verdict on a run of requests. */
#include <criterion/criterion.h>

#include "bench/req_report.h"

Test(req_report, a_run_in_which_nothing_was_answered_has_not_held)
{
    static struct req_report report = {.tally = {.sent = 3, .outcomes = {[WEFT_TIMEOUT] = 3}}};
    const struct bench_settings settings = {.route = ROUTE_LOCAL, .failed_percent_max = 100};
    cr_assert(!req_report_has_passed(&settings, &report));
    report.tally.outcomes[WEFT_OK] = 1;
    cr_assert(req_report_has_passed(&settings, &report));
    report.tally.checks.lost = 1;
    cr_assert(!req_report_has_passed(&settings, &report));
}

Test(req_report, fails_only_above_the_threshold)
{
    static struct req_report report = {.tally = {.sent = 1000, .outcomes = {[WEFT_OK] = 999}}};
    const struct bench_settings settings = {.failed_percent_max = 0.1};
    cr_assert(req_report_has_passed(&settings, &report));
    report.tally.outcomes[WEFT_OK]--;
    cr_assert(!req_report_has_passed(&settings, &report));
}

Test(req_report, who_asks_nobody_wants_no_handler)
{
    static struct req_report report = {.tally = {.sent = 1, .outcomes = {[WEFT_NO_HANDLER] = 1}}};
    const struct bench_settings nowhere = {.route = ROUTE_NOWHERE}, local = {.route = ROUTE_LOCAL};
    cr_assert(req_report_has_passed(&nowhere, &report));
    cr_assert(!req_report_has_passed(&local, &report));
}
