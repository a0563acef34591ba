/* test_session_file_outages.c - a node returns with the only copy of acknowledged messages, long
 * after the hint window. No node lists the sessions of lost hosts any more, and a file is no longer
 * compared with a running session by its contents, so only its records decide. */
#include <stdio.h>

#include "mesh/session_timeouts.h"
#include "tests/unit/mesh/cluster_disks.h"
#include "tests/unit/mesh/durable/devices.h"

enum { FLEET = 12, HINT_WINDOW_MS = 60000, RECOVERY_MS = 20000 };

static void begin(void)
{
    devices_begin();
    cluster_disks_begin();
    for (uint32_t node = 0; node < CLUSTER_NODES; node++) {
        cluster_nodes[node].config.hint_window_ms = HINT_WINDOW_MS;
        cluster_nodes[node].config.sessions_max = 4 * FLEET;
    }
}

static void end(void)
{
    cluster_disks_clear();
    cluster_end();
}

TestSuite(long_outages, .init = begin, .fini = end);

/* Node 0 acknowledges a message while it is cut off, and crashes. The session continues from a
 * replica, and changes nodes, so that its epoch and version exceed those in node 0's file. */
static void return_with_the_only_copy(uint8_t copies)
{
    for (uint32_t node = 0; node < CLUSTER_NODES; node++)
        cluster_nodes[node].config.copies_number = copies;
    devices_start(3);
    uint32_t publisher = emitters_open(0);
    cluster_disconnect(devices_subscriber(0, 2));
    devices_emit(publisher, 2, "1");
    cluster_cut_off(0);
    EMIT(publisher, "jobs/a", "2", .delivery = 2, .key = 7);
    devices_await(publisher, KIND_EMITTED);
    cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    devices_await_adoption(1);
    for (uint32_t i = 0; i < 8; i++)
        cluster_disconnect(devices_resume(1 + i % 2, DURABLE()));
    cluster_wait_ms(ORPHAN_RECENT_FILE_MS);

    cluster_heal(0);
    cluster_disks_restore(0, 1);
    cluster_wait_ms(RECOVERY_MS);
    uint32_t device = devices_resume(1, DURABLE());
    cluster_wait_ms(100);
    EXPECT_VALUES(device, "1 2");
}

Test(long_outages, a_file_is_merged_although_the_session_has_moved_on)
{
    return_with_the_only_copy(2);
}

/* The host had chosen a new replica, which is still running, but has never received the session. */
Test(long_outages, a_file_is_merged_although_its_unconfirmed_replica_is_running)
{
    return_with_the_only_copy(1);
}

static struct device fleet_member(uint32_t index)
{
    static char name[16];
    (void)snprintf(name, sizeof name, "pump-%u", index);
    return DURABLE(.name = name);
}

/* Node 1 adopts the sessions of node 0, and replicates them to two new members. It crashes with one
 * of them. The other has only its own share, so it must not claim that all sessions of node 0 have
 * continued. Placement depends on a session's id, so the story needs several sessions. */
Test(long_outages, a_file_keeps_the_sessions_that_the_last_member_has_never_received)
{
    devices_start(2);
    for (uint32_t i = 0; i < FLEET; i++) {
        uint32_t device = devices_open(0, fleet_member(i));
        SUBSCRIBE(device, "jobs/+", .delivery = 1);
        cluster_disconnect(device);
    }
    devices_emit(emitters_open(0), 1, "1");
    cluster_wait_ms(100);
    cr_assert(cluster_disks_save(0));
    cluster_crash(0);
    devices_await_adoption(FLEET);
    cluster_hold(1, 0, CHANNEL_FORWARD);
    cluster_disks_restore(0, 1);
    cluster_wait_ms(500);
    cluster_disks_restore(2, 1);
    cluster_wait_ms(500);
    cluster_crash(0);
    cluster_crash(1);
    cluster_drop_held();
    cluster_wait_ms(ORPHAN_RECENT_FILE_MS);
    cr_assert_gt(cluster_count(2, COUNTER_sessions_adopted), 0);
    cr_assert_lt(cluster_count(2, COUNTER_sessions_adopted), FLEET);

    cluster_disks_restore(0, 2);
    cluster_wait_ms(RECOVERY_MS);
    for (uint32_t i = 0; i < FLEET; i++)
        EXPECT_VALUES(devices_resume(2, fleet_member(i)), "1");
}
