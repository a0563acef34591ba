/* test_features.c - tests which releases can be members, and whether all run this one. */
#include "mesh/node/features.h"

#include <criterion/criterion.h>
#include <stdio.h>

Test(features, only_releases_before_the_previous_one_are_too_old)
{
    static const char *const old[] = {"0.0.1", "0.1.0", "0.3.0-rc1", "0.7.0", "0.7.12"};
    static const char *const others[] = {
        WEFT_VERSION, "0.8.0", "0.8.3", "0.10.0", "0.99999999999.0", "1.0.0", "",
        "0",          "0.",    "0..",   "0.7",    "simulated"};
    for (size_t i = 0; i < sizeof old / sizeof old[0]; i++)
        cr_expect(features_is_too_old(span_text(old[i])), "%s", old[i]);
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        cr_expect_not(features_is_too_old(span_text(others[i])), "%s", others[i]);
}

Test(features, the_release_is_that_of_this_build)
{
    char prefix[16];
    (void)snprintf(prefix, sizeof prefix, "0.%d.", FEATURES_RELEASE);
    cr_assert_eq(strncmp(WEFT_VERSION, prefix, strlen(prefix)), 0,
                 "set FEATURES_RELEASE for version " WEFT_VERSION);
}

Test(features, all_are_current_once_the_last_member_of_the_previous_release_is_gone)
{
    struct memory memory = {.limit = {[MEMORY_TABLES] = 1 << 20}};
    struct features features;
    features_init(&features, &memory, 7);
    features_member_joined(&features, 1, span_text(WEFT_VERSION));
    features_member_joined(&features, 2, span_text("1.0.0"));
    cr_assert(features_are_all_current(&features));
    features_member_joined(&features, 3, span_text("0.8.0"));
    features_member_joined(&features, 4, span_text("0.8.1"));
    features_member_joined(&features, 4, span_text("0.8.1"));
    features_member_gone(&features, 3);
    features_member_gone(&features, 3); /* it fails, and is then replaced */
    cr_assert_not(features_are_all_current(&features));
    features_member_gone(&features, 4);
    cr_assert(features_are_all_current(&features));
    features_clear(&features);
}
