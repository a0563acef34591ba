/* test_health.c - what load balancers are told at each stage of a node's life. */
#include "daemon/http/health.h"

#include <criterion/criterion.h>

#define S UINT64_C(1000000000)

static char text[HEALTH_TEXT_BYTES];

static void says(struct node_stats stats, bool is_ready, const char *words)
{
    cr_expect_eq(health_is_ready(&stats, stats.at_ns, text), is_ready, "%s", words);
    cr_expect_str_eq(text, words);
}

Test(health, a_node_is_ready_only_in_between)
{
    struct node_stats stats = {.at_ns = 100 * S, .mesh = {.expect = 3}};
    stats.mesh.members[MEMBER_ALIVE] = stats.mesh.members[MEMBER_SUSPECT] = 1;
    says(stats, false, "joining");
    stats.mesh.stage = MESH_SYNCING;
    says(stats, false, "syncing");
    stats.mesh.stage = MESH_EXPECTING;
    says(stats, false, "expecting 2 of 3");
    stats.mesh.expect = 2;
    says(stats, false, "syncing");
    stats.mesh.stage = MESH_READY;
    says(stats, true, "ready");
    stats.mesh.lacks_members = true;
    says(stats, false, "below writes.min_members");
    stats.is_stopping = true;
    says(stats, false, "stopping");
    stats.is_stopping = false;
    stats.mesh.stage = MESH_STOPPING;
    says(stats, false, "stopping");
}

Test(health, a_loop_that_stands_still_is_not_healthy)
{
    struct node_stats stats = {.at_ns = 100 * S, .mesh = {.stage = MESH_READY}};
    cr_expect(health_is_alive(&stats, 109 * S, text));
    cr_expect_str_eq(text, "ok");
    cr_expect(health_is_alive(&stats, 99 * S, text), "figures may be newer than the request");
    cr_expect_not(health_is_alive(&stats, 110 * S, text));
    cr_expect_str_eq(text, "the node has not responded for 10 s");
    cr_expect_not(health_is_ready(&stats, 110 * S, text));
}
