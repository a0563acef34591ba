/* test_prefix_quota.c - tests that appended bytes count toward a prefix's quota like any others. */
#include <criterion/criterion.h>

#include "tests/unit/mesh/topics/writers.h"

TestSuite(prefix_quota, .fini = cluster_end);

static uint16_t append_kilobyte(void)
{
    static char piece[1001];
    const struct topic_set set = {
        .path = span_text("a/text"), .type = VALUE_STRING, .mode = TOPIC_SET_APPEND};
    memset(piece, 'p', sizeof piece - 1);
    return pubsub_set_as(clients[0], &set, piece).code;
}

Test(prefix_quota, appends_use_it_up_and_a_removal_restores_it)
{
    static struct mesh_prefix_quota quota = {.bytes = 3500};
    quota.prefix = span_text("a");
    cluster_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.prefix_quotas = &quota;
        cluster_nodes[node].config.prefix_quotas_count = 1;
    }
    messages_open();
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 3; i++)
            cr_assert_eq(append_kilobyte(), ERROR_OK);
        cr_assert_eq(append_kilobyte(), ERROR_LIMIT_REACHED);
        cr_assert_eq(pubsub_remove(clients[0], "a/text").code, ERROR_OK);
    }
}
