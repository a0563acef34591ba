/* test_features.c - what members support follows from their versions. */
#include <criterion/criterion.h>

#include "mesh/node/features.h"

Test(features, each_release_has_those_of_the_earlier_ones)
{
    const uint32_t some = FEATURE_TOPIC_LIMITS | FEATURE_HISTORIES | FEATURE_EMIT;
    cr_assert_eq(features_of_version("0.1.0") & some, 0);
    cr_assert_eq(features_of_version("0.2.7") & some, FEATURE_TOPIC_LIMITS);
    cr_assert_eq(features_of_version("0.3.0-rc1") & some, FEATURE_TOPIC_LIMITS | FEATURE_HISTORIES);
    cr_assert_eq(features_of_version("0.4.0") & some, some);
}

Test(features, this_and_later_and_unreadable_versions_have_all)
{
    const char *versions[] = {
        WEFT_VERSION, "",       "0",      "0.",    "0..",
        "0.1x",       "0.10.0", "0.31.0", "1.1.0", "0.18446744073709551617.0"};
    for (size_t i = 0; i < sizeof versions / sizeof versions[0]; i++)
        cr_assert_eq(features_of_version(versions[i]), UINT32_MAX, "%s", versions[i]);
}

Test(features, return_when_the_last_older_member_is_gone)
{
    struct memory memory = {.limit = {[MEMORY_TABLES] = UINT64_MAX}};
    struct features features;
    features_init(&features, &memory, WEFT_VERSION, 7);
    features_member_joined(&features, 1, "0.2.0");
    features_member_joined(&features, 2, "0.3.0");
    features_member_joined(&features, 2, "0.3.0");
    cr_assert_not(features_of_peer(&features, 1, FEATURE_HISTORIES));
    cr_assert(features_of_peer(&features, 2, FEATURE_HISTORIES));
    cr_assert_not(features_of_all(&features, FEATURE_HISTORIES));
    features_member_gone(&features, 1);
    features_member_gone(&features, 1); /* it fails, and is then replaced */
    cr_assert(features_of_all(&features, FEATURE_HISTORIES));
    cr_assert_not(features_of_all(&features, FEATURE_EMIT));
    features_member_gone(&features, 2);
    cr_assert(features_of_all(&features, FEATURE_EMIT));
    features_clear(&features);
}

Test(features, a_node_that_runs_as_an_older_release_uses_no_later_ones)
{
    struct memory memory = {0};
    struct features features;
    features_init(&features, &memory, "0.3.0", 7);
    features_member_joined(&features, 1, WEFT_VERSION);
    cr_assert_not(features_of_peer(&features, 1, FEATURE_EMIT));
    cr_assert_not(features_of_all(&features, FEATURE_EMIT));
}
