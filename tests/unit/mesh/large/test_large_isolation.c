/* test_large_isolation.c - tests that hosts do not all probe each other after a death. */
#include "mesh/durable/durable_state.h"
#include "mesh/durable/recovery/isolation.h"
#include "mesh/loop/core.h"
#include "tests/unit/mesh/durable/devices.h"

TestSuite(isolation, .init = devices_begin, .fini = cluster_end);

enum { VICTIM = CLUSTER_NODES - 1, MAJORITY = CLUSTER_NODES / 2 + 1 };

static const struct durable *durable_at(uint32_t node)
{
    return cluster_nodes[node].mesh->services->durable;
}

static uint64_t count_probes(void)
{
    uint64_t probes = 0;
    for (uint32_t node = 0; node < VICTIM; node++)
        probes += durable_at(node)->sync.probe;
    return probes;
}

static void start_hosts(uint32_t min_members)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.min_members = min_members;
    devices_start(CLUSTER_NODES);
    for (uint32_t node = 0; node < VICTIM; node++)
        (void)devices_open(node, DURABLE(.name = cluster_nodes[node].config.name));
    cluster_wait_ms(3000);
}

static void await_loss(uint32_t node)
{
    for (uint32_t ms = 0; cluster_nodes[node].mesh->context.peers == VICTIM; ms += 10) {
        cr_assert_lt(ms, DETECTION_MAX_MS);
        cluster_wait_ms(10);
    }
}

static void crash_victim(void)
{
    cluster_crash(VICTIM);
    cluster_refuse(VICTIM);
    await_loss(0);
}

static void expect_recovery_without_probes(void)
{
    uint64_t probes = count_probes();
    cluster_crash(VICTIM); /* silently, because a refused connection is a contact too */
    await_loss(0);
    cluster_wait_ms(500);
    for (uint32_t node = 0; node < VICTIM; node++)
        cr_assert(!durable_at(node)->sync.lacks_answers &&
                  !isolation_holds_wills(durable_at(node)));
    cluster_wait_ms(3000);
    cr_assert_eq(count_probes(), probes, "%u probes", (unsigned)(count_probes() - probes));
}

Test(isolation, a_recent_frame_shows_that_a_host_is_not_cut_off)
{
    start_hosts(1);
    expect_recovery_without_probes();
}

Test(isolation, a_host_without_recent_frames_holds_its_wills)
{
    start_hosts(1);
    for (uint32_t node = 1; node < CLUSTER_NODES; node++) {
        for (enum channel channel = CHANNEL_GOSSIP; channel <= CHANNEL_FORWARD; channel++) {
            cluster_hold(node, 0, channel);
            cluster_hold(0, node, channel);
        }
    }
    await_loss(0);
    cluster_wait_ms(100);
    cr_assert(isolation_holds_wills(durable_at(0)));
}

Test(isolation, the_next_view_shows_that_a_host_has_a_majority)
{
    start_hosts(MAJORITY);
    expect_recovery_without_probes();
}

Test(isolation, a_host_that_gets_only_gossip_commits_nothing_until_members_answer)
{
    start_hosts(MAJORITY);
    uint64_t probes = durable_at(0)->sync.probe;
    for (uint32_t node = 1; node < CLUSTER_NODES; node++)
        cluster_hold(node, 0, CHANNEL_FORWARD);
    crash_victim();
    for (uint32_t ms = 0; ms < 1800; ms += 10) {
        cr_assert(durable_at(0)->sync.lacks_answers);
        cluster_wait_ms(10);
    }
    cr_assert_gt(durable_at(0)->sync.probe, probes);
    cluster_release_all();
    cluster_wait_ms(100);
    cr_assert(!durable_at(0)->sync.lacks_answers);
}
