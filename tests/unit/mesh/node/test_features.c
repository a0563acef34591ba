/* test_features.c - what members support follows from their versions. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "mesh/node/features.h"

Test(features, each_release_has_those_of_the_earlier_ones)
{
    cr_assert_not(features_of_version("0.1.0", FEATURE_TOPIC_LIMITS));
    cr_assert(features_of_version("0.2.7", FEATURE_TOPIC_LIMITS));
    cr_assert_not(features_of_version("0.2.7", FEATURE_HISTORIES));
    cr_assert(features_of_version("0.3.0-rc1", FEATURE_TOPIC_LIMITS));
    cr_assert(features_of_version("0.3.0-rc1", FEATURE_HISTORIES));
    cr_assert_not(features_of_version("0.3.0-rc1", FEATURE_EMIT));
    cr_assert(features_of_version("0.4.0", FEATURE_EMIT));
    cr_assert_not(features_of_version("0.6.0", FEATURE_LINK_CHECKS));
    cr_assert(features_of_version("0.7.0", FEATURE_LINK_CHECKS));
}

Test(features, this_and_later_and_unreadable_versions_have_all)
{
    const char *versions[] = {
        WEFT_VERSION, "",       "0",      "0.",    "0..",
        "0.1x",       "0.10.0", "0.31.0", "1.1.0", "0.18446744073709551617.0"};
    for (size_t i = 0; i < sizeof versions / sizeof versions[0]; i++)
        cr_assert(features_of_version(versions[i], (enum feature)FEATURES_RELEASE), "%s",
                  versions[i]);
}

/* Otherwise the features of this release would be assumed of the previous one. */
Test(features, the_release_is_that_of_the_version)
{
    char prefix[16];
    (void)snprintf(prefix, sizeof prefix, "0.%d.", FEATURES_RELEASE);
    cr_assert_eq(strncmp(WEFT_VERSION, prefix, strlen(prefix)), 0,
                 "set FEATURES_RELEASE for version " WEFT_VERSION);
}

Test(features, an_older_member_counts_even_without_memory_to_record_it)
{
    struct memory memory = {0};
    struct features features;
    features_init(&features, &memory, WEFT_VERSION, 7);
    features_member_joined(&features, 1, "0.3.0");
    cr_assert_not(features_of_peer(&features, 1, FEATURE_EMIT));
    cr_assert_not(features_of_all(&features, FEATURE_EMIT));
    cr_assert(features_of_all(&features, FEATURE_HISTORIES));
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
